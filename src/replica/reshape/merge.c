/* merge.c - two neighbours become one partition: the left one takes over the right one's rows, which are there already.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both leaders' steps, each looked at again until done:
 *   right: MARK (split.c) is logged: each copy flushes its engine, so that little is left to do when clients wait, and says
 *          so. If one is slow at that, it would be slow after CLOSE too: the partition stays open until the merge is withdrawn.
 *   left:  he can reach all members, and says so to the right one's leader, again and again: he is ready.
 *   right: CLOSE is logged: from then on this leader serves nothing (closing). Applied, it closes the partition; each copy tells
 *          the left one's leader once that is on its disk.
 *   left:  when all have, MERGE is logged. Applied, it takes over rows, windows and counters; the right one's copy is retired.
 * CLOSE: epoch u64 (of the plan), the left one's partition u64
 * MERGE: epoch u64, the right one's partition u64 (0: nobody has its rows any more, and they are empty), where it begins and ends (points), its members (raft_config) …
 *
 * Before that, the replicas of one partition move to the stores of the other's, and membership is frozen. The right
 * log is dropped once MERGE is durable.
 *
 * The flush after CLOSE means that MERGE depends only on data that every member has on disk, so no crash needs two logs
 * replayed in order. A left replica that cannot find the closed one is fenced and rebuilt. So is one that finds, after
 * a restart, that the child of a later split has been opened in its place. A node whose copy of the catalog is older
 * than the merge asks for the right replica again, which stays shut while its left neighbour has the points.
 *
 * A merge that has not happened within five seconds is withdrawn by an entry in the left log. Only then does the right
 * partition reopen. That waits for no flush, as a slow flush is the usual reason to withdraw: a committed entry keeps its place
 * before any MERGE of that plan, also when the log is replayed. CLOSE is stamped above all that the right partition served. If either side had forgotten a session,
 * the merged partition counts as having forgotten everything before MERGE. Each partition records the epoch at which it
 * last gained points, so routers can tell which of two claims is newer. */
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "replica/host/host_internal.h"
#include "replica/txn/changed_rows.h"
#include "replica/txn/txn_leader.h"
#include "table/place.h"

#define SAY_NS        (50 * NS_PER_MS)  /* between words to the other leader */
#define READY_FOR_NS  (300 * NS_PER_MS) /* so long such a word counts */
#define PIN_MARGIN_MS 10000u            /* by which a watermark may rise until the merge */
#define REHEARSAL_NS \
    (2 * NS_PER_S) /* from MARK to CLOSE, at most: well within the time after which a merge is withdrawn */

/* A word from a copy here to the leader of its partition, or of the neighbour's. `r` is the copy that knows him. */
static void say(struct replica *r, uint8_t what, uint64_t epoch)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (view.leader == r->replica_id) merge_heard(r, r->replica_id, what, epoch);
    else if (view.leader != 0)
        scrub_send(r->host, view.leader_store, r, view.leader, &(struct scrub_report){.index = epoch}, what);
}

/* ---- the left one's leader ---- */

static bool can_reach(const struct replica *r, const struct raft_view *view)
{
    uint64_t now = host_now(r->host);
    for (size_t i = 0; i < view->config->count; i++) {
        const struct raft_member *m = &view->config->members[i];
        if (m->replica_id == r->replica_id) continue;
        const struct liveness_peer *peer = liveness_peer(&r->host->liveness, m->store);
        if (peer == NULL || peer->from_until_ns <= now || rebuild_unfit(r, m->replica_id, now)) return false;
    }
    return view->config_committed && !raft_config_joint(view->config);
}

static void log_merge(struct replica *r, const struct replica_merge *m)
{
    struct raft_view view;
    struct buf data = {0};
    raft_view(r->raft, &view);
    if (view.role != RAFT_LEADER || view.transferring || r->applied_term != view.term || r->merging.term == view.term)
        return;
    buf_put_u64(&data, m->epoch);
    buf_put_u64(&data, m->right_id);
    point_put(&m->lo, &data);
    point_put(&m->hi, &data);
    raft_config_encode(m->right, &data);
    if (split_propose(r, ENTRY_MERGE, &data)) r->merging.term = view.term;
    buf_deinit(&data);
}

