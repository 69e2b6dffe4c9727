/* txn_leader.h - what a partition's leader does for transactions outside the log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    makes requests wait for locks, ends the locks of coordinators that have fallen silent, reports their prepared
 *             records, holds the watermark for long readers, and empties the directory before a split or merge.
 * Lifetime:   its state exists only on a leader that has seen a transaction within the last second. Other partitions pay one
 *             test of a pointer for each request.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_TXN_LEADER_H
#define CAIRN_REPLICA_TXN_LEADER_H

#include "replica/replica.h"

struct txn_leader;

/* True for a transaction's op while a new table has yet to start keeping history: what it wrote now, no snapshot could look behind. */
bool txn_leader_too_early(const struct replica *r, uint16_t opcode);
/* Sees a request before it is queued. True: the request is accepted and kept here, to be answered or submitted again later. */
bool txn_leader_holds_back(struct replica *r, struct replica_request *q);
/* The request was refused after txn_leader_holds_back had let it pass: its done will not run. */
void txn_leader_refused(struct replica_request *q);

void txn_leader_turn(struct replica *r);
void txn_leader_tick(struct replica *r, uint64_t now_ns);
uint64_t txn_leader_due(const struct replica *r); /* when txn_leader_tick has something to do; UINT64_MAX: never */
/* Leadership is lost, or the replica goes: waiting requests are refused, and all locks are dropped. */
void txn_leader_end(struct replica *r);

/* Whether an intent may be in the way of an op that is proposed now. */
bool txn_leader_may_block(const struct replica *r);
/* True if the directory is empty and stays so for an entry that is proposed now. Otherwise new records are held back for a moment:
 * ask again soon. */
bool txn_leader_drained(struct replica *r);
/* The oldest timestamp that a reader has pinned; UINT64_MAX: none. */
hlc_t txn_leader_pinned(const struct replica *r);

#endif
