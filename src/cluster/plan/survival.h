/* survival.h - what would survive the loss of a region, and whether each goal is met, for people.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   it judges by the members that the catalog wants, and by which nodes answer.
 * Threading: pure. */
#ifndef CAIRN_CLUSTER_SURVIVAL_H
#define CAIRN_CLUSTER_SURVIVAL_H

#include "model/catalog/catalog_home.h"

struct outlook {
    const struct catalog *catalog;
    struct catalog_regions regions;
    bool is_down[CATALOG_NODES_MAX + 1]; /* by node id; the caller's to set */
};

void survival_init(struct outlook *s, const struct catalog *c);
unsigned survival_nodes_up(const struct outlook *s, unsigned region);
/* A bit for each region without which some partition of the table would have no majority. rows: TABLE_CATALOG for the catalog.
 * 0 for a multi table, where that depends on each request's quorum. */
uint32_t survival_needed_regions(const struct outlook *s, uint32_t rows);

enum goal_state {
    GOAL_MET,
    GOAL_MOVING,  /* its replicas or leaders are on their way */
    GOAL_AT_RISK, /* nodes are down, and it would not survive the loss that it is meant to */
    GOAL_UNMET,   /* the cluster lacks the nodes */
};
const char *goal_state_name(enum goal_state state);

struct goal {
    const struct catalog_table *table;
    bool of_ranges; /* of some of its keys */
    struct home home;
    enum goal_state state;
    const char *reason; /* NULL unless it is at risk or unmet */
};
/* Each different home of each table. The goal is borrowed for the call. */
void survival_each_goal(const struct outlook *s, void (*each)(void *ctx, const struct goal *goal), void *ctx);

#endif
