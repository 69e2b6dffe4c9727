/* chunk_row.c - the rows that say where chunks are, and which blobs are being written or freed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A conversion row has the key 'V' and a blob's id (16 bytes). Its value is data slots u8,
 * parity slots u8 and a random id u64.
 *
 * The table of files has these keys.
 *
 *   key                       value
 *   B bucket                  Redundancy and attributes (files/files.c)
 *   F bucket, path            The manifest (files/manifest.c)
 *   L bucket, path            Its first fields again, so that a listing reads no content (files/manifest.c)
 *   G bucket, path, id        An old version, or a delete marker (files/history.c)
 *   H bucket, path, position  Its first fields, newest first (files/history.c)
 *   M bucket, path, upload    A multipart upload (files/manifest.c)
 *   P upload, number          A part (files/manifest.c)
 *   C blob, index             A chunk's size, CRC and holders
 *   O blob                    How many files share the blob (owners.c)
 *   T blob                    A ticket: the blob is being uploaded, was deleted, or is being freed
 *   V blob                    A conversion: the layout that the blob's chunks are to get
 *   S                         The place of cold data (cold/cold_place.c)
 *   R node                    The node's figures for `cairn status` (keeper/keeper.c) */
#include "blob/chunk/chunk_row.h"

enum { CHUNK_ROW_FORMAT = 1 };

void chunk_key(struct chunk_id id, uint8_t out[CHUNK_KEY_BYTES])
{
    out[0] = ROW_CHUNK;
    memcpy(out + 1, id.blob.bytes, sizeof id.blob.bytes);
    put_be32(out + 17, id.index);
}

bool chunk_key_decode(struct bytes key, struct chunk_id *out)
{
    if (key.n != CHUNK_KEY_BYTES || key.p[0] != ROW_CHUNK) return false;
    memcpy(out->blob.bytes, key.p + 1, sizeof out->blob.bytes);
    out->index = get_be32(key.p + 17);
    return true;
}

static void put_holder(struct buf *out, struct holder h)
{
    buf_put_varint(out, h.node);
    if (h.node != 0) buf_put_u64(out, h.fragment);
}

static struct holder take_holder(struct reader *r)
{
    struct holder h = {.node = reader_varint(r)};
    if (h.node != 0) h.fragment = reader_u64(r);
    return h;
}

/*   0   1   format
 *   1   1   data slots
 *   2   1   parity slots, as layout_second_byte
 *   3   4   bytes of the chunk
 *   7   4   their CRC32C
 *   11  …   a holder for each slot, then the pending one: the node as a varint and, unless that is 0, 8 bytes of fragment id
 *           In their place, a cold chunk has its key (21 bytes), and the ids of its place and of its object (8 bytes each)
 *       5   if the layout has a home: layout_put_home */
void chunk_row_encode(const struct chunk_row *row, struct buf *out)
{
    buf_put_u8(out, CHUNK_ROW_FORMAT);
    buf_put_u8(out, row->layout.data);
    buf_put_u8(out, layout_second_byte(row->layout));
    buf_put_u32(out, row->size);
    buf_put_u32(out, row->crc);
    if (row->layout.is_cold) {
        chunk_key(row->object.chunk, buf_extend(out, CHUNK_KEY_BYTES));
        buf_put_u64(out, row->object.place);
        buf_put_u64(out, row->object.id);
    } else {
        for (size_t slot = 0; slot < layout_slots(row->layout); slot++) put_holder(out, row->holders[slot]);
        put_holder(out, row->pending);
    }
    if (layout_has_home(row->layout)) layout_put_home(row->layout, out);
}

