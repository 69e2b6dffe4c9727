/* encoding.c - how values are stored: in keys, which sort, and in rows, which are compact. Both formats are permanent.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "scalar/value/array.h"
#include "scalar/value/citext.h"
#include "scalar/value/cube.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/key_start.h"
#include "scalar/value/loops.h"
#include "scalar/value/numeric.h"
#include "scalar/value/range.h"
#include "scalar/value/scalar.h"
#include "scalar/value/vector.h"

/* ---- keys ----
 *
 *   NULL      0x01 if it sorts first, else 0xfe
 *   integer   0x80 + n and its n big-endian bytes; below zero, 0x7f - n and the n low bytes
 *   float     0x80, then 8 bytes whose order is that of the numbers
 *   bytes     0x80, the bytes with 0x00 written as 0x00 0xff, then 0x00 0x01
 *   numeric   a byte for its class; then the power of its first digit as an integer, its digits in pairs plus 1, and 0x00,
 *             all three inverted below zero
 *   interval  0x80, then its span in 16 bytes
 *   array     0x80, the elements, 0x00, then the shape; a record likewise, without a shape
 *   a composite type: the keys of its fields and 0x00, written as bytes, so that it can be skipped without its definition
 *   citext    its lower case, as bytes. A range (see ranges_put_key) and the floats of a vector are written as bytes too
 *   jsonb     0x80 + kind; then a string or number, or the count and each key and value
 * A descending key is the same with every bit inverted; NULL is not inverted. */
enum { KEY_END = 0x00, KEY_NULL_FIRST = 0x01, KEY_PRESENT = 0x80, KEY_NULL_LAST = 0xfe };

static void invert_from(struct buf *out, size_t start)
{
    for (size_t i = start; i < out->n; i++) out->p[i] = (uint8_t)~out->p[i];
}

static void put_key_integer(int64_t i, struct buf *out)
{
    uint64_t significant = (uint64_t)(i < 0 ? ~i : i);
    int size = significant == 0 ? 0 : 8 - __builtin_clzll(significant) / 8;
    uint8_t *p = buf_extend(out, 1 + (size_t)size);
    *p++ = (uint8_t)(i < 0 ? 0x7f - size : 0x80 + size);
    while (size-- > 0) *p++ = (uint8_t)((uint64_t)i >> 8 * size);
}

static void put_key_bytes(struct bytes bytes, struct buf *out)
{
    buf_put_u8(out, KEY_PRESENT);
    for (const uint8_t *zero; (zero = memchr(bytes.p, 0, bytes.n)) != NULL;) {
        size_t size = (size_t)(zero - bytes.p) + 1;
        buf_put(out, bytes.p, size);
        buf_put_u8(out, 0xff);
        bytes = text_from(bytes, size);
    }
    buf_put_bytes(out, bytes);
    buf_put_be16(out, 0x0001);
}

static void put_key_float(double f, struct buf *out)
{
    uint64_t bits = isnan(f) ? INT64_MAX : f == 0 ? 0 : (uint64_t)value_float(f).i;
    buf_put_u8(out, KEY_PRESENT);
    buf_put_be64(out, bits >> 63 != 0 ? ~bits : bits | UINT64_C(1) << 63);
}

static void put_key_numeric(struct value v, struct buf *out)
{
    int sign = numeric_sign(v);
    buf_put_u8(out, (uint8_t)(KEY_PRESENT + (numeric_is_nan(v) ? 3 : numeric_is_finite(v) ? sign : 2 * sign)));
    if (sign == 0 || !numeric_is_finite(v)) return;
    size_t start = out->n;
    put_key_integer(numeric_first_power(v), out);
    for (int power = numeric_first_power(v), last = numeric_last_power(v); power >= last; power -= 2)
        buf_put_u8(out, (uint8_t)(1 + numeric_digit(v, power) * 10 + numeric_digit(v, power - 1)));
    buf_put_u8(out, KEY_END);
    if (sign < 0) invert_from(out, start);
}

