/* segment_rows.c - filters the rows of a column segment, and unpacks those that pass.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A condition on one column is computed once for each value of the column's dictionary. That includes values of rows that an
 * earlier condition rules out, or that are masked. So an error there counts for nothing: the condition is then left to the rows. */
#include "sql/exec/segment_rows.h"

#include "sql/exec/query.h"
#include "sql/storage/segments/segment_scan.h"

struct scan_condition {
    const struct expr *expr;
    size_t *columns; /* that it reads */
    size_t column_count;
    bool is_pure; /* it may be computed for other values than the rows have, and in any order */
    bool is_done; /* for this view */
};

/* One test on a packed column: all pure conditions on that column alone, or the keys of a join. */
struct scan_step {
    size_t column;
    const struct key_filter *keys; /* NULL for conditions */
    double passed;                 /* the fraction of the rows that passed it the last time */
    unsigned skips;                /* for so many views more it is not worth its time */
};

enum { MARKED_ONE_IN = 6, USELESS_SKIPS = 7 }; /* with fewer than one row in so many, a list costs less than marks */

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
    if (op->plan->kind == PLAN_SCAN && (size_t)expr->slot == op->plan->scan->relation->column_count)
        condition->is_pure = false; /* the row's key, which only `unpack` gives in its right form */
    for (size_t i = 0; i < condition->column_count; i++)
        if (condition->columns[i] == (size_t)expr->slot) return true;
    condition->columns = arena_grow(op->execution->arena, condition->columns, condition->column_count, sizeof(size_t));
    condition->columns[condition->column_count++] = (size_t)expr->slot;
    return true;
}

static void add_step(struct execution *execution, struct segment_rows *state, struct scan_step step)
{
    for (size_t i = 0; i < state->step_count && step.keys == NULL; i++)
        if (state->steps[i].keys == NULL && state->steps[i].column == step.column) return;
    state->steps = arena_grow(execution->arena, state->steps, state->step_count, sizeof step);
    state->steps[state->step_count++] = step;
}

