/* expression_array.c - the operators on arrays and sets.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/expression_internal.h"

static int64_t integer_argument(const struct operator_call *call, size_t index)
{
    int64_t number = 0;
    if (bson_whole(argument(call, index), &number) && number >= INT32_MIN && number <= INT32_MAX) return number;
    doc_fail(call->context, DOC_BAD_VALUE, "argument %zu of %s must be a 32-bit integer", index + 1, call->name);
    return 0;
}

static struct doc_list array_argument(const struct operator_call *call, size_t index)
{
    if (argument(call, index).type != BSON_ARRAY) mismatch(call, argument(call, index));
    return doc_list_of(call->context, argument(call, index));
}

/* Only the newest value is kept, so that joining arrays or strings takes no more memory than the result. */
struct bson operator_reduce(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    struct bson input = run(call, bson_get(call->operand, "input"));
    if (input.type != BSON_ARRAY) return bson_is_nullish(input) ? BSON_NULL_VALUE : mismatch(call, input);
    struct variable value = {"value", run(call, bson_get(call->operand, "initialValue")), call->variables};
    struct arena_mark mark = arena_mark(&context->arena);
    for (struct bson_field element = bson_fields(input); bson_next(&element) && doc_poll(context);) {
        struct bson next = expression_run(context, bson_get(call->operand, "in"), call->root,
                                          &(struct variable){"this", element.value, &value});
        if (bson_is_container(next) && !bson_check(next.data, BSON_DEPTH_MAX))
            doc_fail(context, DOC_BAD_VALUE, "$reduce makes a value nested deeper than %d levels", BSON_DEPTH_MAX);
        struct buf held = {0};
        buf_put_bytes(&held, next.data);
        arena_release(&context->arena, mark);
        value.value = doc_copy(context, (struct bson){next.type, buf_view(&held)});
        buf_deinit(&held);
    }
    return value.value;
}

struct bson operator_slice(const struct operator_call *call)
{
    if (bson_is_nullish(argument(call, 0)) || bson_is_nullish(argument(call, 1))) return BSON_NULL_VALUE;
    struct doc_list elements = array_argument(call, 0);
    int64_t size = (int64_t)elements.count, first = integer_argument(call, 1), count = first < 0 ? -first : first;
    if (call->arguments.count == 2) first = MIN(first, 0);
    else if (bson_is_nullish(argument(call, 2))) return BSON_NULL_VALUE;
    else if ((count = integer_argument(call, 2)) <= 0)
        doc_fail(call->context, DOC_BAD_VALUE, "the third argument of $slice must be positive");
    first = first < 0 ? MAX(size + first, 0) : first;
    struct doc_builder array = doc_begin(call->context, BSON_ARRAY);
    for (int64_t i = first; i < MIN(size, first + count) && doc_poll_at(call->context, array.count); i++)
        doc_append(&array, elements.entries[i].value);
    return doc_end(&array);
}

struct bson operator_range(const struct operator_call *call)
{
    int64_t end = integer_argument(call, 1), step = call->arguments.count == 3 ? integer_argument(call, 2) : 1;
    struct doc_builder array = doc_begin(call->context, BSON_ARRAY);
    if (step == 0) doc_fail(call->context, DOC_BAD_VALUE, "the step of $range must not be 0");
    for (int64_t i = integer_argument(call, 0); (step > 0 ? i < end : i > end) && doc_poll(call->context); i += step)
        doc_put_integer(&array, "", i);
    return doc_end(&array);
}

struct bson operator_reverse(const struct operator_call *call)
{
    struct doc_list elements = array_argument(call, 0);
    struct doc_builder array = doc_begin(call->context, BSON_ARRAY);
    while (elements.count != 0 && doc_poll_at(call->context, array.count))
        doc_append(&array, elements.entries[--elements.count].value);
    return doc_end(&array);
}

struct bson operator_index_of(const struct operator_call *call)
{
    if (bson_is_nullish(argument(call, 0))) return BSON_NULL_VALUE;
    struct doc_list elements = array_argument(call, 0);
    int64_t start = call->arguments.count > 2 ? integer_argument(call, 2) : 0,
            end = call->arguments.count > 3 ? integer_argument(call, 3) : INT32_MAX;
    if (start < 0 || end < 0) doc_fail(call->context, DOC_BAD_VALUE, "the range of $indexOfArray must not be negative");
    for (size_t i = (size_t)start; i < elements.count && i < (size_t)end && doc_poll(call->context); i++)
        if (doc_compare(call->context, elements.entries[i].value, argument(call, 1)) == 0)
            return doc_integer(call->context, (int64_t)i);
    return doc_integer(call->context, -1);
}

