/* sort.c - ORDER BY, which with a LIMIT keeps only the rows that can still matter.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/exec/exec_internal.h"

struct sort_state {
    struct exec_operator base;
    struct row_table *rows, *spare;
    struct row_order *order;
    size_t position;
};

/* Keeps the first `needed` rows, and frees the others. */
static bool cut(struct sort_state *state, size_t needed)
{
    struct row_table *all = state->rows;
    if (!row_table_sort(all, state->order, state->base.plan->keys.count)) return false;
    for (size_t i = 0; i < needed; i++) row_table_add(state->spare, all->rows[i], 0);
    row_table_clear(all);
    state->rows = state->spare;
    state->spare = all;
    return row_table_check_memory(state->rows);
}

/* After a cut, the last row that was kept is one that each later row must beat. */
static bool add_better_rows(struct sort_state *state, const struct batch *batch, size_t needed)
{
    struct exec_operator *op = &state->base;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->plan->width);
    for (size_t r = 0; r < batch->count; r++) {
        batch_read_row(batch->columns, op->plan->width, r, row);
        if (row_compare(state->order, op->plan->keys.count, row, state->rows->rows[needed - 1]) < 0)
            row_table_add(state->rows, row, 0);
    }
    arena_reset(&op->scratch);
    return row_table_check_memory(state->rows);
}

static bool sort_start(struct exec_operator *op)
{
    struct sort_state *state = (struct sort_state *)op;
    if (state->rows == NULL) {
        state->rows = row_table_new(op->execution, op->plan->width, 0);
        state->spare = row_table_new(op->execution, op->plan->width, 0);
        state->order = row_order_of(op->execution->arena, op->plan->keys);
    }
    row_table_clear(state->rows);
    state->position = 0;
    int64_t limit = -1, offset = 0;
    if (op->plan->exprs.count != 0 && !exec_limit_values(op, &limit, &offset)) return false;
    size_t needed = limit > 0 && limit < INT32_MAX && offset < INT32_MAX ? (size_t)(limit + offset) : 0;
    for (bool was_cut = false;;) {
        struct batch in;
        if (!exec_input(op, 0, BATCH_ROWS, &in)) return false;
        if (in.count == 0) return row_table_sort(state->rows, state->order, op->plan->keys.count);
        if (!(was_cut ? add_better_rows(state, &in, needed) : row_table_add_batch(state->rows, &in, NULL)))
            return false;
        if (needed == 0 || state->rows->count < 2 * needed + BATCH_ROWS) continue;
        if (!cut(state, needed)) return false;
        was_cut = true;
    }
}

static bool sort_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct sort_state *state = (struct sort_state *)op;
    row_table_give(state->rows, op->plan->width, &state->position, wanted, &op->scratch, out);
    if (out->count == 0) row_table_clear(state->rows);
    return true;
}

const struct operator_class sort_operator = {sizeof(struct sort_state), sort_start, sort_next};
