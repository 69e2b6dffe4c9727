/* range_functions.c - the operators and functions of ranges and multiranges, which share one representation.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/type_functions.h"
#include "scalar/value/range.h"

static struct ranges argument(struct call *call, struct value value) { return ranges_of(call->context->arena, value); }
static struct range span_of(struct ranges list)
{
    return (struct range){list.items[0].lower, list.items[list.count - 1].upper};
}

/* ---- constructors ---- */

static bool make_range(struct call *call, const struct value *args, struct value *out)
{
    struct value flags = call->argument_count > 2 ? args[2] : value_string("[)");
    if (flags.null) return sql_fail(call->context->error, "22000", "range constructor flags argument must not be null");
    if (flags.n != 2 || strchr("[(", flags.p[0]) == NULL || strchr("])", flags.p[1]) == NULL)
        return sql_fail(call->context->error, "42601", "invalid range bound flags");
    struct ranges list = {0};
    struct range range = {{args[0], flags.p[0] == '['}, {args[1], flags.p[1] == ']'}};
    return ranges_add_given(call->context, call->result_type, &list, range) && ranges_make(call->context, list, out);
}

static struct ranges union_of(struct arena *arena, const struct value *values, size_t count)
{
    struct ranges all = {0};
    for (size_t i = 0; i < count; i++) {
        struct reader in = reader_of(value_view(values[i]));
        for (struct range range; range_next(&in, &range);) ranges_add(arena, &all, range);
    }
    ranges_normalize(&all);
    return all;
}

/* The variant is 1 for range_merge, which fills the gaps. */
static bool unite(struct call *call, const struct value *args, struct value *out)
{
    struct ranges all = union_of(call->context->arena, args, call->argument_count);
    if (all.count > 1 && call->function->variant == 1) {
        all.items[0] = span_of(all);
        all.count = 1;
    }
    if (all.count > 1 && type_is_range(call->result_type))
        return sql_fail(call->context->error, "22000", "result of range union would not be contiguous");
    return ranges_make(call->context, all, out);
}

static bool make_multirange(struct call *call, const struct value *args, struct value *out)
{
    for (size_t i = 0; i < call->argument_count; i++)
        if (args[i].null && call->argument_count > 1)
            return sql_fail(call->context->error, "22004", "multirange values cannot contain null members");
    return call->argument_count == 1 ? give(out, args[0]) : unite(call, args, out);
}

/* ---- intersection and difference ---- */

static struct ranges intersection(struct arena *arena, struct ranges a, struct ranges b)
{
    struct ranges common = {0};
    for (size_t i = 0, k = 0; i < a.count && k < b.count;) {
        struct range left = a.items[i], right = b.items[k];
        bool left_ends_first = bound_compare(left.upper, right.upper) <= 0;
        ranges_add(arena, &common,
                   (struct range){bound_compare(left.lower, right.lower) >= 0 ? left.lower : right.lower,
                                  left_ends_first ? left.upper : right.upper});
        *(left_ends_first ? &i : &k) += 1;
    }
    return common;
}

static struct bound other_side(struct bound bound)
{
    return (struct bound){bound.value, !bound.inclusive, !bound.is_lower};
}

static struct ranges complement(struct arena *arena, struct ranges list)
{
    struct ranges gaps = {0};
    struct bound from = {value_null(), .is_lower = true};
    for (size_t i = 0; i < list.count; i++) {
        if (!list.items[i].lower.value.null)
            ranges_add(arena, &gaps, (struct range){from, other_side(list.items[i].lower)});
        if (list.items[i].upper.value.null) return gaps;
        from = other_side(list.items[i].upper);
    }
    ranges_add(arena, &gaps, (struct range){from, {value_null()}});
    return gaps;
}

/* The variant is 1 for the difference. */
static bool intersect(struct call *call, const struct value *args, struct value *out)
{
    struct arena *arena = call->context->arena;
    struct ranges right = argument(call, args[1]);
    struct ranges result = intersection(arena, argument(call, args[0]),
                                        call->function->variant == 1 ? complement(arena, right) : right);
    if (result.count > 1 && type_is_range(call->result_type))
        return sql_fail(call->context->error, "22000", "result of range difference would not be contiguous");
    return ranges_make(call->context, result, out);
}

/* ---- tests ---- */

enum test { CONTAINS, CONTAINED, OVERLAPS, BEFORE, AFTER, NOT_BEYOND, NOT_BELOW, ADJACENT };

static bool covers(struct ranges outer, struct ranges inner)
{
    size_t at = 0;
    for (size_t i = 0; i < inner.count; i++) {
        while (at < outer.count && bound_compare(outer.items[at].upper, inner.items[i].upper) < 0) at++;
        if (at == outer.count || bound_compare(outer.items[at].lower, inner.items[i].lower) > 0) return false;
    }
    return true;
}

