/* lock_table.h - the row and range locks of one partition, in its leader's memory.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    grants locks in the order of arrival, and says who waits for whom. It decides; it never sends or reads a clock.
 *             The table may be dropped at any time, as a commit has each of its locks confirmed by lock_held_since.
 * Waiting:    an owner waits for at most one lock. When it may have become free, the owner is put on `woken`, and asks again.
 * Size:       an owner's newest locks are *claims*, which can be queued for. Its older ones are packed (packed_locks.h).
 * Ownership:  the caller owns the table and the owners; the table owns the locks.
 * Invariants: 1. A claim is held, or its owner waits for it, and an owner waits for no other.
 *             2. An owner's claims are counted, and in the order of their savepoints.
 *             3. Every lock in the table has a claim of an owner that has joined.
 *             4. Two claims on a key conflict only if one of them was granted by an earlier leader (lock_restore).
 * Threading:  the replica's shard. */
#ifndef CAIRN_REPLICA_LOCK_TABLE_H
#define CAIRN_REPLICA_LOCK_TABLE_H

#include "base/bytes_map.h"
#include "base/list.h"
#include "base/map.h"
#include "model/txn/packed_locks.h"

struct grant_history;
struct lock_claim;

struct lock_owner {
    uint64_t id; /* 0: a write outside transactions */
    struct txn_waiter waiter;
    struct list claims; /* those of later savepoints last */
    size_t claim_count;
    struct lock_claim *waiting; /* NULL: it does not wait */
    struct link in_table, in_woken;
    struct packed_locks packed;
    struct link in_packing;    /* linked once it has packed a lock */
    size_t unpackable_count;   /* of its claims, when it last packed some */
    uint64_t newest_savepoint; /* that any of its requests has named */
    hlc_t
        complete_from; /* the table has every lock that was granted to it from this time on; 0: no such time is known */
    bool is_lapsed;    /* the caller's: a rival may have its locks revoked */
    uint64_t ending_ns; /* the caller's: since when its client may have heard of its end; 0: it is open */
};

struct lock_table {
    struct bytes_map keys; /* of struct lock */
    struct list ranges;    /* struct lock, oldest first */
    struct list owners, woken, packing;
    uint64_t lapsed_blocker; /* the lapsed owner that was in the way of the last lock_acquire; 0: none was */
    bool
        blockers_are_ending; /* the last lock_acquire would not wait, and all in its way were ending by its `came_ns` */
    /* Without reclaims, a hand-over may leave out a large owner's locks. Each counts until another owner is granted it. */
    struct {
        uint64_t owner; /* 0: none */
        hlc_t since;
        struct grant_history *contested; /* the locks of other owners since then; NULL: none */
    } unlisted;
    /* The caller sets these, the first three before an owner joins. */
    size_t claims_max; /* of an owner, before it packs the older half */
    size_t *packed_budget, *history_budget;
    struct grant_history *history; /* gets every grant; may be NULL */
};

enum lock_keeping {
    LOCK_KEEP,      /* until the owner leaves */
    LOCK_TEMPORARY, /* until lock_release_temporary */
    LOCK_TEST,      /* not at all: the caller only has to get its turn */
};
struct lock_request {
    struct bytes key, range_hi; /* an empty range_hi has no end */
    bool is_range;              /* a range is always locked exclusively */
    enum lock_mode mode;
    enum lock_keeping keeping;
    bool wait;          /* if it is not granted, the owner joins the queue */
    hlc_t now;          /* the partition's time */
    uint64_t savepoint; /* the owner's newest: see lock_release_since */
    bool passes_queue;  /* only holders are in its way */
    uint64_t came_ns;   /* not 0: set `blockers_are_ending` */
};

void lock_table_init(struct lock_table *t, uint64_t seed);
void lock_table_deinit(struct lock_table *t);                           /* every owner must have left */
const char *lock_table_check(const struct lock_table *t);               /* the invariant that is broken, or NULL */
bool lock_key_is_claimed(const struct lock_table *t, struct bytes key); /* held or waited for; ranges do not count */

void lock_owner_join(struct lock_table *t, struct lock_owner *owner, uint64_t id);
void lock_owner_leave(struct lock_table *t, struct lock_owner *owner); /* releases all that it holds */

static inline bool lock_owner_was_ending(const struct lock_owner *owner, uint64_t at_ns)
{
    return owner->ending_ns != 0 && owner->ending_ns <= at_ns;
}

/* True: granted. Otherwise, if out_probes is not NULL, adds the probes of the holders in the way, or else of those ahead in the queue. */
bool lock_acquire(struct lock_table *t, struct lock_owner *owner, const struct lock_request *request,
                  struct txn_probes *out_probes);
/* Installs a lock that an earlier leader has granted, whoever else holds it. The `last` of a range is its end. */
void lock_restore(struct lock_table *t, struct lock_owner *owner, const struct packed_lock *lock, bool is_range);
uint64_t lock_blocker_of(const struct lock_table *t, const struct lock_owner *waiter); /* the first one; 0: none */
void lock_stop_waiting(struct lock_table *t, struct lock_owner *owner);
void lock_release_temporary(struct lock_table *t, struct lock_owner *owner);
/* Takes back what the owner was granted under the savepoints from `first` on: a lock that it had before gets its earlier mode. It does
 * nothing if the owner has named a savepoint after `last`, as the request is then a late copy. */
void lock_release_since(struct lock_table *t, struct lock_owner *owner, uint64_t first, uint64_t last);
/* Whether the owner has held this lock, in this mode or a stronger one, since a time, without anybody else having had it. */
bool lock_held_since(const struct lock_table *t, const struct lock_owner *owner, const struct lock_request *lock,
                     hlc_t since);
bool lock_owner_has_locks(const struct lock_owner *owner);
bool lock_table_has_locks(const struct lock_table *t);
void lock_table_wake_all(struct lock_table *t);
/* Sets `unlisted`, in place of any other owner. */
void lock_table_vouch_for(struct lock_table *t, uint64_t owner, hlc_t since);
/* The table has gained keys whose grants it has not seen, so it no longer vouches for locks that it does not list. */
void lock_table_stop_vouching(struct lock_table *t);
/* After a split: drops the keys that `keeps` denies and wakes their waiters. Unless range_end is empty, it cuts
 * the ranges off there. */
void lock_table_cut(struct lock_table *t, struct bytes range_end, bool (*keeps)(const void *ctx, struct bytes key),
                    const void *ctx);

/* Describes an owner's locks, the one it waits for first, until each returns false. It sets held_since. */
void lock_owner_describe(const struct lock_table *t, const struct lock_owner *owner,
                         bool (*each)(void *ctx, struct txn_lock_info *info), void *ctx);
/* Describes the locks that it holds, each once for every savepoint under which it became stronger, the weakest mode first. False: it has
 * left out the packed ones beyond the first packed_max, or from a span on. */
bool lock_owner_each_grant(const struct lock_owner *owner, size_t packed_max,
                           void (*each)(void *ctx, struct txn_lock_info *info), void *ctx);

#endif
