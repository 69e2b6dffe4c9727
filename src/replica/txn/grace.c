/* grace.c - see grace.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * As in NFS, the clients of a lock server that has failed tell its successor what they held:
 *
 *   new leader                      each node                   its transactions
 *       ├─ roll call ──────────────────►├─ shard by shard ───────────►│
 *       │◄─ RECLAIM, in slices ─────────┼─────────────────────────────┤
 *       │◄─ "all have reclaimed" ───────┤
 *       ├─ [log] roster
 *       └─ grants locks again
 *
 * Why a reclaim is safe. A coordinator can't know whether its lock was given to another meanwhile, and an unchanged row proves
 * nothing, as rows guard other rows. So leaders keep this true (invariant 2 of the README):
 *
 *   If the last roster in the log allows a lock that its owner still relies on, no conflicting lock has been granted since.
 *
 * A lock that is in the leader's table keeps rivals out. There are two ways in which it may be missing there: the leader is new and
 * the lock was not reclaimed, or the leader has revoked it. In both cases the leader grants nothing until it has applied a new
 * roster. That entry is stamped above every earlier grant, and lists an owner only from the time since which the table has all its
 * locks (lock_owner.complete_from). So neither a theft nor any number of elections lets a lost lock come back. A replica that has not
 * applied every entry, as after a restart or a snapshot, assumes that it has missed a roster which lists nobody.
 *
 * A latecomer is judged by the roster that the leader began with, and by all that the leader has granted since. Leaders are soon
 * balanced after a failure, so a planned change hands both over. If that change does not happen, a roster withdraws them before the
 * next grant. Time and the roll call decide only how long others wait, and nothing depends on them for safety.
 *
 * Reclaimed locks may conflict with each other. The owner of one has then committed, and has yet to hear so.
 *
 * A reclaim is complete if every slice has reached the same holder, and none of its locks was refused. The serials ensure the
 * first. The coordinator reads its locks only after it has got the first serial, and asks again for any grant that was on its way
 * then (data/txn/reclaim.c). So whatever it relies on is in the slices, or was granted to this holder. */
#include "replica/txn/grace.h"

#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/txn/txn_reclaim.h"
#include "replica/txn/grant_history.h"
#include "replica/txn/txn_leader_internal.h"

#define FAILED_NS \
    (500 * NS_PER_MS) /* after a failure, a node that is silent for so long is taken to be the one that failed */
#define EXPECTED_NS \
    (10 * NS_PER_S) /* for the reclaim of a lock that a request relies on: its node may just have woken */
#define LATE_CALL_NS (200 * NS_PER_MS) /* between roll calls for latecomers */

/* ---- what every replica keeps ---- */

struct applied_roster {
    struct roster roster;
    uint64_t index;     /* it has seen every entry from the roster's up to this one */
    uint64_t open_term; /* the leader of this term needs no grace any more */
};

static struct applied_roster *applied_roster(struct replica *r)
{
    ASSERT(place_ordered(r->by));
    struct applied_roster *known = map_get(&r->host->locks.rosters, (uintptr_t)r);
    if (known != NULL && known->index >= r->applied) return known;
    if (known == NULL) map_set(&r->host->locks.rosters, (uintptr_t)r, known = mem_zalloc(sizeof *known));
    roster_set(&known->roster, MUTATION("missed_roster_ignored") ? 0 : r->applied_ts, BYTES_LIT(""));
    known->index = r->applied;
    known->open_term = 0;
    return known;
}

void txn_leader_note_applying(struct replica *r, uint64_t index)
{
    if (place_ordered(r->by)) applied_roster(r)->index = index;
}

void txn_leader_forget_roster(struct replica *r)
{
    struct applied_roster *known = map_remove(&r->host->locks.rosters, (uintptr_t)r);
    if (known != NULL) roster_deinit(&known->roster);
    if (r->host->locks.rosters.count == 0) map_deinit(&r->host->locks.rosters);
    mem_free(known);
}

void grace_apply_roster(struct replica *r, uint64_t term, hlc_t ts, struct bytes owners)
{
    if (!place_ordered(r->by)) return;
    struct applied_roster *known = applied_roster(r);
    if (known->open_term == term || !MUTATION("reclaim_across_two_elections")) roster_set(&known->roster, ts, owners);
    known->open_term = term;
    if (leader_of(r) != NULL) leader_retry_held(leader_of(r));
}

