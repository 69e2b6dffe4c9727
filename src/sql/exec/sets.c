/* sets.c - DISTINCT, INTERSECT and EXCEPT, by hashing.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/segments.h"
#include "sql/exec/spill.h"

/* Once the table of seen keys is full, rows with other keys are put aside for a later pass. */
struct unique_state {
    struct exec_operator base;
    struct row_table *seen;
    struct spill_parts parts;
    struct segment_reader segments;
    bool full;
};

static void unique_close(struct exec_operator *op) { spill_parts_clear(op, &((struct unique_state *)op)->parts); }

static bool unique_start(struct exec_operator *op)
{
    struct unique_state *state = (struct unique_state *)op;
    struct sort_keys keys = op->plan->keys;
    if (state->seen == NULL) state->seen = row_table_new(op->execution, keys.count, keys.count);
    for (size_t k = 0; k < keys.count; k++) row_table_set_key(state->seen, k, keys.items[k].column->type);
    row_table_clear(state->seen);
    state->seen->memory_kind = op->plan->in_order && op->plan->presorted.count == 0 ? MEMORY_PINNED : MEMORY_SPILLABLE;
    if (op->plan->presorted.count != 0) segments_rewind(op, &state->segments);
    state->full = false;
    unique_close(op);
    return true;
}

static bool keep_new_rows(struct unique_state *state, const struct batch *in, struct batch *out)
{
    struct exec_operator *op = &state->base;
    struct sort_keys keys = op->plan->keys;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, MAX(keys.count, op->plan->width));
    uint32_t *kept = arena_alloc(&op->scratch, in->count * sizeof *kept);
    uint32_t *found = arena_alloc(&op->scratch, in->count * sizeof *found);
    const struct value **columns = ARENA_ARRAY(&op->scratch, const struct value *, keys.count);
    for (size_t k = 0; k < keys.count; k++) columns[k] = in->columns[keys.items[k].column->slot];
    const uint32_t *hashes = row_table_find_all(state->seen, columns, in->count, &op->scratch, found);
    for (uint32_t r = 0; r < in->count; r++) {
        if (found[r] != NO_ROW) continue;
        size_t seen_count = state->seen->count;
        if (state->full) {
            batch_read_row(in->columns, op->plan->width, r, row);
            if (!spill_parts_add(op, &state->parts, 0, hashes[r], row, op->plan->width)) return false;
        } else if (row_table_intern_keys(state->seen, columns, r, hashes[r]) == seen_count) {
            kept[out->count++] = r;
        }
    }
    batch_gather_picked(op, in->columns, op->plan->width, kept, out->count, out->columns);
    if (op->plan->adjacent) { /* only the last row's keys can come again */
        batch_read_row(columns, keys.count, in->count - 1, row);
        row_table_clear(state->seen);
        row_table_add(state->seen, row, hashes[in->count - 1]);
    }
    if (!row_table_check_memory(state->seen)) return false;
    state->full |= row_table_is_full(state->seen);
    return true;
}

static bool unique_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct unique_state *state = (struct unique_state *)op;
    bool by_segments = op->plan->presorted.count != 0;
    for (bool more = true; more && out->count == 0; wanted = exec_ask_more(op->plan, wanted)) {
        struct batch in;
        arena_reset(&op->scratch);
        if (!(by_segments && state->parts.current.depth == 0
                  ? segments_input(op, &state->segments, &in)
                  : spill_parts_input(op, &state->parts, 0, op->plan->width, wanted, &in)))
            return false;
        if (in.count != 0 ? !keep_new_rows(state, &in, out) : !spill_parts_next(op, &state->parts, &more)) return false;
        if (in.count != 0) continue;
        row_table_clear(state->seen);
        state->full = false;
        if (more || !by_segments) continue;
        unique_close(op);
        if (!segments_next(op, &state->segments, wanted, &more)) return false;
    }
    return true;
}

const struct operator_class unique_operator = {sizeof(struct unique_state), unique_start, unique_next, unique_close};

/* ---- INTERSECT and EXCEPT: the right rows are counted, and the left ones stream past them ---- */

/* Once the table is full, rows that it lacks are put aside, from both sides. So all equal rows are in the same pass. */
struct comparison_state {
    struct exec_operator base;
    struct row_table *seen; /* the compared columns of rows, each with a count */
    struct value *keys;     /* room for one of those */
    struct spill_parts parts;
    bool full;
};

static bool pull_side(struct comparison_state *state, size_t side, size_t wanted, struct batch *out)
{
    const struct plan *plan = state->base.plan;
    struct batch in;
    if (!spill_parts_input(&state->base, &state->parts, side, plan->width, wanted, &in)) return false;
    for (size_t c = 0; c < plan->width && in.count != 0; c++)
        out->columns[c] =
            in.columns[state->parts.current.depth == 0 ? (size_t)plan->exprs.items[side * plan->width + c]->slot : c];
    out->count = in.count;
    return true;
}

