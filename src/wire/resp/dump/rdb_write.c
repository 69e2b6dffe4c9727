/* rdb_write.c - writes the payload of DUMP.
 * SPDX-License-Identifier: Apache-2.0 */
#include <isa-l/crc64.h>
#include <stdlib.h>

#include "wire/resp/dump/rdb.h"

enum { VERSION_OF_REDIS_5 = 9, VERSION_OF_REDIS_7_0 = 10, VERSION_OF_REDIS_7_4 = 12 };
enum { NODE_ENTRIES_MAX = 100, NODE_BYTES = 4096 }; /* of a stream, as Redis fills them */

void rdb_value_deinit(struct rdb_value *value)
{
    buf_deinit(&value->items);
    buf_deinit(&value->groups);
}

/* ISA-L inverts the sum before and after, and Redis does neither. */
uint64_t rdb_checksum_after(uint64_t sum, struct bytes data) { return ~crc64_jones_refl(~sum, data.p, data.n); }

int rdb_compare_pending(const void *left, const void *right)
{
    struct reader a = reader_of(bytes_of(left, sizeof(struct kv_id))),
                  b = reader_of(bytes_of(right, sizeof(struct kv_id)));
    return kv_id_compare(kv_take_id(&a), kv_take_id(&b));
}

unsigned rdb_back_length_bytes(size_t size)
{
    return size < 128 ? 1 : size < (1 << 14) - 1 ? 2 : size < (1 << 21) - 1 ? 3 : size < (1 << 28) - 1 ? 4 : 5;
}

void rdb_put_length(struct buf *out, uint64_t length)
{
    if (length < 1 << 6) {
        buf_put_u8(out, (uint8_t)length);
    } else if (length < 1 << 14) {
        buf_put_be16(out, (uint16_t)(0x4000 | length));
    } else if (length <= UINT32_MAX) {
        buf_put_u8(out, 0x80);
        buf_put_be32(out, (uint32_t)length);
    } else {
        buf_put_u8(out, 0x81);
        buf_put_be64(out, length);
    }
}

static void put_string(struct buf *out, struct bytes string)
{
    rdb_put_length(out, string.n);
    buf_put_bytes(out, string);
}

/* ---- lists, sets, sorted sets and hashes ---- */

static uint64_t first_deadline(const struct rdb_value *value)
{
    uint64_t first_ms = UINT64_MAX;
    for (struct reader in = reader_of(buf_view(&value->items)); reader_left(&in) != 0;) {
        reader_lp(&in);
        reader_lp(&in);
        uint64_t deadline_ms = reader_u64(&in);
        if (deadline_ms != 0) first_ms = MIN(first_ms, deadline_ms);
    }
    return first_ms;
}

static void put_hash(const struct rdb_value *value, struct buf *out)
{
    uint64_t first_ms = value->has_deadlines ? first_deadline(value) : 0;
    buf_put_u8(out, value->has_deadlines ? RDB_HASH_DEADLINES : RDB_HASH);
    if (value->has_deadlines) buf_put_u64(out, first_ms);
    rdb_put_length(out, value->count);
    for (struct reader in = reader_of(buf_view(&value->items)); reader_left(&in) != 0;) {
        struct bytes field = reader_lp(&in), content = reader_lp(&in);
        uint64_t deadline_ms = reader_u64(&in);
        if (value->has_deadlines) rdb_put_length(out, deadline_ms != 0 ? deadline_ms - first_ms + 1 : 0);
        put_string(out, field);
        put_string(out, content);
    }
}

static void put_members(const struct rdb_value *value, struct buf *out)
{
    bool scored = value->type == KV_TYPE_ZSET;
    buf_put_u8(out, scored ? RDB_ZSET : value->type == KV_TYPE_SET ? RDB_SET : RDB_LIST);
    rdb_put_length(out, value->count);
    for (struct reader in = reader_of(buf_view(&value->items)); reader_left(&in) != 0;) {
        double score = scored ? kv_score_decode(reader_u64(&in)) : 0;
        put_string(out, reader_lp(&in));
        if (scored) buf_put(out, &score, sizeof score);
    }
}

/* ---- streams ---- */

struct listpack {
    struct buf elements;
    uint64_t count;
};

/* Ends the element that begins at `start` with its size, seven bits to a byte. */
static void end_element(struct listpack *list, size_t start)
{
    size_t size = list->elements.n - start;
    unsigned bytes = rdb_back_length_bytes(size);
    for (unsigned i = bytes; i-- > 0;)
        buf_put_u8(&list->elements, (uint8_t)((size >> 7 * i & 0x7f) | (i + 1 < bytes ? 0x80 : 0)));
    list->count++;
}

static void pack_number(struct listpack *list, uint64_t number)
{
    size_t start = list->elements.n;
    buf_put_u8(&list->elements, number < 0x80 ? (uint8_t)number : 0xf4);
    if (number >= 0x80) buf_put_u64(&list->elements, number);
    end_element(list, start);
}

static void pack_string(struct listpack *list, struct bytes string)
{
    size_t start = list->elements.n;
    buf_put_u8(&list->elements, string.n < 0x40 ? (uint8_t)(0x80 | string.n) : 0xf0);
    if (string.n >= 0x40) buf_put_u32(&list->elements, (uint32_t)string.n);
    buf_put_bytes(&list->elements, string);
    end_element(list, start);
}

static void put_raw_id(struct buf *out, struct kv_id id)
{
    buf_put_be64(out, id.ms);
    buf_put_be64(out, id.seq);
}

