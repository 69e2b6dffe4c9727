/* inverted.c - the search of a scan through inverted indexes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/inverted.h"

#include <stdlib.h>

#include "scalar/expr/heavy.h"
#include "scalar/search/trigrams.h"
#include "sql/catalog/txn/txn.h"
#include "sql/plan/inverted.h"

struct leaf {
    struct term_test test;
    bool is_list;
    struct value value;
    struct term_search *search;
};

static bool search_of_leaf(struct sql_context *context, void *ctx)
{
    struct leaf *leaf = ctx;
    struct search_builder any = {0};
    if (!leaf->is_list) return terms_of_condition(context, &leaf->test, leaf->value, &leaf->search);
    for (size_t i = 0; !leaf->value.null && i < array_count(leaf->value); i++) {
        struct term_search *one;
        if (!terms_of_condition(context, &leaf->test, array_at(leaf->value, i), &one)) return false;
        search_add(context->arena, &any, one);
    }
    leaf->search = search_of_some(context->arena, &any, 1);
    return true;
}

/* Takes a condition, with all below it, off the list. */
static bool take_condition(struct exec_operator *op, const struct term_condition **next, struct term_search **out)
{
    const struct term_condition *condition = (*next)++;
    struct search_builder children = {0};
    if (!sql_check_stack(exec_error(op))) return false;
    for (size_t i = 0; i < condition->child_count; i++) {
        if (!take_condition(op, next, out)) return false;
        search_add(&op->scratch, &children, *out);
    }
    if (condition->child_count != 0) {
        *out = condition->kind == TERMS_AND ? search_of_all(&op->scratch, &children)
                                            : search_of_some(&op->scratch, &children, 1);
        return true;
    }
    struct evaluator *evaluator = exec_evaluator(op);
    struct leaf leaf = {term_test_of(condition), condition->kind == TERMS_OF_ANY};
    if (strchr(condition->function->name, '%') != NULL)
        leaf.test.threshold = strtod(sql_settings_get(sql_txn_settings(evaluator->context.txn),
                                                      trigram_threshold_name(condition->function->variant), NULL),
                                     NULL);
    struct sql_context context = evaluator->context;
    context.arena = &op->scratch;
    if (!expr_eval_once(evaluator, condition->value, &op->scratch, &leaf.value) ||
        !heavy_run_if_large(&context, leaf.value.n, search_of_leaf, &leaf))
        return false;
    *out = leaf.search;
    return true;
}

bool scan_search(struct exec_operator *op, const struct term_search **out)
{
    const struct term_condition *next = op->plan->scan->terms;
    struct term_search *search;
    if (!take_condition(op, &next, &search)) return false;
    *out = search;
    return true;
}
