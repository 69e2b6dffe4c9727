/* nearest.c - plans ORDER BY a distance of vectors with a LIMIT.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The scan may leave out far rows only if every row that it gives reaches the sort. So this looks at the physical plan, in which
 * all conditions have found their places, and no later pass may move one out of such a scan. */
#include "sql/plan/nearest.h"

#include <stdlib.h>

#include "scalar/func/extensions/vector_functions.h"
#include "sql/catalog/indexes/vector_index.h"
#include "sql/catalog/old_snapshot.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/txn/txn.h"

#define EXACT_ROWS_MAX 20000.0 /* a table of this size is searched exactly */
#define COST_SEARCH    200.0   /* asking for the changes, and fetching the best rows */
#define COST_CODE      0.005

enum { EFFORT_OF_A_PROBE = 40 };

/* Whether the scan's filter allows the key only one value. */
static bool is_fixed(struct builder *builder, const struct plan *scan, struct expr *key)
{
    struct expr_list conditions = {0};
    split_condition(builder, scan->filter, &conditions);
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        if (expr_comparison(condition) != COMPARE_EQ) continue;
        size_t side = !column_set_overlaps(condition->args[0]->columns, scan->outputs);
        const struct expr *value = condition->args[1 - side];
        if (value->type == key->type && !column_set_overlaps(value->columns, scan->outputs) &&
            expr_equal(builder, condition->args[side], key))
            return true;
    }
    return false;
}

/* A join keeps all rows of a scan or none if they all have the same keys, as when LangChain joins the vectors of one collection
 * with that collection's row. Returns that scan if the distance needs no other input; else NULL. */
static struct plan *scan_below_join(struct builder *builder, const struct plan *join, const struct expr *distance)
{
    size_t side = !column_set_overlaps(distance->columns, join->inputs[0]->outputs);
    struct plan *scan = join->inputs[side];
    if (join->join != JOIN_INNER || join->is_volatile || join->filter != NULL || scan->kind != PLAN_SCAN ||
        (join->method != JOIN_HASH && (join->method != JOIN_LOOKUP || side != 0)) ||
        column_set_overlaps(distance->columns, join->inputs[1 - side]->outputs))
        return NULL;
    for (size_t i = side; i < join->exprs.count; i += 2)
        if (!is_fixed(builder, scan, join->exprs.items[i])) return NULL;
    return scan;
}

/* The scan whose rows all reach the sort, and the first sort key in terms of its columns; or NULL. */
static struct plan *find_scan(struct builder *builder, const struct plan *sort, struct expr **key)
{
    struct plan *plan = sort->inputs[0];
    *key = sort->keys.items[0].column;
    for (; *key != NULL && (plan->kind == PLAN_MAP || (plan->kind == PLAN_FILTER && plan->once));
         plan = plan->inputs[0]) {
        int at = (*key)->kind == EXPR_COLUMN ? column_list_find(plan->produces, (*key)->number) : -1;
        *key = at >= 0 ? plan->exprs.items[at] : substitute_columns(builder, *key, plan->produces, plan->exprs.items);
    }
    if (*key != NULL && plan->kind == PLAN_JOIN) return scan_below_join(builder, plan, *key);
    return *key != NULL && plan->kind == PLAN_SCAN ? plan : NULL;
}

static bool measures(const struct index *index, enum vector_metric metric)
{
    static const char *const endings[METRIC_COUNT] = {
        [METRIC_L2] = "_l2_ops",           [METRIC_L1] = "_l1_ops",
        [METRIC_COSINE] = "_cosine_ops",   [METRIC_NEGATIVE_PRODUCT] = "_ip_ops",
        [METRIC_HAMMING] = "_hamming_ops", [METRIC_JACCARD] = "_jaccard_ops"};
    const char *class = index->keys[0].operator_class;
    return class != NULL ? strstr(class, endings[metric]) != NULL : metric == METRIC_L2;
}

/* The session that searches first computes an index's expressions for all sessions, also on rows that a policy hides from it. A
 * routine could show it those rows, or depend on its search_path. The checks of a domain may call one. */
static bool may_call_routine(struct builder *builder, const struct expr *expr)
{
    if (expr == NULL) return false;
    bool calls = !builder_step(builder) || (expr->kind == EXPR_CAST && modifier_is_domain(expr->typmod)) ||
                 (expr->function != NULL && (expr->function->flags & FUNCTION_ROUTINE) != 0);
    for (size_t i = 0; !calls && i < expr->arg_count; i++) calls = may_call_routine(builder, expr->args[i]);
    return calls;
}

static const struct index *find_index(struct planner *planner, const struct plan *plan, struct expr *key,
                                      enum vector_metric metric)
{
    const struct scan *scan = plan->scan;
    for (size_t i = 0; i < scan->relation->index_count && !planner->settings->index_scan_disabled; i++) {
        const struct index *index = &scan->relation->indexes[i];
        if (index_is_of_vectors(index) && measures(index, metric) &&
            expr_equal(planner->builder, key, expr_strip_casts(scan->index_exprs[i].keys[0])) &&
            index_has_rows_of(planner, plan, i) &&
            (key->kind == EXPR_COLUMN || (!may_call_routine(planner->builder, scan->index_exprs[i].keys[0]) &&
                                          !may_call_routine(planner->builder, scan->index_exprs[i].predicate))))
            return index;
    }
    return NULL;
}

