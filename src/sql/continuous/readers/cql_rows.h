/* cql_rows.h - what a view needs to follow a CQL table, whose rows and cells expire without being written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the table's SQL view compares expiries with the clock, so a stored row would not give the same result when it goes as
 *            when it came. The source therefore passes on each row as it is at one moment, with nothing left in it that expires,
 *            and looks at it again at its next expiry. The CQL layer reads the cells: see sql_engine_options.cql_row_at.
 * Threading: pure. */
#ifndef CAIRN_SQL_CONTINUOUS_READERS_CQL_ROWS_H
#define CAIRN_SQL_CONTINUOUS_READERS_CQL_ROWS_H

#include "sql/plan/plan.h"

/* If the plan is the filter by which a CQL table's SQL view leaves out expired rows, returns it without the clock. Else NULL. */
struct plan *cql_filter_without_clock(struct builder *builder, const struct plan *plan);

#endif
