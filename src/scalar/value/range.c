/* range.c - the order and the stored form of ranges.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The elements of all six built-in range types are integers or numerics in memory, which compare with each other. So a
 * range needs no tag for its element type. Users' ranges of other types keep to that: a float becomes the shortest decimal that
 * gives it back, and a string of bytes a number with three digits for each byte.
 *
 * A range is a multirange with at most one member, so one implementation serves both. */
#include "scalar/value/range.h"

#include <stdlib.h>

#include "scalar/value/added_types.h"
#include "scalar/value/datetime.h"
#include "scalar/value/numeric.h"
#include "scalar/value/scalar.h"

enum { LOWER_INCLUSIVE = 1, UPPER_INCLUSIVE = 2 };

/* A position in this list is part of the oid of a user's range type, and so never changes. */
enum { ELEMENT_TYPES_MAX = 32, OIDS_PER_RANGE = 4 };
static const uint32_t element_types[ELEMENT_TYPES_MAX] = {
    TYPE_INT2, TYPE_INT4, TYPE_INT8,    TYPE_NUMERIC,   TYPE_FLOAT4,      TYPE_FLOAT8,
    TYPE_DATE, TYPE_TIME, TYPE_TIMETZ,  TYPE_TIMESTAMP, TYPE_TIMESTAMPTZ, TYPE_UUID,
    TYPE_INET, TYPE_CIDR, TYPE_MACADDR, TYPE_MACADDR8,  TYPE_OID};

uint32_t range_type_for(uint32_t element_type, uint32_t number)
{
    for (uint32_t i = 0; i < ELEMENT_TYPES_MAX; i++)
        if (element_types[i] == element_type)
            return TYPE_FIRST_RANGE +
                   (number * ELEMENT_TYPES_MAX + i) * OIDS_PER_RANGE % (TYPE_AFTER_RANGES - TYPE_FIRST_RANGE);
    return TYPE_NONE;
}

/* So many bytes lie before the decimal point. Each is written as its value plus one, so that the end sorts first. */
enum { WHOLE_BYTES = 5 };

bool range_point_of(struct sql_context *context, uint32_t element_type, struct value element, struct value *out)
{
    enum representation representation = type_representation(element_type);
    *out = element;
    if (element.null || representation == REPR_INTEGER || representation == REPR_NUMERIC) return true;
    struct buf digits = {0};
    if (representation == REPR_FLOAT) float_format(element_type, element.f, 1, &digits);
    for (size_t i = 0; representation == REPR_BYTES && i < element.n; i++)
        buf_printf(&digits, "%s%03d", i == WHOLE_BYTES ? "." : "", element.p[i] + 1);
    bool ok = numeric_parse(context, buf_view(&digits), out);
    buf_deinit(&digits);
    return ok;
}

bool range_element_of(struct sql_context *context, uint32_t element_type, struct value point, struct value *out)
{
    enum representation representation = type_representation(element_type);
    struct buf bytes = {0};
    *out = point;
    if (point.null || representation == REPR_INTEGER || representation == REPR_NUMERIC) return true;
    if (representation == REPR_FLOAT) {
        numeric_format(point, &bytes);
        bool ok = float_parse(context, element_type, buf_view(&bytes), out);
        buf_deinit(&bytes);
        return ok;
    }
    for (int power = 3 * WHOLE_BYTES - 1, last = numeric_last_power(point); power >= last; power -= 3)
        buf_put_u8(&bytes, (uint8_t)(numeric_digit(point, power) * 100 + numeric_digit(point, power - 1) * 10 +
                                     numeric_digit(point, power - 2) - 1));
    return value_from_buf(context, true, &bytes, out);
}

const struct range_kind *range_kind_find(uint32_t type, struct range_kind *space)
{
    if (type_is_user_range(type)) { /* a client may name any oid, so each has an element type */
        uint32_t range = type - type % OIDS_PER_RANGE,
                 element = element_types[type / OIDS_PER_RANGE % ELEMENT_TYPES_MAX];
        *space = (struct range_kind){range, range + 2, element != TYPE_NONE ? element : TYPE_NUMERIC};
        return space;
    }
    static const struct range_kind kinds[] = {
        {TYPE_INT4RANGE, TYPE_INT4MULTIRANGE, TYPE_INT4},  {TYPE_INT8RANGE, TYPE_INT8MULTIRANGE, TYPE_INT8},
        {TYPE_NUMRANGE, TYPE_NUMMULTIRANGE, TYPE_NUMERIC}, {TYPE_DATERANGE, TYPE_DATEMULTIRANGE, TYPE_DATE},
        {TYPE_TSRANGE, TYPE_TSMULTIRANGE, TYPE_TIMESTAMP}, {TYPE_TSTZRANGE, TYPE_TSTZMULTIRANGE, TYPE_TIMESTAMPTZ}};
    for (size_t i = 0; type >= TYPE_INT4RANGE && i < sizeof kinds / sizeof *kinds; i++)
        if (kinds[i].range == type || kinds[i].multirange == type) return &kinds[i];
    return NULL;
}

/* -1 before all values, 1 after all of them, else 0. */
static int side_of(struct bound bound) { return !bound.value.null ? 0 : bound.is_lower ? -1 : 1; }
/* -1 just before its value, 1 just after it, else 0. */
static int offset_of(struct bound bound) { return bound.inclusive ? 0 : bound.is_lower ? 1 : -1; }

int bound_compare(struct bound a, struct bound b)
{
    if (a.value.null || b.value.null) return side_of(a) - side_of(b);
    int order = value_compare_as(REPR_NUMERIC, a.value, b.value);
    return order != 0 ? order : offset_of(a) - offset_of(b);
}

