/* used_columns.h - what a finished plan does with the columns of a table's rows, so that storage can leave out long values.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each result has a flag for each column of the table, and lies in the operator's scratch arena. NULL means that the
 *            expressions are too deep to tell.
 * Threading: the operator's fiber. Nothing blocks. */
#ifndef CAIRN_SQL_EXEC_USED_COLUMNS_H
#define CAIRN_SQL_EXEC_USED_COLUMNS_H

#include "sql/exec/operator.h"

/* An aggregation or a map tells its input, if that is a scan, who reads its rows. It is defined in scan.c. */
void scan_set_reader(const struct exec_operator *reader);

const bool *columns_in_filter(struct exec_operator *scan);
/* The wanted columns of which the plan asks only whether they are NULL. `reader` is the scan's parent, or NULL if that is not known.
 * The result is also NULL if there is no such column. */
const bool *columns_only_tested_for_null(struct exec_operator *scan, const struct exec_operator *reader);
/* Those of the locked rows that the conditions or RETURNING of a DELETE read. */
const bool *columns_used_by_delete(struct exec_operator *op);

#endif
