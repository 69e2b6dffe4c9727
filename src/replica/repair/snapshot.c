/* snapshot.c - brings a replica that is too far behind for the log up to the leader's state, in chunks on the bulk lane.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Sender:   flushes the table of rows, takes an engine snapshot (so rows and applied row are of one moment), reads chunk after
 *           chunk on a worker, with at most `snapshot_window` of them not acknowledged.
 * Receiver: adds the rows to an ingest file on a worker; with the last chunk the file replaces the partition's rows, applied
 *           row and windows at once, durably; only then does the log restart after the snapshot's index. A crash between the
 *           two leaves an applied row ahead of the log, which opening repairs (host.c).
 * Loss:     a chunk or an ack that is lost with a connection is found by a probe, which is a chunk without rows, sent after a
 *           second of silence. It comes after all chunks that are on their way, so what is missing then is lost.
 *           The receiver then asks for the chunks from there on, which the sender keeps until they are acknowledged. Both wait the
 *           longer for each other the more has been copied. A copy begins anew only if either restarts, or the leader changes.
 * Log:      the leader keeps the entries after the snapshot, also when its log is full, until the receiver has had time to apply
 *           them. Otherwise a partition that takes long to copy would be copied for ever.
 * Refusal:  after each further snapshot that a member refuses, the leader waits twice as long, up to REFUSED_MAX_NS.
 * Clones:   a new replica of a clone shares the blocks that its relatives on the store have (relatives.h). So it refuses a snapshot until
 *           its parent has had one, as waiting could take the last of the sender's slots. Among clones, one waits while another writes.
 * Damage:   a sender that has read more or fewer keys than its counter says holds the last chunk back, and asks for a scrub, which
 *           fences it if its rows are wrong. If nobody can be compared with it for long, the copy is finished: these may be the only
 *           rows left. Damage within a row does get copied, so the receiver is no witness at first (scrub_verdict.h).
 * Pace:     how fast chunks are sent, and taken in, is decided by pace.h and repair_rate.h.
 * Chunk:    partition u64 | from u64 | to u64 (replica ids) | snapshot id u64 | sequence u32 | flags u8 | in the first:
 *           header | rows: lp key, lp value, …
 * Header:   index u64 | term u64 | ts u64 | keys u64 | expires u64 | garbage u64 | last delete u64 | forgotten u64 |
 *           slots (replica_encode_slots) | [retention u64, watermark u64: with flag 4] | lp config | varint sessions |
 *           (session u64, lp window row) by rising session
 * Ack:      partition u64 | from u64 | to u64 | snapshot id u64 | sequence u32 | status u8
 *
 * A chunk's flags are 1 first, 2 last, 4 the header has retention and watermark, and 8 a probe, whose sequence is that
 * of the chunk to come. An ack's status is 0 ok, 1 failed, 2 installed or 3 lost,
 * with the sequence of the first chunk that is missing. */
#include <stdlib.h>

#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv.h"
#include "replica/host/host_internal.h"
#include "replica/repair/loss.h"
#include "replica/repair/relatives.h"
#include "replica/repair/repair_rate.h"
#include "replica/shared/permits.h"
#include "replica/txn/node_time.h"
#include "replica/txn/recent_writes.h"
#include "replica/txn/txn_leader.h"
#include "store/memory_account.h"
#include "store/rows/history.h"
#include "table/place.h"

#define CHUNK_FIRST   1
#define CHUNK_LAST    2
#define CHUNK_HISTORY 4 /* with FIRST: the partition has, or had, history */
#define CHUNK_PROBE   8 /* no rows; the sequence is that of the chunk to come */
#define CHUNK_FLAGS   15

enum ack_status { ACK_OK, ACK_FAILED, ACK_INSTALLED, ACK_LOST };

#define PROBE_NS        NS_PER_S
#define IDLE_NS         (10 * NS_PER_S)
#define RATE_NS         (2 * NS_PER_S)   /* what is told as the rate is that of the last one or two of these */
#define HELD_NS         (600 * NS_PER_S) /* then a copy that rests is given up: files and log entries are kept for it */

#define PATIENCE_MAX_NS (120 * NS_PER_S)
#define REFUSED_MAX_NS  (16 * NS_PER_S)
#define ELECTION_NS     (IDLE_NS / 2) /* a clone waits this long for its parent to get a leader */
#define DOUBT_FACTOR    10 /* times as long as its copy took, a sender waits for a scrub, which rests between rows */
#define CATCH_UP_FACTOR 4  /* times as long as its copy took, the log is kept for a replica */

struct chunk {
    struct link link;
    uint32_t sequence;
    uint8_t flags;
    struct buf rows; /* at the sender, the whole frame */
};

static void chunk_free(struct chunk *c)
{
    link_remove(&c->link);
    buf_deinit(&c->rows);
    mem_free(c);
}

static struct chunk *first_chunk(const struct list *chunks)
{
    return list_empty(chunks) ? NULL : CONTAINER_OF(list_first(chunks), struct chunk, link);
}

/* The other end may be silent for about as long as it would take to come this far again. */
static bool is_silent(uint64_t begun_ns, uint64_t active_ns, uint64_t now)
{
    return now > active_ns + MIN(MAX(active_ns - begun_ns, IDLE_NS), PATIENCE_MAX_NS);
}

/* ---- sending ---- */

