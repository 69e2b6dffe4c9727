/* json_read.c - the operators and functions that look into json and jsonb.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Most serve both types through struct document. A part of a json value keeps its text exactly. */
#include "scalar/func/func_internal.h"
#include "scalar/value/jsonb.h"

struct document {
    struct bytes bytes; /* empty: there is no such part */
    bool binary;
};

static struct document document_of(const struct call *call, struct value value)
{
    bool binary = call->argument_types[0] == TYPE_JSONB;
    return (struct document){binary ? value_view(value) : text_trim(value_view(value)), binary};
}

static enum json_kind kind_of(struct document document)
{
    return document.binary ? jsonb_kind(document.bytes) : json_text_kind(document.bytes);
}

/* `position` starts at 0. The key of a json member still has its quotes. */
static bool next_member(struct document container, size_t *position, struct bytes *out_key, struct document *out)
{
    out->binary = container.binary;
    if (!container.binary) return json_text_next(container.bytes, position, out_key, &out->bytes);
    if (*position >= jsonb_count(container.bytes)) return false;
    *out_key = jsonb_key_at(container.bytes, *position);
    out->bytes = jsonb_at(container.bytes, (*position)++);
    return true;
}

static size_t count_members(struct document container)
{
    if (container.binary) return jsonb_count(container.bytes);
    size_t count = 0;
    struct bytes key, member;
    for (size_t position = 0; json_text_next(container.bytes, &position, &key, &member);) count++;
    return count;
}

static bool find_field(struct sql_context *context, struct document object, struct bytes name, struct document *out)
{
    *out = (struct document){.binary = object.binary};
    if (kind_of(object) != JSON_KIND_OBJECT) return true;
    if (object.binary) {
        jsonb_find(object.bytes, name, &out->bytes);
        return true;
    }
    struct bytes key, member;
    for (size_t position = 0; json_text_next(object.bytes, &position, &key, &member);) {
        if (!json_text_unquote(context, key, &key)) return false;
        if (bytes_equal(key, name)) out->bytes = member;
    }
    return true;
}

/* A negative index counts from the end. */
static struct document find_element(struct document array, int64_t index)
{
    struct document element = {.binary = array.binary};
    if (kind_of(array) != JSON_KIND_ARRAY) return element;
    int64_t count = (int64_t)count_members(array);
    if (index < 0) index += count;
    if (index < 0 || index >= count) return element;
    if (array.binary) return (struct document){jsonb_at(array.bytes, (size_t)index), true};
    struct bytes key;
    for (size_t position = 0; index-- >= 0;) json_text_next(array.bytes, &position, &key, &element.bytes);
    return element;
}

/* Gives a part as JSON, or as text if that is the type asked for. */
static bool give_part(struct sql_context *context, uint32_t type, struct document part, struct value *out)
{
    if (part.bytes.n == 0 || (type == TYPE_TEXT && kind_of(part) == JSON_KIND_NULL)) return give(out, value_null());
    if (type == TYPE_TEXT && kind_of(part) == JSON_KIND_STRING) {
        if (part.binary) part.bytes = jsonb_string(part.bytes);
        else if (!json_text_unquote(context, part.bytes, &part.bytes)) return false;
    } else if (type == TYPE_TEXT && part.binary) {
        struct buf text = {0};
        return value_from_buf(context, jsonb_format(context, part.bytes, &text), &text, out);
    }
    return give(out, value_bytes(part.bytes));
}

static bool get_member(struct call *call, const struct value *args, struct value *out)
{
    struct document document = document_of(call, args[0]), part;
    if (call->argument_types[1] != TYPE_INT4) {
        if (!find_field(call->context, document, value_view(args[1]), &part)) return false;
    } else if (document.binary && !jsonb_is_container(document.bytes) && (args[1].i == 0 || args[1].i == -1)) {
        part = document; /* to this operator a jsonb scalar is an array of one */
    } else {
        part = find_element(document, args[1].i);
    }
    return give_part(call->context, call->result_type, part, out);
}

/* The path is an array, or the remaining arguments. */
static bool get_path(struct call *call, const struct value *args, struct value *out)
{
    bool in_array = call->argument_count == 2 && call->argument_types[1] == TYPE_TEXT_ARRAY;
    size_t count = in_array ? array_count(args[1]) : call->argument_count - 1;
    struct document part = document_of(call, args[0]);
    for (size_t i = 0; i < count && part.bytes.n != 0; i++) {
        struct value step = in_array ? array_at(args[1], i) : args[i + 1];
        int64_t index;
        if (step.null) return give(out, value_null());
        if (kind_of(part) == JSON_KIND_ARRAY && bytes_to_i64(value_view(step), &index))
            part = find_element(part, index);
        else if (!find_field(call->context, part, value_view(step), &part)) return false;
    }
    return give_part(call->context, call->result_type, part, out);
}

