/* join.c - all kinds and methods of join.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Left rows are matched against a table of right rows. The methods differ only in how often that table is filled: a
 * hash join fills it once, a lookup join for each left batch, and a lateral join for each left row.
 *
 * If a hash join's table becomes full, both inputs are divided by their keys, and the parts are joined one by one.
 *
 * A hash join gives the keys of its table to the scan on its left (key_filter.h). If the left side is much the smaller, as it may
 * be in a semi or anti join, the join reads it ahead and gives its keys to the scan on its right. */
#include "sql/exec/join_table.h"
#include "sql/exec/key_filter.h"
#include "sql/exec/spill.h"

#define ROWS_WORTH_FILTERING 10000
#define DIVISIONS_MAX        5 /* a part that is still too large has too many rows of one key */

/* Left rows that were read before they are joined. */
struct rows_ahead {
    struct row_table *table; /* NULL until some are */
    bool has_rows;           /* in the table, or in `last` */
    size_t given;
    struct batch last; /* the input's own, which did not fit */
    struct arena arena;
};

struct join_state {
    struct exec_operator base;
    size_t key_count, left_width;
    struct join_table right;
    size_t *right_slots; /* for each column of that table, its place in the right input */
    bool filled;
    bool has_filtered; /* one of its inputs, or has tried to */
    struct rows_ahead ahead;
    struct arena left_arena; /* for the left batch */
    struct batch left;
    const struct value **left_keys;
    const uint32_t *first_matches; /* by left row; NULL until the batch is first searched for */
    size_t left_row;
    uint32_t candidate; /* the right row that left_row was last paired with; NO_ROW before the first */
    bool row_matched;   /* left_row has had a match in an earlier batch of pairs */
    bool left_ended;
    bool left_unread; /* the table is being filled before the first left batch */
    size_t unmatched_position;
    size_t ask, lookups;
    struct spill_parts parts;
    /* Of a lateral join, whose `left` is one row of this batch. */
    struct batch lateral_batch;
    const struct value **lateral_row;
    struct outer_rows outer_rows;
    struct outer_snapshot filled_for;
};

/* Rows of the result, or candidates for it. A right row of NO_ROW marks the end of a left row's candidates. */
struct pairs {
    uint32_t *left, *right;
    size_t count;
};

static bool keeps_right(const struct plan *plan) { return plan->join == JOIN_RIGHT || plan->join == JOIN_FULL; }

static void set_up(struct join_state *state)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    struct join_table *right = &state->right;
    state->key_count = plan->exprs.count / 2;
    state->left_width = plan->inputs[0]->layout.count;
    *right = (struct join_table){
        op->execution, exec_key_index(op->execution, state->key_count), .tracks_matches = keeps_right(plan),
        .one_row_per_key = (plan->join == JOIN_SEMI || plan->join == JOIN_ANTI) && plan->filter == NULL};
    for (size_t k = 0; k < state->key_count; k++)
        right->index.representations[k] = type_representation(plan->exprs.items[2 * k + 1]->type);
    state->right_slots = ARENA_ARRAY(op->execution->arena, size_t, plan->inputs[1]->layout.count);
    for (size_t slot = 0; slot < plan->inputs[1]->layout.count; slot++)
        if (plan->filter != NULL || op->is_picked[state->left_width + slot]) state->right_slots[right->width++] = slot;
    state->left_keys = ARENA_ARRAY(op->execution->arena, const struct value *, state->key_count);
    arena_init(&state->left_arena, exec_scratch_limit(op->execution));
    if (plan->method == JOIN_HASH && state->key_count != 0 && !plan->in_order && plan->outer.count == 0 &&
        !plan->is_volatile)
        right->memory_kind = MEMORY_SPILLABLE;
}