struct snapshot_send {
    struct env_job job;
    struct replica *replica;
    struct snapshot_send *next; /* of replica.copies.sends */
    uint64_t to, id;
    store_addr_t to_store;
    struct engine_snapshot *snapshot;
    uint64_t index, term;
    struct buf header, position, chunk;
    struct row_ranges rows;
    unsigned range; /* of rows: it is in this one, at `position` */
    bool history;
    bool read_all;            /* set by the worker; apart from job_running, as gcc reads neighbours in one load */
    _Atomic bool failed;      /* set by either, also while the job runs */
    uint32_t sequence, acked; /* chunks sent, acknowledged */
    struct list unacked;      /* those between */
    bool job_running, unsent;
    bool is_paced; /* the chunk at hand */
    bool joins;    /* it does not vote yet: people may want it to rest */
    uint64_t active_ns, probed_ns, begun_ns;
    uint64_t bytes, keys, chunk_keys;                           /* sent; in the chunk */
    uint64_t keys_all;                                          /* of the partition, as of the snapshot */
    uint64_t doubt_until_ns;                                    /* the last chunk waits until then */
    enum { COUNT_IGNORED, COUNT_EXPECTED, COUNT_IS_OFF } count; /* whether keys_all were read; the job may write it */
    struct {
        uint64_t ns, bytes;
    } marks[2]; /* the older one first */
};

bool snapshot_sends(const struct replica *r) { return r->copies.sends != NULL; }

/* A member that has installed a snapshot. */
struct catching_up {
    uint64_t sender, member; /* replica ids */
    uint64_t index, until_ns;
};

static void note_catching_up(const struct snapshot_send *s)
{
    struct host *h = s->replica->host;
    struct catching_up *all = BUF_ITEMS(h->copies.catching_up, struct catching_up);
    uint64_t now = host_now(h);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(h->copies.catching_up, struct catching_up); i++)
        if (all[i].until_ns > now) all[kept++] = all[i];
    h->copies.catching_up.n = kept * sizeof *all;
    struct catching_up added = {s->replica->replica_id, s->to, s->index, now + CATCH_UP_FACTOR * (now - s->begun_ns)};
    if (!MUTATION("log_not_kept_after_copy")) buf_put(&h->copies.catching_up, &added, sizeof added);
}

/* A member that refuses one snapshot after the other, most likely because its disk has no room. Each costs the leader a flush, and both
 * some megabytes, so the pause between them doubles. A repair is not held up, as the replica itself says when it wants one. */
struct refusal {
    uint64_t sender, member; /* replica ids */
    uint64_t at_ns;          /* of the last one */
    uint64_t pause_ns;       /* 0 after the first */
};

static struct refusal *find_refusal(const struct replica *r, uint64_t member)
{
    struct host *h = r->host;
    struct refusal *all = BUF_ITEMS(h->copies.refusals, struct refusal), *found = NULL;
    uint64_t now = host_now(h);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(h->copies.refusals, struct refusal); i++) {
        if (all[i].at_ns + 4 * REFUSED_MAX_NS < now) continue;
        all[kept] = all[i];
        if (all[kept].sender == r->replica_id && all[kept].member == member) found = &all[kept];
        kept++;
    }
    h->copies.refusals.n = kept * sizeof *all;
    return found;
}

static void note_refusal(const struct snapshot_send *s)
{
    struct host *h = s->replica->host;
    struct refusal *known = find_refusal(s->replica, s->to), next = {s->replica->replica_id, s->to, host_now(h)};
    if (known != NULL) next.pause_ns = MIN(MAX(2 * known->pause_ns, NS_PER_S), REFUSED_MAX_NS);
    if (known != NULL) *known = next;
    else buf_put(&h->copies.refusals, &next, sizeof next);
}

static bool has_just_refused(const struct replica *r, uint64_t member)
{
    const struct refusal *refusal = find_refusal(r, member);
    uint64_t now = host_now(r->host);
    return refusal != NULL && now < refusal->at_ns + refusal->pause_ns && !rebuild_unfit(r, member, now);
}

uint64_t snapshot_retained(const struct replica *r)
{
    uint64_t index = UINT64_MAX;
    for (const struct snapshot_send *s = r->copies.sends; s != NULL; s = s->next) index = MIN(index, s->index);
    for (size_t i = 0; i < BUF_COUNT(r->host->copies.catching_up, struct catching_up); i++) {
        const struct catching_up *c = &BUF_ITEMS(r->host->copies.catching_up, struct catching_up)[i];
        struct raft_progress progress;
        if (c->sender == r->replica_id && host_now(r->host) < c->until_ns &&
            raft_peer_progress(r->raft, c->member, &progress))
            index = MIN(index, MAX(c->index, progress.match));
    }
    return index;
}

/* The bound is for each partition that copies. */
static void share_rate(struct host *h) { pace_set_bound(&h->copies.out, h->copies.rate * MAX(h->stats.copying, 1)); }

void host_copy_rate(struct host *h, uint64_t bytes_per_s)
{
    h->copies.rate = bytes_per_s;
    share_rate(h);
}

void replica_hold_copies(struct replica *r, bool hold)
{
    if (r->copies_held == hold) return;
    r->copies_held = hold;
    r->copies.held_ns = host_now(r->host);
    host_wake(r);
}

