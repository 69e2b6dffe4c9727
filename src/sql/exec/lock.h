/* lock.h - the rows of an operator's input, locked: for FOR UPDATE, UPDATE and DELETE.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_LOCK_H
#define CAIRN_SQL_EXEC_LOCK_H

#include "sql/exec/operator.h"
#include "sql/storage/table.h"

/* The next rows of the input that are locked and still qualify, with the newest values in the columns of each target; none at the
 * end. *out_rows are those of the last target. An operator that changes rows gets each row once. */
bool lock_next_rows(struct exec_operator *op, size_t wanted, struct batch *out, const struct table_row **out_rows);

#endif
