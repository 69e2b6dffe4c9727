/* throttle.c - spaces out replica moves and leader transfers.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/control/throttle.h"

#include "base/bytes.h"

#define TRANSFERS_PER_MOVE 6                 /* so many disturb about as much as one move */
#define SHARE_MAX          (1.0 / 12)        /* a larger partition needs no longer to recover */
#define BURST_NS           (400 * NS_PER_MS) /* unused time that is kept: plans are made only now and then */
#define SETTLED_NS         NS_PER_S

uint64_t throttle_rest_ns(const struct throttle *t, enum throttle_kind kind, double load, double load_all, size_t nodes)
{
    double share = load / MAX(load_all, (double)THROTTLE_NODE_LOAD * (double)MAX(nodes, 1));
    uint64_t all_ns = kind == THROTTLE_MOVE ? t->spread_ns : t->spread_ns / TRANSFERS_PER_MOVE;
    return (uint64_t)(MIN(share, SHARE_MAX) * (double)all_ns);
}

bool throttle_admits(const struct throttle *t, enum throttle_kind kind, uint64_t rest_ns)
{
    if (rest_ns == 0) return true;
    return t->now_ns >= t->rested_ns && (kind != THROTTLE_BALANCE || t->now_ns >= t->moved_ns + SETTLED_NS);
}

void throttle_charge(struct throttle *t, enum throttle_kind kind, uint64_t rest_ns)
{
    if (rest_ns == 0) return;
    t->rested_ns = MAX(t->rested_ns, t->now_ns - MIN(t->now_ns, BURST_NS)) + rest_ns;
    if (kind == THROTTLE_MOVE) t->moved_ns = t->rested_ns;
}
