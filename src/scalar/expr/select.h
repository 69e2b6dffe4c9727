/* select.h - the rows for which a comparison of two columns, or of a column and one value, is true.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SCALAR_EXPR_SELECT_H
#define CAIRN_SCALAR_EXPR_SELECT_H

#include "scalar/func/func.h"

struct column_comparison {
    enum comparison comparison;
    enum representation representation;
    const struct value *left, *right; /* by row */
    bool right_is_one;                /* it has one value for all rows */
};

/* Writes the numbers of the rows below `count` that pass, and returns how many. SIZE_MAX if the values are not simple enough. */
size_t comparison_select(struct column_comparison c, size_t count, uint32_t *out_rows);

#endif