bool replica_copying(const struct replica *r, uint64_t to, struct replica_copy *out)
{
    uint64_t now = host_now(r->host);
    for (const struct snapshot_send *s = r->copies.sends; s != NULL; s = s->next) {
        if (s->to != to) continue;
        uint64_t passed = now - s->marks[0].ns;
        *out = (struct replica_copy){.bytes = s->bytes,
                                     .keys = s->keys,
                                     .keys_all = MAX(s->keys, s->keys_all),
                                     .for_ns = now - s->begun_ns,
                                     .done = !s->job_running && s->read_all && s->acked == s->sequence};
        if (passed != 0)
            out->rate = (uint64_t)((double)(s->bytes - s->marks[0].bytes) * (double)NS_PER_S / (double)passed);
        return true;
    }
    return false;
}

static void send_free(struct snapshot_send *s)
{
    struct replica *r = s->replica;
    struct snapshot_send **at = &r->copies.sends;
    while (*at != s) at = &(*at)->next;
    *at = s->next;
    engine_snapshot_release(r->host->engine, s->snapshot);
    r->host->copies.count--;
    if (!snapshot_sends(r)) r->host->stats.copying--;
    share_rate(r->host);
    while (!list_empty(&s->unacked)) chunk_free(first_chunk(&s->unacked));
    buf_deinit(&s->header);
    buf_deinit(&s->position);
    row_ranges_deinit(&s->rows);
    buf_deinit(&s->chunk);
    mem_free(s);
}

static void send_end(struct snapshot_send *s, bool installed)
{
    struct replica *r = s->replica;
    if (s->job_running) {
        s->failed = true; /* its job's done frees it */
        return;
    }
    if (!r->dropped) {
        raft_snapshot_ended(r->raft, host_now(r->host), s->to, installed);
        host_wake(r);
    }
    diag(DIAG_INFO, "snapshot.sent partition=%llu to=%llu index=%llu chunks=%u installed=%d",
         (unsigned long long)r->partition_id, (unsigned long long)s->to, (unsigned long long)s->index, s->sequence,
         installed);
    if (installed) r->host->stats.snapshots_sent++;
    if (installed) rebuild_sent(r, s->to);
    if (installed) note_catching_up(s);
    send_free(s);
}

static void chunk_head(struct buf *b, uint64_t partition, uint64_t from, uint64_t to, uint64_t id, uint32_t sequence)
{
    buf_put_u64(b, partition);
    buf_put_u64(b, from);
    buf_put_u64(b, to);
    buf_put_u64(b, id);
    buf_put_u32(b, sequence);
}

/* The next rows of the present range. */
static void read_range(struct snapshot_send *s)
{
    struct host *h = s->replica->host;
    const struct row_range *r = &s->rows.at[s->range];
    struct error err = {0};
    struct engine_iter *it = engine_iter_new(h->engine, s->snapshot, buf_view(&r->lo), buf_view(&r->hi), ENGINE_DISK);
    if (s->position.n == 0) engine_iter_first(it);
    else engine_iter_seek(it, buf_view(&s->position));
    if (MUTATION("snapshot_skips_a_row") && s->replica->table != TABLE_CATALOG && engine_iter_valid(it))
        engine_iter_next(it);
    while (engine_iter_valid(it) && s->chunk.n < h->limits.snapshot_chunk_bytes) {
        struct row_parts row;
        buf_put_lp(&s->chunk, engine_iter_key(it));
        buf_put_lp(&s->chunk, engine_iter_value(it));
        s->chunk_keys += row_parse(engine_iter_key(it), &row) && row.space == SPACE_HEAD;
        engine_iter_next(it);
    }
    buf_clear(&s->position);
    if (engine_iter_valid(it)) buf_put_bytes(&s->position, engine_iter_key(it));
    else if (engine_iter_status(it, &err) == ST_OK) s->range++;
    else s->failed = true;
    engine_iter_free(it);
}

/* Worker: the next rows into the chunk. */
static void send_run(struct env_job *job)
{
    struct snapshot_send *s = CONTAINER_OF(job, struct snapshot_send, job);
    struct host *h = s->replica->host;
    size_t flags_at;
    buf_clear(&s->chunk);
    s->chunk_keys = 0;
    chunk_head(&s->chunk, s->replica->partition_id, s->replica->replica_id, s->to, s->id, s->sequence);
    flags_at = s->chunk.n;
    buf_put_u8(&s->chunk, s->sequence != 0 ? 0 : s->history ? CHUNK_FIRST | CHUNK_HISTORY : CHUNK_FIRST);
    if (s->sequence == 0) buf_put_bytes(&s->chunk, buf_view(&s->header));
    while (!s->failed && s->range < s->rows.n && s->chunk.n < h->limits.snapshot_chunk_bytes) read_range(s);
    if (s->range < s->rows.n) return;
    if (s->count == COUNT_EXPECTED && s->keys + s->chunk_keys != s->keys_all) s->count = COUNT_IS_OFF;
    s->read_all = s->count != COUNT_IS_OFF; /* otherwise the last chunk is a further one, without rows */
    if (s->read_all) s->chunk.p[flags_at] |= CHUNK_LAST;
}

static void send_next(struct snapshot_send *s);

static void count_chunk(struct snapshot_send *s)
{
    struct host *h = s->replica->host;
    uint64_t now = host_now(h);
    s->bytes += s->chunk.n;
    s->keys += s->chunk_keys;
    h->stats.copied_bytes += s->chunk.n;
    if (s->is_paced) pace_took(&h->copies.out, s->chunk.n);
    if (now < s->marks[1].ns + RATE_NS) return;
    s->marks[0] = s->marks[1];
    s->marks[1].ns = now;
    s->marks[1].bytes = s->bytes;
}

