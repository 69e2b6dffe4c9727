/* of_types.c - the input and output functions of types, such as uuid_in and int4send.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/derived/derived_internal.h"
#include "scalar/value/datetime.h"
#include "scalar/value/numeric.h"
#include "scalar/value/range.h"

enum { MODIFIER_NUMBERS_MAX = 2 };

static bool input(struct call *call, const struct value *args, struct value *out)
{
    int32_t modifier = -1;
    if (call->argument_count == 3 && !modifier_of_argument(call->context, call->result_type, args[2], &modifier))
        return false;
    return value_from_text(call->context, call->result_type, modifier, value_view(args[0]), out);
}

static bool output(struct call *call, const struct value *args, struct value *out)
{
    struct buf bytes = {0};
    bool ok = (call->result_type == TYPE_BYTEA ? value_to_binary : value_to_text)(
        call->context, call->argument_types[0], args[0], &bytes);
    return value_from_buf(call->context, ok, &bytes, out);
}

/* A modifier is valid if the numbers that it stands for give it again. */
bool modifier_of_argument(struct sql_context *context, uint32_t type, struct value argument, int32_t *out)
{
    bool has_header = type == TYPE_NUMERIC || type == TYPE_VARCHAR || type == TYPE_BPCHAR;
    int32_t given = (int32_t)argument.i, numbers[MODIFIER_NUMBERS_MAX] = {0};
    size_t count = 1;
    *out = -1;
    if (given < (has_header ? 4 : type_category(type) == 'V')) return true;
    numbers[0] = has_header ? given - 4 : given;
    if (type == TYPE_NUMERIC) {
        numbers[0] = numeric_modifier_precision(given);
        numbers[count++] = numeric_modifier_scale(given);
    } else if (type == TYPE_INTERVAL) {
        numbers[0] = given >> 16;
        if ((given & INTERVAL_ANY_PRECISION) != INTERVAL_ANY_PRECISION)
            numbers[count++] = given & INTERVAL_ANY_PRECISION;
    }
    if (!type_modifier(type, numbers, count, out, context->error)) return false;
    return (*out == given && (type != TYPE_INTERVAL || numbers[0] != 0)) ||
           sql_fail(context->error, "22023", "invalid type modifier %d", given);
}

/* The variant of these two is the type. */
static bool modifier_input(struct call *call, const struct value *args, struct value *out)
{
    int32_t numbers[MODIFIER_NUMBERS_MAX], modifier;
    size_t count = array_count(args[0]);
    if (count == 0 || count > MODIFIER_NUMBERS_MAX)
        return sql_fail(call->context->error, "22023", "invalid type modifier");
    for (size_t i = 0; i < count; i++) {
        if (!integer_parse(call->context, TYPE_INT4, value_view(array_at(args[0], i)), out)) return false;
        numbers[i] = (int32_t)out->i;
    }
    return type_modifier((uint32_t)call->function->variant, numbers, count, &modifier, call->context->error) &&
           give(out, value_int(modifier));
}

static bool modifier_output(struct call *call, const struct value *args, struct value *out)
{
    uint32_t type = (uint32_t)call->function->variant;
    int32_t modifier;
    if (!modifier_of_argument(call->context, type, args[0], &modifier)) return false;
    const char *name = type_format(call->context, type, modifier);
    bool has_words_after = type_category(type) == 'D' || type == TYPE_INTERVAL;
    return give(out, value_string(name + strcspn(name, has_words_after ? "( " : "(")));
}

bool type_takes_modifier(uint32_t type)
{
    return type == TYPE_NUMERIC || type == TYPE_VARCHAR || type == TYPE_BPCHAR || type == TYPE_INTERVAL ||
           (type_category(type) == 'D' && type != TYPE_DATE) ||
           (type_io_of(type) != NULL && type_io_of(type)->fit != NULL);
}

uint32_t type_subscript_result(uint32_t type)
{
    if (type == TYPE_NAME) return TYPE_CHAR;
    if (type == TYPE_POINT || type == TYPE_LINE) return TYPE_FLOAT8;
    return type == TYPE_LSEG || type == TYPE_BOX ? TYPE_POINT : type_element(type);
}

/* The type in the signatures of its functions: all arrays share theirs, and so do all enums, rows and ranges. */
static uint32_t family_of(uint32_t type)
{
    if (type == TYPE_REFCURSOR) return TYPE_TEXT;
    if (type_is_enum(type)) return TYPE_ANYENUM;
    if (type_is_composite(type)) return TYPE_RECORD;
    if (range_kind_of(type) != NULL) return type_is_range(type) ? TYPE_ANYRANGE : TYPE_ANYMULTIRANGE;
    return type_info(type) == NULL ? TYPE_ANYARRAY : type;
}

static bool has_values(uint32_t type)
{
    return type_category(type) != 'P' || type == TYPE_RECORD || type == TYPE_CSTRING || type == TYPE_VOID;
}

