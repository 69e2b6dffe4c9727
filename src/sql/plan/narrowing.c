/* narrowing.c - puts a semi join with the outer query's tables below a correlated aggregate.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Such a subquery reads its table once, and keeps a state for each key (optimize.c, phases.c). With the semi join it keeps only
 * those that will be asked for. A row that is rejected anyway may still ask for another key. It then gets the result for no rows,
 * which must not raise an error: so the aggregates must give NULL, and all that is computed from them must pass NULL on.
 *
 * The semi join's right side has the ids of the outer columns. It does not give them, so above it they are outer columns again. */
#include "sql/plan/narrowing.h"

#define ROWS_WORTH_NARROWING 5000.0

static bool passes_null_on(const struct expr *expr)
{
    bool is_strict = expr->kind == EXPR_COLUMN || expr->kind == EXPR_CONSTANT ||
                     (expr->kind == EXPR_CAST && !modifier_is_domain(expr->typmod)) ||
                     (expr->kind == EXPR_CALL && (expr->function->flags & FUNCTION_TAKES_NULL) == 0);
    for (size_t i = 0; i < expr->arg_count && is_strict; i++)
        is_strict = expr->size <= 64 && passes_null_on(expr->args[i]);
    return is_strict;
}

static bool gives_null_for_no_rows(const struct plan *aggregate)
{
    for (size_t i = 0; i < aggregate->call_count; i++) {
        const struct function *function = aggregate->calls[i].resolved.function;
        const char *name = (function->flags & FUNCTION_ROUTINE) == 0 ? function->name : "";
        if (strcmp(name, "sum") != 0 && strcmp(name, "avg") != 0 && strcmp(name, "min") != 0 &&
            strcmp(name, "max") != 0)
            return false;
    }
    return aggregate->keys.count == 0 && aggregate->grouping_sets == NULL;
}

/* The WHERE of a subquery of the right form, on a scan; or NULL. */
static const struct plan *filter_of(const struct plan *plan)
{
    for (; plan->kind == PLAN_MAP; plan = plan->inputs[0])
        for (size_t i = 0; i < plan->exprs.count; i++)
            if (!passes_null_on(plan->exprs.items[i])) return NULL;
    if (plan->kind != PLAN_AGGREGATE || !gives_null_for_no_rows(plan)) return NULL;
    for (plan = plan->inputs[0]; plan->kind == PLAN_MAP;) plan = plan->inputs[0];
    return plan->kind == PLAN_FILTER && can_read_again(plan->inputs[0]) && plan->inputs[0]->kind == PLAN_SCAN ? plan
                                                                                                              : NULL;
}

static size_t subquery_side(const struct expr *condition) { return condition->args[0]->kind == EXPR_SUBQUERY ? 0 : 1; }

const struct subquery *narrowable_subquery(const struct expr *condition)
{
    if (expr_comparison(condition) == COMPARE_NONE || (condition->flags & EXPR_VOLATILE) != 0) return NULL;
    const struct expr *expr = condition->args[subquery_side(condition)];
    if (expr->kind != EXPR_SUBQUERY) return NULL;
    const struct subquery *subquery = expr->subquery;
    bool fits = subquery->kind == SUBQUERY_SCALAR && !subquery->is_volatile && subquery->outer.count != 0 &&
                subquery->finished == NULL && passes_columns_as_they_are(expr) && filter_of(subquery->plan) != NULL;
    return fits ? subquery : NULL;
}

bool can_read_again(const struct plan *logical)
{
    if (logical->outer.count != 0 || logical->is_volatile) return false;
    for (; logical->kind != PLAN_SCAN; logical = logical->inputs[0]) {
        if (logical->kind != PLAN_MAP && logical->kind != PLAN_FILTER) return false;
        if (logical->filter != NULL && (logical->filter->flags & EXPR_HAS_SUBQUERY) != 0) return false;
        for (size_t i = 0; i < logical->exprs.count; i++)
            if ((logical->exprs.items[i]->flags & EXPR_HAS_SUBQUERY) != 0) return false;
    }
    return logical->scan->relation->kind == OBJECT_TABLE && logical->scan->barrier == NULL;
}

static bool is_link(const struct expr *condition, struct column_set inner)
{
    if (expr_comparison(condition) != COMPARE_EQ) return false;
    const struct expr *a = expr_strip_casts(condition->args[0]), *b = expr_strip_casts(condition->args[1]);
    return a->kind == EXPR_COLUMN && b->kind == EXPR_COLUMN &&
           column_set_has(inner, a->number) != column_set_has(inner, b->number);
}

static struct plan *with_rows_from(struct builder *builder, const struct plan *plan, struct plan *rows)
{
    if (plan->kind == PLAN_SCAN || !builder_step(builder)) return rows;
    return plan_make(builder, plan_copy(builder, plan), with_rows_from(builder, plan->inputs[0], rows), NULL);
}

/* It pays if no index serves the subquery, and finding the few keys costs less than grouping all rows. */
static bool pays(struct planner *planner, const struct plan *scan, struct expr_list conditions,
                 const struct plan *asking)
{
    struct expr_list local = {0}, none = {0};
    for (size_t i = 0; i < conditions.count; i++)
        if (column_set_within(conditions.items[i]->columns, scan->outputs))
            expr_list_add(planner->builder, &local, conditions.items[i]);
    const struct plan *all = plan_scan(planner, scan, local, none, (struct goal){0});
    if (all->rows < ROWS_WORTH_NARROWING ||
        2 * plan_scan(planner, scan, conditions, none, (struct goal){0})->cost < all->cost || !may_plan_again(planner))
        return false;
    const struct plan *keys = optimize(planner, asking, none, (struct goal){0});
    return keys->cost < all->rows * COST_KEPT_ROW && keys->rows * 16 < all->rows;
}

struct expr *narrow_subquery(struct planner *planner, struct expr *condition, struct plan *asking)
{
    struct builder *builder = planner->builder;
    size_t side = subquery_side(condition);
    struct expr model = *condition->args[side], *args[] = {condition->args[0], condition->args[1]};
    const struct plan *filter = filter_of(model.subquery->plan);
    struct plan *scan = filter->inputs[0];
    struct expr_list conditions = {0}, links = {0};
    split_condition(builder, filter->filter, &conditions);
    for (size_t i = 0; i < conditions.count; i++)
        if (is_link(conditions.items[i], scan->outputs)) expr_list_add(builder, &links, conditions.items[i]);
    if (links.count == 0 || !pays(planner, scan, conditions, asking)) return condition;
    model.subquery = arena_copy(builder->arena, model.subquery, sizeof *model.subquery);
    model.subquery->plan = with_rows_from(builder, model.subquery->plan,
                                          plan_join(builder, JOIN_SEMI, scan, asking, join_conditions(builder, links)));
    args[side] = expr_make(builder, &model, model.args, model.arg_count);
    return expr_make(builder, condition, args, ARRAY_COUNT(args));
}
