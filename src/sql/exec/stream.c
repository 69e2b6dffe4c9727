/* stream.c - the operators that keep no rows: VALUES, filters, projections, set-returning functions, LIMIT, UNION ALL.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/heavy.h"
#include "sql/exec/operator.h"

/* For the operators whose only state is how far they have come. */
struct position_state {
    struct exec_operator base;
    size_t position;
};

static bool position_start(struct exec_operator *op)
{
    ((struct position_state *)op)->position = 0;
    return true;
}

static bool pass_input(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct batch in;
    if (!exec_input(op, 0, wanted, &in)) return false;
    memcpy(out->columns, in.columns, op->plan->inputs[0]->layout.count * sizeof *in.columns);
    out->count = in.count;
    return true;
}

static bool values_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    size_t *position = &((struct position_state *)op)->position, width = op->plan->width;
    size_t count = out->count = MIN(wanted, op->plan->row_count - *position);
    struct value *values = width != 0 ? batch_allocate(&op->scratch, out->columns, width, count) : NULL;
    for (size_t r = 0; r < count; r++, (*position)++)
        for (size_t c = 0; c < width; c++)
            if (!expr_eval_once(exec_evaluator(op), op->plan->exprs.items[*position * width + c], &op->scratch,
                                &values[c * count + r]))
                return false;
    return true;
}

const struct operator_class values_operator = {sizeof(struct position_state), position_start, values_next};

static bool filter_start(struct exec_operator *op)
{
    struct value passes = value_bool(true);
    if (op->plan->once && !expr_eval_once(exec_evaluator(op), op->plan->filter, &op->scratch, &passes)) return false;
    op->ended = !value_is_true(passes);
    return true;
}

static bool filter_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    for (;; wanted = exec_ask_more(op->plan, wanted)) {
        if (!pass_input(op, wanted, out)) return false;
        if (out->count == 0 || op->plan->once) return true;
        uint32_t *rows;
        size_t count;
        if (!expr_select(exec_evaluator(op), op->plan->filter, out, &op->scratch, &rows, &count)) return false;
        if (count != out->count) batch_gather_picked(op, out->columns, op->plan->width, rows, count, out->columns);
        out->count = count;
        if (count != 0) return true;
        arena_reset(&op->scratch);
    }
}

const struct operator_class filter_operator = {sizeof(struct exec_operator), filter_start, filter_next};

struct map_state {
    struct exec_operator base;
    size_t row_bytes; /* that it computed for each row of the last batch */
};

/* What it computes for a batch can't spill, so wide values make the batches short. */
static bool map_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    enum { FIRST_ROW_BYTES = 16 << 10 };
    const struct plan *plan = op->plan;
    size_t *row_bytes = &((struct map_state *)op)->row_bytes;
    size_t rows_max = exec_scratch_limit(op->execution) / 4 / (*row_bytes != 0 ? *row_bytes : FIRST_ROW_BYTES);
    wanted = MIN(wanted, MAX(rows_max, 1));
    for (size_t i = 0; op->execution->row_by_row && i < plan->exprs.count; i++)
        if ((plan->exprs.items[i]->flags & EXPR_VOLATILE) != 0) wanted = 1;
    if (!pass_input(op, wanted, out)) return false;
    if (out->count == 0) return true;
    size_t used_before = op->scratch.bytes - op->scratch.left;
    if (!expr_eval_all(exec_evaluator(op), plan->exprs.items, plan->exprs.count, out, &op->scratch,
                       out->columns + plan->inputs[0]->layout.count))
        return false;
    *row_bytes = 1 + (op->scratch.bytes - op->scratch.left - used_before) / out->count;
    return true;
}

const struct operator_class map_operator = {sizeof(struct map_state), NULL, map_next};

static bool append_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    const struct plan *plan = op->plan;
    for (size_t *input = &((struct position_state *)op)->position; *input < plan->input_count; (*input)++) {
        struct batch in;
        if (!exec_input(op, *input, wanted, &in)) return false;
        if (in.count == 0) continue;
        for (size_t c = 0; c < plan->width; c++)
            out->columns[c] = in.columns[plan->exprs.items[*input * plan->width + c]->slot];
        out->count = in.count;
        break;
    }
    return true;
}

