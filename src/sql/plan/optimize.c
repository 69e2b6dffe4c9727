/* optimize.c - makes the physical plan of each operator, and moves conditions and wishes for an order down.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "scalar/value/array.h"
#include "sql/plan/nearest.h"
#include "sql/plan/planner_internal.h"
#include "sql/plan/source_condition.h"

#define SUBSTITUTED_SIZE_MAX 500    /* nodes of a condition that is moved below a projection */
#define KEPT_ROWS_MAX        100000 /* of a table that a correlated subquery keeps in memory without a key */
#define ATTEMPTS_MAX         64
#define UNKNOWN_LIMIT        100.0
#define ROWS_OF_A_SET        100.0
#define ROWS_OF_A_ROUND      10.0
#define ROWS_WORTH_AN_ORDER  1000.0 /* sorting fewer costs less than planning again */

static const struct expr_list no_conditions;
static const struct goal no_goal;

bool may_plan_again(struct planner *planner) { return planner->attempts++ < ATTEMPTS_MAX; }

static struct plan *add_filter(struct planner *planner, struct plan *input, struct expr_list conditions, bool once)
{
    if (conditions.count == 0) return input;
    struct plan model = {
        .kind = PLAN_FILTER,
        .filter = join_conditions(planner->builder, conditions),
        .once = once,
        .ordered = input->ordered,
        .skipped = input->skipped,
        .rows = once ? input->rows
                     : estimate_clamp(input->rows * estimate_selectivity(planner, conditions, input->outputs)),
        .cost = input->cost + rows_taken(input) * COST_OPERATOR};
    return plan_make(planner->builder, &model, input, NULL);
}

/* The conditions of a subquery that compare its rows with those of an enclosing query, and the others. */
static void split_correlated(struct builder *builder, struct expr_list conditions, struct column_set own,
                             struct expr_list *correlated, struct expr_list *local)
{
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        bool is_local = column_set_within(condition->columns, own) && (condition->flags & EXPR_VOLATILE) == 0;
        expr_list_add(builder, is_local ? local : correlated, condition);
    }
}

static bool has_outer_columns(struct expr_list conditions, struct column_set own)
{
    for (size_t i = 0; i < conditions.count; i++)
        if (!column_set_within(conditions.items[i]->columns, own)) return true;
    return false;
}

/* Decorrelation. A correlated filter over rows that never change becomes a hash join of one row, the outer values,
 * with those rows. The join keeps its table from one run to the next, so the input is read once. NULL if the rows are
 * too many to keep. */
static struct plan *probe_kept_rows(struct planner *planner, struct plan *input, struct expr_list correlated)
{
    struct join_side side = {.logical = &(struct plan){.kind = PLAN_VALUES, .outputs = input->outputs},
                             .physical = input};
    struct join_choice choice = choose_join(planner, JOIN_INNER, 1, (struct column_set){0}, &side, correlated);
    struct expr_list keys = choice.keys;
    for (size_t i = 1; i < keys.count; i += 2)
        if (!column_set_within(keys.items[i]->columns, input->outputs)) return NULL;
    if (keys.count == 0 && input->rows > KEPT_ROWS_MAX) return NULL;
    choice.cost = (keys.count == 0 ? input->rows : choice.rows) * COST_OPERATOR + 1;
    return make_join(planner, JOIN_INNER, plan_one_row(planner->builder), choice, true);
}

struct plan *apply_conditions(struct planner *planner, struct plan *physical, struct expr_list conditions)
{
    struct builder *builder = planner->builder;
    struct expr_list once = {0}, each = {0}, correlated = {0}, local = {0};
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        bool fixed = !column_set_overlaps(condition->columns, physical->outputs) &&
                     (condition->flags & EXPR_VOLATILE) == 0;
        expr_list_add(builder, fixed ? &once : &each, condition);
    }
    struct plan *plan = NULL;
    if (!planner->no_kept_rows && physical->outer.count == 0 && !physical->is_volatile &&
        has_outer_columns(each, physical->outputs)) {
        split_correlated(builder, each, physical->outputs, &correlated, &local);
        plan = probe_kept_rows(planner, add_filter(planner, physical, local, false), correlated);
    }
    return add_filter(planner, plan != NULL ? plan : add_filter(planner, physical, each, false), once, true);
}

