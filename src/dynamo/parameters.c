/* parameters.c - the members of a request's JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "dynamo/parameters.h"

#include <inttypes.h>

#include "scalar/value/numeric.h"

static bool is_listed(struct bytes name, const char *words)
{
    while (*words != 0) {
        const char *end = strchrnul(words, ' ');
        if (bytes_equal(name, bytes_of(words, (size_t)(end - words)))) return true;
        words = end + (*end == ' ');
    }
    return false;
}

bool json_expect(struct bytes node, enum json_kind kind, struct bytes name, struct sql_error *err)
{
    static const char *const kinds[] = {"null",      "a string", "a number", "a boolean",
                                        "a boolean", "an array", "an object"};
    if (strcmp(kinds[jsonb_kind(node)], kinds[kind]) == 0) return true;
    return sql_fail(err, DYNAMO_SERIALIZATION, "%.*s must be %s, not %s", SHOWN(name), kinds[kind],
                    kinds[jsonb_kind(node)]);
}

bool parameters_check(struct bytes node, const char *known, struct sql_error *err)
{
    if (jsonb_kind(node) != JSON_KIND_OBJECT) return json_expect(node, JSON_KIND_OBJECT, BYTES_LIT("A structure"), err);
    for (size_t i = 0; i < jsonb_count(node); i++) {
        struct bytes name = jsonb_key_at(node, i);
        if (jsonb_kind(jsonb_at(node, i)) != JSON_KIND_NULL && !is_listed(name, known))
            return dynamo_invalid(err, "The parameter %.*s is not supported here", SHOWN(name));
    }
    return true;
}

static bool find(struct bytes object, const char *name, struct bytes *out)
{
    return jsonb_find(object, bytes_str(name), out) && jsonb_kind(*out) != JSON_KIND_NULL;
}

bool parameter_is_given(struct bytes object, const char *name)
{
    struct bytes node;
    return find(object, name, &node);
}

bool parameter_require(struct bytes object, const char *name, struct sql_error *err)
{
    return parameter_is_given(object, name) || dynamo_invalid(err, "The parameter %s is required", name);
}

bool parameter_node(struct bytes object, const char *name, enum json_kind kind, struct bytes *out,
                    struct sql_error *err)
{
    struct bytes node;
    if (!find(object, name, &node)) return true;
    if (jsonb_kind(node) != kind && !json_expect(node, kind, bytes_str(name), err)) return false;
    *out = node;
    return true;
}

bool parameter_text(struct bytes object, const char *name, struct bytes *out, struct sql_error *err)
{
    struct bytes node = {0};
    if (!parameter_node(object, name, JSON_KIND_STRING, &node, err)) return false;
    if (node.p != NULL) *out = jsonb_string(node);
    return true;
}

bool parameter_flag(struct bytes object, const char *name, bool *out, struct sql_error *err)
{
    struct bytes node = {0};
    if (!parameter_node(object, name, JSON_KIND_TRUE, &node, err)) return false;
    if (node.p != NULL) *out = jsonb_kind(node) == JSON_KIND_TRUE;
    return true;
}

bool parameter_integer(struct bytes object, const char *name, int64_t min, int64_t max, int64_t *out,
                       struct sql_error *err)
{
    struct bytes node = {0};
    if (!parameter_node(object, name, JSON_KIND_NUMBER, &node, err)) return false;
    if (node.p == NULL || (numeric_as_int64(jsonb_number(node), out) && *out >= min && *out <= max)) return true;
    return dynamo_invalid(err, "%s must be a whole number from %" PRId64 " to %" PRId64, name, min, max);
}

bool parameter_choice(struct bytes object, const char *name, const char *const *words, int *out, struct sql_error *err)
{
    struct bytes text = {0};
    if (!parameter_text(object, name, &text, err)) return false;
    if (text.p == NULL) return true;
    for (int i = 0; words[i] != NULL; i++) {
        if (!text_is(text, words[i])) continue;
        *out = i;
        return true;
    }
    return dynamo_invalid(err, "The value '%.*s' of %s is not supported here", SHOWN(text), name);
}
