/* replica_apply.c - applies committed entries in order: runs their ops on a stage, then puts all their rows at once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An entry whose rows are not in memory waits until they are fetched; the other replicas go on. What can't be applied (an
 * unknown version, a damaged row) stops the replica, never the op. */
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "env/yielding.h"
#include "model/kv/kv_build.h"
#include "model/kv/kv_build_types.h"
#include "model/kv/kv_span.h"
#include "model/result.h"
#include "model/txn/txn_erase.h"
#include "replica/apply/clone.h"
#include "replica/apply/ingest.h"
#include "replica/apply/old_rows.h"
#include "replica/fetch/cold_rows.h"
#include "replica/fetch/survey.h"
#include "replica/host/host_internal.h"
#include "replica/serve/disk_view.h"
#include "replica/serve/proofs.h"
#include "replica/serve/written_keys.h"
#include "replica/shared/permits.h"
#include "replica/txn/recent_writes.h"
#include "replica/txn/txn_leader.h"
#include "replica/txn/write_stamp.h"
#include "table/place.h"

#define MISSED_RANGE_BYTES (16u << 10)
#define ENTRIES_AHEAD      64u

/* What an entry has done so far, so that it can be undone. Running it touches nothing else of the replica but its outcome
 * windows, so that a worker can do it. */
struct applying {
    struct replica *r;
    struct stage *stage;
    struct buf *results;
    struct write_results room;   /* for those */
    struct op_counters counters; /* as they will be */
    struct op *ops;              /* those already run: ids to undo or settle */
    size_t count, ran;
    uint32_t *ends; /* of each result in results */
    uint64_t duplicates, forgotten;
    bool from_clients;
    hlc_t last_ts;
    uint64_t *budget;         /* op_view's; NULL: anything may be gone through */
    struct op_parts *parts;   /* op_view's, if the entry has one op */
    struct op_view *source;   /* op_view's */
    struct row_span ingested; /* as in struct applied_writes */
};

static void undo(struct applying *a)
{
    for (size_t i = 0; i < a->ran; i++)
        if (a->ops[i].flags & OP_HAS_ID) windows_undo(&a->r->windows, a->ops[i].session, a->ops[i].sequence);
    stage_clear(a->stage);
}

static void applying_deinit(struct applying *a)
{
    mem_free(a->ops);
    mem_free(a->ends);
    write_results_deinit(&a->room);
}

void replica_forgot_session(void *ctx, uint64_t session)
{
    struct replica *r = ctx;
    struct buf key = {0}, id = {0};
    buf_put_be64(&id, session);
    row_system(&key, r->partition_id, SYSTEM_WINDOW, buf_view(&id));
    rows_delete(r->host->rows, buf_view(&key));
    map_remove(&queues(r)->windows_dirty, session);
    buf_deinit(&key);
    buf_deinit(&id);
}

static void settle(struct applying *a, const struct entry *e)
{
    struct replica *r = a->r;
    for (size_t i = 0; i < a->ran; i++) {
        if (!(a->ops[i].flags & OP_HAS_ID)) continue;
        map_set(&queues(r)->windows_dirty, a->ops[i].session, r);
        windows_settle(&r->windows, a->ops[i].session, a->ops[i].resolved, e->ts);
    }
    windows_evict(&r->windows, replica_forgot_session, r);
}

enum window_answer replica_outcome(const struct replica *r, const struct op *op, struct buf *out)
{
    struct bytes known;
    if (!(op->flags & OP_HAS_ID) || MUTATION("window_ignored")) return WINDOW_NEW;
    enum window_answer answer = windows_find(&r->windows, op->session, op->sequence, op->since, &known);
    if (answer == WINDOW_KNOWN) buf_put_bytes(out, known);
    if (answer == WINDOW_FORGOTTEN) result_forgotten(out, r->windows.forgotten);
    if (answer == WINDOW_TOO_OLD)
        result_error(out, "UNKNOWN the outcome of this write is not kept any more: its id is too old");
    return answer;
}

/* The commands of a spanning op would each have kept their result, had they come one by one. */
static bool keeps_long_result(const struct replica *r, const struct op *op)
{
    if (kv_has_type_op(op)) return !MUTATION("popped_value_not_kept");
    return op->opcode == KV_MULTI && kv_spans_slots(op, r->by) && !MUTATION("long_span_result_not_kept");
}

