/* variadic.c - calls a variadic function with the elements of an array.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/variadic.h"

#include "base/status.h"
#include "scalar/func/func_internal.h"

enum { NULL_IS_EMPTY = 1 };

static bool call_spread(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    size_t fixed = call->argument_count - 1;
    if (args[fixed].null && call->function->variant != NULL_IS_EMPTY) return give(out, value_null());
    size_t count = fixed + (args[fixed].null ? 0 : array_count(args[fixed]));
    if (!value_check_size(context, count * (sizeof(struct value) + sizeof(uint32_t)))) return false;
    struct value *values = ARENA_ARRAY(context->arena, struct value, count);
    uint32_t *types = ARENA_ARRAY(context->arena, uint32_t, count);
    for (size_t i = 0; i < count; i++) {
        values[i] = i < fixed ? args[i] : array_at(args[fixed], i - fixed);
        types[i] = i < fixed ? call->argument_types[i] : type_element(call->argument_types[fixed]);
    }
    struct function_cursor cursor = {0};
    struct call inner = {context, .argument_types = types, .argument_count = count, .result_type = call->result_type};
    do {
        inner.function = function_next_named(&cursor, call->function->name);
        ASSERT(inner.function != NULL);
    } while ((inner.function->flags & FUNCTION_VARIADIC) == 0);
    return function_call(&inner, values, out);
}

#define OF_ANY(name, result, types, ...)                                                                             \
    SQL_FUNCTION(name, call_spread, result, types, .flags = FUNCTION_HIDDEN | FUNCTION_TAKES_NULL | FUNCTION_STABLE, \
                 __VA_ARGS__)
#define IMMUTABLE(name, result, types) SQL_FUNCTION(name, call_spread, result, types, .flags = FUNCTION_HIDDEN)

const struct function spreading_functions[] = {
    OF_ANY("concat", TYPE_TEXT, (TYPE_ANYARRAY)),
    OF_ANY("concat_ws", TYPE_TEXT, (TYPE_TEXT, TYPE_ANYARRAY)),
    OF_ANY("format", TYPE_TEXT, (TYPE_TEXT, TYPE_ANYARRAY), .variant = NULL_IS_EMPTY),
    OF_ANY("json_build_array", TYPE_JSON, (TYPE_ANYARRAY)),
    OF_ANY("json_build_object", TYPE_JSON, (TYPE_ANYARRAY)),
    OF_ANY("jsonb_build_array", TYPE_JSONB, (TYPE_ANYARRAY)),
    OF_ANY("jsonb_build_object", TYPE_JSONB, (TYPE_ANYARRAY)),
    IMMUTABLE("num_nulls", TYPE_INT4, (TYPE_ANYARRAY)),
    IMMUTABLE("num_nonnulls", TYPE_INT4, (TYPE_ANYARRAY)),
    IMMUTABLE("json_extract_path", TYPE_JSON, (TYPE_JSON, TYPE_TEXT_ARRAY)),
    IMMUTABLE("json_extract_path_text", TYPE_TEXT, (TYPE_JSON, TYPE_TEXT_ARRAY)),
    IMMUTABLE("jsonb_extract_path", TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY)),
    IMMUTABLE("jsonb_extract_path_text", TYPE_TEXT, (TYPE_JSONB, TYPE_TEXT_ARRAY)),
    {0},
};

const struct function *function_spreading(const char *name, size_t count)
{
    for (const struct function *function = spreading_functions; function->name != NULL; function++)
        if (strcmp(function->name, name) == 0 && function_parameter_count(function) == count) return function;
    return NULL;
}
