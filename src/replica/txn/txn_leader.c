/* txn_leader.c - what a partition's leader does for transactions outside the log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A request that concerns locks gets a ticket:
 *
 *   admit ──► WAITING ──admit──► ANSWERED ──► the answer is given in the next turn
 *     │          ▲  │
 *     │          └──┴──► a read goes on to the replica. Its ticket is freed, or READING if the read grants a lock
 *     └────────────────► LOGGING: a write goes on; its locks are released when it has been applied
 *
 * No request waits for a lock longer than POLL_NS. A transaction then asks again and keeps its place; so it can be cancelled,
 * and carries the probes that find deadlocks. A plain write gives up its place, which ends any deadlock that it is part of.
 *
 * Why a commit can rely on locks that live in memory. Each lock remembers the partition's time at its grant, and a commit names the
 * time that it was told then. A lock that was lost and granted again has a later time, if anybody has committed with it in
 * between. From its confirmation until the op is applied, a lock cannot end (is_committing); should the leader fail meanwhile, the
 * next one grants nothing before the op is applied or gone for good. From then on the commit is decided, or the record has a lock
 * intent, for which every later locker waits.
 *
 * A transaction that wrote nothing has its locks confirmed by CONFIRM, a read. So has one that wrote nothing here, under the rules of
 * promises.c. advisory_locks.c has the stricter rule of those locks.
 *
 * If a hand-over was logged but the change did not happen, the leader withdraws that entry before anybody commits with a
 * lock that it lists.
 *
 * After a hand-over, waiters ask again, and so lose only their order. Heartbeats and releases go to the range of keys
 * that a partition had, so they follow a split. */
#include "replica/txn/txn_leader.h"
#include "model/txn/txn_versions.h"

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_span.h"
#include "model/op_table.h"
#include "model/txn/txn.h"
#include "model/txn/txn_bundle.h"
#include "model/txn/txn_promise.h"
#include "model/txn/txn_reclaim.h"
#include "replica/txn/free_locks.h"
#include "replica/txn/node_time.h"
#include "replica/txn/pins.h"
#include "replica/txn/recent_writes.h"
#include "replica/txn/txn_leader_internal.h"
#include "replica/txn/write_stamp.h"

#define TICK_NS             (50 * NS_PER_MS)
#define POLL_NS             (TXN_LOCK_POLL_MS * NS_PER_MS)
#define LATE_TICK_NS        (100 * NS_PER_MS) /* a tick that is later than this shows that the leader stood still */
#define SUSPECT_NS          (750 * NS_PER_MS) /* between looks for records without a lease; the second look reports one */
#define IDLE_NS             NS_PER_S
#define DRAIN_NS            (300 * NS_PER_MS)
#define DRAIN_STEPS_MAX     10u
#define DRAIN_DOUBLINGS_MAX 2u
#define DRAIN_LASTING_MAX   2u /* so many records may be those of long commits */
#define DRAIN_PAUSE_NS      NS_PER_S
#define CLAIMED_ITEMS       256u /* of a piece: later ones wait for others' locks, but take none */
#define CLAIMS_MAX          4096u
#define CLAIMS_FEW          2u /* in the simulator */
#define LISTED_MAX          1000u

struct txn_leader *leader_needed(struct replica *r)
{
    struct txn_leader *l = leader_of(r);
    if (l != NULL) return l;
    l = queues(r)->txn = mem_zalloc(sizeof *l);
    l->replica = r;
    lock_table_init(&l->locks, env_random_u64(r->host->env));
    l->locks.claims_max = r->host->env->simulated ? CLAIMS_FEW : CLAIMS_MAX;
    l->locks.packed_budget = &r->host->locks.packed_bytes;
    l->locks.history_budget = &r->host->locks.history_bytes;
    counters_init(&l->counters, r);
    promises_init(&l->promises);
    list_init(&l->waiting);
    list_init(&l->answered);
    list_init(&l->logging);
    list_init(&l->reading);
    l->used_ns = host_now(r->host);
    l->tick_ns = l->used_ns + TICK_NS;
    l->look_ns = l->used_ns + SUSPECT_NS;
    host_wake(r);
    return l;
}

void leader_retry_held(struct txn_leader *l)
{
    l->retries_held = true;
    host_wake(l->replica);
}

bool has_key(const struct replica *r, struct bytes key)
{
    struct point at;
    place_of(r->by, key, &at);
    return point_in(&at, &r->lo, &r->hi);
}

bool serves_key(const struct replica *r, struct bytes key)
{
    struct point at;
    place_of(r->by, key, &at);
    return point_in(&at, &r->lo, replica_serves_to(r));
}

/* No later read is answered with an earlier time. */
hlc_t partition_time(const struct replica *r) { return MAX(ahead_ts(r), r->read_ts); }

/* A leader holds only the part of a range that lies in its partition: after a merge it must not vouch for the neighbour's. */
bool clip_range(const struct point *lo, const struct point *hi, struct lock_request *range)
{
    if (bytes_compare(range->key, point_unit(lo)) < 0) range->key = point_unit(lo);
    if (hi->slot == SLOT_ORDERED && (range->range_hi.n == 0 || bytes_compare(point_unit(hi), range->range_hi) < 0))
        range->range_hi = point_unit(hi);
    return range->range_hi.n == 0 || bytes_compare(range->key, range->range_hi) < 0;
}

static void wake_if_needed(struct txn_leader *l)
{
    if (!list_empty(&l->locks.woken) || !list_empty(&l->answered)) host_wake(l->replica);
}

static struct bytes items_of(const struct txn_ticket *t) { return txn_items_of(t->op.opcode, t->body, &(bool){false}); }

static size_t lender_count(const struct txn_ticket *t) { return BUF_COUNT(t->lenders, uint64_t); }
static uint64_t lender_at(const struct txn_ticket *t, size_t i) { return BUF_ITEMS(t->lenders, uint64_t)[i]; }
/* How many of its lenders end with it. The lender of a session's advisory lock does not. */
static size_t member_count(const struct txn_ticket *t)
{
    return t->header.flags & TXN_FLAG_SHARED ? lender_count(t) : 0;
}

