/* user_choices.h - the resolving of a call among users' functions or operators too, and with users' implicit casts.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_USER_CHOICES_H
#define CAIRN_SCALAR_FUNC_USER_CHOICES_H

#include "scalar/func/func.h"

struct implicit_cast {
    uint32_t source, target;
};

struct user_choices {
    const struct function *routines; /* with FUNCTION_ROUTINE; each takes as many arguments as the call has */
    size_t routine_count;
    bool without_built_in;
    struct implicit_cast *casts;
    size_t cast_count;
};

/* As function_resolve and operator_resolve. */
bool function_resolve_with(struct sql_context *context, const char *name, struct user_choices choices,
                           const uint32_t *types, size_t count, struct resolved_call *out);
bool operator_resolve_with(struct sql_context *context, const char *name, struct user_choices choices, uint32_t left,
                           uint32_t right, struct resolved_call *out);

#endif
