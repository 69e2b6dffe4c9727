/* vector.h - the types of the extension vector. All their elements are finite.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A vector is its 4-byte floats, little-endian. The other two types are laid out so that their bytes sort as their values do. A
 * halfvec is its 2-byte floats, big-endian, with the sign bit flipped, and all bits if it was set; it has no negative zero.
 * sparse_vector.h has the third. */
#ifndef CAIRN_SCALAR_VALUE_VECTOR_H
#define CAIRN_SCALAR_VALUE_VECTOR_H

#include "scalar/value/type_io.h"

enum { TYPE_HALFVEC = 16020, TYPE_SPARSEVEC = 16022 };
enum { VECTOR_ELEMENTS_MAX = 16000 };

/* halfvec and sparsevec, and their arrays. */
static inline bool type_is_added_vector(uint32_t type) { return type >= TYPE_HALFVEC && type <= TYPE_SPARSEVEC + 1; }
static inline bool type_is_vector(uint32_t type)
{
    return type == TYPE_VECTOR || type == TYPE_HALFVEC || type == TYPE_SPARSEVEC;
}

static inline size_t vector_count(struct value vector) { return vector.n / sizeof(float); }
static inline float vector_at(struct value vector, size_t position)
{
    float element;
    memcpy(&element, vector.p + position * sizeof element, sizeof element);
    return element;
}
int vector_compare(struct value a, struct value b);

/* In the rest, `type` is vector or halfvec. Both are computed as vectors. */

/* Room for the elements of the vector *out. NULL, with an error, if no value of the type has so many. */
float *vector_new(struct sql_context *context, uint32_t type, size_t count, struct value *out);
struct value vector_widen(struct arena *arena, uint32_t type, struct value value);
bool vector_narrow(struct sql_context *context, uint32_t type, struct value *value);
float vector_round(uint32_t type, double number); /* to the nearest element, or to infinity */

/* ---- for sparse_vector.c ---- */

bool vector_check_element(struct sql_context *context, uint32_t type, double number);
/* `item` is a part of the literal `text`. */
bool vector_parse_element(struct sql_context *context, uint32_t type, struct bytes text, struct bytes item, float *out);
/* Of an array of numbers of any length. */
bool vector_of_array(struct sql_context *context, uint32_t from, uint32_t to, struct value array, struct value *out);

#endif
