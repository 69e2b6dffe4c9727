/* pins.h - the ranges whose history long readers still need, as their coordinators have told a shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a coordinator's shard sends all its pins to every store in one message (MESH_PINS), which replaces its last one
 *             and counts for two seconds. Old pins have more work to lose by a silence of their node, so their message counts for
 *             up to five minutes. Followers' stores have them too, so pins outlast a failover, a split and a move.
 * Ownership:  the shard's; zeroed, it is empty.
 * Threading:  the shard's loop. */
#ifndef CAIRN_REPLICA_TXN_PINS_H
#define CAIRN_REPLICA_TXN_PINS_H

#include "base/hlc.h"
#include "base/map.h"
#include "table/place.h"

/* The points from lo up to hi of the table with these rows are read at `ts`. */
struct pin {
    uint32_t rows;
    struct point lo, hi;
    hlc_t ts;
};
void pin_put(const struct pin *pin, struct buf *out); /* a message is pins, to the end */

struct pins {
    struct map senders; /* node id << 16 | shard → struct sender */
};
/* A malformed message counts up to its fault. */
void pins_take(struct pins *pins, uint64_t node_id, uint16_t shard, struct bytes message, uint64_t now_ns);
/* The oldest pin that overlaps the points from lo up to hi; UINT64_MAX: none. */
hlc_t pins_oldest(const struct pins *pins, uint32_t rows, const struct point *lo, const struct point *hi,
                  uint64_t now_ns);
void pins_each(const struct pins *pins, uint64_t now_ns, void (*each)(void *ctx, const struct pin *pin), void *ctx);
void pins_deinit(struct pins *pins);

#endif
