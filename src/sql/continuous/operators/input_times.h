/* input_times.h - a watermark for each partition of each input.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   notes the newest event time of each input, and moves the watermark of each window to the oldest of them.
 * Ownership: all lies in the dataflow's arena.
 * Threading: the task's fiber.
 * Errors:    false, with the error in flow->state.err. */
#ifndef CAIRN_SQL_CONTINUOUS_OPERATORS_INPUT_TIMES_H
#define CAIRN_SQL_CONTINUOUS_OPERATORS_INPUT_TIMES_H

#include "sql/continuous/operators/dataflow_internal.h"

/* After flow_compile. With the option idle_timeout, it sets flow->input_times, or refuses an event time that no single source gives. */
bool input_times_plan(struct dataflow *flow);
/* After that, in the first task. Without the option, it sets flow->input_times if a window has several inputs, or may get more. */
void input_times_plan_default(struct dataflow *flow);
/* The option or its default; 0 without flow->input_times. The first task gives it to the others as the option. */
int64_t input_times_timeout_us(const struct dataflow *flow);

/* These do nothing without flow->input_times. A topic tells its number of partitions before it gives rows. */
void input_times_expect(const struct flow_operator *source, size_t partition_count);
bool input_times_note(struct flow_operator *from, const struct delta *delta);
bool input_times_finish(struct dataflow *flow);         /* in all tasks, after all operators */
bool input_times_take(void *ctx, struct bytes message); /* of another task; `ctx` is flow->input_times */

#endif
