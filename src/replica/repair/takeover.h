/* takeover.h - a replica of a primary table goes on without a majority.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   one of two voters has every committed entry, and so has a voter that is in sync. It may go on alone, provided the others
 *            do not: the catalog is the arbiter. src/replica/README.md has the argument.
 *
 *              leaderless --(for a second)--> asks the catalog --(granted)--> sole voter; the others are learners until they have caught up
 *
 * Threading: the replica's shard. */
#ifndef CAIRN_REPLICA_TAKEOVER_H
#define CAIRN_REPLICA_TAKEOVER_H

#include "model/catalog/catalog.h"
#include "replica/replica.h"

bool takeover_is_possible(const struct raft_config *c); /* by its mode and its number of voters */
/* Call when the replica's role or the partition changes, and again soon while it returns true. If it fills out_ask, propose that as
 * CATALOG_TAKEOVER; the proposal may be lost. */
bool takeover_step(struct replica *r, const struct catalog_partition *p, const struct catalog_table *t,
                   struct buf *out_ask);
/* The voter in sync that holds a grant which r does not know to be void; 0: none. A leader must keep it in sync. */
uint64_t takeover_holder(const struct replica *r, const struct catalog_partition *p);
/* If p was recovered since its latest grant: the term with which that takeover began, or would have. Else 0. */
uint64_t takeover_term_given_up(const struct catalog_partition *p);
/* A leader whose other voters answer, but too many with a stalled disk, can commit nothing: it steps down, in order to take over. */
void takeover_tick(struct replica *r);

#endif
