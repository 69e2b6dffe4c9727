/* split.c - splitting a partition: what lies behind a point becomes another one, whose replicas begin where this one's are.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The leader's steps, each looked at again until done:
 *   MARK is logged:  from here on, what ops change behind the point is counted apart.
 *   The rows behind the point are counted on a worker, as of MARK.
 *   SPLIT is logged: from then on this leader serves nothing behind the point (barrier). Applied, it ends the partition there,
 *                    and makes the child on each store, with the outcome windows and the entry's time.
 * A child that is partition 0 is nobody: what is behind the point is another partition's already, elsewhere (replica_want_end).
 * MARK:  epoch u64 (of the plan), point (in slot 0: nothing is to come of any plan before this one; a closed partition is open again)
 * SPLIT: epoch u64, index of its MARK u64, point, child's partition u64, keys u64, expires u64, garbage u64 (as of MARK),
 *        the child's first configuration …
 *
 * The child's first members begin as after a snapshot of entry 1 of term 1.
 *
 * The catalog first records the point and the ids of the child's replicas, one beside each of the parent's, and freezes
 * membership. The child campaigns at once where the parent leads. Until a router has the new map, the parent's store
 * forwards its requests. Each entry names its plan's epoch, so a newer plan reliably withdraws an older one.
 *
 * Two leaders never serve one key. A leader stops serving beyond the point once SPLIT is in its log, and the child
 * exists only after SPLIT commits. Later leaders apply SPLIT before they serve, and earlier ones had lost their leases.
 * SPLIT is stamped above all earlier reads and writes, and the child's clock starts no lower.
 *
 * After a crash, SPLIT may be applied again while the child already has a log:
 *
 * - A child without rows is not opened while another replica on the store covers its points, and dropping it deletes
 *   nothing. Replicas are opened in the order of their points, also those that are being merged, so the parent is there
 *   first.
 * - A parent that received a snapshot from after the split creates no child. The child gets its own snapshot.
 * - A parent is not dropped before its split is durable.
 * - New members of a partition that has split or merged always get a snapshot, never the log from its start. */
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "env/file_cipher.h"
#include "model/kv/move/kv_handover.h"
#include "model/view/history_blocks.h"
#include "replica/host/host_internal.h"
#include "replica/reshape/unpack.h"
#include "replica/serve/written_keys.h"
#include "replica/shared/permits.h"
#include "replica/txn/changed_rows.h"
#include "replica/txn/recent_writes.h"
#include "replica/txn/txn_leader.h"
#include "table/place.h"

#define ROWS_PER_JOB         50000 /* looked at before others have the worker */
#define EARLY_MAX            256
#define EARLY_FOR_NS         NS_PER_S
#define PARKED_MAX           4096
#define PARKED_FOR_NS        (100 * NS_PER_MS)
/* In place of a handover's state: the counters of transactions come first. Only partitions that have some write it. */
#define TRANSACTION_COUNTERS 0x80
#define HOLD_COUNTERS        0x81 /* likewise, after those */

/* ---- replicated state ---- */

/* A partition's points, as applied rows and snapshots hold them:
 *
 *   size        meaning
 *   2 points    Where the partition begins and ends.
 *   u64         The timestamp of the first split on the way from a founded partition to this one; 0: none.
 *   u64         The epoch of the newest plan of a split or merge that was applied.
 *   optional    With transaction records or a guarded change: 0x80, the number of records and that change's timestamp
 *               (varints).
 *   optional    If it is held: 0x81, the catalog's epoch and the time since which it has its version log (varints).
 *   u8, varint  The handover's state and run (kv_handover.h). From cluster version 3, bits 4 and 5 of the state are
 *               enum handover_transactions. Unless the state is 0, partitioner u8, u16 and rows u32 follow.
 *   2 varints   An upper bound on its sealed keys, and the floor of seals.
 *   u64         The epoch of the plan by which it last got points; 0: it has those that it was founded with.
 *   u64         The partition that is to take it over; 0: it is open.
 *   point       That of the MARK in force. Unless it is none, the index of its entry (u64) follows, and by how much the
 *               keys, keys with an expiry and garbage rows behind it have changed since (i64 each). */
