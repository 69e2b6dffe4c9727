/* transfer.c - copies chunks out of a cluster and into one, under their ids, for backups.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/transfer.h"

#include "base/hash.h"
#include "base/mem_reuse.h"
#include "blob/chunk/chunk.h"
#include "blob/rows.h"
#include "blob/service_internal.h"

#define TICKET_LIFETIME_MS (7ull * 24 * 3600 * 1000)

static enum status get_row(struct blob_client *c, struct chunk_id id, enum data_lock lock, struct chunk_row *out)
{
    uint8_t storage[CHUNK_KEY_BYTES];
    struct bytes key = bytes_of(storage, sizeof storage);
    struct data_value found;
    chunk_key(id, storage);
    enum status st = blob_get(c, key, lock, &found);
    if (st != ST_OK) return st;
    if (!found.found) return error_set(&c->err, ST_NOT_FOUND, "a deleted file was freed before it had been copied");
    return chunk_row_decode(found.value, out) ? ST_OK : blob_corrupt(c, key);
}

enum status chunk_export(struct blob_client *c, struct chunk_id id, struct buf *out)
{
    struct chunk_row row, tried = {0};
    size_t start = out->n;
    enum status st = get_row(c, id, DATA_NO_LOCK, &row), reading = ST_OK;
    mem_reuse_request();
    if (st == ST_OK) buf_reserve(out, row.size);
    /* A conversion to another layout drops all fragments that the row named. */
    while (st == ST_OK && !layout_equal(row.layout, tried.layout)) {
        tried = row;
        out->n = start;
        reading = chunk_append_range(c->service->shared, &row, 0, row.size, out, &c->err);
        if (reading != ST_OK) st = get_row(c, id, DATA_NO_LOCK, &row);
    }
    if (st == ST_OK) st = reading;
    if (st == ST_OK && crc32c(0, out->p + start, row.size) != row.crc)
        st = error_set(&c->err, ST_CORRUPT, "a chunk of a file fails its checksum");
    return st;
}

struct chunk_import {
    struct chunk_id id;
    bool exists;
    bool stored;
    struct chunk_row row;
};

/* Runs before the fragments are stored, for the ticket that protects them, and again afterwards, for the row. A chunk that exists
 * may belong to a file by now, so its blob must not get a ticket again. */
static enum status import_body(struct blob_client *c, void *ctx)
{
    struct chunk_import *import = ctx;
    uint8_t key[CHUNK_KEY_BYTES], ticket[TICKET_VALUE_BYTES];
    struct chunk_row existing;
    enum status st = get_row(c, import->id, DATA_EXCLUSIVE, &existing);
    import->exists = st == ST_OK;
    if (st != ST_NOT_FOUND) return st;
    if (!import->stored) {
        ticket_key(import->id.blob, key);
        ticket_encode((struct ticket){TICKET_UPLOADING, blob_wall_ms(c) + TICKET_LIFETIME_MS}, ticket);
        return blob_put(c, bytes_of(key, TICKET_KEY_BYTES), bytes_of(ticket, sizeof ticket));
    }
    struct buf value = {0};
    chunk_key(import->id, key);
    chunk_row_encode(&import->row, &value);
    st = blob_put(c, bytes_of(key, sizeof key), buf_view(&value));
    buf_deinit(&value);
    return st;
}

enum status chunk_import(struct blob_client *c, struct chunk_id id, struct layout layout, struct bytes data)
{
    struct chunk_import import = {.id = id};
    struct buf stripe = {0};
    if (!layout_valid(layout) || data.n == 0 || data.n > CHUNK_BYTES_MAX)
        return error_set(&c->err, ST_INVALID, "the chunk's size or redundancy is not valid");
    enum status st = blob_transact(c, BLOB_LATEST, import_body, &import);
    if (st != ST_OK || import.exists) return st;
    buf_reserve(&stripe, chunk_stripe_bytes(layout, data.n));
    buf_put_bytes(&stripe, data);
    st = chunk_store(c->service->shared, id, layout, stripe.p, data.n, &import.row, &c->err);
    buf_deinit(&stripe);
    import.stored = true;
    return st == ST_OK ? blob_transact(c, BLOB_LATEST, import_body, &import) : st;
}

static enum status adopt_body(struct blob_client *c, void *ctx)
{
    uint8_t key[TICKET_KEY_BYTES];
    enum status st = ST_OK;
    for (struct reader in = reader_of(*(struct bytes *)ctx);
         st == ST_OK && reader_left(&in) >= sizeof(struct blob_id);) {
        struct blob_id blob;
        reader_take(&in, &blob, sizeof blob);
        ticket_key(blob, key);
        st = blob_delete(c, bytes_of(key, sizeof key));
    }
    return st;
}

enum status blobs_adopt_imported(struct blob_client *c, struct bytes ids)
{
    return blob_transact(c, BLOB_LATEST, adopt_body, &ids);
}
