/* vector.c - the formats and casts of vector and halfvec.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/vector.h"

#include <math.h>

#include "scalar/value/array.h"
#include "scalar/value/sparse_vector.h"

enum { HALF_SIGN = 0x8000, HALF_INFINITY = 0x7c00, HALF_BYTES = 2 };

static const char *name_of(uint32_t type) { return type_info(type)->name; }

/* ---- floats of 16 bits ---- */

static float half_to_float(uint16_t half)
{
    uint32_t size = half & (HALF_SIGN - 1u), bits = (size << 13) + ((127u - 15) << 23);
    float number;
    memcpy(&number, &bits, sizeof number);
    if (size < 0x400) number = (float)size * 0x1p-24f;
    if (size >= HALF_INFINITY) number = size == HALF_INFINITY ? INFINITY : NAN;
    return (half & HALF_SIGN) != 0 ? -number : number;
}

/* A tie is rounded to the even neighbour. */
static uint16_t half_of_float(float number)
{
    float size = fabsf(number);
    uint32_t bits, half = HALF_INFINITY;
    memcpy(&bits, &size, sizeof bits);
    if (size < 0x1p-14f) half = (uint32_t)rintf(size * 0x1p24f);
    else if (size < 65520) half = (bits - ((127u - 15) << 23) + 0xfff + (bits >> 13 & 1)) >> 13;
    return (uint16_t)(number < 0 && half != 0 ? half | HALF_SIGN : half);
}

static uint16_t half_at(struct value halves, size_t position)
{
    uint16_t stored = get_be16(halves.p + position * HALF_BYTES);
    return (uint16_t)((stored & HALF_SIGN) != 0 ? stored ^ HALF_SIGN : ~stored);
}

static size_t count_of(uint32_t type, struct value value)
{
    return type == TYPE_HALFVEC ? value.n / HALF_BYTES : vector_count(value);
}

static float element_of(uint32_t type, struct value value, size_t position)
{
    return type == TYPE_HALFVEC ? half_to_float(half_at(value, position)) : vector_at(value, position);
}

float vector_round(uint32_t type, double number)
{
    return type == TYPE_HALFVEC ? half_to_float(half_of_float((float)number)) : (float)number;
}

struct value vector_widen(struct arena *arena, uint32_t type, struct value value)
{
    if (type != TYPE_HALFVEC) return value;
    size_t count = count_of(type, value);
    float *elements = arena_alloc(arena, count * sizeof *elements);
    for (size_t i = 0; i < count; i++) elements[i] = half_to_float(half_at(value, i));
    return value_bytes(bytes_of(elements, count * sizeof *elements));
}

bool vector_narrow(struct sql_context *context, uint32_t type, struct value *value)
{
    if (type != TYPE_HALFVEC) return true;
    size_t count = vector_count(*value);
    uint8_t *halves = arena_alloc(context->arena, count * HALF_BYTES);
    for (size_t i = 0; i < count; i++) {
        uint16_t half = half_of_float(vector_at(*value, i));
        if ((half & HALF_INFINITY) == HALF_INFINITY)
            return sql_fail(context->error, "22003", "\"%g\" is out of range for type halfvec", vector_at(*value, i));
        put_be16(halves + i * HALF_BYTES, (uint16_t)((half & HALF_SIGN) != 0 ? ~half : half | HALF_SIGN));
    }
    *value = value_bytes(bytes_of(halves, count * HALF_BYTES));
    return true;
}

/* ---- both types ---- */

static bool check_count(struct sql_context *context, uint32_t type, size_t count)
{
    if (count == 0) return sql_fail(context->error, "22000", "%s must have at least 1 dimension", name_of(type));
    return count <= VECTOR_ELEMENTS_MAX || type == TYPE_SPARSEVEC ||
           sql_fail(context->error, "54000", "%s cannot have more than %d dimensions", name_of(type),
                    VECTOR_ELEMENTS_MAX);
}

float *vector_new(struct sql_context *context, uint32_t type, size_t count, struct value *out)
{
    if (!check_count(context, type, count)) return NULL;
    float *elements = ARENA_ARRAY(context->arena, float, count);
    *out = value_bytes(bytes_of(elements, count * sizeof *elements));
    return elements;
}

int vector_compare(struct value a, struct value b)
{
    for (size_t i = 0; i < vector_count(a) && i < vector_count(b); i++)
        if (vector_at(a, i) != vector_at(b, i)) return vector_at(a, i) < vector_at(b, i) ? -1 : 1;
    return (a.n > b.n) - (a.n < b.n);
}

bool vector_check_element(struct sql_context *context, uint32_t type, double number)
{
    return isfinite((float)number) || sql_fail(context->error, "22000", "%s not allowed in %s",
                                               isnan(number) ? "NaN" : "infinite value", name_of(type));
}

