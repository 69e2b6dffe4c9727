/* lock.h - the rows of an operator's input, locked: for FOR UPDATE, UPDATE and DELETE.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_LOCK_H
#define CAIRN_SQL_EXEC_LOCK_H

#include "sql/exec/operator.h"
#include "sql/storage/rows/locking.h"

/* The columns in which an operator keeps a locked row: those of its table, and its stamp if the scan has that. */
static inline size_t target_width(const struct plan_target *target) { return target->columns.count - 1; }

/* The next rows of the input that are locked and still qualify, with the newest values in the columns of each target; none at the
 * end. *out_rows are those of the last target. An operator that changes rows gets each row once. */
bool lock_next_rows(struct exec_operator *op, size_t wanted, struct batch *out, const struct table_row **out_rows);
/* table_lock_rows and table_follow_rows, for rows of the operator's input. */
bool lock_and_follow(struct exec_operator *op, const struct plan_target *target, enum row_lock_mode mode,
                     struct table_row *rows, size_t count, enum row_lock_outcome *outcomes);
/* The ctid with which the conditions are checked on a row that another transaction has updated. */
const struct value *lock_ctid_after_update(struct arena *arena, struct value key);
/* For a row that another transaction has updated: starts the statement again if the target's read_below have changed. */
bool lock_check_read_below(struct exec_operator *op, const struct plan_target *target, const struct table_row *row);

#endif
