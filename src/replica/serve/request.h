/* request.h - the requests of other shards' and nodes' routers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_REQUEST_H
#define CAIRN_REPLICA_REQUEST_H

#include "base/map.h"
#include "replica/host/host.h"

/* Invariant: each await in `awaits` is under way, and has the key under which it is listed. */
struct host_remotes {
    struct list all;    /* the requests that are under way here */
    struct map awaits;  /* … those that are awaits, by a hash of the router and its request id */
    struct map replays; /* router and lane: (node << 16 | shard) << 1 | bulk → struct replay of its requests */
    uint64_t notes_ns;  /* when the routers were last told of what takes long */
};
const char *remotes_check(const struct host *h);

void request_on_frame(struct host *h, const struct mesh_frame *f);
void request_tick(struct host *h, uint64_t now); /* tells other nodes' gates what is being worked at */

#endif
