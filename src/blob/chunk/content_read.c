/* content_read.c - reads a range of a file's content, one window ahead of its consumer.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "blob/chunk/chunk.h"
#include "blob/chunk/content.h"
#include "blob/rows.h"
#include "blob/service_internal.h"

enum { ROWS_AHEAD = 16, ATTEMPTS_MAX = 4 };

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
    struct chunk_row row;
    uint32_t index, offset, size;
    struct buf data;
    enum status status;
    struct error err;
};

struct content_reader {
    struct blob_client *client;
    enum status (*sink)(void *ctx, struct bytes data);
    void *ctx;
    struct bytes unread; /* the extents from the current one on */
    uint64_t pinned_ns;
    struct extent extent;
    struct chunk_row rows[ROWS_AHEAD];
    uint32_t first_row, row_count;
    struct window windows[2];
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

/* Starts to read the extent at *at, and moves *at behind what it asks for. */
static enum status start_window(struct content_reader *r, struct window *w, uint64_t *at, uint64_t end)
{
    uint32_t index = (uint32_t)(*at / r->extent.chunk_bytes), last = (uint32_t)((end - 1) / r->extent.chunk_bytes);
    if (index < r->first_row || index - r->first_row >= r->row_count) {
        r->first_row = index;
        r->row_count = MIN(last - index + 1, (uint32_t)ROWS_AHEAD);
        enum status st = get_chunk_rows(r->client, &r->extent, index, r->row_count, r->rows);
        if (st != ST_OK) return st;
    }
    w->service = r->client->service->shared;
    w->row = r->rows[index - r->first_row];
    w->index = index;
    w->offset = (uint32_t)(*at % r->extent.chunk_bytes);
    w->size = (uint32_t)MIN(end - *at, chunk_read_max(&w->row, w->offset));
    *at += w->size;
    child_start(w->service->options.data, &w->child, fetch);
    return ST_OK;
}

/* A failure may only mean that the fragments have been moved since the row was read, or that a node is restarting. */
static enum status await_window(struct content_reader *r, struct window *w)
{
    struct blob_client *c = r->client;
    child_wait(&w->child);
    for (size_t attempt = 1; w->status != ST_OK && attempt < ATTEMPTS_MAX; attempt++) {
        enum status st = attempt > 1 ? data_sleep(c->session, RETRY_NS, &c->err) : ST_OK;
        if (st == ST_OK) st = get_chunk_rows(c, &r->extent, w->index, 1, &w->row);
        if (st != ST_OK) return st;
        r->row_count = 0;
        fetch(&w->child);
    }
    return w->status == ST_OK ? ST_OK : error_set(&c->err, w->status, "%s", w->err.text);
}

/* A failure is not the reader's: at worst the content is freed, which a later read reports. */
static void pin_if_due(struct content_reader *r)
{
    struct blob_service *s = r->client->service->shared;
    if (service_now_ns(s) - r->pinned_ns < MIN(s->options.limits.free_after_ns, TICKET_PRESSED_NS) / 4) return;
    r->pinned_ns = service_now_ns(s);
    bool freed = data_set_frees_space(r->client->session,
                                      true); /* it replaces tickets, and reads go on on a full disk */
    blob_transact(r->client, BLOB_LATEST, pin_body, &r->unread);
    data_set_frees_space(r->client->session, freed);
}

static enum status read_blob(struct content_reader *r, uint64_t at, uint64_t end)
{
    struct window *current = &r->windows[0], *next = &r->windows[1];
    r->row_count = 0;
    enum status st = start_window(r, current, &at, end);
    for (bool more = true; st == ST_OK && more;) {
        more = at < end;
        if (more) st = start_window(r, next, &at, end);
        if (st == ST_OK) st = await_window(r, current);
        if (st == ST_OK) st = r->sink(r->ctx, buf_view(&current->data));
        if (st == ST_OK) pin_if_due(r);
        struct window *done = current;
        current = next;
        next = done;
    }
    child_wait(&current->child);
    child_wait(&next->child);
    return st;
}

enum status content_stream(struct blob_client *c, struct bytes extents, uint64_t offset, uint64_t length,
                           enum status (*sink)(void *ctx, struct bytes data), void *ctx)
{
    struct content_reader r = {
        .client = c, .sink = sink, .ctx = ctx, .unread = extents, .pinned_ns = service_now_ns(c->service)};
    enum status st = ST_OK;
    for (; st == ST_OK && length > 0 && extent_next(&extents, &r.extent); r.unread = extents) {
        uint64_t skipped = MIN(offset, r.extent.size), n = MIN(length, r.extent.size - skipped);
        offset -= skipped;
        length -= n;
        if (n == 0) continue;
        st = r.extent.chunk_bytes != 0 ? read_blob(&r, skipped, skipped + n)
                                       : sink(ctx, bytes_of(r.extent.data.p + skipped, (size_t)n));
    }
    ASSERT(st != ST_OK || length == 0);
    buf_deinit(&r.windows[0].data);
    buf_deinit(&r.windows[1].data);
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
