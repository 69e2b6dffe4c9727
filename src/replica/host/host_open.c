/* host_open.c - opens the replicas of a store from engine and log, beside the loop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Asked for ──► queued ──► rows read by the worker ──► entries read from the log, in pieces ──► open
 *     │            ▲              │
 *     └─► waits ───┘ ◄────────────┘ the rows of an earlier replica are being dropped
 *
 * In the order asked for, OPENS_MAX at a time: so the rows of a partition are read before those of what it was split into, and a
 * child that has none yet finds the slots taken. The worker only reads: what it found is judged, and put right, on the loop. Until
 * it is open a replica is not among the host's: it hears, says and counts nothing.
 *
 * Only founding replicas get an initial configuration. That is safe while their log exists, so the identity file
 * records that a store was opened, and a start without the log is refused. A joining replica has no configuration until
 * its leader sends one, so it cannot campaign. */
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "replica/host/host_internal.h"
#include "replica/repair/loss.h"
#include "replica/txn/changed_rows.h"
#include "replica/txn/node_time.h"
#include "replica/txn/recent_writes.h"
#include "replica/txn/txn_leader.h"
#include "table/place.h"

#define OPENS_MAX    16u
#define KEPT_OUT_MAX 131072u
#define READ_BYTES   (1u << 20) /* of entries, at a time */

struct opening {
    struct env_job job;
    struct link link; /* in host.opening.queue */
    struct host *host;
    struct replica_spec spec;
    struct raft_config *first_config; /* what spec points at */
    struct replica *replica;          /* being made, from when it left the queue */
    bool dropped;                     /* it is no member any more */
    bool forgotten;                   /* a split has made it meanwhile: this is to end without a word */
    /* what the worker read */
    enum status status;
    struct error err;
    struct buf applied, fence, changed_rows;
    struct buf windows; /* lp key, lp row, … */
    uint64_t bytes;
    /* entries after the applied index */
    struct log_read read;
    uint64_t next, last;
};

/* ---- on the worker ---- */

static enum status read_row(struct opening *o, enum system_kind kind, struct buf *out)
{
    struct buf key = {0};
    struct engine_value value;
    row_system(&key, o->spec.partition_id, kind, BYTES_LIT(""));
    enum status st = engine_get(o->host->engine, buf_view(&key), ENGINE_DISK, &value, &o->err);
    buf_deinit(&key);
    if (st == ST_NOT_FOUND) return ST_OK;
    if (st != ST_OK) return st;
    buf_put_bytes(out, value.bytes);
    engine_value_release(&value);
    return ST_OK;
}

static enum status read_windows(struct opening *o)
{
    struct buf lo = {0}, hi = {0};
    row_system(&lo, o->spec.partition_id, SYSTEM_WINDOW, BYTES_LIT(""));
    row_system(&hi, o->spec.partition_id, SYSTEM_WINDOW + 1, BYTES_LIT(""));
    struct engine_iter *it = engine_iter_new(o->host->engine, NULL, buf_view(&lo), buf_view(&hi), ENGINE_DISK);
    for (engine_iter_first(it); engine_iter_valid(it); engine_iter_next(it)) {
        buf_put_lp(&o->windows, engine_iter_key(it));
        buf_put_lp(&o->windows, engine_iter_value(it));
    }
    enum status st = engine_iter_status(it, &o->err);
    engine_iter_free(it);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return st;
}

static void read_rows(struct env_job *job)
{
    struct opening *o = CONTAINER_OF(job, struct opening, job);
    o->status = read_row(o, SYSTEM_APPLIED, &o->applied);
    if (o->status != ST_OK || o->applied.n == 0) return;
    o->status = read_windows(o);
    if (o->status == ST_OK) o->status = read_row(o, SYSTEM_FENCE, &o->fence);
    if (o->status == ST_OK) o->status = read_row(o, SYSTEM_CHANGED_ROWS, &o->changed_rows);
    o->bytes = host_range_bytes(o->host->engine, o->spec.table, &o->spec.lo, &o->spec.hi);
}