void grace_skip(struct replica *r, uint64_t term)
{
    if (place_ordered(r->by)) applied_roster(r)->open_term = term;
}

void grace_split(struct replica *parent, struct replica *child)
{
    if (place_ordered(parent->by)) roster_copy(&applied_roster(child)->roster, &applied_roster(parent)->roster);
}

void grace_merged(struct replica *left, struct replica *right)
{
    if (!place_ordered(left->by)) return;
    struct applied_roster *known = applied_roster(left);
    if (right != NULL) roster_merge(&known->roster, point_unit(&right->lo), &applied_roster(right)->roster);
    else roster_deinit(&known->roster);
    known->open_term = 0;
    if (leader_of(left) != NULL) grace_deinit(leader_of(left));
}

static const struct catalog_table *table_of(const struct replica *r)
{
    return r->host->catalog != NULL ? catalog_table_of_rows(r->host->catalog, r->table) : NULL;
}

bool locks_are_reclaimed(const struct replica *r)
{
    const struct catalog_table *table = place_ordered(r->by) ? table_of(r) : NULL;
    return table != NULL && definition_is_internal(&table->is);
}

bool grace_is_due(struct replica *r)
{
    if (!place_ordered(r->by) || (r->led_term != 0 && applied_roster(r)->open_term == r->led_term)) return false;
    if (locks_are_reclaimed(r)) return true;
    if (table_of(r) != NULL) grace_skip(r, r->led_term); /* which spares the next write the look at the catalog */
    return false;
}

/* ---- logging rosters ---- */

/* A roster behind a hand-over would withdraw it, and one behind a MERGE would vouch for the neighbour's keys. */
static bool may_log_roster(const struct txn_leader *l)
{
    const struct replica *r = l->replica;
    return l->grace.phase > GRACE_WAITING && r->applied >= l->grace.roster_index && !locks_are_in_transit(r) &&
           r->merging.term != r->led_term && !r->closing && r->shape.into == 0;
}

static void log_roster_if_wanted(struct txn_leader *l)
{
    struct grace *g = &l->grace;
    struct buf owners = {0};
    if (!g->wants_roster || !may_log_roster(l)) return;
    struct link *first = locks_are_reclaimed(l->replica) ? list_first(&l->locks.owners) : NULL;
    for (struct link *k = first; k != NULL; k = list_next(&l->locks.owners, k)) {
        const struct lock_owner *owner = CONTAINER_OF(k, struct lock_owner, in_table);
        if (owner->id != 0 && owner->complete_from != 0) roster_owners_add(&owners, owner->id, owner->complete_from);
    }
    roster_owners_sort(&owners);
    if (propose_roster(l, buf_view(&owners))) {
        struct raft_view view;
        raft_view(l->replica->raft, &view);
        g->roster_index = view.last_index;
        g->owes_roster = g->wants_roster = false;
    }
    buf_deinit(&owners);
}

/* A grant also waits for a roster that nobody owed: its owner would not be listed, and its time would be the earlier one. */
bool grace_allows_grants(struct txn_leader *l)
{
    struct grace *g = &l->grace;
    grace_begin_if_due(l);
    if (g->owes_roster) {
        g->wants_roster = true;
        log_roster_if_wanted(l);
    }
    return g->phase > GRACE_WAITING && !g->owes_roster && l->replica->applied >= g->roster_index;
}

void grace_owe_roster(struct txn_leader *l)
{
    if (locks_are_reclaimed(l->replica)) l->grace.owes_roster = l->grace.wants_roster = true;
}

/* For the sake of locks that the other replicas would not let be reclaimed. */
static void renew_roster(struct txn_leader *l)
{
    if (lock_table_has_locks(&l->locks) && locks_are_reclaimed(l->replica)) l->grace.wants_roster = true;
}

/* It changes when a member may have lost its roster: it is new, has restarted, or has got a snapshot. */
static uint64_t hash_members(const struct replica *r)
{
    struct raft_view view;
    uint64_t hash = snapshot_sends(r);
    raft_view(r->raft, &view);
    for (const struct raft_member *m = view.config->members; m < view.config->members + view.config->count; m++) {
        const struct liveness_peer *peer = liveness_peer(&r->host->liveness, m->store);
        hash = hash_u64(hash_u64(hash + m->replica_id) + m->roles) + (peer != NULL ? peer->for_boot : 0);
    }
    return hash;
}

