/* unused_joins.c - drops the left joins that can't change a statement's result, as those of a wide view often can't.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A left join gives each left row at least once. If no left row has two partners, it gives each exactly once, and if nothing reads the
 * partner's columns, it is its left input. The statement still depends on the dropped table, and needs the right to read it. */
#include "sql/plan/planner_internal.h"

struct pruning {
    struct planner *planner;
    size_t dropped;
};

static bool is_equated(struct expr_list conditions, int column, struct column_set own)
{
    for (size_t i = 0; i < 2 * conditions.count; i++) {
        const struct expr *condition = conditions.items[i / 2];
        if (expr_comparison(condition) != COMPARE_EQ) continue;
        const struct expr *key = expr_strip_casts(condition->args[i % 2]);
        if (key->kind == EXPR_COLUMN && key->number == column &&
            !column_set_overlaps(condition->args[1 - i % 2]->columns, own))
            return true;
    }
    return false;
}

static bool gives_one_row(struct planner *planner, const struct plan *plan, struct expr_list conditions)
{
    if (plan->kind == PLAN_SCAN) return scan_gives_one_row(planner, plan, conditions);
    if (plan->kind == PLAN_LIMIT) {
        const struct expr *count = expr_simplify(planner->builder, plan->exprs.items[0]);
        return plan->keys.count == 0 && count->kind == EXPR_CONSTANT && !count->value.null && count->value.i == 1;
    }
    if ((plan->kind != PLAN_AGGREGATE && plan->kind != PLAN_UNIQUE) || plan->grouping_sets != NULL) return false;
    for (size_t k = 0; k < plan->keys.count; k++)
        if (!is_equated(conditions, plan->keys.items[k].column->number, plan->outputs)) return false;
    return true;
}

static bool is_unused_join(struct planner *planner, const struct plan *join, struct column_set needed)
{
    struct builder *builder = planner->builder;
    if (join->kind != PLAN_JOIN || join->join != JOIN_LEFT || join->is_volatile ||
        column_set_overlaps(join->inputs[1]->outputs, needed))
        return false;
    struct expr_list conditions = {0};
    split_condition(builder, join->filter, &conditions);
    const struct plan *right = merge_cte(builder, join->inputs[1]);
    while (right != NULL && !gives_one_row(planner, right, conditions)) right = peel(builder, right, &conditions);
    return right != NULL;
}

struct reading {
    struct arena *arena;
    struct column_list columns;
};

static void note_read(void *context, struct expr **place)
{
    struct reading *reading = context;
    column_list_add_all(reading->arena, &reading->columns, (*place)->columns.ids, (*place)->columns.count);
}

static struct column_set columns_read(struct arena *arena, struct plan *plan)
{
    struct reading reading = {arena};
    plan_each_expr(plan, note_read, &reading);
    for (size_t i = 0; i < plan->target_count; i++)
        column_list_add_all(arena, &reading.columns, plan->targets[i].columns.ids, plan->targets[i].columns.count);
    return column_set_of(arena, reading.columns);
}

/* A copy without such joins, and without the unused projections, which may name their columns. */
static struct plan *prune(struct pruning *pruning, const struct plan *logical, struct column_set needed)
{
    struct builder *builder = pruning->planner->builder;
    if (!builder_step(builder)) return plan_one_row(builder);
    /* Only its own columns, or each part of a long UNION would copy those of all the others. */
    needed = column_set_minus(builder->arena, logical->outputs,
                              column_set_minus(builder->arena, logical->outputs, needed));
    if (is_unused_join(pruning->planner, logical, needed)) {
        pruning->dropped++;
        return prune(pruning, logical->inputs[0], needed);
    }
    struct plan *plan = plan_copy(builder, merge_cte(builder, logical));
    if (plan->kind == PLAN_MAP || plan->kind == PLAN_APPEND) drop_unused_columns(builder, plan, needed);
    needed = column_set_union(builder->arena, needed, columns_read(builder->arena, plan));
    for (size_t i = plan->input_count; i-- > 0;) { /* a lateral input reads the one before it */
        plan->inputs[i] = prune(pruning, plan->inputs[i], needed);
        if (plan->kind == PLAN_JOIN) needed = column_set_union(builder->arena, needed, plan->inputs[i]->outer);
    }
    if (plan->kind == PLAN_MAP && plan->exprs.count == 0) return plan->inputs[0];
    plan_derive(builder, plan);
    return plan;
}

static bool has_left_join(struct builder *builder, const struct plan *plan)
{
    plan = merge_cte(builder, plan);
    bool has = plan->kind == PLAN_JOIN && plan->join == JOIN_LEFT;
    for (size_t i = 0; !has && i < plan->input_count && builder_step(builder); i++)
        has = has_left_join(builder, plan->inputs[i]);
    return has;
}

const struct plan *drop_unused_joins(struct planner *planner, const struct plan *logical, struct column_list results)
{
    struct builder *builder = planner->builder;
    if (!has_left_join(builder, logical) || !plan_may_rewrite(builder)) return logical;
    struct pruning pruning = {planner};
    const struct plan *pruned = prune(&pruning, logical, column_set_of(builder->arena, results));
    return pruning.dropped != 0 ? pruned : logical;
}
