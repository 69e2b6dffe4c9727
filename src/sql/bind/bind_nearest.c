/* bind_nearest.c - lets an approximate index of vectors serve ORDER BY distance LIMIT n.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The scan gets a condition that is true for any vector, and that the index answers with the rows that are probably near. They are
 * sorted as usual. This is done in the binder, since the planner never changes what a query returns. */
#include "scalar/func/type_functions.h"
#include "sql/bind/binder_internal.h"
#include "sql/catalog/txn.h"

enum { EXACT_ROWS_MAX = 20000 }; /* a table of this size is read whole */

static const char *class_of_operator(const char *name)
{
    return strcmp(name, "<->") == 0   ? "vector_l2_ops"
           : strcmp(name, "<=>") == 0 ? "vector_cosine_ops"
           : strcmp(name, "<#>") == 0 ? "vector_ip_ops"
           : strcmp(name, "<+>") == 0 ? "vector_l1_ops"
                                      : "";
}

static bool is_indexed(struct builder *builder, const struct scan *scan, struct expr *key, const char *class)
{
    for (size_t i = 0; i < scan->relation->index_count; i++) {
        const struct index *index = &scan->relation->indexes[i];
        if ((index->method != INDEX_HNSW && index->method != INDEX_IVFFLAT) || index->predicate_sql != NULL) continue;
        const char *own = index->keys[0].operator_class != NULL ? index->keys[0].operator_class : "vector_l2_ops";
        if (strcmp(own, class) == 0 &&
            expr_equal(builder, expr_strip_casts(key), expr_strip_casts(scan->index_exprs[i].keys[0])))
            return true;
    }
    return false;
}

struct plan *bind_nearest(struct binder *binder, struct plan *scan, const struct expr *distance)
{
    struct builder *builder = binder->builder;
    if (distance->kind != EXPR_CALL || distance->arg_count != 2 || distance->args[0]->type != TYPE_VECTOR ||
        !binder->enforces_policies || scan->scan->barrier != NULL)
        return scan;
    size_t side = !column_set_overlaps(distance->args[0]->columns, scan->outputs);
    struct expr *args[] = {distance->args[side], distance->args[1 - side]};
    if ((args[1]->flags & EXPR_VOLATILE) != 0 || column_set_overlaps(args[1]->columns, scan->outputs) ||
        !is_indexed(builder, scan->scan, args[0], class_of_operator(distance->function->name)))
        return scan;
    struct sql_txn *txn = builder->txn;
    if (!txn->settings->query.table_scan_disabled &&
        txn->engine->callbacks->statistics(txn, scan->scan->relation).rows <= EXACT_ROWS_MAX)
        return scan;
    struct resolved_call near = {vector_functions, TYPE_BOOL, (uint32_t *)distance->argument_types};
    while ((near.function->flags & FUNCTION_HIDDEN) == 0) near.function++;
    return plan_filter(builder, scan, expr_call(builder, EXPR_CALL, &near, args, 2));
}
