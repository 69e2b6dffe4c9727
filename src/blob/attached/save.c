/* save.c - adds the attachments to a checkpoint.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Links to the node's volumes are not enough. The node may lack fragments, since a write needs only a majority; those are fetched. And a
 * checkpoint's partitions are of different moments, so a row may be there without its manifest. So the cluster's manifests are saved
 * too, before and after the rows are copied. The links come last in each pass, when every fragment that was seen here is in them. */
#include <stdio.h>

#include "base/buf_array.h"
#include "base/diag.h"
#include "blob/attached/saved_internal.h"
#include "blob/transfer.h"
#include "model/catalog/catalog.h"

enum status attached_visit_all(struct blob_client *c, struct attached_visitor visitor)
{
    struct catalog *catalog = catalog_ref(c->service->catalog);
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < catalog->table_count; i++)
        if (strcmp(catalog->tables[i].is.name, ATTACHING_TABLE) == 0)
            st = attached_visit(c, definition_project(&catalog->tables[i].is), visitor);
    catalog_unref(catalog);
    return st;
}

struct saving {
    struct fragment_store *target; /* creates its directory when it is first used */
    struct buf manifests;          /* that are yet to be written */
    struct buf chunks;             /* struct chunk_id: of the page at hand */
    bool has_any;
};

static enum status write_manifests(struct blob_client *c, struct saving *saving)
{
    buf_put_lp(&saving->manifests, BYTES_LIT("")); /* a fragment can't be empty */
    enum status st = fragment_store_put(saving->target, env_random_u64(c->service->env), SAVED_MANIFESTS,
                                        buf_view(&saving->manifests), false, &c->err);
    buf_clear(&saving->manifests);
    return st;
}

static bool is_here(struct blob_service *s, struct bytes value)
{
    struct chunk_row row;
    if (!chunk_row_decode(value, &row)) return false;
    for (const struct holder *h = row.holders; h < row.holders + layout_slots(row.layout); h++)
        if (h->node == service_self(s) && fragment_store_is_good(service_store(s), h->fragment)) return true;
    return false;
}

/* Fetched chunks may take half of the reserve, so a disk that takes no more files still takes a checkpoint. */
static void check_room(void *client)
{
    struct blob_client *c = client;
    const struct blob_options *options = &c->service->options;
    uint64_t free_bytes = 0;
    c->err.status = env_disk_free(c->service->env, options->dir, &free_bytes, &c->err);
    if (c->err.status == ST_OK && free_bytes < options->limits.reserve_bytes / 2)
        error_set(&c->err, ST_DISK_FULL, "the disk is too full for those that this node lacks: ask another node");
}

/* The fragment's id follows from the chunk, so that the second pass finds what the first has fetched. */
static enum status fetch_chunk(struct blob_client *c, struct saving *saving, struct chunk_id id)
{
    uint64_t fragment = get_u64(id.blob.bytes + 8) + id.index;
    struct buf data = {0};
    enum status st = fragment_store_load(saving->target, &c->err);
    if (st != ST_OK || fragment_store_is_good(saving->target, fragment)) return st;
    service_compute(c->service, SIZE_MAX, check_room, c);
    if (c->err.status != ST_OK) return c->err.status;
    st = chunk_export(c, id, &data);
    if (st == ST_OK) st = fragment_store_put(saving->target, fragment, id, buf_view(&data), false, &c->err);
    else if (st == ST_NOT_FOUND) st = ST_OK; /* it has been freed meanwhile */
    buf_deinit(&data);
    return st;
}

