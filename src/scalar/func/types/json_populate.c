/* json_populate.c - json_populate_record and its kin: from JSON to the values of a composite type.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/types/json_populate.h"

#include "scalar/func/registry.h"
#include "scalar/func/support.h"
#include "scalar/value/jsonb.h"

static bool text_of(struct sql_context *context, struct bytes json, struct value *out)
{
    if (json_text_kind(json) == JSON_KIND_STRING && !json_text_unquote(context, json, &json)) return false;
    return give(out, value_bytes(json));
}

struct gathering {
    struct row_field element;
    struct array_shape shape;
    struct value *elements;
    size_t count;
};

/* The first element decides how many dimensions there are. */
static bool gather(struct sql_context *context, struct gathering *array, int level, struct bytes json)
{
    struct bytes key, member;
    int32_t length = 0;
    for (size_t at = 0; json_text_next(json, &at, &key, &member); length++) {
        bool nested = json_text_kind(member) == JSON_KIND_ARRAY;
        if (array->shape.dimensions == 0 && (!nested || level + 1 == ARRAY_DIMENSIONS_MAX))
            array->shape.dimensions = level + 1;
        if (array->shape.dimensions != level + 1) {
            if (!nested) return sql_fail(context->error, "22P02", "expected JSON array");
            if (!gather(context, array, level + 1, member)) return false;
            continue;
        }
        array->elements = arena_grow(context->arena, array->elements, array->count, sizeof *array->elements);
        if (!value_from_json(context, &array->element, value_null(), member, &array->elements[array->count++]) ||
            !sql_work(context, 16))
            return false;
    }
    if (array->shape.dimensions == 0) array->shape.dimensions = level + 1;
    if (array->shape.lower[level] != 0 && array->shape.length[level] != length)
        return sql_fail(context->error, "22P02", "malformed JSON array");
    array->shape.lower[level] = 1;
    array->shape.length[level] = length;
    return true;
}

bool fields_from_json(struct sql_context *context, struct row_type row, struct value base, struct bytes object,
                      struct value *out)
{
    struct bytes *found = ARENA_ARRAY(context->arena, struct bytes, row.count), key, member;
    for (size_t at = 0; json_text_next(object, &at, &key, &member);) {
        if (!json_text_unquote(context, key, &key) || !sql_work(context, row.count)) return false;
        for (size_t i = 0; i < row.count; i++)
            if (bytes_equal(key, bytes_str(row.fields[i].name))) found[i] = member;
    }
    for (size_t i = 0; i < row.count; i++) {
        out[i] = base.null ? base : record_at(base, i);
        if (found[i].n != 0 ? !value_from_json(context, &row.fields[i], out[i], found[i], &out[i])
                            : base.null && !field_from_text(context, &row.fields[i], base, &out[i]))
            return false;
    }
    return true;
}

/* A record tells its own fields. */
static bool fields_of(struct sql_context *context, uint32_t type, struct value base, struct row_type *out)
{
    if (type != TYPE_RECORD && !row_type_find(context, type, out)) return false;
    if (type != TYPE_RECORD)
        return base.null || record_count(base) == out->count ||
               sql_fail(context->error, "42804", "the record does not have the expected fields");
    if (base.null) return sql_fail(context->error, "0A000", "could not determine the row type of a null record");
    struct row_field *fields = ARENA_ARRAY(context->arena, struct row_field, record_count(base));
    for (size_t i = 0; i < record_count(base); i++)
        fields[i] = (struct row_field){arena_string(context->arena, record_name_at(base, i)), record_type_at(base, i),
                                       -1};
    *out = (struct row_type){fields, record_count(base)};
    return true;
}

bool record_fields_for(struct call *call, struct value base, struct row_type *out)
{
    if (type_is_row(call->result_type)) return fields_of(call->context, call->result_type, base, out);
    return sql_fail(call->context->error, "42804", "first argument of %s must be a row type", call->function->name);
}

static bool populate(struct sql_context *context, struct row_type row, struct value base, struct bytes json,
                     struct value *out)
{
    if (json_text_kind(json) != JSON_KIND_OBJECT)
        return sql_fail(context->error, "22023", "cannot fill a row from a JSON value that is not an object");
    struct value *fields = ARENA_ARRAY(context->arena, struct value, row.count);
    return fields_from_json(context, row, base, json, fields) && composite_make(context, row, fields, out);
}

bool value_from_json(struct sql_context *context, const struct row_field *field, struct value base, struct bytes json,
                     struct value *out)
{
    enum json_kind kind = json_text_kind(json);
    uint32_t type = field->type;
    struct value text = value_bytes(json);
    if (kind == JSON_KIND_NULL) return field_from_text(context, field, value_null(), out);
    if (type == TYPE_JSON || type == TYPE_JSONB) return field_from_text(context, field, text, out);
    if (kind == JSON_KIND_STRING || (!type_is_array(type) && !type_is_row(type)))
        return text_of(context, json, &text) && field_from_text(context, field, text, out);
    if (type_is_row(type)) {
        struct row_type row;
        if (!fields_of(context, type, base, &row) || !populate(context, row, base, json, out)) return false;
    } else {
        struct gathering array = {{"", type_element(type), -1}, {type_element(type)}};
        if (kind != JSON_KIND_ARRAY) return sql_fail(context->error, "22P02", "expected JSON array");
        if (!gather(context, &array, 0, json) || !array_make_shaped(context, &array.shape, array.elements, out))
            return false;
    }
    return value_cast(context, type, type, field->modifier, CAST_ASSIGNMENT, *out, out);
}

