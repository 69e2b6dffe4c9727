/* pruning.c - finds the conditions of a scan that may rule out partitions of a table with PARTITION BY.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Storage compares their values with the bounds when the scan runs, so parameters, the clock and outer columns serve too. */
#include "query/catalog/partitions.h"
#include "query/plan/planner_internal.h"

#define TESTS_MAX 16

/* A partition may be divided by any column in turn. For such a column, only a value that costs nothing is taken. */
static bool is_worth_computing(const struct relation *parent, int column, struct expr *value)
{
    for (size_t k = 0; k < parent->partitioning->key_count; k++)
        if (partition_key_column(parent, k) == column) return true;
    return (value->flags & EXPR_HAS_SUBQUERY) == 0 && expr_strip_casts(value)->arg_count == 0;
}

static bool as_test(const struct plan *scan, struct expr *condition, struct partition_test *out)
{
    bool any = condition->kind == EXPR_ANY && condition->function->comparison == COMPARE_EQ;
    enum comparison comparison = any ? COMPARE_EQ : expr_comparison(condition);
    for (size_t side = 0; side < (any ? 1 : 2) && comparison != COMPARE_NONE && comparison != COMPARE_NE; side++) {
        struct expr *column = expr_strip_casts(condition->args[side]), *value = condition->args[1 - side];
        int position = column->kind == EXPR_COLUMN ? column_list_find(scan->produces, column->number) : -1;
        if (position < 0 || (value->flags & EXPR_VOLATILE) != 0 || column_set_overlaps(value->columns, scan->outputs) ||
            !is_worth_computing(scan->scan->relation, position, value))
            continue;
        *out = (struct partition_test){position, side == 0 ? comparison : mirrored_comparison(comparison), any, value};
        return true;
    }
    return false;
}

void find_partition_tests(struct builder *builder, struct plan *plan, struct expr_list conditions)
{
    struct scan *scan = plan->scan;
    struct partition_test test;
    for (size_t i = 0; i < conditions.count && relation_is_partitioned(scan->relation); i++) {
        if (scan->partition_test_count == TESTS_MAX || !as_test(plan, conditions.items[i], &test)) continue;
        scan->partition_tests = arena_grow(builder->arena, scan->partition_tests, scan->partition_test_count, sizeof test);
        scan->partition_tests[scan->partition_test_count++] = test;
    }
}
