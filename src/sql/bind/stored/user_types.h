/* user_types.h - what values need of the types that a database defines.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_STORED_USER_TYPES_H
#define CAIRN_SQL_BIND_STORED_USER_TYPES_H

#include "scalar/value/value.h"

/* The functions of struct sql_hooks that have these names. */
const char *user_type_name(struct sql_context *context, uint32_t type);
bool user_find_row_type(struct sql_context *context, uint32_t type, struct row_type *out);
bool user_to_domain(struct sql_context *context, uint32_t oid, bool is_explicit, struct value *value);

/* Whether the grammar has a name for the type, such as `integer`, which no other type can hide. */
bool type_has_keyword(uint32_t type);
/* `name` is a text of the type. It gets the schema pg_catalog if it lies there, and the session's search_path finds another first. */
const char *with_catalog_if_hidden(struct sql_context *context, uint32_t type, const char *name);
static inline const char *type_for_reader(struct sql_context *context, uint32_t type, int32_t modifier)
{
    return with_catalog_if_hidden(context, type_declared(type, modifier), type_format(context, type, modifier));
}

#endif
