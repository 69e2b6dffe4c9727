/* grace.h - a new leader lets coordinators reclaim their locks before it grants any.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the roll call, the reclaims and the rosters of one leader. Only internal tables have them; elsewhere every grant
 *             is allowed at once, and a failover loses the locks. This header is for the files of replica/txn.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_TXN_GRACE_H
#define CAIRN_REPLICA_TXN_GRACE_H

#include "replica/replica.h"
#include "replica/txn/lock_table.h"
#include "replica/txn/roster.h"

struct txn_leader;
struct txn_ticket;

/* They follow each other, and a merge begins them again. */
enum grace_phase {
    GRACE_NOT_BEGUN,
    GRACE_WAITING,    /* for the nodes that live. Nothing is granted */
    GRACE_LATECOMERS, /* some nodes have not answered. Locks are granted, and noted in the table's history */
    GRACE_OVER,
};

struct grace {
    enum grace_phase phase;
    struct roster basis; /* the partition's when the grace began */
    uint64_t roll_call_id;
    struct map answers;             /* node id → struct answer */
    uint64_t began_ns, progress_ns; /* the second: when a slice last came */
    uint64_t call_ns;               /* when the roll is called again */
    bool calls_in_turn;             /* … or sooner, as a reclaim has ended */
    bool owes_roster;               /* nothing may be granted before a new one is logged … */
    uint64_t roster_index;          /* … and this entry, the last that it has proposed, is applied */
    bool wants_roster;              /* it logs one as soon as it can */
    uint64_t members_hash;
    /* What an earlier leader judged its latecomers by, if it has handed that over. */
    struct {
        struct roster basis;
        struct grant_history *history; /* up to this leader's term; NULL: nothing was handed over */
        uint64_t until_ns;
    } inherited;
};

/* Whether this leader has yet to log its first roster, so that even plain writes must ask grace_allows_grants. */
bool grace_is_due(struct replica *r);
void grace_begin_if_due(struct txn_leader *l);
void grace_deinit(struct txn_leader *l); /* back to GRACE_NOT_BEGUN */

/* After false, leader_retry_held is called once the answer may be true. */
bool grace_allows_grants(struct txn_leader *l);
/* The next grant could conflict with a lock that the log still allows to be reclaimed. */
void grace_owe_roster(struct txn_leader *l);
/* Whether a request that came at a time should wait, because a lock that it names may yet be reclaimed. */
bool grace_expects(const struct txn_leader *l, uint64_t owner, const struct lock_request *lock, hlc_t since,
                   uint64_t came_ns);
/* Appends the result of TXN_OP_RECLAIM to the ticket's. False: the op is malformed. */
bool grace_answer_reclaim(struct txn_ticket *t);

/* For a hand-over: what latecomers are judged by, and for how many more milliseconds. 0: there is nothing to hand over. After logging
 * it, call grace_owe_roster. */
uint64_t grace_put_latecomers(const struct txn_leader *l, struct buf *out);
void grace_take_latecomers(struct txn_leader *l, uint64_t for_ms, struct reader in);

void grace_turn(struct txn_leader *l); /* after the turn's answers */
void grace_tick(struct txn_leader *l, uint64_t now_ns, uint64_t stood_still_ns);
bool grace_is_idle(const struct txn_leader *l);

/* Every replica calls these as it applies a roster, the first entry of a new table, a split and a merge. */
void grace_apply_roster(struct replica *r, uint64_t term, hlc_t ts, struct bytes owners);
void grace_skip(struct replica *r, uint64_t term);
void grace_split(struct replica *parent, struct replica *child);
void grace_merged(struct replica *left, struct replica *right); /* right may be NULL */

/* Whether the owner's reclaim is under way. Its new grants must wait, or a large transaction would overflow the history that judges it. */
bool grace_is_reclaiming(const struct txn_leader *l, uint64_t owner);

#endif
