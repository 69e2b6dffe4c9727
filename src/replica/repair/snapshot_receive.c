/* snapshot_receive.c - takes the streams of a snapshot, and installs it. See snapshot_internal.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A worker adds the rows to files beside the engine. With the last chunk these replace the partition's rows, applied row and windows at
 * once, durably; only then does the log restart after the snapshot's index. A crash between the two leaves an applied row ahead of the log,
 * which opening repairs (host_open.c).
 *
 * Size:     a large snapshot becomes files of the engine's usual size, in its last level. That needs empty ranges, and the disk should not
 *           hold the partition twice. So a replica first gives up its old rows, if the others can do without them (rebuild.c).
 * Clones:   a new replica of a clone shares the blocks that its relatives on the store have (relatives.h). So it refuses a snapshot until
 *           its parent has had one, as waiting could take the last of the sender's slots. Among clones, one waits while another writes. */
#include <lz4.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv.h"
#include "replica/repair/loss.h"
#include "replica/repair/relatives.h"
#include "replica/repair/repair_rate.h"
#include "replica/repair/snapshot_internal.h"
#include "replica/repair/source_choice.h"
#include "replica/shared/permits.h"
#include "replica/txn/node_time.h"
#include "replica/txn/recent_writes.h"
#include "replica/txn/txn_leader.h"
#include "store/memory_account.h"

#define ELECTION_NS    (IDLE_NS / 2) /* a clone waits this long for its parent to get a leader */
#define LARGE_CHUNKS   128u          /* a snapshot or a replica of so many chunks is large: 32 MiB */
#define LZ4_RATIO_MAX  255u
#define LEFT_BYTES_MAX (512u << 20) /* of given-up rows, that a compaction may have to go through */

struct snapshot_receive {
    struct env_job job;
    struct replica *replica;
    uint64_t id;    /* of the copy */
    bool has_notes; /* other sources may continue it */
    struct snapshot_progress progress;
    uint64_t begun_ns, active_ns, told_ns, rests_until_ns;
    uint64_t leaderless_ns; /* since when the last chunk waits for an election; 0: it does not */

    /* the present stream */
    struct snapshot_peer from;
    uint64_t stream_id;
    uint32_t next;      /* sequence expected */
    uint32_t taken;     /* chunks added to the ingest */
    uint64_t switch_ns; /* another source is asked then, unless this one is heard before */
    struct list chunks; /* waiting for the worker */
    struct source_choice choice;

    enum { OLD_ROWS_UNJUDGED, OLD_ROWS_GOING, OLD_ROWS_SETTLED } old_rows;
    bool is_large, has_begun, job_running;
    bool given_up; /* while its job ran */
    uint64_t ticket;
    uint64_t replaced_bytes;    /* of the replica, when it began */
    struct relatives relatives; /* as of the first job */

    /* The job's, while it runs. */
    struct row_ranges old; /* of the replica, if it gives them up */
    bool may_compact;
    struct chunk *current;
    struct buf unpacked, last_key;
    uint64_t chunk_keys;
    struct engine_ingest *ingest;
    uint64_t bytes; /* on disk, once it is taken in */
    uint64_t received_bytes, first_room_bytes;
    bool has_parts; /* each range of `rows` is a part of the ingest */
    unsigned next_part;
    bool failed;
    struct error err;

    /* the header */
    uint64_t index, term;
    hlc_t ts, write_stamp;
    struct op_counters counters;
    struct point lo, hi, mark;
    uint64_t plan_epoch, mark_index, gained, into;
    hlc_t split_ts;
    struct raft_config config;
    struct windows windows;
    struct buf applied_key, applied_row, changed_rows;
    struct row_ranges rows;
};

bool snapshot_receive_is_of(const struct snapshot_receive *s, const struct replica *r) { return s->replica == r; }

/* ---- the sources ---- */

static void ack(struct snapshot_receive *s, uint32_t sequence, enum snapshot_word word)
{
    snapshot_ack(s->replica, s->from, s->stream_id, sequence, word);
}

static struct snapshot_note note_of(const struct snapshot_receive *s)
{
    return (struct snapshot_note){s->id, {s->replica->replica_id, s->replica->host->self}, s->index, s->progress};
}

static struct snapshot_peer leader_of(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return (struct snapshot_peer){view.leader, view.leader_store};
}

static void tell_sources(struct snapshot_receive *s, enum snapshot_word word)
{
    struct snapshot_note note = note_of(s);
    struct snapshot_peer leader = leader_of(s->replica);
    bool leader_is_told = leader.replica_id == 0;
    if (!s->has_notes) return;
    for (const struct raft_member *m = s->config.members; m < s->config.members + s->config.count; m++) {
        if (!snapshot_may_serve(m, note.receiver.store)) continue;
        snapshot_tell(s->replica, (struct snapshot_peer){m->replica_id, m->store}, word, &note);
        leader_is_told |= m->replica_id == leader.replica_id;
    }
    if (!leader_is_told) snapshot_tell(s->replica, leader, word, &note);
    s->told_ns = host_now(s->replica->host);
}

