/* message_set.c - see message_set.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A message, big-endian:
 *   offset 8 | size of the rest 4 | CRC32 of the rest 4 | magic 1 | attributes 1 | time 8, from magic 1 | key | value
 * A key or value has a length of 4 bytes, which is -1 for a null. A compressed message holds others as its value. */
#include "topic/message_set.h"

#include <zlib.h>

enum { SIZE_AT = 8, CRC_AT = 12, CHECKED_FROM = 16, ATTRIBUTE_CODEC = 7, ATTRIBUTE_APPEND_TIME = 8 };

static uint32_t checksum_of(const uint8_t *from, size_t size) { return (uint32_t)crc32_z(0, from, size); }

static struct bytes take_nullable(struct reader *in)
{
    uint32_t size = reader_be32(in);
    return size == UINT32_MAX ? (struct bytes){0} : reader_bytes(in, size);
}

static bool take_message(struct reader *messages, struct topic_record *out, enum codec *out_codec)
{
    reader_be64(messages);
    struct reader in = reader_of(reader_bytes(messages, reader_be32(messages)));
    uint32_t checksum = reader_be32(&in);
    if (in.failed || checksum != checksum_of(in.p, reader_left(&in))) return false;
    uint8_t magic = reader_u8(&in);
    *out_codec = (enum codec)(reader_u8(&in) & ATTRIBUTE_CODEC);
    out->time_ms = magic != 0 ? (int64_t)reader_be64(&in) : -1;
    out->key = take_nullable(&in);
    out->value = take_nullable(&in);
    return reader_done(&in) && magic < BATCH_MAGIC && *out_codec < CODEC_ZSTD;
}

struct conversion {
    struct record_batch batch;
    struct buf records;
};

static enum status add_messages(struct conversion *c, struct bytes messages, bool is_inner, struct error *err)
{
    struct buf inner = {0};
    enum status st = ST_OK;
    for (struct reader in = reader_of(messages); st == ST_OK && reader_left(&in) != 0;) {
        struct topic_record record = {.offset = c->batch.count};
        enum codec codec;
        if (!take_message(&in, &record, &codec) || (is_inner && codec != CODEC_NONE)) {
            st = error_set(err, ST_CORRUPT, "a message is damaged");
        } else if (codec == CODEC_NONE) {
            if (c->batch.count++ == 0) c->batch.first_time_ms = record.time_ms;
            topic_record_encode(&record, &c->batch, &c->records);
        } else {
            size_t start = inner.n; /* they pile up, so that the limit is on all of them together */
            c->batch.codec = codec;
            st = codec_decompress(codec, record.value, &inner, err);
            if (st == ST_OK && inner.n != start)
                st = add_messages(c, bytes_of(inner.p + start, inner.n - start), true, err);
        }
    }
    buf_deinit(&inner);
    return st;
}

enum status message_set_to_batch(struct bytes messages, struct buf *out, struct error *err)
{
    struct conversion c = {.batch = {.producer_id = -1, .producer_epoch = -1, .first_sequence = -1}};
    struct buf packed = {0};
    enum status st = add_messages(&c, messages, false, err);
    if (st == ST_OK && c.batch.count == 0) st = error_set(err, ST_CORRUPT, "a set of messages is empty");
    if (st == ST_OK) {
        codec_compress(c.batch.codec, buf_view(&c.records), &packed);
        c.batch.records = buf_view(&packed);
        c.batch.last_offset = c.batch.count - 1;
        record_batch_encode(&c.batch, out);
    }
    buf_deinit(&packed);
    buf_deinit(&c.records);
    return st;
}

static void put_nullable(struct bytes bytes, struct buf *out)
{
    buf_put_be32(out, bytes.p != NULL ? (uint32_t)bytes.n : UINT32_MAX);
    if (bytes.p != NULL) buf_put_bytes(out, bytes);
}

static void put_message(const struct topic_record *record, int magic, bool has_append_time, struct buf *out)
{
    size_t start = out->n;
    buf_put_be64(out, (uint64_t)record->offset);
    buf_put_be64(out, 0); /* for the size and the checksum */
    buf_put_u8(out, (uint8_t)magic);
    buf_put_u8(out, magic != 0 && has_append_time ? ATTRIBUTE_APPEND_TIME : 0);
    if (magic != 0) buf_put_be64(out, (uint64_t)record->time_ms);
    put_nullable(record->key, out);
    put_nullable(record->value, out);
    put_be32(out->p + start + SIZE_AT, (uint32_t)(out->n - start - CRC_AT));
    put_be32(out->p + start + CRC_AT, checksum_of(out->p + start + CHECKED_FROM, out->n - start - CHECKED_FROM));
}

enum status message_set_from_batch(const struct record_batch *batch, int magic, size_t bytes_max, int64_t *offset,
                                   struct buf *out, struct error *err)
{
    struct record_cursor cursor = {0};
    struct topic_record record;
    enum status st = record_cursor_open(&cursor, batch, err);
    while (st == ST_OK && record_cursor_next(&cursor, &record)) {
        size_t before = out->n;
        if (record.offset < *offset) continue;
        put_message(&record, magic, batch->has_append_time, out);
        if (before != 0 && out->n > bytes_max) {
            out->n = before;
            break;
        }
        *offset = record.offset + 1;
    }
    if (st == ST_OK && cursor.rest.failed) st = error_set(err, ST_CORRUPT, "the records of a batch are damaged");
    record_cursor_deinit(&cursor);
    return st;
}
