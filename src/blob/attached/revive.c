/* revive.c - gives the attachments of a restored checkpoint their bytes back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The restored chunk rows name nodes of the old cluster, and any row of a recent commit may be missing. The volumes say which chunk
 * each fragment is of, and every fragment of an attachment is a whole replica. So the rows are written again from the volumes, for
 * each manifest that the table has or the checkpoint has saved. It may be repeated. */
#include <stdio.h>
#include <stdlib.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "blob/attached/saved_internal.h"
#include "blob/chunk/chunk.h"
#include "blob/chunk/owners.h"

#define LOOK_NS     (50 * NS_PER_MS)
#define PATIENCE_NS (60 * NS_PER_S)

struct revival {
    struct blob_service *service;
    char mark_path[640];
    bool is_due;
    enum status status;
    struct error *err;
    struct buf records; /* struct volume_record, by chunk */
    const struct data_row *rows;
    size_t count;
};

/* ---- the fragments ---- */

static int compare_chunks(struct chunk_id a, struct chunk_id b)
{
    int order = memcmp(a.blob.bytes, b.blob.bytes, sizeof a.blob.bytes);
    return order != 0 ? order : (a.index > b.index) - (a.index < b.index);
}

static int compare_records(const void *a, const void *b)
{
    return compare_chunks(((const struct volume_record *)a)->chunk, ((const struct volume_record *)b)->chunk);
}

static void sort_records(void *records)
{
    struct buf *list = records;
    if (list->n != 0)
        qsort(list->p, BUF_COUNT(*list, struct volume_record), sizeof(struct volume_record), compare_records);
}

static void list_records(struct revival *r)
{
    struct volume_record *records;
    size_t count;
    for (uint64_t number = 0; fragment_store_next_volume(service_store(r->service), &number, &records, &count);) {
        buf_put(&r->records, records, count * sizeof *records);
        mem_free(records);
        fiber_yield();
    }
    service_compute(r->service, r->records.n, sort_records, &r->records);
}

/* Returns how many fragments of the chunk there are. */
static size_t find_records(const struct revival *r, struct chunk_id id, const struct volume_record **out_first)
{
    const struct volume_record *records = BUF_ITEMS(r->records, struct volume_record);
    size_t total = BUF_COUNT(r->records, struct volume_record), low = 0, count = 0;
    for (size_t high = total; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (compare_chunks(records[middle].chunk, id) < 0) low = middle + 1;
        else high = middle;
    }
    while (low + count < total && compare_chunks(records[low + count].chunk, id) == 0) count++;
    *out_first = count != 0 ? records + low : NULL;
    return count;
}

/* Reads only if the row lacks its checksum, or if there are several fragments, of which some may be torn or damaged. */
static enum status choose_holder(const struct revival *r, struct chunk_id id, bool knows_crc, struct chunk_row *row)
{
    const struct volume_record *records;
    size_t count = find_records(r, id, &records);
    struct buf data = {0};
    enum status st = ST_CORRUPT;
    for (size_t i = 0; st == ST_CORRUPT && i < count; i++) {
        if (records[i].size != row->size) continue;
        row->holders[0] = (struct holder){service_self(r->service), records[i].fragment};
        st = knows_crc && count == 1
                 ? ST_OK
                 : fragment_store_read(service_store(r->service), records[i].fragment, 0, row->size, &data, r->err);
    }
    if (st == ST_OK && !knows_crc) row->crc = chunk_encode(r->service, row->layout, data.p, data.n);
    buf_deinit(&data);
    return st == ST_CORRUPT ? ST_OK : st; /* the keeper reports such a chunk as unreadable */
}

/* ---- the rows ---- */

static enum status revive_chunk(struct blob_client *c, const struct revival *r, const struct extent *extent,
                                uint32_t index, bool *out_existed)
{
    uint8_t key[CHUNK_KEY_BYTES];
    struct chunk_id id = {extent->blob, index};
    struct chunk_row old = {.layout = LAYOUT_DEFAULT};
    struct data_value found;
    struct buf value = {0};
    chunk_key(id, key);
    enum status st = blob_get(c, bytes_of(key, sizeof key), DATA_NO_LOCK, &found);
    if (st != ST_OK) return st;
    if (found.found && !chunk_row_decode(found.value, &old)) return blob_corrupt(c, bytes_of(key, sizeof key));
    *out_existed = found.found;
    old.pending = (struct holder){0};
    uint64_t left = extent->size - (uint64_t)index * extent->chunk_bytes;
    struct chunk_row row = {layout_with_cold(old.layout, false), (uint32_t)MIN(left, extent->chunk_bytes), old.crc};
    st = choose_holder(r, id, found.found, &row);
    /* In both cases it may have been written since the restore. Repair replaces the holders that it does not find. */
    if (st != ST_OK || row.holders[0].node == 0 || chunk_row_names(&old, row.holders[0])) return st;
    chunk_row_encode(&row, &value);
    st = blob_put(c, bytes_of(key, sizeof key), buf_view(&value));
    buf_deinit(&value);
    return st;
}