/* Whether an op that is on its way through the log relies on the owner's locks. */
bool is_committing(const struct txn_leader *l, uint64_t id)
{
    for (struct link *k = list_first(&l->logging); k != NULL; k = list_next(&l->logging, k)) {
        const struct txn_ticket *t = CONTAINER_OF(k, struct txn_ticket, link);
        if (!(t->header.flags & TXN_FLAG_CONFIRMS)) continue;
        if (t->header.owner == id) return true;
        for (size_t i = 0; i < lender_count(t); i++)
            if (lender_at(t, i) == id) return true;
    }
    return false;
}

static bool resolves_for_good(const struct txn_ticket *t)
{
    return t->op.opcode == TXN_OP_RESOLVE && (t->header.above != 0 || !(t->header.flags & TXN_FLAG_KEEP_LOCKS));
}

/* Whether the owner has ended, and only the log keeps its locks from being released. */
static bool is_being_resolved(const struct txn_leader *l, uint64_t id)
{
    for (struct link *k = list_first(&l->logging); k != NULL; k = list_next(&l->logging, k)) {
        const struct txn_ticket *t = CONTAINER_OF(k, struct txn_ticket, link);
        if (t->header.owner == id && resolves_for_good(t)) return !MUTATION("resolve_counts_as_lock_wait");
    }
    return false;
}

/* Recovery by an older binary says so too, of an attempt whose coordinator may make another. */
static void release_aborted(struct txn_leader *l, struct holder *h)
{
    if (is_committing(l, h->locks.id)) return;
    l->handed_outdated = l->handed_outdated || h->handed;
    promise_settle(l, h, 0); /* recovery by a binary that asks for promises keeps the locks */
    holder_release(l, h->locks.id);
}

/* ---- tickets ---- */

static bool is_plain(const struct txn_ticket *t) { return !txn_is_op(t->op.opcode); }

static bool has_valid_header(struct txn_ticket *t)
{
    return txn_header_get(&t->body, &t->header) && t->header.owner != 0 &&
           txn_flags_are_known(t->op.opcode, t->header.flags);
}

static void ticket_unlink(struct txn_ticket *t)
{
    struct holder *h = is_plain(t) ? NULL : map_get(&t->leader->holders, t->header.owner);
    if (h != NULL && h->ticket == t) h->ticket = NULL;
    if (!link_linked(&t->link)) return;
    t->leader->records_logging -= t->state == TICKET_LOGGING && t->makes_record;
    link_remove(&t->link);
}

/* Gives the request back as it came. */
static void ticket_free(struct txn_ticket *t)
{
    ticket_unlink(t);
    if (is_plain(t)) lock_owner_leave(&t->leader->locks, &t->plain);
    t->request->done = t->done;
    t->request->ticket = NULL;
    buf_deinit(&t->result);
    buf_deinit(&t->lenders);
    mem_free(t);
}

static void ticket_answer(struct txn_ticket *t, enum status st)
{
    ticket_unlink(t);
    t->state = TICKET_ANSWERED;
    t->status = st;
    list_push_back(&t->leader->answered, &t->link);
}

static void ticket_verdict(struct txn_ticket *t, enum txn_verdict verdict, uint64_t number, struct bytes rest)
{
    txn_answer_put(verdict, number, rest, &t->result);
    ticket_answer(t, ST_OK);
}

static void ticket_locked(struct txn_ticket *t, uint64_t index, const struct txn_probes *probes)
{
    struct buf rest = {0};
    txn_probes_put(probes, &rest);
    ticket_verdict(t, VERDICT_LOCKED, index, buf_view(&rest));
    buf_deinit(&rest);
}

static void ticket_wait(struct txn_ticket *t)
{
    if (link_linked(&t->link)) return;
    t->state = TICKET_WAITING;
    t->leader->replica->host->stats.lock_waits += !t->held_back;
    list_push_back(&t->leader->waiting, &t->link);
}

static void ticket_hold_back(struct txn_ticket *t)
{
    t->held_back = true;
    ticket_wait(t);
}

static void ticket_await_endings(struct txn_ticket *t)
{
    t->leader->awaits_endings = true;
    ticket_hold_back(t);
}

static void ticket_finish(struct txn_ticket *t, enum status st)
{
    struct replica_request *q = t->request;
    hlc_t floor = st == ST_OK && t->op.opcode == TXN_OP_LOCK_FREE ? promises_floor_for(t) : 0;
    if (floor != 0) result_int(&t->result, (int64_t)floor);
    struct buf result = t->result;
    q->seen_hi = *replica_serves_to(t->leader->replica);
    t->result = (struct buf){0};
    ticket_free(t);
    q->done(q, st, false, buf_view(&result));
    buf_deinit(&result);
}

/* By an op that was stamped at or above the commit. */
static void release_committed(struct txn_leader *l, uint64_t id)
{
    struct holder *h = map_get(&l->holders, id);
    if (h != NULL) promise_settle(l, h, 0);
    holder_release(l, id);
}

static void release_after(struct txn_ticket *t, const struct txn_answer *answer)
{
    struct txn_leader *l = t->leader;
    struct holder *h = map_get(&l->holders, t->header.owner);
    bool succeeded = answer->verdict == VERDICT_OK;
    bool resolved = t->op.opcode == TXN_OP_RESOLVE && succeeded && answer->number == 0;
    for (size_t i = 0; t->op.opcode == TXN_OP_COMMIT && succeeded && i < member_count(t); i++)
        release_committed(l, lender_at(t, i));
    if (h == NULL) return;
    bool ends = resolved && !(t->header.flags & TXN_FLAG_KEEP_LOCKS);
    /* The pieces that a committed transaction has yet to write have their intents. */
    bool committed = t->op.opcode == TXN_OP_COMMIT || (t->op.opcode == TXN_OP_RESOLVE && t->header.above != 0);
    if (resolved && !resolves_for_good(t)) holder_note_open(l, h);
    if (committed && succeeded) release_committed(l, t->header.owner);
    else if (ends) release_aborted(l, h);
    else if (resolved || !succeeded) lock_release_temporary(&l->locks, &h->locks);
}

static void on_passed_done(struct replica_request *q, enum status st, bool maybe_executed, struct bytes result)
{
    struct txn_ticket *t = q->ticket;
    struct txn_leader *l = t->leader;
    struct txn_answer answer;
    if (t->state == TICKET_LOGGING && !is_plain(t) && st == ST_OK && txn_answer_get(result, &answer))
        release_after(t, &answer);
    struct buf with_floor = {0};
    hlc_t floor = t->state == TICKET_READING && st == ST_OK ? promises_floor_for(t) : 0;
    if (floor != 0) {
        buf_put_bytes(&with_floor, result);
        result_int(&with_floor, (int64_t)floor);
    }
    ticket_free(t);
    wake_if_needed(l);
    q->done(q, st, maybe_executed, floor != 0 ? buf_view(&with_floor) : result);
    buf_deinit(&with_floor);
}

