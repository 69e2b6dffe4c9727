/* early.c - plans sorts, groups, windows and unions so that they give their first rows early, if few are wanted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each of these operators can stop early if its input comes in a helpful order. Such a plan runs in the client's session
 * alone, so it is considered only below a LIMIT. An operator that must read all its input first never reports an order
 * to its parent: the parent's own sort can keep just the rows that it needs, and can run on all nodes. */
#include <math.h>

#include "scalar/value/row_types.h"
#include "sql/plan/planner_internal.h"
#include "sql/plan/term_estimate.h"

#define LEADING_KEYS_TRIED  3  /* of a grouping whose order is free */
#define EXTREMES_MAX        16 /* calls of min and max that get a scan each */
#define FEW_SORTED_ROWS     1000
#define ROWS_WORTH_PROBING  10000.0 /* of a table, for how common a term is */
#define TERM_CONDITIONS_MAX 16
#define MERGED_INPUTS_MAX   64

static const struct expr_list no_conditions;

struct goal goal_prefix(struct goal goal, size_t key_count)
{
    if (key_count == goal.order.count) return goal;
    if (key_count == 0 || goal.rows == 0) return (struct goal){0};
    goal.order.count = key_count;
    return goal;
}

struct goal goal_before(struct planner *planner, struct goal goal, struct expr_list conditions, struct column_set own)
{
    if (goal.rows != 0 && conditions.count != 0)
        goal.rows = estimate_clamp(goal.rows / fmax(estimate_selectivity(planner, conditions, own), 1e-9));
    return goal;
}

/* Called once an operator relies on the order of this input. */
static void rely_on_order(struct plan *plan)
{
    for (; plan->ordered != 0; plan = plan->inputs[0]) {
        plan->in_order = true;
        if (plan->input_count == 0) break;
    }
}

static struct sort_keys copy_keys(struct builder *builder, struct sort_keys keys, size_t count)
{
    return (struct sort_keys){count != 0 ? arena_copy(builder->arena, keys.items, count * sizeof *keys.items) : NULL,
                              count};
}

struct plan *limit_rows(struct planner *planner, struct plan *input, int64_t count)
{
    struct builder *builder = planner->builder;
    struct plan limit = {.kind = PLAN_LIMIT, .rows = fmin(input->rows, fmax(1, (double)count)), .cost = input->cost};
    expr_list_add(builder, &limit.exprs, expr_constant(builder, TYPE_INT8, value_int(count)));
    expr_list_add(builder, &limit.exprs, expr_constant(builder, TYPE_INT8, value_null()));
    return plan_make(builder, &limit, input, NULL);
}

/* ---- sorts ---- */

/* Sorts what the input, which was planned for this order, has left unsorted. */
static struct plan *complete_order(struct planner *planner, struct plan *input, struct sort_keys keys)
{
    rely_on_order(input);
    if (input->ordered == keys.count) return input;
    struct plan model = {.kind = PLAN_SORT, .keys = keys, .input_count = 1, .inputs = &input};
    struct plan *plan = with_input(planner, &model, input);
    plan->presorted = copy_keys(planner->builder, keys, input->ordered);
    plan->cost += rows_taken(input) * COST_KEPT_ROW * 2;
    return plan;
}

/* Takes the columns that the sort does not need out of the projections below it. They are appended to *late, a list of
 * projections that runs from the last through inputs[0]. */
static struct plan *split_projections(struct planner *planner, struct plan *plan, struct column_set needed,
                                      struct plan **late)
{
    struct builder *builder = planner->builder;
    if (plan->kind != PLAN_MAP || plan->is_volatile || !builder_step(builder)) return plan;
    struct plan early = *plan, *after = plan_copy(builder, plan);
    early.exprs = after->exprs = no_conditions;
    early.produces = after->produces = (struct column_list){0};
    for (size_t i = 0; i < plan->exprs.count; i++) {
        bool stays = column_set_has(needed, plan->produces.ids[i]);
        if (stays) needed = column_set_union(builder->arena, needed, plan->exprs.items[i]->columns);
        expr_list_add(builder, stays ? &early.exprs : &after->exprs, plan->exprs.items[i]);
        column_list_add(builder->arena, stays ? &early.produces : &after->produces, plan->produces.ids[i]);
    }
    struct plan *input = split_projections(planner, plan->inputs[0], needed, late);
    after->inputs[0] = *late;
    *late = after;
    return plan_make(builder, &early, input, NULL);
}

