/* online.h - a pass over the rows of a table that others go on writing, in many short transactions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: calls block the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_BULK_ONLINE_H
#define CAIRN_SQL_STORAGE_BULK_ONLINE_H

#include "sql/storage/rows/row.h"

struct online_batch {
    struct sql_txn *txn;
    const struct relation *table;
    const struct index *index;    /* not NULL: the rows may have only the columns of its entries */
    const struct table_row *rows; /* at their newest, and locked against writers */
    size_t count;
    bool may_wait; /* otherwise, ask for further locks with DATA_NOWAIT */
    struct entry_scratch *scratch;
};

/* Adds pending writes, which the pass commits. It gets the same rows again if that fails. */
typedef bool (*online_visitor)(const struct online_batch *batch, struct sql_error *err);

/* Visits every row that keeps its key during the pass, and perhaps others. For a statement that runs alone, and has called
 * progress_begin. */
bool online_pass(struct sql_txn *txn, const struct relation *table, const struct index *index, online_visitor visit,
                 struct sql_error *err);

#endif
