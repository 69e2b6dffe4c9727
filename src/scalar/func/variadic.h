/* variadic.h - calls such as format('%s %s', VARIADIC names), where an array stands for the last arguments.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_VARIADIC_H
#define CAIRN_SCALAR_FUNC_VARIADIC_H

#include "scalar/func/func.h"

extern const struct function spreading_functions[];

/* The form of a built-in function whose last parameter is that array; NULL if there is none with `count` parameters. */
const struct function *function_spreading(const char *name, size_t count);

#endif
