/* vector.c - the formats and casts of vectors.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/vector.h"

#include <math.h>

#include "scalar/value/array.h"
#include "scalar/value/type_io.h"

enum { DIMENSIONS_MAX = 16000 };

float *vector_new(struct sql_context *context, size_t count, struct value *out)
{
    if (count == 0) sql_error_set(context->error, "22000", "vector must have at least 1 dimension");
    if (count > DIMENSIONS_MAX)
        sql_error_set(context->error, "54000", "vector cannot have more than %d dimensions", DIMENSIONS_MAX);
    if (count == 0 || count > DIMENSIONS_MAX) return NULL;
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

static bool set_element(struct sql_context *context, float *element, double number)
{
    *element = (float)number;
    return isfinite(*element) ||
           sql_fail(context->error, "22000", "%s not allowed in vector", isnan(number) ? "NaN" : "infinite value");
}

static bool vector_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct bytes list = text_trim(text);
    if (list.n < 2 || list.p[0] != '[' || list.p[list.n - 1] != ']') return fail_input_syntax(context, type, text);
    list = text_trim(bytes_of(list.p + 1, list.n - 2));
    size_t count = list.n != 0;
    for (size_t i = 0; i < list.n; i++) count += list.p[i] == ',';
    float *elements = vector_new(context, count, out);
    for (size_t i = 0; elements != NULL && i < count; i++) {
        const uint8_t *comma = memchr(list.p, ',', list.n);
        struct bytes item = bytes_of(list.p, comma != NULL ? (size_t)(comma - list.p) : list.n);
        struct value number;
        /* Read as a double, because clients send those, and one that is too small for a float means 0. */
        if (!float_parse(context, TYPE_FLOAT8, item, &number)) return fail_input_syntax(context, type, text);
        if (isfinite(number.f) && !isfinite((float)number.f))
            return sql_fail(context->error, "22003", "\"%.*s\" is out of range for type vector", SHOWN(item));
        if (!set_element(context, &elements[i], number.f)) return false;
        list = text_from(list, item.n + (comma != NULL));
    }
    return elements != NULL;
}

static bool vector_format(struct sql_context *context, uint32_t type, struct value vector, struct buf *out)
{
    for (size_t i = 0; i < vector_count(vector); i++) {
        buf_put_u8(out, i == 0 ? '[' : ',');
        float_format(TYPE_FLOAT4, vector_at(vector, i), 1, out);
    }
    buf_put_u8(out, ']');
    return true;
}

static bool vector_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    size_t count = reader_be16(in);
    if (reader_be16(in) != 0) return sql_fail(context->error, "22000", "the unused field of a vector must be 0");
    float *elements = vector_new(context, count, out);
    for (size_t i = 0; elements != NULL && i < count; i++) {
        uint32_t bits = reader_be32(in);
        memcpy(&elements[i], &bits, sizeof bits);
        if (!set_element(context, &elements[i], elements[i])) return false;
    }
    return elements != NULL;
}

static bool vector_send(struct sql_context *context, uint32_t type, struct value vector, struct buf *out)
{
    buf_put_be32(out, (uint32_t)vector_count(vector) << 16);
    for (size_t i = 0; i < vector_count(vector); i++) buf_put_be32(out, get_u32(vector.p + i * sizeof(float)));
    return true;
}

static bool vector_convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier,
                           struct value value, struct value *out)
{
    if (from == TYPE_VECTOR) {
        struct value *items = ARENA_ARRAY(context->arena, struct value, vector_count(value));
        for (size_t i = 0; i < vector_count(value); i++) items[i] = value_float(vector_at(value, i));
        return array_make(context, TYPE_FLOAT4, items, vector_count(value), out);
    }
    if (array_shape(value).dimensions > 1) return sql_fail(context->error, "22000", "array must be 1-D");
    float *elements = vector_new(context, array_count(value), out);
    for (size_t i = 0; elements != NULL && i < array_count(value); i++) {
        struct value number = array_at(value, i);
        if (number.null) return sql_fail(context->error, "22004", "array must not contain nulls");
        if (!value_cast(context, type_element(from), TYPE_FLOAT8, -1, CAST_EXPLICIT, number, &number) ||
            !set_element(context, &elements[i], number.f))
            return false;
    }
    return elements != NULL;
}

static bool vector_fit(struct sql_context *context, uint32_t type, int32_t modifier, bool is_explicit,
                       struct value *value)
{
    return vector_count(*value) == (size_t)modifier ||
           sql_fail(context->error, "22000", "expected %d dimensions, not %zu", modifier, vector_count(*value));
}

const struct type_io vector_io = {vector_parse,
                                  vector_format,
                                  vector_receive,
                                  vector_send,
                                  .convert = vector_convert,
                                  .fit = vector_fit,
                                  .modifier_max = DIMENSIONS_MAX};
