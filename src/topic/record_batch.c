/* record_batch.c - see record_batch.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A batch, big-endian:
 *   first offset 8 | size of the rest 4 | leader's epoch 4 | magic 1 | CRC32C of the rest 4 | attributes 2 |
 *   last offset less the first 4 | first time 8 | highest time 8 | producer 8 | its epoch 2 | first sequence 4 | count 4 | records
 * A record, in zigzag varints:
 *   size | attributes (a byte) | time less the first | offset less the first | key | value | count of headers | name, value … */
#include "topic/record_batch.h"

#include "base/hash.h"

enum { SIZED_FROM = 12, CRC_AT = 17, CHECKED_FROM = 21 };
enum { ATTRIBUTE_CODEC = 7, ATTRIBUTE_APPEND_TIME = 8, ATTRIBUTE_TRANSACTIONAL = 16, ATTRIBUTE_CONTROL = 32 };

/* Clients choose offsets and times, so sums may wrap. */
static int64_t wrapping_sum(int64_t a, int64_t b) { return (int64_t)((uint64_t)a + (uint64_t)b); }

bool record_batch_parse(struct bytes encoded, struct record_batch *out)
{
    struct reader in = reader_of(encoded);
    *out = (struct record_batch){.first_offset = (int64_t)reader_be64(&in)};
    size_t size = reader_be32(&in);
    reader_be32(&in);
    uint8_t magic = reader_u8(&in);
    reader_be32(&in);
    uint16_t attributes = reader_be16(&in);
    out->codec = (enum codec)(attributes & ATTRIBUTE_CODEC);
    out->has_append_time = (attributes & ATTRIBUTE_APPEND_TIME) != 0;
    out->is_transactional = (attributes & ATTRIBUTE_TRANSACTIONAL) != 0;
    out->is_marker = (attributes & ATTRIBUTE_CONTROL) != 0;
    out->last_offset = wrapping_sum(out->first_offset, (int32_t)reader_be32(&in));
    out->first_time_ms = (int64_t)reader_be64(&in);
    out->max_time_ms = (int64_t)reader_be64(&in);
    out->producer_id = (int64_t)reader_be64(&in);
    out->producer_epoch = (int16_t)reader_be16(&in);
    out->first_sequence = (int32_t)reader_be32(&in);
    out->count = (int32_t)reader_be32(&in);
    out->records = reader_bytes(&in, reader_left(&in));
    return !in.failed && size + SIZED_FROM == encoded.n && magic == BATCH_MAGIC && out->codec < CODEC_COUNT &&
           out->count > 0;
}

void record_batch_encode(const struct record_batch *batch, struct buf *out)
{
    size_t start = out->n, size = BATCH_HEADER_BYTES + batch->records.n;
    buf_reserve(out, size);
    buf_put_be64(out, (uint64_t)batch->first_offset);
    buf_put_be32(out, 0);
    buf_put_be32(out, UINT32_MAX); /* leaders have no epochs */
    buf_put_u8(out, BATCH_MAGIC);
    buf_put_be32(out, 0);
    buf_put_be16(out, (uint16_t)(batch->codec | (batch->has_append_time ? ATTRIBUTE_APPEND_TIME : 0) |
                                 (batch->is_transactional ? ATTRIBUTE_TRANSACTIONAL : 0) |
                                 (batch->is_marker ? ATTRIBUTE_CONTROL : 0)));
    buf_put_be32(out, (uint32_t)(batch->last_offset - batch->first_offset));
    buf_put_be64(out, (uint64_t)batch->first_time_ms);
    buf_put_be64(out, (uint64_t)batch->max_time_ms);
    buf_put_be64(out, (uint64_t)batch->producer_id);
    buf_put_be16(out, (uint16_t)batch->producer_epoch);
    buf_put_be32(out, (uint32_t)batch->first_sequence);
    buf_put_be32(out, (uint32_t)batch->count);
    buf_put_bytes(out, batch->records);
    record_batch_seal(out->p + start, size);
}

void record_batch_seal(uint8_t *encoded, size_t size)
{
    ASSERT(size >= BATCH_HEADER_BYTES);
    put_be32(encoded + SIZED_FROM - 4, (uint32_t)(size - SIZED_FROM));
    put_be32(encoded + CRC_AT, crc32c(0, encoded + CHECKED_FROM, size - CHECKED_FROM));
}

/* The key is a version (2) and the outcome (2). The value is a version (2) and the coordinator's epoch (4). */
struct bytes record_batch_marker(bool commits)
{
    static const uint8_t records[2][17] = {{32, 0, 0, 0, 8, 0, 0, 0, 0, 12}, {32, 0, 0, 0, 8, 0, 0, 0, 1, 12}};
    return bytes_of(records[commits], sizeof *records);
}

bool record_batch_is_abort(const struct record_batch *batch)
{
    return batch->is_marker && bytes_equal(batch->records, record_batch_marker(false));
}

/* ---- records ---- */

static int64_t take_number(struct reader *in)
{
    uint64_t zigzag = reader_varint(in);
    return (int64_t)(zigzag >> 1 ^ (0 - (zigzag & 1)));
}

static void put_number(int64_t number, struct buf *out)
{
    buf_put_varint(out, (uint64_t)number << 1 ^ (number < 0 ? UINT64_MAX : 0));
}

