/* cql_json.c - values of CQL as JSON, and back.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "cql/value/cql_value.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/scalar.h"

enum { KEY_QUOTING_DEPTH_MAX = 4 }; /* each level doubles the backslashes of a map's key inside a map's key */

/* ---- writing ---- */

static void put_native(const struct cql_type *type, struct bytes value, struct buf *out)
{
    bool real = type->kind == CQL_FLOAT || type->kind == CQL_DOUBLE;
    if (real && !isfinite(cql_real(value))) {
        buf_put_text(out, "null");
    } else if (value.n != 0 && (cql_is_number(type) || type->kind == CQL_BOOLEAN)) {
        cql_put_text(type, value, out);
    } else {
        struct buf text = {0};
        cql_put_text(type, value, &text);
        json_quote(text.n != 0 ? buf_view(&text) : BYTES_LIT(""), out);
        buf_deinit(&text);
    }
}

static void put_value(struct arena *arena, const struct cql_type *type, struct bytes value, int quoting,
                      struct buf *out);

static void put_map_key(struct arena *arena, const struct cql_type *type, struct bytes key, int quoting,
                        struct buf *out)
{
    struct buf text = {0};
    put_value(arena, quoting < KEY_QUOTING_DEPTH_MAX ? type : cql_native(CQL_BLOB), key, quoting + 1, &text);
    if (text.n != 0 && text.p[0] == '"') buf_put_bytes(out, buf_view(&text));
    else json_quote(buf_view(&text), out);
    buf_deinit(&text);
}

static void put_value(struct arena *arena, const struct cql_type *type, struct bytes value, int quoting,
                      struct buf *out)
{
    if (value.p == NULL || cql_is_native(type)) {
        if (value.p == NULL) buf_put_text(out, "null");
        else put_native(type, value, out);
        return;
    }
    struct cql_items items = cql_split(arena, type, value);
    bool object = type->kind == CQL_MAP || type->kind == CQL_UDT;
    buf_put_u8(out, object ? '{' : '[');
    for (size_t i = 0; i < items.count; i++) {
        if (i > 0) buf_put_text(out, ", ");
        if (type->kind == CQL_MAP) put_map_key(arena, type->parts[0], items.at[i++], quoting, out);
        if (type->kind == CQL_UDT) json_quote(bytes_str(cql_quote_name(arena, type->field_names[i])), out);
        if (object) buf_put_text(out, ": ");
        put_value(arena, cql_item_type(type, i), items.at[i], quoting, out);
    }
    buf_put_u8(out, object ? '}' : ']');
}

void cql_put_json(struct arena *arena, const struct cql_type *type, struct bytes value, struct buf *out)
{
    put_value(arena, type, value, 0, out);
}

/* ---- reading ---- */

bool cql_name_from_json(struct sql_context *context, struct bytes quoted, const char **out)
{
    struct bytes text;
    if (!json_text_unquote(context, quoted, &text)) return false;
    bool exact = text.n >= 2 && text.p[0] == '"' && text.p[text.n - 1] == '"';
    char *name = arena_zalloc(context->arena, text.n + 1);
    for (size_t i = exact, length = 0; i < text.n - exact; i += exact && text.p[i] == '"' ? 2 : 1)
        name[length++] = (char)(exact ? text.p[i] : ascii_lower(text.p[i]));
    *out = name;
    return true;
}

static bool mismatch(struct sql_context *context, const struct cql_type *type, struct bytes node)
{
    return cql_invalid(context->error, "Error decoding JSON: %.*s is not a value of type %s", SHOWN(node),
                       cql_type_name(context->arena, type));
}

static bool read_native(struct sql_context *context, const struct cql_type *type, struct bytes node, struct bytes *out)
{
    enum json_kind kind = json_text_kind(node);
    struct bytes text = node;
    if (kind == JSON_KIND_STRING && !json_text_unquote(context, node, &text)) return false;
    bool fits = kind == JSON_KIND_STRING   ? text.n != 0 || cql_is_string(type)
                : kind == JSON_KIND_NUMBER ? cql_is_number(type) || type->kind == CQL_TIMESTAMP
                                           : kind < JSON_KIND_ARRAY && type->kind == CQL_BOOLEAN;
    return fits ? cql_from_text(context, type, text, out) : mismatch(context, type, node);
}

static bool read_value(struct sql_context *context, const struct cql_type *type, struct bytes node, struct bytes *out);

static bool read_fields(struct sql_context *context, const struct cql_type *type, struct bytes node,
                        struct cql_items *out)
{
    *out = cql_split(context->arena, type, CQL_NULL);
    struct bytes key, member;
    size_t count = 0;
    for (size_t at = 0; json_text_next(node, &at, &key, &member); count++) {
        const char *name = "";
        if (type->kind == CQL_UDT && !cql_name_from_json(context, key, &name)) return false;
        size_t field = type->kind == CQL_UDT ? (size_t)cql_type_field(type, name) : count;
        if (field >= type->part_count) return mismatch(context, type, node);
        if (!read_value(context, type->parts[field], member, &out->at[field])) return false;
    }
    return type->kind == CQL_UDT || count == type->part_count || mismatch(context, type, node);
}

static bool read_elements(struct sql_context *context, const struct cql_type *type, struct bytes node,
                          struct cql_items *out)
{
    struct bytes key, member;
    *out = (struct cql_items){0};
    for (size_t at = 0; json_text_next(node, &at, &key, &member);) {
        for (size_t part = 0; part < type->part_count; part++) {
            out->at = arena_grow(context->arena, out->at, out->count, sizeof *out->at);
            struct bytes *item = &out->at[out->count++];
            bool is_key = part + 1 < type->part_count, ok;
            if (is_key && !cql_is_native(type->parts[0]))
                ok = json_text_unquote(context, key, &key) && cql_from_json(context, type->parts[0], key, item);
            else ok = read_value(context, type->parts[part], is_key ? key : member, item);
            if (!ok || !arena_check(context->arena, 0, context->error)) return false;
            if (item->p == NULL) return cql_invalid(context->error, "null is not supported inside collections");
        }
    }
    cql_sort(context->arena, type, out);
    return true;
}

static bool read_value(struct sql_context *context, const struct cql_type *type, struct bytes node, struct bytes *out)
{
    enum json_kind kind = json_text_kind(node);
    *out = CQL_NULL;
    if (kind == JSON_KIND_NULL) return true;
    if (cql_is_native(type)) return read_native(context, type, node, out);
    if (kind == JSON_KIND_STRING)
        return json_text_unquote(context, node, &node) && cql_from_json(context, type, node, out);
    if (kind != (type->kind == CQL_MAP || type->kind == CQL_UDT ? JSON_KIND_OBJECT : JSON_KIND_ARRAY))
        return mismatch(context, type, node);
    struct cql_items items;
    if (!(cql_is_collection(type) ? read_elements : read_fields)(context, type, node, &items)) return false;
    *out = cql_join(context->arena, type, items);
    return true;
}

bool cql_from_json(struct sql_context *context, const struct cql_type *type, struct bytes text, struct bytes *out)
{
    if (json_validate(context, text)) return read_value(context, type, text_trim(text), out);
    return cql_invalid(context->error, "Could not decode JSON string '%.*s'", SHOWN(text));
}
