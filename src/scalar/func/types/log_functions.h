/* log_functions.h - how a session gives the difference of two LSNs a meaning.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_TYPES_LOG_FUNCTIONS_H
#define CAIRN_SCALAR_FUNC_TYPES_LOG_FUNCTIONS_H

#include "scalar/value/context.h"

/* The function may replace *bytes, which is high - low. It is called only in a transaction, and returns false after an error. */
void lsn_distance_register(bool (*measure)(struct sql_context *context, uint64_t low, uint64_t high, uint64_t *bytes));

#endif
