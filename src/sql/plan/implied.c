/* implied.c - what a scan's conditions imply: bounds that an index can use, and the predicate of a partial index.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/implied.h"

#include "scalar/value/array.h"
#include "scalar/value/datetime.h"
#include "scalar/value/row_types.h"
#include "sql/plan/planner_internal.h"

#define LIST_ITEMS_MAX      100
#define BOUNDED_LIST_MAX    10000
#define BOUNDED_OR_SIZE_MAX 200 /* nodes; the search for common bounds is quadratic */

/* ---- a column of dates or timestamps, compared with a value of a wider type ---- */

static struct expr *cast_to(struct builder *builder, struct expr *value, uint32_t type)
{
    return expr_make(builder, &(struct expr){.kind = EXPR_CAST, .type = type, .typmod = -1, .number = CAST_EXPLICIT},
                     &value, 1);
}

static struct expr *add_days(struct builder *builder, struct expr *time, int days)
{
    struct interval span = {.time_us = days * DAY_US};
    struct expr *args[] = {time, expr_constant(builder, TYPE_INTERVAL, interval_value(builder->arena, span))};
    struct resolved_call call;
    bool found = operator_resolve(&builder->context, "+", time->type, TYPE_INTERVAL, &call);
    ASSERT(found);
    return expr_call(builder, EXPR_CALL, &call, args, 2);
}

/* Around a change of the zone's offset, local times are not in the order of their instants. So the bound is the instant with the
 * least, or the greatest, of the offsets from a day before to a day after. */
static struct expr *local_time_bound(struct builder *builder, struct expr *instant, bool upper)
{
    struct expr *times[3];
    for (int days = -1; days <= 1; days++)
        times[days + 1] = days == 0
                              ? cast_to(builder, instant, TYPE_TIMESTAMP)
                              : add_days(builder, cast_to(builder, add_days(builder, instant, days), TYPE_TIMESTAMP),
                                         -days);
    struct expr extreme = {.kind = EXPR_EXTREME, .type = TYPE_TIMESTAMP, .typmod = -1, .number = upper ? 1 : -1};
    return expr_make(builder, &extreme, times, ARRAY_COUNT(times));
}

/* Computing a bound must not fail where the condition does not, as it would for a constant at the end of the type's range. */
static bool can_be_bound(struct expr *value, struct column_set own)
{
    if ((value->flags & (EXPR_VOLATILE | EXPR_HAS_SUBQUERY)) != 0 || column_set_overlaps(value->columns, own))
        return false;
    return value->kind != EXPR_CONSTANT || value->value.null ||
           (value->value.i > -2000000 * DAY_US && value->value.i < 100000000 * DAY_US);
}

static bool add_time_bounds(struct builder *builder, struct expr *condition, struct column_set own,
                            struct expr_list *out)
{
    enum comparison comparison = expr_comparison(condition);
    for (size_t side = 0; side < 2 && comparison != COMPARE_NONE && comparison != COMPARE_NE; side++) {
        struct expr *cast = condition->args[side], *value = condition->args[1 - side];
        if (cast->kind != EXPR_CAST || cast->typmod != -1 || cast->args[0]->kind != EXPR_COLUMN ||
            !column_set_overlaps(cast->columns, own) || value->type != cast->type || !can_be_bound(value, own))
            continue;
        struct expr *column = cast->args[0];
        bool zoned = cast->type == TYPE_TIMESTAMPTZ;
        if (column->type == TYPE_DATE ? !zoned && cast->type != TYPE_TIMESTAMP
                                      : column->type != TYPE_TIMESTAMP || !zoned)
            continue;
        if (side == 1) comparison = mirrored_comparison(comparison);
        for (int upper = 0; upper < 2; upper++) {
            if (comparison != COMPARE_EQ && upper != (comparison == COMPARE_LT || comparison == COMPARE_LE)) continue;
            struct expr *bound = zoned ? local_time_bound(builder, value, upper) : value;
            if (column->type == TYPE_DATE) bound = cast_to(builder, bound, TYPE_DATE);
            expr_list_add(
                builder, out,
                expr_compare(builder, upper ? COMPARE_LE : COMPARE_GE, column, expr_simplify(builder, bound)));
        }
        return true;
    }
    return false;
}

