/* extents.h - index keys for ranges, addresses and shapes, and the stretches of keys in which a condition may hold.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a value's extent is the interval or rectangle that encloses it (src/scalar/search/README.md).
 * Ownership:  regions lie in the arena that the caller gives.
 * Invariants: if a value satisfies a condition, its key is in the condition's regions, and in one of their windows. Keys are
 *             stored, and never change. */
#ifndef CAIRN_SCALAR_SEARCH_EXTENTS_H
#define CAIRN_SCALAR_SEARCH_EXTENTS_H

#include "scalar/func/func.h"

enum { EXTENT_WINDOW_BYTES = 17 }; /* a class and a corner */

bool type_has_extent(uint32_t type);
/* Equal values have equal keys, and so may others. The first byte is the key's size class. The value may be NULL. */
void extent_put_key(uint32_t type, struct value value, struct buf *out);
/* Takes one key off `in`, which fails if it is cut short. */
struct bytes extent_take_key(uint32_t type, struct reader *in);

/* `key operator value`, or with `commuted`, `value operator key`. */
struct extent_test {
    uint32_t key_type, value_type;
    const struct function *function;
    bool commuted;
};

/* What a test leaves of all keys: everything, those on one side of its value, or those near it. */
enum extent_reach { REACHES_ALL, REACHES_ONE_SIDE, REACHES_NEARBY };
enum extent_reach extent_test_reach(const struct extent_test *test);

/* A set of extents. Zero is empty. */
struct extent_regions {
    struct extent_region *items;
    size_t count;
    bool has_empty; /* the empty range belongs to it */
};
/* Adds at least the extents that pass a test, which does not reach all. The value may be NULL. */
void extent_regions_add(struct arena *arena, struct extent_regions *regions, const struct extent_test *test,
                        struct value value);
/* Has at least the extents that are in both. */
struct extent_regions extent_regions_intersect(struct arena *arena, struct extent_regions a, struct extent_regions b);
struct extent_regions extent_regions_copy(struct arena *arena, struct extent_regions regions);
bool extent_regions_have(struct extent_regions regions, uint32_t type, struct bytes key);

/* The keys from `from` on and below `to`. */
struct extent_window {
    uint8_t from[EXTENT_WINDOW_BYTES], to[EXTENT_WINDOW_BYTES];
    uint8_t size; /* of both */
};
/* Appends the windows that hold the regions' keys of one size class, in rising order and apart. Keys below `within->lo`, or from
 * `within->hi` on, need no window; either may be empty. The less is left between these two, the closer the windows fit. */
struct extent_limits {
    struct bytes lo, hi;
};
void extent_regions_windows(struct extent_regions regions, uint32_t type, uint8_t size_class,
                            const struct extent_limits *within, struct buf *out);
/* No key of a higher class is in any region. */
uint8_t extent_last_class(uint32_t type);

#endif
