/* recall.h - what a shard does when the permits of a table are recalled.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop, outside any fiber. The same recall may arrive several times. */
#ifndef CAIRN_SQL_CATALOG_LOCKS_RECALL_H
#define CAIRN_SQL_CATALOG_LOCKS_RECALL_H

#include "sql/catalog/txn.h"

struct recall {
    uint32_t database_oid, table_oid;
    uint64_t id;
    uint64_t asker; /* its data transaction */
    bool insists;   /* it has waited long enough for those that wait for a lock themselves */
};

/* Drops the shard's permit. False if the shard can have no writer of the table. */
bool recall_receive(struct sql_engine *engine, struct bytes question, struct recall *out);
/* Then, for the transaction of each session. */
void recall_answer(struct sql_txn *txn, const struct recall *recall, struct buf *answer);

#endif