static struct plan *project_late(struct planner *planner, struct plan *late, struct plan *sort)
{
    if (late == NULL || !builder_step(planner->builder)) return sort;
    struct plan *plan = with_input(planner, late, project_late(planner, late->inputs[0], sort));
    plan->ordered = sort->ordered;
    return plan;
}

/* The subqueries of a view's select list need to run only for the rows that a LIMIT takes. */
static struct plan *postpone_subqueries(struct planner *planner, struct plan *sort)
{
    unsigned flags = 0;
    for (const struct plan *map = sort->inputs[0]; map->kind == PLAN_MAP; map = map->inputs[0])
        for (size_t i = 0; i < map->exprs.count; i++) flags |= map->exprs.items[i]->flags;
    if ((flags & EXPR_HAS_SUBQUERY) == 0) return sort;
    struct plan *late = NULL;
    sort->inputs[0] = split_projections(planner, sort->inputs[0],
                                        key_columns(planner->builder, sort->keys, sort->keys.count), &late);
    plan_derive(planner->builder, sort);
    return project_late(planner, late, sort);
}

static size_t common_keys(struct builder *builder, struct sort_keys a, struct sort_keys b)
{
    size_t k = 0;
    while (k < MIN(a.count, b.count) && expr_equal(builder, a.items[k].column, b.items[k].column) &&
           a.items[k].descending == b.items[k].descending && a.items[k].nulls_first == b.items[k].nulls_first)
        k++;
    return k;
}

struct plan *optimize_sort(struct planner *planner, const struct plan *logical, struct expr_list *conditions,
                           struct goal goal)
{
    goal = goal_prefix(goal, common_keys(planner->builder, goal.order, logical->keys));
    struct plan *input = optimize_through(planner, logical, conditions, logical->outputs,
                                          (struct goal){logical->keys, goal.rows})
                             ->inputs[0];
    bool streams = input->ordered != 0;
    struct plan *plan = complete_order(planner, input, logical->keys);
    plan->ordered = streams ? goal.order.count : 0;
    if (plan == input || goal.rows == 0 || (!streams && goal.order.count != 0)) return plan;
    plan->skipped = fmax(0, 1 - goal.rows / plan->rows);
    return postpone_subqueries(planner, plan);
}

/* ---- groups ---- */

/* As a merge does for an input that has no index. */
static bool sorts_many_rows(const struct plan *plan)
{
    bool sorts = plan->kind == PLAN_SORT && plan->rows > FEW_SORTED_ROWS;
    for (size_t i = 0; i < plan->input_count && !sorts; i++) sorts = sorts_many_rows(plan->inputs[i]);
    return sorts;
}

/* min(x) or max(x) needs only the first row of an index on x. NULL if there is no such index. */
static struct plan *optimize_extreme(struct planner *planner, const struct plan *logical, size_t position)
{
    struct builder *builder = planner->builder;
    struct plan alone = *logical;
    alone.calls += position;
    alone.call_count = 1;
    alone.produces = (struct column_list){0};
    column_list_add(builder->arena, &alone.produces, logical->produces.ids[position]);
    bool is_max = strcmp(alone.calls->resolved.function->name, "max") == 0;
    struct sort_key key = {expr_strip_casts(alone.calls->args.items[0]), is_max, is_max};
    struct expr *not_null = expr_test(builder, EXPR_NOT, expr_test(builder, EXPR_IS_NULL, key.column));
    struct plan *input = optimize(planner, plan_filter(builder, logical->inputs[0], not_null), no_conditions,
                                  (struct goal){{&key, 1}, 1});
    if (input->ordered == 0 || sorts_many_rows(input)) return NULL;
    rely_on_order(input);
    return with_input(planner, &alone, limit_rows(planner, input, 1));
}

