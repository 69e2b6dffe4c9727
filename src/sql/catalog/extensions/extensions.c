/* extensions.c - finds the members of extensions by their schemas.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/extensions/extensions.h"

#include "scalar/func/extension.h"
#include "sql/catalog/names/search_path.h"

const char *extension_schema(struct sql_names *names, const char *extension)
{
    const struct relation *object = schema_find_extension(names, extension);
    return object != NULL ? schema_namespace_name(names, extension_schema_oid(object)) : NULL;
}

bool extension_is_in(struct sql_names *names, const char *extension, const char *schema)
{
    const struct relation *object = schema_find_extension(names, extension);
    return object != NULL && search_path_reaches(names, schema, extension_schema_oid(object));
}

bool extensions_have_function(struct sql_names *names, const char *schema, const char *name)
{
    const struct extension *extension;
    for (size_t i = 0; (extension = extension_at(i)) != NULL; i++)
        if (extension_has_function(extension, name) && extension_is_in(names, extension->name, schema)) return true;
    return false;
}