/* Each stream has an id of its own, so no chunk of an earlier one can be taken for the next rows. */
static void switch_source(struct snapshot_receive *s)
{
    struct replica *r = s->replica;
    struct snapshot_note note = note_of(s);
    struct snapshot_peer next;
    ASSERT(!s->job_running && list_empty(&s->chunks));
    if (!source_choice_next(&s->choice, &s->config, r->host->self, leader_of(r), s->from.replica_id, &next)) {
        snapshot_receive_abort(s, "no member can continue it");
        return;
    }
    ack(s, s->next, ACK_DISMISSED);
    s->from = next;
    s->next = s->taken = 0;
    s->stream_id = note.stream_id = env_random_u64(r->host->env);
    s->switch_ns = host_now(r->host) + PROBE_NS;
    note.last_key = buf_view(&s->last_key);
    snapshot_tell(r, next, NOTE_CONTINUE, &note);
    diag(DIAG_INFO, "snapshot.continued partition=%llu from=%llu bytes=%llu", (unsigned long long)r->partition_id,
         (unsigned long long)next.replica_id, (unsigned long long)s->progress.bytes);
}

void snapshot_receive_on_note(struct replica *r, struct snapshot_peer from, enum snapshot_word word,
                              const struct snapshot_note *note)
{
    struct snapshot_receive *s = r->copies.receive;
    if (s == NULL || s->id != note->id) {
        snapshot_tell(r, from, NOTE_ABORTED, note);
    } else if (word == NOTE_VOID) {
        snapshot_receive_abort(s, "a source has withdrawn it");
    } else if (word == NOTE_REST) {
        s->rests_until_ns = host_now(r->host) + QUIET_NS;
    } else if (word == NOTE_QUERY) {
        struct snapshot_note answer = note_of(s);
        snapshot_tell(r, from, NOTE_PROGRESS, &answer);
    } else if (note->stream_id == s->stream_id) {
        source_choice_declined(&s->choice, from.replica_id);
        s->switch_ns = 0;
    }
}

/* ---- beginning and ending ---- */

void snapshot_receive_free(struct snapshot_receive *s)
{
    engine_ingest_abort(s->ingest);
    while (!list_empty(&s->chunks)) snapshot_chunk_free(snapshot_chunk_first(&s->chunks));
    windows_deinit(&s->windows);
    source_choice_deinit(&s->choice);
    buf_deinit(&s->unpacked);
    buf_deinit(&s->last_key);
    buf_deinit(&s->applied_key);
    buf_deinit(&s->applied_row);
    buf_deinit(&s->changed_rows);
    row_ranges_deinit(&s->rows);
    row_ranges_deinit(&s->old);
    s->replica->installing = false;
    s->replica->copies.receive = NULL;
    s->replica->host->copies.count--;
    snapshot_share_rates(s->replica->host);
    mem_free(s);
}

static void end(struct snapshot_receive *s, uint32_t sequence, bool is_installed)
{
    ack(s, sequence, is_installed ? ACK_INSTALLED : ACK_FAILED);
    tell_sources(s, is_installed ? NOTE_INSTALLED : NOTE_ABORTED);
    snapshot_receive_free(s);
}

void snapshot_receive_abort(struct snapshot_receive *s, const char *why)
{
    if (s->job_running) {
        s->given_up = true;
        return;
    }
    diag(DIAG_WARN, "snapshot.aborted partition=%llu from=%llu why=\"%s\"",
         (unsigned long long)s->replica->partition_id, (unsigned long long)s->from.replica_id, why);
    end(s, s->next, false);
}

static bool read_header(struct snapshot_receive *s, struct reader *in, bool history)
{
    struct bytes config;
    s->index = reader_u64(in);
    s->term = reader_u64(in);
    s->ts = reader_u64(in);
    s->counters.keys = (int64_t)reader_u64(in);
    s->counters.expires = (int64_t)reader_u64(in);
    s->counters.garbage = (int64_t)reader_u64(in);
    s->counters.last_delete = reader_u64(in);
    s->windows.forgotten = reader_u64(in);
    struct replica as_of = {.counters = s->counters};
    bool good = replica_decode_slots(in, &as_of);
    s->mark = kept_point(&as_of.shape.mark);
    keep_point(&as_of.shape.mark, &(struct point){0});
    if (!good) return false;
    s->counters = as_of.counters;
    s->lo = as_of.lo;
    s->hi = as_of.hi;
    s->plan_epoch = as_of.shape.plan_epoch;
    s->mark_index = as_of.shape.mark_index;
    s->gained = as_of.shape.gained;
    s->into = as_of.shape.into;
    s->split_ts = as_of.shape.split_ts;
    row_ranges_init(&s->rows, s->replica->table, &s->lo, &s->hi);
    if (history) {
        s->counters.retention_ms = reader_u64(in);
        s->counters.watermark = reader_u64(in);
    }
    config = reader_lp(in);
    uint64_t sessions = reader_varint(in);
    if (in->failed || !raft_config_decode(config, &s->config) || sessions > WINDOW_SESSIONS_MAX) return false;
    for (uint64_t i = 0; i < sessions; i++) {
        uint64_t session = reader_u64(in);
        struct bytes row = reader_lp(in);
        if (in->failed || map_get(&s->windows.sessions, session) != NULL || !windows_load(&s->windows, session, row))
            return false;
    }
    s->write_stamp = s->has_notes ? reader_u64(in) : s->ts;
    if (s->has_notes) buf_put_bytes(&s->changed_rows, reader_lp(in));
    return !in->failed;
}

