/* first_read.h - a statement that can start again asks nobody for its snapshot.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   its first read gives it a *tentative* snapshot, and each later read checks that the snapshot is right for its own keys.
 *            So the statement needs only the partitions that it reads.
 * Threading: the session's fiber. Only txn_snapshot_for_reads blocks.
 * Errors:    a read that finds the snapshot too early is ST_CONFLICT. The caller then runs the statement again, without
 *            txn_allow_restart. */
#ifndef CAIRN_DATA_TXN_FIRST_READ_H
#define CAIRN_DATA_TXN_FIRST_READ_H

#include "data/data.h"

/* Promises that the current statement, which has no snapshot yet, can run again after ST_CONFLICT. Above READ COMMITTED it must be all
 * of its transaction, and not SERIALIZABLE. Statements with the same `kind`, which is any hash, share their luck.
 * False: too many of them have had to start again lately, so this one takes its snapshot in the usual way. */
bool txn_allow_restart(struct data_session *s, uint64_t kind);
/* After that: the snapshot need not have reached the session's token, but only this time. It holds all that the session has seen in any
 * case, and a partition with a write in flight need not wait for it. */
void txn_read_no_earlier(struct data_session *s, hlc_t time);
/* As txn_snapshot, but it may be tentative, and then sends nothing. */
enum status txn_snapshot_for_reads(struct data_session *s, uint32_t table, struct error *err);
/* Takes the promise back, for a snapshot that is yet to be taken. Returns whether it was given. */
bool txn_forbid_restart(struct data_session *s);

/* Whether later reads of the statement may still fail for the sake of its snapshot. */
bool txn_snapshot_is_tentative(const struct data_session *s);
/* Gives up a tentative snapshot: returns ST_CONFLICT, after which retry_again makes no pause. */
enum status txn_restart(struct data_session *s, struct error *err);
/* For a caller that does without retry_again: whether that has happened since it last asked. */
bool txn_take_restart(struct data_session *s);

#endif