/* ---- the roll call ---- */

struct answer {
    uint64_t heard_ns; /* see struct roll_call */
    bool is_done;
};

static bool takes_reclaims(const struct grace *g) { return g->phase == GRACE_WAITING || g->phase == GRACE_LATECOMERS; }

static bool reaches(const struct host *h, const struct catalog_node *node, uint64_t *out_rtt_ns)
{
    *out_rtt_ns = 0;
    return node->id == h->options.node_id || mesh_reaches(h->mesh, node->id, out_rtt_ns);
}

static bool is_missing(const struct txn_leader *l, const struct catalog_node *node)
{
    const struct answer *answer = map_get(&l->grace.answers, node->id);
    uint64_t rtt_ns;
    if (answer != NULL) return !answer->is_done;
    return node->state != NODE_REMOVED || reaches(l->replica->host, node, &rtt_ns);
}

/* When its last heartbeat came; 0 if it shares no group with this store. */
static uint64_t last_heard_ns(const struct host *h, const struct catalog_node *node, uint64_t now_ns)
{
    uint64_t heard_ns = 0;
    if (node->id == h->options.node_id) return now_ns;
    for (uint16_t store = 0; store < node->stores; store++) {
        const struct liveness_peer *peer = liveness_peer(&h->liveness, store_addr(node->id, store));
        if (peer != NULL && peer->groups != 0) heard_ns = MAX(heard_ns, peer->last_heard_ns);
    }
    return heard_ns;
}

/* A write to a table with a home must not wait for another region, so the nodes there reclaim as latecomers. */
static bool is_away_from_home(const struct replica *r, const struct catalog_node *node)
{
    const struct catalog_table *table = table_of(r);
    const struct catalog_node *own = catalog_node(r->host->catalog, r->host->options.node_id);
    return table != NULL && table->is.home.region[0] != 0 && own != NULL &&
           strcmp(own->site.region, node->site.region) != 0;
}

/* A busy node keeps its locks for as long as it would under the old leader. Only after a failure does a shorter silence count, so
 * that writes resume soon. */
static bool is_awaited(const struct txn_leader *l, const struct catalog_node *node, uint64_t now_ns)
{
    const struct grace *g = &l->grace;
    const struct host *h = l->replica->host;
    struct raft_view view;
    uint64_t rtt_ns, heard_ns = last_heard_ns(h, node, now_ns);
    if (!reaches(h, node, &rtt_ns)) return false;
    if (map_get(&g->answers, node->id) != NULL) return now_ns < g->progress_ns + LEASE_NS;
    if (is_away_from_home(l->replica, node) || now_ns >= g->began_ns + LEASE_NS) return false;
    raft_view(l->replica->raft, &view);
    uint64_t silence_ns = view.by_transfer && !MUTATION("transfer_passes_a_busy_node") ? LEASE_NS : FAILED_NS;
    return now_ns < (heard_ns != 0 ? heard_ns : g->began_ns + MIN(rtt_ns, FAILED_NS)) + silence_ns;
}

static void call_roll(struct txn_leader *l, uint64_t now_ns)
{
    struct grace *g = &l->grace;
    const struct replica *r = l->replica;
    const struct host *h = r->host;
    struct roll_call call = {g->roll_call_id, h->self, r->partition_id, r->table, r->lo, r->hi};
    struct buf message = {0};
    g->call_ns = g->phase == GRACE_WAITING ? now_ns : now_ns + LATE_CALL_NS;
    g->calls_in_turn = false;
    for (const struct catalog_node *n = h->catalog->nodes; n < h->catalog->nodes + h->catalog->node_count; n++) {
        const struct answer *answer = map_get(&g->answers, n->id);
        if (!is_missing(l, n)) continue;
        call.heard_ns = answer != NULL ? answer->heard_ns : 0;
        buf_clear(&message);
        roll_call_put(&call, &message);
        enum status st = mesh_send(h->mesh, n->id, MESH_SHARD, MESH_URGENT, MESH_ROLL_CALL, buf_view(&message));
        (void)st; /* it calls again */
    }
    buf_deinit(&message);
}

