/* multi_once.h - ONCE and OUTCOME on merging multi tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   attempts with the same id exclude one another: each writes a claim (model/kv_claim.h) to a majority, then reads a majority,
 *            and goes on only if it finds no other claim. Of two attempts at least one sees the other (src/router/multi/README.md).
 * Outcomes:  ST_OK: the answer's result is the command's, and a majority has the outcome. A ONCE or CLOSE that fails is
 *            ST_OUTCOME_UNKNOWN even if this attempt did nothing, for another one may have.
 * Bounds:    a fixed number of requests to multi.h, one at a time.
 * Threading: the gate's shard. done runs once, never inside the call. */
#ifndef CAIRN_ROUTER_MULTI_MULTI_ONCE_H
#define CAIRN_ROUTER_MULTI_MULTI_ONCE_H

#include "model/kv/multi/kv_mergeable.h"
#include "router/multi/multi.h"

/* `op` has an id, and is borrowed until done. The write reaches `q` and a majority, and is stamped above `after`.
 * multi_check must have passed. */
void multi_once(struct gate *g, struct multi *m, uint32_t table, const struct kv_mergeable *op, const struct quorum *q,
                hlc_t after, multi_done done, void *ctx);

#endif