/* Runs one op, or finds its outcome in the window. On ST_OK exactly one result has been appended. */
static enum status run_op(struct applying *a, struct op *op, hlc_t ts)
{
    struct replica *r = a->r;
    struct buf *results = a->results;
    size_t at = results->n;
    if (r->shape.into != 0) { /* its neighbour takes over what there was when it was closed, outcomes included */
        result_moved(results);
        op->flags &= (uint8_t)~OP_HAS_ID;
        return ST_OK;
    }
    enum window_answer before = replica_outcome(r, op, results);
    if (before != WINDOW_NEW) {
        a->duplicates += before == WINDOW_KNOWN;
        a->forgotten += before == WINDOW_FORGOTTEN;
        op->flags &= (uint8_t)~OP_HAS_ID; /* nothing to undo or settle */
        return ST_OK;
    }
    struct op_view view;
    struct point mark = kept_point(&r->shape.mark);
    stage_view(a->stage, true, &view);
    view.del_range = a->count == 1 ? stage_del_range : NULL;
    view.table = r->table;
    view.by = r->by;
    view.lo = &r->lo;
    view.hi = &r->hi;
    view.mark = mark.slot != 0 ? &mark : NULL;
    view.ts = ts;
    view.counters = &a->counters;
    view.keep_history = a->counters.retention_ms != 0;
    view.budget = a->budget;
    view.parts = a->parts;
    view.source = a->source;
    if (a->budget != NULL) hold_watch(r, &view); /* else a worker runs it */
    enum status st = write_results_run(&a->room, op, &view, results);
    if (st == ST_STALE) {
        /* A key of another partition: there was a split between proposal and this. Every replica sees the same, and it is no
         * outcome: the op goes to the other partition under the same id. */
        results->n = at;
        result_moved(results);
        op->flags &= (uint8_t)~OP_HAS_ID;
        st = ST_OK;
    }
    if (st == ST_LOCKED) { /* by an intent. It is no outcome: the router sends the op again under the same id */
        results->n = at;
        result_blocked(results, 0);
        op->flags &= (uint8_t)~OP_HAS_ID;
        st = ST_OK;
    }
    if (st != ST_OK) {
        results->n = at;
        return st;
    }
    /* 'V' (conflict) changed nothing and is evaluated again under the same id: not an outcome. */
    if (op->flags & OP_HAS_ID) {
        if (results->p[at] == 'V' || MUTATION("window_ignored")) op->flags &= (uint8_t)~OP_HAS_ID;
        else if (results->n - at > WINDOW_RESULT_MAX && keeps_long_result(r, op))
            windows_add_whole(&r->windows, op->session, op->sequence, bytes_of(results->p + at, results->n - at));
        else windows_add(&r->windows, op->session, op->sequence, bytes_of(results->p + at, results->n - at));
    }
    return ST_OK;
}

static enum status run_each_op(struct applying *a, const struct entry *e)
{
    struct reader in = reader_of(entry_data(e));
    uint64_t count = reader_varint(&in);
    if (in.failed || count == 0 || count > reader_left(&in)) return ST_CORRUPT;
    if (count != 1) a->parts = NULL;
    a->count = count;
    a->stage->stable = entry_data(e);
    a->stage->fresh = e->ts;
    a->counters = a->r->counters;
    a->ops = mem_alloc(count * sizeof *a->ops);
    a->ends = mem_alloc(count * sizeof *a->ends);
    hlc_t ts = e->ts;
    buf_clear(a->results);
    for (uint64_t i = 0; i < count; i++) {
        struct bytes encoded = reader_lp(&in);
        if (in.failed || !op_decode(encoded, &a->ops[i])) return ST_CORRUPT;
        a->from_clients |= (a->ops[i].flags & (OP_HAS_ID | OP_BACKGROUND)) == OP_HAS_ID;
        a->stage->writer = (uint32_t)i;
        enum status st = run_op(a, &a->ops[i], ts);
        if (st != ST_OK) return st;
        ts += op_timestamps(&a->ops[i]);
        a->ends[i] = (uint32_t)a->results->n;
        a->ran++;
    }
    a->last_ts = ts - 1;
    return old_rows_decode(reader_bytes(&in, reader_left(&in)), &(struct old_rows){0}) ? ST_OK : ST_CORRUPT;
}

/* Runs an entry's ops; what they did is in `a`, to be committed or undone. */
static enum status run_ops(struct applying *a, const struct entry *e)
{
    enum status st = run_each_op(a, e);
    write_results_built(&a->room, a->results);
    return st;
}

static void note_deletes(struct replica *r, const struct stage *stage, hlc_t ts)
{
    struct row_parts parts;
    if (stage->ranges.n != 0) recent_deletes_unknown(&r->host->deletes, ts);
    for (size_t i = 0; i < stage->count; i++)
        if (stage->list[i].deleted && row_parse(stage_key(stage, i), &parts) && parts.space == SPACE_HEAD)
            recent_deletes_note(&r->host->deletes, stage_key(stage, i), ts);
}

