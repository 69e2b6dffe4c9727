/* host_open.h - the replicas that a store is opening.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_OPEN_H
#define CAIRN_REPLICA_HOST_OPEN_H

#include "base/map.h"
#include "replica/host/host.h"

/* Invariants:
 * 1. No partition is both open and being opened.
 * 2. An opening in the queue is in `by_partition`. */
struct host_openings {
    struct map by_partition; /* of struct opening */
    struct list queue;
    unsigned reading;    /* how many have left the queue */
    struct map kept_out; /* partition id → the one that had its slots when it was to be opened, as a pointer */
};
const char *openings_check(const struct host *h);

void host_open_again(struct host *h, uint64_t partition_id);   /* the rows of an earlier replica are gone */
bool host_open_abandon(struct host *h, uint64_t partition_id); /* drops one that is being opened; false: none is */
void host_open_deinit(struct host *h);

#endif