static void put_id(struct buf *out, struct kv_id id)
{
    rdb_put_length(out, id.ms);
    rdb_put_length(out, id.seq);
}

/* Takes some entries. They share no fields; the node has one for them to share, because Redis expects some. */
static void put_node(struct reader *entries, struct buf *out)
{
    enum { HEADER_BYTES = 6, ELEMENTS_BESIDE_PAIRS = 4 };
    struct listpack front = {0}, list = {0};
    struct reader first = *entries;
    struct kv_id base = kv_take_id(&first);
    uint64_t count = 0;
    for (; reader_left(entries) != 0 && count < NODE_ENTRIES_MAX && list.elements.n < NODE_BYTES; count++) {
        struct kv_id id = kv_take_id(entries);
        uint64_t pairs = reader_varint(entries);
        pack_number(&list, 0);
        pack_number(&list, id.ms - base.ms);
        pack_number(&list, id.seq - base.seq);
        pack_number(&list, pairs);
        for (uint64_t i = 0; i < 2 * pairs; i++) pack_string(&list, reader_lp(entries));
        pack_number(&list, 2 * pairs + ELEMENTS_BESIDE_PAIRS);
    }
    pack_number(&front, count);
    pack_number(&front, 0);
    pack_number(&front, 1);
    pack_string(&front, BYTES_LIT(""));
    pack_number(&front, 0);
    size_t size = HEADER_BYTES + front.elements.n + list.elements.n + 1;
    rdb_put_length(out, sizeof base);
    put_raw_id(out, base);
    rdb_put_length(out, size);
    buf_put_u32(out, (uint32_t)size);
    buf_put_u16(out, (uint16_t)MIN(front.count + list.count, UINT16_MAX));
    buf_put_bytes(out, buf_view(&front.elements));
    buf_put_bytes(out, buf_view(&list.elements));
    buf_put_u8(out, 0xff);
    buf_deinit(&front.elements);
    buf_deinit(&list.elements);
}

static void put_group(struct reader *in, struct buf *out)
{
    struct buf pending = {0}, consumers = {0};
    put_string(out, reader_lp(in));
    put_id(out, kv_take_id(in));
    rdb_put_length(out, reader_u64(in));
    uint64_t count = reader_varint(in);
    rdb_put_length(&consumers, count);
    for (; count != 0; count--) {
        put_string(&consumers, reader_lp(in));
        buf_put_u64(&consumers, reader_u64(in));
        struct bytes own = reader_lp(in);
        buf_put_bytes(&pending, own);
        rdb_put_length(&consumers, own.n / RDB_PENDING_BYTES);
        for (struct reader r = reader_of(own); reader_left(&r) != 0; reader_bytes(&r, 2 * sizeof(uint64_t)))
            put_raw_id(&consumers, kv_take_id(&r));
    }
    if (pending.n != 0) qsort(pending.p, pending.n / RDB_PENDING_BYTES, RDB_PENDING_BYTES, rdb_compare_pending);
    rdb_put_length(out, pending.n / RDB_PENDING_BYTES);
    for (struct reader r = reader_of(buf_view(&pending)); reader_left(&r) != 0;) {
        put_raw_id(out, kv_take_id(&r));
        buf_put_u64(out, reader_u64(&r));
        rdb_put_length(out, reader_u64(&r));
    }
    buf_put_bytes(out, buf_view(&consumers));
    buf_deinit(&pending);
    buf_deinit(&consumers);
}

static void put_stream(const struct rdb_value *value, struct buf *out)
{
    struct buf nodes = {0};
    struct reader entries = reader_of(buf_view(&value->items)), first = entries;
    uint64_t node_count = 0;
    for (; reader_left(&entries) != 0; node_count++) put_node(&entries, &nodes);
    buf_put_u8(out, RDB_STREAM_COUNTED);
    rdb_put_length(out, node_count);
    buf_put_bytes(out, buf_view(&nodes));
    buf_deinit(&nodes);
    rdb_put_length(out, value->count);
    put_id(out, value->last);
    put_id(out, kv_take_id(&first));
    put_id(out, value->deleted);
    rdb_put_length(out, value->added);
    rdb_put_length(out, value->group_count);
    for (struct reader groups = reader_of(buf_view(&value->groups)); reader_left(&groups) != 0;)
        put_group(&groups, out);
}

void rdb_write(const struct rdb_value *value, struct buf *out)
{
    size_t start = out->n;
    if (value->type == KV_STRING) {
        buf_put_u8(out, RDB_STRING);
        put_string(out, buf_view(&value->items));
    } else if (value->type == KV_TYPE_JSON) {
        buf_put_u8(out, RDB_MODULE);
        rdb_put_length(out, RDB_JSON_MODULE);
        rdb_put_length(out, RDB_TAG_STRING);
        put_string(out, buf_view(&value->items));
        rdb_put_length(out, RDB_TAG_END);
    } else {
        (value->type == KV_HASH ? put_hash : value->type == KV_STREAM ? put_stream : put_members)(value, out);
    }
    rdb_put_footer(out, start,
                   value->has_deadlines       ? VERSION_OF_REDIS_7_4
                   : value->type == KV_STREAM ? VERSION_OF_REDIS_7_0
                                              : VERSION_OF_REDIS_5);
}

void rdb_put_footer(struct buf *out, size_t start, uint16_t version)
{
    buf_put_u16(out, version);
    buf_put_u64(out, rdb_checksum(bytes_of(out->p + start, out->n - start)));
}
