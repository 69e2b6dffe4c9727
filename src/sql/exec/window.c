/* window.c - window functions, computed one partition of the sorted input at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * If no function looks far ahead, a partition is read in growing steps, so that a LIMIT can stop it early. */
#include <math.h>

#include "scalar/expr/heavy.h"
#include "scalar/value/numeric.h"
#include "sql/exec/ntile.h"
#include "sql/exec/paged_rows.h"

#define BLOCK_ROWS       128
#define COPIED_BYTES_MAX ((size_t)1 << 20)

/* An aggregate whose frame only grows takes each row in once. When the frame's start moves, it begins again, and takes
 * in whole blocks of rows from states that are computed once for the partition. */
struct running_window {
    const struct plan_call *plan;
    struct call call;
    struct row_table *memory; /* only for its arena, which holds the state */
    struct value *state;
    struct value **blocks; /* in the arena of `notes`; each is NULL until it is needed */
    size_t from, to;       /* the rows that the state has taken in */
};

enum { KNOWN_STARTS = 16 };

struct group_start {
    size_t group, row; /* zero is true of every partition */
};

struct window_state {
    struct exec_operator base;
    struct row_order *order;
    struct running_window *calls;
    struct sql_context context;
    struct batch input;
    size_t input_row;
    bool input_ended;

    struct paged_rows partition; /* the input's columns, then the number of the row's peer group */
    struct row_table *notes;     /* only for its arena, which holds the states of blocks */
    size_t group_count;
    struct group_start known_starts[KNOWN_STARTS]; /* of groups that were asked for, each at its number's remainder */
    bool partition_ended;
    size_t position, ready; /* the rows before `ready` can be computed from those that have been read */
};

struct span {
    size_t from, to;
};

static struct value cell(struct window_state *state, size_t row, const struct expr *column)
{
    return paged_rows_at(&state->partition, row)[column->slot];
}

/* For a value that is still used after other rows were read. */
static struct value kept_cell(struct window_state *state, size_t row, const struct expr *column)
{
    return paged_rows_keep(&state->partition, state->context.arena, cell(state, row, column));
}

/* Also for a row that could not be read, it is a group that exists. */
static size_t group_of(struct window_state *state, size_t row)
{
    return (size_t)paged_rows_at(&state->partition, row)[state->partition.width - 1].i;
}

/* The first row of a peer group, which is sought outward from a row near it. After the last group, the number of rows. */
static size_t group_start(struct window_state *state, size_t group, size_t near)
{
    struct group_start *known = &state->known_starts[group % KNOWN_STARTS];
    if (group >= state->group_count) return state->partition.count;
    if (known->group == group) return known->row;
    size_t low = near, high = near, last = state->partition.count - 1;
    for (size_t step = 1; low > 0 && group_of(state, low - 1) >= group; step *= 2) {
        high = low - 1;
        low -= MIN(step, low);
    }
    for (size_t step = 1; high < last && group_of(state, high) < group; step *= 2) {
        low = high + 1;
        high = MIN(high + step, last);
    }
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (group_of(state, middle) < group) low = middle + 1;
        else high = middle;
    }
    *known = (struct group_start){group, low};
    return low;
}

static void window_close(struct exec_operator *op) { paged_rows_clear(&((struct window_state *)op)->partition); }

static bool window_start(struct exec_operator *op)
{
    struct window_state *state = (struct window_state *)op;
    const struct plan *plan = op->plan;
    if (state->notes == NULL) {
        paged_rows_init(&state->partition, op, plan->inputs[0]->layout.count + 1);
        state->notes = row_table_new(op->execution, 0, 0);
        state->order = row_order_of(op->execution->arena, plan->keys);
        state->calls = ARENA_ARRAY(op->execution->arena, struct running_window, plan->call_count);
        for (size_t i = 0; i < plan->call_count; i++) {
            const struct resolved_call *resolved = &plan->calls[i].resolved;
            struct row_table *memory = row_table_new(op->execution, 0, 0);
            state->calls[i] = (struct running_window){&plan->calls[i],
                                                      {&state->context, resolved->function, resolved->argument_types,
                                                       plan->calls[i].args.count, resolved->result_type,
                                                       op->execution->arena, &memory->arena},
                                                      memory};
        }
    }
    window_close(op);
    state->input.count = state->input_row = state->position = state->ready = 0;
    state->input_ended = false;
    state->partition_ended = true;
    return true;
}

