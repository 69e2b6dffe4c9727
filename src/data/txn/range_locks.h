/* range_locks.h - locks ranges of keys in many partitions at once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber, inside its transaction. */
#ifndef CAIRN_DATA_TXN_RANGE_LOCKS_H
#define CAIRN_DATA_TXN_RANGE_LOCKS_H

#include "data/data.h"

/* First takes all that is free, in one round trip, and then waits for the rest. That is not the order of the keys, so the caller must
 * have a lock that keeps out other lockers of these ranges, or they could deadlock. */
enum { DATA_LOCK_AT_ONCE = 1 << 27 };

/* As data_lock_range for each, in their order. */
enum status data_lock_ranges(struct data_session *s, uint32_t table, const struct data_range *ranges, size_t count,
                             unsigned flags, struct error *err);

/* A large commit writes its pieces after its decision, which can take minutes, and a lock on their range waits for them. This waits for
 * those of the commits so far without taking anything, so it holds up nobody. It heeds the lock timeout. It is no barrier: it may miss
 * a commit after a split, and passes over a hashed table. It needs no grant. */
enum status data_await_pieces(struct data_session *s, uint32_t table, const struct data_range *ranges, size_t count,
                              struct error *err);

#endif
