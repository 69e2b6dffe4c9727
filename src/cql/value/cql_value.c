/* cql_value.c - builds, checks and orders the values of CQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/value/cql_value.h"

#include <math.h>
#include <stdlib.h>

#include "base/status.h"
#include "base/utf8.h"
#include "scalar/value/datetime.h"
#include "scalar/value/scalar.h"

#define UUID_EPOCH_MS INT64_C(-12219292800000) /* 1582-10-15, from which a timeuuid counts ticks of 100 ns */

/* ---- scalars ---- */

struct bytes cql_copy(struct arena *arena, struct bytes value)
{
    if (value.n == 0) return value.p != NULL ? BYTES_LIT("") : CQL_NULL;
    return bytes_of(arena_copy(arena, value.p, value.n), value.n);
}

struct bytes cql_take(struct arena *arena, struct buf *buffer)
{
    struct bytes value = buffer->n != 0 ? cql_copy(arena, buf_view(buffer)) : BYTES_LIT("");
    buf_deinit(buffer);
    return value;
}

int64_t cql_integer(struct bytes value)
{
    uint64_t bits = value.n != 0 && value.p[0] >= 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < value.n; i++) bits = bits << 8 | value.p[i];
    return (int64_t)bits;
}

struct bytes cql_of_integer(struct arena *arena, int64_t number, size_t width)
{
    uint8_t *bytes = arena_alloc(arena, 8);
    put_be64(bytes, (uint64_t)number);
    return bytes_of(bytes + 8 - width, width);
}

double cql_real(struct bytes value)
{
    int64_t bits = cql_integer(value);
    if (value.n != 4) return value_int(bits).f;
    float single;
    memcpy(&single, &bits, sizeof single);
    return single;
}

struct bytes cql_of_real(struct arena *arena, double number, size_t width)
{
    int64_t bits = value_float(number).i;
    float single = (float)number;
    if (width == 4) memcpy(&bits, &single, sizeof single);
    return cql_of_integer(arena, bits, width);
}

/* The protocol's [vint]: as many leading one bits as bytes follow, then a zigzag number. */
static int64_t read_vint(struct reader *in)
{
    uint8_t first = reader_u8(in);
    int more = first == 0xff ? 8 : __builtin_clz((uint8_t)~first) - 24;
    uint64_t bits = first & (0xffu >> more);
    while (more-- > 0) bits = bits << 8 | reader_u8(in);
    return (int64_t)(bits >> 1 ^ (0 - (bits & 1)));
}

static void put_vint(int64_t number, struct buf *out)
{
    uint64_t bits = (uint64_t)number << 1 ^ (number < 0 ? UINT64_MAX : 0);
    int more = 0;
    while (more < 8 && bits >> 7 * (more + 1) != 0) more++;
    buf_put_u8(out, (uint8_t)(0xff00u >> more | (more < 8 ? bits >> 8 * more : 0)));
    while (more-- > 0) buf_put_u8(out, (uint8_t)(bits >> 8 * more));
}

bool cql_duration_read(struct bytes value, struct cql_duration *out)
{
    struct reader in = reader_of(value);
    out->months = read_vint(&in);
    out->days = read_vint(&in);
    out->nanoseconds = read_vint(&in);
    bool forward = out->months > 0 || out->days > 0 || out->nanoseconds > 0;
    bool backward = out->months < 0 || out->days < 0 || out->nanoseconds < 0;
    return reader_done(&in) && !(forward && backward) && out->months == (int32_t)out->months &&
           out->days == (int32_t)out->days;
}

struct bytes cql_of_duration(struct arena *arena, struct cql_duration duration)
{
    struct buf out = {0};
    put_vint(duration.months, &out);
    put_vint(duration.days, &out);
    put_vint(duration.nanoseconds, &out);
    return cql_take(arena, &out);
}