static bool uses_outer_key(const struct plan *plan)
{
    const struct scan *scan = plan->scan;
    for (size_t i = 0; i < plan->input_count; i++)
        if (uses_outer_key(plan->inputs[i])) return true;
    if (scan == NULL) return false;
    for (size_t i = 0; i < scan->key_count; i++)
        if (scan->keys[i].value != NULL && scan->keys[i].value->columns.count != 0) return true;
    for (size_t i = 0; i < scan->term_count; i++)
        if (scan->terms[i].value != NULL && scan->terms[i].value->columns.count != 0) return true;
    return (scan->low != NULL && scan->low->columns.count != 0) ||
           (scan->high != NULL && scan->high->columns.count != 0);
}

static struct plan *choose_scan(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                struct goal goal)
{
    struct plan *direct = plan_scan(planner, logical, conditions, no_conditions, goal);
    struct plan *divided = plan_alternatives(planner, logical, direct);
    /* Without a key from the outer row, the scans would read the same rows in each run. */
    if (divided != direct && (direct->outer.count == 0 || planner->no_kept_rows || uses_outer_key(divided)))
        return divided;
    if (direct->outer.count == 0 || planner->no_kept_rows) return direct;
    direct = divided;
    bool indexed = uses_outer_key(direct);
    if (indexed && (planner->runs < RUNS_WORTH_KEEPING || goal.rows != 0 || goal.order.count != 0)) return direct;
    struct expr_list correlated = {0}, local = {0};
    split_correlated(planner->builder, conditions, logical->outputs, &correlated, &local);
    struct plan *kept = plan_alternatives(planner, logical, plan_scan(planner, logical, local, no_conditions, no_goal));
    struct plan *probe = probe_kept_rows(planner, kept, correlated);
    if (probe == NULL) return direct;
    if (!indexed) { /* without a key, a run that finds nothing passes over all rows either way */
        bool stops_early = probe->exprs.count == 0 && direct->skipped != 0 && planner->runs != 0;
        return stops_early && 2 * planner->runs * direct->cost < kept->cost ? direct : probe;
    }
    bool keeps = probe->exprs.count != 0 && fits_in_memory(planner, kept->rows) &&
                 kept->cost + kept->rows * COST_KEPT_ROW + planner->runs * probe->cost < planner->runs * direct->cost;
    return keeps ? probe : direct;
}

static struct plan *optimize_scan(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                  struct goal goal)
{
    struct plan *plan = choose_scan(planner, logical, conditions, goal);
    struct plan *two = plan_switched_scans(planner, logical, conditions, goal, plan);
    if (two == NULL) two = plan_page_among_ties(planner, logical, conditions, goal, plan);
    if (two == NULL) two = plan_for_common_terms(planner, logical, conditions, goal, plan);
    if (two != NULL) plan = two;
    /* A point is locked as it is read, and a search for the nearest vectors needs its scan right below the sort. */
    bool may_search = goal.order.count != 0 && goal.order.items[0].column->kind != EXPR_COLUMN;
    if (logical->scan->barrier == NULL ||
        (plan->kind == PLAN_SCAN && (plan->scan->point || (may_search && plan->scan->key_count == 0))))
        return plan;
    struct expr_list barrier = {0};
    split_condition(planner->builder, logical->scan->barrier, &barrier);
    return guard_scan(planner, plan, barrier);
}

/* ---- moving expressions below the operator that computes their columns ---- */

/* A subquery without operands and outer columns runs once in a statement, wherever it stands. */
static bool has_varying_subquery(struct builder *builder, const struct expr *expr)
{
    if ((expr->flags & EXPR_HAS_SUBQUERY) == 0) return false;
    bool varies = !builder_step(builder) ||
                  (expr->kind == EXPR_SUBQUERY && (expr->arg_count != 0 || expr->subquery->is_volatile));
    for (size_t i = 0; !varies && i < expr->arg_count; i++) varies = has_varying_subquery(builder, expr->args[i]);
    return varies;
}