/* ---- admission: each function returns true if the request may go on to the replica ---- */

struct plain_keys {
    struct txn_ticket *ticket;
    unsigned count;
    bool granted;
};

static bool lock_plain_key(void *ctx, struct bytes key, bool read)
{
    struct plain_keys *keys = ctx;
    struct lock_request request = {.key = key, .mode = LOCK_PLAIN_WRITE, .wait = true};
    if (read) return true;
    request.keeping = keys->count++ < CLAIMED_ITEMS ? LOCK_KEEP : LOCK_TEST;
    keys->granted = lock_acquire(&keys->ticket->leader->locks, &keys->ticket->plain, &request, NULL);
    return keys->granted;
}

static bool admit_plain(struct txn_ticket *t, bool expired)
{
    struct plain_keys keys = {.ticket = t, .granted = true};
    op_keys(&t->op, lock_plain_key, &keys);
    t->passes_locks = keys.count > CLAIMED_ITEMS;
    if (keys.granted) return true;
    holders_revoke_blocker(t->leader);
    if (expired || kv_spans_slots(&t->op, t->leader->replica->by)) ticket_answer(t, ST_LOCKED);
    else ticket_wait(t);
    return false;
}

static bool acquire_or_wait(struct txn_ticket *t, struct holder *h, struct lock_request *request, uint64_t index,
                            bool expired)
{
    struct txn_probes probes = {0};
    request->wait = !(t->header.flags & TXN_FLAG_NOWAIT);
    request->passes_queue = (t->header.flags & TXN_FLAG_SHARES_AT_ONCE) != 0;
    request->now = partition_time(t->leader->replica);
    request->savepoint = t->header.statement.savepoint;
    request->came_ns = t->came_ns;
    if (lock_acquire(&t->leader->locks, &h->locks, request, expired ? &probes : NULL)) return true;
    if (holders_revoke_blocker(t->leader)) {
        ticket_hold_back(t);
    } else if (!expired && t->leader->locks.blockers_are_ending) {
        ticket_await_endings(t);
    } else if (expired &&
               (t->leader->locks.blockers_are_ending ||
                (request->wait && is_being_resolved(t->leader, lock_blocker_of(&t->leader->locks, &h->locks))))) {
        ticket_verdict(t, VERDICT_BLOCKED, 0, BLOCKED_BY_NO_RIVAL);
    } else if (expired || !request->wait) {
        ticket_locked(t, index, &probes);
    } else {
        ticket_wait(t);
        h->ticket = t;
    }
    return false;
}

static void end_wait(struct holder *h)
{
    h->locks.waiter.wait = 0;
    h->locks.waiter.probes.count = 0;
}

static void refuse_malformed(struct txn_ticket *t) { ticket_answer(t, ST_INVALID); }

/* ---- requests for locks ---- */

static bool admit_lock(struct txn_ticket *t, bool expired)
{
    struct replica *r = t->leader->replica;
    const unsigned only_looks = TXN_FLAG_INSTANT | TXN_FLAG_NOWAIT;
    bool is_known = map_get(&t->leader->holders, t->header.owner) != NULL;
    struct holder *h = holder_heard(t->leader, t->header.owner);
    if (!is_known && (t->header.flags & only_looks) == only_looks) h->lease_until_ns = 0; /* no release will come */
    struct reader in = t->body;
    txn_waiter_get(&in, &h->locks.waiter);
    uint64_t mode = reader_varint(&in);
    reader_varint(&in);
    if (in.failed || !lock_mode_is_valid(mode)) {
        refuse_malformed(t);
        return false;
    }
    if (t->header.flags & TXN_FLAG_ADVISORY) extend_for_advisory(t->leader, h);
    if (t->header.flags & TXN_FLAG_ADVISORY && !grants_advisory(t->leader)) {
        if (expired) ticket_verdict(t, VERDICT_BLOCKED, 0, (struct bytes){0});
        else ticket_wait(t);
        return false;
    }
    for (uint64_t i = 0; reader_left(&in) != 0; i++) {
        struct lock_request request = {.key = reader_lp(&in),
                                       .mode = (enum lock_mode)mode,
                                       .keeping = t->header.flags & TXN_FLAG_INSTANT ? LOCK_TEST : LOCK_KEEP};
        if (!serves_key(r, request.key)) break;
        if (!acquire_or_wait(t, h, &request, i, expired)) return false;
    }
    if (t->header.flags & TXN_FLAG_REGISTERS) return true;
    end_wait(h);
    lock_stop_waiting(&t->leader->locks, &h->locks);
    return true;
}

static bool admit_lock_range(struct txn_ticket *t, bool expired)
{
    const struct replica *r = t->leader->replica;
    struct holder *h = holder_heard(t->leader, t->header.owner);
    struct reader in = t->body;
    struct lock_request request = {.is_range = true, .mode = LOCK_EXCLUSIVE};
    txn_waiter_get(&in, &h->locks.waiter);
    request.key = reader_lp(&in);
    request.range_hi = reader_lp(&in);
    if (!reader_done(&in)) {
        refuse_malformed(t);
        return false;
    }
    if (clip_range(&r->lo, replica_serves_to(r), &request) && !acquire_or_wait(t, h, &request, 0, expired))
        return false;
    end_wait(h);
    if (t->header.flags & TXN_FLAG_CONFIRMS) return true;
    ticket_verdict(t, VERDICT_OK, 0, (struct bytes){0});
    return false;
}

static void answer_free_locks(struct txn_ticket *t)
{
    struct txn_leader *l = t->leader;
    struct holder *h = holder_heard(l, t->header.owner);
    struct free_locks_request request = {l->replica, &l->locks, &h->locks, partition_time(l->replica),
                                         t->came_ns, t->header, t->body};
    enum status st = free_locks_answer(&request, &t->result);
    if (st == ST_LOCKED) holders_revoke_blocker(l);
    if (st == ST_LOCKED) ticket_await_endings(t);
    else ticket_answer(t, st);
}