/* ---- on the worker ---- */

static enum status add_windows(struct snapshot_receive *s)
{
    struct buf key = {0}, id = {0}, row = {0};
    enum status st = ST_OK;
    uint64_t *sessions;
    size_t n = snapshot_sessions(&s->windows, &sessions);
    for (size_t i = 0; i < n && st == ST_OK; i++) {
        buf_clear(&key);
        buf_clear(&id);
        buf_clear(&row);
        buf_put_be64(&id, sessions[i]);
        row_system(&key, s->replica->partition_id, SYSTEM_WINDOW, buf_view(&id));
        buf_put_u64(&row, s->index);
        windows_encode(&s->windows, sessions[i], &row);
        st = engine_ingest_add(s->ingest, buf_view(&key), buf_view(&row), &s->err);
    }
    mem_free(sessions);
    buf_deinit(&key);
    buf_deinit(&id);
    buf_deinit(&row);
    return st;
}

/* Brings the new rows into the engine's cache, as far as they are few. The entries that came meanwhile are applied next, all at
 * once, and each would fetch its row from the disk by itself. */
static void warm(struct host *h, const struct row_range *range, uint64_t *bytes)
{
    struct engine_iter *it = engine_iter_new(h->engine, NULL, buf_view(&range->lo), buf_view(&range->hi), ENGINE_DISK);
    const struct memory_account *memory = h->options.memory; /* host.limits changes on the loop */
    uint64_t rows = 0, bytes_max = memory->block_cache_bytes_max / memory->stores / 4;
    for (engine_iter_first(it); engine_iter_valid(it) && *bytes <= bytes_max; engine_iter_next(it)) {
        *bytes += engine_iter_key(it).n + engine_iter_value(it).n;
        host_rest(h, ++rows);
    }
    engine_iter_free(it); /* an error is met again by whoever needs those rows */
}

/* Only a snapshot that replaces far more than it brings may use what is left on an exhausted disk, and only half of that. Others
 * would leave no room for the one that comes after a drop. A branch stops well before the disk is full, so that its parent can be written. */
static bool has_room(struct snapshot_receive *s, uint64_t chunk_bytes)
{
    const struct host *h = s->replica->host;
    const struct disk_space *disk = h->options.disk;
    uint64_t room = space_for_reclaiming(h);
    if (s->ingest == NULL) s->first_room_bytes = room;
    s->received_bytes += chunk_bytes;
    uint64_t spared = disk_exhausted_below(disk);
    if (s->relatives.gives_way) spared += disk_full_below(disk);
    if (s->received_bytes < s->replaced_bytes / 4) spared = MIN(spared, s->first_room_bytes / 2);
    /* RocksDB writes the rows as they come, and the twin with the last ones. */
    uint64_t unwritten = h->env->simulated ? s->received_bytes : chunk_bytes;
    return unwritten + spared + disk->promised_bytes <= room;
}

/* Rows are replaced by the tombstones of a single file. That is soon compacted with them, so sharing would gain nothing. */
static bool replaces_rows(const struct snapshot_receive *s)
{
    bool any = false;
    for (const struct row_range *range = s->rows.at; !any && range < s->rows.at + s->rows.n; range++) {
        struct error err = {0};
        struct engine_iter *it = engine_iter_new(s->replica->host->engine, NULL, buf_view(&range->lo),
                                                 buf_view(&range->hi), ENGINE_DISK);
        engine_iter_first(it);
        any = engine_iter_valid(it) || engine_iter_status(it, &err) != ST_OK;
        engine_iter_free(it);
    }
    return any;
}

/* A clone has its parent's heads, with other versions, and the pieces of their long strings (apply/clone.c). */
static enum status add_row(struct snapshot_receive *s, struct bytes key, struct bytes value)
{
    const struct row_range *begun = NULL;
    while (s->has_parts && s->next_part < s->rows.n && bytes_compare(key, buf_view(&s->rows.at[s->next_part].lo)) >= 0)
        begun = &s->rows.at[s->next_part++];
    if (begun != NULL) {
        uint8_t space = key.n > HISTORY_SPACE_AT ? key.p[HISTORY_SPACE_AT] : 0;
        struct ingest_part part = {{key, buf_view(&begun->hi)},
                                   .stamp_at = space == SPACE_HEAD ? KV_VERSION_AT : 0,
                                   .has_family = s->relatives.has_family};
        if (space == SPACE_HEAD || space == SPACE_ELEMENT) part.similar = s->relatives.similar;
        enum status st = engine_ingest_begin_part(s->ingest, &part, &s->err);
        if (st != ST_OK) return st;
    }
    return engine_ingest_add(s->ingest, key, value, &s->err);
}

