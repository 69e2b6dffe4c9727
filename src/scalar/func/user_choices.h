/* user_choices.h - the resolving of a call among the functions or operators of several schemas, and with users' implicit casts.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_USER_CHOICES_H
#define CAIRN_SCALAR_FUNC_USER_CHOICES_H

#include "scalar/func/func.h"

struct implicit_cast {
    uint32_t source, target;
};

/* A place is the position of a schema among those in which a name is looked for, or one of these. */
enum {
    PLACE_LAST = 1000, /* it is found only if nothing at an earlier place fits */
    PLACE_NONE,
};

struct function_order {
    unsigned (*place_of)(const struct function_order *order, const struct function *function);
};

struct user_choices {
    const struct function *routines; /* with FUNCTION_ROUTINE; each takes as many arguments as the call has */
    size_t routine_count;
    bool without_built_in;
    const struct function_order *order; /* NULL: all built-in functions come first, and then the routines */
    const char *schema;                 /* that the call names, or NULL */
    bool hides_type;         /* the name does not find the built-in type that has it, so the call is no cast */
    bool has_variadic_array; /* the last argument follows VARIADIC */
    const char *const *argument_names; /* NULL if no argument has a name; else an item is NULL if that one has none */
    struct implicit_cast *casts;
    size_t cast_count;
};

/* As function_resolve and operator_resolve. If the call has VARIADIC or names and means no routine, out->function is NULL: the
 * caller must put the arguments as a built-in function takes them, and ask again. */
bool function_resolve_with(struct sql_context *context, const char *name, struct user_choices choices,
                           const uint32_t *types, size_t count, struct resolved_call *out);
bool operator_resolve_with(struct sql_context *context, const char *name, struct user_choices choices, uint32_t left,
                           uint32_t right, struct resolved_call *out);

/* Whether a value of the type is passed to such a parameter without a cast. */
bool parameter_takes_as_is(uint32_t parameter, uint32_t type);

#endif
