/* join.c - chooses the method of one join, and plans outer joins.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "sql/plan/planner_internal.h"

#define UNMATCHED_FRACTION_MIN 0.001
#define RUNS_WORTH_HASHING     50
#define FEW_LOOKUPS            200 /* find their blocks in memory */
#define COLD_LOOKUP_FACTOR     4
#define LATERALS_MAX           4 /* of one side */

struct lateral_plan {
    struct expr_list conditions;
    struct plan *plan;
    struct lateral_plan *next;
};

struct projection {
    const struct plan *logical;
    const struct projection *next; /* above it */
};

/* Which argument of a condition is a key of the right side, equal to something of the left; or -1. */
static int right_key_of(const struct expr *condition, struct column_set left, struct column_set right)
{
    if (expr_comparison(condition) != COMPARE_EQ || (condition->flags & EXPR_VOLATILE) != 0) return -1;
    for (int side = 0; side < 2; side++) {
        struct column_set own = condition->args[side]->columns, other = condition->args[1 - side]->columns;
        if (column_set_overlaps(own, right) && !column_set_overlaps(own, left) && !column_set_overlaps(other, right))
            return side;
    }
    return -1;
}

double key_source_rows(struct planner *planner, struct expr *key, double otherwise)
{
    key = expr_strip_casts(key);
    if (key->kind == EXPR_COLUMN && planner->builder->columns[key->number].source_rows != 0 &&
        (planner->builder->columns[key->number].source_distinct != 0 || estimate_is_sampled(planner, key)))
        return planner->builder->columns[key->number].source_rows;
    const struct relation *relation = key->kind == EXPR_COLUMN ? planner->builder->columns[key->number].relation : NULL;
    return relation != NULL ? estimate_table_rows(planner, relation) : otherwise;
}

static double join_key_distinct(struct planner *planner, struct expr *key, double rows)
{
    return key_source_rows(planner, key, 0) != 0 ? estimate_distinct(planner, key, INFINITY) : rows;
}

static bool is_fixed_key(const struct planner *planner, struct expr *key)
{
    key = expr_strip_casts(key);
    return key->kind == EXPR_COLUMN && column_set_has(planner->fixed_columns, key->number);
}

/* The fraction of pairs whose keys are equal. Several keys are mostly the parts of one foreign key, which has no more
 * values than its table has rows. */
static double key_selectivity(struct planner *planner, struct expr_list keys, double left_rows, double right_rows)
{
    double left = 1, right = 1, left_max = 1, right_max = 1;
    for (size_t i = 0; i < keys.count; i += 2) {
        if (is_fixed_key(planner, keys.items[i]) && is_fixed_key(planner, keys.items[i + 1])) continue;
        left *= join_key_distinct(planner, keys.items[i], left_rows);
        right *= join_key_distinct(planner, keys.items[i + 1], right_rows);
        left_max = fmax(left_max, key_source_rows(planner, keys.items[i], left_rows));
        right_max = fmax(right_max, key_source_rows(planner, keys.items[i + 1], right_rows));
    }
    double values = fmax(fmin(left, left_max), fmin(right, right_max));
    return 1 / (keys.count > 2 ? fmin(values, fmin(left_max, right_max)) : values);
}

static double rows_of_kind(enum join_kind kind, double pairs, double left_rows, double right_rows)
{
    switch (kind) {
    case JOIN_INNER: return pairs;
    case JOIN_SEMI: return fmin(pairs, left_rows);
    case JOIN_ANTI: return fmax(left_rows - pairs, left_rows / 2);
    case JOIN_FULL: return fmax(pairs, fmax(left_rows, right_rows));
    default: return fmax(pairs, left_rows);
    }
}

