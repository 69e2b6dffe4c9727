/* json_build.c - makes JSON from SQL values, and changes jsonb.
 * SPDX-License-Identifier: Apache-2.0
 *
 * SQL values are written as JSON text, which is then parsed if the result is jsonb: there is one conversion, not two. */
#include <math.h>

#include "scalar/func/types/json_build.h"

#include "base/status.h"
#include "scalar/func/func_internal.h"
#include "scalar/value/datetime.h"
#include "scalar/value/hstore.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"

enum { SKIPS_NULLS = 1, UNIQUE_KEYS = 2, OF_SQL_JSON = 4 }; /* the variant of a function that makes arrays or objects */

static bool put_array_level(struct sql_context *context, struct value array, const struct array_shape *shape, int level,
                            size_t *position, struct buf *out)
{
    buf_put_u8(out, '[');
    for (int32_t i = 0; i < shape->length[level]; i++) {
        if (i > 0) buf_put_u8(out, ',');
        if (level + 1 < shape->dimensions
                ? !put_array_level(context, array, shape, level + 1, position, out)
                : !value_to_json(context, shape->element_type, array_at(array, (*position)++), out))
            return false;
    }
    buf_put_u8(out, ']');
    return true;
}

static bool put_record(struct sql_context *context, struct value record, struct buf *out)
{
    buf_put_u8(out, '{');
    for (size_t i = 0; i < record_count(record); i++) {
        if (i > 0) buf_put_u8(out, ',');
        json_quote(record_name_at(record, i), out);
        buf_put_u8(out, ':');
        if (!value_to_json(context, record_type_at(record, i), record_at(record, i), out)) return false;
    }
    buf_put_u8(out, '}');
    return true;
}

static bool put_as_string(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    struct buf text = {0};
    bool ok = true;
    if (type == TYPE_BOOL) buf_put_text(&text, value.i != 0 ? "true" : "false");
    else if (type_category(type) == 'D') datetime_format(context, type, value, true, &text);
    else ok = value_to_text(context, type, value, &text);
    json_quote(buf_view(&text), out);
    buf_deinit(&text);
    return ok;
}

bool value_to_json(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    if (out->n > VALUE_BYTES_MAX) return value_check_size(context, out->n);
    if (value.null || type == TYPE_BOOL) {
        buf_put_text(out, value.null ? "null" : value.i != 0 ? "true" : "false");
        return true;
    }
    if (type == TYPE_HSTORE) {
        hstore_put_json(value, false, out);
        return true;
    }
    if (type_is_row(type)) return put_record(context, value, out);
    if (type_is_array(type)) {
        struct array_shape shape = array_shape(value);
        size_t position = 0;
        return put_array_level(context, value, &shape, 0, &position, out);
    }
    bool number = type_is_integer(type) || (type_is_float(type) && isfinite(value.f)) ||
                  (type == TYPE_NUMERIC && numeric_is_finite(value));
    return number || type == TYPE_JSON || type == TYPE_JSONB ? value_to_text(context, type, value, out)
                                                             : put_as_string(context, type, value, out);
}

/* Also for json, since what is nested may now be too deep. */
static bool give_json(struct call *call, bool ok, struct buf *text, struct value *out)
{
    if (call->result_type == TYPE_JSON)
        return value_from_buf(call->context, ok && json_validate(call->context, buf_view(text)), text, out);
    ok = ok && jsonb_parse(call->context, buf_view(text), out);
    buf_deinit(text);
    return ok;
}

static bool to_json(struct call *call, const struct value *args, struct value *out)
{
    struct buf text = {0};
    return give_json(call, value_to_json(call->context, call->argument_types[0], args[0], &text), &text, out);
}

/* Values whose types are the call's argument types, repeated as often as needed. */
struct items {
    const struct value *values;
    size_t count;
    bool all_text;
};

static uint32_t item_type(const struct call *call, struct items items, size_t i)
{
    return items.all_text ? TYPE_TEXT : call->argument_types[i % call->argument_count];
}

static bool is_skipped(const struct call *call, struct value value)
{
    return value.null && (call->function->variant & SKIPS_NULLS) != 0;
}