static void answer_alive(struct txn_ticket *t)
{
    struct holder *h = holder_heard(t->leader, t->header.owner);
    struct reader in = t->body;
    txn_waiter_get(&in, &h->locks.waiter);
    h->pinned = reader_varint(&in);
    if (h->locks.waiter.wait == 0 && h->ticket == NULL) lock_stop_waiting(&t->leader->locks, &h->locks);
    ticket_verdict(t, VERDICT_OK, 0, (struct bytes){0});
}

static void answer_release(struct txn_ticket *t)
{
    struct txn_leader *l = t->leader;
    struct holder *h = map_get(&l->holders, t->header.owner);
    if (h != NULL && t->header.flags & TXN_FLAG_PROMISE) promise_settle(l, h, t->header.above);
    if (!is_committing(l, t->header.owner)) holder_release(l, t->header.owner);
    ticket_verdict(t, VERDICT_OK, 0, (struct bytes){0});
}

static void answer_unlock(struct txn_ticket *t)
{
    struct txn_leader *l = t->leader;
    struct holder *h = map_get(&l->holders, t->header.owner);
    struct reader in = t->body;
    uint64_t first = reader_varint(&in);
    if (!reader_done(&in) || first == 0) {
        refuse_malformed(t);
        return;
    }
    if (h != NULL && !is_committing(l, t->header.owner)) {
        l->handed_outdated = l->handed_outdated || h->handed;
        lock_release_since(&l->locks, &h->locks, first, t->header.statement.savepoint);
    }
    ticket_verdict(t, VERDICT_OK, 0, (struct bytes){0});
}

struct listing {
    const struct replica *replica;
    struct buf rows;
    uint64_t age_ms;
    unsigned count, count_of_owner;
};

static bool list_lock(void *ctx, struct txn_lock_info *info)
{
    struct listing *listing = ctx;
    if (!info->is_range && !serves_key(listing->replica, info->key)) return true; /* it goes with a split */
    info->age_ms = listing->age_ms;
    info->key.n = MIN(info->key.n, TXN_KEY_SHOWN);
    txn_lock_info_put(info, &listing->rows);
    listing->count++;
    return ++listing->count_of_owner < LISTED_MAX / 10; /* one large transaction must not hide the others */
}

static void answer_locks(struct txn_ticket *t, bool expired)
{
    struct txn_leader *l = t->leader;
    struct listing listing = {.replica = l->replica};
    if (!expired && any_holder_was_ending(l, t->came_ns)) {
        ticket_await_endings(t);
        return;
    }
    for (struct link *k = list_first(&l->locks.owners); k != NULL && listing.count < LISTED_MAX;
         k = list_next(&l->locks.owners, k)) {
        const struct lock_owner *owner = CONTAINER_OF(k, struct lock_owner, in_table);
        if (owner->is_lapsed || (owner->id == 0 && owner->waiting == NULL)) continue;
        uint64_t since_ns = owner->id != 0 ? CONTAINER_OF(owner, struct holder, locks)->since_ns : l->used_ns;
        listing.age_ms = (l->used_ns - since_ns) / NS_PER_MS;
        listing.count_of_owner = 0;
        lock_owner_describe(&l->locks, owner, list_lock, &listing);
    }
    ticket_verdict(t, VERDICT_OK, 0, buf_view(&listing.rows));
    buf_deinit(&listing.rows);
}

static bool was_applied(const struct txn_ticket *t)
{
    const struct replica *r = t->leader->replica;
    struct buf outcome = {0};
    bool applied = !r->running_off && replica_outcome(r, &t->op, &outcome) != WINDOW_NEW;
    buf_deinit(&outcome);
    return applied;
}

static bool must_hold_back(const struct txn_ticket *t, uint64_t now_ns)
{
    const struct txn_leader *l = t->leader;
    if (t->header.flags & TXN_FLAG_CONTINUES || t->request->own) return false;
    return now_ns < l->hold_until_ns || (t->makes_record && l->drain_until_ns != 0);
}

enum confirmation { LOCKS_HELD, LOCKS_TO_BE_RECLAIMED, LOCKS_LOST };

static struct lock_request named_lock(const struct txn_item *item, const struct txn_held *held)
{
    struct lock_request lock = {.key = item->key, .is_range = item->kind == ITEM_LOCKED_RANGE, .mode = held->mode};
    if (lock.is_range) lock.range_hi = item->value;
    return lock;
}

bool holds_named_lock(const struct txn_leader *l, uint64_t owner, const struct txn_item *item,
                      const struct txn_held *held)
{
    const struct holder *h = map_get(&l->holders, held->owner != 0 ? held->owner : owner);
    struct lock_request lock = named_lock(item, held);
    hlc_t since = MUTATION("txn_lock_taken_again_counts") ? UINT64_MAX : held->since;
    return h != NULL && lock_held_since(&l->locks, &h->locks, &lock, since);
}

static enum confirmation check_locks(struct txn_ticket *t)
{
    const struct txn_leader *l = t->leader;
    struct txn_item item;
    struct txn_held held;
    if (!(t->header.flags & TXN_FLAG_CONFIRMS) || MUTATION("txn_lost_lock_unnoticed")) return LOCKS_HELD;
    buf_clear(&t->lenders);
    for (struct reader in = reader_of(items_of(t)); txn_item_get(&in, &item);) {
        if (!txn_item_held(&item, &held)) continue;
        if (held.owner != 0) buf_put(&t->lenders, &held.owner, sizeof held.owner);
        if (holds_named_lock(l, t->header.owner, &item, &held)) continue;
        uint64_t owner = held.owner != 0 ? held.owner : t->header.owner;
        struct lock_request lock = named_lock(&item, &held);
        return grace_expects(l, owner, &lock, held.since, t->came_ns) ? LOCKS_TO_BE_RECLAIMED : LOCKS_LOST;
    }
    for (size_t i = 0; i < member_count(t) && !MUTATION("group_member_counts_as_open"); i++)
        holder_note_ending(t->leader, lender_at(t, i));
    return LOCKS_HELD;
}

/* An op that has lost a lock is marked and goes on all the same, so that its refusal is an outcome in the log: another copy of
 * it may have been applied, or still be on its way. */
