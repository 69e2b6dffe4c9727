/* barrier.c - keeps a query's conditions away from the rows that a policy hides.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A condition can reveal a row that it is computed on, by an error or by what a function does. Conditions on several tables are
 * computed above the scan. Those of the scan itself may be reordered, or go to another node, so each that could reveal a row
 * is put inside a CASE on the barrier. The others stay as they are, and indexes can serve them. */
#include "sql/plan/ctid.h"
#include "sql/plan/planner_internal.h"

bool condition_is_leakproof(struct builder *builder, struct expr *expr, struct column_set columns)
{
    if (!column_set_overlaps(expr->columns, columns)) return (expr->flags & EXPR_VOLATILE) == 0;
    if (expr_strip_casts(expr)->kind == EXPR_COLUMN) return true;
    bool safe = expr->kind == EXPR_AND || expr->kind == EXPR_OR || expr->kind == EXPR_NOT ||
                expr->kind == EXPR_IS_NULL || expr->kind == EXPR_IS_TRUE ||
                (expr->kind == EXPR_CALL && expr->function == ctid_functions) ||
                ((expr->kind == EXPR_CALL || expr->kind == EXPR_ANY) && expr->function->comparison != COMPARE_NONE);
    for (size_t i = 0; safe && i < expr->arg_count; i++)
        safe = builder_step(builder) && condition_is_leakproof(builder, expr->args[i], columns);
    return safe;
}

struct expr_list conditions_with_barrier(struct builder *builder, const struct plan *scan, struct expr_list conditions)
{
    struct expr_list all = {0}, guarded = {0};
    if (scan->scan->barrier == NULL) return conditions;
    split_condition(builder, scan->scan->barrier, &all);
    struct expr *barrier = join_conditions(builder, all);
    for (size_t i = 0; i < conditions.count; i++)
        expr_list_add(builder,
                      barrier == NULL || condition_is_leakproof(builder, conditions.items[i], scan->outputs) ? &all
                                                                                                             : &guarded,
                      conditions.items[i]);
    if (guarded.count == 0) return all;
    struct expr *args[] = {barrier, join_conditions(builder, guarded),
                           expr_constant(builder, TYPE_BOOL, value_bool(false))};
    expr_list_add(builder, &all, expr_node(builder, EXPR_CASE, TYPE_BOOL, args, ARRAY_COUNT(args)));
    return all;
}