void replica_encode_slots(const struct replica *r, struct buf *out)
{
    const struct op_counters *c = &r->counters;
    struct point mark = kept_point(&r->shape.mark);
    point_put(&r->lo, out);
    point_put(&r->hi, out);
    buf_put_u64(out, r->shape.split_ts);
    buf_put_u64(out, r->shape.plan_epoch);
    if (c->transactions != 0 || c->guarded_ts != 0) {
        buf_put_u8(out, TRANSACTION_COUNTERS);
        buf_put_varint(out, c->transactions);
        buf_put_varint(out, c->guarded_ts);
    }
    if (c->hold_epoch != 0) {
        buf_put_u8(out, HOLD_COUNTERS);
        buf_put_varint(out, c->hold_epoch);
        buf_put_varint(out, c->versions_since);
    }
    handover_put(&c->handover, out);
    buf_put_varint(out, c->sealed);
    buf_put_varint(out, c->seal_floor);
    buf_put_u64(out, r->shape.gained);
    buf_put_u64(out, r->shape.into);
    point_put(&mark, out);
    if (mark.slot == 0) return;
    buf_put_u64(out, r->shape.mark_index);
    buf_put_u64(out, (uint64_t)c->behind_keys);
    buf_put_u64(out, (uint64_t)c->behind_expires);
    buf_put_u64(out, (uint64_t)c->behind_garbage);
}

bool replica_decode_slots(struct reader *in, struct replica *r)
{
    struct op_counters *c = &r->counters;
    r->lo = point_get(in);
    r->hi = point_get(in);
    r->shape.split_ts = reader_u64(in);
    r->shape.plan_epoch = reader_u64(in);
    bool counted = reader_left(in) != 0 && *in->p == TRANSACTION_COUNTERS;
    if (counted) reader_u8(in);
    c->transactions = counted ? reader_varint(in) : 0;
    c->guarded_ts = counted ? reader_varint(in) : 0;
    bool held = reader_left(in) != 0 && *in->p == HOLD_COUNTERS;
    if (held) reader_u8(in);
    c->hold_epoch = held ? reader_varint(in) : 0;
    c->versions_since = held ? reader_varint(in) : 0;
    bool known = handover_get(in, &c->handover);
    c->sealed = reader_varint(in);
    c->seal_floor = reader_varint(in);
    r->shape.gained = reader_u64(in);
    r->shape.into = reader_u64(in);
    struct point mark = point_get(in);
    keep_point(&r->shape.mark, &mark);
    r->shape.mark_index = 0;
    c->behind_keys = c->behind_expires = c->behind_garbage = 0;
    if (mark.slot != 0) {
        r->shape.mark_index = reader_u64(in);
        c->behind_keys = (int64_t)reader_u64(in);
        c->behind_expires = (int64_t)reader_u64(in);
        c->behind_garbage = (int64_t)reader_u64(in);
    }
    return known && !in->failed && point_interval(&r->lo, &r->hi);
}

/* ---- who has a point now ---- */

const struct point *replica_serves_to(const struct replica *r)
{
    bool barred = r->splitting.barrier != NULL && !MUTATION("split_without_barrier");
    if (r->shape.into != 0 || r->closing) return &r->lo;
    return barred && point_compare(&r->splitting.barrier->at, &r->hi) < 0 ? &r->splitting.barrier->at : &r->hi;
}

static bool has_point(const struct replica *r, uint32_t table, const struct point *at)
{
    return r->table == table && point_in(at, &r->lo, &r->hi);
}

