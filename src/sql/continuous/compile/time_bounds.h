/* time_bounds.h - finds the joins and sessions of a view whose rows can meet only rows that are near them in time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   with a watermark, their operators forget old rows. Their input must come straight from sources, as a join or an
 *            aggregate gives a row long after its time, and a watermark would take that for late.
 * Threading: pure. */
#ifndef CAIRN_SQL_CONTINUOUS_COMPILE_TIME_BOUNDS_H
#define CAIRN_SQL_CONTINUOUS_COMPILE_TIME_BOUNDS_H

#include "sql/plan/plan.h"

bool plan_has_time_window(struct builder *builder, const struct plan *plan); /* tumble or hop, anywhere */

struct join_interval {
    int time_columns[2];
    int64_t reach_us[2]; /* no partner of a side's row is later than it by more; may be negative */
};

/* False unless the conditions bound the difference of two timestamps in both directions. */
bool find_join_interval(struct builder *builder, const struct plan *join, struct expr_list conditions,
                        struct join_interval *out);

/* The value of a column that a projection below has made from a constant. NULL if there is none, or it is NULL. */
const struct expr *plan_constant_column(struct builder *builder, const struct plan *plan, const struct expr *column);

/* Whether the window is just session_start, with a constant gap, in the order of its time. */
bool find_session_gap(struct builder *builder, const struct plan *window, int64_t *out_gap_us);

/* Whether the keys of a grouping include the partition and the result of such a window below it. If so, puts those first. */
bool order_session_keys(struct builder *builder, const struct plan *input, struct column_list *keys);

#endif
