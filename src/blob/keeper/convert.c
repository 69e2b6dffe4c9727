/* convert.c - gives the blobs of files that were moved to another bucket the redundancy of that bucket.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rename writes a conversion row for each blob. One chunk at a time is then read, stored again in the new layout, and its row
 * replaced; only after that are the old fragments dropped. So the chunk's row names a whole set of fragments at every moment.
 *
 * The conversion row does for the new fragments what a ticket does for an upload (blob invariant 3). The sweep keeps all
 * fragments of a blob that has such a row, and a chunk's row is replaced only in a transaction that finds the conversion row
 * as it was before the fragments were stored. Its random id makes sure that it was not deleted and written again meanwhile. */
#include "blob/chunk/calls.h"
#include "blob/chunk/chunk.h"
#include "blob/keeper/keeper_internal.h"

enum { PAUSES_PER_PASS = 10 }; /* a pass converts for so many times pause_ns, and then counts again what is left */

struct converting {
    struct task *task;
    uint64_t until_ns;
    struct bytes key, value; /* of the conversion row */
    struct blob_id blob;
    struct layout layout;
    struct backlog counted;
    struct chunk_id id;
    struct chunk_row before, after;
};

static uint64_t *figure_for(struct backlog *backlog, struct layout present, struct layout wanted)
{
    return present.parity < wanted.parity ? &backlog->degraded : &backlog->misplaced;
}

/* Calls `each` with v->id and v->before set, for the blob's chunks that have another layout. */
static enum status each_chunk(struct converting *v, enum status (*each)(struct converting *v))
{
    struct page page;
    enum status st;
    page_begin_blob(&page, v->blob);
    do {
        st = page_next(&v->task->client, &page);
        for (const struct data_row *row = page.rows; st == ST_OK && row < page.rows + page.count; row++) {
            if (!chunk_key_decode(row->key, &v->id) || !chunk_row_decode(row->value, &v->before))
                st = blob_corrupt(&v->task->client, row->key);
            else if (!layout_equal(v->before.layout, v->layout)) st = each(v);
        }
    } while (st == ST_OK && page.count == PAGE_ROWS);
    page_end(&page);
    return st;
}

static enum status count_chunk(struct converting *v)
{
    ++*figure_for(&v->counted, v->before.layout, v->layout);
    return ST_OK;
}

static enum status count_blob(struct converting *v) { return each_chunk(v, count_chunk); }

/* ---- one chunk ---- */

static enum status lock_conversion(struct blob_client *c, const struct converting *v)
{
    struct data_value found;
    enum status st = blob_get(c, v->key, DATA_EXCLUSIVE, &found);
    if (st != ST_OK || (found.found && bytes_equal(found.value, v->value))) return st;
    return error_set(&c->err, ST_BUSY, "the file has been moved again, or converted by another node");
}

/* A repair may have changed the row since it was read. The holders to drop are those of the row that is replaced. */
static enum status replace_row_body(struct blob_client *c, void *ctx)
{
    struct converting *v = ctx;
    uint8_t storage[CHUNK_KEY_BYTES];
    struct bytes key = bytes_of(storage, sizeof storage);
    struct data_value found;
    struct buf value = {0};
    chunk_key(v->id, storage);
    enum status st = lock_conversion(c, v);
    if (st == ST_OK) st = blob_get(c, key, DATA_UPDATE, &found);
    if (st != ST_OK) return st;
    if (!found.found || !chunk_row_decode(found.value, &v->before) || layout_equal(v->before.layout, v->layout))
        return error_set(&c->err, ST_BUSY, "the chunk has been freed, or converted by another node");
    ASSERT(v->after.size == v->before.size);
    ASSERT(v->after.crc == v->before.crc);
    chunk_row_encode(&v->after, &value);
    st = blob_put(c, key, buf_view(&value));
    buf_deinit(&value);
    return st;
}

