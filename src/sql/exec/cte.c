/* cte.c - WITH queries whose rows are kept, and recursive ones.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/row_spool.h"
#include "sql/exec/spill.h"

/* The rows of a WITH query, computed only as far as some reader has asked. Once memory is short, further rows go to the spool.
 * The earlier ones stay, as readers' batches point at them. */
struct cte_run {
    struct row_table *rows;
    struct row_spool spool;
    struct value *row; /* room for one */
    struct outer_snapshot outer;
    bool complete;
};

struct reader_state {
    struct exec_operator base;
    size_t position;
    struct spool_reader spooled;
};

static struct cte_run *run_of(struct execution *execution, const struct cte *cte)
{
    struct exec_operator *root = exec_operator_of(execution, cte->finished);
    if (root->cte == NULL) {
        root->cte = ARENA_NEW(execution->arena, struct cte_run);
        root->cte->rows = row_table_new(execution, cte->results.count, 0);
        root->cte->rows->memory_kind = MEMORY_SPILLABLE;
        root->cte->spool.width = cte->results.count;
        root->cte->row = ARENA_ARRAY(execution->arena, struct value, cte->results.count + 1);
    }
    return root->cte;
}

void exec_close_cte(struct cte_run *run) { row_spool_clear(&run->spool); }

/* A recursion may never end, and must not fill the disk. */
static bool check_recursion(struct exec_operator *root)
{
    size_t bytes_max = runtime_memory_bytes_max(exec_runtime(root));
    if (root->plan->kind != PLAN_RECURSE || root->cte->rows->counted_bytes + root->cte->spool.bytes <= bytes_max)
        return true;
    return sql_fail(exec_error(root), "53200", "the rows of a recursive query do not fit into cairn.statement_memory");
}

static bool spool_row(struct exec_operator *root)
{
    struct row_spool *spool = &root->cte->spool;
    uint64_t before = spool->file.bytes;
    spool->data = exec_data(root);
    spill_file_count_for(&spool->file, exec_runtime(root)->data);
    if (!row_spool_add(spool, root->cte->row, exec_error(root))) return false;
    if (root->execution->counts != NULL)
        root->execution->counts[root->plan->number].spilled_bytes += spool->file.bytes - before;
    return true;
}

static bool keep_batch(struct exec_operator *root, const struct batch *in, const int *slots)
{
    struct cte_run *run = root->cte;
    struct row_table *table = run->rows;
    bool spills = run->spool.count != 0 || row_table_is_full(table);
    for (size_t r = 0; r < in->count; r++) {
        for (size_t c = 0; c < table->width; c++) run->row[c] = in->columns[slots[c]][r];
        if (spills) {
            if (!spool_row(root)) return false;
            continue;
        }
        row_table_add(table, run->row, 0);
        if (table->arena.bytes <= table->counted_bytes) continue;
        if (!row_table_check_memory(table)) return false;
        spills = row_table_is_full(table);
    }
    return row_table_check_memory(table) && check_recursion(root);
}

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
    bool ok = exec_pull(execution, cte->finished, wanted, &in);
    swap_outer_values(execution, cte);
    if (!ok) return false;
    run->complete = in.count == 0;
    return (cte->modifies && cte->references == 0) ||
           keep_batch(exec_operator_of(execution, cte->finished), &in, cte->result_slots);
}

bool exec_finish_cte(struct execution *execution, const struct cte *cte)
{
    while (!run_of(execution, cte)->complete)
        if (!compute_more(execution, cte, BATCH_ROWS)) return false;
    return true;
}

static void cte_scan_close(struct exec_operator *op) { spool_reader_clear(&((struct reader_state *)op)->spooled); }

static bool cte_scan_start(struct exec_operator *op)
{
    const struct cte *cte = op->plan->cte;
    struct cte_run *run = run_of(op->execution, cte);
    ((struct reader_state *)op)->position = 0;
    cte_scan_close(op);
    if (cte->finished->outer.count != 0 && outer_snapshot_update(op->execution, &run->outer, cte->finished->outer)) {
        row_table_clear(run->rows);
        row_spool_clear(&run->spool);
        run->complete = false;
        exec_rewind(op->execution, cte->finished);
    }
    return !cte->modifies || exec_finish_cte(op->execution, cte);
}

static bool give_spooled(struct reader_state *state, const struct cte_run *run, size_t wanted, struct batch *out)
{
    struct exec_operator *op = &state->base;
    const struct value *rows;
    size_t number = state->position - run->rows->count;
    if (number == run->spool.count) return true;
    if (!row_spool_read(&run->spool, &state->spooled, number, &rows, exec_error(op))) return false;
    size_t count = out->count = MIN(wanted, state->spooled.first + state->spooled.count - number);
    struct value *values = batch_allocate(&op->scratch, out->columns, op->plan->width, count);
    for (size_t r = 0; r < count; r++)
        for (size_t c = 0; c < op->plan->width; c++) values[c * count + r] = rows[r * run->spool.width + c];
    state->position += count;
    return true;
}

static bool cte_scan_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct cte_run *run = run_of(op->execution, op->plan->cte);
    size_t *position = &((struct reader_state *)op)->position;
    if (*position == run->rows->count + run->spool.count && !run->complete &&
        !compute_more(op->execution, op->plan->cte, wanted))
        return false;
    if (*position >= run->rows->count) return give_spooled((struct reader_state *)op, run, wanted, out);
    row_table_give(run->rows, op->plan->width, position, wanted, &op->scratch, out);
    return true;
}

const struct operator_class cte_scan_operator = {sizeof(struct reader_state), cte_scan_start, cte_scan_next,
                                                 cte_scan_close};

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