static bool type_of(struct call *call, const struct value *args, struct value *out)
{
    static const char *const names[] = {"null", "string", "number", "boolean", "boolean", "array", "object"};
    return give(out, value_string(names[kind_of(document_of(call, args[0]))]));
}

static bool require_kind(struct call *call, struct document document, enum json_kind wanted)
{
    enum json_kind kind = kind_of(document);
    return kind == wanted || sql_fail(call->context->error, "22023", "cannot call %s on %s", call->function->name,
                                      kind == JSON_KIND_ARRAY    ? "an array"
                                      : kind == JSON_KIND_OBJECT ? "an object"
                                                                 : "a scalar");
}

static bool array_length(struct call *call, const struct value *args, struct value *out)
{
    struct document array = document_of(call, args[0]);
    return require_kind(call, array, JSON_KIND_ARRAY) && give(out, value_int((int64_t)count_members(array)));
}

/* The elements of an array, or the keys, or keys and values, of an object. The variant is the kind of container. */
static bool members(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct document container = document_of(call, args[0]), member;
    const struct function_column *columns = call->function->columns;
    size_t position = (size_t)state->position;
    struct bytes key;
    if (!require_kind(call, container, (enum json_kind)call->function->variant)) return false;
    if (!next_member(container, &position, &key, &member)) return end_of_set(state);
    state->position = (int64_t)position;
    if (call->function->variant == JSON_KIND_ARRAY) return give_part(call->context, call->result_type, member, row);
    if (!container.binary && !json_text_unquote(call->context, key, &key)) return false;
    row[0] = value_bytes(key);
    return columns == NULL || give_part(call->context, columns[1].type, member, &row[1]);
}

struct containment {
    struct sql_context *context;
    size_t steps;
    bool failed;
};

static bool contains(struct containment *search, struct bytes whole, struct bytes part);

static bool has_element(struct containment *search, struct bytes array, struct bytes wanted)
{
    for (size_t i = 0; i < jsonb_count(array) && !search->failed; i++)
        if (contains(search, jsonb_at(array, i), wanted)) return true;
    return false;
}

static bool contains(struct containment *search, struct bytes whole, struct bytes part)
{
    if (++search->steps % 65536 == 0 && !sql_keep_going(search->context)) search->failed = true;
    if (jsonb_kind(whole) != jsonb_kind(part) || search->failed) return false;
    if (!jsonb_is_container(part)) return jsonb_compare(whole, part) == 0;
    for (size_t i = 0; i < jsonb_count(part); i++) {
        struct bytes member;
        if (jsonb_kind(part) == JSON_KIND_ARRAY
                ? !has_element(search, whole, jsonb_at(part, i))
                : !jsonb_find(whole, jsonb_key_at(part, i), &member) || !contains(search, member, jsonb_at(part, i)))
            return false;
    }
    return true;
}

/* The variant is the position of the containing argument. At the top level an array contains its scalars too. */
static bool containment(struct call *call, const struct value *args, struct value *out)
{
    struct bytes whole = value_view(args[call->function->variant]),
                 part = value_view(args[1 - call->function->variant]);
    struct containment search = {.context = call->context};
    bool scalar_in_array = jsonb_kind(whole) == JSON_KIND_ARRAY && !jsonb_is_container(part);
    *out = value_bool(scalar_in_array ? has_element(&search, whole, part) : contains(&search, whole, part));
    return !search.failed;
}

static bool is_string(struct bytes node, struct bytes text)
{
    return jsonb_kind(node) == JSON_KIND_STRING && bytes_equal(jsonb_string(node), text);
}

static bool has_key(struct bytes node, struct bytes key)
{
    struct bytes member;
    if (jsonb_kind(node) == JSON_KIND_OBJECT) return jsonb_find(node, key, &member);
    for (size_t i = 0; jsonb_kind(node) == JSON_KIND_ARRAY && i < jsonb_count(node); i++)
        if (is_string(jsonb_at(node, i), key)) return true;
    return is_string(node, key);
}

static bool key_exists(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_bool(has_key(value_view(args[0]), value_view(args[1]))));
}

