/* json.c - converts between BSON and jsonb.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/json.h"

#include <math.h>

#include "base/hex.h"
#include "document/value/convert.h"
#include "document/value/extended_json.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"
#include "scalar/value/scalar.h"

/* SQL's text cannot hold a zero byte, so it becomes U+FFFD. */
static void put_text(struct buf *out, struct bytes text)
{
    for (const uint8_t *zero; text.n != 0 && (zero = memchr(text.p, 0, text.n)) != NULL;) {
        buf_put(out, text.p, (size_t)(zero - text.p));
        buf_put_bytes(out, BYTES_LIT("\xef\xbf\xbd"));
        text = bytes_of(zero + 1, text.n - (size_t)(zero - text.p) - 1);
    }
    buf_put_bytes(out, text);
}

static bool put_scalar(struct sql_context *context, struct jsonb_writer *writer, struct bson value)
{
    struct buf text = {0};
    struct value number;
    bool ok = true;
    if (value.type == BSON_STRING || value.type == BSON_SYMBOL) {
        put_text(&text, bson_string(value));
    } else if (value.type == BSON_BINARY) {
        struct bytes content = bytes_of(value.data.p + 5, value.data.n - 5);
        if (value.data.p[4] != 4 || content.n != 16) {
            buf_put_bytes(&text, BYTES_LIT("\\x"));
            hex_encode(content, &text);
        } else { /* a UUID */
            for (size_t i = 0; i < content.n; i++) {
                if (i == 4 || i == 6 || i == 8 || i == 10) buf_put_u8(&text, '-');
                hex_encode(bytes_of(content.p + i, 1), &text);
            }
        }
    } else if (value.type == BSON_REGEX) {
        const char *pattern = (const char *)value.data.p;
        buf_printf(&text, "/%s/%s", pattern, pattern + strlen(pattern) + 1);
    } else if (value.type == BSON_CODE) {
        put_text(&text, bytes_of(value.data.p + 4, value.data.n - 5));
    } else if (value.type == BSON_TIMESTAMP) {
        buf_printf(&text, "%llu", (unsigned long long)get_u64(value.data.p));
    } else if (!convert_put_text(&text, value)) {
        buf_printf(&text, "%s", bson_type_name(value.type));
    }
    if (value.type == BSON_TIMESTAMP || (bson_is_number(value) && isfinite(bson_number(value)))) {
        ok = numeric_parse(context, buf_view(&text), &number);
        if (ok) jsonb_put_number(writer, number);
    } else {
        jsonb_put_string(writer, buf_view(&text));
    }
    buf_deinit(&text);
    return ok;
}

static bool put_value(struct sql_context *context, struct jsonb_writer *writer, struct bson value)
{
    bool ok = true;
    if (bson_is_container(value)) {
        bool is_array = value.type == BSON_ARRAY;
        struct jsonb_container container = jsonb_open(writer, is_array ? JSON_KIND_ARRAY : JSON_KIND_OBJECT);
        for (struct bson_field field = bson_fields(value); ok && bson_next(&field);) {
            jsonb_member(writer, bytes_str(is_array ? "" : field.name));
            ok = put_value(context, writer, field.value) && sql_keep_going(context);
        }
        if (ok) jsonb_close(writer, container);
    } else if (bson_is_nullish(value)) {
        jsonb_put_constant(writer, JSON_KIND_NULL);
    } else if (value.type == BSON_BOOL) {
        jsonb_put_constant(writer, bson_is_true(value) ? JSON_KIND_TRUE : JSON_KIND_FALSE);
    } else if (bson_is_integer(value)) {
        jsonb_put_number(writer, numeric_short((int64_t)bson_number(value), 0));
    } else {
        ok = put_scalar(context, writer, value);
    }
    return ok;
}

bool document_to_jsonb(struct sql_context *context, struct bson value, struct value *out)
{
    struct jsonb_writer writer = {0};
    return jsonb_finish(context, put_value(context, &writer, value), &writer, out);
}

bool document_to_text(struct sql_context *context, struct bson value, struct value *out)
{
    struct buf text = {0};
    if (!document_to_jsonb(context, value, out)) return false;
    struct bytes node = value_view(*out);
    if (jsonb_kind(node) == JSON_KIND_NULL) *out = value_null();
    else if (jsonb_kind(node) == JSON_KIND_STRING) *out = value_bytes(jsonb_string(node));
    else return value_from_buf(context, jsonb_format(context, node, &text), &text, out);
    return true;
}

/* ---- from jsonb ---- */

static struct bson value_from_jsonb(struct doc_context *context, struct bytes node, struct json_place place);

