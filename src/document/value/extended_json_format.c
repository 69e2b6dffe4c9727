/* extended_json_format.c - BSON as the text of Extended JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "base/base64.h"
#include "base/hex.h"
#include "document/value/convert.h"
#include "document/value/extended_json.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/scalar.h"

#define YEAR_10000_MS INT64_C(253402300800000)
enum { SUBTYPE_OLD_BINARY = 2, OBJECT_ID_BYTES = 12 };

struct printer {
    struct sql_context *context;
    bool is_relaxed;
    struct buf text;
};

bool extended_form_named(struct sql_context *context, struct value name, enum extended_form *out)
{
    *out = name.null                                               ? EXTENDED_NONE
           : bytes_equal(value_view(name), BYTES_LIT("canonical")) ? EXTENDED_CANONICAL
           : bytes_equal(value_view(name), BYTES_LIT("relaxed"))   ? EXTENDED_RELAXED
                                                                   : EXTENDED_NONE;
    return *out != EXTENDED_NONE || sql_fail(context->error, "22023", "the format must be 'canonical' or 'relaxed'");
}

/* Of data that begins as a string's does. */
static struct bytes string_at(const uint8_t *data) { return bytes_of(data + 4, get_u32(data) - 1); }

static void put_wrapped(struct buf *out, const char *name, struct bson value)
{
    buf_printf(out, "{\"%s\": \"", name);
    convert_put_text(out, value);
    buf_put_text(out, "\"}");
}

/* A point or an exponent tells a reader that it is no integer. */
static void put_double(struct printer *printer, struct bson value)
{
    struct buf *out = &printer->text;
    bool is_finite = isfinite(bson_double(value)), is_plain = printer->is_relaxed && is_finite;
    if (!is_plain) buf_put_text(out, "{\"$numberDouble\": \"");
    size_t start = out->n;
    convert_put_text(out, value);
    if (is_finite && memchr(out->p + start, '.', out->n - start) == NULL &&
        memchr(out->p + start, 'e', out->n - start) == NULL)
        buf_put_text(out, ".0");
    if (!is_plain) buf_put_text(out, "\"}");
}

static void put_date(struct printer *printer, struct bson value)
{
    int64_t time_ms = (int64_t)get_u64(value.data.p);
    if (printer->is_relaxed && time_ms >= 0 && time_ms < YEAR_10000_MS) put_wrapped(&printer->text, "$date", value);
    else buf_printf(&printer->text, "{\"$date\": {\"$numberLong\": \"%lld\"}}", (long long)time_ms);
}

static void put_binary(struct buf *out, struct bytes data)
{
    uint8_t subtype = data.p[4];
    bool repeats_length = subtype == SUBTYPE_OLD_BINARY && data.n >= 9 && get_u32(data.p + 5) == data.n - 9;
    size_t front = repeats_length ? 9 : 5;
    buf_put_text(out, "{\"$binary\": {\"base64\": \"");
    base64_encode(bytes_of(data.p + front, data.n - front), out);
    buf_printf(out, "\", \"subType\": \"%02x\"}}", subtype);
}

static void put_regex(struct buf *out, struct bytes data)
{
    const char *pattern = (const char *)data.p;
    buf_put_text(out, "{\"$regularExpression\": {\"pattern\": ");
    json_quote(bytes_str(pattern), out);
    buf_put_text(out, ", \"options\": ");
    json_quote(bytes_str(pattern + strlen(pattern) + 1), out);
    buf_put_text(out, "}}");
}

static void put_pointer(struct buf *out, struct bytes data)
{
    buf_put_text(out, "{\"$dbPointer\": {\"$ref\": ");
    json_quote(string_at(data.p), out);
    buf_put_text(out, ", \"$id\": ");
    put_wrapped(out, "$oid", (struct bson){BSON_OBJECT_ID, {data.p + data.n - OBJECT_ID_BYTES, OBJECT_ID_BYTES}});
    buf_put_text(out, "}}");
}

static bool put_value(struct printer *printer, struct bson value);

static bool put_container(struct printer *printer, struct bson container)
{
    struct buf *out = &printer->text;
    bool is_array = container.type == BSON_ARRAY;
    const char *separator = "";
    buf_put_u8(out, is_array ? '[' : '{');
    for (struct bson_field field = bson_fields(container); bson_next(&field); separator = ", ") {
        buf_put_text(out, separator);
        if (!is_array) json_quote(bytes_str(field.name), out);
        if (!is_array) buf_put_text(out, ": ");
        if (!put_value(printer, field.value) || !sql_keep_going(printer->context)) return false;
    }
    buf_put_u8(out, is_array ? ']' : '}');
    return value_check_size(printer->context, out->n);
}

/* size u32 | code, as a string | scope */
static bool put_scoped_code(struct printer *printer, struct bytes data)
{
    struct bytes code = string_at(data.p + 4);
    const uint8_t *scope = code.p + code.n + 1;
    buf_put_text(&printer->text, "{\"$code\": ");
    json_quote(code, &printer->text);
    buf_put_text(&printer->text, ", \"$scope\": ");
    bool ok = put_container(printer, (struct bson){BSON_DOCUMENT, bytes_of(scope, get_u32(scope))});
    buf_put_u8(&printer->text, '}');
    return ok;
}

static bool put_value(struct printer *printer, struct bson value)
{
    struct buf *out = &printer->text;
    switch (value.type) {
    case BSON_DOCUMENT:
    case BSON_ARRAY: return put_container(printer, value);
    case BSON_SCOPED_CODE: return put_scoped_code(printer, value.data);
    case BSON_STRING: json_quote(string_at(value.data.p), out); break;
    case BSON_CODE:
    case BSON_SYMBOL:
        buf_put_text(out, value.type == BSON_CODE ? "{\"$code\": " : "{\"$symbol\": ");
        json_quote(string_at(value.data.p), out);
        buf_put_u8(out, '}');
        break;
    case BSON_INT32:
    case BSON_INT64:
        if (printer->is_relaxed) convert_put_text(out, value);
        else put_wrapped(out, value.type == BSON_INT32 ? "$numberInt" : "$numberLong", value);
        break;
    case BSON_DOUBLE: put_double(printer, value); break;
    case BSON_DECIMAL: put_wrapped(out, "$numberDecimal", value); break;
    case BSON_OBJECT_ID: put_wrapped(out, "$oid", value); break;
    case BSON_DATE: put_date(printer, value); break;
    case BSON_BINARY: put_binary(out, value.data); break;
    case BSON_REGEX: put_regex(out, value.data); break;
    case BSON_POINTER: put_pointer(out, value.data); break;
    case BSON_TIMESTAMP:
        buf_printf(out, "{\"$timestamp\": {\"t\": %u, \"i\": %u}}", get_u32(value.data.p + 4), get_u32(value.data.p));
        break;
    case BSON_BOOL: convert_put_text(out, value); break;
    case BSON_MIN_KEY: buf_put_text(out, "{\"$minKey\": 1}"); break;
    case BSON_MAX_KEY: buf_put_text(out, "{\"$maxKey\": 1}"); break;
    case BSON_UNDEFINED: buf_put_text(out, "{\"$undefined\": true}"); break;
    case BSON_MISSING:
    case BSON_NULL: buf_put_text(out, "null"); break;
    }
    return true;
}

bool extended_json_format(struct sql_context *context, struct bson value, enum extended_form form, struct value *out)
{
    ASSERT(form != EXTENDED_NONE);
    struct printer printer = {context, form == EXTENDED_RELAXED};
    return value_from_buf(context, put_value(&printer, value), &printer.text, out);
}