uint64_t replica_gained(const struct replica *r) { return r->shape.gained; }
bool replica_begins_before(const struct replica *r, const struct point *at) { return point_compare(&r->lo, at) < 0; }
bool replica_reshaped(const struct replica *r)
{
    struct point first_hi = kept_point(&r->first_hi);
    return r->shape.gained != 0 || !point_equal(&r->hi, &first_hi);
}

/* ---- counting what is behind the point ---- */

struct split_count {
    struct env_job job;
    struct replica *replica;
    struct engine_snapshot *snapshot;
    struct row_ranges rows;
    unsigned range; /* of rows: it is in this one, at `at` */
    struct buf at;
    uint64_t mark_index;
    int64_t keys, expires, garbage;
    struct point mark;
    bool block_spans_mark; /* model/view/history_blocks.h */
    bool done;
    enum status status;
    struct error err;
    bool running, abandoned; /* the loop's; apart from the worker's flag, as gcc reads neighbours in one load */
};

static void count_free(struct split_count *c)
{
    engine_snapshot_release(c->replica->host->engine, c->snapshot);
    row_ranges_deinit(&c->rows);
    buf_deinit(&c->at);
    mem_free(c);
}

static bool counts(unsigned space) { return space == SPACE_HEAD || space == SPACE_GARBAGE || space == SPACE_EXPIRY; }

/* Heads, garbage and expiry rows are counted; elements and history are passed over. False: there is no more. */
static bool count_row(struct split_count *c, struct engine_iter *it)
{
    struct row_parts p;
    if (!row_parse(engine_iter_key(it), &p)) {
        c->status = error_set(&c->err, ST_CORRUPT, "a row's key can't be read");
        return false;
    }
    c->keys += p.space == SPACE_HEAD;
    c->expires += p.space == SPACE_EXPIRY;
    c->garbage += p.space == SPACE_GARBAGE;
    if (counts(p.space)) {
        engine_iter_next(it);
        return true;
    }
    bool last = p.space > SPACE_EXPIRY;
    if (last && p.at.slot + 1u >= SLOTS) return false;
    p.at.slot = (uint16_t)(p.at.slot + last);
    buf_clear(&c->at);
    row_prefix(&c->at, p.table, &p.at, last ? SPACE_HEAD : SPACE_GARBAGE);
    engine_iter_seek(it, buf_view(&c->at));
    return true;
}

/* Goes on in the present range. */
static void count_range(struct split_count *c, unsigned *left)
{
    const struct row_range *r = &c->rows.at[c->range];
    bool more = r->space == 0 || counts(r->space);
    struct engine_iter *it = engine_iter_new(c->replica->host->engine, c->snapshot, buf_view(&r->lo), buf_view(&r->hi),
                                             ENGINE_DISK);
    if (c->at.n == 0) engine_iter_first(it);
    else engine_iter_seek(it, buf_view(&c->at));
    for (unsigned i = 0; r->space == SPACE_ELEMENT_HISTORY && i < HISTORY_STACK_MAX && engine_iter_valid(it); i++) {
        c->block_spans_mark |= history_block_spans(engine_iter_key(it), engine_iter_value(it), &c->mark);
        engine_iter_next(it);
    }
    for (; more && *left != 0 && engine_iter_valid(it); --*left) more = count_row(c, it);
    more = more && engine_iter_valid(it);
    if (c->status == ST_OK) c->status = engine_iter_status(it, &c->err);
    buf_clear(&c->at);
    if (more) buf_put_bytes(&c->at, engine_iter_key(it));
    else c->range++;
    engine_iter_free(it);
}

static void count_run(struct env_job *job)
{
    struct split_count *c = CONTAINER_OF(job, struct split_count, job);
    unsigned left = ROWS_PER_JOB;
    c->status = ST_OK;
    while (left != 0 && c->status == ST_OK && c->range < c->rows.n) count_range(c, &left);
    c->done = c->range == c->rows.n;
}

static void count_done(struct env_job *job);

