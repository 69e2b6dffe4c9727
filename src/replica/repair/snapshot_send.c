/* snapshot_send.c - one stream of a snapshot's chunks, from some key to the end. See snapshot_internal.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A worker reads and compresses chunk after chunk, with at most `snapshot_window` of them not acknowledged. pace.h and repair_rate.h
 * decide how fast. */
#include <lz4.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "replica/repair/repair_rate.h"
#include "replica/repair/snapshot_internal.h"

#define DOUBT_FACTOR    10 /* times as long as its copy took, a sender waits for a scrub, which rests between rows */
#define DOUBT_MAX_NS    (600 * NS_PER_S)
/* An iterator reads further ahead the longer it lives, but keeps the engine's files and memtables. */
#define ITERATOR_CHUNKS 64u
#define ESTIMATE_CHUNKS 16u /* between two estimates of the copy's size */

struct snapshot_send {
    struct env_job job;
    struct snapshot_source *source; /* a reference; its `send` is another once this one has ended */
    uint64_t id;
    bool is_first, is_local;  /* the stream begins with the header; it has only that */
    uint32_t sequence, acked; /* chunks sent, acknowledged */
    struct list unacked;      /* those between */
    bool job_running, unsent;
    bool is_paced; /* the chunk at hand */
    uint64_t begun_ns, read_ns;
    uint64_t sent_ns;        /* of the last chunk or probe */
    uint64_t doubt_until_ns; /* the last chunk waits until then */

    /* The job's, while it runs. */
    unsigned range;           /* of the source's rows: it is in this one … */
    struct buf position;      /* … at this key; empty: at its beginning */
    struct engine_iter *iter; /* NULL, or at that position */
    struct buf rows, chunk;
    struct snapshot_progress progress;                          /* with the chunk at hand */
    uint64_t stored_bytes;                                      /* of all the rows, on this store's disk */
    enum { COUNT_IGNORED, COUNT_EXPECTED, COUNT_IS_OFF } count; /* whether the source's keys_all were read */
    bool read_all, failed;
};

/* ---- on the worker ---- */

static void close_iter(struct snapshot_send *s)
{
    if (s->iter != NULL) engine_iter_free(s->iter);
    s->iter = NULL;
}

static void open_iter(struct snapshot_send *s)
{
    const struct replica *r = s->source->replica;
    const struct row_range *range = &s->source->rows.at[s->range];
    s->iter = engine_iter_new(r->host->engine, s->source->snapshot, buf_view(&range->lo), buf_view(&range->hi),
                              ENGINE_DISK);
    if (bytes_compare(buf_view(&s->position), buf_view(&range->lo)) <= 0) engine_iter_first(s->iter);
    else engine_iter_seek(s->iter, buf_view(&s->position));
    if (MUTATION("snapshot_skips_a_row") && r->table != TABLE_CATALOG && engine_iter_valid(s->iter))
        engine_iter_next(s->iter);
}

/* The next rows of the present range. */
static void read_range(struct snapshot_send *s, size_t bytes_max)
{
    struct error err = {0};
    if (s->iter == NULL) open_iter(s);
    for (; engine_iter_valid(s->iter) && s->rows.n < bytes_max; engine_iter_next(s->iter)) {
        struct bytes key = engine_iter_key(s->iter);
        buf_put_lp(&s->rows, key);
        buf_put_lp(&s->rows, engine_iter_value(s->iter));
        s->progress.keys += snapshot_is_head(key);
    }
    buf_clear(&s->position);
    if (engine_iter_valid(s->iter)) {
        buf_put_bytes(&s->position, engine_iter_key(s->iter));
        return;
    }
    s->failed = engine_iter_status(s->iter, &err) != ST_OK;
    s->range++;
    close_iter(s);
}

static uint64_t stored_bytes_from(const struct snapshot_source *source, unsigned range, struct bytes position)
{
    uint64_t bytes = 0;
    for (const struct row_range *r = source->rows.at + range; r < source->rows.at + source->rows.n; r++) {
        struct bytes lo = bytes_compare(position, buf_view(&r->lo)) > 0 ? position : buf_view(&r->lo);
        bytes += engine_range_bytes(source->replica->host->engine, lo, buf_view(&r->hi));
    }
    return bytes;
}

/* The rest will be about as large as it is on the disk, corrected by how the rows so far compare with their room there. Rows that are
 * in a memtable, or that a branch shares, take no room, and then the number of keys tells more. */
