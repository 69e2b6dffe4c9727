/* operator.c - starts operators, and passes batches between them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/fiber_away.h"
#include "sql/exec/distribution.h"
#include "sql/exec/used_columns.h"

static const struct operator_class *const classes[] = {
    [PLAN_SCAN] = &scan_operator,
    [PLAN_VALUES] = &values_operator,
    [PLAN_FILTER] = &filter_operator,
    [PLAN_MAP] = &map_operator,
    [PLAN_EXPAND] = &expand_operator,
    [PLAN_JOIN] = &join_operator,
    [PLAN_AGGREGATE] = &aggregate_operator,
    [PLAN_WINDOW] = &window_operator,
    [PLAN_SORT] = &sort_operator,
    [PLAN_UNIQUE] = &unique_operator,
    [PLAN_LIMIT] = &limit_operator,
    [PLAN_APPEND] = &append_operator,
    [PLAN_INTERSECT] = &compare_sets_operator,
    [PLAN_EXCEPT] = &compare_sets_operator,
    [PLAN_RECURSE] = &recurse_operator,
    [PLAN_WORK_SCAN] = &work_scan_operator,
    [PLAN_CTE_SCAN] = &cte_scan_operator,
    [PLAN_LOCK] = &lock_operator,
    [PLAN_UPDATE] = &change_operator,
    [PLAN_DELETE] = &change_operator,
    [PLAN_INSERT] = &insert_operator,
    [PLAN_SOURCE] = &source_operator,
};

void execution_init(struct execution *execution, struct sql_runtime *runtime, const struct finished_plan *plan,
                    size_t column_count, struct arena *arena)
{
    *execution = (struct execution){
        .evaluator = {.outer = arena_alloc(arena, column_count * sizeof(struct value)),
                      .sites = ARENA_ARRAY(arena, void *, plan->site_count),
                      .site_arena = arena,
                      .run_subquery = exec_run_subquery},
        .runtime = runtime,
        .arena = arena,
        .row_checker = {arena},
        .plan = plan,
        .operators = ARENA_ARRAY(arena, struct exec_operator *, plan->operator_count),
        .subqueries = ARENA_ARRAY(arena, struct subquery_run *, plan->subquery_count),
    };
    exec_memory_init(execution);
    const struct plan *top = plan->root;
    while (top->kind == PLAN_MAP) top = top->inputs[0];
    execution->counted_change = top;
}

void execution_deinit(struct execution *execution)
{
    for (size_t i = 0; i < execution->plan->operator_count; i++) {
        struct exec_operator *op = execution->operators[i];
        if (op == NULL) continue;
        if (op->class->close != NULL) op->class->close(op);
        if (op->cte != NULL) exec_close_cte(op->cte);
        arena_deinit(&op->scratch);
    }
    for (struct row_table *table = execution->tables; table != NULL; table = table->next_table) row_table_clear(table);
}

struct exec_operator *exec_operator_of(struct execution *execution, const struct plan *plan)
{
    struct exec_operator *op = execution->operators[plan->number];
    if (op != NULL) return op;
    const struct operator_class *class = plan->kind == PLAN_EXCHANGE ? exec_distribution(execution)->exchange
                                                                     : classes[plan->kind];
    if (plan->kind == PLAN_APPEND && plan->keys.count != 0) class = &merge_operator;
    if (scan_is_nearest(plan->scan)) class = &nearest_operator;
    op = execution->operators[plan->number] = arena_zalloc(execution->arena, class->size);
    op->class = class;
    op->execution = execution;
    op->plan = plan;
    op->made.columns = ARENA_ARRAY(execution->arena, const struct value *, plan->width + plan->layout.count);
    op->picked = op->made.columns + plan->width;
    op->is_picked = ARENA_ARRAY(execution->arena, bool, plan->width);
    for (size_t i = 0; i < plan->layout.count; i++) op->is_picked[plan->picks[i]] = true;
    arena_init(&op->scratch, exec_scratch_limit(execution));
    return op;
}

void exec_rewind(struct execution *execution, const struct plan *plan)
{
    struct exec_operator *op = execution->operators[plan->number];
    if (op != NULL) op->started = false;
}

void exec_leave_loop(struct execution *execution) { fiber_leave_loop(execution->worker); }

void exec_return_to_loop(struct execution *execution)
{
    if (execution->worker == NULL) return;
    fiber_return_to_loop();
    execution->on_return(execution);
}

static bool start(struct exec_operator *op)
{
    for (size_t i = 0; i < op->plan->input_count; i++) exec_rewind(op->execution, op->plan->inputs[i]);
    if (op->plan->kind == PLAN_AGGREGATE || op->plan->kind == PLAN_MAP) scan_set_reader(op);
    op->started = true;
    op->ended = false;
    op->made.count = op->given = 0;
    if (op->execution->counts != NULL) op->execution->counts[op->plan->number].runs++;
    arena_reset(&op->scratch);
    return op->class->start == NULL || op->class->start(op);
}

static bool make_batch(struct exec_operator *op, size_t wanted)
{
    struct execution *execution = op->execution;
    if (!sql_check_stack(exec_error(op)) || (!op->started && !start(op))) return false;
    arena_reset(&op->scratch);
    op->made.count = op->given = 0;
    if (!op->ended && !op->class->next(op, wanted, &op->made)) return false;
    if (!row_checker_ok(&execution->row_checker, &execution->evaluator.context)) return false;
    if (op->made.count == 0) {
        op->ended = true;
        if (op->plan->outer.count == 0) arena_deinit(&op->scratch);
    }
    return evaluator_work(&execution->evaluator, op->made.count + 8);
}

static bool make_timed_batch(struct exec_operator *op, size_t wanted, struct operator_counts *counts)
{
    struct execution *execution = op->execution;
    uint64_t began_ns = runtime_clock_ns(execution->runtime), of_caller_ns = execution->subplan_ns;
    execution->subplan_ns = 0;
    bool ok = make_batch(op, wanted);
    counts->time_ns += runtime_clock_ns(execution->runtime) - began_ns;
    counts->subplan_ns += execution->subplan_ns;
    execution->subplan_ns = of_caller_ns;
    return ok;
}

bool exec_pull(struct execution *execution, const struct plan *plan, size_t wanted, struct batch *out)
{
    ASSERT(wanted != 0);
    struct exec_operator *op = exec_operator_of(execution, plan);
    struct operator_counts *counts = execution->counts != NULL ? &execution->counts[plan->number] : NULL;
    if ((!op->started || op->given == op->made.count) &&
        !(counts != NULL ? make_timed_batch(op, wanted, counts) : make_batch(op, wanted)))
        return false;
    *out = (struct batch){op->picked, MIN(wanted, op->made.count - op->given)};
    for (size_t i = 0; i < plan->layout.count && out->count != 0; i++)
        op->picked[i] = op->made.columns[plan->picks[i]] + op->given;
    op->given += out->count;
    if (counts != NULL) counts->rows += out->count;
    return true;
}

bool exec_pull_subplan(struct execution *execution, const struct plan *plan, size_t wanted, struct batch *out)
{
    if (execution->counts == NULL) return exec_pull(execution, plan, wanted, out);
    uint64_t before_ns = execution->counts[plan->number].time_ns;
    bool ok = exec_pull(execution, plan, wanted, out);
    execution->subplan_ns += execution->counts[plan->number].time_ns - before_ns;
    return ok;
}

void exec_give_back(struct execution *execution, const struct plan *plan, size_t count)
{
    struct exec_operator *op = exec_operator_of(execution, plan);
    ASSERT(count <= op->given);
    op->given -= count;
    if (execution->counts != NULL) execution->counts[plan->number].rows -= count;
}

size_t exec_ask_more(const struct plan *plan, size_t asked)
{
    return plan->is_volatile ? asked : MIN(2 * asked, BATCH_ROWS);
}

struct key_index exec_key_index(struct execution *execution, size_t key_count)
{
    struct sql_context *context = &execution->evaluator.context;
    /* With a secret seed, no data can be made to collide. No result depends on it. */
    if (key_count != 0 && execution->hash_seed == 0 && context->hooks != NULL && context->hooks->random != NULL) {
        context->hooks->random(context, &execution->hash_seed, sizeof execution->hash_seed);
        execution->hash_seed |= 1;
    }
    return (struct key_index){key_count, ARENA_ARRAY(execution->arena, enum representation, key_count),
                              execution->hash_seed, &execution->row_checker,
                              ARENA_ARRAY(execution->arena, struct row_types, key_count)};
}

