/* array_functions.c - the operators and functions of arrays.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "scalar/func/type_functions.h"
#include "scalar/value/row_types.h"

enum { LENGTH, LOWER_BOUND, UPPER_BOUND };

static bool dimension(struct call *call, const struct value *args, struct value *out)
{
    struct array_shape shape = array_shape(args[0]);
    int64_t i = args[1].i - 1;
    if (i < 0 || i >= shape.dimensions) return give(out, value_null());
    return give(out, value_int(call->function->variant == LENGTH        ? shape.length[i]
                               : call->function->variant == LOWER_BOUND ? shape.lower[i]
                                                                        : shape.lower[i] + shape.length[i] - 1));
}

static bool dimension_count(struct call *call, const struct value *args, struct value *out)
{
    return give(out, array_count(args[0]) == 0 ? value_null() : value_int(array_shape(args[0]).dimensions));
}

static bool dimensions_text(struct call *call, const struct value *args, struct value *out)
{
    struct array_shape shape = array_shape(args[0]);
    const char *text = "";
    for (int i = 0; i < shape.dimensions; i++)
        text = arena_printf(call->context->arena, "%s[%d:%d]", text, shape.lower[i],
                            shape.lower[i] + shape.length[i] - 1);
    return give(out, shape.dimensions == 0 ? value_null() : value_string(text));
}

static bool cardinality(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int((int64_t)array_count(args[0])));
}

/* The variant is the position of the array among the two arguments. */
static bool add_element(struct call *call, const struct value *args, struct value *out)
{
    bool at_end = call->function->variant == 0;
    struct value array = args[!at_end], element = args[at_end];
    if (array.null || array_count(array) == 0)
        return array_make(call->context, type_element(call->result_type), &element, 1, out);
    struct array_shape shape = array_shape(array);
    if (shape.dimensions != 1)
        return sql_fail(call->context->error, "22000", "argument must be empty or one-dimensional array");
    size_t count = (size_t)shape.length[0]++;
    struct value *elements = array_elements(call->context->arena, array, 1);
    if (!at_end) memmove(elements + 1, elements, count * sizeof *elements);
    elements[at_end ? count : 0] = element;
    return array_make_shaped(call->context, &shape, elements, out);
}

/* Arrays of equal dimensions are joined along the first. An array of one dimension less is one more item. */
static bool concatenate(struct call *call, const struct value *args, struct value *out)
{
    if (args[1].null || (!args[0].null && array_count(args[1]) == 0)) return give(out, args[0]);
    if (args[0].null || array_count(args[0]) == 0) return give(out, args[1]);
    struct array_shape first = array_shape(args[0]), second = array_shape(args[1]);
    struct array_shape shape = first.dimensions >= second.dimensions ? first : second,
                       other = first.dimensions >= second.dimensions ? second : first;
    int same = shape.dimensions == other.dimensions;
    size_t inner_size = (size_t)(shape.dimensions - 1) * sizeof(int32_t);
    if (shape.dimensions - other.dimensions > 1 || memcmp(shape.length + 1, other.length + same, inner_size) != 0 ||
        memcmp(shape.lower + 1, other.lower + same, inner_size) != 0)
        return sql_fail(call->context->error, "2202E", "cannot concatenate incompatible arrays");
    shape.length[0] += same ? other.length[0] : 1;
    struct value *elements = array_elements(call->context->arena, args[0], array_count(args[1]));
    for (size_t i = 0; i < array_count(args[1]); i++) elements[array_count(args[0]) + i] = array_at(args[1], i);
    return array_make_shaped(call->context, &shape, elements, out);
}

static int compare_elements(const void *a, const void *b, void *representation)
{
    return value_compare_as(*(enum representation *)representation, *(const struct value *)a, *(const struct value *)b);
}

enum { CONTAINS, IS_CONTAINED, OVERLAPS, LINEAR_SEARCH_MAX = 8 };

static bool is_among(const struct value *elements, size_t count, bool sorted, enum representation representation,
                     struct value wanted)
{
    for (size_t low = 0, high = count; low < high && !wanted.null;) {
        size_t probe = sorted ? (low + high) / 2 : low;
        int order = value_compare_as(representation, elements[probe], wanted);
        if (order == 0) return true;
        if (order < 0 || !sorted) low = probe + 1;
        else high = probe;
    }
    return false;
}

