/* clock_expr.c - see clock_expr.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Local times and sums with months count as rising with the clock, although they step back when summer time ends and at the end of a
 * long month. A condition that would change three times there changes once. */
#include "sql/continuous/compile/clock_expr.h"

#include <strings.h>

#include "scalar/value/range.h"
#include "sql/continuous/compile/rewrite.h"

enum { EXPR_NODES_MAX = 10000 };

/* The words are separated by spaces. */
static bool is_among(struct bytes word, const char *words)
{
    for (size_t length; *words != 0; words += length + (words[length] != 0)) {
        length = strcspn(words, " ");
        if (length == word.n && strncasecmp(words, (const char *)word.p, length) == 0) return true;
    }
    return false;
}

static bool calls(const struct expr *expr, const char *names)
{
    return expr->kind == EXPR_CALL && (expr->function->flags & FUNCTION_ROUTINE) == 0 &&
           is_among(bytes_str(expr->function->name), names);
}

static bool is_time(uint32_t type) { return type == TYPE_DATE || type == TYPE_TIMESTAMP || type == TYPE_TIMESTAMPTZ; }

static bool is_clock(const struct expr *expr)
{
    return calls(expr, "now transaction_timestamp statement_timestamp clock_timestamp") ||
           (calls(expr, "age") && expr->arg_count == 1);
}

static bool is_immutable_routine(const struct expr *expr)
{
    return expr->function != NULL &&
           (expr->function->flags & (FUNCTION_ROUTINE | FUNCTION_STABLE | FUNCTION_VOLATILE)) == FUNCTION_ROUTINE;
}

static size_t count_nodes(struct builder *builder, const struct expr *expr, bool (*counts)(const struct expr *expr))
{
    size_t count = counts(expr);
    for (size_t i = 0; i < expr->arg_count && builder_step(builder); i++)
        count += count_nodes(builder, expr->args[i], counts);
    return count;
}

bool expr_reads_clock(struct builder *builder, const struct expr *expr)
{
    return (expr->flags & (EXPR_STABLE | EXPR_VOLATILE)) != 0 && count_nodes(builder, expr, is_clock) != 0;
}

bool expr_shows_clock(struct builder *builder, const struct expr *expr)
{
    if (expr->type == TYPE_BOOL || expr->type == TYPE_DATE || calls(expr, "date_trunc date_bin")) return false;
    for (size_t i = 0; i < expr->arg_count && builder_step(builder); i++)
        if (expr_shows_clock(builder, expr->args[i])) return true;
    return is_clock(expr) && expr->arg_count == 0;
}

/* ---- bounds ---- */

bool expr_follows_clock(struct builder *builder, const struct expr *expr)
{
    const char *name = expr->kind == EXPR_CALL ? expr->function->name : "";
    if (!is_time(expr->type) || expr->columns.count != 0 || !builder_step(builder)) return false;
    if (expr->kind == EXPR_CAST) return expr_follows_clock(builder, expr->args[0]);
    if (expr->arg_count == 0) return strcmp(name, "now") == 0 || strcmp(name, "transaction_timestamp") == 0;
    return expr->arg_count == 2 &&
           ((calls(expr, "+ -") && expr_follows_clock(builder, expr->args[0])) ||
            (calls(expr, "+ date_trunc timezone") && expr_follows_clock(builder, expr->args[1])));
}

int clock_bound_side(struct builder *builder, const struct expr *condition)
{
    if (expr_comparison(condition) < COMPARE_LT || count_nodes(builder, condition, is_clock) > 1) return -1;
    for (int side = 1; side >= 0; side--)
        if (expr_follows_clock(builder, condition->args[side]))
            return count_nodes(builder, condition->args[side], is_immutable_routine) == 0 ? side : -1;
    return -1;
}

/* ---- the clock as a column ---- */

