/* host_replica.h - the replicas that leave a store.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_REPLICA_H
#define CAIRN_REPLICA_HOST_REPLICA_H

#include "base/map.h"
#include "replica/host/host.h"

#define MERGED_MAX 64

/* Invariants:
 * 1. No open replica is marked as dropped, or as taken over.
 * 2. No replica that waits to be freed, or whose rows are being deleted, is open. */
struct host_drops {
    struct list waiting;     /* for their jobs to end, or for other drops to (through replica.busy) */
    struct map by_partition; /* its former replica, until its rows are gone */
    bool is_running;         /* rows of some are being deleted */
    bool has_cleaned;        /* host_clean has looked through the store */
    struct {
        uint64_t from, to;
    } merged[MERGED_MAX]; /* partitions taken over here lately, and by whom: for those who still ask for them */
    size_t merged_at;
};
const char *drops_check(const struct host *h);

void host_drop_later(struct replica *r); /* its rows, once no job points at it */
void host_reap_dropped(struct host *h);  /* frees what was dropped once no job points at it any more */
/* r's rows are by's now: nothing of it is left but its log, until that is durable. */
void host_retire(struct replica *r, struct replica *by);
void host_drop_now(struct replica *r); /* as host_drop_replica, whatever it is waiting for */
/* The partition's replica here, or that of the one that took it over lately; NULL: neither. */
struct replica *host_replica_or_heir(const struct host *h, uint64_t partition_id);

#endif
