/* content_write.c - cuts new content into chunks and stores them, under a ticket that keeps the collector away.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "blob/chunk/chunk.h"
#include "blob/chunk/content.h"
#include "blob/rows.h"
#include "blob/service_internal.h"
#include "data/shares.h"

enum {
    IN_FLIGHT_MAX = 2,
    ROWS_PER_COMMIT = 16, /* the archive of backups stores chunks from then on, and waits for the last ones */
    DIGESTS_MAX = 4,
};

/* ---- extents ---- */

/*   varint   bytes of content
 *   varint   bytes of each chunk; 0: the content follows here
 *   …        the content, or the 16 bytes of the blob's id
 *   …        the note, after its length as a varint */
void extent_put(struct buf *list, const struct extent *e)
{
    buf_put_varint(list, e->size);
    buf_put_varint(list, e->chunk_bytes);
    buf_put_bytes(list, e->chunk_bytes == 0 ? e->data : bytes_of(e->blob.bytes, sizeof e->blob.bytes));
    buf_put_lp(list, e->note);
}

bool extent_next(struct bytes *list, struct extent *out)
{
    struct reader r = reader_of(*list);
    struct extent e = {.size = reader_varint(&r)};
    uint64_t chunk_bytes = reader_varint(&r);
    e.chunk_bytes = (uint32_t)chunk_bytes;
    if (chunk_bytes == 0) e.data = reader_bytes(&r, (size_t)e.size);
    else reader_take(&r, e.blob.bytes, sizeof e.blob.bytes);
    e.note = reader_lp(&r);
    if (r.failed || chunk_bytes > CHUNK_BYTES_MAX) return false;
    *list = reader_bytes(&r, reader_left(&r));
    *out = e;
    return true;
}

/* ---- tickets ---- */

static enum status put_ticket(struct blob_client *c, struct blob_id blob, enum ticket_state state, uint64_t lifetime_ns)
{
    uint8_t key[TICKET_KEY_BYTES], value[TICKET_VALUE_BYTES];
    ticket_key(blob, key);
    ticket_encode((struct ticket){state, blob_wall_ms(c) + lifetime_ns / NS_PER_MS}, value);
    return blob_put(c, bytes_of(key, sizeof key), bytes_of(value, sizeof value));
}

/* The writer and the collector both lock the ticket before they change it, so only one of them gets the blob. */
static enum status lock_upload_ticket(struct blob_client *c, struct blob_id blob)
{
    uint8_t key[TICKET_KEY_BYTES];
    struct data_value found;
    struct ticket ticket;
    ASSERT(txn_active(c->session)); /* or the lock would end with the read */
    ticket_key(blob, key);
    enum status st = blob_get(c, bytes_of(key, sizeof key), DATA_EXCLUSIVE, &found);
    if (st != ST_OK || (found.found && ticket_decode(found.value, &ticket) && ticket.state == TICKET_UPLOADING))
        return st;
    return error_set(&c->err, ST_UNAVAILABLE, "the upload stalled for so long that its data was freed; send it again");
}

enum status content_adopt(struct blob_client *c, struct bytes extents)
{
    uint8_t key[TICKET_KEY_BYTES];
    enum status st = ST_OK;
    ASSERT(txn_active(c->session)); /* blob invariant 2 */
    for (struct extent e; st == ST_OK && extent_next(&extents, &e);) {
        if (e.chunk_bytes == 0) continue;
        ticket_key(e.blob, key);
        st = lock_upload_ticket(c, e.blob);
        if (st == ST_OK) st = blob_delete(c, bytes_of(key, sizeof key));
    }
    return st;
}

enum status content_release(struct blob_client *c, struct bytes extents)
{
    enum status st = ST_OK;
    ASSERT(txn_active(c->session)); /* blob invariant 2 */
    for (struct extent e; st == ST_OK && extent_next(&extents, &e);)
        if (e.chunk_bytes != 0) st = put_ticket(c, e.blob, TICKET_DELETED, c->service->options.limits.free_after_ns);
    return st;
}

enum status content_convert(struct blob_client *c, struct bytes extents, struct layout wanted)
{
    uint8_t key[CONVERSION_KEY_BYTES];
    struct buf value = {0};
    enum status st = ST_OK;
    ASSERT(txn_active(c->session));
    if (MUTATION("moved_file_keeps_layout")) return ST_OK;
    for (struct extent e; st == ST_OK && extent_next(&extents, &e);) {
        if (e.chunk_bytes == 0) continue;
        conversion_key(e.blob, key);
        buf_clear(&value);
        conversion_encode(wanted, env_random_u64(c->service->env), &value);
        st = blob_put(c, bytes_of(key, sizeof key), buf_view(&value));
    }
    buf_deinit(&value);
    return st;
}

/* ---- the writer ---- */

