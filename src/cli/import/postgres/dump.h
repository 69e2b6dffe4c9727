/* dump.h - cuts the script that pg_dump writes into its objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   pg_dump puts a comment with the name and type before each object. Settings and psql's commands are left out.
 * Ownership: results lie in the arena.
 * Threading: pure. Any bytes are accepted. */
#ifndef CAIRN_CLI_IMPORT_POSTGRES_DUMP_H
#define CAIRN_CLI_IMPORT_POSTGRES_DUMP_H

#include "base/arena.h"

struct dump_entry {
    const char *type;   /* such as "TABLE" or "FK CONSTRAINT" */
    const char *schema; /* "-": none */
    const char *name;   /* unquoted; that of a constraint or trigger begins with its table's */
    const char *sql;    /* one statement or several */
};

struct dump {
    struct dump_entry *entries; /* in the order in which they can be created */
    size_t count;
};

struct dump dump_split(struct bytes script, struct arena *arena);

#endif
