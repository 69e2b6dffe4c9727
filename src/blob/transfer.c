/* transfer.c - copies chunks out of a cluster and into one, under their ids, for backups.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/transfer.h"

#include "base/hash.h"
#include "base/mem_reuse.h"
#include "blob/chunk/chunk.h"
#include "blob/chunk/content.h"
#include "blob/cold/cold.h"
#include "blob/rows.h"
#include "blob/service_internal.h"
#include "router/gate/gate.h"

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
    while (st == ST_OK && (!layout_equal(row.layout, tried.layout) || row.object.id != tried.object.id)) {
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

static enum status convert_blob(struct blob_client *c, struct blob_id id, struct layout wanted)
{
    struct buf extents = {0};
    extent_put(&extents, &(struct extent){.chunk_bytes = CHUNK_BYTES_MAX, .blob = id});
    enum status st = content_convert(c, buf_view(&extents), wanted);
    buf_deinit(&extents);
    return st;
}

struct chunk_import {
    struct chunk_id id;
    bool waits; /* for a cold store, so it gets a conversion row */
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
    st = import->waits ? convert_blob(c, import->id.blob, layout_with_cold(import->row.layout, true))
                       : cold_confirm(c, &import->row);
    if (st != ST_OK) return st;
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
    enum status st = !layout.is_cold ? ST_OK
                                     : gate_require_version(data_gate(data_of(c->session)), FEATURE_COLD_DATA,
                                                            "restoring cold data", &c->err);
    if (st == ST_OK) st = cold_resolve(c->service, &layout, &import.waits, &c->err);
    if (st == ST_OK) st = blob_transact(c, BLOB_LATEST, import_body, &import);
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

/* ---- a standby's copies ---- */

enum status chunk_find(struct blob_client *c, struct chunk_id id)
{
    struct chunk_row row;
    return get_row(c, id, DATA_NO_LOCK, &row);
}

/* The collector deletes chunks only while it has this lock. */
static enum status lock_ticket(struct blob_client *c, struct blob_id id, uint8_t out_key[TICKET_KEY_BYTES],
                               struct data_value *out)
{
    ASSERT(txn_active(c->session)); /* blob invariant 2 */
    ticket_key(id, out_key);
    return blob_get(c, bytes_of(out_key, TICKET_KEY_BYTES), DATA_EXCLUSIVE, out);
}

struct sides {
    bool has_cold, has_local;
};

static enum status note_side(struct blob_client *c, void *ctx, const struct data_row *row, bool *stop)
{
    struct sides *sides = ctx;
    struct chunk_row chunk;
    if (!chunk_row_decode(row->value, &chunk)) return blob_corrupt(c, row->key);
    *(chunk.layout.is_cold ? &sides->has_cold : &sides->has_local) = true;
    return ST_OK;
}

/* A conversion that is under way may be one in the other direction. */
static enum status follow_side(struct blob_client *c, struct blob_id id, struct layout wanted, struct sides sides)
{
    uint8_t key[CONVERSION_KEY_BYTES];
    struct data_value found;
    struct layout pending;
    conversion_key(id, key);
    enum status st = blob_get(c, bytes_of(key, sizeof key), DATA_NO_LOCK, &found);
    if (st != ST_OK) return st;
    if (found.found && conversion_decode(bytes_of(key, sizeof key), found.value, &id, &pending))
        sides = (struct sides){pending.is_cold, !pending.is_cold};
    return (wanted.is_cold ? sides.has_local : sides.has_cold) ? convert_blob(c, id, wanted) : ST_OK;
}

enum status blob_adopt_copy(struct blob_client *c, struct blob_id id, uint32_t chunks, struct layout layout)
{
    struct sides sides = {0};
    uint8_t key[TICKET_KEY_BYTES], first[CHUNK_KEY_BYTES];
    struct data_value ticket;
    struct buf end = {0};
    enum status st = lock_ticket(c, id, key, &ticket);
    if (st != ST_OK) return st;
    bool has_ticket = ticket.found;
    chunk_key((struct chunk_id){id, 0}, first);
    struct blob_scan scan = {blob_prefix_range(bytes_of(first, 1 + sizeof id), &end), 0, false, note_side, &sides};
    st = blob_scan(c, &scan);
    buf_deinit(&end);
    if (st == ST_OK && has_ticket && scan.count != chunks)
        return error_set(&c->err, ST_CONFLICT, "a blob was freed as it came back");
    if (st == ST_OK) st = follow_side(c, id, layout, sides);
    return st == ST_OK && has_ticket ? blob_delete(c, bytes_of(key, sizeof key)) : st;
}

enum status blob_release_copy(struct blob_client *c, struct blob_id id)
{
    uint8_t key[TICKET_KEY_BYTES], value[TICKET_VALUE_BYTES];
    struct data_value found;
    struct ticket ticket;
    enum status st = lock_ticket(c, id, key, &found);
    if (st != ST_OK || (found.found && ticket_decode(found.value, &ticket) && ticket.state != TICKET_UPLOADING))
        return st;
    st = chunk_find(c, (struct chunk_id){id, 0});
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    uint64_t free_after_ms = c->service->options.limits.free_after_ns / NS_PER_MS;
    ticket_encode((struct ticket){TICKET_DELETED, blob_wall_ms(c) + free_after_ms}, value);
    return blob_put(c, bytes_of(key, sizeof key), bytes_of(value, sizeof value));
}

/* files/files_internal.h has the format of the row. */
static enum status fit_bucket(struct blob_client *c, void *nodes, const struct data_row *row, bool *stop)
{
    struct buf value = {0};
    struct layout layout = row->value.n >= 2 ? (struct layout){row->value.p[0], row->value.p[1]} : LAYOUT_DEFAULT;
    if (!layout_is_coded(layout) || layout_slots(layout) <= *(const size_t *)nodes) return ST_OK;
    buf_put_bytes(&value, row->value);
    value.p[0] = LAYOUT_DEFAULT.data;
    value.p[1] = LAYOUT_DEFAULT.parity;
    enum status st = blob_put(c, row->key, buf_view(&value));
    buf_deinit(&value);
    return st;
}

enum status buckets_fit_nodes(struct blob_client *c, size_t nodes)
{
    const uint8_t kind = ROW_BUCKET;
    struct buf end = {0};
    struct blob_scan scan = {blob_prefix_range(bytes_of(&kind, 1), &end), 0, false, fit_bucket, &nodes};
    enum status st = blob_scan(c, &scan);
    buf_deinit(&end);
    return st;
}
