/* sort.c - ORDER BY, which with a LIMIT keeps only the rows that can still matter.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/nearest.h"
#include "sql/exec/segments.h"
#include "sql/exec/sort_bound.h"
#include "sql/exec/spill.h"

enum { WIDENING = 16 };

struct sort_state {
    struct exec_operator base;
    struct row_sorter sorter;
    struct row_table *spare;
    size_t position;
    size_t needed; /* rows; 0: all */
    struct segment_reader segments;
    /* For give_widening. */
    size_t taken;               /* of the rows that were sorted last */
    struct row_table *last_row; /* that it has given */
};

/* Keeps the first `needed` rows, and frees the others. */
static bool cut(struct sort_state *state, size_t needed)
{
    struct row_table *all = state->sorter.table;
    if (!row_table_sort(all, state->sorter.order, state->sorter.key_count)) return false;
    for (size_t i = 0; i < needed; i++) row_table_add(state->spare, all->rows[i], 0);
    row_table_clear(all);
    state->spare->sorted_types = all->sorted_types;
    state->sorter.table = state->spare;
    state->spare = all;
    return true;
}

/* After a cut, the last row that was kept is one that each later row must beat. Rows as keys have their types checked, so all
 * of them must be seen. */
static struct sort_bound bound_after_cut(const struct sort_state *state)
{
    const struct row_sorter *sorter = &state->sorter;
    const struct row_order *first = sorter->order;
    if (sorter->key_count == 0 || first->representation != REPR_INTEGER) return (struct sort_bound){0};
    struct value last = sorter->table->rows[state->needed - 1][first->slot];
    struct sort_bound bound = {!last.null, first->descending, sorter->key_count == 1, (size_t)first->slot, last.i};
    for (size_t k = 0; k < sorter->key_count; k++) bound.is_set &= !may_hold_rows(first[k].representation);
    return bound;
}

/* A sort of runs starts anew with each, so its bound does not last. */
static void tell_bound_to_input(struct sort_state *state)
{
    const struct plan *plan = state->base.plan, *input = plan->inputs[0];
    struct sort_bound bound = bound_after_cut(state);
    if (!bound.is_set || input->kind != PLAN_AGGREGATE || input->is_volatile || plan->presorted.count != 0) return;
    bound.column = (size_t)input->picks[bound.column];
    aggregate_set_bound(exec_operator_of(state->base.execution, input), bound);
}

static bool add_better_rows(struct sort_state *state, const struct batch *batch, size_t needed)
{
    struct exec_operator *op = &state->base;
    struct row_table *table = state->sorter.table;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->plan->width);
    struct sort_bound bound = bound_after_cut(state);
    for (size_t r = 0; r < batch->count; r++) {
        if (bound.is_set && sort_bound_rules_out(&bound, batch->columns[bound.column][r])) continue;
        batch_read_row(batch->columns, op->plan->width, r, row);
        if (!row_table_check_keys(table, state->sorter.order, state->sorter.key_count, &row, 1)) return false;
        if (row_compare(state->sorter.order, state->sorter.key_count, row, table->rows[needed - 1]) < 0)
            row_table_add(table, row, 0);
    }
    arena_reset(&op->scratch);
    return true;
}

static void sort_close(struct exec_operator *op) { row_sorter_clear(&((struct sort_state *)op)->sorter); }

/* Sorts the input, or its current segment. */
static bool sort_rows(struct sort_state *state)
{
    struct exec_operator *op = &state->base;
    struct row_sorter *sorter = &state->sorter;
    size_t needed = state->needed;
    for (bool was_cut = false;;) {
        struct batch in;
        if (!(op->plan->presorted.count != 0 ? segments_input(op, &state->segments, &in)
                                             : exec_input(op, 0, BATCH_ROWS, &in)))
            return false;
        bool cuts = needed != 0 && !row_sorter_has_spilled(sorter);
        if (in.count == 0)
            return cuts && sorter->table->count > needed ? cut(state, needed) : row_sorter_finish(sorter);
        if (!(cuts && was_cut ? add_better_rows(state, &in, needed) : row_table_add_batch(sorter->table, &in, NULL)))
            return false;
        if (cuts && sorter->table->count >= 2 * needed + BATCH_ROWS / 2) {
            if (!cut(state, needed)) return false;
            was_cut = true;
            tell_bound_to_input(state);
        }
        if (!row_sorter_make_room(sorter)) return false;
    }
}

