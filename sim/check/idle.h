/* idle.h - checks that repairs, moves and merges end without any traffic.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A store looks at a replica only when it is woken or due. Clients, sweeps and scrubs wake it all the time in most runs, which hides
 * work that nothing has scheduled. So one check looks at the schedule itself, and the other takes all of those away, and
 * then gives the cluster work. */
#ifndef CAIRN_SIM_CHECK_IDLE_H
#define CAIRN_SIM_CHECK_IDLE_H

#include "sim/cluster.h"

/* Whether no replica waits for other rows. If not, `why` names one. A copy that no tick will drive is a finding of the cluster.
 * Call it between events. */
bool sim_repairs_have_ended(struct sim_cluster *c, char *why, size_t why_size);
uint64_t sim_copied_bytes(const struct sim_cluster *c); /* that the running nodes have sent in copies of replicas */

struct sim_idle_counters {
    uint64_t repairs, moves, splits, merges; /* that were seen to end */
};

/* The last part of a run, for a cluster that is whole and whose clients have finished. It turns sweeps and scrubs off for good. Then one
 * partition is repaired, moved, split and merged again, as far as the cluster allows. Returns what did not end; NULL: all did. */
const char *sim_idle_work_check(struct sim_cluster *c, struct sim_idle_counters *counters);

#endif
