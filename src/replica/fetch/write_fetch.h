/* write_fetch.h - a leader fetches the rows of a large write before it proposes that write.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   entries are applied in order, so one that waits for thousands of reads would hold up every write behind it. Here other
 *            writes pass it instead. Its rows stay pinned until it has been answered.
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_WRITE_FETCH_H
#define CAIRN_REPLICA_WRITE_FETCH_H

#include "replica/host/host.h"

/* True: the request is accepted, and will be submitted again. */
bool write_fetch_holds_back(struct replica *r, struct replica_request *q);
void write_fetch_submit_due(struct host *h); /* at each tick */
void write_fetch_refuse_all(struct host *h);

/* An OP_EVALUATE op has just ended with ST_NOT_READY on `view`. The replica is woken when more of its rows are there. */
void write_fetch_for_evaluation(struct replica *r, struct replica_request *q, const struct op *op,
                                const struct op_view *view);

/* Invariant: `count` and `bytes` are those of the listed writes, and each is a job of its replica. */
struct write_fetches {
    struct list all; /* oldest first */
    size_t count, bytes;
    uint64_t single_until_ns; /* until then, a partition has one step of a large commit in its log */
};
const char *write_fetches_check(const struct host *h);

#endif
