/* lock_table.c - the row and range locks of one partition, in its leader's memory.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/lock_table.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"

struct lock {
    struct list claims; /* in the order of arrival; a range has one */
    struct link in_ranges;
    struct bytes key, range_hi; /* in text */
    bool is_range;
    uint8_t text[];
};

struct lock_claim {
    struct link in_lock, in_owner;
    struct lock *lock;
    struct lock_owner *owner;
    enum lock_mode held, wanted; /* wanted: LOCK_NONE unless the owner waits here */
    hlc_t held_since;
    uint64_t granted_under[LOCK_MODES]; /* for each mode up to `held`: the savepoint under which it got that strong */
    uint64_t last_savepoint;            /* none of those is later. The owner's claims are in this order */
    bool temporary;
};

static bool ends_after(const struct lock *lock, struct bytes key)
{
    if (!lock->is_range) return bytes_compare(key, lock->key) <= 0;
    return lock->range_hi.n == 0 || bytes_compare(key, lock->range_hi) < 0;
}

static bool overlap(const struct lock *a, const struct lock *b)
{
    return ends_after(a, b->key) && ends_after(b, a->key);
}

static struct lock_claim *first_claim(const struct lock *lock)
{
    return CONTAINER_OF(list_first(&lock->claims), struct lock_claim, in_lock);
}

static bool holds_within(const struct lock_owner *owner, const struct lock *range)
{
    for (const struct link *k = owner->claims.head.prev; k != &owner->claims.head; k = k->prev) {
        const struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_owner);
        if (claim->held != LOCK_NONE && overlap(claim->lock, range)) return true;
    }
    return false;
}

static struct lock_claim *last_claim(const struct lock_owner *owner)
{
    struct link *last = list_last(&owner->claims);
    return last != NULL ? CONTAINER_OF(last, struct lock_claim, in_owner) : NULL;
}

static uint64_t last_savepoint(const struct lock_owner *owner)
{
    return last_claim(owner) != NULL ? last_claim(owner)->last_savepoint : 0;
}

/* ---- who is in the way ---- */

struct blockers {
    const struct lock_owner *first;
    struct txn_probes *probes; /* NULL: the first one is enough */
};

/* True: look no further. */
static bool add_blocker(struct blockers *b, const struct lock_owner *owner)
{
    if (b->first == NULL) b->first = owner;
    if (b->probes == NULL) return true;
    if (owner->id == 0 || owner->waiter.wait == 0) return false;
    txn_probes_add(b->probes, (struct txn_probe){owner->id, owner->waiter.wait});
    for (uint32_t i = 0; i < owner->waiter.probes.count; i++) txn_probes_add(b->probes, owner->waiter.probes.at[i]);
    return false;
}

/* A range that is still wanted does not stop those that it waits for. */
static bool find_in_ranges(const struct lock_table *t, const struct lock_claim *claim, struct blockers *b)
{
    bool earlier = true;
    for (struct link *k = list_first(&t->ranges); k != NULL; k = list_next(&t->ranges, k)) {
        const struct lock *range = CONTAINER_OF(k, struct lock, in_ranges);
        const struct lock_claim *other = first_claim(range);
        earlier = earlier && other != claim;
        if (other->owner == claim->owner || !overlap(range, claim->lock)) continue;
        bool in_the_way = other->held != LOCK_NONE || (earlier && !holds_within(claim->owner, range));
        if (in_the_way && add_blocker(b, other->owner)) return true;
    }
    return false;
}

/* An owner that strengthens a lock it holds passes the queue: those in it wait for that owner anyway. And a waiter that a
 * range holds up stops nobody, as those who may pass that range are the ones that it waits for. */
