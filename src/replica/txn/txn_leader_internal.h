/* txn_leader_internal.h - what the files of a leader share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_REPLICA_TXN_LEADER_INTERNAL_H
#define CAIRN_REPLICA_TXN_LEADER_INTERNAL_H

#include "replica/host/host_internal.h"
#include "replica/txn/counters.h"
#include "replica/txn/grace.h"
#include "replica/txn/lock_table.h"
#include "replica/txn/promises.h"
#include "replica/txn/txn_leader.h"

#define HOLD_NS        (500 * NS_PER_MS) /* how long commits are held back before a hand-over, at most */
#define LEASE_NS       (2 * NS_PER_S)    /* after so long a silence, rivals may take a coordinator's locks */
#define SILENCE_MAX_NS (30 * NS_PER_S)   /* for so long, a silent coordinator keeps the locks that nobody else wants */

struct reclaim_progress {
    uint64_t serial; /* of the next slice; 0: none is expected */
    bool has_gaps;   /* a lock was refused */
    bool has_ended;
};

/* A transaction that this leader has heard of. */
struct holder {
    struct lock_owner locks;
    uint64_t since_ns, lease_until_ns;
    uint64_t ending_until_ns;  /* then it counts as open again */
    hlc_t pinned;              /* 0: nothing */
    struct txn_ticket *ticket; /* its request that waits for a lock, if any */
    bool handed;               /* its locks are in an ENTRY_LOCKS of this leader */
    bool has_long_lease, may_hold_advisory;
    bool
        will_reclaim; /* false: it was handed over and has not reclaimed since, so the next hand-over lists all that it can */
    struct reclaim_progress reclaim;
    struct promise promise;
};

enum ticket_state { TICKET_WAITING, TICKET_ANSWERED, TICKET_LOGGING, TICKET_READING };

struct txn_ticket {
    struct link link; /* in the leader's list for its state */
    enum ticket_state state;
    struct txn_leader *leader;
    struct replica_request *request;
    void (*done)(struct replica_request *q, enum status st, bool maybe_executed, struct bytes result);
    struct op op;
    struct txn_header header; /* of a transaction's op */
    struct reader body;       /* … and what follows it */
    struct lock_owner plain;  /* of any other */
    bool makes_record;
    bool passes_locks;  /* it changes guarded keys, or writes keys that it has not claimed */
    struct buf lenders; /* uint64_t: the other owners whose locks its items name; one may be listed twice */
    bool held_back;     /* it waits for a drain, a hand-over, a reclaim, a roster or an ending holder, not for a lock */
    uint64_t came_ns;
    enum status status;
    struct buf result;
};

/* Invariants:
 * 1. The holders are exactly the owners in the lock table that are transactions.
 * 2. records_logging counts the tickets in `logging` that may make a record.
 * 3. No open promise is later than promises.until. */
struct txn_leader {
    struct replica *replica;
    struct lock_table locks;
    struct counters counters;
    struct grace grace;
    struct promises promises;
    struct map holders; /* by owner id */
    struct list waiting, answered, logging, reading;
    size_t records_logging; /* tickets in `logging` that may make a record */
    struct map suspects;    /* attempts whose record had no lease at the last look */
    uint64_t tick_ns, look_ns, used_ns;
    uint64_t drain_until_ns, drain_again_ns;
    uint64_t drain_records; /* when the present step of the drain began */
    unsigned drain_steps;
    unsigned drain_doublings; /* of a step's length, after drains that were too impatient */
    uint64_t hold_until_ns;   /* no commit begins before this, as a hand-over waits */
    bool retries_held;        /* the next turn admits the tickets that are held back again */
    bool awaits_endings;      /* one of those may be waiting for an ending holder */
    bool serves_advisory;     /* it has been asked for an advisory lock, or taken over from a leader that had */
    bool handed_outdated;     /* the last ENTRY_LOCKS has locks that were taken from a transaction which may go on */
};

static inline struct txn_leader *leader_of(const struct replica *r)
{
    return r->queues != NULL ? r->queues->txn : NULL;
}

/* ---- txn_leader.c ---- */

struct txn_leader *leader_needed(struct replica *r);
hlc_t partition_time(const struct replica *r);
void leader_retry_held(struct txn_leader *l);
bool locks_are_in_transit(const struct replica *r);
bool is_committing(const struct txn_leader *l, uint64_t id);
/* Whether the lock that an item of this owner's op names has been held ever since. */
bool holds_named_lock(const struct txn_leader *l, uint64_t owner, const struct txn_item *item,
                      const struct txn_held *held);
bool has_key(const struct replica *r, struct bytes key); /* also while a split or merge keeps it from serving the key */
bool serves_key(const struct replica *r, struct bytes key);
bool clip_range(const struct point *lo, const struct point *hi, struct lock_request *range);

/* ---- advisory_locks.c ---- */

void extend_for_advisory(struct txn_leader *l, struct holder *h); /* h may be NULL */
void outwait_advisory_holders(struct replica *r);
bool grants_advisory(struct txn_leader *l);

/* ---- abandoned.c ---- */

void report_abandoned(struct txn_leader *l);

/* ---- holders.c ---- */

struct holder *holder_heard(struct txn_leader *l, uint64_t id);
void holder_renew(struct txn_leader *l, struct holder *h, uint64_t lease_ns);
void extend_long_lease(struct txn_leader *l, uint64_t id); /* does nothing for an unknown holder */
bool holder_is_alive(const struct txn_leader *l, uint64_t id);
void holder_release(struct txn_leader *l, uint64_t id);
/* See holders.c. The first does nothing for an unknown holder. */
void holder_note_ending(struct txn_leader *l, uint64_t id);
void holder_note_handed_over(struct txn_leader *l, struct holder *h);
void holder_note_open(struct txn_leader *l, struct holder *h);
bool any_holder_was_ending(const struct txn_leader *l, uint64_t at_ns);
/* Right after lock_acquire has failed. True: a lapsed holder was in the way, and has lost its locks; hold the request back. */
bool holders_revoke_blocker(struct txn_leader *l);
void holders_tick(struct txn_leader *l, uint64_t now_ns, uint64_t stood_still_ns);

/* ---- grace.c ---- */

bool locks_are_reclaimed(const struct replica *r);

/* ---- lock_handover.c ---- */

/* Logs the locks and pins. False: the entry could not be proposed. */
bool propose_locks(struct txn_leader *l, bool may_be_last);
bool propose_roster(struct txn_leader *l, struct bytes owners);

#endif