/* What the expiry row was for, by the head that the entry found. */
static enum key_removal removal_of(const struct replica *r, const struct stage *stage, const struct row_parts *expiry,
                                   hlc_t ts)
{
    struct buf row = {0};
    struct bytes value;
    row_head(&row, r->table, place_in(r->by, expiry->at.slot), expiry->rest);
    enum status st = stage->base_get_front(stage->base_ctx, buf_view(&row), &value);
    buf_deinit(&row);
    return st == ST_OK ? kv_head_removal(value, hlc_ms(ts)) : KEY_EXPIRED;
}

/* An expiry row that is deleted when its time has come means that its key has expired, or fields of it. */
static void tell_expired(const struct replica *r, const struct stage *stage, hlc_t ts)
{
    const struct host_options *options = &r->host->options;
    for (size_t i = 0; options->key_removed != NULL && i < stage->count; i++) {
        struct row_parts p;
        if (stage->list[i].deleted && row_parse(stage_key(stage, i), &p) && p.space == SPACE_EXPIRY &&
            p.expiry_ms <= hlc_ms(ts))
            options->key_removed(options->ctx, r->table, p.rest, removal_of(r, stage, &p, ts));
    }
}

static void commit_ops(struct applying *a, const struct entry *e)
{
    struct replica *r = a->r;
    a->stage->cold = !replica_leads(r) && !proof_was_used_lately(r);
    a->stage->brief = r->table == TABLE_CATALOG; /* each node has a copy of the catalog (control.h) */
    await_changed(r, a->stage);
    if (a->counters.last_delete != r->counters.last_delete) note_deletes(r, a->stage, a->counters.last_delete);
    if (a->counters.last_delete != r->counters.last_delete && a->stage->ranges.n != 0) host_flush_erased(r->host);
    if (r->counters.expires > 0 && replica_leads(r)) tell_expired(r, a->stage, a->last_ts);
    write_stamp_note(r, &(struct applied_writes){a->stage, a->ingested, e->term, e->ts, a->last_ts,
                                                 a->counters.retention_ms == TXN_HELD_RETENTION_MS});
    if (r->is_watched) recent_writes_note(r, a->stage, a->last_ts);
    if (written_keys_are_listed(r)) written_keys_note(r, a->stage, a->ops, a->ran);
    stage_commit(a->stage);
    bool handed_over = r->counters.handover.state != a->counters.handover.state;
    r->counters = a->counters;
    if (handed_over) await_look_again(r);
    if (handed_over) hold_forget_all(r, true); /* others have heard the holders meanwhile */
    settle(a, e);
    r->last_ts = MAX(r->last_ts, a->last_ts);
    r->host->stats.ops_applied += a->ran;
    if (a->from_clients && !replica_leads(r)) background_hear_request(&r->host->background.budget);
    r->host->stats.duplicates_answered += a->duplicates;
    r->host->stats.forgotten_refused += a->forgotten;
    replica_answer_entry(r, e, a->results, a->ends, a->ran);
}

static enum status apply_ops(struct replica *r, const struct entry *e)
{
    uint64_t budget = r->host->limits.turn_budget;
    struct applying a = {.r = r,
                         .stage = &r->host->stage,
                         .results = &r->host->results,
                         .room = replica_results_for(r, e),
                         .budget = &budget};
    enum status st = run_ops(&a, e);
    if (st == ST_OK) commit_ops(&a, e);
    else undo(&a);
    applying_deinit(&a);
    buf_clear_keep(a.results, HOST_BUFFER_KEEP);
    return st;
}

static struct op_view view_for_survey(struct replica *r, const struct entry *e, struct stage *stage,
                                      const struct point *mark)
{
    struct op_view view;
    stage_view(stage, false, &view);
    view.table = r->table;
    view.by = r->by;
    view.lo = &r->lo;
    view.hi = &r->hi;
    view.mark = mark != NULL && mark->slot != 0 ? mark : NULL;
    view.ts = e->ts;
    view.counters = &r->counters;
    view.keep_history = r->counters.retention_ms != 0;
    return view;
}

/* An op may miss a row because of what an earlier op of the entry wrote, which no survey sees. */
static void name_first_miss(const struct stage *stage, struct row_names *out)
{
    struct bytes lo = buf_view(&stage->missing), hi = buf_view(&stage->missing_hi);
    if (hi.n == 0) row_names_add(out, lo);
    else row_names_add_range(out, lo, hi, false, MISSED_RANGE_BYTES);
}

