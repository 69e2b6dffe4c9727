/* plan_bytes.h - a gather and all operators below it, as bytes for its workers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Functions are named by their numbers, so only a node with the same plan_bytes_version can read them. Parameters are
 * written as the constants that they are in this run. */
#ifndef CAIRN_SQL_DISTRIBUTE_PLAN_BYTES_H
#define CAIRN_SQL_DISTRIBUTE_PLAN_BYTES_H

#include "sql/plan/planner.h"

struct split_source;

struct shipped_plan {
    const struct split_source *(*source_named)(struct bytes name); /* set by the caller */
    struct arena arena;
    struct finished_plan plan;
    struct buf relations; /* of the scans: pointers that each hold a reference */
};

uint64_t plan_bytes_version(void);
/* False if it is nested too deeply. */
bool plan_bytes_put(const struct finished_plan *whole, const struct plan *gather, const struct value *parameters,
                    struct buf *out);
/* The plan points into the input. `out` starts zeroed but for source_named, and needs shipped_plan_deinit in any case. */
bool plan_bytes_get(struct reader *in, struct shipped_plan *out);
void shipped_plan_deinit(struct shipped_plan *shipped);

#endif