/* jsonb sorts the fields of a DBRef, which MongoDB knows only in this order. */
static struct bson order_reference(struct doc_context *context, struct bson object)
{
    static const char *const names[] = {"$ref", "$id", "$db"};
    if (bson_get(object, "$ref").type != BSON_STRING || bson_get(object, "$id").type == BSON_MISSING) return object;
    struct doc_builder ordered = doc_begin(context, BSON_DOCUMENT);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) doc_put(&ordered, names[i], bson_get(object, names[i]));
    for (struct bson_field field = bson_fields(object); bson_next(&field);)
        if (!doc_name_in(field.name, "$ref $id $db")) doc_put(&ordered, field.name, field.value);
    return doc_end(&ordered);
}

static struct bson container_from_jsonb(struct doc_context *context, struct bytes node, struct json_place place)
{
    bool is_array = jsonb_kind(node) == JSON_KIND_ARRAY, is_reference = false;
    struct doc_builder container = doc_begin(context, is_array ? BSON_ARRAY : BSON_DOCUMENT);
    for (size_t i = 0; i < jsonb_count(node); i++) {
        const char *name = is_array ? "" : arena_string(&context->arena, jsonb_key_at(node, i));
        struct json_place below = json_place_below(context, place, name);
        if (!doc_poll(context)) break;
        doc_put(&container, name, value_from_jsonb(context, jsonb_at(node, i), below));
        is_reference = is_reference || strcmp(name, "$ref") == 0;
    }
    if (is_reference) return order_reference(context, doc_end(&container));
    return is_array ? doc_end(&container) : extended_json_object(context, doc_end(&container), place);
}

static struct bson number_from_jsonb(struct doc_context *context, struct value number)
{
    int64_t whole = 0;
    struct buf text = {0};
    bool is_exact;
    if (numeric_as_int64(number, &whole)) return doc_integer(context, whole);
    numeric_format(number, &text);
    buf_put_u8(&text, 0);
    struct bson real = extended_json_real(context, (const char *)text.p, &is_exact);
    buf_deinit(&text);
    return real;
}

static struct bson value_from_jsonb(struct doc_context *context, struct bytes node, struct json_place place)
{
    switch (jsonb_kind(node)) {
    case JSON_KIND_NULL: return BSON_NULL_VALUE;
    case JSON_KIND_STRING: return doc_string(context, jsonb_string(node));
    case JSON_KIND_NUMBER: return number_from_jsonb(context, jsonb_number(node));
    case JSON_KIND_FALSE:
    case JSON_KIND_TRUE: return bson_bool(jsonb_kind(node) == JSON_KIND_TRUE);
    default: return container_from_jsonb(context, node, place);
    }
}

struct bson document_from_jsonb(struct doc_context *context, struct bytes node)
{
    return extended_json_finish(context, value_from_jsonb(context, node, (struct json_place){0}));
}

struct bson filter_from_jsonb(struct doc_context *context, struct bytes node)
{
    return extended_json_finish(context, value_from_jsonb(context, node, (struct json_place){.is_condition = true}));
}

/* ---- numbers that were stored as doubles ---- */

static struct bson pair_of(struct doc_context *context, struct bson first, struct bson second)
{
    struct doc_builder pair = doc_begin(context, BSON_ARRAY);
    doc_put(&pair, "", first);
    doc_put(&pair, "", second);
    return doc_end(&pair);
}

/* Adds that the field is the decimal, or else a double and the nearest one. The first condition is for an index. */
static void put_either(struct doc_builder *all, const char *name, struct bson decimal)
{
    struct doc_context *context = all->context;
    struct bson nearest = doc_double(context, bson_double(decimal));
    struct doc_builder rounded = doc_begin(context, BSON_DOCUMENT);
    doc_put(&rounded, "$eq", nearest);
    doc_put_text(&rounded, "$type", "double");
    struct bson either = pair_of(context, doc_of(context, name, decimal), doc_of(context, name, doc_end(&rounded)));
    doc_put(all, "", doc_of(context, name, doc_of(context, "$in", pair_of(context, decimal, nearest))));
    doc_put(all, "", doc_of(context, "$or", either));
}

struct bson filter_with_doubles(struct doc_context *context, struct bson filter, struct bytes node)
{
    if (!doc_ok(context) || filter.type != BSON_DOCUMENT) return filter;
    struct doc_builder all = doc_begin(context, BSON_ARRAY), others = doc_begin(context, BSON_DOCUMENT);
    size_t step = 0;
    for (struct bson_field field = bson_fields(filter); bson_next(&field) && doc_poll_at(context, step++);) {
        struct bytes given;
        if (field.value.type == BSON_DECIMAL && *field.name != '$' && jsonb_find(node, bytes_str(field.name), &given) &&
            jsonb_kind(given) == JSON_KIND_NUMBER)
            put_either(&all, field.name, field.value);
        else doc_put(&others, field.name, field.value);
    }
    if (all.count == 0) return filter;
    doc_put(&all, "", doc_end(&others));
    return doc_of(context, "$and", doc_end(&all));
}
