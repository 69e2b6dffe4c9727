/* alternatives.c - reads the rows that satisfy an OR through an index for each of its arms.
 * SPDX-License-Identifier: Apache-2.0
 *
 * access.c finds the best scan for an AND. An OR among its parts divides that into one AND for each arm, which may have an OR in turn.
 * A row may satisfy several arms, and must come once. So each scan leaves out the rows of the arms before it; or, as that takes
 * quadratic work, the rows of many arms are made distinct by their keys.
 *
 * A table's policies are an OR like any other. The conditions have passed barrier.c first, so one that could reveal a row lies inside
 * a CASE on the whole barrier, where no division reaches it. */
#include <math.h>

#include "sql/plan/planner_internal.h"

#define COST_WORTH_DIVIDING 200.0 /* of an index scan */
#define TIES_WORTH_SKIPPING 200.0
#define FEW_ARMS            32
/* The search may plan as many nodes of expressions as the undivided scan costs, within these bounds. */
#define EFFORT_MIN          20000.0
#define EFFORT_MAX          200000.0

struct division {
    struct planner *planner;
    const struct plan *logical; /* without its barrier */
    struct expr *barrier;
    double effort_left;
};

/* The conditions from `first` up to `end` may be divided. The others have had their turn further out. */
struct conjunction {
    struct expr_list conditions;
    size_t first, end;
};

static struct plan *divide_best(struct division *division, struct conjunction all, struct plan *whole);

static bool reads_all_rows(const struct plan *plan)
{
    const struct scan *scan = plan->scan;
    return scan != NULL && scan->index == NULL && scan->system_key == NULL && scan->term_count == 0 &&
           !scan->by_row_key;
}

/* An earlier arm may guard a later one against an error, as in `b = 0 OR (a = 1 AND 10 / b > 2)`. */
static bool arms_stand_alone(const struct division *division, const struct expr *either)
{
    for (size_t a = 0; a < either->arg_count; a++)
        if (either->args[a]->kind == EXPR_AND &&
            !condition_is_leakproof(division->planner->builder, either->args[a], division->logical->outputs))
            return false;
    return true;
}

struct plan *guard_scan(struct planner *planner, struct plan *scan, struct expr_list conditions)
{
    struct expr_list fixed = {0};
    for (size_t i = 0; i < conditions.count; i++)
        if (!column_set_overlaps(conditions.items[i]->columns, scan->outputs) &&
            (conditions.items[i]->flags & EXPR_VOLATILE) == 0)
            expr_list_add(planner->builder, &fixed, conditions.items[i]);
    return apply_conditions(planner, scan, fixed);
}

/* NULL if no index serves it. */
static struct plan *scan_arm(struct division *division, struct expr_list before, struct expr *arm,
                             struct expr_list after)
{
    struct builder *builder = division->planner->builder;
    struct conjunction own = {{before.items, before.count}, .first = before.count};
    split_condition(builder, arm, &own.conditions);
    own.end = own.conditions.count;
    expr_list_add_all(builder, &own.conditions, after);
    for (size_t i = 0; i < own.conditions.count; i++) division->effort_left -= own.conditions.items[i]->size;
    if (division->effort_left < 0 || !builder_step(builder)) return NULL;
    struct plan *plan = plan_scan(division->planner, division->logical, own.conditions, (struct expr_list){0},
                                  (struct goal){0});
    plan->scan->barrier = division->barrier; /* so that no later pass takes a condition out of its filter */
    plan = divide_best(division, own, plan);
    return reads_all_rows(plan) ? NULL : guard_scan(division->planner, plan, own.conditions);
}

static struct plan *distinct_by_key(struct builder *builder, struct plan *rows)
{
    struct column_list key = {0};
    column_list_add(builder->arena, &key, rows->produces.ids[rows->produces.count - 1]);
    struct plan *plan = plan_unique(builder, rows, key);
    plan->rows = rows->rows;
    plan->cost = rows->cost + rows->rows * COST_KEPT_ROW;
    return plan;
}

