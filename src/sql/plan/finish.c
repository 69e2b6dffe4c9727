/* finish.c - the planner's last pass: drops unused columns, and turns column ids into positions in batches.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "sql/catalog/txn/txn.h"
#include "sql/plan/planner_internal.h"

#define ROWS_FETCHED_WHOLE 1000.0 /* a cursor's first batch has about so many */

struct finisher {
    struct planner planner;
    struct builder *builder;
    struct finished_plan *out;
    int *slot_of; /* by column id, for the operator at hand: 1 + the slot, or 0 for an outer column */
    size_t slot_count, scan_count;
    bool has_point_scan;
    double runs; /* of the query at hand */
};

static struct plan *finish(struct finisher *finisher, struct plan *plan, struct column_set required);

static struct plan *finish_query(struct finisher *finisher, struct plan *physical, struct column_list results,
                                 int **out_slots)
{
    struct arena *arena = finisher->builder->arena;
    physical = plan_distribute(&finisher->planner, physical);
    if (finisher->slot_count < finisher->builder->column_count) { /* no slot is set between operators */
        finisher->slot_count = finisher->builder->column_count + finisher->slot_count;
        finisher->slot_of = ARENA_ARRAY(arena, int, finisher->slot_count);
    }
    struct plan *plan = finish(finisher, physical, column_set_of(arena, results));
    *out_slots = ARENA_ARRAY(arena, int, results.count);
    for (size_t i = 0; i < results.count; i++) {
        (*out_slots)[i] = column_list_find(plan->layout, results.ids[i]);
        ASSERT((*out_slots)[i] >= 0 || finisher->builder->failed);
    }
    return plan;
}

static void finish_cte(struct finisher *finisher, struct cte *cte)
{
    if (cte->result_slots != NULL) return;
    if (cte->finished == NULL)
        cte->finished = optimize_query(&finisher->planner, cte->plan, cte->results, (struct goal){0});
    cte->finished = finish_query(finisher, cte->finished, cte->results, &cte->result_slots);
    struct finished_plan *out = finisher->out;
    out->ctes = arena_grow(finisher->builder->arena, out->ctes, out->cte_count, sizeof cte);
    out->ctes[out->cte_count++] = cte;
}

static struct expr *finish_subquery(void *context, struct expr *expr)
{
    struct finisher *finisher = context;
    struct subquery *subquery = expr->subquery;
    if ((expr->flags & EXPR_HAS_SUBQUERY) == 0) return expr;
    if (subquery == NULL || subquery->finished != NULL) return NULL;
    struct goal goal = {.rows = subquery->kind == SUBQUERY_EXISTS ? 1 : 0};
    double enclosing_runs = finisher->runs, runs = finisher->planner.runs;
    finisher->runs = subquery->outer.count != 0 ? runs : 1;
    finisher->planner.runs = finisher->runs;
    const struct plan *logical = subquery->plan;
    if (subquery->kind == SUBQUERY_EXISTS && subquery->results.count == 0 && !subquery->is_volatile &&
        plan_may_rewrite(finisher->builder))
        logical = strip_for_existence(logical);
    struct plan *physical = optimize_query(&finisher->planner, logical, subquery->results, goal);
    subquery->finished = finish_query(finisher, physical, subquery->results, &subquery->result_slots);
    finisher->runs = enclosing_runs;
    finisher->planner.runs = runs;
    struct finished_plan *out = finisher->out;
    out->subqueries = arena_grow(finisher->builder->arena, out->subqueries, out->subquery_count, sizeof subquery);
    subquery->number = out->subquery_count;
    out->subqueries[out->subquery_count++] = subquery;
    return NULL;
}

/* What an operator needs of its inputs. */
struct needs {
    struct finisher *finisher;
    const struct plan *plan;
    struct column_list columns;
};

/* For about how many rows one run of the operator computes its subqueries. Those in a filter come last. */
static double subquery_rows(struct planner *planner, const struct plan *plan)
{
    if (plan->target_count != 0 && plan->filter != NULL) return 1; /* checked only for a row that has changed */
    if (plan->kind != PLAN_SCAN && plan->kind != PLAN_JOIN && plan->kind != PLAN_FILTER)
        return plan->input_count != 0 ? rows_taken(plan->inputs[0]) : 1;
    struct expr_list all = {0}, last = {0};
    expr_split(planner->builder, EXPR_AND, plan->filter, &all);
    for (size_t i = 0; i < all.count; i++)
        if ((all.items[i]->flags & EXPR_HAS_SUBQUERY) != 0) expr_list_add(planner->builder, &last, all.items[i]);
    if (plan->once || (plan->kind == PLAN_SCAN && plan->scan->point)) return 1;
    double rows = goal_before(planner, (struct goal){.rows = rows_taken(plan)}, last, plan->outputs).rows;
    double row_cost = plan->kind != PLAN_SCAN ? COST_OPERATOR : plan->scan->caching != NOT_CACHED ? COST_CACHED_ROW : 1;
    return MIN(rows, plan->cost / row_cost);
}

