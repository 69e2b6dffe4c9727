/* salvage.h - merges what a stranded replica has into its replica set, and then has the catalog release it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a replica of a merging table that was replaced while its node was away may have acknowledged writes that no other has
 *            (src/router/multi/README.md). Merging is idempotent, so after a restart this begins again.
 * Bounds:    one replica of a shard at a time, and one page of its keys.
 * Threading: the shard's. */
#ifndef CAIRN_NODE_SALVAGE_H
#define CAIRN_NODE_SALVAGE_H

#include <stdint.h>

struct salvage;
struct shard;

struct salvage *salvage_new(struct shard *s);
void salvage_free(struct salvage *v); /* after the gate and the hosts have answered all requests. NULL is fine */
/* The saved catalog says that the partition has a stranded replica on this shard, which refuses requests by now. */
void salvage_add(struct salvage *v, uint64_t partition_id);
/* Starts the next one, or repeats what has failed. */
void salvage_tick(struct salvage *v);

#endif