/* Begins the next partition, or reads at least twice as much of the current one. */
static bool read_partition(struct window_state *state, size_t wanted)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    struct paged_rows *rows = &state->partition;
    struct arena *notes = &state->notes->arena;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, rows->width);
    if (state->partition_ended) {
        paged_rows_clear(rows);
        arena_reset(notes);
        memset(state->known_starts, 0, sizeof state->known_starts);
        state->position = state->group_count = 0;
        for (size_t i = 0; i < plan->call_count; i++) state->calls[i].state = NULL;
    }
    enum window_reach reach = window_reach(plan);
    size_t enough = reach == REACH_PARTITION ? SIZE_MAX : 2 * rows->count + wanted + 1;
    for (; !state->input_ended && rows->count < enough; state->input_row++) {
        if (state->input_row == state->input.count) {
            size_t ask = MIN(2 * rows->count + wanted + 1, BATCH_ROWS);
            if (!paged_rows_make_room(rows) || !exec_input(op, 0, ask, &state->input)) return false;
            state->input_row = 0;
            state->input_ended = state->input.count == 0;
            if (state->input_ended) break;
        }
        batch_read_row(state->input.columns, rows->width - 1, state->input_row, row);
        const struct value *previous = rows->count != 0 ? paged_rows_at(rows, rows->count - 1) : NULL;
        if (rows->failed) return false;
        if (previous != NULL && row_compare(state->order, plan->partition_count, previous, row) != 0) break;
        if (previous == NULL || row_compare(state->order + plan->partition_count,
                                            plan->keys.count - plan->partition_count, previous, row) != 0)
            state->group_count++;
        row[rows->width - 1] = value_int((int64_t)state->group_count - 1);
        paged_rows_add(rows, row);
    }
    for (size_t i = 0; i < plan->call_count; i++)
        state->calls[i].blocks = ARENA_ARRAY(notes, struct value *, rows->count / BLOCK_ROWS);
    state->partition_ended = rows->count < enough;
    if (state->partition_ended) state->ready = rows->count;
    else
        state->ready = reach == REACH_PEERS ? group_start(state, state->group_count - 1, rows->count - 1)
                                            : rows->count - 1;
    return !rows->failed && paged_rows_make_room(rows) && row_table_check_memory(state->notes);
}

/* ---- frames ---- */

/* position ± offset, kept between 0 and `limit`. */
static size_t shifted(size_t position, enum frame_edge edge, int64_t offset, size_t limit)
{
    if (edge == FRAME_PRECEDING) return (uint64_t)offset >= position ? 0 : position - (size_t)offset;
    return (uint64_t)offset >= limit - position ? limit : position + (size_t)offset;
}

/* A key plus an offset is NaN if the offset is, which is an error, or if two infinities cancel each other. The frame
 * then reaches as far as numbers go. */
static bool replace_nan(const struct row_order *order, struct value own, bool is_end, struct value *bound)
{
    bool is_float = order->representation == REPR_FLOAT, upward = is_end != order->descending;
    if (own.null || (!is_float && order->representation != REPR_NUMERIC)) return true;
    if (is_float ? !isnan(bound->f) || isnan(own.f) : !numeric_is_nan(*bound) || numeric_is_nan(own)) return true;
    *bound = is_float ? value_float(upward ? INFINITY : -INFINITY)
                      : numeric_special(upward ? NUMERIC_INFINITY : NUMERIC_MINUS_INFINITY);
    return is_float ? isinf(own.f) != 0 : !numeric_is_finite(own);
}

/* The first row whose key is not before the bound; for the end of a frame, the first that is after it. */
static bool find_range_edge(struct window_state *state, const struct frame *frame, size_t row, bool is_end, size_t *out)
{
    const struct row_order *sorted = &state->order[state->base.plan->partition_count];
    struct row_order order = {0, type_representation(frame->range_key->type), sorted->descending, sorted->nulls_first};
    struct value bound = kept_cell(state, row, is_end ? frame->end_offset : frame->start_offset),
                 own = kept_cell(state, row, frame->range_key);
    if (bound.null && !own.null)
        return sql_fail(state->context.error, "22004", "frame %s offset must not be null",
                        is_end ? "ending" : "starting");
    struct value computed = bound;
    bool valid = replace_nan(&order, own, is_end, &bound);
    int side = row_compare(&order, 1, &bound, &computed) == 0 ? row_compare(&order, 1, &bound, &own) : 0;
    if (!valid || ((is_end ? frame->end : frame->start) == FRAME_PRECEDING ? side > 0 : side < 0))
        return sql_fail(state->context.error, "22013", "invalid preceding or following size in window function");
    size_t low = 0, high = state->partition.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        struct value key = cell(state, middle, frame->range_key);
        if (row_compare(&order, 1, &key, &bound) < (is_end ? 1 : 0)) low = middle + 1;
        else high = middle;
    }
    *out = low;
    return true;
}