static void forget_inherited(struct grace *g)
{
    roster_deinit(&g->inherited.basis);
    grant_history_free(g->inherited.history);
    g->inherited.history = NULL;
}

static void end_roll_call(struct txn_leader *l)
{
    struct grace *g = &l->grace;
    uint64_t node_id;
    void *answer;
    for (size_t at = 0; map_each(&g->answers, &at, &node_id, &answer);) mem_free(answer);
    map_deinit(&g->answers);
    roster_deinit(&g->basis);
    forget_inherited(g);
    grant_history_free(l->locks.history);
    l->locks.history = NULL;
    g->phase = GRACE_OVER;
}

/* While nodes are missing, the first roster is logged only when somebody wants a lock, so that theirs may outlast this leader too. */
static void advance(struct txn_leader *l, uint64_t now_ns)
{
    struct grace *g = &l->grace;
    const struct host *h = l->replica->host;
    bool misses = false, awaits = false;
    ASSERT(takes_reclaims(g));
    for (const struct catalog_node *n = h->catalog->nodes; n < h->catalog->nodes + h->catalog->node_count; n++) {
        misses = misses || is_missing(l, n);
        awaits = awaits || (is_missing(l, n) && is_awaited(l, n, now_ns));
    }
    if (!misses || now_ns >= g->progress_ns + SILENCE_MAX_NS) {
        end_roll_call(l);
        renew_roster(l);
        leader_retry_held(l);
    } else if (g->phase == GRACE_WAITING && !awaits) {
        g->phase = GRACE_LATECOMERS;
        l->locks.history = grant_history_new(l->locks.history_budget, l->locks.keys.seed);
    }
    log_roster_if_wanted(l);
}

void txn_leader_on_roll_call_reply(struct host *h, const struct mesh_frame *f)
{
    struct roll_call reply;
    const struct replica *r = roll_call_get(f->body, &reply) ? host_replica(h, reply.partition_id) : NULL;
    struct txn_leader *l = r != NULL && !r->stopped ? leader_of(r) : NULL;
    if (l == NULL || !takes_reclaims(&l->grace) || reply.id != l->grace.roll_call_id) return;
    struct answer *answer = map_get(&l->grace.answers, f->from_node);
    if (answer == NULL) {
        answer = mem_copy(&(struct answer){.heard_ns = reply.heard_ns}, sizeof *answer);
        map_set(&l->grace.answers, f->from_node, answer);
    }
    answer->is_done = answer->is_done || !reply.is_busy;
    advance(l, host_now(h));
}

void grace_begin_if_due(struct txn_leader *l)
{
    struct grace *g = &l->grace;
    struct replica *r = l->replica;
    if (g->phase != GRACE_NOT_BEGUN) return;
    bool is_due = grace_is_due(r);
    if (is_due && locks_are_in_transit(r)) return; /* the log may still have rosters to apply */
    g->phase = is_due && locks_are_reclaimed(r) ? GRACE_WAITING : GRACE_OVER;
    g->owes_roster = g->owes_roster || is_due;
    g->members_hash = hash_members(r);
    if (g->phase == GRACE_OVER) return;
    roster_copy(&g->basis, &applied_roster(r)->roster);
    g->roll_call_id = env_random_u64(r->host->env) | 1;
    g->began_ns = g->progress_ns = host_now(r->host);
    call_roll(l, g->began_ns);
}

void grace_deinit(struct txn_leader *l)
{
    uint64_t id;
    void *holder;
    for (size_t at = 0; map_each(&l->holders, &at, &id, &holder);)
        ((struct holder *)holder)->reclaim = (struct reclaim_progress){0};
    end_roll_call(l);
    l->grace = (struct grace){0};
}

void grace_turn(struct txn_leader *l)
{
    if (l->grace.calls_in_turn && takes_reclaims(&l->grace)) call_roll(l, host_now(l->replica->host));
}

