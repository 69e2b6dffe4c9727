/* of_casts.c - the functions of casts, such as int4(numeric) and varchar(varchar, integer, boolean).
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/derived/derived_internal.h"

/* The optional arguments are a modifier, and whether the cast is explicit. */
static bool cast(struct call *call, const struct value *args, struct value *out)
{
    int32_t modifier = -1;
    if (call->argument_count > 1 && !modifier_of_argument(call->context, call->result_type, args[1], &modifier))
        return false;
    return value_cast(call->context, call->argument_types[0], call->result_type, modifier,
                      call->argument_count > 2 && args[2].i == 0 ? CAST_ASSIGNMENT : CAST_EXPLICIT, args[0], out);
}

static bool is_oid(uint32_t type) { return cast_is_free(type, TYPE_OID); }
static bool is_text(uint32_t type) { return type_category(type) == 'S' && type != TYPE_NAME; }

static enum cast_method method_with_string(uint32_t from, uint32_t to)
{
    if (from == TYPE_PG_NODE_TREE) return to == TYPE_TEXT ? CAST_BINARY : CAST_NOT_LISTED;
    if (is_text(to) && (from == TYPE_XML || (is_text(from) && from != TYPE_BPCHAR))) return CAST_BINARY;
    bool own_output = from == TYPE_BPCHAR || from == TYPE_BOOL || from == TYPE_INET ||
                      (to != TYPE_CITEXT && (from == TYPE_CIDR || from == TYPE_CHAR || from == TYPE_NAME));
    bool own_input = from != TYPE_CITEXT &&
                     (to == TYPE_XML || to == TYPE_CHAR || cast_allowed(from, to, CAST_IMPLICIT));
    return (is_text(to) && own_output) || (is_text(from) && own_input) ? CAST_BY_FUNCTION : CAST_NOT_LISTED;
}

enum cast_method cast_method_of(uint32_t from, uint32_t to)
{
    if (from == to) return type_takes_modifier(from) ? CAST_BY_FUNCTION : CAST_NOT_LISTED;
    if (from == TYPE_UNKNOWN || !cast_allowed(from, to, CAST_EXPLICIT) || type_is_array(from)) return CAST_NOT_LISTED;
    if (type_category(from) == 'S' || type_category(to) == 'S') return method_with_string(from, to);
    if (from == TYPE_JSON || (from == TYPE_JSONB && to == TYPE_JSON)) return CAST_BY_TEXT;
    if ((is_oid(from) || from == TYPE_INT4) && (is_oid(to) || to == TYPE_INT4)) return CAST_BINARY;
    return cast_is_free(from, to) && type_category(from) != 'N' ? CAST_BINARY : CAST_BY_FUNCTION;
}

/* Types that are stored alike share one function. */
static struct function cast_model(uint32_t from, uint32_t to)
{
    struct function model = {.scalar = cast};
    if (from == to || to == TYPE_BIT) model.parameters[1] = TYPE_INT4;
    if (from == to && type_length(to) < 0 && to != TYPE_NUMERIC) model.parameters[2] = TYPE_BOOL;
    if (from != to) {
        if (is_oid(from)) from = TYPE_OID;
        if (from == TYPE_CIDR) from = TYPE_INET;
        if (is_oid(to) && type_is_integer(from)) to = from == TYPE_INT2 ? TYPE_INT4 : TYPE_OID;
        if (is_text(from) && type_category(to) != 'S') from = TYPE_TEXT;
        if (from != TYPE_NAME && (to == TYPE_VARCHAR || (to == TYPE_BPCHAR && from != TYPE_CHAR))) to = TYPE_TEXT;
    }
    model.name = from == TYPE_HSTORE ? (to == TYPE_JSON ? "hstore_to_json" : "hstore_to_jsonb") : type_info(to)->name;
    model.result = to;
    model.parameters[0] = from;
    model.flags = (cast_is_immutable(from, to) ? 0 : FUNCTION_STABLE) | (to == TYPE_REGCLASS ? FUNCTION_SESSION : 0);
    return model;
}

const struct function *function_of_cast(uint32_t from, uint32_t to)
{
    if (cast_method_of(from, to) != CAST_BY_FUNCTION) return NULL;
    struct function model = cast_model(from, to);
    return function_with(model.name, model.parameters);
}

void derive_from_casts(void)
{
    const struct type_info *from, *to;
    for (size_t i = 0; (from = type_info_at(i)) != NULL; i++)
        for (size_t j = 0; (to = type_info_at(j)) != NULL; j++)
            if (cast_method_of(from->oid, to->oid) == CAST_BY_FUNCTION)
                function_add(cast_model(from->oid, to->oid),
                             extension_of_type((from->extension != NULL ? from : to)->oid));
}
