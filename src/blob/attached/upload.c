/* upload.c - stores an attachment's bytes, and adopts them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A file's upload takes three commits: for its ticket, its chunk rows and its manifest. Here a shard commits many tickets ahead, and the
 * other rows join the commit of the row that the bytes belong to. That commit deletes the ticket, and validates that the collector has
 * not changed it. So either the row has its bytes, or the collector and the sweep free them. */
#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "blob/attached/attached_rows.h"
#include "blob/attached/attachment.h"
#include "blob/attached/pack.h"
#include "blob/chunk/calls.h"
#include "blob/chunk/chunk.h"
#include "blob/chunk/owners.h"
#include "blob/cold/cold.h"
#include "blob/files/files_internal.h"
#include "blob/service_internal.h"
#include "data/access/project.h"
#include "model/catalog/catalog_home.h"
#include "router/gate/gate.h"

#define TICKETS_TIMEOUT_NS (5 * NS_PER_S)

enum { INLINE_FACTOR = 4 }; /* an attachment has at least so many times the bytes that a manifest would hold */

struct attachment_upload {
    struct blob_service *service; /* the shard's own */
    struct shared_buf *memory;
    struct bytes content;
    struct layout layout;
    struct blob_id blob;
    struct buf chunks; /* struct chunk_row */
    struct child storing;
    bool has_ticket, is_stored;
};

/* ---- tickets ---- */

static enum status put_tickets(struct blob_client *c, void *ctx)
{
    const struct blob_service *s = c->service;
    uint8_t key[TICKET_KEY_BYTES], value[TICKET_VALUE_BYTES];
    enum status st = ST_OK;
    ticket_encode((struct ticket){TICKET_UPLOADING, blob_wall_ms(c) + s->options.limits.upload_expiry_ns / NS_PER_MS},
                  value);
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(s->spare.blobs); i++) {
        ticket_key(s->spare.blobs[i], key);
        st = blob_put(c, bytes_of(key, sizeof key), bytes_of(value, sizeof value));
    }
    return st;
}

/* The ids share their first byte, so the rows of one commit mostly lie together. */
static enum status draw_tickets(struct blob_service *s, struct error *err)
{
    struct spare_tickets *spare = &s->spare;
    struct blob_client c;
    blob_client_open(&c, s, PRINCIPAL_NODE);
    data_set_deadline(c.session, TICKETS_TIMEOUT_NS);
    blob_random(&c, spare->blobs, sizeof spare->blobs);
    for (size_t i = 0; i < ARRAY_COUNT(spare->blobs); i++) {
        spare->blobs[i].bytes[0] = spare->blobs[0].bytes[0];
        blob_mark_attached(&spare->blobs[i]);
    }
    spare->usable_until_ns = service_now_ns(s) + s->options.limits.upload_expiry_ns / 4;
    enum status st = blob_transact(&c, BLOB_LATEST, put_tickets, NULL);
    spare->count = st == ST_OK ? ARRAY_COUNT(spare->blobs) : 0;
    *err = c.err;
    blob_client_close(&c);
    return st;
}

static bool rests(const struct blob_service *s) { return service_now_ns(s) < s->attaches_from_ns; }

static bool succeeded(struct blob_service *s, enum status st, const struct error *err)
{
    if (st == ST_OK) return true;
    diag(DIAG_DEBUG, "files.attaching_failed why=\"%s\"", err->text);
    s->attaches_from_ns = service_now_ns(s) + s->options.limits.pause_ns;
    return false;
}

static bool take_ticket(struct blob_service *s, struct blob_id *out)
{
    struct spare_tickets *spare = &s->spare;
    struct error err;
    turns_take(&spare->turn);
    bool has_one = spare->count != 0 && service_now_ns(s) < spare->usable_until_ns;
    if (!has_one && !rests(s)) has_one = succeeded(s, draw_tickets(s, &err), &err);
    if (has_one) *out = spare->blobs[--spare->count];
    turns_give(&spare->turn);
    return has_one;
}

static bool is_uploading(const struct data_value *row)
{
    struct ticket ticket;
    return row->found && ticket_decode(row->value, &ticket) && ticket.state == TICKET_UPLOADING;
}

/* ---- storing ---- */

