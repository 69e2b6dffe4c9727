/* directions.h - the terms of an index of vectors that was made below cluster version 5.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   there are 8,192 fixed directions, spread as if at random. Two vectors with a small angle between them are likely to
 *            share several of their closest ones, and others are not (src/scalar/search/README.md).
 * Threading: pure. */
#ifndef CAIRN_SCALAR_SEARCH_DIRECTIONS_H
#define CAIRN_SCALAR_SEARCH_DIRECTIONS_H

#include "scalar/value/value.h"

enum {
    DIRECTIONS_STORED = 16, /* for each row */
    DIRECTIONS_MAX = 1000,
};

/* Gives the `count` directions that the vector is closest to, best first. It is the same on every machine, and never changes. */
void vector_directions(struct arena *arena, struct value vector, size_t count, uint16_t *out);

#endif