static bool holds(struct arena *arena, enum test test, struct ranges a, struct ranges b)
{
    if (test == CONTAINS || test == CONTAINED) return test == CONTAINS ? covers(a, b) : covers(b, a);
    if (a.count == 0 || b.count == 0) return false;
    struct range left = span_of(a), right = span_of(b);
    switch (test) {
    case OVERLAPS: return intersection(arena, a, b).count != 0;
    case BEFORE: return bound_compare(left.upper, right.lower) < 0;
    case AFTER: return bound_compare(left.lower, right.upper) > 0;
    case NOT_BEYOND: return bound_compare(left.upper, right.upper) <= 0;
    case NOT_BELOW: return bound_compare(left.lower, right.lower) >= 0;
    default: return bounds_meet(left.upper, right.lower) || bounds_meet(right.upper, left.lower);
    }
}

static bool test_ranges(struct call *call, const struct value *args, struct value *out)
{
    struct arena *arena = call->context->arena;
    struct arena_mark mark = arena_mark(arena);
    struct ranges sides[2];
    struct range point;
    for (size_t i = 0; i < 2; i++) {
        bool is_element = call->function->parameters[i] == TYPE_ANYELEMENT;
        struct value at = args[i];
        if (is_element && !range_point_of(call->context, call->argument_types[i], at, &at)) return false;
        if (is_element) point = (struct range){{at, true, true}, {at, true, false}};
        sides[i] = is_element ? (struct ranges){&point, 1} : argument(call, args[i]);
    }
    *out = value_bool(holds(arena, (enum test)call->function->variant, sides[0], sides[1]));
    arena_release(arena, mark);
    return true;
}

/* ---- parts ---- */

enum part { OF_UPPER = 1, PART_VALUE = 0, PART_INCLUSIVE = 2, PART_MISSING = 4, PART_EMPTY = 6 };

static bool part_of(struct call *call, const struct value *args, struct value *out)
{
    int part = call->function->variant & ~OF_UPPER;
    struct ranges list = argument(call, args[0]);
    if (part == PART_EMPTY) return give(out, value_bool(list.count == 0));
    if (list.count == 0) return give(out, part == PART_VALUE ? value_null() : value_bool(false));
    struct bound bound = (call->function->variant & OF_UPPER) != 0 ? span_of(list).upper : span_of(list).lower;
    if (part == PART_VALUE) return range_element_of(call->context, call->result_type, bound.value, out);
    return give(out, value_bool(part == PART_INCLUSIVE ? bound.inclusive : bound.value.null));
}

static bool each_range(struct call *call, const struct value *args, struct set_state *state, struct value *out)
{
    struct bytes rest = text_from(value_view(args[0]), (size_t)state->position);
    struct reader in = reader_of(rest);
    struct range range;
    if (!range_next(&in, &range)) return end_of_set(state);
    rest.n -= reader_left(&in);
    state->position += (int64_t)rest.n;
    return give(out, value_bytes(rest));
}

/* ---- aggregates ---- */

/* The variant is 1 for the intersection, which is the complement of the union of the complements. */
static bool combine_rows(struct call *call, const struct value *state, struct value *out)
{
    struct arena *arena = call->context->arena;
    size_t count;
    struct value *rows = collected_rows(call, state, &count);
    bool common = call->function->variant == 1;
    if (rows == NULL) return false;
    if (count == 0) return give(out, value_null());
    for (size_t i = 0; common && i < count; i++)
        if (!ranges_make(call->context, complement(arena, argument(call, rows[i])), &rows[i])) return false;
    struct ranges all = union_of(arena, rows, count);
    return ranges_make(call->context, common ? complement(arena, all) : all, out);
}

static const struct aggregate combining = {COLLECTED_STATE_COUNT, collect_step, collect_combine, combine_rows};