void grace_tick(struct txn_leader *l, uint64_t now_ns, uint64_t stood_still_ns)
{
    struct grace *g = &l->grace;
    if (now_ns >= g->inherited.until_ns) forget_inherited(g);
    if (l->holders.count != 0 || g->wants_roster || g->inherited.history != NULL) grace_begin_if_due(l);
    if (g->phase == GRACE_NOT_BEGUN) return;
    g->began_ns = MIN(g->began_ns + stood_still_ns, now_ns);
    g->progress_ns = MIN(g->progress_ns + stood_still_ns, now_ns);
    if (takes_reclaims(g)) advance(l, now_ns);
    if (takes_reclaims(g) && now_ns >= g->call_ns) call_roll(l, now_ns);
    uint64_t members_hash = hash_members(l->replica);
    if (members_hash != g->members_hash) renew_roster(l);
    g->members_hash = members_hash;
    log_roster_if_wanted(l);
}

bool grace_is_idle(const struct txn_leader *l)
{
    return !takes_reclaims(&l->grace) && !l->grace.wants_roster && l->replica->applied >= l->grace.roster_index;
}

/* ---- handing latecomers over: the basis lp, then the grants since as txn_lock_info ---- */

uint64_t grace_put_latecomers(const struct txn_leader *l, struct buf *out)
{
    const struct grace *g = &l->grace;
    bool inherits = g->inherited.history != NULL;
    uint64_t until_ns = inherits ? g->inherited.until_ns : g->progress_ns + SILENCE_MAX_NS,
             now_ns = host_now(l->replica->host);
    /* Before its first roster, the log has all that the next leader needs. */
    if (g->phase == GRACE_OVER || (!inherits && g->roster_index == 0) || now_ns >= until_ns) return 0;
    buf_put_lp(out, buf_view(inherits ? &g->inherited.basis.parts : &g->basis.parts));
    bool is_whole = grant_history_put(g->inherited.history, out) && grant_history_put(l->locks.history, out);
    return is_whole ? (until_ns - now_ns) / NS_PER_MS : 0;
}

void grace_take_latecomers(struct txn_leader *l, uint64_t for_ms, struct reader in)
{
    struct grace *g = &l->grace;
    if (g->phase != GRACE_NOT_BEGUN) return;
    forget_inherited(g);
    buf_put_bytes(&g->inherited.basis.parts, reader_lp(&in));
    g->inherited.until_ns = host_now(l->replica->host) + MIN(for_ms * NS_PER_MS, SILENCE_MAX_NS);
    g->inherited.history = grant_history_new(l->locks.history_budget, l->locks.keys.seed);
    if (!MUTATION("grants_not_handed_over")) grant_history_add_all(g->inherited.history, in);
}

/* ---- reclaims ---- */

static struct bytes key_after(struct bytes key, struct buf *space)
{
    buf_clear(space);
    buf_put_bytes(space, key);
    buf_put_u8(space, 0);
    return buf_view(space);
}

static bool may_reclaim(const struct txn_leader *l, uint64_t owner, const struct lock_request *lock, hlc_t since,
                        struct buf *scratch)
{
    struct bytes end = lock->is_range ? lock->range_hi : key_after(lock->key, scratch);
    ASSERT(takes_reclaims(&l->grace));
    ASSERT((l->locks.history != NULL) == (l->grace.phase == GRACE_LATECOMERS));
    bool was_held_until_this_term = roster_allows(&l->grace.basis, owner, lock->key, end, since) ||
                                    (roster_allows(&l->grace.inherited.basis, owner, lock->key, end, since) &&
                                     !grant_history_conflicts(l->grace.inherited.history, owner, lock));
    if (!was_held_until_this_term) return false;
    return l->locks.history == NULL || !grant_history_conflicts(l->locks.history, owner, lock) ||
           MUTATION("latecomer_ignores_grants");
}

bool grace_expects(const struct txn_leader *l, uint64_t owner, const struct lock_request *lock, hlc_t since,
                   uint64_t came_ns)
{
    const struct holder *h = map_get(&l->holders, owner);
    struct buf scratch = {0};
    if (!takes_reclaims(&l->grace) || (h != NULL && h->reclaim.has_ended)) return false;
    if (l->used_ns >= MAX(came_ns, l->grace.progress_ns) + EXPECTED_NS) return false;
    bool expects = serves_key(l->replica, lock->key) && may_reclaim(l, owner, lock, since, &scratch);
    buf_deinit(&scratch);
    return expects;
}

bool grace_is_reclaiming(const struct txn_leader *l, uint64_t owner)
{
    const struct holder *h = takes_reclaims(&l->grace) ? map_get(&l->holders, owner) : NULL;
    return h != NULL && h->reclaim.serial != 0 && !h->reclaim.has_ended;
}

