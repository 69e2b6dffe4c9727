/* bson.c - BSON values, read in place, and their order.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/bson.h"

#include <fenv.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/extended.h"
#include "base/status.h"
#include "base/utf8.h"
#include "scalar/value/value.h"

static const struct {
    const char *name;
    uint8_t rank;
    int8_t size; /* -1: it varies */
} types[256] = {
    [BSON_MISSING] = {"missing", 2, -1},
    [BSON_MIN_KEY] = {"minKey", 1, 0},
    [BSON_UNDEFINED] = {"undefined", 2, 0},
    [BSON_NULL] = {"null", 3, 0},
    [BSON_DOUBLE] = {"double", 4, 8},
    [BSON_INT32] = {"int", 4, 4},
    [BSON_INT64] = {"long", 4, 8},
    [BSON_DECIMAL] = {"decimal", 4, 16},
    [BSON_STRING] = {"string", 5, -1},
    [BSON_SYMBOL] = {"symbol", 5, -1},
    [BSON_DOCUMENT] = {"object", 6, -1},
    [BSON_ARRAY] = {"array", 7, -1},
    [BSON_BINARY] = {"binData", 8, -1},
    [BSON_OBJECT_ID] = {"objectId", 9, 12},
    [BSON_BOOL] = {"bool", 10, 1},
    [BSON_DATE] = {"date", 11, 8},
    [BSON_TIMESTAMP] = {"timestamp", 12, 8},
    [BSON_REGEX] = {"regex", 13, -1},
    [BSON_POINTER] = {"dbPointer", 14, -1},
    [BSON_CODE] = {"javascript", 15, -1},
    [BSON_SCOPED_CODE] = {"javascriptWithScope", 16, -1},
    [BSON_MAX_KEY] = {"maxKey", 17, 0},
};

const char *bson_type_name(enum bson_type type) { return types[type].name != NULL ? types[type].name : ""; }

uint8_t bson_rank(struct bson value) { return types[value.type].rank; }

/* ---- reading ---- */

/* SIZE_MAX if the type is unknown or the size cannot be read. */
static size_t value_size(enum bson_type type, struct bytes rest)
{
    if (type == BSON_MISSING || types[type].name == NULL) return SIZE_MAX;
    if (types[type].size >= 0) return (size_t)types[type].size;
    if (type == BSON_REGEX) {
        size_t pattern = strnlen((const char *)rest.p, rest.n) + 1;
        return pattern < rest.n ? pattern + strnlen((const char *)rest.p + pattern, rest.n - pattern) + 1 : SIZE_MAX;
    }
    if (rest.n < 4) return SIZE_MAX;
    size_t length = get_u32(rest.p);
    switch (type) {
    case BSON_DOCUMENT:
    case BSON_ARRAY:
    case BSON_SCOPED_CODE: return length;
    case BSON_BINARY: return length + 5;
    case BSON_POINTER: return length + 16;
    default: return length + 4;
    }
}

struct bson_field bson_fields(struct bson container)
{
    struct bson_field field = {.name = ""};
    if (bson_is_container(container)) field.rest = bytes_of(container.data.p + 4, container.data.n - 5);
    return field;
}

bool bson_next(struct bson_field *field)
{
    if (field->rest.n < 2) return false;
    const char *name = (const char *)field->rest.p + 1;
    size_t head = strnlen(name, field->rest.n - 1) + 2;
    if (head > field->rest.n) return false;
    struct bytes rest = bytes_of(field->rest.p + head, field->rest.n - head);
    size_t size = value_size(field->rest.p[0], rest);
    if (size > rest.n) return false;
    *field = (struct bson_field){name, {field->rest.p[0], {rest.p, size}}, {rest.p + size, rest.n - size}};
    return true;
}

struct bson_field bson_first(struct bson container)
{
    struct bson_field field = bson_fields(container);
    bson_next(&field);
    return field;
}

struct bson bson_get_bytes(struct bson container, struct bytes name)
{
    for (struct bson_field field = bson_fields(container); bson_next(&field);)
        if (bytes_equal(bytes_str(field.name), name)) return field.value;
    return BSON_NONE;
}

struct bson bson_get(struct bson container, const char *name) { return bson_get_bytes(container, bytes_str(name)); }

size_t bson_count(struct bson container)
{
    size_t count = 0;
    for (struct bson_field field = bson_fields(container); bson_next(&field);) count++;
    return count;
}