void batch_gather(struct arena *arena, const struct value **from, size_t count, const uint32_t *rows, size_t row_count,
                  const struct value **to)
{
    for (size_t c = 0; c < count; c++) {
        const struct value *source = from[c];
        struct value *column = source != NULL ? arena_alloc(arena, row_count * sizeof *column) : NULL;
        for (size_t i = 0; source != NULL && i < row_count; i++)
            column[i] = rows[i] != NO_ROW ? source[rows[i]] : value_null();
        to[c] = column;
    }
}

void batch_gather_picked(struct exec_operator *op, const struct value **from, size_t count, const uint32_t *rows,
                         size_t row_count, const struct value **to)
{
    for (size_t c = 0; c < count; c++) to[c] = op->is_picked[c] ? from[c] : NULL;
    batch_gather(&op->scratch, to, count, rows, row_count, to);
}

bool batch_filter(struct exec_operator *op, const struct expr *condition, struct batch *batch, size_t width)
{
    uint32_t *rows;
    size_t count;
    if (condition == NULL || batch->count == 0) return true;
    if (!expr_select(exec_evaluator(op), condition, batch, &op->scratch, &rows, &count)) return false;
    if (count != batch->count && count != 0)
        batch_gather(&op->scratch, batch->columns, width, rows, count, batch->columns);
    batch->count = count;
    return true;
}
