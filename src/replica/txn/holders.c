/* holders.c - the transactions that a leader has heard of, and their leases.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A lease decides when a silent coordinator is taken for dead. That may be wrong, so a lapse by itself costs the transaction
 * no lock:
 *
 *   heard ──LEASE_NS of silence──► lapsed ──a rival wants one of its locks, or SILENCE_MAX_NS──► revoked
 *     ▲                              │
 *     └────────── any request ───────┘
 *
 * A lapsed holder waits in no queue and pins no history, and recovery ends its prepared records. A leader that stood still could hear
 * nobody, so that time does not count.
 *
 * A commit is answered before its RESOLVEs and RELEASEs arrive. So a holder is *ending* while its client may have heard of its end: from
 * its PREPARE on, or from the CONFIRM that is all of its commit (TXN_FLAG_ENDS). NOWAIT and SKIP LOCKED wait for a holder that was
 * ending when they arrived, and for no later one, so they can't starve. A holder is ending only for a bounded time, so they can't
 * deadlock either. Nothing but their answer depends on this. */
#include "base/mem.h"
#include "base/mutation.h"
#include "replica/txn/txn_leader_internal.h"

/* If the coordinator dies after its answer, the lease lapses within this time. A commit that is stuck holds nobody up for longer. */
#define ENDING_NS     (3 * NS_PER_S)
/* A hand-over does not say who is ending. Within this time their releases are sent to the new leader. */
#define REDIRECTED_NS (500 * NS_PER_MS)

void holder_renew(struct txn_leader *l, struct holder *h, uint64_t lease_ns)
{
    h->lease_until_ns = MAX(h->lease_until_ns, l->used_ns + lease_ns);
    h->locks.is_lapsed = false;
}

struct holder *holder_heard(struct txn_leader *l, uint64_t id)
{
    struct holder *h = map_get(&l->holders, id);
    if (h == NULL) {
        h = mem_zalloc(sizeof *h);
        lock_owner_join(&l->locks, &h->locks, id);
        h->since_ns = l->used_ns;
        h->will_reclaim = true;
        map_set(&l->holders, id, h);
    }
    holder_renew(l, h, LEASE_NS);
    return h;
}

void extend_long_lease(struct txn_leader *l, uint64_t id)
{
    struct holder *h = map_get(&l->holders, id);
    if (h == NULL) return;
    h->has_long_lease = true;
    holder_renew(l, h, TXN_LONG_LEASE_MS * NS_PER_MS);
}

bool holder_is_alive(const struct txn_leader *l, uint64_t id)
{
    const struct holder *h = map_get(&l->holders, id);
    return h != NULL && !h->locks.is_lapsed;
}

static void end_within(struct txn_leader *l, struct holder *h, uint64_t within_ns)
{
    if (MUTATION("ending_holder_counts_as_open")) return;
    if (h->locks.ending_ns == 0) h->locks.ending_ns = l->used_ns;
    h->ending_until_ns = MAX(h->ending_until_ns, h->locks.ending_ns + within_ns);
}

void holder_note_ending(struct txn_leader *l, uint64_t id)
{
    struct holder *h = map_get(&l->holders, id);
    if (h != NULL) end_within(l, h, ENDING_NS);
}

void holder_note_handed_over(struct txn_leader *l, struct holder *h) { end_within(l, h, REDIRECTED_NS); }

void holder_note_open(struct txn_leader *l, struct holder *h)
{
    if (h->locks.ending_ns == 0) return;
    h->locks.ending_ns = h->ending_until_ns = 0;
    if (l->awaits_endings) leader_retry_held(l);
}

bool any_holder_was_ending(const struct txn_leader *l, uint64_t at_ns)
{
    for (struct link *k = list_first(&l->locks.owners); k != NULL; k = list_next(&l->locks.owners, k))
        if (lock_owner_was_ending(CONTAINER_OF(k, struct lock_owner, in_table), at_ns)) return true;
    return false;
}

void holder_release(struct txn_leader *l, uint64_t id)
{
    struct holder *h = map_remove(&l->holders, id);
    if (h == NULL) return;
    holder_note_open(l, h);
    promise_abandon(l, h);
    lock_owner_leave(&l->locks, &h->locks);
    mem_free(h);
}

/* The read that answers a lock's request gives the grant its time, which must be earlier than the roster that voids it. */
static bool is_being_granted(const struct txn_leader *l, uint64_t id)
{
    for (struct link *k = list_first(&l->reading); k != NULL; k = list_next(&l->reading, k))
        if (CONTAINER_OF(k, struct txn_ticket, link)->header.owner == id) return true;
    return false;
}

static bool revoke_locks(struct txn_leader *l, struct holder *h)
{
    ASSERT(h->locks.is_lapsed);
    if (is_committing(l, h->locks.id) || is_being_granted(l, h->locks.id)) return false;
    l->handed_outdated = l->handed_outdated || h->handed;
    if (lock_owner_has_locks(&h->locks) && !MUTATION("reclaim_after_theft")) grace_owe_roster(l);
    holder_release(l, h->locks.id);
    return true;
}

bool holders_revoke_blocker(struct txn_leader *l)
{
    struct holder *h = l->locks.lapsed_blocker != 0 ? map_get(&l->holders, l->locks.lapsed_blocker) : NULL;
    if (h == NULL || !revoke_locks(l, h)) return false;
    leader_retry_held(l);
    return true;
}

void holders_tick(struct txn_leader *l, uint64_t now_ns, uint64_t stood_still_ns)
{
    struct link *next;
    bool any_has_lapsed = false;
    for (struct link *k = list_first(&l->locks.owners); k != NULL; k = next) {
        struct lock_owner *owner = CONTAINER_OF(k, struct lock_owner, in_table);
        next = list_next(&l->locks.owners, k);
        if (owner->id == 0) continue;
        struct holder *h = CONTAINER_OF(owner, struct holder, locks);
        if (now_ns >= h->ending_until_ns) holder_note_open(l, h);
        /* One that was heard since the leader woke needs no more than it has. */
        h->lease_until_ns = MAX(h->lease_until_ns, MIN(h->lease_until_ns + stood_still_ns, now_ns + LEASE_NS));
        if (now_ns < h->lease_until_ns) continue;
        lock_stop_waiting(&l->locks, owner);
        any_has_lapsed = any_has_lapsed || (!owner->is_lapsed && lock_owner_has_locks(owner));
        owner->is_lapsed = true;
        owner->waiter = (struct txn_waiter){.node_id = owner->waiter.node_id};
        h->pinned = 0;
        if (!lock_owner_has_locks(owner) || now_ns >= h->lease_until_ns + SILENCE_MAX_NS) revoke_locks(l, h);
    }
    if (any_has_lapsed) lock_table_wake_all(&l->locks);
}
