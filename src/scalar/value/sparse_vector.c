/* sparse_vector.c - the formats and casts of sparsevec.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/sparse_vector.h"

#include <stdlib.h>

enum { DIMENSIONS_MAX = 1000000000 };

static bool check_count(struct sql_context *context, size_t count)
{
    return count <= VECTOR_ELEMENTS_MAX ||
           sql_fail(context->error, "54000", "sparsevec cannot have more than %d non-zero elements",
                    VECTOR_ELEMENTS_MAX);
}

bool sparse_make(struct sql_context *context, int64_t dimensions, const struct sparse_element *elements, size_t count,
                 struct value *out)
{
    ASSERT(count <= VECTOR_ELEMENTS_MAX);
    if (dimensions < 1) return sql_fail(context->error, "22000", "sparsevec must have at least 1 dimension");
    if (dimensions > DIMENSIONS_MAX)
        return sql_fail(context->error, "54000", "sparsevec cannot have more than %d dimensions", DIMENSIONS_MAX);
    uint8_t *start = arena_alloc(context->arena, count * SPARSE_ELEMENT_BYTES + 4), *at = start;
    for (size_t i = 0; i < count; i++) {
        uint32_t position = elements[i].position, bits;
        if (position >= dimensions) return sql_fail(context->error, "22000", "sparsevec index out of bounds");
        if (i != 0 && position <= elements[i - 1].position)
            return sql_fail(context->error, "22000", "sparsevec indices must %s",
                            position == elements[i - 1].position ? "not contain duplicates" : "be in ascending order");
        if (elements[i].number == 0) continue;
        memcpy(&bits, &elements[i].number, sizeof bits);
        put_be32(at, elements[i].number < 0 ? position : ~position);
        put_be32(at + 4, elements[i].number < 0 ? ~bits : bits);
        at += SPARSE_ELEMENT_BYTES;
    }
    put_be32(at, SPARSE_END + (uint32_t)dimensions);
    *out = value_bytes(bytes_of(start, (size_t)(at + 4 - start)));
    return true;
}

/* Takes what precedes the separator, or all that is left. */
static struct bytes take_until(struct bytes *text, uint8_t separator)
{
    size_t length = 0;
    while (length < text->n && text->p[length] != separator) length++;
    struct bytes taken = text_trim(bytes_of(text->p, length));
    *text = text_from(*text, length + (length < text->n));
    return taken;
}

/* A negative number gives 0, and one that is too large INT32_MAX. */
static bool parse_count(struct bytes text, int64_t *out)
{
    bool negative = text.n != 0 && text.p[0] == '-';
    text = text_from(text, negative || (text.n != 0 && text.p[0] == '+'));
    *out = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '9') return false;
        if (!negative) *out = MIN(*out * 10 + (text.p[i] - '0'), INT32_MAX);
    }
    return text.n != 0;
}

static int by_position(const void *a, const void *b)
{
    const struct sparse_element *x = a, *y = b;
    return (x->position > y->position) - (x->position < y->position);
}

/* {1:0.5,3:2}/5 */
static bool sparse_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct bytes rest = text, list = take_until(&rest, '/');
    int64_t dimensions, position;
    if (list.n < 2 || list.p[0] != '{' || list.p[list.n - 1] != '}' || !parse_count(text_trim(rest), &dimensions))
        return fail_input_syntax(context, type, text);
    list = text_trim(bytes_of(list.p + 1, list.n - 2));
    size_t count = list.n != 0;
    for (size_t i = 0; i < list.n; i++) count += list.p[i] == ',';
    if (!check_count(context, count)) return false;
    struct sparse_element *elements = ARENA_ARRAY(context->arena, struct sparse_element, count + 1);
    for (size_t i = 0; i < count; i++) {
        struct bytes item = take_until(&list, ',');
        if (!parse_count(take_until(&item, ':'), &position)) return fail_input_syntax(context, type, text);
        elements[i].position = (uint32_t)(position - 1);
        if (!vector_parse_element(context, type, text, item, &elements[i].number)) return false;
    }
    qsort(elements, count, sizeof *elements, by_position);
    return sparse_make(context, dimensions, elements, count, out);
}

static bool sparse_format(struct sql_context *context, uint32_t type, struct value sparse, struct buf *out)
{
    buf_put_u8(out, '{');
    for (size_t i = 0; i < sparse_count(sparse); i++) {
        buf_printf(out, "%s%u:", i == 0 ? "" : ",", sparse_at(sparse, i).position + 1);
        float_format(TYPE_FLOAT4, sparse_at(sparse, i).number, 1, out);
    }
    buf_printf(out, "}/%zu", sparse_dimensions(sparse));
    return true;
}

static bool sparse_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    int32_t dimensions = (int32_t)reader_be32(in);
    size_t count = reader_be32(in);
    if (reader_be32(in) != 0) return sql_fail(context->error, "22000", "the unused field of a sparsevec must be 0");
    if (!check_count(context, count)) return false;
    struct sparse_element *elements = ARENA_ARRAY(context->arena, struct sparse_element, count + 1);
    for (size_t i = 0; i < count; i++) elements[i].position = reader_be32(in);
    for (size_t i = 0; i < count; i++) {
        uint32_t bits = reader_be32(in);
        memcpy(&elements[i].number, &bits, sizeof bits);
        if (!vector_check_element(context, type, elements[i].number)) return false;
        if (elements[i].number == 0 && !in->failed)
            return sql_fail(context->error, "22000", "the binary form of a sparsevec cannot contain zeros");
    }
    return sparse_make(context, dimensions, elements, in->failed ? 0 : count, out);
}

static bool sparse_send(struct sql_context *context, uint32_t type, struct value sparse, struct buf *out)
{
    buf_put_be32(out, (uint32_t)sparse_dimensions(sparse));
    buf_put_be32(out, (uint32_t)sparse_count(sparse));
    buf_put_be32(out, 0);
    for (size_t i = 0; i < sparse_count(sparse); i++) buf_put_be32(out, sparse_at(sparse, i).position);
    for (size_t i = 0; i < sparse_count(sparse); i++) {
        float number = sparse_at(sparse, i).number;
        buf_put_be32(out, get_u32((const uint8_t *)&number));
    }
    return true;
}

static bool sparse_convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier,
                           struct value value, struct value *out)
{
    ASSERT(to == TYPE_SPARSEVEC);
    if (type_is_vector(from)) value = vector_widen(context->arena, from, value);
    else if (!vector_of_array(context, from, to, value, &value)) return false;
    size_t count = 0;
    for (size_t i = 0; i < vector_count(value); i++) count += vector_at(value, i) != 0;
    if (!check_count(context, count)) return false;
    struct sparse_element *elements = ARENA_ARRAY(context->arena, struct sparse_element, count + 1), *next = elements;
    for (size_t i = 0; i < vector_count(value); i++)
        if (vector_at(value, i) != 0) *next++ = (struct sparse_element){(uint32_t)i, vector_at(value, i)};
    return sparse_make(context, (int64_t)vector_count(value), elements, count, out);
}

static bool sparse_fit(struct sql_context *context, uint32_t type, int32_t modifier, bool is_explicit,
                       struct value *value)
{
    return sparse_dimensions(*value) == (size_t)modifier ||
           sql_fail(context->error, "22000", "expected %d dimensions, not %zu", modifier, sparse_dimensions(*value));
}

const struct type_io sparse_vector_io = {sparse_parse,
                                         sparse_format,
                                         sparse_receive,
                                         sparse_send,
                                         .convert = sparse_convert,
                                         .fit = sparse_fit,
                                         .modifier_max = DIMENSIONS_MAX};
