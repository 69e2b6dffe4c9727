/* explain.h - what the planner would do, step after step, if nothing else happened; and what the nodes have.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    for people: `cairn rebalance --explain`, cairn status. It asks plan_next itself, as if each change were done at once,
 *             so it says what will happen, not what another piece of code thinks would.
 * Ownership:  explain_deinit frees.
 * Threading:  pure. */
#ifndef CAIRN_CLUSTER_EXPLAIN_H
#define CAIRN_CLUSTER_EXPLAIN_H

#include "cluster/plan/plan.h"

#define EXPLAIN_MAX 256 /* changes; then there are more */

struct explain_node {
    uint64_t id;
    unsigned copies, leaders;
    uint64_t bytes;   /* of its copies */
    uint64_t busy_us; /* of its leaders, a second */
    double use;       /* 1: as much as its capacity asks for */
};
/* Of all nodes that were not removed, by id; returns how many. out has room for the catalog's. */
size_t explain_nodes(const struct plan_input *in, struct explain_node *out);

struct explain {
    struct plan_change *changes; /* but those that only forget copies */
    size_t count;
    bool more;
    uint64_t bytes; /* to be copied */
    bool held;      /* all moves rest, as somebody asked for it */
    size_t silent;  /* nodes that are not heard now: what would go there waits */
    size_t unled;   /* partitions whose leader is not known: nothing is planned for them */
    size_t moving;  /* … whose members are changing now */
    struct explain_node *before, *after;
    size_t node_count;
};
void explain_plan(const struct plan_input *in, struct explain *out);
void explain_deinit(struct explain *e);

#endif
