/* advisory.h - locks that an application holds for its own ends, and so must hear of losing before another gets them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_DATA_TXN_ADVISORY_H
#define CAIRN_DATA_TXN_ADVISORY_H

#include "data/data.h"

/* Locks a key of an ordered table for the open transaction. It is not granted before a transaction that has lost it and called
 * txn_watch_locks has been told so, unless that one's node stands still. After a failover this takes 2.5 seconds, even with
 * DATA_NOWAIT, which is the only flag. */
enum status data_lock_advisory(struct data_session *s, uint32_t table, struct bytes key, enum data_lock lock,
                               unsigned flags, struct error *err);

/* The same, for a transaction that holds this one lock and has no savepoints. If it has asked for both modes, in either order,
 * txn_keep_shared_advisory gives up the exclusive one. That call does not block, and needs no fiber. */
enum status data_lock_sole_advisory(struct data_session *s, uint32_t table, struct bytes key, enum data_lock lock,
                                    unsigned flags, struct error *err);
void txn_keep_shared_advisory(struct data_session *s);

/* Call this before acting under a watched advisory lock. It returns at once unless the node has stood still for so long that a
 * rival may have the lock; then it asks the leader. If the lock is lost, the watcher is told before this returns. */
enum status txn_confirm_advisory(struct data_session *s, struct error *err);

#endif
