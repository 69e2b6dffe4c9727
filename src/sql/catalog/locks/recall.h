/* recall.h - what a shard does when the permits of a relation are recalled.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop, outside any fiber. The same recall may arrive several times. */
#ifndef CAIRN_SQL_CATALOG_LOCKS_RECALL_H
#define CAIRN_SQL_CATALOG_LOCKS_RECALL_H

#include "sql/catalog/txn/txn.h"

void recall_respond(struct sql_engine *engine, struct bytes question, struct buf *answer);

#endif
