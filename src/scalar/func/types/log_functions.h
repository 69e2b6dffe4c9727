/* log_functions.h - what functions of LSNs share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_TYPES_LOG_FUNCTIONS_H
#define CAIRN_SCALAR_FUNC_TYPES_LOG_FUNCTIONS_H

#include "scalar/func/func.h"

/* Reads two arguments, which may be given as text. */
bool lsn_arguments(struct call *call, const struct value *args, uint64_t out[2]);

#endif