static uint64_t estimate_rest(struct snapshot_send *s)
{
    uint64_t left = stored_bytes_from(s->source, s->range, buf_view(&s->position));
    if (s->stored_bytes == 0) s->stored_bytes = stored_bytes_from(s->source, 0, (struct bytes){0});
    double sent = (double)s->progress.bytes, passed = (double)(s->stored_bytes - MIN(s->stored_bytes, left));
    double inertia = (double)s->stored_bytes / 16 + 1; /* so that the first few rows do not decide */
    double by_size = (double)left * (sent + inertia) / (passed + inertia);
    uint64_t keys = s->progress.keys, keys_left = s->source->keys_all - MIN(s->source->keys_all, keys);
    if (sent <= 2 * passed || keys == 0) return (uint64_t)by_size;
    return (uint64_t)MAX(by_size, sent / (double)keys * (double)keys_left);
}

static void pack(struct bytes rows, struct buf *out)
{
    size_t from = out->n;
    int size = 0;
    if (rows.n != 0 && rows.n <= LZ4_MAX_INPUT_SIZE) {
        buf_put_varint(out, rows.n);
        buf_reserve(out, rows.n);
        size = LZ4_compress_default((const char *)rows.p, (char *)out->p + out->n, (int)rows.n, (int)rows.n);
    }
    if (size > 0) {
        out->n += (size_t)size;
        return;
    }
    out->n = from;
    buf_put_varint(out, 0);
    buf_put_bytes(out, rows);
}

static uint8_t flags_of_chunk(const struct snapshot_send *s)
{
    unsigned flags = (s->source->has_notes ? CHUNK_PACKED : 0) | (s->read_all && !s->is_local ? CHUNK_LAST : 0);
    if (s->is_first && s->sequence == 0)
        flags |= CHUNK_FIRST | (s->source->has_history ? CHUNK_HISTORY : 0) | (s->is_local ? CHUNK_LOCAL : 0);
    return (uint8_t)flags;
}

static void put_chunk(struct snapshot_send *s)
{
    const struct snapshot_source *source = s->source;
    uint8_t flags = flags_of_chunk(s);
    snapshot_put_head(&s->chunk, source->replica, source->receiver.replica_id, s->id, s->sequence);
    buf_put_u8(&s->chunk, flags);
    if (flags & CHUNK_FIRST) buf_put_bytes(&s->chunk, buf_view(&source->header));
    if ((flags & CHUNK_FIRST) && (flags & CHUNK_PACKED))
        changed_rows_put_copy(&source->changed_rows, source->replica->host->engine, source->snapshot, &s->chunk);
    size_t estimate_at = s->chunk.n;
    if (flags & CHUNK_PACKED) buf_put_u64(&s->chunk, 0);
    if (flags & CHUNK_PACKED) pack(buf_view(&s->rows), &s->chunk);
    else buf_put_bytes(&s->chunk, buf_view(&s->rows));
    s->progress.bytes += s->chunk.n;
    if (flags & CHUNK_LAST) s->progress.bytes_all = s->progress.bytes;
    else if (s->sequence < ESTIMATE_CHUNKS || s->sequence % ESTIMATE_CHUNKS == 0)
        s->progress.bytes_all = s->progress.bytes + estimate_rest(s);
    if (flags & CHUNK_PACKED) put_u64(s->chunk.p + estimate_at, s->progress.bytes_all);
}

static void send_run(struct env_job *job)
{
    struct snapshot_send *s = CONTAINER_OF(job, struct snapshot_send, job);
    const struct snapshot_source *source = s->source;
    size_t bytes_max = s->is_local ? 0 : source->replica->host->limits.snapshot_chunk_bytes;
    s->failed = false;
    buf_clear_keep(&s->rows, 2 * bytes_max);
    if (s->sequence % ITERATOR_CHUNKS == 0) close_iter(s);
    while (!s->failed && s->range < source->rows.n && s->rows.n < bytes_max) read_range(s, bytes_max);
    if (s->failed) return;
    bool is_at_end = s->range == source->rows.n;
    if (is_at_end && s->count == COUNT_EXPECTED && s->progress.keys != source->keys_all) s->count = COUNT_IS_OFF;
    /* In doubt, the last chunk is a further one, without rows. */
    s->read_all = s->is_local || (is_at_end && s->count != COUNT_IS_OFF);
    put_chunk(s);
}

/* ---- beginning and ending ---- */

static bool sends_any(const struct replica *r)
{
    const struct snapshot_source *source = r->copies.sources;
    while (source != NULL && source->send == NULL) source = source->next;
    return source != NULL;
}