bool json_as_text(struct sql_context *context, uint32_t type, struct value json, struct bytes *out)
{
    if (!value_cast(context, type, TYPE_TEXT, -1, CAST_EXPLICIT, json, &json)) return false;
    *out = text_trim(value_view(json));
    return true;
}

static bool populate_record(struct call *call, const struct value *args, struct value *out)
{
    struct row_type row;
    struct bytes json;
    if (args[1].null) return give(out, args[0]);
    return record_fields_for(call, args[0], &row) &&
           json_as_text(call->context, call->argument_types[1], args[1], &json) &&
           populate(call->context, row, args[0], json, out);
}

static bool populate_set(struct call *call, const struct value *args, struct set_state *state, struct value *out)
{
    struct row_type row;
    struct bytes json, key, member;
    if (args[1].null) return end_of_set(state);
    if (state->position == 0) {
        if (!json_as_text(call->context, call->argument_types[1], args[1], &json)) return false;
        if (json_text_kind(json) != JSON_KIND_ARRAY)
            return sql_fail(call->context->error, "22023", "cannot call %s on a non-array", call->function->name);
        state->current = value_copy(call->state_arena, value_bytes(json));
    }
    size_t at = (size_t)state->position;
    if (!json_text_next(value_view(state->current), &at, &key, &member)) return end_of_set(state);
    state->position = (int64_t)at;
    return record_fields_for(call, args[0], &row) && populate(call->context, row, args[0], member, out);
}

/* The classes 22 and 23 are those of bad data and of a domain's constraints. */
static bool can_populate(struct call *call, const struct value *args, struct value *out)
{
    struct call inner = *call;
    struct value record;
    const char *sqlstate = call->context->error->sqlstate;
    inner.result_type = call->argument_types[0];
    *out = value_bool(populate_record(&inner, args, &record));
    return out->i != 0 || strncmp(sqlstate, "22", 2) == 0 || strncmp(sqlstate, "23", 2) == 0;
}

#define FLAGS (FUNCTION_TAKES_NULL | FUNCTION_STABLE)

const struct function json_populate_functions[] = {
    SQL_FUNCTION("json_populate_record", populate_record, TYPE_ANYELEMENT, (TYPE_ANYELEMENT, TYPE_JSON),
                 .flags = FLAGS),
    SQL_FUNCTION("jsonb_populate_record", populate_record, TYPE_ANYELEMENT, (TYPE_ANYELEMENT, TYPE_JSONB),
                 .flags = FLAGS),
    SQL_SET("json_populate_recordset", populate_set, TYPE_ANYELEMENT, (TYPE_ANYELEMENT, TYPE_JSON), .flags = FLAGS),
    SQL_SET("jsonb_populate_recordset", populate_set, TYPE_ANYELEMENT, (TYPE_ANYELEMENT, TYPE_JSONB), .flags = FLAGS),
    {0},
};

const struct function added_json_populate_functions[] = {
    SQL_FUNCTION("jsonb_populate_record_valid", can_populate, TYPE_BOOL, (TYPE_ANYELEMENT, TYPE_JSONB), .flags = FLAGS),
    /* The third argument has no effect in PostgreSQL either. */
    SQL_FUNCTION("json_populate_record", populate_record, TYPE_ANYELEMENT, (TYPE_ANYELEMENT, TYPE_JSON, TYPE_BOOL),
                 .flags = FLAGS),
    SQL_SET("json_populate_recordset", populate_set, TYPE_ANYELEMENT, (TYPE_ANYELEMENT, TYPE_JSON, TYPE_BOOL),
            .flags = FLAGS),
    /* These work only in FROM with a list of columns, where the binder takes them over. */
    SQL_FUNCTION("json_to_record", NULL, TYPE_RECORD, (TYPE_JSON), .flags = FUNCTION_STABLE | FUNCTION_REFUSED),
    SQL_SET("json_to_recordset", NULL, TYPE_RECORD, (TYPE_JSON), .flags = FLAGS | FUNCTION_REFUSED),
    SQL_FUNCTION("jsonb_to_record", NULL, TYPE_RECORD, (TYPE_JSONB), .flags = FUNCTION_STABLE | FUNCTION_REFUSED),
    SQL_SET("jsonb_to_recordset", NULL, TYPE_RECORD, (TYPE_JSONB), .flags = FLAGS | FUNCTION_REFUSED),
    {0},
};