static uint64_t uuid_ticks(const uint8_t *uuid)
{
    return (uint64_t)(get_be16(uuid + 6) & 0x0fff) << 48 | (uint64_t)get_be16(uuid + 4) << 32 | get_be32(uuid);
}

int64_t cql_timeuuid_ms(struct bytes uuid)
{
    return uuid.n == 16 ? (int64_t)(uuid_ticks(uuid.p) / 10000) + UUID_EPOCH_MS : 0;
}

struct bytes cql_of_timeuuid(struct arena *arena, int64_t unix_ms, unsigned ticks, uint64_t low_half)
{
    uint64_t time = ((uint64_t)unix_ms - (uint64_t)UUID_EPOCH_MS) * 10000 + ticks;
    uint8_t *uuid = arena_alloc(arena, 16);
    put_be32(uuid, (uint32_t)time);
    put_be16(uuid + 4, (uint16_t)(time >> 32));
    put_be16(uuid + 6, (uint16_t)(0x1000 | (time >> 48 & 0x0fff)));
    put_be64(uuid + 8, low_half);
    return bytes_of(uuid, 16);
}

/* ---- collections, tuples and user types ---- */

static struct bytes read_item(struct reader *in)
{
    int32_t size = (int32_t)reader_be32(in);
    return size < 0 ? CQL_NULL : reader_bytes(in, (size_t)size);
}

/* Reads the count of a collection. */
static size_t read_item_count(const struct cql_type *type, struct reader *in)
{
    if (!cql_is_collection(type)) return type->part_count;
    size_t count = reader_left(in) > 0 ? (size_t)reader_be32(in) * cql_stride(type) : 0;
    if (count > reader_left(in) / 4) in->failed = true;
    return in->failed ? 0 : count;
}

/* A tuple or user type may lack its last fields. */
static struct cql_items read_items(struct arena *arena, const struct cql_type *type, struct reader *in, bool pads)
{
    struct cql_items items = {.count = read_item_count(type, in)};
    items.at = ARENA_ARRAY(arena, struct bytes, items.count);
    size_t given = 0;
    while (given < items.count && (cql_is_collection(type) || reader_left(in) > 0)) items.at[given++] = read_item(in);
    if (!pads) items.count = given;
    return items;
}

struct cql_items cql_split(struct arena *arena, const struct cql_type *type, struct bytes value)
{
    struct reader in = reader_of(value);
    return read_items(arena, type, &in, true);
}

struct bytes cql_find(const struct cql_type *type, struct bytes collection, size_t part, struct bytes wanted)
{
    struct reader in = reader_of(collection);
    size_t stride = cql_stride(type);
    ASSERT(cql_is_collection(type) && part < stride);
    for (size_t left = read_item_count(type, &in); left > 0; left -= stride) {
        struct bytes first = read_item(&in), last = stride == 2 ? read_item(&in) : first;
        if (cql_compare(type->parts[part], part == 0 ? first : last, wanted) == 0) return last;
    }
    return CQL_NULL;
}

struct bytes cql_join(struct arena *arena, const struct cql_type *type, struct cql_items items)
{
    size_t header = cql_is_collection(type) ? 4 : 0, size = header;
    for (size_t i = 0; i < items.count; i++) size += 4 + items.at[i].n;
    uint8_t *joined = arena_alloc(arena, size), *at = joined + header;
    if (header != 0) put_be32(joined, (uint32_t)(items.count / cql_stride(type)));
    for (size_t i = 0; i < items.count; at += 4 + items.at[i++].n) {
        put_be32(at, items.at[i].p != NULL ? (uint32_t)items.at[i].n : UINT32_MAX);
        if (items.at[i].p != NULL) memcpy(at + 4, items.at[i].p, items.at[i].n);
    }
    return bytes_of(joined, size);
}

struct sorted_entry {
    struct bytes order, key, value;
    size_t arrival;
};

static int compare_entries(const void *left, const void *right)
{
    const struct sorted_entry *a = left, *b = right;
    int order = bytes_compare(a->order, b->order);
    return order != 0 ? order : a->arrival < b->arrival ? -1 : 1;
}

