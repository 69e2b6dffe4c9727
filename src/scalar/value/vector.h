/* vector.h - the type of the extension vector. A value is its finite 4-byte floats, little-endian.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_VECTOR_H
#define CAIRN_SCALAR_VALUE_VECTOR_H

#include "scalar/value/value.h"

static inline size_t vector_count(struct value vector) { return vector.n / sizeof(float); }
static inline float vector_at(struct value vector, size_t position)
{
    float element;
    memcpy(&element, vector.p + position * sizeof element, sizeof element);
    return element;
}

/* Room for the elements of *out. NULL, with an error, if no vector has so many. */
float *vector_new(struct sql_context *context, size_t count, struct value *out);
int vector_compare(struct value a, struct value b);

#endif