static bool make_array(struct call *call, struct items items, struct value *out)
{
    struct buf text = {0};
    bool ok = true;
    buf_put_u8(&text, '[');
    for (size_t i = 0; i < items.count && ok; i++) {
        if (is_skipped(call, items.values[i])) continue;
        uint32_t type = item_type(call, items, i);
        bool own_line = call->function->kind == FUNCTION_AGGREGATE && !items.values[i].null &&
                        (type_is_row(type) || type_is_array(type));
        if (text.n > 1) buf_put_text(&text, own_line ? ", \n " : ", ");
        ok = value_to_json(call->context, type, items.values[i], &text);
    }
    buf_put_u8(&text, ']');
    return give_json(call, ok, &text, out);
}

static bool put_key(struct call *call, uint32_t type, struct value key, struct buf *out)
{
    bool is_newer = call->function->variant != 0 && call->result_type == TYPE_JSON; /* PostgreSQL 16 changed the code */
    if (key.null)
        return sql_fail(call->context->error,
                        is_newer || call->argument_types[0] == TYPE_TEXT_ARRAY ? "22004" : "22023",
                        "an object's key must not be null");
    if (type == TYPE_JSON || type == TYPE_JSONB || type_is_row(type) || type_is_array(type))
        return sql_fail(call->context->error, "22023", "key value must be scalar, not array, composite, or json");
    return put_as_string(call->context, type, key, out);
}

static bool make_object(struct call *call, struct items items, struct value *out)
{
    if (items.count % 2 != 0)
        return sql_fail(call->context->error, items.all_text ? "2202E" : "22023",
                        "argument list must have even number of elements");
    struct buf text = {0};
    bool ok = true, spaced = call->function->kind == FUNCTION_AGGREGATE;
    buf_put_text(&text, spaced ? "{ " : "{");
    for (size_t i = 0, start = text.n; i < items.count && ok; i += 2) {
        if (is_skipped(call, items.values[i + 1])) continue;
        if (text.n > start) buf_put_text(&text, ", ");
        ok = put_key(call, item_type(call, items, i), items.values[i], &text);
        buf_put_text(&text, " : ");
        ok = ok && value_to_json(call->context, item_type(call, items, i + 1), items.values[i + 1], &text);
    }
    buf_put_text(&text, spaced ? " }" : "}");
    return give_json(call, ok, &text, out);
}

static bool build_array(struct call *call, const struct value *args, struct value *out)
{
    return make_array(call, (struct items){args, call->argument_count, false}, out);
}

static bool build_object(struct call *call, const struct value *args, struct value *out)
{
    return make_object(call, (struct items){args, call->argument_count, false}, out);
}

static bool object_of_arrays(struct call *call, const struct value *args, struct value *out)
{
    size_t count = array_count(args[0]), arrays = call->argument_count;
    struct array_shape shape = array_shape(args[0]);
    if (shape.dimensions > (arrays == 1 ? 2 : 1))
        return sql_fail(call->context->error, "2202E", "wrong number of array subscripts");
    if (shape.dimensions == 2 && shape.length[1] != 2)
        return sql_fail(call->context->error, "2202E", "array must have two columns");
    if (count != array_count(args[arrays - 1]))
        return sql_fail(call->context->error, "2202E", "mismatched array dimensions");
    struct value *values = ARENA_ARRAY(call->context->arena, struct value, count * arrays);
    for (size_t i = 0; i < count * arrays; i++) values[i] = array_at(args[i % arrays], i / arrays);
    return make_object(call, (struct items){values, count * arrays, true}, out);
}