static bool find_in_queue(const struct lock_table *t, const struct lock_claim *claim, struct blockers *b)
{
    bool earlier = claim->held == LOCK_NONE;
    for (struct link *k = list_first(&claim->lock->claims); k != NULL; k = list_next(&claim->lock->claims, k)) {
        const struct lock_claim *other = CONTAINER_OF(k, struct lock_claim, in_lock);
        if (other == claim) {
            earlier = false;
            continue;
        }
        bool in_the_way = lock_modes_conflict(other->held, claim->wanted) ||
                          (earlier && lock_modes_conflict(other->wanted, claim->wanted) &&
                           !find_in_ranges(t, other, &(struct blockers){0}));
        if (in_the_way && add_blocker(b, other->owner)) return true;
    }
    return false;
}

static struct blockers find_blockers(const struct lock_table *t, const struct lock_claim *claim,
                                     struct txn_probes *out_probes)
{
    struct blockers b = {.probes = out_probes};
    if (find_in_queue(t, claim, &b) || find_in_ranges(t, claim, &b) || !claim->lock->is_range) return b;
    for (struct link *k = list_first(&t->owners); k != NULL; k = list_next(&t->owners, k)) {
        const struct lock_owner *owner = CONTAINER_OF(k, struct lock_owner, in_table);
        if (owner != claim->owner && holds_within(owner, claim->lock) && add_blocker(&b, owner)) break;
    }
    return b;
}

bool lock_range_is_taken(const struct lock_table *t, const struct lock_owner *owner, struct bytes lo, struct bytes hi)
{
    const struct lock asked = {.key = lo, .range_hi = hi, .is_range = true};
    for (struct link *k = list_first(&t->ranges); k != NULL; k = list_next(&t->ranges, k)) {
        const struct lock *range = CONTAINER_OF(k, struct lock, in_ranges);
        const struct lock_claim *other = first_claim(range);
        if (other->owner == owner || !overlap(range, &asked)) continue;
        if (other->held != LOCK_NONE || owner == NULL || !holds_within(owner, range)) return true;
    }
    return false;
}

/* ---- waking ---- */

static void wake(struct lock_table *t, struct lock_owner *owner)
{
    if (owner->waiting != NULL && !link_linked(&owner->in_woken)) list_push_back(&t->woken, &owner->in_woken);
}

/* Wakes the head of the queue, and holders that want more. The head wakes the next one when it is granted. */
static void wake_queue(struct lock_table *t, const struct lock *lock)
{
    for (struct link *k = list_first(&lock->claims); k != NULL; k = list_next(&lock->claims, k)) {
        struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_lock);
        if (claim->wanted != LOCK_NONE) wake(t, claim->owner);
        if (claim->held == LOCK_NONE) return;
    }
}

static void wake_everybody(struct lock_table *t)
{
    for (struct link *k = list_first(&t->owners); k != NULL; k = list_next(&t->owners, k))
        wake(t, CONTAINER_OF(k, struct lock_owner, in_table));
}

static void wake_ranges(struct lock_table *t)
{
    for (struct link *k = list_first(&t->ranges); k != NULL; k = list_next(&t->ranges, k)) {
        struct lock_claim *claim = first_claim(CONTAINER_OF(k, struct lock, in_ranges));
        if (claim->wanted != LOCK_NONE) wake(t, claim->owner);
    }
}

/* ---- claims ---- */

static struct lock *lock_new(const struct lock_request *request)
{
    struct lock *lock = mem_alloc(sizeof *lock + request->key.n + request->range_hi.n);
    *lock = (struct lock){.key = bytes_of(lock->text, request->key.n),
                          .range_hi = bytes_of(lock->text + request->key.n, request->range_hi.n),
                          .is_range = request->is_range};
    if (request->key.n != 0) memcpy(lock->text, request->key.p, request->key.n);
    if (request->range_hi.n != 0) memcpy(lock->text + request->key.n, request->range_hi.p, request->range_hi.n);
    list_init(&lock->claims);
    return lock;
}

