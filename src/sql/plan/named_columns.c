/* named_columns.c - which columns a statement names anywhere, so that the cost of an index-only scan is known early.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The columns that are really needed are known only when the plan is finished. They are among the named ones. */
#include "sql/catalog/indexes/covering.h"
#include "sql/plan/planner_internal.h"

struct search {
    struct builder *builder;
    struct column_list named;
    const struct cte **seen;
    size_t seen_count;
};

static void search_query(struct search *search, const struct plan *plan, struct column_list results);

static void search_subqueries(struct search *search, const struct expr *expr)
{
    if ((expr->flags & EXPR_HAS_SUBQUERY) == 0 || !builder_step(search->builder)) return;
    if (expr->subquery != NULL) search_query(search, expr->subquery->plan, expr->subquery->results);
    for (size_t i = 0; i < expr->arg_count; i++) search_subqueries(search, expr->args[i]);
}

static void search_expr(void *context, struct expr **place)
{
    struct search *search = context;
    column_list_add_all(search->builder->arena, &search->named, (*place)->columns.ids, (*place)->columns.count);
    search_subqueries(search, *place);
}

static void search_cte(struct search *search, const struct cte *cte)
{
    for (size_t i = 0; i < search->seen_count; i++)
        if (search->seen[i] == cte) return;
    search->seen = arena_grow(search->builder->arena, search->seen, search->seen_count, sizeof(const struct cte *));
    search->seen[search->seen_count++] = cte;
    search_query(search, cte->plan, cte->results);
}

static void search_query(struct search *search, const struct plan *plan, struct column_list results)
{
    if (!builder_step(search->builder)) return;
    column_list_add_all(search->builder->arena, &search->named, results.ids, results.count);
    plan_each_expr((struct plan *)plan, search_expr, search);
    if (plan->kind == PLAN_CTE_SCAN) search_cte(search, plan->cte);
    for (size_t i = 0; i < plan->input_count; i++) search_query(search, plan->inputs[i], (struct column_list){0});
}

struct column_set statement_columns(struct planner *planner)
{
    struct arena *arena = planner->builder->arena;
    if (planner->named == NULL) {
        struct search search = {planner->builder};
        search_query(&search, planner->statement, planner->results);
        struct column_set named = column_set_of(arena, search.named);
        planner->named = arena_copy(arena, &named, sizeof named);
    }
    return *planner->named;
}

bool index_may_cover(struct planner *planner, const struct plan *scan, const struct index *index)
{
    struct column_set named = statement_columns(planner);
    const struct relation *table = scan->scan->relation;
    bool *wanted = ARENA_ARRAY(planner->builder->arena, bool, table->column_count);
    for (size_t c = 0; c < table->column_count; c++) wanted[c] = column_set_has(named, scan->produces.ids[c]);
    return index_covers(table, index, wanted);
}
