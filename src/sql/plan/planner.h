/* planner.h - from a logical plan to one that the executor runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   moves conditions down, turns subqueries into joins, and chooses indexes, join order and join methods by
 *            the tables' statistics. Reading statistics can block the fiber.
 * Ownership: the result lies in the builder's arena. */
#ifndef CAIRN_SQL_PLAN_PLANNER_H
#define CAIRN_SQL_PLAN_PLANNER_H

#include "sql/plan/plan.h"

struct finished_plan {
    struct plan *root;
    int *result_slots;            /* in what the root gives */
    struct subquery **subqueries; /* by number */
    size_t subquery_count;
    struct cte **ctes; /* those that are not merged into the query that reads them */
    size_t cte_count;
    size_t operator_count, site_count;
    bool point;        /* it reads one row by its primary key, and nothing else */
    bool one_scan;     /* it runs one scan once, on this node, and neither locks nor writes */
    bool wants_values; /* it might be much better if it were made for the values of its parameters */
};

/* The `always_run` WITH queries are planned even if nothing reads them. */
bool plan_finish(struct builder *builder, const struct plan *logical, struct column_list results,
                 struct cte *const *always_run, size_t always_run_count, bool of_cursor, struct finished_plan *out);

bool plan_may_rewrite(const struct builder *builder); /* cairn.rewrites */

/* For an expression without subqueries, over a batch whose slots are the column ids. */
struct expr *plan_finish_expr(struct builder *builder, struct expr *expr);

#endif
