/* catalog_database.h - which tables are SQL databases, for those that keep each in one Raft group.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_DATABASE_H
#define CAIRN_MODEL_CATALOG_DATABASE_H

#include <stdbool.h>

struct catalog;
struct catalog_table;

#define CATALOG_RESTORE_SETTING     "restore-unfinished" /* has a value from the first write of a restore to its last */
#define CATALOG_BACKUP_HOLD_SETTING "backup-hold" /* has a value while a backup runs, which begins with its number */

/* Is it "_sql.OID", the table of a database's ordinary rows? Tables with partitions of their own are not. False if
 * either argument is NULL. */
bool catalog_is_database(const struct catalog *c, const struct catalog_table *table);
/* Likewise, but tables with partitions of their own count too. */
bool catalog_has_sql_rows(const struct catalog *c, const struct catalog_table *table);
/* A database, or a key-value table with `partitions auto`. To the planner both are "databases". */
bool catalog_prefers_one_group(const struct catalog *c, const struct catalog_table *table);

#endif
