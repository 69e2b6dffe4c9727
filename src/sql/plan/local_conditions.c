/* local_conditions.c - moves a condition that only the client's session can check above the large joins that follow it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A condition with a subquery keeps all operators above it in the session. If the subquery runs only once, the condition is
 * cheap wherever it stands, and the join is better left to the workers. Such a join has plain columns as its keys and
 * no other condition, so the rows that now reach it can't make it fail. */
#include "sql/plan/planner_internal.h"

#define ROWS_WORTH_SPREADING 20000.0
#define GROWTH_MAX           4.0 /* of the rows on which the condition is checked */

static struct expr *find_correlated(void *found, struct expr *expr)
{
    *(bool *)found |= expr->kind == EXPR_SUBQUERY && expr->subquery->outer.count != 0;
    return (expr->flags & EXPR_HAS_SUBQUERY) == 0 ? expr : NULL;
}

/* A copy of a scan or a filter without its conditions that have subqueries; NULL unless there are some, and all can move. */
static struct plan *without_subqueries(struct planner *planner, const struct plan *plan, struct expr_list *out_moved)
{
    struct builder *builder = planner->builder;
    if ((plan->kind != PLAN_SCAN && plan->kind != PLAN_FILTER) || plan->filter == NULL || plan->once ||
        (plan->filter->flags & EXPR_HAS_SUBQUERY) == 0 || (plan->kind == PLAN_SCAN && plan->scan->barrier != NULL))
        return NULL;
    if (scan_is_nearest(plan->scan)) return NULL;
    bool is_correlated = false;
    expr_rewrite(builder, plan->filter, find_correlated, &is_correlated);
    if (is_correlated) return NULL;
    struct expr_list all = {0}, kept = {0};
    expr_split(builder, EXPR_AND, plan->filter, &all);
    for (size_t i = 0; i < all.count; i++)
        expr_list_add(builder, (all.items[i]->flags & EXPR_HAS_SUBQUERY) != 0 ? out_moved : &kept, all.items[i]);
    if (plan->kind == PLAN_FILTER && kept.count == 0) return plan->inputs[0];
    struct plan *rest = plan_copy(builder, plan);
    rest->filter = join_conditions(builder, kept);
    rest->rows = estimate_clamp(plan->rows / MAX(estimate_selectivity(planner, *out_moved, plan->outputs), 1e-9));
    plan_derive(builder, rest);
    return rest;
}

static bool may_go_first(const struct plan *plan)
{
    if (plan->kind != PLAN_JOIN || plan->method != JOIN_HASH || plan->join == JOIN_FULL || plan->filter != NULL ||
        plan->exprs.count == 0 || plan->outer.count != 0 || plan->is_volatile || plan->in_order || plan->skipped != 0)
        return false;
    for (size_t i = 0; i < plan->exprs.count; i++)
        if (expr_strip_casts(plan->exprs.items[i])->kind != EXPR_COLUMN) return false;
    return MAX(plan->inputs[0]->rows, plan->inputs[1]->rows) >= ROWS_WORTH_SPREADING;
}

struct plan *postpone_local_conditions(struct planner *planner, struct plan *plan)
{
    struct builder *builder = planner->builder;
    if (!builder_step(builder)) return plan;
    for (size_t i = 0; i < plan->input_count; i++)
        plan->inputs[i] = postpone_local_conditions(planner, plan->inputs[i]);
    if (!may_go_first(plan)) return plan;
    struct plan *join = plan_copy(builder, plan);
    struct expr_list all_moved = {0};
    for (size_t side = 0; side < 2; side++) {
        struct expr_list moved = {0};
        bool gives_own_rows = plan->join == JOIN_INNER || side == (plan->join == JOIN_RIGHT);
        struct plan *rest = gives_own_rows && plan->rows <= GROWTH_MAX * plan->inputs[side]->rows
                                ? without_subqueries(planner, plan->inputs[side], &moved)
                                : NULL;
        if (rest == NULL) continue;
        join->rows = estimate_clamp(join->rows * rest->rows / plan->inputs[side]->rows);
        join->inputs[side] = rest;
        expr_list_add_all(builder, &all_moved, moved);
    }
    if (all_moved.count == 0) return plan;
    plan_derive(builder, join);
    struct plan filter = {
        .kind = PLAN_FILTER, .filter = join_conditions(builder, all_moved), .rows = plan->rows, .cost = plan->cost};
    return plan_make(builder, &filter, join, NULL);
}