/* ---- a column that is compared with a list, as in `a > ANY (1, 2)` ---- */

/* The least or the greatest of the list's values that are not NULL; NULL if it has none, or they can't be named. */
static struct expr *extreme_of_list(struct builder *builder, struct expr *list, bool greatest)
{
    uint32_t type = type_element(list->type);
    if (type == TYPE_NONE || may_hold_rows(type_representation(type))) return NULL;
    if (list->kind == EXPR_ARRAY && list->number == 0 && list->arg_count != 0) {
        struct expr extreme = {.kind = EXPR_EXTREME, .type = type, .typmod = -1, .number = greatest ? 1 : -1};
        return expr_make(builder, &extreme, list->args, list->arg_count);
    }
    if (list->kind != EXPR_CONSTANT || list->value.null || array_count(list->value) > BOUNDED_LIST_MAX) return NULL;
    struct value best = value_null();
    for (size_t i = 0; i < array_count(list->value); i++) {
        struct value value = array_at(list->value, i);
        if (!value.null && (best.null || (value_compare(type, value, best) > 0) == greatest)) best = value;
    }
    return !best.null ? expr_constant(builder, type, best) : NULL;
}

static bool add_list_bound(struct builder *builder, struct expr *condition, struct column_set own,
                           struct expr_list *out)
{
    if (condition->kind != EXPR_ANY && condition->kind != EXPR_ALL) return false;
    enum comparison comparison = condition->function->comparison;
    struct expr *list = condition->args[1];
    if (comparison == COMPARE_NONE || comparison == COMPARE_EQ || comparison == COMPARE_NE ||
        !is_repeatable(builder, condition) || column_set_overlaps(list->columns, own))
        return false;
    bool upper = comparison == COMPARE_LT || comparison == COMPARE_LE;
    struct expr call = *condition,
                *args[] = {condition->args[0], extreme_of_list(builder, list, upper == (condition->kind == EXPR_ANY))};
    if (args[1] == NULL) return false;
    call.kind = EXPR_CALL;
    expr_list_add(builder, out, expr_make(builder, &call, args, ARRAY_COUNT(args)));
    return true;
}

struct expr_list conditions_for_indexes(struct builder *builder, struct expr_list conditions, struct column_set own)
{
    struct expr_list result = {0};
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        if (condition->kind == EXPR_IS_TRUE) expr_list_add(builder, &result, condition->args[0]);
        else if (!add_time_bounds(builder, condition, own, &result) &&
                 !add_list_bound(builder, condition, own, &result))
            expr_list_add(builder, &result, condition);
    }
    return result;
}

/* ---- bounds that the arms of an OR have in common ---- */

/* The bound is computed for each scan, though the arm might not be. */
static bool is_plain_value(struct builder *builder, struct expr *value, struct column_set own)
{
    const struct expr *bare = value->kind == EXPR_CAST && value->args[0]->kind != EXPR_COLUMN ? value->args[0] : value;
    return expr_strip_casts((struct expr *)bare)->arg_count == 0 && is_repeatable(builder, value) &&
           !column_set_overlaps(value->columns, own);
}

/* The value of a part of the arm that keeps the column at or below it, or with `!upper` at or above it; or NULL. */
static struct expr *bound_in_arm(struct builder *builder, struct expr *arm, struct expr *column, bool upper,
                                 struct column_set own, bool *out_is_range)
{
    size_t count = arm->kind == EXPR_AND ? arm->arg_count : 1;
    for (size_t i = 0; i < 2 * count; i++) {
        const struct expr *part = arm->kind == EXPR_AND ? arm->args[i / 2] : arm;
        enum comparison comparison = expr_comparison(part);
        if (comparison == COMPARE_NONE || comparison == COMPARE_NE) continue;
        if (i % 2 == 1) comparison = mirrored_comparison(comparison);
        if ((comparison != COMPARE_EQ && upper != (comparison == COMPARE_LT || comparison == COMPARE_LE)) ||
            !expr_equal(builder, part->args[i % 2], column) || !is_plain_value(builder, part->args[1 - i % 2], own))
            continue;
        *out_is_range |= comparison != COMPARE_EQ;
        return part->args[1 - i % 2];
    }
    return NULL;
}