static bool join_start(struct exec_operator *op)
{
    struct join_state *state = (struct join_state *)op;
    const struct plan *plan = op->plan;
    if (state->right.execution == NULL) set_up(state);
    state->filled &= state->parts.current.depth == 0;
    spill_parts_clear(op, &state->parts);
    /* Right rows that depend on no outer column are the same in each run. */
    state->filled &= plan->inputs[1]->outer.count == 0 && !plan->inputs[1]->is_volatile && !keeps_right(plan);
    for (size_t k = 0; k < state->key_count; k++) state->filled &= plan->exprs.items[2 * k + 1]->columns.count == 0;
    state->left.count = state->left_row = state->unmatched_position = state->ask = state->lookups = 0;
    state->outer_rows.row = state->outer_rows.count = 0;
    state->left_ended = false;
    if (state->ahead.table != NULL) row_table_clear(state->ahead.table);
    state->ahead.has_rows = false;
    return true;
}

static bool eval_keys(struct join_state *state, size_t side, const struct batch *in, struct arena *arena,
                      const struct value **out)
{
    struct exec_operator *op = &state->base;
    for (size_t k = 0; k < state->key_count; k++)
        if (!expr_eval(exec_evaluator(op), op->plan->exprs.items[2 * k + side], in, arena, &out[k])) return false;
    return true;
}

static bool pull_left(struct join_state *state, size_t wanted, struct batch *out)
{
    struct rows_ahead *ahead = &state->ahead;
    if (ahead->has_rows && ahead->given < ahead->table->count) {
        arena_reset(&ahead->arena);
        out->columns = ARENA_ARRAY(&ahead->arena, const struct value *, state->left_width);
        row_table_give(ahead->table, state->left_width, &ahead->given, wanted, &ahead->arena, out);
        return true;
    }
    if (!ahead->has_rows) return spill_parts_input(&state->base, &state->parts, 0, state->left_width, wanted, out);
    row_table_clear(ahead->table);
    ahead->has_rows = false;
    *out = ahead->last;
    return true;
}

/* ---- filters for the scans below ---- */

static size_t batch_bytes(const struct batch *batch, size_t width)
{
    size_t bytes = batch->count * width * sizeof(struct value);
    for (size_t c = 0; c < width; c++)
        for (size_t r = 0; r < batch->count; r++) bytes += batch->columns[c][r].n;
    return bytes;
}

/* Stops at a batch of batch_rows_max, beyond rows_max, and if memory is short. That batch, or the end, is then in ahead.last. */
static bool read_left_ahead(struct join_state *state, double rows_max, size_t batch_rows_max)
{
    struct exec_operator *op = &state->base;
    struct rows_ahead *ahead = &state->ahead;
    if (ahead->table == NULL) ahead->table = row_table_new(op->execution, state->left_width, 0);
    struct row_table *table = ahead->table;
    table->memory_kind = MEMORY_SPILLABLE;
    ahead->has_rows = true;
    ahead->given = 0;
    for (;;) {
        if (!exec_input(op, 0, BATCH_ROWS, &ahead->last)) return false;
        if (ahead->last.count == 0 || ahead->last.count >= batch_rows_max || (double)table->count > rows_max ||
            table->arena.bytes + batch_bytes(&ahead->last, state->left_width) > op->execution->memory.bytes_max / 8 ||
            row_table_is_full(table))
            return true;
        if (!row_table_add_batch(table, &ahead->last, NULL)) return false;
    }
}

static bool filter_right_scan(struct join_state *state)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    if (state->has_filtered || state->filled || keeps_right(plan) || plan->inputs[0]->rows * 4 > plan->inputs[1]->rows)
        return true;
    for (size_t k = 0; k < state->key_count; k++) {
        const struct expr *own = expr_strip_casts(plan->exprs.items[2 * k]);
        struct key_filter filter;
        if (own->kind != EXPR_INPUT || !key_filter_find(op, 1, k, &filter)) continue;
        if (!state->has_filtered && !read_left_ahead(state, plan->inputs[1]->rows / 2, SIZE_MAX)) return false;
        state->has_filtered = true;
        const struct row_table *table = state->ahead.table;
        struct filter_keys keys = {NULL, table->rows, (size_t)own->slot, table->count};
        if (state->ahead.last.count == 0 && !key_filter_push(op, filter, keys)) return false;
    }
    return true;
}

