/* input_times.h - a watermark for each partition of each input, for a view with the option idle_timeout.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   notes the newest event time of each input, and moves the watermark of each window to the oldest of them.
 * Ownership: all lies in the dataflow's arena.
 * Threading: the task's fiber.
 * Errors:    false, with the error in flow->state.err. */
#ifndef CAIRN_SQL_CONTINUOUS_INPUT_TIMES_H
#define CAIRN_SQL_CONTINUOUS_INPUT_TIMES_H

#include "sql/continuous/dataflow_internal.h"

/* After flow_compile. With the option, it sets flow->input_times, or refuses an event time that no single source gives. */
bool input_times_plan(struct dataflow *flow);
/* Whether the option would make a difference: some window gets rows from a topic, or from several sources. */
bool input_times_would_help(struct dataflow *flow);

/* These do nothing without the option. A topic tells its number of partitions before it gives rows. */
void input_times_expect(const struct flow_operator *source, size_t partition_count);
bool input_times_note(struct flow_operator *from, const struct delta *delta);
bool input_times_finish(struct dataflow *flow);         /* in all tasks, after all operators */
bool input_times_take(void *ctx, struct bytes message); /* of another task; `ctx` is flow->input_times */

#endif
