/* sql_json.c - computes IS JSON, JSON_EXISTS, JSON_VALUE, JSON_QUERY and the rows of JSON_TABLE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A query has three steps: run the path, choose one item, and convert it. ON ERROR covers all three, but only for errors
 * about the data. A cancel, a limit or a missing variable ends the statement. */
#include "scalar/search/sql_json.h"

#include <math.h>

#include "scalar/func/types/json_build.h"
#include "scalar/func/types/json_populate.h"
#include "scalar/search/json_path.h"
#include "scalar/search/json_path_moment.h"
#include "scalar/value/numeric.h"

static bool read_options(struct sql_context *context, struct value bytes, struct json_options *out)
{
    if (bytes.n < offsetof(struct json_options, column) || bytes.n >= sizeof *out)
        return sql_fail(context->error, "XX000", "the options of a JSON query are damaged");
    *out = (struct json_options){0};
    memcpy(out, bytes.p, bytes.n);
    return true;
}

/* Bad data, a domain's constraint, or a name that the input of a type such as regclass does not find. */
static bool is_about_data(const struct sql_error *error)
{
    const char *code = error->sqlstate;
    return strncmp(code, "22", 2) == 0 || strncmp(code, "23", 2) == 0 || strcmp(code, "3F000") == 0 ||
           (strncmp(code, "42", 2) == 0 && strcmp(code, "42501") != 0);
}

/* ---- from an item to the result's type ---- */

static bool from_text(struct sql_context *context, const struct json_options *options, struct value text,
                      struct value *out)
{
    return field_from_text(context, &(struct row_field){"", options->type, options->typmod}, text, out);
}

static bool from_boolean(struct sql_context *context, const struct json_options *options, bool value, struct value *out)
{
    if (options->type == TYPE_BOOL || options->type == TYPE_INT4)
        return value_cast(context, options->type, options->type, options->typmod, CAST_ASSIGNMENT, value_bool(value),
                          out);
    return from_text(context, options, value_string(value ? "true" : "false"), out);
}

static bool from_jsonb(struct sql_context *context, const struct json_options *options, bool omits_quotes,
                       struct bytes item, struct value *out)
{
    struct row_field field = {"", options->type, options->typmod};
    struct bytes text;
    if (item_is_moment(item)) item = moment_to_string(context, item);
    if (omits_quotes && jsonb_kind(item) == JSON_KIND_STRING)
        return from_text(context, options, value_bytes(jsonb_string(item)), out);
    if (field.type == TYPE_JSONB)
        return value_cast(context, TYPE_JSONB, TYPE_JSONB, field.modifier, CAST_ASSIGNMENT,
                          value_copy(context->arena, value_bytes(item)), out);
    if (!json_as_text(context, TYPE_JSONB, value_bytes(item), &text)) return false;
    if (omits_quotes || (!type_is_array(field.type) && !type_is_row(field.type)))
        return from_text(context, options, value_bytes(text), out);
    if (jsonb_is_container(item)) return value_from_json(context, &field, value_null(), text, out);
    return type_is_array(field.type) ? sql_fail(context->error, "22P02", "expected JSON array")
                                     : sql_fail(context->error, "22023", "cannot fill a row from a JSON scalar");
}

/* As in PostgreSQL, a boolean or a moment has the text of its SQL type, unless the result is JSON or a domain. */
static bool from_scalar(struct sql_context *context, const struct json_options *options, struct bytes item,
                        struct value *out)
{
    enum json_kind kind = jsonb_kind(item);
    if (kind == JSON_KIND_NULL) return from_text(context, options, value_null(), out);
    if (modifier_is_domain(options->typmod)) return from_jsonb(context, options, true, item, out);
    if (options->type == TYPE_JSON || options->type == TYPE_JSONB)
        return from_jsonb(context, options, false, item, out);
    if (kind == JSON_KIND_TRUE || kind == JSON_KIND_FALSE)
        return from_text(context, options, value_string(kind == JSON_KIND_TRUE ? "t" : "f"), out);
    if (!item_is_moment(item)) return from_jsonb(context, options, true, item, out);
    struct value text;
    return value_cast(context, moment_type(item), TYPE_TEXT, -1, CAST_EXPLICIT, moment_value(item), &text) &&
           from_text(context, options, text, out);
}

/* ---- JSON_EXISTS, JSON_VALUE and JSON_QUERY ---- */