/* The variant tells whether one key is enough. */
static bool keys_exist(struct call *call, const struct value *args, struct value *out)
{
    bool any = call->function->variant != 0;
    for (size_t i = 0; i < array_count(args[1]); i++) {
        struct value key = array_at(args[1], i);
        if (i % 256 == 255 && !sql_keep_going(call->context)) return false;
        if (!key.null && has_key(value_view(args[0]), value_view(key)) == any) return give(out, value_bool(any));
    }
    return give(out, value_bool(!any));
}

static bool pretty(struct call *call, const struct value *args, struct value *out)
{
    struct buf text = {0};
    return value_from_buf(call->context, jsonb_format_pretty(call->context, value_view(args[0]), &text), &text, out);
}

static void put_without_nulls(struct bytes text, bool in_arrays, struct buf *out)
{
    enum json_kind kind = json_text_kind(text);
    if (kind < JSON_KIND_ARRAY) {
        buf_put_bytes(out, text);
        return;
    }
    buf_put_u8(out, text.p[0]);
    struct bytes key, member;
    for (size_t position = 0, start = out->n; json_text_next(text, &position, &key, &member);) {
        if ((kind == JSON_KIND_OBJECT || in_arrays) && json_text_kind(member) == JSON_KIND_NULL) continue;
        if (out->n > start) buf_put_u8(out, ',');
        buf_put_bytes(out, key);
        if (kind == JSON_KIND_OBJECT) buf_put_u8(out, ':');
        put_without_nulls(member, in_arrays, out);
    }
    buf_put_u8(out, text.p[text.n - 1]);
}

static bool strip_nulls(struct call *call, const struct value *args, struct value *out)
{
    struct value json;
    struct buf text = {0};
    if (!value_cast(call->context, call->result_type, TYPE_JSON, -1, CAST_EXPLICIT, args[0], &json)) return false;
    put_without_nulls(text_trim(value_view(json)), call->argument_count > 1 && args[1].i != 0, &text);
    return value_from_buf(call->context, true, &text, &json) &&
           value_cast(call->context, TYPE_JSON, call->result_type, -1, CAST_EXPLICIT, json, out);
}

static const struct function_column json_value[] = {{"value", TYPE_JSON}, {0}},
                                    jsonb_value[] = {{"value", TYPE_JSONB}, {0}},
                                    text_value[] = {{"value", TYPE_TEXT}, {0}};
static const struct function_column json_pair[] = {{"key", TYPE_TEXT}, {"value", TYPE_JSON}, {0}};
static const struct function_column jsonb_pair[] = {{"key", TYPE_TEXT}, {"value", TYPE_JSONB}, {0}};
static const struct function_column text_pair[] = {{"key", TYPE_TEXT}, {"value", TYPE_TEXT}, {0}};

