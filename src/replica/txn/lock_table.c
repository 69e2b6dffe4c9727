/* lock_table.c - the row and range locks of one partition, in its leader's memory.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/lock_table.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "replica/txn/grant_history.h"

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
    bool is_restored;    /* an earlier leader has granted it */
    bool is_also_packed; /* the owner has a weaker lock on the key, or a span around it */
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
    return packed_locks_touch(&owner->packed, range->key, range->range_hi);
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
    bool passes_queue;
    uint64_t open_at_ns; /* not 0: those do not count that were ending by then, or have lapsed */
};

/* True: look no further. */
static bool add_blocker(struct blockers *b, const struct lock_owner *owner)
{
    if (b->open_at_ns != 0 && (owner->is_lapsed || lock_owner_was_ending(owner, b->open_at_ns))) return false;
    if (b->first == NULL) b->first = owner;
    if (b->probes == NULL) return true;
    if (owner->waiter.wait != 0) txn_probes_add(b->probes, (struct txn_probe){owner->id, owner->waiter.wait});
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
    bool earlier = claim->held == LOCK_NONE && !claim->is_also_packed && !b->passes_queue;
    for (struct link *k = list_first(&claim->lock->claims); k != NULL; k = list_next(&claim->lock->claims, k)) {
        const struct lock_claim *other = CONTAINER_OF(k, struct lock_claim, in_lock);
        if (other == claim) {
            earlier = false;
            continue;
        }
        bool is_ignored = claim->held != LOCK_NONE && MUTATION("lock_upgrade_ignores_holders");
        bool in_the_way = (lock_modes_conflict(other->held, claim->wanted) && !is_ignored) ||
                          (earlier && lock_modes_conflict(other->wanted, claim->wanted) &&
                           !find_in_ranges(t, other, &(struct blockers){0}));
        if (in_the_way && add_blocker(b, other->owner)) return true;
    }
    return false;
}

static bool find_in_packed(const struct lock_table *t, const struct lock_claim *claim, struct blockers *b)
{
    for (struct link *k = list_first(&t->packing); k != NULL; k = list_next(&t->packing, k)) {
        const struct lock_owner *owner = CONTAINER_OF(k, struct lock_owner, in_packing);
        bool in_the_way = owner != claim->owner &&
                          lock_modes_conflict(packed_locks_find(&owner->packed, claim->lock->key).mode, claim->wanted);
        if (in_the_way && add_blocker(b, owner)) return true;
    }
    return false;
}

static struct blockers find_blockers(const struct lock_table *t, const struct lock_claim *claim, struct blockers b)
{
    if (!claim->lock->is_range && find_in_packed(t, claim, &b)) return b;
    if (find_in_queue(t, claim, &b) || find_in_ranges(t, claim, &b) || !claim->lock->is_range) return b;
    for (struct link *k = list_first(&t->owners); k != NULL; k = list_next(&t->owners, k)) {
        const struct lock_owner *owner = CONTAINER_OF(k, struct lock_owner, in_table);
        if (owner != claim->owner && holds_within(owner, claim->lock) && add_blocker(&b, owner)) break;
    }
    return b;
}

/* Gathers the probes that a waiter hears. While a holder is in its way, those ahead of it in the queue do not count: they would join
 * the holder's cycle, and be aborted in vain. Every waiter of a deadlock still hears of another, so there is a cycle to be found.
 *
 * A cycle may be closed only by the order of a queue. Its marked probe reaches each member before it comes back, so a member that waits
 * for no holder can end the cycle by going first. True: this one may. */
static bool hear_probes(const struct lock_table *t, const struct lock_claim *claim, struct txn_probes *out_heard)
{
    bool is_held = find_blockers(t, claim, (struct blockers){.probes = out_heard, .passes_queue = true}).first != NULL;
    if (is_held && !MUTATION("queue_joins_deadlock")) return false;
    find_blockers(t, claim, (struct blockers){.probes = out_heard});
    uint64_t waits = claim->owner->waiter.wait;
    for (uint32_t i = 0; i < out_heard->count; i++) waits |= out_heard->at[i].wait;
    return (waits & TXN_WAIT_IN_CYCLE) != 0 && !is_held;
}