static enum status send_frame(const struct snapshot_send *s, const struct buf *frame)
{
    return mesh_send(s->replica->host->mesh, store_addr_node(s->to_store), store_addr_store(s->to_store), MESH_BULK,
                     MESH_SNAPSHOT_CHUNK, buf_view(frame));
}

/* What is refused or lost again, the next probe finds. */
static void send_again(struct snapshot_send *s, uint32_t from_sequence)
{
    for (struct link *k = list_first(&s->unacked); k != NULL; k = list_next(&s->unacked, k)) {
        const struct chunk *c = CONTAINER_OF(k, struct chunk, link);
        if (c->sequence >= from_sequence && send_frame(s, &c->rows) != ST_OK) return;
    }
}

static void send_chunk(struct snapshot_send *s)
{
    struct host *h = s->replica->host;
    s->unsent = send_frame(s, &s->chunk) == ST_OVERLOADED;
    if (s->unsent) return; /* snapshot_tick tries again */
    s->active_ns = host_now(h);
    count_chunk(s);
    struct chunk *sent = mem_copy(&(struct chunk){.sequence = s->sequence++, .rows = s->chunk}, sizeof *sent);
    list_push_back(&s->unacked, &sent->link);
    s->chunk = (struct buf){0};
    send_next(s);
}

static void send_probe(struct snapshot_send *s)
{
    struct host *h = s->replica->host;
    struct buf *b = &h->message;
    buf_clear(b);
    chunk_head(b, s->replica->partition_id, s->replica->replica_id, s->to, s->id, s->sequence);
    buf_put_u8(b, CHUNK_PROBE);
    (void)!send_frame(s, b);
    s->probed_ns = host_now(h);
}

static void begin_doubt(struct snapshot_send *s)
{
    struct replica *r = s->replica;
    uint64_t now = host_now(r->host), keys = s->keys + s->chunk_keys;
    diag(DIAG_WARN, "snapshot.doubted partition=%llu index=%llu keys=%llu expected=%llu",
         (unsigned long long)r->partition_id, (unsigned long long)s->index, (unsigned long long)keys,
         (unsigned long long)s->keys_all);
    s->count = COUNT_IGNORED;
    s->doubt_until_ns = now + MIN(MAX(DOUBT_FACTOR * (now - s->begun_ns), IDLE_NS), HELD_NS);
    r->scrub.is_wanted = true;
}

void snapshot_end_doubts(struct replica *r, uint64_t index)
{
    for (struct snapshot_send *s = r->copies.sends; s != NULL; s = s->next)
        if (s->index <= index) s->doubt_until_ns = 0;
}

static void send_done(struct env_job *job)
{
    struct snapshot_send *s = CONTAINER_OF(job, struct snapshot_send, job);
    s->job_running = false;
    s->replica->jobs--;
    if (s->count == COUNT_IS_OFF) begin_doubt(s);
    if (s->failed || s->replica->dropped || s->replica->host->closing) send_end(s, false);
    else send_chunk(s);
}

static void send_next(struct snapshot_send *s)
{
    struct replica *r = s->replica;
    struct host *h = r->host;
    if (s->job_running || s->read_all || s->unsent || s->sequence - s->acked >= h->limits.snapshot_window) return;
    if (s->joins && r->copies_held) return; /* snapshot_tick tries again */
    struct raft_view view;
    uint64_t now = host_now(h);
    if (now < s->doubt_until_ns) return; /* likewise */
    raft_view(r->raft, &view);
    s->is_paced = pace_may(&h->copies.out, now);
    if (!s->is_paced && !repair_is_too_slow(h, view.config, s->to, s->bytes - s->marks[0].bytes, now - s->marks[0].ns))
        return; /* likewise */
    s->job = (struct env_job){.run = send_run, .done = send_done};
    s->job_running = true;
    r->jobs++;
    host_submit(h, &s->job);
}

