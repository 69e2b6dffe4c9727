/* waits.h - what a session's transaction has to do with locks, for those who watch it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's shard, also while one of its calls is under way. Nothing blocks. */
#ifndef CAIRN_DATA_TXN_WAITS_H
#define CAIRN_DATA_TXN_WAITS_H

#include "data/data.h"

struct data_waits {
    uint64_t transaction; /* as in struct data_lock_info; 0: none is open, or it has asked for no lock */
    bool asking;          /* for a lock, which may be granted at once */
    bool queued;          /* a leader has said that it must wait, which takes a quarter of a second */
};
struct data_waits data_waits_of(const struct data_session *s);

enum wait_progress { WAIT_GOES_ON, WAIT_GRANTED, WAIT_FAILED };
/* Hears a few times a second of a wait that is queued, and then of its end. It is called on the waiting fiber, and must not block. */
struct wait_observer {
    void (*notify)(struct wait_observer *observer, enum wait_progress progress, uint64_t waited_ns);
};
void data_observe_waits(struct data_session *s, struct wait_observer *observer); /* which must outlive the session */

/* Whether `held` is granted, and keeps `wanted` from being granted. */
bool data_lock_blocks(const struct data_lock_info *held, const struct data_lock_info *wanted);

/* A leader has refused a request that was sent at asked_ns, because another transaction is in its way. Adds that wait to *waited_ns,
 * and returns whether the session's lock timeout has passed. A leader holds such a request only briefly, so the rest of a long delay
 * was a pause, a failover or a stalled disk, and does not count. */
bool waits_reach_lock_timeout(const struct data_session *s, uint64_t *waited_ns, uint64_t asked_ns);

#endif