static void prepare_expr(void *context, struct expr **place)
{
    struct needs *needs = context;
    struct builder *builder = needs->finisher->builder;
    *place = expr_simplify(builder, *place);
    if (((*place)->flags & EXPR_HAS_SUBQUERY) != 0) {
        struct planner *planner = &needs->finisher->planner;
        planner->runs = needs->finisher->runs * subquery_rows(planner, needs->plan);
        if (planner->runs >= RUNS_WORTH_KEEPING) *place = expr_rewrite(builder, *place, hash_existence, planner);
        else if (place == &needs->plan->filter) *place = expr_rewrite(builder, *place, probe_memberships, planner);
        expr_rewrite(builder, *place, finish_subquery, needs->finisher);
        planner->runs = 0;
    }
    column_list_add_all(builder->arena, &needs->columns, (*place)->columns.ids, (*place)->columns.count);
}

static struct expr *place_expr(struct finisher *finisher, struct expr *expr)
{
    struct builder *builder = finisher->builder;
    if (expr->kind == EXPR_COLUMN && finisher->slot_of[expr->number] != 0) {
        struct expr input = {.kind = EXPR_INPUT,
                             .type = expr->type,
                             .typmod = expr->typmod,
                             .number = expr->number,
                             .slot = finisher->slot_of[expr->number] - 1};
        return expr_make(builder, &input, NULL, 0);
    }
    if ((expr->arg_count == 0 && expr->function == NULL) || !builder_step(builder)) return expr;
    struct expr **args = ARENA_ARRAY(builder->arena, struct expr *, expr->arg_count);
    for (size_t i = 0; i < expr->arg_count; i++) args[i] = place_expr(finisher, expr->args[i]);
    struct expr *placed = expr_make(builder, expr, args, expr->arg_count);
    if (placed->function != NULL) placed->slot = (int)finisher->out->site_count++;
    return placed;
}

static void place_at(void *finisher, struct expr **place) { *place = place_expr(finisher, *place); }

static void set_slots(struct finisher *finisher, struct column_list columns, size_t first)
{
    for (size_t i = 0; i < columns.count; i++) finisher->slot_of[columns.ids[i]] = (int)(first + i + 1);
}

static void clear_slots(struct finisher *finisher, struct column_list columns)
{
    for (size_t i = 0; i < columns.count; i++) finisher->slot_of[columns.ids[i]] = 0;
}

void drop_unused_columns(struct builder *builder, struct plan *plan, struct column_set required)
{
    struct column_list produces = {0};
    struct expr_list exprs = {0};
    for (size_t i = 0; i < plan->exprs.count; i++) {
        int id = plan->produces.ids[i % plan->produces.count];
        if (!column_set_has(required, id) && (plan->exprs.items[i]->flags & EXPR_VOLATILE) == 0) continue;
        expr_list_add(builder, &exprs, plan->exprs.items[i]);
        if (i < plan->produces.count) column_list_add(builder->arena, &produces, id);
    }
    plan->produces = produces;
    plan->exprs = exprs;
}

/* A lock gives the whole newest row, so of a target the input need give only the key. */
static struct column_set needed_of_inputs(struct finisher *finisher, struct plan *plan, struct column_set required)
{
    struct arena *arena = finisher->builder->arena;
    struct needs needs = {finisher, plan};
    if (plan_passes_columns(plan)) column_list_add_all(arena, &needs.columns, required.ids, required.count);
    plan_each_expr(plan, prepare_expr, &needs);
    if (plan->kind == PLAN_JOIN)
        column_list_add_all(arena, &needs.columns, plan->inputs[1]->outer.ids, plan->inputs[1]->outer.count);
    struct column_set needed = column_set_of(arena, needs.columns);
    for (size_t i = 0; i < plan->target_count && plan->kind != PLAN_INSERT; i++) {
        struct column_list columns = plan->targets[i].columns;
        needed = column_set_minus(arena, needed, column_set_of(arena, columns));
        needed = column_set_union(arena, needed, (struct column_set){&columns.ids[columns.count - 1], 1});
    }
    return needed;
}