static enum status store_again(struct converting *v)
{
    struct blob_client *c = &v->task->client;
    struct buf stripe = {0};
    buf_reserve(&stripe, chunk_stripe_bytes(v->layout, v->before.size));
    enum status st = chunk_append_range(c->service, &v->before, 0, v->before.size, &stripe, &c->err);
    if (st == ST_OK) st = chunk_store(c->service, v->id, v->layout, stripe.p, stripe.n, &v->after, &c->err);
    if (st == ST_OK && v->after.crc != v->before.crc) /* blob invariant 5 */
        st = error_set(&c->err, ST_CORRUPT, "a chunk that was read for conversion fails the checksum in its row");
    buf_deinit(&stripe);
    return st;
}

static enum status convert_chunk(struct converting *v)
{
    struct blob_client *c = &v->task->client;
    if (service_now_ns(c->service) > v->until_ns) return ST_TIMEOUT;
    enum status st = store_again(v);
    if (st == ST_OK) st = blob_transact(c, BLOB_LATEST, replace_row_body, v);
    if (st != ST_OK) return st;
    for (const struct holder *old = v->before.holders; old < v->before.holders + layout_slots(v->before.layout);
         old++) {
        if (old->node == 0) continue;
        ASSERT(!chunk_row_names(&v->after, *old)); /* blob invariant 4 */
        fragment_calls_drop(c->service, old->node, bytes_of(&old->fragment, sizeof old->fragment));
    }
    uint64_t *left = figure_for(&v->task->keeper->unconverted, v->before.layout, v->layout);
    *left -= *left != 0; /* a file that was moved during this pass has not been counted */
    return task_throttle_repair(v->task, v->after.size);
}

/* ---- one blob ---- */

static enum status finish_body(struct blob_client *c, void *ctx)
{
    struct converting *v = ctx;
    enum status st = lock_conversion(c, v);
    return st == ST_OK ? blob_delete(c, v->key) : st;
}

/* A blob that has a ticket belongs to no file any more, and is not converted. */
static enum status convert_blob(struct converting *v)
{
    struct blob_client *c = &v->task->client;
    uint8_t key[TICKET_KEY_BYTES];
    struct data_value ticket;
    if (service_now_ns(c->service) > v->until_ns) return ST_TIMEOUT;
    ticket_key(v->blob, key);
    enum status st = blob_get(c, bytes_of(key, sizeof key), DATA_NO_LOCK, &ticket);
    if (st == ST_OK && !ticket.found) st = each_chunk(v, convert_chunk);
    return st == ST_OK ? blob_transact(c, BLOB_LATEST, finish_body, v) : st;
}

/* ---- a pass ---- */

/* A blob that fails does not hold up the others. Returns the last failure. */
static enum status each_blob(struct converting *v, enum status (*each)(struct converting *v))
{
    struct blob_client *c = &v->task->client;
    struct page page;
    enum status st, failure = ST_OK;
    page_begin(&page, ROW_CONVERSION, keeper_share(c->service));
    do {
        st = page_next(c, &page);
        for (const struct data_row *row = page.rows; st == ST_OK && row < page.rows + page.count; row++) {
            v->key = row->key;
            v->value = row->value;
            bool valid = conversion_decode(row->key, row->value, &v->blob, &v->layout);
            enum status one = valid ? each(v) : blob_corrupt(c, row->key);
            if (one != ST_OK) failure = one;
        }
    } while (st == ST_OK && page.count == PAGE_ROWS && service_now_ns(c->service) <= v->until_ns);
    page_end(&page);
    return st != ST_OK ? st : failure;
}

enum status keeper_convert(struct task *task)
{
    struct blob_service *s = task->keeper->service;
    struct converting v = {.task = task, .until_ns = UINT64_MAX};
    enum status st = each_blob(&v, count_blob);
    if (st != ST_OK && st != ST_CORRUPT) return st;
    task->keeper->unconverted = v.counted;
    if (v.key.n == 0) return ST_OK; /* there was no conversion row */
    v.until_ns = service_now_ns(s) + PAUSES_PER_PASS * s->options.limits.pause_ns;
    st = each_blob(&v, convert_blob);
    return service_now_ns(s) > v.until_ns ? ST_OK : st;
}