/* False: it is refused. A span is judged as the range that it covers, but not for a latecomer: each of thousands would take
 * a pass over the history. */
static bool reclaim_lock(struct txn_leader *l, struct holder *h, struct packed_lock lock, bool is_range,
                         struct buf *scratch)
{
    const struct replica *r = l->replica;
    bool is_span = !is_range && packed_lock_is_span(&lock);
    struct lock_request request = {.key = lock.key,
                                   .range_hi = is_span ? key_after(lock.last, scratch) : lock.last,
                                   .is_range = is_range || is_span,
                                   .mode = lock.mode};
    bool is_here = request.is_range ? clip_range(&r->lo, &r->hi, &request) : has_key(r, lock.key);
    if (!is_here || (!is_span && lock_held_since(&l->locks, &h->locks, &request, lock.since))) return true;
    if (is_span && (l->grace.roster_index != 0 ||
                    !roster_allows(&l->grace.basis, h->locks.id, request.key, request.range_hi, lock.since)))
        return false;
    if (!may_reclaim(l, h->locks.id, &request, lock.since, scratch)) return false;
    if (is_range) {
        lock.key = request.key;
        lock.last = request.range_hi;
    }
    lock_restore(&l->locks, &h->locks, &lock, is_range);
    return true;
}

static void reclaim_series(struct txn_leader *l, struct holder *h, struct bytes locks, bool are_ranges)
{
    struct packed_series series = {0};
    struct buf scratch = {0};
    struct reader in = reader_of(locks);
    while (packed_series_get(&series, &in))
        if (!reclaim_lock(l, h, series.lock, are_ranges, &scratch)) h->reclaim.has_gaps = true;
    h->reclaim.has_gaps = h->reclaim.has_gaps || in.failed;
    packed_series_deinit(&series);
    buf_deinit(&scratch);
}

static void take_slice(struct txn_leader *l, struct holder *h, const struct reclaim_slice *slice)
{
    ASSERT(slice->serial == h->reclaim.serial && !h->reclaim.has_ended);
    if (l->locks.unlisted.owner == h->locks.id) lock_table_vouch_for(&l->locks, 0, 0); /* it lists them now */
    reclaim_series(l, h, slice->ranges, true);
    reclaim_series(l, h, slice->keys, false);
    h->reclaim.serial++;
    l->grace.progress_ns = l->used_ns;
    if (!slice->is_last) return;
    h->reclaim.has_ended = h->will_reclaim = true;
    if (!h->reclaim.has_gaps) h->locks.complete_from = 1;
    else
        diag(DIAG_WARN, "locks.lost partition=%llu of_node=%llu late=%d", (unsigned long long)l->replica->partition_id,
             (unsigned long long)slice->node_id, l->grace.phase == GRACE_LATECOMERS);
    if (l->grace.roster_index != 0) renew_roster(l);
    l->grace.calls_in_turn = true;
    leader_retry_held(l);
}

bool grace_answer_reclaim(struct txn_ticket *t)
{
    struct txn_leader *l = t->leader;
    struct reclaim_slice slice;
    if (!reclaim_slice_get(t->body, &slice)) return false;
    if (!takes_reclaims(&l->grace) || slice.roll_call_id != l->grace.roll_call_id) {
        txn_answer_put(VERDICT_ABORTED, 0, (struct bytes){0}, &t->result);
        return true;
    }
    struct holder *h = holder_heard(l, t->header.owner);
    h->locks.waiter.node_id = slice.node_id;
    h->locks.newest_savepoint = MAX(h->locks.newest_savepoint, t->header.statement.savepoint);
    if (!h->reclaim.has_ended && slice.serial == 0)
        h->reclaim = (struct reclaim_progress){.serial = env_random_u64(l->replica->host->env) >> 1 | 1};
    else if (!h->reclaim.has_ended && slice.serial == h->reclaim.serial) take_slice(l, h, &slice);
    bool is_in_step = h->reclaim.has_ended || slice.serial == 0 || slice.serial + 1 == h->reclaim.serial;
    txn_answer_put(is_in_step ? VERDICT_OK : VERDICT_ABORTED, h->reclaim.has_ended ? 0 : h->reclaim.serial,
                   (struct bytes){0}, &t->result);
    return true;
}
