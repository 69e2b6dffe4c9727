/* comparison.c - the six comparison operators of every ordered type.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/registry.h"
#include "scalar/func/type_functions.h"
#include "scalar/value/array.h"
#include "scalar/value/row_types.h"

/* An operator's variant is the set of outcomes for which it is true. */
enum { IF_LESS = 1, IF_EQUAL = 2, IF_GREATER = 4 };

static inline struct value outcome(int wanted, int order)
{
    return value_bool((wanted & (order < 0 ? IF_LESS : order == 0 ? IF_EQUAL : IF_GREATER)) != 0);
}

bool require_equality(struct sql_context *context, uint32_t type)
{
    if (type_is_ordered(type)) return true;
    return sql_fail(context->error, "42883", "could not identify an equality operator for type %s",
                    type_format(context, type, -1));
}

static bool compare(struct call *call, const struct value *args, struct value *out)
{
    return give(out, outcome(call->function->variant, value_compare(call->argument_types[0], args[0], args[1])));
}

bool compare_ordered(struct call *call, const struct value *args, struct value *out)
{
    static const int outcomes[] = {
        [COMPARE_EQ] = IF_EQUAL,           [COMPARE_NE] = IF_LESS | IF_GREATER, [COMPARE_LT] = IF_LESS,
        [COMPARE_LE] = IF_LESS | IF_EQUAL, [COMPARE_GT] = IF_GREATER,           [COMPARE_GE] = IF_GREATER | IF_EQUAL};
    return give(
        out, outcome(outcomes[call->function->comparison], value_compare(call->argument_types[0], args[0], args[1])));
}

static bool compare_batch(struct call *call, const struct value *const *columns, size_t count, struct value *out)
{
    enum representation representation = type_representation(call->argument_types[0]);
    const struct value *left = columns[0], *right = columns[1];
    int wanted = call->function->variant;
    for (size_t i = 0; i < count; i++) {
        if (left[i].null || right[i].null) out[i] = value_null();
        else if (representation == REPR_INTEGER)
            out[i] = outcome(wanted, (left[i].i > right[i].i) - (left[i].i < right[i].i));
        else out[i] = outcome(wanted, value_compare_as(representation, left[i], right[i]));
    }
    return true;
}

/* Only the values tell the field types of nested rows. As in PostgreSQL, what follows the first difference is not
 * looked at. */
static bool check_fields(struct sql_context *context, uint32_t type, struct value a, struct value b)
{
    if (a.null || b.null) return true;
    if (type_is_array(type) && array_element_type(a) == TYPE_RECORD) {
        for (size_t i = 0; i < array_count(a) && i < array_count(b); i++) {
            if (!check_fields(context, TYPE_RECORD, array_at(a, i), array_at(b, i))) return false;
            if (value_compare(TYPE_RECORD, array_at(a, i), array_at(b, i)) != 0) break;
        }
    }
    for (size_t i = 0; type == TYPE_RECORD && i < record_count(a) && i < record_count(b); i++) {
        uint32_t left = record_type_at(a, i), right = record_type_at(b, i);
        struct value field_a = record_at(a, i), field_b = record_at(b, i);
        if (field_a.null != field_b.null) return true;
        if (field_a.null) continue;
        if (!row_fields_agree(left, right))
            return row_checker_fail(&(struct row_checker){.column = i + 1, .types = {left, right}}, context);
        if (!check_fields(context, left, field_a, field_b)) return false;
        if (value_compare(left, field_a, field_b) != 0) return true;
    }
    return type != TYPE_RECORD || record_count(a) == record_count(b) ||
           row_checker_fail(&(struct row_checker){0}, context);
}

static bool compare_containers(struct call *call, const struct value *args, struct value *out)
{
    return check_fields(call->context, call->argument_types[0], args[0], args[1]) && compare(call, args, out);
}

/* Of two different ones among date, timestamp and timestamp with time zone. Only the functions of these operators, such as
 * date_lt_timestamp, come here: for a sign the binder finds a cast and an older operator first. */
static bool compare_moments(struct call *call, const struct value *args, struct value *out)
{
    const uint32_t *types = call->argument_types;
    uint32_t common = types[0] == TYPE_TIMESTAMPTZ || types[1] == TYPE_TIMESTAMPTZ ? TYPE_TIMESTAMPTZ : TYPE_TIMESTAMP;
    struct value moments[2];
    for (size_t i = 0; i < 2; i++)
        if (!value_cast(call->context, types[i], common, -1, CAST_IMPLICIT, args[i], &moments[i])) return false;
    return give(out, outcome(call->function->variant, value_compare(common, moments[0], moments[1])));
}

#define CONTAINER_COMPARISON(name, kind, outcomes, type) \
    SQL_OPERATOR(name, compare_containers, TYPE_BOOL, (type, type), .comparison = (kind), .variant = (outcomes))
#define CONTAINER_COMPARISONS(type)                                         \
    CONTAINER_COMPARISON("=", COMPARE_EQ, IF_EQUAL, type),                  \
        CONTAINER_COMPARISON("<>", COMPARE_NE, IF_LESS | IF_GREATER, type), \
        CONTAINER_COMPARISON("<", COMPARE_LT, IF_LESS, type),               \
        CONTAINER_COMPARISON("<=", COMPARE_LE, IF_LESS | IF_EQUAL, type),   \
        CONTAINER_COMPARISON(">", COMPARE_GT, IF_GREATER, type),            \
        CONTAINER_COMPARISON(">=", COMPARE_GE, IF_GREATER | IF_EQUAL, type)
#define COMPARISON(name, kind, outcomes, left, right)                                                  \
    SQL_OPERATOR(name, compare, TYPE_BOOL, (left, right), .comparison = (kind), .variant = (outcomes), \
                 .batch = compare_batch)
