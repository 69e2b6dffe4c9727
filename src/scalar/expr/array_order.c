/* array_order.c - sorts, reverses, shuffles and samples the first dimension of an array.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It is in this folder because a volatile function stays on the event loop, unless it calls heavy_run itself. */
#include "base/hash.h"
#include "base/status.h"
#include "scalar/expr/heavy.h"
#include "scalar/func/registry.h"
#include "scalar/func/support.h"

enum { WORK_PER_COMPARISON = 32 };

/* An item is an element, or in several dimensions a sub-array of `width` elements. */
struct items {
    struct value array;
    size_t count, width;
    uint32_t *order;
};

static size_t item_count(struct value array)
{
    return array_count(array) != 0 ? (size_t)array_shape(array).length[0] : 0;
}

static struct items items_of(struct arena *arena, struct value array)
{
    size_t count = item_count(array);
    struct items items = {array, count, count != 0 ? array_count(array) / count : 0,
                          ARENA_ARRAY(arena, uint32_t, count)};
    for (uint32_t i = 0; i < count; i++) items.order[i] = i;
    return items;
}

static bool make_array(struct sql_context *context, struct items items, bool keeps_lower_bound, struct value *out)
{
    struct array_shape shape = array_shape(items.array);
    if (items.count == 0) return array_make(context, shape.element_type, NULL, 0, out);
    struct value *elements = ARENA_ARRAY(context->arena, struct value, items.count * items.width);
    for (size_t i = 0; i < items.count; i++)
        for (size_t k = 0; k < items.width; k++)
            elements[i * items.width + k] = array_at(items.array, items.order[i] * items.width + k);
    shape.length[0] = (int32_t)items.count;
    if (!keeps_lower_bound) shape.lower[0] = 1;
    return array_make_shaped(context, &shape, elements, out);
}

static bool reverse(struct call *call, const struct value *args, struct value *out)
{
    struct items items = items_of(call->context->arena, args[0]);
    for (size_t i = 0; i < items.count; i++) items.order[i] = (uint32_t)(items.count - 1 - i);
    return make_array(call->context, items, true, out);
}

struct sorting {
    const struct value *keys;
    enum representation representation;
    size_t width;
    bool is_flat, descending, nulls_first;
};

static bool comes_before(const struct sorting *by, size_t first, size_t second)
{
    const struct value *a = by->keys + first * by->width, *b = by->keys + second * by->width;
    if (by->is_flat && a->null != b->null) return a->null == by->nulls_first;
    int order = 0;
    for (size_t i = 0; i < by->width && order == 0; i++) order = value_compare_as(by->representation, a[i], b[i]);
    return by->descending ? order > 0 : order < 0;
}

/* A merge sort, which unlike qsort can be cancelled. */
static bool sort_range(struct sql_context *context, const struct sorting *by, uint32_t *order, uint32_t *spare,
                       size_t count)
{
    size_t half = count / 2;
    if (half == 0) return true;
    if (!sort_range(context, by, order, spare, half) || !sort_range(context, by, order + half, spare, count - half))
        return false;
    memcpy(spare, order, half * sizeof *order);
    for (size_t left = 0, right = half, next = 0; left < half; next++)
        order[next] = right < count && comes_before(by, order[right], spare[left]) ? order[right++] : spare[left++];
    return sql_work(context, count * WORK_PER_COMPARISON);
}

static bool sort(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    size_t declared = function_parameter_count(call->function);
    struct value keys = args[call->argument_count > declared ? declared : 0];
    struct items items = items_of(context->arena, args[0]);
    uint32_t type = array_element_type(keys);
    ASSERT(array_count(keys) == array_count(args[0]));
    if (items.count > 1 && !type_is_ordered(type))
        return sql_fail(context->error, "42883", "could not identify a comparison function for type %s",
                        type_format(context, type, -1));
    struct sorting by = {array_elements(context->arena, keys, 0),
                         type_representation(type),
                         items.width,
                         .is_flat = array_shape(args[0]).dimensions == 1,
                         .descending = declared > 1 && args[1].i != 0,
                         .nulls_first = declared > 1 && args[declared - 1].i != 0};
    return sort_range(context, &by, items.order, ARENA_ARRAY(context->arena, uint32_t, items.count), items.count) &&
           make_array(context, items, true, out);
}

struct drawing {
    struct value array, result;
    struct rng rng;
    size_t wanted;
    bool is_sample;
};

static bool draw(struct sql_context *context, void *ctx)
{
    struct drawing *drawing = ctx;
    struct items items = items_of(context->arena, drawing->array);
    for (size_t i = 0; i < drawing->wanted; i++) {
        size_t other = rng_between(&drawing->rng, i, items.count - 1);
        uint32_t chosen = items.order[other];
        items.order[other] = items.order[i];
        items.order[i] = chosen;
    }
    items.count = drawing->wanted;
    return make_array(context, items, !drawing->is_sample, &drawing->result);
}

static bool shuffle(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct drawing drawing = {args[0], .wanted = item_count(args[0]), .is_sample = call->argument_count == 2};
    if (drawing.is_sample && (uint64_t)args[1].i > drawing.wanted)
        return sql_fail(context->error, "22023", "sample size must be between 0 and %zu", drawing.wanted);
    if (drawing.is_sample) drawing.wanted = (size_t)args[1].i;
    if (context->hooks == NULL || context->hooks->random == NULL)
        return sql_unsupported(context->error, "a random value here");
    context->hooks->random(context, &drawing.rng, sizeof drawing.rng);
    return heavy_run_if_large(context, args[0].n, draw, &drawing) && give(out, drawing.result);
}

const struct function array_order_functions[] = {
    SQL_FUNCTION("array_reverse", reverse, TYPE_ANYARRAY, (TYPE_ANYARRAY)),
    SQL_FUNCTION("array_sort", sort, TYPE_ANYARRAY, (TYPE_ANYARRAY), .flags = FUNCTION_TAKES_KEYS),
    SQL_FUNCTION("array_sort", sort, TYPE_ANYARRAY, (TYPE_ANYARRAY, TYPE_BOOL), .flags = FUNCTION_TAKES_KEYS),
    SQL_FUNCTION("array_sort", sort, TYPE_ANYARRAY, (TYPE_ANYARRAY, TYPE_BOOL, TYPE_BOOL),
                 .flags = FUNCTION_TAKES_KEYS),
    SQL_FUNCTION("array_shuffle", shuffle, TYPE_ANYARRAY, (TYPE_ANYARRAY), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("array_sample", shuffle, TYPE_ANYARRAY, (TYPE_ANYARRAY, TYPE_INT4), .flags = FUNCTION_VOLATILE),
    {0},
};
