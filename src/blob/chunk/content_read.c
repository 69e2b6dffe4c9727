/* content_read.c - reads a range of a file's content, ahead of its consumer: by one window, or by several if they are cold.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "blob/chunk/chunk.h"
#include "blob/chunk/content.h"
#include "blob/cold/cold.h"
#include "blob/rows.h"
#include "blob/service_internal.h"

enum { ROWS_AHEAD = 16, ATTEMPTS_MAX = 4, PLAIN_WINDOWS = 2, WINDOWS_MAX = 10 };

#define RETRY_NS (300 * NS_PER_MS)

/* Reads the rows of `count` consecutive chunks. */
static enum status get_chunk_rows(struct blob_client *c, const struct extent *extent, uint32_t first, size_t count,
                                  struct chunk_row *out)
{
    uint8_t storage[ROWS_AHEAD][CHUNK_KEY_BYTES];
    struct bytes keys[ROWS_AHEAD] = {0};
    struct data_value values[ROWS_AHEAD];
    ASSERT(count > 0 && count <= ROWS_AHEAD);
    for (size_t i = 0; i < count; i++) {
        chunk_key((struct chunk_id){extent->blob, first + (uint32_t)i}, storage[i]);
        keys[i] = bytes_of(storage[i], CHUNK_KEY_BYTES);
    }
    enum status st = blob_get_many(c, keys, count, DATA_NO_LOCK, values);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        uint64_t size = MIN(extent->size - (first + i) * extent->chunk_bytes, extent->chunk_bytes);
        if (!values[i].found) st = error_set(&c->err, ST_UNAVAILABLE, "the file was deleted while it was being read");
        else if (!chunk_row_decode(values[i].value, &out[i]) || out[i].size != size) st = blob_corrupt(c, keys[i]);
    }
    return st;
}

/* ---- keeping deleted content while it is read ---- */

static enum status pin_body(struct blob_client *c, void *ctx)
{
    uint8_t key[TICKET_KEY_BYTES], value[TICKET_VALUE_BYTES];
    struct bytes extents = *(const struct bytes *)ctx;
    enum status st = ST_OK;
    for (struct extent e; st == ST_OK && extent_next(&extents, &e);) {
        struct data_value found;
        struct ticket ticket;
        if (e.chunk_bytes == 0) continue;
        ticket_key(e.blob, key);
        st = blob_get(c, bytes_of(key, sizeof key), DATA_NO_LOCK, &found);
        if (st != ST_OK || !found.found || !ticket_decode(found.value, &ticket) || ticket.state != TICKET_DELETED)
            continue;
        ticket.expires_ms = MAX(ticket.expires_ms,
                                blob_wall_ms(c) + c->service->options.limits.free_after_ns / NS_PER_MS);
        ticket_encode(ticket, value);
        st = blob_put(c, bytes_of(key, sizeof key), bytes_of(value, sizeof value));
    }
    return st;
}

/* ---- reading ---- */

struct window {
    struct child child;
    struct blob_service *service;
    struct extent extent;
    struct bytes unread; /* the extents from that one on */
    struct chunk_row row;
    uint32_t index, offset, size;
    size_t cold_bytes; /* that it has taken of the shard's memory */
    struct buf data;
    enum status status;
    struct error err;
};

struct content_reader {
    struct blob_client *client;
    uint64_t pinned_ns;
    /* What no window has asked for yet: `left` bytes, from `at` in this extent on. */
    struct extent extent;
    struct bytes unread, later; /* the extents from that one on, and those after it */
    uint64_t at, left;
    struct chunk_row rows[ROWS_AHEAD];
    uint32_t first_row, row_count;
    struct window windows[WINDOWS_MAX];
    struct window *started[WINDOWS_MAX]; /* in order; then the idle ones, the latest first */
    size_t started_count;
};

static void fetch(struct child *child)
{
    struct window *w = CONTAINER_OF(child, struct window, child);
    buf_clear(&w->data);
    /* A window that is read again may span several fragments, if the chunk has got another layout meanwhile. */
    bool is_one_read = w->size <= chunk_read_max(&w->row, w->offset);
    w->status = (is_one_read ? chunk_read : chunk_append_range)(w->service, &w->row, w->offset, w->size, &w->data,
                                                                &w->err);
}