/* The rows of a packed chunk follow the estimate, which the event loop has read. */
static bool unpack(struct snapshot_receive *s, struct bytes *out)
{
    struct reader in = reader_of(buf_view(&s->current->rows));
    uint64_t size = s->current->flags & CHUNK_PACKED ? reader_varint(&in) : 0;
    *out = reader_bytes(&in, reader_left(&in));
    if (in.failed || size > MIN(out->n * LZ4_RATIO_MAX, LZ4_MAX_INPUT_SIZE)) return false;
    if (size == 0) return true;
    buf_clear_keep(&s->unpacked, 2 * size);
    char *rows = (char *)buf_extend(&s->unpacked, size);
    bool is_whole = LZ4_decompress_safe((const char *)out->p, rows, (int)out->n, (int)size) == (int)size;
    *out = buf_view(&s->unpacked);
    return is_whole;
}

static enum status add_rows(struct snapshot_receive *s, struct bytes rows)
{
    struct reader in = reader_of(rows);
    struct bytes key = {0};
    while (reader_left(&in) > 0) {
        key = reader_lp(&in);
        struct bytes value = reader_lp(&in);
        if (in.failed || !row_ranges_have(&s->rows, key))
            return error_set(&s->err, ST_CORRUPT, "a snapshot chunk holds a row outside of its partition");
        enum status st = add_row(s, key, value);
        if (st != ST_OK) return st;
        s->chunk_keys += snapshot_is_head(key);
    }
    if (key.n != 0) buf_clear(&s->last_key);
    buf_put_bytes(&s->last_key, key);
    return ST_OK;
}

static enum status take_in(struct snapshot_receive *s)
{
    struct host *h = s->replica->host;
    struct engine_ingest *g = s->ingest;
    enum status st = engine_ingest_add(g, buf_view(&s->applied_key), buf_view(&s->applied_row), &s->err);
    if (st == ST_OK) st = add_windows(s);
    for (unsigned i = 0; i < s->rows.n && st == ST_OK && !MUTATION("snapshot_keeps_deleted"); i++)
        st = engine_ingest_clear(g, buf_view(&s->rows.at[i].lo), buf_view(&s->rows.at[i].hi), &s->err);
    if (st != ST_OK) return st;
    s->ingest = NULL;
    host_take_time(h, s->ticket);
    st = engine_ingest_finish(g, &s->err);
    s->bytes = host_range_bytes(h->engine, s->replica->table, &s->lo, &s->hi);
    uint64_t warmed = 0;
    for (unsigned i = 0; i < s->rows.n && st == ST_OK; i++) warm(h, &s->rows.at[i], &warmed);
    return st;
}

/* The chunk's rows into the files; with the last, the files into the engine. */
static void receive_run(struct env_job *job)
{
    struct snapshot_receive *s = CONTAINER_OF(job, struct snapshot_receive, job);
    struct bytes rows;
    enum status st = ST_OK;
    s->chunk_keys = 0;
    if (!unpack(s, &rows)) st = error_set(&s->err, ST_CORRUPT, "a snapshot chunk can't be decompressed");
    else if (!has_room(s, rows.n)) st = error_set(&s->err, ST_DISK_FULL, "the disk has no room for it");
    if (st == ST_OK && s->ingest == NULL) {
        s->has_parts = (s->relatives.has_family || s->is_large) && !replaces_rows(s);
        st = engine_ingest_new(s->replica->host->engine, &s->ingest, &s->err);
    }
    if (st == ST_OK) st = add_rows(s, rows);
    if (st == ST_OK && (s->current->flags & CHUNK_LAST)) st = take_in(s);
    s->failed = st != ST_OK;
}

/* ---- installing ---- */

