/* hstore_functions.c - the operators and functions of the extension hstore.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/type_functions.h"
#include "scalar/func/types/json_populate.h"
#include "scalar/value/hstore.h"
#include "scalar/value/jsonb.h"

static struct hstore argument(struct call *call, struct value value) { return hstore_of(call->context->arena, value); }

static const struct hstore_pair *find(struct hstore store, struct value key)
{
    return key.null ? NULL : hstore_find(store, value_view(key));
}

static bool has_pair(struct hstore store, struct hstore_pair pair)
{
    const struct hstore_pair *found = find(store, pair.key);
    return found != NULL && value_compare_as(REPR_BYTES, found->value, pair.value) == 0;
}

/* ---- reading ---- */

enum { FETCH, EXISTS, DEFINED };

static bool look_up(struct call *call, const struct value *args, struct value *out)
{
    struct reader in = reader_of(value_view(args[0]));
    struct hstore_pair pair;
    bool found = false;
    while (!found && hstore_next(&in, &pair)) found = bytes_equal(value_view(pair.key), value_view(args[1]));
    if (call->function->variant == FETCH) return give(out, found ? pair.value : value_null());
    return give(out, value_bool(found && (call->function->variant == EXISTS || !pair.value.null)));
}

static bool fetch_all(struct call *call, const struct value *args, struct value *out)
{
    struct hstore store = argument(call, args[0]);
    struct array_shape shape = array_shape(args[1]);
    struct value *items = array_elements(call->context->arena, args[1], 0);
    for (size_t i = 0; i < array_count(args[1]); i++) {
        const struct hstore_pair *pair = find(store, items[i]);
        items[i] = pair != NULL ? pair->value : value_null();
    }
    return array_make_shaped(call->context, &shape, items, out);
}

/* The variant is 1 if one key is enough. */
static bool has_keys(struct call *call, const struct value *args, struct value *out)
{
    struct hstore store = argument(call, args[0]);
    bool any = call->function->variant == 1;
    for (size_t i = 0; i < array_count(args[1]); i++)
        if (!array_at(args[1], i).null && (find(store, array_at(args[1], i)) != NULL) == any)
            return give(out, value_bool(any));
    return give(out, value_bool(!any));
}

/* The variant is the position of the larger one. */
static bool contains(struct call *call, const struct value *args, struct value *out)
{
    struct hstore outer = argument(call, args[call->function->variant]),
                  inner = argument(call, args[1 - call->function->variant]);
    for (size_t i = 0; i < inner.count; i++)
        if (!has_pair(outer, inner.pairs[i])) return give(out, value_bool(false));
    return give(out, value_bool(true));
}

enum { KEYS = 1, VALUES = 2, MATRIX = 4 };

static bool to_array(struct call *call, const struct value *args, struct value *out)
{
    struct hstore store = argument(call, args[0]);
    int wanted = call->function->variant;
    struct value *items = ARENA_ARRAY(call->context->arena, struct value, 2 * store.count);
    size_t count = 0;
    for (size_t i = 0; i < store.count; i++) {
        if ((wanted & KEYS) != 0) items[count++] = store.pairs[i].key;
        if ((wanted & VALUES) != 0) items[count++] = store.pairs[i].value;
    }
    if ((wanted & MATRIX) == 0) return array_make(call->context, TYPE_TEXT, items, count, out);
    return array_make_shaped(call->context, &(struct array_shape){TYPE_TEXT, 2, {(int32_t)store.count, 2}, {1, 1}},
                             items, out);
}

static bool each(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct reader in = reader_of(text_from(value_view(args[0]), (size_t)state->position));
    struct hstore_pair pair;
    if (!hstore_next(&in, &pair)) return end_of_set(state);
    state->position = (int64_t)(args[0].n - reader_left(&in));
    if ((call->function->variant & KEYS) != 0) *row++ = pair.key;
    if ((call->function->variant & VALUES) != 0) *row = pair.value;
    return true;
}

/* The variant is 1 for the loose form. */
static bool to_json(struct call *call, const struct value *args, struct value *out)
{
    struct buf json = {0};
    hstore_put_json(args[0], call->function->variant == 1, &json);
    return value_from_buf(call->context, true, &json, out) &&
           (call->result_type == TYPE_JSON || jsonb_parse(call->context, value_view(*out), out));
}