static bool has_only_extremes(struct builder *builder, const struct plan *logical)
{
    if (logical->keys.count != 0 || logical->grouping_sets != NULL || logical->call_count > EXTREMES_MAX) return false;
    const struct plan *source = merge_cte(builder, logical->inputs[0]);
    unsigned flags = logical->is_volatile ? EXPR_VOLATILE : 0;
    for (; source->kind == PLAN_FILTER || source->kind == PLAN_MAP; source = merge_cte(builder, source->inputs[0]))
        if (source->filter != NULL) flags |= source->filter->flags;
    for (size_t i = 0; i < logical->call_count; i++) {
        const struct plan_call *call = &logical->calls[i];
        const char *name = (call->resolved.function->flags & FUNCTION_ROUTINE) == 0 ? call->resolved.function->name
                                                                                    : "";
        if ((strcmp(name, "min") != 0 && strcmp(name, "max") != 0) || call->filter != NULL || call->args.count != 1 ||
            !column_set_overlaps(call->args.items[0]->columns, logical->inputs[0]->outputs))
            return false;
        flags |= call->args.items[0]->flags;
    }
    bool has_order = source->kind == PLAN_APPEND ||
                     (source->kind == PLAN_SCAN && source->scan->relation->index_count != 0);
    return has_order && (flags & EXPR_VOLATILE) == 0 && ((flags & EXPR_HAS_SUBQUERY) == 0 || logical->call_count == 1);
}

/* Each call gives one row, and a join without conditions puts them side by side. */
static struct plan *optimize_extremes(struct planner *planner, const struct plan *logical)
{
    struct plan *plan = NULL;
    for (size_t i = 0; i < logical->call_count; i++) {
        struct plan *one = optimize_extreme(planner, logical, i);
        if (one == NULL) return NULL;
        struct join_choice beside = {JOIN_HASH, .right = one, .rows = 1, .cost = one->cost};
        plan = plan == NULL ? one : make_join(planner, JOIN_INNER, plan, beside, true);
    }
    return plan;
}

double group_count(struct planner *planner, const struct plan *plan)
{
    double groups = 1, rows = plan->inputs[0]->rows;
    for (size_t i = 0; i < plan->keys.count; i++)
        groups = fmin(rows, groups * estimate_distinct(planner, plan->keys.items[i].column, rows));
    return estimate_clamp(groups);
}

static bool sorts_by_keys_first(struct builder *builder, const struct plan *unique, const struct plan *sort)
{
    struct column_set keys = key_columns(builder, unique->keys, unique->keys.count);
    size_t leading = 0;
    while (leading < sort->keys.count && column_set_has(keys, sort->keys.items[leading].column->number)) leading++;
    return column_set_within(keys, key_columns(builder, sort->keys, leading));
}

static struct plan *group_input(struct planner *planner, const struct plan *logical, struct expr_list *conditions,
                                struct goal wish)
{
    size_t passing = logical->grouping_sets == NULL ? logical->keys.count : 0;
    struct plan *plan = optimize_through(planner, logical, conditions,
                                         key_columns(planner->builder, logical->keys, passing), wish);
    plan->rows = group_count(planner, plan);
    plan->in_order = logical->kind == PLAN_UNIQUE && logical->inputs[0]->kind == PLAN_SORT;
    plan->adjacent = plan->in_order && sorts_by_keys_first(planner->builder, logical, logical->inputs[0]);
    plan->cost += rows_taken(plan) * COST_KEPT_ROW;
    return plan;
}

/* NULL unless the input can come in the wished order, whose keys are all keys of the groups. */
static struct plan *group_in_order(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                   struct goal wish)
{
    if (!may_plan_again(planner)) return NULL;
    struct plan *plan = group_input(planner, logical, &conditions, wish), *input = plan->inputs[0];
    if (wish.order.count != 0 && input->ordered == 0) return NULL;
    rely_on_order(input);
    /* DISTINCT ON takes the first row of each group, and its input is already sorted by all its keys. */
    if (!plan->in_order) plan->presorted = copy_keys(planner->builder, wish.order, input->ordered);
    return plan;
}

