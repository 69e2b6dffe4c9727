/* cached_table.h - what nodes of cluster version 2 need in order to cache a table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a table WITH (cache) has a few *marks*, which are keys under its cache_id. Below cluster version 3, each
 *             transaction that writes the table rewrites one, as an older node tells by them whether its copy is current.
 * Threading:  the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_CACHED_TABLE_H
#define CAIRN_SQL_STORAGE_CACHED_TABLE_H

#include "sql/storage/table.h"

/* Before a statement writes the table. It does nothing if the table is not cached. */
bool cached_table_mark(struct sql_txn *txn, const struct relation *table, struct sql_error *err);

#endif
