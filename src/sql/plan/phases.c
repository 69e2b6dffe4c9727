/* phases.c - aggregates in two phases: the first gives states, and the second combines them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/planner_internal.h"

#define KEPT_ROWS_WORTH_GROUPING   1000
#define JOINED_ROWS_WORTH_GROUPING 20000
#define GROUP_ROWS_MIN             8 /* each worker makes its own groups */
/* With more groups a first phase finds too few again, and passes its rows on as they are (gives_groups_early). */
#define GROUPS_MAX                 131072

bool phases_can_split(const struct plan *plan)
{
    for (size_t i = 0; i < plan->call_count; i++)
        if (plan->calls[i].distinct || plan->calls[i].args.count != plan->calls[i].argument_count ||
            plan->calls[i].resolved.function->aggregate->combine == NULL)
            return false;
    return plan->grouping_sets == NULL && plan->phase == AGGREGATE_WHOLE;
}

void phases_split(struct builder *builder, const struct plan *plan, struct sort_keys first_keys,
                  struct plan **out_partial, struct plan **out_final)
{
    struct plan *partial = *out_partial = plan_copy(builder, plan), *final = *out_final = plan_copy(builder, plan);
    if (plan->kind == PLAN_UNIQUE) return;
    partial->phase = AGGREGATE_PARTIAL;
    final->phase = AGGREGATE_FINAL;
    partial->keys = (struct sort_keys){ARENA_ARRAY(builder->arena, struct sort_key, first_keys.count),
                                       first_keys.count};
    partial->produces = (struct column_list){0};
    for (size_t i = 0; i < first_keys.count; i++) {
        partial->keys.items[i] = first_keys.items[i];
        column_list_add(builder->arena, &partial->produces, first_keys.items[i].column->number);
    }
    for (size_t c = 0; c < final->call_count; c++) {
        struct plan_call *call = &final->calls[c];
        call->filter = NULL;
        call->args = (struct expr_list){0};
        for (size_t i = 0; i < call->resolved.function->aggregate->state_count; i++) {
            int id = builder_add_column(builder,
                                        (struct column_info){.name = "state", .type = TYPE_VOID, .typmod = -1});
            column_list_add(builder->arena, &partial->produces, id);
            expr_list_add(builder, &call->args, expr_column(builder, id));
        }
    }
}

/* An expression might fail for a row that no outer row asks for. */
static bool takes_plain_columns(const struct plan *aggregate, struct column_set columns)
{
    for (size_t c = 0; c < aggregate->call_count; c++) {
        const struct plan_call *call = &aggregate->calls[c];
        for (size_t i = 0; i < call->args.count; i++)
            if (expr_strip_casts(call->args.items[i])->kind != EXPR_COLUMN ||
                !column_set_within(call->args.items[i]->columns, columns))
                return false;
        if (call->filter != NULL) return false;
    }
    return true;
}

struct plan *phases_group_kept_rows(struct planner *planner, struct plan *aggregate)
{
    struct builder *builder = planner->builder;
    const struct plan *probe = aggregate->inputs[0];
    if (aggregate->kind != PLAN_AGGREGATE || aggregate->keys.count != 0 || probe->kind != PLAN_JOIN ||
        probe->join != JOIN_INNER || probe->method != JOIN_HASH || probe->filter != NULL || probe->exprs.count == 0 ||
        probe->inputs[0]->outputs.count != 0)
        return aggregate;
    struct plan *kept = probe->inputs[1], *partial, *final;
    if (kept->outer.count != 0 || kept->rows < KEPT_ROWS_WORTH_GROUPING || !phases_can_split(aggregate) ||
        !takes_plain_columns(aggregate, kept->outputs))
        return aggregate;
    struct column_list columns = {0};
    for (size_t i = 1; i < probe->exprs.count; i += 2) {
        const struct expr *key = expr_strip_casts(probe->exprs.items[i]);
        if (key->kind != EXPR_COLUMN) return aggregate;
        if (column_list_find(columns, key->number) < 0) column_list_add(builder->arena, &columns, key->number);
    }
    phases_split(builder, aggregate, plan_unique(builder, kept, columns)->keys, &partial, &final);
    partial->rows = estimate_clamp(kept->rows / probe->rows);
    partial->cost = kept->cost + kept->rows * COST_KEPT_ROW;
    struct plan *join = plan_make(builder, plan_copy(builder, probe), probe->inputs[0],
                                  plan_make(builder, partial, kept, NULL));
    join->rows = 1;
    return plan_make(builder, final, join, NULL);
}