static unsigned choose_effort(struct planner *planner, const struct plan *plan, const struct index *index,
                              double table_rows)
{
    const struct sql_settings *settings = planner->builder->txn->settings;
    bool is_hnsw = index->method == INDEX_HNSW;
    const char *iterative = sql_settings_get(settings, is_hnsw ? "hnsw.iterative_scan" : "ivfflat.iterative_scan",
                                             NULL);
    if (table_rows <= EXACT_ROWS_MAX && !planner->settings->table_scan_disabled) return 0;
    if ((!plan->scan->nearest.is_unfiltered || plan->scan->barrier != NULL) && strcmp(iterative, "off") == 0) return 0;
    unsigned long effort = strtoul(sql_settings_get(settings, is_hnsw ? "hnsw.ef_search" : "ivfflat.probes", NULL),
                                   NULL, 10);
    return (unsigned)(is_hnsw ? effort : effort * EFFORT_OF_A_PROBE);
}

static bool may_read_segments(struct planner *planner, const struct plan *plan)
{
    const struct relation *table = plan->scan->relation;
    for (size_t c = table->column_count; plan->filter != NULL && c < plan->produces.count; c++)
        if (column_set_has(plan->filter->columns, plan->produces.ids[c])) return false;
    return table->kind == OBJECT_TABLE && planner->settings->cache_tables != CACHE_NEVER &&
           !snapshot_predates_table(planner->builder->txn, table) &&
           !has_reordered_partitions(&planner->builder->txn->names, table);
}

/* The scan may now read outer columns, and gives few rows. */
static void derive_again(struct builder *builder, struct plan *plan, double rows, double scan_cost)
{
    if (!builder_step(builder)) return;
    size_t side = plan->kind == PLAN_JOIN && scan_is_nearest(plan->inputs[1]->scan);
    if (plan->kind != PLAN_SCAN) derive_again(builder, plan->inputs[side], rows, scan_cost);
    plan->rows = MIN(plan->rows, rows);
    plan->cost = plan->kind != PLAN_SCAN ? plan->inputs[side]->cost + plan->rows * COST_OPERATOR : scan_cost;
    if (plan->kind == PLAN_JOIN) plan->cost += plan->inputs[1 - side]->cost;
    plan_derive(builder, plan);
}

/* Returns the cost of the search, or 0 if it has made none. */
static double make_search(struct planner *planner, const struct plan *sort, struct expr *count, struct expr *offset,
                          bool needs_index)
{
    const struct sort_key *first = sort->keys.items;
    struct expr *distance;
    enum vector_metric metric;
    if (sort->keys.count == 0 || sort->presorted.count != 0 || first->descending || first->nulls_first ||
        first->column->type != TYPE_FLOAT8)
        return 0;
    struct plan *plan = find_scan(planner->builder, sort, &distance);
    if (plan == NULL || distance->kind != EXPR_CALL || !vector_metric_of(distance->function, &metric) ||
        (distance->flags & EXPR_VOLATILE) != 0 || !may_read_segments(planner, plan))
        return 0;
    size_t side = !column_set_overlaps(distance->args[0]->columns, plan->outputs);
    struct expr *key = expr_strip_casts(expr_simplify(planner->builder, distance->args[side]));
    struct nearest_search search = {distance->args[1 - side],
                                    count,
                                    offset,
                                    find_index(planner, plan, key, metric),
                                    key->kind == EXPR_COLUMN ? column_list_find(plan->produces, key->number) : -1,
                                    metric};
    struct scan *scan = plan->scan;
    double table_rows = estimate_table_rows(planner, scan->relation), cost = COST_SEARCH + table_rows * COST_CODE;
    bool pays = search.index != NULL ? cost < plan->cost
                                     : !needs_index && search.column >= 0 && scan->caching != NOT_CACHED;
    if (!pays || column_set_overlaps(search.query->columns, plan->outputs)) return 0;
    if (search.index != NULL && distance->function->kind == FUNCTION_OPERATOR)
        search.effort = choose_effort(planner, plan, search.index, table_rows);
    *scan = (struct scan){scan->relation,
                          scan->alias,
                          scan->index_exprs,
                          .caching = search.index != NULL ? CACHED_AT_ONCE : scan->caching,
                          .column_tests = scan->column_tests,
                          .column_test_count = relation_is_partitioned(scan->relation) ? scan->column_test_count : 0,
                          .barrier = scan->barrier,
                          .nearest = search};
    return cost;
}

void plan_nearest_search(struct planner *planner, struct plan *limit, const struct plan *sort)
{
    double cost = make_search(planner, sort, sort->exprs.items[0], sort->exprs.items[1], false);
    if (cost != 0) derive_again(planner->builder, limit, 2 * limit->rows, cost);
}

/* The sort may have to run the search again (exec/sort.c). So both stay in the session, and the row's key breaks ties. */
void plan_locking_nearest_search(struct planner *planner, struct plan *limit, const struct plan *lock,
                                 struct expr *count, struct expr *offset)
{
    struct builder *builder = planner->builder;
    struct plan *sort = lock->inputs[0];
    while (sort->kind == PLAN_MAP) sort = sort->inputs[0];
    if (sort->kind != PLAN_SORT || sort->is_volatile) return;
    struct plan *scan = sort->inputs[0];
    while (scan->kind == PLAN_MAP || scan->kind == PLAN_FILTER) scan = scan->inputs[0];
    double cost = scan->kind == PLAN_SCAN ? make_search(planner, sort, count, offset, true) : 0;
    if (cost == 0) return;
    struct sort_key *keys = ARENA_ARRAY(builder->arena, struct sort_key, sort->keys.count + 1);
    memcpy(keys, sort->keys.items, sort->keys.count * sizeof *keys);
    keys[sort->keys.count].column = expr_column(builder, scan->produces.ids[scan->produces.count - 1]);
    sort->keys = (struct sort_keys){keys, sort->keys.count + 1};
    expr_list_add(builder, &sort->exprs, count);
    expr_list_add(builder, &sort->exprs, offset);
    sort->all = scan->in_order = true;
    derive_again(builder, limit, 2 * limit->rows, cost);
}