static void count_go(struct split_count *c)
{
    struct replica *r = c->replica;
    struct host *h = r->host;
    c->job = (struct env_job){.run = count_run, .done = count_done};
    c->running = true;
    c->status = ST_STOPPED; /* unless it runs */
    r->jobs++;
    host_submit(h, &c->job);
}

static void count_done(struct env_job *job)
{
    struct split_count *c = CONTAINER_OF(job, struct split_count, job);
    struct replica *r = c->replica;
    r->jobs--;
    c->running = false;
    if (c->abandoned) {
        count_free(c);
    } else if (c->status != ST_OK || r->host->closing) {
        if (c->status != ST_STOPPED)
            diag(DIAG_WARN, "split.count_failed partition=%llu why=\"%s\"", (unsigned long long)r->partition_id,
                 c->err.text);
        split_lost_leadership(r); /* from the beginning */
    } else if (!c->done) {
        count_go(c);
    } else if (c->block_spans_mark && !MUTATION("history_block_split_apart")) {
        split_lost_leadership(r); /* from the beginning, so the next count sees whether it has gone */
        unpack_block_at_mark(r);
    } else {
        r->host->options.changed(r->host->options.ctx, r); /* whoever wants the split asks again */
    }
}

static void count_begin(struct replica *r)
{
    struct split_count *c = mem_zalloc(sizeof *c);
    struct point mark = kept_point(&r->shape.mark);
    c->replica = r;
    c->snapshot = engine_snapshot_take_of(r->host->engine, r->table);
    c->mark_index = r->shape.mark_index;
    c->mark = mark;
    row_ranges_init(&c->rows, r->table, &mark, &r->hi);
    r->splitting.counting = c;
    count_go(c);
}

static void count_abandon(struct replica *r)
{
    struct split_count *c = r->splitting.counting;
    r->splitting.counting = NULL;
    if (c == NULL) return;
    c->abandoned = true;
    if (!c->running) count_free(c);
}

static void lift_barrier(struct replica *r)
{
    mem_free(r->splitting.barrier);
    r->splitting.barrier = NULL;
}

void split_lost_leadership(struct replica *r)
{
    count_abandon(r);
    r->splitting.marked_term = 0;
    lift_barrier(r);
    r->closing = false;
}

/* ---- the leader's steps ---- */

bool split_propose(struct replica *r, uint8_t kind, const struct buf *data)
{
    struct host *h = r->host;
    uint64_t index, term, now = host_now(h);
    permit_stop_time(r);
    hlc_see(&h->clock, raft_hlc_floor(r->raft));                    /* a configuration's entry may have raised it */
    hlc_t ts = MAX(h->clock.last, MAX(r->last_ts, r->read_ts)) + 1; /* the child stamps above all that was read here */
    if (ts > raft_hlc_limit(r->raft, now)) return false;
    if (raft_propose(r->raft, now, kind, ts, buf_view(data), &index, &term) != ST_OK) return false;
    hlc_see(&h->clock, ts);
    host_wake(r);
    return true;
}

static bool propose_mark(struct replica *r, const struct replica_split *wanted)
{
    struct buf data = {0};
    buf_put_u64(&data, wanted->epoch);
    point_put(&wanted->at, &data);
    bool ok = split_propose(r, ENTRY_MARK, &data);
    buf_deinit(&data);
    return ok;
}

static void propose_split(struct replica *r, const struct replica_split *wanted)
{
    const struct split_count *c = r->splitting.counting;
    struct buf data = {0};
    buf_put_u64(&data, wanted->epoch);
    buf_put_u64(&data, c->mark_index);
    point_put(&wanted->at, &data);
    buf_put_u64(&data, wanted->child_id);
    buf_put_u64(&data, (uint64_t)c->keys);
    buf_put_u64(&data, (uint64_t)c->expires);
    buf_put_u64(&data, (uint64_t)c->garbage);
    raft_config_encode(&wanted->child, &data);
    if (split_propose(r, ENTRY_SPLIT, &data)) {
        lift_barrier(r);
        r->splitting.barrier = mem_copy(&(struct barrier){wanted->at, c->keys}, sizeof(struct barrier));
        count_abandon(r);
    }
    buf_deinit(&data);
}