static bool fail_items(struct sql_context *context, const struct json_options *options, const char *sqlstate)
{
    bool is_value = options->operation == JSON_VALUE_OPERATION;
    const char *place = options->column[0] != '\0' ? arena_printf(context->arena, "for column \"%s\"", options->column)
                        : is_value                 ? "in JSON_VALUE"
                                                   : "in JSON_QUERY";
    sql_error_set(context->error, sqlstate, "JSON path expression %s must return single %s", place,
                  is_value ? "scalar item" : "item when no wrapper is requested");
    return !is_value && sql_hint(context->error, "Use the WITH WRAPPER clause to wrap SQL/JSON items into an array.");
}

static bool from_items(struct sql_context *context, const struct json_options *options, struct path_items found,
                       struct value *out)
{
    if (options->operation == JSON_EXISTS_OPERATION) return from_boolean(context, options, found.count != 0, out);
    if (options->wrapper == JSON_UNCONDITIONAL_WRAPPER ||
        (options->wrapper == JSON_CONDITIONAL_WRAPPER && found.count > 1)) {
        struct value array;
        return path_items_to_array(context, found.items, found.count, &array) &&
               from_jsonb(context, options, false, value_view(array), out);
    }
    if (found.count > 1) return fail_items(context, options, "22034");
    if (options->operation == JSON_QUERY_OPERATION)
        return from_jsonb(context, options, options->omits_quotes, found.items[0], out);
    if (jsonb_is_container(found.items[0])) return fail_items(context, options, "2203F");
    return from_scalar(context, options, found.items[0], out);
}

/* Returns false for an error that ON ERROR does not cover. With JSON_ON_ERROR the error is filled too. */
static bool attempt(struct call *call, const struct value *args, const struct json_options *options,
                    enum json_event *out_event, struct value *out)
{
    struct sql_context *context = call->context;
    struct path_items found = {.first_only = options->operation == JSON_EXISTS_OPERATION};
    bool is_null = args[0].null || args[1].null;
    enum path_outcome outcome = is_null ? PATH_SUCCEEDED
                                        : json_path_apply(call, value_view(args[0]), value_view(args[1]),
                                                          value_view(args[2]), &found);
    *out_event = JSON_ON_ERROR;
    if (outcome != PATH_SUCCEEDED) return outcome == PATH_BAD_DATA;
    if (!is_null && found.count == 0 && options->operation != JSON_EXISTS_OPERATION) *out_event = JSON_ON_EMPTY;
    else if (is_null ? from_text(context, options, value_null(), out) : from_items(context, options, found, out))
        *out_event = JSON_ON_SUCCESS;
    return *out_event != JSON_ON_ERROR || is_about_data(context->error);
}

/* After the value of ON EMPTY or ON ERROR could not be converted. */
static bool fail_behavior(struct sql_context *context, enum json_event event)
{
    if (!is_about_data(context->error)) return false;
    const char *cause = arena_strdup(context->arena, context->error->message);
    sql_error_set(context->error, "42804", "could not coerce ON %s expression to the RETURNING type",
                  event == JSON_ON_EMPTY ? "EMPTY" : "ERROR");
    return sql_detail(context->error, "%s", cause);
}

static bool behave(struct sql_context *context, const struct json_options *options, enum json_behavior behavior,
                   struct value *out)
{
    struct value empty;
    switch (behavior) {
    case JSON_GIVES_DEFAULT: return give(out, value_null());
    case JSON_GIVES_TRUE:
    case JSON_GIVES_FALSE: return from_boolean(context, options, behavior == JSON_GIVES_TRUE, out);
    case JSON_GIVES_ARRAY:
    case JSON_GIVES_OBJECT:
        return jsonb_parse(context, bytes_str(behavior == JSON_GIVES_ARRAY ? "[]" : "{}"), &empty) &&
               from_jsonb(context, options, options->omits_quotes, value_view(empty), out);
    default: return from_text(context, options, value_null(), out);
    }
}

static bool query(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct json_options options;
    enum json_event event;
    if (!read_options(context, args[3], &options) || !attempt(call, args, &options, &event, out)) return false;
    if (event == JSON_ON_SUCCESS) return true;
    if (options.behaviors[event] != JSON_GIVES_ERROR)
        return behave(context, &options, options.behaviors[event], out) || fail_behavior(context, event);
    if (event == JSON_ON_ERROR) return false;
    if (options.column[0] == '\0')
        return sql_fail(context->error, "22035", "no SQL/JSON item found for specified path");
    return sql_fail(context->error, "22035", "no SQL/JSON item found for specified path of column \"%s\"",
                    options.column);
}

