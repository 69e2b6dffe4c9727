/* host_due.h - which replicas the next ticks have to look at.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_DUE_H
#define CAIRN_REPLICA_HOST_DUE_H

#include "replica/host/host.h"

/* Invariants:
 * 1. `at` is a binary heap by deadline, and then by partition id.
 * 2. It has exactly the open replicas that have a deadline, and each knows its place. */
struct due_heap {
    struct replica **at;
    size_t n, cap;
    struct buf stirred; /* uint64_t: partitions whose replica has had a turn since it was last found well */
};
const char *due_check(const struct host *h);

struct replica_due {
    uint64_t ns;     /* when a tick has to look at it again; UINT64_MAX: never */
    uint32_t at;     /* its place in the heap */
    bool is_stirred; /* it is in `stirred` */
};

void due_set(struct replica *r, uint64_t due_ns); /* UINT64_MAX: a tick need not look at it */
struct replica *due_first(const struct host *h);  /* NULL: none */
void due_update(struct replica *r, uint64_t now); /* from what it is waiting for now */
void due_deinit(struct host *h);

#endif
