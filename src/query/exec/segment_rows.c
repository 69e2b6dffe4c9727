/* segment_rows.c - filters the rows of a column segment, and unpacks those that pass.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A condition on one column is computed once for each value of the column's dictionary. That includes values of rows that an
 * earlier condition rules out, or that are masked. So an error there counts for nothing: the condition is then left to the rows. */
#include "query/exec/segment_rows.h"

#include "query/exec/query.h"

struct scan_condition {
    const struct expr *expr;
    size_t *columns; /* that it reads */
    size_t column_count;
    bool is_pure; /* it may be computed for other values than the rows have, and in any order */
    bool is_done; /* for this view */
};

/* ---- conditions ---- */

static bool survey(struct exec_operator *op, const struct expr *expr, struct scan_condition *condition)
{
    if (!sql_check_stack(exec_error(op)) || !evaluator_work(exec_evaluator(op), 1)) return false;
    if (expr->function != NULL && (expr->function->flags & (FUNCTION_ROUTINE | FUNCTION_SESSION)) != 0)
        condition->is_pure = false;
    if (expr->kind == EXPR_CAST && modifier_is_domain(expr->typmod)) condition->is_pure = false;
    for (size_t i = 0; i < expr->arg_count; i++)
        if (!survey(op, expr->args[i], condition)) return false;
    if (expr->kind != EXPR_INPUT) return true;
    for (size_t i = 0; i < condition->column_count; i++)
        if (condition->columns[i] == (size_t)expr->slot) return true;
    condition->columns = arena_grow(op->execution->arena, condition->columns, condition->column_count, sizeof(size_t));
    condition->columns[condition->column_count++] = (size_t)expr->slot;
    return true;
}

static bool find_conditions(struct exec_operator *op, struct segment_rows *state)
{
    const struct expr *filter = op->plan->filter;
    state->condition_count = filter == NULL ? 0 : filter->kind == EXPR_AND ? filter->arg_count : 1;
    state->conditions = ARENA_ARRAY(op->execution->arena, struct scan_condition, state->condition_count + 1);
    for (size_t i = 0; filter != NULL && i < state->condition_count; i++) {
        const struct expr *expr = filter->kind == EXPR_AND ? filter->args[i] : filter;
        state->conditions[i] = (struct scan_condition){expr, .is_pure = (filter->flags & EXPR_VOLATILE) == 0 &&
                                                                        (expr->flags & EXPR_HAS_SUBQUERY) == 0};
        if (!survey(op, expr, &state->conditions[i])) return false;
    }
    return true;
}

/* ---- on packed columns ---- */

static const struct packed_column *column_of(const struct segment_rows *state, size_t column)
{
    return &state->view.segment->columns[column];
}

static const struct value *others_of(struct segment_rows *state, size_t column)
{
    if (state->others[column] == NULL) state->others[column] = segment_view_others(&state->view, column, &state->arena);
    return state->others[column];
}

static bool test_values(struct exec_operator *op, const struct scan_condition *condition, const struct value *values,
                        size_t count, bool *out_passes)
{
    struct batch batch = {ARENA_ARRAY(&op->scratch, const struct value *, op->plan->width)};
    for (size_t first = 0; first < count; first += batch.count) {
        struct arena_mark mark = arena_mark(&op->scratch);
        uint32_t *passing;
        size_t passing_count;
        batch.columns[condition->columns[0]] = values + first;
        batch.count = MIN(count - first, BATCH_ROWS);
        if (!expr_select(exec_evaluator(op), condition->expr, &batch, &op->scratch, &passing, &passing_count))
            return false;
        for (size_t i = 0; i < passing_count; i++) out_passes[first + passing[i]] = true;
        arena_release(&op->scratch, mark);
    }
    return true;
}

