/* calm.h - clients that retry nothing, and the hiccups that must only delay them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   one hiccup follows the other: a node or all nodes are paused, their disks stall, or a leader is killed. On each node,
 *            one client raises a counter under locks of its own, one under locks that all nodes want, one holds an advisory lock,
 *            and one reads the counters' changes.
 * Checked:   no client gets an error or loses its advisory lock, unless its node was paused alone while others wanted its locks; no
 *            two commits raise a counter from the same value; no reader of changes lags for long outside the hiccups.
 * Ownership: the caller owns the struct; its memory is the harness's. */
#ifndef CAIRN_SIM_CALM_H
#define CAIRN_SIM_CALM_H

#include "sim/cluster.h"

struct sim_calm;
struct sim_calm *sim_calm_new(struct world *w, struct sim_cluster *cluster);
void sim_calm_free(struct sim_calm *calm); /* NULL is fine */

/* After the faults: runs the world until the clients have ended. NULL: all is well. */
const char *sim_calm_end(struct sim_calm *calm);

#endif
