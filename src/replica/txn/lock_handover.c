/* lock_handover.c - hands a leader's locks and pins to whoever serves their keys next.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The leader logs its locks right before the change. Every replica keeps that entry's data in memory, and passes it on to the
 * child of a split or the survivor of a merge. The next leader takes the locks, with new leases, before it grants any. What
 * the entry leaves out, such as most locks of a large transaction, its coordinator reclaims (grace.c).
 *
 * ENTRY_LOCKS, for each transaction: owner, node_id and pinned timestamp as varints, then lp: txn_lock_info to the end. One with
 * LOCK_NONE says since when the owner has had locks that are not listed. The owner 0 has no locks; with the node_id 1
 * it is COMPLETE_LIST. With 2, which old logs have, it is skipped. With LONG_LEASE, the third number is an earlier owner that has
 * one (TXN_FLAG_LONG_LEASE). With ROSTER it is the entry's only record, and has the owners of roster.h in place of locks. With
 * LATECOMERS, the third number and the rest are those of grace_put_latecomers. */
#include "base/mutation.h"
#include "model/op_table.h"
#include "replica/txn/txn_leader_internal.h"

#define HANDED_FOR_NS     (10 * NS_PER_S) /* locks that were handed over earlier belong to a change that did not happen */
#define COMPLETE_LIST     BYTES_LIT("\0\1\0\0") /* an ENTRY_LOCKS begins with this if it has all advisory locks */
#define HANDED_BYTES_MAX  (8u << 20)
#define LONG_LEASE        3u      /* in place of a node_id */
#define ROSTER            4u      /* likewise */
#define LATECOMERS        5u      /* likewise */
#define PACKED_LISTED_MAX 100000u /* of one owner, where nobody reclaims the rest */
#define PACKED_LISTED_FEW 256u    /* elsewhere */

static void put_granted(void *out, struct txn_lock_info *info)
{
    info->owner = info->node_id = 0;
    txn_lock_info_put(info, out);
}

static void put_long_lease(uint64_t owner, struct buf *out)
{
    buf_put_varint(out, 0);
    buf_put_varint(out, LONG_LEASE);
    buf_put_varint(out, owner);
    buf_put_lp(out, BYTES_LIT(""));
}

static void put_locks_of(const struct txn_leader *l, const struct holder *h, struct buf *out)
{
    bool is_reclaimed = h->will_reclaim && locks_are_reclaimed(l->replica);
    bool is_whole = lock_owner_each_grant(&h->locks, is_reclaimed ? PACKED_LISTED_FEW : PACKED_LISTED_MAX, put_granted,
                                          out);
    hlc_t unlisted_since = is_whole || is_reclaimed ? 0 : h->locks.complete_from;
    if (l->locks.unlisted.owner == h->locks.id && l->locks.unlisted.contested == NULL)
        unlisted_since = l->locks.unlisted.since;
    if (unlisted_since != 0) txn_lock_info_put(&(struct txn_lock_info){.held_since = unlisted_since}, out);
}

/* False: the list may lack an advisory lock. */
static bool encode_locks(struct txn_leader *l, struct buf *out)
{
    bool complete = true;
    struct buf locks = {0};
    for (struct link *k = list_first(&l->locks.owners); k != NULL; k = list_next(&l->locks.owners, k)) {
        struct lock_owner *owner = CONTAINER_OF(k, struct lock_owner, in_table);
        if (owner->id == 0) continue;
        struct holder *h = CONTAINER_OF(owner, struct holder, locks);
        if (owner->is_lapsed && h->may_hold_advisory) complete = false; /* it may wake, and be confirmed */
        if (owner->is_lapsed) continue;
        buf_clear(&locks);
        put_locks_of(l, h, &locks);
        complete = complete && out->n + locks.n <= HANDED_BYTES_MAX;
        if ((locks.n == 0 && h->pinned == 0) || out->n + locks.n > HANDED_BYTES_MAX) continue;
        h->handed = true;
        buf_put_varint(out, owner->id);
        buf_put_varint(out, owner->waiter.node_id);
        buf_put_varint(out, h->pinned);
        buf_put_lp(out, buf_view(&locks));
        if (h->has_long_lease) put_long_lease(owner->id, out);
    }
    buf_deinit(&locks);
    return complete;
}

/* False: it has added nothing. */
static bool encode_latecomers(const struct txn_leader *l, struct buf *out)
{
    struct buf record = {0};
    uint64_t for_ms = grace_put_latecomers(l, &record);
    bool adds = for_ms != 0 && out->n + record.n <= HANDED_BYTES_MAX;
    if (adds) {
        buf_put_varint(out, 0);
        buf_put_varint(out, LATECOMERS);
        buf_put_varint(out, for_ms);
        buf_put_lp(out, buf_view(&record));
    }
    buf_deinit(&record);
    return adds;
}