static bool populate(struct call *call, const struct value *args, struct value *out)
{
    struct row_type row;
    if (args[1].null) return give(out, args[0]);
    if (!record_fields_for(call, args[0], &row)) return false;
    struct hstore store = argument(call, args[1]);
    struct value *fields = ARENA_ARRAY(call->context->arena, struct value, row.count);
    for (size_t i = 0; i < row.count; i++) {
        const struct hstore_pair *pair = hstore_find(store, bytes_str(row.fields[i].name));
        if (pair == NULL && !args[0].null) fields[i] = record_at(args[0], i);
        else if (!field_from_text(call->context, &row.fields[i], pair != NULL ? pair->value : value_null(), &fields[i]))
            return false;
    }
    return composite_make(call->context, row, fields, out);
}

/* ---- making ---- */

static bool from_pair(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].null) return give(out, args[0]);
    return hstore_make(call->context, (struct hstore){&(struct hstore_pair){args[0], args[1]}, 1}, out);
}

static bool from_array(struct call *call, const struct value *args, struct value *out)
{
    return value_cast(call->context, TYPE_TEXT_ARRAY, TYPE_HSTORE, -1, CAST_EXPLICIT, args[0], out);
}

static bool from_arrays(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].null) return give(out, args[0]);
    struct array_shape keys = array_shape(args[0]), values = args[1].null ? keys : array_shape(args[1]);
    if (keys.dimensions > 1 || memcmp(&keys, &values, sizeof keys) != 0)
        return sql_fail(call->context->error, "2202E", "arrays must have one dimension and the same bounds");
    struct hstore store = {0};
    for (size_t i = 0; i < array_count(args[0]); i++)
        hstore_add(call->context->arena, &store, array_at(args[0], i), args[1].null ? args[1] : array_at(args[1], i));
    return hstore_make(call->context, store, out);
}

static bool from_record(struct call *call, const struct value *args, struct value *out)
{
    struct hstore store = {0};
    for (size_t i = 0; i < record_count(args[0]); i++) {
        struct value field = record_at(args[0], i);
        struct buf text = {0};
        if (!field.null &&
            !value_from_buf(call->context, value_to_text(call->context, record_type_at(args[0], i), field, &text),
                            &text, &field))
            return false;
        hstore_add(call->context->arena, &store, value_bytes(record_name_at(args[0], i)), field);
    }
    return hstore_make(call->context, store, out);
}

static bool concatenate(struct call *call, const struct value *args, struct value *out)
{
    struct hstore all = argument(call, args[1]), left = argument(call, args[0]);
    for (size_t i = 0; i < left.count; i++)
        hstore_add(call->context->arena, &all, left.pairs[i].key, left.pairs[i].value);
    return hstore_make(call->context, all, out);
}

/* Removes the keys or pairs that the second argument names. With the variant 1 it keeps only those. */
static bool filter(struct call *call, const struct value *args, struct value *out)
{
    struct arena *arena = call->context->arena;
    struct hstore store = argument(call, args[0]), kept = {0};
    uint32_t by = call->argument_types[1];
    struct hstore pairs = by == TYPE_HSTORE ? argument(call, args[1]) : kept;
    bool *named = ARENA_ARRAY(arena, bool, store.count);
    for (size_t i = 0; i < (by == TYPE_TEXT ? 1 : by == TYPE_HSTORE ? 0 : array_count(args[1])); i++) {
        const struct hstore_pair *pair = find(store, by == TYPE_TEXT ? args[1] : array_at(args[1], i));
        if (pair != NULL) named[pair - store.pairs] = true;
    }
    for (size_t i = 0; i < store.count; i++)
        if ((named[i] || has_pair(pairs, store.pairs[i])) == (call->function->variant == 1))
            hstore_add(arena, &kept, store.pairs[i].key, store.pairs[i].value);
    return hstore_make(call->context, kept, out);
}

static const struct function_column pair_columns[] = {{"key", TYPE_TEXT}, {"value", TYPE_TEXT}, {0}};

#define BOTH(operator_name, function_name, ...) \
    SQL_OPERATOR(operator_name, __VA_ARGS__), SQL_FUNCTION(function_name, __VA_ARGS__)

