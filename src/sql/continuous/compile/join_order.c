/* join_order.c - see join_order.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/compile/join_order.h"

#include "sql/continuous/compile/clock_expr.h"
#include "sql/continuous/compile/rewrite.h"

static bool is_empty_row(const struct plan *plan)
{
    return plan->kind == PLAN_VALUES && plan->row_count == 1 && plan->produces.count == 0;
}

bool plan_reads_collection(const struct plan *plan)
{
    return plan->kind == PLAN_EXPAND && plan->call_count == 1 && is_empty_row(plan->inputs[0]) &&
           strcmp(plan->calls[0].resolved.function->name, "cairn.documents") == 0;
}

bool plan_is_function_item(const struct plan *plan)
{
    while (plan->kind == PLAN_MAP || (plan->kind == PLAN_EXPAND && !plan_reads_collection(plan)) ||
           plan->kind == PLAN_FILTER)
        plan = plan->inputs[0];
    return is_empty_row(plan);
}

int join_key_side(struct builder *builder, const struct expr *condition, struct column_set left,
                  struct column_set right)
{
    if (expr_comparison(condition) != COMPARE_EQ || condition->args[0]->columns.count == 0 ||
        condition->args[1]->columns.count == 0)
        return -1;
    for (int side = 0; side < 2; side++)
        if (column_set_within(condition->args[side]->columns, left) &&
            column_set_within(condition->args[1 - side]->columns, right))
            return expr_reads_clock(builder, condition) ? -1 : side;
    return -1;
}

/* A tree of inner joins, taken apart. */
struct join_graph {
    struct builder *builder;
    struct plan **items; /* as they are written; NULL once joined */
    size_t count;
    struct expr_list conditions; /* of the joins, and of the filters between them */
    struct expr_list known;      /* all that may give keys */
};

/* The inner join below any filters, or NULL. */
static const struct plan *inner_join_of(const struct plan *plan)
{
    while (plan->kind == PLAN_FILTER) plan = plan->inputs[0];
    return plan->kind == PLAN_JOIN && plan->join == JOIN_INNER ? plan : NULL;
}

/* A WITH query that only names some values becomes a function item, which needs no state. */
static struct plan *without_trivial_cte(struct builder *builder, struct plan *item)
{
    const struct plan *below = item->kind == PLAN_CTE_SCAN ? item->cte->plan : NULL;
    while (below != NULL && below->kind == PLAN_MAP) below = below->inputs[0];
    if (below == NULL || !is_empty_row(below)) return item;
    struct plan_mapper values = {builder, plan_one_row(builder), .produces = item->produces};
    for (size_t i = 0; i < item->produces.count; i++)
        expr_list_add(builder, &values.exprs, flow_inline_maps(builder, item->cte->plan, item->cte->results.ids[i]));
    return plan_mapper_finish(&values);
}

static void add_item(struct join_graph *graph, struct plan *item)
{
    graph->items = arena_grow(graph->builder->arena, (void *)graph->items, graph->count, sizeof(void *));
    graph->items[graph->count++] = without_trivial_cte(graph->builder, item);
    if (!plan_is_function_item(item)) return;
    for (; item->input_count != 0; item = item->inputs[0])
        if (item->filter != NULL) expr_split(graph->builder, EXPR_AND, item->filter, &graph->known);
}

static void take_apart(struct join_graph *graph, const struct plan *plan)
{
    for (size_t i = 0; i < plan->input_count && builder_step(graph->builder); i++) {
        if (inner_join_of(plan->inputs[i]) != NULL) take_apart(graph, plan->inputs[i]);
        else add_item(graph, plan->inputs[i]);
    }
    if (plan->filter != NULL) expr_split(graph->builder, EXPR_AND, plan->filter, &graph->conditions);
}

static bool have_key(const struct join_graph *graph, const struct plan *left, const struct plan *right)
{
    for (size_t i = 0; i < graph->known.count && builder_step(graph->builder); i++)
        if (join_key_side(graph->builder, graph->known.items[i], left->outputs, right->outputs) >= 0) return true;
    return false;
}

static bool has_keys_as_written(const struct join_graph *graph, const struct plan *plan)
{
    const struct plan *join = inner_join_of(plan);
    if (join == NULL || !builder_step(graph->builder)) return true;
    return (plan_is_function_item(join->inputs[1]) || have_key(graph, join->inputs[0], join->inputs[1])) &&
           has_keys_as_written(graph, join->inputs[0]) && has_keys_as_written(graph, join->inputs[1]);
}

enum preference { HAS_KEY, IS_FUNCTION, HAS_NO_KEY, MUST_WAIT, IS_JOINED };

static enum preference preference_of(const struct join_graph *graph, const struct plan *joined, const struct plan *item)
{
    if (item == NULL) return IS_JOINED;
    if (plan_is_function_item(item))
        return joined != NULL && column_set_within(item->outer, joined->outputs) ? IS_FUNCTION : MUST_WAIT;
    return joined != NULL && have_key(graph, joined, item) ? HAS_KEY : HAS_NO_KEY;
}

static struct plan *take_next(struct join_graph *graph, const struct plan *joined)
{
    enum preference best = IS_JOINED;
    size_t chosen = 0;
    for (size_t i = 0; i < graph->count && best != HAS_KEY; i++) {
        enum preference own = preference_of(graph, joined, graph->items[i]);
        if (own >= best) continue;
        best = own;
        chosen = i;
    }
    struct plan *item = graph->items[chosen];
    graph->items[chosen] = NULL;
    return item;
}

const struct plan *order_joins(struct builder *builder, const struct plan *join, struct expr_list *conditions)
{
    struct join_graph graph = {builder};
    take_apart(&graph, join);
    expr_list_add_all(builder, &graph.conditions, *conditions);
    expr_list_add_all(builder, &graph.known, graph.conditions);
    if (graph.count < 2 || has_keys_as_written(&graph, join)) return join;
    struct plan *joined = take_next(&graph, NULL);
    for (size_t i = 1; i < graph.count; i++)
        joined = plan_join(builder, JOIN_INNER, joined, take_next(&graph, joined), NULL);
    *conditions = graph.conditions;
    return joined;
}