bool is_repeatable(struct builder *builder, const struct expr *expr)
{
    if ((expr->flags & EXPR_VOLATILE) != 0) return false;
    return (expr->flags & EXPR_HAS_SUBQUERY) == 0 ||
           (!has_varying_subquery(builder, expr) && plan_may_rewrite(builder));
}

struct substitution {
    struct builder *builder;
    struct column_list columns;
    struct expr *const *values;
    bool refused;
};

static struct expr *substitute_column(void *context, struct expr *expr)
{
    struct substitution *substitution = context;
    if (expr->columns.count == 0) return expr;
    int at = expr->kind == EXPR_COLUMN ? column_list_find(substitution->columns, expr->number) : -1;
    if (at < 0) return NULL;
    struct expr *value = substitution->values[at];
    substitution->refused |= !is_repeatable(substitution->builder, value);
    return value;
}

struct expr *substitute_columns(struct builder *builder, struct expr *expr, struct column_list columns,
                                struct expr *const *values)
{
    struct substitution substitution = {builder, columns, values};
    struct expr *result = expr_rewrite(builder, expr, substitute_column, &substitution);
    return substitution.refused || (result->size > expr->size && result->size > SUBSTITUTED_SIZE_MAX) ? NULL : result;
}

const struct plan *peel(struct builder *builder, const struct plan *logical, struct expr_list *conditions)
{
    struct expr_list below = {0};
    if ((logical->kind != PLAN_FILTER && logical->kind != PLAN_MAP) || logical->is_volatile) return NULL;
    split_condition(builder, logical->filter, &below); /* inner conditions may guard the outer ones against errors */
    for (size_t i = 0; i < conditions->count; i++) {
        struct expr *moved = substitute_columns(builder, conditions->items[i], logical->produces, logical->exprs.items);
        if (moved == NULL) return NULL;
        expr_list_add(builder, &below, moved);
    }
    *conditions = below;
    return merge_cte(builder, logical->inputs[0]);
}

struct plan *with_input(struct planner *planner, const struct plan *logical, struct plan *input)
{
    struct plan *plan = plan_copy(planner->builder, logical);
    plan->inputs[0] = input;
    plan->rows = input->rows;
    plan->skipped = input->skipped;
    plan->cost = input->cost + rows_taken(input) * COST_OPERATOR;
    plan_derive(planner->builder, plan);
    return plan;
}

/* As in `ORDER BY CASE WHEN $1 = 'new' THEN created END`. */
static bool is_chosen_by_parameter(const struct expr *key)
{
    return key->kind == EXPR_CASE && key->args[0]->columns.count == 0 && (key->args[0]->flags & EXPR_LATE) != 0;
}

static struct plan *optimize_map(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                 struct goal goal)
{
    struct builder *builder = planner->builder;
    struct expr_list below = {0}, above = {0};
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *moved = substitute_columns(builder, conditions.items[i], logical->produces, logical->exprs.items);
        if (moved == NULL) expr_list_add(builder, &above, conditions.items[i]);
        else split_condition(builder, moved, &below);
    }
    struct goal wish = goal_before(planner, goal, above, logical->outputs);
    wish.order.items = ARENA_ARRAY(builder->arena, struct sort_key, goal.order.count);
    for (size_t i = 0; i < MIN(wish.order.count, goal.order.count); i++) {
        wish.order.items[i] = goal.order.items[i];
        wish.order.items[i].column = substitute_columns(builder, goal.order.items[i].column, logical->produces,
                                                        logical->exprs.items);
        if (wish.order.items[i].column == NULL) wish = goal_prefix(wish, i);
        else if (wish.order.items[i].column->kind == EXPR_CASE)
            wish.order.items[i].column = expr_simplify(builder, wish.order.items[i].column);
    }
    struct plan *plan = with_input(planner, logical, optimize(planner, logical->inputs[0], below, wish));
    plan->ordered = plan->inputs[0]->ordered;
    if (wish.rows != 0 && plan->ordered < wish.order.count && plan->rows >= ROWS_WORTH_AN_ORDER)
        planner->wants_values |= is_chosen_by_parameter(wish.order.items[plan->ordered].column);
    estimate_note_renaming(planner, logical);
    return apply_conditions(planner, plan, above);
}