/* Also the keys of pairs that are skipped must be valid and unique. jsonb keeps one member for each key, so counting them finds duplicates. */
static bool check_keys(struct call *call, struct items items)
{
    struct buf text = {0};
    struct value keys;
    bool ok = true;
    buf_put_u8(&text, '{');
    for (size_t i = 0; ok && i < items.count; i += 2) {
        if (i > 0) buf_put_u8(&text, ',');
        ok = put_key(call, item_type(call, items, i), items.values[i], &text) &&
             value_check_size(call->context, text.n);
        buf_put_text(&text, ":null");
    }
    buf_put_u8(&text, '}');
    ok = ok && jsonb_parse(call->context, buf_view(&text), &keys);
    buf_deinit(&text);
    return ok && ((call->function->variant & UNIQUE_KEYS) == 0 || jsonb_count(value_view(keys)) == items.count / 2 ||
                  sql_fail(call->context->error, "22030", "duplicate JSON object key value"));
}

bool json_check_unique_keys(struct sql_context *context, struct bytes text)
{
    enum json_kind kind = json_text_kind(text);
    if (kind < JSON_KIND_ARRAY) return true;
    struct jsonb_writer writer = {0};
    struct jsonb_container object = jsonb_open(&writer, JSON_KIND_OBJECT);
    struct bytes key, member;
    struct value keys;
    size_t count = 0;
    bool ok = sql_work(context, text.n);
    for (size_t at = 0; ok && json_text_next(text, &at, &key, &member);) {
        ok = json_check_unique_keys(context, member) &&
             (kind == JSON_KIND_ARRAY || json_text_unquote(context, key, &key));
        if (!ok || kind == JSON_KIND_ARRAY) continue;
        jsonb_member(&writer, key);
        jsonb_put_constant(&writer, JSON_KIND_NULL);
        count++;
    }
    jsonb_close(&writer, object);
    return jsonb_finish(context, ok, &writer, &keys) &&
           (jsonb_count(value_view(keys)) == count ||
            sql_fail(context->error, "22030", "duplicate JSON object key value"));
}

static bool make_checked_object(struct call *call, struct items items, struct value *out)
{
    return ((call->function->variant & (SKIPS_NULLS | UNIQUE_KEYS)) == 0 || check_keys(call, items)) &&
           make_object(call, items, out);
}

static bool construct_object(struct call *call, const struct value *args, struct value *out)
{
    return make_checked_object(call, (struct items){args, call->argument_count, false}, out);
}

static bool aggregate_finish(struct call *call, const struct value *state, struct value *out)
{
    size_t count;
    struct value *rows = collected_rows(call, state, &count);
    if (rows == NULL) return false;
    if (count == 0) return give(out, value_null());
    struct items items = {rows, count * call->argument_count, false};
    return call->argument_count == 1 ? make_array(call, items, out) : make_checked_object(call, items, out);
}

static const struct aggregate gather = {COLLECTED_STATE_COUNT, collect_step, collect_combine, aggregate_finish};

/* ---- changing jsonb ---- */

static void put_member(struct jsonb_writer *writer, struct bytes key, struct bytes node)
{
    jsonb_member(writer, key);
    jsonb_put_node(writer, node);
}

static void copy_member(struct jsonb_writer *writer, struct bytes container, size_t position)
{
    put_member(writer, jsonb_key_at(container, position), jsonb_at(container, position));
}

/* Two objects are merged. Otherwise each side is an array, or stands for an array of itself. */
static bool concatenate(struct call *call, const struct value *args, struct value *out)
{
    bool objects = jsonb_kind(value_view(args[0])) == JSON_KIND_OBJECT &&
                   jsonb_kind(value_view(args[1])) == JSON_KIND_OBJECT;
    enum json_kind kind = objects ? JSON_KIND_OBJECT : JSON_KIND_ARRAY;
    struct jsonb_writer writer = {0};
    struct jsonb_container result = jsonb_open(&writer, kind);
    for (size_t side = 0; side < 2; side++) {
        struct bytes node = value_view(args[side]), overridden;
        if (jsonb_kind(node) != kind) put_member(&writer, BYTES_LIT(""), node);
        for (size_t i = 0; jsonb_kind(node) == kind && i < jsonb_count(node); i++)
            if (!objects || side == 1 || !jsonb_find(value_view(args[1]), jsonb_key_at(node, i), &overridden))
                copy_member(&writer, node, i);
    }
    jsonb_close(&writer, result);
    return jsonb_finish(call->context, true, &writer, out);
}