static enum status find_chunk(struct content_reader *r, struct window *w)
{
    uint64_t end = MIN(r->at + r->left, r->extent.size);
    uint32_t index = (uint32_t)(r->at / r->extent.chunk_bytes), last = (uint32_t)((end - 1) / r->extent.chunk_bytes);
    if (index < r->first_row || index - r->first_row >= r->row_count) {
        uint32_t count = MIN(last - index + 1, (uint32_t)ROWS_AHEAD);
        enum status st = get_chunk_rows(r->client, &r->extent, index, count, r->rows);
        r->first_row = index;
        r->row_count = st == ST_OK ? count : 0;
        if (st != ST_OK) return st;
    }
    w->row = r->rows[index - r->first_row];
    w->index = index;
    w->offset = (uint32_t)(r->at % r->extent.chunk_bytes);
    w->size = (uint32_t)MIN(r->left, chunk_read_max(&w->row, w->offset));
    return ST_OK;
}

/* A cold window has a whole chunk, and may be one of many, while the shard has memory for that. Returns ST_BUSY if it must wait. */
static enum status start_window(struct content_reader *r)
{
    struct window *w = r->started[r->started_count];
    bool is_extra = r->started_count >= PLAIN_WINDOWS;
    if (is_extra && !r->started[r->started_count - 1]->row.layout.is_cold) return ST_BUSY;
    while (r->at >= r->extent.size) {
        r->at -= r->extent.size;
        r->unread = r->later;
        r->row_count = 0;
        bool has_more = extent_next(&r->later, &r->extent);
        ASSERT(has_more);
    }
    *w = (struct window){.service = r->client->service->shared, r->extent, r->unread, .data = w->data};
    if (r->extent.chunk_bytes == 0) {
        w->offset = (uint32_t)r->at;
        w->size = (uint32_t)MIN(r->left, r->extent.size - r->at);
    } else {
        enum status st = find_chunk(r, w);
        if (st != ST_OK) return st;
        if (w->row.layout.is_cold && cold_take_memory(w->service, w->size)) w->cold_bytes = w->size;
        else if (is_extra) return ST_BUSY;
        else w->size = (uint32_t)MIN(w->size, CONTENT_WINDOW_BYTES);
        child_start(w->service->options.data, &w->child, fetch);
    }
    r->at += w->size;
    r->left -= w->size;
    r->started_count++;
    return ST_OK;
}

static void end_first_window(struct content_reader *r)
{
    struct window *w = r->started[0];
    child_wait(&w->child);
    if (w->cold_bytes != 0) buf_deinit(&w->data);
    cold_give_memory(w->service, w->cold_bytes);
    memmove(r->started, r->started + 1, --r->started_count * sizeof *r->started);
    r->started[r->started_count] = w;
}

/* A failure may only mean that the fragments have been moved since the row was read, or that a node is restarting. The client of the
 * cold store has already repeated its request. */
static enum status await_window(struct content_reader *r, struct window *w)
{
    struct blob_client *c = r->client;
    child_wait(&w->child);
    for (size_t attempt = 1; w->status != ST_OK && attempt < ATTEMPTS_MAX; attempt++) {
        uint64_t failed_object = w->row.object.id;
        enum status st = attempt > 1 ? data_sleep(c->session, RETRY_NS, &c->err) : ST_OK;
        if (st == ST_OK) st = get_chunk_rows(c, &w->extent, w->index, 1, &w->row);
        if (st != ST_OK) return st;
        r->row_count = 0;
        if (w->row.layout.is_cold && w->row.object.id == failed_object) break;
        fetch(&w->child);
    }
    return w->status == ST_OK ? ST_OK : error_set(&c->err, w->status, "%s", w->err.text);
}

