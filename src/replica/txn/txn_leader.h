/* txn_leader.h - what a partition's leader does for transactions outside the log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    makes requests wait for locks, lets rivals take the locks of silent coordinators, reports their prepared
 *             records, holds the watermark for long readers, empties the directory before a split or merge, and hands the
 *             locks over in a planned change of leader. After any change, it lets coordinators reclaim theirs.
 * Lifetime:   its state exists only on a leader that has seen a transaction within the last second.
 *             Other partitions pay one test of a pointer for each request.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_TXN_LEADER_H
#define CAIRN_REPLICA_TXN_LEADER_H

#include "replica/replica.h"

struct mesh_frame;
struct txn_leader;

/* True if a transaction's op has to be sent again later: a new table has yet to start keeping history, or the locks are on their
 * way from one leader to the next. */
bool txn_leader_is_busy(const struct replica *r, uint16_t opcode);
/* True for the heartbeat of an advisory lock, which a leader answers even while it hands its locks over. */
bool txn_leader_renews_advisory(const struct replica *r, const struct replica_request *q);
/* Sees a request before it is queued. True: the request is accepted and kept here, to be answered or submitted again later. */
bool txn_leader_holds_back(struct replica *r, struct replica_request *q);
/* The request was refused after txn_leader_holds_back had let it pass: its done will not run. */
void txn_leader_refused(struct replica_request *q);

void txn_leader_turn(struct replica *r);
void txn_leader_tick(struct replica *r, uint64_t now_ns);
uint64_t txn_leader_due(const struct replica *r); /* when txn_leader_tick has something to do; UINT64_MAX: never */
/* Leadership is lost, or the replica goes: waiting requests are refused, and all locks are dropped. */
void txn_leader_end(struct replica *r);

/* Completes the result of a read that has just run on the leader's applied rows, which begins at result_at, from the leader's memory.
 * ST_LOCKED: the read has to wait, and run again. */
enum status txn_leader_finish_read(struct replica *r, const struct op *op, struct buf *result, size_t result_at);
/* For a locking read that has waited in vain. If only the log holds it up, the result says so, and no lock timeout fires. */
void txn_leader_explain_block(const struct replica *r, const struct op *op, struct buf *result);
/* For a leader that stops without a successor: logs the exact sums of its counters. False: ask again soon. */
bool txn_leader_settle_counters(struct replica *r);

/* Whether an intent may be in the way of an op that is proposed now. */
bool txn_leader_may_block(const struct replica *r);
/* True if the directory is empty and stays so for an entry that is proposed now. Otherwise new records are held back for a moment:
 * ask again soon. */
bool txn_leader_drained(struct replica *r);
/* Whether it leads, and must not grant advisory locks yet. The replica has its queues, and keeps them meanwhile. */
bool txn_leader_withholds_advisory(const struct replica *r, uint64_t now_ns);
/* The oldest timestamp that a reader has pinned; UINT64_MAX: none. */
hlc_t txn_leader_pinned(const struct replica *r);
/* Every replica calls this for each entry that it logs, or reads from its log, so that its node's time covers the entry. */
void txn_leader_note_logged(const struct replica *r, const struct entry *e);

/* Logs the locks and pins, for whoever serves the keys next. After true, begin the transfer, split, merge or departure in the same
 * call. False: commits are under way, and new ones are held back for a moment; ask again soon. */
bool txn_leader_hand_over(struct replica *r);
/* A change of members waits for this. False: promises are open, and no new ones are given; ask again soon. */
bool txn_leader_drains_promises(struct replica *r);
/* Every replica calls these as it applies ENTRY_LOCKS, a leader's first entry, ENTRY_SPLIT and ENTRY_MERGE. */
void txn_leader_apply_locks(struct replica *r, const struct entry *e);
void txn_leader_term_begins(struct replica *r, uint64_t term);
void txn_leader_split(struct replica *parent, struct replica *child);
void txn_leader_merged(struct replica *left, struct replica *right); /* right may be NULL */
/* The replica has installed a snapshot, and so may have missed the entry that made handed locks void. */
void txn_leader_skipped_entries(struct replica *r);

/* Every replica calls the first before it applies any entry, and the second before it is freed. */
void txn_leader_note_applying(struct replica *r, uint64_t index);
void txn_leader_forget_roster(struct replica *r);
void txn_leader_on_roll_call_reply(struct host *h, const struct mesh_frame *f);

/* The invariant of the leader's locks or tickets that is broken, or NULL (host/host_check.h). */
const char *txn_leader_check(const struct replica *r);

#endif
