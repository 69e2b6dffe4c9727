/* first_versions.h - the version of PostgreSQL that brought each built-in function.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SCALAR_FUNC_FIRST_VERSIONS_H
#define CAIRN_SCALAR_FUNC_FIRST_VERSIONS_H

#include "scalar/func/func.h"

/* The major version. It is 15 for all that PostgreSQL 15 has, and for Cairn's own functions. */
unsigned function_first_version(const struct function *function);

#endif