static struct snapshot_send *send_new(struct snapshot_source *source, uint64_t id)
{
    struct host *h = source->replica->host;
    struct snapshot_send *s = mem_alloc(sizeof *s);
    ASSERT(source->send == NULL);
    *s = (struct snapshot_send){.source = source, .id = id, .count = COUNT_EXPECTED};
    s->begun_ns = s->sent_ns = host_now(h);
    list_init(&s->unacked);
    h->stats.copying += !sends_any(source->replica);
    h->copies.count++;
    source->send = s;
    source->refs++;
    snapshot_share_rates(h);
    return s;
}

static void send_free(struct snapshot_send *s)
{
    close_iter(s);
    snapshot_source_unref(s->source);
    while (!list_empty(&s->unacked)) snapshot_chunk_free(snapshot_chunk_first(&s->unacked));
    buf_deinit(&s->position);
    buf_deinit(&s->rows);
    buf_deinit(&s->chunk);
    mem_free(s);
}

void snapshot_send_end(struct snapshot_source *source)
{
    struct snapshot_send *s = source->send;
    struct host *h = source->replica->host;
    if (s == NULL) return;
    source->send = NULL;
    h->copies.count--;
    h->stats.copying -= !sends_any(source->replica);
    snapshot_share_rates(h);
    if (!s->job_running) send_free(s); /* else its job's done does */
}

/* ---- chunks ---- */

