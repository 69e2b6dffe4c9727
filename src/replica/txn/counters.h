/* counters.h - counters that a leader serves from memory, under a ceiling that it has logged.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    answers TXN_OP_DRAW (model/txn/txn_counter.h), so that a value of a sequence waits for no log entry. The counter's key
 *             holds the ceiling while the counter is in use, and the exact sum after a second of rest and before a hand-over.
 * Loss:       the memory may be dropped at any time. The counter then goes on from the ceiling, which leaves a gap.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_COUNTERS_H
#define CAIRN_REPLICA_COUNTERS_H

#include "base/bytes_map.h"
#include "replica/replica.h"
#include "replica/txn/lock_table.h"

struct counters {
    struct replica *replica;
    struct bytes_map by_key; /* of struct counter */
    struct list all;
    uint64_t last_state;
    uint64_t paused_until_ns; /* nothing is drawn before this, as a hand-over waits */
};

void counters_init(struct counters *cs, struct replica *r);
void counters_deinit(struct counters *cs);

/* Replaces the result of a TXN_OP_DRAW that has just run on the leader's applied rows, which begins at result_at. ST_LOCKED: it has
 * to wait for an entry, and must then be run again. */
enum status counters_answer(struct counters *cs, const struct lock_table *locks, const struct op *op,
                            struct buf *result, size_t result_at);
void counters_tick(struct counters *cs, uint64_t now_ns);
/* Has every key get its exact sum. False: writes are under way, so ask again soon. Draws wait until counters_resume, or for pause_ns. */
bool counters_settle(struct counters *cs, uint64_t pause_ns);
void counters_resume(struct counters *cs);

#endif