static bool may_filter_left(const struct join_state *state)
{
    enum join_kind kind = state->base.plan->join;
    return !state->has_filtered && (kind == JOIN_INNER || kind == JOIN_SEMI || kind == JOIN_RIGHT);
}

/* An aggregate or an exchange on the left would be under way by its first batch, and the filter would come too late. */
static bool fills_first(struct join_state *state)
{
    struct key_filter filter;
    if (state->filled || state->parts.current.depth != 0 || !may_filter_left(state) ||
        state->base.plan->inputs[0]->rows < ROWS_WORTH_FILTERING)
        return false;
    for (size_t k = 0; k < state->key_count; k++)
        if (key_filter_find(&state->base, 0, k, &filter)) return true;
    return false;
}

/* The table has all right rows. */
static bool filter_left_scan(struct join_state *state)
{
    if (!may_filter_left(state)) return true;
    state->has_filtered = true;
    for (size_t k = 0; k < state->key_count; k++) {
        struct key_filter filter;
        size_t count = state->right.count;
        struct filter_keys keys = {count != 0 ? state->right.keys + k : NULL, NULL, state->key_count, count};
        if (key_filter_find(&state->base, 0, k, &filter) && !key_filter_push(&state->base, filter, keys)) return false;
    }
    return true;
}

/* ---- the right side ---- */

/* Right rows as the table and the parts on disk have them: their keys, and then the columns that are kept. */
static bool pull_right(struct join_state *state, struct batch *out)
{
    struct exec_operator *op = &state->base;
    size_t width = state->key_count + state->right.width;
    arena_reset(&op->scratch);
    if (state->parts.current.depth != 0) return spill_parts_input(op, &state->parts, 1, width, BATCH_ROWS, out);
    struct batch in;
    if (!exec_input(op, 1, BATCH_ROWS, &in)) return false;
    *out = (struct batch){ARENA_ARRAY(&op->scratch, const struct value *, width), in.count};
    if (in.count == 0) return true;
    for (size_t c = 0; c < state->right.width; c++)
        out->columns[state->key_count + c] = in.columns[state->right_slots[c]];
    return eval_keys(state, 1, &in, &op->scratch, out->columns);
}

static bool divide_batch(struct join_state *state, size_t side, const struct batch *in, const struct value **keys)
{
    struct exec_operator *op = &state->base;
    size_t width = side == 0 ? state->left_width : state->key_count + state->right.width;
    const uint32_t *hashes = key_index_hash_all(&state->right.index, keys, in->count, &op->scratch);
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, width);
    for (size_t r = 0; r < in->count; r++) {
        batch_read_row(in->columns, width, r, row);
        if (!spill_parts_add(op, &state->parts, side, hashes[r], row, width)) return false;
    }
    return true;
}

static bool divide_table(struct join_state *state)
{
    struct exec_operator *op = &state->base;
    struct join_table *right = &state->right;
    size_t key_count = state->key_count;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, key_count + right->width);
    for (size_t r = 0; r < right->count; r++) {
        memcpy(row, right->keys + r * key_count, key_count * sizeof *row);
        memcpy(row + key_count, right->values + r * right->width, right->width * sizeof *row);
        if (!spill_parts_add(op, &state->parts, 1, key_index_hash(&right->index, row), row, key_count + right->width))
            return false;
    }
    join_table_clear(right);
    return true;
}

/* Nothing of the current part has been joined yet. Afterwards it looks as if it had no rows. */
static bool divide(struct join_state *state)
{
    struct arena *scratch = &state->base.scratch;
    if (!divide_table(state)) return false;
    state->left_ended = true;
    for (struct batch in = {.count = 1}; in.count != 0;)
        if (!pull_right(state, &in) || !divide_batch(state, 1, &in, in.columns)) return false;
    if (state->left_unread && !pull_left(state, BATCH_ROWS, &state->left)) return false;
    for (struct batch in = state->left; in.count != 0;) {
        arena_reset(scratch);
        if (!eval_keys(state, 0, &in, scratch, state->left_keys) || !divide_batch(state, 0, &in, state->left_keys) ||
            !pull_left(state, BATCH_ROWS, &in))
            return false;
    }
    return true;
}

