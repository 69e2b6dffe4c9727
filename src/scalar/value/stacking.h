/* stacking.h - what an array of values of a type is.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_STACKING_H
#define CAIRN_SCALAR_VALUE_STACKING_H

#include "scalar/value/type.h"

/* Arrays become the rows of an array with one more dimension. An int2vector or oidvector becomes an element. */
static inline bool type_stacks(uint32_t type)
{
    return type_is_array(type) && type_array_of(type_element(type)) == type;
}

#endif
