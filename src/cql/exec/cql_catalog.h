/* cql_catalog.h - finds keyspaces and tables in SQL's catalog, and prints their stored definitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: what is found lies in the catalog's object, so it lives as long as the view that it was found in.
 * Threading: the shard. Nothing here blocks. */
#ifndef CAIRN_CQL_EXEC_CQL_CATALOG_H
#define CAIRN_CQL_EXEC_CQL_CATALOG_H

#include "cql/schema/cql_schema.h"

void cql_put_keyspace_text(const struct cql_keyspace *keyspace, struct buf *out);
void cql_put_table_text(const struct cql_table *table, struct buf *out);
void cql_put_where_text(const struct cql_table *base, const struct cql_view *view, struct buf *out);
/* A user type's name gets quotes unless is_bare, which may be NULL, says that it needs none. */
void cql_put_type_text(const struct cql_type *type, bool (*is_bare)(const char *name), struct buf *out);
void cql_put_option_map(const struct cql_option *option, struct buf *out);
void cql_put_quoted(const char *text, char quote, struct buf *out);

/* These give NULL if there is none, or the relation is not one of CQL's. */
const struct cql_keyspace *cql_keyspace_of(const struct relation *relation);
const struct cql_keyspace *cql_find_keyspace(struct sql_txn *txn, const char *name);
const struct cql_table *cql_table_of(struct sql_txn *txn, const struct relation *relation);
const struct cql_table *cql_find_table(struct sql_txn *txn, const char *keyspace, const char *name);
const struct cql_table *cql_find_view(struct sql_txn *txn, const struct cql_table *base, const struct cql_view *view);
/* Walks over the tables of a keyspace, or of all if it is NULL. `at` starts at 0. */
const struct cql_table *cql_next_table(struct sql_txn *txn, const char *keyspace, size_t *at);

#endif
