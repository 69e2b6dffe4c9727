/* column_tests.c - finds the conditions of a scan that storage can check before it reads rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It compares their values with the bounds of partitions, and with the columns in an index's entries. That happens when the scan
 * runs, so parameters, the clock and outer columns serve too. */
#include "sql/catalog/indexes/covering.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/plan/planner_internal.h"

#define TESTS_MAX 16

/* Except for the partition key, only a value that costs nothing is taken. */
static bool is_worth_computing(const struct relation *parent, int column, struct expr *value)
{
    for (size_t k = 0; relation_is_partitioned(parent) && k < parent->partitioning->key_count; k++)
        if (partition_key_column(parent, k) == column) return true;
    return (value->flags & EXPR_HAS_SUBQUERY) == 0 && expr_strip_casts(value)->arg_count == 0;
}

static bool as_test(const struct plan *scan, struct expr *condition, struct column_test *out)
{
    bool any = condition->kind == EXPR_ANY && condition->function->comparison == COMPARE_EQ;
    enum comparison comparison = any ? COMPARE_EQ : expr_comparison(condition);
    for (size_t side = 0; side < (any ? 1 : 2) && comparison != COMPARE_NONE && comparison != COMPARE_NE; side++) {
        struct expr *column = expr_strip_casts(condition->args[side]), *value = condition->args[1 - side];
        int position = column->kind == EXPR_COLUMN ? column_list_find(scan->produces, column->number) : -1;
        if (position < 0 || (value->flags & EXPR_VOLATILE) != 0 || column_set_overlaps(value->columns, scan->outputs) ||
            !is_worth_computing(scan->scan->relation, position, value))
            continue;
        *out = (struct column_test){position, side == 0 ? comparison : mirrored_comparison(comparison), any, value};
        return true;
    }
    return false;
}

/* Of a primary key, only a column that the scan can skip by (storage/scan/skipping.h). */
static bool is_in_entries(const struct scan *scan, int column)
{
    if (!scan->index->primary) return index_gives_column(scan->relation, scan->index, (size_t)column);
    for (size_t k = scan->key_count + 1; k < scan->index->key_count; k++)
        if (scan->index->keys[k].column == column) return true;
    return false;
}

void find_column_tests(struct builder *builder, struct plan *plan, struct expr_list conditions, struct expr_list used)
{
    struct scan *scan = plan->scan;
    struct column_test test;
    bool is_parent = relation_is_partitioned(scan->relation);
    for (size_t i = 0; i < conditions.count && (is_parent || scan->index != NULL); i++) {
        if (scan->column_test_count == TESTS_MAX || !as_test(plan, conditions.items[i], &test)) continue;
        if (!is_parent && (!is_in_entries(scan, test.column) || expr_list_has(builder, used, conditions.items[i])))
            continue;
        scan->column_tests = arena_grow(builder->arena, scan->column_tests, scan->column_test_count, sizeof test);
        scan->column_tests[scan->column_test_count++] = test;
    }
}