static void store(struct child *child)
{
    struct attachment_upload *upload = CONTAINER_OF(child, struct attachment_upload, storing);
    struct blob_service *s = upload->service;
    size_t chunk_bytes = s->options.limits.chunk_bytes;
    bool goes_on = upload->has_ticket = take_ticket(s, &upload->blob);
    for (size_t at = 0; goes_on && at < upload->content.n; at += chunk_bytes) {
        struct chunk_id id = {upload->blob, (uint32_t)(at / chunk_bytes)};
        struct bytes chunk = bytes_of(upload->content.p + at, MIN(upload->content.n - at, chunk_bytes));
        struct chunk_row row;
        struct error err;
        goes_on = succeeded(s, chunk_store_shared(s, id, upload->layout, chunk, upload->memory, &row, &err), &err);
        if (goes_on) buf_put(&upload->chunks, &row, sizeof row);
    }
    upload->is_stored = goes_on;
    shared_buf_unref(upload->memory);
}

/* The rows in the table of files must survive what the table's own do. */
static bool may_attach(struct data *d, uint32_t id)
{
    struct gate *gate = data_gate(d);
    uint32_t files_id;
    bool has_files = data_internal_table_find(d, BLOB_TABLE, &files_id) == ST_OK;
    const struct catalog_table *table = gate_table(gate, id),
                               *files = gate_table(gate, has_files ? files_id : TABLE_DEFAULT);
    return table != NULL && files != NULL && table->is.replicas <= MIN(files->is.replicas, TABLE_REPLICAS_MAX) &&
           !home_is_set(&table->is.home) && catalog_home_ranges(gate_catalog(gate), id).n == 0 &&
           !(has_files && data_table_is_down(d, files_id));
}

static struct layout layout_of(struct data *d, uint32_t table)
{
    return (struct layout){1, (uint8_t)(gate_table(data_gate(d), table)->is.replicas - 1)};
}

struct attachment_upload *attachment_upload_start(struct blob_service *service, uint32_t table, struct bytes content,
                                                  struct shared_buf *memory)
{
    struct blob_service *s = service->shared;
    struct data *d = s->options.data;
    if (content.n < (size_t)INLINE_FACTOR * s->options.limits.inline_bytes || rests(s) || !may_attach(d, table))
        return NULL;
    struct attachment_upload *upload = mem_alloc(sizeof *upload);
    *upload = (struct attachment_upload){.service = s, .content = content, .layout = layout_of(d, table)};
    upload->memory = shared_buf_keep(memory, &upload->content);
    child_start(d, &upload->storing, store);
    return upload;
}

bool attachment_upload_wait(struct attachment_upload *upload)
{
    child_wait(&upload->storing);
    return upload->is_stored;
}

/* ---- packs ---- */

bool packs_have_a_store(struct blob_service *service)
{
    struct cold_place place;
    struct error ignored;
    return service->shared->in_use && cold_known_place(service, &place, &ignored) == ST_OK && place.id != 0;
}

bool pack_is_possible(struct blob_service *service, uint32_t table, struct pack_sizes *out)
{
    struct blob_service *s = service->shared;
    struct cold_place place;
    struct error ignored;
    *out = (struct pack_sizes){s->options.limits.inline_bytes, s->options.limits.chunk_bytes};
    return s->in_use && cold_known_place(s, &place, &ignored) == ST_OK && cold_place_is_open(s, &place) &&
           may_attach(s->options.data, table);
}

void packs_note_overdue(struct blob_service *service)
{
    service->shared->packs_overdue_until_ns = service_now_ns(service) + 60 * NS_PER_S;
}

static enum status find_layout(struct blob_client *c, uint32_t table, bool is_cold, struct layout *out)
{
    struct data *d = c->service->shared->options.data;
    if (gate_table(data_gate(d), table) == NULL) return error_set(&c->err, ST_NOT_FOUND, "the table has been dropped");
    *out = layout_with_cold(layout_of(d, table), is_cold);
    return ST_OK;
}