static bool is_deleted(uint32_t type, struct value what, struct bytes container, size_t position)
{
    if (type == TYPE_INT4) return (int64_t)position == (what.i < 0 ? what.i + (int64_t)jsonb_count(container) : what.i);
    struct bytes name = jsonb_key_at(container, position);
    if (jsonb_kind(container) == JSON_KIND_ARRAY) {
        if (jsonb_kind(jsonb_at(container, position)) != JSON_KIND_STRING) return false;
        name = jsonb_string(jsonb_at(container, position));
    }
    if (type == TYPE_TEXT) return bytes_equal(name, value_view(what));
    for (size_t i = 0; i < array_count(what); i++)
        if (!array_at(what, i).null && bytes_equal(name, value_view(array_at(what, i)))) return true;
    return false;
}

static bool delete_members(struct call *call, const struct value *args, struct value *out)
{
    struct bytes node = value_view(args[0]);
    if (!jsonb_is_container(node)) return sql_fail(call->context->error, "22023", "cannot delete from scalar");
    if (jsonb_kind(node) == JSON_KIND_OBJECT && call->argument_types[1] == TYPE_INT4)
        return sql_fail(call->context->error, "22023", "cannot delete from object using integer index");
    struct jsonb_writer writer = {0};
    struct jsonb_container result = jsonb_open(&writer, jsonb_kind(node));
    bool ok = true;
    for (size_t i = 0; i < jsonb_count(node) && ok; i++) {
        if (!is_deleted(call->argument_types[1], args[1], node, i)) copy_member(&writer, node, i);
        ok = i % 1024 != 1023 || sql_keep_going(call->context);
    }
    jsonb_close(&writer, result);
    return jsonb_finish(call->context, ok, &writer, out);
}

enum edit_kind { EDIT_DELETE, EDIT_REPLACE, EDIT_SET, EDIT_INSERT_BEFORE, EDIT_INSERT_AFTER };

struct edit {
    struct call *call;
    enum edit_kind kind;
    struct value path;
    struct bytes replacement;
    struct jsonb_writer writer;
};

/* The position that a step names. Where there is no such member it is below 0 or at least the count. */
static bool locate(struct edit *edit, struct bytes container, size_t level, int64_t *out)
{
    struct call *call = edit->call;
    struct value step = array_at(edit->path, level);
    int64_t count = (int64_t)jsonb_count(container);
    if (step.null) return sql_fail(call->context->error, "22004", "path element at position %zu is null", level + 1);
    if (jsonb_kind(container) == JSON_KIND_OBJECT) {
        for (*out = 0; *out < count && !bytes_equal(jsonb_key_at(container, (size_t)*out), value_view(step));) ++*out;
        return true;
    }
    if (!bytes_to_i64(value_view(step), out))
        return sql_fail(call->context->error, "22P02", "path element at position %zu is not an integer: \"%.*s\"",
                        level + 1, SHOWN(value_view(step)));
    if (*out < 0) *out += count;
    return true;
}

static bool edit_member(struct edit *edit, struct bytes container, size_t position)
{
    struct call *call = edit->call;
    if (edit->kind >= EDIT_INSERT_BEFORE && jsonb_kind(container) == JSON_KIND_OBJECT)
        return sql_fail(call->context->error, "22023", "cannot replace existing key");
    if (edit->kind == EDIT_INSERT_AFTER) copy_member(&edit->writer, container, position);
    if (edit->kind != EDIT_DELETE) put_member(&edit->writer, jsonb_key_at(container, position), edit->replacement);
    if (edit->kind == EDIT_INSERT_BEFORE) copy_member(&edit->writer, container, position);
    return true;
}

