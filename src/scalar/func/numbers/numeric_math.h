/* numeric_math.h - what other functions need of numeric's mathematics.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_NUMBERS_NUMERIC_MATH_H
#define CAIRN_SCALAR_FUNC_NUMBERS_NUMERIC_MATH_H

#include "scalar/value/numeric.h"

/* x is not negative. */
bool numeric_square_root(struct sql_context *context, struct value x, int scale, struct value *out);

#endif