/* False: fetching has not helped, so a worker has to wait for the rows. */
static bool may_fetch_again(struct replica *r, const struct entry *e)
{
    const struct fetch_set *rows = prefetch_rows_of(r, e);
    return r->apply.fetch_tries < r->host->limits.apply_fetches_max && (rows == NULL || !fetch_set_overflowed(rows));
}

static const struct entry *entry_at_hand(struct replica *r, uint64_t index)
{
    const struct queues *qs = queues(r);
    uint64_t ahead = qs->read_at < qs->read_count ? index - qs->read_entries[qs->read_at]->index : UINT64_MAX;
    return ahead < qs->read_count - qs->read_at ? qs->read_entries[qs->read_at + ahead]
                                                : raft_entry_peek(r->raft, index);
}

/* Entries that were read from the log, as after a start, have not been prefetched. If one misses, the next ones will, too. */
static void fetch_for_entry(struct replica *r, const struct entry *e, const struct row_names *names)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    r->apply.fetch_tries++;
    r->host->stats.apply_fetches += names->count;
    prefetch_missed(r, e, names);
    uint64_t last = MIN(view.commit, e->index + ENTRIES_AHEAD);
    for (uint64_t index = MAX(e->index, queues(r)->prefetched_to) + 1; index <= last; index++) {
        const struct entry *next = entry_at_hand(r, index);
        if (next == NULL) break;
        prefetch_committed(r, (struct entry *)next);
    }
}

static void fetch_missing(struct replica *r, const struct entry *e)
{
    struct host *h = r->host;
    struct row_names names = {0};
    struct point mark = kept_point(&r->shape.mark);
    struct op_view view = view_for_survey(r, e, &h->stage, &mark);
    name_first_miss(&h->stage, &names);
    if (e->kind == ENTRY_OPS)
        survey_entry(entry_data(e), &view, (struct survey_bounds){h->limits.turn_budget, r->apply.fetch_tries + 1},
                     &names);
    fetch_for_entry(r, e, &names);
    row_names_deinit(&names);
}

/* ---- an entry that takes long ----
 *
 * What an entry reads may not stay in memory until all of it is there, or be more than a turn has time for: a worker runs it then,
 * on the engine, which has all that was applied. Nothing else changes the partition's rows meanwhile, so the worker also gets copies of
 * those that were fetched for the entry. If it misses another key, the entry is undone, and all its keys are fetched together.
 *
 * What it writes may be large, too. That is mostly elements of incarnations that the entry itself makes, a new long string's pieces
 * or a copied hash's fields, and nobody can see these before the heads that name them are there. So they may go to the engine
 * before the rest of the entry, a bounded number a turn; with the last of them goes the rest, as always. What writes more than its
 * body says is run in parts (op_parts), so that one part of it is in memory at a time. If the process ends in between, the entry is
 * applied again and writes the same rows; no op sees what is left of the first time (stage.fresh). Nobody may look at the
 * partition's rows as a whole meanwhile: that is what running_off and host.flush.checkpoints are for. */

struct long_run {
    struct env_job job;
    struct applying a;
    struct entry *e;
    struct disk_view disk;
    struct stage stage;
    struct buf results;
    struct op_parts parts;
    struct row_names missed; /* with ST_NOT_READY */
    struct ingest ingest;
    struct clone *clone; /* NULL: the entry is none */
    enum status status;  /* ST_BUSY: one more part was run; ST_OVERLOADED: it waits for memory for its results */
    size_t at;           /* rows of the stage seen to */
    bool early;          /* rows were written before the rest, or are about to be: counted in host.flush.long_runs */
};

static bool applied_entry(struct replica *r, const struct entry *e, enum status st);

static struct long_run *long_new(struct replica *r, const struct entry *e)
{
    struct long_run *o = mem_zalloc(sizeof *o);
    o->e = entry_ref((struct entry *)e);
    stage_init(&o->stage, r->host->rows);
    o->a = (struct applying){.r = r, .stage = &o->stage, .results = &o->results, .room = replica_results_for(r, e)};
    r->apply.fetching = r->running_off = true;
    r->jobs++;
    return o;
}

/* The replica goes on without it; what it did was committed or undone. */
static void long_free(struct long_run *o)
{
    struct replica *r = o->a.r;
    r->apply.long_run = NULL;
    r->apply.fetching = r->running_off = false;
    r->jobs--;
    r->host->flush.long_runs -= o->early;
    applying_deinit(&o->a);
    stage_deinit(&o->stage);
    disk_view_deinit(&o->disk);
    buf_deinit(&o->results);
    buf_deinit(&o->parts.at);
    row_names_deinit(&o->missed);
    ingest_deinit(&o->ingest);
    clone_free(o->clone);
    entry_unref(o->e);
    mem_free(o);
}