static struct lock *find_range(struct lock_table *t, const struct lock_owner *owner, const struct lock_request *request)
{
    for (struct link *k = list_first(&t->ranges); k != NULL; k = list_next(&t->ranges, k)) {
        struct lock *range = CONTAINER_OF(k, struct lock, in_ranges);
        if (first_claim(range)->owner == owner && bytes_equal(range->key, request->key) &&
            bytes_equal(range->range_hi, request->range_hi))
            return range;
    }
    struct lock *range = lock_new(request);
    list_push_back(&t->ranges, &range->in_ranges);
    return range;
}

static struct lock *find_key(struct lock_table *t, const struct lock_request *request)
{
    struct lock *lock = bytes_map_get(&t->keys, request->key);
    if (lock != NULL) return lock;
    lock = lock_new(request);
    bytes_map_add(&t->keys, lock->key, lock);
    return lock;
}

/* The owner's claim on the lock, made if there is none. */
static struct lock_claim *find_claim(struct lock_table *t, struct lock_owner *owner, const struct lock_request *request)
{
    struct lock *lock = request->is_range ? find_range(t, owner, request) : find_key(t, request);
    for (struct link *k = list_first(&lock->claims); k != NULL && owner->claim_count != 0;
         k = list_next(&lock->claims, k)) {
        struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_lock);
        if (claim->owner == owner) return claim;
    }
    struct lock_claim *claim = mem_alloc(sizeof *claim);
    *claim = (struct lock_claim){
        .lock = lock, .owner = owner, .last_savepoint = last_savepoint(owner), .temporary = true};
    list_push_back(&lock->claims, &claim->in_lock);
    list_push_back(&owner->claims, &claim->in_owner);
    owner->claim_count++;
    return claim;
}

static void drop_claim(struct lock_table *t, struct lock_claim *claim, bool others_waited)
{
    struct lock *lock = claim->lock;
    if (claim->owner->waiting == claim) claim->owner->waiting = NULL;
    claim->owner->claim_count--;
    link_remove(&claim->in_lock);
    link_remove(&claim->in_owner);
    mem_free(claim);
    if (!list_empty(&lock->claims)) {
        if (others_waited) wake_queue(t, lock);
        return;
    }
    if (lock->is_range) link_remove(&lock->in_ranges);
    else bytes_map_remove(&t->keys, lock->key);
    if (lock->is_range && others_waited) wake_everybody(t);
    mem_free(lock);
}

/* The claim is not waited for any more. `was_queued`: others may have lined up behind it. */
static void settle_claim(struct lock_table *t, struct lock_claim *claim, bool was_queued)
{
    claim->wanted = LOCK_NONE;
    if (claim->owner->waiting == claim) claim->owner->waiting = NULL;
    if (claim->held == LOCK_NONE) drop_claim(t, claim, was_queued);
    else if (was_queued) wake_queue(t, claim->lock);
}

void lock_stop_waiting(struct lock_table *t, struct lock_owner *owner)
{
    if (owner->waiting != NULL) settle_claim(t, owner->waiting, true);
}

/* ---- owners with more locks than are kept ---- */

#define MODE_BITS \
    7u /* of an entry of `contested`. They replace the lowest bits of the time, which is thereby rounded up */

void lock_owner_full_since(struct lock_table *t, struct lock_owner *owner, hlc_t since)
{
    if (owner->full_since != 0) return;
    owner->full_since = MAX(since, 1);
    list_push_back(&t->full, &owner->in_full);
}

static void stop_vouching(struct lock_owner *owner)
{
    if (link_linked(&owner->in_full)) link_remove(&owner->in_full);
    map_deinit(&owner->contested);
}

void lock_table_stop_vouching(struct lock_table *t)
{
    for (struct link *k; (k = list_first(&t->full)) != NULL;)
        stop_vouching(CONTAINER_OF(k, struct lock_owner, in_full));
}