uint64_t lock_blocker_of(const struct lock_table *t, const struct lock_owner *waiter)
{
    if (waiter->waiting == NULL) return 0;
    const struct lock_owner *blocker = find_blockers(t, waiter->waiting, (struct blockers){0}).first;
    return blocker != NULL ? blocker->id : 0;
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

void lock_table_wake_all(struct lock_table *t)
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
    if (lock->is_range && others_waited) lock_table_wake_all(t);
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

/* ---- packing ---- */

static struct packed_lock packed_claim(const struct lock_claim *claim)
{
    struct packed_lock lock = {.key = claim->lock->key, .mode = claim->held, .since = claim->held_since};
    memcpy(lock.granted_under, claim->granted_under, sizeof lock.granted_under);
    return lock;
}

static void add_packed(struct lock_table *t, struct lock_owner *owner, const struct packed_lock *lock)
{
    ASSERT(owner->id != 0);
    if (!link_linked(&owner->in_packing)) list_push_back(&t->packing, &owner->in_packing);
    packed_locks_add(&owner->packed, lock);
}

/* Those that wait for a packed lock stay in its queue, and are woken when its owner releases any. */
static void pack_if_due(struct lock_table *t, struct lock_owner *owner)
{
    if (owner->id == 0 || owner->claim_count <= t->claims_max + owner->unpackable_count) return;
    struct link *k = list_first(&owner->claims);
    owner->unpackable_count = 0;
    for (size_t left = owner->claim_count - t->claims_max / 2; left != 0; left--) {
        struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_owner);
        k = list_next(&owner->claims, k);
        if (claim->temporary || claim->lock->is_range || lock_is_of_table(claim->held) || claim == owner->waiting) {
            owner->unpackable_count++;
            continue;
        }
        struct packed_lock lock = packed_claim(claim);
        if (left != 1 || !MUTATION("lock_lost_in_spill")) add_packed(t, owner, &lock);
        drop_claim(t, claim, false);
    }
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
    if (t->unlisted.owner == owner->id && t->unlisted.since <= since &&
        (t->unlisted.contested == NULL || !grant_history_conflicts(t->unlisted.contested, owner->id, lock)))
        return true;
    struct packed_hold hold = {0};
    if (!lock_is_of_table(lock->mode)) hold = packed_locks_find(&owner->packed, lock->key);
    /* A span would also cover a lock that was lost before the span was made. */
    if (hold.is_in_span) hold.since = owner->complete_from;
    if (hold.is_in_span && (hold.since == 0 || hold.since > since)) hold.mode = LOCK_NONE;
    const struct lock *found = bytes_map_get(&t->keys, lock->key);
    for (struct link *k = found != NULL ? list_first(&found->claims) : NULL; k != NULL;
         k = list_next(&found->claims, k)) {
        const struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_lock);
        if (claim->owner != owner || claim->held == LOCK_NONE) continue;
        hold.since = hold.mode != LOCK_NONE ? MIN(hold.since, claim->held_since) : claim->held_since;
        hold.mode = MAX(hold.mode, claim->held);
        break;
    }
    return hold.mode >= lock->mode && hold.since <= since;
}

/* A reclaim or a registration may name an earlier savepoint than the claim's stronger modes have. */
static void strengthen(struct lock_claim *claim, enum lock_mode mode, uint64_t savepoint)
{
    for (enum lock_mode held = LOCK_KEY_SHARE; held <= MIN(claim->held, mode); held++)
        claim->granted_under[held] = MIN(claim->granted_under[held], savepoint);
    if (claim->held >= mode) return;
    while (claim->held < mode) claim->granted_under[++claim->held] = savepoint;
    if (savepoint <= claim->last_savepoint) return;
    claim->last_savepoint = MAX(savepoint, last_savepoint(claim->owner));
    link_remove(&claim->in_owner);
    list_push_back(&claim->owner->claims, &claim->in_owner);
}