static bool fill_right(struct join_state *state)
{
    join_table_clear(&state->right);
    for (;;) {
        struct batch in;
        if (!pull_right(state, &in)) return false;
        if (in.count == 0) break;
        if (!join_table_add(&state->right, &in, &state->base.scratch)) return false;
        const struct spill_part *part = &state->parts.current;
        bool divisible = part->depth == 0 || (part->depth < DIVISIONS_MAX && part->inputs[1].row_count > BATCH_ROWS);
        if (divisible && join_table_is_full(&state->right)) return divide(state);
    }
    state->filled = join_table_index(&state->right);
    return state->filled && (state->parts.current.depth != 0 || filter_left_scan(state));
}

static bool next_part(struct join_state *state, bool *out_found)
{
    bool divided = state->parts.current.depth != 0 || state->parts.filling != NULL;
    if (!spill_parts_next(&state->base, &state->parts, out_found)) return false;
    if (!divided) return true;
    join_table_clear(&state->right);
    state->left.count = state->left_row = state->unmatched_position = 0;
    state->filled = state->left_ended = false;
    return true;
}

/* ---- the left side ---- */

/* Takes the left rows by the batch, so that the right side's scans can look ahead. */
static bool next_lateral_batch(struct join_state *state)
{
    struct exec_operator *op = &state->base;
    const struct plan *left = op->plan->inputs[0], *right = op->plan->inputs[1];
    struct outer_rows *rows = &state->outer_rows;
    if (rows->values == NULL) {
        struct arena *arena = op->execution->arena;
        rows->columns = column_set_minus(arena, right->outer, column_set_minus(arena, right->outer, left->outputs));
        rows->values = ARENA_ARRAY(arena, const struct value *, rows->columns.count + 1);
        state->lateral_row = ARENA_ARRAY(arena, const struct value *, state->left_width);
    }
    if (!pull_left(state, op->plan->is_volatile ? 1 : state->ask, &state->lateral_batch)) return false;
    *rows = (struct outer_rows){rows->columns, rows->values, 0, state->lateral_batch.count,
                                ++exec_evaluator(op)->outer_batches};
    for (size_t c = 0; c < rows->columns.count && rows->count != 0; c++)
        ((const struct value **)rows->values)[c] =
            state->lateral_batch.columns[column_list_find(left->layout, rows->columns.ids[c])];
    return true;
}

static bool next_lateral_row(struct join_state *state)
{
    struct outer_rows *rows = &state->outer_rows;
    if (++rows->row >= rows->count && !next_lateral_batch(state)) return false;
    state->left = (struct batch){state->lateral_row, rows->count != 0};
    for (size_t c = 0; c < state->left_width && rows->count != 0; c++)
        state->left.columns[c] = state->lateral_batch.columns[c] + rows->row;
    return true;
}

static bool fill_for_left_row(struct join_state *state)
{
    struct execution *execution = state->base.execution;
    struct evaluator *evaluator = &execution->evaluator;
    const struct plan *right = state->base.plan->inputs[1];
    const struct outer_rows *rows = &state->outer_rows, *enclosing = evaluator->outer_rows;
    for (size_t c = 0; c < rows->columns.count; c++)
        evaluator->outer[rows->columns.ids[c]] = rows->values[c][rows->row];
    bool changed = outer_snapshot_update(execution, &state->filled_for, right->outer);
    if (state->filled && !changed && !right->is_volatile) return true;
    exec_rewind(execution, right);
    evaluator->outer_rows = rows;
    bool ok = fill_right(state);
    evaluator->outer_rows = enclosing;
    return ok;
}