/* Once all neighbours are closed. */
static void propose_merge(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    bool all = r->merging.wanted->closed_by.count == view.config->count || MUTATION("merge_before_all_closed");
    if (all) log_merge(r, &r->merging.wanted->is);
}

void merge_free(struct replica *r)
{
    if (r->merging.wanted == NULL) return;
    mem_free(r->merging.wanted->is.right);
    map_deinit(&r->merging.wanted->closed_by);
    map_deinit(&r->merging.wanted->flushed_by);
    mem_free(r->merging.wanted);
    r->merging.wanted = NULL;
}

bool replica_want_merge(struct replica *r, const struct replica_merge *wanted)
{
    struct raft_view view;
    struct replica *right = host_replica(r->host, wanted->right_id);
    uint64_t now = host_now(r->host);
    raft_view(r->raft, &view);
    if (view.role != RAFT_LEADER || r->stopped || wanted->epoch < r->shape.plan_epoch) return false;
    if (!point_equal(&r->hi, &wanted->lo)) return false; /* it has happened */
    if (r->merging.wanted == NULL || r->merging.wanted->is.epoch != wanted->epoch) {
        merge_free(r);
        r->merging.wanted = mem_zalloc(sizeof *r->merging.wanted);
        r->merging.wanted->is = *wanted;
        r->merging.wanted->is.right = raft_config_keep(wanted->right);
    }
    if (right == NULL || !can_reach(r, &view) || r->counters.handover.state != HANDOVER_NONE) return true;
    if (now >= r->merging.wanted->said_ns + SAY_NS && right->shape.into == 0) {
        r->merging.wanted->said_ns = now;
        say(right, MERGE_READY, wanted->epoch);
    }
    propose_merge(r);
    return true;
}

/* The copy here that was closed for this one, and whose keys come next; NULL: there is none. */
static struct replica *closed_beside(struct replica *r)
{
    struct replica *q;
    for (size_t i = 0; host_each_replica(r->host, &i, &q);)
        if (q->shape.into == r->partition_id && q->table == r->table && point_equal(&q->lo, &r->hi)) return q;
    return NULL;
}

bool replica_want_end(struct replica *r, uint64_t epoch, const struct point *hi)
{
    struct raft_view view;
    int past = point_compare(&r->hi, hi);
    raft_view(r->raft, &view);
    if (past == 0 || view.role != RAFT_LEADER || r->stopped) return false;
    if (past > 0) {
        struct replica_split s = {.epoch = epoch, .at = *hi};
        raft_config_copy(&s.child, view.config); /* it has room for its members only */
        return replica_want_split(r, &s);
    }
    struct replica *right = closed_beside(r);
    struct raft_config alone = {.count = 1, .members = {{r->replica_id, r->host->self, RAFT_VOTER}}};
    struct replica_merge m = {.epoch = epoch, .lo = r->hi, .hi = *hi, .right = &alone};
    if (right != NULL) {
        m.epoch = right->shape.plan_epoch;
        m.right_id = right->partition_id;
        m.hi = right->hi;
        alone.members[0].replica_id = right->replica_id; /* of its own store: nobody else is asked */
    }
    log_merge(r, &m);
    return true;
}

static void heard_closed(struct replica *r, uint64_t from, uint64_t epoch)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    struct merge_wanted *m = r->merging.wanted;
    if (m == NULL || m->is.epoch != epoch || view.role != RAFT_LEADER || raft_config_find(view.config, from) == NULL)
        return;
    map_set(&m->closed_by, from, m);
    propose_merge(r);
}