/* For arguments that have the types of one of the function's signatures. */
static struct expr *call_built_in(struct builder *builder, const char *name, struct expr *first, struct expr *second)
{
    const uint32_t types[] = {first->type, second != NULL ? second->type : TYPE_NONE};
    size_t count = second != NULL ? 2 : 1;
    struct resolved_call call;
    builder->failed = builder->failed || !function_resolve(&builder->context, name, types, count, &call);
    return builder->failed ? first : expr_call(builder, EXPR_CALL, &call, (struct expr *[]){first, second}, count);
}

static struct expr *cast_to(struct builder *builder, struct expr *expr, uint32_t type)
{
    struct expr model = {.kind = EXPR_CAST, .type = type, .typmod = -1, .location = -1, .number = CAST_EXPLICIT};
    return expr_make(builder, &model, &expr, 1);
}

struct clock_replacement {
    struct builder *builder;
    struct expr *clock;
    struct expr_list locals; /* of the nearest EXPR_LET */
};

/* It also puts shared operands, such as that of BETWEEN, in their places, so that each part can be computed by itself. */
static struct expr *replace_clock(void *context, struct expr *expr)
{
    struct clock_replacement *outer = context, inner = {outer->builder, outer->clock};
    struct builder *builder = outer->builder;
    if (expr->kind == EXPR_LOCAL) return outer->locals.items[expr->number];
    if (expr->kind == EXPR_LET) {
        for (size_t i = 0; i + 1 < expr->arg_count; i++)
            expr_list_add(builder, &inner.locals, expr_rewrite(builder, expr->args[i], replace_clock, outer));
        return expr_rewrite(builder, expr->args[expr->arg_count - 1], replace_clock, &inner);
    }
    if (!is_clock(expr)) return NULL;
    if (expr->arg_count == 0) return outer->clock;
    struct expr *midnight = cast_to(builder, cast_to(builder, outer->clock, TYPE_DATE), expr->args[0]->type);
    return call_built_in(builder, "age", midnight, expr_rewrite(builder, expr->args[0], replace_clock, outer));
}

struct expr *clock_as_column(struct builder *builder, struct expr *expr, int clock)
{
    expr = expr_rewrite(builder, expr, replace_clock,
                        &(struct clock_replacement){builder, expr_column(builder, clock)});
    if (expr->size > EXPR_NODES_MAX) flow_refuse(builder, "so large an expression of now()", NULL);
    return expr;
}

/* ---- indicators ---- */

/* How a value moves as time passes. For MONOTONE, the direction depends on the row. */
enum trend { STEADY, RISING, FALLING, MONOTONE, IRREGULAR };

static enum trend negated(enum trend trend) { return trend == RISING ? FALLING : trend == FALLING ? RISING : trend; }

static enum trend trend_of_sum(enum trend a, enum trend b)
{
    if (a == STEADY || b == STEADY) return a == STEADY ? b : a;
    return a == b && a != MONOTONE ? a : IRREGULAR;
}

static bool is_number(uint32_t type)
{
    return type == TYPE_INT2 || type == TYPE_INT4 || type == TYPE_INT8 || type == TYPE_NUMERIC || type == TYPE_FLOAT4 ||
           type == TYPE_FLOAT8;
}

static bool extracts(const struct expr *expr, const char *fields)
{
    return calls(expr, "extract date_part") && expr->args[0]->kind == EXPR_CONSTANT && !expr->args[0]->value.null &&
           is_among(value_view(expr->args[0]->value), fields);
}

/* The argument whose order a cast or a function keeps while the others are steady; or -1. */
static int ordered_argument(const struct expr *expr)
{
    if (expr->kind == EXPR_CAST || calls(expr, "floor ceil ceiling round trunc date to_timestamp")) return 0;
    if (calls(expr, "date_trunc date_bin timezone") || extracts(expr, "epoch year years")) return 1;
    /* The difference of two times has no months. */
    return extracts(expr, "day days") && calls(expr->args[1], "-") && expr->args[1]->type == TYPE_INTERVAL &&
                   is_time(expr->args[1]->args[0]->type)
               ? 1
               : -1;
}