/* The fraction of left rows without a partner, if every right key is among the left ones. */
static double unmatched_fraction(struct planner *planner, struct expr_list keys, double pairs, double left_rows)
{
    double matched = fmin(1, pairs / left_rows);
    for (size_t i = 0; i < keys.count; i += 2)
        matched = fmin(matched, estimate_distinct(planner, keys.items[i + 1], INFINITY) /
                                    estimate_distinct(planner, keys.items[i], INFINITY));
    return fmax(1 - matched, UNMATCHED_FRACTION_MIN);
}

/* A scan of segments or of files is told the keys of a smaller side, and drops the other rows at little cost. */
static bool is_filterable(const struct plan *plan)
{
    while (plan->kind == PLAN_FILTER || plan->kind == PLAN_MAP) plan = plan->inputs[0];
    return plan->kind == PLAN_SOURCE || (plan->kind == PLAN_SCAN && plan->scan->caching != NOT_CACHED);
}

/* The filter passes through groups, and so spares most of the cost of such a side. */
static bool groups_filterable_rows(const struct plan *plan)
{
    while (plan->kind == PLAN_FILTER || plan->kind == PLAN_MAP) plan = plan->inputs[0];
    if (plan->kind != PLAN_AGGREGATE) return false;
    for (plan = plan->inputs[0]; plan->kind == PLAN_JOIN;) plan = plan->inputs[0];
    return is_filterable(plan);
}

static bool has_computed_key(struct expr_list keys)
{
    for (size_t i = 0; i < keys.count; i++)
        if (expr_strip_casts(keys.items[i])->kind != EXPR_COLUMN) return true;
    return false;
}

static bool substitute_all(struct builder *builder, const struct plan *map, struct expr_list *exprs)
{
    struct expr_list below = {0};
    for (size_t i = 0; i < exprs->count; i++) {
        expr_list_add(builder, &below, substitute_columns(builder, exprs->items[i], map->produces, map->exprs.items));
        if (below.items[i] == NULL) return false;
    }
    *exprs = below;
    return true;
}

/* Moves a projection of the right side behind the join. There it must give NULLs for a left row without a partner. */
static bool postpone_projection(struct builder *builder, enum join_kind kind, const struct plan *map,
                                struct join_choice *choice)
{
    for (size_t i = 0; kind == JOIN_LEFT && i < map->exprs.count; i++)
        if (map->exprs.items[i]->kind != EXPR_COLUMN || !column_set_has(map->outputs, map->exprs.items[i]->number))
            return false;
    if (kind != JOIN_SEMI && kind != JOIN_ANTI)
        choice->projections = arena_copy(builder->arena, &(struct projection){map, choice->projections},
                                         sizeof(struct projection));
    return substitute_all(builder, map, &choice->keys) && substitute_all(builder, map, &choice->rest);
}

static void consider_lookup(struct planner *planner, enum join_kind kind, double left_rows, bool is_cut_short,
                            const struct join_side *right, struct join_choice *choice)
{
    struct builder *builder = planner->builder;
    const struct plan *scan = merge_cte(builder, right->logical);
    struct expr_list conditions = {right->conditions.items, right->conditions.count}, keys = {0};
    struct join_choice by_lookup = *choice;
    for (; scan != NULL && scan->kind != PLAN_SCAN; scan = peel(builder, scan, &conditions))
        if (scan->kind == PLAN_MAP && !postpone_projection(builder, kind, scan, &by_lookup)) return;
    if (scan == NULL) return;
    for (size_t i = 0; by_lookup.keys.items != choice->keys.items && i < conditions.count; i++)
        if (!is_repeatable(builder, conditions.items[i]))
            return; /* a view's own plan may make a join of its subquery */
    for (size_t i = 1; i < by_lookup.keys.count; i += 2) expr_list_add(builder, &keys, by_lookup.keys.items[i]);
    struct plan *lookup = plan_scan(planner, scan, conditions, keys, (struct goal){0});
    if (lookup == NULL) return;
    /* Beside a scan of segments it counts that each of many lookups reads a block of rows. A LIMIT needs few at a time. */
    bool has_segments = is_filterable(right->physical) &&
                        right->physical->cost < estimate_table_rows(planner, scan->scan->relation);
    if (has_segments && !is_cut_short) left_rows += fmax(0, left_rows - FEW_LOOKUPS) * (COLD_LOOKUP_FACTOR - 1);
    double cost = COST_ROUND_TRIP + left_rows * lookup->cost +
                  (planner->settings->nested_loop_disabled ? 2 * COST_DISABLED : 0);
    /* Segments have no computed key, and a hash join would compute it for each row. */
    double unseen = has_segments && has_computed_key(keys) ? right->physical->rows * COST_COMPUTED_KEY : 0;
    if (cost >= choice->cost + unseen) return;
    *choice = by_lookup;
    choice->method = JOIN_LOOKUP;
    choice->right = lookup;
    choice->cost = cost;
}