void cql_sort(struct arena *arena, const struct cql_type *type, struct cql_items *items)
{
    size_t stride = cql_stride(type), count = items->count / stride, kept = 0;
    if (type->kind == CQL_LIST || !cql_is_collection(type) || count < 2) return;
    struct sorted_entry *entries = ARENA_ARRAY(arena, struct sorted_entry, count);
    struct buf order = {0};
    for (size_t i = 0; i < count; i++, buf_clear(&order)) {
        cql_put_key(type->parts[0], items->at[i * stride], false, &order);
        entries[i] = (struct sorted_entry){cql_copy(arena, buf_view(&order)), items->at[i * stride],
                                           items->at[i * stride + stride - 1], i};
    }
    buf_deinit(&order);
    qsort(entries, count, sizeof *entries, compare_entries);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && bytes_equal(entries[i].order, entries[i + 1].order)) continue;
        items->at[kept * stride] = entries[i].key;
        items->at[kept * stride + stride - 1] = entries[i].value;
        kept++;
    }
    items->count = kept * stride;
}

/* ---- checks ---- */

/* Returns what is wrong, or NULL. */
static const char *native_fault(const struct cql_type *type, struct bytes value)
{
    struct cql_duration duration;
    enum cql_kind kind = type->kind;
    if (value.n == 0 && kind != CQL_TINYINT && kind != CQL_SMALLINT && kind != CQL_DATE && kind != CQL_TIME)
        return NULL;
    if (type->width != 0 && value.n != type->width) return "it has the wrong length";
    switch (kind) {
    case CQL_ASCII:
        for (size_t i = 0; i < value.n; i++)
            if (value.p[i] >= 0x80) return "it has a byte outside ASCII";
        return NULL;
    case CQL_TEXT: return utf8_is_valid(value) ? NULL : "it is not UTF-8";
    case CQL_INET: return value.n == 4 || value.n == 16 ? NULL : "it has the wrong length";
    case CQL_TIMEUUID: return value.p[6] >> 4 == 1 ? NULL : "it is not of version 1";
    case CQL_TIME: return (uint64_t)cql_integer(value) < DAY_US * 1000 ? NULL : "it lies outside the day";
    case CQL_DURATION: return cql_duration_read(value, &duration) ? NULL : "it is malformed, or mixes signs";
    case CQL_DECIMAL:
    case CQL_VARINT:
        if (kind == CQL_DECIMAL && value.n < 5) return "it is too short";
        return value.n <= CQL_NUMBER_BYTES_MAX ? NULL : "it is longer than 4096 bytes";
    default: return NULL;
    }
}

bool cql_check(struct sql_context *context, const struct cql_type *type, struct bytes value, struct bytes *out)
{
    *out = value;
    if (value.p == NULL) return true;
    const char *fault = cql_is_native(type) ? native_fault(type, value) : NULL;
    if (!cql_is_native(type) && (value.n != 0 || cql_is_collection(type))) {
        struct reader in = reader_of(value);
        struct cql_items items = read_items(context->arena, type, &in, false);
        if (!reader_done(&in) || value.n == 0) fault = "its length does not fit its parts";
        for (size_t i = 0; fault == NULL && i < items.count; i++) {
            if (items.at[i].p == NULL && cql_is_collection(type)) fault = "null is not supported inside collections";
            else if (!cql_check(context, cql_item_type(type, i), items.at[i], &items.at[i])) return false;
        }
        if (!arena_check(context->arena, value.n, context->error)) return false;
        if (fault == NULL) cql_sort(context->arena, type, &items);
        if (fault == NULL) *out = cql_join(context->arena, type, items);
    }
    return fault == NULL ||
           cql_invalid(context->error, "A value of %zu bytes is not a valid binary representation for type %s: %s",
                       value.n, cql_type_name(context->arena, type), fault);
}

