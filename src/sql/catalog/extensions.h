/* extensions.h - the extensions that a database has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a created extension is an object of kind OBJECT_EXTENSION. Its name lies in OID_NAMESPACE_EXTENSIONS, because it
 *          is unique in the database, and its one depends_on is the schema of its members. These are built in
 *          (func/extension.h), and are not stored. */
#ifndef CAIRN_SQL_CATALOG_EXTENSIONS_H
#define CAIRN_SQL_CATALOG_EXTENSIONS_H

#include "sql/catalog/schema.h"

static inline uint32_t extension_schema_oid(const struct relation *extension) { return extension->depends_on[0]; }
/* The name of the schema that holds an extension's members; NULL if the database does not have it. */
const char *extension_schema(struct sql_names *names, const char *extension);
/* Whether a name with this qualifier finds its members. With NULL, search_path decides. */
bool extension_is_in(struct sql_names *names, const char *extension, const char *schema);
/* Whether an extension in this schema has a function or an operator of this name. With NULL, search_path decides. */
bool extensions_have_function(struct sql_names *names, const char *schema, const char *name);

#endif
