/* busy.h - the CPU time of each partition as the balancer sees it: a moving average that outlives changes of the leader.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a new leader first reports nothing, then what it has measured in a few seconds, with cold caches. Taken at its word,
 *             each transfer would change the weights that it was planned by, and cause the next one. So meta's leader follows
 *             the reports slowly, by the clock. A partition that stays idle is forgotten.
 * Bounds:     one entry for each partition that has load. All zero is empty.
 * Threading:  one owner; pure. */
#ifndef CAIRN_CLUSTER_BUSY_H
#define CAIRN_CLUSTER_BUSY_H

#include "cluster/leads.h"

struct busy {
    struct map averages; /* by partition id */
    uint64_t due_ns;
};

void busy_deinit(struct busy *b);
/* A leader has reported so many us a second. Returns the average, which takes its place in the report. */
uint64_t busy_hear(struct busy *b, uint64_t partition_id, uint64_t us);
/* Once a second, however often it is called: advances the averages and writes them into the reports. True: some changed. */
bool busy_tick(struct busy *b, struct leads *reports, uint64_t now_ns);

#endif
