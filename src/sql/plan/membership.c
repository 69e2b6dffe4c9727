/* membership.c - an EXISTS whose only link to its outer query is equality can also be planned as an IN.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/planner_internal.h"

#define KEPT_ROW_BYTES 1024 /* with a margin, since the row count is an estimate and these rows can't spill */

bool fits_in_memory(const struct planner *planner, double rows)
{
    return rows * KEPT_ROW_BYTES < (double)planner->settings->memory_bytes_max;
}

bool passes_columns_as_they_are(const struct expr *expr)
{
    const struct subquery *subquery = expr->subquery;
    for (size_t i = 0; i < subquery->outer.count; i++) {
        const struct expr *arg = expr->args[subquery->operand_count + i];
        if (arg->kind != EXPR_COLUMN || arg->number != subquery->outer.ids[i]) return false;
    }
    return true;
}

bool membership_conditions(struct builder *builder, const struct expr *expr, struct expr_list *out)
{
    const struct subquery *subquery = expr->subquery;
    for (size_t i = 0; i < subquery->operand_count; i++) {
        if (subquery->operators[i].function->comparison != COMPARE_EQ) return false;
        struct expr *args[] = {expr->args[i], expr_column(builder, subquery->results.ids[i])};
        expr_list_add(builder, out, expr_call(builder, EXPR_CALL, &subquery->operators[i], args, 2));
    }
    return true;
}

const struct plan *strip_for_existence(const struct plan *plan)
{
    for (;; plan = plan->inputs[0]) {
        bool harmless_limit = plan->kind == PLAN_LIMIT && expr_is_null(plan->exprs.items[1]);
        if (harmless_limit) {
            const struct expr *count = expr_strip_casts(plan->exprs.items[0]);
            harmless_limit = count->kind == EXPR_CONSTANT && count->type != TYPE_NUMERIC &&
                             (count->value.null || count->value.i > 0);
        }
        /* Without keys, or with grouping sets, an aggregate can give a row for none. */
        bool is_grouping = plan->kind == PLAN_AGGREGATE && plan->keys.count != 0 && plan->grouping_sets == NULL;
        if (!harmless_limit && !is_grouping && plan->kind != PLAN_MAP && plan->kind != PLAN_SORT &&
            plan->kind != PLAN_UNIQUE)
            return plan;
    }
}

/* Only plain columns: an expression might fail for a row that the correlated form never looks at. */
static bool add_equality(struct builder *builder, const struct expr *condition, struct column_set inner,
                         struct membership *out)
{
    for (size_t side = 0; side < 2 && expr_comparison(condition) == COMPARE_EQ; side++) {
        struct expr *own = expr_strip_casts(condition->args[side]),
                    *other = expr_strip_casts(condition->args[1 - side]);
        if (own->kind != EXPR_COLUMN || other->kind != EXPR_COLUMN || !column_set_has(inner, own->number) ||
            column_set_has(inner, other->number) || column_list_find(out->columns, own->number) >= 0)
            continue;
        struct expr *equality = expr_compare(builder, COMPARE_EQ, condition->args[1 - side], condition->args[side]);
        if (equality == NULL) return false;
        column_list_add(builder->arena, &out->columns, own->number);
        expr_list_add(builder, &out->equalities, equality);
        return true;
    }
    return false;
}

bool as_membership(struct builder *builder, const struct plan *inner, struct expr_list conditions,
                   struct column_set outer, struct membership *out)
{
    *out = (struct membership){0};
    struct expr_list local = {0};
    for (size_t i = 0; i < conditions.count; i++) {
        if (!column_set_overlaps(conditions.items[i]->columns, outer))
            expr_list_add(builder, &local, conditions.items[i]);
        else if (!add_equality(builder, conditions.items[i], inner->outputs, out)) return false;
    }
    out->plan = plan_filter(builder, (struct plan *)inner, join_conditions(builder, local));
    return out->columns.count != 0 && !column_set_overlaps(inner->outer, outer);
}

struct expr *hash_existence(void *context, struct expr *expr)
{
    struct planner *planner = context;
    struct builder *builder = planner->builder;
    if ((expr->flags & EXPR_HAS_SUBQUERY) == 0) return expr;
    const struct subquery *subquery = expr->subquery;
    if (expr->kind != EXPR_SUBQUERY || subquery->kind != SUBQUERY_EXISTS || subquery->is_volatile) return NULL;
    const struct plan *filter = strip_for_existence(subquery->plan);
    struct expr_list conditions = {0};
    struct membership in;
    if (filter->kind != PLAN_FILTER) return NULL;
    split_condition(builder, filter->filter, &conditions);
    /* With several operands, a NULL among them makes IN compare every row. */
    if (!as_membership(builder, filter->inputs[0], conditions, subquery->outer, &in) || in.columns.count != 1 ||
        !may_plan_again(planner))
        return NULL;
    const struct plan *once = optimize(planner, in.plan, (struct expr_list){0}, (struct goal){0});
    const struct plan *each = optimize(planner, filter, (struct expr_list){0}, (struct goal){.rows = 1});
    if (!fits_in_memory(planner, once->rows) ||
        once->cost + once->rows * COST_KEPT_ROW > planner->runs * (COST_RUN + each->cost))
        return NULL;

    const struct expr *equality = in.equalities.items[0];
    /* The subquery's outer columns may have become expressions, on its way below a projection. */
    struct column_list outer = {0};
    column_list_add_all(builder->arena, &outer, subquery->outer.ids, subquery->outer.count);
    struct expr *operand = substitute_columns(builder, equality->args[0], outer, expr->args);
    if (operand == NULL) return NULL;
    struct resolved_call equal = {equality->function, TYPE_BOOL,
                                  arena_copy(builder->arena, equality->argument_types, 2 * sizeof(uint32_t))};
    struct subquery any = {SUBQUERY_ANY, in.plan, in.columns, .operand_count = 1,
                           .operators = arena_copy(builder->arena, &equal, sizeof equal)};
    struct expr model = *expr;
    model.subquery = arena_copy(builder->arena, &any, sizeof any);
    return expr_test(builder, EXPR_IS_TRUE, expr_make(builder, &model, &operand, 1));
}
