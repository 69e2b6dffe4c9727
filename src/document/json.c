/* json.c - converts between BSON and jsonb.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/json.h"

#include <math.h>

#include "base/hex.h"
#include "document/convert.h"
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

static struct bson container_from_jsonb(struct doc_context *context, struct bytes node)
{
    bool is_array = jsonb_kind(node) == JSON_KIND_ARRAY;
    struct doc_builder container = doc_begin(context, is_array ? BSON_ARRAY : BSON_DOCUMENT);
    for (size_t i = 0; i < jsonb_count(node) && doc_poll(context); i++) {
        const char *name = is_array ? "" : arena_string(&context->arena, jsonb_key_at(node, i));
        struct bson value = document_from_jsonb(context, jsonb_at(node, i));
        if (jsonb_count(node) == 1 && doc_name_in(name, "$oid $date"))
            return convert(context, value, name[1] == 'o' ? BSON_OBJECT_ID : BSON_DATE);
        doc_put(&container, name, value);
    }
    if (!bson_check(doc_end(&container).data, BSON_DEPTH_MAX))
        doc_fail(context, DOC_BAD_VALUE, "the JSON value is nested deeper than %d levels", BSON_DEPTH_MAX);
    return doc_end(&container);
}

struct bson document_from_jsonb(struct doc_context *context, struct bytes node)
{
    int64_t whole = 0;
    switch (jsonb_kind(node)) {
    case JSON_KIND_NULL: return BSON_NULL_VALUE;
    case JSON_KIND_STRING: return doc_string(context, jsonb_string(node));
    case JSON_KIND_NUMBER:
        if (numeric_as_int64(jsonb_number(node), &whole)) return doc_integer(context, whole);
        return doc_double(context, numeric_to_double(jsonb_number(node)));
    case JSON_KIND_FALSE:
    case JSON_KIND_TRUE: return bson_bool(jsonb_kind(node) == JSON_KIND_TRUE);
    default: return container_from_jsonb(context, node);
    }
}
