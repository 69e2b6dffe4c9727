/* catalog_runs.h - boundaries in a table of topics that name the node which should lead from there on.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    topic/topic_spread.c cuts the partitions of all topics into *runs*, one for each node, and the planner gives each run's
 *             first Raft group to its node. The boundary itself carries the node's id, so the two can't get out of step.
 * Format:     any prefix of a key | "\0led by " | node id u16 (big-endian). No row has such a key.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_RUNS_H
#define CAIRN_MODEL_CATALOG_RUNS_H

#include "model/catalog/catalog.h"

/* It lies before every row that begins with the prefix. */
struct point run_border(struct bytes prefix, uint64_t node_id);
uint64_t run_border_node(const struct point *border);                                    /* 0: it begins no run */
uint64_t catalog_run_leader(const struct catalog *c, const struct catalog_partition *p); /* 0: any node */

#endif
