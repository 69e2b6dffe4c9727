/* cube.h - the type of the extension cube: a box in any number of dimensions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants: a value has two doubles for each dimension, the coordinates of two opposite corners as they were given.
 *             It lies at 0 in the dimensions that it lacks. */
#ifndef CAIRN_SCALAR_VALUE_CUBE_H
#define CAIRN_SCALAR_VALUE_CUBE_H

#include "scalar/value/type_io.h"

enum { CUBE_DIMENSIONS_MAX = 100 };

struct cube_side {
    double first, second;
};

static inline size_t cube_dimensions(struct value cube) { return cube.n / sizeof(struct cube_side); }
struct cube_side cube_side_at(struct value cube, size_t dimension);
double cube_low(struct value cube, size_t dimension);
double cube_high(struct value cube, size_t dimension);
bool cube_is_point(struct value cube);
bool cube_check_dimensions(struct sql_context *context, size_t count);
struct value cube_of(struct arena *arena, const struct cube_side *sides, size_t count);

/* By the lower corner, then the upper one, then the number of dimensions. */
int cube_compare(struct value a, struct value b);
void cube_put_key(struct value cube, struct buf *out);

extern const struct type_io cube_io;

#endif
