/* batcher.h - what reaches a shard during one commit shares the next, so load makes commits larger and not more frequent.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    MSETs, small transactions across partitions, and Kafka's producers each have their rules. Those sort the members
 *             into *lanes*, so that a slow partition delays no others.
 * Invariants: 1. Each member is in one batch, in the order of arrival, and each batch is committed once.
 *             2. A batch takes no member once its commit has begun, or once it has reached its weight.
 *             3. In an ordered lane, a commit begins only when all earlier ones have ended.
 * Ownership:  members are the caller's. `commit` answers them; the batcher never looks at them.
 * Threading:  the shard's. */
#ifndef CAIRN_DATA_BATCHER_H
#define CAIRN_DATA_BATCHER_H

#include "base/bytes.h"

struct data;
struct batch;

struct batch_rules {
    /* `is_overdue`: an earlier commit of the lane has outlasted its turn. */
    void (*commit)(struct data *d, void **members, size_t count, bool is_overdue);
    /* For how long a commit holds up the next; a full batch does not wait. NULL: the lanes are ordered. */
    uint64_t (*turn_ns)(struct data *d, const void *first_waiting);
    size_t overlap_below; /* a commit does not wait while fewer members than this are committing */
    size_t members_max;   /* 0: only their weight counts */
};

struct batch_lane {
    const struct batch_rules *rules;
    uint64_t id[2];
};

/* If the member begins a new batch, that is returned, and the caller must pass it to batch_run. */
struct batch *batch_join(struct data *d, struct batch_lane lane, void *member, size_t weight, size_t weight_max);
void batch_run(void *batch); /* on a fiber: waits for its turn, commits it, and frees it */

#endif