static void take_lock(struct txn_leader *l, struct holder *h, const struct point *lo, const struct txn_lock_info *info)
{
    struct lock_request part = {.key = info->key, .range_hi = info->range_hi};
    if (!(info->is_range ? clip_range(lo, &l->replica->hi, &part) : serves_key(l->replica, info->key))) return;
    enum lock_mode mode = info->is_range || info->mode == LOCK_PLAIN_WRITE ? LOCK_EXCLUSIVE : info->mode;
    struct packed_lock lock = packed_lock_of(part.key, mode, info->held_since, info->savepoint);
    if (info->is_range) lock.last = part.range_hi;
    lock_restore(&l->locks, &h->locks, &lock, info->is_range);
}

static void take_locks_of_one(struct replica *r, const struct point *lo, bool complete, struct reader *in)
{
    uint64_t owner = reader_varint(in), node_id = reader_varint(in);
    hlc_t pinned = reader_varint(in);
    struct reader locks = reader_of(reader_lp(in));
    struct txn_lock_info info;
    if (!in->failed && owner == 0 && node_id == LONG_LEASE) extend_long_lease(leader_needed(r), pinned);
    if (!in->failed && owner == 0 && node_id == LATECOMERS && point_equal(lo, &r->lo))
        grace_take_latecomers(leader_needed(r), pinned, locks);
    if (in->failed || owner == 0) return;
    struct txn_leader *l = leader_needed(r);
    l->used_ns = host_now(r->host);
    struct holder *h = holder_heard(l, owner);
    if (complete) extend_for_advisory(l, h);
    h->locks.waiter.node_id = node_id;
    h->will_reclaim = false;
    holder_note_handed_over(l, h);
    if (pinned != 0) h->pinned = pinned;
    while (txn_lock_info_get(&locks, &info)) {
        if (info.mode != LOCK_NONE) take_lock(l, h, lo, &info);
        else if (point_equal(lo, &r->lo)) lock_table_vouch_for(&l->locks, owner, info.held_since);
    }
}

static struct bytes handed_locks(const struct replica *r)
{
    bool recent = r->queues != NULL && host_now(r->host) < r->queues->handed_ns + HANDED_FOR_NS;
    return recent ? buf_view(&r->queues->handed_locks) : (struct bytes){0};
}

/* The data is that of a partition that began at `lo`. */
static void take_locks(struct replica *r, const struct point *lo, struct bytes data)
{
    bool complete = data.n >= COMPLETE_LIST.n && bytes_equal(bytes_of(data.p, COMPLETE_LIST.n), COMPLETE_LIST);
    if (complete) leader_needed(r)->serves_advisory = true;
    else outwait_advisory_holders(r);
    if (MUTATION("txn_locks_not_handed_over")) return;
    for (struct reader in = reader_of(data); !in.failed && reader_left(&in) != 0;)
        take_locks_of_one(r, lo, complete, &in);
}

static void forget_handed_locks(struct replica *r)
{
    if (r->queues != NULL) buf_deinit(&r->queues->handed_locks);
}

/* Such a transaction would release its locks here, and the next leader would keep them until their lease ends. */
static bool a_transaction_is_ending(const struct txn_leader *l)
{
    for (struct link *k = list_first(&l->logging); k != NULL; k = list_next(&l->logging, k)) {
        uint16_t opcode = CONTAINER_OF(k, struct txn_ticket, link)->op.opcode;
        if (op_has(opcode, OP_APPLIES_PIECE)) return true;
    }
    return false;
}

bool propose_locks(struct txn_leader *l, bool may_be_last)
{
    struct replica *r = l->replica;
    struct buf data = {0};
    bool marks = may_be_last && l->serves_advisory && host_now(r->host) >= r->queues->advisory_after_ns;
    bool replaces_a_mark = r->queues->advisory_after_index == UINT64_MAX;
    if (marks || replaces_a_mark) buf_put_bytes(&data, COMPLETE_LIST);
    marks = encode_locks(l, &data) && marks;
    if (!marks && data.n != 0 && data.p[0] == 0) data.p[1] = 0;
    bool has_latecomers = may_be_last && encode_latecomers(l, &data);
    bool done = data.n == 0 || split_propose(r, ENTRY_LOCKS, &data);
    if (done && has_latecomers) grace_owe_roster(l);
    if (done && marks) r->queues->advisory_after_index = UINT64_MAX;
    buf_deinit(&data);
    return done;
}