/* The engine has the new state: forget the old one everywhere else. */
static void installed(struct snapshot_receive *s)
{
    struct replica *r = s->replica;
    struct host *h = r->host;
    struct buf lo = {0}, hi = {0}, key = {0}, id = {0};
    uint64_t session;
    bool had_rows = r->applied != 0;
    for (unsigned i = 0; i < s->rows.n; i++) {
        rows_forget(h->rows, buf_view(&s->rows.at[i].lo), buf_view(&s->rows.at[i].hi));
        rows_preload(h->rows, buf_view(&s->rows.at[i].lo), buf_view(&s->rows.at[i].hi));
    }
    row_system(&lo, r->partition_id, 0, BYTES_LIT(""));
    row_system(&hi, r->partition_id, 0xff, BYTES_LIT(""));
    rows_forget(h->rows, buf_view(&lo), buf_view(&hi));
    for (size_t i = 0; windows_each(&r->windows, &i, &session);) {
        if (map_get(&s->windows.sessions, session) != NULL) continue;
        buf_clear(&key);
        buf_clear(&id);
        buf_put_be64(&id, session);
        row_system(&key, r->partition_id, SYSTEM_WINDOW, buf_view(&id));
        rows_delete(h->rows, buf_view(&key));
    }
    windows_deinit(&r->windows);
    r->windows = s->windows;
    r->windows.generation = s->index;
    windows_init(&s->windows, h->limits.window_sessions_max);
    map_deinit(&queues(r)->windows_dirty);
    r->apply.is_dirty = false;
    r->applied = s->index;
    r->apply.has_sought = false;
    txn_leader_skipped_entries(r);
    recent_writes_end(r);
    r->applied_term = s->term;
    r->applied_ts = r->last_ts = s->ts;
    r->write_stamp = s->write_stamp;
    r->counters = s->counters;
    changed_rows_install_copy(r, buf_view(&s->changed_rows));
    recent_deletes_unknown(&r->host->deletes, r->counters.last_delete);
    if (had_rows && point_compare(&r->hi, &s->hi) > 0)
        host_delete_rows(r, &s->hi, &r->hi); /* it was split meanwhile; who has the rest gets it from its own leader */
    r->lo = s->lo;
    r->hi = s->hi;
    host_takes_slots(r);
    r->shape.plan_epoch = s->plan_epoch;
    keep_point(&r->shape.mark, &s->mark);
    r->shape.mark_index = s->mark_index;
    r->shape.gained = s->gained;
    r->shape.into = s->into;
    r->shape.split_ts = s->split_ts;
    r->shape.split_index = 0; /* what was written before is durable since the file was taken in */
    r->by_snapshot = false;
    scrub_note_copied_rows(r);
    replica_set_applied_config(r, &s->config);
    r->durable_applied = s->index;
    r->bytes = s->bytes;
    prefetch_applied(r);
    hlc_see(&h->clock, s->ts);
    node_time_note_logged(h->options.time, s->ts);
    replica_forget_read(r);
    /* Unless the log came to have the snapshot's last entry meanwhile, it starts anew after it. */
    if (raft_term_at(r->raft, s->index) != s->term) {
        loss_log_discarded(r);
        log_reset(h->log, r->replica_id, s->index, s->term);
        r->loss.log_end = s->index;
        r->loss.log_end_term = s->term;
    }
    raft_restored(r->raft, host_now(h), s->index, s->term, &s->config, s->ts);
    if (replica_reshaped(r)) raft_compacted(r->raft, 1); /* as split_apply: the log may be whole */
    rebuild_done(r);
    h->stats.snapshots_installed++;
    buf_deinit(&lo);
    buf_deinit(&hi);
    buf_deinit(&key);
    buf_deinit(&id);
}

/* A fenced replica takes any state at or after its own that its log goes on from. */
static bool wanted(const struct snapshot_receive *s)
{
    const struct replica *r = s->replica;
    if (raft_snapshot_wanted(r->raft, s->index, s->term)) return true;
    return r->fenced && s->index >= r->applied && raft_term_at(r->raft, s->index) == s->term;
}

/* A replica that has come so far another way is as well off as if it had installed it. A fenced one is not: the leader would take it
 * for rebuilt. */
static void decline(struct snapshot_receive *s, uint32_t sequence) { end(s, sequence, !s->replica->fenced); }

static void receive_next(struct snapshot_receive *s);

/* True if the snapshot has been aborted. What the engine has taken in is the replica's state, whatever has become of the sender. */
static bool ends_after_job(struct snapshot_receive *s, bool is_taken_in)
{
    struct replica *r = s->replica;
    s->job_running = false;
    r->jobs--;
    if (!s->failed && (!s->given_up || is_taken_in) && !r->dropped && !r->host->closing) return false;
    /* As with any other write. A store that has nothing else to write would refuse every snapshot for ever. */
    if (s->failed && s->err.status == ST_IO) host_fail(r->host, ST_IO, s->err.text);
    snapshot_receive_abort(s, s->err.text[0] != 0 ? s->err.text : "given up");
    return true;
}

static void receive_done(struct env_job *job)
{
    struct snapshot_receive *s = CONTAINER_OF(job, struct snapshot_receive, job);
    struct replica *r = s->replica;
    uint32_t sequence = s->current->sequence;
    uint8_t flags = s->current->flags;
    buf_deinit(&s->current->rows);
    mem_free(s->current);
    s->current = NULL;
    s->progress.keys += s->chunk_keys;
    if (ends_after_job(s, (flags & CHUNK_LAST) != 0)) return;
    if (!(flags & CHUNK_LAST)) {
        s->taken++;
        ack(s, sequence, ACK_OK);
        if ((flags & CHUNK_LOCAL) && list_empty(&s->chunks)) switch_source(s);
        else receive_next(s);
        return;
    }
    installed(s);
    r->host->space.has_ingested = true;
    if (!s->has_parts) reclaim_note_deletes(r, true);
    diag(DIAG_INFO, "snapshot.installed partition=%llu index=%llu bytes=%llu", (unsigned long long)r->partition_id,
         (unsigned long long)s->index, (unsigned long long)s->progress.bytes);
    end(s, sequence, true);
    host_wake(r);
}

