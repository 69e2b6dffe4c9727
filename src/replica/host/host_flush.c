/* host_flush.c - flushes the engine in the background, and gives up what the log then no longer needs.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "consensus/raft/raft_retention.h"
#include "model/catalog/catalog_family.h"
#include "replica/host/host_internal.h"
#include "store/log/backlog.h"
#include "store/log/log_tail.h"
#include "store/read_pool.h"
#include "table/place.h"

#define FLUSH_STEP      512u           /* replicas whose logs are compacted in one turn of the loop */
#define ERASED_FLUSH_NS (5 * NS_PER_S) /* so that the ops of one deletion share a file, and its compaction */

struct durable {
    uint64_t partition_id, replica_id;
    uint32_t table;
    struct point lo, hi;
    uint64_t applied; /* as the engine has it on disk; 0: unknown */
    uint64_t bytes, history_bytes;
};

struct flush_job {
    struct env_job job;
    struct host *host;
    struct durable *replicas; /* of this step */
    size_t count;
    size_t left;  /* at the front of host.flush.unflushed, for later steps */
    bool flushed; /* the first step flushes the engine */
    bool wanted;  /* somebody waits for it */
    uint64_t ticket;
    enum status status;
    struct error err;
};

/* What a crash now would leave of the replica's applied row. It is read back, not remembered: the log is cut by it. */
static uint64_t read_durable(struct engine *e, const struct durable *d)
{
    struct buf key = {0};
    struct engine_value value;
    struct error err = {0};
    struct replica as_of = {.replica_id = d->replica_id};
    row_system(&key, d->partition_id, SYSTEM_APPLIED, BYTES_LIT(""));
    if (engine_get_durable(e, buf_view(&key), &value, &err) == ST_OK) {
        if (replica_load_applied(&as_of, value.bytes, NULL) != ST_OK) as_of.applied = 0;
        engine_value_release(&value);
    }
    keep_point(&as_of.shape.mark, &(struct point){0});
    buf_deinit(&as_of.applied_config);
    buf_deinit(&key);
    return as_of.applied;
}

static void measure(struct engine *e, struct durable *d)
{
    struct row_ranges rows;
    row_ranges_init(&rows, d->table, &d->lo, &d->hi);
    for (const struct row_range *range = rows.at; range < rows.at + rows.n; range++) {
        uint64_t bytes = engine_range_bytes(e, buf_view(&range->lo), buf_view(&range->hi));
        d->bytes += bytes;
        if (space_is_history(range->space)) d->history_bytes += bytes;
    }
    row_ranges_deinit(&rows);
}

uint64_t host_range_bytes(struct engine *e, uint32_t table, const struct point *lo, const struct point *hi)
{
    struct durable d = {.table = table, .lo = *lo, .hi = *hi};
    measure(e, &d);
    return d.bytes;
}

static void flush_run(struct env_job *job)
{
    struct flush_job *f = CONTAINER_OF(job, struct flush_job, job);
    host_take_time(f->host, f->ticket);
    f->status = f->flushed ? ST_OK : engine_flush(f->host->engine, &f->err);
    f->flushed = true;
    for (size_t i = 0; f->status == ST_OK && i < f->count; i++) {
        struct durable *d = &f->replicas[i];
        d->applied = read_durable(f->host->engine, d);
        measure(f->host->engine, d);
    }
}

/* What the log may hold of entries for those who lag. */
static uint64_t keep_bytes(const struct host *h) { return h->space.keep_bytes; }

/* Not by the size of its files, which stays near the bound however little of them is needed: followers would get snapshots for
 * ever, each too late for what was given up meanwhile. */
bool host_log_pressed(const struct host *h)
{
    struct log_stats log;
    log_stats(h->log, &log);
    return log.needed_bytes >= keep_bytes(h);
}

static bool is_branch(const struct replica *r)
{
    return r->host->catalog != NULL && catalog_is_branch(catalog_table(r->host->catalog, r->table));
}

/* A snapshot would end the sharing of a branch's replica. So even a pressed log keeps a few entries for it, which for all branches
 * together are at most a quarter of what it may keep. */
static bool spares_a_branch_its_snapshot(const struct replica *r, uint64_t match)
{
    const struct host *h = r->host;
    return log_tail_is_short(h->log, r->replica_id, match, keep_bytes(h) / 4 / MAX(h->replicas.count, 1));
}

/* What the members may still need: the entries after this index. One that has not answered this leader may need all: else a node that
 * restarts would get a snapshot of each partition that it led, for want of one entry. A follower whose disk is exhausted can't take
 * the entries that lie before a drop, but a snapshot from after it. A replica that does not lead keeps what it would have to send if it
 * took over. `only_few` leaves out all members but those that a branch spares a snapshot. */