/* ---- back on the loop ---- */

static void open_next(struct host *h);

static void opening_free(struct opening *o)
{
    buf_deinit(&o->applied);
    buf_deinit(&o->fence);
    buf_deinit(&o->changed_rows);
    buf_deinit(&o->windows);
    mem_free(o->first_config);
    mem_free(o);
}

static void opening_end(struct opening *o)
{
    struct host *h = o->host;
    if (!o->forgotten) map_remove(&h->opening.by_partition, o->spec.partition_id);
    h->opening.reading--;
    opening_free(o);
    open_next(h);
}

/* The rows here, of this replica or of an earlier one, go as those of every dropped replica do. */
static void drop_found(struct opening *o)
{
    struct replica *r = o->replica;
    o->replica = NULL;
    r->dropped = true;
    host_drop_later(r);
}

static enum status load_windows(struct opening *o)
{
    struct host *h = o->host;
    struct replica *r = o->replica;
    struct reader in = reader_of(buf_view(&o->windows));
    while (!reader_done(&in)) {
        struct bytes key = reader_lp(&in), row = reader_lp(&in);
        if (row.n >= 8 && get_u64(row.p) != r->windows.generation && !MUTATION("old_windows_come_back")) {
            /* Deleted after the ingest of a snapshot that had it no more; a crash came before the engine had flushed that. */
            rows_delete(h->rows, key);
            continue;
        }
        if (key.n < 8 || row.n < 8 ||
            !windows_load(&r->windows, get_be64(key.p + key.n - 8), bytes_of(row.p + 8, row.n - 8)))
            return error_set(&o->err, ST_CORRUPT, "partition %llu: an outcome window can't be read",
                             (unsigned long long)r->partition_id);
    }
    return ST_OK;
}

/* Are the rows those of an earlier replica of the partition, whose drop a crash cut short? */
static bool is_foreign(struct opening *o)
{
    uint64_t owner = replica_applied_owner(buf_view(&o->applied));
    if (owner == 0 || owner == o->spec.replica_id) return false;
    o->replica->replica_id = owner;
    return true;
}

static enum status load_state(struct opening *o)
{
    struct replica *r = o->replica;
    if (o->applied.n == 0) return ST_OK;
    enum status st = replica_load_applied(r, buf_view(&o->applied), &o->err);
    recent_deletes_unknown(&r->host->deletes, r->counters.last_delete);
    if (st != ST_OK) return st;
    r->durable_applied = r->applied;
    r->bytes = o->bytes;
    changed_rows_load(r, buf_view(&o->changed_rows));
    st = load_windows(o);
    if (st == ST_OK && o->fence.n != 0) rebuild_load(r, buf_view(&o->fence));
    return st;
}

/* What is gone, for people. The file's part of it is unknown if an earlier start found it and the file has left the log. */
static void describe_damage(struct host *h, struct replica *r, const struct log_replica *on_disk)
{
    const char *where = log_damage(h->log);
    char gone[96] = "all that it held is gone";
    if (on_disk != NULL && on_disk->claimed_index > on_disk->last_index)
        snprintf(gone, sizeof gone, "entries %llu to %llu are gone", (unsigned long long)on_disk->last_index + 1,
                 (unsigned long long)on_disk->claimed_index);
    else if (on_disk != NULL)
        snprintf(gone, sizeof gone, "entries after %llu may be gone", (unsigned long long)on_disk->last_index);
    char text[256];
    snprintf(text, sizeof text, "the log of store %u is damaged (%.100s): %s", h->options.store,
             where[0] != 0 ? where : "found at an earlier start", gone);
    r->damage_text = mem_strdup(text);
}

/* The operator has said that what is gone is gone: the log counts as it is. But not where others have the keys: a replica of a multi
 * table that goes on without what it has forgotten has them lose writes, too. */