static bool meets(struct call *call, const struct value *args, struct value *out)
{
    struct json_options options;
    enum json_event event;
    return read_options(call->context, args[3], &options) && attempt(call, args, &options, &event, out) &&
           give(out, value_bool(event == args[4].i));
}

static bool convert_default(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct json_options options;
    if (!read_options(context, args[1], &options)) return false;
    bool omits_quotes = options.omits_quotes || options.operation == JSON_VALUE_OPERATION;
    bool ok = args[0].null || call->argument_types[0] != TYPE_JSONB || options.type == TYPE_JSONB
                  ? value_cast(context, options.type, options.type, options.typmod, CAST_ASSIGNMENT, args[0], out)
                  : from_jsonb(context, &options, omits_quotes, value_view(args[0]), out);
    return ok || fail_behavior(context, (enum json_event)args[2].i);
}

/* ---- PASSING ---- */

static bool put_variable(struct sql_context *context, uint32_t type, struct value value, struct jsonb_writer *writer)
{
    if (!value.null && (type == TYPE_JSONB || type_category(type) == 'D')) {
        jsonb_put_node(writer, type == TYPE_JSONB ? value_view(value) : moment_make(context->arena, type, value));
        return true;
    }
    if (!value.null && type_is_float(type) && isfinite(value.f)) { /* its text would depend on extra_float_digits */
        if (!value_cast(context, type, TYPE_NUMERIC, -1, CAST_EXPLICIT, value, &value)) return false;
        type = TYPE_NUMERIC;
    }
    struct buf text = {0};
    bool ok = value_to_json(context, type, value, &text) && jsonb_put_parsed(context, writer, buf_view(&text));
    buf_deinit(&text);
    return ok;
}

/* The result is an object. If it holds moments it is no valid jsonb, and the binder calls it bytea. Of equal names the first counts, so that is written last. */
static bool gather_variables(struct call *call, const struct value *args, struct value *out)
{
    struct jsonb_writer writer = {0};
    struct jsonb_container object = jsonb_open(&writer, JSON_KIND_OBJECT);
    bool ok = true;
    for (size_t i = call->argument_count; ok && i >= 2; i -= 2) {
        jsonb_member(&writer, value_view(args[i - 2]));
        ok = put_variable(call->context, call->argument_types[i - 1], args[i - 1], &writer) &&
             value_check_size(call->context, writer.bytes.n);
    }
    if (ok) jsonb_close(&writer, object);
    return jsonb_finish(call->context, ok, &writer, out);
}

/* ---- JSON_TABLE ---- */

enum { ROWS_TARGET, ROWS_VARIABLES, ROWS_RAISES, ROWS_NESTED, ROWS_FIRST_PATH };

/* Gives an array with the jsonb array of each path's items. */
static bool find_rows(struct call *call, const struct value *args, struct value *out)
{
    size_t count = args[ROWS_TARGET].null ? 0 : call->argument_count - ROWS_FIRST_PATH;
    struct value *lists = ARENA_ARRAY(call->context->arena, struct value, count + 1);
    for (size_t i = 0; i < count; i++) {
        struct path_items found = {0};
        enum path_outcome outcome = json_path_apply(call, value_view(args[ROWS_TARGET]),
                                                    value_view(args[ROWS_FIRST_PATH + i]),
                                                    value_view(args[ROWS_VARIABLES]), &found);
        if (outcome == PATH_FAILED || (outcome == PATH_BAD_DATA && value_is_true(args[ROWS_RAISES])) ||
            !path_items_to_array(call->context, found.items, found.count, &lists[i]))
            return false;
    }
    return array_make(call->context, TYPE_JSONB, lists, count, out);
}

