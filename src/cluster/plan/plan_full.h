/* plan_full.h - which tables have reached their limits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   pure. A table's keys and bytes are spread over partitions, whose leaders count their own and report them, once a second
 *            at most. So a limit is not exact: what is written until a table is known to be full is taken.
 * Cost:      one pass over the partitions of tables with limits. */
#ifndef CAIRN_CLUSTER_PLAN_FULL_H
#define CAIRN_CLUSTER_PLAN_FULL_H

#include "cluster/plan/plan.h"

struct plan_full {
    uint32_t table;
    uint8_t full; /* enum catalog_full, as it should be */
};
/* Tables whose `full` is to change. One that is full stays so until it is a 32nd below its limit, and all its leaders say so. */
size_t plan_full(const struct plan_input *in, struct plan_full *out, size_t max);

#endif