static bool admit_unconfirmed(struct txn_ticket *t, enum confirmation confirmation)
{
    struct buf header = {0};
    if (confirmation == LOCKS_TO_BE_RECLAIMED) {
        ticket_hold_back(t);
        return false;
    }
    t->header.flags |= TXN_FLAG_LOCK_LOST;
    txn_header_put(&t->header, &header);
    _Static_assert(TXN_FLAG_CONFIRMS >= 1 << 7 && TXN_FLAG_LOCK_LOST < 1 << 14, "the flags' varint keeps its length");
    ASSERT(header.n <= (size_t)(t->body.p - t->op.body.p));
    if (header.n == (size_t)(t->body.p - t->op.body.p)) memcpy((uint8_t *)t->op.body.p, header.p, header.n);
    else refuse_malformed(t); /* it has varints with padding */
    buf_deinit(&header);
    return t->state != TICKET_ANSWERED;
}

static bool admit_confirm(struct txn_ticket *t)
{
    struct txn_leader *l = t->leader;
    if (t->header.flags & TXN_FLAG_LONG_LEASE) extend_long_lease(l, t->header.owner);
    if (t->header.flags & TXN_FLAG_ADVISORY) extend_for_advisory(l, map_get(&l->holders, t->header.owner));
    enum confirmation confirmation = check_locks(t);
    return confirmation == LOCKS_HELD || admit_unconfirmed(t, confirmation);
}

/* A change that was prepared by a hand-over may not happen. The next leader must not then take over a lock that has since been
 * given to another transaction, so an entry without locks is logged ahead of that transaction's commit. */
static bool withdraw_outdated_locks(struct txn_leader *l)
{
    struct buf none = {0};
    if (!l->handed_outdated) return true;
    buf_put_u32(&none, 0); /* the owner 0, without locks */
    l->handed_outdated = !split_propose(l->replica, ENTRY_LOCKS, &none);
    buf_deinit(&none);
    return !l->handed_outdated;
}

/* Whether a confirmed item names a lock that another transaction has lent for this write (data/txn/group_commit.c). */
static bool is_lent(const struct txn_item *lock, const struct lock_request *write)
{
    struct txn_held held;
    return lock->number != 0 && txn_item_held(lock, &held) && held.mode >= write->mode &&
           bytes_equal(lock->key, write->key);
}

/* A commit claims the keys that it writes, so that the next holder of their locks reads what it wrote. It never waits for a lock:
 * it may be prepared elsewhere. */
static bool admit_piece(struct txn_ticket *t)
{
    struct txn_leader *l = t->leader;
    struct bytes items = txn_items_of(t->op.opcode, t->body, &t->makes_record);
    if (must_hold_back(t, l->used_ns)) {
        ticket_hold_back(t);
        return false;
    }
    if (!withdraw_outdated_locks(l)) {
        ticket_answer(t, ST_BUSY);
        return false;
    }
    enum confirmation confirmation = check_locks(t);
    if (confirmation != LOCKS_HELD) return admit_unconfirmed(t, confirmation);
    struct holder *h = holder_heard(l, t->header.owner);
    struct txn_item item, last_lock = {0};
    /* Each member of a group would have claimed all its keys. */
    uint64_t index = 0, claimed = t->header.flags & TXN_FLAG_SHARED ? UINT64_MAX : CLAIMED_ITEMS;
    for (struct reader in = reader_of(items); txn_item_get(&in, &item); index++) {
        struct lock_request request = {.key = item.key,
                                       .mode = txn_item_lock(item.kind),
                                       .keeping = index < claimed ? LOCK_TEMPORARY : LOCK_TEST,
                                       .now = partition_time(l->replica)};
        if (item.kind == ITEM_LOCKED_KEY && lender_count(t) != 0) last_lock = item;
        t->passes_locks |= item.kind == ITEM_GUARDED || (txn_item_writes(item.kind) && index >= claimed);
        if (promises_bar(l, &item)) {
            lock_release_temporary(&l->locks, &h->locks);
            if (was_applied(t)) return true;
            txn_answer_put(VERDICT_BLOCKED, 0, BLOCKED_BY_PROMISES, &t->result);
            ticket_answer(t, ST_LOCKED);
            return false;
        }
        if (!txn_item_writes(item.kind) || is_lent(&last_lock, &request)) continue;
        if (lock_acquire(&l->locks, &h->locks, &request, NULL)) continue;
        if (!serves_key(l->replica, item.key)) continue; /* the answer will be VERDICT_MOVED */
        lock_release_temporary(&l->locks, &h->locks);
        if (was_applied(t)) return true; /* the log answers it from the outcome window */
        if (holders_revoke_blocker(l)) {
            ticket_hold_back(t);
            return false;
        }
        /* A status, not an outcome: the router knows whether another copy of the op may still be applied. */
        txn_answer_put(VERDICT_LOCKED, index, (struct bytes){0}, &t->result);
        ticket_answer(t, ST_LOCKED);
        return false;
    }
    return true;
}

static bool asks_for_lock(const struct txn_ticket *t)
{
    return t->op.opcode == TXN_OP_LOCK || t->op.opcode == TXN_OP_LOCK_RANGE;
}

static bool needs_grant(const struct txn_ticket *t)
{
    return is_plain(t) || asks_for_lock(t) || t->op.opcode == TXN_OP_LOCK_FREE || op_has(t->op.opcode, OP_HAS_ITEMS);
}

/* A large commit is answered only after its locks are released. */
static bool announces_end(const struct txn_ticket *t)
{
    if (t->op.opcode == TXN_OP_PREPARE) return !(t->header.flags & TXN_FLAG_EXACT);
    return t->op.opcode == TXN_OP_CONFIRM ? (t->header.flags & TXN_FLAG_ENDS) != 0 : resolves_for_good(t);
}