/* For a function that compares its first two arguments, or their elements. */
static bool check_rows(struct call *call, const struct value *args)
{
    return row_types_check(call->context, call->argument_types, TYPE_NONE, args, 2);
}

static bool containment(struct call *call, const struct value *args, struct value *out)
{
    struct value whole = args[call->function->variant == IS_CONTAINED],
                 part = args[call->function->variant != IS_CONTAINED];
    if (!require_equality(call->context, array_element_type(whole)) || !check_rows(call, args)) return false;
    enum representation representation = type_representation(array_element_type(whole));
    struct value *elements = array_elements(call->context->arena, whole, 0);
    bool sorted = array_count(part) > LINEAR_SEARCH_MAX, any = call->function->variant == OVERLAPS;
    if (sorted) qsort_r(elements, array_count(whole), sizeof *elements, compare_elements, &representation);
    for (size_t i = 0; i < array_count(part); i++)
        if (is_among(elements, array_count(whole), sorted, representation, array_at(part, i)) == any)
            return give(out, value_bool(any));
    return give(out, value_bool(!any));
}

static bool check_searchable(struct call *call, struct value array)
{
    if (array_shape(array).dimensions > 1)
        return sql_fail(call->context->error, "0A000", "%s of a multidimensional array is not supported",
                        call->function->name);
    return require_equality(call->context, array_element_type(array));
}

/* array_position and array_positions. */
static bool positions(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].null) return give(out, args[0]);
    if (!check_searchable(call, args[0]) || !check_rows(call, args)) return false;
    if (call->argument_count > 2 && args[2].null)
        return sql_fail(call->context->error, "22004", "initial position must not be null");
    struct array_shape shape = array_shape(args[0]);
    struct value *found = NULL;
    size_t count = 0;
    for (int64_t i = 0; i < shape.length[0]; i++) {
        struct value position = value_int(shape.lower[0] + i);
        if ((call->argument_count > 2 && position.i < args[2].i) ||
            value_compare(shape.element_type, array_at(args[0], (size_t)i), args[1]) != 0)
            continue;
        if (call->result_type == TYPE_INT4) return give(out, position);
        found = arena_grow(call->context->arena, found, count, sizeof *found);
        found[count++] = position;
    }
    return call->result_type == TYPE_INT4 ? give(out, value_null())
                                          : array_make(call->context, TYPE_INT4, found, count, out);
}

bool array_replace_equal(struct call *call, struct value array, const struct value *compared,
                         const struct value *replacement, struct value *out)
{
    if (array.null) return give(out, array);
    if (replacement == NULL ? !check_searchable(call, array)
                            : !require_equality(call->context, array_element_type(array)))
        return false;
    struct array_shape shape = array_shape(array);
    struct value *elements = array_elements(call->context->arena, array, 0);
    uint32_t type = array_element_type(compared[0]);
    size_t kept = 0;
    for (size_t i = 0; i < array_count(array); i++) {
        if (value_compare(type, array_at(compared[0], i), compared[1]) != 0) elements[kept++] = elements[i];
        else if (replacement != NULL) elements[kept++] = *replacement;
    }
    if (replacement == NULL) shape.length[0] = (int32_t)kept;
    return array_make_shaped(call->context, &shape, elements, out);
}

/* array_remove and array_replace. */
static bool replace_elements(struct call *call, const struct value *args, struct value *out)
{
    return (args[0].null || check_rows(call, args)) &&
           array_replace_equal(call, args[0], args, call->argument_count == 3 ? &args[2] : NULL, out);
}

static bool trim_array(struct call *call, const struct value *args, struct value *out)
{
    struct array_shape shape = array_shape(args[0]);
    if (args[1].i < 0 || args[1].i > shape.length[0])
        return sql_fail(call->context->error, "2202E", "number of elements to trim must be between 0 and %d",
                        shape.length[0]);
    int32_t lower = INT32_MIN, upper = (int32_t)(shape.lower[0] + shape.length[0] - 1 - args[1].i);
    return array_slice(call->context, args[0], &lower, &upper, 1, out);
}

