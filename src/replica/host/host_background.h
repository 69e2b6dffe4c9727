/* host_background.h - the background requests that a store holds back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_BACKGROUND_H
#define CAIRN_REPLICA_HOST_BACKGROUND_H

#include <stdatomic.h>

#include "replica/host/background.h"
#include "replica/host/host.h"

/* Invariant: held_bytes is the size of the held requests' ops. */
struct host_background {
    struct background budget;
    struct list held; /* requests, oldest first */
    uint64_t held_bytes;
    uint64_t held_count;     /* since the store was opened */
    atomic_bool has_clients; /* the budget's, for other threads */
};
const char *host_background_check(const struct host *h);

bool host_background_takes(const struct replica_request *q);
enum status host_background_submit(struct replica *r, struct replica_request *q); /* as replica_submit */
void host_background_tick(struct host *h, uint64_t now);
void host_background_refuse(struct host *h, const struct replica *r, enum status st); /* those held for r; NULL: all */
bool host_has_clients(void *host);                                                    /* any thread */

#endif