static bool acquire_by_claim(struct lock_table *t, struct lock_owner *owner, const struct lock_request *request,
                             struct packed_hold packed, struct txn_probes *out_probes)
{
    struct lock_claim *claim = find_claim(t, owner, request);
    bool was_queued = owner->waiting == claim;
    bool granted = claim->held >= request->mode;
    enum lock_mode wanted = lock_is_of_table(claim->wanted) ? claim->wanted : LOCK_NONE;
    claim->is_also_packed = packed.mode != LOCK_NONE;
    if (!granted) {
        claim->wanted = request->mode;
        struct blockers all = {.passes_queue = request->passes_queue};
        const struct lock_owner *blocker = find_blockers(t, claim, all).first;
        granted = blocker == NULL || (out_probes != NULL && hear_probes(t, claim, out_probes));
        if (!granted && blocker->is_lapsed) t->lapsed_blocker = blocker->id;
        struct blockers open = {.passes_queue = request->passes_queue, .open_at_ns = request->came_ns};
        t->blockers_are_ending = !granted && !request->wait && lock_owner_was_ending(blocker, request->came_ns) &&
                                 find_blockers(t, claim, open).first == NULL;
    }
    if (!granted && request->wait) {
        if (!was_queued) lock_stop_waiting(t, owner);
        owner->waiting = claim;
        return false;
    }
    if (granted && request->keeping != LOCK_TEST) {
        if (claim->held == LOCK_NONE) claim->held_since = request->now;
        strengthen(claim, request->mode, request->savepoint);
        claim->temporary = claim->temporary && request->keeping == LOCK_TEMPORARY;
    }
    if (was_queued && wanted > request->mode && !request->wait)
        claim->wanted = wanted; /* a registration has come between */
    else settle_claim(t, claim, was_queued);
    return granted;
}

static bool others_pack(const struct lock_table *t, const struct lock_owner *owner)
{
    const struct link *first = list_first(&t->packing);
    return first != NULL && (first != &owner->in_packing || list_last(&t->packing) != first);
}

/* A test of a key that nobody else has would make a claim, and drop it at once. */
static bool needs_no_claim(const struct lock_table *t, const struct lock_owner *owner,
                           const struct lock_request *request, struct packed_hold packed)
{
    if (packed.mode >= request->mode && !packed.is_in_span) return true;
    return request->keeping == LOCK_TEST && !request->is_range && list_empty(&t->ranges) && !others_pack(t, owner) &&
           bytes_map_get(&t->keys, request->key) == NULL;
}

bool lock_acquire(struct lock_table *t, struct lock_owner *owner, const struct lock_request *request,
                  struct txn_probes *out_probes)
{
    ASSERT(request->mode != LOCK_NONE && (!request->is_range || request->mode == LOCK_EXCLUSIVE));
    struct packed_hold packed = {0};
    if (!request->is_range) packed = packed_locks_find(&owner->packed, request->key);
    t->lapsed_blocker = 0;
    t->blockers_are_ending = false;
    owner->newest_savepoint = MAX(owner->newest_savepoint, request->savepoint);
    if (!needs_no_claim(t, owner, request, packed) && !acquire_by_claim(t, owner, request, packed, out_probes))
        return false;
    if (t->history != NULL) grant_history_add(t->history, owner->id, request);
    if (request->keeping != LOCK_KEEP || owner->id == 0) return true;
    if (owner->complete_from == 0) owner->complete_from = MAX(request->now, 1);
    if (t->unlisted.owner != 0 && t->unlisted.owner != owner->id) {
        if (t->unlisted.contested == NULL) t->unlisted.contested = grant_history_new(t->history_budget, t->keys.seed);
        grant_history_add(t->unlisted.contested, owner->id, request);
    }
    pack_if_due(t, owner);
    return true;
}