struct plan *optimize_through(struct planner *planner, const struct plan *logical, struct expr_list *conditions,
                              struct column_set passing, struct goal goal)
{
    struct builder *builder = planner->builder;
    struct column_set stopped = column_set_minus(builder->arena, logical->outputs, passing);
    struct expr_list below = {0}, above = {0};
    for (size_t i = 0; i < conditions->count; i++) {
        struct expr *condition = conditions->items[i];
        bool moves = passing.count != 0 && (condition->flags & EXPR_VOLATILE) == 0 &&
                     !column_set_overlaps(condition->columns, stopped);
        expr_list_add(builder, moves ? &below : &above, condition);
    }
    *conditions = above;
    return with_input(planner, logical, optimize(planner, logical->inputs[0], below, goal));
}

struct column_set key_columns(struct builder *builder, struct sort_keys keys, size_t count)
{
    struct column_list columns = {0};
    for (size_t i = 0; i < count; i++) column_list_add(builder->arena, &columns, keys.items[i].column->number);
    return column_set_of(builder->arena, columns);
}

/* A constant array or series tells its length. */
static double rows_of_set(struct builder *builder, const struct plan_call *call)
{
    const struct function *function = call->resolved.function;
    bool is_series = strcmp(function->name, "generate_series") == 0 && call->args.count == 2 &&
                     type_representation(call->args.items[0]->type) == REPR_INTEGER;
    bool is_unnest = strcmp(function->name, "unnest") == 0 && call->args.count == 1 &&
                     type_is_array(call->args.items[0]->type);
    if ((function->flags & FUNCTION_ROUTINE) != 0 || (!is_series && !is_unnest)) return ROWS_OF_A_SET;
    const struct expr *first = expr_simplify(builder, call->args.items[0]),
                      *last = is_series ? expr_simplify(builder, call->args.items[1]) : first;
    if (first->kind != EXPR_CONSTANT || last->kind != EXPR_CONSTANT || first->value.null || last->value.null)
        return ROWS_OF_A_SET;
    return is_series ? (double)last->value.i - (double)first->value.i + 1 : (double)array_count(first->value);
}

/* Below a LIMIT, each row of the input is taken to give one row at least. */
static struct plan *optimize_expansion(struct planner *planner, const struct plan *logical,
                                       struct expr_list *conditions, struct goal goal)
{
    struct column_set own = column_set_of(planner->builder->arena, logical->produces);
    size_t input_keys = 0;
    while (input_keys < goal.order.count && !column_set_overlaps(goal.order.items[input_keys].column->columns, own))
        input_keys++;
    for (size_t i = 0; i < conditions->count; i++)
        if (column_set_overlaps(conditions->items[i]->columns, own)) goal.rows = 0;
    struct plan *plan = optimize_through(planner, logical, conditions, logical->inputs[0]->outputs,
                                         goal.rows != 0 ? goal_prefix(goal, input_keys) : no_goal);
    plan->ordered = plan->inputs[0]->ordered;
    /* WITH ORDINALITY of a function that returns no set has no call here, and only numbers its one row. */
    if (logical->call_count != 0)
        plan->rows = estimate_clamp(plan->rows * rows_of_set(planner->builder, &logical->calls[0]));
    return plan;
}

