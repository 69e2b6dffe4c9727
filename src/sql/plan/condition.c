/* condition.c - the normal form of conditions, and what follows from them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/datetime.h"
#include "sql/plan/planner_internal.h"

#define PROPAGATED_CONDITIONS_MAX 256 /* the search is quadratic */

/* a = 1 OR a = 2 is a = ANY (ARRAY[1, 2]), which an index can serve. NULL if it has another form. */
static struct expr *as_value_list(struct builder *builder, struct expr *either)
{
    const struct expr *first = either->args[0];
    if (expr_comparison(first) != COMPARE_EQ || (either->flags & (EXPR_VOLATILE | EXPR_HAS_SUBQUERY)) != 0) return NULL;
    uint32_t type = first->args[1]->type;
    if (type_is_array(type) || type_array_of(type) == TYPE_NONE) return NULL;
    struct expr_list values = {0};
    for (size_t i = 0; i < either->arg_count; i++) {
        const struct expr *equal = either->args[i];
        if (equal->kind != EXPR_CALL || equal->function != first->function || equal->args[1]->type != type ||
            equal->args[1]->columns.count != 0 || !expr_equal(builder, equal->args[0], first->args[0]))
            return NULL;
        expr_list_add(builder, &values, equal->args[1]);
    }
    struct expr model = *first;
    model.kind = EXPR_ANY;
    struct expr *args[] = {first->args[0], expr_simplify(builder, expr_node(builder, EXPR_ARRAY, type_array_of(type),
                                                                            values.items, values.count))};
    return expr_make(builder, &model, args, 2);
}

/* (a = 1 AND b = 2) OR (a = 3 AND b = 4) implies a IN (1, 3) and b IN (2, 4), from which an index can start. */
static void add_implied_lists(struct builder *builder, const struct expr_list *arms, size_t arm_count,
                              struct expr_list common, struct expr_list *out)
{
    for (size_t c = 0; c < arms[0].count; c++) {
        const struct expr *first = arms[0].items[c];
        if (expr_comparison(first) != COMPARE_EQ || expr_list_has(builder, common, first)) continue;
        struct expr_list equalities = {0};
        for (size_t i = 0; i < arm_count && equalities.count == i; i++) {
            for (size_t e = 0; e < arms[i].count && equalities.count == i; e++) {
                struct expr *other = arms[i].items[e];
                if (expr_comparison(other) == COMPARE_EQ && expr_equal(builder, other->args[0], first->args[0]))
                    expr_list_add(builder, &equalities, other);
            }
        }
        /* Only what can't fail is taken out from behind the other conditions of its arm. */
        bool safe = expr_strip_casts(first->args[0])->kind == EXPR_COLUMN;
        for (size_t i = 0; i < equalities.count; i++)
            safe &= expr_strip_casts(equalities.items[i]->args[1])->arg_count == 0;
        struct expr *list = safe && equalities.count == arm_count
                                ? as_value_list(builder, expr_combine(builder, EXPR_OR, equalities))
                                : NULL;
        if (list != NULL) expr_list_add(builder, out, list);
    }
}

static struct expr_list *split_arms(struct builder *builder, const struct expr *either)
{
    struct expr_list *arms = ARENA_ARRAY(builder->arena, struct expr_list, either->arg_count);
    for (size_t i = 0; i < either->arg_count; i++) expr_split(builder, EXPR_AND, either->args[i], &arms[i]);
    return arms;
}

static bool has_compound_arm(const struct expr *either)
{
    for (size_t i = 0; i < either->arg_count; i++)
        if (either->args[i]->kind == EXPR_AND) return true;
    return false;
}

struct expr_list implied_lists(struct builder *builder, const struct expr *either)
{
    struct expr_list lists = {0};
    if (either->kind == EXPR_OR && has_compound_arm(either))
        add_implied_lists(builder, split_arms(builder, either), either->arg_count, (struct expr_list){0}, &lists);
    return lists;
}

static bool compares_with_constant(const struct expr *condition, struct column_set columns)
{
    if ((condition->kind != EXPR_CALL && condition->kind != EXPR_ANY) ||
        condition->function->comparison == COMPARE_NONE)
        return false;
    const struct expr *column = expr_strip_casts(condition->args[0]);
    return column->kind == EXPR_COLUMN && column_set_has(columns, column->number) &&
           condition->args[1]->kind == EXPR_CONSTANT;
}

struct expr *implied_alternatives(struct builder *builder, const struct expr *either, struct column_set columns)
{
    if (either->kind != EXPR_OR) return NULL;
    struct expr_list *arms = split_arms(builder, either), implied = {0};
    for (size_t i = 0; i < either->arg_count; i++) {
        struct expr_list own = {0};
        for (size_t c = 0; c < arms[i].count; c++)
            if (compares_with_constant(arms[i].items[c], columns)) expr_list_add(builder, &own, arms[i].items[c]);
        if (own.count == 0) return NULL;
        expr_list_add(builder, &implied, expr_combine(builder, EXPR_AND, own));
    }
    struct expr *result = expr_combine(builder, EXPR_OR, implied);
    return as_value_list(builder, result) == NULL ? result : NULL; /* split_condition has derived the lists */
}

