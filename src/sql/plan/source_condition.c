/* source_condition.c - each condition is a column's position, a comparison, a type and a value.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/source_condition.h"

#include "sql/plan/plan.h"
#include "sql/plan/split_source.h"

static void put_condition(const struct plan *plan, const struct expr *column, enum comparison comparison,
                          const struct expr *constant, struct buf *out)
{
    if (column->kind == EXPR_CAST && column->typmod == -1 && cast_is_free(column->args[0]->type, column->type))
        column = column->args[0];
    if (column->kind != EXPR_COLUMN || constant->kind != EXPR_CONSTANT || constant->value.null ||
        type_representation(column->type) != type_representation(constant->type))
        return;
    for (size_t i = 0; i < plan->produces.count; i++) {
        if (plan->produces.ids[i] != column->number) continue;
        buf_put_varint(out, i);
        buf_put_u8(out, (uint8_t)comparison);
        buf_put_u32(out, constant->type);
        value_encode(constant->type, constant->value, out);
    }
}

void source_conditions_append(struct builder *builder, struct plan *plan, const struct expr_list *conditions)
{
    static const enum comparison mirrored[] = {COMPARE_NONE, COMPARE_EQ, COMPARE_NE, COMPARE_GT,
                                               COMPARE_GE,   COMPARE_LT, COMPARE_LE};
    if (plan->source->class->takes_no_conditions) return;
    struct buf description = {0};
    buf_put_bytes(&description, plan->source->description);
    for (size_t i = 0; i < conditions->count; i++) {
        const struct expr *condition = conditions->items[i];
        enum comparison comparison = expr_comparison(condition);
        if (comparison == COMPARE_NONE) continue;
        put_condition(plan, condition->args[0], comparison, condition->args[1], &description);
        put_condition(plan, condition->args[1], mirrored[comparison], condition->args[0], &description);
    }
    plan->source->description = bytes_of(arena_copy(builder->arena, description.p, description.n), description.n);
    buf_deinit(&description);
}

bool source_conditions_decode(struct reader *in, struct arena *arena, size_t column_count,
                              const struct source_condition **out, size_t *out_count)
{
    struct source_condition *conditions = NULL;
    size_t count = 0;
    while (reader_left(in) > 0) {
        conditions = arena_grow(arena, conditions, count, sizeof *conditions);
        struct source_condition *condition = &conditions[count++];
        condition->column = reader_varint(in);
        condition->comparison = reader_u8(in);
        condition->type = reader_u32(in);
        if (condition->column >= column_count || !type_exists(condition->type) ||
            !value_decode(arena, condition->type, in, &condition->value))
            return false;
    }
    *out = conditions;
    *out_count = count;
    return !in->failed;
}

bool source_condition_may_hold(const struct source_condition *condition, struct value min, struct value max)
{
    int least = value_compare(condition->type, min, condition->value);
    int greatest = value_compare(condition->type, max, condition->value);
    switch (condition->comparison) {
    case COMPARE_EQ: return least <= 0 && greatest >= 0;
    case COMPARE_NE: return least != 0 || greatest != 0;
    case COMPARE_LT: return least < 0;
    case COMPARE_LE: return least <= 0;
    case COMPARE_GT: return greatest > 0;
    case COMPARE_GE: return greatest >= 0;
    default: return true;
    }
}