enum status pack_upload(struct blob_client *c, uint32_t table, struct bytes content, struct attachment_upload **out)
{
    struct blob_service *s = c->service->shared;
    uint8_t key[TICKET_KEY_BYTES], value[TICKET_VALUE_BYTES];
    struct attachment_upload *upload = mem_alloc(sizeof *upload);
    *upload = (struct attachment_upload){.service = s, .content = content};
    blob_random(c, &upload->blob, sizeof upload->blob);
    blob_mark_attached(&upload->blob);
    ticket_key(upload->blob, key);
    ticket_encode((struct ticket){TICKET_UPLOADING, blob_wall_ms(c) + s->options.limits.upload_expiry_ns / NS_PER_MS},
                  value);
    data_set_frees_space(c->session, true);
    enum status st = find_layout(c, table, true, &upload->layout);
    if (st == ST_OK) st = blob_put(c, bytes_of(key, sizeof key), bytes_of(value, sizeof value));
    upload->has_ticket = st == ST_OK;
    for (size_t at = 0, chunk_bytes = s->options.limits.chunk_bytes; st == ST_OK && at < content.n; at += chunk_bytes) {
        struct chunk_row row;
        st = cold_store(s, (struct chunk_id){upload->blob, (uint32_t)(at / chunk_bytes)}, upload->layout,
                        bytes_of(content.p + at, MIN(content.n - at, chunk_bytes)), &row, &c->err);
        if (st == ST_OK) buf_put(&upload->chunks, &row, sizeof row);
    }
    upload->is_stored = st == ST_OK;
    if (st == ST_OK) *out = upload;
    else attachment_upload_end(upload, false);
    return st;
}

struct moving {
    struct layout layout;
    bool is_branch;
    struct buf from, next, end;
    size_t count;
};

static enum status move_pack(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct moving *m = ctx;
    struct bytes extents;
    bool is_shared = false;
    buf_clear(&m->next);
    buf_put_bytes(&m->next, row->key);
    buf_put_u8(&m->next, 0);
    enum status st = attached_decode(c, row, &extents, &(struct extent){0});
    if (st == ST_OK && m->is_branch) st = owners_are_several(c, extents, &is_shared);
    return st == ST_OK && !is_shared ? content_convert(c, extents, m->layout) : st;
}

static enum status move_page(struct blob_client *c, void *ctx)
{
    struct moving *m = ctx;
    struct blob_scan scan = {{buf_view(&m->from), buf_view(&m->end)}, ATTACHED_PAGE_ROWS, false, move_pack, m};
    enum status st = blob_scan(c, &scan);
    m->count = scan.count;
    return st;
}

enum status packs_move(struct blob_client *c, uint32_t table, struct data_range names, bool to_cold)
{
    const struct project *project = policy_project(access_cluster_policy(data_access(data_of(c->session))),
                                                   blob_project(c));
    struct moving m = {.is_branch = project != NULL && project->branch.n != 0, .count = ATTACHED_PAGE_ROWS};
    attached_key(blob_project(c), names.lo, &m.next);
    attached_key(blob_project(c), names.hi, &m.end);
    enum status st = find_layout(c, table, to_cold, &m.layout);
    while (st == ST_OK && m.count == ATTACHED_PAGE_ROWS) {
        buf_clear(&m.from);
        buf_put_bytes(&m.from, buf_view(&m.next));
        st = blob_transact(c, BLOB_LATEST, move_page, &m);
    }
    buf_deinit(&m.from);
    buf_deinit(&m.next);
    buf_deinit(&m.end);
    return st;
}

/* ---- the end ---- */

static void upload_free(struct attachment_upload *upload)
{
    ASSERT(!upload->storing.running);
    buf_deinit(&upload->chunks);
    mem_free(upload);
}

static enum status delete_ticket(struct blob_client *c, void *ctx)
{
    uint8_t key[TICKET_KEY_BYTES];
    struct data_value ticket;
    ticket_key(((const struct attachment_upload *)ctx)->blob, key);
    enum status st = blob_get(c, bytes_of(key, sizeof key), DATA_EXCLUSIVE, &ticket);
    if (st != ST_OK) return st;
    return is_uploading(&ticket) ? blob_delete(c, bytes_of(key, sizeof key))
                                 : error_set(&c->err, ST_NOT_FOUND, "the upload has been adopted or collected");
}

