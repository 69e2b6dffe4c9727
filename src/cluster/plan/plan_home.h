/* plan_home.h - what homes (table/home.h) ask of splits and of nodes that leave. plan_next places their replicas.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_CLUSTER_PLAN_HOME_H
#define CAIRN_CLUSTER_PLAN_HOME_H

#include "cluster/plan/plan.h"

/* Partitions whose keys have different homes, and where they should be split. */
size_t plan_home_splits(const struct plan_input *in, struct plan_step *out, size_t max);
/* ST_DENIED: a goal that the nodes meet now would not be met without this one. */
enum status plan_homes_may_lose(const struct catalog *c, uint64_t node_id, struct error *err);

#endif
