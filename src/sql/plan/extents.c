/* extents.c - matches conditions with the keys of an index that has extents, and guesses what the search costs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/extents.h"

#include <math.h>

#include "sql/catalog/indexes/key_forms.h"
#include "sql/plan/planner_internal.h"

/* Statistics know nothing of extents, and an index is made for searches that find little. */
#define NEARBY_FRACTION   0.002
#define ONE_SIDE_FRACTION 0.05
#define COST_TESTED_ENTRY 0.5

struct extent_test extent_test_of(const struct term_condition *condition)
{
    uint32_t type = condition->value->type;
    return (struct extent_test){condition->index->keys[condition->key].type,
                                condition->kind == TERMS_OF_ANY ? type_element(type) : type, condition->function,
                                condition->commuted};
}

static struct expr *key_of(const struct scan *scan, size_t k)
{
    return scan->index_exprs[scan->index - scan->relation->indexes].keys[k];
}

static bool narrows(const struct term_condition *condition)
{
    enum key_form form = condition->index->keys[condition->key].form;
    struct extent_test test = extent_test_of(condition);
    if (form == FORM_EXTENT) return extent_test_reach(&test) != REACHES_ALL;
    return form != FORM_OMITTED && condition->kind == TERMS_OF_OPERATOR && test.function->comparison == COMPARE_EQ;
}

static void match_side(struct builder *builder, const struct plan *logical, struct expr *condition, size_t side,
                       struct scan *scan)
{
    struct expr *key = expr_strip_casts(condition->args[side]), *value = condition->args[1 - side];
    if ((value->flags & EXPR_VOLATILE) != 0 || column_set_overlaps(value->columns, logical->outputs)) return;
    for (size_t k = scan->key_count; k < scan->index->key_count; k++) {
        struct term_condition found = {condition->kind == EXPR_ANY ? TERMS_OF_ANY : TERMS_OF_OPERATOR,
                                       .index = scan->index,
                                       .key = k,
                                       .function = condition->function,
                                       .commuted = side == 1,
                                       .value = value};
        if (!expr_equal(builder, key, expr_strip_casts(key_of(scan, k))) || !narrows(&found)) continue;
        scan->terms = arena_grow(builder->arena, scan->terms, scan->term_count, sizeof found);
        scan->terms[scan->term_count++] = found;
        return;
    }
}

void match_extents(struct builder *builder, const struct plan *logical, struct expr_list conditions, struct scan *scan)
{
    ASSERT(index_has_extents(scan->index) && scan->term_count == 0);
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        bool is_binary = condition->kind == EXPR_CALL && condition->arg_count == 2;
        if (is_binary || condition->kind == EXPR_ANY) match_side(builder, logical, condition, 0, scan);
        if (is_binary) match_side(builder, logical, condition, 1, scan);
    }
}

struct extent_estimate estimate_extents(struct planner *planner, const struct scan *scan, double rows)
{
    size_t leading = SIZE_MAX;
    double found = rows, groups = 1;
    for (const struct term_condition *term = scan->terms; term < scan->terms + scan->term_count; term++) {
        struct extent_test test = extent_test_of(term);
        if (scan->index->keys[term->key].form == FORM_EXTENT) {
            found *= extent_test_reach(&test) == REACHES_NEARBY ? NEARBY_FRACTION : ONE_SIDE_FRACTION;
            leading = MIN(leading, term->key);
        } else {
            found /= estimate_distinct(planner, key_of(scan, term->key), INFINITY);
        }
    }
    if (leading == SIZE_MAX) return (struct extent_estimate){found, rows * COST_TESTED_ENTRY};
    for (size_t k = scan->key_count; k < leading; k++)
        if (scan->index->keys[k].form != FORM_OMITTED) groups *= estimate_distinct(planner, key_of(scan, k), INFINITY);
    return (struct extent_estimate){found, fmin(groups * COST_ROUND_TRIP, rows * COST_TESTED_ENTRY)};
}
