/* tasks.h - an epoch that runs in several tasks: their order, and what they hand to the first.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   every task runs all operators, in a transaction of its own at the first task's snapshot. Only the first commits,
 *            after it has taken over the writes of all others.
 * Threading: the task's fiber.
 * Errors:    false, with the error in flow->state.err. */
#ifndef CAIRN_SQL_CONTINUOUS_TASKS_H
#define CAIRN_SQL_CONTINUOUS_TASKS_H

#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/state/work.h"

struct task_order {
    struct bytes database, view; /* its name; object_encode */
    hlc_t snapshot;              /* 0: the view reads no tables */
    int64_t now_us;
    uint64_t reading_ns, pace_rows;
    struct bytes checkpoint; /* as it is stored */
    bool has_stamps;
};

bool task_order_decode(struct bytes encoded, struct task_order *out);

/* In the first task, which has the checkpoint and the snapshot. The flow stays alone if no others can take part. */
bool tasks_start(struct dataflow *flow);
/* Makes the flow one of the team's tasks. */
void tasks_join(struct dataflow *flow, struct team *team);

/* After the operators have finished: the first in each other task, and the second in the first task, even if it is alone. */
bool tasks_hand_over(struct dataflow *flow);
bool tasks_collect(struct dataflow *flow, uint64_t own_input_rows, struct view_work *work);
/* A part of tasks_collect: adds the counts and the deferred errors of a task on that node. */
bool tasks_take_report(struct dataflow *flow, struct bytes message, uint64_t node_id, struct view_work *work);

#endif
