/* plan_multi.h - what multi tables need beyond the moves of plan.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a replica on a lost node is replaced where that is safe (src/router/multi/README.md); a stranded one is
 *            released when its node has been removed; a table that has outgrown its partitions gets twice as many.
 * Cost:      one pass over the partitions of multi tables; one over all partitions if a replica has to be placed.
 * Threading: pure. */
#ifndef CAIRN_CLUSTER_PLAN_MULTI_H
#define CAIRN_CLUSTER_PLAN_MULTI_H

#include "cluster/plan/plan.h"

struct plan_multi_op {
    uint16_t opcode; /* CATALOG_REPLACE, CATALOG_RELEASE or CATALOG_REPARTITION */
    struct bytes body;
    const char *table;
    uint64_t partition_id; /* 0: all of the table */
};

/* Calls `propose` with each catalog op, at most PLAN_MOVES_MAX times, and returns how often. The op is borrowed for the call. */
size_t plan_multi(const struct plan_input *in, const struct plan_bounds *bounds,
                  void (*propose)(void *ctx, const struct plan_multi_op *op), void *ctx);

/* Is the partition a replica of a multi table, on a node that does not answer? It then has no leader and needs none: the
 * other replicas of its set replace it, if plan_multi_may_lose agrees. */
bool plan_multi_is_away(const struct plan_input *in, const struct catalog_partition *q);
enum status plan_multi_may_lose(const struct plan_input *in, const struct catalog_partition *q, struct error *err);

#endif