/* ---- the old rows ---- */

static uint64_t any_room(void *unused) { return UINT64_MAX; }

/* Worker. The fence is durable before any row goes. Whole files are simply deleted, and a compaction sees to the rest and to the
 * tombstones, unless an older snapshot of the engine has kept the files: then it would only write them again. */
static void drop_run(struct env_job *job)
{
    struct snapshot_receive *s = CONTAINER_OF(job, struct snapshot_receive, job);
    struct engine *engine = s->replica->host->engine;
    struct engine_range ranges[ROW_RANGES_MAX];
    struct error ignored;
    size_t n = 0;
    uint64_t left_bytes = 0;
    for (const struct row_range *range = s->old.at; range < s->old.at + s->old.n; range++)
        if (bytes_compare(buf_view(&range->lo), buf_view(&range->hi)) < 0)
            ranges[n++] = (struct engine_range){buf_view(&range->lo), buf_view(&range->hi)};
    enum status st = engine_flush(engine, &s->err);
    if (st == ST_OK) st = engine_drop_ranges(engine, ranges, n, &s->err);
    for (size_t i = 0; i < n; i++) left_bytes += engine_range_bytes(engine, ranges[i].lo, ranges[i].hi);
    if (st == ST_OK && s->may_compact && n != 0 && left_bytes <= LEFT_BYTES_MAX)
        (void)!engine_compact(engine, &(struct engine_compaction){ranges, n, any_room}, &ignored);
    s->failed = st != ST_OK;
}

static void drop_done(struct env_job *job)
{
    struct snapshot_receive *s = CONTAINER_OF(job, struct snapshot_receive, job);
    if (ends_after_job(s, false)) return;
    s->replica->bytes = s->replaced_bytes = 0;
    s->old_rows = OLD_ROWS_SETTLED;
    reclaim_note_deletes(s->replica, true);
    receive_next(s);
}

/* False: snapshot_receive_tick or the job tries again. */
static bool settle_old_rows(struct snapshot_receive *s)
{
    struct replica *r = s->replica;
    struct host *h = r->host;
    struct error err = {0};
    if (s->old_rows == OLD_ROWS_UNJUDGED) {
        bool matters = s->is_large || r->bytes >= (uint64_t)LARGE_CHUNKS * h->limits.snapshot_chunk_bytes;
        bool goes = s->has_notes && matters && wanted(s) && rebuild_may_give_up_rows(r);
        if (goes && !repair_others_suffice(r)) {
            if (host_now(h) < s->begun_ns + QUIET_NS) return false; /* a store that has just started knows of nobody */
            goes = false;
        }
        if (goes && (r->apply.fetching || r->apply.reading)) return false;
        if (goes) rebuild_give_up_rows(r);
        s->old_rows = goes ? OLD_ROWS_GOING : OLD_ROWS_SETTLED;
    }
    if (s->old_rows == OLD_ROWS_SETTLED) return true;
    if (r->jobs != 0 || !rows_may_delete(h->rows, ROW_RANGES_MAX) || rows_flush(h->rows, &err) != ST_OK) return false;
    host_delete_rows(r, &r->lo, &r->hi);
    if (rows_flush(h->rows, &err) != ST_OK) return false;
    row_ranges_init(&s->old, r->table, &r->lo, &r->hi);
    s->may_compact = !h->space.reclaim.held;
    s->job = (struct env_job){.run = drop_run, .done = drop_done};
    s->job_running = true;
    r->jobs++;
    host_submit(h, &s->job);
    return false;
}

/* ---- chunks ---- */

static bool is_writing(const struct replica *r) { return r->copies.receive != NULL && r->copies.receive->has_begun; }

/* The snapshot is from before a split, of which the rest is here already: the sender has yet to apply it. Or it is from behind a merge:
 * the replica that this one was to take over goes, for all its rows come with the snapshot. True: s has been freed. */
static bool is_refused_for_its_slots(struct snapshot_receive *s)
{
    struct replica *r = s->replica;
    struct replica *other = point_equal(&s->hi, &r->hi) ? NULL : host_in_the_way(r, &s->lo, &s->hi);
    if (other == NULL) return false;
    if (other->shape.into == r->partition_id && other->shape.plan_epoch <= s->plan_epoch && !other->dropped)
        host_drop_now(other);
    snapshot_receive_abort(s, "another partition has some of its slots here");
    return true;
}

/* False: s has been freed, or snapshot_receive_tick tries again. */
static bool may_begin(struct snapshot_receive *s)
{
    struct replica *r = s->replica;
    if (s->is_large && (r->apply.fetching || is_refused_for_its_slots(s)))
        return false; /* rather now than at its end */
    if (!settle_old_rows(s)) return false;
    s->relatives = relatives_of(r, s->counters.keys, is_writing);
    if (relatives_has_rows(r) || MUTATION("branches_rebuilt_first")) return true;
    /* What took this store's rows may also have cost the parent its leader. But a parent without a majority must not hold its clones up. */
    bool awaits_election = s->relatives.parent_may_come && host_now(r->host) < s->begun_ns + ELECTION_NS;
    if (!s->relatives.parent_is_coming) return !awaits_election && !s->relatives.one_is_writing;
    snapshot_receive_abort(s, "the table that it was cloned from comes first");
    return false;
}

