/* permits.h - the owner's side of shared reads: which of a store's replicas other shards may read, and until when.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a replica gets a permit when another shard asks it for a read, and loses it when none has for a while. The permit is a
 *             copy of what a read needs. It is brought up to date before anything that outdates it can be seen outside the store.
 * Cost:       a store that never had a permit pays a test of a pointer for each call.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_SHARED_PERMITS_H
#define CAIRN_REPLICA_SHARED_PERMITS_H

#include <stdbool.h>

struct host;
struct op;
struct replica;

/* The replica has answered this read for another shard of its node. */
void permit_grant(struct replica *r, const struct op *op);
/* Makes the permit say what the replica would. Call it before a message leaves that may end the lease or tell of a commit. */
void permit_update(struct replica *r);
void permit_raise_time(struct replica *r); /* r->read_ts has risen */
void permit_revoke(struct replica *r);     /* the replica goes */

/* While nothing is in flight, a reader may move the partition's time on by itself. These end that until the next permit_update, and
 * show the store's clock the times that readers have used. The first comes before an entry is stamped. The second, for all partitions,
 * comes before Raft tells a successor which times were used. */
void permit_stop_time(struct replica *r);
void permits_stop_time(void *host);

/* One of these comes before an entry is applied or a snapshot is installed: it closes the latch, and suspends the permit until the next permit_update.
 * False: a reader is slow to leave; apply nothing, the replica is woken. */
bool permit_try_suspend(struct replica *r);
void permit_suspend(struct replica *r);
bool permit_is_suspended(const struct replica *r); /* or there is none */

/* For work that can wait until the next tick. False: a reader is slow to leave the row cache. */
bool permits_try_close(struct host *h);
void permits_end_turn(struct host *h); /* the replicas have had their turn, so readers may come in */
void permits_follow_catalog(struct host *h);
void permits_stop(struct host *h); /* before the row cache is freed; no reader gets in from then on */

#endif
