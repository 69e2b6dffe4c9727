/* join.c - all kinds and methods of join.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Left rows are matched against a table of right rows. The methods differ only in how often that table is filled: a
 * hash join fills it once, a lookup join for each left batch, and a lateral join for each left row.
 *
 * If a hash join's table becomes full, both inputs are divided by their keys, and the parts are joined one by one. */
#include "query/exec/spill.h"

#define DIVISIONS_MAX 5 /* a part that is still too large has too many rows of one key */

struct join_state {
    struct exec_operator base;
    size_t key_count, left_width, right_width;
    struct row_table *right; /* the keys, the right columns, and whether the row has had a match */
    bool filled;
    struct arena left_arena; /* for the left batch */
    struct batch left;
    const struct value **left_keys;
    const uint32_t *left_hashes; /* NULL until the batch is first searched for */
    size_t left_row;
    uint32_t candidate; /* the right row that left_row was last paired with; NO_ROW before the first */
    bool row_matched;   /* left_row has had a match in an earlier batch of pairs */
    bool left_ended;
    size_t unmatched_position;
    size_t ask;
    struct spill_parts parts;
};

/* Rows of the result, or candidates for it. A right row of NO_ROW marks the end of a left row's candidates. */
struct pairs {
    uint32_t *left, *right;
    size_t count;
};

static bool keeps_right(const struct plan *plan) { return plan->join == JOIN_RIGHT || plan->join == JOIN_FULL; }

static bool join_start(struct exec_operator *op)
{
    struct join_state *state = (struct join_state *)op;
    const struct plan *plan = op->plan;
    if (state->right == NULL) {
        state->key_count = plan->exprs.count / 2;
        state->left_width = plan->inputs[0]->layout.count;
        state->right_width = plan->inputs[1]->layout.count;
        state->right = row_table_new(op->execution, state->key_count + state->right_width + keeps_right(plan),
                                     state->key_count);
        for (size_t k = 0; k < state->key_count; k++)
            row_table_set_key(state->right, k, plan->exprs.items[2 * k + 1]->type);
        state->left_keys = ARENA_ARRAY(op->execution->arena, const struct value *, state->key_count);
        arena_init(&state->left_arena, exec_scratch_limit(op->execution));
        if (plan->method == JOIN_HASH && state->key_count != 0 && !plan->in_order && plan->outer.count == 0 &&
            !plan->is_volatile)
            state->right->memory_kind = MEMORY_SPILLABLE;
    }
    state->filled &= state->parts.current.depth == 0;
    spill_parts_clear(op, &state->parts);
    /* Right rows that depend on no outer column are the same in each run. */
    state->filled &= plan->inputs[1]->outer.count == 0 && !plan->inputs[1]->is_volatile && !keeps_right(plan);
    for (size_t k = 0; k < state->key_count; k++) state->filled &= plan->exprs.items[2 * k + 1]->columns.count == 0;
    state->left.count = state->left_row = state->unmatched_position = state->ask = 0;
    state->left_ended = false;
    return true;
}

static bool has_null(const struct value *keys, size_t count)
{
    for (size_t k = 0; k < count; k++)
        if (keys[k].null) return true;
    return false;
}

static bool add_right_rows(struct join_state *state, const struct batch *in)
{
    struct exec_operator *op = &state->base;
    const struct value **keys = ARENA_ARRAY(&op->scratch, const struct value *, state->key_count);
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, state->right->width);
    bool only_existence = (op->plan->join == JOIN_SEMI || op->plan->join == JOIN_ANTI) && op->plan->filter == NULL;
    for (size_t k = 0; k < state->key_count; k++)
        if (!expr_eval(exec_evaluator(op), op->plan->exprs.items[2 * k + 1], in, &op->scratch, &keys[k])) return false;
    for (size_t r = 0; r < in->count; r++) {
        batch_read_row(keys, state->key_count, r, row);
        if (has_null(row, state->key_count) && !keeps_right(op->plan)) continue;
        batch_read_row(in->columns, state->right_width, r, row + state->key_count);
        uint32_t hash = row_table_hash(state->right, row);
        if (!only_existence || row_table_find(state->right, row, hash, NO_ROW) == NO_ROW)
            row_table_add(state->right, row, hash);
    }
    return row_table_check_memory(state->right);
}

