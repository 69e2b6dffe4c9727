/* source.c - reads the splits of a source, one after another.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/distribution.h"
#include "sql/exec/segment_rows.h"
#include "sql/plan/source_scan.h"

struct source_state {
    struct exec_operator base;
    struct segment_rows segment;
    struct arena arena; /* for one run */
    struct split *splits;
    size_t split_count, next_split;
    void *reader;
    struct column_segment rows;   /* the current ones, in the reader's memory */
    const struct value **columns; /* of a reader that does not pack: its last rows, which may be more */
    size_t row_count, given;
};

struct segment_rows *source_segment_rows(struct exec_operator *op) { return &((struct source_state *)op)->segment; }

static void close_reader(struct source_state *state)
{
    if (state->reader == NULL) return;
    exec_return_to_loop(state->base.execution);
    state->base.plan->source->class->close(state->reader);
    state->reader = NULL;
}

static void source_close(struct exec_operator *op)
{
    struct source_state *state = (struct source_state *)op;
    close_reader(state);
    segment_rows_clear(&state->segment);
    arena_deinit(&state->arena);
}

static bool source_start(struct exec_operator *op)
{
    struct source_state *state = (struct source_state *)op;
    const struct source_scan *source = op->plan->source;
    size_t width = op->plan->width;
    source_close(op);
    state->next_split = state->row_count = state->given = 0;
    state->columns = ARENA_ARRAY(&state->arena, const struct value *, width);
    state->rows = (struct column_segment){0, width, ARENA_ARRAY(&state->arena, struct packed_column, width),
                                          arena_copy(&state->arena, source->wanted, width)};
    if (op->execution->task != NULL)
        state->splits =
            exec_distribution(op->execution)->splits(op->execution->task, op->plan, &state->arena, &state->split_count);
    return op->execution->task != NULL ||
           source_scan_list(exec_txn(op), source, &state->arena, &state->splits, &state->split_count, exec_error(op));
}

static bool read_from_split(struct source_state *state)
{
    struct exec_operator *op = &state->base;
    const struct split_source *class = op->plan->source->class;
    struct column_segment *rows = &state->rows;
    if (class->next_packed != NULL) {
        exec_leave_loop(op->execution);
        return class->next_packed(state->reader, rows->columns, &rows->row_count, exec_error(op));
    }
    if (state->given == state->row_count) {
        state->given = 0;
        exec_return_to_loop(op->execution);
        if (!source_scan_next(exec_runtime(op), op->plan->source, state->reader, state->columns, &state->row_count,
                              exec_error(op)))
            return false;
    }
    rows->row_count = MIN(state->row_count - state->given, (size_t)PACKED_ROWS_MAX);
    for (size_t c = 0; c < rows->column_count && rows->row_count != 0; c++)
        if (rows->has[c]) rows->columns[c] = packed_column_of(state->columns[c] + state->given);
    state->given += rows->row_count;
    if (rows->row_count > BATCH_ROWS) exec_leave_loop(op->execution);
    return true;
}

/* Leaves no rows at the end of the last split. */
static bool read_more(struct source_state *state)
{
    struct exec_operator *op = &state->base;
    const struct source_scan *source = op->plan->source;
    state->rows.row_count = 0;
    while (state->rows.row_count == 0 && (state->reader != NULL || state->next_split < state->split_count)) {
        if (state->reader == NULL) exec_return_to_loop(op->execution);
        if (state->reader == NULL &&
            !source_scan_open(exec_runtime(op), source, state->splits[state->next_split++].bytes, source->wanted,
                              &state->reader, exec_error(op)))
            return false;
        if (!read_from_split(state)) return false;
        if (state->rows.row_count == 0) close_reader(state);
    }
    return true;
}

static bool source_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct source_state *state = (struct source_state *)op;
    for (;; wanted = exec_ask_more(op->plan, wanted)) {
        if (state->segment.count == 0) {
            size_t read_count;
            if (!read_more(state)) return false;
            if (state->rows.row_count == 0) {
                exec_leave_loop(op->execution);
                return true;
            }
            struct segment_view view = {&state->rows, .end_row = state->rows.row_count};
            if (!segment_rows_begin(op, &state->segment, view, &read_count)) return false;
            if (op->execution->counts != NULL) op->execution->counts[op->plan->number].rows_read += read_count;
        }
        if (!segment_rows_next(op, &state->segment, MIN(wanted, BATCH_ROWS), out)) return false;
        if (out->count != 0) return true;
        arena_reset(&op->scratch);
        if (!evaluator_work(exec_evaluator(op), wanted)) return false;
    }
}

const struct operator_class source_operator = {sizeof(struct source_state), source_start, source_next, source_close};
