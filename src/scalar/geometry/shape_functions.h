/* shape_functions.h - the operators and functions of the geometric types.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_GEOMETRY_SHAPE_FUNCTIONS_H
#define CAIRN_SCALAR_GEOMETRY_SHAPE_FUNCTIONS_H

#include "scalar/func/func.h"

extern const struct function shape_functions[];

/* The hidden function for shape[i], or NULL if the type takes no subscript. */
const struct function *shape_subscript_function(uint32_t type);

#endif