static bool edit_node(struct edit *edit, struct bytes node, size_t level)
{
    struct jsonb_writer *writer = &edit->writer;
    if (!jsonb_is_container(node) || level == array_count(edit->path)) {
        jsonb_put_node(writer, node);
        return true;
    }
    int64_t target, count = (int64_t)jsonb_count(node);
    if (!locate(edit, node, level, &target)) return false;
    bool last = level + 1 == array_count(edit->path), creates = last && edit->kind >= EDIT_SET;
    struct bytes new_key = jsonb_kind(node) == JSON_KIND_OBJECT ? value_view(array_at(edit->path, level))
                                                                : BYTES_LIT("");
    struct jsonb_container result = jsonb_open(writer, jsonb_kind(node));
    if (creates && target < 0) put_member(writer, new_key, edit->replacement);
    for (size_t i = 0; i < (size_t)count; i++) {
        if ((int64_t)i != target) {
            copy_member(writer, node, i);
            continue;
        }
        if (!last) jsonb_member(writer, jsonb_key_at(node, i));
        if (last ? !edit_member(edit, node, i) : !edit_node(edit, jsonb_at(node, i), level + 1)) return false;
    }
    if (creates && target >= count) put_member(writer, new_key, edit->replacement);
    jsonb_close(writer, result);
    return true;
}

/* The variant is the kind of edit, which a fourth argument can change. */
static bool edit_path(struct call *call, const struct value *args, struct value *out)
{
    struct edit edit = {.call = call, .kind = (enum edit_kind)call->function->variant, .path = args[1]};
    if (!jsonb_is_container(value_view(args[0])))
        return sql_fail(call->context->error, "22023", "cannot %s path in scalar",
                        edit.kind == EDIT_DELETE ? "delete" : "set");
    if (edit.kind != EDIT_DELETE) edit.replacement = value_view(args[2]);
    if (call->argument_count > 3 && edit.kind == EDIT_SET && args[3].i == 0) edit.kind = EDIT_REPLACE;
    if (call->argument_count > 3 && edit.kind == EDIT_INSERT_BEFORE && args[3].i != 0) edit.kind = EDIT_INSERT_AFTER;
    if (edit.kind < EDIT_SET && jsonb_count(value_view(args[0])) == 0) return give(out, args[0]);
    return jsonb_finish(call->context, edit_node(&edit, value_view(args[0]), 0), &edit.writer, out);
}

