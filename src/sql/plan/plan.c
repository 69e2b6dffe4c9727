/* plan.c - making plan nodes, and deriving which columns they give and need.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/plan.h"

bool plan_passes_columns(const struct plan *plan)
{
    switch (plan->kind) {
    case PLAN_AGGREGATE:
    case PLAN_APPEND:
    case PLAN_INTERSECT:
    case PLAN_EXCEPT:
    case PLAN_RECURSE: return false;
    default: return true;
    }
}

static enum window_reach reach_of_call(const struct plan_call *call)
{
    if (call->resolved.function->kind != FUNCTION_AGGREGATE) {
        switch ((enum window_function)call->resolved.function->variant) {
        case WINDOW_ROW_NUMBER:
        case WINDOW_RANK:
        case WINDOW_DENSE_RANK: return REACH_NEXT_ROW;
        case WINDOW_LAG:
        case WINDOW_LEAD: return call->args.count == 1 ? REACH_NEXT_ROW : REACH_PARTITION;
        case WINDOW_FIRST_VALUE:
        case WINDOW_LAST_VALUE:
        case WINDOW_NTH_VALUE: break;
        default: return REACH_PARTITION;
        }
    }
    if (call->frame.end != FRAME_PRECEDING && call->frame.end != FRAME_CURRENT) return REACH_PARTITION;
    return call->frame.unit == FRAME_ROWS ? REACH_NEXT_ROW : REACH_PEERS;
}

enum window_reach window_reach(const struct plan *window)
{
    enum window_reach reach = REACH_NEXT_ROW;
    for (size_t i = 0; i < window->call_count; i++) {
        enum window_reach own = reach_of_call(&window->calls[i]);
        if (own > reach) reach = own;
    }
    return reach == REACH_PEERS && window->keys.count == window->partition_count ? REACH_PARTITION : reach;
}

void plan_each_expr(struct plan *plan, void (*visit)(void *context, struct expr **place), void *context)
{
    for (size_t i = 0; i < plan->exprs.count; i++) visit(context, &plan->exprs.items[i]);
    for (size_t i = 0; i < plan->keys.count; i++) visit(context, &plan->keys.items[i].column);
    for (size_t i = 0; i < plan->presorted.count; i++) visit(context, &plan->presorted.items[i].column);
    if (plan->filter != NULL) visit(context, &plan->filter);
    for (size_t c = 0; c < plan->call_count; c++) {
        struct plan_call *call = &plan->calls[c];
        for (size_t i = 0; i < call->args.count; i++) visit(context, &call->args.items[i]);
        struct expr **places[] = {&call->filter, &call->frame.start_offset, &call->frame.end_offset,
                                  &call->frame.range_key};
        for (size_t i = 0; i < ARRAY_COUNT(places); i++)
            if (*places[i] != NULL) visit(context, places[i]);
    }
    for (size_t t = 0; t < plan->target_count; t++) {
        struct plan_target *target = &plan->targets[t];
        struct expr **places[] = {&target->insert_policy, &target->update_policy, &target->check_option};
        for (size_t i = 0; i < ARRAY_COUNT(places); i++)
            if (*places[i] != NULL) visit(context, places[i]);
    }
    if (plan->scan == NULL) return;
    for (size_t i = 0; i < plan->scan->key_count; i++)
        if (plan->scan->keys[i].value != NULL) visit(context, &plan->scan->keys[i].value);
    for (size_t i = 0; i < plan->scan->term_count; i++)
        if (plan->scan->terms[i].value != NULL) visit(context, &plan->scan->terms[i].value);
    for (size_t i = 0; i < plan->scan->column_test_count; i++) visit(context, &plan->scan->column_tests[i].value);
    if (plan->scan->low != NULL) visit(context, &plan->scan->low);
    if (plan->scan->high != NULL) visit(context, &plan->scan->high);
    if (!scan_is_nearest(plan->scan)) return;
    visit(context, &plan->scan->nearest.query);
    visit(context, &plan->scan->nearest.limit);
    visit(context, &plan->scan->nearest.offset);
}

struct derivation {
    struct arena *arena;
    struct column_list read;
    bool is_volatile;
};

static void note_expr(void *context, struct expr **place)
{
    struct derivation *derivation = context;
    const struct expr *expr = *place;
    column_list_add_all(derivation->arena, &derivation->read, expr->columns.ids, expr->columns.count);
    derivation->is_volatile |= (expr->flags & EXPR_VOLATILE) != 0;
}

void plan_derive(struct builder *builder, struct plan *plan)
{
    struct arena *arena = builder->arena;
    struct derivation derivation = {.arena = arena, .is_volatile = plan->target_count != 0};
    plan_each_expr(plan, note_expr, &derivation);
    struct column_set own = column_set_of(arena, plan->produces);
    struct column_set provided = own;
    struct column_list appended = {0};
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan *input = plan->inputs[i];
        column_list_add_all(arena, &derivation.read, input->outer.ids, input->outer.count);
        derivation.is_volatile |= input->is_volatile;
        if (plan->input_count <= 2) provided = column_set_union(arena, provided, input->outputs);
        else column_list_add_all(arena, &appended, input->outputs.ids, input->outputs.count);
    }
    provided = column_set_union(arena, provided, column_set_of(arena, appended));
    if (plan->kind == PLAN_WORK_SCAN) column_list_add(arena, &derivation.read, plan->cte->round_column);
    if (plan->kind == PLAN_CTE_SCAN)
        column_list_add_all(arena, &derivation.read, plan->cte->plan->outer.ids, plan->cte->plan->outer.count);
    plan->outer = column_set_minus(arena, column_set_of(arena, derivation.read), provided);
    if (plan->kind == PLAN_RECURSE)
        plan->outer = column_set_minus(arena, plan->outer, (struct column_set){&plan->cte->round_column, 1});
    plan->is_volatile = derivation.is_volatile;

    bool left_only = plan->kind == PLAN_JOIN && (plan->join == JOIN_SEMI || plan->join == JOIN_ANTI);
    plan->outputs = left_only ? plan->inputs[0]->outputs : plan_passes_columns(plan) ? provided : own;
}

struct plan *plan_make(struct builder *builder, const struct plan *model, struct plan *first, struct plan *second)
{
    struct plan *plan = arena_copy(builder->arena, model, sizeof *model);
    if (first != NULL) {
        plan->inputs = arena_copy(builder->arena, (struct plan *[]){first, second}, 2 * sizeof first);
        plan->input_count = second != NULL ? 2 : 1;
    }
    plan_derive(builder, plan);
    return plan;
}

static void *copy_items(struct builder *builder, const void *items, size_t count, size_t size)
{
    return count != 0 ? arena_copy(builder->arena, items, count * size) : NULL;
}

static struct expr_list copy_exprs(struct builder *builder, struct expr_list list)
{
    return (struct expr_list){copy_items(builder, list.items, list.count, sizeof *list.items), list.count, 0};
}

struct plan *plan_copy(struct builder *builder, const struct plan *plan)
{
    struct plan *copy = arena_copy(builder->arena, plan, sizeof *plan);
    copy->inputs = copy_items(builder, plan->inputs, plan->input_count, sizeof *plan->inputs);
    copy->exprs = copy_exprs(builder, plan->exprs);
    copy->keys.items = copy_items(builder, plan->keys.items, plan->keys.count, sizeof *plan->keys.items);
    copy->presorted.items = copy_items(builder, plan->presorted.items, plan->presorted.count,
                                       sizeof *plan->presorted.items);
    copy->calls = copy_items(builder, plan->calls, plan->call_count, sizeof *plan->calls);
    for (size_t i = 0; i < plan->call_count; i++) copy->calls[i].args = copy_exprs(builder, plan->calls[i].args);
    copy->targets = copy_items(builder, plan->targets, plan->target_count, sizeof *plan->targets);
    if (plan->source != NULL) copy->source = arena_copy(builder->arena, plan->source, sizeof *plan->source);
    if (plan->scan != NULL) {
        copy->scan = arena_copy(builder->arena, plan->scan, sizeof *plan->scan);
        copy->scan->terms = copy_items(builder, plan->scan->terms, plan->scan->term_count, sizeof *plan->scan->terms);
        copy->scan->column_tests = copy_items(builder, plan->scan->column_tests, plan->scan->column_test_count,
                                              sizeof *plan->scan->column_tests);
        copy->scan->keys = copy_items(builder, plan->scan->keys, plan->scan->key_count, sizeof *plan->scan->keys);
    }
    return copy;
}

struct plan *plan_one_row(struct builder *builder)
{
    return plan_make(builder, &(struct plan){.kind = PLAN_VALUES, .row_count = 1, .rows = 1}, NULL, NULL);
}

struct plan *plan_filter(struct builder *builder, struct plan *input, struct expr *condition)
{
    if (condition == NULL) return input;
    return plan_make(builder, &(struct plan){.kind = PLAN_FILTER, .filter = condition}, input, NULL);
}

struct plan *plan_join(struct builder *builder, enum join_kind kind, struct plan *left, struct plan *right,
                       struct expr *condition)
{
    return plan_make(builder, &(struct plan){.kind = PLAN_JOIN, .join = kind, .filter = condition}, left, right);
}

struct plan *plan_unique(struct builder *builder, struct plan *input, struct column_list columns)
{
    struct sort_keys keys = {ARENA_ARRAY(builder->arena, struct sort_key, columns.count), columns.count};
    for (size_t i = 0; i < columns.count; i++) keys.items[i].column = expr_column(builder, columns.ids[i]);
    return plan_make(builder, &(struct plan){.kind = PLAN_UNIQUE, .keys = keys}, input, NULL);
}

int plan_mapper_add(struct plan_mapper *mapper, struct expr *expr, const char *name)
{
    struct builder *builder = mapper->builder;
    if (expr->kind == EXPR_COLUMN && column_set_has(mapper->input->outputs, expr->number)) return expr->number;
    for (size_t i = 0; i < mapper->exprs.count; i++)
        if (mapper->exprs.items[i] == expr) return mapper->produces.ids[i];
    int id = builder_add_column(builder, (struct column_info){.name = name,
                                                              .type = expr->type,
                                                              .typmod = expr->typmod,
                                                              .shape = expr->shape,
                                                              .collation = expr->collation});
    expr_list_add(builder, &mapper->exprs, expr);
    column_list_add(builder->arena, &mapper->produces, id);
    return id;
}

struct expr *plan_mapper_column(struct plan_mapper *mapper, struct expr *expr)
{
    return expr != NULL ? expr_column(mapper->builder, plan_mapper_add(mapper, expr, NULL)) : NULL;
}

struct plan *plan_mapper_finish(struct plan_mapper *mapper)
{
    if (mapper->exprs.count == 0) return mapper->input;
    struct plan model = {.kind = PLAN_MAP, .exprs = mapper->exprs, .produces = mapper->produces};
    return plan_make(mapper->builder, &model, mapper->input, NULL);
}