/* A plan that gives the first groups without reading all rows, if it costs less than `whole`; else that. */
static struct plan *group_early(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                struct goal goal, struct plan *whole)
{
    struct column_set keys = key_columns(planner->builder, logical->keys, logical->keys.count);
    size_t usable = 0;
    while (usable < goal.order.count && goal.order.items[usable].column->kind == EXPR_COLUMN &&
           column_set_has(keys, goal.order.items[usable].column->number))
        usable++;
    if (usable == 0 && goal.order.count != 0) return whole;
    struct goal wish = {{goal.order.items, usable}, whole->inputs[0]->rows * goal.rows / whole->rows};
    bool needs_any_order = usable == 0 && logical->kind == PLAN_AGGREGATE;
    struct plan *best = whole;
    for (size_t k = 0; k < (needs_any_order ? MIN(logical->keys.count, LEADING_KEYS_TRIED) : 1); k++) {
        struct sort_key leading = {logical->keys.items[k].column};
        if (needs_any_order) wish.order = (struct sort_keys){&leading, 1};
        struct plan *plan = group_in_order(planner, logical, conditions, wish);
        if (plan == NULL || plan->cost >= fmin(best->cost, whole->cost / 2)) continue;
        best = plan;
        best->ordered = usable != 0 ? plan->inputs[0]->ordered : 0;
    }
    return best;
}

/* As in `x IN (SELECT k … GROUP BY k HAVING …)`. */
static bool groups_differ_already(struct builder *builder, const struct plan *unique)
{
    const struct plan *below = unique->inputs[0];
    while (below->kind == PLAN_FILTER || below->kind == PLAN_MAP) below = below->inputs[0];
    return unique->kind == PLAN_UNIQUE && below->kind == PLAN_AGGREGATE && below->grouping_sets == NULL &&
           column_set_within(key_columns(builder, below->keys, below->keys.count),
                             key_columns(builder, unique->keys, unique->keys.count));
}

struct plan *optimize_groups(struct planner *planner, const struct plan *logical, struct expr_list *conditions,
                             struct goal goal)
{
    struct plan *plan = has_only_extremes(planner->builder, logical) ? optimize_extremes(planner, logical) : NULL;
    if (plan != NULL) return plan;
    struct expr_list all = *conditions;
    plan = group_input(planner, logical, conditions, (struct goal){0});
    goal = goal_before(planner, goal, *conditions, logical->outputs);
    if (goal.rows != 0 && goal.rows < plan->rows / 2 && logical->keys.count != 0 && logical->grouping_sets == NULL)
        return group_early(planner, logical, all, goal, plan);
    if (groups_differ_already(planner->builder, plan)) return plan->inputs[0];
    plan = phases_group_before_join(planner, phases_group_kept_rows(planner, plan));
    return postpone_derived_keys(planner, plan);
}

/* ---- windows ---- */

/* How many rows can pass conditions such as `row_number() OVER (ORDER BY x) <= 20`; -1 if they do not say. For
 * rank(), the ties of the last of them pass too. */
static int64_t numbered_rows_max(struct planner *planner, const struct plan *window, struct expr_list conditions,
                                 enum window_function function)
{
    int64_t least = -1;
    for (size_t i = 0; i < 2 * conditions.count && window->partition_count == 0; i++) {
        const struct expr *condition = conditions.items[i / 2];
        enum comparison comparison = expr_comparison(condition);
        size_t side = i % 2;
        if (comparison != COMPARE_EQ && comparison != (side == 0 ? COMPARE_LT : COMPARE_GT) &&
            comparison != (side == 0 ? COMPARE_LE : COMPARE_GE))
            continue;
        const struct expr *number = condition->args[side], *bound = condition->args[1 - side];
        int at = number->kind == EXPR_COLUMN ? column_list_find(window->produces, number->number) : -1;
        if (at < 0 || !is_window_function(&window->calls[at], function)) continue;
        planner->wants_values |= (bound->flags & EXPR_LATE) != 0;
        if (bound->kind != EXPR_CONSTANT || bound->value.null || type_representation(bound->type) != REPR_INTEGER)
            continue;
        if (least < 0 || bound->value.i < least) least = MAX(bound->value.i, 0);
    }
    return least;
}

