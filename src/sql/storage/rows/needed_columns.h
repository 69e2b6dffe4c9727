/* needed_columns.h - which columns of a row a piece of work reads, so that the long values of the others stay where they are.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   columns are flags, one for each of the table's, and NULL stands for all. Fields are the same as a read names them
 *            (data/txn/fields.h). docs/internals/data-model.md, "Wide rows", explains the design.
 * Ownership: results lie in the arena.
 * Threading: the session's fiber. Only those that take a transaction may block it. */
#ifndef CAIRN_SQL_STORAGE_ROWS_NEEDED_COLUMNS_H
#define CAIRN_SQL_STORAGE_ROWS_NEEDED_COLUMNS_H

#include "sql/catalog/txn/txn.h"

/* ---- columns ---- */

bool column_may_be_long(const struct column *column);
/* Those that the entries of the index are made from. */
const bool *columns_of_index(struct sql_txn *txn, const struct relation *table, const struct index *index,
                             struct arena *arena);
/* Those that decide whether a row belongs in the partition. */
const bool *columns_of_bound(struct sql_txn *txn, const struct relation *partition, struct arena *arena);
/* Those of `used`, and those that table_change_row reads of a row that it deletes. */
const bool *columns_of_deletion(struct sql_txn *txn, const struct relation *table, const bool *used,
                                struct arena *arena);
/* Adds `more` to `columns`. False if `more` stands for all. */
bool columns_add(const struct relation *table, const bool *more, bool *columns);

/* ---- fields ---- */

#define ALL_FIELDS ((struct bytes){0})

/* Long values of the other columns may come as NULL. */
struct bytes fields_of(const struct relation *table, const bool *wanted, struct arena *arena);
/* The same, but long values of the columns in `may_leave_out`, which may be NULL, can come as value_left_out. */
struct bytes fields_with_marks(struct data_session *data, const struct relation *table, const bool *wanted,
                               const bool *may_leave_out, struct arena *arena);
struct bytes fields_without(struct bytes fields, const struct relation *table, const bool *columns,
                            struct arena *arena);
bool fields_name(struct bytes fields, const struct column *column);

#endif
