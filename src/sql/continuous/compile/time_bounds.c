/* time_bounds.c - see time_bounds.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/compile/time_bounds.h"

#include <stdlib.h>

#include "scalar/func/datetime/time_windows.h"
#include "scalar/value/datetime.h"

#define SHIFT_MAX_US (36500 * DAY_US)

bool plan_has_time_window(struct builder *builder, const struct plan *plan)
{
    if (!builder_step(builder)) return false;
    for (size_t i = 0; plan->kind == PLAN_EXPAND && i < plan->call_count; i++)
        if (function_is_time_window(plan->calls[i].resolved.function)) return true;
    for (size_t i = 0; i < plan->input_count; i++)
        if (plan_has_time_window(builder, plan->inputs[i])) return true;
    return plan->kind == PLAN_CTE_SCAN && plan_has_time_window(builder, plan->cte->plan);
}

static bool comes_straight_from_sources(struct builder *builder, const struct plan *plan)
{
    if (!builder_step(builder)) return false;
    if (plan->kind == PLAN_SCAN || plan->kind == PLAN_SOURCE) return true;
    if (plan->kind == PLAN_CTE_SCAN) return comes_straight_from_sources(builder, plan->cte->plan);
    bool passes_rows = plan->kind == PLAN_MAP || plan->kind == PLAN_FILTER || plan->kind == PLAN_APPEND;
    for (size_t i = 0; passes_rows && i < plan->input_count; i++)
        passes_rows = comes_straight_from_sources(builder, plan->inputs[i]);
    return passes_rows;
}

/* ---- joins ---- */

/* A column of timestamps plus an amount, which lies between these bounds. */
struct shifted_time {
    int column;
    __int128 least_us, most_us;
};

static bool is_operator(const struct expr *expr, const char *name)
{
    return expr->kind == EXPR_CALL && expr->arg_count == 2 && strcmp(expr->function->name, name) == 0;
}

/* A month has 28 to 31 days, and a time zone may skip or repeat up to a day. */
static bool add_shift(struct builder *builder, struct expr *amount, int sign, struct shifted_time *time)
{
    if (amount->type != TYPE_INTERVAL || amount->columns.count != 0) return false;
    amount = expr_simplify(builder, amount);
    if (amount == NULL || amount->kind != EXPR_CONSTANT || amount->value.null) return false;
    struct interval parts = interval_of(amount->value);
    __int128 span = sign * interval_span(parts);
    __int128 slack = ((__int128)2 * llabs(parts.months) + (parts.months != 0) + (parts.days != 0)) * DAY_US;
    time->least_us += span - slack;
    time->most_us += span + slack;
    return time->least_us >= -SHIFT_MAX_US && time->most_us <= SHIFT_MAX_US;
}

static bool read_time(struct builder *builder, struct expr *expr, struct shifted_time *out)
{
    if ((expr->type != TYPE_TIMESTAMP && expr->type != TYPE_TIMESTAMPTZ) || !builder_step(builder)) return false;
    if (expr->kind == EXPR_COLUMN) {
        *out = (struct shifted_time){expr->number};
        return true;
    }
    if (!is_operator(expr, "+") && !is_operator(expr, "-")) return false;
    size_t time = expr->args[0]->type == TYPE_INTERVAL;
    return read_time(builder, expr->args[time], out) &&
           add_shift(builder, expr->args[1 - time], is_operator(expr, "+") ? 1 : -1, out);
}

/* Reads `earlier <= later`. Either may also be a difference of two times, with an interval on the other side. */
static bool read_order(struct builder *builder, struct expr *const operands[2], struct shifted_time out[2])
{
    for (size_t i = 0; i < 2; i++)
        if (operands[i]->type == TYPE_INTERVAL && is_operator(operands[i], "-"))
            return read_time(builder, operands[i]->args[0], &out[i]) &&
                   read_time(builder, operands[i]->args[1], &out[1 - i]) &&
                   add_shift(builder, operands[1 - i], 1, &out[1 - i]);
    return read_time(builder, operands[0], &out[0]) && read_time(builder, operands[1], &out[1]);
}