static void accept_loss(struct host *h, struct replica *r, struct raft_state *state)
{
    if (replica_has_others(r)) {
        diag(DIAG_WARN, "replica.loss_not_accepted partition=%llu replica=%llu why=\"%s\"",
             (unsigned long long)r->partition_id, (unsigned long long)r->replica_id,
             "other replicas of its table have the keys: cairn recover has one take its place");
        return;
    }
    diag(DIAG_WARN, "replica.loss_accepted partition=%llu replica=%llu why=\"%s\"", (unsigned long long)r->partition_id,
         (unsigned long long)r->replica_id, r->damage_text);
    log_clear_suspect(h->log, r->replica_id);
    state->suspect = state->damaged = false;
    mem_free(r->damage_text);
    r->damage_text = NULL;
}

bool host_is_opening(const struct replica *r)
{
    const struct opening *o = map_get(&r->host->opening.by_partition, r->partition_id);
    return o != NULL && o->replica == r;
}

/* A store that is behind with its splits is asked for their children again and again. Were each one read each time, it would
 * fall further behind. So it notes who is in the way; that only saves work, and may be forgotten. */
static void note_kept_out(struct host *h, uint64_t partition_id, const struct replica *by)
{
    if (h->opening.kept_out.count >= KEPT_OUT_MAX)
        map_deinit(&h->opening.kept_out); /* those of dropped tables are not asked for again */
    map_set(&h->opening.kept_out, partition_id, (void *)(uintptr_t)by->partition_id);
}

static bool still_kept_out(struct host *h, const struct replica_spec *spec)
{
    uint64_t id = (uintptr_t)map_get(&h->opening.kept_out, spec->partition_id);
    const struct replica *by = id != 0 && spec->from_split ? map_get(&h->replicas, id) : NULL;
    if (by != NULL && point_compare(&by->lo, &spec->hi) < 0 && point_compare(&spec->lo, &by->hi) < 0) return true;
    map_remove(&h->opening.kept_out, spec->partition_id);
    return false;
}

/* Its log is whole, with all its votes, but the rows that it goes on from have to come from its leader. */
static void begin_without_rows(struct replica *r, const struct log_replica *on_disk, const char *why)
{
    r->applied = on_disk->base_index;
    r->applied_term = on_disk->base_term;
    rebuild_begin(r, why);
}

/* The raft of a replica, for entries *next to *out_last of the log to be loaded. */
static enum status open_raft(struct host *h, struct replica *r, const struct replica_spec *spec, uint64_t *next,
                             uint64_t *out_last, struct error *err)
{
    const struct log_replica *on_disk = log_replica(h->log, r->replica_id);
    const struct log_replica *unknown = log_replica(h->log, 0);
    host_backlog_find(r);
    struct raft_state state = {
        .split_off = r->born, .applied = r->applied, .commit = r->applied, .last_ts = r->applied_ts};
    if (r->applied == 0 && r->applied_config.n == 0 && spec->first_config != NULL)
        replica_set_applied_config(r, spec->first_config);
    replica_applied_config(r, &state.config);
    if (on_disk == NULL && unknown != NULL && !spec->is_new) {
        /* Records are gone and nothing says whose: this replica may have had some. As new it could vote a second time, and
         * a partition's first replica would take itself for the only voter of an empty group. */
        state.suspect = true;
        state.damaged = unknown->damaged;
        log_mark_suspect(h->log, r->replica_id, unknown->damaged);
    }
    if (on_disk != NULL) {
        state.term = on_disk->term;
        state.vote = on_disk->vote;
        state.base_index = on_disk->base_index;
        state.base_term = on_disk->base_term;
        state.suspect = on_disk->suspect;
        state.damaged = on_disk->damaged;
    }
    if (state.term < spec->term_min) {
        state.term = spec->term_min;
        state.vote = 0;
    }
    uint64_t last = on_disk != NULL ? on_disk->last_index : 0;
    if (r->applied < state.base_index && !state.damaged)
        return error_set(err, ST_CORRUPT, "partition %llu: the engine is at entry %llu, but the log begins after %llu",
                         (unsigned long long)r->partition_id, (unsigned long long)r->applied,
                         (unsigned long long)state.base_index);
    if (r->applied > last || r->applied < state.base_index) {
        /* A snapshot was installed, and the log's mark of it was lost; or damage took the first entries that the engine needs:
         * the log starts anew, and stays suspect, until a leader has refilled it. */
        log_reset(h->log, r->replica_id, r->applied, r->applied_term);
        state.base_index = last = r->applied;
        state.base_term = r->applied_term;
        if (on_disk == NULL) state.term = r->applied_term; /* restored from a checkpoint */
    }
    if (state.damaged) describe_damage(h, r, on_disk);
    if (state.damaged && (h->options.accept_loss == r->partition_id || h->options.accept_loss == ACCEPT_LOSS_ALL))
        accept_loss(h, r, &state);
    struct raft_options options = {.group_id = r->partition_id,
                                   .replica_id = r->replica_id,
                                   .store = h->self,
                                   .limits = &h->limits.raft,
                                   .liveness = &h->liveness,
                                   .seed = env_random_u64(h->env),
                                   .trace = h->options.raft_trace,
                                   .trace_ctx = h->options.raft_trace_ctx};
    r->raft = raft_new(&options, &state, host_now(h));
    host_backlog_attach(r);
    if (r->fenced) {
        raft_set_unfit(r->raft, true);
        r->stop->answers_ahead = spec->answers_ahead;
    }
    *next = state.base_index + 1;
    *out_last = last;
    return ST_OK;
}