static bool array_fill(struct call *call, const struct value *args, struct value *out)
{
    struct value lengths = args[1], bounds = args[call->argument_count - 1];
    if (lengths.null || bounds.null)
        return sql_fail(call->context->error, "22004", "dimension array or low bound array cannot be null");
    if (array_count(lengths) != array_count(bounds) || array_count(lengths) > ARRAY_DIMENSIONS_MAX ||
        array_shape(lengths).dimensions > 1 || array_shape(bounds).dimensions > 1)
        return sql_fail(call->context->error, "2202E", "wrong number of array subscripts");
    struct array_shape shape = {.element_type = call->argument_types[0], .dimensions = (int32_t)array_count(lengths)};
    size_t count = 1;
    for (size_t i = 0; i < array_count(lengths); i++) {
        if (array_at(lengths, i).null || array_at(bounds, i).null)
            return sql_fail(call->context->error, "22004", "dimension values cannot be null");
        shape.length[i] = (int32_t)array_at(lengths, i).i;
        shape.lower[i] = call->argument_count > 2 ? (int32_t)array_at(bounds, i).i : 1;
        count *= (uint32_t)shape.length[i];
        if (!value_check_size(call->context, count * sizeof(struct value))) return false;
    }
    struct value *elements = ARENA_ARRAY(call->context->arena, struct value, count);
    for (size_t i = 0; i < count; i++) elements[i] = args[0];
    return array_make_shaped(call->context, &shape, elements, out);
}

static bool array_to_string(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].null || args[1].null) return give(out, value_null());
    bool shows_null = call->argument_count > 2 && !args[2].null, any = false, ok = true;
    struct buf text = {0};
    for (size_t i = 0; i < array_count(args[0]) && ok; i++) {
        struct value element = array_at(args[0], i);
        if (element.null && !shows_null) continue;
        if (any) buf_put_bytes(&text, value_view(args[1]));
        any = true;
        if (element.null) buf_put_bytes(&text, value_view(args[2]));
        else ok = value_to_text(call->context, array_element_type(args[0]), element, &text);
        ok = ok && value_check_size(call->context, text.n);
    }
    return value_from_buf(call->context, ok, &text, out);
}

static bool width_bucket(struct call *call, const struct value *args, struct value *out)
{
    if (!check_searchable(call, args[1]) || !check_rows(call, args)) return false;
    for (size_t i = 0; i < array_count(args[1]); i++)
        if (array_at(args[1], i).null)
            return sql_fail(call->context->error, "22004", "thresholds array must not contain NULLs");
    size_t passed = 0;
    while (passed < array_count(args[1]) &&
           value_compare(call->argument_types[0], array_at(args[1], passed), args[0]) <= 0)
        passed++;
    return give(out, value_int((int64_t)passed));
}

static bool unnest(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if ((size_t)state->position >= array_count(args[0])) return end_of_set(state);
    return give(row, array_at(args[0], (size_t)state->position++));
}

static bool subscripts(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct array_shape shape = array_shape(args[0]);
    int64_t i = args[1].i - 1, step = state->position++;
    if (i < 0 || i >= shape.dimensions || step >= shape.length[i]) return end_of_set(state);
    bool reverse = call->argument_count > 2 && args[2].i != 0;
    return give(row, value_int(shape.lower[i] + (reverse ? shape.length[i] - 1 - step : step)));
}