/* The scans give the same columns in the same order, so they keep their ids. NULL unless it costs less than `cost_max`. */
static struct plan *divide(struct division *division, struct expr_list conditions, size_t chosen, double cost_max)
{
    struct builder *builder = division->planner->builder;
    const struct expr *either = conditions.items[chosen];
    bool by_keys = either->arg_count > FEW_ARMS && division->logical->scan->relation->kind == OBJECT_TABLE &&
                   arms_stand_alone(division, either);
    struct expr_list implied = implied_lists(builder, either), before = {0}, after = {0}, columns = {0};
    for (size_t i = 0; i < conditions.count; i++)
        if (i != chosen && !expr_list_has(builder, implied, conditions.items[i]))
            expr_list_add(builder, i < chosen ? &before : &after, conditions.items[i]);
    struct plan model = {.kind = PLAN_APPEND,
                         .produces = division->logical->produces,
                         .inputs = ARENA_ARRAY(builder->arena, struct plan *, either->arg_count)};
    for (size_t c = 0; c < model.produces.count; c++)
        expr_list_add(builder, &columns, expr_column(builder, model.produces.ids[c]));
    for (size_t a = 0; a < either->arg_count; a++) {
        struct plan *scan = model.inputs[model.input_count++] = scan_arm(division, before, either->args[a], after);
        if (scan == NULL || model.cost + scan->cost >= cost_max) return NULL;
        model.rows += scan->rows;
        model.cost += scan->cost;
        expr_list_add_all(builder, &model.exprs, columns);
        division->effort_left -= (double)columns.count;
        if (!by_keys)
            expr_list_add(builder, &before,
                          expr_test(builder, EXPR_NOT, expr_test(builder, EXPR_IS_TRUE, either->args[a])));
    }
    struct plan *rows = plan_make(builder, &model, NULL, NULL);
    return by_keys ? distinct_by_key(builder, rows) : rows;
}

/* The cost of a scan leaves out its filter, which matters if that is long. */
static double cost_of_filter(const struct division *division, const struct plan *whole, const struct expr *either)
{
    if (!reads_all_rows(whole) || either->arg_count <= FEW_ARMS) return 0;
    return estimate_table_rows(division->planner, whole->scan->relation) * (1 - whole->skipped) *
           (double)either->arg_count * COST_CACHED_ROW;
}

static struct plan *divide_best(struct division *division, struct conjunction all, struct plan *whole)
{
    struct plan *best = whole;
    for (size_t i = all.first; i < all.end && division->effort_left > 0; i++) {
        const struct expr *either = all.conditions.items[i];
        if (either->kind != EXPR_OR || (!reads_all_rows(best) && best->cost <= COST_WORTH_DIVIDING)) continue;
        struct plan *divided = divide(division, all.conditions, i, best->cost + cost_of_filter(division, best, either));
        if (divided != NULL) best = divided;
    }
    return best;
}

struct plan *plan_alternatives(struct planner *planner, const struct plan *logical, struct plan *whole)
{
    if (whole->is_volatile || whole->scan->point) return whole;
    struct scan unguarded = *logical->scan;
    struct plan table = *logical;
    struct conjunction all = {0};
    unguarded.barrier = NULL; /* the filter has it */
    table.scan = &unguarded;
    expr_split(planner->builder, EXPR_AND, whole->filter, &all.conditions);
    all.end = all.conditions.count;
    return divide_best(
        &(struct division){planner, &table, logical->scan->barrier, fmin(fmax(whole->cost, EFFORT_MIN), EFFORT_MAX)},
        all, whole);
}

/* ---- two scans that keep an order ---- */

static bool can_merge(struct goal goal)
{
    for (size_t k = 0; k < goal.order.count; k++)
        if (goal.order.items[k].column->kind != EXPR_COLUMN) return false;
    return true;
}

