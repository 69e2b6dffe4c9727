/* in_sync.h - which replicas of a primary:sync table are in sync.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the leader finds out who is behind and proposes that to the catalog. Only what the catalog then says goes into the
 *            group's configuration; until then commits and reads wait for that replica.
 *
 *              in sync --(a second late with an entry, or as long silent)--> behind --(caught up, and not late for five)--> in sync
 *
 * Threading: the replica's shard. */
#ifndef CAIRN_REPLICA_IN_SYNC_H
#define CAIRN_REPLICA_IN_SYNC_H

#include "model/catalog/catalog.h"
#include "replica/replica.h"

/* Call in each turn. What it finds is announced as a change of the replica. */
void in_sync_watch(struct replica *r);
/* Leader of any table: takes the rule for acknowledgements and the in-sync set from `wanted`, the catalog's plan for p. While it returns
 * true, call it again soon and change no members. If it fills out_ask, propose that as CATALOG_PARTITION; the proposal may be lost. */
bool in_sync_step(struct replica *r, const struct catalog_partition *p, const struct raft_config *wanted,
                  struct buf *out_ask);

#endif
