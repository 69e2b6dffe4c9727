/* replica_members.h - a replica's place in its group. replica.h declares how a leader changes the members, and hands over.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_REPLICA_MEMBERS_H
#define CAIRN_REPLICA_REPLICA_MEMBERS_H

#include "replica/replica.h"

#define TRANSFER_AGAIN_NS (3 * NS_PER_S) /* between attempts to hand leadership over */

store_addr_t replica_store(const struct replica *r);
bool replica_votes(const struct replica *r); /* in either voter set of its own configuration */
/* Of a leader: new members get a snapshot, unless the log is very short. */
void replica_spare_replay(struct replica *r);

/* What a replica keeps about the other members. Invariants:
 * 1. It exchanges heartbeats with every store that it watches.
 * 2. Without `followers`, no voter is behind, and no look at them is due. */
struct replica_members {
    store_addr_t *watched;      /* stores of its members: they are in liveness because of this replica */
    uint64_t watched_index;     /* of the configuration */
    struct follower *followers; /* in_sync.c: RAFT_VOTERS_MAX; NULL: nobody keeps answers waiting */
    uint64_t acks_due_ns;       /* … when they have to be looked at again; UINT64_MAX: no need */
    uint64_t change_retry_ns, transfer_retry_ns;
    uint16_t watched_count;
    uint16_t behind; /* bits, by the order in `followers`: voters that keep answers waiting */
};
const char *members_check(const struct replica *r);

#endif