static void put_key_jsonb(struct bytes node, struct buf *out)
{
    enum json_kind kind = jsonb_kind(node);
    buf_put_u8(out, KEY_PRESENT + kind);
    if (kind == JSON_KIND_STRING) put_key_bytes(jsonb_string(node), out);
    if (kind == JSON_KIND_NUMBER) put_key_numeric(jsonb_number(node), out);
    if (!jsonb_is_container(node)) return;
    put_key_integer((int64_t)jsonb_count(node), out);
    for (size_t i = 0; i < jsonb_count(node); i++) {
        if (kind == JSON_KIND_OBJECT) put_key_bytes(jsonb_key_at(node, i), out);
        put_key_jsonb(jsonb_at(node, i), out);
    }
}

static void put_key_array(struct value array, struct buf *out)
{
    struct array_shape shape = array_shape(array);
    buf_put_u8(out, KEY_PRESENT);
    for (size_t i = 0; i < array_count(array); i++) value_encode_key(shape.element_type, array_at(array, i), 0, out);
    buf_put_u8(out, KEY_END);
    put_key_integer(shape.dimensions, out);
    for (int i = 0; i < shape.dimensions; i++) put_key_integer(shape.length[i], out);
    for (int i = 0; i < shape.dimensions; i++) put_key_integer(shape.lower[i], out);
}

static void put_key_fields(struct value record, struct buf *out)
{
    for (size_t i = 0; i < record_count(record); i++)
        value_encode_key(record_type_at(record, i), record_at(record, i), 0, out);
    buf_put_u8(out, KEY_END);
}

static void put_key_floats(struct value vector, struct buf *out)
{
    for (size_t i = 0; i < vector_count(vector); i++) put_key_float(vector_at(vector, i), out);
}

static void put_key_wrapped(void (*put)(struct value value, struct buf *out), struct value value, struct buf *out)
{
    struct buf inner = {0};
    put(value, &inner);
    put_key_bytes(value_view(value_bytes(buf_view(&inner))), out);
    buf_deinit(&inner);
}

void value_encode_key(uint32_t type, struct value value, unsigned flags, struct buf *out)
{
    if (value.null) {
        buf_put_u8(out, (flags & KEY_NULLS_FIRST) != 0 ? KEY_NULL_FIRST : KEY_NULL_LAST);
        return;
    }
    size_t start = out->n;
    switch (type_representation(type)) {
    case REPR_INTEGER: put_key_integer(value.i, out); break;
    case REPR_FLOAT: put_key_float(value.f, out); break;
    case REPR_NUMERIC: put_key_numeric(value, out); break;
    case REPR_BYTES: put_key_bytes(value_view(value), out); break;
    case REPR_PADDED: put_key_bytes(text_without_padding(value_view(value)), out); break;
    case REPR_ARRAY: put_key_array(value, out); break;
    case REPR_INTERVAL: {
        __int128 span = interval_span(interval_of(value));
        buf_put_u8(out, KEY_PRESENT);
        buf_put_be64(out, (uint64_t)(span >> 64) ^ UINT64_C(1) << 63);
        buf_put_be64(out, (uint64_t)span);
        break;
    }
    case REPR_JSONB: { /* see jsonb_compare for the empty array */
        struct bytes node = value_view(value);
        if (jsonb_kind(node) == JSON_KIND_ARRAY && jsonb_count(node) == 0) buf_put_u8(out, KEY_PRESENT - 1);
        else put_key_jsonb(node, out);
        break;
    }
    case REPR_RECORD:
        if (type != TYPE_RECORD) {
            put_key_wrapped(put_key_fields, value, out);
            break;
        }
        buf_put_u8(out, KEY_PRESENT);
        put_key_fields(value, out);
        break;
    case REPR_CASELESS: put_key_wrapped(citext_put_lower, value, out); break;
    case REPR_CUBE: put_key_wrapped(cube_put_key, value, out); break;
    case REPR_RANGE: put_key_wrapped(ranges_put_key, value, out); break;
    case REPR_VECTOR: put_key_wrapped(put_key_floats, value, out); break;
    }
    if ((flags & KEY_DESCENDING) != 0) invert_from(out, start);
}

