/* merge.c - a UNION ALL that keeps the order which all its inputs have.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/spill.h"

struct merged_input {
    struct batch batch;
    size_t position, ask;
};

struct merge_state {
    struct exec_operator base;
    struct row_merger merger;
    struct row_order *order;
    struct merged_input *inputs;
    size_t wanted;
};

static bool read_input(void *context, size_t source, struct value *row, bool *out_found)
{
    struct merge_state *state = context;
    const struct plan *plan = state->base.plan;
    struct merged_input *input = &state->inputs[source];
    if (input->position == input->batch.count) {
        input->ask = MIN(MAX(2 * input->ask, state->wanted), BATCH_ROWS);
        input->position = 0;
        if (!exec_input(&state->base, source, input->ask, &input->batch)) return false;
    }
    *out_found = input->batch.count != 0;
    for (size_t c = 0; c < plan->width && *out_found; c++)
        row[c] = input->batch.columns[plan->exprs.items[source * plan->width + c]->slot][input->position];
    input->position += *out_found;
    return true;
}

static void merge_close(struct exec_operator *op) { row_merger_clear(&((struct merge_state *)op)->merger); }

static bool merge_start(struct exec_operator *op)
{
    struct merge_state *state = (struct merge_state *)op;
    const struct plan *plan = op->plan;
    if (state->inputs == NULL) {
        state->inputs = ARENA_ARRAY(op->execution->arena, struct merged_input, plan->input_count);
        state->order = ARENA_ARRAY(op->execution->arena, struct row_order, plan->keys.count);
    }
    for (size_t k = 0; k < plan->keys.count; k++) {
        const struct sort_key *key = &plan->keys.items[k];
        state->order[k] = (struct row_order){column_list_find(plan->produces, key->column->number),
                                             type_representation(key->column->type), key->descending, key->nulls_first};
        ASSERT(state->order[k].slot >= 0);
    }
    merge_close(op);
    state->merger = (struct row_merger){state->order,      plan->keys.count, plan->width,
                                        plan->input_count, read_input,       state};
    memset(state->inputs, 0, plan->input_count * sizeof *state->inputs);
    return true;
}

static bool merge_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct merge_state *state = (struct merge_state *)op;
    state->wanted = wanted;
    return row_merger_give(&state->merger, wanted, &op->scratch, out);
}

const struct operator_class merge_operator = {sizeof(struct merge_state), merge_start, merge_next, merge_close};
