/* term_estimate.c - see term_estimate.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/term_estimate.h"

#include <math.h>

#include "scalar/value/distribution.h"

enum { INSPECTED_BYTES_MAX = 4096 };
#define UNSEEN_FRACTION 0.0001 /* of rows may have a term that the sample lacks */

struct counted_search {
    const struct column_statistics *column;
    struct term_test test;
    const struct expr *value;
};

/* A user may have given the name of a search to an operator of other types. */
static bool has_usual_types(const struct function *function, uint32_t column, uint32_t value)
{
    if ((function->flags & FUNCTION_ROUTINE) != 0) return false;
    if (function->name[0] == '?') return value == (function->name[1] != '\0' ? TYPE_TEXT_ARRAY : TYPE_TEXT);
    if (type_is_array(column))
        return type_is_array(value) &&
               type_representation(type_element(value)) == type_representation(type_element(column));
    return value == column || value == (column == TYPE_JSONB ? TYPE_JSONPATH : TYPE_TSQUERY);
}

/* Reads `column operator value`, `value operator column` or `value = ANY (column)`, of a column whose terms were counted. */
static bool as_search(struct planner *planner, const struct expr *condition, struct column_set own,
                      struct counted_search *out)
{
    bool is_any = condition->kind == EXPR_ANY;
    if ((!is_any && condition->kind != EXPR_CALL) || condition->arg_count != 2 ||
        condition->function->comparison != (is_any ? COMPARE_EQ : COMPARE_NONE))
        return false;
    for (size_t side = is_any; side < 2; side++) {
        struct expr *column = expr_strip_casts(condition->args[side]), *value = condition->args[1 - side];
        enum term_kind kind = counted_term_kind(column->type);
        struct term_test test = {is_any ? TERMS_SCALAR : kind, condition->function, side == 1, value->type};
        if (kind == TERMS_NONE || !terms_serve(&test) || column_set_overlaps(value->columns, own) ||
            (!is_any && !has_usual_types(condition->function, column->type, value->type)))
            continue;
        *out = (struct counted_search){sampled_column(planner, column, own), test, value};
        return out->column != NULL && distribution_terms(out->column->distribution).n != 0;
    }
    return false;
}

/* False if the value is not known yet, or if its terms say little about the condition, as for most JSON paths. */
static bool search_of(struct builder *builder, const struct counted_search *counted, struct term_search **out)
{
    const struct expr *value = value_for_estimate(builder, counted->value);
    struct sql_error ignored;
    struct sql_context context = builder->context;
    context.error = &ignored;
    return value != NULL && (counted->test.kind == TERMS_SCALAR || value->value.n <= INSPECTED_BYTES_MAX) &&
           terms_of_condition(&context, &counted->test, value->value, out) &&
           (*out != NULL || counted->test.type != TYPE_JSONPATH);
}

struct term_estimate estimate_terms(struct planner *planner, const struct expr *condition, struct column_set own)
{
    struct counted_search counted;
    struct term_search *search;
    if (!as_search(planner, condition, own, &counted) || !search_of(planner->builder, &counted, &search))
        return (struct term_estimate){-1};
    struct term_estimate estimate = term_counts_estimate(counted.column->distribution, search);
    if (estimate.fraction < 0) return estimate;
    /* The terms of these only narrow the search: many rows may have them, and few pass. */
    bool is_contained = strcmp(condition->function->name, counted.test.commuted ? "@>" : "<@") == 0;
    estimate.is_combined |= is_contained || counted.test.type == TYPE_JSONPATH;
    estimate.fraction = fmin(fmax(estimate.fraction * (1 - counted.column->null_fraction), UNSEEN_FRACTION),
                             1 - UNSEEN_FRACTION);
    return estimate;
}

static enum term_knowledge knowledge_of_one(struct planner *planner, const struct expr *condition,
                                            struct column_set own)
{
    struct counted_search counted;
    if (!builder_step(planner->builder)) return TERMS_UNKNOWN;
    if (condition->kind == EXPR_AND)
        return term_knowledge_of(planner, (struct expr_list){condition->args, condition->arg_count}, own);
    if (condition->kind == EXPR_OR) {
        enum term_knowledge least = TERMS_COUNTED;
        for (size_t i = 0; i < condition->arg_count; i++) {
            enum term_knowledge known = knowledge_of_one(planner, condition->args[i], own);
            least = MIN(least, known);
        }
        return least;
    }
    if (!as_search(planner, condition, own, &counted)) return TERMS_UNKNOWN;
    if ((counted.value->flags & EXPR_LATE) != 0 && counted.value->columns.count == 0) return TERMS_IN_PARAMETERS;
    struct term_estimate estimate = estimate_terms(planner, condition, own);
    return estimate.fraction < 0 ? TERMS_UNKNOWN : estimate.is_combined ? TERMS_COMBINED : TERMS_COUNTED;
}

enum term_knowledge term_knowledge_of(struct planner *planner, struct expr_list conditions, struct column_set own)
{
    enum term_knowledge least = conditions.count == 1 ? TERMS_COUNTED : TERMS_COMBINED;
    for (size_t i = 0; i < conditions.count; i++) {
        enum term_knowledge known = knowledge_of_one(planner, conditions.items[i], own);
        least = MIN(least, known);
    }
    return least;
}
