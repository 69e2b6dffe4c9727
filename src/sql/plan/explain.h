/* explain.h - a finished plan as EXPLAIN shows it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PLAN_EXPLAIN_H
#define CAIRN_SQL_PLAN_EXPLAIN_H

#include "sql/plan/planner.h"

struct fiber_times;

struct explain_options {
    bool analyze, costs, timing, summary, verbose, json;
    bool generic;               /* GENERIC_PLAN: the parameters have no values */
    bool lists_output;          /* in JSON, as PostgreSQL does. Otherwise "Output" is one string, as in every release */
    struct bytes leaves_region; /* see exec/reach.h; empty: it is not shown */
    const struct fiber_times *times;                        /* of the run, for the summary; may be NULL */
    void (*mask)(struct bytes expression, struct buf *out); /* rewrites what is shown of it; may be NULL */
    /* Appends the partitions that a scan of a table with PARTITION BY can read. May be NULL. */
    void (*put_partitions)(struct sql_txn *txn, const void *run, const struct scan *scan, struct buf *out);
    const void *run;
    size_t result_count; /* of the statement */
};

/* What one operator did while the statement ran, in all its runs together. */
struct operator_counts {
    uint64_t rows, runs, time_ns;
    uint64_t subplan_ns; /* of its time: what the subqueries and WITH queries took that it ran itself */
    uint64_t spilled_bytes;
    uint64_t sent_bytes;   /* of an exchange: between different nodes */
    uint64_t workers;      /* of a gather */
    uint64_t rows_read;    /* of a scan in the client's session: what storage gave it, before its filter */
    uint64_t segment_rows; /* of any scan: how many rows it read from column segments */
};

/* Appends lines of text, or one JSON document. With `analyze` there are counts for each plan.number. */
bool plan_explain(struct builder *builder, const struct finished_plan *plan, const struct explain_options *options,
                  const struct operator_counts *counts, uint64_t total_ns, struct buf *out);

#endif
