/* multi_compare.h - finds keys of multi tables that replicas have differently, though nobody noted it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   hints are gone with the node that had them. So each node compares each of its replicas with another one of its set, in turn: sums of
 *            all keys (a Merkle tree that each replica keeps as it writes: model/kv_merge.h), and below those that differ sums of
 *            fewer, down to the keys. Keys that differ are reconciled between the two at once (multi.h);
 *            registers that differ are agreed on anew (agreed.h).
 * Joining:   a replica that was lost and began anew, empty, counts for no quorum alone until it has what each of the others had
 *            (catalog_joins). Its node tells the catalog when that is so.
 * Cost:      where all is equal one question to each of the two; for a key that differs five.
 * Threading: the gate's shard; one a node. */
#ifndef CAIRN_ROUTER_MULTI_MULTI_COMPARE_H
#define CAIRN_ROUTER_MULTI_MULTI_COMPARE_H

#include "router/multi/multi.h"

struct multi_compare;
/* round_ns: between two rounds, each over all replicas of this node. */
struct multi_compare *multi_compare_new(struct gate *g, struct multi *m, uint64_t round_ns);
void multi_compare_stop(struct multi_compare *c);
void multi_compare_free(struct multi_compare *c); /* once multi_compare_busy is 0. NULL is fine */
size_t multi_compare_busy(const struct multi_compare *c);

#endif