/* A candidate installs nothing. It has only lost its leader, which is no reason to lose the rows. */
static bool awaits_leader(struct snapshot_receive *s)
{
    struct raft_view view;
    uint64_t now = host_now(s->replica->host);
    raft_view(s->replica->raft, &view);
    if (view.role == RAFT_FOLLOWER || view.role == RAFT_LEADER || wanted(s)) return false;
    if (s->leaderless_ns == 0) s->leaderless_ns = now;
    return now < s->leaderless_ns + IDLE_NS;
}

/* As may_begin. No dirty row of the old state may reach the engine after the new one. */
static bool may_install(struct snapshot_receive *s, uint32_t sequence)
{
    struct replica *r = s->replica;
    struct error err = {0};
    if (awaits_leader(s)) return false;
    if (!wanted(s)) {
        decline(s, sequence);
        return false;
    }
    if (r->apply.fetching || is_refused_for_its_slots(s)) return false; /* a worker may be reading where it ends */
    if (point_compare(&r->hi, &s->hi) < 0) r->hi = s->hi;               /* nobody else begins there meanwhile */
    host_takes_slots(r);
    r->installing = true;
    permit_suspend(r);
    disk_read_forget(r);
    return !r->apply.fetching && !r->apply.reading && rows_flush(r->host->rows, &err) == ST_OK;
}

static bool fits_the_pace(struct snapshot_receive *s, const struct chunk *c)
{
    struct host *h = s->replica->host;
    uint64_t now = host_now(h);
    if (!(c->flags & CHUNK_LAST) && now < s->rests_until_ns) return false;
    if (!(c->flags & CHUNK_LAST) && !pace_may(&h->copies.in, now))
        return repair_is_too_slow(h, &s->config, s->replica->replica_id, s->progress.bytes, now - s->begun_ns);
    pace_took(&h->copies.in, c->rows.n);
    return true;
}

/* snapshot_receive_tick tries again if nothing can be taken now. */
static void receive_next(struct snapshot_receive *s)
{
    struct replica *r = s->replica;
    struct host *h = r->host;
    if (s->job_running || list_empty(&s->chunks)) return;
    if (!s->has_begun && !r->installing && !may_begin(s)) return;
    struct chunk *c = snapshot_chunk_first(&s->chunks);
    if (((c->flags & CHUNK_LAST) && !may_install(s, c->sequence)) || !fits_the_pace(s, c)) return;
    link_remove(&c->link);
    s->current = c;
    s->job = (struct env_job){.run = receive_run, .done = receive_done};
    s->has_begun = s->job_running = true;
    r->jobs++;
    const struct raft_member *self = raft_config_find(&s->config, r->replica_id);
    if (self != NULL && self->roles != RAFT_LEARNER) host_submit(h, &s->job); /* commits may be waiting for a voter */
    else host_submit_unhurried(h, &s->job, &s->ticket);
}

static struct snapshot_receive *receive_new(struct replica *r, struct snapshot_peer from, uint64_t id)
{
    struct snapshot_receive *s = mem_zalloc(sizeof *s);
    *s = (struct snapshot_receive){.replica = r, .from = from, .id = id, .stream_id = id};
    s->begun_ns = s->active_ns = s->told_ns = host_now(r->host);
    list_init(&s->chunks);
    windows_init(&s->windows, r->host->limits.window_sessions_max);
    row_system(&s->applied_key, r->partition_id, SYSTEM_APPLIED, BYTES_LIT(""));
    r->copies.receive = s;
    r->host->copies.count++;
    snapshot_share_rates(r->host);
    s->replaced_bytes = r->bytes;
    return s;
}

/* The applied row as this replica will have it. */
static void encode_new_applied(struct snapshot_receive *s)
{
    struct replica as_of = {.replica_id = s->replica->replica_id,
                            .applied = s->index,
                            .applied_term = s->term,
                            .applied_ts = s->ts,
                            .write_stamp = s->write_stamp,
                            .counters = s->counters,
                            .lo = s->lo,
                            .hi = s->hi,
                            .shape.plan_epoch = s->plan_epoch,
                            .shape.mark_index = s->mark_index,
                            .shape.gained = s->gained,
                            .shape.into = s->into,
                            .shape.split_ts = s->split_ts,
                            .is_copy = true,
                            .windows = {.forgotten = s->windows.forgotten, .generation = s->index}};
    keep_point(&as_of.shape.mark, &s->mark);
    replica_set_applied_config(&as_of, &s->config);
    replica_encode_applied(&as_of, &s->applied_row);
    buf_deinit(&as_of.applied_config);
    keep_point(&as_of.shape.mark, &(struct point){0});
}

struct chunk_head {
    uint64_t from_node, from, id;
    uint32_t sequence;
    uint8_t flags;
};

