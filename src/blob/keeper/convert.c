/* convert.c - gives blobs another layout: that of the bucket which their file was moved to, a cold one, or a local one again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rename or transition writes a conversion row for each blob. One chunk at a time is then read, stored again in the new layout, and its row
 * replaced; only after that are the old fragments dropped. So the chunk's row names a whole set of fragments at every moment.
 *
 * The conversion row does for the new fragments what a ticket does for an upload (blob invariant 3). The sweep keeps all
 * fragments of a blob that has such a row, and a chunk's row is replaced only in a transaction that finds the conversion row
 * as it was before the fragments were stored. Its random id makes sure that it was not deleted and written again meanwhile.
 * All of this holds for the object of a cold chunk too.
 *
 * A cold layout is only a wish. While the cluster has no cold store, as after a restore, the chunks stay local and the row stays. */
#include "base/mem.h"
#include "blob/chunk/calls.h"
#include "blob/chunk/chunk.h"
#include "blob/cold/cold.h"
#include "blob/keeper/keeper_internal.h"

enum { PAUSES_PER_PASS = 10 }; /* a pass converts for so many times pause_ns, and then counts again what is left */
enum { LANES = 4 };            /* so many blobs are converted at once, because the cold store takes long to answer */
enum { OVERDUE_MS = 3600 * 1000 };

struct converting;

struct pass {
    struct task *task;
    enum status (*each)(struct converting *v);
    uint64_t until_ns;
    struct page page; /* of conversion rows */
    size_t taken, busy_lanes;
    struct backlog counted;
    uint64_t rows, waiting_rows;
    bool store_fails; /* so the rest of the pass leaves it alone */
    enum status failure;
};

/* One blob at a time. */
struct converting {
    struct child child;
    struct pass *pass;
    struct blob_client client;
    const struct data_row *row; /* of the conversion */
    struct blob_id blob;
    struct layout layout;
    bool waits; /* for a cold store */
    bool is_cold_move;
    size_t chunks;
    struct chunk_id id;
    struct chunk_row before, after;
    uint64_t read_object_id; /* of `before`, as it was when `after` was made from it */
};

static bool changes_side(const struct converting *v) { return v->before.layout.is_cold != v->layout.is_cold; }

/* What the chunk at hand adds to a backlog: returns the figure, and how much. */
static uint64_t *figure_for(struct backlog *backlog, const struct converting *v, uint64_t *out_amount)
{
    *out_amount = changes_side(v) ? v->before.size : 1;
    if (changes_side(v)) return &backlog->cold_bytes;
    return v->before.layout.parity < v->layout.parity && !v->layout.is_cold ? &backlog->degraded : &backlog->misplaced;
}

/* Calls `each` with v->id and v->before set, for the blob's chunks that have another layout. */
static enum status each_chunk(struct converting *v, enum status (*each)(struct converting *v))
{
    struct page page;
    enum status st;
    page_begin_blob(&page, v->blob);
    v->chunks = 0;
    do {
        st = page_next(&v->client, &page);
        v->chunks += page.count;
        for (const struct data_row *row = page.rows; st == ST_OK && row < page.rows + page.count; row++) {
            if (!chunk_key_decode(row->key, &v->id) || !chunk_row_decode(row->value, &v->before))
                st = blob_corrupt(&v->client, row->key);
            else if (!layout_equal(v->before.layout, v->layout)) st = each(v);
        }
    } while (st == ST_OK && page.count == PAGE_ROWS);
    page_end(&page);
    return st;
}

static enum status count_chunk(struct converting *v)
{
    uint64_t amount, *figure = figure_for(&v->pass->counted, v, &amount);
    *figure += amount;
    v->is_cold_move = v->is_cold_move || changes_side(v);
    return ST_OK;
}

static enum status count_blob(struct converting *v)
{
    v->is_cold_move = false;
    enum status st = each_chunk(v, count_chunk);
    v->pass->counted.cold_overdue += v->is_cold_move && hlc_ms(v->row->version) + OVERDUE_MS < blob_wall_ms(&v->client);
    v->pass->rows++;
    v->pass->waiting_rows += v->waits;
    return st;
}

/* ---- one chunk ---- */

static enum status lock_conversion(struct blob_client *c, const struct converting *v)
{
    struct data_value found;
    enum status st = blob_get(c, v->row->key, DATA_EXCLUSIVE, &found);
    if (st != ST_OK || (found.found && bytes_equal(found.value, v->row->value))) return st;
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
    if (st == ST_OK) st = cold_confirm(c, &v->after);
    if (st == ST_OK) st = blob_get(c, key, DATA_UPDATE, &found);
    if (st != ST_OK) return st;
    if (!found.found || !chunk_row_decode(found.value, &v->before) || layout_equal(v->before.layout, v->layout) ||
        v->before.object.id != v->read_object_id)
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
    struct blob_client *c = &v->client;
    struct buf stripe = {0};
    if (v->before.layout.is_cold && v->layout.is_cold) { /* only the layout that it would come back with changes */
        v->after = v->before;
        v->after.layout = v->layout;
        return ST_OK;
    }
    buf_reserve(&stripe, chunk_stripe_bytes(v->layout, v->before.size));
    enum status st = chunk_append_range(c->service, &v->before, 0, v->before.size, &stripe, &c->err);
    if (st == ST_OK) st = chunk_store(c->service, v->id, v->layout, stripe.p, stripe.n, &v->after, &c->err);
    if (st == ST_OK && v->after.crc != v->before.crc) /* blob invariant 5 */
        st = error_set(&c->err, ST_CORRUPT, "a chunk that was read for conversion fails the checksum in its row");
    buf_deinit(&stripe);
    return st;
}

