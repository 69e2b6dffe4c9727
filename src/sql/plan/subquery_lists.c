/* subquery_lists.c - lets an index serve an IN or EXISTS that can't become a join, as in a policy or in an arm of an OR.
 * SPDX-License-Identifier: Apache-2.0
 *
 * `a IN (SELECT b FROM t WHERE c)` and `EXISTS (SELECT FROM t WHERE c AND b = a)` both imply `a = ANY (ARRAY(SELECT b FROM t WHERE c))`.
 * That list is computed once, before the scan, and gives it its keys. The scan's filter still has the subquery as it was written, so
 * the list may have too many values, and conditions that name the outer row in another way are simply left out of it. It must not
 * have too few: a subquery that is free to choose its rows, as with a LIMIT, gives no list. */
#include "scalar/value/row_types.h"
#include "scalar/value/stacking.h"
#include "sql/plan/planner_internal.h"

#define PROBE_RISK 8.0 /* so many times the expected rows may ask */

struct subquery_lists {
    const struct subquery *subquery;
    /* `operand = ANY (list)`, for each equality. The operands of an EXISTS name its outer columns, and those of an IN are the first
     * that were seen. Empty if it has no lists. */
    struct expr_list conditions;
    double rows, cost; /* of each list */
    struct subquery_lists *next;
};

/* ---- whether a second run gives the same rows ---- */

struct verdict {
    struct builder *builder;
    bool is_determined;
};

static bool is_determined(struct builder *builder, const struct plan *plan);

/* Both runs share the subqueries of an expression, unless those become joins. */
static struct expr *judge_subquery(void *context, struct expr *expr)
{
    struct verdict *verdict = context;
    if ((expr->flags & EXPR_HAS_SUBQUERY) == 0 || !verdict->is_determined) return expr;
    const struct subquery *subquery = expr->subquery;
    if (expr->kind == EXPR_SUBQUERY && (subquery->kind == SUBQUERY_EXISTS || subquery->kind == SUBQUERY_ANY))
        verdict->is_determined = is_determined(
            verdict->builder, subquery->kind == SUBQUERY_EXISTS ? strip_for_existence(subquery->plan) : subquery->plan);
    return NULL;
}

static void judge_expr(void *context, struct expr **place)
{
    expr_rewrite(((struct verdict *)context)->builder, *place, judge_subquery, context);
}

static bool is_determined(struct builder *builder, const struct plan *plan)
{
    plan = merge_cte(builder, plan);
    struct verdict verdict = {builder, builder_step(builder) && !plan->is_volatile};
    switch (plan->kind) {
    case PLAN_SCAN:
        verdict.is_determined &= plan->scan->relation->kind == OBJECT_TABLE;
        if (plan->scan->barrier != NULL) judge_expr(&verdict, &plan->scan->barrier);
        break;
    case PLAN_UNIQUE: /* DISTINCT ON chooses among the rows of a group */
        verdict.is_determined &= plan->inputs[0]->kind != PLAN_SORT;
        break;
    case PLAN_CTE_SCAN: /* its rows are kept */
    case PLAN_VALUES:
    case PLAN_FILTER:
    case PLAN_MAP:
    case PLAN_EXPAND:
    case PLAN_JOIN:
    case PLAN_SORT:
    case PLAN_APPEND:
    case PLAN_INTERSECT:
    case PLAN_EXCEPT: break;
    default: return false;
    }
    plan_each_expr((struct plan *)plan, judge_expr, &verdict);
    for (size_t i = 0; i < plan->input_count && verdict.is_determined; i++)
        verdict.is_determined = is_determined(builder, plan->inputs[i]);
    return verdict.is_determined;
}

/* ---- the lists of a subquery ---- */

static bool read_in(struct builder *builder, const struct expr *in, struct membership *out)
{
    *out = (struct membership){in->subquery->plan, in->subquery->results};
    return membership_conditions(builder, in, &out->equalities);
}

