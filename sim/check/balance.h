/* balance.h - the last part of a run: does the cluster come to rest, balanced, and without moving more than it has to?
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   judged three times: from the state that the faults have left, after one more node has joined, and after a node drawn
 *            at random was drained. Each time the cluster has a minute. The planner is not asked; what counts is where the catalog has
 *            the copies, and how large these say that they are. A copy weighs its bytes and USE_COPY_BYTES (docs/operations/nodes.md).
 * Balanced:  no node has more than another by two of its copies and a tenth of a share, if that copy could go there.
 * Moved:     at most 1.2 times the least that the outcome needs (cluster/testing/least_moved.h), and one partition: they move whole. */
#ifndef CAIRN_SIM_BALANCE_H
#define CAIRN_SIM_BALANCE_H

#include "sim/cluster.h"

struct sim_balance_counters {
    uint64_t rests, joins, drains; /* that were judged */
    uint64_t moved_bytes, least_bytes;
    uint64_t allowed; /* rests that kept the bound only thanks to the one partition more */
    uint64_t loaded;  /* times that what was moved was not judged: load was remembered */
    uint64_t took_ns_max;
};

/* For a cluster that is healed and whole, and whose clients have finished. Adds to the counters. Returns what is wrong; NULL: nothing. */
const char *sim_balance_check(struct sim_cluster *c, struct sim_balance_counters *counters);

#endif
