/* query_sample.h - the plan of a statement that runs, for the record, the log and advice. query.c has the code.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_QUERY_SAMPLE_H
#define CAIRN_SQL_EXEC_QUERY_SAMPLE_H

#include "sql/catalog/settings/log_settings.h"
#include "sql/exec/query.h"
#include "sql/plan/shape.h"

struct plan_shape query_shape(struct query *query);                    /* computed once */
void query_describe_reads(const struct query *query, struct buf *out); /* as plan_describe_reads */

/* Appends what EXPLAIN (FORMAT JSON) would give, with ? for each number and string of an expression. It may block. */
bool query_sample_plan(struct sql_txn *txn, const struct query *query, struct buf *out, struct sql_error *err);

/* Before the first row. Returns false if the query is an EXPLAIN. */
bool query_begin_timing(struct query_cursor *cursor);
/* After the last row: as query_sample_plan, with ANALYZE. */
bool query_sample_timed_plan(struct query_cursor *cursor, uint64_t took_ns, struct buf *out, struct sql_error *err);
/* Appends the cursor's plan, with the counts so far if it is timed. It may block. */
bool query_explain_run(struct query_cursor *cursor, const struct plan_log_settings *settings, bool hides_values,
                       struct buf *out, struct sql_error *err);
/* What the planner expects the query to cost, in rows read in order. */
double query_cost(const struct query *query);

#endif