/* Plans the UNION ALL of two filters of the same logical scan. Its columns keep their ids. */
static struct plan *optimize_both(struct planner *planner, struct plan *first, struct plan *second, struct goal goal)
{
    struct builder *builder = planner->builder;
    const struct plan *scan = first;
    while (scan->kind != PLAN_SCAN) scan = scan->inputs[0];
    struct plan both = {.kind = PLAN_APPEND, .produces = scan->produces};
    for (size_t c = 0; c < 2 * both.produces.count; c++)
        expr_list_add(builder, &both.exprs, expr_column(builder, both.produces.ids[c % both.produces.count]));
    return optimize(planner, plan_make(builder, &both, first, second), (struct expr_list){0}, goal);
}

/* ---- an arm that names no column, as in `is_admin() OR author = me()` ---- */

struct switched_or {
    struct expr *either;
    struct expr_list switches, others; /* its arms */
};

/* Parameters are left to the plans that are made for their values. */
static bool is_switch(struct builder *builder, const struct expr *arm)
{
    return arm->columns.count == 0 && (arm->flags & EXPR_LATE) == 0 && arm->kind != EXPR_CONSTANT &&
           is_repeatable(builder, arm);
}

static bool find_switch(struct builder *builder, struct expr_list conditions, struct switched_or *out)
{
    for (size_t i = 0; i < conditions.count; i++) {
        *out = (struct switched_or){conditions.items[i]};
        for (size_t a = 0; out->either->kind == EXPR_OR && a < out->either->arg_count; a++) {
            struct expr *arm = out->either->args[a];
            expr_list_add(builder, is_switch(builder, arm) ? &out->switches : &out->others, arm);
        }
        if (out->switches.count != 0 && out->others.count != 0) return true;
    }
    return false;
}

static struct expr *replace_or(struct builder *builder, struct expr_list conditions, const struct expr *either,
                               struct expr *replacement)
{
    struct expr_list result = {0};
    for (size_t i = 0; i < conditions.count; i++)
        expr_list_add(builder, &result, conditions.items[i] != either ? conditions.items[i] : replacement);
    return join_conditions(builder, result);
}

/* The logical scan for one position of the switch, with the OR replaced by what is left of it. */
static struct plan *switched_scan(struct builder *builder, const struct plan *logical, struct expr_list barrier,
                                  struct expr_list conditions, const struct expr *either, struct expr *rest)
{
    struct plan *scan = plan_copy(builder, logical);
    scan->scan->barrier = replace_or(builder, barrier, either, rest);
    return plan_filter(builder, scan, replace_or(builder, conditions, either, rest));
}

struct plan *plan_switched_scans(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                 struct goal goal, const struct plan *whole)
{
    struct builder *builder = planner->builder;
    double cost_of_all = whole->cost / fmax(1 - whole->skipped, 1e-9);
    if (whole->is_volatile || whole->outer.count != 0 || cost_of_all <= COST_WORTH_DIVIDING || !can_merge(goal))
        return NULL;
    struct expr_list barrier = {0};
    struct switched_or found;
    split_condition(builder, logical->scan->barrier, &barrier);
    if ((!find_switch(builder, barrier, &found) && !find_switch(builder, conditions, &found)) ||
        !plan_may_rewrite(builder) || !may_plan_again(planner))
        return NULL;
    /* The scan keeps the switch as its barrier, so that it hides its rows wherever the filter above it ends up. */
    struct expr *is_on = expr_test(builder, EXPR_IS_TRUE, expr_combine(builder, EXPR_OR, found.switches));
    struct plan *on = switched_scan(builder, logical, barrier, conditions, found.either, is_on);
    struct plan *off = switched_scan(builder, logical, barrier, conditions, found.either,
                                     expr_combine(builder, EXPR_OR, found.others));
    if (2 * optimize(planner, off, (struct expr_list){0}, (struct goal){0})->cost > cost_of_all) return NULL;
    return optimize_both(planner, plan_filter(builder, on, is_on),
                         plan_filter(builder, off, expr_test(builder, EXPR_NOT, is_on)), goal);
}