static uint64_t members_have_through(const struct replica *r, const struct raft_view *view, bool only_few)
{
    uint64_t through = UINT64_MAX;
    if (view->role != RAFT_LEADER) return only_few ? through : raft_needless_through(r->raft, r->host->ticks.last_ns);
    if (only_few && !is_branch(r)) return through;
    for (const struct raft_member *m = view->config->members; m < view->config->members + view->config->count; m++) {
        struct raft_progress p;
        if (raft_peer_progress(r->raft, m->replica_id, &p) &&
            (p.match > 0 || !MUTATION("log_not_kept_for_the_unheard")) && !p.snapshotting &&
            !space_peer_is_exhausted(r->host, m->store) && (!only_few || spares_a_branch_its_snapshot(r, p.match)))
            through = MIN(through, p.match);
    }
    return through;
}

static bool gives_entries_up(const struct replica *r) { return host_log_pressed(r->host) && !host_backlog_takes(r); }

/* The log may lose what the engine has on disk and no member needs from it. */
static uint64_t needless_through(const struct replica *r, const struct raft_view *view)
{
    uint64_t through = MIN(MIN(r->durable_applied, r->applied), snapshot_retained(r));
    return MIN(through, members_have_through(r, view, gives_entries_up(r)));
}

void host_compact_log(struct replica *r)
{
    struct host *h = r->host;
    struct raft_view view;
    raft_view(r->raft, &view);
    uint64_t members_have = members_have_through(r, &view, false);
    uint64_t through = needless_through(r, &view);
    if (through >= view.first_index) {
        log_compact(h->log, r->replica_id, through);
        raft_compacted(r->raft, through);
        r->gave_up_log |= through > members_have;
    }
    uint64_t base = MAX(through, view.first_index - 1);
    backlog_trim(h->backlog.files, r->replica_id, base);
    if (members_have >= base) r->gave_up_log = false;
    if (members_have >= r->durable_applied && r->shape.split_index == 0) r->keeps_split = false;
}

static void flush_free(struct flush_job *f)
{
    mem_free(f->replicas);
    mem_free(f);
}

static void flush_step(struct flush_job *f);

static void flush_done(struct env_job *job)
{
    struct flush_job *f = CONTAINER_OF(job, struct flush_job, job);
    struct host *h = f->host;
    h->flush.is_running = false;
    if (h->closing) {
        flush_free(f);
        return;
    }
    h->flush.ended_ns = host_now(h);
    bool waits = f->status == ST_DISK_FULL; /* the rows are still in memory, and in the log */
    if (f->status != ST_OK && f->status != ST_STOPPED && !waits) host_fail(h, f->status, f->err.text);
    h->flush.is_wanted = h->flush.is_wanted || (waits && f->wanted);
    h->space.flush_ns = waits ? h->flush.ended_ns + NS_PER_S : 0;
    for (size_t i = 0; waits && i < f->count; i++) {
        struct replica *r = host_replica(h, f->replicas[i].partition_id);
        if (r != NULL) host_note_unflushed(r);
    }
    for (size_t i = 0; f->status == ST_OK && i < f->count; i++) {
        struct replica *r = host_replica(h, f->replicas[i].partition_id);
        if (r == NULL || r->replica_id != f->replicas[i].replica_id) continue;
        r->durable_applied = MAX(r->durable_applied, f->replicas[i].applied);
        if (r->bytes != f->replicas[i].bytes) host_wake(r); /* it is news */
        r->bytes = f->replicas[i].bytes;
        if (replica_is_of_database(r)) replica_cuts(r)->history_bytes = f->replicas[i].history_bytes;
        if (r->shape.split_index != 0 && r->shape.split_index <= r->durable_applied) {
            r->shape.split_index = 0;
            if (r->shape.into == 0) merge_say_flushed(r);
            merge_tick(r, h->flush.ended_ns);      /* clients wait for it */
            h->options.changed(h->options.ctx, r); /* the catalog may hear of it */
        }
        host_compact_log(r);
        replica_rest(r);
        host_note_unflushed(r);
    }
    if (f->status == ST_OK && f->left != 0) {
        flush_step(f);
        return;
    }
    host_backlog_relieve_log(h);
    struct log_stats log;
    log_stats(h->log, &log);
    h->flush.needed_bytes = log.needed_bytes;
    flush_free(f);
}

/* What was deleted counts until the engine has compacted it, which may be long after the last write. So a partition whose size
 * could prevent a merge is measured with every flush. */