/* It has no rows here. ST_BUSY: others still are where they will be. */
static enum status begin_anew(struct host *h, struct replica *r, const struct replica_spec *spec, struct error *err)
{
    const struct log_replica *on_disk = log_replica(h->log, r->replica_id);
    bool from_the_first = spec->first_config != NULL ||
                          (on_disk != NULL && on_disk->base_index == 0 && on_disk->last_index > 0);
    struct point first_hi = kept_point(&r->first_hi);
    bool set_aside = on_disk != NULL && on_disk->last_index > 0 && repair_took_rows(h, r->replica_id);
    if (from_the_first && !set_aside) r->hi = first_hi;
    else if (!set_aside) r->by_snapshot = spec->reshaped || !point_equal(&r->hi, &first_hi);
    const struct replica *other = host_in_the_way(r, &r->lo, &r->hi);
    /* The node's copy of the catalog may be older than a merge that it has applied: then it asks for the partition that was
     * taken over. Begun anew, that one would be dropped when the news arrives, and the rows of its heir with it. */
    bool taken_over = other != NULL && point_compare(&other->lo, &r->lo) < 0 && !MUTATION("merged_copy_begins_anew");
    if (other != NULL && (spec->from_split || set_aside || taken_over) && !MUTATION("split_child_opened_empty")) {
        note_kept_out(h, r->partition_id, other);
        return error_set(err, ST_BUSY, "partition %llu still has slots of partition %llu here",
                         (unsigned long long)other->partition_id, (unsigned long long)r->partition_id);
    }
    if (set_aside) {
        begin_without_rows(r, on_disk, "its rows were in a damaged engine, which was set aside");
        if (MUTATION("empty_engine_serves")) r->stopped = r->fenced = false;
    } else if (on_disk != NULL && on_disk->base_index == 1 && on_disk->base_term == 1) {
        /* A split made it, and a crash came before that was durable; then the replica that was split went, or got a snapshot from
         * behind the split. The first entry stands for the rows. */
        begin_without_rows(r, on_disk, "its rows were lost in a crash right after a split had made it");
    }
    return ST_OK;
}

/* All entries are loaded: from here on it is one of the host's. */
static void begin(struct host *h, struct replica *r)
{
    host_takes_slots(r);
    raft_start(r->raft, host_now(h));
    loss_opened(r);
    if (r->applied != 0 && replica_reshaped(r)) raft_compacted(r->raft, 1); /* as split_apply */
    hlc_see(&h->clock, r->applied_ts);
    node_time_note_logged(h->options.time, r->applied_ts);
    map_set(&h->replicas, r->partition_id, r);
    admit_add(r);
    host_share(r, true);
    host_watch_config(r);
    host_wake(r);
}

