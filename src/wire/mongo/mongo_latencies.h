/* mongo_latencies.h - how many commands each collection has had on this node, and how long they took: latencyStats of $collStats.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a shard counts for the collections of a project that it has used last, and forgets the others.
 * Threading: the server's shard. */
#ifndef CAIRN_WIRE_MONGO_MONGO_LATENCIES_H
#define CAIRN_WIRE_MONGO_MONGO_LATENCIES_H

#include "wire/mongo/mongo_internal.h"

/* For a command that has ended. One without a collection_id is not counted. */
void mongo_latencies_add(const struct mongo_command *command, uint64_t took_ns);
/* The sums of all shards. `options` are those of latencyStats. */
struct bson mongo_latencies_of(struct mongo_command *command, const struct collection *collection, struct bson options);
void mongo_latencies_clear(struct mongo_server *server);

#endif
