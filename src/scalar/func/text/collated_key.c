/* collated_key.c - makes sort keys by recipes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/text/collated_key.h"

#include "scalar/func/text/collator.h"
#include "scalar/func/type_functions.h"
#include "scalar/value/citext.h"
#include "scalar/value/type_io.h"

static int form_of(struct bytes recipe) { return recipe.n != 0 ? recipe.p[0] : RECIPE_PLAIN; }

/* The locale of a recipe that has one. It ends where the recipe does. */
static struct bytes locale_of(struct bytes recipe)
{
    size_t at = 1, size = 0;
    while (at < recipe.n && ascii_is_digit(recipe.p[at])) size = 10 * size + (recipe.p[at++] - '0');
    at = MIN(at + 1, recipe.n);
    return bytes_of(recipe.p + at, MIN(size, recipe.n - at));
}

/* Takes the next field's recipe off a list. It is empty, and so plain, at the end of the list. */
static struct bytes take_recipe(struct bytes *list)
{
    size_t size = 0;
    for (int depth = 0; size < list->n && (depth > 0 || (size == 0 && list->p[0] != RECIPE_END));) {
        int form = list->p[size];
        depth += (form == RECIPE_FIELDS) - (form == RECIPE_END);
        if (form != RECIPE_ORDER && form != RECIPE_EQUAL) {
            size++;
            continue;
        }
        struct bytes locale = locale_of(text_from(*list, size));
        size = (size_t)(locale.p - list->p) + locale.n;
    }
    struct bytes recipe = bytes_of(list->p, size);
    *list = text_from(*list, size);
    return recipe;
}

/* Whether the recipe changes how a value of this type compares. */
static bool applies(struct bytes recipe, uint32_t type)
{
    int form = form_of(recipe);
    if (type_is_array(type)) type = type_element(type);
    if (form == RECIPE_PLAIN || form == RECIPE_FIELDS || type_is_row(type))
        return form != RECIPE_PLAIN && type_is_row(type);
    return type_sorts_by_key(type) || (type_category(type) == 'S' && locale_of(recipe).n != 0);
}

static bool put_fields(struct sql_context *context, struct bytes recipe, struct value record, struct buf *out)
{
    bool is_list = form_of(recipe) == RECIPE_FIELDS;
    struct bytes list = text_from(recipe, is_list);
    for (size_t i = 0; i < record_count(record); i++) {
        struct bytes own = is_list ? take_recipe(&list) : recipe;
        struct value field = record_at(record, i);
        uint32_t type = record_type_at(record, i);
        bool keyed = applies(own, type);
        if (keyed && !collated_key(context, own, type, field, &field)) return false;
        value_encode_key(keyed ? collated_key_type(type) : type, field, 0, out);
        if (!value_check_size(context, out->n) || !sql_work(context, 16 + (size_t)field.n)) return false;
    }
    return true;
}

static bool key_of_array(struct sql_context *context, struct bytes recipe, struct value array, struct value *out)
{
    struct array_shape shape = array_shape(array);
    struct value *elements = array_elements(context->arena, array, 0);
    for (size_t i = 0; i < array_count(array); i++)
        if (!collated_key(context, recipe, shape.element_type, elements[i], &elements[i])) return false;
    shape.element_type = TYPE_BYTEA;
    return array_make_shaped(context, &shape, elements, out);
}

bool collated_key(struct sql_context *context, struct bytes recipe, uint32_t type, struct value value,
                  struct value *out)
{
    struct buf key = {0};
    if (value.null) return give(out, value);
    if (type_is_array(type)) return key_of_array(context, recipe, value, out);
    if (type_is_row(type) || !applies(recipe, type)) {
        buf_put_u8(&key, SORT_KEY_MARK);
        if (!type_is_row(type)) value_encode_key(type, value, 0, &key);
        return value_from_buf(context, !type_is_row(type) || put_fields(context, recipe, value, &key), &key, out);
    }
    if (type == TYPE_CITEXT) {
        citext_put_lower(value, &key);
        if (!value_from_buf(context, true, &key, &value)) return false;
    }
    return collator_key(context, locale_of(recipe), form_of(recipe) == RECIPE_ORDER, type, value, out);
}

/* A record begins with a zero byte (array.c). */
bool value_is_collated_key(uint32_t type, struct value value)
{
    return type_is_array(type) ? array_element_type(value) == TYPE_BYTEA : value.n != 0 && value.p[0] == SORT_KEY_MARK;
}

static bool key(struct call *call, const struct value *args, struct value *out)
{
    return collated_key(call->context, value_view(args[1]), call->argument_types[0], args[0], out);
}

/* No encoded key is a prefix of another, so the value behind it decides only between equal ones. */
static bool key_with_value(struct call *call, const struct value *args, struct value *out)
{
    uint32_t type = call->argument_types[0];
    struct buf both = {0};
    struct value sort_key;
    if (!key(call, args, &sort_key)) return false;
    value_encode_key(collated_key_type(type), sort_key, 0, &both);
    size_t start = both.n;
    value_encode(type, args[0], &both);
    buf_put_be32(&both, (uint32_t)start);
    return value_from_buf(call->context, true, &both, out);
}

static bool value_of_key(struct call *call, const struct value *args, struct value *out)
{
    struct bytes both = value_view(args[0]);
    size_t start = both.n >= 4 ? get_be32(both.p + both.n - 4) : both.n;
    struct reader in = reader_of(text_from(both, MIN(start, both.n)));
    return value_decode(call->context->arena, call->result_type, &in, out) ||
           sql_fail(call->context->error, "XX000", "a sort key has no value");
}

static bool replace_by_keys(struct call *call, const struct value *args, struct value *out)
{
    size_t last = call->argument_count - 1;
    struct value keys[2];
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++)
        if (!collated_key(call->context, value_view(args[last]), call->argument_types[i], args[i], &keys[i]))
            return false;
    return array_replace_equal(call, args[0], keys, last == 3 ? &args[2] : NULL, out);
}

#define SEARCH(name, types) \
    SQL_FUNCTION(name, replace_by_keys, TYPE_ANYCOMPATIBLEARRAY, types, .flags = FUNCTION_HIDDEN | FUNCTION_TAKES_NULL)

/* In the order of enum keyed_function. */
const struct function keyed_functions[] = {
    SQL_FUNCTION("collated_key", key, TYPE_BYTEA, (TYPE_ANY, TYPE_TEXT), .flags = FUNCTION_HIDDEN),
    SQL_FUNCTION("collated_key_with_value", key_with_value, TYPE_BYTEA, (TYPE_ANY, TYPE_TEXT),
                 .flags = FUNCTION_HIDDEN),
    SQL_FUNCTION("value_of_key", value_of_key, TYPE_BYTEA, (TYPE_BYTEA), .flags = FUNCTION_HIDDEN),
    SEARCH("array_remove", (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE, TYPE_TEXT)),
    SEARCH("array_replace", (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE, TYPE_ANYCOMPATIBLE, TYPE_TEXT)),
    SQL_AGGREGATE("mode", most_common, TYPE_ANYELEMENT, (TYPE_ANYELEMENT, TYPE_ANY),
                  .flags = FUNCTION_HIDDEN | FUNCTION_ORDERED_SET),
    {0},
};