/* ---- order. The format is permanent: one of the marks below, and then what put_present_key appends. ---- */

enum { KEY_END = 1, KEY_NULL, KEY_EMPTY, KEY_PRESENT };

static void invert_from(struct buf *out, size_t start)
{
    for (size_t i = start; i < out->n; i++) out->p[i] = (uint8_t)~out->p[i];
}

static void put_varint_key(struct bytes value, struct buf *out)
{
    bool negative = value.p[0] >= 0x80;
    while (value.n > 0 && value.p[0] == (negative ? 0xff : 0)) value = text_from(value, 1);
    buf_put_be16(out, (uint16_t)(negative ? 0x7fff - value.n : 0x8000 + value.n));
    buf_put_bytes(out, value);
}

/* The sign; then the power of ten of the first digit and the digits, inverted below zero. */
static void put_decimal_key(struct bytes value, struct buf *out)
{
    struct buf text = {0};
    cql_put_digits(text_from(value, 4), &text);
    bool negative = text.p[0] == '-';
    struct bytes digits = text_from(buf_view(&text), negative);
    int64_t power = (int64_t)digits.n - (int32_t)get_be32(value.p);
    while (digits.n > 0 && digits.p[digits.n - 1] == '0') digits.n--;
    buf_put_u8(out, digits.n == 0 ? 2 : negative ? 1 : 3);
    size_t start = out->n;
    if (digits.n != 0) {
        value_encode_key(TYPE_INT8, value_int(power), 0, out);
        buf_put_bytes(out, digits);
        buf_put_u8(out, 0);
    }
    if (negative) invert_from(out, start);
    buf_deinit(&text);
}

static void put_uuid_key(const struct cql_type *type, const uint8_t *uuid, struct buf *out)
{
    uint8_t version = uuid[6] >> 4;
    buf_put_u8(out, version);
    buf_put_be64(out, version == 1 ? uuid_ticks(uuid) : get_be64(uuid));
    buf_put_be64(out, get_be64(uuid + 8) ^ (type->kind == CQL_TIMEUUID ? UINT64_C(0x8080808080808080) : 0));
}

/* Nulls at the end are left out, so that a key stays the same when its user type gains a field. */
static void put_items_key(const struct cql_type *type, struct bytes value, struct buf *out)
{
    struct reader in = reader_of(value);
    size_t end = out->n;
    for (size_t i = 0, count = read_item_count(type, &in); i < count && reader_left(&in) > 0; i++) {
        struct bytes item = read_item(&in);
        cql_put_key(cql_item_type(type, i), item, false, out);
        if (item.p != NULL) end = out->n;
    }
    out->n = end;
    buf_put_u8(out, KEY_END);
}

static void put_present_key(const struct cql_type *type, struct bytes value, struct buf *out)
{
    if (!cql_is_native(type)) {
        put_items_key(type, value, out);
    } else if (type->kind == CQL_VARINT) {
        put_varint_key(value, out);
    } else if (type->kind == CQL_DECIMAL && value.n > 4) {
        put_decimal_key(value, out);
    } else if (value.n != type->width) {
        value_encode_key(TYPE_BYTEA, value_bytes(value), 0, out);
    } else if (type->width == 16) {
        put_uuid_key(type, value.p, out);
    } else if (type->kind == CQL_FLOAT || type->kind == CQL_DOUBLE) { /* -0 lies below 0, and NaN above all */
        uint64_t bits = isnan(cql_real(value)) ? INT64_MAX : (uint64_t)value_float(cql_real(value)).i;
        buf_put_be64(out, bits >> 63 != 0 ? ~bits : bits | UINT64_C(1) << 63);
    } else if (type->kind == CQL_BOOLEAN) {
        buf_put_u8(out, value.p[0] != 0);
    } else {
        buf_put_u8(out, type->kind == CQL_DATE ? value.p[0] : value.p[0] ^ 0x80);
        buf_put_bytes(out, text_from(value, 1));
    }
}

