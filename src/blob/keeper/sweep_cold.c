/* sweep_cold.c - compares the cold store with the rows: removes the objects that no row names, and counts those that are missing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An object is written under the same protection as a fragment (blob invariant 3), so keeper_find_named decides for both. Objects
 * sort as the rows of their chunks do, so one pass over a listing and the rows finds what the store has lost, and fetches no content. */
#include <inttypes.h>
#include <stdio.h>

#include "base/buf_array.h"
#include "base/diag.h"
#include "blob/cold/cold_internal.h"
#include "blob/keeper/keeper_internal.h"

#define REST_PER_OBJECT_NS (20 * NS_PER_MS)

struct sweep {
    struct task *task;
    struct cold_place place;
    struct share share;
    struct buf objects; /* struct cold_object: a page of the listing */
    size_t compared;    /* so many of them lie before the row at hand */
    struct page rows;
    size_t next_row;
    uint64_t missing;
};

static int compare_objects(const struct cold_object *a, const struct cold_object *b)
{
    return strcmp(cold_name_of(a).text, cold_name_of(b).text);
}

/* Lists the share's next objects. A name that is not a chunk's is left alone. `after` is empty once there are no more. */
static enum status list_page(struct sweep *w, struct buf *after)
{
    struct blob_client *c = &w->task->client;
    struct cold_folder folder = cold_folder_of(&w->place);
    struct buf names = {0};
    enum status st = cold_client_of(c->service)
                         ->list(cold_request_to(c->service, &w->place, folder.text, &c->err), (const char *)after->p,
                                &names);
    buf_clear(&w->objects);
    buf_clear(after);
    w->compared = 0;
    for (size_t at = 0; st == ST_OK && at < names.n; at += after->n) {
        struct cold_object object = {.place = w->place.id};
        buf_clear(after);
        buf_put(after, names.p + at, strlen((const char *)names.p + at) + 1);
        if (!cold_name_parse((const char *)after->p, &object)) continue;
        if (get_be16(object.chunk.blob.bytes) >= w->share.end) {
            buf_clear(after);
            break;
        }
        buf_put(&w->objects, &object, sizeof object);
    }
    buf_deinit(&names);
    return st;
}

static enum status drop_orphans(struct sweep *w)
{
    struct blob_client *c = &w->task->client;
    const struct cold_object *objects = BUF_ITEMS(w->objects, struct cold_object);
    size_t total = BUF_COUNT(w->objects, struct cold_object);
    enum status st = ST_OK;
    for (size_t first = 0; st == ST_OK && first < total; first += PAGE_ROWS) {
        struct stored_piece pieces[PAGE_ROWS];
        size_t count = MIN(total - first, (size_t)PAGE_ROWS);
        for (size_t i = 0; i < count; i++)
            pieces[i] = (struct stored_piece){objects[first + i].chunk, .object_id = objects[first + i].id};
        st = keeper_find_named(c, pieces, count);
        for (size_t i = 0; st == ST_OK && i < count; i++)
            if (!pieces[i].is_needed) cold_drop(c->service, &objects[first + i]);
    }
    return st;
}

/* The listing may be older than the row, and the row may have changed since. */
static enum status check_unlisted(struct sweep *w, struct bytes key, const struct chunk_row *row)
{
    struct blob_client *c = &w->task->client;
    struct buf byte = {0};
    struct data_value found;
    struct chunk_row now;
    enum status st = cold_read(c->service, row, (struct cold_range){0, 1}, &byte, &c->err);
    buf_deinit(&byte);
    if (st != ST_CORRUPT) return st;
    st = blob_get(c, key, DATA_NO_LOCK, &found);
    w->missing += st == ST_OK && found.found && chunk_row_decode(found.value, &now) && now.object.id == row->object.id;
    return st;
}

/* Goes through the rows up to the last listed object, or to their end. */
static enum status count_missing(struct sweep *w, bool is_last_page)
{
    const struct cold_object *objects = BUF_ITEMS(w->objects, struct cold_object);
    size_t count = BUF_COUNT(w->objects, struct cold_object);
    enum status st = ST_OK;
    for (struct chunk_row row; st == ST_OK; w->next_row++) {
        if (w->next_row == w->rows.count) {
            w->next_row = 0;
            st = page_next(&w->task->client, &w->rows);
            w->task->rest_ns += w->rows.count * REST_PER_ROW_NS;
            if (st != ST_OK || w->rows.count == 0) break;
        }
        const struct data_row *stored = &w->rows.rows[w->next_row];
        if (!chunk_row_decode(stored->value, &row) || !row.layout.is_cold) continue;
        while (w->compared < count && compare_objects(&objects[w->compared], &row.object) < 0) w->compared++;
        if (w->compared == count && !is_last_page) break;
        if (w->compared == count || compare_objects(&objects[w->compared], &row.object) != 0)
            st = check_unlisted(w, stored->key, &row);
    }
    return st;
}

enum status keeper_sweep_cold(struct task *task)
{
    struct keeper *k = task->keeper;
    struct sweep w = {task, .share = keeper_share(k->service)};
    struct buf after = {0};
    enum status st = cold_marked_place(k->service, &w.place, &task->client.err);
    if (st == ST_NOT_FOUND || w.share.first == w.share.end) {
        k->own.cold_missing = 0;
        return ST_OK;
    }
    buf_printf(&after, "%04" PRIx32 "%c", w.share.first, 0);
    page_begin(&w.rows, ROW_CHUNK, w.share);
    while (st == ST_OK && after.n != 0) {
        st = list_page(&w, &after);
        if (st == ST_OK) st = drop_orphans(&w);
        if (st == ST_OK) st = count_missing(&w, after.n == 0);
        task->rest_ns += BUF_COUNT(w.objects, struct cold_object) * REST_PER_OBJECT_NS;
    }
    if (st == ST_OK && w.missing > k->own.cold_missing) diag(DIAG_WARN, "cold.missing objects=%" PRIu64, w.missing);
    if (st == ST_OK) k->own.cold_missing = w.missing;
    page_end(&w.rows);
    buf_deinit(&w.objects);
    buf_deinit(&after);
    return st;
}

/* It also tells whether the store answers, while nothing else asks it. */
enum status keeper_drop_cold(struct task *task)
{
    enum status st = cold_remove_dropped(task->keeper->service, &task->client.err);
    return st == ST_NOT_FOUND ? ST_OK : st;
}
