/* busy.h - the CPU time of each partition as the balancer sees it: a moving average that outlives changes of the leader.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a new leader first reports nothing, then what it has measured in a few seconds, with cold caches. Taken at its word,
 *             each transfer would change the weights that it was planned by, and cause the next one. So meta's leader follows
 *             the reports slowly, by the clock.
 * Fairness:   the balancer compares partitions, so all averages cover the same time: one that was idle starts from 0. Just after
 *             a surge they say more about which node reported first than about load, and are not shown yet. When the load ends,
 *             all are forgotten together.
 * Bounds:     one entry for each partition that has load. All zero is empty.
 * Threading:  one owner; pure. */
#ifndef CAIRN_CLUSTER_BUSY_H
#define CAIRN_CLUSTER_BUSY_H

#include "cluster/control/leads.h"

struct busy {
    struct map averages; /* by partition id */
    uint64_t due_ns;
    uint64_t seconds; /* ticks so far */
};

void busy_deinit(struct busy *b);
/* A leader has reported so many us a second. Returns the average, which takes its place in the report. */
uint64_t busy_hear(struct busy *b, uint64_t partition_id, uint64_t us);
/* Once a second, however often it is called: advances the averages and writes them into the reports. True: some changed. */
bool busy_tick(struct busy *b, struct leads *reports, uint64_t now_ns);

#endif