static int compare_u64(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static bool has_history(const struct replica *r) { return r->counters.retention_ms != 0 || r->counters.watermark != 0; }

static void put_header(struct replica *r, struct buf *out)
{
    struct buf window = {0};
    buf_put_u64(out, r->applied);
    buf_put_u64(out, r->applied_term);
    buf_put_u64(out, r->applied_ts);
    buf_put_u64(out, (uint64_t)r->counters.keys);
    buf_put_u64(out, (uint64_t)r->counters.expires);
    buf_put_u64(out, (uint64_t)r->counters.garbage);
    buf_put_u64(out, r->counters.last_delete);
    buf_put_u64(out, r->windows.forgotten);
    replica_encode_slots(r, out);
    if (has_history(r)) {
        buf_put_u64(out, r->counters.retention_ms);
        buf_put_u64(out, r->counters.watermark);
    }
    buf_put_lp(out, buf_view(&r->applied_config));
    size_t n = 0;
    uint64_t *sessions = mem_alloc((r->windows.sessions.count + 1) * sizeof *sessions);
    for (size_t i = 0; windows_each(&r->windows, &i, &sessions[n]);) n++;
    qsort(sessions, n, sizeof *sessions, compare_u64);
    buf_put_varint(out, n);
    for (size_t i = 0; i < n; i++) {
        buf_clear(&window);
        windows_encode(&r->windows, sessions[i], &window);
        buf_put_u64(out, sessions[i]);
        buf_put_lp(out, buf_view(&window));
    }
    mem_free(sessions);
    buf_deinit(&window);
}

void snapshot_start(struct replica *r, uint64_t to)
{
    struct host *h = r->host;
    struct error err = {0};
    struct raft_view view;
    raft_view(r->raft, &view);
    const struct raft_member *m = raft_config_find(view.config, to);
    for (const struct snapshot_send *s = r->copies.sends; s != NULL; s = s->next)
        if (s->to == to) return;
    bool held = r->copies_held && m != NULL && m->roles == RAFT_LEARNER;
    if (m == NULL || held || has_just_refused(r, to) || r->stopped || r->running_off || r->applied_config.n == 0 ||
        h->copies.count >= h->limits.snapshots_max || rows_flush(h->rows, &err) != ST_OK) {
        raft_snapshot_ended(r->raft, host_now(h), to, false); /* it asks again after a while */
        return;
    }
    struct snapshot_send *s = mem_zalloc(sizeof *s);
    *s = (struct snapshot_send){.replica = r,
                                .next = r->copies.sends,
                                .to = to,
                                .to_store = m->store,
                                .id = env_random_u64(h->env),
                                .snapshot = engine_snapshot_take_of(h->engine, r->table),
                                .index = r->applied,
                                .term = r->applied_term,
                                .history = has_history(r),
                                .joins = m->roles == RAFT_LEARNER,
                                .keys_all = (uint64_t)MAX(r->counters.keys, 0),
                                .begun_ns = host_now(h),
                                .active_ns = host_now(h)};
    s->marks[0].ns = s->marks[1].ns = s->begun_ns;
    if (scrub_counts_keys(r) && h->limits.scrub_ns != 0 && !MUTATION("snapshot_is_not_counted"))
        s->count = COUNT_EXPECTED;
    list_init(&s->unacked);
    row_ranges_init(&s->rows, r->table, &r->lo, &r->hi);
    put_header(r, &s->header);
    if (!snapshot_sends(r)) h->stats.copying++;
    r->copies.sends = s;
    share_rate(h);
    h->copies.count++;
    raft_snapshot_begun(r->raft, to, s->index, s->term);
    send_next(s);
}

void snapshot_on_ack(struct host *h, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    uint64_t partition = reader_u64(&in), from = reader_u64(&in), to = reader_u64(&in), id = reader_u64(&in);
    uint32_t sequence = reader_u32(&in);
    uint8_t status = reader_u8(&in);
    struct replica *r = host_replica(h, partition);
    if (!reader_done(&in) || r == NULL || r->replica_id != to) return;
    for (struct snapshot_send *s = r->copies.sends; s != NULL; s = s->next) {
        if (s->id != id || s->to != from || s->failed) continue;
        s->active_ns = host_now(h);
        if (status == ACK_FAILED) note_refusal(s);
        if (status == ACK_FAILED) send_end(s, false);
        else if (status == ACK_INSTALLED) send_end(s, true);
        else if (status == ACK_LOST) send_again(s, sequence);
        else if (sequence + 1 > s->acked && sequence < s->sequence) {
            for (; s->acked <= sequence; s->acked++) chunk_free(first_chunk(&s->unacked));
            send_next(s);
        }
        return;
    }
}

/* ---- receiving ---- */

struct snapshot_receive {
    struct env_job job;
    struct replica *replica;
    uint64_t from, id;
    store_addr_t from_store;
    struct engine_ingest *ingest;
    uint64_t ticket;
    uint64_t bytes;                            /* on disk, once it is taken in */
    uint64_t replaced_bytes;                   /* of the replica, when it began */
    uint64_t received_bytes, first_room_bytes; /* written by the job */
    struct list chunks;                        /* waiting for the worker */
    struct chunk *current;
    uint32_t next;  /* sequence expected */
    uint32_t taken; /* chunks added to the ingest file */
    bool job_running;
    bool given_up; /* while its job ran */
    bool failed;   /* written by the job */
    uint64_t begun_ns, active_ns;
    struct error err;
    struct relatives relatives; /* as of the first job */
    bool has_parts;             /* each range of `rows` is a part of the ingest; written by the job, as is the next */
    unsigned next_part;
    /* the header */
    uint64_t index, term;
    hlc_t ts;
    struct op_counters counters;
    struct point lo, hi, mark;
    uint64_t plan_epoch, mark_index, gained, into;
    hlc_t split_ts;
    struct raft_config config;
    struct windows windows;
    struct buf applied_key, applied_row;
    struct row_ranges rows;
};

static void ack_to(struct replica *r, store_addr_t store, uint64_t to, uint64_t id, uint32_t sequence,
                   enum ack_status status)
{
    struct host *h = r->host;
    struct buf *b = &h->message;
    buf_clear(b);
    chunk_head(b, r->partition_id, r->replica_id, to, id, sequence);
    buf_put_u8(b, (uint8_t)status);
    mesh_send(h->mesh, store_addr_node(store), store_addr_store(store), MESH_URGENT, MESH_SNAPSHOT_ACK, buf_view(b));
}

static void ack(struct snapshot_receive *s, uint32_t sequence, enum ack_status status)
{
    ack_to(s->replica, s->from_store, s->from, s->id, sequence, status);
}

static void receive_free(struct snapshot_receive *s)
{
    engine_ingest_abort(s->ingest);
    while (!list_empty(&s->chunks)) chunk_free(first_chunk(&s->chunks));
    windows_deinit(&s->windows);
    buf_deinit(&s->applied_key);
    buf_deinit(&s->applied_row);
    row_ranges_deinit(&s->rows);
    s->replica->installing = false;
    s->replica->copies.receive = NULL;
    s->replica->host->copies.count--;
    mem_free(s);
}

static void receive_abort(struct snapshot_receive *s, const char *why)
{
    if (s->job_running) {
        s->given_up = true;
        return;
    }
    diag(DIAG_WARN, "snapshot.aborted partition=%llu from=%llu why=\"%s\"",
         (unsigned long long)s->replica->partition_id, (unsigned long long)s->from, why);
    ack(s, s->next, ACK_FAILED);
    receive_free(s);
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
    return true;
}

static enum status add_windows(struct snapshot_receive *s)
{
    struct buf key = {0}, id = {0}, row = {0};
    enum status st = ST_OK;
    size_t n = 0;
    uint64_t *sessions = mem_alloc((s->windows.sessions.count + 1) * sizeof *sessions);
    for (size_t i = 0; windows_each(&s->windows, &i, &sessions[n]);) n++;
    qsort(sessions, n, sizeof *sessions, compare_u64);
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

/* Worker: brings the new rows into the engine's cache, as far as they are few. The entries that came meanwhile are applied next, all at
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
static bool has_room(struct snapshot_receive *s)
{
    const struct host *h = s->replica->host;
    const struct disk_space *disk = h->options.disk;
    uint64_t room = space_for_reclaiming(h);
    if (s->ingest == NULL) s->first_room_bytes = room;
    s->received_bytes += s->current->rows.n;
    uint64_t spared = disk_exhausted_below(disk);
    if (s->relatives.gives_way) spared += disk_full_below(disk);
    if (s->received_bytes < s->replaced_bytes / 4) spared = MIN(spared, s->first_room_bytes / 2);
    /* RocksDB writes the rows as they come, and the twin with the last ones. */
    uint64_t unwritten = h->env->simulated ? s->received_bytes : s->current->rows.n;
    return unwritten + spared + disk->promised_bytes <= room;
}

/* Worker. Files that replace rows are soon compacted with those, so sharing would gain nothing. */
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

/* Worker. A clone has its parent's heads, with other versions, and the pieces of their long strings (apply/clone.c). */
static enum status add_row(struct snapshot_receive *s, struct bytes key, struct bytes value)
{
    const struct row_range *begun = NULL;
    while (s->has_parts && s->next_part < s->rows.n && bytes_compare(key, buf_view(&s->rows.at[s->next_part].lo)) >= 0)
        begun = &s->rows.at[s->next_part++];
    if (begun != NULL) {
        uint8_t space = key.n > HISTORY_SPACE_AT ? key.p[HISTORY_SPACE_AT] : 0;
        struct ingest_part part = {{key, buf_view(&begun->hi)}, .stamp_at = space == SPACE_HEAD ? KV_VERSION_AT : 0};
        if (space == SPACE_HEAD || space == SPACE_ELEMENT) part.similar = s->relatives.similar;
        enum status st = engine_ingest_begin_part(s->ingest, &part, &s->err);
        if (st != ST_OK) return st;
    }
    return engine_ingest_add(s->ingest, key, value, &s->err);
}

/* Worker: the chunk's rows into the file; with the last, the file into the engine. */
static void receive_run(struct env_job *job)
{
    struct snapshot_receive *s = CONTAINER_OF(job, struct snapshot_receive, job);
    struct engine *engine = s->replica->host->engine;
    enum status st = ST_OK;
    if (!has_room(s)) st = error_set(&s->err, ST_DISK_FULL, "the disk has no room for it");
    if (st == ST_OK && s->ingest == NULL) {
        s->has_parts = s->relatives.has_family && !replaces_rows(s);
        st = engine_ingest_new(engine, &s->ingest, &s->err);
    }
    struct reader in = reader_of(buf_view(&s->current->rows));
    while (st == ST_OK && reader_left(&in) > 0) {
        struct bytes key = reader_lp(&in), value = reader_lp(&in);
        if (in.failed || !row_ranges_have(&s->rows, key))
            st = error_set(&s->err, ST_CORRUPT, "a snapshot chunk holds a row outside of its partition");
        else st = add_row(s, key, value);
    }
    if (st == ST_OK && (s->current->flags & CHUNK_LAST)) {
        st = engine_ingest_add(s->ingest, buf_view(&s->applied_key), buf_view(&s->applied_row), &s->err);
        if (st == ST_OK) st = add_windows(s);
        if (st == ST_OK) {
            for (unsigned i = 0; i < s->rows.n && st == ST_OK && !MUTATION("snapshot_keeps_deleted"); i++)
                st = engine_ingest_clear(s->ingest, buf_view(&s->rows.at[i].lo), buf_view(&s->rows.at[i].hi), &s->err);
        }
        if (st == ST_OK) {
            struct engine_ingest *g = s->ingest;
            s->ingest = NULL;
            host_take_time(s->replica->host, s->ticket);
            st = engine_ingest_finish(g, &s->err);
            s->bytes = host_range_bytes(engine, s->replica->table, &s->lo, &s->hi);
            uint64_t warmed = 0;
            for (unsigned i = 0; i < s->rows.n && st == ST_OK; i++) warm(s->replica->host, &s->rows.at[i], &warmed);
        }
    }
    if (st != ST_OK) s->failed = true;
}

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
    r->applied_ts = r->last_ts = r->write_stamp = s->ts;
    r->counters = s->counters;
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
static void decline(struct snapshot_receive *s, uint32_t sequence)
{
    ack(s, sequence, s->replica->fenced ? ACK_FAILED : ACK_INSTALLED);
    receive_free(s);
}

static void receive_next(struct snapshot_receive *s);

static void receive_done(struct env_job *job)
{
    struct snapshot_receive *s = CONTAINER_OF(job, struct snapshot_receive, job);
    struct replica *r = s->replica;
    struct chunk *c = s->current;
    s->job_running = false;
    s->current = NULL;
    r->jobs--;
    uint32_t sequence = c->sequence;
    bool last = (c->flags & CHUNK_LAST) != 0;
    buf_deinit(&c->rows);
    mem_free(c);
    /* What the engine has taken in is the replica's state, whatever has become of the sender meanwhile. */
    if (s->failed || (s->given_up && !last) || r->dropped || r->host->closing) {
        /* As with any other write. A store that has nothing else to write would refuse every snapshot for ever. */
        if (s->failed && s->err.status == ST_IO) host_fail(r->host, ST_IO, s->err.text);
        receive_abort(s, s->err.text[0] != 0 ? s->err.text : "given up");
        return;
    }
    if (!last) {
        s->taken++;
        ack(s, sequence, ACK_OK);
        receive_next(s);
        return;
    }
    installed(s);
    r->host->space.has_ingested = true;
    if (!s->has_parts) reclaim_note_deletes(r, true);
    diag(DIAG_INFO, "snapshot.installed partition=%llu index=%llu chunks=%u", (unsigned long long)r->partition_id,
         (unsigned long long)s->index, s->next);
    ack(s, sequence, ACK_INSTALLED);
    receive_free(s);
    host_wake(r);
}

static bool is_writing(const struct replica *r)
{
    return r->copies.receive != NULL && (r->copies.receive->job_running || r->copies.receive->taken != 0);
}

/* False: s has been freed, or snapshot_tick tries again. */
static bool may_begin(struct snapshot_receive *s)
{
    s->relatives = relatives_of(s->replica, s->counters.keys, is_writing);
    if (s->replica->applied != 0 || MUTATION("branches_rebuilt_first")) return true;
    /* What took this store's rows may also have cost the parent its leader. But a parent without a majority must not hold its clones up. */
    bool awaits_election = s->relatives.parent_may_come && host_now(s->replica->host) < s->begun_ns + ELECTION_NS;
    if (!s->relatives.parent_is_coming) return !awaits_election && !s->relatives.one_is_writing;
    receive_abort(s, "the table that it was cloned from comes first");
    return false;
}

static void receive_next(struct snapshot_receive *s)
{
    struct replica *r = s->replica;
    struct host *h = r->host;
    if (s->job_running || list_empty(&s->chunks)) return;
    if (s->taken == 0 && !r->installing && !may_begin(s)) return;
    struct chunk *c = first_chunk(&s->chunks);
    if (c->flags & CHUNK_LAST) {
        /* No dirty row of the old state may reach the engine after the new one. */
        struct error err = {0};
        if (!wanted(s)) {
            decline(s, c->sequence);
            return;
        }
        /* From before a split, of which the rest is here already: the sender has yet to apply it. From behind a merge: the copy
         * that this one was to take over goes, for all its rows come with the snapshot. */
        if (r->apply.fetching) return; /* a worker may be reading where it ends; snapshot_tick tries again */
        struct replica *other = point_equal(&s->hi, &r->hi) ? NULL : host_in_the_way(r, &s->lo, &s->hi);
        if (other != NULL) {
            if (other->shape.into == r->partition_id && other->shape.plan_epoch <= s->plan_epoch && !other->dropped)
                host_drop_now(other);
            receive_abort(s, "another partition has some of its slots here");
            return;
        }
        if (point_compare(&r->hi, &s->hi) < 0) r->hi = s->hi; /* nobody else begins there meanwhile */
        host_takes_slots(r);
        r->installing = true;
        permit_suspend(r);
        disk_read_forget(r);
        if (r->apply.fetching || r->apply.reading || rows_flush(h->rows, &err) != ST_OK)
            return; /* snapshot_tick tries again */
    }
    if (c->flags & CHUNK_LAST || pace_may(&h->copies.in, host_now(h))) pace_took(&h->copies.in, c->rows.n);
    else if (!repair_is_too_slow(h, &s->config, r->replica_id, s->received_bytes,
                                 h->ticks.last_ns - MIN(h->ticks.last_ns, s->begun_ns)))
        return; /* likewise */
    link_remove(&c->link);
    s->current = c;
    s->job = (struct env_job){.run = receive_run, .done = receive_done};
    s->job_running = true;
    r->jobs++;
    const struct raft_member *self = raft_config_find(&s->config, r->replica_id);
    if (self != NULL && self->roles != RAFT_LEARNER) host_submit(h, &s->job); /* commits may be waiting for a voter */
    else host_submit_unhurried(h, &s->job, &s->ticket);
}

static struct snapshot_receive *receive_new(struct replica *r, uint64_t from, store_addr_t from_store, uint64_t id)
{
    struct snapshot_receive *s = mem_zalloc(sizeof *s);
    *s = (struct snapshot_receive){.replica = r, .from = from, .from_store = from_store, .id = id};
    s->begun_ns = s->active_ns = host_now(r->host);
    list_init(&s->chunks);
    windows_init(&s->windows, r->host->limits.window_sessions_max);
    row_system(&s->applied_key, r->partition_id, SYSTEM_APPLIED, BYTES_LIT(""));
    r->copies.receive = s;
    r->host->copies.count++;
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

void snapshot_on_chunk(struct host *h, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    uint64_t partition = reader_u64(&in), from = reader_u64(&in), to = reader_u64(&in), id = reader_u64(&in);
    uint32_t sequence = reader_u32(&in);
    uint8_t flags = reader_u8(&in);
    struct replica *r = host_replica(h, partition);
    if (in.failed || (flags & ~CHUNK_FLAGS) != 0 || r == NULL || r->replica_id != to || (r->stopped && !r->fenced))
        return;
    struct snapshot_receive *s = r->copies.receive;
    if (flags & CHUNK_FIRST) {
        store_addr_t from_store = replica_leader_store(r);
        if (s != NULL && s->id != id) receive_abort(s, "another one began");
        if (r->copies.receive != NULL || from_store == 0 || store_addr_node(from_store) != f->from_node) return;
        s = receive_new(r, from, from_store, id);
        if (!read_header(s, &in, (flags & CHUNK_HISTORY) != 0)) {
            receive_abort(s, "its header can't be read");
            return;
        }
        encode_new_applied(s);
        if ((s->index <= r->applied && !r->fenced) || !wanted(s)) {
            decline(s, sequence);
            return;
        }
    }
    bool known = s != NULL && s->id == id && s->from == from;
    if (!known && (flags & CHUNK_PROBE)) {
        store_addr_t from_store = replica_leader_store(r);
        if (store_addr_node(from_store) == f->from_node) ack_to(r, from_store, from, id, sequence, ACK_FAILED);
    }
    if (!known || s->given_up) return;
    s->active_ns = host_now(h);
    if (sequence > s->next) {
        if (MUTATION("copy_not_resumed")) receive_abort(s, "a chunk was lost");
        else if (flags & CHUNK_PROBE) ack(s, s->next, ACK_LOST);
        return;
    }
    if (flags & CHUNK_PROBE) ack(s, s->taken - 1, ACK_OK); /* with none taken it says only that this end is alive */
    if (sequence != s->next || (flags & CHUNK_PROBE)) return;
    struct chunk *c = mem_zalloc(sizeof *c);
    c->sequence = sequence;
    c->flags = flags;
    buf_put_bytes(&c->rows, reader_bytes(&in, reader_left(&in)));
    list_push_back(&s->chunks, &c->link);
    s->next++;
    receive_next(s);
    host_wake(r); /* what it waits for now decides when a tick looks at it */
}

/* ---- time ---- */

void snapshot_tick(struct replica *r, uint64_t now)
{
    for (struct snapshot_send *s = r->copies.sends, *next; s != NULL; s = next) {
        next = s->next;
        if (s->job_running) continue;
        if (s->unsent) send_chunk(s);
        else send_next(s);
        bool rests = s->joins && r->copies_held && now > r->copies.held_ns + HELD_NS;
        if (is_silent(s->begun_ns, s->active_ns, now) || rests) send_end(s, false);
        else if (!s->unsent && now > MAX(s->active_ns, s->probed_ns) + PROBE_NS) send_probe(s);
    }
    if (r->copies.receive == NULL) return;
    if (is_silent(r->copies.receive->begun_ns, r->copies.receive->active_ns, now))
        receive_abort(r->copies.receive, "the sender fell silent");
    else receive_next(r->copies.receive);
}

void snapshot_abort_all(struct replica *r)
{
    for (struct snapshot_send *s = r->copies.sends, *next; s != NULL; s = next) {
        next = s->next;
        send_end(s, false);
    }
    if (r->dropped && r->copies.receive != NULL) receive_abort(r->copies.receive, "the replica is dropped");
}

void snapshot_free_all(struct replica *r)
{
    while (r->copies.sends != NULL) send_free(r->copies.sends);
    if (r->copies.receive != NULL) receive_free(r->copies.receive);
}

/* ---- checking ---- */

const char *replica_copies_check(const struct replica *r)
{
    bool are_own = r->copies.receive == NULL || r->copies.receive->replica == r;
    for (const struct snapshot_send *s = r->copies.sends; s != NULL; s = s->next) are_own = are_own && s->replica == r;
    return are_own ? NULL : "copies: it lists another replica's snapshot";
}

static unsigned count_copies(const struct replica *r)
{
    unsigned count = r->copies.receive != NULL;
    for (const struct snapshot_send *s = r->copies.sends; s != NULL; s = s->next) count++;
    return count;
}

const char *host_copies_check(const struct host *h)
{
    struct replica *r;
    unsigned count = 0;
    for (size_t i = 0; host_each_replica(h, &i, &r);) count += count_copies(r);
    for (const struct link *k = list_first(&h->drop.waiting); k != NULL; k = list_next(&h->drop.waiting, k))
        count += count_copies(CONTAINER_OF(k, struct replica, busy));
    return count != h->copies.count ? "copies: the store miscounts its snapshots" : NULL;
}