/* Only the leader may begin a copy. False: the chunk is to be ignored. */
static bool begin(struct replica *r, const struct chunk_head *head, struct reader *in)
{
    struct snapshot_peer from = {head->from, replica_leader_store(r)};
    if (from.store == 0 || store_addr_node(from.store) != head->from_node) return false;
    struct snapshot_receive *earlier = r->copies.receive;
    if (earlier != NULL && earlier->id != head->id) {
        if (earlier->has_notes && earlier->has_begun && !earlier->given_up && !MUTATION("new_leader_copies_anew")) {
            /* The leader has not heard of this copy yet. If it can't use it, it will say so. */
            snapshot_ack(r, from, head->id, head->sequence, ACK_FAILED);
            tell_sources(earlier, NOTE_PROGRESS);
        } else {
            snapshot_receive_abort(earlier, "another one began");
        }
    }
    if (r->copies.receive != NULL) return false;
    struct snapshot_receive *s = receive_new(r, from, head->id);
    s->has_notes = (head->flags & CHUNK_PACKED) != 0;
    if (!read_header(s, in, (head->flags & CHUNK_HISTORY) != 0)) {
        snapshot_receive_abort(s, "its header can't be read");
        return false;
    }
    encode_new_applied(s);
    if ((s->index > r->applied || r->fenced) && wanted(s)) return true;
    decline(s, head->sequence);
    return false;
}

static void answer_unknown_probe(struct replica *r, const struct chunk_head *head)
{
    const struct snapshot_receive *s = r->copies.receive;
    const struct raft_member *m = s != NULL && s->has_notes ? raft_config_find(&s->config, head->from) : NULL;
    struct snapshot_peer from = {head->from, m != NULL ? m->store : replica_leader_store(r)};
    if (store_addr_node(from.store) != head->from_node) return;
    snapshot_ack(r, from, head->id, head->sequence, s != NULL && s->has_notes ? ACK_DISMISSED : ACK_FAILED);
}

static void queue_chunk(struct snapshot_receive *s, const struct chunk_head *head, struct reader *in, size_t bytes)
{
    struct chunk *c = mem_zalloc(sizeof *c);
    c->sequence = head->sequence;
    c->flags = head->flags;
    s->progress.bytes += bytes;
    if (c->flags & CHUNK_PACKED) s->progress.bytes_all = reader_u64(in);
    if (c->flags & CHUNK_FIRST)
        s->is_large = s->progress.bytes_all >= (uint64_t)LARGE_CHUNKS * s->replica->host->limits.snapshot_chunk_bytes;
    buf_put_bytes(&c->rows, reader_bytes(in, reader_left(in)));
    list_push_back(&s->chunks, &c->link);
    s->next++;
    source_choice_deinit(&s->choice); /* the next silence begins a new round */
}

void snapshot_on_chunk(struct host *h, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    struct replica *r = host_replica(h, reader_u64(&in));
    struct chunk_head head = {f->from_node, reader_u64(&in)};
    uint64_t to = reader_u64(&in);
    head.id = reader_u64(&in);
    head.sequence = reader_u32(&in);
    head.flags = reader_u8(&in);
    bool is_probe = (head.flags & CHUNK_PROBE) != 0;
    if (in.failed || (head.flags & ~CHUNK_FLAGS) != 0 || r == NULL || r->replica_id != to) return;
    if ((r->stopped && !r->fenced) || ((head.flags & CHUNK_FIRST) && !begin(r, &head, &in))) return;
    struct snapshot_receive *s = r->copies.receive;
    bool is_known = s != NULL && s->stream_id == head.id && s->from.replica_id == head.from;
    if (!is_known && is_probe) answer_unknown_probe(r, &head);
    if (!is_known || s->given_up) return;
    s->active_ns = host_now(h);
    s->switch_ns = s->active_ns + QUIET_NS;
    if (head.sequence > s->next) {
        if (MUTATION("copy_not_resumed")) snapshot_receive_abort(s, "a chunk was lost");
        else if (is_probe) ack(s, s->next, ACK_LOST);
        return;
    }
    if (is_probe) ack(s, s->taken - 1, ACK_OK); /* with none taken it says only that this end is alive */
    if (head.sequence != s->next || is_probe) return;
    queue_chunk(s, &head, &in, f->body.n);
    receive_next(s);
    host_wake(r); /* what it waits for now decides when a tick looks at it */
}

void snapshot_receive_tick(struct replica *r, uint64_t now)
{
    struct snapshot_receive *s = r->copies.receive;
    if (s == NULL) return;
    if (now >= s->told_ns + PROBE_NS) tell_sources(s, NOTE_PROGRESS);
    bool has_nothing_to_do = !s->job_running && list_empty(&s->chunks);
    if (snapshot_is_silent(s->begun_ns, s->active_ns, now)) snapshot_receive_abort(s, "the sender fell silent");
    else if (s->has_notes && has_nothing_to_do && now >= s->switch_ns) switch_source(s);
    else receive_next(s);
}
