/* extensions.c - finds the members of extensions by their schemas.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/extensions.h"

#include "scalar/func/extension.h"

enum { PATH_MAX_SCHEMAS = 66 };

const char *extension_schema(struct sql_names *names, const char *extension)
{
    const struct relation *object = schema_find_extension(names, extension);
    return object != NULL ? schema_namespace_name(names, extension_schema_oid(object)) : NULL;
}

bool extension_is_in(struct sql_names *names, const char *extension, const char *schema)
{
    const struct relation *object = schema_find_extension(names, extension);
    if (object == NULL) return false;
    if (schema != NULL) return schema_find_namespace(names, schema) == extension_schema_oid(object);
    uint32_t path[PATH_MAX_SCHEMAS];
    for (size_t i = schema_search_path(names, true, path, ARRAY_COUNT(path)); i-- > 0;)
        if (path[i] == extension_schema_oid(object)) return true;
    return false;
}

bool extensions_have_function(struct sql_names *names, const char *schema, const char *name)
{
    const struct extension *extension;
    for (size_t i = 0; (extension = extension_at(i)) != NULL; i++)
        if (extension_has_function(extension, name) && extension_is_in(names, extension->name, schema)) return true;
    return false;
}