void replica_long_abandon(struct replica *r)
{
    if (r->apply.long_run == NULL) return;
    undo(&r->apply.long_run->a);
    long_free(r->apply.long_run);
}

static bool long_ingests(const struct long_run *o) { return o->ingest.engine != NULL || o->clone != NULL; }

/* Nothing of it was decided, or all of it is in the stage. */
static void long_end(struct long_run *o)
{
    struct replica *r = o->a.r;
    struct entry *e = entry_ref(o->e);
    enum status st = o->status;
    bool past = o->stage.past;
    permit_suspend(r);
    if (st == ST_OK && ingest_commit(&o->ingest, r->host->rows)) {
        queues(r)->ingested_index = e->index;
        o->a.ingested = (struct row_span){buf_view(&o->ingest.lo), buf_view(&o->ingest.hi)};
        recent_writes_lose(r, buf_view(&o->ingest.lo), buf_view(&o->ingest.hi));
    }
    if (st == ST_OK && o->clone != NULL) clone_commit(o->clone, r);
    if (st == ST_OK && o->clone != NULL) r->write_stamp = o->a.last_ts;
    if (st == ST_OK && long_ingests(o)) written_keys_lose(r);
    if (st == ST_OK && long_ingests(o)) await_look_again(r); /* those rows are not in the stage */
    if (st == ST_OK) commit_ops(&o->a, e);
    else undo(&o->a);
    long_free(o);
    if (applied_entry(r, e, st) && r->partition_id == 1) r->host->options.changed(r->host->options.ctx, r);
    if (past) host_write_rows(r->host);
    entry_unref(e);
}

/* Drops what was run, to run the entry again, or its next part. */
static void long_rewind(struct long_run *o)
{
    struct applying *a = &o->a;
    undo(a);
    applying_deinit(a);
    *a = (struct applying){.r = a->r, .stage = a->stage, .results = a->results, .room = a->room, .parts = a->parts};
    o->at = 0;
}

/* On the worker. */
static void long_survey(struct long_run *o)
{
    name_first_miss(&o->stage, &o->missed);
    if (o->missed.ranges != 0) return;
    stage_clear(&o->stage);
    struct op_view view = view_for_survey(o->a.r, o->e, &o->stage, NULL);
    o->disk.misses = DISK_MISSES_ALL_HEADS;
    survey_entry(entry_data(o->e), &view, (struct survey_bounds){0}, &o->missed);
}

static void long_work(struct env_job *job)
{
    struct long_run *o = CONTAINER_OF(job, struct long_run, job);
    if (o->ingest.engine != NULL) ingest_begin(&o->ingest, &o->stage);
    if (o->clone != NULL) o->a.source = clone_source(o->clone);
    o->status = o->clone != NULL ? clone_begin(o->clone, &o->stage) : ST_OK;
    env_set_yielding(o->a.r->host->env, true);
    if (o->status == ST_OK) o->status = run_ops(&o->a, o->e);
    if (o->status == ST_NOT_READY) long_survey(o);
    env_set_yielding(o->a.r->host->env, false);
    if (o->ingest.engine != NULL) o->status = ingest_finish(&o->ingest, o->status);
    if (o->clone != NULL) o->status = clone_finish(o->clone, o->status);
}

static void long_worked(struct env_job *job)
{
    struct long_run *o = CONTAINER_OF(job, struct long_run, job);
    struct replica *r = o->a.r;
    struct host *h = r->host;
    if (!h->closing) rows_worker_has_read(h->rows); /* so the store does not count as idle, and read ahead */
    if (r->dropped || r->stopped || h->closing) {
        undo(&o->a);
        long_free(o);
    } else if (o->status == ST_DISK_FULL && long_ingests(o)) {
        h->space.flush_ns = host_now(h) +
                            NS_PER_S; /* until then a run is applied through the memtable, which can wait */
        undo(&o->a);
        long_free(o);
    } else if (o->status == ST_NOT_READY) {
        ASSERT(!o->early);
        undo(&o->a);
        if (o->missed.ranges == 0) fetch_for_entry(r, o->e, &o->missed);
        else r->apply.fetch_tries = h->limits.apply_fetches_max; /* only the op knows how much of a range it needs */
        long_free(o);
    } else if (o->status == ST_OVERLOADED) {
        long_rewind(o);
        r->apply.long_run = o;
    } else if (o->status == ST_BUSY || (o->status == ST_OK && stage_bytes(&o->stage) > h->limits.put_bytes_per_turn)) {
        r->apply.long_run = o; /* its rows are put some at a time */
    } else {
        long_end(o);
    }
    if (!r->dropped) host_wake(r);
}