const struct operator_class append_operator = {sizeof(struct position_state), position_start, append_next};

/* ---- LIMIT ---- */

struct limit_state {
    struct exec_operator base;
    int64_t remaining, to_skip;
    struct row_table *last_row; /* WITH TIES */
    struct row_order *order;
};

bool exec_limit_values(struct exec_operator *op, int64_t *out_count, int64_t *out_offset)
{
    struct value count, offset;
    if (!expr_eval_once(exec_evaluator(op), op->plan->exprs.items[1], &op->scratch, &offset) ||
        !expr_eval_once(exec_evaluator(op), op->plan->exprs.items[0], &op->scratch, &count))
        return false;
    if (!offset.null && offset.i < 0) return sql_fail(exec_error(op), "2201X", "OFFSET must not be negative");
    if (!count.null && count.i < 0) return sql_fail(exec_error(op), "2201W", "LIMIT must not be negative");
    *out_count = count.null ? -1 : count.i;
    *out_offset = offset.null ? 0 : offset.i;
    return true;
}

static bool limit_start(struct exec_operator *op)
{
    struct limit_state *state = (struct limit_state *)op;
    if (op->plan->keys.count != 0 && state->last_row == NULL) {
        state->last_row = row_table_new(op->execution, op->plan->width, 0);
        state->order = row_order_of(op->execution->arena, op->plan->keys);
    }
    if (state->last_row != NULL) row_table_clear(state->last_row);
    if (!exec_limit_values(op, &state->remaining, &state->to_skip)) return false;
    op->ended = state->remaining == 0;
    if (state->remaining < 0) state->remaining = INT64_MAX;
    return true;
}

/* After the last row that is counted: those that sort as it does. */
static bool give_ties(struct limit_state *state, struct batch *out)
{
    struct exec_operator *op = &state->base;
    if (!pass_input(op, 1, out)) return false;
    if (out->count == 0) return true;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->plan->width);
    batch_read_row(out->columns, op->plan->width, 0, row);
    if (row_compare(state->order, op->plan->keys.count, row, state->last_row->rows[0]) != 0) out->count = 0;
    return true;
}

/* The next rows behind the OFFSET. They are asked for together with those before it, so that a scan reads both as one page. */
static bool pass_after_offset(struct limit_state *state, size_t wanted, struct batch *out)
{
    struct exec_operator *op = &state->base;
    size_t skipped;
    do {
        skipped = (size_t)MIN(state->to_skip, BATCH_ROWS);
        if (!pass_input(op, MIN(skipped + wanted, BATCH_ROWS), out)) return false;
        skipped = MIN(skipped, out->count);
        state->to_skip -= (int64_t)skipped;
        out->count -= skipped;
    } while (skipped != 0 && out->count == 0);
    for (size_t c = 0; skipped != 0 && c < op->plan->width; c++) out->columns[c] += skipped;
    return true;
}

static bool limit_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct limit_state *state = (struct limit_state *)op;
    if (state->remaining == 0) return state->last_row == NULL || give_ties(state, out);
    if (!pass_after_offset(state, (size_t)MIN(state->remaining, (int64_t)wanted), out)) return false;
    state->remaining -= (int64_t)out->count;
    if (state->remaining == 0 && state->last_row != NULL) {
        struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->plan->width);
        batch_read_row(out->columns, op->plan->width, out->count - 1, row);
        row_table_add(state->last_row, row, 0);
    }
    return true;
}

const struct operator_class limit_operator = {sizeof(struct limit_state), limit_start, limit_next};

/* ---- set-returning functions ---- */

#define EXPANDED_BYTES_MAX ((size_t)8 << 20) /* a batch of large rows ends early */