static bool check_room(struct comparison_state *state)
{
    if (!row_table_check_memory(state->seen)) return false;
    state->full |= row_table_is_full(state->seen);
    return true;
}

/* Returns the row's compared columns, followed by a count of 0. */
static const struct value *keys_of(struct comparison_state *state, const struct value *row)
{
    const struct plan *plan = state->base.plan;
    if (plan->compared.count == 0) return row;
    for (size_t k = 0; k < plan->compared.count; k++) state->keys[k] = row[plan->compared.ids[k]];
    return state->keys;
}

static bool count_right_rows(struct comparison_state *state)
{
    struct exec_operator *op = &state->base;
    size_t width = op->plan->width, count_at = plan_compared_count(op->plan);
    struct batch in = {ARENA_ARRAY(&op->scratch, const struct value *, width)};
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, width + 1);
    row_table_clear(state->seen);
    state->full = false;
    do {
        if (!pull_side(state, 1, BATCH_ROWS, &in)) return false;
        for (size_t r = 0; r < in.count; r++) {
            batch_read_row(in.columns, width, r, row);
            const struct value *keys = keys_of(state, row);
            uint32_t hash = row_table_hash(state->seen, keys), found = row_table_find(state->seen, keys, hash);
            if (found != NO_ROW) state->seen->rows[found][count_at].i++;
            else if (!state->full) row_table_add(state->seen, keys, hash)[count_at].i++;
            else if (!spill_parts_add(op, &state->parts, 1, hash, row, width)) return false;
        }
        if (!check_room(state)) return false;
    } while (in.count != 0);
    return true;
}

static void compare_sets_close(struct exec_operator *op)
{
    spill_parts_clear(op, &((struct comparison_state *)op)->parts);
}

static bool compare_sets_start(struct exec_operator *op)
{
    struct comparison_state *state = (struct comparison_state *)op;
    size_t count = plan_compared_count(op->plan);
    if (state->seen == NULL) {
        state->seen = row_table_new(op->execution, count + 1, count);
        state->keys = ARENA_ARRAY(op->execution->arena, struct value, count + 1);
    }
    state->seen->memory_kind = MEMORY_SPILLABLE;
    for (size_t k = 0; k < count; k++)
        row_table_set_key(state->seen, k, op->plan->exprs.items[plan_compared_at(op->plan, k)]->type);
    compare_sets_close(op);
    return count_right_rows(state);
}

/* `row` has room for the count, which is 0. */
static bool judge_row(struct comparison_state *state, const struct value *row, bool *out_passes)
{
    const struct plan *plan = state->base.plan;
    const struct value *keys = keys_of(state, row);
    uint32_t hash = row_table_hash(state->seen, keys), found = row_table_find(state->seen, keys, hash);
    *out_passes = false;
    if (found == NO_ROW && state->full) return spill_parts_add(&state->base, &state->parts, 0, hash, row, plan->width);
    if (plan->kind == PLAN_EXCEPT && !plan->all) {
        *out_passes = found == NO_ROW;
        if (*out_passes) row_table_add(state->seen, keys, hash);
        return true;
    }
    struct value *count = found != NO_ROW ? &state->seen->rows[found][plan_compared_count(plan)] : NULL;
    bool matched = count != NULL && count->i > 0;
    if (matched) count->i = plan->all ? count->i - 1 : 0;
    *out_passes = matched == (plan->kind == PLAN_INTERSECT);
    return true;
}

static bool keep_passing_rows(struct comparison_state *state, struct batch *batch)
{
    struct arena *scratch = &state->base.scratch;
    size_t width = state->base.plan->width, count = 0;
    struct value *row = ARENA_ARRAY(scratch, struct value, width + 1);
    uint32_t *kept = arena_alloc(scratch, batch->count * sizeof *kept);
    for (uint32_t r = 0; r < batch->count; r++) {
        bool passes;
        batch_read_row(batch->columns, width, r, row);
        if (!judge_row(state, row, &passes)) return false;
        if (passes) kept[count++] = r;
    }
    batch->count = count;
    batch_gather(scratch, batch->columns, width, kept, count, batch->columns);
    return check_room(state);
}

static bool compare_sets_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct comparison_state *state = (struct comparison_state *)op;
    for (bool more = true; more && out->count == 0; wanted = exec_ask_more(op->plan, wanted)) {
        arena_reset(&op->scratch);
        if (!pull_side(state, 0, wanted, out)) return false;
        if (out->count != 0 ? !keep_passing_rows(state, out)
                            : !spill_parts_next(op, &state->parts, &more) || (more && !count_right_rows(state)))
            return false;
    }
    return true;
}

const struct operator_class compare_sets_operator = {sizeof(struct comparison_state), compare_sets_start,
                                                     compare_sets_next, compare_sets_close};