/* The rest of the left side need not be read then. A worker reads it all the same, as others may wait to send it their rows. */
static bool gives_nothing(const struct join_state *state)
{
    const struct plan *plan = state->base.plan;
    bool needs_right = plan->join == JOIN_INNER || plan->join == JOIN_SEMI || plan->join == JOIN_RIGHT;
    return plan->method == JOIN_HASH && needs_right && !plan->is_volatile && state->filled && state->right.count == 0 &&
           state->parts.current.depth == 0 && state->parts.filling == NULL && state->base.execution->task == NULL;
}

static bool next_left_batch(struct join_state *state, size_t wanted)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    if (state->ask == 0 && wanted >= BATCH_ROWS && !filter_right_scan(state)) return false;
    if (state->ask == 0 && wanted >= BATCH_ROWS && fills_first(state)) {
        state->left_unread = true;
        bool ok = fill_right(state);
        state->left_unread = false;
        if (!ok || state->left_ended) return ok;
    }
    /* Each batch costs a lookup join a round trip, so once it has had two, it puts small ones together. */
    if (plan->method == JOIN_LOOKUP && ++state->lookups > 2 && wanted >= BATCH_ROWS && !plan->is_volatile &&
        !state->ahead.has_rows && !read_left_ahead(state, 4 * BATCH_ROWS, BATCH_ROWS / 4))
        return false;
    state->ask = state->ask == 0 ? wanted : MAX(wanted, exec_ask_more(plan, state->ask));
    if (!(plan->method == JOIN_LATERAL ? next_lateral_row(state) : pull_left(state, state->ask, &state->left)))
        return false;
    state->left_row = 0;
    state->candidate = NO_ROW;
    state->row_matched = false;
    state->left_ended = state->left.count == 0;
    if (state->left_ended) return state->filled || !keeps_right(plan) || fill_right(state);
    arena_reset(&state->left_arena);
    state->first_matches = NULL;
    if (!eval_keys(state, 0, &state->left, &state->left_arena, state->left_keys)) return false;
    if (plan->method == JOIN_LOOKUP)
        scan_set_join_keys(op->execution, plan->inputs[1], state->left_keys, state->left.count);
    if (plan->method == JOIN_LATERAL) return fill_for_left_row(state);
    if (!(plan->method == JOIN_HASH && state->filled) && !fill_right(state)) return false;
    state->left_ended |= gives_nothing(state);
    return true;
}

/* ---- pairs ---- */

/* Pairs left rows with the right rows that have their keys, until there are `limit`. */
static void find_candidates(struct join_state *state, size_t limit, struct pairs *pairs)
{
    const struct plan *plan = state->base.plan;
    bool one_is_enough = plan->join == JOIN_SEMI || plan->join == JOIN_ANTI;
    bool marks_ends = plan->join != JOIN_INNER && plan->join != JOIN_RIGHT;
    for (bool resumed = true; state->left_row < state->left.count; state->left_row++, resumed = false) {
        bool searches = !(one_is_enough && resumed && state->row_matched);
        do {
            if (pairs->count == limit) return;
            if (!searches) state->candidate = NO_ROW;
            else if (state->candidate == NO_ROW) state->candidate = state->first_matches[state->left_row];
            else state->candidate = join_table_next(&state->right, state->candidate);
            if (state->candidate == NO_ROW && !marks_ends) break;
            pairs->left[pairs->count] = (uint32_t)state->left_row;
            pairs->right[pairs->count++] = state->candidate;
        } while (state->candidate != NO_ROW);
    }
}

/* `for_filter` asks for all columns, and otherwise only those of the result are filled. */
static void gather_right(struct join_state *state, const struct pairs *pairs, bool for_filter, struct batch *out)
{
    struct exec_operator *op = &state->base;
    for (size_t c = 0; c < state->right.width; c++) {
        size_t slot = state->left_width + state->right_slots[c];
        if (for_filter || op->is_picked[slot])
            out->columns[slot] = join_table_gather(&state->right, c, pairs->right, pairs->count, &op->scratch);
    }
    out->count = pairs->count;
}

