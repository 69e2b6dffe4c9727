/* takeover.h - one of the two replicas of a primary table goes on without the other.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   two voters have no majority once one is lost, but each has every committed entry. So either may go on alone, provided the
 *            other does not: the catalog is the arbiter. docs/decisions/0046-takeover.md has the argument.
 *
 *              leaderless --(for a second)--> asks the catalog --(granted)--> sole voter; the other is a learner until it has caught up
 *
 * Threading: the replica's shard. */
#ifndef CAIRN_REPLICA_TAKEOVER_H
#define CAIRN_REPLICA_TAKEOVER_H

#include "model/catalog.h"
#include "replica/replica.h"

/* Call when the replica's role or the partition changes, and again soon while it returns true. If it fills out_ask, propose that as
 * CATALOG_TAKEOVER; the proposal may be lost. */
bool takeover_step(struct replica *r, const struct catalog_partition *p, struct buf *out_ask);
/* A leader whose only other voter answers but has a stalled disk can commit nothing: it steps down, in order to take over. */
void takeover_tick(struct replica *r);

#endif