static struct bytes take_nullable(struct reader *in)
{
    int64_t size = take_number(in);
    return size == -1 ? (struct bytes){0} : reader_bytes(in, (size_t)size);
}

static void put_nullable(struct bytes bytes, struct buf *out)
{
    put_number(bytes.p != NULL ? (int64_t)bytes.n : -1, out);
    if (bytes.p != NULL) buf_put_bytes(out, bytes);
}

bool topic_record_next_header(struct reader *headers, struct bytes *out_name, struct bytes *out_value)
{
    if (reader_left(headers) == 0) return false;
    *out_name = reader_bytes(headers, (size_t)take_number(headers));
    *out_value = take_nullable(headers);
    return !headers->failed;
}

void topic_record_put_header(struct bytes name, struct bytes value, struct buf *headers)
{
    put_number((int64_t)name.n, headers);
    buf_put_bytes(headers, name);
    put_nullable(value, headers);
}

static int64_t count_headers(struct bytes headers)
{
    struct bytes name, value;
    int64_t count = 0;
    if (headers.n == 0) return 0;
    for (struct reader in = reader_of(headers); topic_record_next_header(&in, &name, &value);) count++;
    return count;
}

void topic_record_encode(const struct topic_record *record, const struct record_batch *batch, struct buf *out)
{
    struct buf body = {0};
    buf_put_u8(&body, 0);
    put_number((int64_t)((uint64_t)record->time_ms - (uint64_t)batch->first_time_ms), &body);
    put_number(record->offset - batch->first_offset, &body);
    put_nullable(record->key, &body);
    put_nullable(record->value, &body);
    put_number(count_headers(record->headers), &body);
    buf_put_bytes(&body, record->headers);
    put_nullable(buf_view(&body), out);
    buf_deinit(&body);
}

enum status record_cursor_open(struct record_cursor *cursor, const struct record_batch *batch, struct error *err)
{
    buf_clear(&cursor->plain);
    cursor->batch = *batch;
    cursor->rest = reader_of(batch->records);
    if (batch->codec == CODEC_NONE) return ST_OK;
    enum status st = codec_decompress(batch->codec, batch->records, &cursor->plain, err);
    cursor->rest = reader_of(st == ST_OK ? buf_view(&cursor->plain) : BYTES_LIT(""));
    return st;
}

bool record_cursor_next(struct record_cursor *cursor, struct topic_record *out)
{
    if (reader_left(&cursor->rest) == 0) return false;
    const uint8_t *start = cursor->rest.p;
    struct reader in = reader_of(take_nullable(&cursor->rest));
    struct bytes name, value;
    reader_u8(&in);
    out->encoded = bytes_of(start, (size_t)(cursor->rest.p - start));
    out->time_ms = wrapping_sum(cursor->batch.first_time_ms, take_number(&in));
    if (cursor->batch.has_append_time) out->time_ms = cursor->batch.max_time_ms;
    out->offset = wrapping_sum(cursor->batch.first_offset, take_number(&in));
    out->key = take_nullable(&in);
    out->value = take_nullable(&in);
    int64_t wanted_headers = take_number(&in), header_count = 0;
    out->headers = bytes_of(in.p, reader_left(&in));
    while (topic_record_next_header(&in, &name, &value)) header_count++;
    if (in.failed || header_count != wanted_headers) cursor->rest.failed = true;
    return !cursor->rest.failed;
}

void record_cursor_deinit(struct record_cursor *cursor) { buf_deinit(&cursor->plain); }

enum status record_batch_check(struct bytes encoded, bool needs_keys, struct record_batch *out, struct error *err)
{
    if (!record_batch_parse(encoded, out)) return error_set(err, ST_CORRUPT, "the records are not one whole batch");
    if (get_be32(encoded.p + CRC_AT) != crc32c(0, encoded.p + CHECKED_FROM, encoded.n - CHECKED_FROM))
        return error_set(err, ST_CORRUPT, "the checksum of a batch of records is wrong");
    if (out->producer_id >= 0 && !out->is_marker && (out->first_sequence < 0 || out->producer_epoch < 0))
        return error_set(err, ST_INVALID, "a batch with a producer's id needs an epoch and a sequence number");
    struct record_cursor cursor = {0};
    struct topic_record record;
    int64_t count = 0;
    out->has_append_time = false;
    out->max_time_ms = INT64_MIN;
    out->min_time_ms = INT64_MAX;
    enum status st = record_cursor_open(&cursor, out, err);
    for (; st == ST_OK && record_cursor_next(&cursor, &record); count++) {
        out->max_time_ms = MAX(out->max_time_ms, record.time_ms);
        if (record.time_ms != -1) out->min_time_ms = MIN(out->min_time_ms, record.time_ms);
        if (record.offset != wrapping_sum(out->first_offset, count))
            st = error_set(err, ST_INVALID, "the records of a batch are not numbered in order");
        else if (needs_keys && record.key.p == NULL)
            st = error_set(err, ST_INVALID, "a compacted topic takes no record without a key");
    }
    if (st == ST_OK && (cursor.rest.failed || count != out->count))
        st = error_set(err, ST_CORRUPT, "the records of a batch are damaged");
    record_cursor_deinit(&cursor);
    return st;
}