/* The size of the string at the start of the bytes; 0 if it is malformed. */
static size_t string_size(struct bytes data, bool any_text)
{
    size_t size = value_size(BSON_STRING, data);
    return size >= 5 && size <= data.n && data.p[size - 1] == 0 &&
                   (any_text || utf8_is_valid(bytes_of(data.p + 4, size - 5)))
               ? size
               : 0;
}

static bool check_document(struct bytes document, unsigned depth_max, bool any_text);

static bool check_value(struct bson value, unsigned depth_max, bool any_text)
{
    switch (value.type) {
    case BSON_DOCUMENT:
    case BSON_ARRAY: return check_document(value.data, depth_max, any_text);
    case BSON_STRING:
    case BSON_SYMBOL:
    case BSON_POINTER:
    case BSON_CODE: return string_size(value.data, any_text) != 0;
    case BSON_REGEX: return any_text || utf8_is_valid(value.data);
    case BSON_BOOL: return value.data.p[0] <= 1;
    case BSON_SCOPED_CODE: {
        size_t code = value.data.n >= 4 ? string_size(bytes_of(value.data.p + 4, value.data.n - 4), any_text) : 0;
        return code != 0 &&
               check_document(bytes_of(value.data.p + 4 + code, value.data.n - 4 - code), depth_max, any_text);
    }
    default: return true;
    }
}

static bool check_document(struct bytes document, unsigned depth_max, bool any_text)
{
    if (depth_max == 0 || document.n < 5 || get_u32(document.p) != document.n || document.p[document.n - 1] != 0)
        return false;
    struct bson_field field = bson_fields((struct bson){BSON_DOCUMENT, document});
    while (bson_next(&field))
        if (!(any_text || utf8_is_valid(bytes_str(field.name))) || !check_value(field.value, depth_max - 1, any_text))
            return false;
    return field.rest.n == 0;
}

bool bson_check(struct bytes document, unsigned depth_max) { return check_document(document, depth_max, false); }
bool bson_check_structure(struct bytes document, unsigned depth_max)
{
    return check_document(document, depth_max, true);
}

/* ---- scalars ---- */

struct bson bson_bool(bool truth) { return (struct bson){BSON_BOOL, bytes_of(truth ? "\1" : "\0", 1)}; }

enum { DECIMAL_DIGITS = 34, DECIMAL_BIAS = 6176, DECIMAL_TEXT_BYTES = 64 };
#define TEN_TO_17 UINT64_C(100000000000000000)

/* IEEE 754 decimal128 with a binary coefficient. */
struct decimal {
    bool is_negative, is_finite;
    int exponent;
    unsigned __int128 coefficient;
};

static struct decimal decimal_read(const uint8_t *data)
{
    uint64_t high = get_u64(data + 8);
    struct decimal decimal = {.is_negative = high >> 63 != 0, .is_finite = (high >> 59 & 15) != 15};
    if ((high >> 61 & 3) == 3) return decimal;
    decimal.exponent = (int)(high >> 49 & 0x3fff) - DECIMAL_BIAS;
    decimal.coefficient = (unsigned __int128)(high & ((1ull << 49) - 1)) << 64 | get_u64(data);
    return decimal;
}

static const char *decimal_text(struct decimal decimal, char text[DECIMAL_TEXT_BYTES])
{
    snprintf(text, DECIMAL_TEXT_BYTES, "%s%llu%017llue%d", decimal.is_negative ? "-" : "",
             (unsigned long long)(decimal.coefficient / TEN_TO_17),
             (unsigned long long)(decimal.coefficient % TEN_TO_17), decimal.exponent);
    return text;
}

static long double decimal_rounded(struct decimal decimal, int direction)
{
    char text[DECIMAL_TEXT_BYTES];
    return extended_parse(decimal_text(decimal, text), NULL, direction);
}

/* The nearest long double, but neither zero nor infinite unless the decimal is. */
static long double decimal_number(const uint8_t *data)
{
    struct decimal decimal = decimal_read(data);
    long double sign = decimal.is_negative ? -1 : 1;
    if (!decimal.is_finite) return (data[15] & 4) != 0 ? NAN : sign * INFINITY;
    long double number = decimal_rounded(decimal, FE_TONEAREST);
    if (isinf(number)) return sign * EXTENDED_MAX;
    return number == 0 && decimal.coefficient != 0 ? sign * LDBL_MIN : number;
}