void cql_put_key(const struct cql_type *type, struct bytes value, bool descending, struct buf *out)
{
    size_t start = out->n;
    buf_put_u8(out, value.p == NULL ? KEY_NULL : value.n == 0 ? KEY_EMPTY : KEY_PRESENT);
    if (value.p != NULL && value.n != 0) put_present_key(type, value, out);
    if (descending) invert_from(out, start);
}

int cql_compare(const struct cql_type *type, struct bytes a, struct bytes b)
{
    if (a.p == NULL || b.p == NULL) return (a.p != NULL) - (b.p != NULL);
    if (cql_is_string(type) || type->kind == CQL_BLOB) return bytes_compare(a, b);
    if (bytes_equal(a, b)) return 0;
    if (a.n == b.n && (cql_is_integer(type) || type->kind == CQL_TIMESTAMP))
        return cql_integer(a) < cql_integer(b) ? -1 : 1;
    struct buf keys = {0};
    cql_put_key(type, a, false, &keys);
    size_t middle = keys.n;
    cql_put_key(type, b, false, &keys);
    int order = bytes_compare(bytes_of(keys.p, middle), text_from(buf_view(&keys), middle));
    buf_deinit(&keys);
    return order;
}

/* ---- tokens: the first half of MurmurHash3_x64_128. Cassandra takes the bytes of the last, partial block as signed,
 * and drivers compute the same, so a library's hash would not do. ---- */

#define MURMUR_FIRST  UINT64_C(0x87c37b91114253d5)
#define MURMUR_SECOND UINT64_C(0x4cf5ad432745937f)

static uint64_t rotate(uint64_t bits, int by) { return bits << by | bits >> (64 - by); }
static uint64_t scramble_first(uint64_t word) { return rotate(word * MURMUR_FIRST, 31) * MURMUR_SECOND; }
static uint64_t scramble_second(uint64_t word) { return rotate(word * MURMUR_SECOND, 33) * MURMUR_FIRST; }

static uint64_t avalanche(uint64_t bits)
{
    bits = (bits ^ bits >> 33) * UINT64_C(0xff51afd7ed558ccd);
    bits = (bits ^ bits >> 33) * UINT64_C(0xc4ceb9fe1a85ec53);
    return bits ^ bits >> 33;
}

int64_t cql_token(struct bytes partition_key)
{
    if (partition_key.n == 0) return INT64_MIN;
    uint64_t first = 0, second = 0, tail[2] = {0};
    struct bytes rest = partition_key;
    for (; rest.n >= 16; rest = text_from(rest, 16)) {
        first = (rotate(first ^ scramble_first(get_u64(rest.p)), 27) + second) * 5 + 0x52dce729;
        second = (rotate(second ^ scramble_second(get_u64(rest.p + 8)), 31) + first) * 5 + 0x38495ab5;
    }
    for (size_t i = 0; i < rest.n; i++) tail[i / 8] ^= (uint64_t)cql_integer(bytes_of(rest.p + i, 1)) << i % 8 * 8;
    first ^= scramble_first(tail[0]) ^ partition_key.n;
    second ^= scramble_second(tail[1]) ^ partition_key.n;
    first += second;
    second += first;
    int64_t token = (int64_t)(avalanche(first) + avalanche(second));
    return token == INT64_MIN ? INT64_MAX : token;
}

/* ---- the protocol's notation ---- */

const uint8_t cql_unset_mark;

void cql_put_string(const char *text, struct buf *out)
{
    buf_put_be16(out, (uint16_t)strlen(text));
    buf_put_text(out, text);
}

void cql_put_value(struct bytes value, struct buf *out)
{
    buf_put_be32(out, value.p != NULL && !cql_is_unset(value) ? (uint32_t)value.n : UINT32_MAX);
    if (value.p != NULL) buf_put_bytes(out, value);
}