void lock_restore(struct lock_table *t, struct lock_owner *owner, const struct packed_lock *lock, bool is_range)
{
    ASSERT(owner->id != 0 && lock->mode != LOCK_NONE);
    owner->newest_savepoint = MAX(owner->newest_savepoint, lock->granted_under[lock->mode]);
    wake(t, owner);
    if (!is_range && packed_lock_is_span(lock)) {
        add_packed(t, owner, lock);
        return;
    }
    struct lock_claim *claim = find_claim(t, owner, &(struct lock_request){lock->key, lock->last, is_range});
    claim->held_since = claim->held != LOCK_NONE ? MIN(claim->held_since, lock->since) : lock->since;
    claim->temporary = false;
    claim->is_restored = true;
    for (enum lock_mode mode = LOCK_KEY_SHARE; mode <= lock->mode; mode++)
        strengthen(claim, mode, lock->granted_under[mode]);
    pack_if_due(t, owner);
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

bool lock_key_is_claimed(const struct lock_table *t, struct bytes key)
{
    for (struct link *k = list_first(&t->packing); k != NULL; k = list_next(&t->packing, k))
        if (packed_locks_find(&CONTAINER_OF(k, struct lock_owner, in_packing)->packed, key).mode != LOCK_NONE)
            return true;
    return bytes_map_get(&t->keys, key) != NULL;
}

void lock_release_temporary(struct lock_table *t, struct lock_owner *owner) { release(t, owner, true); }

/* It visits only the claims of those savepoints, so a loop of exception blocks costs what it locks. */
void lock_release_since(struct lock_table *t, struct lock_owner *owner, uint64_t first, uint64_t last)
{
    ASSERT(first != 0);
    if (owner->newest_savepoint > last) return;
    lock_stop_waiting(t, owner);
    if (packed_locks_release_since(&owner->packed, first)) lock_table_wake_all(t);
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
        packed_locks_cut(&owner->packed, range_end, keeps, ctx);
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
    list_init(&t->packing);
}

void lock_table_deinit(struct lock_table *t)
{
    ASSERT(list_empty(&t->owners) && t->keys.count == 0);
    bytes_map_deinit(&t->keys);
}

void lock_owner_join(struct lock_table *t, struct lock_owner *owner, uint64_t id)
{
    *owner = (struct lock_owner){.id = id, .packed.budget = t->packed_budget};
    list_init(&owner->claims);
    list_push_back(&t->owners, &owner->in_table);
}

void lock_owner_leave(struct lock_table *t, struct lock_owner *owner)
{
    release(t, owner, false);
    if (owner->packed.count != 0) lock_table_wake_all(t);
    packed_locks_deinit(&owner->packed);
    if (link_linked(&owner->in_packing)) link_remove(&owner->in_packing);
    if (t->unlisted.owner == owner->id) lock_table_vouch_for(t, 0, 0);
    link_remove(&owner->in_table);
    if (link_linked(&owner->in_woken)) link_remove(&owner->in_woken);
}

bool lock_owner_has_locks(const struct lock_owner *owner)
{
    bool has_empty_claim = owner->waiting != NULL && owner->waiting->held == LOCK_NONE;
    return owner->claim_count + owner->packed.count > (has_empty_claim ? 1u : 0u);
}

bool lock_table_has_locks(const struct lock_table *t)
{
    return t->keys.count != 0 || !list_empty(&t->ranges) || !list_empty(&t->packing);
}

void lock_table_vouch_for(struct lock_table *t, uint64_t owner, hlc_t since)
{
    grant_history_free(t->unlisted.contested);
    t->unlisted.contested = NULL;
    t->unlisted.owner = owner;
    t->unlisted.since = since;
}

void lock_table_stop_vouching(struct lock_table *t)
{
    lock_table_vouch_for(t, 0, 0);
    for (struct link *k = list_first(&t->owners); k != NULL; k = list_next(&t->owners, k))
        CONTAINER_OF(k, struct lock_owner, in_table)->complete_from = 0;
}

/* ---- describing ---- */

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

static struct txn_lock_info describe_packed(const struct lock_owner *owner, const struct packed_lock *lock)
{
    return (struct txn_lock_info){.key = lock->key,
                                  .granted = true,
                                  .mode = lock->mode,
                                  .owner = owner->id,
                                  .held_since = lock->since,
                                  .node_id = owner->waiter.node_id};
}

struct description {
    const struct lock_owner *owner;
    bool (*each)(void *ctx, struct txn_lock_info *info);
    void *ctx;
};

static bool pass_description(void *ctx, const struct packed_lock *lock)
{
    const struct description *description = ctx;
    struct txn_lock_info info = describe_packed(description->owner, lock);
    return description->each(description->ctx, &info);
}

void lock_owner_describe(const struct lock_table *t, const struct lock_owner *owner,
                         bool (*each)(void *ctx, struct txn_lock_info *info), void *ctx)
{
    if (owner->waiting != NULL) {
        struct txn_lock_info info = describe(owner->waiting, false);
        info.blocked_by = lock_blocker_of(t, owner);
        if (!each(ctx, &info)) return;
    }
    for (struct link *k = list_first(&owner->claims); k != NULL; k = list_next(&owner->claims, k)) {
        struct txn_lock_info info = describe(CONTAINER_OF(k, struct lock_claim, in_owner), true);
        if (info.mode != LOCK_NONE && !each(ctx, &info)) return;
    }
    packed_locks_each(&owner->packed, BYTES_LIT(""), BYTES_LIT(""), pass_description,
                      &(struct description){owner, each, ctx});
}

struct grant_listing {
    const struct lock_owner *owner;
    void (*each)(void *ctx, struct txn_lock_info *info);
    void *ctx;
    size_t room; /* for packed locks */
};

static void list_grants(const struct grant_listing *listing, struct txn_lock_info lock, const uint64_t *granted_under)
{
    for (enum lock_mode mode = LOCK_KEY_SHARE; mode <= lock.mode; mode++) {
        if (mode != lock.mode && granted_under[mode] == granted_under[mode + 1]) continue;
        struct txn_lock_info info = lock;
        info.mode = mode;
        info.savepoint = granted_under[mode];
        listing->each(listing->ctx, &info);
    }
}

static bool list_packed_grants(void *ctx, const struct packed_lock *lock)
{
    struct grant_listing *listing = ctx;
    if (listing->room == 0 || packed_lock_is_span(lock)) return false;
    listing->room--;
    list_grants(listing, describe_packed(listing->owner, lock), lock->granted_under);
    return true;
}

bool lock_owner_each_grant(const struct lock_owner *owner, size_t packed_max,
                           void (*each)(void *ctx, struct txn_lock_info *info), void *ctx)
{
    struct grant_listing listing = {owner, each, ctx, packed_max};
    bool is_whole = packed_locks_each(&owner->packed, BYTES_LIT(""), BYTES_LIT(""), list_packed_grants, &listing);
    for (struct link *k = list_first(&owner->claims); k != NULL; k = list_next(&owner->claims, k)) {
        const struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_owner);
        list_grants(&listing, describe(claim, true), claim->granted_under);
    }
    return is_whole;
}