static bool apply_to_dictionary(struct exec_operator *op, struct segment_rows *state, struct scan_condition *condition)
{
    size_t c = condition->columns[0], other_count = state->view.changes.count;
    const struct packed_column *column = column_of(state, c);
    if (column->dictionary_count + other_count > 2 * state->count) return true;
    bool *passes = ARENA_ARRAY(&state->arena, bool, column->dictionary_count + other_count);
    if (!test_values(op, condition, column->dictionary, column->dictionary_count, passes) ||
        !test_values(op, condition, others_of(state, c), other_count, passes + column->dictionary_count))
        return false;
    state->count = packed_column_keep_codes(column, passes, state->rows, state->count);
    condition->is_done = true;
    return true;
}

static struct integer_set integers_that(enum comparison comparison, struct value bound)
{
    static const struct integer_set none = {1, 0};
    if (bound.null) return none;
    switch (comparison) {
    case COMPARE_LT: return bound.i == INT64_MIN ? none : (struct integer_set){INT64_MIN, bound.i - 1};
    case COMPARE_LE: return (struct integer_set){INT64_MIN, bound.i};
    case COMPARE_GT: return bound.i == INT64_MAX ? none : (struct integer_set){bound.i + 1, INT64_MAX};
    case COMPARE_GE: return (struct integer_set){bound.i, INT64_MAX};
    default: return (struct integer_set){bound.i, bound.i};
    }
}

/* For `column comparison value` of integers. */
static bool apply_to_integers(struct exec_operator *op, struct segment_rows *state, struct scan_condition *condition)
{
    static const enum comparison mirrored[] = {[COMPARE_EQ] = COMPARE_EQ,
                                               [COMPARE_LT] = COMPARE_GT,
                                               [COMPARE_LE] = COMPARE_GE,
                                               [COMPARE_GT] = COMPARE_LT,
                                               [COMPARE_GE] = COMPARE_LE};
    const struct expr *expr = condition->expr;
    enum comparison comparison = expr_comparison(expr);
    if (comparison == COMPARE_NONE || comparison == COMPARE_NE ||
        type_representation(expr->argument_types[0]) != REPR_INTEGER)
        return true;
    size_t side = expr_strip_casts(expr->args[0])->kind == EXPR_INPUT ? 0 : 1, c = condition->columns[0];
    struct value bound;
    if (expr_strip_casts(expr->args[side])->kind != EXPR_INPUT || (expr->args[1 - side]->flags & EXPR_HAS_INPUT) != 0)
        return true;
    if (!expr_eval_once(exec_evaluator(op), expr->args[1 - side], &op->scratch, &bound)) return false;
    struct integer_set set = integers_that(side == 0 ? comparison : mirrored[comparison], bound);
    state->count = packed_column_keep_integers(column_of(state, c), others_of(state, c), &set, state->rows,
                                               state->count);
    condition->is_done = true;
    return true;
}

static bool apply_if_possible(struct exec_operator *op, struct segment_rows *state, struct scan_condition *condition)
{
    struct evaluator *evaluator = exec_evaluator(op);
    struct sql_error *error = evaluator->context.error, own_error;
    size_t count = state->count;
    if (!condition->is_pure || condition->column_count != 1 || count == 0) return true;
    evaluator->context.error = &own_error;
    bool ok = column_of(state, condition->columns[0])->dictionary != NULL ? apply_to_dictionary(op, state, condition)
                                                                          : apply_to_integers(op, state, condition);
    evaluator->context.error = error;
    if (ok || sql_error_is_of_values(&own_error)) return evaluator_work(evaluator, count / 16);
    *error = own_error;
    return false;
}

static void apply_key_filter(struct segment_rows *state, const struct key_filter *filter)
{
    if (state->count == 0) return;
    const struct packed_column *column = column_of(state, filter->column);
    const struct value *others = others_of(state, filter->column);
    size_t own_count = column->dictionary_count, count = own_count + state->view.changes.count;
    if (column->dictionary == NULL) {
        state->count = packed_column_keep_integers(column, others, &filter->keys, state->rows, state->count);
        return;
    }
    bool *passes = arena_alloc(&state->arena, count);
    for (size_t i = 0; i < count; i++) {
        struct value value = i < own_count ? column->dictionary[i] : others[i - own_count];
        passes[i] = !value.null && integer_set_has(&filter->keys, value.i);
    }
    state->count = packed_column_keep_codes(column, passes, state->rows, state->count);
}