/* As jsonb_set, but the fifth argument says what a NULL replacement means. */
static bool set_lax(struct call *call, const struct value *args, struct value *out)
{
    static const uint8_t json_null = JSON_KIND_NULL;
    struct value given[] = {args[0], args[1], args[2], call->argument_count > 3 ? args[3] : value_bool(true)};
    struct value treatment = call->argument_count > 4 ? args[4] : value_string("use_json_null");
    if (given[0].null || given[1].null || given[3].null) return give(out, value_null());
    const char *meaning = treatment.null   ? ""
                          : !given[2].null ? "use_json_null"
                                           : arena_string(call->context->arena, value_view(treatment));
    struct function edit = {.variant = strcmp(meaning, "delete_key") == 0 ? EDIT_DELETE : EDIT_SET};
    if (strcmp(meaning, "return_target") == 0) return give(out, args[0]);
    if (strcmp(meaning, "raise_exception") == 0)
        return sql_fail(call->context->error, "22004", "JSON value must not be null");
    if (edit.variant == EDIT_SET && strcmp(meaning, "use_json_null") != 0)
        return sql_fail(
            call->context->error, "22023",
            "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"");
    if (given[2].null) given[2] = value_bytes(bytes_of(&json_null, 1));
    return edit_path(&(struct call){call->context, &edit, .argument_count = 4}, given, out);
}

/* With the second argument, each member of the outermost array or object begins a line. */
static bool to_json_lines(struct call *call, const struct value *args, struct value *out)
{
    if (!to_json(call, args, out)) return false;
    struct bytes text = value_view(*out);
    struct buf lines = {0};
    bool quoted = false;
    for (size_t i = 0, depth = 0; i < text.n; i++) {
        uint8_t byte = text.p[i];
        buf_put_u8(&lines, byte);
        if (byte == '\\') buf_put_u8(&lines, text.p[++i]);
        quoted ^= byte == '"';
        if (!quoted && (byte == '[' || byte == '{')) depth++;
        if (!quoted && (byte == ']' || byte == '}')) depth--;
        if (!quoted && byte == ',' && depth == 1 && args[1].i != 0) buf_put_text(&lines, "\n ");
    }
    return value_from_buf(call->context, true, &lines, out);
}

static bool delete_keys(struct call *call, const struct value *args, struct value *out)
{
    struct call with_array = {call->context, call->function, (uint32_t[]){TYPE_JSONB, TYPE_TEXT_ARRAY}, 2, TYPE_JSONB};
    struct value pair[2] = {args[0]};
    if (args[0].null) return give(out, value_null());
    return array_make(call->context, TYPE_TEXT, args + 1, call->argument_count - 1, &pair[1]) &&
           delete_members(&with_array, pair, out);
}

const struct function json_build_functions[] = {
    SQL_FUNCTION("to_json", to_json, TYPE_JSON, (TYPE_ANYELEMENT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_jsonb", to_json, TYPE_JSONB, (TYPE_ANYELEMENT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("row_to_json", to_json, TYPE_JSON, (TYPE_RECORD), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("array_to_json", to_json, TYPE_JSON, (TYPE_ANYARRAY), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("row_to_json", to_json_lines, TYPE_JSON, (TYPE_RECORD, TYPE_BOOL), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("array_to_json", to_json_lines, TYPE_JSON, (TYPE_ANYARRAY, TYPE_BOOL), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("jsonb_set_lax", set_lax, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY, TYPE_JSONB),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("jsonb_set_lax", set_lax, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY, TYPE_JSONB, TYPE_BOOL),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("jsonb_set_lax", set_lax, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY, TYPE_JSONB, TYPE_BOOL, TYPE_TEXT),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("json_build_array", build_array, TYPE_JSON, (TYPE_NONE),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_FUNCTION("json_build_array", build_array, TYPE_JSON, (TYPE_ANY),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_VARIADIC),
    SQL_FUNCTION("jsonb_build_array", build_array, TYPE_JSONB, (TYPE_NONE),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_FUNCTION("jsonb_build_array", build_array, TYPE_JSONB, (TYPE_ANY),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_VARIADIC),
    SQL_FUNCTION("json_build_object", build_object, TYPE_JSON, (TYPE_NONE),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_FUNCTION("json_build_object", build_object, TYPE_JSON, (TYPE_ANY),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_VARIADIC),
    SQL_FUNCTION("jsonb_build_object", build_object, TYPE_JSONB, (TYPE_NONE),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_FUNCTION("jsonb_build_object", build_object, TYPE_JSONB, (TYPE_ANY),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE | FUNCTION_VARIADIC),
    SQL_FUNCTION("json_object", object_of_arrays, TYPE_JSON, (TYPE_TEXT_ARRAY)),
    SQL_FUNCTION("json_object", object_of_arrays, TYPE_JSON, (TYPE_TEXT_ARRAY, TYPE_TEXT_ARRAY)),
    SQL_FUNCTION("jsonb_object", object_of_arrays, TYPE_JSONB, (TYPE_TEXT_ARRAY)),
    SQL_FUNCTION("jsonb_object", object_of_arrays, TYPE_JSONB, (TYPE_TEXT_ARRAY, TYPE_TEXT_ARRAY)),
    SQL_AGGREGATE("json_agg", gather, TYPE_JSON, (TYPE_ANYELEMENT), .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_AGGREGATE("jsonb_agg", gather, TYPE_JSONB, (TYPE_ANYELEMENT), .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_AGGREGATE("json_object_agg", gather, TYPE_JSON, (TYPE_ANY, TYPE_ANY),
                  .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_AGGREGATE("jsonb_object_agg", gather, TYPE_JSONB, (TYPE_ANY, TYPE_ANY),
                  .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_OPERATOR("||", concatenate, TYPE_JSONB, (TYPE_JSONB, TYPE_JSONB)),
    SQL_OPERATOR("-", delete_members, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT)),
    SQL_OPERATOR("-", delete_members, TYPE_JSONB, (TYPE_JSONB, TYPE_INT4)),
    SQL_OPERATOR("-", delete_members, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY)),
    SQL_OPERATOR("#-", edit_path, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY), .variant = EDIT_DELETE),
    SQL_FUNCTION("jsonb_set", edit_path, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY, TYPE_JSONB), .variant = EDIT_SET),
    SQL_FUNCTION("jsonb_set", edit_path, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY, TYPE_JSONB, TYPE_BOOL),
                 .variant = EDIT_SET),
    SQL_FUNCTION("jsonb_insert", edit_path, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY, TYPE_JSONB),
                 .variant = EDIT_INSERT_BEFORE),
    SQL_FUNCTION("jsonb_insert", edit_path, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY, TYPE_JSONB, TYPE_BOOL),
                 .variant = EDIT_INSERT_BEFORE),
    {0},
};

#define GATHER(name, result, types, how) \
    SQL_AGGREGATE(name, gather, result, types, .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE, .variant = (how))
#define CHOOSY_AGGREGATES(prefix, type)                                               \
    GATHER(prefix "_agg_strict", type, (TYPE_ANYELEMENT), SKIPS_NULLS),               \
        GATHER(prefix "_object_agg_strict", type, (TYPE_ANY, TYPE_ANY), SKIPS_NULLS), \
        GATHER(prefix "_object_agg_unique", type, (TYPE_ANY, TYPE_ANY), UNIQUE_KEYS), \
        GATHER(prefix "_object_agg_unique_strict", type, (TYPE_ANY, TYPE_ANY), UNIQUE_KEYS | SKIPS_NULLS)

const struct function added_json_build_functions[] = {
    CHOOSY_AGGREGATES("json", TYPE_JSON),
    CHOOSY_AGGREGATES("jsonb", TYPE_JSONB),
    SQL_FUNCTION("jsonb_delete", delete_keys, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT),
                 .flags = FUNCTION_VARIADIC | FUNCTION_TAKES_NULL),
    {0},
};

#define CONSTRUCTOR(KIND, name, implementation, types, more_flags, how)                                         \
    KIND(name, implementation, TYPE_JSON, types, .flags = FUNCTION_HIDDEN | FUNCTION_TAKES_NULL | (more_flags), \
         .variant = OF_SQL_JSON | (how))
#define ARRAY_CONSTRUCTORS(KIND, name, implementation, types, more_flags) \
    CONSTRUCTOR(KIND, name, implementation, types, more_flags, 0),        \
        CONSTRUCTOR(KIND, name, implementation, types, more_flags, SKIPS_NULLS)
#define OBJECT_CONSTRUCTORS(KIND, name, implementation, types, more_flags)       \
    ARRAY_CONSTRUCTORS(KIND, name, implementation, types, more_flags),           \
        CONSTRUCTOR(KIND, name, implementation, types, more_flags, UNIQUE_KEYS), \
        CONSTRUCTOR(KIND, name, implementation, types, more_flags, UNIQUE_KEYS | SKIPS_NULLS)

const struct function json_constructor_functions[] = {
    SQL_FUNCTION("json_scalar", to_json, TYPE_JSON, (TYPE_ANY), .flags = FUNCTION_HIDDEN),
    ARRAY_CONSTRUCTORS(SQL_FUNCTION, "json_array", build_array, (TYPE_ANY), FUNCTION_VARIADIC),
    OBJECT_CONSTRUCTORS(SQL_FUNCTION, "json_object", construct_object, (TYPE_ANY), FUNCTION_VARIADIC),
    ARRAY_CONSTRUCTORS(SQL_AGGREGATE, "json_arrayagg", gather, (TYPE_ANY), FUNCTION_STABLE),
    OBJECT_CONSTRUCTORS(SQL_AGGREGATE, "json_objectagg", gather, (TYPE_ANY, TYPE_ANY), FUNCTION_STABLE),
    {0},
};

const struct function *json_constructor(enum json_constructor kind, bool skips_nulls, bool unique_keys)
{
    static const size_t first[] = {0, 1, 3, 7, 9, 13};
    size_t position = first[kind] + (skips_nulls ? SKIPS_NULLS : 0) + (unique_keys ? UNIQUE_KEYS : 0);
    ASSERT(position < first[kind + 1]);
    return &json_constructor_functions[position];
}