const struct function hstore_functions[] = {
    ORDERING_OPERATOR("=", COMPARE_EQ, TYPE_HSTORE),
    ORDERING_OPERATOR("<>", COMPARE_NE, TYPE_HSTORE),
    BOTH("->", "fetchval", look_up, TYPE_TEXT, (TYPE_HSTORE, TYPE_TEXT), .variant = FETCH),
    BOTH("->", "slice_array", fetch_all, TYPE_TEXT_ARRAY, (TYPE_HSTORE, TYPE_TEXT_ARRAY)),
    BOTH("?", "exist", look_up, TYPE_BOOL, (TYPE_HSTORE, TYPE_TEXT), .variant = EXISTS),
    BOTH("?|", "exists_any", has_keys, TYPE_BOOL, (TYPE_HSTORE, TYPE_TEXT_ARRAY), .variant = 1),
    BOTH("?&", "exists_all", has_keys, TYPE_BOOL, (TYPE_HSTORE, TYPE_TEXT_ARRAY)),
    BOTH("@>", "hs_contains", contains, TYPE_BOOL, (TYPE_HSTORE, TYPE_HSTORE)),
    BOTH("<@", "hs_contained", contains, TYPE_BOOL, (TYPE_HSTORE, TYPE_HSTORE), .variant = 1),
    BOTH("||", "hs_concat", concatenate, TYPE_HSTORE, (TYPE_HSTORE, TYPE_HSTORE)),
    BOTH("-", "delete", filter, TYPE_HSTORE, (TYPE_HSTORE, TYPE_TEXT)),
    BOTH("-", "delete", filter, TYPE_HSTORE, (TYPE_HSTORE, TYPE_TEXT_ARRAY)),
    BOTH("-", "delete", filter, TYPE_HSTORE, (TYPE_HSTORE, TYPE_HSTORE)),
    BOTH("%%", "hstore_to_array", to_array, TYPE_TEXT_ARRAY, (TYPE_HSTORE), .variant = KEYS | VALUES),
    BOTH("%#", "hstore_to_matrix", to_array, TYPE_TEXT_ARRAY, (TYPE_HSTORE), .variant = KEYS | VALUES | MATRIX),
    BOTH("#=", "populate_record", populate, TYPE_ANYELEMENT, (TYPE_ANYELEMENT, TYPE_HSTORE),
         .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_FUNCTION("defined", look_up, TYPE_BOOL, (TYPE_HSTORE, TYPE_TEXT), .variant = DEFINED),
    SQL_FUNCTION("slice", filter, TYPE_HSTORE, (TYPE_HSTORE, TYPE_TEXT_ARRAY), .variant = 1),
    SQL_FUNCTION("akeys", to_array, TYPE_TEXT_ARRAY, (TYPE_HSTORE), .variant = KEYS),
    SQL_FUNCTION("avals", to_array, TYPE_TEXT_ARRAY, (TYPE_HSTORE), .variant = VALUES),
    SQL_SET("skeys", each, TYPE_TEXT, (TYPE_HSTORE), .variant = KEYS),
    SQL_SET("svals", each, TYPE_TEXT, (TYPE_HSTORE), .variant = VALUES),
    SQL_SET("each", each, TYPE_RECORD, (TYPE_HSTORE), .variant = KEYS | VALUES, .columns = pair_columns),
    SQL_FUNCTION("hstore", from_pair, TYPE_HSTORE, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("hstore", from_array, TYPE_HSTORE, (TYPE_TEXT_ARRAY)),
    SQL_FUNCTION("hstore", from_arrays, TYPE_HSTORE, (TYPE_TEXT_ARRAY, TYPE_TEXT_ARRAY), .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("hstore", from_record, TYPE_HSTORE, (TYPE_RECORD), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("hstore_to_json", to_json, TYPE_JSON, (TYPE_HSTORE)),
    SQL_FUNCTION("hstore_to_jsonb", to_json, TYPE_JSONB, (TYPE_HSTORE)),
    SQL_FUNCTION("hstore_to_json_loose", to_json, TYPE_JSON, (TYPE_HSTORE), .variant = 1),
    SQL_FUNCTION("hstore_to_jsonb_loose", to_json, TYPE_JSONB, (TYPE_HSTORE), .variant = 1),
    {0},
};
