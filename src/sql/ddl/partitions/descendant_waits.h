/* descendant_waits.h - what a statement waits for before it locks a parent and the tables below it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a table's lock waits until large commits have written its rows. The parent is locked first, so its writers would queue
 *            during that wait for a partition or an heir.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_DDL_PARTITIONS_DESCENDANT_WAITS_H
#define CAIRN_SQL_DDL_PARTITIONS_DESCENDANT_WAITS_H

#include "sql/catalog/catalog.h"

/* relation_await_large_commits for each partition and heir, at any depth. */
bool descendants_await_large_commits(struct sql_txn *txn, const struct relation *parent, struct sql_error *err);

#endif
