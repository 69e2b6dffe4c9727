/* cte.c - WITH queries whose rows are kept, and recursive ones.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/kept_rows.h"

/* The rows of a WITH query, computed only as far as some reader has asked. */
struct cte_run {
    struct kept_rows rows;
    struct outer_snapshot outer;
    bool complete;
};

struct reader_state {
    struct exec_operator base;
    struct kept_reader reader;
};

static bool give_kept_rows(struct reader_state *state, const struct kept_rows *rows, size_t wanted, struct batch *out)
{
    return kept_rows_give(rows, &state->reader, state->base.plan->width, wanted, &state->base.scratch, out);
}

static void reader_close(struct exec_operator *op) { kept_reader_clear(&((struct reader_state *)op)->reader); }

static bool reader_start(struct exec_operator *op)
{
    reader_close(op);
    return true;
}

/* ---- WITH queries ---- */

static struct cte_run *run_of(struct execution *execution, const struct cte *cte)
{
    struct exec_operator *root = exec_operator_of(execution, cte->finished);
    if (root->cte == NULL) {
        root->cte = ARENA_NEW(execution->arena, struct cte_run);
        root->cte->rows = kept_rows_new(execution, cte->finished, cte->results.count);
    }
    return root->cte;
}

void exec_close_cte(struct cte_run *run) { row_spool_clear(&run->rows.spool); }

/* A reader may ask for more rows when the outer columns point at other memory, so the query always sees the snapshot's copies. */
static void swap_outer_values(struct execution *execution, const struct cte *cte)
{
    const struct row_table *copies = run_of(execution, cte)->outer.values;
    for (size_t i = 0; copies != NULL && i < cte->finished->outer.count; i++) {
        struct value *outer = &execution->evaluator.outer[cte->finished->outer.ids[i]], other = *outer;
        *outer = copies->rows[i][0];
        copies->rows[i][0] = other;
    }
}

static bool compute_more(struct execution *execution, const struct cte *cte, size_t wanted)
{
    struct cte_run *run = run_of(execution, cte);
    struct batch in;
    swap_outer_values(execution, cte);
    bool ok = exec_pull_subplan(execution, cte->finished, wanted, &in);
    swap_outer_values(execution, cte);
    if (!ok) return false;
    run->complete = in.count == 0;
    return (cte->modifies && cte->references == 0) || kept_rows_add_batch(&run->rows, &in, cte->result_slots);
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
    reader_start(op);
    if (cte->finished->outer.count != 0 && outer_snapshot_update(op->execution, &run->outer, cte->finished->outer)) {
        kept_rows_clear(&run->rows);
        run->complete = false;
        exec_rewind(op->execution, cte->finished);
    }
    return !cte->modifies || exec_finish_cte(op->execution, cte);
}

static bool cte_scan_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct reader_state *state = (struct reader_state *)op;
    struct cte_run *run = run_of(op->execution, op->plan->cte);
    if (state->reader.position == kept_rows_count(&run->rows) && !run->complete &&
        !compute_more(op->execution, op->plan->cte, wanted))
        return false;
    return give_kept_rows(state, &run->rows, wanted, out);
}

const struct operator_class cte_scan_operator = {sizeof(struct reader_state), cte_scan_start, cte_scan_next,
                                                 reader_close};

/* ---- recursion ---- */

struct recurse_state {
    struct exec_operator base;
    struct kept_rows last_round, this_round;
    struct row_table *seen;
    size_t input; /* 0 for the non-recursive term */
    int64_t round;
};

static bool recurse_start(struct exec_operator *op)
{
    struct recurse_state *state = (struct recurse_state *)op;
    size_t width = op->plan->width;
    if (state->seen == NULL) {
        state->last_round = kept_rows_new(op->execution, op->plan, width);
        state->this_round = kept_rows_new(op->execution, op->plan, width);
        size_t count = plan_compared_count(op->plan);
        state->seen = row_table_new(op->execution, count, count);
        for (size_t k = 0; k < count; k++)
            row_table_set_key(state->seen, k, op->plan->exprs.items[plan_compared_at(op->plan, k)]->type);
    }
    kept_rows_clear(&state->last_round);
    kept_rows_clear(&state->this_round);
    row_table_clear(state->seen);
    state->input = 0;
    return true;
}

static void next_round(struct recurse_state *state)
{
    struct kept_rows done = state->last_round;
    state->last_round = state->this_round;
    state->this_round = done;
    kept_rows_clear(&state->this_round);
    state->input = 1;
    state->round = (int64_t)++state->base.execution->rounds;
    exec_rewind(state->base.execution, state->base.plan->inputs[1]);
}

static bool recurse_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct recurse_state *state = (struct recurse_state *)op;
    const struct plan *plan = op->plan;
    while (out->count == 0) {
        arena_reset(&op->scratch);
        struct value *row = ARENA_ARRAY(&op->scratch, struct value, plan->width);
        struct value *keys = ARENA_ARRAY(&op->scratch, struct value, plan->width);
        struct batch in;
        exec_evaluator(op)->outer[plan->cte->round_column] = value_int(state->round);
        if (!exec_input(op, state->input, wanted, &in)) return false;
        if (in.count == 0) {
            /* A term that does not read the last round is an ordinary second term of a UNION. */
            bool repeats = column_set_has(plan->inputs[1]->outer, plan->cte->round_column);
            if (repeats ? kept_rows_count(&state->this_round) == 0 : state->input == 1) return true;
            next_round(state);
            continue;
        }
        struct value *values = batch_allocate(&op->scratch, out->columns, plan->width, in.count);
        for (size_t r = 0; r < in.count; r++) {
            bool added = true;
            for (size_t c = 0; c < plan->width; c++)
                row[c] = in.columns[plan->exprs.items[state->input * plan->width + c]->slot][r];
            for (size_t k = 0; !plan->all && k < plan_compared_count(plan); k++)
                keys[k] = row[plan_compared_at(plan, k)];
            if (!plan->all) row_table_intern(state->seen, keys, &added);
            if (!added) continue;
            if (!kept_rows_add(&state->this_round, row)) return false;
            for (size_t c = 0; c < plan->width; c++) values[c * in.count + out->count] = row[c];
            out->count++;
        }
        if (!row_table_check_memory(state->seen) || !kept_rows_check_memory(&state->this_round)) return false;
    }
    return true;
}

static void recurse_close(struct exec_operator *op)
{
    struct recurse_state *state = (struct recurse_state *)op;
    row_spool_clear(&state->last_round.spool);
    row_spool_clear(&state->this_round.spool);
}

const struct operator_class recurse_operator = {sizeof(struct recurse_state), recurse_start, recurse_next,
                                                recurse_close};

static bool work_scan_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    const struct plan *recursion = op->plan->cte->finished;
    ASSERT(recursion->kind == PLAN_RECURSE);
    const struct recurse_state *state = (const struct recurse_state *)exec_operator_of(op->execution, recursion);
    return give_kept_rows((struct reader_state *)op, &state->last_round, wanted, out);
}

const struct operator_class work_scan_operator = {sizeof(struct reader_state), reader_start, work_scan_next,
                                                  reader_close};