/* The members of a new group are opened at about the same time, as those of a split's child are. */
static void join_first_election(struct replica *r, bool campaigns)
{
    if (campaigns) {
        r->splitting.born_ns = host_now(r->host);
        raft_campaign(r->raft, r->splitting.born_ns);
    }
    split_take_early_votes(r);
}

static void opened(struct opening *o)
{
    struct replica *r = o->replica;
    begin(o->host, r);
    if (r->applied == 0 && r->applied_config.n != 0) {
        r->apply.is_dirty = true; /* the first configuration is found again after a restart */
        host_applied(r);
        if (o->spec.is_new && o->last == 0) join_first_election(r, o->spec.campaigns);
    }
    opening_end(o);
}

/* The node can't go on without it, mostly: the process ends. */
static void open_failed(struct opening *o)
{
    struct host *h = o->host;
    struct error err = o->err;
    enum status st = o->status;
    uint64_t partition_id = o->spec.partition_id;
    replica_free(o->replica);
    opening_end(o);
    if (h->closing || st == ST_STOPPED) return;
    if (st == ST_BUSY) h->options.refused(h->options.ctx, partition_id); /* its slots are not free yet */
    else host_fail(h, st, err.text);
}

/* Gives the raft what was read of its log. */
static enum status load_read(struct host *h, struct replica *r, const struct log_read *read, struct error *err)
{
    for (size_t i = 0; i < read->count; i++) {
        struct entry *e = read->entries[i];
        hlc_see(&h->clock, e->ts);
        txn_leader_note_logged(r, e);
        if (!raft_load(r->raft, e))
            return error_set(
                err, ST_VERSION,
                "partition %llu: entry %llu has a configuration that this build can't read: use the newer cairn",
                (unsigned long long)r->partition_id, (unsigned long long)e->index);
        if (e->kind == ENTRY_SPLIT) r->keeps_split = true;
        loss_loaded(r, e);
        near_note_loaded(r, e);
    }
    return ST_OK;
}

static void load_entries(struct opening *o);

static void entries_read(struct log_read *read)
{
    struct opening *o = CONTAINER_OF(read, struct opening, read);
    struct host *h = o->host;
    if (o->dropped && !h->closing) {
        log_read_release(read);
        drop_found(o);
        opening_end(o);
        return;
    }
    o->status = h->closing || o->forgotten ? ST_STOPPED : read->status;
    if (o->status != ST_OK) {
        error_set(&o->err, o->status, "partition %llu: entry %llu can't be read from the log (%s)",
                  (unsigned long long)o->spec.partition_id, (unsigned long long)o->next, status_name(o->status));
        log_read_release(read);
        open_failed(o);
        return;
    }
    o->status = load_read(h, o->replica, read, &o->err);
    o->next += read->count;
    log_read_release(read);
    if (o->status != ST_OK) open_failed(o);
    else load_entries(o);
}

/* Gives the raft what the log has after the applied index, in pieces. */
static void load_entries(struct opening *o)
{
    if (o->next > o->last) {
        opened(o);
        return;
    }
    o->read = (struct log_read){.replica_id = o->spec.replica_id,
                                .lo = o->next,
                                .hi = o->last + 1,
                                .bytes_max = READ_BYTES,
                                .done = entries_read};
    log_read(o->host->log, &o->read);
}

