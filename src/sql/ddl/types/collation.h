/* collation.h - CREATE COLLATION, the collations of columns and index keys, and the locale of a new database.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_TYPES_COLLATION_H
#define CAIRN_SQL_DDL_TYPES_COLLATION_H

#include "sql/catalog/names/collations.h"
#include "sql/ddl/ddl_internal.h"

bool create_collation(struct ddl *ddl, const PgQuery__DefineStmt *node);
/* One that a user made. *out is NULL if it is missing and that is fine. */
bool ddl_find_collation(struct ddl *ddl, const PgQuery__List *names, bool missing_ok, const struct relation **out);
/* The oid to store for COLLATE `names` on this type; 0 if `count` is. */
bool ddl_collation_named(struct ddl *ddl, PgQuery__Node *const *names, size_t count, uint32_t type, uint32_t *out);
/* Gives a column the collation of a query's result. */
bool column_take_collation(struct ddl *ddl, struct column *column, uint32_t collation);
bool collation_find_recipe(struct ddl *ddl, uint32_t type, uint32_t collation, enum key_use use, const char **out);
/* Notes in each key of an index that is about to be filled whether its entries hold sort keys. */
bool index_choose_sort_keys(struct ddl *ddl, struct relation *table, struct index *index);
/* The same, but a partition's index stays keyed as its parent's is, since scans of the parent give one key to all partitions. */
bool index_prepare_sort_keys(struct ddl *ddl, struct relation *table, struct index *index);
/* Only notes the version of ICU. */
void index_keep_sort_keys(struct relation *table, struct index *index);

bool is_locale_option(const char *name);
/* Reads the options of CREATE DATABASE. `collate` stays NULL if the database is to store no locale. */
bool read_database_locale(struct ddl *ddl, const PgQuery__CreatedbStmt *node, struct collation_definition *out);

#endif