static enum trend trend_of(struct builder *builder, const struct expr *expr, int clock)
{
    if (!column_set_has(expr->columns, clock)) return STEADY;
    if (expr->kind == EXPR_COLUMN) return RISING;
    if (!(is_time(expr->type) || is_number(expr->type) || expr->type == TYPE_INTERVAL) || !builder_step(builder))
        return IRREGULAR;
    bool adds = calls(expr, "+ - age") || expr->kind == EXPR_COALESCE || expr->kind == EXPR_EXTREME;
    enum trend sum = STEADY;
    for (size_t i = 0; i < expr->arg_count; i++) {
        enum trend own = trend_of(builder, expr->args[i], clock);
        if (own == STEADY) continue;
        if (own == IRREGULAR) return IRREGULAR;
        if (calls(expr, i == 0 ? "* /" : "*")) own = MONOTONE;
        else if (calls(expr, "- age") && i + 1 == expr->arg_count) own = negated(own);
        else if (!adds && ordered_argument(expr) != (int)i) return IRREGULAR;
        sum = trend_of_sum(sum, own);
    }
    return sum;
}

/* Adds the indicators of how two values compare, if they can pass each other only once. */
static bool add_crossing(struct builder *builder, struct expr *a, struct expr *b, int clock, struct expr_list *out)
{
    if (trend_of_sum(trend_of(builder, a, clock), negated(trend_of(builder, b, clock))) == IRREGULAR) return false;
    struct expr *less = expr_compare(builder, COMPARE_LT, a, b), *greater = expr_compare(builder, COMPARE_GT, a, b);
    if (less == NULL || greater == NULL) return false;
    expr_list_add(builder, out, less);
    expr_list_add(builder, out, greater);
    return true;
}

static bool add_range_crossings(struct builder *builder, const struct expr *expr, int clock, struct expr_list *out)
{
    struct expr *range = expr->args[calls(expr, "<@")], *element = expr->args[calls(expr, "@>")];
    const struct range_kind *kind = range_kind_of(range->type);
    if (kind == NULL || kind->range != range->type || kind->element != element->type) return false;
    if (calls(range, "tsrange tstzrange") && range->arg_count == 2)
        return add_crossing(builder, range->args[0], element, clock, out) &&
               add_crossing(builder, range->args[1], element, clock, out);
    return add_crossing(builder, call_built_in(builder, "lower", range, NULL), element, clock, out) &&
           add_crossing(builder, call_built_in(builder, "upper", range, NULL), element, clock, out);
}

/* A field of a time changes only with its date, or with its hour. NULL if the expression is no such field. */
static struct expr *truncated_time(struct builder *builder, const struct expr *expr)
{
    bool of_date = extracts(expr, "day dow isodow doy week month quarter isoyear");
    if ((!of_date && !extracts(expr, "hour minute")) || !is_time(expr->args[1]->type) ||
        expr->args[1]->type == TYPE_DATE)
        return NULL;
    return of_date ? cast_to(builder, expr->args[1], TYPE_DATE)
                   : call_built_in(builder, "date_trunc", expr->args[0], expr->args[1]);
}

void clock_find_indicators(struct builder *builder, struct expr *expr, int clock, struct expr_list *out)
{
    if (!column_set_has(expr->columns, clock) || !builder_step(builder)) return;
    enum comparison comparison = expr_comparison(expr);
    bool is_monotone = comparison >= COMPARE_LT
                           ? trend_of_sum(trend_of(builder, expr->args[0], clock),
                                          negated(trend_of(builder, expr->args[1], clock))) != IRREGULAR
                           : trend_of(builder, expr, clock) != IRREGULAR;
    if (is_monotone) {
        expr_list_add(builder, out, expr);
        return;
    }
    if ((comparison != COMPARE_NONE && add_crossing(builder, expr->args[0], expr->args[1], clock, out)) ||
        (calls(expr, "@> <@") && add_range_crossings(builder, expr, clock, out)))
        return;
    struct expr *truncated = truncated_time(builder, expr);
    if (truncated != NULL) clock_find_indicators(builder, truncated, clock, out);
    for (size_t i = 0; truncated == NULL && i < expr->arg_count; i++)
        clock_find_indicators(builder, expr->args[i], clock, out);
}