/* Each part of a long UNION gets only its own columns, or it would copy those of all the others. */
static struct column_set needed_of_input(struct arena *arena, const struct plan *plan, size_t input,
                                         struct column_set needed)
{
    if (plan->kind != PLAN_APPEND || plan->input_count <= 2) return needed;
    struct column_set outputs = plan->inputs[input]->outputs;
    return column_set_minus(arena, outputs, column_set_minus(arena, outputs, needed));
}

/* The columns that the operator works on. Where an id occurs twice, the later one counts. */
static struct column_list working_columns(struct arena *arena, struct plan *plan)
{
    struct column_list working = {0};
    for (size_t i = 0; i < plan->input_count && plan_passes_columns(plan); i++)
        column_list_add_all(arena, &working, plan->inputs[i]->layout.ids, plan->inputs[i]->layout.count);
    for (size_t i = 0; i < plan->target_count; i++) {
        struct plan_target *target = &plan->targets[i];
        target->first_slot = (int)working.count;
        if (plan->kind == PLAN_INSERT) continue;
        target->key_slot = column_list_find(working, target->columns.ids[target->columns.count - 1]);
        column_list_add_all(arena, &working, target->columns.ids, target->columns.count - 1);
    }
    column_list_add_all(arena, &working, plan->produces.ids, plan->produces.count);
    return working;
}

static void place_exprs(struct finisher *finisher, struct plan *plan, struct column_list working)
{
    bool own_batches = !plan_passes_columns(plan) || plan->kind == PLAN_JOIN;
    for (size_t i = 0; i < plan->input_count && own_batches; i++) set_slots(finisher, plan->inputs[i]->layout, 0);
    if (plan->kind == PLAN_JOIN) { /* a key is computed on a batch of its own side; the filter on pairs */
        for (size_t i = 0; i < plan->exprs.count; i++) place_at(finisher, &plan->exprs.items[i]);
        set_slots(finisher, working, 0);
        if (plan->filter != NULL) place_at(finisher, &plan->filter);
    } else {
        if (!own_batches) set_slots(finisher, working, 0);
        plan_each_expr(plan, place_at, finisher);
    }
    for (size_t i = 0; i < plan->input_count; i++) clear_slots(finisher, plan->inputs[i]->layout);
}

static void note_scan(struct finisher *finisher, struct plan *plan, struct column_set needed)
{
    bool *wanted = ARENA_ARRAY(finisher->builder->arena, bool, plan->produces.count);
    for (size_t i = 0; i < plan->produces.count; i++) wanted[i] = column_set_has(needed, plan->produces.ids[i]);
    if (plan_scans_stamps(plan)) wanted[plan->produces.count - 2] |= wanted[plan->produces.count - 1];
    /* Segments have no stamps, and their keys serve only a cursor that locks nothing. */
    if (plan->kind == PLAN_SCAN && wanted[plan->scan->relation->column_count] && !scan_is_nearest(plan->scan) &&
        (plan_scans_stamps(plan) || finisher->planner.statement->is_volatile ||
         column_list_find(finisher->planner.results, plan->produces.ids[plan->produces.count - 1]) < 0))
        plan->scan->caching = NOT_CACHED;
    *(plan->kind == PLAN_SCAN ? &plan->scan->wanted : &plan->source->wanted) = wanted;
    finisher->scan_count++;
    finisher->has_point_scan |= plan->kind == PLAN_SCAN && plan->scan->point;
}

/* A source checks conditions before it unpacks its columns. */
static struct plan *source_with_filter(struct builder *builder, const struct plan *filter)
{
    struct plan *source = plan_copy(builder, filter->inputs[0]);
    ASSERT(source->filter == NULL);
    source->filter = filter->filter;
    source->rows = filter->rows;
    source->cost = filter->cost;
    plan_derive(builder, source);
    return source;
}

