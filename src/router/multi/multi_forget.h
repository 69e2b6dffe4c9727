/* multi_forget.h - has the replicas of multi tables forget keys that were deleted, once all of them know it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a deleted key leaves a few bytes, for a replica that has not heard of it would bring it back. Who leads a set's first
 *            replica asks all for the keys that they have as deleted; those that all have with the same sum may go: then all raise
 *            their fence, and then they forget (model/kv_merge.c says why in this order). If one does not answer, nothing goes.
 * Cost:      all keys are gone through for that; so it rests 20 times as long as that took, and at least round_ns.
 * Threading: the gate's shard; one a node. */
#ifndef CAIRN_ROUTER_MULTI_MULTI_FORGET_H
#define CAIRN_ROUTER_MULTI_MULTI_FORGET_H

#include "router/gate/gate.h"

struct multi_forget;
/* round_ns: between two rounds, each over all sets whose first replica is on this node. */
struct multi_forget *multi_forget_new(struct gate *g, uint64_t round_ns);
void multi_forget_stop(struct multi_forget *f);
void multi_forget_free(struct multi_forget *f); /* once multi_forget_busy is 0. NULL is fine */
size_t multi_forget_busy(const struct multi_forget *f);

#endif
