/* rewrite.h - restates a view's query with the operators that a dataflow has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a subquery in an expression becomes an outer join. LIMIT and DISTINCT ON become conditions on a window function. A
 *          window loses the sort below it, as it keeps its rows in order itself. LATERAL becomes plain joins.
 *          Any other plan stays as it is.
 * Errors:  NULL, with the builder's error set. */
#ifndef CAIRN_SQL_CONTINUOUS_COMPILE_REWRITE_H
#define CAIRN_SQL_CONTINUOUS_COMPILE_REWRITE_H

#include "sql/plan/plan.h"

struct rewriting {
    struct builder *builder;
    const struct scan **cql_scans; /* those that need cql_row_at */
    size_t cql_scan_count;
    bool drops_order; /* a subquery's rows had an order, which those above it might have relied on */
};

struct plan *flow_rewrite(struct rewriting *r, struct plan *plan);

/* The expression with values.items[i] in place of each column columns.ids[i]. */
struct expr *flow_substitute(struct builder *builder, struct expr *expr, struct column_list columns,
                             struct expr_list values);
/* A column of `top`, from the columns of the first operator below it that is no PLAN_MAP. */
struct expr *flow_inline_maps(struct builder *builder, const struct plan *top, int column);

/* Fails the builder with 0A000: a continuous view can't have `what`. The hint may be NULL. Returns NULL. */
void *flow_refuse(struct builder *builder, const char *what, const char *hint);

#endif
