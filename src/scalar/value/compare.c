/* compare.c - the order of values, and a hash that agrees with it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "base/hash.h"
#include "scalar/value/array.h"
#include "scalar/value/citext.h"
#include "scalar/value/cube.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"
#include "scalar/value/range.h"
#include "scalar/value/scalar.h"
#include "scalar/value/vector.h"

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

static int compare_arrays(struct value a, struct value b)
{
    struct array_shape left = array_shape(a), right = array_shape(b);
    enum representation representation = type_representation(left.element_type);
    size_t count_a = array_count(a), count_b = array_count(b);
    int order = 0;
    for (size_t i = 0; i < count_a && i < count_b && order == 0; i++)
        order = value_compare_as(representation, array_at(a, i), array_at(b, i));
    if (order == 0) order = ORDER(count_a, count_b);
    if (order == 0) order = ORDER(left.dimensions, right.dimensions);
    for (int i = 0; i < left.dimensions && order == 0; i++) order = ORDER(left.length[i], right.length[i]);
    for (int i = 0; i < left.dimensions && order == 0; i++) order = ORDER(left.lower[i], right.lower[i]);
    return order;
}

/* The binder cannot see the types of a record's fields, so fields that do not compare are ordered by their kind. */
static int compare_records(struct value a, struct value b)
{
    size_t count_a = record_count(a), count_b = record_count(b);
    for (size_t i = 0; i < count_a && i < count_b; i++) {
        uint32_t type_a = record_type_at(a, i), type_b = record_type_at(b, i);
        struct value field_a = record_at(a, i), field_b = record_at(b, i);
        enum representation kind = type_representation(type_a);
        int order = field_a.null || field_b.null ? 0 : ORDER(kind, type_representation(type_b));
        if (order == 0 && kind == REPR_ARRAY && !field_a.null && !field_b.null)
            order = ORDER(type_representation(array_element_type(field_a)),
                          type_representation(array_element_type(field_b)));
        if (order == 0) order = value_compare_as(kind, field_a, field_b);
        if (order != 0) return order;
    }
    return ORDER(count_a, count_b);
}

int value_compare_as(enum representation representation, struct value a, struct value b)
{
    if (a.null || b.null) return a.null - b.null;
    switch (representation) {
    case REPR_INTEGER: return ORDER(a.i, b.i);
    case REPR_FLOAT: return isnan(a.f) || isnan(b.f) ? (isnan(a.f) != 0) - (isnan(b.f) != 0) : ORDER(a.f, b.f);
    case REPR_NUMERIC: return numeric_compare(a, b);
    case REPR_BYTES: return bytes_compare(value_view(a), value_view(b));
    case REPR_PADDED: return bytes_compare(text_without_padding(value_view(a)), text_without_padding(value_view(b)));
    case REPR_INTERVAL: return ORDER(interval_span(interval_of(a)), interval_span(interval_of(b)));
    case REPR_JSONB: return jsonb_compare(value_view(a), value_view(b));
    case REPR_ARRAY: return compare_arrays(a, b);
    case REPR_RECORD: return compare_records(a, b);
    case REPR_CASELESS: return citext_compare(value_view(a), value_view(b));
    case REPR_CUBE: return cube_compare(a, b);
    case REPR_RANGE: return ranges_compare(a, b);
    case REPR_VECTOR: return vector_compare(a, b);
    }
    return 0;
}

static uint64_t hash_word(uint64_t word, uint64_t seed) { return hash_u64(word ^ (seed * 0x9e3779b97f4a7c15u)); }

/* A whole number hashes as the integer does. */
static uint64_t hash_float(double f, uint64_t seed)
{
    if (f >= -0x1p63 && f < 0x1p63 && f == (double)(int64_t)f) return hash_word((uint64_t)(int64_t)f, seed);
    return hash_word(isnan(f) ? UINT64_MAX / 3 : (uint64_t)value_float(f).i, seed);
}

static uint64_t hash_jsonb(struct bytes node, uint64_t seed)
{
    if (jsonb_kind(node) == JSON_KIND_NUMBER) return value_hash_as(REPR_NUMERIC, jsonb_number(node), seed);
    if (!jsonb_is_container(node)) return hash64(node, seed);
    seed = hash_word(jsonb_kind(node), seed);
    for (size_t i = 0; i < jsonb_count(node); i++)
        seed = hash_jsonb(jsonb_at(node, i), hash64(jsonb_key_at(node, i), seed));
    return seed;
}

uint64_t value_hash_as(enum representation representation, struct value value, uint64_t seed)
{
    int64_t whole;
    if (value.null) return hash_word(UINT64_MAX / 5, seed);
    switch (representation) {
    case REPR_INTEGER: return hash_word((uint64_t)value.i, seed);
    case REPR_FLOAT: return hash_float(value.f, seed);
    case REPR_NUMERIC:
        return numeric_as_int64(value, &whole) ? hash_word((uint64_t)whole, seed)
                                               : hash_float(numeric_to_double(value), seed);
    case REPR_BYTES:
    case REPR_PADDED: return hash64(text_without_padding(value_view(value)), seed);
    case REPR_INTERVAL: return hash_word((uint64_t)interval_span(interval_of(value)), seed);
    case REPR_JSONB: return hash_jsonb(value_view(value), seed);
    case REPR_ARRAY:
        representation = type_representation(array_element_type(value));
        for (size_t i = 0; i < array_count(value); i++) seed = value_hash_as(representation, array_at(value, i), seed);
        break;
    case REPR_RECORD:
        for (size_t i = 0; i < record_count(value); i++)
            seed = value_hash(record_type_at(value, i), record_at(value, i), seed);
        break;
    case REPR_CASELESS:
        for (size_t at = 0; at < value.n;) seed = hash_word(citext_next(value_view(value), &at), seed);
        break;
    case REPR_CUBE:
        for (size_t i = 0; i < cube_dimensions(value); i++)
            seed = hash_float(cube_high(value, i), hash_float(cube_low(value, i), seed));
        break;
    case REPR_RANGE: seed = ranges_hash(value, seed); break;
    case REPR_VECTOR:
        for (size_t i = 0; i < vector_count(value); i++) seed = hash_float(vector_at(value, i), seed);
        break;
    }
    return hash_u64(seed);
}
