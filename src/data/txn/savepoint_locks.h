/* savepoint_locks.h - releases the locks that a transaction has taken since a savepoint.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    savepoints get rising numbers, and each request for a lock names the newest. So one small request tells a leader
 *             what to release, however many locks those are, and also if the coordinator never heard that they were granted.
 *             The commit no longer validates what only those locks protected.
 * Threading:  the session's fiber, in an open transaction.
 * Errors:     none. A leader that is not reached keeps the locks until the transaction ends. */
#ifndef CAIRN_DATA_TXN_SAVEPOINT_LOCKS_H
#define CAIRN_DATA_TXN_SAVEPOINT_LOCKS_H

#include "data/data.h"

struct lock_mark {
    uint64_t savepoint; /* 0: nothing is released for it */
    size_t range_lock_count, range_check_count, prompt_key_bytes;
};

struct lock_mark txn_mark_locks(struct data_session *s);     /* does not block */
uint64_t txn_newest_lock_mark(const struct data_session *s); /* its `savepoint`; does not block */
/* Call it after txn_rollback_to: no write may stay that relies on those locks. The mark stays valid. It sends nothing if no lock was
 * asked for since. */
void txn_release_locks(struct data_session *s, const struct lock_mark *mark);
/* The same, but it does not block and needs no fiber. The transaction must call txn_release_locks before it locks or commits. */
void txn_release_locks_soon(struct data_session *s, const struct lock_mark *mark);

#endif