/* Are the members those beside which the child's will be, and is that settled? */
static bool members_fit(const struct raft_view *view, const struct raft_config *child)
{
    if (!view->config_committed || raft_config_joint(view->config) || view->config->count != child->count) return false;
    for (size_t i = 0; i < child->count; i++) {
        bool found = false;
        for (size_t k = 0; k < child->count; k++)
            found = found || (view->config->members[k].store == child->members[i].store &&
                              ((view->config->members[k].roles ^ child->members[i].roles) & ~RAFT_BEHIND) == 0);
        if (!found) return false;
    }
    return true;
}

bool replica_want_split(struct replica *r, const struct replica_split *wanted)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (view.role != RAFT_LEADER || r->stopped || wanted->epoch < r->shape.plan_epoch) return false;
    if (view.transferring || r->applied_term != view.term) return true;
    if (wanted->at.slot == 0) { /* withdrawn: what was logged for it so far comes to nothing */
        if (r->shape.plan_epoch >= wanted->epoch) return false;
        propose_mark(r, wanted);
        return true;
    }
    if (point_compare(&r->hi, &wanted->at) <= 0) return false; /* it has happened */
    if (r->splitting.barrier != NULL || !members_fit(&view, &wanted->child)) return true;
    if (r->splitting.counting != NULL) {
        if (!r->splitting.counting->running && r->splitting.counting->done && txn_leader_drained(r) &&
            txn_leader_hand_over(r))
            propose_split(r, wanted);
    } else if (r->splitting.marked_term != view.term && propose_mark(r, wanted)) {
        r->splitting.marked_term = view.term;
    }
    return true;
}

/* ---- applying ---- */

bool split_apply_mark(struct replica *r, const struct entry *e, enum status *out_st)
{
    struct reader in = reader_of(entry_data(e));
    uint64_t epoch = reader_u64(&in);
    struct point at = point_get(&in);
    struct raft_view view;
    struct error err = {0};
    *out_st = reader_done(&in) ? ST_OK : ST_CORRUPT;
    if (*out_st != ST_OK) return true;
    if (point_compare(&at, &r->lo) <= 0 || point_compare(&at, &r->hi) >= 0) at = (struct point){0};
    raft_view(r->raft, &view);
    bool own = view.role == RAFT_LEADER && e->term == view.term && r->splitting.marked_term == e->term;
    bool begins = own && at.slot != 0 && epoch >= r->shape.plan_epoch;
    if (begins && rows_flush(r->host->rows, &err) != ST_OK) return false; /* the engine is busy: applied later */
    if (own) count_abandon(r);
    if (own && !begins) r->splitting.marked_term = 0;
    if (epoch < r->shape.plan_epoch) return true;
    r->shape.plan_epoch = epoch;
    r->shape.mark_index = at.slot != 0 ? e->index : 0;
    keep_point(&r->shape.mark, &at);
    r->counters.behind_keys = r->counters.behind_expires = r->counters.behind_garbage = 0;
    if (r->shape.into != 0)
        diag(DIAG_INFO, "partition.reopened partition=%llu replica=%llu index=%llu",
             (unsigned long long)r->partition_id, (unsigned long long)r->replica_id, (unsigned long long)e->index);
    r->shape.into = 0;
    r->closing = false;
    if (at.slot == 0) { /* a merge waits until it is durable */
        r->only_marked = r->only_marked || r->shape.split_index == 0;
        r->shape.split_index = e->index;
        host_flush_soon(r->host);
    }
    if (begins) count_begin(r);
    return true;
}

struct split_entry {
    uint64_t epoch, mark_index, child_id;
    struct point at;
    int64_t keys, expires, garbage;
    struct raft_config child;
};