static void note_grant(struct lock_table *t, const struct lock_owner *owner, const struct lock_request *request)
{
    struct link *next;
    for (struct link *k = list_first(&t->full); k != NULL; k = next) {
        struct lock_owner *full = CONTAINER_OF(k, struct lock_owner, in_full);
        next = list_next(&t->full, k);
        if (full == owner) continue;
        if (request->is_range || full->contested.count == LOCKS_PER_OWNER_MAX) {
            stop_vouching(full);
            continue;
        }
        uintptr_t earlier = (uintptr_t)map_get(&full->contested, hash64(request->key, t->keys.seed));
        uintptr_t entry = (request->now & ~(hlc_t)MODE_BITS) | MAX(earlier & MODE_BITS, (uintptr_t)request->mode);
        map_set(&full->contested, hash64(request->key, t->keys.seed),
                (void *)entry); /* NOLINT(performance-no-int-to-ptr) */
    }
}

static bool was_uncontested(const struct lock_owner *owner, uint64_t hash, enum lock_mode mode, hlc_t since)
{
    if (!link_linked(&owner->in_full) || owner->full_since > since) return false;
    uintptr_t entry = (uintptr_t)map_get(&owner->contested, hash);
    return (entry | MODE_BITS) < since || !lock_modes_conflict((enum lock_mode)(entry & MODE_BITS), mode);
}

/* ---- granting and confirming ---- */

/* A range that was locked in several partitions, which have been merged since, has several claims. */
static bool range_held_since(const struct lock_table *t, const struct lock_owner *owner, struct bytes lo,
                             struct bytes hi, hlc_t since)
{
    for (struct link *k = list_first(&t->ranges); k != NULL;) {
        const struct lock *range = CONTAINER_OF(k, struct lock, in_ranges);
        const struct lock_claim *claim = first_claim(range);
        k = list_next(&t->ranges, k);
        if (claim->owner != owner || claim->held == LOCK_NONE || claim->held_since > since) continue;
        if (bytes_compare(range->key, lo) > 0 || !ends_after(range, lo)) continue;
        if (range->range_hi.n == 0 || (hi.n != 0 && bytes_compare(hi, range->range_hi) <= 0)) return true;
        lo = range->range_hi;
        k = list_first(&t->ranges);
    }
    return false;
}

bool lock_held_since(const struct lock_table *t, const struct lock_owner *owner, const struct lock_request *lock,
                     hlc_t since)
{
    if (lock->is_range) return range_held_since(t, owner, lock->key, lock->range_hi, since);
    uint64_t hash = hash64(lock->key, t->keys.seed);
    const struct lock *found = bytes_map_get(&t->keys, lock->key);
    for (struct link *k = found != NULL ? list_first(&found->claims) : NULL; k != NULL;
         k = list_next(&found->claims, k)) {
        const struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_lock);
        if (claim->owner == owner && claim->held >= lock->mode && claim->held_since <= since) return true;
    }
    return was_uncontested(owner, hash, lock->mode, since);
}

static void strengthen(struct lock_claim *claim, enum lock_mode mode, uint64_t savepoint)
{
    if (claim->held >= mode) return;
    while (claim->held < mode) claim->granted_under[++claim->held] = savepoint;
    if (savepoint <= claim->last_savepoint) return;
    claim->last_savepoint = MAX(savepoint, last_savepoint(claim->owner));
    link_remove(&claim->in_owner);
    list_push_back(&claim->owner->claims, &claim->in_owner);
}