/* The condition as: the time of one side is at most that of `out_side` plus its reach. */
static bool read_bound(struct builder *builder, const struct plan *join, struct expr *condition, size_t *out_side,
                       struct join_interval *out)
{
    enum comparison comparison = expr_comparison(condition);
    struct shifted_time times[2];
    if (comparison < COMPARE_LT) return false;
    size_t lesser = comparison >= COMPARE_GT;
    if (!read_order(builder, (struct expr *[]){condition->args[lesser], condition->args[1 - lesser]}, times))
        return false;
    size_t side = *out_side = column_set_has(join->inputs[1]->outputs, times[1].column);
    out->time_columns[side] = times[1].column;
    out->time_columns[1 - side] = times[0].column;
    out->reach_us[side] = (int64_t)(times[1].most_us - times[0].least_us);
    return column_set_has(join->inputs[1 - side]->outputs, times[0].column) &&
           builder->columns[times[0].column].type == builder->columns[times[1].column].type;
}

bool find_join_interval(struct builder *builder, const struct plan *join, struct expr_list conditions,
                        struct join_interval *out)
{
    if (!comes_straight_from_sources(builder, join->inputs[0]) ||
        !comes_straight_from_sources(builder, join->inputs[1]))
        return false;
    for (size_t i = 0; i < conditions.count; i++) {
        size_t side;
        if (!read_bound(builder, join, conditions.items[i], &side, out) || side != 0) continue;
        for (size_t k = 0; k < conditions.count; k++) {
            struct join_interval other;
            if (!read_bound(builder, join, conditions.items[k], &side, &other) || side != 1 ||
                memcmp(other.time_columns, out->time_columns, sizeof other.time_columns) != 0)
                continue;
            out->reach_us[1] = other.reach_us[1];
            return true;
        }
    }
    return false;
}

/* ---- sessions ---- */

const struct expr *plan_constant_column(struct builder *builder, const struct plan *plan, const struct expr *column)
{
    for (; plan->input_count != 0; plan = plan->inputs[0]) {
        int at = plan->kind == PLAN_MAP ? column_list_find(plan->produces, column->number) : -1;
        const struct expr *value = at >= 0 ? expr_simplify(builder, plan->exprs.items[at]) : NULL;
        if (value != NULL) return value->kind == EXPR_CONSTANT && !value->value.null ? value : NULL;
    }
    return NULL;
}

bool find_session_gap(struct builder *builder, const struct plan *window, int64_t *out_gap_us)
{
    const struct plan_call *call = window->calls;
    if (window->kind != PLAN_WINDOW || window->call_count != 1 || !function_is_session(call->resolved.function) ||
        call->filter != NULL || call->frame.start != FRAME_UNBOUNDED || call->frame.end != FRAME_CURRENT ||
        window->keys.count != window->partition_count + 1 ||
        window->keys.items[window->partition_count].column->number != call->args.items[0]->number)
        return false;
    for (size_t k = 0; k < window->keys.count; k++)
        if (window->keys.items[k].descending || window->keys.items[k].nulls_first) return false;
    const struct expr *gap = plan_constant_column(builder, window, call->args.items[1]);
    return gap != NULL && time_window_length(gap->value, out_gap_us, &(struct sql_error){0}) &&
           comes_straight_from_sources(builder, window->inputs[0]);
}

bool order_session_keys(struct builder *builder, const struct plan *input, struct column_list *keys)
{
    struct column_list below = {0}, ordered = {0}; /* the keys by the ids that they have in `input` */
    int64_t gap_us;
    column_list_add_all(builder->arena, &below, keys->ids, keys->count);
    while (input->kind == PLAN_MAP || input->kind == PLAN_FILTER || input->kind == PLAN_CTE_SCAN) {
        for (size_t k = 0; input->kind == PLAN_CTE_SCAN && k < below.count; k++) {
            int at = column_list_find(input->produces, below.ids[k]);
            below.ids[k] = at >= 0 ? input->cte->results.ids[at] : -1;
        }
        input = input->kind == PLAN_CTE_SCAN ? input->cte->plan : input->inputs[0];
    }
    if (!find_session_gap(builder, input, &gap_us)) return false;
    for (size_t k = 0; k <= input->partition_count; k++) {
        int at = column_list_find(below, k < input->partition_count ? input->keys.items[k].column->number
                                                                    : input->produces.ids[0]);
        if (at < 0 || column_list_find(ordered, keys->ids[at]) >= 0) return false;
        column_list_add(builder->arena, &ordered, keys->ids[at]);
    }
    for (size_t k = 0; k < keys->count; k++)
        if (column_list_find(ordered, keys->ids[k]) < 0) column_list_add(builder->arena, &ordered, keys->ids[k]);
    *keys = ordered;
    return true;
}
