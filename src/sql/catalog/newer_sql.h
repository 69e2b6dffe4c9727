/* newer_sql.h - where the SQL of PostgreSQL 16 and 17 applies.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a definition is read by every node, and a plan may be shipped to any. So that SQL is refused as a whole until all nodes
 *            have FEATURE_NEWER_SQL. What changes an answer of version 15 also needs a later announced version.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CATALOG_NEWER_SQL_H
#define CAIRN_SQL_CATALOG_NEWER_SQL_H

#include "scalar/value/value.h"

struct column;
struct relation;
struct sql_txn;

bool newer_sql_is_allowed(const struct sql_txn *txn);

/* Fails with 0A000, in a message that begins with `what`. */
bool newer_sql_require(const struct sql_txn *txn, const char *what, struct sql_error *err);

/* Fails likewise if the value is or contains a JSON path that an earlier release can't read. */
bool newer_sql_check_value(struct sql_txn *txn, uint32_t type, struct value value, struct arena *scratch,
                           struct sql_error *err);

/* With version 17 announced, a partition's column that has no default shares the identity of a table above it. Gives that table's
 * column then, and else `column`. */
const struct column *column_with_identity(struct sql_txn *txn, const struct relation *table,
                                          const struct column *column);

/* As sql_quote_identifier, for a definition that a client reads: it also quotes newer keywords. `txn` may be NULL. */
void newer_sql_quote_name(const struct sql_txn *txn, const char *name, struct buf *out);

#endif
