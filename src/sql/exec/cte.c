/* cte.c - WITH queries whose rows are kept, and recursive ones.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/operator.h"

/* The rows of a WITH query, computed only as far as some reader has asked. */
struct cte_run {
    struct row_table *rows;
    struct outer_snapshot outer;
    bool complete;
};

struct reader_state {
    struct exec_operator base;
    size_t position;
};

static struct cte_run *run_of(struct execution *execution, const struct cte *cte)
{
    struct exec_operator *root = exec_operator_of(execution, cte->finished);
    if (root->cte == NULL) {
        root->cte = ARENA_NEW(execution->arena, struct cte_run);
        root->cte->rows = row_table_new(execution, cte->results.count, 0);
    }
    return root->cte;
}

static bool compute_more(struct execution *execution, const struct cte *cte, size_t wanted)
{
    struct cte_run *run = run_of(execution, cte);
    struct batch in;
    if (!exec_pull(execution, cte->finished, wanted, &in)) return false;
    run->complete = in.count == 0;
    return (cte->modifies && cte->references == 0) || row_table_add_batch(run->rows, &in, cte->result_slots);
}

bool exec_finish_cte(struct execution *execution, const struct cte *cte)
{
    while (!run_of(execution, cte)->complete)
        if (!compute_more(execution, cte, BATCH_ROWS)) return false;
    return true;
}

static bool cte_scan_start(struct exec_operator *op)
{
    const struct cte *cte = op->plan->cte;
    struct cte_run *run = run_of(op->execution, cte);
    ((struct reader_state *)op)->position = 0;
    if (cte->finished->outer.count != 0 && outer_snapshot_update(op->execution, &run->outer, cte->finished->outer)) {
        row_table_clear(run->rows);
        run->complete = false;
        exec_rewind(op->execution, cte->finished);
    }
    /* One with outer columns is computed at once, while the values that it points at are still there. */
    return (!cte->modifies && cte->finished->outer.count == 0) || exec_finish_cte(op->execution, cte);
}

static bool cte_scan_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct cte_run *run = run_of(op->execution, op->plan->cte);
    size_t *position = &((struct reader_state *)op)->position;
    if (*position == run->rows->count && !run->complete && !compute_more(op->execution, op->plan->cte, wanted))
        return false;
    row_table_give(run->rows, op->plan->width, position, wanted, &op->scratch, out);
    return true;
}

const struct operator_class cte_scan_operator = {sizeof(struct reader_state), cte_scan_start, cte_scan_next};

/* ---- recursion ---- */

struct recurse_state {
    struct exec_operator base;
    struct row_table *last_round, *this_round, *seen;
    size_t input; /* 0 for the non-recursive term */
    int64_t round;
};

static bool recurse_start(struct exec_operator *op)
{
    struct recurse_state *state = (struct recurse_state *)op;
    size_t width = op->plan->width;
    if (state->seen == NULL) {
        state->last_round = row_table_new(op->execution, width, 0);
        state->this_round = row_table_new(op->execution, width, 0);
        size_t count = plan_compared_count(op->plan);
        state->seen = row_table_new(op->execution, count, count);
        for (size_t k = 0; k < count; k++)
            row_table_set_key(state->seen, k, op->plan->exprs.items[plan_compared_at(op->plan, k)]->type);
    }
    row_table_clear(state->last_round);
    row_table_clear(state->this_round);
    row_table_clear(state->seen);
    state->input = 0;
    return true;
}

static void next_round(struct recurse_state *state)
{
    struct row_table *done = state->last_round;
    state->last_round = state->this_round;
    state->this_round = done;
    row_table_clear(done);
    state->input = 1;
    state->round = (int64_t)++state->base.execution->rounds;
    exec_rewind(state->base.execution, state->base.plan->inputs[1]);
}

static bool recurse_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct recurse_state *state = (struct recurse_state *)op;
    const struct plan *plan = op->plan;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, plan->width);
    struct value *keys = ARENA_ARRAY(&op->scratch, struct value, plan->width);
    while (out->count == 0) {
        struct batch in;
        exec_evaluator(op)->outer[plan->cte->round_column] = value_int(state->round);
        if (!exec_input(op, state->input, wanted, &in)) return false;
        if (in.count == 0) {
            /* A term that does not read the last round is an ordinary second term of a UNION. */
            bool repeats = column_set_has(plan->inputs[1]->outer, plan->cte->round_column);
            if (repeats ? state->this_round->count == 0 : state->input == 1) return true;
            next_round(state);
            continue;
        }
        size_t position = state->this_round->count;
        for (size_t r = 0; r < in.count; r++) {
            bool added = true;
            for (size_t c = 0; c < plan->width; c++)
                row[c] = in.columns[plan->exprs.items[state->input * plan->width + c]->slot][r];
            for (size_t k = 0; !plan->all && k < plan_compared_count(plan); k++)
                keys[k] = row[plan_compared_at(plan, k)];
            if (!plan->all) row_table_intern(state->seen, keys, &added);
            if (added) row_table_add(state->this_round, row, 0);
        }
        if (!row_table_check_memory(state->seen) || !row_table_check_memory(state->this_round)) return false;
        if (position != state->this_round->count)
            row_table_give(state->this_round, plan->width, &position, in.count, &op->scratch, out);
    }
    return true;
}

const struct operator_class recurse_operator = {sizeof(struct recurse_state), recurse_start, recurse_next};

static bool work_scan_start(struct exec_operator *op)
{
    ((struct reader_state *)op)->position = 0;
    return true;
}

static bool work_scan_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    const struct plan *recursion = op->plan->cte->finished;
    ASSERT(recursion->kind == PLAN_RECURSE);
    const struct recurse_state *state = (const struct recurse_state *)exec_operator_of(op->execution, recursion);
    row_table_give(state->last_round, op->plan->width, &((struct reader_state *)op)->position, wanted, &op->scratch,
                   out);
    return true;
}

const struct operator_class work_scan_operator = {sizeof(struct reader_state), work_scan_start, work_scan_next};
