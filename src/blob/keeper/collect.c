/* collect.c - frees the blobs of deleted files and of dead uploads.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Clocks only decide when a ticket has expired. A wrong clock can make an upload or a read fail, but can't free the blob of a
 * file: the commit that adopts a blob and the collector both change its ticket, and only one of them succeeds. */
#include "base/buf_array.h"
#include "base/mutation.h"
#include "blob/chunk/calls.h"
#include "blob/chunk/fragment_store.h"
#include "blob/cold/cold.h"
#include "blob/keeper/keeper_internal.h"
#include "data/bulk/transfer.h"
#include "data/changes/holds.h"

enum { CHUNKS_PER_COMMIT = 1024 };

struct collection {
    struct bytes keys[PAGE_ROWS]; /* of tickets that were seen expired */
    size_t count;
    size_t finished; /* by this transaction: so many of the first keys need nothing more */
    size_t chunks;
    struct buf holders; /* of the chunks that it deleted */
    struct buf objects; /* struct cold_object: likewise */
};

static bool is_pressed(struct blob_client *c) { return fragment_store_is_pressed(service_store(c->service)); }

static bool has_expired(struct blob_client *c, struct bytes value, hlc_t version)
{
    struct ticket ticket;
    if (!ticket_decode(value, &ticket)) return false;
    if (ticket.state == TICKET_DELETED && is_pressed(c))
        ticket.expires_ms = MIN(ticket.expires_ms, hlc_ms(version) + TICKET_PRESSED_NS / NS_PER_MS);
    return ticket.state == TICKET_FREEING || ticket.expires_ms <= blob_wall_ms(c);
}

/* Until the archive has passed the ticket's version, it may need the blob for a second at which that belonged to a file. */
static bool is_due(struct blob_client *c, struct bytes value, hlc_t version)
{
    if (data_is_unarchived(data_of(c->session), version) && !MUTATION("archive_lets_chunks_go")) return false;
    return has_expired(c, value, version);
}

static enum status delete_chunk(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct collection *collection = ctx;
    struct chunk_row chunk;
    bool is_valid = chunk_row_decode(row->value, &chunk);
    if (is_valid && chunk.layout.is_cold) buf_put(&collection->objects, &chunk.object, sizeof chunk.object);
    else if (is_valid) buf_put(&collection->holders, chunk.holders, layout_slots(chunk.layout) * sizeof *chunk.holders);
    collection->chunks++;
    return blob_delete(c, row->key);
}

/* Deletes the blob's chunk rows and its ticket; or as many rows as fit this transaction, and marks the ticket. */
static enum status free_blob(struct blob_client *c, struct collection *collection, struct bytes ticket_row,
                             bool *out_whole)
{
    uint8_t prefix[TICKET_KEY_BYTES], value[TICKET_VALUE_BYTES];
    struct buf end = {0};
    ASSERT(txn_active(c->session)); /* blob invariant 2: the chunk rows go together with the ticket, which is locked */
    ASSERT(ticket_row.n == TICKET_KEY_BYTES && ticket_row.p[0] == ROW_TICKET);
    ASSERT(collection->chunks < CHUNKS_PER_COMMIT);
    memcpy(prefix, ticket_row.p, sizeof prefix);
    prefix[0] = ROW_CHUNK;
    struct blob_scan scan = {blob_prefix_range(bytes_of(prefix, sizeof prefix), &end),
                             CHUNKS_PER_COMMIT - collection->chunks, false, delete_chunk, collection};
    enum status st = blob_scan(c, &scan);
    buf_deinit(&end);
    *out_whole = scan.count < scan.max;
    if (st != ST_OK) return st;
    ticket_encode((struct ticket){.state = TICKET_FREEING}, value);
    return *out_whole ? blob_delete(c, ticket_row) : blob_put(c, ticket_row, bytes_of(value, sizeof value));
}

