/* extensions.h - the extensions that a database has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a created extension is an object of kind OBJECT_EXTENSION. Its name lies in OID_NAMESPACE_EXTENSIONS, because it
 *          is unique in the database, and its first depends_on is the schema of its members. The others are the extensions
 *          that it requires. The members of a built-in extension (func/extension.h) are not stored. Those that scripts have
 *          made (extension_files.h) are ordinary objects that have its oid, so they need the files no more. */
#ifndef CAIRN_SQL_CATALOG_EXTENSIONS_EXTENSIONS_H
#define CAIRN_SQL_CATALOG_EXTENSIONS_EXTENSIONS_H

#include "sql/catalog/schema.h"

struct dumped_table {
    uint32_t oid;
    const char *condition;
};

struct sql_extension {
    const char *version;
    bool is_relocatable;
    struct dumped_table *dumped; /* by pg_extension_config_dump; some may be no members any more */
    size_t dumped_count;
};

/* The extension that a stored object is a member of, or NULL. */
static inline const struct relation *extension_of(struct sql_names *names, const struct relation *object)
{
    return object != NULL && object->extension_oid != 0 ? schema_object(names, object->extension_oid) : NULL;
}
static inline uint32_t extension_schema_oid(const struct relation *extension) { return extension->depends_on[0]; }
/* The name of the schema that holds an extension's members; NULL if the database does not have it. */
const char *extension_schema(struct sql_names *names, const char *extension);
/* Whether a name with this qualifier finds its members. With NULL, search_path decides. */
bool extension_is_in(struct sql_names *names, const char *extension, const char *schema);
/* Whether an extension in this schema has a function or an operator of this name. With NULL, search_path decides. */
bool extensions_have_function(struct sql_names *names, const char *schema, const char *name);

#endif