/* It is read as a double, because clients send those, and one that is too small for a float means 0. */
bool vector_parse_element(struct sql_context *context, uint32_t type, struct bytes text, struct bytes item, float *out)
{
    struct value number;
    if (!float_parse(context, TYPE_FLOAT8, item, &number)) return fail_input_syntax(context, type, text);
    *out = (float)number.f;
    if (isfinite(number.f) && !isfinite(*out))
        return sql_fail(context->error, "22003", "\"%.*s\" is out of range for type %s", SHOWN(item), name_of(type));
    return vector_check_element(context, type, number.f);
}

static bool vector_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct bytes list = text_trim(text);
    if (list.n < 2 || list.p[0] != '[' || list.p[list.n - 1] != ']') return fail_input_syntax(context, type, text);
    list = text_trim(bytes_of(list.p + 1, list.n - 2));
    size_t count = list.n != 0;
    for (size_t i = 0; i < list.n; i++) count += list.p[i] == ',';
    float *elements = vector_new(context, type, count, out);
    for (size_t i = 0; elements != NULL && i < count; i++) {
        const uint8_t *comma = memchr(list.p, ',', list.n);
        struct bytes item = bytes_of(list.p, comma != NULL ? (size_t)(comma - list.p) : list.n);
        if (!vector_parse_element(context, type, text, item, &elements[i])) return false;
        list = text_from(list, item.n + (comma != NULL));
    }
    return elements != NULL && vector_narrow(context, type, out);
}

static bool vector_format(struct sql_context *context, uint32_t type, struct value vector, struct buf *out)
{
    for (size_t i = 0; i < count_of(type, vector); i++) {
        buf_put_u8(out, i == 0 ? '[' : ',');
        float_format(TYPE_FLOAT4, element_of(type, vector, i), 1, out);
    }
    buf_put_u8(out, ']');
    return true;
}

static bool vector_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    size_t count = reader_be16(in);
    if (reader_be16(in) != 0) return sql_fail(context->error, "22000", "the unused field of a vector must be 0");
    float *elements = vector_new(context, type, count, out);
    for (size_t i = 0; elements != NULL && i < count; i++) {
        if (type == TYPE_HALFVEC) elements[i] = half_to_float(reader_be16(in));
        else put_u32((uint8_t *)&elements[i], reader_be32(in));
        if (!vector_check_element(context, type, elements[i])) return false;
    }
    return elements != NULL && vector_narrow(context, type, out);
}

static bool vector_send(struct sql_context *context, uint32_t type, struct value vector, struct buf *out)
{
    buf_put_be32(out, (uint32_t)count_of(type, vector) << 16);
    for (size_t i = 0; i < count_of(type, vector); i++) {
        if (type == TYPE_HALFVEC) buf_put_be16(out, half_at(vector, i));
        else buf_put_be32(out, get_u32(vector.p + i * sizeof(float)));
    }
    return true;
}

bool vector_of_array(struct sql_context *context, uint32_t from, uint32_t to, struct value array, struct value *out)
{
    if (array_shape(array).dimensions > 1) return sql_fail(context->error, "22000", "array must be 1-D");
    float *elements = vector_new(context, to, array_count(array), out);
    uint32_t element_type = type_element(from);
    for (size_t i = 0; elements != NULL && i < vector_count(*out); i++) {
        struct value number = array_at(array, i);
        if (number.null) return sql_fail(context->error, "22004", "array must not contain nulls");
        if (!value_cast(context, element_type, TYPE_FLOAT8, -1, CAST_EXPLICIT, number, &number) ||
            !vector_check_element(context, to, number.f))
            return false;
        elements[i] = (float)number.f;
    }
    return elements != NULL;
}

static bool vector_of_sparse(struct sql_context *context, uint32_t to, struct value sparse, struct value *out)
{
    float *elements = vector_new(context, to, sparse_dimensions(sparse), out);
    for (size_t i = 0; elements != NULL && i < sparse_count(sparse); i++)
        elements[sparse_at(sparse, i).position] = sparse_at(sparse, i).number;
    return elements != NULL;
}

static bool vector_convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier,
                           struct value value, struct value *out)
{
    if (from == TYPE_SPARSEVEC) return vector_of_sparse(context, to, value, out) && vector_narrow(context, to, out);
    if (!type_is_vector(from)) return vector_of_array(context, from, to, value, out) && vector_narrow(context, to, out);
    *out = value = vector_widen(context->arena, from, value);
    if (type_is_vector(to)) return vector_narrow(context, to, out);
    struct value *items = ARENA_ARRAY(context->arena, struct value, vector_count(value));
    for (size_t i = 0; i < vector_count(value); i++) items[i] = value_float(vector_at(value, i));
    return array_make(context, TYPE_FLOAT4, items, vector_count(value), out);
}

static bool vector_fit(struct sql_context *context, uint32_t type, int32_t modifier, bool is_explicit,
                       struct value *value)
{
    return count_of(type, *value) == (size_t)modifier ||
           sql_fail(context->error, "22000", "expected %d dimensions, not %zu", modifier, count_of(type, *value));
}

const struct type_io vector_io = {vector_parse,
                                  vector_format,
                                  vector_receive,
                                  vector_send,
                                  .convert = vector_convert,
                                  .fit = vector_fit,
                                  .modifier_max = VECTOR_ELEMENTS_MAX};