static struct plan *optimize_limit(struct planner *planner, const struct plan *logical, struct goal goal)
{
    struct expr *count = expr_simplify(planner->builder, logical->exprs.items[0]),
                *offset = expr_simplify(planner->builder, logical->exprs.items[1]);
    double wanted = count->kind == EXPR_CONSTANT ? fmax(1, (double)count->value.i) : UNKNOWN_LIMIT;
    double skipped = offset->kind == EXPR_CONSTANT ? fmax(0, (double)offset->value.i) : UNKNOWN_LIMIT;
    bool limited = !expr_is_null(count);
    double taken = goal.rows != 0 ? fmin(goal.rows, wanted) : wanted;
    bool outer_unknown = planner->limit_unknown;
    planner->limit_unknown = count->kind != EXPR_CONSTANT;
    struct plan *plan = with_input(
        planner, logical,
        optimize(planner, logical->inputs[0], no_conditions, (struct goal){.rows = limited ? taken + skipped : 0}));
    planner->limit_unknown = outer_unknown;
    if (limited) plan->rows = fmin(plan->rows, wanted);
    plan->skipped = 0;
    struct plan *below = plan->inputs[0];
    while (below->kind == PLAN_MAP) below = below->inputs[0];
    if (!limited || logical->keys.count != 0 || ((count->flags | offset->flags) & EXPR_VOLATILE) != 0) return plan;
    if (below->kind == PLAN_LOCK) plan_locking_nearest_search(planner, plan, below, count, offset);
    if (below->kind == PLAN_SORT) {
        expr_list_add(planner->builder, &below->exprs, count);
        expr_list_add(planner->builder, &below->exprs, offset);
        plan_nearest_search(planner, plan, below);
    }
    return plan;
}

static struct plan *optimize_set_operation(struct planner *planner, const struct plan *logical,
                                           struct expr_list *conditions, struct goal goal)
{
    struct builder *builder = planner->builder;
    struct plan *plan = plan_copy(builder, logical);
    struct expr_list moving = {0}, above = {0};
    for (size_t i = 0; i < conditions->count; i++) {
        bool moves = logical->kind != PLAN_RECURSE && logical->compared.count == 0 &&
                     is_repeatable(builder, conditions->items[i]);
        expr_list_add(builder, moves ? &moving : &above, conditions->items[i]);
    }
    *conditions = above;
    struct expr_list *below = ARENA_ARRAY(builder->arena, struct expr_list, logical->input_count);
    for (size_t i = 0; i < logical->input_count; i++)
        for (size_t c = 0; c < moving.count; c++)
            expr_list_add(builder, &below[i],
                          substitute_columns(builder, moving.items[c], logical->produces,
                                             logical->exprs.items + i * logical->produces.count));
    goal = logical->kind == PLAN_APPEND ? goal_before(planner, goal, above, logical->outputs) : no_goal;
    struct plan *merged = merge_inputs(planner, logical, below, goal);
    if (merged != NULL) return merged;
    for (size_t i = 0; i < logical->input_count; i++) {
        plan->inputs[i] = optimize(planner, logical->inputs[i], below[i], goal_prefix(goal, 0));
        double rounds = logical->kind == PLAN_RECURSE && i == 1 ? ROWS_OF_A_ROUND : 1;
        if (i == 0 || logical->kind == PLAN_APPEND || logical->kind == PLAN_RECURSE)
            plan->rows += rounds * plan->inputs[i]->rows;
        plan->cost += rounds * plan->inputs[i]->cost;
    }
    plan_derive(builder, plan);
    return plan;
}

static bool is_mergeable(const struct plan *plan)
{
    return plan->kind == PLAN_CTE_SCAN && plan->cte->references == 1 && !plan->cte->materialized;
}

const struct plan *merge_cte(struct builder *builder, const struct plan *scan)
{
    if (!is_mergeable(scan)) return scan;
    struct plan rename = {.kind = PLAN_MAP, .produces = scan->produces};
    for (size_t i = 0; i < scan->produces.count; i++)
        expr_list_add(builder, &rename.exprs, expr_column(builder, scan->cte->results.ids[i]));
    return plan_make(builder, &rename, scan->cte->plan, NULL);
}

/* For an operator that takes neither conditions nor an order from its parent. */
static struct goal goal_of_rows(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                struct goal goal)
{
    return goal_before(planner, goal_prefix(goal, 0), conditions, logical->outputs);
}

