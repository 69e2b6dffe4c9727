/* any_values.c - see any_values.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/any_values.h"

#include "scalar/expr/eval.h"
#include "sql/catalog/txn/txn.h"
#include "sql/plan/planner.h"

static bool finds_one_row(const struct scan *scan)
{
    for (size_t k = 0; k < scan->key_count; k++)
        if (scan->keys[k].kind != SCAN_KEY_EQUAL) return false;
    return scan->index != NULL && scan->index->unique && scan->key_count == scan->index->key_count;
}

bool plan_suits_any_values(struct planned_run run)
{
    const struct finished_plan *finished = run.plan;
    if (finished == NULL || finished->subquery_count + finished->cte_count != 0 || finished->wants_values ||
        run.description->calls_routines || run.description->calls_volatile || run.description->reads_files)
        return false;
    const struct plan *plan = finished->root;
    while (plan->input_count == 1) plan = plan->inputs[0];
    return plan->kind == PLAN_SCAN ? finds_one_row(plan->scan)
                                   : plan->kind == PLAN_VALUES && run.description->kind == QUERY_INSERT;
}

struct trial {
    struct evaluator evaluator;
    struct arena arena;
    bool failed;
};

static void try_expr(void *context, struct expr **place)
{
    struct trial *trial = context;
    struct expr *expr = *place;
    struct value unused;
    if (trial->failed || expr == NULL || (expr->flags & EXPR_LATE) == 0 || expr->kind == EXPR_PARAMETER) return;
    if (!sql_check_stack(trial->evaluator.context.error)) trial->failed = true;
    else if (expr->flags == EXPR_LATE && expr->columns.count == 0)
        trial->failed = !expr_eval_once(&trial->evaluator, expr, &trial->arena, &unused);
    else
        for (size_t i = 0; i < expr->arg_count; i++) try_expr(trial, &expr->args[i]);
}

bool plan_accepts_values(struct sql_txn *txn, struct planned_run run)
{
    struct sql_error ignored;
    struct trial trial = {{.context = txn->context, .parameters = run.parameters}};
    trial.evaluator.context.error = &ignored;
    for (struct plan *plan = run.plan->root; plan != NULL; plan = plan->input_count != 0 ? plan->inputs[0] : NULL)
        plan_each_expr(plan, try_expr, &trial);
    arena_deinit(&trial.arena);
    return !trial.failed;
}