struct plan *optimize_window(struct planner *planner, const struct plan *logical, struct expr_list *conditions,
                             struct goal goal)
{
    struct builder *builder = planner->builder;
    int64_t rows_max = numbered_rows_max(planner, logical, *conditions, WINDOW_ROW_NUMBER);
    bool with_ties = rows_max < 0 && logical->keys.count != 0;
    if (with_ties) rows_max = numbered_rows_max(planner, logical, *conditions, WINDOW_RANK);
    struct goal wish = goal_before(planner, goal, *conditions, logical->outputs);
    wish = goal_prefix(wish, common_keys(builder, goal.order, logical->keys));
    if (rows_max >= 0) wish = (struct goal){.rows = fmax(1, (double)rows_max)};
    if (wish.rows == 0 || (logical->partition_count == 0 && window_reach(logical) == REACH_PARTITION))
        wish = (struct goal){0};
    struct plan *plan = optimize_through(planner, logical, conditions,
                                         key_columns(builder, logical->keys, logical->partition_count), wish);
    plan->ordered = plan->inputs[0]->ordered;
    if (rows_max < 0) return plan;
    plan = limit_rows(planner, plan, rows_max);
    if (with_ties) plan->keys = copy_keys(builder, logical->keys, logical->keys.count);
    return plan;
}

/* ---- UNION ALL ---- */

static struct sort_keys keys_of_input(struct builder *builder, const struct plan *append, struct sort_keys keys,
                                      size_t input)
{
    struct sort_keys own = copy_keys(builder, keys, keys.count);
    for (size_t k = 0; k < keys.count; k++)
        own.items[k].column =
            append->exprs.items[input * append->produces.count +
                                (size_t)column_list_find(append->produces, keys.items[k].column->number)];
    return own;
}

struct plan *merge_inputs(struct planner *planner, const struct plan *logical, const struct expr_list *conditions,
                          struct goal goal)
{
    struct builder *builder = planner->builder;
    size_t usable = 0;
    for (; usable < goal.order.count; usable++) {
        const struct expr *key = goal.order.items[usable].column;
        if (key->kind != EXPR_COLUMN || column_list_find(logical->produces, key->number) < 0 ||
            may_hold_rows(type_representation(key->type)))
            break;
    }
    if (usable == 0 || goal.rows == 0 || logical->is_volatile || logical->input_count > MERGED_INPUTS_MAX ||
        !may_plan_again(planner))
        return NULL;
    struct plan *plan = plan_copy(builder, logical);
    plan->keys = copy_keys(builder, goal.order, usable);
    bool any_streams = false;
    for (size_t i = 0; i < logical->input_count; i++) {
        struct goal wish = {keys_of_input(builder, logical, plan->keys, i), goal.rows};
        struct plan *input = optimize(planner, logical->inputs[i], conditions[i], wish);
        any_streams |= input->ordered != 0;
        plan->inputs[i] = complete_order(planner, input, wish.order);
        plan->rows += plan->inputs[i]->rows;
        plan->cost += plan->inputs[i]->cost;
    }
    plan->ordered = usable;
    plan->in_order = true;
    plan->skipped = fmax(0, 1 - goal.rows / plan->rows);
    plan_derive(builder, plan);
    return any_streams ? plan : NULL;
}

/* ---- a term that many rows have ---- */

static bool uses_terms(const struct plan *plan)
{
    return plan->kind == PLAN_SCAN && plan->scan->term_count != 0 && plan->scan->index == NULL;
}

/* EXISTS (… OFFSET count) */
static struct expr *has_more_rows_than(struct planner *planner, struct plan *logical, int64_t count)
{
    struct builder *builder = planner->builder;
    struct plan limit = {.kind = PLAN_LIMIT};
    expr_list_add(builder, &limit.exprs, expr_constant(builder, TYPE_INT8, value_int(1)));
    expr_list_add(builder, &limit.exprs, expr_constant(builder, TYPE_INT8, value_int(count)));
    struct subquery exists = {SUBQUERY_EXISTS, plan_make(builder, &limit, logical, NULL)};
    struct expr model = {.kind = EXPR_SUBQUERY,
                         .type = TYPE_BOOL,
                         .typmod = -1,
                         .location = -1,
                         .subquery = arena_copy(builder->arena, &exists, sizeof exists)};
    return expr_make(builder, &model, NULL, 0);
}