void merge_heard(struct replica *r, uint64_t from, uint8_t what, uint64_t epoch)
{
    if (what == MERGE_CLOSED) {
        heard_closed(r, from, epoch);
    } else if (what == MERGE_FLUSHED) {
        if (r->merging.wanted == NULL || r->merging.wanted->is.epoch != epoch ||
            r->merging.wanted->flushed_by.count == RAFT_MEMBERS_MAX)
            return;
        map_set(&r->merging.wanted->flushed_by, from, r);
        r->host->options.changed(r->host->options.ctx, r);
    } else if (replica_leads(r)) {
        r->merging.ready_epoch = epoch;
        r->merging.ready_ns = host_now(r->host);
        r->host->options.changed(r->host->options.ctx, r); /* whoever wants it closed asks again */
    }
}

/* ---- the right one ---- */

void merge_say_flushed(struct replica *r) { say(r, MERGE_FLUSHED, r->shape.plan_epoch); }

static bool begin_rehearsal(struct replica *r, uint64_t epoch)
{
    if (r->merging.wanted == NULL || r->merging.wanted->is.epoch != epoch) {
        merge_free(r);
        r->merging.wanted = mem_zalloc(sizeof *r->merging.wanted);
        *r->merging.wanted = (struct merge_wanted){.is.epoch = epoch, .marked_ns = host_now(r->host)};
    }
    return replica_want_split(r, &(struct replica_split){.epoch = epoch});
}

/* A lost word, or a new leader, costs only this attempt. */
static bool all_have_flushed(const struct replica *r, const struct raft_view *view, uint64_t epoch)
{
    const struct merge_wanted *m = r->merging.wanted;
    return m != NULL && m->is.epoch == epoch && m->flushed_by.count >= view->config->count &&
           host_now(r->host) < m->marked_ns + REHEARSAL_NS;
}

/* The merged partition gets the later of the two watermarks. That must not have passed a snapshot which only the other half keeps,
 * nor be about to. */
static bool would_lose_a_pin(const struct replica *pinned, const struct replica *other)
{
    hlc_t pin = txn_leader_pinned(pinned);
    return pin < txn_leader_pinned(other) && pin >= pinned->counters.watermark &&
           hlc_ms(pin) < hlc_ms(other->counters.watermark) + PIN_MARGIN_MS && !MUTATION("merge_passes_a_pin");
}

bool replica_want_closed(struct replica *r, uint64_t epoch, uint64_t left_id)
{
    struct raft_view view;
    struct buf data = {0};
    raft_view(r->raft, &view);
    if (view.role != RAFT_LEADER || r->stopped || r->shape.into != 0 || epoch < r->shape.plan_epoch) return false;
    if (r->counters.handover.state != HANDOVER_NONE) return true; /* one that was given up is being cleared away */
    const struct replica *left = host_replica(r->host, left_id);
    if (left != NULL && (would_lose_a_pin(left, r) || would_lose_a_pin(r, left))) return true;
    if (r->shape.plan_epoch < epoch) return begin_rehearsal(r, epoch);
    bool flushed = all_have_flushed(r, &view, epoch),
         ready = r->merging.ready_epoch == epoch && host_now(r->host) < r->merging.ready_ns + READY_FOR_NS;
    if (!flushed || !ready || r->closing || view.transferring || r->applied_term != view.term) return true;
    if (!txn_leader_drained(r) || !txn_leader_hand_over(r)) return true;
    ASSERT(r->shape.plan_epoch == epoch && left_id != r->partition_id);
    buf_put_u64(&data, epoch);
    buf_put_u64(&data, left_id);
    r->closing = split_propose(r, ENTRY_CLOSE, &data);
    buf_deinit(&data);
    return true;
}