static void long_submit(struct long_run *o)
{
    struct host *h = o->a.r->host;
    o->a.r->apply.long_run = NULL;
    o->job = (struct env_job){.run = long_work, .done = long_worked};
    o->status = ST_STOPPED;                       /* unless it runs */
    if (long_ingests(o)) host_submit(h, &o->job); /* it writes and syncs, which would hold up reads */
    else read_pool_submit(h->options.readers, LANE_APPLY, h->loop, &o->job);
}

/* The row cache has just been flushed, so its rows are the engine's. */
static void give_fetched_rows(struct long_run *o)
{
    struct fetch_set *rows = prefetch_rows_of(o->a.r, o->e);
    if (rows != NULL) fetch_set_copy_rows(rows, &o->disk.copies);
    bool scans_may_be_cold = entry_is_bulk_step(o->e, &(struct op){0}) && !prefetch_allows_scan(o->a.r, o->e);
    if (may_fetch_again(o->a.r, o->e))
        o->disk.misses = scans_may_be_cold ? DISK_MISSES_HEADS_AND_SCANS : DISK_MISSES_HEADS;
}

/* Has a worker run the entry. */
static void run_off(struct replica *r, const struct entry *e)
{
    struct host *h = r->host;
    struct error err = {0};
    /* The engine is busy, or the row cache has too many deleted ranges to sweep: again at the next tick. */
    if (!rows_may_delete(h->rows, ERASE_RANGES_MAX) || rows_flush(h->rows, &err) != ST_OK) return;
    replica_working_at(r, e);
    struct txn_clone op;
    bool is_clone = entry_is_clone(e, &op);
    struct clone *clone = is_clone ? clone_new(r, e, &op) : NULL;
    if (is_clone && clone == NULL) return;
    struct long_run *o = long_new(r, e);
    o->clone = clone;
    o->disk.engine = h->engine;
    o->stage.base_get = o->stage.base_get_front = disk_view_get;
    o->stage.base_scan = disk_view_scan;
    o->stage.base_ctx = &o->disk;
    o->stage.past = true;
    o->parts.bytes_max = h->limits.part_bytes;
    o->a.parts = &o->parts;
    o->stage.unseen = entry_run_bytes(e) != 0;
    if (ingest_suits(r, e)) ingest_init(&o->ingest, r);
    if (!o->stage.unseen && !long_ingests(o)) give_fetched_rows(o);
    h->stats.applied_off++;
    long_submit(o);
}

/* Runs an entry that holds much here, and puts its rows some at a time. ST_BUSY: it is under way, or has to wait. */
static enum status run_large(struct replica *r, const struct entry *e)
{
    struct host *h = r->host;
    struct error err = {0};
    /* What is written from now on holds nothing of this entry but its elements: the outcome windows, for one, already do. */
    if (rows_flush(h->rows, &err) != ST_OK) return ST_BUSY;
    uint64_t budget = h->limits.turn_budget;
    struct long_run *o = long_new(r, e);
    o->a.budget = &budget;
    o->status = run_ops(&o->a, e);
    o->a.budget = NULL;
    if (o->status != ST_OK) {
        enum status st = o->status;
        buf_clear(&h->stage.missing);
        buf_clear(&h->stage.missing_hi);
        buf_put_bytes(&h->stage.missing, buf_view(&o->stage.missing));
        buf_put_bytes(&h->stage.missing_hi, buf_view(&o->stage.missing_hi));
        undo(&o->a);
        long_free(o);
        return st;
    }
    r->apply.long_run = o;
    h->stats.applied_slowly++;
    host_wake(r);
    return ST_BUSY;
}

const char *long_run_obstacle(const struct replica *r)
{
    const struct long_run *o = r->apply.long_run;
    if (o != NULL && o->status == ST_OVERLOADED) return "memory for results";
    return o != NULL && !o->early && r->host->flush.checkpoints != 0 ? "a checkpoint" : NULL;
}

/* Some more of its rows; after the last of them the rest of the entry, or its next part. */
static void long_step(struct replica *r)
{
    struct host *h = r->host;
    struct long_run *o = r->apply.long_run;
    struct error err = {0};
    if (r->dropped || r->stopped || h->failed) {
        replica_long_abandon(r);
        return;
    }
    if (o->status == ST_OVERLOADED) {
        if (write_results_reserve(&o->a.room)) long_submit(o); /* else the tick wakes */
        return;
    }
    if (!o->early) {
        if (h->flush.checkpoints != 0) return; /* the tick wakes */
        o->early = true;
        o->disk.misses = DISK_MISSES_NOTHING; /* its later parts go on from here */
        h->flush.long_runs++;
    }
    if (!permit_try_suspend(r)) return;
    enum status st = stage_put_early(&o->stage, h->limits.put_bytes_per_turn, &o->at, &err);
    if (st == ST_BUSY) return;
    if (st != ST_OK) {
        host_fail(h, st, err.text);
        return;
    }
    host_wake(r);
    if (o->at < o->stage.count) return;
    if (o->status == ST_OK) {
        long_end(o);
        return;
    }
    long_rewind(o);
    long_submit(o);
}