static bool is_about(const struct scan_condition *condition, size_t column)
{
    return condition->is_pure && condition->column_count == 1 && condition->columns[0] == column;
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
        const struct scan_condition *condition = &state->conditions[i];
        if (!survey(op, expr, &state->conditions[i])) return false;
        if (condition->is_pure && condition->column_count == 1)
            add_step(op->execution, state, (struct scan_step){condition->columns[0]});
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

/* Clears the entries of `passes` for the values that fail, a batch at a time. */
static bool test_values(struct exec_operator *op, const struct scan_condition *condition, const struct value *values,
                        size_t count, bool *passes)
{
    struct batch batch = {ARENA_ARRAY(&op->scratch, const struct value *, op->plan->width)};
    for (size_t first = 0; first < count; first += batch.count) {
        struct arena_mark mark = arena_mark(&op->scratch);
        bool holds[BATCH_ROWS] = {0};
        uint32_t *passing;
        size_t passing_count;
        batch.columns[condition->columns[0]] = values + first;
        batch.count = MIN(count - first, BATCH_ROWS);
        if (!expr_select(exec_evaluator(op), condition->expr, &batch, &op->scratch, &passing, &passing_count))
            return false;
        for (size_t i = 0; i < passing_count; i++) holds[passing[i]] = true;
        for (size_t i = 0; i < batch.count; i++) passes[first + i] &= holds[i];
        arena_release(&op->scratch, mark);
    }
    return true;
}

static size_t rows_left(const struct segment_rows *state) { return state->count + state->marked_count; }

/* If it fails, it has still cleared only entries of values that fail the condition. */
static bool add_to_codes(struct exec_operator *op, struct segment_rows *state, struct scan_condition *condition,
                         struct packed_test *test)
{
    size_t own_count = test->column->dictionary_count, other_count = state->view.changes.count;
    if (own_count + other_count > 2 * rows_left(state)) return true;
    if (test->passes == NULL)
        test->passes = memset(arena_alloc(&state->arena, own_count + other_count), true, own_count + other_count);
    bool *passes = (bool *)test->passes;
    condition->is_done = test_values(op, condition, test->column->dictionary, own_count, passes) &&
                         test_values(op, condition, test->others, other_count, passes + own_count);
    return condition->is_done;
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
static bool add_to_integers(struct exec_operator *op, struct scan_condition *condition, struct packed_test *test)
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
    size_t side = expr_strip_casts(expr->args[0])->kind == EXPR_INPUT ? 0 : 1;
    struct value bound;
    if (expr_strip_casts(expr->args[side])->kind != EXPR_INPUT || (expr->args[1 - side]->flags & EXPR_HAS_INPUT) != 0)
        return true;
    if (!expr_eval_once(exec_evaluator(op), expr->args[1 - side], &op->scratch, &bound)) return false;
    struct integer_set set = integers_that(side == 0 ? comparison : mirrored[comparison], bound);
    test->set = (struct integer_set){MAX(test->set.low, set.low), MIN(test->set.high, set.high)};
    condition->is_done = true;
    return true;
}

/* *out_any is whether the test stands for any condition. */
static bool test_of_conditions(struct exec_operator *op, struct segment_rows *state, size_t column,
                               struct packed_test *test, bool *out_any)
{
    struct evaluator *evaluator = exec_evaluator(op);
    struct sql_error *error = evaluator->context.error, own_error;
    *out_any = false;
    test->set = (struct integer_set){INT64_MIN, INT64_MAX};
    for (struct scan_condition *at = state->conditions; at < state->conditions + state->condition_count; at++) {
        if (!is_about(at, column)) continue;
        evaluator->context.error = &own_error;
        bool ok = test->column->dictionary != NULL ? add_to_codes(op, state, at, test) : add_to_integers(op, at, test);
        evaluator->context.error = error;
        *out_any |= at->is_done;
        if (ok || sql_error_is_of_values(&own_error)) continue;
        *error = own_error;
        return false;
    }
    return true;
}

/* False if it is not worth its time. */
static bool test_of_keys(struct segment_rows *state, const struct key_filter *filter, struct packed_test *test)
{
    const struct packed_column *column = test->column;
    size_t own_count = column->dictionary_count, count = own_count + state->view.changes.count;
    test->set = filter->keys;
    if (column->dictionary == NULL) return true;
    if (own_count > 8 * rows_left(state)) return false;
    bool *passes = arena_alloc(&state->arena, count);
    for (size_t i = 0; i < count; i++) {
        struct value value = i < own_count ? column->dictionary[i] : test->others[i - own_count];
        passes[i] = !value.null && integer_set_has(&filter->keys, value.i);
    }
    test->passes = passes;
    return true;
}

static struct packed_test test_of_column(struct segment_rows *state, size_t column)
{
    return (struct packed_test){column_of(state, column), others_of(state, column)};
}

static void begin_marks(struct segment_rows *state)
{
    const struct segment_view *view = &state->view;
    state->marked_count = view->end_row - view->first_row;
    state->marks = memset(arena_alloc(&state->arena, state->marked_count), 1, state->marked_count);
    state->rows = arena_alloc(&state->arena, view->changes.count * sizeof *state->rows);
    state->count = 0;
    for (size_t i = 0; i < view->changes.count; i++) {
        change_pointer change = view->changes.items[i];
        if (change->masks) state->marks[change->position - view->first_row] = 0;
        state->marked_count -= change->masks;
        if (change->values != NULL) state->rows[state->count++] = PACKED_ROWS_MAX + (uint32_t)i;
    }
}

static void end_marks(struct segment_rows *state)
{
    if (state->marks == NULL) return;
    uint32_t *rows = arena_alloc(&state->arena, (rows_left(state) + 1) * sizeof *rows);
    state->count = segment_view_list_marked(&state->view, state->marks, state->rows, state->count, rows);
    state->rows = rows;
    state->marks = NULL;
    state->marked_count = 0;
}

static void apply_test(struct segment_rows *state, const struct packed_test *test)
{
    size_t first = state->view.first_row, count = state->view.end_row - first;
    if (state->marked_count < count / MARKED_ONE_IN) end_marks(state);
    if (state->count != 0) state->count = packed_test_keep(test, state->rows, state->count);
    if (state->marks == NULL) return;
    packed_test_mark(test, first, count, state->marks);
    state->marked_count = marks_count(state->marks, count);
}

static bool take_step(struct exec_operator *op, struct segment_rows *state, struct scan_step *step)
{
    size_t before = rows_left(state);
    if (step->skips != 0) {
        step->skips--;
        return true;
    }
    struct packed_test test = test_of_column(state, step->column);
    bool applies = step->keys != NULL && test_of_keys(state, step->keys, &test);
    if (step->keys == NULL && !test_of_conditions(op, state, step->column, &test, &applies)) return false;
    if (applies) apply_test(state, &test);
    step->passed = (double)rows_left(state) / (double)before;
    if (step->keys != NULL && before >= BATCH_ROWS && step->passed > 0.9) step->skips = USELESS_SKIPS;
    return evaluator_work(exec_evaluator(op), before / 16);
}

/* A step moves forward if it has left fewer rows than the one before it. Looking up keys costs more than a condition. */
static void order_steps(struct segment_rows *state)
{
    for (struct scan_step *step = state->steps + 1; step < state->steps + state->step_count; step++) {
        struct scan_step earlier = step[-1];
        if ((1 - step->passed) * (step->keys != NULL ? 1 : 2) <= (1 - earlier.passed) * (earlier.keys != NULL ? 1 : 2))
            continue;
        step[-1] = *step;
        *step = earlier;
    }
}

void scan_add_key_filter(struct execution *execution, const struct key_filter *filter)
{
    struct exec_operator *op = exec_operator_of(execution, filter->scan);
    struct segment_rows *state = filter->scan->kind == PLAN_SCAN ? scan_segment_rows(op) : source_segment_rows(op);
    add_step(execution, state,
             (struct scan_step){filter->column, arena_copy(execution->arena, filter, sizeof *filter)});
    if (state->count == 0) return;
    struct packed_test test = test_of_column(state, filter->column);
    if (test_of_keys(state, filter, &test)) apply_test(state, &test);
}

bool segment_rows_narrow(struct exec_operator *op, struct segment_rows *state, struct segment_view view,
                         size_t *out_read)
{
    if (state->conditions == NULL && !find_conditions(op, state)) return false;
    arena_reset(&state->arena);
    state->view = view;
    state->others = ARENA_ARRAY(&state->arena, const struct value *, op->plan->width);
    begin_marks(state);
    *out_read = rows_left(state);
    for (size_t i = 0; i < state->condition_count; i++) state->conditions[i].is_done = false;
    for (size_t i = 0; i < state->step_count && rows_left(state) != 0; i++)
        if (!take_step(op, state, &state->steps[i])) return false;
    if (state->step_count > 1) order_steps(state);
    return evaluator_work(exec_evaluator(op), *out_read / 16);
}

bool segment_rows_begin(struct exec_operator *op, struct segment_rows *state, struct segment_view view,
                        size_t *out_read)
{
    if (!segment_rows_narrow(op, state, view, out_read)) return false;
    end_marks(state);
    return true;
}

void segment_rows_list(struct segment_rows *state) { end_marks(state); }

/* ---- on batches ---- */

static void unpack(struct exec_operator *op, struct segment_rows *state, size_t column, const uint32_t *rows,
                   struct batch *batch)
{
    const struct value *unpacked = column_of(state, column)->values;
    if (batch->columns[column] != NULL) return;
    bool is_rotated = state->has_rotated_keys && column == state->view.segment->column_count;
    if (unpacked != NULL && !is_rotated &&
        rows[batch->count - 1] - rows[0] == batch->count - 1) { /* it has no changes */
        batch->columns[column] = unpacked + rows[0];
        return;
    }
    struct value *values = arena_alloc(&op->scratch, batch->count * sizeof *values);
    packed_column_read(column_of(state, column), others_of(state, column), rows, batch->count, values);
    for (size_t i = 0; is_rotated && i < batch->count; i++)
        values[i] = value_bytes(segment_scan_row_key(&op->scratch, value_view(values[i])));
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

bool segment_rows_check(struct exec_operator *op, struct segment_rows *state, uint32_t *rows, struct batch *batch)
{
    forget_columns(op, batch);
    for (size_t i = 0; i < state->condition_count && batch->count != 0; i++)
        if (!state->conditions[i].is_done && !apply_to_batch(op, state, &state->conditions[i], rows, batch))
            return false;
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
    return segment_rows_check(op, state, rows, out);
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
    state->count = state->marked_count = 0;
    state->marks = NULL;
}