bool lock_acquire(struct lock_table *t, struct lock_owner *owner, const struct lock_request *request,
                  struct txn_probes *out_probes)
{
    ASSERT(request->mode != LOCK_NONE && (!request->is_range || request->mode == LOCK_EXCLUSIVE));
    bool is_full = owner->claim_count >= LOCKS_PER_OWNER_MAX, keeps = request->keeping == LOCK_KEEP && owner->id != 0;
    if ((is_full || request->keeping == LOCK_TEST) && !request->is_range && list_empty(&t->ranges) &&
        bytes_map_get(&t->keys, request->key) == NULL) { /* a claim would be granted, and dropped at once */
        if (keeps) note_grant(t, owner, request);
        if (keeps) lock_owner_full_since(t, owner, request->now);
        return true;
    }
    struct lock_claim *claim = find_claim(t, owner, request);
    bool was_queued = owner->waiting == claim;
    bool granted = claim->held >= request->mode;
    if (!granted) {
        claim->wanted = request->mode;
        granted = find_blockers(t, claim, out_probes).first == NULL;
    }
    if (!granted && request->wait) {
        if (!was_queued) lock_stop_waiting(t, owner);
        owner->waiting = claim;
        return false;
    }
    bool has_room = claim->held != LOCK_NONE || request->is_range || owner->claim_count <= LOCKS_PER_OWNER_MAX;
    if (granted && keeps) {
        note_grant(t, owner, request);
        if (!has_room) lock_owner_full_since(t, owner, request->now);
    }
    if (granted && has_room && request->keeping != LOCK_TEST) {
        if (claim->held == LOCK_NONE) claim->held_since = request->now;
        strengthen(claim, request->mode, request->savepoint);
        claim->temporary = claim->temporary && request->keeping == LOCK_TEMPORARY;
    }
    settle_claim(t, claim, was_queued);
    return granted;
}

static void release(struct lock_table *t, struct lock_owner *owner, bool temporary_only)
{
    struct link *next;
    for (struct link *k = list_first(&owner->claims); k != NULL; k = next) {
        struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_owner);
        next = list_next(&owner->claims, k);
        if (claim->temporary || !temporary_only) drop_claim(t, claim, true);
    }
    wake_ranges(t);
}

bool lock_key_is_claimed(const struct lock_table *t, struct bytes key) { return bytes_map_get(&t->keys, key) != NULL; }

void lock_release_temporary(struct lock_table *t, struct lock_owner *owner) { release(t, owner, true); }

/* It visits only the claims of those savepoints, so a loop of exception blocks costs what it locks. */
void lock_release_since(struct lock_table *t, struct lock_owner *owner, uint64_t first, uint64_t last)
{
    ASSERT(first != 0);
    if (last_savepoint(owner) > last) return;
    lock_stop_waiting(t, owner);
    for (struct link *k = owner->claims.head.prev; k != &owner->claims.head;) {
        struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_owner);
        if (claim->last_savepoint < first) break;
        k = k->prev;
        claim->last_savepoint = first - 1;
        while (claim->held != LOCK_NONE && claim->granted_under[claim->held] >= first) claim->held--;
        if (claim->held == LOCK_NONE || MUTATION("unlock_takes_earlier_locks")) drop_claim(t, claim, true);
        else wake_queue(t, claim->lock);
    }
    wake_ranges(t);
}

static void cut_claim(struct lock_table *t, struct lock_claim *claim, struct bytes range_end)
{
    struct lock *range = claim->lock;
    struct lock *shorter = lock_new(&(struct lock_request){.key = range->key, .range_hi = range_end, .is_range = true});
    link_remove(&claim->in_lock);
    link_remove(&range->in_ranges);
    mem_free(range);
    claim->lock = shorter;
    list_push_back(&shorter->claims, &claim->in_lock);
    list_push_back(&t->ranges, &shorter->in_ranges);
}

void lock_table_cut(struct lock_table *t, struct bytes range_end, bool (*keeps)(const void *ctx, struct bytes key),
                    const void *ctx)
{
    struct link *next;
    for (struct link *o = list_first(&t->owners); o != NULL; o = list_next(&t->owners, o)) {
        struct lock_owner *owner = CONTAINER_OF(o, struct lock_owner, in_table);
        for (struct link *k = list_first(&owner->claims); k != NULL; k = next) {
            struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_owner);
            next = list_next(&owner->claims, k);
            bool leaves = !keeps(ctx, claim->lock->key);
            /* A waiter's request will be sent on. Its place in the queue goes too: it would outlast the transaction, and keep out
             * the locks that a merge brings back. */
            if (leaves && owner->waiting == claim) wake(t, owner);
            if (leaves) drop_claim(t, claim, true);
            else if (claim->held != LOCK_NONE && claim->lock->is_range && range_end.n != 0 &&
                     ends_after(claim->lock, range_end))
                cut_claim(t, claim, range_end);
        }
    }
}