const struct function json_read_functions[] = {
    SQL_OPERATOR("->", get_member, TYPE_JSON, (TYPE_JSON, TYPE_TEXT)),
    SQL_OPERATOR("->", get_member, TYPE_JSON, (TYPE_JSON, TYPE_INT4)),
    SQL_OPERATOR("->", get_member, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT), .flags = FUNCTION_CONSTANT_TIME),
    SQL_OPERATOR("->", get_member, TYPE_JSONB, (TYPE_JSONB, TYPE_INT4), .flags = FUNCTION_CONSTANT_TIME),
    SQL_OPERATOR("->>", get_member, TYPE_TEXT, (TYPE_JSON, TYPE_TEXT)),
    SQL_OPERATOR("->>", get_member, TYPE_TEXT, (TYPE_JSON, TYPE_INT4)),
    SQL_OPERATOR("->>", get_member, TYPE_TEXT, (TYPE_JSONB, TYPE_TEXT)),
    SQL_OPERATOR("->>", get_member, TYPE_TEXT, (TYPE_JSONB, TYPE_INT4)),
    SQL_OPERATOR("#>", get_path, TYPE_JSON, (TYPE_JSON, TYPE_TEXT_ARRAY)),
    SQL_OPERATOR("#>", get_path, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY)),
    SQL_OPERATOR("#>>", get_path, TYPE_TEXT, (TYPE_JSON, TYPE_TEXT_ARRAY)),
    SQL_OPERATOR("#>>", get_path, TYPE_TEXT, (TYPE_JSONB, TYPE_TEXT_ARRAY)),
    SQL_FUNCTION("json_extract_path", get_path, TYPE_JSON, (TYPE_JSON, TYPE_TEXT), .flags = FUNCTION_VARIADIC),
    SQL_FUNCTION("jsonb_extract_path", get_path, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT), .flags = FUNCTION_VARIADIC),
    SQL_FUNCTION("json_extract_path_text", get_path, TYPE_TEXT, (TYPE_JSON, TYPE_TEXT), .flags = FUNCTION_VARIADIC),
    SQL_FUNCTION("jsonb_extract_path_text", get_path, TYPE_TEXT, (TYPE_JSONB, TYPE_TEXT), .flags = FUNCTION_VARIADIC),
    SQL_FUNCTION("json_typeof", type_of, TYPE_TEXT, (TYPE_JSON)),
    SQL_FUNCTION("jsonb_typeof", type_of, TYPE_TEXT, (TYPE_JSONB), .flags = FUNCTION_CONSTANT_TIME),
    SQL_FUNCTION("json_array_length", array_length, TYPE_INT4, (TYPE_JSON)),
    SQL_FUNCTION("jsonb_array_length", array_length, TYPE_INT4, (TYPE_JSONB), .flags = FUNCTION_CONSTANT_TIME),
    SQL_FUNCTION("json_strip_nulls", strip_nulls, TYPE_JSON, (TYPE_JSON)),
    SQL_FUNCTION("jsonb_strip_nulls", strip_nulls, TYPE_JSONB, (TYPE_JSONB)),
    SQL_FUNCTION("jsonb_pretty", pretty, TYPE_TEXT, (TYPE_JSONB)),
    SQL_OPERATOR("@>", containment, TYPE_BOOL, (TYPE_JSONB, TYPE_JSONB), .variant = 0),
    SQL_OPERATOR("<@", containment, TYPE_BOOL, (TYPE_JSONB, TYPE_JSONB), .variant = 1),
    SQL_FUNCTION("jsonb_contains", containment, TYPE_BOOL, (TYPE_JSONB, TYPE_JSONB), .variant = 0),
    SQL_OPERATOR("?", key_exists, TYPE_BOOL, (TYPE_JSONB, TYPE_TEXT)),
    SQL_FUNCTION("jsonb_exists", key_exists, TYPE_BOOL, (TYPE_JSONB, TYPE_TEXT)),
    SQL_OPERATOR("?|", keys_exist, TYPE_BOOL, (TYPE_JSONB, TYPE_TEXT_ARRAY), .variant = true),
    SQL_FUNCTION("jsonb_exists_any", keys_exist, TYPE_BOOL, (TYPE_JSONB, TYPE_TEXT_ARRAY), .variant = true),
    SQL_OPERATOR("?&", keys_exist, TYPE_BOOL, (TYPE_JSONB, TYPE_TEXT_ARRAY), .variant = false),
    SQL_FUNCTION("jsonb_exists_all", keys_exist, TYPE_BOOL, (TYPE_JSONB, TYPE_TEXT_ARRAY), .variant = false),
    SQL_SET("json_array_elements", members, TYPE_JSON, (TYPE_JSON), .variant = JSON_KIND_ARRAY, .columns = json_value),
    SQL_SET("jsonb_array_elements", members, TYPE_JSONB, (TYPE_JSONB), .variant = JSON_KIND_ARRAY,
            .columns = jsonb_value),
    SQL_SET("json_array_elements_text", members, TYPE_TEXT, (TYPE_JSON), .variant = JSON_KIND_ARRAY,
            .columns = text_value),
    SQL_SET("jsonb_array_elements_text", members, TYPE_TEXT, (TYPE_JSONB), .variant = JSON_KIND_ARRAY,
            .columns = text_value),
    SQL_SET("json_object_keys", members, TYPE_TEXT, (TYPE_JSON), .variant = JSON_KIND_OBJECT),
    SQL_SET("jsonb_object_keys", members, TYPE_TEXT, (TYPE_JSONB), .variant = JSON_KIND_OBJECT),
    SQL_SET("json_each", members, TYPE_RECORD, (TYPE_JSON), .variant = JSON_KIND_OBJECT, .columns = json_pair),
    SQL_SET("jsonb_each", members, TYPE_RECORD, (TYPE_JSONB), .variant = JSON_KIND_OBJECT, .columns = jsonb_pair),
    SQL_SET("json_each_text", members, TYPE_RECORD, (TYPE_JSON), .variant = JSON_KIND_OBJECT, .columns = text_pair),
    SQL_SET("jsonb_each_text", members, TYPE_RECORD, (TYPE_JSONB), .variant = JSON_KIND_OBJECT, .columns = text_pair),
    {0},
};

const struct function added_json_read_functions[] = {
    SQL_FUNCTION("json_strip_nulls", strip_nulls, TYPE_JSON, (TYPE_JSON, TYPE_BOOL)),
    SQL_FUNCTION("jsonb_strip_nulls", strip_nulls, TYPE_JSONB, (TYPE_JSONB, TYPE_BOOL)),
    {0},
};
