/* directions.c - projects a vector on many directions at once, by Hadamard transforms with pseudo-random signs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It only adds and subtracts, so no compiler or processor rounds differently. */
#include "scalar/search/directions.h"

#include "base/hash.h"
#include "scalar/value/vector.h"

enum { AXES = 4096, ROUNDS = 2 }; /* each axis has two directions */

static void rotate(double *point, uint64_t round)
{
    for (size_t first = 0; first < AXES; first += 64) {
        uint64_t signs = hash_u64(round * AXES + first + 1);
        for (size_t i = first; i < first + 64; i++, signs >>= 1) point[i] = (signs & 1) != 0 ? -point[i] : point[i];
    }
    for (size_t half = 1; half < AXES; half *= 2) {
        for (size_t first = 0; first < AXES; first += 2 * half) {
            for (size_t i = first; i < first + half; i++) {
                double a = point[i], b = point[i + half];
                point[i] = a + b;
                point[i + half] = a - b;
            }
        }
    }
}

void vector_directions(struct arena *arena, struct value vector, size_t count, uint16_t *out)
{
    struct arena_mark mark = arena_mark(arena);
    double *point = ARENA_ARRAY(arena, double, AXES), *lengths = ARENA_ARRAY(arena, double, count);
    for (size_t i = 0; i < vector_count(vector); i++) point[i % AXES] += vector_at(vector, i);
    for (uint64_t round = 0; round < ROUNDS; round++) rotate(point, round);
    for (size_t axis = 0; axis < AXES; axis++) {
        double length = point[axis] < 0 ? -point[axis] : point[axis];
        if (axis >= count && length <= lengths[count - 1]) continue;
        size_t at = axis < count ? axis : count - 1;
        for (; at > 0 && lengths[at - 1] < length; at--) {
            lengths[at] = lengths[at - 1];
            out[at] = out[at - 1];
        }
        lengths[at] = length;
        out[at] = (uint16_t)(2 * axis + (point[axis] < 0));
    }
    arena_release(arena, mark);
}