/* ---- the table and its owners ---- */

void lock_table_init(struct lock_table *t, uint64_t seed)
{
    *t = (struct lock_table){.keys.seed = seed};
    list_init(&t->ranges);
    list_init(&t->owners);
    list_init(&t->woken);
    list_init(&t->full);
}

void lock_table_deinit(struct lock_table *t)
{
    ASSERT(list_empty(&t->owners) && t->keys.count == 0);
    bytes_map_deinit(&t->keys);
}

void lock_owner_join(struct lock_table *t, struct lock_owner *owner, uint64_t id)
{
    *owner = (struct lock_owner){.id = id};
    list_init(&owner->claims);
    list_push_back(&t->owners, &owner->in_table);
}

void lock_owner_leave(struct lock_table *t, struct lock_owner *owner)
{
    release(t, owner, false);
    stop_vouching(owner);
    link_remove(&owner->in_table);
    if (link_linked(&owner->in_woken)) link_remove(&owner->in_woken);
}

static struct txn_lock_info describe(const struct lock_claim *claim, bool granted)
{
    return (struct txn_lock_info){.key = claim->lock->key,
                                  .range_hi = claim->lock->range_hi,
                                  .is_range = claim->lock->is_range,
                                  .granted = granted,
                                  .mode = granted ? claim->held : claim->wanted,
                                  .owner = claim->owner->id,
                                  .held_since = claim->held_since,
                                  .node_id = claim->owner->waiter.node_id};
}

void lock_owner_describe(const struct lock_table *t, const struct lock_owner *owner,
                         bool (*each)(void *ctx, struct txn_lock_info *info), void *ctx)
{
    if (owner->waiting != NULL) {
        struct txn_lock_info info = describe(owner->waiting, false);
        const struct lock_owner *blocker = find_blockers(t, owner->waiting, NULL).first;
        info.blocked_by = blocker != NULL ? blocker->id : 0;
        if (!each(ctx, &info)) return;
    }
    for (struct link *k = list_first(&owner->claims); k != NULL; k = list_next(&owner->claims, k)) {
        struct txn_lock_info info = describe(CONTAINER_OF(k, struct lock_claim, in_owner), true);
        if (info.mode != LOCK_NONE && !each(ctx, &info)) return;
    }
}

void lock_owner_each_grant(const struct lock_owner *owner, void (*each)(void *ctx, struct txn_lock_info *info),
                           void *ctx)
{
    for (struct link *k = list_first(&owner->claims); k != NULL; k = list_next(&owner->claims, k)) {
        const struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_owner);
        for (enum lock_mode mode = LOCK_KEY_SHARE; mode <= claim->held; mode++) {
            if (mode != claim->held && claim->granted_under[mode] == claim->granted_under[mode + 1]) continue;
            struct txn_lock_info info = describe(claim, true);
            info.mode = mode;
            info.savepoint = claim->granted_under[mode];
            each(ctx, &info);
        }
    }
}

void lock_owner_each_range(const struct lock_table *t, const struct lock_owner *owner,
                           void (*each)(void *ctx, struct bytes lo, struct bytes hi), void *ctx)
{
    for (struct link *k = list_first(&t->ranges); k != NULL; k = list_next(&t->ranges, k)) {
        const struct lock *range = CONTAINER_OF(k, struct lock, in_ranges);
        if (first_claim(range)->owner == owner && first_claim(range)->held != LOCK_NONE)
            each(ctx, range->key, range->range_hi);
    }
}