/* After a recovery or a takeover without a majority, readers may have seen writes that this replica has never had. */
static bool may_follow_lost_writes(const struct replica *r, const struct raft_config *next)
{
    struct raft_config last;
    return !raft_config_decode(buf_view(&r->applied_config), &last) || last.floor != next->floor ||
           last.acks != RAFT_ACKS_MAJORITY;
}

static void apply_config(struct replica *r, const struct entry *e)
{
    struct raft_config config;
    if (!raft_config_decode(entry_data(e), &config)) {
        replica_stop(r, "entry %llu holds a configuration that can't be read", (unsigned long long)e->index);
        return;
    }
    if (r->is_watched && may_follow_lost_writes(r, &config)) recent_writes_end(r);
    replica_set_applied_config(r, &config);
    /* To take over after a restart it has to know that this was committed, which only its rows tell. */
    if (config.acks != RAFT_ACKS_MAJORITY) host_flush_soon(r->host);
    r->host->options.changed(r->host->options.ctx, r);
}

/* The entry was run, with this outcome. True: it is applied. */
static bool applied_entry(struct replica *r, const struct entry *e, enum status st)
{
    ASSERT(e->index == r->applied + 1);
    ASSERT(permit_is_suspended(r));
    if (st == ST_VERSION)
        replica_stop(r, "entry %llu has ops of a version this build does not know: upgrade this node",
                     (unsigned long long)e->index);
    else if (st == ST_CORRUPT)
        replica_fence(r, "entry %llu can't be read, or met a row that can't", (unsigned long long)e->index);
    else if (st != ST_OK) host_fail(r->host, st, "reading rows failed");
    if (st != ST_OK || r->stopped) return false;
    r->applied = e->index;
    r->applied_term = e->term;
    r->applied_ts = MAX(r->applied_ts, MAX(e->ts, r->last_ts));
    r->last_ts = r->applied_ts;
    r->apply.is_dirty = true;
    host_applied(r);
    space_note_applied(r, e);
    r->apply.fetch_tries = 0;
    r->apply.has_sought = false;
    prefetch_applied(r);
    hlc_see(&r->host->clock, r->applied_ts);
    raft_applied(r->raft, r->applied);
    return true;
}

/* A leader has done so before it proposed the step (replica/fetch/write_fetch.c). */
static bool follower_waits_for_compactions(const struct replica *r, const struct entry *e)
{
    struct op op;
    return !replica_leads(r) && entry_is_bulk_step(e, &op) && op.opcode == TXN_OP_RESOLVE && ingest_must_wait(r);
}

static bool apply_entry(struct replica *r, const struct entry *e)
{
    enum status st = ST_OK;
    if (r->applied == 0) { /* the catalog knows of splits that are still to come here */
        r->hi = kept_point(&r->first_hi);
        host_takes_slots(r);
    }
    txn_leader_note_applying(r, e->index);
    switch (e->kind) {
    case ENTRY_NOOP:
        if (e->size != 0) txn_leader_term_begins(r, e->term);
        break;
    case ENTRY_LOCKS: txn_leader_apply_locks(r, e); break;
    case ENTRY_WATCH: recent_writes_apply(r, entry_data(e), e->ts); break;
    case ENTRY_CONF: apply_config(r, e); break;
    case ENTRY_OPS:
        if (entry_run_bytes(e) >= r->host->limits.put_bytes_per_turn)
            st = ingest_must_wait(r) ? ST_BUSY : ST_TOO_LARGE; /* the host's tick wakes it */
        else if (follower_waits_for_compactions(r, e)) st = ST_BUSY;
        else st = e->size > r->host->limits.put_bytes_per_turn ? run_large(r, e) : apply_ops(r, e);
        break;
    case ENTRY_SCRUB:
        if (!scrub_apply(r, e)) return false;
        break;
    case ENTRY_MARK:
        if (!split_apply_mark(r, e, &st)) return false;
        break;
    case ENTRY_SPLIT: st = split_apply(r, e); break;
    case ENTRY_CLOSE: st = merge_apply_close(r, e) ? ST_OK : ST_CORRUPT; break;
    case ENTRY_MERGE:
        if (!merge_apply(r, e, &st)) return false;
        break;
    default: st = ST_VERSION; break;
    }
    if (st == ST_BUSY && entry_run_bytes(e) != 0 && !MUTATION("waiting_run_times_out"))
        replica_working_at(r, e); /* a compaction can take minutes, and is no reason to fail the load */
    if (st == ST_BUSY) return false;
    if (st == ST_TOO_LARGE || st == ST_OVERLOADED) { /* for one turn; or it has to wait for memory */
        run_off(r, e);
        return false;
    }
    if (st == ST_NOT_READY) {
        if (may_fetch_again(r, e)) fetch_missing(r, e);
        else run_off(r, e);
        return false;
    }
    return applied_entry(r, e, st);
}