/* Chains are newest first. Turned round, they give a left row's matches in the order of the right input. */
static void reverse_chains(struct row_table *table)
{
    for (size_t b = 0; b < table->bucket_count; b++) {
        uint32_t reversed = NO_ROW;
        for (uint32_t row = table->buckets[b], next; row != NO_ROW; row = next) {
            next = table->chain[row];
            table->chain[row] = reversed;
            reversed = row;
        }
        table->buckets[b] = reversed;
    }
}

static bool pull(struct join_state *state, size_t side, size_t wanted, struct batch *out)
{
    return spill_parts_input(&state->base, &state->parts, side, side == 0 ? state->left_width : state->right_width,
                             wanted, out);
}

/* Divides a batch of one side, and all later ones. */
static bool divide_side(struct join_state *state, size_t side, struct batch in)
{
    struct exec_operator *op = &state->base;
    size_t width = side == 0 ? state->left_width : state->right_width;
    while (in.count != 0) {
        arena_reset(&op->scratch);
        const struct value **keys = ARENA_ARRAY(&op->scratch, const struct value *, state->key_count);
        struct value *row = ARENA_ARRAY(&op->scratch, struct value, MAX(width, state->key_count));
        for (size_t k = 0; k < state->key_count; k++)
            if (!expr_eval(exec_evaluator(op), op->plan->exprs.items[2 * k + side], &in, &op->scratch, &keys[k]))
                return false;
        for (size_t r = 0; r < in.count; r++) {
            batch_read_row(keys, state->key_count, r, row);
            uint32_t hash = row_table_hash(state->right, row);
            batch_read_row(in.columns, width, r, row);
            if (!spill_parts_add(op, &state->parts, side, hash, row, width)) return false;
        }
        if (!pull(state, side, BATCH_ROWS, &in)) return false;
    }
    return true;
}

/* Nothing of the current part has been joined yet. Afterwards it looks as if it had no rows. */
static bool divide(struct join_state *state)
{
    struct row_table *right = state->right;
    struct batch in;
    for (size_t r = 0; r < right->count; r++)
        if (!spill_parts_add(&state->base, &state->parts, 1, right->hashes[r], right->rows[r] + state->key_count,
                             state->right_width))
            return false;
    row_table_clear(right);
    state->left_ended = true;
    return pull(state, 1, BATCH_ROWS, &in) && divide_side(state, 1, in) && divide_side(state, 0, state->left);
}

static bool fill_right(struct join_state *state)
{
    struct exec_operator *op = &state->base;
    row_table_clear(state->right);
    for (;;) {
        struct batch in;
        if (!pull(state, 1, BATCH_ROWS, &in)) return false;
        if (in.count == 0) break;
        if (!add_right_rows(state, &in)) return false;
        arena_reset(&op->scratch);
        const struct spill_part *part = &state->parts.current;
        bool divisible = part->depth == 0 || (part->depth < DIVISIONS_MAX && part->inputs[1].row_count > BATCH_ROWS);
        if (divisible && row_table_is_full(state->right)) return divide(state);
    }
    reverse_chains(state->right);
    state->filled = true;
    return true;
}

static bool next_part(struct join_state *state, bool *out_found)
{
    bool divided = state->parts.current.depth != 0 || state->parts.filling != NULL;
    if (!spill_parts_next(&state->base, &state->parts, out_found)) return false;
    if (!divided) return true;
    row_table_clear(state->right);
    state->left.count = state->left_row = state->unmatched_position = 0;
    state->filled = state->left_ended = false;
    return true;
}

