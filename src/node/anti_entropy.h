/* anti_entropy.h - the background work of multi-master tables: comparing replicas, purging tombstones, renewing registers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    starts and ends the loops of router/multi that run once for each node.
 * Ownership:  it borrows the router and `multi`. Free it after gate_stop has answered its requests, and before `multi`.
 * Threading:  shard 0. */
#ifndef CAIRN_NODE_ANTI_ENTROPY_H
#define CAIRN_NODE_ANTI_ENTROPY_H

#include <stdint.h>

struct anti_entropy;
struct gate;
struct multi;

/* round_ns: the pause between two rounds. */
struct anti_entropy *anti_entropy_new(struct gate *gate, struct multi *multi, uint64_t round_ns);
/* No new round begins. Both accept NULL, and stopping twice is harmless. */
void anti_entropy_stop(struct anti_entropy *work);
void anti_entropy_free(struct anti_entropy *work);

#endif