static enum status send_frame(const struct snapshot_send *s, const struct buf *frame)
{
    store_addr_t to = s->source->receiver.store;
    return mesh_send(s->source->replica->host->mesh, store_addr_node(to), store_addr_store(to), MESH_BULK,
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

static void send_probe(struct snapshot_send *s)
{
    struct replica *r = s->source->replica;
    struct buf *b = &r->host->message;
    snapshot_put_head(b, r, s->source->receiver.replica_id, s->id, s->sequence);
    buf_put_u8(b, CHUNK_PROBE);
    (void)!send_frame(s, b);
    s->sent_ns = host_now(r->host);
}

static void send_next(struct snapshot_send *s);

static void send_chunk(struct snapshot_send *s)
{
    struct host *h = s->source->replica->host;
    s->unsent = send_frame(s, &s->chunk) == ST_OVERLOADED;
    if (s->unsent) return; /* snapshot_send_tick tries again */
    s->sent_ns = host_now(h);
    s->source->has_sent = true;
    if (!s->source->is_answered) s->source->heard_ns = s->sent_ns; /* the wait for an answer begins */
    snapshot_source_note_progress(s->source, s->progress);
    h->stats.copied_bytes += s->chunk.n;
    if (s->is_paced) pace_took(&h->copies.out, s->chunk.n);
    struct chunk *sent = mem_copy(&(struct chunk){.sequence = s->sequence++, .rows = s->chunk}, sizeof *sent);
    list_push_back(&s->unacked, &sent->link);
    s->chunk = (struct buf){0};
    send_next(s);
}

/* False if no scrub can clear the rows: some are another source's, or this one does not lead. */
static bool begin_doubt(struct snapshot_send *s)
{
    struct replica *r = s->source->replica;
    uint64_t now = host_now(r->host);
    diag(DIAG_WARN, "snapshot.doubted partition=%llu index=%llu keys=%llu expected=%llu",
         (unsigned long long)r->partition_id, (unsigned long long)s->source->index,
         (unsigned long long)s->progress.keys, (unsigned long long)s->source->keys_all);
    r->scrub.is_wanted = true;
    s->count = COUNT_IGNORED;
    s->doubt_until_ns = now + MIN(MAX(DOUBT_FACTOR * (now - s->begun_ns), IDLE_NS), DOUBT_MAX_NS);
    return s->is_first && replica_leads(r);
}

bool snapshot_send_is_in_doubt(const struct snapshot_send *s)
{
    return host_now(s->source->replica->host) < s->doubt_until_ns;
}
void snapshot_send_end_doubt(struct snapshot_send *s) { s->doubt_until_ns = 0; }

static void send_done(struct env_job *job)
{
    struct snapshot_send *s = CONTAINER_OF(job, struct snapshot_send, job);
    struct snapshot_source *source = s->source;
    struct replica *r = source->replica;
    s->job_running = false;
    r->jobs--;
    if (source->send != s) {
        send_free(s);
    } else if (r->host->closing) {
        snapshot_source_end(source, COPY_GIVEN_UP);
    } else if (s->failed || snapshot_source_is_unfit(source) || (s->count == COUNT_IS_OFF && !begin_doubt(s))) {
        snapshot_source_spoil(source);
    } else {
        send_chunk(s);
    }
}

static bool may_read(struct snapshot_send *s, uint64_t now)
{
    const struct snapshot_source *source = s->source;
    struct host *h = source->replica->host;
    struct raft_view view;
    if (s->job_running || s->read_all || s->unsent || s->sequence - s->acked >= h->limits.snapshot_window ||
        snapshot_source_rests(source) || now < s->doubt_until_ns)
        return false;
    raft_view(source->replica->raft, &view);
    uint64_t lately = source->progress.bytes - MIN(source->progress.bytes, source->marks[0].bytes);
    s->is_paced = pace_may(&h->copies.out, now);
    return s->is_paced ||
           repair_is_too_slow(h, view.config, source->receiver.replica_id, lately, now - source->marks[0].ns);
}

/* The key may lie in any range, or between two. */
static void skip_ranges_below_position(struct snapshot_send *s)
{
    const struct row_ranges *rows = &s->source->rows;
    while (s->range < rows->n && bytes_compare(buf_view(&s->position), buf_view(&rows->at[s->range].hi)) >= 0)
        s->range++;
}

/* snapshot_send_tick tries again if nothing can be read now. */
static void send_next(struct snapshot_send *s)
{
    struct replica *r = s->source->replica;
    uint64_t now = host_now(r->host);
    if (!snapshot_source_take_state(s->source) || !may_read(s, now)) return;
    if (!s->source->counts_keys || (!s->is_first && MUTATION("continued_copy_is_not_counted")))
        s->count = COUNT_IGNORED;
    skip_ranges_below_position(s);
    s->job = (struct env_job){.run = send_run, .done = send_done};
    s->job_running = true;
    s->failed = true; /* unless the job runs */
    s->read_ns = now;
    r->jobs++;
    host_submit(r->host, &s->job);
}

void snapshot_send_begin(struct snapshot_source *source, bool is_local)
{
    struct snapshot_send *s = send_new(source, source->id);
    s->is_first = true;
    s->is_local = is_local;
    send_next(s);
}

void snapshot_send_continue(struct snapshot_source *source, const struct snapshot_note *note)
{
    if (source->send != NULL && source->send->id == note->stream_id) return;
    snapshot_send_end(source);
    snapshot_source_take_state(source);
    if (source->state == STATE_MISSED || source->replica->stopped) {
        snapshot_source_decline(source, note->stream_id);
        return;
    }
    struct snapshot_send *s = send_new(source, note->stream_id);
    s->progress = note->progress;
    buf_put_bytes(&s->position, note->last_key);
    if (note->last_key.n != 0) buf_put_u8(&s->position, 0);
    send_probe(s); /* so that the receiver asks nobody else */
    send_next(s);
}

void snapshot_send_on_ack(struct snapshot_source *source, uint64_t id, uint32_t sequence, enum snapshot_word word)
{
    struct snapshot_send *s = source->send;
    if (s == NULL || s->id != id) return;
    if (word == ACK_FAILED || word == ACK_INSTALLED || (word == ACK_DISMISSED && !source->is_answered)) {
        snapshot_source_end(source, word == ACK_INSTALLED ? COPY_INSTALLED : COPY_REFUSED);
        return;
    }
    source->heard_ns = host_now(source->replica->host);
    source->is_answered = true;
    if (word == ACK_DISMISSED) {
        snapshot_send_end(source);
    } else if (word == ACK_LOST) {
        send_again(s, sequence);
    } else if (sequence + 1 > s->acked && sequence < s->sequence) {
        for (; s->acked <= sequence; s->acked++) snapshot_chunk_free(snapshot_chunk_first(&s->unacked));
        send_next(s);
    }
}

void snapshot_send_tick(struct snapshot_source *source, uint64_t now)
{
    struct snapshot_send *s = source->send;
    if (!s->job_running && now > s->read_ns + PROBE_NS) close_iter(s);
    if (s->unsent) send_chunk(s);
    else send_next(s);
    bool lacks_state = source->state == STATE_MISSED || (source->state == STATE_AWAITED && now > s->begun_ns + IDLE_NS);
    if (lacks_state && s->is_first) {
        snapshot_source_end(source, COPY_GIVEN_UP);
    } else if (lacks_state) {
        snapshot_source_decline(source, s->id);
        snapshot_send_end(source);
    } else if (!s->unsent && (s->sequence != 0 || !s->is_first) && now > s->sent_ns + PROBE_NS) {
        send_probe(s);
    }
}
