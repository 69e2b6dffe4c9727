/* least_moved.h - the fewest bytes that have to be copied to get from one placement to one as good as another.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the yardstick by which tests and the simulator judge what the planner has moved. It shares nothing with the planner.
 * Threading: pure. */
#ifndef CAIRN_CLUSTER_TESTING_LEAST_MOVED_H
#define CAIRN_CLUSTER_TESTING_LEAST_MOVED_H

#include <stddef.h>
#include <stdint.h>

enum { LAYOUT_NODES_MAX = 32, LAYOUT_ZONES_MAX = 5, LAYOUT_REGIONS_MAX = 3 };

/* Nodes, zones and regions are numbered from 0; a set of them has a bit for each. */
struct layout {
    unsigned nodes;
    uint8_t zone_of[LAYOUT_NODES_MAX];   /* by node */
    uint8_t region_of[LAYOUT_ZONES_MAX]; /* by zone */
};
uint32_t layout_zones(const struct layout *l, uint32_t nodes);
uint32_t layout_regions(const struct layout *l, uint32_t nodes);

/* A partition. */
struct placed {
    uint64_t bytes;      /* of one copy */
    uint32_t was_on, on; /* nodes */
};

/* The least bytes that give each node as much as it has now, with each partition in as many zones and regions as it is now. */
uint64_t least_moved(const struct layout *l, const struct placed *partitions, size_t count);

#endif