bool type_key_is_decodable(uint32_t type)
{
    enum representation representation = type_representation(type);
    return representation == REPR_INTEGER || representation == REPR_BYTES || type_is_enum(type);
}

struct key_reader {
    struct reader *in;
    uint8_t mask; /* 0xff while the bytes are inverted */
};

static uint8_t take_byte(struct key_reader key) { return reader_u8(key.in) ^ key.mask; }

static int64_t take_key_integer(struct key_reader key)
{
    uint8_t first = take_byte(key);
    uint64_t bits = first < 0x80 ? UINT64_MAX : 0;
    int size = first < 0x80 ? 0x7f - first : first - 0x80;
    if (size > 8) key.in->failed = true;
    while (size-- > 0) bits = bits << 8 | take_byte(key);
    return (int64_t)bits;
}

/* With no arena it only passes over the bytes. */
static struct value take_key_bytes(struct key_reader key, struct arena *arena)
{
    take_byte(key);
    const uint8_t *start = key.in->p;
    size_t size = 0;
    for (; !key.in->failed; size++) {
        if (take_byte(key) != 0) continue;
        if (take_byte(key) != 0xff) break;
    }
    if (key.in->failed || arena == NULL) return value_null();
    if (key.mask == 0 && (size_t)(key.in->p - start) == size + 2) return value_bytes(bytes_of(start, size));
    uint8_t *bytes = arena_alloc(arena, size);
    for (size_t i = 0; i < size; i++) {
        bytes[i] = *start ^ key.mask;
        start += bytes[i] == 0 ? 2 : 1;
    }
    return value_bytes(bytes_of(bytes, size));
}

static struct value take_key_float(struct key_reader key)
{
    take_byte(key);
    uint64_t bits = reader_be64(key.in) ^ (key.mask != 0 ? UINT64_MAX : 0);
    return value_int((int64_t)(bits >> 63 != 0 ? bits & INT64_MAX : ~bits));
}

static void skip_key_numeric(struct key_reader key)
{
    int sign = take_byte(key) - KEY_PRESENT;
    if (sign != 1 && sign != -1) return;
    if (sign < 0) key.mask = (uint8_t)~key.mask;
    take_key_integer(key);
    while (take_byte(key) != KEY_END && !key.in->failed) {
    }
}

static void skip_key_jsonb(struct key_reader key, int depth)
{
    int kind = take_byte(key) - KEY_PRESENT;
    if (kind == JSON_KIND_STRING) take_key_bytes(key, NULL);
    if (kind == JSON_KIND_NUMBER) skip_key_numeric(key);
    if (depth > JSON_NESTING_MAX) key.in->failed = true;
    for (int64_t left = kind < JSON_KIND_ARRAY ? 0 : take_key_integer(key); left > 0 && !key.in->failed; left--) {
        if (kind == JSON_KIND_OBJECT) take_key_bytes(key, NULL);
        skip_key_jsonb(key, depth + 1);
    }
}

static struct value take_key(struct key_reader key, struct arena *arena, uint32_t type);

static void skip_key_array(struct key_reader key, uint32_t element_type)
{
    take_byte(key);
    while (reader_left(key.in) > 0 && (*key.in->p ^ key.mask) != KEY_END) take_key(key, NULL, element_type);
    take_byte(key);
    int64_t dimensions = take_key_integer(key);
    for (int64_t i = 0; i < dimensions && i < ARRAY_DIMENSIONS_MAX; i++) {
        take_key_integer(key);
        take_key_integer(key);
    }
}

