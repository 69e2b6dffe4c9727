/* codes.h - a short code for each vector, from which its distance to a query can be bounded.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a *score* sorts as the distance does in SQL, with NaN and then NULL last. For the cosine it is the Euclidean distance
 *             of the normalized vectors, and otherwise the distance itself.
 * Threading:  pure.
 * Invariants: a vector's score is always within its bounds. Where SQL would raise an error, the bounds are infinite. */
#ifndef CAIRN_SCALAR_NEAREST_CODES_H
#define CAIRN_SCALAR_NEAREST_CODES_H

#include "scalar/func/extensions/vector_functions.h"
#include "scalar/nearest/kernels.h"
#include "scalar/value/vector.h"

enum { VECTOR_CODE_FORMAT = 1 }; /* raise it when codes change, since segments' files hold them */

struct vector_space {
    uint32_t type; /* of vectors, or of bit strings */
    enum vector_metric metric;
};
static inline bool space_is_dense(struct vector_space space)
{
    return space.type == TYPE_VECTOR || space.type == TYPE_HALFVEC;
}

/* The code of a dense vector is this, and then a byte for each element, which stands for low + step * byte. */
struct code_header {
    double length; /* of the vector that the code stands for */
    float low, step;
    double error; /* its distance from the true one: by L1 for that metric, and otherwise Euclidean */
};

struct value vector_code(struct arena *arena, struct vector_space space, struct value vector);

struct code_query {
    struct vector_space space;
    const struct kernels *kernels;
    struct value code;
    /* The rest is for dense vectors. */
    size_t count;
    const double *elements;
    const int16_t *steps; /* each element, rounded to a multiple of `step` */
    double step, step_sum, length, error;
};

/* False if no row is nearer than another, as for NULL. The query lies in the arena, and may point into the vector. */
bool code_query_init(struct code_query *query, struct arena *arena, struct vector_space space, struct value vector);

struct score_bounds {
    double low, high;
};
struct score_bounds code_bounds(const struct code_query *query, struct value code);

#endif
