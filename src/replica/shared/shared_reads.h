/* shared_reads.h - a shard reads the cached rows of another shard's store itself, instead of sending it a message.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the one exception to "one thread owns each object". Such a read equals one that the store's own shard ran between
 *             two of its steps. README.md has the argument.
 * Ownership:  the node's; it outlives all stores and routers.
 * Threading:  each shard calls shared_read_now under its own number. */
#ifndef CAIRN_REPLICA_SHARED_READS_H
#define CAIRN_REPLICA_SHARED_READS_H

#include "env/clock_guard.h"
#include "model/op.h"
#include "table/level.h"

struct shared_reads;

struct shared_reads *shared_reads_new(uint16_t stores, uint16_t shards);
void shared_reads_free(struct shared_reads *s); /* NULL is fine */

struct shared_read {
    uint16_t shard;            /* that reads */
    struct clock_guard *clock; /* that shard's */
    uint64_t catalog_epoch;    /* likewise */
    uint16_t store;            /* that is believed to have the partition */
    uint64_t partition_id;
    const struct point *at;
    const struct op *op;
    struct consistency *consistency;

    /* Set on success, as in struct replica_request. */
    struct point *out_seen_hi;
    bool *out_seen_before;
};
/* As replica_read_now: appends the result, and fills in consistency->got. False: nothing is changed; send the request. */
bool shared_read_now(struct shared_reads *s, const struct shared_read *q, struct buf *out);

#endif