/* The right side for one left row, with these conditions of the join inside it. NULL if enough have been tried. */
static struct plan *plan_for_left_row(struct planner *planner, enum join_kind kind, struct join_side *right,
                                      struct expr_list pushed)
{
    struct builder *builder = planner->builder;
    size_t count = 0;
    for (struct lateral_plan *known = right->laterals; known != NULL; known = known->next, count++)
        if (known->conditions.count == pushed.count &&
            memcmp(known->conditions.items, pushed.items, pushed.count * sizeof *pushed.items) == 0)
            return known->plan;
    if (count == LATERALS_MAX || (right->logical->kind != PLAN_SCAN && !may_plan_again(planner))) return NULL;
    struct expr_list conditions = {right->conditions.items, right->conditions.count};
    expr_list_add_all(builder, &conditions, pushed);
    bool one_is_enough = kind == JOIN_SEMI || kind == JOIN_ANTI, no_kept_rows = planner->no_kept_rows;
    planner->no_kept_rows = true;
    struct plan *plan = optimize(planner, right->logical, conditions, (struct goal){.rows = one_is_enough});
    planner->no_kept_rows = no_kept_rows;
    struct lateral_plan lateral = {pushed, one_is_enough ? limit_rows(planner, plan, 1) : plan, right->laterals};
    right->laterals = arena_copy(builder->arena, &lateral, sizeof lateral);
    planner->laterals++;
    return lateral.plan;
}

/* A lookup join serves these. A column that is converted, as a timestamp is to a timestamptz, needs a range. */
static bool has_only_plain_keys(const struct join_choice *choice)
{
    for (size_t i = 1; i < choice->keys.count; i += 2)
        if (expr_strip_casts(choice->keys.items[i])->kind != EXPR_COLUMN && choice->method != JOIN_LOOKUP) return false;
    return choice->rest.count == 0;
}

/* Runs the right side for each left row. That serves what a lookup join can't: ranges, OR, and subqueries in FROM. */
static void consider_lateral(struct planner *planner, enum join_kind kind, double left_rows, struct join_side *right,
                             struct expr_list conditions, struct join_choice *choice)
{
    const struct plan *logical = right->logical;
    bool one_is_enough = kind == JOIN_SEMI || kind == JOIN_ANTI;
    if (left_rows * (COST_RUN + COST_ROUND_TRIP) >= choice->cost || logical->kind == PLAN_VALUES ||
        logical->kind == PLAN_SOURCE || logical->is_volatile || right->physical->is_volatile ||
        planner->settings->nested_loop_disabled ||
        (logical->kind == PLAN_SCAN &&
         (!scan_has_keys(logical->scan) || (has_only_plain_keys(choice) && !one_is_enough))))
        return;
    struct expr_list pushed = {0}, rest = {0};
    for (size_t i = 0; i < conditions.count; i++) {
        bool moves = column_set_overlaps(conditions.items[i]->columns, logical->outputs) &&
                     is_repeatable(planner->builder, conditions.items[i]);
        expr_list_add(planner->builder, moves ? &pushed : &rest, conditions.items[i]);
    }
    if (pushed.count == 0 || (one_is_enough && rest.count != 0)) return;
    struct plan *each = plan_for_left_row(planner, kind, right, pushed);
    /* The left side may have many more rows than expected, so a run must read only a small part of the right. */
    if (each == NULL || each->cost * 4 > right->physical->cost) return;
    double cost = left_rows * (COST_RUN + each->cost);
    if (left_rows >= RUNS_WORTH_HASHING && groups_filterable_rows(right->physical)) cost *= COLD_LOOKUP_FACTOR;
    if (cost < choice->cost)
        *choice = (struct join_choice){JOIN_LATERAL,         .rest = rest, .right = each,
                                       .rows = choice->rows, .cost = cost, .fanout = choice->fanout};
}