/* The end of a frame is the position after its last row. */
static bool find_edge(struct window_state *state, const struct frame *frame, size_t row, bool is_end, size_t *out)
{
    enum frame_edge edge = is_end ? frame->end : frame->start;
    if (edge == FRAME_UNBOUNDED) {
        *out = is_end ? state->partition.count : 0;
        return true;
    }
    if (frame->unit == FRAME_RANGE && edge != FRAME_CURRENT) return find_range_edge(state, frame, row, is_end, out);
    struct value offset = edge == FRAME_CURRENT ? value_int(0)
                                                : cell(state, row, is_end ? frame->end_offset : frame->start_offset);
    if (offset.null || offset.i < 0)
        return sql_fail(state->context.error, offset.null ? "22004" : "22013", "frame %s offset must not be %s",
                        is_end ? "ending" : "starting", offset.null ? "null" : "negative");
    if (frame->unit == FRAME_ROWS) *out = shifted(row + is_end, edge, offset.i, state->partition.count);
    else *out = group_start(state, shifted(group_of(state, row) + is_end, edge, offset.i, state->group_count), row);
    return true;
}

static bool find_frame(struct window_state *state, const struct frame *frame, size_t row, struct span *out)
{
    if (!find_edge(state, frame, row, false, &out->from) || !find_edge(state, frame, row, true, &out->to)) return false;
    out->to = MAX(out->from, out->to);
    return true;
}

static bool is_excluded(struct window_state *state, const struct frame *frame, size_t current, size_t row)
{
    if (frame->exclusion == EXCLUDE_NOTHING || frame->exclusion == EXCLUDE_ROW)
        return frame->exclusion == EXCLUDE_ROW && row == current;
    return group_of(state, row) == group_of(state, current) && (frame->exclusion == EXCLUDE_GROUP || row != current);
}

/* ---- functions ---- */

static bool take_row(struct window_state *state, const struct plan_call *plan, struct call *call, struct value *into,
                     size_t row)
{
    struct value arguments[FUNCTION_PARAMETERS_MAX];
    ASSERT(plan->args.count <= FUNCTION_PARAMETERS_MAX);
    bool skipped = plan->filter != NULL && !value_is_true(cell(state, row, plan->filter));
    for (size_t a = 0; a < plan->args.count; a++) {
        arguments[a] = cell(state, row, plan->args.items[a]);
        skipped |= arguments[a].null && (call->function->flags & FUNCTION_TAKES_NULL) == 0;
    }
    return skipped || call->function->aggregate->step(call, into, arguments);
}

static bool take_block(struct window_state *state, struct running_window *running, size_t block)
{
    const struct aggregate *aggregate = running->call.function->aggregate;
    if (running->blocks[block] == NULL) {
        struct call call = running->call;
        call.state_arena = &state->notes->arena;
        running->blocks[block] = ARENA_ARRAY(call.state_arena, struct value, aggregate->state_count);
        for (size_t row = block * BLOCK_ROWS; row < (block + 1) * BLOCK_ROWS; row++)
            if (!take_row(state, running->plan, &call, running->blocks[block], row)) return false;
        if (!row_table_check_memory(state->notes)) return false;
    }
    return aggregate->combine(&running->call, running->state, running->blocks[block]);
}

static bool compute_aggregate(struct window_state *state, struct running_window *running, size_t row, struct value *out)
{
    const struct plan_call *call = running->plan;
    const struct function *function = call->resolved.function;
    bool excludes = call->frame.exclusion != EXCLUDE_NOTHING;
    struct span frame;
    if (!find_frame(state, &call->frame, row, &frame)) return false;
    if (running->state == NULL || frame.from != running->from || frame.to < running->to || excludes) {
        arena_reset(&running->memory->arena);
        running->state = ARENA_ARRAY(&running->memory->arena, struct value, function->aggregate->state_count);
        running->from = running->to = frame.from;
    }
    bool by_blocks = function->aggregate->combine != NULL && !excludes && call->frame.start != FRAME_UNBOUNDED;
    struct arena_mark mark = arena_mark(state->context.arena);
    while (running->to < frame.to) {
        size_t at = running->to;
        bool whole_block = by_blocks && at % BLOCK_ROWS == 0 && at + BLOCK_ROWS <= frame.to;
        running->to += whole_block ? BLOCK_ROWS : 1;
        bool ok = whole_block ? take_block(state, running, at / BLOCK_ROWS)
                              : is_excluded(state, &call->frame, row, at) ||
                                    take_row(state, call, &running->call, running->state, at);
        if (!ok || !evaluator_work(exec_evaluator(&state->base), 1)) return false;
    }
    arena_release(state->context.arena, mark);
    if (!heavy_finish(&running->call, running->state, out)) return false;
    *out = value_copy(state->context.arena, *out);
    return row_table_check_memory(running->memory) && arena_check(state->context.arena, 0, state->context.error);
}

