/* move.h - keeps a second copy of a table's rows and indexes, in another partitioning, while ALTER TABLE moves it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: calls block the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_BULK_MOVE_H
#define CAIRN_SQL_STORAGE_BULK_MOVE_H

#include "sql/storage/rows/row.h"

/* Adds to the pending writes what the change of a row does to the copy. Either row may be NULL. */
bool move_keep(struct sql_txn *txn, const struct relation *table, const struct table_row *old_row,
               const struct table_row *new_row, struct entry_scratch *scratch, struct sql_error *err);
/* Copies the rows that are older than the move, in many short transactions. For a statement that runs alone. */
bool move_fill(struct sql_txn *txn, const struct relation *table, struct sql_error *err);

#endif