/* Those that an inverted index serves. */
static struct expr_list conditions_of_terms(struct planner *planner, const struct plan *logical,
                                            struct expr_list conditions)
{
    struct expr_list of_terms = {0};
    for (size_t i = 0; i < conditions.count; i++)
        if (scan_can_search_terms(planner, logical, conditions.items[i]))
            expr_list_add(planner->builder, &of_terms, conditions.items[i]);
    return of_terms;
}

/* The scan for the other conditions, with those as a filter. */
static struct plan *scan_without_terms(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                       struct expr_list of_terms, struct goal goal)
{
    struct expr_list plain = {0};
    for (size_t i = 0; i < conditions.count; i++)
        if (!expr_list_has(planner->builder, of_terms, conditions.items[i]))
            expr_list_add(planner->builder, &plain, conditions.items[i]);
    struct plan *scan = plan_scan(planner, logical, plain, no_conditions, goal);
    return scan->ordered != 0 && scan->skipped != 0 ? apply_conditions(planner, scan, of_terms) : NULL;
}

/* Unless statistics have counted the terms among the common ones, the statement finds out as it runs. If m of n rows match, the inverted index reads m rows and
 * the ordered one about limit * n / m, which is less from m = sqrt(limit * n) on. */
struct plan *plan_for_common_terms(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                   struct goal goal, struct plan *by_terms)
{
    struct builder *builder = planner->builder;
    if (!uses_terms(by_terms) || goal.rows == 0 || goal.order.count == 0 || by_terms->outer.count != 0 ||
        planner->statement == NULL || planner->statement->is_volatile || by_terms->is_volatile ||
        logical->scan->barrier != NULL || conditions.count > TERM_CONDITIONS_MAX)
        return NULL;
    for (size_t k = 0; k < goal.order.count; k++) {
        const struct expr *key = goal.order.items[k].column;
        if (key->kind != EXPR_COLUMN || may_hold_rows(type_representation(key->type))) return NULL;
    }
    double table_rows = estimate_table_rows(planner, logical->scan->relation), many = sqrt(goal.rows * table_rows);
    if (table_rows < ROWS_WORTH_PROBING || 4 * many > table_rows || !plan_may_rewrite(builder)) return NULL;
    struct expr_list of_terms = conditions_of_terms(planner, logical, conditions);
    if (4 * by_terms->rows > many && term_knowledge_of(planner, of_terms, logical->outputs) == TERMS_COUNTED)
        return NULL;
    struct plan *in_order = scan_without_terms(planner, logical, conditions, of_terms,
                                               (struct goal){goal.order, 2 * goal.rows});
    if (in_order == NULL) return NULL;
    struct expr *is_common = has_more_rows_than(
        planner, plan_filter(builder, (struct plan *)logical, join_conditions(builder, conditions)), (int64_t)many);
    struct expr *switches[] = {is_common, expr_test(builder, EXPR_NOT, is_common)};
    struct plan *arms[] = {in_order, by_terms};
    struct plan both = {.kind = PLAN_APPEND,
                        .produces = logical->produces,
                        .keys = copy_keys(builder, goal.order, goal.order.count),
                        .ordered = goal.order.count,
                        .in_order = true,
                        .rows = by_terms->rows,
                        .cost = 2 * by_terms->cost};
    for (size_t a = 0; a < ARRAY_COUNT(arms); a++) {
        arms[a] = apply_conditions(planner, complete_order(planner, arms[a], both.keys),
                                   (struct expr_list){&switches[a], 1});
        for (size_t c = 0; c < both.produces.count; c++)
            expr_list_add(builder, &both.exprs, expr_column(builder, both.produces.ids[c]));
    }
    return plan_make(builder, &both, arms[0], arms[1]);
}