static void drop_replaced(struct converting *v)
{
    struct blob_service *s = v->client.service;
    if (v->before.layout.is_cold && !v->after.layout.is_cold) cold_drop(s, &v->before.object);
    for (const struct holder *old = v->before.holders; old < v->before.holders + layout_slots(v->before.layout);
         old++) {
        if (old->node == 0) continue;
        ASSERT(!chunk_row_names(&v->after, *old)); /* blob invariant 4 */
        fragment_calls_drop(s, old->node, bytes_of(&old->fragment, sizeof old->fragment));
    }
}

static enum status convert_chunk(struct converting *v)
{
    struct blob_client *c = &v->client;
    struct pass *pass = v->pass;
    if (service_now_ns(c->service) > pass->until_ns) return ST_TIMEOUT;
    if (pass->store_fails && changes_side(v)) return error_set(&c->err, ST_UNAVAILABLE, "the cold store can't be used");
    v->read_object_id = v->before.object.id;
    enum status st = store_again(v);
    if (st == ST_UNAVAILABLE && changes_side(v) && cold_problem(c->service) != NULL) pass->store_fails = true;
    if (st == ST_OK) st = blob_transact(c, BLOB_LATEST, replace_row_body, v);
    if (st != ST_OK) return st;
    drop_replaced(v);
    uint64_t amount, *left = figure_for(&pass->task->keeper->unconverted, v, &amount);
    *left -= MIN(*left, amount); /* a file that was moved during this pass has not been counted */
    return task_throttle_repair(pass->task, (uint64_t)v->after.size * pass->busy_lanes);
}

/* ---- one blob ---- */

static enum status finish_body(struct blob_client *c, void *ctx)
{
    struct converting *v = ctx;
    enum status st = lock_conversion(c, v);
    return st == ST_OK ? blob_delete(c, v->row->key) : st;
}

/* A blob that has a ticket belongs to no file any more, and is not converted; or it is being restored, and has to wait. */
static enum status convert_blob(struct converting *v)
{
    struct blob_client *c = &v->client;
    uint8_t key[TICKET_KEY_BYTES];
    struct data_value found;
    struct ticket ticket;
    if (service_now_ns(c->service) > v->pass->until_ns) return ST_TIMEOUT;
    ticket_key(v->blob, key);
    enum status st = blob_get(c, bytes_of(key, sizeof key), DATA_NO_LOCK, &found);
    if (st != ST_OK) return st;
    if (found.found && ticket_decode(found.value, &ticket) && ticket.state == TICKET_UPLOADING) return ST_OK;
    if (!found.found) {
        st = each_chunk(v, convert_chunk);
        if (st != ST_OK || (v->waits && v->chunks != 0)) return st;
    }
    return blob_transact(c, BLOB_LATEST, finish_body, v);
}

/* ---- a pass ---- */

/* A blob that fails does not hold up the others. */
static void run_lane(struct child *child)
{
    struct converting *v = CONTAINER_OF(child, struct converting, child);
    struct pass *pass = v->pass;
    struct blob_client *c = &v->client;
    blob_client_fork(c, pass->task->client.service, pass->task->client.session);
    data_set_frees_space(c->session, true);
    for (pass->busy_lanes++; pass->taken < pass->page.count;) {
        v->row = &pass->page.rows[pass->taken++];
        enum status st = conversion_decode(v->row->key, v->row->value, &v->blob, &v->layout)
                             ? cold_resolve(c->service, &v->layout, &v->waits, &c->err)
                             : blob_corrupt(c, v->row->key);
        if (st == ST_OK) st = pass->each(v);
        if (st != ST_OK) pass->failure = st;
        if (st != ST_OK) pass->task->client.err = c->err;
    }
    pass->busy_lanes--;
    blob_client_close(c);
}

/* Returns the last failure. */
static enum status each_blob(struct pass *pass, enum status (*each)(struct converting *v))
{
    struct blob_client *c = &pass->task->client;
    struct converting *lanes = mem_zalloc(LANES * sizeof *lanes);
    enum status st;
    pass->each = each;
    pass->failure = ST_OK;
    page_begin(&pass->page, ROW_CONVERSION, keeper_share(c->service));
    do {
        st = page_next(c, &pass->page);
        pass->taken = 0;
        for (size_t i = 0; i < MIN(pass->page.count, (size_t)LANES); i++) {
            lanes[i].pass = pass;
            child_start(c->service->options.data, &lanes[i].child, run_lane);
        }
        for (size_t i = 0; i < LANES; i++) child_wait(&lanes[i].child);
    } while (st == ST_OK && pass->page.count == PAGE_ROWS && service_now_ns(c->service) <= pass->until_ns);
    page_end(&pass->page);
    mem_free(lanes);
    return st != ST_OK ? st : pass->failure;
}

enum status keeper_convert(struct task *task)
{
    struct blob_service *s = task->keeper->service;
    struct pass pass = {.task = task, .until_ns = UINT64_MAX};
    uint64_t began_ns = service_now_ns(s);
    enum status st = each_blob(&pass, count_blob);
    if (st != ST_OK && st != ST_CORRUPT) return st;
    task->keeper->unconverted = pass.counted;
    if (pass.rows == 0) return st;
    /* A rule may make millions of files due at once, and counting them must not take most of the time. */
    uint64_t counting_ns = service_now_ns(s) - began_ns;
    pass.until_ns = service_now_ns(s) + PAUSES_PER_PASS * MAX(s->options.limits.pause_ns, counting_ns);
    st = each_blob(&pass, convert_blob);
    if (pass.waiting_rows == pass.rows) task->rest_ns = pass.rows * 10 * REST_PER_ROW_NS;
    return service_now_ns(s) > pass.until_ns ? ST_OK : st;
}
