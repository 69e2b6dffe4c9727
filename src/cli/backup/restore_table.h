/* restore_table.h - the part of `cairn backup restore --database … --table …` that speaks SQL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the table is first restored into a scratch database (backup/restore/restore_alone.c). From there one transaction copies it into
 *            its own database, by ordinary DDL and COPY. So it need not be the database that was backed up.
 * Threading: the main thread, outside any loop. */
#ifndef CAIRN_CLI_BACKUP_RESTORE_TABLE_H
#define CAIRN_CLI_BACKUP_RESTORE_TABLE_H

#include "backup/backup.h"

enum { SQL_NAME_BYTES = 64 };

struct table_restore {
    const char *address, *database;
    const char *user, *password; /* of an administrator of the table's project; NULL: the command's login */
    char schema[SQL_NAME_BYTES], name[SQL_NAME_BYTES], new_name[SQL_NAME_BYTES];
    char scratch[SQL_NAME_BYTES]; /* the name of that database */
    struct buf grants;            /* rows of a VALUES list; the caller frees it */
};

/* Set the address, the database and any login first. `table` may begin with a schema; `new_name` may be NULL. ST_EXISTS: the name is taken. */
enum status table_restore_begin(struct table_restore *t, const char *table, const char *new_name, struct error *err);
void table_restore_take_grant(void *t, const struct restored_grant *grant);
enum status table_restore_copy(const struct table_restore *t, struct error *err);
void table_restore_end(const struct table_restore *t); /* drops the scratch database */

#endif
