/* throttle.h - spaces out replica moves and leader transfers by the share of requests that each disturbs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a move costs more than its bytes (replica/pace.h): two engine flushes, membership changes, a cold cache, perhaps an
 *             election. Each delays a few requests; many at once show in p99. So a change that can wait is followed by a rest in
 *             proportion to its partition's share of the cluster's requests. Moving every partition once is thereby spread over
 *             `spread_ns`, however many there are. Idle partitions cost nothing, and repairs are never throttled.
 * Threading:  a value; pure. */
#ifndef CAIRN_CLUSTER_THROTTLE_H
#define CAIRN_CLUSTER_THROTTLE_H

#include "base/status.h"

#define THROTTLE_NODE_LOAD \
    2000u /* reads a second: shares are of at least so much for each node, so light load delays little */

enum throttle_kind {
    THROTTLE_MOVE,
    THROTTLE_HANDOVER, /* a leader's node leaves */
    THROTTLE_BALANCE,  /* … has too many: waits until replicas have stopped moving, which changes who has how many */
};

struct throttle {
    uint64_t spread_ns; /* 0: nothing waits */
    uint64_t now_ns;    /* its owner keeps it current */
    uint64_t rested_ns; /* when the rests of all changes so far are over */
    uint64_t moved_ns;  /* … and that of the last move */
};

/* The rest after a change to a partition that has `load`, where `nodes` have `load_all`. */
uint64_t throttle_rest_ns(const struct throttle *t, enum throttle_kind kind, double load, double load_all,
                          size_t nodes);
bool throttle_admits(const struct throttle *t, enum throttle_kind kind, uint64_t rest_ns);
void throttle_charge(struct throttle *t, enum throttle_kind kind, uint64_t rest_ns);

#endif
