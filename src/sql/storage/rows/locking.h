/* locking.h - locks rows, and says what has happened to each since its scan.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a scan reads a snapshot, but a lock gives the newest row. The outcome tells the caller how the two differ, and
 *            the caller switches on it. Above READ COMMITTED, another transaction's change is error 40001 instead.
 * Threading: the session's fiber.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_STORAGE_ROWS_LOCKING_H
#define CAIRN_SQL_STORAGE_ROWS_LOCKING_H

#include "data/txn/free_locks.h"
#include "sql/storage/table.h"

enum row_lock_outcome {
    ROW_UNCHANGED,
    ROW_UPDATED,      /* by another transaction; or another row has its key, until following.h has told the two apart */
    ROW_DELETED,      /* by another transaction; likewise, it may have got another key */
    ROW_LOST,         /* only from following.h: it may live on elsewhere, and only a new snapshot can tell */
    ROW_CHANGED_HERE, /* updated or deleted by this statement, or by a routine inside it */
    ROW_NOT_LOCKED,   /* only with ROW_SKIP_LOCKED: another transaction holds the lock, so nothing is known */
};

/* Locks rows of a scan, all in one round trip. Only rows[i].key is read. rows[i].values becomes the whole row that the key
 * holds, in the arena: NULL if there is none, and for the last three outcomes. */
bool table_lock_rows(struct sql_txn *txn, const struct relation *relation, struct table_row *rows, size_t count,
                     enum row_lock_mode mode, enum row_lock_wait wait, struct arena *arena,
                     enum row_lock_outcome *outcomes, struct sql_error *err);
/* The same with ROW_LOCK_EXCLUSIVE and ROW_WAIT, for a caller that will only delete the rows, and reads only the `used` columns itself.
 * Long values that the deletion does not need either may come as NULL. */
bool table_lock_to_delete(struct sql_txn *txn, const struct relation *relation, struct table_row *rows, size_t count,
                          const bool *used, struct arena *arena, enum row_lock_outcome *outcomes,
                          struct sql_error *err);
/* As table_lock_rows with ROW_SKIP_LOCKED, but only until choice->wanted rows are locked. It answers the first choice->examined rows. */
bool table_lock_free_rows(struct sql_txn *txn, const struct relation *relation, struct table_row *rows, size_t count,
                          enum row_lock_mode mode, struct data_choice *choice, struct arena *arena,
                          enum row_lock_outcome *outcomes, struct sql_error *err);
/* As table_lock_rows, for keys of one partition or plain table that come from no snapshot, so that only the values matter.
 * `wanted` is as for a scan. */
bool table_lock_keys(struct sql_txn *txn, const struct relation *table, struct table_row *rows, size_t count,
                     const bool *wanted, enum row_lock_mode mode, enum row_lock_wait wait, struct arena *arena,
                     struct sql_error *err);

/* Fails with a conflict, so that a READ COMMITTED statement starts again with a new snapshot. If it can't, as the client has had
 * rows, the client gets error 40001. */
bool locking_start_again(struct sql_txn *txn, struct sql_error *err);
/* After ROW_UPDATED: whether the row has other values than in the snapshot, in one of the marked columns. */
bool table_row_differs(struct sql_txn *txn, const struct relation *relation, const struct table_row *row,
                       const bool *columns, struct arena *arena, bool *out, struct sql_error *err);
/* Whether a lock would give ROW_CHANGED_HERE. */
bool table_row_was_changed(struct sql_txn *txn, struct bytes key, bool *out, struct sql_error *err);
/* After ROW_CHANGED_HERE, for a caller that would change the row: error 27000 if a routine has changed it. To leave such a row
 * out would lose the statement's change, and to write it would lose the routine's. */
bool table_refuse_triggered_change(struct sql_txn *txn, struct bytes key, struct sql_error *err);

/* ---- for the other files of storage/ ---- */

/* When the statement's scan has read its rows. 0: it is not known. */
hlc_t locking_scan_time(const struct sql_txn *txn);
/* The transaction's writes after the savepoint `since` are those of a routine that has just returned. */
void locking_note_routine(struct sql_txn *txn, uint64_t since);
/* Takes the locks that pending.changes_key and pending.frees ask for. It comes before the pending writes are checked or passed on. */
bool locking_take_freed_keys(struct sql_txn *txn, struct sql_error *err);
/* Whether a transaction with a snapshot may insert this key although another has freed it since. The snapshot still has the old
 * row's index entries, which would lead to the new row. So the table must have no further index, or else the commit must validate
 * all that was read. */
bool locking_may_take_freed_key(struct sql_txn *txn, struct bytes key);
/* Reads the newest value of a key of a unique index, after any transaction that is giving the key up has ended. It keeps no lock. */
bool locking_read_settled(struct sql_txn *txn, struct bytes key, bool is_row, struct data_value *out,
                          struct sql_error *err);
/* Waits for the transactions that free too many keys of this key's index to lock each. */
bool locking_await_many_freed(struct sql_txn *txn, struct bytes key, bool *out_waited, struct sql_error *err);
/* For a row that stands in the way of a constraint: waits for a transaction that is taking it out of the way, and keeps no lock.
 * *out_changed says that there was one, and that it has committed. */
bool locking_await_row(struct sql_txn *txn, struct bytes row_key, bool *out_changed, struct sql_error *err);

#endif