static struct plan *optimize_leaf(struct planner *planner, const struct plan *logical, struct goal goal)
{
    struct plan *plan = plan_copy(planner->builder, logical);
    plan->rows = logical->kind == PLAN_VALUES ? (double)logical->row_count : ROWS_OF_A_ROUND;
    if (logical->kind == PLAN_CTE_SCAN) {
        struct cte *cte = logical->cte;
        bool stops_early = cte->references == 1 && cte->plan->kind == PLAN_LIMIT;
        if (cte->finished == NULL)
            cte->finished = optimize_query(planner, cte->plan, cte->results, stops_early ? goal : no_goal);
        plan->rows = cte->finished->rows;
    }
    if (logical->kind == PLAN_SOURCE) plan->rows = estimate_clamp(logical->source->rows);
    plan->cost = plan->rows * (logical->kind == PLAN_SOURCE ? 1 : COST_OPERATOR);
    return plan;
}

static struct plan *optimize_change(struct planner *planner, const struct plan *logical, struct goal goal)
{
    struct goal wish = {.rows = logical->kind == PLAN_LOCK && goal.order.count == 0 ? goal.rows : 0};
    struct plan *input = optimize(planner, logical->inputs[0], no_conditions, wish);
    if ((logical->kind == PLAN_UPDATE || logical->kind == PLAN_DELETE) && input->kind == PLAN_SCAN) {
        input->scan->will_lock = input->scan->point && input->scan->exact;
        input->scan->will_delete = logical->kind == PLAN_DELETE;
    }
    return with_input(planner, logical, input);
}

struct plan *optimize(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                      struct goal goal)
{
    struct builder *builder = planner->builder;
    struct plan *plan = NULL;
    if (!builder_step(builder)) return plan_one_row(builder);
    switch (logical->kind) {
    case PLAN_FILTER:
    case PLAN_JOIN: return optimize_inner_joins(planner, logical, conditions, goal);
    case PLAN_SCAN:
        for (size_t i = 0; i < conditions.count; i++) /* one that names no column of it is checked once */
            if (!column_set_overlaps(conditions.items[i]->columns, logical->outputs) &&
                (conditions.items[i]->flags & EXPR_VOLATILE) == 0)
                return optimize_inner_joins(planner, logical, conditions, goal);
        return optimize_scan(planner, logical, conditions, goal);
    case PLAN_MAP: return optimize_map(planner, logical, conditions, goal);
    case PLAN_CTE_SCAN:
        if (is_mergeable(logical)) return optimize_map(planner, merge_cte(builder, logical), conditions, goal);
        plan = optimize_leaf(planner, logical, goal_of_rows(planner, logical, conditions, goal));
        break;
    case PLAN_SOURCE:
        estimate_note_source(planner, logical);
        plan = optimize_leaf(planner, logical, no_goal);
        source_conditions_append(builder, plan, &conditions);
        break;
    case PLAN_VALUES:
    case PLAN_WORK_SCAN: plan = optimize_leaf(planner, logical, no_goal); break;
    case PLAN_EXPAND: plan = optimize_expansion(planner, logical, &conditions, goal); break;
    case PLAN_AGGREGATE:
    case PLAN_UNIQUE: plan = optimize_groups(planner, logical, &conditions, goal); break;
    case PLAN_WINDOW: plan = optimize_window(planner, logical, &conditions, goal); break;
    case PLAN_SORT: plan = optimize_sort(planner, logical, &conditions, goal); break;
    case PLAN_LIMIT: plan = optimize_limit(planner, logical, goal_of_rows(planner, logical, conditions, goal)); break;
    case PLAN_APPEND:
    case PLAN_INTERSECT:
    case PLAN_EXCEPT:
    case PLAN_RECURSE: plan = optimize_set_operation(planner, logical, &conditions, goal); break;
    case PLAN_LOCK:
    case PLAN_UPDATE:
    case PLAN_DELETE:
    case PLAN_INSERT: plan = optimize_change(planner, logical, goal); break;
    case PLAN_EXCHANGE: ASSERT(!"only a physical plan has exchanges");
    }
    return apply_conditions(planner, plan, conditions);
}

struct plan *optimize_query(struct planner *planner, const struct plan *logical, struct column_list results,
                            struct goal goal)
{
    return optimize(planner, drop_unused_joins(planner, logical, results), no_conditions, goal);
}