#define COMPARISONS_ACROSS(left, right)                                  \
    COMPARISON("=", COMPARE_EQ, IF_EQUAL, left, right),                  \
        COMPARISON("<>", COMPARE_NE, IF_LESS | IF_GREATER, left, right), \
        COMPARISON("<", COMPARE_LT, IF_LESS, left, right),               \
        COMPARISON("<=", COMPARE_LE, IF_LESS | IF_EQUAL, left, right),   \
        COMPARISON(">", COMPARE_GT, IF_GREATER, left, right),            \
        COMPARISON(">=", COMPARE_GE, IF_GREATER | IF_EQUAL, left, right)
#define COMPARISONS(type)           COMPARISONS_ACROSS(type, type)
#define COMPARISONS_BOTH_WAYS(a, b) COMPARISONS_ACROSS(a, b), COMPARISONS_ACROSS(b, a)

/* These compare bytes, whatever the collation is. */
#define BYTE_COMPARISONS(type)                                          \
    COMPARISON("~<~", COMPARE_LT, IF_LESS, type, type),                 \
        COMPARISON("~<=~", COMPARE_LE, IF_LESS | IF_EQUAL, type, type), \
        COMPARISON("~>~", COMPARE_GT, IF_GREATER, type, type),          \
        COMPARISON("~>=~", COMPARE_GE, IF_GREATER | IF_EQUAL, type, type)

const struct function comparison_functions[] = {
    COMPARISONS(TYPE_INT4),
    COMPARISONS(TYPE_INT8),
    COMPARISONS(TYPE_TEXT),
    COMPARISONS(TYPE_INT2),
    COMPARISONS_BOTH_WAYS(TYPE_INT4, TYPE_INT8),
    COMPARISONS_BOTH_WAYS(TYPE_INT2, TYPE_INT4),
    COMPARISONS_BOTH_WAYS(TYPE_INT2, TYPE_INT8),
    COMPARISONS(TYPE_NUMERIC),
    COMPARISONS(TYPE_FLOAT8),
    COMPARISONS(TYPE_FLOAT4),
    COMPARISONS_BOTH_WAYS(TYPE_FLOAT4, TYPE_FLOAT8),
    COMPARISONS(TYPE_BOOL),
    COMPARISONS(TYPE_BPCHAR),
    COMPARISONS(TYPE_NAME),
    COMPARISONS_BOTH_WAYS(TYPE_NAME, TYPE_TEXT),
    COMPARISONS(TYPE_CHAR),
    COMPARISONS(TYPE_OID),
    COMPARISONS(TYPE_XID),
    COMPARISON("=", COMPARE_EQ, IF_EQUAL, TYPE_XID, TYPE_INT4),
    COMPARISON("<>", COMPARE_NE, IF_LESS | IF_GREATER, TYPE_XID, TYPE_INT4),
    COMPARISONS(TYPE_XID8),
    COMPARISONS(TYPE_PG_LSN),
    COMPARISONS(TYPE_BYTEA),
    COMPARISONS(TYPE_UUID),
    COMPARISONS(TYPE_DATE),
    COMPARISONS(TYPE_TIME),
    COMPARISONS(TYPE_TIMETZ),
    COMPARISONS(TYPE_TIMESTAMP),
    COMPARISONS(TYPE_TIMESTAMPTZ),
    COMPARISONS(TYPE_INTERVAL),
    COMPARISONS(TYPE_JSONB),
    COMPARISONS(TYPE_INET),
    COMPARISONS(TYPE_TSVECTOR),
    COMPARISONS(TYPE_TSQUERY),
    CONTAINER_COMPARISONS(TYPE_ANYARRAY),
    COMPARISONS(TYPE_ANYENUM),
    CONTAINER_COMPARISONS(TYPE_RECORD),
    BYTE_COMPARISONS(TYPE_TEXT),
    BYTE_COMPARISONS(TYPE_BPCHAR),
    {0},
};

#define PLAIN_COMPARISON(name, outcomes, how, types, all_flags) \
    SQL_OPERATOR(name, how, TYPE_BOOL, types, .variant = (outcomes), .flags = (all_flags))
#define PLAIN_COMPARISONS(...)                                                                                \
    PLAIN_COMPARISON("=", IF_EQUAL, __VA_ARGS__), PLAIN_COMPARISON("<>", IF_LESS | IF_GREATER, __VA_ARGS__),  \
        PLAIN_COMPARISON("<", IF_LESS, __VA_ARGS__), PLAIN_COMPARISON("<=", IF_LESS | IF_EQUAL, __VA_ARGS__), \
        PLAIN_COMPARISON(">", IF_GREATER, __VA_ARGS__), PLAIN_COMPARISON(">=", IF_GREATER | IF_EQUAL, __VA_ARGS__)
#define MOMENT_COMPARISONS(a, b, flags) \
    PLAIN_COMPARISONS(compare_moments, (a, b), flags), PLAIN_COMPARISONS(compare_moments, (b, a), flags)

const struct function added_comparison_functions[] = {
    MOMENT_COMPARISONS(TYPE_DATE, TYPE_TIMESTAMP, 0),
    MOMENT_COMPARISONS(TYPE_DATE, TYPE_TIMESTAMPTZ, FUNCTION_STABLE),
    MOMENT_COMPARISONS(TYPE_TIMESTAMP, TYPE_TIMESTAMPTZ, FUNCTION_STABLE),
    COMPARISONS(TYPE_OIDVECTOR),
    COMPARISON("=", COMPARE_EQ, IF_EQUAL, TYPE_CID, TYPE_CID),
    PLAIN_COMPARISONS(NULL, (TYPE_TID, TYPE_TID), FUNCTION_REFUSED),
    {0},
};