/* In a subquery that runs often, a hash join fills its table only once, while a lookup costs a round trip in each run. */
static bool is_kept_between_runs(const struct planner *planner, enum join_kind kind, double left_rows,
                                 const struct plan *right)
{
    return planner->runs >= RUNS_WORTH_HASHING && !planner->no_kept_rows && kind != JOIN_FULL &&
           left_rows < RUNS_WORTH_HASHING && right->outer.count == 0 && !right->is_volatile &&
           fits_in_memory(planner, right->rows);
}

/* is_cut_short: these rows are only the first of the left side, as below a LIMIT. */
static struct join_choice choose_method(struct planner *planner, enum join_kind kind, double left_rows,
                                        bool is_cut_short, struct column_set left_columns, struct join_side *right,
                                        struct expr_list conditions)
{
    struct builder *builder = planner->builder;
    struct join_choice choice = {JOIN_HASH, .right = right->physical};
    double right_rows = right->physical->rows;
    bool lateral = column_set_overlaps(right->physical->outer, left_columns);
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        int side = lateral ? -1 : right_key_of(condition, left_columns, right->logical->outputs);
        if (side < 0) {
            expr_list_add(builder, &choice.rest, condition);
            continue;
        }
        expr_list_add(builder, &choice.keys, condition->args[1 - side]);
        expr_list_add(builder, &choice.keys, condition->args[side]);
    }
    double pairs = left_rows * right_rows * key_selectivity(planner, choice.keys, left_rows, right_rows);
    double passing = choice.rest.count == 0
                         ? pairs
                         : pairs * estimate_selectivity(
                                       planner, choice.rest,
                                       column_set_union(builder->arena, left_columns, right->logical->outputs));
    choice.rows = estimate_clamp(rows_of_kind(kind, passing, left_rows, right_rows));
    choice.fanout = kind == JOIN_ANTI ? unmatched_fraction(planner, choice.keys, passing, left_rows)
                                      : fmax(1e-9, rows_of_kind(kind, passing, left_rows, right_rows) / left_rows);
    if (lateral) {
        choice.method = JOIN_LATERAL;
        choice.cost = left_rows * right->physical->cost;
    } else {
        bool is_filtered = choice.keys.count != 0 && left_rows < right_rows && is_filterable(right->physical);
        choice.cost = right->physical->cost + fmin(left_rows, right_rows) * COST_KEPT_ROW +
                      fmax(left_rows, right_rows) * (is_filtered ? COST_CACHED_ROW : COST_OPERATOR);
        /* The left side is then neither the one that is kept, nor read ahead for its keys. */
        if (is_cut_short && left_rows < right_rows)
            choice.cost = right->physical->cost + right_rows * COST_KEPT_ROW + left_rows * COST_OPERATOR;
        if (choice.keys.count != 0 && is_kept_between_runs(planner, kind, left_rows, right->physical))
            choice.cost = fmin(choice.cost, (right->physical->cost + right_rows * COST_KEPT_ROW) / planner->runs +
                                                left_rows * COST_OPERATOR);
        if (choice.keys.count != 0 && planner->settings->hash_join_disabled) choice.cost += COST_DISABLED;
        if (choice.keys.count != 0 && kind != JOIN_FULL)
            consider_lookup(planner, kind, left_rows, is_cut_short, right, &choice);
    }
    choice.cost += pairs * COST_OPERATOR;
    if (!lateral && kind != JOIN_FULL) consider_lateral(planner, kind, left_rows, right, conditions, &choice);
    return choice;
}