/* A failure is not the reader's: at worst the content is freed, which a later read reports. */
static void pin_if_due(struct content_reader *r, struct bytes unread)
{
    struct blob_service *s = r->client->service->shared;
    if (service_now_ns(s) - r->pinned_ns < MIN(s->options.limits.free_after_ns, TICKET_PRESSED_NS) / 4) return;
    r->pinned_ns = service_now_ns(s);
    bool freed = data_set_frees_space(r->client->session,
                                      true); /* it replaces tickets, and reads go on on a full disk */
    blob_transact(r->client, BLOB_LATEST, pin_body, &unread);
    data_set_frees_space(r->client->session, freed);
}

static enum status start_windows(struct content_reader *r)
{
    while (r->left != 0 && r->started_count < WINDOWS_MAX) {
        enum status st = start_window(r);
        if (st != ST_OK) return st == ST_BUSY && r->started_count >= PLAIN_WINDOWS ? ST_OK : st;
    }
    return ST_OK;
}

enum status content_stream(struct blob_client *c, struct bytes extents, uint64_t offset, uint64_t length,
                           enum status (*sink)(void *ctx, struct bytes data), void *ctx)
{
    struct bytes rest = extents;
    struct extent first;
    if (length == 0) return ST_OK;
    if (extent_next(&rest, &first) && first.chunk_bytes == 0 && offset + length <= first.size)
        return sink(ctx, bytes_of(first.data.p + offset, (size_t)length));
    struct content_reader *r = mem_alloc(sizeof *r);
    *r = (struct content_reader){c, service_now_ns(c->service), .later = extents, .at = offset, .left = length};
    for (size_t i = 0; i < WINDOWS_MAX; i++) r->started[i] = &r->windows[i];
    enum status st = start_windows(r);
    while (st == ST_OK && r->started_count != 0) {
        struct window *w = r->started[0];
        bool is_inline = w->extent.chunk_bytes == 0;
        st = await_window(r, w);
        struct bytes data = is_inline ? bytes_of(w->extent.data.p + w->offset, w->size) : buf_view(&w->data);
        for (size_t at = 0; st == ST_OK && at < data.n; at += CONTENT_WINDOW_BYTES)
            st = sink(ctx, bytes_of(data.p + at, MIN(data.n - at, CONTENT_WINDOW_BYTES)));
        if (st == ST_OK && !is_inline) pin_if_due(r, w->unread);
        end_first_window(r);
        if (st == ST_OK) st = start_windows(r);
    }
    while (r->started_count != 0) end_first_window(r);
    for (size_t i = 0; i < WINDOWS_MAX; i++) buf_deinit(&r->windows[i].data);
    mem_free(r);
    return st;
}

/* ---- locations ---- */

/* Chunks of one block are placed alike, so its first chunk stands for all. */
static enum status locate_block(struct blob_client *c, const struct extent *extent, uint64_t at,
                                struct content_block *block)
{
    struct chunk_row row;
    if (extent->chunk_bytes == 0) return ST_OK;
    enum status st = get_chunk_rows(c, extent, (uint32_t)(at / extent->chunk_bytes), 1, &row);
    for (size_t slot = 0; st == ST_OK && slot < layout_slots(row.layout); slot++)
        if (row.holders[slot].node != 0) block->nodes[block->node_count++] = row.holders[slot].node;
    return st;
}

enum status content_blocks(struct blob_client *c, struct bytes extents, uint64_t offset, uint64_t length,
                           void (*each)(void *ctx, const struct content_block *block), void *ctx)
{
    uint64_t start = 0;
    for (struct extent e; extent_next(&extents, &e); start += e.size) {
        uint64_t step = e.chunk_bytes != 0 ? (uint64_t)e.chunk_bytes * PLACEMENT_BLOCK_CHUNKS : e.size;
        for (uint64_t at = 0; at < e.size; at += step) {
            struct content_block block = {.offset = start + at, .length = MIN(step, e.size - at)};
            if (block.offset + block.length <= offset) continue;
            if (block.offset >= offset && block.offset - offset >= length) return ST_OK;
            enum status st = locate_block(c, &e, at, &block);
            if (st != ST_OK) return st;
            each(ctx, &block);
        }
    }
    return ST_OK;
}