static void rows_read(struct env_job *job)
{
    struct opening *o = CONTAINER_OF(job, struct opening, job);
    struct host *h = o->host;
    if (h->closing || h->failed || o->forgotten) o->status = ST_STOPPED;
    if (o->status != ST_OK) {
        open_failed(o);
        return;
    }
    if (o->dropped) {
        /* A child that has yet to be made here has nothing to drop: the rows in its slots are its parent's. */
        bool unborn = o->applied.n == 0 && host_in_the_way(o->replica, &o->spec.lo, &o->spec.hi) != NULL;
        if (unborn && !MUTATION("unborn_child_dropped")) replica_free(o->replica);
        else drop_found(o);
        opening_end(o);
        return;
    }
    if (is_foreign(o)) { /* it waits until they are gone, and begins again */
        drop_found(o);
        h->opening.reading--;
        open_next(h);
        return;
    }
    if (o->spec.closed && o->applied.n == 0) { /* it has gone: whoever looked for it finds out */
        o->status = ST_STOPPED;
        open_failed(o);
        return;
    }
    o->status = load_state(o);
    if (o->status == ST_OK) recent_writes_resume(o->replica);
    if (o->status == ST_OK && o->replica->applied == 0) o->status = begin_anew(h, o->replica, &o->spec, &o->err);
    if (o->status == ST_OK) o->status = open_raft(h, o->replica, &o->spec, &o->next, &o->last, &o->err);
    if (o->status == ST_CORRUPT) engine_set_damaged(h->engine, o->err.text); /* or it has lost what it had flushed */
    host_takes_slots(o->replica);
    if (o->status != ST_OK) open_failed(o);
    else load_entries(o);
}

/* ---- asked for ---- */

static void open_next(struct host *h)
{
    while (!h->closing && h->opening.reading < OPENS_MAX && !list_empty(&h->opening.queue)) {
        struct opening *o = CONTAINER_OF(list_pop_front(&h->opening.queue), struct opening, link);
        h->opening.reading++;
        buf_clear(&o->applied);
        buf_clear(&o->fence);
        buf_clear(&o->windows);
        o->replica = replica_new(h, &o->spec);
        o->status = ST_STOPPED;
        o->job = (struct env_job){.run = read_rows, .done = rows_read};
        host_submit(h, &o->job);
    }
}

void host_set_generation(struct host *h, uint64_t replica_id, uint64_t generation)
{
    ASSERT(generation != 0);
    map_set(&h->generations, replica_id, (void *)(uintptr_t)generation);
}

enum status host_open_replica(struct host *h, const struct replica_spec *spec, struct error *err)
{
    const struct replica *r = map_get(&h->replicas, spec->partition_id);
    struct opening *o = map_get(&h->opening.by_partition, spec->partition_id);
    uint64_t here = r != NULL ? r->replica_id : o != NULL ? o->spec.replica_id : 0;
    if (o != NULL && o->dropped)
        return error_set(err, ST_BUSY, "an earlier replica of partition %llu is still being dropped",
                         (unsigned long long)spec->partition_id);
    if (here != 0 && here != spec->replica_id)
        return error_set(err, ST_EXISTS, "partition %llu has replica %llu here", (unsigned long long)spec->partition_id,
                         (unsigned long long)here);
    if (here != 0) return r != NULL ? ST_OK : ST_NOT_READY;
    if (still_kept_out(h, spec))
        return error_set(err, ST_BUSY, "another partition still has slots of partition %llu here",
                         (unsigned long long)spec->partition_id);
    o = mem_zalloc(sizeof *o);
    o->host = h;
    o->spec = *spec;
    if (spec->first_config != NULL) {
        o->first_config = raft_config_keep(spec->first_config);
        o->spec.first_config = o->first_config;
    }
    map_set(&h->opening.by_partition, spec->partition_id, o);
    if (map_get(&h->drop.by_partition, spec->partition_id) == NULL) list_push_back(&h->opening.queue, &o->link);
    open_next(h);
    return ST_NOT_READY;
}

void host_open_again(struct host *h, uint64_t partition_id)
{
    struct opening *o = map_get(&h->opening.by_partition, partition_id);
    if (o == NULL) return;
    list_push_back(&h->opening.queue, &o->link);
    open_next(h);
}

bool host_open_abandon(struct host *h, uint64_t partition_id)
{
    struct opening *o = map_get(&h->opening.by_partition, partition_id);
    if (o == NULL) return false;
    if (o->dropped) return true;
    log_drop(h->log, o->spec.replica_id);
    if (o->replica != NULL || link_linked(&o->link)) { /* it is read first: it may have rows */
        o->dropped = true;
        return true;
    }
    map_remove(&h->opening.by_partition, partition_id);
    opening_free(o);
    return true;
}