/* (a AND b) OR (a AND c) is a AND (b OR c). */
static void split_alternatives(struct builder *builder, struct expr *either, struct expr_list *out)
{
    size_t arm_count = either->arg_count;
    struct expr_list *arms = split_arms(builder, either), common = {0}, rests = {0};
    for (size_t c = 0; c < arms[0].count; c++) {
        size_t i = 1;
        while (i < either->arg_count && expr_list_has(builder, arms[i], arms[0].items[c])) i++;
        if (i == either->arg_count && (arms[0].items[c]->flags & EXPR_VOLATILE) == 0)
            expr_list_add(builder, &common, arms[0].items[c]);
    }
    expr_list_add_all(builder, out, common);
    for (size_t i = 0; i < either->arg_count && common.count != 0; i++) {
        struct expr_list rest = {0};
        for (size_t c = 0; c < arms[i].count; c++)
            if (!expr_list_has(builder, common, arms[i].items[c])) expr_list_add(builder, &rest, arms[i].items[c]);
        if (rest.count == 0) return;
        expr_list_add(builder, &rests, expr_combine(builder, EXPR_AND, rest));
    }
    if (common.count != 0) either = expr_combine(builder, EXPR_OR, rests);
    struct expr *list = as_value_list(builder, either);
    if (list == NULL && (arms[0].count > 1 || has_compound_arm(either)))
        add_implied_lists(builder, arms, arm_count, common, out);
    expr_list_add(builder, out, list != NULL ? list : either);
}

/* `day < date '2020-01-01' + interval '1 month'` compares timestamps. As a comparison of dates it needs no cast for each row,
 * and the bounds of segments and files can answer it. */
static struct expr *compare_as_dates(struct builder *builder, struct expr *condition)
{
    enum comparison comparison = expr_comparison(condition);
    for (size_t side = 0; side < 2 && comparison != COMPARE_NONE; side++) {
        const struct expr *cast = condition->args[side], *time = condition->args[1 - side];
        if (cast->kind != EXPR_CAST || cast->type != TYPE_TIMESTAMP || cast->args[0]->type != TYPE_DATE ||
            cast->args[0]->kind != EXPR_COLUMN || time->kind != EXPR_CONSTANT || time->type != TYPE_TIMESTAMP ||
            time->value.null || !timestamp_is_finite(time->value.i) || time->value.i % DAY_US != 0)
            continue;
        return expr_compare(builder, side == 0 ? comparison : mirrored_comparison(comparison), cast->args[0],
                            expr_constant(builder, TYPE_DATE, value_int(time->value.i / DAY_US)));
    }
    return condition;
}

/* Without the arms that are never true, as that of `(2, NULL)` in a list of pairs. No index would serve them. */
static struct expr *possible_arms(struct builder *builder, struct expr *either)
{
    struct expr_list kept = {0};
    for (size_t i = 0; i < either->arg_count; i++) {
        struct expr *arm = either->args[i]; /* expr_simplify puts a NULL last */
        if (!expr_is_null(arm->kind == EXPR_AND ? arm->args[arm->arg_count - 1] : arm) ||
            (arm->flags & EXPR_VOLATILE) != 0)
            expr_list_add(builder, &kept, arm);
    }
    return kept.count == either->arg_count ? either : expr_combine(builder, EXPR_OR, kept);
}

/* `(a = 1) = true` is `a = 1`. A column stays in its comparison, which more kinds of scans can check. */
static struct expr *without_true(struct expr *condition)
{
    if (expr_comparison(condition) != COMPARE_EQ) return condition;
    const struct expr *truth = condition->args[1];
    bool is_true = truth->kind == EXPR_CONSTANT && truth->type == TYPE_BOOL && value_is_true(truth->value);
    return is_true && expr_strip_casts(condition->args[0])->kind != EXPR_COLUMN ? condition->args[0] : condition;
}

void split_condition(struct builder *builder, struct expr *condition, struct expr_list *out)
{
    if (condition == NULL) return;
    struct expr_list parts = {0};
    expr_split(builder, EXPR_AND, expr_simplify(builder, condition), &parts);
    for (size_t i = 0; i < parts.count; i++) {
        struct expr *part = parts.items[i]->kind == EXPR_OR ? possible_arms(builder, parts.items[i])
                                                            : without_true(parts.items[i]);
        if (part != parts.items[i] && builder_step(builder)) split_condition(builder, part, out);
        else if (part->kind == EXPR_OR) split_alternatives(builder, part, out);
        else expr_list_add(builder, out, compare_as_dates(builder, part));
    }
}

