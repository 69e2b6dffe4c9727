/* extension_files.h - reads extensions from the directory that this node's setting extension-dir names.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: calls that return bool may block.
 * Invariant: a file is opened only by a name that the directory lists, so no name in a statement leads out of it. */
#ifndef CAIRN_SQL_CATALOG_EXTENSIONS_EXTENSION_FILES_H
#define CAIRN_SQL_CATALOG_EXTENSIONS_EXTENSION_FILES_H

#include "sql/catalog/extensions/extension_control.h"

struct sql_txn;

struct extension_files {
    /* The caller sets these, and zeroes the rest. */
    struct sql_txn *txn;
    struct arena *arena;
    struct sql_error *err;

    const char **names; /* sorted */
    size_t count;
};

bool extension_files_list(struct extension_files *files); /* with those of cron_extension.h */
/* The extension whose primary control file has this place in the list, or NULL. Those that are built in hide others. */
const char *extension_files_name_at(const struct extension_files *files, size_t index);
/* With a version, its secondary control file counts too. Error 0A000 if there is no such extension. */
bool extension_files_control(const struct extension_files *files, const char *extension, const char *version,
                             struct extension_control *out);
bool extension_files_scripts(const struct extension_files *files, const char *extension, struct script_list *out);
bool extension_files_read(const struct extension_files *files, const struct extension_script *script, const char **out);

#endif
