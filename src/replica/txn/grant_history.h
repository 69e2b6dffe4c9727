/* grant_history.h - all that a new leader has granted, for coordinators that reclaim their locks late.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    says whether another owner has had a lock that conflicts with a given one, however briefly.
 * Memory:     the histories of a store share a budget. One that exceeds it forgets everything, and from then on always says yes.
 * Threading:  the replica's shard. */
#ifndef CAIRN_REPLICA_TXN_GRANT_HISTORY_H
#define CAIRN_REPLICA_TXN_GRANT_HISTORY_H

#include "replica/txn/lock_table.h"

#define GRANT_HISTORY_BYTES_MAX (16u << 20)

/* `budget` counts the bytes of all histories that share it. */
struct grant_history *grant_history_new(size_t *budget, uint64_t seed);
void grant_history_free(struct grant_history *history); /* NULL is fine */

void grant_history_add(struct grant_history *history, uint64_t owner, const struct lock_request *lock);
bool grant_history_conflicts(const struct grant_history *history, uint64_t owner, const struct lock_request *lock);

/* Appends it as txn_lock_info. False: it has overflowed. NULL has no grants. */
bool grant_history_put(const struct grant_history *history, struct buf *out);
void grant_history_add_all(struct grant_history *history, struct reader infos);

#endif