static struct value take_key(struct key_reader key, struct arena *arena, uint32_t type)
{
    if (reader_left(key.in) > 0 && (*key.in->p == KEY_NULL_FIRST || *key.in->p == KEY_NULL_LAST)) {
        take_byte(key);
        return value_null();
    }
    switch (type_representation(type)) {
    case REPR_INTEGER: return value_int(take_key_integer(key));
    case REPR_BYTES: return take_key_bytes(key, arena);
    case REPR_FLOAT: {
        struct value number = take_key_float(key);
        return type_is_enum(type) ? number : value_null();
    }
    case REPR_NUMERIC: skip_key_numeric(key); break;
    case REPR_INTERVAL: reader_bytes(key.in, 17); break;
    case REPR_JSONB: skip_key_jsonb(key, 0); break;
    case REPR_ARRAY: skip_key_array(key, type_element(type)); break;
    default:
        take_key_bytes(key, NULL);
        if (type == TYPE_RECORD) key.in->failed = true; /* no column has that type */
        break;
    }
    return value_null();
}

bool value_decode_key(struct arena *arena, uint32_t type, unsigned flags, struct reader *in, struct value *out)
{
    *out = take_key((struct key_reader){in, (flags & KEY_DESCENDING) != 0 ? 0xff : 0}, arena, type);
    return !in->failed;
}

static bool take_start_of_numeric(struct sql_context *context, struct reader *in, struct value *out)
{
    static const char *const specials[] = {"-Infinity", NULL, "0", NULL, "Infinity", "NaN"};
    int sign = reader_u8(in) - KEY_PRESENT;
    if (sign < -2 || sign > 3) return false;
    if (specials[sign + 2] != NULL)
        return value_from_text(context, TYPE_NUMERIC, -1, bytes_str(specials[sign + 2]), out);
    struct key_reader key = {in, sign < 0 ? 0xff : 0};
    struct buf text = {};
    int64_t power = take_key_integer(key);
    buf_put_text(&text, sign < 0 ? "-." : ".");
    for (uint8_t pair; reader_left(in) != 0 && (pair = take_byte(key)) != KEY_END;) buf_printf(&text, "%02d", pair - 1);
    if (text.p[text.n - 1] == '0') text.n--;
    buf_printf(&text, "e%lld", (long long)power + 1);
    bool ok = !in->failed && value_from_text(context, TYPE_NUMERIC, -1, buf_view(&text), out);
    buf_deinit(&text);
    return ok;
}

/* The key ends inside the text, or with the two zeros after a text that was cut before it was encoded. */
static struct value take_start_of_text(struct reader *in)
{
    struct sql_error ignored;
    reader_u8(in);
    struct bytes text = reader_bytes(in, reader_left(in) != 0 ? strnlen((const char *)in->p, reader_left(in)) : 0);
    while (text.n != 0 && !sql_check_utf8(text, &ignored)) text.n--;
    return value_bytes(text);
}

bool value_of_key_start(struct sql_context *context, uint32_t type, struct bytes key, struct value *out)
{
    struct reader in = reader_of(key);
    enum representation representation = type_representation(type);
    bool is_text = type == TYPE_TEXT || type == TYPE_VARCHAR || type == TYPE_NAME || representation == REPR_PADDED ||
                   representation == REPR_CASELESS;
    if (representation == REPR_NUMERIC) return take_start_of_numeric(context, &in, out);
    if (is_text) *out = take_start_of_text(&in);
    else if (representation == REPR_FLOAT) *out = take_key_float((struct key_reader){&in});
    else if (type_key_is_decodable(type)) *out = take_key((struct key_reader){&in}, context->arena, type);
    else return false;
    return !in.failed && !out->null;
}

/* ---- rows ----
 *
 * A value starts with a varint. Its two low bits are one of these forms, and the rest is the form's number. Signed
 * numbers are zigzag-coded. An array is bytes: its dimensions, the length and lower bound of each, and its elements.
 * So is a value of a composite type: the number of fields, and the type, name and value of each. */
enum { FORM_OTHER, FORM_INTEGER, FORM_BYTES, FORM_SCALED /* the scale; a varint coefficient follows */ };
enum { ROW_NULL = 0 << 2, ROW_FLOAT = 1 << 2 /* 8 bytes follow */, ROW_LONG_NUMERIC = 2 << 2 /* scale, size, bytes */ };

