/* extension.h - the extensions that are built in.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an extension is a named group of built-in functions, operators and types. A database has them once CREATE
 *            EXTENSION has stored an object of that name (catalog/extensions/extensions.h). No library is ever loaded.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_FUNC_EXTENSION_H
#define CAIRN_SCALAR_FUNC_EXTENSION_H

#include "scalar/func/func.h"

struct extension {
    const char *name, *version, *comment;
    const struct function *functions; /* with its operators; may be NULL. Its types name it (struct type_info) */
    bool is_addition;                 /* its functions are additions (registry.h) */
    const char *required;             /* another extension, or NULL */
    const char *script;               /* creates those of its members that are stored objects; or NULL */
};

void extensions_register(const struct extension *all, size_t count); /* for sql/built_in; it keeps the array */

const struct extension *extension_at(size_t index);                               /* lists them; NULL past the end */
const struct extension *extension_named(const char *name);                        /* or NULL */
const struct extension *function_extension(const struct function *function);      /* NULL if it belongs to none */
bool extension_has_function(const struct extension *extension, const char *name); /* or such an operator */
/* False if it belongs to an extension that the context's database does not have. */
bool function_exists(struct sql_context *context, const struct function *function);

#endif