static enum status revive_attachment(struct blob_client *c, const struct revival *r, const struct data_row *row)
{
    enum { MANIFEST, TICKET };
    uint8_t ticket[TICKET_KEY_BYTES];
    struct bytes keys[] = {[MANIFEST] = row->key, [TICKET] = bytes_of(ticket, sizeof ticket)}, extents;
    struct data_value found[ARRAY_COUNT(keys)];
    struct extent extent;
    bool had_chunks = false;
    enum status st = attached_decode(c, row, &extents, &extent);
    ticket_key(extent.blob, ticket);
    if (st == ST_OK) st = blob_get_many(c, keys, ARRAY_COUNT(keys), DATA_NO_LOCK, found);
    /* The name of a manifest without a row may have been used again by now. */
    if (st != ST_OK || (found[MANIFEST].found && !bytes_equal(found[MANIFEST].value, row->value))) return st;
    for (uint32_t i = 0; st == ST_OK && (uint64_t)i * extent.chunk_bytes < extent.size; i++)
        st = revive_chunk(c, r, &extent, i, i == 0 ? &had_chunks : &(bool){false});
    if (st == ST_OK && found[TICKET].found) st = blob_delete(c, keys[TICKET]);
    if (st != ST_OK || found[MANIFEST].found) return st;
    if (had_chunks && !found[TICKET].found) st = owners_add(c, extents);
    return st == ST_OK ? blob_put(c, row->key, row->value) : st;
}

static enum status revive_rows(struct blob_client *c, void *ctx)
{
    const struct revival *r = ctx;
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < r->count; i++) st = revive_attachment(c, r, &r->rows[i]);
    return st;
}

static enum status revive_page(struct blob_client *c, void *ctx, const struct data_row *rows, size_t count)
{
    struct revival *r = ctx;
    r->rows = rows;
    r->count = count;
    enum status st = blob_transact(c, BLOB_LATEST, revive_rows, r);
    r->rows = NULL;
    return st;
}

/* Damage here is passed over: the other pass, and the table, have nearly the same manifests. */
static enum status revive_saved(struct blob_client *c, struct revival *r, const struct volume_record *record)
{
    struct data_row rows[ATTACHED_PAGE_ROWS];
    struct buf data = {0};
    enum status read = fragment_store_read(service_store(r->service), record->fragment, 0, record->size, &data, r->err);
    enum status st = read == ST_CORRUPT ? ST_OK : read;
    struct reader in = reader_of(buf_view(&data));
    for (size_t count = ARRAY_COUNT(rows); read == ST_OK && st == ST_OK && count == ARRAY_COUNT(rows);) {
        for (count = 0; count < ARRAY_COUNT(rows) && (rows[count].key = reader_lp(&in)).n != 0; count++)
            rows[count].value = reader_lp(&in);
        st = revive_page(c, r, rows, count);
    }
    buf_deinit(&data);
    return st;
}

/* ---- all of it ---- */

static void look_for_mark(void *ctx)
{
    struct revival *r = ctx;
    r->is_due = env_exists(r->service->env, r->mark_path);
}

static bool is_pending(struct revival *r)
{
    if (r->service->is_revived) return false;
    snprintf(r->mark_path, sizeof r->mark_path, "%s/" RESTORED_MARK_DIR, r->service->options.dir);
    service_compute(r->service, SIZE_MAX, look_for_mark, r);
    r->service->is_revived = !r->is_due;
    return r->is_due;
}

enum status attachments_await_revival(struct blob_client *c)
{
    struct revival r = {c->service->shared};
    enum status st = ST_OK;
    for (uint64_t waited_ns = 0; st == ST_OK && is_pending(&r); waited_ns += LOOK_NS)
        st = waited_ns < PATIENCE_NS ? data_sleep(c->session, LOOK_NS, &c->err)
                                     : error_set(&c->err, ST_UNAVAILABLE, "the node is still loading its checkpoint");
    return st;
}

static void remove_mark(void *ctx)
{
    struct revival *r = ctx;
    r->status = env_dir_remove(r->service->env, r->mark_path, r->err);
    if (r->status == ST_OK) r->status = env_dir_sync(r->service->env, r->service->options.dir, r->err);
}

enum status attachments_revive(struct blob_client *c)
{
    struct revival r = {c->service, .err = &c->err};
    const struct volume_record *saved;
    if (!is_pending(&r)) return ST_OK;
    r.status = fragment_store_load(service_store(c->service), &c->err);
    if (r.status != ST_OK) return r.status;
    list_records(&r);
    r.status = attached_visit_all(c, (struct attached_visitor){revive_page, &r});
    for (size_t i = 0, count = find_records(&r, SAVED_MANIFESTS, &saved); r.status == ST_OK && i < count; i++)
        r.status = revive_saved(c, &r, &saved[i]);
    if (r.status == ST_OK) service_compute(c->service, SIZE_MAX, remove_mark, &r);
    buf_deinit(&r.records);
    return r.status;
}