static uint64_t zigzag(int64_t i) { return (uint64_t)i << 1 ^ (i < 0 ? UINT64_MAX : 0); }
static int64_t unzigzag(uint64_t u) { return (int64_t)(u >> 1 ^ (0 - (u & 1))); }

static void put_row_bytes(struct bytes bytes, struct buf *out)
{
    buf_put_varint(out, bytes.n << 2 | FORM_BYTES);
    buf_put_bytes(out, bytes);
}

static void put_row_array(struct value array, struct buf *out)
{
    struct array_shape shape = array_shape(array);
    struct buf body = {0};
    buf_put_varint(&body, (uint64_t)shape.dimensions);
    for (int i = 0; i < shape.dimensions; i++) {
        buf_put_varint(&body, (uint64_t)shape.length[i]);
        buf_put_varint(&body, zigzag(shape.lower[i]));
    }
    for (size_t i = 0; i < array_count(array); i++) value_encode(shape.element_type, array_at(array, i), &body);
    put_row_bytes(buf_view(&body), out);
    buf_deinit(&body);
}

static void put_row_composite(struct value record, struct buf *out)
{
    struct buf body = {0};
    buf_put_varint(&body, record_count(record));
    for (size_t i = 0; i < record_count(record); i++) {
        buf_put_varint(&body, record_type_at(record, i));
        buf_put_lp(&body, record_name_at(record, i));
        value_encode(record_type_at(record, i), record_at(record, i), &body);
    }
    put_row_bytes(buf_view(&body), out);
    buf_deinit(&body);
}

void value_encode(uint32_t type, struct value value, struct buf *out)
{
    enum representation representation = type_representation(type);
    if (value.null) {
        buf_put_u8(out, ROW_NULL);
    } else if (representation == REPR_FLOAT) {
        buf_put_u8(out, ROW_FLOAT);
        buf_put_u64(out, (uint64_t)value.i);
    } else if (representation == REPR_ARRAY) {
        put_row_array(value, out);
    } else if (type_is_composite(type)) {
        put_row_composite(value, out);
    } else if (representation != REPR_INTEGER && representation != REPR_NUMERIC) {
        put_row_bytes(value_view(value), out);
    } else if (value.n != 0) {
        buf_put_u8(out, ROW_LONG_NUMERIC);
        buf_put_varint(out, (uint64_t)value.scale);
        buf_put_lp(out, value_view(value));
    } else if (value.scale == 0 && zigzag(value.i) >> 62 == 0) {
        buf_put_varint(out, zigzag(value.i) << 2 | FORM_INTEGER);
    } else {
        buf_put_varint(out, zigzag(value.scale) << 2 | FORM_SCALED);
        buf_put_varint(out, zigzag(value.i));
    }
}

static inline struct value take_row_value(struct reader *in, uint64_t header)
{
    switch (header & 3) {
    case FORM_INTEGER: return value_int(unzigzag(header >> 2));
    case FORM_BYTES: return value_bytes(reader_bytes(in, header >> 2));
    case FORM_SCALED: return numeric_short(unzigzag(reader_varint(in)), (int16_t)unzigzag(header >> 2));
    default: break;
    }
    if (header == ROW_FLOAT) return value_int((int64_t)reader_u64(in));
    if (header == ROW_LONG_NUMERIC) {
        int16_t scale = (int16_t)reader_varint(in);
        struct value number = value_bytes(reader_lp(in));
        number.scale = scale;
        return number;
    }
    if (header != ROW_NULL) in->failed = true;
    return value_null();
}

static bool decode(struct sql_context *context, uint32_t type, int depth, struct reader *in, struct value *out);