struct join_choice choose_join(struct planner *planner, enum join_kind kind, double left_rows,
                               struct column_set left_columns, struct join_side *right, struct expr_list conditions)
{
    return choose_method(planner, kind, left_rows, false, left_columns, right, conditions);
}

double join_selectivity(struct planner *planner, double left_rows, struct column_set left_columns,
                        const struct join_side *right, struct expr_list conditions)
{
    struct join_side hashed = {&(struct plan){.kind = PLAN_VALUES, .outputs = right->logical->outputs},
                               .physical = right->physical};
    return choose_join(planner, JOIN_INNER, left_rows, left_columns, &hashed, conditions).fanout /
           estimate_clamp(right->physical->rows);
}

struct join_choice choose_join_after(struct planner *planner, enum join_kind kind, const struct plan *left,
                                     struct column_set left_columns, struct join_side *right,
                                     struct expr_list conditions)
{
    struct join_choice choice = choose_method(planner, kind, rows_taken(left), left->skipped != 0, left_columns, right,
                                              conditions);
    if (left->skipped != 0) choice.rows = estimate_clamp(left->rows * choice.fanout);
    return choice;
}

/* The side that is kept should be the one that need not be read again when the query runs again, or the smaller. */
static bool should_swap(const struct plan *left, const struct plan *right)
{
    if ((left->outer.count == 0) != (right->outer.count == 0)) return left->outer.count == 0;
    return left->rows * 2 < right->rows;
}

static struct plan *project(struct planner *planner, struct plan *plan, const struct projection *projections)
{
    for (; projections != NULL; projections = projections->next) {
        plan = with_input(planner, projections->logical, plan);
        plan->ordered = plan->inputs[0]->ordered;
    }
    return plan;
}

struct plan *make_join(struct planner *planner, enum join_kind kind, struct plan *left, struct join_choice choice,
                       bool keep_order)
{
    struct plan model = {.kind = PLAN_JOIN,
                         .join = kind,
                         .method = choice.method,
                         .exprs = choice.keys,
                         .filter = join_conditions(planner->builder, choice.rest),
                         .rows = choice.rows,
                         .cost = left->cost + choice.cost,
                         .skipped = keep_order ? left->skipped : 0,
                         .ordered = keep_order && kind != JOIN_FULL ? left->ordered : 0};
    if (keep_order || choice.method != JOIN_HASH || kind == JOIN_SEMI || kind == JOIN_ANTI ||
        !should_swap(left, choice.right))
        return project(planner, plan_make(planner->builder, &model, left, choice.right), choice.projections);
    model.exprs = (struct expr_list){0};
    for (size_t i = 0; i < choice.keys.count; i++)
        expr_list_add(planner->builder, &model.exprs, choice.keys.items[i ^ 1]);
    if (kind == JOIN_LEFT) model.join = JOIN_RIGHT;
    return plan_make(planner->builder, &model, choice.right, left);
}

/* Moves the conditions that don't name `other` to `out_moved`. */
static struct expr_list take_conditions_without(struct builder *builder, struct expr_list conditions,
                                                struct column_set other, struct expr_list *out_moved)
{
    struct expr_list kept = {0};
    for (size_t i = 0; i < conditions.count; i++) {
        bool moves = !column_set_overlaps(conditions.items[i]->columns, other) &&
                     (conditions.items[i]->flags & EXPR_VOLATILE) == 0;
        expr_list_add(builder, moves ? out_moved : &kept, conditions.items[i]);
    }
    return kept;
}

