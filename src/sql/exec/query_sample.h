/* query_sample.h - the plan of a statement that runs, for the console's history. query.c has the code.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_QUERY_SAMPLE_H
#define CAIRN_SQL_EXEC_QUERY_SAMPLE_H

#include "sql/exec/query.h"

/* Appends what EXPLAIN (FORMAT JSON) would give, with ? for each number and string of an expression. It may block. */
bool query_sample_plan(struct sql_txn *txn, const struct query *query, struct buf *out, struct sql_error *err);

#endif