static void pass_left_row(struct join_state *state)
{
    const struct plan *plan = state->base.plan;
    struct column_list layout = plan->inputs[0]->layout;
    for (size_t c = 0; c < layout.count; c++)
        if (column_set_has(plan->inputs[1]->outer, layout.ids[c]))
            exec_evaluator(&state->base)->outer[layout.ids[c]] = state->left.columns[c][0];
    exec_rewind(state->base.execution, plan->inputs[1]);
}

static bool next_left_batch(struct join_state *state, size_t wanted)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    state->ask = state->ask == 0 ? wanted : MAX(wanted, exec_ask_more(plan, state->ask));
    if (!pull(state, 0, plan->method == JOIN_LATERAL ? 1 : state->ask, &state->left)) return false;
    state->left_row = 0;
    state->candidate = NO_ROW;
    state->row_matched = false;
    state->left_ended = state->left.count == 0;
    if (state->left_ended) return state->filled || !keeps_right(plan) || fill_right(state);
    arena_reset(&state->left_arena);
    state->left_hashes = NULL;
    for (size_t k = 0; k < state->key_count; k++)
        if (!expr_eval(exec_evaluator(op), plan->exprs.items[2 * k], &state->left, &state->left_arena,
                       &state->left_keys[k]))
            return false;
    if (plan->method == JOIN_LOOKUP)
        scan_set_join_keys(op->execution, plan->inputs[1], state->left_keys, state->left.count);
    if (plan->method == JOIN_LATERAL) pass_left_row(state);
    return (plan->method == JOIN_HASH && state->filled) || fill_right(state);
}

/* Pairs left rows with the right rows that have their keys, until there are `limit`. */
static void find_candidates(struct join_state *state, size_t limit, struct pairs *pairs)
{
    const struct plan *plan = state->base.plan;
    struct value *keys = ARENA_ARRAY(&state->base.scratch, struct value, state->key_count);
    bool one_is_enough = plan->join == JOIN_SEMI || plan->join == JOIN_ANTI;
    bool marks_ends = plan->join != JOIN_INNER && plan->join != JOIN_RIGHT;
    if (state->left_hashes == NULL)
        state->left_hashes = row_table_hash_all(state->right, state->left_keys, state->left.count, &state->left_arena);
    for (bool resumed = true; state->left_row < state->left.count; state->left_row++, resumed = false) {
        batch_read_row(state->left_keys, state->key_count, state->left_row, keys);
        bool searches = !has_null(keys, state->key_count) && !(one_is_enough && resumed && state->row_matched);
        uint32_t hash = state->left_hashes[state->left_row];
        do {
            if (pairs->count == limit) return;
            state->candidate = searches ? row_table_find(state->right, keys, hash, state->candidate) : NO_ROW;
            if (state->candidate == NO_ROW && !marks_ends) break;
            pairs->left[pairs->count] = (uint32_t)state->left_row;
            pairs->right[pairs->count++] = state->candidate;
        } while (state->candidate != NO_ROW);
    }
}

static void gather_pairs(struct join_state *state, const struct pairs *pairs, struct batch *out)
{
    struct arena *scratch = &state->base.scratch;
    batch_gather(scratch, state->left.columns, state->left_width, pairs->left, pairs->count, out->columns);
    struct value *values = batch_allocate(scratch, out->columns + state->left_width, state->right_width, pairs->count);
    for (size_t i = 0; i < pairs->count; i++) {
        const struct value *row = pairs->right[i] != NO_ROW ? state->right->rows[pairs->right[i]] + state->key_count
                                                            : NULL;
        for (size_t c = 0; c < state->right_width; c++)
            values[c * pairs->count + i] = row != NULL ? row[c] : value_null();
    }
    out->count = pairs->count;
}

static struct pairs new_pairs(struct arena *arena, size_t capacity)
{
    uint32_t *memory = arena_alloc(arena, 2 * capacity * sizeof *memory);
    return (struct pairs){memory, memory + capacity};
}

