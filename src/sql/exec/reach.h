/* reach.h - which regions and partitions a statement will have to ask.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   finds the tables that a plan reads with these parameters, so that its snapshot asks only them, and tells EXPLAIN
 *            whether it leaves this node's region.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_EXEC_REACH_H
#define CAIRN_SQL_EXEC_REACH_H

#include "sql/catalog/description.h"

struct buf;
struct finished_plan;
struct plan;
struct query;
struct scan;
struct column_limit;
struct column_test;

struct planned_run {
    const struct query_description *description;
    const struct finished_plan *plan; /* NULL: it is only explained */
    const struct value *parameters;
};
struct planned_run query_planned_run(const struct query *query, const struct value *parameters); /* query.c */
/* Whether it gives many rows, the same ones whenever they are read, and has no workers on other nodes that would wait meanwhile. */
bool query_is_worth_pausing(const struct query *query); /* query.c */
bool query_is_volatile(const struct query *query); /* query.c. It calls a volatile function, or locks or changes rows */

/* runs_at_once: the caller does not leave the statement's first attempt while txn_snapshot_is_tentative.
 * *out_is_arranged: its snapshot will be right for all its tables, also for those with partitions of their own. */
bool reach_prepare_snapshot(struct sql_txn *txn, struct planned_run run, bool runs_at_once, bool *out_is_arranged,
                            struct sql_error *err);
bool reach_allow_restart(struct sql_txn *txn, uint64_t kind); /* see txn_allow_restart */
bool reach_is_one_scan(struct planned_run run);               /* which it runs once */
/* The column that a plain INSERT into a table by region fills by gen_random_uuid(); or NULL. */
const struct column *reach_random_column(struct sql_txn *txn, const struct plan *plan);
/* Appends "no", "yes (why)" or "perhaps (why)"; nothing if none of its tables has a home. */
void reach_explain(struct sql_txn *txn, struct planned_run run, struct buf *out);
/* Appends the names of the partitions that are left after pruning, or "none"; nothing for a table without PARTITION BY.
 * `run` is a struct planned_run. A value that only the run computes may prune more. */
void reach_put_partitions(struct sql_txn *txn, const void *run, const struct scan *scan, struct buf *out);
/* Appends, as pointers, the partitions of every level that the statement's scans of `parent` may read. Of a table by region it leaves
 * out those that a search by a unique key asks only later. */
void reach_list_scanned_partitions(struct sql_txn *txn, struct planned_run run, const struct relation *parent,
                                   struct buf *out);
/* The same for one scan that workers will run. False if the session's view lacks a partition. */
bool reach_list_partitions_of_scan(struct sql_txn *txn, const struct value *parameters, const struct scan *scan,
                                   struct buf *out);
/* What a test with this value demands of its column. False for a list that is too long, and is left to the filter (scan.c). */
bool scan_limit_of(struct arena *arena, const struct column_test *test, struct value *value, struct column_limit *out);

#endif
