/* largest_value.h - the largest row or command that the memory of every node of the cluster has room for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a follower can't refuse what its leader has logged, and any node may get a replica of any partition. So the node
 *            that a client talks to refuses what would be too large for the node with the smallest memory-limit.
 * Format:    the catalog's setting "memory-limit-NODE" holds that node's limit in bytes. It is empty or absent if the limit has
 *            room for any value. Only the node itself writes it. A release that does not know the setting ignores it.
 * Threading: the shard. */
#ifndef CAIRN_NODE_MEMORY_LARGEST_VALUE_H
#define CAIRN_NODE_MEMORY_LARGEST_VALUE_H

#include <stddef.h>

struct shard;

size_t largest_value_of_cluster(const struct shard *s); /* SIZE_MAX: memory is no limit */
/* Once a second, on shard 0. So it also mends a proposal that was lost, and a catalog that was recovered from the past. */
void largest_value_publish(struct shard *s);

#endif