static bool decode_split(const struct entry *e, struct split_entry *out)
{
    struct reader in = reader_of(entry_data(e));
    out->epoch = reader_u64(&in);
    out->mark_index = reader_u64(&in);
    out->at = point_get(&in);
    out->child_id = reader_u64(&in);
    out->keys = (int64_t)reader_u64(&in);
    out->expires = (int64_t)reader_u64(&in);
    out->garbage = (int64_t)reader_u64(&in);
    return !in.failed && raft_config_decode(reader_bytes(&in, reader_left(&in)), &out->child);
}

/* The counters of what is behind the point; r keeps the rest. */
static struct op_counters divide_counters(struct replica *r, const struct split_entry *s)
{
    struct op_counters *left = &r->counters, right = *left;
    right.keys = s->keys + left->behind_keys;
    right.expires = s->expires + left->behind_expires;
    right.garbage = s->garbage + left->behind_garbage;
    left->keys -= right.keys;
    left->expires -= right.expires;
    left->garbage -= right.garbage;
    keep_point(&r->shape.mark, &(struct point){0});
    left->behind_keys = left->behind_expires = left->behind_garbage = 0;
    right.behind_keys = right.behind_expires = right.behind_garbage = 0;
    return right;
}

void split_take_early_votes(struct replica *child)
{
    struct host *h = child->host;
    struct link *next;
    for (struct link *k = list_first(&h->split_waits.early); k != NULL; k = next) {
        struct early_vote *v = CONTAINER_OF(k, struct early_vote, link);
        next = list_next(&h->split_waits.early, k);
        if (v->partition_id != child->partition_id) continue;
        link_remove(k);
        if (v->message.to == child->replica_id) raft_step(child->raft, host_now(h), &v->message);
        mem_free(v);
    }
}

static enum status make_child(struct replica *r, const struct entry *e, const struct split_entry *s,
                              const struct point *hi, const struct op_counters *counters)
{
    struct host *h = r->host;
    const struct raft_member *here = NULL;
    struct error err = {0};
    for (size_t i = 0; i < s->child.count; i++)
        if (s->child.members[i].store == h->self) here = &s->child.members[i];
    /* It may have moved away while this store was down: then it must not come back, for its votes are forgotten. */
    if (s->child_id == 0 || here == NULL ||
        (h->options.wanted != NULL && !h->options.wanted(h->options.ctx, s->child_id, here->replica_id))) {
        host_delete_rows(r, &s->at, hi);
        return ST_OK;
    }
    struct replica_spec spec = {.partition_id = s->child_id,
                                .replica_id = here->replica_id,
                                .table = r->table,
                                .by = r->by,
                                .lo = s->at,
                                .hi = *hi,
                                .first_config = &s->child};
    spec.is_new = h->options.is_new != NULL && h->options.is_new(h->options.ctx, here->replica_id);
    /* Timestamps of the two partitions mean nothing to one another from here on: so what a gate was told by the one (op.since)
     * counts for the other only up to here. */
    struct replica begins = {.applied_ts = MAX(r->applied_ts, e->ts),
                             .shape.split_ts = r->shape.split_ts != 0 ? r->shape.split_ts : e->ts,
                             .counters = *counters,
                             .is_copy = r->is_copy,
                             .shape.plan_epoch = s->epoch,
                             .shape.gained = s->epoch};
    if (MUTATION("split_without_windows")) windows_init(&begins.windows, r->windows.sessions_max);
    else windows_copy(&begins.windows, &r->windows);
    struct replica *child = host_add_child(h, &spec, &begins, &err);
    if (child == NULL) return err.status;
    ASSERT(point_equal(&child->lo, &r->hi) && point_equal(&child->hi, hi));
    ASSERT(child->applied_ts >= e->ts); /* it stamps above all that its parent served */
    txn_leader_split(r, child);
    changed_rows_split(r, child, e->ts);
    recent_writes_split(r, child);
    if (replica_leads(r)) {
        child->splitting.born_ns = host_now(h);
        raft_campaign(child->raft, child->splitting.born_ns);
    }
    split_take_early_votes(child);
    return ST_OK;
}

