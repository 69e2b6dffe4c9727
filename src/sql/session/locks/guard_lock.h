/* guard_lock.h - makes all that a session does depend on a lock that its statements can't release.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the holder stays the caller's, and must keep its transaction open until the session has been freed.
 * Threading: the session's shard. */
#ifndef CAIRN_SQL_SESSION_LOCKS_GUARD_LOCK_H
#define CAIRN_SQL_SESSION_LOCKS_GUARD_LOCK_H

#include "sql/session/session.h"

/* The holder has a watched advisory lock (data/txn/advisory.h). Once that is lost, the session begins no statement and commits
 * nothing. pg_locks shows it under the number. */
void sql_session_guard(struct sql_session *session, struct data_session *holder, int64_t number);

#endif
