/* newer_sql.h - where the SQL of PostgreSQL 16 and 17 applies.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   what changes an answer of version 15 needs a later announced version.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_NEWER_SQL_H
#define CAIRN_SQL_CATALOG_SETTINGS_NEWER_SQL_H

#include "scalar/value/value.h"

struct column;
struct relation;
struct sql_txn;

/* With version 17 announced, a partition's column that has no default shares the identity of a table above it. Gives that table's
 * column then, and else `column`. */
const struct column *column_with_identity(struct sql_txn *txn, const struct relation *table,
                                          const struct column *column);

/* As sql_quote_identifier, for a definition that a client reads: it also quotes newer keywords. `txn` may be NULL. */
void newer_sql_quote_name(const struct sql_txn *txn, const char *name, struct buf *out);

#endif