/* Empty if the type has no such function. */
static struct name role_name(uint32_t type, enum type_role role)
{
    static const char *const words[] = {"in", "out", "recv", "send", "%typmodin", "%typmodout", "typanalyze"};
    static const struct name none;
    uint32_t family = family_of(type), element = type_info(type) == NULL ? type_element(type) : type;
    switch (role) {
    case ROLE_SUBSCRIPT:
        if (type == TYPE_JSONB || type == TYPE_HSTORE) return name_for_type(type, "subscript_handler");
        if (type_subscript_result(type) == TYPE_NONE) return none;
        return name_from("%array_subscript_handler", type_is_array(type) ? "" : "raw_");
    case ROLE_ANALYZE:
        if (type == TYPE_TSVECTOR) return name_from("ts_%", words[role]);
        return range_kind_of(type) != NULL || (family == TYPE_ANYARRAY && type != family)
                   ? name_for_type(family, words[role])
                   : none;
    case ROLE_MODIFIER_INPUT:
    case ROLE_MODIFIER_OUTPUT: return type_takes_modifier(element) ? name_from(words[role], type_stem(element)) : none;
    case ROLE_RECEIVE:
    case ROLE_SEND:
        if (type == TYPE_ACLITEM || (!has_values(type) && type_representation(type) != REPR_ARRAY)) return none;
        break;
    default: break;
    }
    bool joined = type == TYPE_TSVECTOR || type == TYPE_TSQUERY || type == TYPE_CITEXT;
    if (has_values(type) && !joined) return name_for_type(family, words[role]);
    struct name pattern = name_from(joined ? "%%" : "%_%", type_info(type)->name);
    return name_from(pattern.text, words[role]);
}

const struct function *function_of_type(uint32_t type, enum type_role role)
{
    struct name name = role_name(type, role);
    return name.text[0] != '\0' ? function_named(name.text) : NULL;
}

static unsigned format_flags(uint32_t type, enum type_role role)
{
    uint32_t family = family_of(type);
    bool is_text = role == ROLE_INPUT || role == ROLE_OUTPUT,
         is_generic = type_category(family) == 'P' && type != TYPE_CSTRING && type != TYPE_VOID;
    unsigned flags = 0;
    if (role == ROLE_RECEIVE || (is_generic && role == ROLE_INPUT) || !has_values(type) || type == TYPE_TID ||
        type == TYPE_UNKNOWN || type == TYPE_PG_NODE_TREE)
        flags |= FUNCTION_REFUSED;
    if (is_generic || (is_text && strncmp(type_stem(family), "reg", 3) == 0))
        return flags | FUNCTION_STABLE | (is_generic ? 0 : FUNCTION_SESSION);
    if (!is_text) /* in PostgreSQL, these depend on the client's encoding */
        return flags | (type_is_collatable(type) || type == TYPE_CSTRING || type == TYPE_XML ? FUNCTION_STABLE : 0);
    if (type == TYPE_TIME || type == TYPE_TIMETZ || type == TYPE_XML) return role == ROLE_INPUT ? FUNCTION_STABLE : 0;
    return flags | (cast_is_immutable(type, TYPE_TEXT) || type_is_array(type) ? 0 : FUNCTION_STABLE);
}

static struct function role_model(uint32_t type, enum type_role role)
{
    uint32_t family = family_of(type);
    bool with_modifier = type_takes_modifier(type) || family == TYPE_RECORD ||
                         type_representation(type) == REPR_RANGE || (family == TYPE_ANYARRAY && type != family);
    switch (role) {
    case ROLE_INPUT:
    case ROLE_RECEIVE:
        return (struct function)SQL_FUNCTION(NULL, input, family,
                                             (role == ROLE_INPUT ? TYPE_CSTRING : TYPE_INTERNAL,
                                              with_modifier || type_is_enum(type) ? TYPE_OID : TYPE_NONE,
                                              with_modifier ? TYPE_INT4 : TYPE_NONE),
                                             .flags = format_flags(type, role));
    case ROLE_OUTPUT:
    case ROLE_SEND:
        return (struct function)SQL_FUNCTION(NULL, output, role == ROLE_SEND ? TYPE_BYTEA : TYPE_CSTRING, (family),
                                             .flags = format_flags(type, role));
    case ROLE_MODIFIER_INPUT:
        return (struct function)SQL_FUNCTION(NULL, modifier_input, TYPE_INT4, (type_array_of(TYPE_CSTRING)),
                                             .variant = (int)type);
    case ROLE_MODIFIER_OUTPUT:
        return (struct function)SQL_FUNCTION(NULL, modifier_output, TYPE_CSTRING, (TYPE_INT4), .variant = (int)type);
    case ROLE_ANALYZE:
        return (struct function)SQL_FUNCTION(NULL, NULL, TYPE_BOOL, (TYPE_INTERNAL),
                                             .flags = FUNCTION_REFUSED | FUNCTION_STABLE);
    default:
        return (struct function)SQL_FUNCTION(NULL, NULL, TYPE_INTERNAL, (TYPE_INTERNAL), .flags = FUNCTION_REFUSED);
    }
}

static void derive_from_type(uint32_t type)
{
    for (enum type_role role = 0; role < TYPE_ROLE_COUNT; role++) {
        struct name name = role_name(type, role);
        struct function model = role_model(type, role);
        model.name = name.text;
        if (name.text[0] != '\0') function_add(model, extension_of_type(type));
    }
}

void derive_from_types(void)
{
    static const struct function of_domains[] = {
        SQL_FUNCTION("domain_in", NULL, TYPE_ANY, (TYPE_CSTRING, TYPE_OID, TYPE_INT4),
                     .flags = FUNCTION_REFUSED | FUNCTION_STABLE),
        SQL_FUNCTION("domain_recv", NULL, TYPE_ANY, (TYPE_INTERNAL, TYPE_OID, TYPE_INT4),
                     .flags = FUNCTION_REFUSED | FUNCTION_STABLE),
    };
    for (size_t i = 0; type_info_at(i) != NULL; i++) derive_from_type(type_info_at(i)->oid);
    derive_from_type(TYPE_INT4_ARRAY);
    derive_from_type(TYPE_FIRST_USER); /* an enum */
    for (size_t i = 0; i < ARRAY_COUNT(of_domains); i++) function_add(of_domains[i], NULL);
}