static bool admit(struct txn_ticket *t, bool expired)
{
    t->held_back = false;
    grace_begin_if_due(t->leader);
    bool is_reclaiming = asks_for_lock(t) && grace_is_reclaiming(t->leader, t->header.owner);
    if (needs_grant(t) && (!grace_allows_grants(t->leader) || is_reclaiming)) {
        if (expired && asks_for_lock(t)) ticket_verdict(t, VERDICT_BLOCKED, 0, BLOCKED_BY_NO_RIVAL);
        else ticket_hold_back(t);
        return false;
    }
    if (is_plain(t)) return admit_plain(t, expired);
    if (asks_for_lock(t) || t->op.opcode == TXN_OP_LOCK_FREE) promises_set_floor(t->leader);
    if (announces_end(t)) holder_note_ending(t->leader, t->header.owner);
    switch (t->op.opcode) {
    case TXN_OP_LOCK: return admit_lock(t, expired);
    case TXN_OP_UNLOCK: answer_unlock(t); return false;
    case TXN_OP_PREPARE:
    case TXN_OP_COMMIT: return admit_piece(t);
    case TXN_OP_SETTLE: t->makes_record = true; return true;
    case TXN_OP_LOCK_RANGE: return admit_lock_range(t, expired);
    case TXN_OP_CONFIRM: return admit_confirm(t);
    case TXN_OP_RECLAIM: ticket_answer(t, grace_answer_reclaim(t) ? ST_OK : ST_INVALID); return false;
    case TXN_OP_LOCK_FREE: answer_free_locks(t); return false;
    case TXN_OP_ALIVE: answer_alive(t); return false;
    case TXN_OP_LOCKS: answer_locks(t, expired); return false;
    case TXN_OP_RELEASE: answer_release(t); return false;
    default: ASSERT(!op_has(t->op.opcode, OP_USES_LOCKS | OP_HAS_ITEMS)); return true;
    }
}

/* ---- bundles: see model/txn/txn_bundle.h ---- */

/* A part is admitted as it would be alone, with a ticket that lasts only for this call. It leaves no place in a queue. */
static void answer_part(const struct txn_ticket *bundle, const struct op *op, struct buf *out)
{
    struct txn_leader *l = bundle->leader;
    struct txn_ticket part = {
        .leader = l, .request = bundle->request, .op = *op, .body = reader_of(op->body), .came_ns = bundle->came_ns};
    if (!has_valid_header(&part)) return;
    if (op->opcode == TXN_OP_LOCK) part.header.flags |= TXN_FLAG_NOWAIT;
    if (admit(&part, false)) {
        if (replica_read_leased(l->replica, op, out) && op->opcode == TXN_OP_CONFIRM) promises_answer(l, op, out, 0);
    } else if (part.state == TICKET_ANSWERED && part.status == ST_OK && op->opcode != TXN_OP_LOCK) {
        buf_put_bytes(out, buf_view(&part.result));
    }
    bool asks_for_locks = op->opcode == TXN_OP_LOCK || op->opcode == TXN_OP_LOCK_FREE;
    hlc_t floor = out->n != 0 && asks_for_locks && !MUTATION("bundle_lacks_floor") ? promises_floor_for(&part) : 0;
    if (floor != 0) result_int(out, (int64_t)floor);
    l->replica->host->stats.lock_requests += asks_for_locks;
    ticket_unlink(&part);
    buf_deinit(&part.result);
    buf_deinit(&part.lenders);
}

static void answer_bundle(struct txn_ticket *t)
{
    struct buf results = {0}, result = {0};
    struct reader in = t->body;
    struct op op;
    for (unsigned i = 0; i < TXN_BUNDLE_PARTS_MAX && reader_left(&in) != 0 && txn_bundle_get(&in, &op); i++) {
        buf_clear(&result);
        answer_part(t, &op, &result);
        buf_put_lp(&results, buf_view(&result));
    }
    if (reader_done(&in)) ticket_verdict(t, VERDICT_OK, 0, buf_view(&results));
    else refuse_malformed(t);
    buf_deinit(&results);
    buf_deinit(&result);
}

/* ---- requests ---- */

/* The request goes on to the replica. */
static void ticket_pass(struct txn_ticket *t)
{
    bool writes = t->request->kind == REPLICA_WRITE;
    if (!writes && !asks_for_lock(t)) {
        ticket_free(t);
        return;
    }
    ticket_unlink(t);
    t->state = writes ? TICKET_LOGGING : TICKET_READING;
    t->leader->records_logging += t->makes_record;
    list_push_back(writes ? &t->leader->logging : &t->leader->reading, &t->link);
    t->request->done = on_passed_done;
}

/* A new leader has the locks once it has applied its first entry. One that leaves has handed them over. */
bool locks_are_in_transit(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    const struct raft_member *self = raft_config_find(view.config, r->replica_id);
    return r->applied_term != view.term || view.transferring || self == NULL || !(self->roles & RAFT_VOTER);
}

bool txn_leader_is_busy(const struct replica *r, uint16_t opcode)
{
    const struct op_counters *c = &r->counters;
    if ((op_has(opcode, OP_USES_LOCKS) || (txn_is_op(opcode) && op_writes(opcode))) && locks_are_in_transit(r))
        return true;
    /* What a transaction wrote before the table keeps history, no snapshot could look behind. And a hold needs every write. */
    if (c->retention_ms != 0 || opcode == TXN_OP_HOLD) return false;
    bool never_written = c->keys == 0 && c->last_delete == 0;
    if (!txn_is_op(opcode)) return never_written && r->sweep.wanted_hold == HOLD_NEEDS_VERSIONS;
    return never_written && (!r->sweep.retention_known || r->sweep.wanted_retention_ms != 0);
}

static bool needs_ticket(struct replica *r, const struct replica_request *q)
{
    uint16_t opcode = q->op.n >= 3 ? get_u16(q->op.p + 1) : 0; /* model/op.h has the format */
    const struct txn_leader *l = leader_of(r);
    if (q->kind == REPLICA_WRITE) return txn_is_op(opcode) || (!q->own && (l != NULL || grace_is_due(r)));
    return q->kind == REPLICA_READ && op_has(opcode, OP_USES_LOCKS);
}

bool txn_leader_holds_back(struct replica *r, struct replica_request *q)
{
    struct op op;
    if (!needs_ticket(r, q) || !op_decode(q->op, &op)) return false;
    struct txn_leader *l = leader_needed(r);
    struct txn_ticket *t = q->ticket = mem_alloc(sizeof *t);
    uint64_t now_ns = host_now(r->host);
    *t = (struct txn_ticket){
        .leader = l, .request = q, .done = q->done, .op = op, .body = reader_of(op.body), .came_ns = now_ns};
    if (is_plain(t)) lock_owner_join(&l->locks, &t->plain, 0);
    else l->used_ns = now_ns;
    r->host->stats.lock_requests += op.opcode == TXN_OP_LOCK || op.opcode == TXN_OP_LOCK_FREE;
    bool passes = false;
    if (!is_plain(t) && !has_valid_header(t)) refuse_malformed(t);
    else if (op.opcode == TXN_OP_BUNDLE) answer_bundle(t);
    else passes = admit(t, false);
    if (passes) ticket_pass(t);
    wake_if_needed(l);
    return !passes;
}

