/* used_columns.c - see used_columns.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/used_columns.h"

#include "sql/storage/rows/needed_columns.h"

struct marking {
    bool *slots;
    bool skips_null_tests;
    bool too_deep;
};

static void mark_slots(struct marking *marking, const struct expr *expr)
{
    struct sql_error ignored;
    if (expr == NULL || marking->too_deep) return;
    if (marking->skips_null_tests && expr->kind == EXPR_IS_NULL && expr->args[0]->kind == EXPR_INPUT) return;
    if (expr->kind == EXPR_INPUT) marking->slots[expr->slot] = true;
    marking->too_deep = !sql_check_stack(&ignored);
    for (size_t i = 0; i < expr->arg_count; i++) mark_slots(marking, expr->args[i]);
}

static struct marking slots_in_filter(struct exec_operator *op, bool skips_null_tests)
{
    struct marking marking = {ARENA_ARRAY(&op->scratch, bool, op->plan->width), skips_null_tests};
    mark_slots(&marking, op->plan->filter);
    return marking;
}

const bool *columns_in_filter(struct exec_operator *scan)
{
    struct marking marking = slots_in_filter(scan, false);
    return marking.too_deep ? NULL : marking.slots;
}

static bool counts_a_column(const struct plan_call *call)
{
    const struct function *function = call->resolved.function;
    return strcmp(function->name, "count") == 0 && !(function->flags & FUNCTION_ROUTINE) && !call->distinct &&
           call->args.count == 1 && call->args.items[0]->kind == EXPR_INPUT;
}

/* Marks the slots of its input whose values an aggregation or a map reads or passes on. */
static void mark_input(struct marking *marking, const struct exec_operator *reader)
{
    const struct plan *plan = reader->plan;
    mark_slots(marking, plan->filter);
    for (size_t i = 0; i < plan->exprs.count; i++) mark_slots(marking, plan->exprs.items[i]);
    for (size_t i = 0; i < plan->keys.count; i++) mark_slots(marking, plan->keys.items[i].column);
    for (size_t i = 0; i < plan->presorted.count; i++) mark_slots(marking, plan->presorted.items[i].column);
    for (const struct plan_call *call = plan->calls; call < plan->calls + plan->call_count; call++) {
        mark_slots(marking, call->filter);
        for (size_t i = 0; !counts_a_column(call) && i < call->args.count; i++)
            mark_slots(marking, call->args.items[i]);
    }
    for (size_t i = 0; plan->kind == PLAN_MAP && i < plan->layout.count; i++) marking->slots[plan->picks[i]] = true;
}

static bool wants_long_column(const struct scan *scan)
{
    for (size_t c = 0; scan->relation->kind == OBJECT_TABLE && c < scan->relation->column_count; c++)
        if (scan->wanted[c] && column_may_be_long(&scan->relation->columns[c])) return true;
    return false;
}

const bool *columns_only_tested_for_null(struct exec_operator *scan, const struct exec_operator *reader)
{
    const struct plan *plan = scan->plan;
    const struct relation *table = plan->scan->relation;
    if (!wants_long_column(plan->scan)) return NULL;
    struct marking own = slots_in_filter(scan, true), given = {.skips_null_tests = true};
    if (reader != NULL) {
        given.slots = ARENA_ARRAY(&scan->scratch, bool, plan->layout.count + reader->plan->width);
        mark_input(&given, reader);
    }
    for (size_t i = 0; i < plan->layout.count; i++) own.slots[plan->picks[i]] |= reader == NULL || given.slots[i];
    bool *tested = own.slots, has_any = false;
    for (size_t c = 0; c < table->column_count; c++) {
        tested[c] = plan->scan->wanted[c] && !own.slots[c];
        has_any |= tested[c];
    }
    return has_any && !own.too_deep && !given.too_deep ? tested : NULL;
}

const bool *columns_used_by_delete(struct exec_operator *op)
{
    const struct plan *plan = op->plan;
    const struct plan_target *target = &plan->targets[0];
    ASSERT(plan->kind == PLAN_DELETE);
    struct marking marking = slots_in_filter(op, false);
    for (size_t i = 0; i < plan->layout.count; i++) marking.slots[plan->picks[i]] = true;
    bool *used = marking.slots + target->first_slot;
    size_t count = target->relation->column_count;
    if (target->read_below != NULL) columns_add(target->relation, target->read_below, used);
    /* The xmin of a row without a stamp is made from all its columns, and is then passed on or compared as those are. */
    bool reads_stamp = target->columns.count > count + 1 && used[count];
    return marking.too_deep || reads_stamp ? NULL : used;
}