bool chunk_row_decode(struct bytes value, struct chunk_row *out)
{
    struct reader r = reader_of(value);
    struct chunk_row row = {0};
    if (reader_u8(&r) != CHUNK_ROW_FORMAT) return false;
    uint8_t data_slots = reader_u8(&r);
    row.layout = layout_of_bytes(data_slots, reader_u8(&r));
    row.size = reader_u32(&r);
    row.crc = reader_u32(&r);
    if (!layout_valid(row.layout) || row.size == 0 || row.size > CHUNK_BYTES_MAX) return false;
    if (row.layout.is_cold) {
        if (!chunk_key_decode(reader_bytes(&r, CHUNK_KEY_BYTES), &row.object.chunk)) return false;
        row.object.place = reader_u64(&r);
        row.object.id = reader_u64(&r);
    } else {
        for (size_t slot = 0; slot < layout_slots(row.layout); slot++) row.holders[slot] = take_holder(&r);
        row.pending = take_holder(&r);
    }
    if (reader_left(&r) != 0) layout_take_home(&r, &row.layout);
    if (!reader_done(&r)) return false;
    *out = row;
    return true;
}

size_t chunk_row_holders(const struct chunk_row *row)
{
    size_t count = 0;
    for (size_t slot = 0; slot < layout_slots(row->layout); slot++) count += row->holders[slot].node != 0;
    return count;
}

static bool same_holder(struct holder a, struct holder b) { return a.node == b.node && a.fragment == b.fragment; }

bool chunk_row_names(const struct chunk_row *row, struct holder h)
{
    for (size_t slot = 0; slot < layout_slots(row->layout); slot++)
        if (same_holder(row->holders[slot], h)) return true;
    return same_holder(row->pending, h);
}

void ticket_key(struct blob_id id, uint8_t out[TICKET_KEY_BYTES])
{
    out[0] = ROW_TICKET;
    memcpy(out + 1, id.bytes, sizeof id.bytes);
}

bool ticket_key_decode(struct bytes key, struct blob_id *out)
{
    if (key.n != TICKET_KEY_BYTES || key.p[0] != ROW_TICKET) return false;
    memcpy(out->bytes, key.p + 1, sizeof out->bytes);
    return true;
}

/*   0   1   enum ticket_state
 *   1   8   when it expires, in milliseconds since 1970 */
void ticket_encode(struct ticket t, uint8_t out[TICKET_VALUE_BYTES])
{
    out[0] = (uint8_t)t.state;
    put_u64(out + 1, t.expires_ms);
}

bool ticket_decode(struct bytes value, struct ticket *out)
{
    if (value.n != TICKET_VALUE_BYTES || value.p[0] < TICKET_UPLOADING || value.p[0] > TICKET_FREEING) return false;
    *out = (struct ticket){value.p[0], get_u64(value.p + 1)};
    return true;
}

void conversion_key(struct blob_id id, uint8_t out[CONVERSION_KEY_BYTES])
{
    out[0] = ROW_CONVERSION;
    memcpy(out + 1, id.bytes, sizeof id.bytes);
}

/*   0   1   data slots
 *   1   1   parity slots, as layout_second_byte
 *   2   8   a random id, which tells this row from an earlier or later one of the same blob
 *   10  5   if the layout has a home: layout_put_home */
void conversion_encode(struct layout wanted, uint64_t random_id, struct buf *out)
{
    buf_put_u8(out, wanted.data);
    buf_put_u8(out, layout_second_byte(wanted));
    buf_put_u64(out, random_id);
    if (layout_has_home(wanted)) layout_put_home(wanted, out);
}

bool conversion_decode(struct bytes key, struct bytes value, struct blob_id *out_blob, struct layout *out_wanted)
{
    if (key.n != CONVERSION_KEY_BYTES || key.p[0] != ROW_CONVERSION || value.n < CONVERSION_VALUE_BYTES) return false;
    struct layout wanted = layout_of_bytes(value.p[0], value.p[1]);
    struct reader rest = reader_of(bytes_of(value.p + CONVERSION_VALUE_BYTES, value.n - CONVERSION_VALUE_BYTES));
    if (reader_left(&rest) != 0) layout_take_home(&rest, &wanted);
    if (!layout_valid(wanted) || !reader_done(&rest)) return false;
    memcpy(out_blob->bytes, key.p + 1, sizeof out_blob->bytes);
    *out_wanted = wanted;
    return true;
}