/* ---- a later page, as in `(a, b) > (1, 2)` ---- */

/* The value with which a part of the arm compares the key in this way, or NULL. */
static struct expr *compared_value(struct builder *builder, struct expr *arm, struct expr *key,
                                   enum comparison comparison)
{
    struct expr_list parts = {0};
    expr_split(builder, EXPR_AND, arm, &parts);
    for (size_t i = 0; i < parts.count; i++)
        if (expr_comparison(parts.items[i]) == comparison &&
            expr_equal(builder, expr_strip_casts(parts.items[i]->args[0]), expr_strip_casts(key)))
            return parts.items[i]->args[1];
    return NULL;
}

/* Whether it is `key > value OR (key = value AND …)`, or the same with `<`, so that no row satisfies both arms. */
static bool begins_among_ties(struct builder *builder, const struct expr *either, struct expr *key,
                              enum comparison beyond, const struct expr *value)
{
    for (size_t a = 0; a < 2 && either->kind == EXPR_OR && either->arg_count == 2; a++) {
        const struct expr *tied = compared_value(builder, either->args[a], key, COMPARE_EQ);
        const struct expr *passed = compared_value(builder, either->args[1 - a], key, beyond);
        if (tied != NULL && passed != NULL && expr_equal(builder, tied, value) && expr_equal(builder, passed, value))
            return true;
    }
    return false;
}

/* How many entries have the scan's keys, and the value of its bound. */
static double count_ties(struct planner *planner, const struct plan *plan, struct expr *const *keys, struct expr *bound)
{
    const struct scan *scan = plan->scan;
    struct expr_list equalities = {0};
    for (size_t k = 0; k <= scan->key_count; k++) {
        struct expr *value = k == scan->key_count                   ? bound
                             : scan->keys[k].kind == SCAN_KEY_EQUAL ? scan->keys[k].value
                                                                    : NULL;
        struct expr *equality = value != NULL ? expr_compare(planner->builder, COMPARE_EQ, keys[k], value) : NULL;
        if (equality != NULL) expr_list_add(planner->builder, &equalities, equality);
    }
    return estimate_table_rows(planner, scan->relation) * estimate_selectivity(planner, equalities, plan->outputs);
}

struct plan *plan_page_among_ties(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                  struct goal goal, const struct plan *whole)
{
    struct builder *builder = planner->builder;
    const struct scan *scan = whole->scan;
    if (scan == NULL || scan->index == NULL || scan->key_count == scan->index->key_count || whole->ordered == 0 ||
        whole->skipped == 0 || whole->is_volatile || !can_merge(goal))
        return NULL;
    struct expr *const *keys = scan->index_exprs[scan->index - scan->relation->indexes].keys;
    bool descends = scan->backward != scan->index->keys[scan->key_count].descending;
    struct expr *key = keys[scan->key_count], *start = descends ? scan->high : scan->low;
    for (size_t i = 0; i < conditions.count && start != NULL; i++) {
        const struct expr *either = conditions.items[i];
        if (!begins_among_ties(builder, either, key, descends ? COMPARE_LT : COMPARE_GT, start)) continue;
        double ties = count_ties(planner, whole, keys, start);
        if (ties < TIES_WORTH_SKIPPING || !plan_may_rewrite(builder) || !may_plan_again(planner)) return NULL;
        struct expr_list others = {0}; /* each arm implies the bound */
        for (size_t c = 0; c < conditions.count; c++)
            if (compared_value(builder, conditions.items[c], key, descends ? COMPARE_LE : COMPARE_GE) != start)
                expr_list_add(builder, &others, conditions.items[c]);
        struct plan *arms[2];
        for (size_t a = 0; a < 2; a++)
            arms[a] = plan_filter(builder, (struct plan *)logical,
                                  replace_or(builder, others, either, either->args[a]));
        struct plan *merged = optimize_both(planner, arms[0], arms[1], goal);
        return merged->ordered != 0 && merged->cost < whole->cost + ties ? merged : NULL;
    }
    return NULL;
}
