/* scale.h - a cluster of hundreds of nodes and tens of thousands of partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   `cairn sim --scale`: nodes join, tables are made, all rests; then a node is lost with its disk and another one joins,
 *            and later one more. Prints how long each part took until every partition had all its copies, caught up, and a node
 *            that joined its share, and what was sent for it.
 * Ownership: makes its own world and frees it. */
#ifndef CAIRN_SIM_SCALE_H
#define CAIRN_SIM_SCALE_H

#include <stdbool.h>
#include <stdint.h>

#define SCALE_NODES          30u
#define SCALE_NODES_MAX      300u
#define SCALE_PARTITIONS     3000u
#define SCALE_PARTITIONS_MAX 30000u

/* False: some part did not come to its end, and why is printed. */
bool sim_scale(uint64_t seed, unsigned nodes, unsigned partitions);

#endif