static bool is_large(const struct replica *r)
{
    uint64_t bound = r->host->limits.split_bytes;
    return bound != 0 && r->bytes >= bound / 4;
}

/* A flush looks only at logs that it can shorten: while a node is down, all the others are kept for it, and may be many. */
void host_note_unflushed(struct replica *r)
{
    struct raft_view view;
    if (r->unflushed) return;
    raft_view(r->raft, &view);
    bool has_entries = view.first_index <= r->applied;
    r->unflushed = r->durable_applied < r->applied || is_large(r) ||
                   (has_entries && needless_through(r, &view) >= view.first_index);
    if (r->unflushed) id_queue_push(&r->host->flush.unflushed, r->partition_id);
    else if (has_entries) id_queue_push(&r->host->flush.kept_logs, r->partition_id);
}

/* When the log needs their room, or when most of them are of replicas that have gone. */
static void review_kept_logs(struct host *h)
{
    bool has_full_peer = h->ticks.last_ns < h->space.full_peer_until_ns;
    if (!host_log_pressed(h) && !has_full_peer && id_queue_count(&h->flush.kept_logs) <= 2 * h->replicas.count) return;
    if (MUTATION("kept_logs_forgotten")) return;
    for (size_t i = 0, n = id_queue_count(&h->flush.kept_logs); i < n; i++) {
        struct replica *r = host_replica(h, id_queue_pop(&h->flush.kept_logs));
        if (r == NULL) continue;
        if (i < FLUSH_STEP) host_compact_log(r); /* before those of busy partitions, whose followers are alive */
        host_note_unflushed(r);
    }
}

static void flush_step(struct flush_job *f)
{
    struct host *h = f->host;
    for (f->count = 0; f->left != 0 && f->count < FLUSH_STEP; f->left--) {
        struct replica *r = host_replica(h, id_queue_pop(&h->flush.unflushed));
        if (r == NULL) continue;
        r->unflushed = false;
        f->replicas[f->count++] = (struct durable){r->partition_id, r->replica_id, r->table, r->lo, r->hi};
    }
    f->job = (struct env_job){.run = flush_run, .done = flush_done};
    f->status = ST_STOPPED;
    h->flush.is_running = true;
    if (f->wanted) host_submit(h, &f->job);
    else host_submit_unhurried(h, &f->job, &f->ticket);
}

static void start_flush(struct host *h)
{
    if (h->flush.is_running || h->failed || host_now(h) < h->space.flush_ns) return;
    host_write_rows(h);
    review_kept_logs(h);
    h->space.flushed_bytes += engine_unflushed_bytes(h->engine);
    struct flush_job *f = mem_zalloc(sizeof *f);
    h->flush.erased_ns = 0;
    f->host = h;
    f->wanted = h->flush.is_wanted;
    f->left = id_queue_count(&h->flush.unflushed);
    f->replicas = mem_alloc(MIN(f->left, FLUSH_STEP) * sizeof *f->replicas);
    if (!h->engine_busy) h->flush.is_wanted = false; /* else the rows that it is wanted for are not in the engine yet */
    flush_step(f);
}

void host_flush_soon(struct host *h)
{
    h->flush.is_wanted = true; /* with the next tick, which hands the rows to the engine first */
    host_hurry(h);
    host_tick_soon(h);
}

void host_flush_erased(struct host *h)
{
    if (h->flush.erased_ns == 0) h->flush.erased_ns = host_now(h);
}

/* Above flush_bytes, so that the engine does not flush by itself: the log would want a flush of its own soon after, which would make a
 * small file, and twice the files mean twice the compactions. */
uint64_t host_write_buffer_bytes(const struct host_limits *l) { return MAX(l->flush_bytes / 4 * 5, 1u << 20); }

/* Compactions give space back long after the last write. A flush measures the large partitions again, so that emptied ones merge. */
static bool size_has_changed(struct host *h, uint64_t now)
{
    struct engine_stats engine;
    if (now <= MAX(h->flush.measured_ns, h->flush.ended_ns) + h->limits.flush_ns ||
        id_queue_count(&h->flush.unflushed) == 0)
        return false;
    engine_stats(h->engine, &engine);
    bool changed = engine.disk_bytes != h->flush.measured_disk_bytes;
    h->flush.measured_ns = now;
    h->flush.measured_disk_bytes = engine.disk_bytes;
    return changed;
}

/* Each flush makes a file, and a number of files has the engine merge them with all that it holds: so there are few, and large
 * ones. Where few rows are written again and again the log grows and the engine's memory does not; then it is the log that
 * wants a flush, early enough that no follower loses entries for it. */
