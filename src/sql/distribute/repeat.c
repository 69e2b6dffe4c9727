/* repeat.c - what follows the loss of a worker.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The gather can't tell why a worker is gone, so the worker's own task may have ended its node. That task is therefore never sent to
 * a further node, which it might end too. Only the client's node repeats it, and a crash there also ends the statement.
 *
 * By default the statement fails with 40001. If the session runs it again, it uses no workers.
 *
 * With cairn.repeat_lost_tasks, which SQL jobs set, the query goes on. The gather moves the lost worker to a shard of its own node,
 * and tells all. There it starts from the beginning, at the same snapshot. The others do not:
 *
 * - As producers they have kept all their frames on disk, and send the moved worker its frames again.
 * - As consumers they go on asking for their next frame, with a checksum of those that they have. The moved worker drops
 *   the frames before it. If their checksum differs, the query fails with 40001, and runs again as a whole.
 *
 * So that it seldom differs, no timing decides a worker's frames: they end only when they are full, it reads its producers in
 * a fixed order, and no key filters cross an exchange.
 *
 * A consumer that has all its frames checks nothing. So the two runs must send each consumer the same set of rows even if they
 * read their own in different orders, which plan_is_repeatable makes sure of. */
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/distribute_internal.h"

bool fail_for_worker(struct exec_operator *op)
{
    if (strcmp(exec_error(op)->sqlstate, "40001") != 0) return false;
    struct sql_txn *txn = runtime_txn(exec_runtime(op));
    if (txn != NULL) txn->bottom.lost_worker = true;
    return runtime_may_retry(exec_runtime(op));
}

static bool ignores_order(const struct plan_call *call)
{
    const char *name = call->resolved.function->name;
    if (strcmp(name, "count") == 0 || strcmp(name, "min") == 0 || strcmp(name, "max") == 0) return true;
    return (strcmp(name, "sum") == 0 || strcmp(name, "avg") == 0) && call->resolved.result_type != TYPE_FLOAT4 &&
           call->resolved.result_type != TYPE_FLOAT8;
}

/* The states of a first phase may differ, as each goes to one consumer, by its keys. */
static bool sends_same_rows(const struct plan *plan, bool is_exchanged)
{
    struct sql_error too_deep;
    if (!sql_check_stack(&too_deep) || (is_exchanged && plan->kind == PLAN_WINDOW)) return false;
    for (size_t c = 0; is_exchanged && plan->kind == PLAN_AGGREGATE && c < plan->call_count; c++)
        if (plan->phase != AGGREGATE_PARTIAL && !ignores_order(&plan->calls[c])) return false;
    for (size_t i = 0; i < plan->input_count; i++)
        if (!sends_same_rows(plan->inputs[i], is_exchanged || plan->kind == PLAN_EXCHANGE)) return false;
    return true;
}

bool plan_is_repeatable(const struct plan *gather) { return sends_same_rows(gather->inputs[0], false); }

static size_t workers_at(const struct assignment *assignment, struct worker_address address)
{
    size_t count = 0;
    for (size_t i = 0; i < assignment->worker_count; i++)
        count += worker_address_equal(assignment->workers[i], address);
    return count;
}

void assignment_move_worker(struct assignment *assignment, size_t worker, uint64_t own_node_id)
{
    struct worker_address *workers = assignment->workers, best = {own_node_id};
    ASSERT(workers[worker].node_id != own_node_id);
    for (size_t i = 0; i < assignment->worker_count; i++)
        if (workers[i].node_id == own_node_id && workers_at(assignment, workers[i]) < workers_at(assignment, best))
            best = workers[i];
    workers[worker] = best;
    assignment->moves++;
}
