/* packed_filter.h - finds the rows of a packed column that pass a test, without unpacking it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    while many rows are left, they are *marks*, a byte of 0 or 1 for each row, and the loops use vector instructions.
 *             Once few are left, a list of their numbers costs less.
 * Threading:  pure. */
#ifndef CAIRN_SCALAR_COLUMN_PACKED_FILTER_H
#define CAIRN_SCALAR_COLUMN_PACKED_FILTER_H

#include "scalar/column/packed_column.h"

/* The integers from low to high; with `bits`, only those whose bit (number - low) & mask is set. Never NULL. */
struct integer_set {
    int64_t low, high;
    const uint64_t *bits;
    uint64_t mask;
};
static inline bool integer_set_has(const struct integer_set *set, int64_t number)
{
    uint64_t bit = ((uint64_t)number - (uint64_t)set->low) & set->mask;
    return number >= set->low && number <= set->high &&
           (set->bits == NULL || (set->bits[bit / 64] >> bit % 64 & 1) != 0);
}

struct packed_test {
    const struct packed_column *column;
    const struct value *others; /* as in packed_column.h */
    const bool *passes;         /* if the column has a dictionary: by code, and then for each of the others */
    struct integer_set set;     /* otherwise; the column is then of REPR_INTEGER */
};

/* Keeps the rows that pass, in place, and returns how many. */
size_t packed_test_keep(const struct packed_test *test, uint32_t *rows, size_t count);
/* Clears the marks of the rows from `first` on that fail. marks[0] is that of row `first`. */
void packed_test_mark(const struct packed_test *test, size_t first, size_t count, uint8_t *marks);

size_t marks_count(const uint8_t *marks, size_t count);
size_t marks_list(const uint8_t *marks, size_t first, size_t count, uint32_t *out_rows); /* returns their number */

#endif