enum status split_apply(struct replica *r, const struct entry *e)
{
    struct split_entry s;
    if (!decode_split(e, &s)) return ST_CORRUPT;
    struct point mark = kept_point(&r->shape.mark);
    lift_barrier(r);
    r->splitting.marked_term = 0;
    /* Another plan was applied since, or another leader has marked anew: the leader begins again, if it is still wanted. */
    if (s.epoch != r->shape.plan_epoch || s.mark_index != r->shape.mark_index || !point_equal(&s.at, &mark))
        return ST_OK;
    ASSERT(point_compare(&r->lo, &s.at) < 0 && point_compare(&s.at, &r->hi) < 0);
    ASSERT(r->shape.into == 0 && s.child_id != r->partition_id);
    struct point hi = r->hi;
    char text[POINT_TEXT_MAX];
    struct op_counters counters = divide_counters(r, &s);
    r->hi = s.at;
    /* Else the load of both parts would have it split again. */
    r->load = (struct load){.time.began_ns = host_now(r->host)};
    host_takes_slots(r);
    r->shape.mark_index = 0;
    r->shape.split_index = e->index;
    r->only_marked = false;
    r->keeps_split = true;
    buf_clear(&queues(r)->history_at);
    raft_compacted(r->raft, 1); /* who has nothing gets a snapshot from now on: host_open_replica, by_snapshot */
    r->host->stats.splits++;
    point_show(&s.at, text);
    const char *at = data_key_in_use() ? "(hidden)" : text; /* the event log is not encrypted */
    diag(DIAG_INFO, "partition.split partition=%llu replica=%llu index=%llu at=%s child=%llu",
         (unsigned long long)r->partition_id, (unsigned long long)r->replica_id, (unsigned long long)e->index, at,
         (unsigned long long)s.child_id);
    host_flush_soon(r->host); /* the catalog is told once it is durable */
    written_keys_lose(r);
    await_split(r);
    hold_forget_all(r, true); /* some are kept up elsewhere now, and may come back with a merge */
    return make_child(r, e, &s, &hi, &counters);
}

/* ---- requests that come while a split is under way ----
 *
 * From when SPLIT is in the log until the child has a leader nobody serves its keys, for a commit and an election: some
 * milliseconds. A gate that was refused would ask again after longer than that, so requests wait here. */

/* Is it here that a closed partition's requests will be served, or that its clients ask? */
static bool merge_here(const struct replica *r)
{
    const struct replica *left = host_replica(r->host, r->shape.into);
    return replica_leads(r) || (left != NULL && replica_leads(left));
}

/* Will it be known in a moment who serves the point? */
static bool unsettled(struct replica *r, const struct point *at)
{
    struct raft_view view;
    if (point_in(at, replica_serves_to(r), &r->hi) && (r->shape.into == 0 || merge_here(r))) return true;
    if (r->splitting.born_ns == 0) return false;
    raft_view(r->raft, &view);
    if (view.leader == 0 && host_now(r->host) < r->splitting.born_ns + PARKED_FOR_NS) return true;
    r->splitting.born_ns = 0;
    return false;
}

bool split_park(struct replica *r, struct replica_request *q)
{
    struct host *h = r->host;
    if (q->own || h->split_waits.parked_count >= PARKED_MAX || !unsettled(r, &q->at)) return false;
    q->replica = r;
    q->deadline_ns = host_now(h) + PARKED_FOR_NS;
    list_push_back(&h->split_waits.parked, &q->link);
    h->split_waits.parked_count++;
    return true;
}