static bool decode_array(struct sql_context *context, uint32_t type, int depth, struct bytes body, struct value *out)
{
    struct reader in = reader_of(body);
    uint64_t dimensions = reader_varint(&in), count = dimensions != 0;
    if (dimensions > ARRAY_DIMENSIONS_MAX) return false;
    struct array_shape shape = {.element_type = type_element(type), .dimensions = (int32_t)dimensions};
    for (size_t i = 0; i < dimensions; i++) {
        shape.length[i] = (int32_t)reader_varint(&in);
        shape.lower[i] = (int32_t)unzigzag(reader_varint(&in));
        count *= (uint32_t)shape.length[i];
        if (count > body.n) return false;
    }
    struct value *elements = arena_alloc(context->arena, count * sizeof *elements);
    for (size_t i = 0; i < count; i++) {
        if (!type_is_composite(shape.element_type)) elements[i] = take_row_value(&in, reader_varint(&in));
        else if (!decode(context, shape.element_type, depth + 1, &in, &elements[i])) return false;
    }
    return reader_done(&in) && array_make_shaped(context, &shape, elements, out);
}

static bool decode_composite(struct sql_context *context, int depth, struct bytes body, struct value *out)
{
    struct reader in = reader_of(body);
    uint64_t count = reader_varint(&in);
    if (count > body.n) return false;
    uint32_t *types = ARENA_ARRAY(context->arena, uint32_t, count);
    const char **names = ARENA_ARRAY(context->arena, const char *, count);
    struct value *fields = ARENA_ARRAY(context->arena, struct value, count);
    for (size_t i = 0; i < count; i++) {
        types[i] = (uint32_t)reader_varint(&in);
        names[i] = arena_string(context->arena, reader_lp(&in));
        if (types[i] == TYPE_RECORD || !decode(context, types[i], depth + 1, &in, &fields[i])) return false;
    }
    return reader_done(&in) && record_make(context, types, names, fields, count, out);
}

static bool decode_parts(struct sql_context *context, uint32_t type, int depth, struct value *value)
{
    if (depth > VALUE_NESTING_MAX) return false;
    return type_is_composite(type) ? decode_composite(context, depth, value_view(*value), value)
                                   : decode_array(context, type, depth, value_view(*value), value);
}

static inline bool has_parts(uint32_t type, uint64_t header)
{
    return (header & 3) == FORM_BYTES && (type_is_composite(type) || type_is_array(type));
}

static bool decode(struct sql_context *context, uint32_t type, int depth, struct reader *in, struct value *out)
{
    uint64_t header = reader_varint(in);
    *out = take_row_value(in, header);
    return !in->failed && (!has_parts(type, header) || decode_parts(context, type, depth, out));
}

/* A full arena must not look like corruption, so its limit is left to the caller's next check. */
static bool decode_parts_unlimited(struct arena *arena, uint32_t type, struct value *value)
{
    struct sql_error error;
    struct sql_context context = {.arena = arena, .error = &error};
    size_t limit = arena->bytes_max;
    arena->bytes_max = 0;
    bool ok = decode_parts(&context, type, 0, value);
    arena->bytes_max = limit;
    return ok;
}

/* Apart, so that value_decode needs no stack frame for a small integer. */
__attribute__((noinline)) static bool decode_any(struct arena *arena, uint32_t type, struct reader *in,
                                                 struct value *out)
{
    uint64_t header = reader_varint(in);
    if ((header & 3) == FORM_INTEGER) {
        value_set(out, unzigzag(header >> 2), 0);
    } else if ((header & 3) == FORM_BYTES) {
        struct bytes bytes = reader_bytes(in, header >> 2);
        value_set(out, (int64_t)(intptr_t)bytes.p, (uint32_t)bytes.n);
    } else {
        *out = take_row_value(in, header);
    }
    return !in->failed && (!has_parts(type, header) || decode_parts_unlimited(arena, type, out));
}

static inline bool is_at_small_integer(const struct reader *in)
{
    return !in->failed && in->p != in->end && (*in->p & 0x83) == FORM_INTEGER;
}

bool value_decode(struct arena *arena, uint32_t type, struct reader *in, struct value *out)
{
    if (!is_at_small_integer(in)) return decode_any(arena, type, in, out);
    value_set(out, unzigzag(*in->p++ >> 2), 0);
    return true;
}

void value_skip(struct reader *in)
{
    uint64_t header = reader_varint(in);
    if ((header & 3) != FORM_INTEGER) take_row_value(in, header);
}
