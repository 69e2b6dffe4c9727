/* sets.c - DISTINCT, INTERSECT and EXCEPT, by hashing.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/exec/segments.h"
#include "query/exec/spill.h"

struct set_operator {
    struct exec_operator base;
    struct row_table *seen;
};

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
        batch_read_row(columns, keys.count, r, row);
        uint32_t hash = hashes[r];
        if (row_table_find(state->seen, row, hash) != NO_ROW) continue; /* an earlier row of this batch */
        if (state->full) {
            batch_read_row(in->columns, op->plan->width, r, row);
            if (!spill_parts_add(op, &state->parts, 0, hash, row, op->plan->width)) return false;
            continue;
        }
        row_table_add(state->seen, row, hash);
        kept[out->count++] = r;
    }
    batch_gather_picked(op, in->columns, op->plan->width, kept, out->count, out->columns);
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

static bool pull_side(struct exec_operator *op, size_t side, size_t wanted, struct batch *out)
{
    const struct plan *plan = op->plan;
    struct batch in;
    if (!exec_input(op, side, wanted, &in)) return false;
    for (size_t c = 0; c < plan->width; c++)
        out->columns[c] = in.columns[plan->exprs.items[side * plan->width + c]->slot];
    out->count = in.count;
    return true;
}

static bool compare_sets_start(struct exec_operator *op)
{
    struct set_operator *state = (struct set_operator *)op;
    size_t width = op->plan->width;
    if (state->seen == NULL) state->seen = row_table_new(op->execution, width + 1, width);
    for (size_t c = 0; c < width; c++) row_table_set_key(state->seen, c, op->plan->exprs.items[c]->type);
    row_table_clear(state->seen);
    struct batch in = {ARENA_ARRAY(&op->scratch, const struct value *, width)};
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, width + 1);
    do {
        if (!pull_side(op, 1, BATCH_ROWS, &in)) return false;
        for (size_t r = 0; r < in.count; r++) {
            bool added;
            batch_read_row(in.columns, width, r, row);
            row_table_intern(state->seen, row, &added)[width].i++;
        }
        if (!row_table_check_memory(state->seen)) return false;
    } while (in.count != 0);
    return true;
}

/* `row` has room for the count. */
static bool passes(struct set_operator *state, const struct value *row)
{
    const struct plan *plan = state->base.plan;
    if (plan->kind == PLAN_EXCEPT && !plan->all) {
        bool added;
        row_table_intern(state->seen, row, &added);
        return added;
    }
    uint32_t found = row_table_find(state->seen, row, row_table_hash(state->seen, row));
    struct value *count = found != NO_ROW ? &state->seen->rows[found][plan->width] : NULL;
    bool matched = count != NULL && count->i > 0;
    if (matched) count->i = plan->all ? count->i - 1 : 0;
    return matched == (plan->kind == PLAN_INTERSECT);
}

static bool compare_sets_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct set_operator *state = (struct set_operator *)op;
    size_t width = op->plan->width;
    for (;; wanted = exec_ask_more(op->plan, wanted)) {
        if (!pull_side(op, 0, wanted, out)) return false;
        if (out->count == 0) return true;
        struct value *row = ARENA_ARRAY(&op->scratch, struct value, width + 1);
        uint32_t *kept = arena_alloc(&op->scratch, out->count * sizeof *kept);
        size_t count = 0;
        for (uint32_t r = 0; r < out->count; r++) {
            batch_read_row(out->columns, width, r, row);
            if (passes(state, row)) kept[count++] = r;
        }
        out->count = count;
        if (count != 0) {
            batch_gather(&op->scratch, out->columns, width, kept, count, out->columns);
            return row_table_check_memory(state->seen);
        }
        arena_reset(&op->scratch);
    }
}

const struct operator_class compare_sets_operator = {sizeof(struct set_operator), compare_sets_start,
                                                     compare_sets_next};
