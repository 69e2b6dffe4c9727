/* extension.c - finds the extensions that were registered.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/extension.h"

#include "base/status.h"

static const struct extension *extensions;
static size_t extension_count;

void extensions_register(const struct extension *all, size_t count)
{
    ASSERT(extensions == NULL);
    extensions = all;
    extension_count = count;
}

static size_t registered_count(void)
{
    ASSERT(extensions != NULL && "sql_register_built_ins was not called");
    return extension_count;
}

const struct extension *extension_at(size_t index) { return index < registered_count() ? &extensions[index] : NULL; }

const struct extension *extension_named(const char *name)
{
    for (size_t i = 0; i < registered_count(); i++)
        if (strcmp(extensions[i].name, name) == 0) return &extensions[i];
    return NULL;
}

bool function_exists(struct sql_context *context, const struct function *function)
{
    const struct extension *extension = function_extension(function);
    return extension == NULL || (context->hooks != NULL && context->hooks->has_extension != NULL &&
                                 context->hooks->has_extension(context, extension->name));
}