void split_unpark(struct host *h)
{
    struct list now;
    list_init(&now);
    for (struct link *k; (k = list_pop_front(&h->split_waits.parked)) != NULL;) list_push_back(&now, k);
    for (struct link *k; (k = list_pop_front(&now)) != NULL;) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        struct replica *r = q->replica, *to = has_point(r, r->table, &q->at) ? r : replica_heir(r, &q->at);
        bool late = host_now(h) >= q->deadline_ns;
        if (to != NULL && !late && unsettled(to, &q->at)) {
            list_push_back(&h->split_waits.parked, k);
            continue;
        }
        h->split_waits.parked_count--;
        q->deadline_ns = 0;
        q->elsewhere = q->elsewhere || to != r;
        if (to != r) consistency_elsewhere(&q->consistency);
        enum status st = to == NULL || late ? ST_MOVED : replica_submit(to, q);
        if (st != ST_OK) q->done(q, st, false, (struct bytes){0});
    }
}

void split_unpark_all(struct host *h, const struct replica *r, enum status st)
{
    struct list gone;
    struct link *next;
    list_init(&gone);
    for (struct link *k = list_first(&h->split_waits.parked); k != NULL; k = next) {
        next = list_next(&h->split_waits.parked, k);
        if (r != NULL && CONTAINER_OF(k, struct replica_request, link)->replica != r) continue;
        link_remove(k);
        list_push_back(&gone, k);
    }
    for (struct link *k; (k = list_pop_front(&gone)) != NULL;) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        h->split_waits.parked_count--;
        q->done(q, st, false, (struct bytes){0});
    }
}

/* ---- votes for a child that is not here yet ---- */

void split_early_vote(struct host *h, uint64_t partition_id, const struct raft_message *m)
{
    uint64_t now = host_now(h), count = 0;
    struct link *next;
    if (m->type != RAFT_PRE_VOTE && m->type != RAFT_VOTE) return;
    for (struct link *k = list_first(&h->split_waits.early); k != NULL; k = next) {
        struct early_vote *v = CONTAINER_OF(k, struct early_vote, link);
        next = list_next(&h->split_waits.early, k);
        count++;
        if (now < v->at_ns + EARLY_FOR_NS && !(v->partition_id == partition_id && v->message.from == m->from)) continue;
        link_remove(k);
        mem_free(v);
        count--;
    }
    if (count >= EARLY_MAX) return;
    struct early_vote *v = mem_zalloc(sizeof *v);
    *v = (struct early_vote){.partition_id = partition_id, .at_ns = now, .message = *m};
    list_push_back(&h->split_waits.early, &v->link);
}

void split_free_early(struct host *h)
{
    for (struct link *k; (k = list_pop_front(&h->split_waits.early)) != NULL;)
        mem_free(CONTAINER_OF(k, struct early_vote, link));
}

/* ---- checking ---- */

const char *shape_check(const struct replica *r)
{
    struct point mark = kept_point(&r->shape.mark);
    if (point_compare(&r->lo, &r->hi) >= 0) return "shape 1: the partition is empty";
    if (mark.slot != 0 && (point_compare(&mark, &r->lo) <= 0 || point_compare(&mark, &r->hi) >= 0))
        return "shape 1: the mark is outside the partition";
    if (r->shape.into == r->partition_id) return "shape 2: the partition is closed for itself";
    return r->shape.split_index > r->applied && !r->stopped ? "shape 3: it waits for an entry that it has not applied"
                                                            : NULL;
}

const char *splitting_check(const struct replica *r)
{
    bool is_splitting = r->splitting.counting != NULL || r->splitting.barrier != NULL;
    return is_splitting && r->led_term == 0 ? "splitting: a follower leads a split" : NULL;
}

const char *split_waits_check(const struct host *h)
{
    size_t count = 0;
    for (const struct link *k = list_first(&h->split_waits.parked); k != NULL;
         k = list_next(&h->split_waits.parked, k), count++)
        if (CONTAINER_OF(k, struct replica_request, link)->replica->dropped)
            return "split waits: a request waits at a dropped replica";
    return count != h->split_waits.parked_count ? "split waits: the parked requests are miscounted" : NULL;
}
