/* sweep.c - the passes over this node's own volumes: dropping what no row names, compacting, and scrubbing.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "blob/chunk/fragment_store.h"
#include "blob/keeper/keeper_internal.h"

#define COMPACT_BYTES_PER_S ((uint64_t)100 << 20)
#define SCRUB_REST          50u /* times as long as it has read */
#define SCRUB_BYTES_PER_S   ((uint64_t)32 << 20)

/* Sets out[i] if the blob of pieces[i] is being converted. */
static enum status find_conversions(struct blob_client *c, const struct stored_piece *pieces, size_t count, bool *out)
{
    uint8_t storage[PAGE_ROWS][CONVERSION_KEY_BYTES];
    struct bytes keys[PAGE_ROWS] = {{0}};
    struct data_value values[PAGE_ROWS];
    for (size_t i = 0; i < count; i++) {
        conversion_key(pieces[i].chunk.blob, storage[i]);
        keys[i] = bytes_of(storage[i], CONVERSION_KEY_BYTES);
    }
    enum status st = blob_get_many(c, keys, count, DATA_NO_LOCK, values);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        out[i] = values[i].found && !MUTATION("fragment_freed_under_conversion");
    return st;
}

static bool is_named(const struct stored_piece *piece, struct bytes value)
{
    struct chunk_row row;
    if (!chunk_row_decode(value, &row)) return true;
    return piece->holder.node != 0 ? chunk_row_names(&row, piece->holder)
                                   : row.layout.is_cold && row.object.id == piece->object_id;
}

/* A fragment is written under an upload's ticket or a conversion row, or after its chunk's row has named it as pending. So if
 * first those two are seen to be over, and then the row does not name the fragment, no row ever will (blob invariant 3). The
 * order matters. */
enum status keeper_find_named(struct blob_client *c, struct stored_piece *pieces, size_t count)
{
    uint8_t storage[PAGE_ROWS][CHUNK_KEY_BYTES];
    struct bytes keys[PAGE_ROWS] = {{0}};
    struct data_value values[PAGE_ROWS];
    bool uploading[PAGE_ROWS] = {0}, converting[PAGE_ROWS] = {0};
    for (size_t i = 0; i < count; i++) {
        ticket_key(pieces[i].chunk.blob, storage[i]);
        keys[i] = bytes_of(storage[i], TICKET_KEY_BYTES);
    }
    enum status st = blob_get_many(c, keys, count, DATA_NO_LOCK, values);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        struct ticket ticket;
        uploading[i] = values[i].found &&
                       (!ticket_decode(values[i].value, &ticket) || ticket.state == TICKET_UPLOADING) &&
                       !MUTATION("fragment_freed_under_upload");
        chunk_key(pieces[i].chunk, storage[i]);
        keys[i] = bytes_of(storage[i], CHUNK_KEY_BYTES);
    }
    if (st == ST_OK) st = find_conversions(c, pieces, count, converting);
    if (st == ST_OK) st = blob_get_many(c, keys, count, DATA_NO_LOCK, values);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        if (pieces[i].holder.node == 0 && MUTATION("cold_object_deleted_early")) converting[i] = false;
        pieces[i].is_needed = uploading[i] || converting[i] ||
                              (values[i].found && is_named(&pieces[i], values[i].value));
    }
    return st;
}

static enum status drop_unnamed(struct blob_client *c, const struct volume_record *records, size_t count)
{
    struct stored_piece pieces[PAGE_ROWS];
    for (size_t i = 0; i < count; i++)
        pieces[i] = (struct stored_piece){records[i].chunk, {service_self(c->service), records[i].fragment}};
    enum status st = keeper_find_named(c, pieces, count);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (!pieces[i].is_needed) fragment_store_drop(service_store(c->service), records[i].fragment);
    return st;
}

enum status keeper_compact(struct task *task)
{
    struct fragment_store *store = service_store(task->keeper->service);
    uint64_t copied_bytes;
    enum status st = fragment_store_load(store, &task->client.err);
    while (st == ST_OK) {
        st = fragment_store_compact(store, &copied_bytes, &task->client.err);
        if (st == ST_OK) st = task_throttle(task, copied_bytes, COMPACT_BYTES_PER_S);
    }
    return st == ST_NOT_FOUND ? ST_OK : st;
}

enum status keeper_sweep(struct task *task)
{
    struct fragment_store *store = service_store(task->keeper->service);
    struct volume_record *records;
    size_t count;
    enum status st = fragment_store_load(store, &task->client.err);
    for (uint64_t number = 0; st == ST_OK && fragment_store_next_volume(store, &number, &records, &count);) {
        for (size_t at = 0; st == ST_OK && at < count; at += PAGE_ROWS)
            st = drop_unnamed(&task->client, records + at, MIN(count - at, PAGE_ROWS));
        task->rest_ns += count * REST_PER_ROW_NS;
        mem_free(records);
    }
    return st;
}

enum status keeper_scrub(struct task *task)
{
    struct fragment_store *store = service_store(task->keeper->service);
    struct volume_record *records;
    size_t count;
    enum status st = fragment_store_load(store, &task->client.err);
    for (uint64_t number = 0; st == ST_OK && fragment_store_next_volume(store, &number, &records, &count);) {
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            /* If this repair fails, the mark stays on the fragment for the next pass of repair to find. */
            if (fragment_store_verify(store, records[i].fragment, NULL) != ST_OK)
                keeper_repair_chunk(task, records[i].chunk);
            st = task_throttle(task, records[i].size, SCRUB_BYTES_PER_S);
            task->rest_ns += SCRUB_REST * NS_PER_S * records[i].size / SCRUB_BYTES_PER_S;
        }
        mem_free(records);
    }
    return st;
}
