/* array.h - arrays and records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   builds and reads the two kinds of value that hold other values. Both carry the types of their parts, and
 *            give any part in constant time.
 * Ownership: building copies the parts into the context's arena; a part that is read points into its container. */
#ifndef CAIRN_SCALAR_VALUE_ARRAY_H
#define CAIRN_SCALAR_VALUE_ARRAY_H

#include "scalar/value/value.h"

#define ARRAY_DIMENSIONS_MAX 6
#define VALUE_NESTING_MAX    32 /* records and arrays inside each other; more is error 54001 */

struct array_shape {
    uint32_t element_type;
    int32_t dimensions; /* 0 for an empty array */
    int32_t length[ARRAY_DIMENSIONS_MAX];
    int32_t lower[ARRAY_DIMENSIONS_MAX];
};

/* One dimension, counted from 1. */
bool array_make(struct sql_context *context, uint32_t element_type, const struct value *elements, size_t count,
                struct value *out);
bool array_make_shaped(struct sql_context *context, const struct array_shape *shape, const struct value *elements,
                       struct value *out);
/* ARRAY[a, b] where a and b are arrays: one more dimension. */
bool array_stack(struct sql_context *context, uint32_t element_type, const struct value *arrays, size_t count,
                 struct value *out);

struct array_shape array_shape(struct value array);
uint32_t array_element_type(struct value array);
size_t array_count(struct value array);                                              /* in all dimensions */
struct value array_at(struct value array, size_t position);                          /* from 0, in storage order */
struct value *array_elements(struct arena *arena, struct value array, size_t spare); /* with room for `spare` more */

/* a[i][j]: NULL if out of range. The array is not NULL. */
struct value array_subscript(struct value array, const int32_t *subscripts, size_t count);
/* a[l:u]. An omitted bound is INT32_MIN or INT32_MAX. */
bool array_slice(struct sql_context *context, struct value array, const int32_t *lower, const int32_t *upper,
                 size_t count, struct value *out);
/* SET a[i] = element. The array may be NULL. */
bool array_assign(struct sql_context *context, uint32_t element_type, struct value array, const int32_t *subscripts,
                  size_t count, struct value element, struct value *out);

/* `names` may be NULL: the fields are then f1, f2 and so on. A whole row of a table is a TYPE_RECORD too. */
bool record_make(struct sql_context *context, const uint32_t *types, const char *const *names,
                 const struct value *fields, size_t count, struct value *out);
size_t record_count(struct value record);
struct value record_at(struct value record, size_t position);
uint32_t record_type_at(struct value record, size_t position);
struct bytes record_name_at(struct value record, size_t position);

#endif