const struct function array_functions[] = {
    SQL_FUNCTION("array_length", dimension, TYPE_INT4, (TYPE_ANYARRAY, TYPE_INT4), .variant = LENGTH,
                 .flags = FUNCTION_CONSTANT_TIME),
    SQL_FUNCTION("array_lower", dimension, TYPE_INT4, (TYPE_ANYARRAY, TYPE_INT4), .variant = LOWER_BOUND,
                 .flags = FUNCTION_CONSTANT_TIME),
    SQL_FUNCTION("array_upper", dimension, TYPE_INT4, (TYPE_ANYARRAY, TYPE_INT4), .variant = UPPER_BOUND,
                 .flags = FUNCTION_CONSTANT_TIME),
    SQL_FUNCTION("array_ndims", dimension_count, TYPE_INT4, (TYPE_ANYARRAY), .flags = FUNCTION_CONSTANT_TIME),
    SQL_FUNCTION("array_dims", dimensions_text, TYPE_TEXT, (TYPE_ANYARRAY)),
    SQL_FUNCTION("cardinality", cardinality, TYPE_INT4, (TYPE_ANYARRAY), .flags = FUNCTION_CONSTANT_TIME),
    SQL_FUNCTION("array_append", add_element, TYPE_ANYCOMPATIBLEARRAY, (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_APPENDS),
    SQL_OPERATOR("||", add_element, TYPE_ANYCOMPATIBLEARRAY, (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_APPENDS),
    SQL_FUNCTION("array_prepend", add_element, TYPE_ANYCOMPATIBLEARRAY, (TYPE_ANYCOMPATIBLE, TYPE_ANYCOMPATIBLEARRAY),
                 .flags = FUNCTION_TAKES_NULL, .variant = 1),
    SQL_OPERATOR("||", add_element, TYPE_ANYCOMPATIBLEARRAY, (TYPE_ANYCOMPATIBLE, TYPE_ANYCOMPATIBLEARRAY),
                 .flags = FUNCTION_TAKES_NULL, .variant = 1),
    SQL_FUNCTION("array_cat", concatenate, TYPE_ANYCOMPATIBLEARRAY, (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLEARRAY),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_APPENDS),
    SQL_OPERATOR("||", concatenate, TYPE_ANYCOMPATIBLEARRAY, (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLEARRAY),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_APPENDS),
    SQL_OPERATOR("@>", containment, TYPE_BOOL, (TYPE_ANYARRAY, TYPE_ANYARRAY), .variant = CONTAINS),
    SQL_OPERATOR("<@", containment, TYPE_BOOL, (TYPE_ANYARRAY, TYPE_ANYARRAY), .variant = IS_CONTAINED),
    SQL_OPERATOR("&&", containment, TYPE_BOOL, (TYPE_ANYARRAY, TYPE_ANYARRAY), .variant = OVERLAPS),
    SQL_FUNCTION("array_position", positions, TYPE_INT4, (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("array_position", positions, TYPE_INT4, (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE, TYPE_INT4),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("array_positions", positions, TYPE_INT4_ARRAY, (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("array_remove", replace_elements, TYPE_ANYCOMPATIBLEARRAY,
                 (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE), .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("array_replace", replace_elements, TYPE_ANYCOMPATIBLEARRAY,
                 (TYPE_ANYCOMPATIBLEARRAY, TYPE_ANYCOMPATIBLE, TYPE_ANYCOMPATIBLE), .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("trim_array", trim_array, TYPE_ANYARRAY, (TYPE_ANYARRAY, TYPE_INT4)),
    SQL_FUNCTION("array_fill", array_fill, TYPE_ANYARRAY, (TYPE_ANYELEMENT, TYPE_INT4_ARRAY),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("array_fill", array_fill, TYPE_ANYARRAY, (TYPE_ANYELEMENT, TYPE_INT4_ARRAY, TYPE_INT4_ARRAY),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("array_to_string", array_to_string, TYPE_TEXT, (TYPE_ANYARRAY, TYPE_TEXT),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_FUNCTION("array_to_string", array_to_string, TYPE_TEXT, (TYPE_ANYARRAY, TYPE_TEXT, TYPE_TEXT),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    SQL_FUNCTION("width_bucket", width_bucket, TYPE_INT4, (TYPE_ANYCOMPATIBLE, TYPE_ANYCOMPATIBLEARRAY)),
    SQL_SET("unnest", unnest, TYPE_ANYELEMENT, (TYPE_ANYARRAY)),
    SQL_SET("generate_subscripts", subscripts, TYPE_INT4, (TYPE_ANYARRAY, TYPE_INT4)),
    SQL_SET("generate_subscripts", subscripts, TYPE_INT4, (TYPE_ANYARRAY, TYPE_INT4, TYPE_BOOL)),
    {0},
};
