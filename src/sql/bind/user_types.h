/* user_types.h - what values need of the types that a database defines.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_USER_TYPES_H
#define CAIRN_SQL_BIND_USER_TYPES_H

#include "scalar/value/value.h"

/* The functions of struct sql_hooks that have these names. */
const char *user_type_name(struct sql_context *context, uint32_t type);
bool user_find_row_type(struct sql_context *context, uint32_t type, struct row_type *out);
bool user_to_domain(struct sql_context *context, uint32_t oid, bool is_explicit, struct value *value);

#endif
