/* convert.c - conversions between the types of BSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/convert.h"

#include <math.h>
#include <stdlib.h>

#include "base/hex.h"
#include "document/value/calendar.h"
#include "document/value/decimal.h"
#include "scalar/value/scalar.h"

/* ---- to text ---- */

static void put_date(struct buf *out, int64_t time_ms)
{
    struct local_time time = calendar_local(NULL, time_ms);
    buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", time.year, time.month, time.day, time.hour, time.minute,
               time.second, time.millisecond);
}

/* A finite decimal128, exactly, by IEEE 754's rule for choosing between plain and scientific notation. */
static void put_decimal(struct buf *out, const uint8_t *data)
{
    uint64_t high = get_u64(data + 8);
    bool is_canonical = (high >> 61 & 3) != 3;
    unsigned __int128 coefficient = (unsigned __int128)(high & ((1ull << 49) - 1)) << 64 | get_u64(data);
    int exponent = (int)(high >> (is_canonical ? 49 : 47) & 0x3fff) - 6176, count = 0;
    char text[40], *digits = text + sizeof text;
    for (coefficient *= is_canonical; count == 0 || coefficient != 0; coefficient /= 10, count++)
        *--digits = (char)('0' + (int)(coefficient % 10));
    int whole = count + exponent;
    if (high >> 63 != 0) buf_put_u8(out, '-');
    if (exponent > 0 || whole < -5)
        buf_printf(out, "%c%s%.*sE%+d", digits[0], count > 1 ? "." : "", count - 1, digits + 1, whole - 1);
    else if (whole <= 0) buf_printf(out, "0.%.*s%.*s", -whole, "00000", count, digits);
    else buf_printf(out, "%.*s%s%.*s", whole, digits, exponent != 0 ? "." : "", -exponent, digits + whole);
}

bool convert_put_text(struct buf *out, struct bson value)
{
    long double number = bson_number(value);
    if (value.type == BSON_STRING) buf_put_bytes(out, bson_string(value));
    else if (value.type == BSON_BOOL) buf_printf(out, "%s", bson_is_true(value) ? "true" : "false");
    else if (value.type == BSON_OBJECT_ID) hex_encode(value.data, out);
    else if (value.type == BSON_DATE) put_date(out, (int64_t)number);
    else if (bson_is_integer(value)) buf_printf(out, "%lld", (long long)number);
    else if (value.type == BSON_DECIMAL && (value.data.p[15] >> 3 & 15) != 15) put_decimal(out, value.data.p);
    else if (bson_is_number(value)) float_format(TYPE_FLOAT8, (double)number, 1, out);
    else return false;
    return true;
}

/* ---- from text: each returns a missing value if the text does not fit ---- */

static struct bson parse_object_id(struct doc_context *context, const char *text)
{
    uint8_t id[12] = {0};
    if (!hex_parse(bytes_str(text), id, sizeof id)) return BSON_NONE;
    return doc_copy(context, (struct bson){BSON_OBJECT_ID, bytes_of(id, sizeof id)});
}

static struct bson parse_number(struct doc_context *context, const char *text, bool whole)
{
    int64_t integer = 0;
    char *end = NULL;
    if (whole) return bytes_to_i64(bytes_str(text), &integer) ? doc_integer(context, integer) : BSON_NONE;
    double number = strtod(text, &end);
    return end != text && *end == 0 && strpbrk(text, " \t\nxX") == NULL ? doc_double(context, number) : BSON_NONE;
}

/* ---- converting ---- */

static struct bson to_number(struct doc_context *context, struct bson value, enum bson_type type)
{
    if (value.type == BSON_STRING) value = parse_number(context, bson_text(value), type != BSON_DOUBLE);
    if (value.type == BSON_BOOL) value = doc_integer(context, bson_is_true(value));
    if (!bson_is_number(value) && (value.type != BSON_DATE || type == BSON_INT32)) return BSON_NONE;
    if (type == BSON_DOUBLE) {
        double real = bson_double(value);
        bool is_out_of_range = (isinf(real) || real == 0) && real != bson_number(value);
        return is_out_of_range ? BSON_NONE : doc_double(context, real);
    }
    long double number = bson_truncated(value), limit = type == BSON_INT32 ? 0x1p31L : 0x1p63L;
    if (!(number >= -limit && number < limit)) return BSON_NONE;
    return type == BSON_INT32 ? doc_integer(context, (int64_t)number) : doc_wide(context, type, (int64_t)number);
}

static struct bson to_decimal(struct doc_context *context, struct bson value)
{
    struct doc_decimal parsed;
    if (value.type == BSON_STRING)
        return decimal_parse(bson_text(value), &parsed) ? decimal_value(context, parsed) : BSON_NONE;
    if (value.type == BSON_BOOL) value = doc_integer(context, bson_is_true(value));
    return bson_is_number(value) || value.type == BSON_DATE
               ? decimal_value(context, decimal_of(value, DECIMAL_DIGITS_OF_DOUBLE))
               : BSON_NONE;
}

static struct bson to_date(struct doc_context *context, struct bson value)
{
    if (value.type == BSON_STRING) return calendar_parse(context, bson_text(value), NULL, NULL);
    if (value.type == BSON_OBJECT_ID) return doc_wide(context, BSON_DATE, (int64_t)get_be32(value.data.p) * 1000);
    if (value.type == BSON_TIMESTAMP) return doc_wide(context, BSON_DATE, (int64_t)get_u32(value.data.p + 4) * 1000);
    return bson_is_number(value) && value.type != BSON_INT32 ? to_number(context, value, BSON_DATE) : BSON_NONE;
}

struct bson convert(struct doc_context *context, struct bson value, enum bson_type type)
{
    struct bson result = BSON_NONE;
    struct buf text = {0};
    if (value.type == type) return value;
    if (type == BSON_BOOL) return bson_bool(bson_is_true(value));
    if (type == BSON_OBJECT_ID) result = parse_object_id(context, bson_text(value));
    else if (type == BSON_DATE) result = to_date(context, value);
    else if (type == BSON_DECIMAL) result = to_decimal(context, value);
    else if (bson_is_number((struct bson){type})) result = to_number(context, value, type);
    else if (type == BSON_STRING && convert_put_text(&text, value)) result = doc_string(context, buf_view(&text));
    buf_deinit(&text);
    if (result.type == BSON_MISSING)
        doc_fail(context, DOC_CONVERSION_FAILURE, "this %s cannot be converted to %s%s", bson_type_name(value.type),
                 bson_type_name(type),
                 value.type == BSON_BINARY || type == BSON_BINARY ? ": Cairn does not support conversions of binData"
                                                                  : "");
    return bson_or_null(result);
}

struct bytes convert_coerce_text(struct doc_context *context, struct bson value)
{
    if (value.type == BSON_DOUBLE) return bytes_str(arena_printf(&context->arena, "%g", bson_double(value)));
    if (bson_is_number(value) || value.type == BSON_DATE) return bson_string(convert(context, value, BSON_STRING));
    if (!bson_is_nullish(value) && value.type != BSON_SYMBOL)
        doc_expect(context, value, BSON_STRING, "the argument of an operator on strings");
    return bson_string(value);
}
