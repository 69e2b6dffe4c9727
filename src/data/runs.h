/* runs.h - reads and changes the boundaries that cut a table of topics into runs (model/catalog/catalog_runs.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber. Only runs_approach blocks. The node must have a catalog. */
#ifndef CAIRN_DATA_RUNS_H
#define CAIRN_DATA_RUNS_H

#include "data/data.h"

struct point;

/* Appends the ids (uint64_t) of the nodes that should lead runs, also of those that are down for the moment. Each table begins with
 * another. There are none for a branch, which is to stay cheap, nor below cluster version 7. */
void runs_nodes(struct data *d, uint32_t table, struct buf *out);
/* Whether an operator has paused the moves of replicas, which new runs would need. */
bool runs_are_held(struct data *d);
/* Appends the boundaries (struct point) at which runs begin now, in their order. */
void runs_borders(struct data *d, uint32_t table, struct buf *out);
/* Asks for the next splits that lead to these boundaries. Once all are there, it asks for merges at those of other runs. False: nothing
 * is left to do, a node is down, or the runs are held. */
bool runs_approach(struct data *d, uint32_t table, const struct point *wanted, size_t count);

#endif
