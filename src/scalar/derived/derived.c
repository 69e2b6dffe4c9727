/* derived.c - how derived functions are named, and the second names of functions.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "scalar/derived/derived_internal.h"

struct name name_from(const char *pattern, const char *word)
{
    struct name name;
    size_t before = strcspn(pattern, "%");
    bool has_place = pattern[before] != '\0';
    int length = snprintf(name.text, sizeof name.text, "%.*s%s%s", (int)before, pattern, has_place ? word : "",
                          pattern + before + has_place);
    ASSERT(length <= SQL_NAME_MAX);
    return name;
}

const char *type_stem(uint32_t type)
{
    if (type == TYPE_MONEY) return "cash";
    if (type == TYPE_POLYGON) return "poly";
    if (type == TYPE_ANYARRAY || type == TYPE_ANYENUM || type == TYPE_ANYRANGE || type == TYPE_ANYMULTIRANGE)
        return type_info(type)->name + strlen("any");
    return type_info(type) != NULL ? type_info(type)->name : "array";
}

struct name name_for_type(uint32_t type, const char *word)
{
    const char *stem = type_stem(type);
    /* PostgreSQL's oldest types have no underscore. */
    bool joined = type <= TYPE_OIDVECTOR || type_is_float(type) || type == TYPE_UNKNOWN || type == TYPE_BPCHAR ||
                  type == TYPE_VARCHAR || type == TYPE_XID8 || type == TYPE_ACLITEM || strncmp(stem, "reg", 3) == 0;
    struct name pattern = name_from(joined ? "%%" : "%_%", stem);
    return name_from(pattern.text, word);
}

const struct extension *extension_of_type(uint32_t type)
{
    return type_extension(type) != NULL ? extension_named(type_extension(type)) : NULL;
}

static bool call_target(struct call *call, const struct value *args, struct value *out)
{
    struct call inner = *call;
    inner.function = function_at((size_t)call->function->variant);
    bool ok = inner.function->scalar(&inner, args, out);
    call->cache = inner.cache;
    return ok;
}

void add_alias(const char *name, const struct function *target)
{
    ASSERT(target != NULL);
    struct function alias = {name,
                             FUNCTION_SCALAR,
                             target->flags | FUNCTION_ALIAS,
                             target->result,
                             .variant = (int)function_number(target),
                             .scalar = call_target};
    memcpy(alias.parameters, target->parameters, sizeof alias.parameters);
    function_add(alias, function_extension(target));
}

static const struct {
    const char *name, *target;
    uint32_t parameters[FUNCTION_PARAMETERS_MAX];
} aliases[] = {
    {"dexp", "exp", {TYPE_FLOAT8}},
    {"dlog1", "ln", {TYPE_FLOAT8}},
    {"dlog10", "log", {TYPE_FLOAT8}},
    {"dround", "round", {TYPE_FLOAT8}},
    {"dtrunc", "trunc", {TYPE_FLOAT8}},
    {"numeric_div_trunc", "div", {TYPE_NUMERIC, TYPE_NUMERIC}},
    {"numeric_exp", "exp", {TYPE_NUMERIC}},
    {"numeric_ln", "ln", {TYPE_NUMERIC}},
    {"numeric_log", "log", {TYPE_NUMERIC, TYPE_NUMERIC}},
    {"numeric_sqrt", "sqrt", {TYPE_NUMERIC}},
    {"textlen", "length", {TYPE_TEXT}},
    {"like", "~~", {TYPE_TEXT, TYPE_TEXT}},
    {"like", "~~", {TYPE_NAME, TYPE_TEXT}},
    {"like", "~~", {TYPE_BYTEA, TYPE_BYTEA}},
    {"notlike", "!~~", {TYPE_TEXT, TYPE_TEXT}},
    {"notlike", "!~~", {TYPE_NAME, TYPE_TEXT}},
    {"notlike", "!~~", {TYPE_BYTEA, TYPE_BYTEA}},
    {"timestamp", "+", {TYPE_DATE, TYPE_TIME}},
    {"date_add", "+", {TYPE_TIMESTAMPTZ, TYPE_INTERVAL}},
    {"date_subtract", "-", {TYPE_TIMESTAMPTZ, TYPE_INTERVAL}},
    {"range_intersect_agg_transfn", "*", {TYPE_ANYRANGE, TYPE_ANYRANGE}},
    {"multirange_intersect_agg_transfn", "*", {TYPE_ANYMULTIRANGE, TYPE_ANYMULTIRANGE}},
    {"timestamptz", "+", {TYPE_DATE, TYPE_TIMETZ}},
    {"casefold", "lower", {TYPE_TEXT}},
    {"uuidv4", "gen_random_uuid"},
};

static void derive_from_each(enum function_kind kind, void (*derive)(const struct function *))
{
    const struct function *function;
    for (size_t number = 0; (function = function_at(number)) != NULL; number++)
        if (function->kind == kind && (function->flags & FUNCTION_HIDDEN) == 0) derive(function);
}

void functions_derive(void)
{
    for (size_t i = 0; i < ARRAY_COUNT(aliases); i++)
        add_alias(aliases[i].name, function_with(aliases[i].target, aliases[i].parameters));
    derive_from_types();
    derive_from_casts();
    derive_from_each(FUNCTION_OPERATOR, derive_from_operator);
    derive_from_each(FUNCTION_AGGREGATE, derive_from_aggregate); /* last: they use the functions of operators */
}
