/* tuning.h - what tunes PostgreSQL's storage. Cairn checks it and shows it in the catalogs, so that tools
 * which compare schemas find what they have set. It changes no result.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_TABLES_TUNING_H
#define CAIRN_SQL_DDL_TABLES_TUNING_H

#include "sql/ddl/ddl_internal.h"

/* Takes the option off a list that belongs to `owner`, and adds it at the end unless `resets`. */
bool tuning_keep_option(struct ddl *ddl, struct relation *owner, const char **list, const PgQuery__DefElem *option,
                        bool resets);
bool tuning_has_options(PgQuery__Node *const *options, size_t count); /* beside Cairn's own */
/* These change a relation that is being edited. The first passes over Cairn's own options. */
bool tuning_set_options(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count,
                        bool resets);
void tuning_set_persistence(struct relation *object, const PgQuery__RangeVar *name);
bool tuning_alter(struct ddl *ddl, struct relation *table, const PgQuery__AlterTableCmd *command);
bool tuning_handles(const PgQuery__AlterTableCmd *command);
/* CLUSTER only notes the index: rows are always in the order of the primary key. */
bool tuning_cluster(struct ddl *ddl, const PgQuery__ClusterStmt *node);

#endif