/* ---- checking ---- */

static bool conflicts_with_later_claim(const struct lock_claim *claim)
{
    const struct list *claims = &claim->lock->claims;
    for (const struct link *k = list_next(claims, &claim->in_lock); k != NULL; k = list_next(claims, k)) {
        const struct lock_claim *other = CONTAINER_OF(k, struct lock_claim, in_lock);
        if (!other->is_restored && lock_modes_conflict(claim->held, other->held)) return true;
    }
    return false;
}

/* Adds the locks on which this owner has the first claim to *locks. */
static const char *owner_check(const struct lock_owner *owner, size_t *locks)
{
    size_t count = 0;
    uint64_t savepoint = 0;
    for (const struct link *k = list_first(&owner->claims); k != NULL; k = list_next(&owner->claims, k), count++) {
        const struct lock_claim *claim = CONTAINER_OF(k, struct lock_claim, in_owner);
        bool is_awaited = owner->waiting == claim;
        if (is_awaited != (claim->wanted != LOCK_NONE) || (claim->held == LOCK_NONE && !is_awaited))
            return "lock table 1: a claim is neither held nor awaited, or its wait is not its owner's";
        if (claim->last_savepoint < savepoint) return "lock table 2: an owner's claims are out of order";
        if (claim->held != LOCK_NONE && !claim->is_restored && conflicts_with_later_claim(claim))
            return "lock table 4: conflicting locks are granted";
        savepoint = claim->last_savepoint;
        *locks += first_claim(claim->lock) == claim;
    }
    return count != owner->claim_count ? "lock table 2: an owner's claims are miscounted" : NULL;
}

const char *lock_table_check(const struct lock_table *t)
{
    size_t claimed = 0, listed = t->keys.count;
    for (const struct link *k = list_first(&t->owners); k != NULL; k = list_next(&t->owners, k)) {
        const char *broken = owner_check(CONTAINER_OF(k, struct lock_owner, in_table), &claimed);
        if (broken != NULL) return broken;
    }
    for (const struct link *k = list_first(&t->ranges); k != NULL; k = list_next(&t->ranges, k)) listed++;
    return claimed != listed ? "lock table 3: a lock has no owner" : NULL;
}