bool merge_apply_close(struct replica *r, const struct entry *e)
{
    struct reader in = reader_of(entry_data(e));
    uint64_t epoch = reader_u64(&in), left_id = reader_u64(&in);
    if (!reader_done(&in) || left_id == 0) return false;
    r->closing = false;
    if (epoch < r->shape.plan_epoch) return true; /* it was withdrawn */
    r->shape.plan_epoch = epoch;
    r->shape.into = left_id;
    r->shape.split_index = MUTATION("merge_before_durable") ? 0 : e->index;
    r->only_marked = false;
    r->merging.closed_said_ns = 0;
    diag(DIAG_INFO, "partition.closed partition=%llu replica=%llu index=%llu for=%llu",
         (unsigned long long)r->partition_id, (unsigned long long)r->replica_id, (unsigned long long)e->index,
         (unsigned long long)left_id);
    host_flush_soon(r->host);
    r->host->options.changed(r->host->options.ctx, r); /* it may have been given up already */
    return true;
}

void merge_tick(struct replica *r, uint64_t now)
{
    struct replica *left = r->shape.into != 0 ? host_replica(r->host, r->shape.into) : NULL;
    if (left == NULL || r->shape.split_index != 0 || r->stopped || left->stopped || left->applied == 0 ||
        now < r->merging.closed_said_ns + SAY_NS)
        return;
    r->merging.closed_said_ns = now;
    say(left, MERGE_CLOSED, r->shape.plan_epoch);
}

uint64_t merge_due(const struct replica *r)
{
    return r->shape.into != 0 && r->shape.split_index == 0 && !r->stopped ? r->merging.closed_said_ns + SAY_NS
                                                                          : UINT64_MAX;
}

/* ---- applying ---- */

struct merge_entry {
    uint64_t epoch, right_id;
    struct point lo, hi;
    struct raft_config right;
};

static bool decode_merge(const struct entry *e, struct merge_entry *out)
{
    struct reader in = reader_of(entry_data(e));
    out->epoch = reader_u64(&in);
    out->right_id = reader_u64(&in);
    out->lo = point_get(&in);
    out->hi = point_get(&in);
    return !in.failed && point_interval(&out->lo, &out->hi) &&
           raft_config_decode(reader_bytes(&in, reader_left(&in)), &out->right);
}

/* After a restart the closed copy may not be open: the catalog does not name it any more, or it is read only now. False: wait. */
static bool look_for_right(struct replica *r, const struct entry *e, const struct merge_entry *m)
{
    struct host *h = r->host;
    struct error err = {0};
    struct replica_spec spec = {
        .partition_id = m->right_id, .table = r->table, .by = r->by, .lo = m->lo, .hi = m->hi, .closed = true};
    if (map_get(&h->opening.by_partition, m->right_id) != NULL) return false;
    if (r->apply.has_sought) return true;
    /* The child of a later split may have found the slots free meanwhile. They are its own then, and the closed copy stays shut. */
    if (host_opening(h) != 0) return false;
    if (host_in_the_way(r, &m->lo, &m->hi) != NULL && !MUTATION("merge_over_later_child")) return true;
    for (size_t i = 0; i < m->right.count; i++)
        if (m->right.members[i].store == h->self) spec.replica_id = m->right.members[i].replica_id;
    if (spec.replica_id == 0) return true;
    r->apply.has_sought = true;
    host_open_replica(h, &spec, &err);
    return false;
}

static void unite_counters(struct op_counters *c, const struct op_counters *right, hlc_t now)
{
    bool both = (c->retention_ms == 0) == (right->retention_ms == 0);
    c->keys += right->keys;
    c->expires += right->expires;
    c->garbage += right->garbage;
    c->last_delete = MAX(c->last_delete, right->last_delete);
    c->sealed = MIN(c->sealed + right->sealed, OP_SEALED_MAX);
    c->guarded_ts = MAX(c->guarded_ts, right->guarded_ts);
    c->hold_epoch = MAX(c->hold_epoch, right->hold_epoch);
    if (MIN(c->versions_since, right->versions_since) != 0)
        c->versions_since = MAX(c->versions_since, right->versions_since);
    else if (MAX(c->versions_since, right->versions_since) != 0) c->versions_since = now;
    c->seal_floor = MAX(c->seal_floor, right->seal_floor);
    c->watermark = both ? MAX(c->watermark, right->watermark) : now; /* of one nothing was kept until now */
    c->behind_keys = c->behind_expires = c->behind_garbage = 0;
}

