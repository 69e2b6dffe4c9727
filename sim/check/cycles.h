/* cycles.h - judges a history of transactions that append to lists and read them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a transaction appends its number to a list at most once, so the final list is the order of a key's versions, and the
 *            length of a list that was read says which version that was. From these follow Adya's dependencies: write-write,
 *            write-read, and the anti-dependency read-write. A fourth kind of edge leads from each transaction to all that
 *            began after it was acknowledged.
 * Checked:   at every level: no acknowledged append is lost, no aborted one is kept, a transaction of unknown outcome is there
 *            whole or not at all, every read is a prefix of the final list, and no read misses an append that was acknowledged
 *            before its transaction began. Then the cycles that the level forbids:
 *              READ COMMITTED    those without anti-dependencies
 *              REPEATABLE READ   those without two anti-dependencies in a row (snapshot isolation; Cerone and Gotsman, 2016)
 *              SERIALIZABLE      all
 * Threading: pure. */
#ifndef CAIRN_SIM_CYCLES_H
#define CAIRN_SIM_CYCLES_H

#include <stdio.h>

#include "data/data.h"

enum list_outcome { LIST_UNKNOWN, LIST_COMMITTED, LIST_ABORTED };

struct list_txn {
    uint64_t began_ns, ended_ns;
    enum list_outcome outcome;
};

struct list_op {
    uint32_t txn, key; /* indexes */
    bool appends;      /* after reading */
    uint32_t length;   /* of the list that it read, without its transaction's own append */
    uint64_t hash;     /* list_hash of that */
};

struct list_history {
    const struct list_txn *txns;
    size_t txn_count;
    const struct list_op *ops;
    size_t op_count;
    const struct bytes *final_lists; /* by key: the indexes of transactions, u32 each */
    size_t key_count;
};

uint64_t list_hash(struct bytes list);

struct list_verdict {
    char finding[300]; /* empty: the history is allowed */
    bool serializable; /* it has no cycle at all */
};
void list_history_check(const struct list_history *h, enum txn_isolation isolation, struct list_verdict *out);

#endif
