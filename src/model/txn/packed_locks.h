/* packed_locks.h - the locks of one transaction on many keys, in a few bytes each.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a sorted set in prefix-compressed blocks. A leader keeps a large transaction's older locks in one, and a coordinator
 *             all that it was granted, so that it can reclaim them.
 * Memory:     sets share a budget. Once that is spent, a set stops growing: it joins its closest neighbours into *spans*, which
 *             also cover the keys between them. So the set becomes stricter, and never forgets a lock.
 * Ownership:  the caller's; zero it and set `budget`.
 * Threading:  one thread for a budget and its sets. */
#ifndef CAIRN_MODEL_TXN_PACKED_LOCKS_H
#define CAIRN_MODEL_TXN_PACKED_LOCKS_H

#include "model/txn/txn_op.h"

#define PACKED_BUDGET_BYTES (32u << 20)
#define PACKED_SMALL_BYTES  (64u << 10) /* a smaller set has no spans, whatever others have spent */

struct packed_lock {
    struct bytes key;
    struct bytes last;                  /* of a span, inclusive; empty: the lock is on `key` alone */
    enum lock_mode mode;                /* the strongest that was granted */
    hlc_t since;                        /* the time of the first grant */
    uint64_t granted_under[LOCK_MODES]; /* for each mode up to `mode`: the savepoint under which it got that strong */
};
struct packed_lock packed_lock_of(struct bytes key, enum lock_mode mode, hlc_t since, uint64_t savepoint);
static inline bool packed_lock_is_span(const struct packed_lock *lock) { return lock->last.n != 0; }
static inline struct bytes packed_lock_last(const struct packed_lock *lock)
{
    return packed_lock_is_span(lock) ? lock->last : lock->key;
}

/* Encodes or decodes a series of locks, each relative to the one before. Zeroed, it is at the start of one. */
struct packed_series {
    struct packed_lock lock; /* after packed_series_get, valid until the next call */
    struct buf key;
};
void packed_series_put(struct packed_series *series, const struct packed_lock *lock, struct buf *out);
bool packed_series_get(struct packed_series *series, struct reader *in); /* as txn_item_get */
void packed_series_deinit(struct packed_series *series);

struct packed_locks {
    size_t *budget; /* the bytes that all its sets take */
    size_t bytes;
    size_t count;            /* of keys and spans */
    size_t encoded_count;    /* how often a lock was encoded, which is most of the set's work */
    uint64_t last_savepoint; /* no lock was granted under a later one */
    struct buf blocks;
    /* Keys mostly come in ascending order, so the set remembers the end of the block that it has last added to. */
    struct {
        bool is_valid;
        size_t block;
        struct packed_series series;
    } tail;
    struct packed_cursor *cursor; /* where the last look-up has ended; NULL while the set has one block */
};
void packed_locks_deinit(struct packed_locks *set); /* leaves it empty and usable */
void packed_locks_add(struct packed_locks *set, const struct packed_lock *lock);

struct packed_hold {
    enum lock_mode mode; /* LOCK_NONE: the key is not covered */
    hlc_t since;
    bool is_in_span; /* so the key itself may never have been locked */
};
struct packed_hold packed_locks_find(const struct packed_locks *set, struct bytes key);

/* Visits the locks that touch [lo, hi) in order, until `each` returns false; then this does too. An empty hi is no end. */
bool packed_locks_each(const struct packed_locks *set, struct bytes lo, struct bytes hi,
                       bool (*each)(void *ctx, const struct packed_lock *lock), void *ctx);
bool packed_locks_touch(const struct packed_locks *set, struct bytes lo, struct bytes hi);

/* Takes back what was granted under the savepoints from `first` on. False: nothing was. */
bool packed_locks_release_since(struct packed_locks *set, uint64_t first);
/* Drops the locks that begin at or after `end`. If that is empty, it drops the single keys that `keeps` denies. */
void packed_locks_cut(struct packed_locks *set, struct bytes end, bool (*keeps)(const void *ctx, struct bytes key),
                      const void *ctx);

#endif
