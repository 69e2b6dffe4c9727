/* operator_names.c - the functions behind operators that are no additions (registry.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * They keep their oids, and their precedence over users' functions. Add none here: scalar/derived makes all the others. */
#include "scalar/func/func_internal.h"

enum {
    ADD,
    SUBTRACT,
    MULTIPLY,
    DIVIDE,
    EQUAL,
    UNEQUAL,
    LESS,
    AT_MOST,
    GREATER,
    AT_LEAST,
    JOIN,
    INSIDE,
    DELETE_PATH,
    ADJACENT,
    AROUND,
    OVERLAP
};
static const char *const signs[] = {
    "+", "-", "*", "/", "=", "<>", "<", "<=", ">", ">=", "||", "<@", "#-", "-|-", "@>", "&&"};

static bool apply_operator(struct call *call, const struct value *args, struct value *out)
{
    struct resolved_call found;
    if (!operator_resolve(call->context, signs[call->function->variant], call->argument_types[0],
                          call->argument_types[1], &found))
        return false;
    struct call inner = {call->context, found.function, found.argument_types, 2, found.result_type};
    return function_call(&inner, args, out);
}

static bool increment(struct call *call, const struct value *args, struct value *out)
{
    return args[0].i != INT64_MAX ? give(out, value_int(args[0].i + 1)) : fail_integer_range(call->context, TYPE_INT8);
}

static bool send(struct call *call, const struct value *args, struct value *out)
{
    struct buf binary = {0};
    return value_from_buf(call->context, value_to_binary(call->context, call->argument_types[0], args[0], &binary),
                          &binary, out);
}

#define NAMED(name, sign, result, type) SQL_FUNCTION(name, apply_operator, result, (type, type), .variant = (sign))
#define RELATING(name, sign, left, right) \
    SQL_FUNCTION(name, apply_operator, TYPE_BOOL, (left, right), .variant = (sign))
#define COMPARING(name, type)                                                                    \
    NAMED(name "eq", EQUAL, TYPE_BOOL, type), NAMED(name "ne", UNEQUAL, TYPE_BOOL, type),        \
        NAMED(name "lt", LESS, TYPE_BOOL, type), NAMED(name "le", AT_MOST, TYPE_BOOL, type),     \
        NAMED(name "gt", GREATER, TYPE_BOOL, type), NAMED(name "ge", AT_LEAST, TYPE_BOOL, type), \
        SQL_FUNCTION(name "send", send, TYPE_BYTEA, (type))
#define COMPUTING(name, plus, minus, type)                                      \
    NAMED(name plus, ADD, type, type), NAMED(name minus, SUBTRACT, type, type), \
        NAMED(name "mul", MULTIPLY, type, type), NAMED(name "div", DIVIDE, type, type), COMPARING(name, type)

const struct function operator_name_functions[] = {
    COMPUTING("int2", "pl", "mi", TYPE_INT2),
    COMPUTING("int4", "pl", "mi", TYPE_INT4),
    COMPUTING("int8", "pl", "mi", TYPE_INT8),
    COMPUTING("float4", "pl", "mi", TYPE_FLOAT4),
    COMPUTING("float8", "pl", "mi", TYPE_FLOAT8),
    COMPUTING("numeric_", "add", "sub", TYPE_NUMERIC),
    COMPARING("bool", TYPE_BOOL),
    NAMED("textcat", JOIN, TYPE_TEXT, TYPE_TEXT),
    NAMED("byteacat", JOIN, TYPE_BYTEA, TYPE_BYTEA),
    NAMED("jsonb_concat", JOIN, TYPE_JSONB, TYPE_JSONB),
    NAMED("jsonb_contained", INSIDE, TYPE_BOOL, TYPE_JSONB),
    NAMED("range_adjacent", ADJACENT, TYPE_BOOL, TYPE_ANYRANGE),
    RELATING("range_contains", AROUND, TYPE_ANYRANGE, TYPE_ANYRANGE),
    RELATING("range_contained_by", INSIDE, TYPE_ANYRANGE, TYPE_ANYRANGE),
    RELATING("range_overlaps", OVERLAP, TYPE_ANYRANGE, TYPE_ANYRANGE),
    RELATING("range_contains_elem", AROUND, TYPE_ANYRANGE, TYPE_ANYELEMENT),
    RELATING("elem_contained_by_range", INSIDE, TYPE_ANYELEMENT, TYPE_ANYRANGE),
    RELATING("range_overlaps_multirange", OVERLAP, TYPE_ANYRANGE, TYPE_ANYMULTIRANGE),
    RELATING("multirange_overlaps_range", OVERLAP, TYPE_ANYMULTIRANGE, TYPE_ANYRANGE),
    RELATING("multirange_overlaps_multirange", OVERLAP, TYPE_ANYMULTIRANGE, TYPE_ANYMULTIRANGE),
    RELATING("multirange_contains_elem", AROUND, TYPE_ANYMULTIRANGE, TYPE_ANYELEMENT),
    RELATING("multirange_contains_range", AROUND, TYPE_ANYMULTIRANGE, TYPE_ANYRANGE),
    RELATING("multirange_contains_multirange", AROUND, TYPE_ANYMULTIRANGE, TYPE_ANYMULTIRANGE),
    RELATING("elem_contained_by_multirange", INSIDE, TYPE_ANYELEMENT, TYPE_ANYMULTIRANGE),
    RELATING("range_contained_by_multirange", INSIDE, TYPE_ANYRANGE, TYPE_ANYMULTIRANGE),
    RELATING("multirange_contained_by_multirange", INSIDE, TYPE_ANYMULTIRANGE, TYPE_ANYMULTIRANGE),
    RELATING("texteq", EQUAL, TYPE_TEXT, TYPE_TEXT),
    RELATING("textne", UNEQUAL, TYPE_TEXT, TYPE_TEXT),
    NAMED("range_minus", SUBTRACT, TYPE_ANYRANGE, TYPE_ANYRANGE),
    NAMED("range_union", ADD, TYPE_ANYRANGE, TYPE_ANYRANGE),
    SQL_FUNCTION("jsonb_delete", apply_operator, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT), .variant = SUBTRACT),
    SQL_FUNCTION("jsonb_delete", apply_operator, TYPE_JSONB, (TYPE_JSONB, TYPE_INT4), .variant = SUBTRACT),
    SQL_FUNCTION("jsonb_delete_path", apply_operator, TYPE_JSONB, (TYPE_JSONB, TYPE_TEXT_ARRAY),
                 .variant = DELETE_PATH),
    SQL_FUNCTION("int8inc", increment, TYPE_INT8, (TYPE_INT8)),
    SQL_FUNCTION("uuid_send", send, TYPE_BYTEA, (TYPE_UUID)),
    {0},
};
