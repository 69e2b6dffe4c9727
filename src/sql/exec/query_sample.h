/* query_sample.h - the plan of a statement that runs, for the console's history. query.c has the code.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_QUERY_SAMPLE_H
#define CAIRN_SQL_EXEC_QUERY_SAMPLE_H

#include "sql/catalog/settings/log_settings.h"
#include "sql/exec/query.h"

/* Appends what EXPLAIN (FORMAT JSON) would give, with ? for each number and string of an expression. It may block. */
bool query_sample_plan(struct sql_txn *txn, const struct query *query, struct buf *out, struct sql_error *err);

/* Before the cursor's first row: it then counts and times its operators, as EXPLAIN ANALYZE does. */
void query_measure(struct query_cursor *cursor);
/* Appends the cursor's plan, with the counts so far if it is measured. It may block. */
bool query_explain_run(struct query_cursor *cursor, const struct plan_log_settings *settings, bool hides_values, struct buf *out,
                       struct sql_error *err);
/* What the planner expects the query to cost, in rows read in order. */
double query_cost(const struct query *query);

#endif