void txn_leader_refused(struct replica_request *q)
{
    if (q->ticket != NULL) ticket_free(q->ticket);
}

static void admit_again(struct txn_ticket *t, bool expired)
{
    struct replica_request *q = t->request;
    struct replica *r = t->leader->replica;
    ASSERT(t->state == TICKET_WAITING);
    t->leader->used_ns = host_now(r->host);
    if (!point_in(&q->at, &r->lo, replica_serves_to(r))) {
        ticket_answer(t, ST_MOVED);
        return;
    }
    if (!is_plain(t) && locks_are_in_transit(r)) {
        ticket_answer(t, ST_BUSY);
        return;
    }
    if (!admit(t, expired)) return;
    ticket_pass(t);
    enum status st = replica_enqueue(r, q);
    if (st != ST_OK) q->done(q, st, false, (struct bytes){0});
}

/* Admits again the tickets that are held back, and those that have waited long enough. */
static void retry_waiting(struct txn_leader *l, uint64_t now_ns)
{
    struct list due;
    struct link *next;
    list_init(&due);
    l->retries_held = l->awaits_endings = false;
    for (struct link *k = list_first(&l->waiting); k != NULL; k = next) {
        struct txn_ticket *t = CONTAINER_OF(k, struct txn_ticket, link);
        next = list_next(&l->waiting, k);
        if (!t->held_back && now_ns < t->came_ns + POLL_NS) continue;
        link_remove(k);
        list_push_back(&due, k);
    }
    for (struct link *k; (k = list_pop_front(&due)) != NULL;) {
        struct txn_ticket *t = CONTAINER_OF(k, struct txn_ticket, link);
        admit_again(t, now_ns >= t->came_ns + POLL_NS);
    }
}

void txn_leader_turn(struct replica *r)
{
    struct link *k;
    /* An answer can cause anything, even the end of this leadership. */
    for (struct txn_leader *l; (l = leader_of(r)) != NULL;) {
        if ((k = list_pop_front(&l->locks.woken)) != NULL) {
            struct lock_owner *owner = CONTAINER_OF(k, struct lock_owner, in_woken);
            struct txn_ticket *t = owner->id != 0 ? CONTAINER_OF(owner, struct holder, locks)->ticket
                                                  : CONTAINER_OF(owner, struct txn_ticket, plain);
            if (t != NULL && t->state == TICKET_WAITING) admit_again(t, false);
        } else if ((k = list_first(&l->answered)) != NULL) {
            struct txn_ticket *t = CONTAINER_OF(k, struct txn_ticket, link);
            ticket_finish(t, t->status);
        } else if (l->retries_held) {
            retry_waiting(l, host_now(r->host));
        } else {
            grace_turn(l);
            return;
        }
    }
}

/* ---- time ---- */

static bool is_idle(const struct txn_leader *l, uint64_t now_ns)
{
    return now_ns >= l->used_ns + IDLE_NS && l->holders.count == 0 && l->replica->counters.transactions == 0 &&
           list_empty(&l->waiting) && list_empty(&l->answered) && l->records_logging == 0 &&
           list_empty(&l->counters.all) && grace_is_idle(l);
}

static void begin_drain_step(struct txn_leader *l, uint64_t now_ns)
{
    l->drain_records = l->replica->counters.transactions + l->records_logging;
    l->drain_until_ns = now_ns + (DRAIN_NS << l->drain_doublings);
    l->drain_again_ns = l->drain_until_ns + DRAIN_PAUSE_NS + env_random_u64(l->replica->host->env) % DRAIN_PAUSE_NS;
}

/* In a saturated cluster the commits under way take longer than one step, so new ones wait for as long as the records get fewer.
 * A record that lasts, or two partitions that hold back each other's decisions, end the drain. If many records are left, not even one
 * commit may fit into a step, so the next drain takes fewer and longer ones. */
static void end_drain_step(struct txn_leader *l, uint64_t now_ns)
{
    uint64_t records = l->replica->counters.transactions + l->records_logging;
    l->drain_steps += 1u << l->drain_doublings;
    bool gets_on = records < l->drain_records || !list_empty(&l->promises.open); /* which end by themselves */
    if (gets_on && l->drain_steps + (1u << l->drain_doublings) <= DRAIN_STEPS_MAX) {
        begin_drain_step(l, now_ns);
        return;
    }
    l->drain_until_ns = 0;
    l->drain_doublings = records > DRAIN_LASTING_MAX ? MIN(l->drain_doublings + 1, DRAIN_DOUBLINGS_MAX) : 0;
}

void txn_leader_tick(struct replica *r, uint64_t now_ns)
{
    if (txn_leader_due(r) > now_ns) return;
    struct txn_leader *l = leader_needed(r);
    uint64_t stood_still_ns = now_ns - MIN(now_ns, l->tick_ns + LATE_TICK_NS);
    l->tick_ns = now_ns + TICK_NS;
    if (l->drain_until_ns != 0 && l->drain_until_ns <= now_ns) end_drain_step(l, now_ns);
    promises_tick(l, now_ns);
    holders_tick(l, now_ns, stood_still_ns);
    grace_tick(l, now_ns, stood_still_ns);
    retry_waiting(l, now_ns);
    counters_tick(&l->counters, now_ns);
    if (now_ns >= l->look_ns) {
        l->look_ns = now_ns + SUSPECT_NS;
        report_abandoned(l);
    }
    wake_if_needed(l);
    if (is_idle(l, now_ns) && withdraw_outdated_locks(l)) txn_leader_end(r);
}

uint64_t txn_leader_due(const struct replica *r)
{
    const struct txn_leader *l = leader_of(r);
    if (l != NULL) return l->tick_ns;
    return r->counters.transactions != 0 && replica_leads(r) && !r->stopped ? 0 : UINT64_MAX;
}