bool propose_roster(struct txn_leader *l, struct bytes owners)
{
    struct buf data = {0};
    buf_put_varint(&data, 0);
    buf_put_varint(&data, ROSTER);
    buf_put_varint(&data, 0);
    buf_put_lp(&data, owners);
    bool done = split_propose(l->replica, ENTRY_LOCKS, &data);
    if (done) l->handed_outdated = false; /* it withdraws the last hand-over too */
    buf_deinit(&data);
    return done;
}

bool txn_leader_hand_over(struct replica *r)
{
    struct txn_leader *l = leader_of(r);
    uint64_t now_ns = host_now(r->host);
    /* Until a new leader has applied an entry of its own term, its predecessor's locks may still wait in the log. */
    bool locks_are_to_come = r->merging.term == r->led_term ||
                             (r->applied_term != r->led_term &&
                              (handed_locks(r).n != 0 || !MUTATION("unapplied_locks_not_awaited")));
    if (locks_are_to_come && r->led_term != 0) return false;
    if (l == NULL) return true;
    if (!promises_drain(l) && !MUTATION("hand_over_passes_promises")) return false;
    /* The change does not wait for a second hold: locks that are left over or lost do less harm than a leader that must go. */
    bool held_in_vain = l->hold_until_ns != 0 && now_ns >= l->hold_until_ns && now_ns < l->hold_until_ns + HOLD_NS;
    bool is_quiet = counters_settle(&l->counters, HOLD_NS) && !a_transaction_is_ending(l);
    if (((held_in_vain || is_quiet) && propose_locks(l, true)) || held_in_vain) {
        l->hold_until_ns = 0;
        counters_resume(&l->counters);
        return true;
    }
    if (now_ns >= l->hold_until_ns) l->hold_until_ns = now_ns + HOLD_NS;
    return false;
}

static void keep_handed_locks(struct replica *r, struct bytes data)
{
    if (data.n == 0) return;
    forget_handed_locks(r);
    buf_put_bytes(&queues(r)->handed_locks, data);
    r->queues->handed_ns = host_now(r->host);
}

void txn_leader_apply_locks(struct replica *r, const struct entry *e)
{
    struct reader in = reader_of(entry_data(e));
    uint64_t owner = reader_varint(&in), kind = reader_varint(&in);
    if (owner != 0 || kind != ROSTER) {
        keep_handed_locks(r, entry_data(e));
        return;
    }
    reader_varint(&in);
    forget_handed_locks(r);
    grace_apply_roster(r, e->term, e->ts, reader_lp(&in));
}

void txn_leader_term_begins(struct replica *r, uint64_t term)
{
    if (r->shape.into != 0) return; /* they are for the neighbour */
    if (r->queues != NULL) r->queues->advisory_after_ns = r->queues->advisory_after_index = 0;
    if (r->led_term == term) take_locks(r, &r->lo, handed_locks(r));
    bool is_first = term == 1 && r->lo.n == 0; /* nobody has served these keys before */
    if (is_first && r->queues != NULL) r->queues->advisory_after_ns = 0;
    if (is_first) grace_skip(r, term);
    forget_handed_locks(r);
}

void txn_leader_skipped_entries(struct replica *r)
{
    forget_handed_locks(r);
    txn_leader_forget_roster(r);
}

static bool stays_with_parent(const void *child, struct bytes key)
{
    const struct replica *r = child;
    struct point at;
    place_of(r->by, key, &at);
    return point_compare(&at, &r->lo) < 0;
}

void txn_leader_split(struct replica *parent, struct replica *child)
{
    struct txn_leader *l = leader_of(parent);
    if (l != NULL) lock_table_cut(&l->locks, point_unit(&child->lo), stays_with_parent, child);
    grace_split(parent, child);
    keep_handed_locks(child, handed_locks(parent));
    forget_handed_locks(parent);
    if (parent->queues != NULL) parent->queues->advisory_after_index = 0;
}

void txn_leader_merged(struct replica *left, struct replica *right)
{
    if (leader_of(left) != NULL) {
        lock_table_stop_vouching(&leader_of(left)->locks);
        leader_of(left)->promises.has_floor = false;
    }
    forget_handed_locks(left); /* they were for a change that did not happen, of other keys */
    grace_merged(left, right);
    if (right == NULL) outwait_advisory_holders(left);
    if (right == NULL) return;
    /* A commit that was routed by a wrong map may have claimed keys of the neighbour here. */
    if (leader_of(left) != NULL)
        lock_table_cut(&leader_of(left)->locks, point_unit(&right->lo), stays_with_parent, right);
    /* After a MERGE of an earlier term, that term's leader may have given the locks to others. */
    if (left->led_term != 0 && left->applied_term == left->led_term) take_locks(left, &right->lo, handed_locks(right));
    forget_handed_locks(right);
}