/* GREATEST and LEAST pass over a NULL, whose arm is never true. */
static struct expr *common_bound(struct builder *builder, const struct expr *either, struct expr *column, bool upper,
                                 struct column_set own)
{
    struct expr_list values = {0};
    bool is_range = false;
    for (size_t i = 0; i < either->arg_count; i++) {
        struct expr *value = bound_in_arm(builder, either->args[i], column, upper, own, &is_range);
        if (value == NULL || (values.count != 0 && value->type != values.items[0]->type)) return NULL;
        if (!expr_list_has(builder, values, value)) expr_list_add(builder, &values, value);
    }
    if (values.count == 0 || !is_range || may_hold_rows(type_representation(column->type))) return NULL;
    struct expr extreme = {.kind = EXPR_EXTREME, .type = values.items[0]->type, .typmod = -1, .number = upper ? 1 : -1};
    struct expr *bound = values.count == 1 ? values.items[0] : expr_make(builder, &extreme, values.items, values.count);
    return expr_compare(builder, upper ? COMPARE_LE : COMPARE_GE, column, expr_simplify(builder, bound));
}

void add_common_bounds(struct builder *builder, const struct expr *either, struct column_set own, struct expr_list *out)
{
    if (either->kind != EXPR_OR || either->size > BOUNDED_OR_SIZE_MAX) return;
    struct expr_list parts = {0};
    expr_split(builder, EXPR_AND, either->args[0], &parts);
    for (size_t i = 0; i < 2 * parts.count; i++) {
        if (expr_comparison(parts.items[i / 2]) == COMPARE_NONE) continue;
        struct expr *column = parts.items[i / 2]->args[i % 2];
        if (!column_set_overlaps(column->columns, own)) continue;
        for (int upper = 0; upper < 2; upper++) {
            struct expr *bound = common_bound(builder, either, column, upper, own);
            if (bound != NULL) expr_list_add(builder, out, bound);
        }
    }
}

/* ---- predicates ---- */

/* `subject comparison constant`, where the constant is an array for ANY and ALL. */
struct claim {
    struct expr *subject;
    enum comparison comparison;
    struct value constant;
    enum expr_kind kind;
};

static bool as_claim(struct expr *expr, struct claim *out)
{
    bool is_list = expr->kind == EXPR_ANY || expr->kind == EXPR_ALL;
    enum comparison comparison = is_list ? expr->function->comparison : expr_comparison(expr);
    for (size_t side = 0; side < (is_list ? 1 : 2) && comparison != COMPARE_NONE; side++) {
        const struct expr *constant = expr->args[1 - side];
        if (constant->kind != EXPR_CONSTANT || constant->value.null) continue;
        *out = (struct claim){expr_strip_casts(expr->args[side]),
                              side == 0 ? comparison : mirrored_comparison(comparison), constant->value, expr->kind};
        enum representation representation = type_representation(out->subject->type);
        return !may_hold_rows(representation) && (!is_list || array_count(constant->value) <= LIST_ITEMS_MAX) &&
               type_representation(is_list ? type_element(constant->type) : constant->type) == representation;
    }
    return false;
}

/* Whether `x given a` implies `x wanted b`. `order` compares a with b. */
static bool comparison_implies(enum comparison given, enum comparison wanted, int order)
{
    bool all_below = (given == COMPARE_LT && order <= 0) || ((given == COMPARE_LE || given == COMPARE_EQ) && order < 0);
    bool all_above = (given == COMPARE_GT && order >= 0) || ((given == COMPARE_GE || given == COMPARE_EQ) && order > 0);
    if (order == 0 && (given == wanted || (given == COMPARE_EQ && (wanted == COMPARE_LE || wanted == COMPARE_GE))))
        return true;
    if (wanted == COMPARE_NE) return all_below || all_above;
    return wanted == COMPARE_LT || wanted == COMPARE_LE ? all_below : wanted != COMPARE_EQ && all_above;
}

