/* extents.c - the search of a scan through an index with extents.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/extents.h"

#include "scalar/value/array.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/plan/extents.h"

static bool limit_extent(struct exec_operator *op, const struct term_condition *term, struct value value,
                         struct key_search *key)
{
    struct extent_test test = extent_test_of(term);
    struct extent_regions regions = {0};
    bool is_list = term->kind == TERMS_OF_ANY && !value.null;
    for (size_t i = 0; i < (is_list ? array_count(value) : 1); i++) {
        struct value one = is_list ? array_at(value, i) : value;
        extent_regions_add(&op->scratch, &regions, &test, one);
        if (!evaluator_work(exec_evaluator(op), 4 + one.n / 16)) return false;
    }
    size_t pairs = key->regions.count * regions.count;
    key->regions = key->is_limited ? extent_regions_intersect(&op->scratch, key->regions, regions) : regions;
    return evaluator_work(exec_evaluator(op), pairs) && arena_check(&op->scratch, 0, exec_error(op));
}

bool scan_extent_search(struct exec_operator *op, struct extent_search *out)
{
    const struct scan *scan = op->plan->scan;
    struct key_search *keys = ARENA_ARRAY(&op->scratch, struct key_search, scan->index->key_count);
    for (const struct term_condition *term = scan->terms; term < scan->terms + scan->term_count; term++) {
        struct value value;
        if (!expr_eval_once(exec_evaluator(op), term->value, &op->scratch, &value)) return false;
        if (scan->index->keys[term->key].form != FORM_EXTENT) keys[term->key].equal = value;
        else if (!limit_extent(op, term, value, &keys[term->key])) return false;
        keys[term->key].is_limited = true;
    }
    *out = (struct extent_search){keys};
    return true;
}
