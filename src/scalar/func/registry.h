/* registry.h - the index of all built-in functions, and which of them are additions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an addition is a function that came with cluster version 4 or later. Among built-in functions, a call finds one
 *            only if no older one fits, so that stored text goes on calling what it called. That is all it means: where a built-in
 *            function ranks among those of users is up to the search path (user_choices.h).
 * Threading: the index is built before other threads start, and is only read afterwards. */
#ifndef CAIRN_SCALAR_FUNC_REGISTRY_H
#define CAIRN_SCALAR_FUNC_REGISTRY_H

#include "scalar/func/extension.h"

/* These continue enum function_flag. */
enum {
    FUNCTION_REFUSED = 1 << 26, /* the catalogs name it, but a call fails with 0A000 */
    FUNCTION_ALIAS = 1 << 27,   /* another name of the function or operator whose number is `variant` */
    /* It orders its arguments. If a collation applies, the binder appends a sort key for each argument. */
    FUNCTION_TAKES_KEYS = 1 << 28,
    FUNCTION_OF_AGGREGATE =
        1 << 29, /* a routine that an aggregate calls, so the aggregate's owner needs EXECUTE on it */
};

/* For sql/built_in, after functions_register and extensions_register. The tables after `last_older` hold additions. */
void functions_index(const struct function *last_older);
/* Copies the model and its name into the index as an addition, unless that signature exists. Returns the one in the index. */
const struct function *function_add(struct function model, const struct extension *extension);

const struct function *older_function_named(const char *name); /* as function_named, without the additions */
const struct function *function_next_overload(const struct function *function); /* after function_named; or NULL */
/* The function or operator with exactly these parameters, or NULL. */
const struct function *function_with(const char *name, const uint32_t parameters[FUNCTION_PARAMETERS_MAX]);
#define FUNCTION_WITH(name, ...) function_with(name, (const uint32_t[FUNCTION_PARAMETERS_MAX]){__VA_ARGS__})
const char *function_parameter_name(const char *function, size_t position); /* or NULL */

#endif
