/* shape.c - see shape.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/shape.h"

#include "base/hash.h"
#include "sql/plan/planner.h"

enum { READS_BYTES_MAX = 600 };

struct walk {
    void (*visit)(void *ctx, const struct plan *plan);
    void *ctx;
};

static void walk_tree(const struct walk *walk, const struct plan *plan)
{
    struct sql_error too_deep;
    if (plan == NULL || !sql_check_stack(&too_deep)) return;
    walk->visit(walk->ctx, plan);
    for (size_t i = 0; i < plan->input_count; i++) walk_tree(walk, plan->inputs[i]);
}

static void walk_all(struct walk walk, const struct finished_plan *plan)
{
    walk_tree(&walk, plan->root);
    for (size_t i = 0; i < plan->subquery_count; i++) walk_tree(&walk, plan->subqueries[i]->finished);
    for (size_t i = 0; i < plan->cte_count; i++) walk_tree(&walk, plan->ctes[i]->finished);
}

static bool is_bounded(const struct scan *scan)
{
    return scan->key_count != 0 || scan->low != NULL || scan->high != NULL || scan->term_count != 0;
}

static void add_to_shape(void *ctx, const struct plan *plan)
{
    struct plan_shape *shape = ctx;
    const struct scan *scan = plan->kind == PLAN_SCAN ? plan->scan : NULL;
    bool joins = plan->kind == PLAN_JOIN;
    const uint8_t traits[] = {(uint8_t)plan->kind, (uint8_t)plan->input_count, joins ? (uint8_t)plan->join : 0,
                              joins ? (uint8_t)plan->method : 0, scan != NULL && is_bounded(scan)};
    shape->id = hash64(bytes_of(traits, sizeof traits), shape->id);
    if (scan != NULL) shape->id = hash64(bytes_str(scan->relation->name), shape->id);
    if (scan != NULL && scan->index != NULL) shape->id = hash64(bytes_str(scan->index->name), shape->id);
    shape->runs_elsewhere |= plan->kind == PLAN_EXCHANGE;
}

struct plan_shape plan_shape(const struct finished_plan *plan)
{
    struct plan_shape shape = {0};
    walk_all((struct walk){add_to_shape, &shape}, plan);
    shape.id |= 1;
    return shape;
}

static void add_to_reads(void *ctx, const struct plan *plan)
{
    struct buf *out = ctx;
    if (plan->kind != PLAN_SCAN || out->n >= READS_BYTES_MAX) return;
    const struct scan *scan = plan->scan;
    const char *table = scan->relation->name;
    if (out->n != 0) buf_printf(out, ", ");
    if (scan->index != NULL && !scan->index->primary) buf_printf(out, "%s by index %s", table, scan->index->name);
    else if (is_bounded(scan)) buf_printf(out, "%s by primary key", table);
    else buf_printf(out, "all of %s", table);
}

void plan_describe_reads(const struct finished_plan *plan, struct buf *out)
{
    walk_all((struct walk){add_to_reads, out}, plan);
}