/* The aggregate with a first phase below this side of its join; NULL if that is wrong, or does not pay. */
static struct plan *group_side(struct planner *planner, const struct plan *aggregate, size_t side)
{
    struct builder *builder = planner->builder;
    struct plan *join = aggregate->inputs[0], *rows = join->inputs[side], *partial, *final;
    bool may_be_missing = join->join != JOIN_INNER;
    if (rows->rows < JOINED_ROWS_WORTH_GROUPING || join->rows < rows->rows / 2 ||
        (may_be_missing && side != (join->join == JOIN_LEFT)) || !takes_plain_columns(aggregate, rows->outputs))
        return NULL;
    for (size_t c = 0; c < aggregate->call_count && may_be_missing;
         c++) /* it must ignore the row that stands for none */
        if (aggregate->calls[c].args.count == 0 ||
            (aggregate->calls[c].resolved.function->flags & FUNCTION_TAKES_NULL) != 0)
            return NULL;
    struct column_list columns = {0};
    double groups = 1;
    for (size_t i = side; i < join->exprs.count; i += 2) {
        struct expr *key = expr_strip_casts(join->exprs.items[i]);
        if (key->kind != EXPR_COLUMN || column_list_find(columns, key->number) >= 0 ||
            key_source_rows(planner, key, 0) == 0)
            return NULL;
        column_list_add(builder->arena, &columns, key->number);
        groups *= estimate_distinct(planner, key, rows->rows);
    }
    if (groups > GROUPS_MAX || groups * GROUP_ROWS_MIN > rows->rows ||
        column_set_overlaps(key_columns(builder, aggregate->keys, aggregate->keys.count), rows->outputs))
        return NULL;
    phases_split(builder, aggregate, plan_unique(builder, rows, columns)->keys, &partial, &final);
    for (size_t c = 0; c < final->call_count && may_be_missing; c++)
        final->calls[c].filter = expr_test(builder, EXPR_NOT,
                                           expr_test(builder, EXPR_IS_NULL, partial->keys.items[0].column));
    partial->rows = groups;
    partial->cost = rows->cost + rows->rows * COST_KEPT_ROW;
    join = plan_copy(builder, join);
    join->inputs[side] = plan_make(builder, partial, rows, NULL);
    join->rows = estimate_clamp(MAX(join->rows * groups / rows->rows, may_be_missing ? join->inputs[!side]->rows : 0));
    plan_derive(builder, join);
    return plan_make(builder, final, join, NULL);
}

struct plan *phases_group_before_join(struct planner *planner, struct plan *aggregate)
{
    const struct plan *join = aggregate->inputs[0];
    if (aggregate->kind != PLAN_AGGREGATE || aggregate->keys.count == 0 || !phases_can_split(aggregate) ||
        aggregate->outer.count != 0 || aggregate->is_volatile || join->kind != PLAN_JOIN || join->method != JOIN_HASH ||
        join->filter != NULL || join->exprs.count == 0 ||
        (join->join != JOIN_INNER && join->join != JOIN_LEFT && join->join != JOIN_RIGHT))
        return aggregate;
    struct plan *grouped = group_side(planner, aggregate, join->inputs[1]->rows > join->inputs[0]->rows);
    return grouped != NULL ? grouped : aggregate;
}