static bool is_finite_decimal(struct bson value)
{
    return value.type == BSON_DECIMAL && decimal_read(value.data.p).is_finite;
}

long double bson_number(struct bson value)
{
    double real;
    switch (value.type) {
    case BSON_INT32: return (int32_t)get_u32(value.data.p);
    case BSON_DATE:
    case BSON_INT64: return (int64_t)get_u64(value.data.p);
    case BSON_DECIMAL: return decimal_number(value.data.p);
    case BSON_DOUBLE: memcpy(&real, value.data.p, sizeof real); return real;
    default: return 0;
    }
}

long double bson_truncated(struct bson value)
{
    return truncl(is_finite_decimal(value) ? decimal_rounded(decimal_read(value.data.p), FE_TOWARDZERO)
                                           : bson_number(value));
}

double bson_double(struct bson value)
{
    char text[DECIMAL_TEXT_BYTES];
    return is_finite_decimal(value) ? strtod(decimal_text(decimal_read(value.data.p), text), NULL)
                                    : (double)bson_number(value);
}

bool bson_whole(struct bson value, int64_t *out)
{
    long double number = bson_number(value);
    if (is_finite_decimal(value) && decimal_rounded(decimal_read(value.data.p), FE_DOWNWARD) !=
                                        decimal_rounded(decimal_read(value.data.p), FE_UPWARD))
        return false;
    if (!bson_is_number(value) || number != floorl(number) || number < -0x1p63L || number >= 0x1p63L) return false;
    *out = (int64_t)number;
    return true;
}

bool bson_is_true(struct bson value)
{
    if (value.type == BSON_BOOL) return value.data.p[0] != 0;
    return bson_is_number(value) ? bson_number(value) != 0 : !bson_is_nullish(value);
}

struct bytes bson_string(struct bson value)
{
    if (value.type != BSON_STRING && value.type != BSON_SYMBOL) return BYTES_LIT("");
    return bytes_of(value.data.p + 4, value.data.n - 5);
}

const char *bson_text(struct bson value)
{
    struct bytes text = bson_string(value);
    return strlen((const char *)text.p) == text.n ? (const char *)text.p : "";
}

/* ---- order ---- */

static void put_double_key(struct buf *out, double number)
{
    uint64_t bits = 0;
    if (number != 0) memcpy(&bits, &number, sizeof bits);
    buf_put_be64(out, isnan(number) ? 0 : bits >> 63 != 0 ? ~bits : bits | 1ull << 63);
}

/* The nearest double, then what is left: 1 for a negative rest, 2 for none, 3 for a positive one. */
static void put_number_key(struct buf *out, long double number)
{
    double nearest = (double)number, rest = isfinite(nearest) ? (double)(number - nearest) : 0;
    put_double_key(out, nearest);
    buf_put_u8(out, rest < 0 ? 1 : rest == 0 ? 2 : 3);
    if (rest != 0) put_double_key(out, rest);
}

/* The greatest double or long that is not above the number. */
static long double binary_floor(long double number)
{
    double below = (double)number;
    if (below > number) below = nextafter(below, -INFINITY);
    return fabsl(number) < 0x1p63L ? fmaxl(below, floorl(number)) : below;
}

/* A decimal that equals a double or a long has that number's key. Any other begins with bytes that sort just after the key of
 * the double or long below it, and that no such number has: its rest is raised to the next double, which is a positive zero
 * or has a fraction. Its exponent and 34 digits follow, and order the decimals that lie in the same gap.
 *
 * The marker is 3, and the rest 0 if that key had none. The exponent plus 6210 is a u16 and the coefficient a u128,
 * both big-endian, and inverted for a negative number. */