static bool read_exists(struct builder *builder, const struct subquery *subquery, struct membership *out)
{
    const struct plan *filter = strip_for_existence(subquery->plan);
    if (filter->kind != PLAN_FILTER) return false;
    struct expr_list conditions = {0}, kept = {0};
    split_condition(builder, filter->filter, &conditions);
    for (size_t i = 0; i < conditions.count; i++)
        if (!column_set_overlaps(conditions.items[i]->columns, subquery->outer) ||
            as_membership(builder, filter->inputs[0], (struct expr_list){&conditions.items[i], 1}, subquery->outer,
                          out))
            expr_list_add(builder, &kept, conditions.items[i]);
    return as_membership(builder, filter->inputs[0], kept, subquery->outer, out);
}

/* NULL if the values have no array. */
static struct expr *list_condition(struct builder *builder, struct plan *rows, int column, const struct expr *equality)
{
    uint32_t type = builder->columns[column].type;
    if (type_array_of(type) == TYPE_NONE || type_stacks(type) || may_hold_rows(type_representation(type))) return NULL;
    struct subquery list = {SUBQUERY_ARRAY, rows, .result_type = type};
    column_list_add(builder->arena, &list.results, column);
    struct expr array = {.kind = EXPR_SUBQUERY,
                         .type = type_array_of(type),
                         .typmod = -1,
                         .location = -1,
                         .subquery = arena_copy(builder->arena, &list, sizeof list)};
    struct expr any = *equality, *args[] = {equality->args[0], expr_make(builder, &array, NULL, 0)};
    any.kind = EXPR_ANY;
    return expr_make(builder, &any, args, ARRAY_COUNT(args));
}

static void find_lists(struct planner *planner, const struct expr *expr, struct subquery_lists *lists)
{
    struct builder *builder = planner->builder;
    struct membership in;
    if (!(expr->subquery->kind == SUBQUERY_ANY ? read_in(builder, expr, &in)
                                               : read_exists(builder, expr->subquery, &in)) ||
        in.plan->outer.count != 0 || !is_determined(builder, in.plan) || !plan_may_rewrite(builder))
        return;
    double runs = planner->runs;
    planner->runs = 1;
    const struct plan *physical = optimize_query(planner, in.plan, in.columns, (struct goal){0});
    planner->runs = runs;
    lists->rows = physical->rows;
    lists->cost = COST_RUN + physical->cost + physical->rows * COST_KEPT_ROW;
    for (size_t i = 0; i < in.columns.count; i++) {
        struct expr *condition = list_condition(builder, in.plan, in.columns.ids[i], in.equalities.items[i]);
        if (condition == NULL) return;
        expr_list_add(builder, &lists->conditions, condition);
    }
}

static const struct subquery_lists *lists_of(struct planner *planner, const struct expr *expr)
{
    for (const struct subquery_lists *known = planner->lists; known != NULL; known = known->next)
        if (known->subquery == expr->subquery) return known;
    struct subquery_lists *lists = ARENA_NEW(planner->builder->arena, struct subquery_lists);
    lists->subquery = expr->subquery;
    find_lists(planner, expr, lists);
    lists->next = planner->lists;
    planner->list_count++;
    return planner->lists = lists;
}

void add_subquery_lists(struct planner *planner, const struct expr *condition, struct column_set own,
                        struct expr_list *out)
{
    struct builder *builder = planner->builder;
    const struct subquery *subquery = condition->subquery;
    if (condition->kind != EXPR_SUBQUERY || (subquery->kind != SUBQUERY_ANY && subquery->kind != SUBQUERY_EXISTS) ||
        (condition->flags & EXPR_VOLATILE) != 0 || subquery->is_volatile ||
        !column_set_overlaps(condition->columns, own))
        return;
    const struct subquery_lists *lists = lists_of(planner, condition);
    struct column_list outer = {0}; /* they may have become expressions, on the subquery's way below a projection */
    column_list_add_all(builder->arena, &outer, subquery->outer.ids, subquery->outer.count);
    for (size_t i = 0; i < lists->conditions.count; i++) {
        const struct expr *any = lists->conditions.items[i];
        struct expr *args[] = {subquery->kind == SUBQUERY_ANY
                                   ? condition->args[i]
                                   : substitute_columns(builder, any->args[0], outer, condition->args),
                               any->args[1]};
        if (args[0] != NULL && column_set_overlaps(args[0]->columns, own))
            expr_list_add(builder, out, expr_make(builder, any, args, ARRAY_COUNT(args)));
    }
}