struct flight {
    struct child child;
    struct content_writer *writer;
    struct buf stripe; /* n: the chunk's bytes; 0: the flight is unused */
    uint32_t index;
    struct chunk_row row;
    enum status status;
    struct error err;
};

struct content_writer {
    struct blob_client *client;
    const struct blob_limits *limits;
    struct layout layout;
    struct blob_id blob;
    bool has_ticket; /* or may have */
    uint64_t size, renewed_ns;
    struct buf filling;
    struct flight flights[IN_FLIGHT_MAX];
    uint32_t launched, committed; /* chunks that were sent on their way; those whose rows are committed */
    struct buf rows;              /* of stored chunks, not committed yet: key and value, each after its length */
    size_t row_count;
    struct digest digests[DIGESTS_MAX];
    size_t digest_count;
    struct child hasher; /* hashes one chunk at a time, while the next is being filled */
    struct bytes hashing;
};

struct content_writer *content_writer_new(struct blob_client *c, struct layout layout)
{
    struct content_writer *w = mem_zalloc(sizeof *w);
    ASSERT(layout_valid(layout));
    w->client = c;
    w->limits = &c->service->options.limits;
    w->layout = layout;
    content_want_digest(w, DIGEST_MD5);
    return w;
}

static const struct digest *find_digest(const struct content_writer *w, enum digest_kind kind)
{
    for (size_t i = 0; i < w->digest_count; i++)
        if (w->digests[i].kind == kind) return &w->digests[i];
    return NULL;
}

void content_want_digest(struct content_writer *w, enum digest_kind kind)
{
    if (find_digest(w, kind) != NULL) return;
    ASSERT(w->size == 0 && w->digest_count < DIGESTS_MAX);
    digest_init(&w->digests[w->digest_count++], kind);
}

struct digest_value content_digest(const struct content_writer *w, enum digest_kind kind)
{
    const struct digest *digest = find_digest(w, kind);
    ASSERT(digest != NULL);
    return digest_result(digest);
}

/* MD5 is as slow as all others together, so it gets a worker of its own. */
static void hash_md5(void *arg)
{
    struct content_writer *w = arg;
    digest_update(&w->digests[0], w->hashing);
}

static void hash_others(void *arg)
{
    struct content_writer *w = arg;
    for (size_t i = 1; i < w->digest_count; i++) digest_update(&w->digests[i], w->hashing);
}

struct hashing {
    struct child child;
    struct content_writer *writer;
};

static void run_hash_others(struct child *child)
{
    struct content_writer *w = CONTAINER_OF(child, struct hashing, child)->writer;
    blob_compute(w->client, w->hashing.n, hash_others, w);
}

static void hash(struct content_writer *w)
{
    struct hashing others = {.writer = w};
    if (w->hashing.n <= w->limits->inline_bytes) hash_others(w);
    else if (w->digest_count > 1) child_start(w->client->service->options.data, &others.child, run_hash_others);
    blob_compute(w->client, w->hashing.n, hash_md5, w);
    child_wait(&others.child);
}

static void run_hasher(struct child *child) { hash(CONTAINER_OF(child, struct content_writer, hasher)); }

static enum status commit_rows_body(struct blob_client *c, void *ctx)
{
    struct content_writer *w = ctx;
    struct reader rows = reader_of(buf_view(&w->rows));
    enum status st = lock_upload_ticket(c, w->blob);
    if (st == ST_OK) st = put_ticket(c, w->blob, TICKET_UPLOADING, w->limits->upload_expiry_ns);
    while (st == ST_OK && reader_left(&rows) > 0) {
        struct bytes key = reader_lp(&rows), value = reader_lp(&rows);
        st = blob_put(c, key, value);
    }
    return st;
}

/* Commits the rows of the chunks stored so far, and renews the ticket. */
static enum status commit_rows(struct content_writer *w)
{
    w->renewed_ns = service_now_ns(w->client->service);
    enum status st = blob_transact(w->client, BLOB_LATEST, commit_rows_body, w);
    if (st == ST_OK) w->committed += (uint32_t)w->row_count;
    ASSERT(w->committed <= w->launched);
    buf_clear(&w->rows);
    w->row_count = 0;
    /* Whatever became of these rows, the file has not been written. */
    return st == ST_OUTCOME_UNKNOWN ? ST_UNAVAILABLE : st;
}

static void fly(struct child *child)
{
    struct flight *f = CONTAINER_OF(child, struct flight, child);
    struct content_writer *w = f->writer;
    ASSERT(w->has_ticket); /* blob invariant 3 */
    f->status = chunk_store(w->client->service->shared, (struct chunk_id){w->blob, f->index}, w->layout, f->stripe.p,
                            f->stripe.n, &f->row, &f->err);
}