/* `given` is a plain comparison. */
static bool claim_implies(struct builder *builder, struct claim given, struct expr *predicate)
{
    if (!builder_step(builder)) return false;
    if (predicate->kind == EXPR_AND || predicate->kind == EXPR_OR) {
        bool deciding = predicate->kind == EXPR_OR;
        for (size_t i = 0; i < predicate->arg_count; i++)
            if (claim_implies(builder, given, predicate->args[i]) == deciding) return deciding;
        return !deciding;
    }
    struct claim wanted;
    if (!as_claim(predicate, &wanted) || !expr_equal(builder, given.subject, wanted.subject)) return false;
    bool is_list = wanted.kind != EXPR_CALL, deciding = wanted.kind == EXPR_ANY;
    for (size_t i = 0; i < (is_list ? array_count(wanted.constant) : 1); i++) {
        struct value value = is_list ? array_at(wanted.constant, i) : wanted.constant;
        bool holds = !value.null && comparison_implies(given.comparison, wanted.comparison,
                                                       value_compare(given.subject->type, given.constant, value));
        if (holds == deciding) return deciding;
    }
    return !deciding;
}

/* `flag = true` and `flag IS TRUE` hold for the same rows as `flag`, and `flag = false` for those of `NOT flag`. */
static struct expr *plain_test(struct builder *builder, struct expr *test)
{
    if (test->kind == EXPR_IS_TRUE) test = test->args[0];
    enum comparison comparison = expr_comparison(test);
    for (size_t side = 0; side < 2 && (comparison == COMPARE_EQ || comparison == COMPARE_NE); side++) {
        const struct expr *truth = test->args[1 - side];
        if (truth->kind != EXPR_CONSTANT || truth->type != TYPE_BOOL || truth->value.null) continue;
        bool is_wanted = value_is_true(truth->value) == (comparison == COMPARE_EQ);
        return is_wanted ? test->args[side] : expr_test(builder, EXPR_NOT, test->args[side]);
    }
    return test;
}

bool condition_implies(struct builder *builder, struct expr *condition, struct expr *predicate)
{
    struct claim given;
    condition = plain_test(builder, condition);
    predicate = plain_test(builder, predicate);
    if (expr_equal(builder, condition, predicate)) return true;
    for (size_t i = 0; predicate->kind == EXPR_OR && i < predicate->arg_count; i++)
        if (expr_equal(builder, condition, plain_test(builder, predicate->args[i]))) return true;
    if (!as_claim(condition, &given) || given.kind == EXPR_ALL) return false;
    if (given.kind == EXPR_CALL) return claim_implies(builder, given, predicate);
    for (size_t i = 0; i < array_count(given.constant); i++) {
        struct claim one = {given.subject, given.comparison, array_at(given.constant, i), EXPR_CALL};
        if (!one.constant.null && !claim_implies(builder, one, predicate)) return false;
    }
    return true;
}

static bool part_follows(struct builder *builder, struct premises premises, struct expr *part)
{
    if (!builder_step(builder)) return false;
    if (expr_list_has(builder, premises.conditions, part)) return true;
    for (size_t i = 0; i < premises.conditions.count; i++)
        if (condition_implies(builder, premises.conditions.items[i], part)) return true;
    if (part->kind == EXPR_AND || part->kind == EXPR_OR) {
        bool deciding = part->kind == EXPR_OR;
        for (size_t i = 0; i < part->arg_count; i++)
            if (part_follows(builder, premises, part->args[i]) == deciding) return deciding;
        return !deciding;
    }
    return part->kind == EXPR_NOT && part->args[0]->kind == EXPR_IS_NULL &&
           expr_strip_casts(part->args[0]->args[0])->kind == EXPR_COLUMN &&
           (column_set_within(part->columns, premises.not_null) ||
            rejects_nulls(builder, premises.conditions, part->columns));
}

bool premises_imply(struct builder *builder, struct premises premises, struct expr *predicate)
{
    struct expr_list parts = {0};
    split_condition(builder, predicate, &parts);
    for (size_t i = 0; i < parts.count; i++)
        if ((parts.items[i]->flags & EXPR_LATE) != 0 || !part_follows(builder, premises, parts.items[i])) return false;
    return true;
}