void host_flush_if_due(struct host *h, uint64_t now)
{
    uint64_t bytes = engine_unflushed_bytes(h->engine);
    struct log_stats log;
    log_stats(h->log, &log);
    bool is_over_budget = host_balance_memtables(h, bytes);
    if ((h->flush.is_wanted && !h->engine_busy) || bytes >= h->space.flush_bytes || is_over_budget ||
        (bytes > 0 && now > h->flush.ended_ns + h->limits.flush_ns) ||
        log.needed_bytes > h->flush.needed_bytes + MIN(keep_bytes(h) / 2, h->space.unflushed_log_bytes) ||
        (log.needed_bytes >= keep_bytes(h) && now > h->flush.ended_ns + NS_PER_S && !host_backlog_is_moving(h)) ||
        (h->flush.erased_ns != 0 && now > h->flush.erased_ns + ERASED_FLUSH_NS) || size_has_changed(h, now))
        start_flush(h);
}

/* ---- checkpoints ---- */

struct checkpoint_job {
    struct env_job job;
    struct host *host;
    char dir[700];
    enum status status;
    struct error err;
    void (*done)(void *ctx, enum status st, const struct error *err);
    void *ctx;
};

static void checkpoint_run(struct env_job *job)
{
    struct checkpoint_job *c = CONTAINER_OF(job, struct checkpoint_job, job);
    c->status = engine_checkpoint(c->host->engine, c->dir, &c->err);
}

static void checkpoint_done(struct env_job *job)
{
    struct checkpoint_job *c = CONTAINER_OF(job, struct checkpoint_job, job);
    c->host->flush.checkpoints--;
    if (c->status == ST_STOPPED) error_set(&c->err, ST_STOPPED, "the store is being closed");
    c->done(c->ctx, c->status, &c->err);
    mem_free(c);
}

static enum status may_checkpoint(struct host *h, struct error *err)
{
    if (h->failed || h->closing) return error_set(err, ST_STOPPED, "store %u has stopped", h->options.store);
    enum status st = h->flush.long_runs != 0 ? ST_BUSY : rows_flush(h->rows, err);
    if (st == ST_BUSY)
        error_set(err, ST_BUSY, "the engine of store %u is too busy just now: try again", h->options.store);
    if (st == ST_OK && h->repair.aside)
        st = error_set(err, ST_BUSY, "store %u is being repaired, and lacks rows: ask another node", h->options.store);
    return st;
}

static void verify_run(struct env_job *job)
{
    struct checkpoint_job *c = CONTAINER_OF(job, struct checkpoint_job, job);
    c->status = engine_verify(c->host->engine, &c->err);
}

static void verify_done(struct env_job *job)
{
    struct checkpoint_job *c = CONTAINER_OF(job, struct checkpoint_job, job);
    struct host *h = c->host;
    if (c->status == ST_OK || c->status == ST_STOPPED) c->status = may_checkpoint(h, &c->err);
    if (c->status != ST_OK) {
        c->done(c->ctx, c->status, &c->err);
        mem_free(c);
        return;
    }
    h->flush.checkpoints++;
    c->status = ST_STOPPED;
    c->job = (struct env_job){.run = checkpoint_run, .done = checkpoint_done};
    host_submit(h, &c->job);
}

/* A checkpoint links files without reading them, so they are verified first: on a reader, which holds up no flush. */
void host_checkpoint(struct host *h, const char *dir, void (*done)(void *ctx, enum status st, const struct error *err),
                     void *ctx)
{
    struct error err = {0};
    enum status st = may_checkpoint(h, &err);
    if (st != ST_OK) {
        done(ctx, st, &err);
        return;
    }
    struct checkpoint_job *c = mem_zalloc(sizeof *c);
    *c = (struct checkpoint_job){.host = h, .status = ST_STOPPED, .done = done, .ctx = ctx};
    snprintf(c->dir, sizeof c->dir, "%s", dir);
    c->job = (struct env_job){.run = verify_run, .done = verify_done};
    read_pool_submit(h->options.readers, LANE_LARGE, h->loop, &c->job);
}

const char *flush_check(const struct host *h)
{
    struct replica *r;
    if (h->flush.long_runs != 0 && h->flush.checkpoints != 0) return "flush 1: a checkpoint may hold half an entry";
    for (size_t i = 0; host_each_replica(h, &i, &r);)
        if (r->unflushed && map_get(&h->flush.unflushed.members, r->partition_id) == NULL)
            return "flush 2: no flush will look at a replica";
    return NULL;
}
