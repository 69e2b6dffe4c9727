/* array_edit.h - changes an array in a buffer that its caller owns, in constant time on average.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   for the variables of routines. The buffer always holds an ordinary array, whose parts lie at any offsets, so readers
 *            need not know that it has spare slots and unused bytes.
 * Errors:    false means that nothing was changed: the case is rare or an error, and is left to the functions of array.h.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_VALUE_ARRAY_EDIT_H
#define CAIRN_SCALAR_VALUE_ARRAY_EDIT_H

#include "scalar/value/array.h"

/* It must be zeroed whenever the buffer gets another array. */
struct array_room {
    size_t slots;        /* used and spare */
    size_t unused_bytes; /* of replaced elements */
    size_t copied_bytes; /* by all changes; the caller may reset it */
};

/* As array_assign. No element may point into the buffer. */
bool array_edit_assign(struct buf *array, struct array_room *room, const int32_t *subscripts, size_t count,
                       struct value element);
bool array_edit_append(struct buf *array, struct array_room *room, const struct value *elements, size_t count);

#endif
