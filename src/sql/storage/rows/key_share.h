/* key_share.h - FOR KEY SHARE on a row that another transaction has updated since the scan.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   that lock promises only that the row's keys stay. So an update that has kept them is no conflict, and the statement
 *            goes on with the row as its snapshot has it.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_ROWS_KEY_SHARE_H
#define CAIRN_SQL_STORAGE_ROWS_KEY_SHARE_H

#include "sql/storage/rows/locking.h"

/* Whether an update changes a column of a unique key, also of a deferrable one. PostgreSQL then locks the row as DELETE does. */
bool changes_unique_key(const struct relation *table, const struct value *old_values, const struct value *new_values);

/* Must follow table_lock_rows with ROW_LOCK_KEY_SHARE, which at REPEATABLE READ leaves the error 40001 to this call. */
bool key_share_settle(struct sql_txn *txn, const struct relation *relation, struct table_row *row, struct arena *arena,
                      enum row_lock_outcome *outcome, struct sql_error *err);

#endif