/* Subqueries come last, so that they run for as few rows as possible. */
struct expr *join_conditions(struct builder *builder, struct expr_list conditions)
{
    if (conditions.count <= 1) return conditions.count == 0 ? NULL : conditions.items[0];
    struct expr_list sorted = {0};
    for (unsigned pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < conditions.count; i++)
            if (((conditions.items[i]->flags & (EXPR_HAS_SUBQUERY | EXPR_VOLATILE)) != 0) == pass)
                expr_list_add(builder, &sorted, conditions.items[i]);
    return expr_combine(builder, EXPR_AND, sorted);
}

static bool becomes_null(struct builder *builder, const struct expr *expr, struct column_set columns)
{
    if (expr->kind == EXPR_COLUMN) return column_set_has(columns, expr->number);
    bool strict = expr->kind == EXPR_CAST || expr->kind == EXPR_NOT ||
                  (expr->kind == EXPR_CALL && (expr->function->flags & FUNCTION_TAKES_NULL) == 0);
    for (size_t i = 0; strict && i < expr->arg_count && builder_step(builder); i++)
        if (becomes_null(builder, expr->args[i], columns)) return true;
    return false;
}

static bool all_arms_reject_nulls(struct builder *builder, const struct expr *either, struct column_set columns)
{
    bool all = builder_step(builder) && column_set_overlaps(either->columns, columns);
    for (size_t a = 0; all && a < either->arg_count; a++) {
        const struct expr *arm = either->args[a];
        all = rejects_nulls(builder,
                            arm->kind == EXPR_AND ? (struct expr_list){arm->args, arm->arg_count}
                                                  : (struct expr_list){&either->args[a], 1},
                            columns);
    }
    return all;
}

bool rejects_nulls(struct builder *builder, struct expr_list conditions, struct column_set columns)
{
    for (size_t i = 0; i < conditions.count; i++) {
        const struct expr *condition = conditions.items[i];
        if (condition->kind == EXPR_OR && all_arms_reject_nulls(builder, condition, columns)) return true;
        if (condition->kind == EXPR_NOT && condition->args[0]->kind == EXPR_IS_NULL)
            condition = condition->args[0]->args[0];
        else if (condition->kind == EXPR_IS_TRUE ||
                 (condition->kind == EXPR_ANY && condition->function->comparison != COMPARE_NONE))
            condition = condition->args[0];
        if (becomes_null(builder, condition, columns)) return true;
    }
    return false;
}

enum comparison mirrored_comparison(enum comparison comparison)
{
    static const enum comparison mirrored[] = {
        [COMPARE_EQ] = COMPARE_EQ, [COMPARE_NE] = COMPARE_NE, [COMPARE_LT] = COMPARE_GT,
        [COMPARE_LE] = COMPARE_GE, [COMPARE_GT] = COMPARE_LT, [COMPARE_GE] = COMPARE_LE};
    return mirrored[comparison];
}

/* The side of an equality that is a column of the query, or NULL. */
static struct expr *own_column(struct expr *equality, size_t side, struct column_set own)
{
    if (expr_comparison(equality) != COMPARE_EQ) return NULL;
    struct expr *column = expr_strip_casts(equality->args[side]);
    return column->kind == EXPR_COLUMN && column_set_has(own, column->number) ? column : NULL;
}

struct column_set propagate_equalities(struct builder *builder, struct expr_list *conditions, struct column_set own)
{
    size_t given = conditions->count;
    if (given > PROPAGATED_CONDITIONS_MAX) return (struct column_set){0};
    struct column_list fixed = {0};
    struct expr_list values = {0};
    for (size_t i = 0; i < 2 * given; i++) {
        struct expr *column = own_column(conditions->items[i / 2], i % 2, own);
        struct expr *value = column != NULL ? conditions->items[i / 2]->args[1 - i % 2] : NULL;
        if (value == NULL || column_set_overlaps(value->columns, own) || (value->flags & EXPR_VOLATILE) != 0) continue;
        column_list_add(builder->arena, &fixed, column->number);
        expr_list_add(builder, &values, value);
    }
    for (size_t f = 0; f < fixed.count; f++) {
        for (size_t i = 0; i < 2 * given; i++) {
            struct expr *from = own_column(conditions->items[i / 2], i % 2, own);
            struct expr *to = from != NULL && from->number == fixed.ids[f]
                                  ? own_column(conditions->items[i / 2], 1 - i % 2, own)
                                  : NULL;
            struct expr *derived = to != NULL && column_list_find(fixed, to->number) < 0
                                       ? expr_compare(builder, COMPARE_EQ, to, values.items[f])
                                       : NULL;
            if (derived == NULL) continue;
            expr_list_add(builder, conditions, derived);
            column_list_add(builder->arena, &fixed, to->number);
            expr_list_add(builder, &values, values.items[f]);
        }
    }
    return column_set_of(builder->arena, fixed);
}