/* If this fails, the ticket expires. */
static void abandon(void *ctx)
{
    struct attachment_upload *upload = ctx;
    struct blob_client c;
    child_wait(&upload->storing);
    blob_client_open(&c, upload->service, PRINCIPAL_NODE);
    data_set_deadline(c.session, TICKETS_TIMEOUT_NS);
    bool is_unnamed = upload->has_ticket && blob_transact(&c, BLOB_LATEST, delete_ticket, upload) == ST_OK;
    for (size_t i = 0; is_unnamed && i < BUF_COUNT(upload->chunks, struct chunk_row); i++) {
        const struct holder *holders = BUF_ITEMS(upload->chunks, struct chunk_row)[i].holders;
        for (const struct holder *h = holders; h < holders + layout_slots(upload->layout); h++)
            if (h->node != 0) fragment_calls_drop(c.service, h->node, bytes_of(&h->fragment, sizeof h->fragment));
    }
    blob_client_close(&c);
    upload_free(upload);
}

void attachment_upload_end(struct attachment_upload *upload, bool is_adopted)
{
    if (upload == NULL) return;
    if (is_adopted) upload_free(upload);
    else data_spawn(upload->service->options.data, abandon, upload);
}

/* ---- adopting ---- */

static enum status put_rows(struct blob_client *c, struct bytes file_key, const struct attachment_upload *upload)
{
    uint8_t key[CHUNK_KEY_BYTES];
    struct buf value = {0};
    ASSERT(upload->is_stored); /* blob invariant 1 */
    extent_put(&value, &(struct extent){upload->content.n, c->service->options.limits.chunk_bytes, upload->blob});
    enum status st = manifest_put(c, file_key, &(struct file){.size = upload->content.n, .extents = buf_view(&value)});
    for (uint32_t i = 0; st == ST_OK && i < BUF_COUNT(upload->chunks, struct chunk_row); i++) {
        chunk_key((struct chunk_id){upload->blob, i}, key);
        buf_clear(&value);
        chunk_row_encode(BUF_ITEMS(upload->chunks, struct chunk_row) + i, &value);
        st = cold_confirm(c, BUF_ITEMS(upload->chunks, struct chunk_row) + i);
        if (st == ST_OK) st = blob_put(c, bytes_of(key, sizeof key), buf_view(&value));
    }
    buf_deinit(&value);
    ticket_key(upload->blob, key);
    return st == ST_OK ? blob_delete(c, bytes_of(key, TICKET_KEY_BYTES)) : st;
}

/* The keys are those of the manifests, and then those of the tickets. Only a restored checkpoint has a manifest without its row. */
static enum status check_rows(struct blob_client *c, const struct bytes *keys, struct data_value *values, size_t count)
{
    struct buf replaced = {0};
    enum status st = blob_get_many(c, keys, 2 * count, DATA_NO_LOCK, values);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        struct bytes extents;
        if (!is_uploading(&values[count + i])) {
            c->service->shared->spare.count = 0; /* they are as old */
            st = error_set(&c->err, ST_UNAVAILABLE, "the write stalled for so long that its data was freed");
        } else if (values[i].found) {
            st = attached_decode(c, &(struct data_row){keys[i], values[i].value}, &extents, &(struct extent){0});
            buf_put_bytes(&replaced, extents);
        }
    }
    if (st == ST_OK && replaced.n != 0) st = owners_remove(c, buf_view(&replaced), 0);
    buf_deinit(&replaced);
    return st;
}

enum status attachments_adopt(struct blob_client *c, const struct bytes *names,
                              struct attachment_upload *const *uploads, size_t count)
{
    struct arena arena = {0};
    struct buf key = {0};
    struct bytes *keys = ARENA_ARRAY(&arena, struct bytes, 2 * count);
    ASSERT(txn_active(c->session) && (c->read_flags & DATA_VALIDATE) != 0); /* blob invariant 2 */
    for (size_t i = 0; i < count; i++) {
        uint8_t *ticket = arena_alloc(&arena, TICKET_KEY_BYTES);
        attached_key(blob_project(c), names[i], &key);
        ticket_key(uploads[i]->blob, ticket);
        keys[i] = bytes_of(arena_copy(&arena, key.p, key.n), key.n);
        keys[count + i] = bytes_of(ticket, TICKET_KEY_BYTES);
    }
    enum status st = check_rows(c, keys, ARENA_ARRAY(&arena, struct data_value, 2 * count), count);
    for (size_t i = 0; st == ST_OK && i < count; i++) st = put_rows(c, keys[i], uploads[i]);
    buf_deinit(&key);
    arena_deinit(&arena);
    return st;
}
