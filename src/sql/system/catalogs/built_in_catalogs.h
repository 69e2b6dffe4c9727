/* built_in_catalogs.h - built-in functions and types in the system catalogs.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_BUILT_IN_CATALOGS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_BUILT_IN_CATALOGS_H

#include "sql/system/system_internal.h"

uint32_t built_in_oid(const struct function *function); /* also of an operator; 0 for NULL */
const struct function *built_in_by_oid(uint32_t oid);   /* or NULL */

/* Reads the name of a type with its modifier (names.c). */
bool parse_type_use(struct sql_context *context, struct bytes name, struct type_use *out);

bool configuration_is_visible(struct sql_context *context, uint32_t oid); /* of text search; in names.c */

/* How PostgreSQL lays values out, for pg_type and pg_attribute. Tools estimate the size of a row by these. */
bool type_is_by_value(uint32_t type);
int type_alignment(uint32_t type);
int type_storage(uint32_t type);

/* Sets the columns of pg_aggregate that describe a built-in aggregate. */
void row_built_in_aggregate(struct system_scan *scan, const struct function *aggregate);

/* A built-in function as the catalogs show it. Its namespace is 0 if it is not shown, or if the database does not have its extension. */
uint32_t function_namespace(struct system_scan *scan, const struct function *function);
const char *function_shown_name(const struct function *function, uint32_t namespace_oid);
bool function_shows_strict(const struct function *function);
int function_shown_volatility(const struct function *function); /* as in provolatile */

#endif