static bool sort_start(struct exec_operator *op)
{
    struct sort_state *state = (struct sort_state *)op;
    struct row_sorter *sorter = &state->sorter;
    if (sorter->table == NULL) {
        *sorter = (struct row_sorter){op, row_table_new(op->execution, op->plan->width, 0),
                                      row_order_of(op->execution->arena, op->plan->keys), op->plan->keys.count};
        state->spare = row_table_new(op->execution, op->plan->width, 0);
        sorter->table->memory_kind = state->spare->memory_kind = MEMORY_SPILLABLE;
    }
    row_sorter_clear(sorter);
    state->position = 0;
    int64_t limit = -1, offset = 0;
    if (op->plan->exprs.count != 0 && !exec_limit_values(op, &limit, &offset)) return false;
    state->needed = limit > 0 && limit < INT32_MAX && offset < INT32_MAX ? (size_t)(limit + offset) : 0;
    if (op->plan->all) {
        if (state->last_row == NULL) state->last_row = row_table_new(op->execution, op->plan->width, 0);
        row_table_clear(state->last_row);
        state->taken = 0;
        nearest_widen(op, 0);
    }
    if (op->plan->presorted.count == 0) return sort_rows(state);
    segments_rewind(op, &state->segments);
    return true;
}

static bool give_sorted(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct sort_state *state = (struct sort_state *)op;
    for (;;) {
        if (!row_sorter_has_spilled(&state->sorter))
            row_table_give(state->sorter.table, op->plan->width, &state->position, wanted, &op->scratch, out);
        else if (!row_sorter_give(&state->sorter, wanted, &op->scratch, out)) return false;
        if (out->count != 0) return true;
        sort_close(op);
        state->position = 0;
        bool more = false;
        if (op->plan->presorted.count != 0 && !segments_next(op, &state->segments, wanted, &more)) return false;
        if (!more) return true;
        if (!sort_rows(state)) return false;
    }
}

static bool sort_more_rows(struct sort_state *state)
{
    struct exec_operator *op = &state->base;
    row_sorter_clear(&state->sorter);
    state->position = state->taken = 0;
    state->needed *= WIDENING;
    nearest_widen(op, state->needed);
    exec_rewind(op->execution, op->plan->inputs[0]);
    return sort_rows(state);
}

static void drop_given_rows(struct sort_state *state, struct batch *batch)
{
    size_t width = state->base.plan->width, given = 0;
    struct value *row = ARENA_ARRAY(&state->base.scratch, struct value, width);
    for (; given < batch->count && state->last_row->count != 0; given++) {
        batch_read_row(batch->columns, width, given, row);
        if (row_compare(state->sorter.order, state->sorter.key_count, row, state->last_row->rows[0]) > 0) break;
    }
    batch->count -= given;
    if (batch->count == 0) return;
    for (size_t c = 0; c < width; c++) batch->columns[c] += given;
    batch_read_row(batch->columns, width, batch->count - 1, row);
    row_table_clear(state->last_row);
    row_table_add(state->last_row, row, 0);
}

/* A sort with `all` lies between a search of vectors and a lock. The lock may drop rows, and then asks for more than the LIMIT. So
 * the search runs again for more rows. No two rows have equal keys, so the new ones are those after the last that was given. */
static bool give_widening(struct sort_state *state, size_t wanted, struct batch *out)
{
    for (;; arena_reset(&state->base.scratch)) {
        if (state->taken == state->needed && !sort_more_rows(state)) return false;
        if (!give_sorted(&state->base, MIN(wanted, state->needed - state->taken), out)) return false;
        if (out->count == 0) return true;
        state->taken += out->count;
        drop_given_rows(state, out);
        if (out->count != 0) return true;
        if (!evaluator_work(exec_evaluator(&state->base), wanted)) return false;
    }
}

static bool sort_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct sort_state *state = (struct sort_state *)op;
    return op->plan->all && state->needed != 0 ? give_widening(state, wanted, out) : give_sorted(op, wanted, out);
}

const struct operator_class sort_operator = {sizeof(struct sort_state), sort_start, sort_next, sort_close};