#define CONSTRUCTORS(name, KIND, element)                                                                         \
    SQL_FUNCTION(name "range", make_range, TYPE_##KIND##RANGE, (element, element), .flags = FUNCTION_TAKES_NULL), \
        SQL_FUNCTION(name "range", make_range, TYPE_##KIND##RANGE, (element, element, TYPE_TEXT),                 \
                     .flags = FUNCTION_TAKES_NULL),                                                               \
        SQL_FUNCTION(name "multirange", make_multirange, TYPE_##KIND##MULTIRANGE, (TYPE_NONE)),                   \
        SQL_FUNCTION(name "multirange", make_multirange, TYPE_##KIND##MULTIRANGE, (TYPE_##KIND##RANGE),           \
                     .flags = FUNCTION_TAKES_NULL | FUNCTION_VARIADIC)
#define TEST(name, test, left, right) SQL_OPERATOR(name, test_ranges, TYPE_BOOL, (left, right), .variant = (test))
#define TESTS(left, right)                                                                                    \
    TEST("@>", CONTAINS, left, right), TEST("<@", CONTAINED, left, right), TEST("&&", OVERLAPS, left, right), \
        TEST("<<", BEFORE, left, right), TEST(">>", AFTER, left, right), TEST("&<", NOT_BEYOND, left, right), \
        TEST("&>", NOT_BELOW, left, right), TEST("-|-", ADJACENT, left, right)
#define FUNCTIONS(type)                                                                                 \
    ORDERING_OPERATORS(type), TESTS(type, TYPE_ANYRANGE), TESTS(type, TYPE_ANYMULTIRANGE),              \
        TEST("@>", CONTAINS, type, TYPE_ANYELEMENT), TEST("<@", CONTAINED, TYPE_ANYELEMENT, type),      \
        SQL_OPERATOR("+", unite, type, (type, type)), SQL_OPERATOR("*", intersect, type, (type, type)), \
        SQL_OPERATOR("-", intersect, type, (type, type), .variant = 1),                                 \
        SQL_FUNCTION("lower", part_of, TYPE_ANYELEMENT, (type), .variant = PART_VALUE),                 \
        SQL_FUNCTION("upper", part_of, TYPE_ANYELEMENT, (type), .variant = PART_VALUE | OF_UPPER),      \
        SQL_FUNCTION("lower_inc", part_of, TYPE_BOOL, (type), .variant = PART_INCLUSIVE),               \
        SQL_FUNCTION("upper_inc", part_of, TYPE_BOOL, (type), .variant = PART_INCLUSIVE | OF_UPPER),    \
        SQL_FUNCTION("lower_inf", part_of, TYPE_BOOL, (type), .variant = PART_MISSING),                 \
        SQL_FUNCTION("upper_inf", part_of, TYPE_BOOL, (type), .variant = PART_MISSING | OF_UPPER),      \
        SQL_FUNCTION("isempty", part_of, TYPE_BOOL, (type), .variant = PART_EMPTY),                     \
        SQL_AGGREGATE("range_agg", combining, TYPE_ANYMULTIRANGE, (type)),                              \
        SQL_AGGREGATE("range_intersect_agg", combining, type, (type), .variant = 1)

const struct function range_functions[] = {
    CONSTRUCTORS("int4", INT4, TYPE_INT4),
    CONSTRUCTORS("int8", INT8, TYPE_INT8),
    CONSTRUCTORS("num", NUM, TYPE_NUMERIC),
    CONSTRUCTORS("date", DATE, TYPE_DATE),
    CONSTRUCTORS("ts", TS, TYPE_TIMESTAMP),
    CONSTRUCTORS("tstz", TSTZ, TYPE_TIMESTAMPTZ),
    FUNCTIONS(TYPE_ANYRANGE),
    FUNCTIONS(TYPE_ANYMULTIRANGE),
    SQL_FUNCTION("multirange", make_multirange, TYPE_ANYMULTIRANGE, (TYPE_ANYRANGE)),
    SQL_FUNCTION("range_merge", unite, TYPE_ANYRANGE, (TYPE_ANYRANGE, TYPE_ANYRANGE), .variant = 1),
    SQL_FUNCTION("range_merge", unite, TYPE_ANYRANGE, (TYPE_ANYMULTIRANGE), .variant = 1),
    SQL_SET("unnest", each_range, TYPE_ANYRANGE, (TYPE_ANYMULTIRANGE)),
    {0},
};

/* The constructors of users' range types call these. The first argument only gives the type. */
static bool make_user_range(struct call *call, const struct value *args, struct value *out)
{
    return make_range(call, args + 1, out);
}

static bool make_user_multirange(struct call *call, const struct value *args, struct value *out)
{
    if (array_element_type(args[1]) != range_kind_of(call->result_type)->range)
        return sql_fail(call->context->error, "42804", "the members are not of the multirange's range type");
    struct call spread = *call;
    spread.argument_count = array_count(args[1]);
    return make_multirange(&spread, array_elements(call->context->arena, args[1], 0), out);
}

const struct function user_range_functions[] = {
    SQL_FUNCTION("pg_range_of", make_user_range, TYPE_ANYRANGE,
                 (TYPE_ANYRANGE, TYPE_ANYELEMENT, TYPE_ANYELEMENT, TYPE_TEXT), .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("pg_multirange_of", make_user_multirange, TYPE_ANYMULTIRANGE,
                 (TYPE_ANYMULTIRANGE, TYPE_ANYCOMPATIBLEARRAY)),
    {0},
};