static void put_decimal_key(struct buf *out, struct decimal decimal)
{
    const unsigned __int128 limit = (unsigned __int128)TEN_TO_17 * TEN_TO_17;
    if (decimal.coefficient >= limit) decimal.coefficient = 0; /* as the standard says */
    long double low = decimal_rounded(decimal, FE_DOWNWARD), below = binary_floor(low);
    if (below == low && low == decimal_rounded(decimal, FE_UPWARD)) {
        put_number_key(out, below);
        return;
    }
    double nearest = (double)below, rest = isfinite(nearest) ? (double)(below - nearest) : 0;
    put_double_key(out, nearest);
    buf_put_u8(out, rest < 0 ? 1 : 3);
    put_double_key(out, rest == 0 ? 0 : nextafter(rest, INFINITY));
    ASSERT(decimal.coefficient != 0);
    for (; decimal.coefficient < limit / 10; decimal.exponent--) decimal.coefficient *= 10;
    uint64_t flip = decimal.is_negative ? UINT64_MAX : 0;
    buf_put_be16(out, (uint16_t)((uint64_t)(decimal.exponent + DECIMAL_BIAS + DECIMAL_DIGITS) ^ flip));
    buf_put_be64(out, (uint64_t)(decimal.coefficient >> 64) ^ flip);
    buf_put_be64(out, (uint64_t)decimal.coefficient ^ flip);
}

/* A zero byte is written as 00 ff, and the end as 00 00. */
static void put_text_key(struct buf *out, struct bytes text)
{
    for (size_t i = 0; i < text.n; i++) {
        buf_put_u8(out, text.p[i]);
        if (text.p[i] == 0) buf_put_u8(out, 0xff);
    }
    buf_put_u16(out, 0);
}

static void put_key(struct buf *out, struct bson value, bool exact, const struct text_keys *texts)
{
    buf_put_u8(out, bson_rank(value));
    if (texts != NULL && (value.type == BSON_STRING || value.type == BSON_SYMBOL)) {
        texts->put(texts->ctx, bson_string(value), out);
        return;
    }
    if (bson_is_number(value)) {
        if (exact && is_finite_decimal(value)) put_decimal_key(out, decimal_read(value.data.p));
        else put_number_key(out, bson_number(value));
        return;
    }
    switch (value.type) {
    case BSON_STRING:
    case BSON_SYMBOL:
    case BSON_CODE: put_text_key(out, bytes_of(value.data.p + 4, value.data.n - 5)); break;
    case BSON_DOCUMENT:
    case BSON_ARRAY:
        for (struct bson_field field = bson_fields(value); bson_next(&field);) {
            if (value.type == BSON_DOCUMENT) {
                buf_put_u8(out, bson_rank(field.value));
                buf_put(out, field.name, strlen(field.name) + 1);
            }
            put_key(out, field.value, exact, texts);
        }
        buf_put_u8(out, 0);
        break;
    case BSON_BINARY:
        buf_put_be32(out, get_u32(value.data.p));
        buf_put(out, value.data.p + 4, value.data.n - 4);
        break;
    case BSON_DATE: buf_put_be64(out, get_u64(value.data.p) ^ 1ull << 63); break;
    case BSON_TIMESTAMP: buf_put_be64(out, get_u64(value.data.p)); break;
    default: buf_put_bytes(out, value.data); break;
    }
}

void bson_put_key(struct buf *out, struct bson value) { put_key(out, value, true, NULL); }

void bson_put_collated_key(struct buf *out, struct bson value, const struct text_keys *texts)
{
    put_key(out, value, true, texts);
}

void bson_put_rounded_key(struct buf *out, struct bson value) { put_key(out, value, false, NULL); }

bool bson_key_is_rounded(struct bson value)
{
    for (struct bson_field field = bson_fields(value); bson_next(&field);)
        if (bson_key_is_rounded(field.value)) return true;
    if (value.type != BSON_DECIMAL) return false;
    struct buf exact = {0}, rounded = {0};
    put_key(&exact, value, true, NULL);
    put_key(&rounded, value, false, NULL);
    bool differ = !bytes_equal(buf_view(&exact), buf_view(&rounded));
    buf_deinit(&exact);
    buf_deinit(&rounded);
    return differ;
}

int bson_compare(struct bson a, struct bson b)
{
    if (bson_rank(a) != bson_rank(b)) return bson_rank(a) < bson_rank(b) ? -1 : 1;
    if (a.type == BSON_STRING) return bytes_compare(bson_string(a), bson_string(b));
    if (bson_is_integer(a) && bson_is_integer(b))
        return (bson_number(a) > bson_number(b)) - (bson_number(a) < bson_number(b));
    struct buf left = {0}, right = {0};
    bson_put_key(&left, a);
    bson_put_key(&right, b);
    int order = bytes_compare(buf_view(&left), buf_view(&right));
    buf_deinit(&left);
    buf_deinit(&right);
    return order;
}