struct running_set {
    struct call call;
    struct value *arguments;
    struct set_state state;
    struct bytes lasting; /* the bytes of an argument that is a column of the input, and so outlasts the results */
    /* A function of a large text may pass over all of it for one row, so its rows are computed ahead, on a worker. */
    bool is_heavy;
    struct value *ahead; /* the rows that have not been given yet */
    size_t ahead_count;
    bool ends_ahead;          /* no row follows those */
    struct arena ahead_arena; /* of those rows */
};

struct expand_state {
    struct exec_operator base;
    struct batch input;
    size_t row;      /* of the input */
    int64_t ordinal; /* rows given for it so far; -1 before its sets have begun */
    struct running_set *sets;
    struct sql_context context;
    struct arena row_arena; /* what the sets of one input row keep */
};

static bool expand_start(struct exec_operator *op)
{
    struct expand_state *state = (struct expand_state *)op;
    state->input.count = state->row = 0;
    state->ordinal = -1;
    if (state->sets == NULL) {
        state->sets = ARENA_ARRAY(op->execution->arena, struct running_set, op->plan->call_count);
        arena_init(&state->row_arena, exec_scratch_limit(op->execution));
    }
    return true;
}

static bool begin_sets(struct expand_state *state)
{
    struct exec_operator *op = &state->base;
    size_t input_width = op->plan->inputs[0]->layout.count;
    arena_reset(&state->row_arena);
    struct batch row = {ARENA_ARRAY(&state->row_arena, const struct value *, input_width), 1};
    for (size_t c = 0; c < input_width; c++) row.columns[c] = state->input.columns[c] + state->row;
    for (size_t i = 0; i < op->plan->call_count; i++) {
        const struct plan_call *call = &op->plan->calls[i];
        struct running_set *set = &state->sets[i];
        arena_deinit(&set->ahead_arena);
        *set = (struct running_set){{&state->context, call->resolved.function, call->resolved.argument_types,
                                     call->args.count, call->resolved.result_type, op->execution->arena,
                                     &state->row_arena, set->call.cache},
                                    ARENA_ARRAY(&state->row_arena, struct value, call->args.count)};
        for (size_t a = 0; a < call->args.count; a++) {
            const struct value *value;
            if (!expr_eval(exec_evaluator(op), call->args.items[a], &row, &state->row_arena, &value)) return false;
            set->arguments[a] = *value;
            if (a == 0 && call->args.items[a]->kind == EXPR_INPUT) set->lasting = value_view(*value);
            set->state.done |= value->null && (call->resolved.function->flags & FUNCTION_TAKES_NULL) == 0;
            set->is_heavy |= value->n > HEAVY_INPUT_BYTES && (call->resolved.function->flags & FUNCTION_SESSION) == 0 &&
                             type_representation(call->args.items[a]->type) == REPR_BYTES;
        }
        arena_init(&set->ahead_arena, exec_scratch_limit(op->execution));
    }
    state->ordinal = 0;
    return true;
}

/* A result is copied if it may point into what the set keeps for this input row alone. */
static struct value keep_result(struct exec_operator *op, const struct running_set *set, struct value value)
{
    bool lasts = (uintptr_t)value.p - (uintptr_t)set->lasting.p < set->lasting.n;
    return lasts ? value : value_copy(&op->scratch, value);
}

struct rows_ahead {
    const struct running_set *set;
    size_t width, wanted;
    /* The results. */
    struct set_state state;
    struct value *rows;
    size_t count;
};

/* Pure, as only the position lasts from one batch to the next. */
static bool compute_ahead(struct sql_context *context, void *ctx)
{
    struct rows_ahead *ahead = ctx;
    struct call call = ahead->set->call;
    call.context = context;
    call.cache_arena = call.state_arena = context->arena;
    call.cache = NULL;
    ahead->state = ahead->set->state;
    ahead->rows = ARENA_ARRAY(context->arena, struct value, ahead->width * ahead->wanted);
    for (ahead->count = 0; ahead->count < ahead->wanted; ahead->count++) {
        if (!call.function->next(&call, ahead->set->arguments, &ahead->state,
                                 ahead->rows + ahead->count * ahead->width))
            return false;
        if (ahead->state.done) break;
    }
    ASSERT(ahead->state.data == NULL);
    return true;
}