static bool next_row(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->current.p == NULL) { /* also in each batch on a worker, which keeps only the position */
        struct value lists;
        if (!find_rows(call, args, &lists)) return false;
        state->current = value_copy(call->state_arena, lists);
    }
    size_t position = (size_t)state->position++;
    for (size_t i = 0; i < array_count(state->current); i++) {
        struct bytes items = value_view(array_at(state->current, i));
        if (position >= jsonb_count(items)) {
            position -= jsonb_count(items);
            continue;
        }
        row[JSON_ROW_PATH] = value_int((int64_t)i);
        row[JSON_ROW_ORDINAL] = value_int((int64_t)position + 1);
        return give(&row[JSON_ROW_ITEM], value_bytes(jsonb_at(items, position)));
    }
    if (state->position > 1 || !value_is_true(args[ROWS_NESTED])) return end_of_set(state);
    for (size_t i = 0; i < JSON_ROW_COLUMNS; i++) row[i] = value_null();
    return true;
}

/* ---- IS JSON ---- */

static bool is_json(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct bytes json = value_view(args[0]);
    bool is_text = call->argument_types[0] != TYPE_JSONB;
    if (is_text &&
        (!json_validate(context, json) || (args[2].i != 0 && !json_check_unique_keys(context, text_trim(json)))))
        return is_about_data(context->error) && give(out, value_bool(false));
    enum json_kind kind = is_text ? json_text_kind(text_trim(json)) : jsonb_kind(json);
    enum json_shape shape = kind == JSON_KIND_ARRAY    ? JSON_ARRAY_SHAPE
                            : kind == JSON_KIND_OBJECT ? JSON_OBJECT_SHAPE
                                                       : JSON_SCALAR_SHAPE;
    return give(out, value_bool(args[1].i == JSON_ANY_SHAPE || args[1].i == shape));
}

static bool require_unique(struct call *call, const struct value *args, struct value *out)
{
    return json_check_unique_keys(call->context, text_trim(value_view(args[0]))) && give(out, args[0]);
}

static bool pass(struct call *call, const struct value *args, struct value *out) { return give(out, args[0]); }

static const struct function_column row_columns[] = {
    {"path", TYPE_INT4}, {"ordinal", TYPE_INT4}, {"item", TYPE_JSONB}, {0}};

#define FLAGS (FUNCTION_HIDDEN | FUNCTION_TAKES_NULL)
#define QUERY(name) \
    SQL_FUNCTION(name, query, TYPE_ANY, (TYPE_JSONB, TYPE_JSONPATH, TYPE_BYTEA, TYPE_BYTEA), .flags = FLAGS)

const struct function sql_json_functions[] = {
    [SQL_JSON_EXISTS] = QUERY("json_exists"),
    [SQL_JSON_VALUE] = QUERY("json_value"),
    [SQL_JSON_QUERY] = QUERY("json_query"),
    [SQL_JSON_MEETS] = SQL_FUNCTION("json_meets", meets, TYPE_BOOL,
                                    (TYPE_JSONB, TYPE_JSONPATH, TYPE_BYTEA, TYPE_BYTEA, TYPE_INT4), .flags = FLAGS),
    [SQL_JSON_DEFAULT] = SQL_FUNCTION("json_default", convert_default, TYPE_ANY,
                                      (TYPE_ANYELEMENT, TYPE_BYTEA, TYPE_INT4), .flags = FLAGS),
    [SQL_JSON_VARIABLES] = SQL_FUNCTION("json_variables", gather_variables, TYPE_BYTEA, (TYPE_ANY),
                                        .flags = FLAGS | FUNCTION_VARIADIC),
    [SQL_JSON_ROWS] = SQL_SET("json_table", next_row, TYPE_RECORD,
                              (TYPE_JSONB, TYPE_BYTEA, TYPE_BOOL, TYPE_BOOL, TYPE_JSONPATH),
                              .flags = FLAGS | FUNCTION_VARIADIC, .columns = row_columns),
    [SQL_JSON_IS] = SQL_FUNCTION("is_json", is_json, TYPE_BOOL, (TYPE_ANY, TYPE_INT4, TYPE_BOOL),
                                 .flags = FUNCTION_HIDDEN),
    [SQL_JSON_UNIQUE] = SQL_FUNCTION("json_with_unique_keys", require_unique, TYPE_JSON, (TYPE_JSON),
                                     .flags = FUNCTION_HIDDEN),
    [SQL_JSON_STABLE] = SQL_FUNCTION("stable", pass, TYPE_ANYELEMENT, (TYPE_ANYELEMENT),
                                     .flags = FUNCTION_HIDDEN | FUNCTION_STABLE | FUNCTION_CONSTANT_TIME),
    {0},
};
