/* intervals.h - a set of intervals of byte strings, which may overlap, and finds those that overlap another.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an interval tree (Cormen et al., Introduction to Algorithms, 3rd ed., 14.3) on a treap (Seidel and Aragon, 1996).
 *            Adding, removing and each step of a search take O(log n), expected.
 * Ownership: the set has copies of the bounds, not of the items. All zero is the empty set, and an empty one holds no memory.
 * Threading: one owner. Its shape depends on the order of the calls only, never on addresses. */
#ifndef CAIRN_BASE_INTERVALS_H
#define CAIRN_BASE_INTERVALS_H

#include "base/bytes.h"

#define INTERVAL_BOUND_MAX 255u /* bytes */

struct interval;
struct intervals {
    struct interval *root;
    uint64_t added;
};

/* [lo, hi), in the order of bytes_compare. `item` is not NULL. The result is for intervals_remove. */
struct interval *intervals_add(struct intervals *s, struct bytes lo, struct bytes hi, void *item);
void intervals_remove(struct intervals *s, struct interval *i); /* frees it; NULL is fine */
/* Offers the items of the intervals that overlap [lo, hi), by their lower bounds and then as they were added, and returns the first
 * that is accepted; NULL: none. `accept` must not change the set. */
void *intervals_find(const struct intervals *s, struct bytes lo, struct bytes hi, bool (*accept)(void *ctx, void *item),
                     void *ctx);

#endif
