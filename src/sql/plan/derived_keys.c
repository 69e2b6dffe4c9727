/* derived_keys.c - a key of GROUP BY that is a constant, or follows from other keys, is computed after the grouping.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/planner_internal.h"

#define ROWS_WORTH_IT 20000.0

/* Equal integers are identical, which equal numerics and floats need not be. */
static bool follows_from(struct builder *builder, const struct expr *expr, struct column_set keys)
{
    for (size_t i = 0; i < expr->columns.count; i++)
        if (type_representation(builder->columns[expr->columns.ids[i]].type) != REPR_INTEGER) return false;
    return expr->flags == 0 && column_set_within(expr->columns, keys);
}

struct plan *postpone_derived_keys(struct planner *planner, struct plan *aggregate)
{
    struct builder *builder = planner->builder;
    const struct plan *map = aggregate->inputs[0];
    if (aggregate->kind != PLAN_AGGREGATE || aggregate->grouping_sets != NULL || aggregate->keys.count < 2 ||
        map->kind != PLAN_MAP || map->rows < ROWS_WORTH_IT)
        return aggregate;
    struct column_set keys = key_columns(builder, aggregate->keys, aggregate->keys.count);
    struct plan *fewer = plan_copy(builder, aggregate), after = {.kind = PLAN_MAP};
    fewer->keys.count = 0;
    fewer->produces = (struct column_list){0};
    for (size_t i = 0; i < aggregate->produces.count; i++) {
        int id = aggregate->produces.ids[i], at = i < aggregate->keys.count ? column_list_find(map->produces, id) : -1;
        if (at >= 0 && follows_from(builder, map->exprs.items[at], keys)) {
            expr_list_add(builder, &after.exprs, map->exprs.items[at]);
            column_list_add(builder->arena, &after.produces, id);
            continue;
        }
        if (i < aggregate->keys.count) fewer->keys.items[fewer->keys.count++] = aggregate->keys.items[i];
        column_list_add(builder->arena, &fewer->produces, id);
    }
    if (after.exprs.count == 0 || fewer->keys.count == 0) return aggregate;
    fewer->rows = group_count(planner, fewer);
    plan_derive(builder, fewer);
    after.rows = fewer->rows;
    after.cost = fewer->cost;
    return plan_make(builder, &after, fewer, NULL);
}