static enum status land(struct content_writer *w, struct flight *f)
{
    uint8_t key[CHUNK_KEY_BYTES];
    struct buf value = {0};
    child_wait(&f->child);
    if (f->stripe.n == 0) return ST_OK;
    buf_clear(&f->stripe);
    if (f->status != ST_OK) return error_set(&w->client->err, f->status, "%s", f->err.text);
    chunk_key((struct chunk_id){w->blob, f->index}, key);
    chunk_row_encode(&f->row, &value);
    buf_put_lp(&w->rows, bytes_of(key, sizeof key));
    buf_put_lp(&w->rows, buf_view(&value));
    buf_deinit(&value);
    return ++w->row_count >= ROWS_PER_COMMIT ? commit_rows(w) : ST_OK;
}

static enum status take_ticket(struct content_writer *w)
{
    ASSERT(!w->has_ticket && w->launched == 0);
    blob_random(w->client, w->blob.bytes, sizeof w->blob.bytes);
    w->has_ticket = true;
    w->renewed_ns = service_now_ns(w->client->service);
    enum status st = put_ticket(w->client, w->blob, TICKET_UPLOADING, w->limits->upload_expiry_ns);
    return st == ST_OUTCOME_UNKNOWN ? ST_UNAVAILABLE : st;
}

/* Sends the chunk that has been filled on its way, and hashes it meanwhile. */
static enum status launch(struct content_writer *w)
{
    struct flight *f = &w->flights[w->launched % IN_FLIGHT_MAX];
    ASSERT(w->filling.cap >= chunk_stripe_bytes(w->layout, w->filling.n));
    child_wait(&w->hasher);
    w->hashing = buf_view(&w->filling);
    child_start(w->client->service->options.data, &w->hasher, run_hasher);
    enum status st = w->has_ticket ? land(w, f) : take_ticket(w);
    if (st != ST_OK) return st;
    struct buf spare = f->stripe;
    *f = (struct flight){.writer = w, .stripe = w->filling, .index = w->launched++};
    w->filling = spare;
    child_start(w->client->service->options.data, &f->child, fly);
    return ST_OK;
}

enum status content_write(struct content_writer *w, struct bytes data)
{
    w->size += data.n;
    enum status st = share_check_own_storage(data_of(w->client->session), w->size, &w->client->err);
    if (st != ST_OK) w->client->fault = BLOB_NO_DETAIL;
    while (st == ST_OK && data.n > 0) {
        size_t n = MIN(data.n, w->limits->chunk_bytes - w->filling.n);
        if (w->size > w->limits->inline_bytes)
            buf_reserve(&w->filling, chunk_stripe_bytes(w->layout, w->limits->chunk_bytes) - w->filling.n);
        buf_put(&w->filling, data.p, n);
        data = bytes_of(data.p + n, data.n - n);
        if (w->filling.n == w->limits->chunk_bytes) st = launch(w);
    }
    if (st == ST_OK && w->has_ticket &&
        service_now_ns(w->client->service) - w->renewed_ns > w->limits->upload_expiry_ns / 4)
        st = commit_rows(w);
    return st;
}

enum status content_sink(void *writer, struct bytes data) { return content_write(writer, data); }

enum status content_finish(struct content_writer *w, struct extent *out)
{
    if (w->size <= w->limits->inline_bytes) {
        w->hashing = buf_view(&w->filling);
        hash(w);
        *out = (struct extent){.size = w->size, .data = buf_view(&w->filling)};
        return ST_OK;
    }
    enum status st = w->filling.n != 0 ? launch(w) : ST_OK;
    for (size_t i = 0; st == ST_OK && i < IN_FLIGHT_MAX; i++) st = land(w, &w->flights[i]);
    if (st == ST_OK && w->row_count != 0) st = commit_rows(w);
    child_wait(&w->hasher);
    if (st != ST_OK) return st;
    ASSERT(w->committed == (w->size + w->limits->chunk_bytes - 1) / w->limits->chunk_bytes); /* blob invariant 1 */
    *out = (struct extent){.size = w->size, .chunk_bytes = w->limits->chunk_bytes, .blob = w->blob};
    return ST_OK;
}

static enum status abandon_body(struct blob_client *c, void *ctx)
{
    struct content_writer *w = ctx;
    enum status st = lock_upload_ticket(c, w->blob);
    return st == ST_OK ? put_ticket(c, w->blob, TICKET_FREEING, 0) : st;
}

void content_writer_free(struct content_writer *w, bool adopted)
{
    if (w == NULL) return;
    child_wait(&w->hasher);
    for (size_t i = 0; i < IN_FLIGHT_MAX; i++) {
        child_wait(&w->flights[i].child);
        buf_deinit(&w->flights[i].stripe);
    }
    if (w->has_ticket && !adopted) { /* if this fails too, the ticket expires */
        struct blob_client other;
        blob_client_fork(&other, w->client->service, w->client->session);
        data_set_deadline(other.session, NS_PER_S);
        blob_transact(&other, BLOB_LATEST, abandon_body, w);
        blob_client_close(&other);
    }
    buf_deinit(&w->filling);
    buf_deinit(&w->rows);
    mem_free(w);
}
