/* schema_log.h - how a shard's view of a database follows the commits of DDL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: one shard. The calls block the session's fiber. */
#ifndef CAIRN_SQL_CATALOG_SCHEMA_LOG_H
#define CAIRN_SQL_CATALOG_SCHEMA_LOG_H

#include "sql/catalog/catalog.h"

/* Makes the view of the transaction's database hold every change committed so far. */
bool schema_log_follow(struct sql_txn *txn, struct sql_error *err);
/* Reads the objects as they were at a time. Those that `near` has too are not decoded again. The caller gets a reference. */
bool schema_view_at(struct sql_txn *txn, const struct schema_view *near, hlc_t time, struct schema_view **out,
                    struct sql_error *err);
/* Sets the session's `past` to the objects that its side session can read, at whatever level. The shard's view stays as it is. */
bool schema_view_detach(struct sql_txn *txn, struct sql_error *err);
/* Writes the version key, and logs the transaction's changes. It must be the last thing before the commit. */
bool schema_log_append(struct sql_txn *txn, struct sql_error *err);
/* The schema `public` as it is while it has no row. */
struct relation *schema_original_public(void);

#endif
