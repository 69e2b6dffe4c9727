/* select.c - comparisons that give row numbers, without a column of booleans in between.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/select.h"

#include "scalar/value/loops.h"

enum { TEXT_BYTES_MAX = 512 }; /* a longer one is left to the loop that counts its work */

/* The values' tags are checked afterwards, in *out_differences, so that the loop has no branch. */
ALWAYS_INLINE size_t select_numbers(struct column_comparison c, enum comparison comparison, size_t stride, size_t count,
                                    uint32_t *out_rows, uint64_t *out_differences)
{
    uint64_t tag = value_tag(c.left), differences = 0;
    size_t kept = 0;
    for (size_t r = 0; r < count; r++) {
        int64_t a = c.left[r].i, b = c.right[r * stride].i;
        differences |= (value_tag(&c.left[r]) ^ tag) | (value_tag(&c.right[r * stride]) ^ tag);
        out_rows[kept] = (uint32_t)r;
        kept += comparison == COMPARE_EQ   ? a == b
                : comparison == COMPARE_NE ? a != b
                : comparison == COMPARE_LT ? a < b
                : comparison == COMPARE_LE ? a <= b
                : comparison == COMPARE_GT ? a > b
                                           : a >= b;
    }
    *out_differences = differences;
    return kept;
}

ALWAYS_INLINE size_t select_alike(struct column_comparison c, size_t stride, size_t count, uint32_t *out_rows)
{
    uint64_t differences;
    size_t kept;
    switch (c.comparison) {
    case COMPARE_EQ: kept = select_numbers(c, COMPARE_EQ, stride, count, out_rows, &differences); break;
    case COMPARE_NE: kept = select_numbers(c, COMPARE_NE, stride, count, out_rows, &differences); break;
    case COMPARE_LT: kept = select_numbers(c, COMPARE_LT, stride, count, out_rows, &differences); break;
    case COMPARE_LE: kept = select_numbers(c, COMPARE_LE, stride, count, out_rows, &differences); break;
    case COMPARE_GT: kept = select_numbers(c, COMPARE_GT, stride, count, out_rows, &differences); break;
    default: kept = select_numbers(c, COMPARE_GE, stride, count, out_rows, &differences);
    }
    return differences == 0 ? kept : SIZE_MAX;
}

static size_t select_texts(struct column_comparison c, size_t count, uint32_t *out_rows)
{
    struct value b = *c.right;
    size_t kept = 0;
    for (size_t r = 0; r < count && !b.null; r++) {
        struct value a = c.left[r];
        bool are_equal = a.n == b.n && (b.n == 0 || memcmp(a.p, b.p, b.n) == 0);
        out_rows[kept] = (uint32_t)r;
        kept += !a.null && are_equal == (c.comparison == COMPARE_EQ);
    }
    return kept;
}

size_t comparison_select(struct column_comparison c, size_t count, uint32_t *out_rows)
{
    if (c.representation == REPR_BYTES)
        return c.right_is_one && c.right->n <= TEXT_BYTES_MAX && c.comparison <= COMPARE_NE
                   ? select_texts(c, count, out_rows)
                   : SIZE_MAX;
    if ((c.representation != REPR_INTEGER && c.representation != REPR_NUMERIC) || c.left->null || c.left->n != 0 ||
        c.left->scale < 0 || value_tag(c.left) != value_tag(c.right))
        return SIZE_MAX;
    return c.right_is_one ? select_alike(c, 0, count, out_rows) : select_alike(c, 1, count, out_rows);
}
