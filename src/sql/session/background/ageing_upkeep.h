/* ageing_upkeep.h - makes the partitions of a project's tables ahead, and removes their old data (catalog/partitions/ageing.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the node that leads the list of databases does it, under the sweeper's rules (data/sweeper.h). The tables take turns. All
 *            that it has to know is stored, so another node can go on at any time.
 * Threading: one shard of each node. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_AGEING_UPKEEP_H
#define CAIRN_SQL_SESSION_BACKGROUND_AGEING_UPKEEP_H

#include "sql/catalog/txn/txn.h"

void ageing_upkeep_start(struct sql_engine *engine);

/* sql_callbacks.make_partition, on any shard. */
bool ageing_upkeep_make_now(struct sql_txn *txn, uint32_t parent_oid, int64_t key, struct sql_error *err);

#endif