static void gather_pairs(struct join_state *state, const struct pairs *pairs, struct batch *out)
{
    batch_gather_picked(&state->base, state->left.columns, state->left_width, pairs->left, pairs->count, out->columns);
    gather_right(state, pairs, false, out);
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
    batch_gather(&op->scratch, state->left.columns, state->left_width, real.left, real.count, work->columns);
    gather_right(state, &real, true, work);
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
            if (matches && state->right.tracks_matches) state->right.matched[right] = true;
        }
        pairs->left[kept] = pairs->left[i];
        pairs->right[kept] = right;
        kept += gives;
    }
    pairs->count = kept;
}

/* Joins left rows until it has looked at `limit` pairs. The result may be empty. */
static bool join_pairs(struct join_state *state, size_t limit, struct batch *out)
{
    struct exec_operator *op = &state->base;
    struct pairs pairs = new_pairs(&op->scratch, limit);
    const struct value *passes;
    find_candidates(state, limit, &pairs);
    if (!evaluator_work(exec_evaluator(op), pairs.count) || !test_candidates(state, &pairs, out, &passes)) return false;
    decide(state, &pairs, passes);
    gather_pairs(state, &pairs, out);
    return true;
}

/* The same without a filter and without repeated right keys, as along a foreign key. Then its first match alone decides
 * on a left row. If no left row is dropped, their columns need not be copied. */
static bool join_single_matches(struct join_state *state, size_t limit, struct batch *out)
{
    struct exec_operator *op = &state->base;
    enum join_kind kind = op->plan->join;
    bool gives_matched = kind != JOIN_ANTI;
    bool gives_unmatched = kind == JOIN_LEFT || kind == JOIN_FULL || kind == JOIN_ANTI;
    size_t first = state->left_row, row = first, end = state->left.count;
    const uint32_t *matches = state->first_matches;
    struct pairs pairs = new_pairs(&op->scratch, limit);
    for (; row < end && pairs.count < limit; row++) {
        pairs.left[pairs.count] = (uint32_t)row;
        pairs.right[pairs.count] = matches[row];
        pairs.count += matches[row] != NO_ROW ? gives_matched : gives_unmatched;
    }
    state->left_row = row;
    for (size_t i = 0; state->right.tracks_matches && i < pairs.count; i++)
        if (pairs.right[i] != NO_ROW) state->right.matched[pairs.right[i]] = true;
    if (pairs.count == row - first) {
        for (size_t c = 0; c < state->left_width; c++)
            out->columns[c] = op->is_picked[c] ? state->left.columns[c] + first : NULL;
        gather_right(state, &pairs, false, out);
    } else {
        gather_pairs(state, &pairs, out);
    }
    return evaluator_work(exec_evaluator(op), row - first);
}

static void give_unmatched_right(struct join_state *state, size_t wanted, struct batch *out)
{
    struct arena *scratch = &state->base.scratch;
    struct pairs pairs = new_pairs(scratch, wanted);
    for (size_t *at = &state->unmatched_position; *at < state->right.count && pairs.count < wanted; (*at)++) {
        pairs.left[pairs.count] = NO_ROW;
        pairs.right[pairs.count] = (uint32_t)*at;
        pairs.count += !state->right.matched[*at];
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
        if (state->first_matches == NULL)
            state->first_matches = join_table_find_all(&state->right, state->left_keys, state->left.count,
                                                       &state->left_arena);
        bool single = op->plan->filter == NULL && !join_table_keys_repeat(&state->right);
        if (!(single ? join_single_matches : join_pairs)(state, limit, out)) return false;
        if (out->count != 0) return true;
        arena_reset(&op->scratch);
    }
}

static void join_close(struct exec_operator *op)
{
    struct join_state *state = (struct join_state *)op;
    if (state->right.execution != NULL) join_table_clear(&state->right);
    arena_deinit(&state->left_arena);
    arena_deinit(&state->ahead.arena);
    spill_parts_clear(op, &state->parts);
}

const struct operator_class join_operator = {sizeof(struct join_state), join_start, join_next, join_close};