/* The value in the frame's n-th row, counted from 1 at its start, or at its end. */
static bool value_in_frame(struct window_state *state, const struct plan_call *call, size_t row, int64_t n,
                           bool from_end, struct value *out)
{
    struct span frame;
    if (!find_frame(state, &call->frame, row, &frame)) return false;
    size_t size = frame.to - frame.from, i = 0;
    if (call->frame.exclusion == EXCLUDE_NOTHING) {
        i = (size_t)n - 1;
        n = 1;
    }
    for (; i < size; i++) {
        size_t at = from_end ? frame.to - 1 - i : frame.from + i;
        if (!evaluator_work(exec_evaluator(&state->base), 1)) return false;
        if (is_excluded(state, &call->frame, row, at) || --n != 0) continue;
        *out = kept_cell(state, at, call->args.items[0]);
        break;
    }
    return true;
}

static struct value neighbour(struct window_state *state, const struct plan_call *call, size_t row, int direction)
{
    struct value offset = call->args.count > 1 ? cell(state, row, call->args.items[1]) : value_int(1);
    if (offset.null) return offset;
    int64_t at = (int64_t)row + direction * offset.i;
    if (at >= 0 && at < (int64_t)state->partition.count) return kept_cell(state, (size_t)at, call->args.items[0]);
    return call->args.count > 2 ? kept_cell(state, row, call->args.items[2]) : value_null();
}

static bool compute(struct window_state *state, struct running_window *running, size_t row, struct value *out)
{
    const struct plan_call *call = running->plan;
    if (call->resolved.function->kind == FUNCTION_AGGREGATE) return compute_aggregate(state, running, row, out);
    size_t rows = state->partition.count, group = group_of(state, row);
    struct value n;
    *out = value_null();
    switch ((enum window_function)call->resolved.function->variant) {
    case WINDOW_ROW_NUMBER: *out = value_int((int64_t)row + 1); break;
    case WINDOW_RANK: *out = value_int((int64_t)group_start(state, group, row) + 1); break;
    case WINDOW_DENSE_RANK: *out = value_int((int64_t)group + 1); break;
    case WINDOW_PERCENT_RANK:
        *out = value_float(rows > 1 ? (double)group_start(state, group, row) / (double)(rows - 1) : 0);
        break;
    case WINDOW_CUME_DIST: *out = value_float((double)group_start(state, group + 1, row) / (double)rows); break;
    case WINDOW_LAG: *out = neighbour(state, call, row, -1); break;
    case WINDOW_LEAD: *out = neighbour(state, call, row, 1); break;
    case WINDOW_FIRST_VALUE: return value_in_frame(state, call, row, 1, false, out);
    case WINDOW_LAST_VALUE: return value_in_frame(state, call, row, 1, true, out);
    case WINDOW_NTH_VALUE:
        n = cell(state, row, call->args.items[1]);
        if (!n.null && n.i <= 0)
            return sql_fail(state->context.error, "22016", "argument of nth_value must be greater than zero");
        return n.null || value_in_frame(state, call, row, n.i, false, out);
    case WINDOW_NTILE:
        n = cell(state, 0, call->args.items[0]);
        if (!n.null && n.i <= 0)
            return sql_fail(state->context.error, "22014", "argument of ntile must be greater than zero");
        if (!n.null) *out = value_int(ntile_bucket(row, rows, (size_t)n.i));
        break;
    }
    return true;
}

/* Rows from the file are copied, so a batch of large ones ends early. */
static void give_input(struct window_state *state, size_t wanted, struct batch *out)
{
    struct arena *arena = &state->base.scratch;
    size_t width = state->partition.width - 1;
    struct value *values = batch_allocate(arena, out->columns, width, wanted);
    size_t bytes_before = arena->bytes;
    for (out->count = 0; out->count < wanted && (out->count == 0 || arena->bytes < bytes_before + COPIED_BYTES_MAX);
         out->count++) {
        const struct value *row = paged_rows_at(&state->partition, state->position++);
        for (size_t c = 0; c < width; c++)
            values[c * wanted + out->count] = paged_rows_keep(&state->partition, arena, row[c]);
    }
}

static bool window_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct window_state *state = (struct window_state *)op;
    size_t input_width = state->partition.width - 1;
    state->context = exec_context(op, &op->scratch);
    while (state->position == state->ready) {
        if (state->partition_ended && state->input_ended) return true;
        if (!read_partition(state, wanted)) return false;
    }
    size_t first = state->position;
    give_input(state, MIN(wanted, state->ready - first), out);
    struct value *results = batch_allocate(&op->scratch, out->columns + input_width, op->plan->call_count, out->count);
    for (size_t i = 0; i < op->plan->call_count; i++)
        for (size_t r = 0; r < out->count; r++)
            if (!compute(state, &state->calls[i], first + r, &results[i * out->count + r])) return false;
    return !state->partition.failed;
}

const struct operator_class window_operator = {sizeof(struct window_state), window_start, window_next, window_close};
