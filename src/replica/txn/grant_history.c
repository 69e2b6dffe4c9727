/* grant_history.c - see grant_history.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/grant_history.h"

#include "base/arena.h"
#include "base/mem.h"

#define RANGES_MAX 1024u /* as each key is compared with all of them */
#define SLOT_BYTES 48u   /* about what a key takes in the map */

/* A mode conflicts with all that weaker ones do, so the strongest grants stand for the rest. */
struct grants {
    struct grants *next;
    struct bytes key, range_hi;
    uint64_t owner;
    enum lock_mode mode;           /* the strongest, which `owner` has had */
    enum lock_mode mode_of_others; /* no other owner has had a stronger one */
};

struct grant_history {
    size_t *budget;
    size_t bytes, range_count;
    bool has_overflowed;
    struct arena arena;
    struct bytes_map by_key;
    struct grants *keys, *ranges;
};

struct grant_history *grant_history_new(size_t *budget, uint64_t seed)
{
    struct grant_history *history = mem_zalloc(sizeof *history);
    history->budget = budget;
    history->by_key.seed = seed;
    return history;
}

static void forget_all(struct grant_history *history)
{
    ASSERT(*history->budget >= history->bytes);
    *history->budget -= history->bytes;
    arena_deinit(&history->arena);
    bytes_map_deinit(&history->by_key);
    *history = (struct grant_history){.budget = history->budget, .has_overflowed = true};
}

void grant_history_free(struct grant_history *history)
{
    if (history != NULL) forget_all(history);
    mem_free(history);
}

static struct bytes copy_key(struct grant_history *history, struct bytes key)
{
    return key.n != 0 ? bytes_of(arena_copy(&history->arena, key.p, key.n), key.n) : BYTES_LIT("");
}

static struct grants *grants_new(struct grant_history *history, const struct lock_request *lock)
{
    ASSERT(!history->has_overflowed);
    struct grants **list = lock->is_range ? &history->ranges : &history->keys;
    struct grants *grants = arena_alloc(&history->arena, sizeof *grants);
    size_t bytes = sizeof *grants + lock->key.n + lock->range_hi.n + SLOT_BYTES;
    *grants = (struct grants){.next = *list, .key = copy_key(history, lock->key)};
    grants->range_hi = copy_key(history, lock->range_hi);
    *list = grants;
    if (lock->is_range) history->range_count++;
    else bytes_map_add(&history->by_key, grants->key, grants);
    history->bytes += bytes;
    *history->budget += bytes;
    return grants;
}

void grant_history_add(struct grant_history *history, uint64_t owner, const struct lock_request *lock)
{
    if (history->has_overflowed) return;
    struct grants *grants = lock->is_range ? NULL : bytes_map_get(&history->by_key, lock->key);
    if (grants == NULL) grants = grants_new(history, lock);
    /* SHARE of a table conflicts with less than some weaker modes do, so it can't stand for them. */
    enum lock_mode mode = lock->mode == TABLE_SHARE ? TABLE_SHARE_ROW_EXCLUSIVE : lock->mode;
    if (grants->owner != owner) grants->mode_of_others = MAX(grants->mode_of_others, MIN(grants->mode, mode));
    if (grants->mode < mode) {
        grants->owner = owner;
        grants->mode = mode;
    }
    ASSERT(grants->mode_of_others <= grants->mode);
    ASSERT(grants->mode >= lock->mode && (grants->owner == owner || grants->mode_of_others >= lock->mode));
    if (*history->budget > GRANT_HISTORY_BYTES_MAX || history->range_count > RANGES_MAX) forget_all(history);
}

static bool modes_conflict(const struct grants *grants, uint64_t owner, enum lock_mode mode)
{
    return lock_modes_conflict(grants->owner != owner ? grants->mode : grants->mode_of_others, mode);
}

static bool is_before(struct bytes key, struct bytes end) { return end.n == 0 || bytes_compare(key, end) < 0; }

static bool ends_after(const struct lock_request *lock, struct bytes key)
{
    return lock->is_range ? is_before(key, lock->range_hi) : bytes_compare(key, lock->key) <= 0;
}

bool grant_history_conflicts(const struct grant_history *history, uint64_t owner, const struct lock_request *lock)
{
    ASSERT(owner != 0); /* which stands for the others in a history that was handed over */
    if (history->has_overflowed) return true;
    for (const struct grants *range = history->ranges; range != NULL; range = range->next)
        if (range->owner != owner && is_before(lock->key, range->range_hi) && ends_after(lock, range->key)) return true;
    if (!lock->is_range) {
        const struct grants *grants = bytes_map_get(&history->by_key, lock->key);
        return grants != NULL && modes_conflict(grants, owner, lock->mode);
    }
    for (const struct grants *grants = history->keys; grants != NULL; grants = grants->next)
        if (bytes_compare(lock->key, grants->key) <= 0 && ends_after(lock, grants->key) &&
            modes_conflict(grants, owner, lock->mode))
            return true;
    return false;
}

/* No transaction has the id 0, so that stands for the others. */
static void put_grants(const struct grants *first, bool are_ranges, struct buf *out)
{
    for (const struct grants *grants = first; grants != NULL; grants = grants->next) {
        struct txn_lock_info info = {grants->key, grants->range_hi, are_ranges, .mode = grants->mode,
                                     .owner = grants->owner};
        txn_lock_info_put(&info, out);
        info.mode = grants->mode_of_others;
        info.owner = 0;
        if (info.mode != LOCK_NONE) txn_lock_info_put(&info, out);
    }
}

bool grant_history_put(const struct grant_history *history, struct buf *out)
{
    if (history == NULL) return true;
    put_grants(history->keys, false, out);
    put_grants(history->ranges, true, out);
    return !history->has_overflowed;
}

void grant_history_add_all(struct grant_history *history, struct reader infos)
{
    struct txn_lock_info info;
    while (txn_lock_info_get(&infos, &info))
        grant_history_add(history, info.owner,
                          &(struct lock_request){info.key, info.range_hi, info.is_range, info.mode});
    if (infos.failed) forget_all(history);
}
