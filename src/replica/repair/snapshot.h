/* snapshot.h - the Raft snapshots that a store sends and installs. snapshot_internal.h has the protocol.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_SNAPSHOT_H
#define CAIRN_REPLICA_SNAPSHOT_H

#include "replica/host/host.h"
#include "replica/repair/pace.h"

/* Invariant: each of these snapshots is this replica's own. */
struct replica_copies {
    struct snapshot_source *sources; /* one for each member that is being copied to; each leads to the next */
    struct snapshot_receive *receive;
    uint64_t held_ns; /* since when replica.copies_held is so, or is not */
};
const char *replica_copies_check(const struct replica *r);

/* Invariant: `count` is the number of snapshots that open and dropped replicas send or receive. */
struct host_copies {
    unsigned count;
    struct buf catching_up; /* members for which logs are kept after their snapshots */
    struct buf refusals;    /* members that have refused their snapshots */
    struct pace out, in;
    uint64_t min_rate, rate;          /* bounds for each partition that copies, in bytes a second; 0: none */
    uint64_t paced_batches, paced_ns; /* of the log's syncs, up to which the paces have heard */
};
const char *host_copies_check(const struct host *h);

bool snapshot_sends(const struct replica *r); /* rows to any member; or it leads, and another member sends them */
uint64_t snapshot_retained(const struct replica *r); /* the log keeps the entries above this index for such members */
void snapshot_start(struct replica *r, uint64_t to); /* for a member that was just heard from */
void snapshot_before_apply(struct replica *r);       /* the next entry is about to change the rows */
void snapshot_on_chunk(struct host *h, const struct mesh_frame *f);
void snapshot_on_ack(struct host *h, const struct mesh_frame *f);
void snapshot_tick(struct replica *r, uint64_t now);
void snapshot_end_doubts(struct replica *r, uint64_t index); /* at that entry, a witness had the same rows */
void snapshot_lost_leadership(struct replica *r);
void snapshot_abort_all(struct replica *r); /* it is dropped */
void snapshot_free_all(struct replica *r);  /* at the end, before the engine is closed */

#endif
