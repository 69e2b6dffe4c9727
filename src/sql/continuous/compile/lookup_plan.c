/* lookup_plan.c - see lookup_plan.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/compile/lookup_plan.h"

#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/placement/placement.h"
#include "sql/continuous/compile/clock_expr.h"
#include "sql/continuous/compile/rewrite.h"

const struct plan *plan_plain_scan(const struct plan *plan)
{
    while (plan->kind == PLAN_MAP || plan->kind == PLAN_FILTER) plan = plan->inputs[0];
    return plan->kind == PLAN_SCAN ? plan : NULL;
}

struct plain_scan plain_scan_of(struct builder *builder, const struct plan *plan)
{
    if (plan->kind == PLAN_SCAN || !builder_step(builder)) return (struct plain_scan){plan_plain_scan(plan)};
    struct plain_scan plain = plain_scan_of(builder, plan->inputs[0]);
    if (plan->kind == PLAN_FILTER)
        expr_split(builder, EXPR_AND, flow_substitute(builder, plan->filter, plain.computed, plain.values),
                   &plain.conditions);
    for (size_t i = 0; plan->kind == PLAN_MAP && i < plan->produces.count; i++) {
        struct expr *value = flow_substitute(builder, plan->exprs.items[i], plain.computed, plain.values);
        column_list_add(builder->arena, &plain.computed, plan->produces.ids[i]);
        expr_list_add(builder, &plain.values, value);
    }
    return plain;
}

static bool is_equality_with_row(struct builder *builder, const struct plan *scan, struct expr *condition)
{
    if (expr_comparison(condition) != COMPARE_EQ || expr_reads_clock(builder, condition)) return false;
    for (size_t side = 0; side < 2; side++)
        if (condition->args[side]->columns.count != 0 &&
            column_set_within(condition->args[side]->columns, scan->outputs) &&
            !column_set_overlaps(condition->args[1 - side]->columns, scan->outputs))
            return true;
    return false;
}

struct expr_list lookup_take_equalities(struct builder *builder, const struct plan *scan, struct expr_list *conditions)
{
    struct expr_list taken = {0}, rest = {0};
    for (size_t i = 0; i < conditions->count; i++)
        expr_list_add(builder, is_equality_with_row(builder, scan, conditions->items[i]) ? &taken : &rest,
                      conditions->items[i]);
    *conditions = rest;
    return taken;
}

struct expr_list lookup_take_constants(struct builder *builder, struct expr_list *equalities)
{
    struct expr_list taken = {0}, rest = {0};
    for (size_t i = 0; i < equalities->count; i++) {
        struct expr *const *args = equalities->items[i]->args;
        size_t row = args[0]->columns.count == 0;
        bool is_plain = args[1 - row]->columns.count == 0 && expr_strip_casts(args[row])->kind == EXPR_COLUMN;
        expr_list_add(builder, is_plain ? &taken : &rest, equalities->items[i]);
    }
    *equalities = rest;
    return taken;
}

static bool has_every_row_by_key(const struct index *index, const struct index_exprs *exprs)
{
    bool has_key_order = index->method != INDEX_HNSW && index->method != INDEX_IVFFLAT && !index->inverted &&
                         !index_is_of_elements(index) && !index_has_extents(index);
    return has_key_order && index->valid && !exprs->is_outdated && exprs->predicate == NULL;
}

struct candidate {
    struct lookup_keys keys;
    struct expr_list used;
};

/* The constants in an expression may have been cast in one of the two and not in the other. */
static bool is_same_key(struct builder *builder, struct expr *a, struct expr *b)
{
    a = expr_simplify(builder, a);
    b = expr_simplify(builder, b);
    return a != NULL && b != NULL && expr_equal(builder, expr_strip_casts(a), expr_strip_casts(b));
}

static bool match_key(struct builder *builder, const struct plan *scan, struct expr_list conditions, struct expr *key,
                      struct candidate *candidate)
{
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        for (size_t side = 0; side < 2; side++) {
            struct expr *of_row = condition->args[side], *of_event = condition->args[1 - side];
            if (column_set_overlaps(of_event->columns, scan->outputs) || !is_same_key(builder, of_row, key)) continue;
            expr_list_add(builder, &candidate->keys.of_event, of_event);
            expr_list_add(builder, &candidate->keys.of_row, of_row);
            expr_list_add(builder, &candidate->used, condition);
            return true;
        }
    }
    return false;
}

/* A whole unique key is best. Otherwise each key that differs from event to event counts, and then each that is constant. */
static size_t merit_of(const struct lookup_keys *keys)
{
    size_t merit = 0;
    if (keys->index->unique && keys->of_event.count == keys->index->key_count) return SIZE_MAX;
    for (size_t k = 0; k < keys->of_event.count; k++)
        merit += keys->of_event.items[k]->columns.count != 0 ? INDEX_KEYS_MAX : 1;
    return merit;
}

struct lookup_keys lookup_take_keys(struct builder *builder, const struct plan *scan, struct expr_list *equalities)
{
    const struct relation *table = scan->scan->relation;
    struct candidate best = {0};
    for (size_t i = 0; i < table->index_count; i++) {
        const struct index *index = &table->indexes[i];
        const struct index_exprs *exprs = &scan->scan->index_exprs[i];
        struct candidate candidate = {{index}};
        size_t count = 0;
        if (!has_every_row_by_key(index, exprs)) continue;
        while (count < index->key_count && match_key(builder, scan, *equalities, exprs->keys[count], &candidate))
            count++;
        if (count != 0 && count >= placement_leading_keys(table, index) &&
            (best.keys.index == NULL || merit_of(&candidate.keys) > merit_of(&best.keys)))
            best = candidate;
    }
    struct expr_list rest = {0};
    for (size_t i = 0; i < equalities->count; i++) {
        bool is_used = false;
        for (size_t k = 0; k < best.used.count; k++) is_used = is_used || best.used.items[k] == equalities->items[i];
        if (!is_used) expr_list_add(builder, &rest, equalities->items[i]);
    }
    *equalities = rest;
    return best.keys;
}