struct apply_read {
    struct log_read read;
    struct replica *replica;
};

static void take_entries(struct replica *r, struct log_read *read)
{
    struct queues *qs = queues(r);
    if (r->dropped) return;
    if (read->status != ST_OK || read->count == 0) {
        replica_stop(r, "entry %llu can't be read from the log (%s)", (unsigned long long)read->lo,
                     status_name(read->status));
        return;
    }
    qs->read_entries = mem_copy(read->entries, read->count * sizeof *read->entries);
    qs->read_count = read->count;
    qs->read_at = 0;
    memset(read->entries, 0, read->count * sizeof *read->entries);
    host_wake(r);
}

static void read_done(struct log_read *read)
{
    struct apply_read *a = CONTAINER_OF(read, struct apply_read, read);
    a->replica->jobs--;
    a->replica->apply.reading = false;
    take_entries(a->replica, read);
    log_read_release(read);
    mem_free(a);
}

void replica_forget_read(struct replica *r)
{
    struct queues *qs = r->queues;
    if (qs == NULL) return;
    for (; qs->read_at < qs->read_count; qs->read_at++) entry_unref(qs->read_entries[qs->read_at]);
    mem_free(qs->read_entries);
    qs->read_entries = NULL;
    qs->read_count = qs->read_at = 0;
}

/* The next entry to apply, borrowed; NULL: it is being read from the log. */
static const struct entry *next_entry(struct replica *r, uint64_t commit)
{
    struct queues *qs = queues(r);
    uint64_t index = r->applied + 1;
    while (qs->read_at < qs->read_count && qs->read_entries[qs->read_at]->index < index)
        entry_unref(qs->read_entries[qs->read_at++]);
    if (qs->read_at < qs->read_count && qs->read_entries[qs->read_at]->index == index)
        return qs->read_entries[qs->read_at];
    const struct entry *e = raft_entry_peek(r->raft, index);
    if (e != NULL || r->apply.reading) return e;
    replica_forget_read(r);
    struct apply_read *a = mem_zalloc(sizeof *a);
    *a = (struct apply_read){
        .replica = r,
        .read = {.replica_id = r->replica_id, .lo = index, .hi = commit + 1, .bytes_max = 1 << 20, .done = read_done}};
    r->apply.reading = true;
    r->jobs++;
    log_read(r->host->log, &a->read);
    return NULL;
}

void replica_apply(struct replica *r)
{
    struct host *h = r->host;
    struct raft_view view;
    uint64_t bytes = 0;
    if (r->apply.long_run != NULL) long_step(r);
    raft_view(r->raft, &view);
    while (!r->installing && !r->stopped && !h->failed && !r->apply.fetching && r->applied < view.commit) {
        if (rows_full(h->rows) || bytes >= h->limits.apply_bytes_per_turn || (bytes != 0 && host_turn_is_over(h))) {
            /* The engine refuses writes, or the turn is long enough: go on in the next one. */
            if (!rows_full(h->rows)) host_wake(r);
            return;
        }
        const struct entry *e = next_entry(r, view.commit);
        if (e == NULL || !prefetch_ready(r, e) || !permit_try_suspend(r)) return;
        bytes += e->size + 64;
        if (r->copies.sources != NULL) snapshot_before_apply(r);
        if (!apply_entry(r, e)) return;
        if (r->partition_id == 1) h->options.changed(h->options.ctx, r);
    }
}

const char *apply_check(const struct replica *r)
{
    const struct apply_state *a = &r->apply;
    struct raft_view view;
    raft_view(r->raft, &view);
    if ((a->long_run != NULL || r->running_off) && !(a->fetching && r->running_off && r->jobs != 0))
        return "apply 1: a long entry does not hold the replica";
    if (a->is_dirty && !link_linked(&a->link)) return "apply 2: rows would reach the engine without their applied row";
    if (r->applied > view.commit && !r->stopped) return "apply 3: an entry that is not committed was applied";
    return r->last_ts < r->applied_ts ? "apply 4: the last timestamp is below the applied one" : NULL;
}
