/* decorrelate.c - a comparison with a correlated aggregate, as a join with the aggregate's groups.
 * SPDX-License-Identifier: Apache-2.0
 *
 * `x < (SELECT 2 * avg(y) FROM t WHERE t.k = outer.k)` joins `SELECT k, avg(y) FROM t GROUP BY k` on k, and x < 2 * avg.
 *
 * An outer row without a group leaves the join. That is right if the comparison would be NULL: the aggregates give NULL for
 * no rows, and what is computed from them passes NULL on. There are also groups that no outer row asks for, and they must
 * raise no error. So only arithmetic that does both is allowed around the aggregates and inside them. */
#include "sql/plan/decorrelate.h"

#define NODES_MAX 64 /* of an expression */

static bool is_built_in(const struct function *function, const char *name)
{
    return (function->flags & FUNCTION_ROUTINE) == 0 && strcmp(function->name, name) == 0;
}

/* Columns and constants, and their sums and products as `numeric`. */
static bool cannot_fail(struct expr *expr)
{
    expr = expr_strip_casts(expr);
    if (expr->kind == EXPR_COLUMN || expr->kind == EXPR_CONSTANT) return true;
    if (expr->type != TYPE_NUMERIC || expr->size > NODES_MAX) return false;
    bool is_safe = expr->kind == EXPR_CAST
                       ? expr->typmod == -1 && (expr->args[0]->type == TYPE_INT4 || expr->args[0]->type == TYPE_INT8)
                       : expr->kind == EXPR_CALL &&
                             (is_built_in(expr->function, "+") || is_built_in(expr->function, "-") ||
                              is_built_in(expr->function, "*"));
    for (size_t i = 0; i < expr->arg_count && is_safe; i++) is_safe = cannot_fail(expr->args[i]);
    return is_safe;
}

static bool can_group(const struct plan *aggregate, struct column_set rows)
{
    for (const struct plan_call *call = aggregate->calls; call < aggregate->calls + aggregate->call_count; call++) {
        const struct function *function = call->resolved.function;
        if (!is_built_in(function, "sum") && !is_built_in(function, "avg") && !is_built_in(function, "min") &&
            !is_built_in(function, "max"))
            return false;
        if (call->filter != NULL || call->args.count != 1 || !cannot_fail(call->args.items[0]) ||
            !column_set_within(call->args.items[0]->columns, rows))
            return false;
    }
    return aggregate->keys.count == 0 && aggregate->grouping_sets == NULL;
}

/* The inner column of `inner column = outer column`, or NULL. */
static struct expr *linked_column(const struct expr *condition, struct column_set inner, struct column_set outer)
{
    for (size_t side = 0; side < 2 && expr_comparison(condition) == COMPARE_EQ; side++) {
        struct expr *own = expr_strip_casts(condition->args[side]),
                    *other = expr_strip_casts(condition->args[1 - side]);
        if (own->kind == EXPR_COLUMN && other->kind == EXPR_COLUMN && column_set_has(inner, own->number) &&
            column_set_has(outer, other->number))
            return own;
    }
    return NULL;
}

/* NULL unless only equalities of its WHERE name the outer query. They go to `out_links`. */
static struct plan *group_by_links(struct builder *builder, const struct plan *aggregate, struct column_set outer,
                                   struct expr_list *out_links)
{
    const struct plan *filter = aggregate->inputs[0];
    if (filter->kind != PLAN_FILTER || filter->inputs[0]->outer.count != 0 || !can_group(aggregate, filter->outputs) ||
        column_set_overlaps(filter->outputs, outer))
        return NULL;
    struct expr_list conditions = {0}, local = {0};
    struct column_list keys = {0};
    split_condition(builder, filter->filter, &conditions);
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *key = linked_column(conditions.items[i], filter->outputs, outer);
        if (key == NULL && !column_set_within(conditions.items[i]->columns, filter->outputs)) return NULL;
        expr_list_add(builder, key != NULL ? out_links : &local, conditions.items[i]);
        if (key != NULL && column_list_find(keys, key->number) < 0) column_list_add(builder->arena, &keys, key->number);
    }
    if (keys.count == 0) return NULL;
    struct plan *groups = plan_copy(builder, aggregate);
    groups->keys = plan_unique(builder, filter->inputs[0], keys)->keys;
    groups->produces = keys;
    column_list_add_all(builder->arena, &groups->produces, aggregate->produces.ids, aggregate->produces.count);
    return plan_make(builder, groups, plan_filter(builder, filter->inputs[0], join_conditions(builder, local)), NULL);
}

bool decorrelate(struct builder *builder, const struct expr *condition, struct column_set outer,
                 struct decorrelated *out)
{
    if (expr_comparison(condition) == COMPARE_NONE || (condition->flags & EXPR_VOLATILE) != 0) return false;
    size_t side = expr_strip_casts(condition->args[0])->kind == EXPR_SUBQUERY ? 0 : 1;
    struct expr *args[] = {condition->args[0], condition->args[1]}, *expr = expr_strip_casts(args[side]);
    const struct subquery *subquery = expr->subquery;
    if (expr->kind != EXPR_SUBQUERY || subquery->kind != SUBQUERY_SCALAR || subquery->is_volatile ||
        subquery->outer.count == 0 || !passes_columns_as_they_are(expr))
        return false;
    const struct plan *plan = subquery->plan;
    struct expr *result = expr_column(builder, subquery->results.ids[0]);
    for (; plan->kind == PLAN_MAP && result != NULL; plan = plan->inputs[0])
        result = substitute_columns(builder, result, plan->produces, plan->exprs.items);
    if (result == NULL || plan->kind != PLAN_AGGREGATE || !cannot_fail(result) || result->columns.count == 0 ||
        !column_set_within(result->columns, plan->outputs) || column_set_overlaps(plan->outputs, outer))
        return false;
    *out = (struct decorrelated){.subquery = subquery};
    out->groups = group_by_links(builder, plan, outer, &out->conditions);
    if (out->groups == NULL) return false;
    args[side] = result;
    expr_list_add(builder, &out->conditions, expr_make(builder, condition, args, ARRAY_COUNT(args)));
    return true;
}