void txn_leader_end(struct replica *r)
{
    struct txn_leader *l = leader_of(r);
    struct link *k;
    if (l == NULL) return;
    r->queues->txn = NULL;
    counters_deinit(&l->counters);
    promises_deinit(&l->promises);
    while ((k = list_first(&l->logging)) != NULL || (k = list_first(&l->reading)) != NULL)
        ticket_free(CONTAINER_OF(k, struct txn_ticket, link));
    while ((k = list_first(&l->waiting)) != NULL || (k = list_first(&l->answered)) != NULL) {
        struct txn_ticket *t = CONTAINER_OF(k, struct txn_ticket, link);
        buf_clear(&t->result);
        ticket_finish(t, ST_NOT_LEADER);
    }
    while ((k = list_first(&l->locks.owners)) != NULL)
        holder_release(l, CONTAINER_OF(k, struct lock_owner, in_table)->id);
    grace_deinit(l);
    lock_table_deinit(&l->locks);
    map_deinit(&l->holders);
    map_deinit(&l->suspects);
    mem_free(l);
}

/* ---- what the replica asks ---- */

enum status txn_leader_finish_read(struct replica *r, const struct op *op, struct buf *result, size_t result_at)
{
    if (op->opcode == TXN_OP_EXPORT) write_stamp_answer(r, op, result, result_at);
    if (op->opcode == TXN_OP_WRITTEN) recent_writes_answer(r, op, result, result_at);
    if (op->opcode == TXN_OP_CONFIRM && leader_of(r) != NULL) promises_answer(leader_of(r), op, result, result_at);
    if (op->opcode != TXN_OP_DRAW || !replica_leads(r)) return ST_OK;
    struct txn_leader *l = leader_needed(r);
    return counters_answer(&l->counters, &l->locks, op, result, result_at);
}

void txn_leader_explain_block(const struct replica *r, const struct op *op, struct buf *result)
{
    const struct txn_leader *l = leader_of(r);
    if (op->opcode != TXN_OP_LOCK || result->n != 0) return;
    /* Without a prepared transaction there is no intent, so the read has waited for writes that are on their way through the log. */
    bool is_log_slow = r->counters.transactions == 0;
    for (struct link *k = l != NULL ? list_first(&l->logging) : NULL; k != NULL && !is_log_slow;
         k = list_next(&l->logging, k))
        is_log_slow = host_now(r->host) >= CONTAINER_OF(k, struct txn_ticket, link)->came_ns + POLL_NS / 2;
    if (is_log_slow) txn_answer_put(VERDICT_BLOCKED, 0, BLOCKED_BY_NO_RIVAL, result);
}

bool txn_leader_settle_counters(struct replica *r)
{
    struct txn_leader *l = leader_of(r);
    if (l != NULL && !counters_settle(&l->counters, HOLD_NS)) return false;
    if (l != NULL) counters_resume(&l->counters);
    return true;
}

bool txn_leader_may_block(const struct replica *r)
{
    const struct txn_leader *l = leader_of(r);
    return r->counters.transactions != 0 || (l != NULL && l->records_logging != 0);
}

/* Promises end in the same drain. One after the other they never would: a participant that gets no promise makes a record, and
 * promises are given again while the records are waited for. */
bool txn_leader_drained(struct replica *r)
{
    bool has_records = txn_leader_may_block(r);
    struct txn_leader *l = has_records ? leader_needed(r) : leader_of(r);
    if (l == NULL) return true;
    uint64_t now_ns = host_now(r->host);
    bool ends_promises = (!has_records || l->drain_until_ns != 0) && !MUTATION("hand_over_passes_promises");
    bool drained = (!ends_promises || promises_drain(l)) && !has_records;
    if (drained) l->drain_until_ns = l->drain_doublings = 0;
    if (!drained && now_ns >= l->drain_again_ns) {
        l->drain_steps = 0;
        begin_drain_step(l, now_ns);
    }
    return drained;
}

hlc_t txn_leader_pinned(const struct replica *r)
{
    const struct txn_leader *l = leader_of(r);
    hlc_t oldest = pins_oldest(r->host->options.pins, r->table, &r->lo, &r->hi, host_now(r->host));
    uint64_t id;
    void *value;
    for (size_t i = 0; l != NULL && map_each(&l->holders, &i, &id, &value);) {
        const struct holder *h = value;
        if (h->pinned != 0) oldest = MIN(oldest, h->pinned);
    }
    return oldest;
}

/* An entry names the timestamp of its first op. The last one matters only if a snapshot can read what it writes or decides, so
 * the ops of other entries are not decoded. */
static hlc_t last_timestamp(const struct replica *r, const struct entry *e)
{
    struct reader ops = reader_of(entry_data(e));
    struct op op;
    bool matters = r->counters.retention_ms != 0 || r->sweep.wanted_retention_ms != 0 || !r->sweep.retention_known;
    uint64_t count = 0, op_count = reader_varint(&ops);
    struct reader in = ops;
    for (uint64_t i = 0; !matters && i < op_count && !in.failed; i++) {
        struct bytes encoded = reader_lp(&in);
        matters = encoded.n >= 3 && txn_is_op(get_u16(encoded.p + 1));
    }
    for (uint64_t i = 0; matters && i < op_count && op_decode(reader_lp(&ops), &op); i++) count += op_timestamps(&op);
    return e->ts + MAX(count, 1) - 1;
}

void txn_leader_note_logged(const struct replica *r, const struct entry *e)
{
    node_time_note_logged(r->host->options.time, e->kind == ENTRY_OPS ? last_timestamp(r, e) : e->ts);
}

const char *txn_leader_check(const struct replica *r)
{
    const struct txn_leader *l = leader_of(r);
    size_t holders = 0, records = 0;
    if (l == NULL) return NULL;
    for (const struct link *k = list_first(&l->locks.owners); k != NULL; k = list_next(&l->locks.owners, k)) {
        const struct lock_owner *owner = CONTAINER_OF(k, struct lock_owner, in_table);
        if (owner->id != 0 && map_get(&l->holders, owner->id) != CONTAINER_OF(owner, struct holder, locks))
            return "leader 1: an owner of locks has no lease";
        holders += owner->id != 0;
        const struct promise *promise = owner->id != 0 ? &CONTAINER_OF(owner, struct holder, locks)->promise : NULL;
        if (promise != NULL && link_linked(&promise->link) && promise->until > l->promises.until)
            return "leader 3: an open promise is not reserved";
    }
    if (holders != l->holders.count) return "leader 1: a holder is not in the lock table";
    for (const struct link *k = list_first(&l->logging); k != NULL; k = list_next(&l->logging, k))
        records += CONTAINER_OF(k, struct txn_ticket, link)->makes_record;
    if (records != l->records_logging) return "leader 2: the records under way are miscounted";
    return lock_table_check(&l->locks);
}