/* It is made by a split that is applied again after a crash: what was being read of it does not count. */
static void forget(struct host *h, uint64_t partition_id)
{
    struct opening *o = map_remove(&h->opening.by_partition, partition_id);
    if (o == NULL) return;
    o->forgotten = true;
    if (o->replica != NULL) return; /* it ends when the worker has read */
    if (link_linked(&o->link)) link_remove(&o->link);
    opening_free(o);
}

/* A child that is made again after a crash: its log has some entries, of its first moments. Blocking. */
static enum status load_now(struct host *h, struct replica *r, uint64_t from, uint64_t to, struct error *err)
{
    while (from <= to) {
        struct log_read read = {.replica_id = r->replica_id, .lo = from, .hi = to + 1, .bytes_max = 4 << 20};
        enum status st = log_read_now(h->log, &read, err);
        if (st == ST_OK && read.count == 0)
            st = error_set(err, ST_CORRUPT, "the log has no entry %llu", (unsigned long long)from);
        if (st != ST_OK) return st;
        st = load_read(h, r, &read, err);
        from += read.count;
        log_read_release(&read);
        if (st != ST_OK) return st;
    }
    return ST_OK;
}

struct replica *host_add_child(struct host *h, const struct replica_spec *spec, struct replica *begins,
                               struct error *err)
{
    ASSERT(map_get(&h->replicas, spec->partition_id) == NULL &&
           map_get(&h->drop.by_partition, spec->partition_id) == NULL);
    uint64_t next, last;
    forget(h, spec->partition_id);
    map_remove(&h->opening.kept_out, spec->partition_id);
    struct replica *r = replica_new(h, spec);
    uint64_t session;
    r->applied = r->applied_term = 1; /* as raft_state says of new groups */
    r->applied_ts = r->last_ts = r->write_stamp = begins->applied_ts;
    r->counters = begins->counters;
    r->shape.plan_epoch = begins->shape.plan_epoch;
    r->shape.gained = begins->shape.gained;
    r->shape.split_ts = begins->shape.split_ts;
    r->is_copy = begins->is_copy;
    replica_set_applied_config(r, spec->first_config);
    windows_deinit(&r->windows);
    r->windows = begins->windows;
    for (size_t i = 0; windows_each(&r->windows, &i, &session);) map_set(&queues(r)->windows_dirty, session, r);
    r->apply.is_dirty = true;
    r->born = true;
    enum status st = open_raft(h, r, spec, &next, &last, err);
    if (st == ST_OK) st = load_now(h, r, next, last, err);
    if (st != ST_OK) {
        replica_free(r);
        return NULL;
    }
    begin(h, r);
    host_applied(r);
    return r;
}

size_t host_opening(const struct host *h) { return h->opening.by_partition.count; }

void host_open_deinit(struct host *h)
{
    uint64_t id;
    void *value;
    for (size_t i = 0; map_each(&h->opening.by_partition, &i, &id, &value);) {
        struct opening *o = value;
        if (o->replica != NULL) replica_free(o->replica);
        opening_free(o);
    }
    map_deinit(&h->opening.by_partition);
    map_deinit(&h->opening.kept_out);
}

const char *openings_check(const struct host *h)
{
    uint64_t id;
    void *value;
    for (size_t i = 0; map_each(&h->opening.by_partition, &i, &id, &value);)
        if (host_replica(h, id) != NULL) return "openings 1: an open partition is being opened";
    for (const struct link *k = list_first(&h->opening.queue); k != NULL; k = list_next(&h->opening.queue, k)) {
        const struct opening *o = CONTAINER_OF(k, struct opening, link);
        if (map_get(&h->opening.by_partition, o->spec.partition_id) != o)
            return "openings 2: a queued opening is not listed";
    }
    return NULL;
}
