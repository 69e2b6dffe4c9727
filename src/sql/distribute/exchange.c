/* exchange.c - the operator that takes rows from workers, or straight from its input if there are none.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/distribute/distribute_internal.h"

struct exchange_state {
    struct exec_operator base;
    struct gather *gather;
    struct inbox *inbox;
    struct buf wanted_keys;
};

static void end_run(struct exec_operator *op)
{
    struct exchange_state *state = (struct exchange_state *)op;
    exec_return_to_loop(op->execution);
    inbox_close(state->inbox);
    gather_stop(state->gather);
    state->inbox = NULL;
    state->gather = NULL;
}

static void exchange_close(struct exec_operator *op)
{
    end_run(op);
    buf_deinit(&((struct exchange_state *)op)->wanted_keys);
}

static bool want_keys(struct exec_operator *op, size_t column, struct filter_keys keys)
{
    struct exchange_state *state = (struct exchange_state *)op;
    return state->inbox != NULL || op->execution->task->assignment.is_repeatable ||
           wanted_keys_put(op, column, keys, &state->wanted_keys);
}

static bool finish(struct exec_operator *op)
{
    struct gather *gather = ((struct exchange_state *)op)->gather;
    bool ok = gather == NULL || gather_report(gather);
    end_run(op);
    return ok;
}

static bool exchange_start(struct exec_operator *op)
{
    struct exchange_state *state = (struct exchange_state *)op;
    struct task *task = op->execution->task;
    if (!finish(op) || (op->plan->exchange == EXCHANGE_GATHER && !gather_start(op, &state->gather))) return false;
    if (state->gather != NULL) state->inbox = gather_open_inbox(state->gather);
    if (task != NULL)
        state->inbox = inbox_open(op, task->query_id, &task->assignment, task->worker, buf_view(&state->wanted_keys));
    buf_deinit(&state->wanted_keys);
    return true;
}

static bool exchange_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct inbox *inbox = ((struct exchange_state *)op)->inbox;
    if (inbox != NULL) {
        bool ok = inbox_next(inbox, wanted, out) && (out->count != 0 || finish(op));
        if (ok) exec_leave_loop(op->execution);
        return ok;
    }
    struct batch in;
    if (!exec_input(op, 0, wanted, &in)) return false;
    for (size_t c = 0; c < op->plan->width; c++) out->columns[c] = in.columns[c];
    out->count = in.count;
    return true;
}

static const struct operator_class exchange_operator = {sizeof(struct exchange_state), exchange_start, exchange_next,
                                                        exchange_close};

static bool exchanges_report(struct execution *execution)
{
    for (size_t i = 0; i < execution->plan->operator_count; i++) {
        struct exec_operator *op = execution->operators[i];
        if (op != NULL && op->class == &exchange_operator && !finish(op)) return false;
    }
    return true;
}

const struct distribution distributed_execution = {&exchange_operator, task_share_of_scan, task_splits,
                                                   exchanges_report, want_keys};