static enum status fetch_missing(struct blob_client *c, struct saving *saving, const struct chunk_id *ids, size_t count)
{
    uint8_t storage[ATTACHED_PAGE_ROWS][CHUNK_KEY_BYTES];
    struct bytes keys[ATTACHED_PAGE_ROWS] = {{0}};
    struct data_value values[ATTACHED_PAGE_ROWS];
    bool is_missing[ATTACHED_PAGE_ROWS] = {0};
    for (size_t i = 0; i < count; i++) {
        chunk_key(ids[i], storage[i]);
        keys[i] = bytes_of(storage[i], CHUNK_KEY_BYTES);
    }
    enum status st = blob_get_many(c, keys, count, DATA_NO_LOCK, values);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        is_missing[i] = values[i].found && !is_here(c->service, values[i].value);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (is_missing[i]) st = fetch_chunk(c, saving, ids[i]);
    return st;
}

static enum status save_page(struct blob_client *c, void *ctx, const struct data_row *rows, size_t count)
{
    struct saving *saving = ctx;
    enum status st = ST_OK;
    saving->has_any = true;
    buf_clear(&saving->chunks);
    for (const struct data_row *row = rows; st == ST_OK && row < rows + count; row++) {
        struct extent extent;
        st = attached_decode(c, row, &(struct bytes){0}, &extent);
        for (uint32_t i = 0; st == ST_OK && (uint64_t)i * extent.chunk_bytes < extent.size; i++)
            buf_put(&saving->chunks, &(struct chunk_id){extent.blob, i}, sizeof(struct chunk_id));
        buf_put_lp(&saving->manifests, row->key);
        buf_put_lp(&saving->manifests, row->value);
    }
    size_t chunks = BUF_COUNT(saving->chunks, struct chunk_id);
    for (size_t at = 0; st == ST_OK && at < chunks; at += ATTACHED_PAGE_ROWS)
        st = fetch_missing(c, saving, BUF_ITEMS(saving->chunks, struct chunk_id) + at,
                           MIN(chunks - at, (size_t)ATTACHED_PAGE_ROWS));
    return st == ST_OK && saving->manifests.n > CHUNK_BYTES_MAX / 4 ? write_manifests(c, saving) : st;
}

/* A node without a majority saves what it has, as it does with its rows. */
static enum status save(struct blob_client *c, struct saving *saving, const char *checkpoint_dir)
{
    struct data *d = c->service->options.data;
    struct fragment_store *own = service_store(c->service);
    uint32_t table;
    size_t linked = 0;
    bool is_alone = data_internal_table_find(d, BLOB_TABLE, &table) != ST_OK || data_table_is_down(d, table);
    enum status st = fragment_store_load(own, &c->err);
    if (st == ST_OK) st = attachments_await_revival(c);
    if (st == ST_OK && !is_alone) st = attached_visit_all(c, (struct attached_visitor){save_page, saving});
    if (st == ST_OK) st = fragment_store_link_attached(own, checkpoint_dir, &linked, &c->err);
    if (st != ST_OK || (linked == 0 && !saving->has_any)) return st;
    if (is_alone) diag(DIAG_WARN, "checkpoint.unchecked why=\"without a majority, large batches may be missing\"");
    return write_manifests(c, saving);
}

enum status attachments_save(struct blob_service *s, const char *checkpoint_dir, struct error *err)
{
    char extra_dir[640];
    struct blob_client c;
    struct blob_limits limits = s->options.limits;
    if (!blob_service_in_use(s)) return ST_OK;
    limits.reserve_bytes = 0; /* the manifests are small, and a full disk must not prevent a checkpoint */
    snprintf(extra_dir, sizeof extra_dir, "%s/" SAVED_EXTRA_DIR, checkpoint_dir);
    struct saving saving = {fragment_store_new(s->env, extra_dir, &limits)};
    blob_client_open(&c, s, PRINCIPAL_NODE);
    enum status st = save(&c, &saving, checkpoint_dir);
    if (st != ST_OK) error_set(err, st, "the large batches of topics can't be saved: %s", c.err.text);
    blob_client_close(&c);
    fragment_store_free(saving.target);
    buf_deinit(&saving.manifests);
    buf_deinit(&saving.chunks);
    return st;
}