bool bounds_meet(struct bound upper, struct bound lower)
{
    return !upper.value.null && !lower.value.null && upper.inclusive != lower.inclusive &&
           value_compare_as(REPR_NUMERIC, upper.value, lower.value) == 0;
}

bool range_next(struct reader *in, struct range *out)
{
    if (reader_left(in) == 0) return false;
    uint8_t flags = reader_u8(in);
    *out = (struct range){{.inclusive = (flags & LOWER_INCLUSIVE) != 0, .is_lower = true},
                          {.inclusive = (flags & UPPER_INCLUSIVE) != 0}};
    return value_decode(NULL, TYPE_NUMERIC, in, &out->lower.value) &&
           value_decode(NULL, TYPE_NUMERIC, in, &out->upper.value);
}

void ranges_add(struct arena *arena, struct ranges *list, struct range range)
{
    if (bound_compare(range.lower, range.upper) > 0) return;
    list->items = arena_grow(arena, list->items, list->count, sizeof range);
    list->items[list->count++] = range;
}

struct ranges ranges_of(struct arena *arena, struct value value)
{
    struct ranges list = {0};
    struct reader in = reader_of(value_view(value));
    for (struct range range; range_next(&in, &range);) ranges_add(arena, &list, range);
    return list;
}

static bool make_canonical(struct sql_context *context, uint32_t type, struct bound *bound)
{
    if (bound->value.null) bound->inclusive = false;
    if (bound->value.null || bound->inclusive == bound->is_lower) return true;
    if (!type_is_integer(type) && (type != TYPE_DATE || !date_is_finite(bound->value.i))) return true;
    bound->inclusive = bound->is_lower;
    if (type == TYPE_DATE) return date_result(context, bound->value.i + 1, &bound->value);
    if (bound->value.i == INT64_MAX) return fail_integer_range(context, type);
    return integer_result(context, type, bound->value.i + 1, &bound->value);
}

bool ranges_add_given(struct sql_context *context, uint32_t range_type, struct ranges *list, struct range range)
{
    uint32_t element_type = range_kind_of(range_type)->element;
    if (!range_point_of(context, element_type, range.lower.value, &range.lower.value) ||
        !range_point_of(context, element_type, range.upper.value, &range.upper.value))
        return false;
    if (type_is_user_range(range_type)) element_type = TYPE_NUMERIC; /* it has no canonical form */
    range.lower.is_lower = true;
    if (!range.lower.value.null && value_compare_as(REPR_NUMERIC, range.lower.value, range.upper.value) > 0)
        return sql_fail(context->error, "22000", "range lower bound must be less than or equal to range upper bound");
    if (bound_compare(range.lower, range.upper) > 0) return true;
    if (!make_canonical(context, element_type, &range.lower) || !make_canonical(context, element_type, &range.upper))
        return false;
    ranges_add(context->arena, list, range);
    return true;
}

static int compare_ranges(const void *a, const void *b)
{
    const struct range *left = a, *right = b;
    int order = bound_compare(left->lower, right->lower);
    return order != 0 ? order : bound_compare(left->upper, right->upper);
}

void ranges_normalize(struct ranges *list)
{
    if (list->count < 2) return;
    qsort(list->items, list->count, sizeof *list->items, compare_ranges);
    struct range *last = list->items;
    for (size_t i = 1; i < list->count; i++) {
        struct range next = list->items[i];
        if (bound_compare(last->upper, next.lower) < 0 && !bounds_meet(last->upper, next.lower)) *++last = next;
        else if (bound_compare(last->upper, next.upper) <= 0) last->upper = next.upper;
    }
    list->count = (size_t)(last - list->items) + 1;
}

bool ranges_make(struct sql_context *context, struct ranges normalized, struct value *out)
{
    struct buf bytes = {0};
    for (size_t i = 0; i < normalized.count; i++) {
        const struct range *range = &normalized.items[i];
        buf_put_u8(&bytes,
                   (range->lower.inclusive ? LOWER_INCLUSIVE : 0) | (range->upper.inclusive ? UPPER_INCLUSIVE : 0));
        value_encode(TYPE_NUMERIC, range->lower.value, &bytes);
        value_encode(TYPE_NUMERIC, range->upper.value, &bytes);
    }
    return value_from_buf(context, true, &bytes, out);
}

int ranges_compare(struct value a, struct value b)
{
    struct reader in_a = reader_of(value_view(a)), in_b = reader_of(value_view(b));
    for (;;) {
        struct range left, right;
        bool has_left = range_next(&in_a, &left), has_right = range_next(&in_b, &right);
        if (!has_left || !has_right) return has_left - has_right;
        int order = compare_ranges(&left, &right);
        if (order != 0) return order;
    }
}

uint64_t ranges_hash(struct value value, uint64_t seed)
{
    struct reader in = reader_of(value_view(value));
    for (struct range range; range_next(&in, &range);)
        seed = value_hash_as(REPR_NUMERIC, range.upper.value, value_hash_as(REPR_NUMERIC, range.lower.value, seed));
    return seed;
}

/* Each bound is the key of a numeric, in which no bound is a NULL that sorts first or last, and a byte for its offset. */
void ranges_put_key(struct value value, struct buf *out)
{
    struct reader in = reader_of(value_view(value));
    for (struct range range; range_next(&in, &range);) {
        value_encode_key(TYPE_NUMERIC, range.lower.value, KEY_NULLS_FIRST, out);
        buf_put_u8(out, (uint8_t)(2 + offset_of(range.lower)));
        value_encode_key(TYPE_NUMERIC, range.upper.value, 0, out);
        buf_put_u8(out, (uint8_t)(2 + offset_of(range.upper)));
    }
}