static bool next_of_heavy_set(struct running_set *set, size_t width, size_t wanted, struct value *row)
{
    if (set->ahead_count == 0 && !set->ends_ahead) {
        struct rows_ahead ahead = {set, width, wanted};
        struct sql_context context = *set->call.context;
        context.arena = &set->ahead_arena;
        arena_reset(context.arena);
        if (!heavy_run(&context, compute_ahead, &ahead)) return false;
        set->state.position = ahead.state.position;
        set->ahead = ahead.rows;
        set->ahead_count = ahead.count;
        set->ends_ahead = ahead.state.done;
    }
    set->state.done = set->ahead_count == 0;
    if (set->state.done) return true;
    memcpy(row, set->ahead, width * sizeof *row);
    set->ahead += width;
    set->ahead_count--;
    return true;
}

/* The next row of all sets together; those that have ended give NULL. Its column c goes to out[c * stride]. `row` has
 * room for the results of any one set. */
static bool step_sets(struct expand_state *state, struct value *row, struct value *out, size_t stride,
                      bool *out_has_row)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    size_t scratch_bytes = op->scratch.bytes, bytes = 0;
    bool has_row = plan->call_count == 0 && state->ordinal == 0;
    for (size_t i = 0; i < plan->call_count; i++) {
        struct running_set *set = &state->sets[i];
        if (!set->state.done &&
            !(set->is_heavy ? next_of_heavy_set(set, plan->calls[i].result_count, stride, row)
                            : set->call.function->next(&set->call, set->arguments, &set->state, row)))
            return false;
        has_row |= !set->state.done;
        for (size_t c = 0; c < plan->calls[i].result_count; c++, out += stride) {
            *out = set->state.done ? value_null() : keep_result(op, set, row[c]);
            bytes += out->n;
        }
        /* All the steps of a set together pass over its arguments. */
        for (size_t a = 0; state->ordinal == 0 && a < set->call.argument_count; a++) bytes += set->arguments[a].n;
    }
    if (!evaluator_work(exec_evaluator(op), 1 + bytes / 64)) return false;
    state->ordinal++;
    if (plan->ordinality) *out = value_int(state->ordinal);
    *out_has_row = has_row;
    return op->scratch.bytes == scratch_bytes || arena_check(&op->scratch, 0, exec_error(op));
}

static bool expand_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct expand_state *state = (struct expand_state *)op;
    size_t input_width = op->plan->inputs[0]->layout.count, width = op->plan->produces.count;
    struct value *values = batch_allocate(&op->scratch, out->columns + input_width, width, wanted);
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, width);
    uint32_t *sources = arena_alloc(&op->scratch, wanted * sizeof *sources);
    state->context = exec_context(op, &op->scratch);
    while (out->count < wanted && (out->count == 0 || op->scratch.bytes < EXPANDED_BYTES_MAX)) {
        if (state->row == state->input.count) {
            if (out->count != 0) break;
            if (!exec_input(op, 0, wanted, &state->input)) return false;
            state->row = 0;
            if (state->input.count == 0) return true;
        }
        bool has_row;
        if (state->ordinal < 0 && !begin_sets(state)) return false;
        if (!step_sets(state, row, values + out->count, wanted, &has_row)) return false;
        if (has_row) {
            sources[out->count++] = (uint32_t)state->row;
        } else {
            state->row++;
            state->ordinal = -1;
        }
    }
    batch_gather_picked(op, state->input.columns, input_width, sources, out->count, out->columns);
    return true;
}

static void expand_close(struct exec_operator *op)
{
    struct expand_state *state = (struct expand_state *)op;
    for (size_t i = 0; state->sets != NULL && i < op->plan->call_count; i++) arena_deinit(&state->sets[i].ahead_arena);
    arena_deinit(&state->row_arena);
}

const struct operator_class expand_operator = {sizeof(struct expand_state), expand_start, expand_next, expand_close};
