/* snapshot.h - what a caller can tell the data layer, so that a snapshot and a guarded change cost less.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. Nothing here blocks. */
#ifndef CAIRN_DATA_TXN_SNAPSHOT_H
#define CAIRN_DATA_TXN_SNAPSHOT_H

#include "data/data.h"

/* A flag of data_get, with DATA_LATEST. The newest state lacks a commit that is still in flight, although a snapshot that was taken
 * meanwhile holds it. With this flag, the read waits until it has all commits up to the session's token. */
enum { DATA_AFTER_TOKEN = 1 << 21 };

/* Whether the statement's first read of the table may take its snapshot, as the table has one partition; and whether one has. That
 * partition has then also checked all the guards of the table that the transaction had. */
bool txn_snapshot_comes_with_read(struct data_session *s, uint32_t table);
bool txn_snapshot_came_with_read(const struct data_session *s, uint32_t table);
/* Promises that a REPEATABLE READ transaction writes nothing, and reads no other table. Its first read may then take its snapshot too,
 * and need not wait for writes that are in flight. */
void txn_reads_only(struct data_session *s, uint32_t table);

/* Promises that the next snapshot is read only in these tables, and in those for which it is taken. It then need not ask the nodes
 * that have none of them. In any other table, a key that has changed since the snapshot may be ST_CONFLICT. */
void txn_scope_snapshot(struct data_session *s, const uint32_t *tables, size_t count);
/* Adds the project's key-value tables that have a retention. In the others such a key is a conflict anyway. */
void txn_scope_keys_with_history(struct data_session *s);

/* Names a range that the current READ COMMITTED statement may read. A long statement then keeps the history of the ranges that
 * were named, not of their whole tables. It may still read elsewhere, but that history is kept only from then on. */
void txn_will_read(struct data_session *s, uint32_t table, struct data_range range);

/* As txn_changes_guarded, but the commit visits only these ranges, of which there may be none; NULL is the whole table. Whoever
 * guards one of the changed keys must read or write in one of them. All other shards are told too, as far as they can be reached: see
 * data_guarded_changed. */
void txn_changes_guarded_ranges(struct data_session *s, uint32_t table, const struct data_range *ranges, size_t count);

/* Opens a read-only session at the transaction's snapshot, which must have been taken. It sees none of the transaction's writes, and
 * ignores DATA_LATEST, so code that was written to read the newest state reads that moment. A SERIALIZABLE transaction counts as
 * having read what this session reads, in ordered tables. Close it before `s`. */
struct data_session *data_session_at_snapshot(struct data_session *s);
/* The commit no longer validates the ranges that the transaction has read so far within this one. */
void txn_forget_ranges(struct data_session *s, uint32_t table, struct data_range within);

/* The snapshot and the mark of a statement, while other statements run inside it. Its history stays pinned. */
struct txn_suspension {
    hlc_t snapshot, outer_snapshot;
    uint64_t mark;
    bool names_its_reads, may_restart;
};
struct txn_suspension txn_suspend_statement(struct data_session *s);
void txn_resume_statement(struct data_session *s, struct txn_suspension suspension);

#endif