bool subquery_list_estimate(const struct planner *planner, const struct expr *list, double *out_rows, double *out_cost)
{
    for (const struct subquery_lists *known = planner->lists; known != NULL; known = known->next) {
        for (size_t i = 0; i < known->conditions.count; i++) {
            if (known->conditions.items[i]->args[1]->subquery != list->subquery) continue;
            *out_rows = known->rows;
            *out_cost = known->cost;
            return true;
        }
    }
    return false;
}

/* ---- the other way round: an IN that is asked about few rows looks for each of them ---- */

static struct expr *as_exists(struct planner *planner, struct expr *in)
{
    struct builder *builder = planner->builder;
    const struct subquery *subquery = in->subquery;
    if (subquery->kind != SUBQUERY_ANY || subquery->is_volatile || in->columns.count == 0 ||
        column_set_overlaps(in->columns, subquery->plan->outputs))
        return in;
    for (size_t i = 0; i < subquery->operand_count; i++)
        if (expr_strip_casts(in->args[i])->kind != EXPR_COLUMN) return in;
    const struct subquery_lists *lists = lists_of(planner, in);
    struct expr_list equalities = {0}, outer = {0};
    double run_cost_max = lists->cost / planner->runs / PROBE_RISK;
    if (lists->conditions.count == 0 || run_cost_max < COST_RUN + COST_ROUND_TRIP ||
        !membership_conditions(builder, in, &equalities) || !may_plan_again(planner))
        return in;
    struct subquery exists = {SUBQUERY_EXISTS,
                              plan_filter(builder, subquery->plan, join_conditions(builder, equalities)),
                              .outer = in->columns};
    bool no_kept_rows = planner->no_kept_rows;
    planner->no_kept_rows = true;
    double run_cost = COST_RUN + optimize(planner, exists.plan, (struct expr_list){0}, (struct goal){.rows = 1})->cost;
    planner->no_kept_rows = no_kept_rows;
    if (run_cost > run_cost_max) return in;
    for (size_t i = 0; i < exists.outer.count; i++)
        expr_list_add(builder, &outer, expr_column(builder, exists.outer.ids[i]));
    struct expr model = *in;
    model.subquery = arena_copy(builder->arena, &exists, sizeof exists);
    return expr_make(builder, &model, outer.items, outer.count);
}

/* EXISTS is false where IN is NULL. Through these operators, that changes nothing about whether the condition is true. */
struct expr *probe_memberships(void *context, struct expr *condition)
{
    struct planner *planner = context;
    if (condition->kind == EXPR_SUBQUERY) return as_exists(planner, condition);
    if ((condition->flags & EXPR_HAS_SUBQUERY) == 0) return condition;
    if (condition->kind == EXPR_AND || condition->kind == EXPR_OR || condition->kind == EXPR_IS_TRUE ||
        (condition->kind == EXPR_NOT && condition->args[0]->kind == EXPR_IS_TRUE))
        return NULL;
    if (condition->kind != EXPR_CASE || condition->arg_count != 3) return condition;
    struct expr *args[] = {expr_rewrite(planner->builder, condition->args[0], probe_memberships, planner),
                           condition->args[1], condition->args[2]};
    return expr_make(planner->builder, condition, args, ARRAY_COUNT(args));
}
