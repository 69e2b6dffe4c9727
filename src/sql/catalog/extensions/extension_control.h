/* extension_control.h - what an extension's control file and the names of its scripts say.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: all results lie in the arena.
 * Threading: pure. */
#ifndef CAIRN_SQL_CATALOG_EXTENSIONS_EXTENSION_CONTROL_H
#define CAIRN_SQL_CATALOG_EXTENSIONS_EXTENSION_CONTROL_H

#include "base/bytes.h"
#include "scalar/value/error.h"

enum { EXTENSION_REQUIRES_MAX = 32, EXTENSION_SCRIPTS_MAX = 500 };

struct extension_control {
    const char *default_version, *comment, *schema, *module_pathname; /* each may be NULL */
    const char *unsupported; /* a parameter for which the extension is refused, or NULL */
    bool relocatable, superuser, trusted;
    const char *required[EXTENSION_REQUIRES_MAX];
    size_t required_count;
};

/* Changes what the text sets. `file` is for errors. */
bool extension_control_parse(const char *text, const char *file, struct arena *arena, struct extension_control *control,
                             struct sql_error *err);

/* NAME--TO.sql, whose `from` is "", or NAME--FROM--TO.sql. */
struct extension_script {
    const char *file, *from, *to;
};

struct script_list {
    struct extension_script *items;
    size_t count;
};

/* False if the file is no script of this extension. */
bool extension_script_parse(const char *extension, const char *file, struct arena *arena, struct extension_script *out);
/* The fewest scripts that lead from one version, or from "", to another. None if there is no way. */
struct script_list extension_script_path(struct script_list all, const char *from, const char *to, struct arena *arena);

#endif