/* For each candidate that is a real pair, in order, whether it passes the filter. NULL: all do. */
static bool test_candidates(struct join_state *state, const struct pairs *candidates, struct batch *work,
                            const struct value **out)
{
    struct exec_operator *op = &state->base;
    *out = NULL;
    if (op->plan->filter == NULL) return true;
    struct pairs real = new_pairs(&op->scratch, candidates->count);
    for (size_t i = 0; i < candidates->count; i++) {
        real.left[real.count] = candidates->left[i];
        real.right[real.count] = candidates->right[i];
        real.count += candidates->right[i] != NO_ROW;
    }
    if (real.count == 0) return true;
    uint32_t *passing;
    size_t passing_count;
    gather_pairs(state, &real, work);
    if (!expr_select(exec_evaluator(op), op->plan->filter, work, &op->scratch, &passing, &passing_count)) return false;
    struct value *passes = ARENA_ARRAY(&op->scratch, struct value, real.count);
    for (size_t i = 0; i < passing_count; i++) passes[passing[i]].i = 1;
    *out = passes;
    return true;
}

/* Leaves the rows of the result. */
static void decide(struct join_state *state, struct pairs *pairs, const struct value *passes)
{
    enum join_kind kind = state->base.plan->join;
    size_t kept = 0, tested = 0;
    for (size_t i = 0; i < pairs->count; i++) {
        uint32_t right = pairs->right[i];
        bool gives;
        if (right == NO_ROW) {
            gives = state->row_matched == (kind == JOIN_SEMI);
            state->row_matched = false;
        } else {
            bool matches = passes == NULL || passes[tested++].i != 0;
            gives = matches && kind != JOIN_SEMI && kind != JOIN_ANTI;
            state->row_matched |= matches;
            if (matches && keeps_right(state->base.plan)) state->right->rows[right][state->right->width - 1].i = 1;
        }
        pairs->left[kept] = pairs->left[i];
        pairs->right[kept] = right;
        kept += gives;
    }
    pairs->count = kept;
}

static void give_unmatched_right(struct join_state *state, size_t wanted, struct batch *out)
{
    struct arena *scratch = &state->base.scratch;
    struct pairs pairs = new_pairs(scratch, wanted);
    for (size_t *at = &state->unmatched_position; *at < state->right->count && pairs.count < wanted; (*at)++) {
        pairs.left[pairs.count] = NO_ROW;
        pairs.right[pairs.count] = (uint32_t)*at;
        pairs.count += state->right->rows[*at][state->right->width - 1].i == 0;
    }
    static const struct value unread = {.null = true};
    state->left.columns = ARENA_ARRAY(scratch, const struct value *, state->left_width);
    for (size_t c = 0; c < state->left_width; c++) state->left.columns[c] = &unread;
    gather_pairs(state, &pairs, out);
}

static bool join_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct join_state *state = (struct join_state *)op;
    for (size_t limit = wanted;; limit = exec_ask_more(op->plan, limit)) {
        if (!state->left_ended && state->left_row == state->left.count && !next_left_batch(state, wanted)) return false;
        if (state->left_ended) {
            out->count = 0;
            bool more = false;
            if (keeps_right(op->plan)) give_unmatched_right(state, wanted, out);
            if (out->count == 0 && !next_part(state, &more)) return false;
            if (more) continue;
            return true;
        }
        struct pairs pairs = new_pairs(&op->scratch, limit);
        const struct value *passes;
        find_candidates(state, limit, &pairs);
        if (!evaluator_work(exec_evaluator(op), pairs.count) || !test_candidates(state, &pairs, out, &passes))
            return false;
        decide(state, &pairs, passes);
        if (pairs.count != 0) {
            gather_pairs(state, &pairs, out);
            return true;
        }
        arena_reset(&op->scratch);
    }
}

static void join_close(struct exec_operator *op)
{
    struct join_state *state = (struct join_state *)op;
    arena_deinit(&state->left_arena);
    spill_parts_clear(op, &state->parts);
}

const struct operator_class join_operator = {sizeof(struct join_state), join_start, join_next, join_close};
