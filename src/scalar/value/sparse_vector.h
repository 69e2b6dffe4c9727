/* sparse_vector.h - the type sparsevec, which keeps only the elements that are not zero.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A value is big-endian words of 4 bytes, whose order is that of the vector with its zeros:
 *
 *   for a negative element   its position, from 0   its float, inverted
 *   for a positive element   its position, inverted   its float
 *   at the end               SPARSE_END plus the number of dimensions */
#ifndef CAIRN_SCALAR_VALUE_SPARSE_VECTOR_H
#define CAIRN_SCALAR_VALUE_SPARSE_VECTOR_H

#include "scalar/value/vector.h"

enum { SPARSE_END = 1 << 30, SPARSE_ELEMENT_BYTES = 8 };

struct sparse_element {
    uint32_t position;
    float number;
};

extern const struct type_io sparse_vector_io;

static inline size_t sparse_count(struct value sparse) { return sparse.n / SPARSE_ELEMENT_BYTES; }
static inline size_t sparse_dimensions(struct value sparse) { return get_be32(sparse.p + sparse.n - 4) - SPARSE_END; }
static inline struct sparse_element sparse_at(struct value sparse, size_t i)
{
    const uint8_t *words = sparse.p + i * SPARSE_ELEMENT_BYTES;
    uint32_t position = get_be32(words), bits = position < SPARSE_END ? ~get_be32(words + 4) : get_be32(words + 4);
    struct sparse_element element = {position < SPARSE_END ? position : ~position};
    memcpy(&element.number, &bits, sizeof bits);
    return element;
}

/* It fails unless the positions rise and are within the dimensions. Zeros are left out. */
bool sparse_make(struct sql_context *context, int64_t dimensions, const struct sparse_element *elements, size_t count,
                 struct value *out);

#endif
