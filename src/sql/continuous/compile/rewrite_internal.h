/* rewrite_internal.h - what the rewriting of subqueries and that of LATERAL share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CONTINUOUS_COMPILE_REWRITE_INTERNAL_H
#define CAIRN_SQL_CONTINUOUS_COMPILE_REWRITE_INTERNAL_H

#include "sql/continuous/compile/rewrite.h"

/* A subquery without its conditions on outer columns, which are `inner = outer` for each key. */
struct lifted {
    struct plan *plan;
    struct column_list inner;
    struct expr_list outer;
};

/* False, without an error, if the plan uses outer columns other than in equalities. An aggregate without keys has a row even for an
 * outer row that matches nothing, so only `total` may be one. */
bool subquery_lift(struct builder *builder, struct plan *plan, const struct plan *total, struct lifted *out);
/* The same for any plan, at the cost of a second copy of `left`, which has the outer columns. */
struct lifted subquery_over_domain(struct builder *builder, struct plan *left, struct plan *right,
                                   const struct plan *total);
/* Joins a lifted aggregate without keys to *outer, and returns its results for each outer row. */
struct expr_list subquery_join_total(struct builder *builder, struct plan **outer, const struct plan *total,
                                     struct lifted lifted);
/* Adds keys to a copy of a grouping, a DISTINCT or a window. */
void subquery_add_keys(struct builder *builder, struct plan *plan, struct column_list inner);

static inline bool plan_is_total(const struct plan *plan)
{
    return plan->kind == PLAN_AGGREGATE && plan->keys.count == 0 && plan->grouping_sets == NULL;
}

/* An inner or left join whose right side may read columns of the left, as operators that don't. `condition` may be NULL. After an
 * error the result is not to be used. */
struct plan *lateral_join(struct builder *builder, enum join_kind kind, struct plan *left, struct plan *right,
                          struct expr *condition);

#endif