/* The share of the left rows that a left join fills with NULLs. */
static double share_without_partner(struct planner *planner, const struct plan *left, const struct join_side *right,
                                    struct expr_list on)
{
    struct builder *builder = planner->builder;
    struct join_side hashed = {&(struct plan){.kind = PLAN_VALUES, .outputs = right->logical->outputs},
                               .physical = right->physical};
    struct join_choice anti = choose_join(planner, JOIN_ANTI, left->rows, left->outputs, &hashed, on);
    double share = anti.fanout;
    for (size_t i = 0; i < anti.keys.count; i += 2) {
        struct expr *is_null = expr_test(builder, EXPR_IS_NULL, anti.keys.items[i]);
        if (key_source_rows(planner, anti.keys.items[i], 0) != 0)
            share = fmax(share, estimate_selectivity(planner, (struct expr_list){&is_null, 1}, left->outputs));
    }
    return share;
}

/* For `LEFT JOIN b … WHERE b.id IS NULL LIMIT 10`: how many left rows give the goal's. The statistics of `b.id` know nothing of the
 * NULLs that the join adds. Infinite if no condition asks for those. */
static double rows_to_find_unmatched(struct planner *planner, const struct plan *left, const struct join_side *right,
                                     struct expr_list on, struct expr_list conditions, struct goal goal)
{
    struct expr_list others = {0};
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        if (condition->kind != EXPR_IS_NULL || condition->args[0]->kind != EXPR_COLUMN ||
            !column_set_within(condition->columns, right->logical->outputs))
            expr_list_add(planner->builder, &others, condition);
    }
    if (others.count == conditions.count) return INFINITY;
    struct column_set both = column_set_union(planner->builder->arena, left->outputs, right->logical->outputs);
    return goal_before(planner, goal, others, both).rows / share_without_partner(planner, left, right, on);
}

struct plan *optimize_outer_join(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                 struct goal goal)
{
    struct builder *builder = planner->builder;
    enum join_kind kind = logical->join;
    const struct plan *left = logical->inputs[0];
    struct join_side right = {logical->inputs[1]};
    struct expr_list on = {0}, on_left = {0};
    split_condition(builder, logical->filter, &on);
    if (kind != JOIN_FULL) {
        on = take_conditions_without(builder, on, left->outputs, &right.conditions);
        conditions = take_conditions_without(builder, conditions, right.logical->outputs, &on_left);
    }
    size_t left_keys = 0;
    while (left_keys < goal.order.count &&
           !column_set_overlaps(goal.order.items[left_keys].column->columns, right.logical->outputs))
        left_keys++;
    struct goal wanted = kind == JOIN_LEFT && (conditions.count == 0 || goal.rows != 0) ? goal_prefix(goal, left_keys)
                                                                                        : (struct goal){0};
    goal = goal_before(planner, wanted, conditions, logical->outputs);
    struct plan *outer = optimize(planner, left, on_left, goal);
    right.physical = optimize(planner, right.logical, right.conditions, (struct goal){0});
    struct join_choice choice = choose_join_after(planner, kind, outer, left->outputs, &right, on);
    double enough = choice.fanout > 2 ? goal.rows / choice.fanout : goal.rows;
    if (goal.rows > 1) enough = fmin(enough, rows_to_find_unmatched(planner, outer, &right, on, conditions, wanted));
    if (goal.rows > 1 && enough < goal.rows / 2 && may_plan_again(planner)) {
        goal.rows = estimate_clamp(enough);
        outer = optimize(planner, left, on_left, goal);
        choice = choose_join_after(planner, kind, outer, left->outputs, &right, on);
    }
    bool keep_order = (goal.order.count != 0 && outer->ordered != 0) || outer->skipped != 0;
    return apply_conditions(planner, make_join(planner, kind, outer, choice, keep_order), conditions);
}
