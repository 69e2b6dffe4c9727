/* newer_sql.h - whether the SQL of PostgreSQL 16 and 17 may be used yet.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a definition is read by every node, and a plan may be shipped to any. So that SQL is refused as a whole until all nodes
 *            have FEATURE_NEWER_SQL.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CATALOG_NEWER_SQL_H
#define CAIRN_SQL_CATALOG_NEWER_SQL_H

#include "scalar/value/error.h"

struct sql_txn;

bool newer_sql_is_allowed(const struct sql_txn *txn);

/* Fails with 0A000, in a message that begins with `what`. */
bool newer_sql_require(const struct sql_txn *txn, const char *what, struct sql_error *err);

/* Sets the error for a collation that was not found: 0A000 for those of PostgreSQL 16 and 17, and else 42704. */
bool newer_sql_fail_collation(const char *name, struct sql_error *err);

#endif