static void unite(struct replica *r, const struct entry *e, struct replica *right)
{
    uint64_t session;
    unite_counters(&r->counters, &right->counters, e->ts);
    changed_rows_merge(r, right, e->ts);
    recent_deletes_unlisted(&r->host->deletes, right->counters.last_delete); /* it may have been read from the disk */
    if (!MUTATION("merge_without_windows")) windows_unite(&r->windows, &right->windows, e->ts);
    for (size_t i = 0; windows_each(&r->windows, &i, &session);) map_set(&queues(r)->windows_dirty, session, r);
    windows_evict(&r->windows, replica_forgot_session, r);
    if (r->shape.split_ts == 0 || (right->shape.split_ts != 0 && right->shape.split_ts < r->shape.split_ts))
        r->shape.split_ts = right->shape.split_ts;
    if (right->is_copy) scrub_note_copied_rows(r);
}

/* right is NULL if nobody has them. */
static void take_over(struct replica *r, const struct entry *e, const struct merge_entry *m, struct replica *right)
{
    struct host *h = r->host;
    ASSERT(point_equal(&r->hi, &m->lo) && m->epoch >= r->shape.plan_epoch);
    ASSERT(right == NULL || (right->table == r->table && right->shape.into == r->partition_id));
    ASSERT(right == NULL || point_equal(&right->lo, &m->lo));
    if (right != NULL) unite(r, e, right);
    else host_delete_rows(r, &m->lo, &m->hi);
    r->write_stamp = e->ts;
    r->hi = m->hi;
    keep_point(&r->shape.mark, &(struct point){0});
    r->shape.plan_epoch = r->shape.gained = m->epoch;
    r->shape.mark_index = 0;
    r->shape.split_index = e->index;
    r->only_marked = false;
    r->sweep.history_none_applied = 0;
    buf_clear(&queues(r)->history_at);
    host_takes_slots(r);
    raft_compacted(r->raft, 1); /* who has nothing gets a snapshot from now on: host_open_replica, by_snapshot */
    h->stats.merges++;
    diag(DIAG_INFO, "partition.merged partition=%llu replica=%llu index=%llu with=%llu",
         (unsigned long long)r->partition_id, (unsigned long long)r->replica_id, (unsigned long long)e->index,
         (unsigned long long)m->right_id);
    txn_leader_merged(r, right);
    if (right != NULL) host_retire(right, r);
    host_flush_soon(h); /* the catalog is told once it is durable */
}

bool merge_apply(struct replica *r, const struct entry *e, enum status *out_st)
{
    struct merge_entry m;
    *out_st = decode_merge(e, &m) ? ST_OK : ST_CORRUPT;
    if (*out_st != ST_OK) return true;
    r->merging.term = 0;
    if (m.epoch < r->shape.plan_epoch || !point_equal(&r->hi, &m.lo))
        return true; /* it was withdrawn, or has happened */
    if (m.right_id == 0) {
        take_over(r, e, &m, NULL);
        return true;
    }
    struct replica *right = host_replica(r->host, m.right_id);
    if (right == NULL && !look_for_right(r, e, &m)) return false;
    if (right != NULL && right->installing) host_hurry(r->host);
    if (right != NULL && (right->installing || right->apply.fetching)) return false;
    if (right == NULL || right->shape.into != r->partition_id || right->shape.plan_epoch != m.epoch || right->stopped) {
        replica_fence(r, "partition %llu, whose rows it is to take over, is not here as it was closed",
                      (unsigned long long)m.right_id);
        return true;
    }
    take_over(r, e, &m, right);
    return true;
}

const char *merging_check(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return r->merging.term > view.term ? "merging: a MERGE was proposed in a term to come" : NULL;
}
