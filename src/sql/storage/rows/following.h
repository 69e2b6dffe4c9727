/* following.h - finds out whether a locked key still holds the row that a scan saw, and where that row has gone.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a stored row has no identity beyond its key. So each commit records the keys that it has passed to other rows, and a
 *            READ COMMITTED statement that meets a changed row reads those records.
 * Threading: the session's fiber.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_STORAGE_ROWS_FOLLOWING_H
#define CAIRN_SQL_STORAGE_ROWS_FOLLOWING_H

#include "sql/storage/rows/locking.h"

struct row_following {
    enum row_lock_mode mode;
    enum row_lock_wait wait;
    /* Whether to notice that one transaction has deleted a row and another has inserted its key. That costs a read for each version
     * of the row since the scan. */
    bool reads_versions;
};

/* Corrects the result of table_lock_rows. A row that has got another key is locked there, and is ROW_UPDATED with that key. One
 * whose key has passed to another row is ROW_DELETED. One that can't be followed is ROW_LOST. */
bool table_follow_rows(struct sql_txn *txn, const struct relation *relation, struct table_row *rows, size_t count,
                       struct row_following how, struct arena *arena, enum row_lock_outcome *outcomes,
                       struct sql_error *err);
/* Before the commit. Without this call the transaction's records are empty, and its rows can't be followed. */
bool following_write_records(struct sql_txn *txn, struct sql_error *err);

/* Turns the key that a row of this table had at an earlier time into the one that it has at the statement's snapshot, by what other
 * transactions have committed. The key becomes empty if the row is gone. Error 40001 if it can't be followed. */
bool following_others_changes(struct sql_txn *txn, const struct relation *table, hlc_t since, struct arena *arena,
                              struct bytes *key, struct sql_error *err);
/* Marks how far the transaction has come with its own changes of keys. */
size_t following_mark(const struct sql_txn *txn);
/* Turns the key that a row had at the mark into its present one, which is valid until the transaction next writes. The key becomes
 * empty if it has passed to another row. False if the row has left its partition, or the changes were not all noted. */
bool following_own_changes(const struct sql_txn *txn, size_t mark, struct bytes *key);

/* ---- for the other files of storage/ ---- */

/* Without `from`, a new row takes the key of one that the transaction has deleted. Without `to`, the row leaves for another
 * partition. `*group` is 0 at first, and is the same variable for all changes that one statement makes at once. */
bool following_note(struct sql_txn *txn, const struct relation *table, uint64_t *group, struct bytes from,
                    struct bytes to, struct sql_error *err);
/* The time of the last commit that has noted such a change of the table, or 0. */
bool following_last_change(struct sql_txn *txn, const struct relation *table, hlc_t *out, struct sql_error *err);

#endif