static enum status collect_body(struct blob_client *c, void *ctx)
{
    struct collection *collection = ctx;
    struct data_value tickets[PAGE_ROWS];
    bool expired[PAGE_ROWS] = {0}, whole = true;
    collection->finished = collection->chunks = 0;
    buf_clear(&collection->holders);
    buf_clear(&collection->objects);
    enum status st = blob_get_many(c, collection->keys, collection->count, DATA_EXCLUSIVE, tickets);
    for (size_t i = 0; st == ST_OK && i < collection->count; i++)
        expired[i] = (tickets[i].found && is_due(c, tickets[i].value, tickets[i].version)) ||
                     MUTATION("collector_trusts_its_scan");
    for (size_t i = 0; st == ST_OK && whole && i < collection->count; i++) {
        if (expired[i]) st = free_blob(c, collection, collection->keys[i], &whole);
        collection->finished += whole;
    }
    return st;
}

/* Sends each node one message with all its fragments. */
static void drop_fragments(struct blob_service *s, struct buf *list)
{
    struct holder *holders = (void *)list->p;
    size_t count = list->n / sizeof *holders;
    struct buf ids = {0};
    for (size_t first = 0; first < count; first++) {
        uint64_t node = holders[first].node;
        buf_clear(&ids);
        for (size_t i = first; node != 0 && i < count && ids.n < 8 * CALL_IDS_MAX; i++) {
            if (holders[i].node != node) continue;
            buf_put_u64(&ids, holders[i].fragment);
            holders[i].node = 0;
        }
        if (ids.n != 0) fragment_calls_drop(s, node, buf_view(&ids));
    }
    buf_deinit(&ids);
}

/* The copy of a bucket may be about to name blobs that have been deleted since its moment. */
static bool is_being_copied(struct blob_client *c)
{
    struct catalog_hold hold;
    for (size_t at = 0; catalog_next_hold(c->service->catalog, &at, &hold);)
        if (hold.table == c->table && hold.need == HOLD_NEEDS_HISTORY && !hold_is_retention(&hold)) return true;
    return false;
}

static enum status collect_page(struct blob_client *c, const struct page *page)
{
    struct collection collection = {0};
    struct blob_id blob;
    enum status st = ST_OK;
    for (const struct data_row *row = page->rows; row < page->rows + page->count; row++) {
        if (!ticket_key_decode(row->key, &blob) || !has_expired(c, row->value, row->version)) continue;
        data_free_from_holds(c->session, c->table, row->version);
        if (is_due(c, row->value, row->version)) collection.keys[collection.count++] = row->key;
    }
    /* A backup may still have to read what has been deleted since it began. */
    if (data_history_held(c->service->catalog) && !MUTATION("backup_lets_chunks_go")) return ST_OK;
    if (is_being_copied(c)) return ST_OK;
    while (st == ST_OK && collection.count > 0) {
        st = blob_transact(c, BLOB_LATEST, collect_body, &collection);
        if (st != ST_OK) break;
        ASSERT(!txn_active(c->session)); /* blob invariant 4: the deletion of the rows is committed */
        drop_fragments(c->service, &collection.holders);
        for (size_t i = 0; i < BUF_COUNT(collection.objects, struct cold_object); i++)
            cold_drop(c->service, BUF_ITEMS(collection.objects, struct cold_object) + i);
        collection.count -= collection.finished;
        memmove(collection.keys, collection.keys + collection.finished, collection.count * sizeof *collection.keys);
    }
    buf_deinit(&collection.holders);
    buf_deinit(&collection.objects);
    return st;
}

enum status keeper_collect(struct task *task)
{
    struct page page;
    enum status st;
    /* The other nodes do not know that this one has no room for files, so it sees to their shares too. */
    page_begin(&page, ROW_TICKET,
               is_pressed(&task->client) ? (struct share){0, SHARES} : keeper_share(task->keeper->service));
    do {
        st = page_next(&task->client, &page);
        if (st == ST_OK) st = collect_page(&task->client, &page);
        task->rest_ns += page.count * REST_PER_ROW_NS / 20;
    } while (st == ST_OK && page.count == PAGE_ROWS);
    page_end(&page);
    return st;
}
