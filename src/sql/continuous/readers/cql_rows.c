/* cql_rows.c - see cql_rows.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/readers/cql_rows.h"

#include "sql/catalog/names/cql_names.h"
#include "sql/catalog/schema.h"

static bool holds_cql_rows(const struct relation *table)
{
    const char *suffix = strchr(table->name, '$');
    return suffix != NULL && strcmp(suffix, CQL_ROWS_SUFFIX) == 0 && table->column_count > STORED_CELLS &&
           table->columns[STORED_MARKER].type == TYPE_INT8 && table->columns[STORED_EXPIRY].type == TYPE_INT8;
}

static bool reads_statement_time(const struct expr *expr)
{
    for (size_t i = 0; i < expr->arg_count; i++)
        if (reads_statement_time(expr->args[i])) return true;
    return expr->kind == EXPR_CALL && strcmp(expr->function->name, "statement_timestamp") == 0;
}

/* No expiry is left to compare it with, so any time will do. */
static struct expr *replace_clock(void *builder, struct expr *expr)
{
    const struct plan *query = expr->kind == EXPR_SUBQUERY ? expr->subquery->plan : NULL;
    bool is_clock = query != NULL && expr->type == TYPE_INT8 && query->kind == PLAN_MAP && query->exprs.count == 1 &&
                    query->inputs[0]->kind == PLAN_VALUES && reads_statement_time(query->exprs.items[0]);
    return is_clock ? expr_constant(builder, TYPE_INT8, value_int(0)) : NULL;
}

struct plan *cql_filter_without_clock(struct builder *builder, const struct plan *plan)
{
    if (plan->kind != PLAN_FILTER || (plan->filter->flags & EXPR_HAS_SUBQUERY) == 0 ||
        plan->inputs[0]->kind != PLAN_SCAN || !holds_cql_rows(plan->inputs[0]->scan->relation))
        return NULL;
    struct expr *filter = expr_rewrite(builder, plan->filter, replace_clock, builder);
    if (filter == NULL || (filter->flags & EXPR_HAS_SUBQUERY) != 0) return NULL;
    return plan_filter(builder, plan->inputs[0], filter);
}