static struct plan *finish(struct finisher *finisher, struct plan *plan, struct column_set required)
{
    struct builder *builder = finisher->builder;
    if (!builder_step(builder)) return plan;
    if (plan->kind == PLAN_APPEND)
        required = column_set_union(builder->arena, required, key_columns(builder, plan->keys, plan->keys.count));
    if (plan->kind == PLAN_MAP || plan->kind == PLAN_APPEND) drop_unused_columns(builder, plan, required);
    if (plan->kind == PLAN_MAP && plan->exprs.count == 0) return finish(finisher, plan->inputs[0], required);
    if (plan->kind == PLAN_FILTER && !plan->once && plan->inputs[0]->kind == PLAN_SOURCE)
        plan = source_with_filter(builder, plan);
    if (plan->kind == PLAN_CTE_SCAN) finish_cte(finisher, plan->cte);
    struct column_set needed = needed_of_inputs(finisher, plan, required);
    double runs = finisher->runs;
    for (size_t i = 0; i < plan->input_count; i++) {
        if (i == 1 && plan->kind == PLAN_JOIN && plan->method != JOIN_HASH) /* its estimates are for one left row */
            finisher->runs *= rows_taken(plan->inputs[0]);
        plan->inputs[i] = finish(finisher, plan->inputs[i], needed_of_input(builder->arena, plan, i, needed));
    }
    finisher->runs = runs;
    if (builder->failed) return plan;
    if (plan->kind == PLAN_SCAN || plan->kind == PLAN_SOURCE) note_scan(finisher, plan, needed);

    struct column_list working = working_columns(builder->arena, plan);
    place_exprs(finisher, plan, working);
    set_slots(finisher, working, 0);
    plan->picks = ARENA_ARRAY(builder->arena, int, working.count);
    for (size_t slot = 0; slot < working.count; slot++) {
        int id = working.ids[slot];
        if (finisher->slot_of[id] != (int)slot + 1 || !column_set_has(required, id) ||
            !column_set_has(plan->outputs, id))
            continue;
        plan->picks[plan->layout.count] = (int)slot;
        column_list_add(builder->arena, &plan->layout, id);
    }
    clear_slots(finisher, working);
    plan->width = working.count;
    plan->number = finisher->out->operator_count++;
    return plan;
}

bool plan_may_rewrite(const struct builder *builder)
{
    return strcmp(sql_settings_get(builder->txn->settings, "cairn.rewrites", NULL), "on") == 0;
}

/* Plans the statement again, as if a LIMIT took the share of its rows that a cursor is expected to fetch. */
static struct plan *plan_first_rows(struct planner *planner, struct plan *whole)
{
    double share = strtod(sql_settings_get(planner->builder->txn->settings, "cursor_tuple_fraction", NULL), NULL);
    if (share >= 1 || whole->rows < ROWS_FETCHED_WHOLE) return whole;
    planner->of_cursor = true;
    struct plan *plan = optimize(planner, planner->statement, (struct expr_list){0},
                                 (struct goal){.rows = estimate_clamp(share * whole->rows)});
    planner->of_cursor = false;
    return plan;
}

bool plan_finish(struct builder *builder, const struct plan *logical, struct column_list results,
                 struct cte *const *always_run, size_t always_run_count, bool of_cursor, struct finished_plan *out)
{
    *out = (struct finished_plan){0};
    struct finisher finisher = {{builder, sql_txn_query_settings(builder->txn)}, builder, out, .runs = 1};
    finisher.planner.statement = logical = drop_unused_joins(&finisher.planner, logical, results);
    finisher.planner.results = results;
    struct plan *physical = optimize(&finisher.planner, logical, (struct expr_list){0}, (struct goal){0});
    if (of_cursor) physical = plan_first_rows(&finisher.planner, physical);
    out->root = finish_query(&finisher, physical, results, &out->result_slots);
    for (size_t i = 0; i < always_run_count; i++) finish_cte(&finisher, always_run[i]);
    const struct plan *below = out->root;
    bool locks = false;
    for (; below->input_count == 1 && below->kind != PLAN_INSERT && below->kind != PLAN_EXCHANGE;
         below = below->inputs[0])
        locks = locks || below->target_count != 0;
    out->one_scan = below->kind == PLAN_SCAN && !locks && out->subquery_count == 0 && out->cte_count == 0;
    out->point = below->kind == PLAN_SCAN && finisher.scan_count == 1 && finisher.has_point_scan &&
                 out->subquery_count == 0 && out->cte_count == 0;
    out->wants_values = finisher.planner.wants_values || (finisher.planner.guessed && finisher.scan_count > 1);
    return !builder->failed;
}

struct expr *plan_finish_expr(struct builder *builder, struct expr *expr)
{
    struct finished_plan counts = {0};
    struct finisher finisher = {
        .builder = builder, .out = &counts, .slot_of = ARENA_ARRAY(builder->arena, int, builder->column_count)};
    for (size_t id = 0; id < builder->column_count; id++) finisher.slot_of[id] = (int)id + 1;
    return place_expr(&finisher, expr_simplify(builder, expr));
}
