/* row_functions.h - functions of rows that only the binder calls.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_TYPES_ROW_FUNCTIONS_H
#define CAIRN_SCALAR_FUNC_TYPES_ROW_FUNCTIONS_H

#include "scalar/func/func.h"

enum {
    ROW_AS_SET,  /* a set whose one row is the argument, for a function in ROWS FROM that returns no set */
    ROW_IS_NULL, /* for a record whose fields only its value tells */
    ROW_IS_NOT_NULL
};
extern const struct function row_functions[];

#endif