void segment_rows_add_filter(struct segment_rows *state, struct key_filter *filter)
{
    filter->next = state->key_filters;
    state->key_filters = filter;
    apply_key_filter(state, filter);
}

bool segment_rows_begin(struct exec_operator *op, struct segment_rows *state, struct segment_view view,
                        size_t *out_read)
{
    if (state->conditions == NULL && !find_conditions(op, state)) return false;
    arena_reset(&state->arena);
    state->view = view;
    state->others = ARENA_ARRAY(&state->arena, const struct value *, op->plan->width);
    state->rows = arena_alloc(&state->arena, (segment_view_rows_max(&view) + 1) * sizeof *state->rows);
    *out_read = state->count = segment_view_list(&view, state->rows);
    for (const struct key_filter *filter = state->key_filters; filter != NULL; filter = filter->next)
        apply_key_filter(state, filter);
    for (size_t i = 0; i < state->condition_count; i++) {
        state->conditions[i].is_done = false;
        if (!apply_if_possible(op, state, &state->conditions[i])) return false;
    }
    return evaluator_work(exec_evaluator(op), *out_read / 16);
}

/* ---- on batches ---- */

static void unpack(struct exec_operator *op, struct segment_rows *state, size_t column, const uint32_t *rows,
                   struct batch *batch)
{
    if (batch->columns[column] != NULL) return;
    struct value *values = arena_alloc(&op->scratch, batch->count * sizeof *values);
    packed_column_read(column_of(state, column), others_of(state, column), rows, batch->count, values);
    batch->columns[column] = values;
}

static void forget_columns(const struct exec_operator *op, struct batch *batch)
{
    for (size_t c = 0; c < op->plan->width; c++) batch->columns[c] = NULL;
}

static bool apply_to_batch(struct exec_operator *op, struct segment_rows *state, const struct scan_condition *condition,
                           uint32_t *rows, struct batch *batch)
{
    uint32_t *passing;
    size_t count;
    for (size_t i = 0; i < condition->column_count; i++) unpack(op, state, condition->columns[i], rows, batch);
    if (!expr_select(exec_evaluator(op), condition->expr, batch, &op->scratch, &passing, &count)) return false;
    if (count == batch->count) return true;
    for (size_t i = 0; i < count; i++) rows[i] = rows[passing[i]];
    batch->count = count;
    forget_columns(op, batch);
    return true;
}

/* Takes up to `wanted` rows, and leaves the numbers of those that pass at `rows`, which is not above state->rows. */
static bool take_passing(struct exec_operator *op, struct segment_rows *state, size_t wanted, uint32_t *rows,
                         struct batch *out)
{
    out->count = MIN(wanted, state->count);
    if (rows != state->rows) memmove(rows, state->rows, out->count * sizeof *rows);
    state->rows += out->count;
    state->count -= out->count;
    forget_columns(op, out);
    for (size_t i = 0; i < state->condition_count && out->count != 0; i++)
        if (!state->conditions[i].is_done && !apply_to_batch(op, state, &state->conditions[i], rows, out)) return false;
    return true;
}

bool segment_rows_next(struct exec_operator *op, struct segment_rows *state, size_t wanted, struct batch *out)
{
    uint32_t *rows = state->rows;
    if (!take_passing(op, state, wanted, rows, out)) return false;
    /* The operators above pay for each batch, so one of which little is left is filled up. */
    while (wanted == BATCH_ROWS && !op->plan->is_volatile && out->count < wanted / 2 && state->count != 0) {
        size_t count = out->count;
        arena_reset(&op->scratch);
        if (!take_passing(op, state, wanted - count, rows + count, out)) return false;
        forget_columns(op, out);
        out->count += count;
    }
    for (size_t c = 0; c < op->plan->width && out->count != 0; c++)
        if (op->is_picked[c]) unpack(op, state, c, rows, out);
    return true;
}

void segment_rows_clear(struct segment_rows *state)
{
    arena_deinit(&state->arena);
    state->count = 0;
}
