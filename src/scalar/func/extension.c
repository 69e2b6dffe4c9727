/* extension.c - the list of extensions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/extension.h"

#include "base/status.h"
#include "scalar/func/type_functions.h"

extern const struct function pgcrypto_functions[], trigram_functions[], unaccent_functions[];
extern const struct function ltree_functions[], uuid_ossp_functions[];

static const struct extension extensions[] = {
    {"citext", "1.6", "data type for case-insensitive character strings", citext_functions},
    {"hstore", "1.8", "data type for storing sets of (key, value) pairs", hstore_functions},
    {"vector", "0.5.1", "vector data type, with exact search", vector_functions},
    {"bloom", "1.0", "bloom access method - signature file based index"},
    {"btree_gin", "1.3", "support for indexing common datatypes in GIN"},
    {"btree_gist", "1.7", "support for indexing common datatypes in GiST"},
    {"ltree", "1.2", "data type for hierarchical tree-like structures", ltree_functions},
    {"pg_stat_statements", "1.10", "statistics of the SQL statements that have run"},
    {"pg_trgm", "1.6", "text similarity measurement and index searching based on trigrams", trigram_functions},
    {"pgcrypto", "1.3", "cryptographic functions", pgcrypto_functions},
    {"unaccent", "1.1", "text search dictionary that removes accents", unaccent_functions},
    {"uuid-ossp", "1.1", "generate universally unique identifiers (UUIDs)", uuid_ossp_functions},
};

const struct extension *extension_at(size_t index)
{
    return index < ARRAY_COUNT(extensions) ? &extensions[index] : NULL;
}

const struct extension *extension_named(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(extensions); i++)
        if (strcmp(extensions[i].name, name) == 0) return &extensions[i];
    return NULL;
}

const struct extension *function_extension(const struct function *function)
{
    for (size_t i = 0; i < ARRAY_COUNT(extensions); i++)
        for (const struct function *f = extensions[i].functions; f != NULL && f->name != NULL; f++)
            if (f == function) return &extensions[i];
    return NULL;
}

bool extension_has_function(const struct extension *extension, const char *name)
{
    for (const struct function *f = extension->functions; f != NULL && f->name != NULL; f++)
        if (strcmp(f->name, name) == 0) return true;
    return false;
}

bool function_exists(struct sql_context *context, const struct function *function)
{
    const struct extension *extension = function_extension(function);
    return extension == NULL || (context->hooks != NULL && context->hooks->has_extension != NULL &&
                                 context->hooks->has_extension(context, extension->name));
}
