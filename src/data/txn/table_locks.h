/* table_locks.h - puts a statement that changes or locks rows behind the lock of their table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a table's lock is a lock on the range of its rows. PostgreSQL's statements wait for it before they take their snapshot.
 *             Here that would cost every statement a request, so the requests that it sends anyway find out:
 *
 *             1. Its reads name the ranges that it will write. A leader that has one of them locked refuses the read. The statement
 *                then waits for the range's weak lock (txn_weak_lock_key), and reads again.
 *             2. At READ COMMITTED its locks and its commit name the time of its oldest read. A leader refuses them if, after that
 *                time, a transaction has committed that had a range around the key locked. The statement has to start again.
 *
 *             The second rule keeps a result from being computed before such a commit and stored after it, in whatever order the
 *             requests arrive. The first mostly saves the restart, and holds up a statement that would find no row to lock.
 *             Both need FEATURE_TABLE_LOCKS.
 * Threading:  the session's fiber. Only data_lock_weakly blocks.
 * Errors:     a call that is refused by the second rule returns ST_CONFLICT, and table_watch_take_restart then says why. */
#ifndef CAIRN_DATA_TXN_TABLE_LOCKS_H
#define CAIRN_DATA_TXN_TABLE_LOCKS_H

#include "data/data.h"

/* What the rules need to know of the running statement. Only table_locks.c looks inside. */
struct table_watch {
    bool is_on, was_overtaken;
    hlc_t began_at;                /* the session's token then: the statement's reads see the commits up to it */
    hlc_t reads_since;             /* 0: it has read nothing */
    size_t first_range, end_range; /* among the transaction's written ranges */
};

/* A statement begins, or another attempt of one. Returns the watch of the statement that it runs inside, if any. */
struct table_watch table_watch_begin(struct data_session *s);
/* That outer statement goes on. What the inner one has read counts as read by it. */
void table_watch_resume(struct data_session *s, struct table_watch outer);
/* Whether the rules apply to the statement's further requests. At first they do not. */
void table_watch_set(struct data_session *s, bool is_on);
bool table_watch_is_on(const struct data_session *s);
/* The statement will write or lock keys of this range, whose ends have at most eight bytes. The first rule passes over a range that an
 * earlier statement has named: whoever locks it may be waiting for this transaction. */
void table_watch_add(struct data_session *s, uint32_t table, struct data_range range);
/* The second rule has refused an earlier attempt, and this one has begun with the weak locks of the tables that it writes. If it is
 * refused for another table, such as a foreign key's, the leader gives it the weak lock of its own part of that range. A first attempt
 * must not get that: with a later part of a range, it would wait for the first part, and deadlock with whoever locks them in order. */
void table_watch_note_overtaken(struct data_session *s);
/* Whether the second rule has refused a call since the statement began, or since this was last asked. */
bool table_watch_take_restart(struct data_session *s);

/* Waits until no other transaction has the range locked, and keeps that so. DATA_KEY_SHARE holds up nothing else;
 * a stronger mode also conflicts with itself. flags: those of data_get. */
enum status data_lock_weakly(struct data_session *s, uint32_t table, struct data_range range, enum data_lock lock,
                             unsigned flags, struct error *err);

#endif