struct bson operator_zip(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    struct bson inputs = bson_get(call->operand, "inputs"), defaults = run(call, bson_get(call->operand, "defaults"));
    bool takes_longest = bson_is_true(bson_get(call->operand, "useLongestLength"));
    size_t count = bson_count(inputs), length = takes_longest ? 0 : SIZE_MAX;
    if (inputs.type != BSON_ARRAY || count == 0 ||
        (defaults.type != BSON_MISSING && (!takes_longest || bson_count(defaults) != count)))
        doc_fail(context, DOC_BAD_VALUE, "$zip takes an array of inputs, and with useLongestLength a default for each");
    struct bson_field *arrays = ARENA_ARRAY(&context->arena, struct bson_field, count), *next = arrays;
    for (struct bson_field input = bson_fields(inputs); bson_next(&input) && doc_poll(context);) {
        struct bson array = run(call, input.value);
        if (array.type != BSON_ARRAY) return bson_is_nullish(array) ? BSON_NULL_VALUE : mismatch(call, array);
        size_t own = bson_count(array);
        length = takes_longest ? MAX(length, own) : MIN(length, own);
        *next++ = bson_fields(array);
    }
    struct doc_builder zipped = doc_begin(context, BSON_ARRAY);
    while (zipped.count < length && doc_poll(context)) {
        struct doc_builder row = doc_begin(context, BSON_ARRAY);
        struct bson_field usual = bson_fields(defaults);
        for (size_t i = 0; i < count && doc_poll_at(context, i); i++) {
            bson_next(&usual);
            doc_append(&row, bson_next(&arrays[i]) ? arrays[i].value : bson_or_null(usual.value));
        }
        doc_append(&zipped, doc_end(&row));
    }
    return doc_end(&zipped);
}

struct bson operator_sort(const struct operator_call *call)
{
    struct bson input = run(call, bson_get(call->operand, "input"));
    if (input.type != BSON_ARRAY) return bson_is_nullish(input) ? BSON_NULL_VALUE : mismatch(call, input);
    struct doc_list elements = doc_list_of(call->context, input);
    sort_elements(call->context, bson_get(call->operand, "sortBy"), &elements);
    return doc_array_of(call->context, elements);
}

/* The elements of `kept` that are in `other`, or those that are not. */
static struct doc_list select_by(struct doc_context *context, struct doc_list kept, struct doc_list other, bool present)
{
    size_t count = 0;
    for (size_t i = 0; i < kept.count && doc_poll_at(context, i); i++)
        if (doc_list_has(&other, kept.entries[i].key) == present) kept.entries[count++] = kept.entries[i];
    return (struct doc_list){kept.entries, count};
}

struct bson operator_set(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    struct doc_list result = {0};
    bool equal = true;
    for (size_t i = 0; i < call->arguments.count && doc_poll(context); i++) {
        struct doc_list other = doc_set_of(context, array_argument(call, i));
        if (is(call, "$setUnion")) {
            for (size_t k = 0; k < other.count && doc_poll_at(context, k); k++)
                doc_list_add(context, &result, other.entries[k].value);
            continue;
        }
        size_t count = result.count;
        result = i == 0 ? other : select_by(context, result, other, !is(call, "$setDifference $setIsSubset"));
        equal &= i == 0 || (result.count == count && other.count == count);
    }
    if (is(call, "$setEquals $setIsSubset")) return bson_bool(is(call, "$setEquals") ? equal : result.count == 0);
    return doc_array_of(context, doc_set_of(context, result));
}

struct bson operator_elements_true(const struct operator_call *call)
{
    struct doc_list elements = array_argument(call, 0);
    bool deciding = is(call, "$anyElementTrue");
    for (size_t i = 0; i < elements.count; i++)
        if (bson_is_true(elements.entries[i].value) == deciding) return bson_bool(deciding);
    return bson_bool(!deciding);
}

struct bson operator_object_to_array(const struct operator_call *call)
{
    if (argument(call, 0).type != BSON_DOCUMENT) return mismatch(call, argument(call, 0));
    struct doc_builder array = doc_begin(call->context, BSON_ARRAY);
    for (struct bson_field field = bson_fields(argument(call, 0)); bson_next(&field) && doc_poll(call->context);) {
        struct doc_builder pair = doc_begin(call->context, BSON_DOCUMENT);
        doc_put_text(&pair, "k", field.name);
        doc_put(&pair, "v", field.value);
        doc_append(&array, doc_end(&pair));
    }
    return doc_end(&array);
}

struct bson operator_array_to_object(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    struct doc_list pairs = array_argument(call, 0);
    enum bson_type shape = pairs.count != 0 ? pairs.entries[0].value.type : BSON_MISSING;
    for (size_t i = 0; i < pairs.count && doc_poll(context); i++) {
        struct bson pair = pairs.entries[i].value, key = bson_get(pair, shape == BSON_ARRAY ? "0" : "k");
        struct bson value = bson_get(pair, shape == BSON_ARRAY ? "1" : "v");
        if (pair.type != shape || bson_count(pair) != 2 || value.type == BSON_MISSING || key.type != BSON_STRING ||
            strlen(bson_text(key)) != bson_string(key).n)
            doc_fail(context, DOC_BAD_VALUE, "$arrayToObject takes pairs of a name and a value, all of one form");
        pairs.entries[i].value = doc_of(context, bson_text(key), value);
    }
    return expression_accumulate(context, "$mergeObjects", pairs);
}
