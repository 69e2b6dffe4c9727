/* committed_ranges.h - the ranges whose locks have lately ended with a commit.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a statement that read before such a commit must not write in the range after it (older_statements.h). It need
 *             not have waited: the lock may have come and gone between two of its requests. So the leader remembers, and
 *             tells the next one in a planned change (lock_handover.c).
 * Bounds:     the newest COMMITTED_RANGES_MAX ranges, each for COMMITTED_RANGE_NS. A statement that is not told goes on, and checks
 *             each row that it locks as it does after any other commit.
 * Threading:  the replica's shard. It reads no clock. */
#ifndef CAIRN_REPLICA_COMMITTED_RANGES_H
#define CAIRN_REPLICA_COMMITTED_RANGES_H

#include "model/txn/txn_op.h"

#define COMMITTED_RANGES_MAX 128u
#define COMMITTED_RANGE_NS   (24 * 3600 * NS_PER_S) /* longer than statements run */

struct committed_range {
    struct buf lo, hi; /* an empty hi: no end */
    hlc_t commit_ts;
    uint64_t noted_ns;
};

struct committed_ranges {
    struct buf all; /* struct committed_range, in the order of noted_ns */
    hlc_t latest;   /* none has a later commit_ts */
};

void committed_ranges_deinit(struct committed_ranges *ranges);
void committed_ranges_add(struct committed_ranges *ranges, struct bytes lo, struct bytes hi, hlc_t commit_ts,
                          uint64_t now_ns);
void committed_ranges_expire(struct committed_ranges *ranges, uint64_t now_ns);
/* A range around the key whose commit is later than `since`, or NULL. It is valid until the next change. */
const struct committed_range *committed_ranges_find(const struct committed_ranges *ranges, struct bytes key,
                                                    hlc_t since);

#endif
