/* unmet_locks.h - asks for a table's lock where a statement's own requests can't have met it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the rules of data/txn/table_locks.h need a read at a partition that has the table's rows, or a lock on a row. A statement
 *            that had neither takes the table's weak lock at its end. That waits for the holder, and fails as a conflict if the holder
 *            has committed since the statement read, so that it starts again.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_UNMET_LOCKS_H
#define CAIRN_SQL_SESSION_UNMET_LOCKS_H

#include "sql/catalog/description.h"
#include "sql/catalog/txn.h"

/* Takes the weak locks of the tables that a statement writes before it reads, as PostgreSQL does. That costs a request for each, so it is
 * for statements that must not start again: a cursor that opens idle, and a statement that a table's lock has overtaken once, which a
 * stream of such locks would else starve. */
bool unmet_locks_take_first(struct sql_txn *txn, const struct query_description *description, struct sql_error *err);
/* After a statement that changes rows has run to its end. */
bool unmet_locks_take(struct sql_txn *txn, const struct query_description *description, uint64_t rows_changed,
                      struct sql_error *err);

#endif
