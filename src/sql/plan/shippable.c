/* shippable.c - which operators can run on another node, where there is no schema and no client's session.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/old_snapshot.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/plan/planner_internal.h"

/* Reading or printing such a value may look up names. Comparing it does not. */
static bool needs_schema(uint32_t type)
{
    switch (type_is_array(type) ? type_element(type) : type) {
    case TYPE_RECORD:
    case TYPE_REGPROC:
    case TYPE_REGPROCEDURE:
    case TYPE_REGOPER:
    case TYPE_REGOPERATOR:
    case TYPE_REGCLASS:
    case TYPE_REGTYPE:
    case TYPE_REGCOLLATION:
    case TYPE_REGDICTIONARY:
    case TYPE_REGNAMESPACE:
    case TYPE_REGROLE: return true;
    default: return type >= TYPE_FIRST_USER;
    }
}

static bool is_configuration(uint32_t type)
{
    return (type_is_array(type) ? type_element(type) : type) == TYPE_REGCONFIG;
}

static bool may_be_users_configuration(const struct expr *expr)
{
    return is_configuration(expr->type) && (expr->kind != EXPR_CONSTANT || type_is_array(expr->type) ||
                                            (!expr->value.null && expr->value.i >= OID_FIRST_USER));
}

static bool call_is_shippable(const struct function *function, uint32_t result_type, struct expr *const *args,
                              size_t count)
{
    if (function != NULL && function->comparison != COMPARE_NONE) return true;
    if (function != NULL && (function->flags & (FUNCTION_SESSION | FUNCTION_VOLATILE)) != 0) return false;
    for (size_t i = 0; i < count; i++)
        if (needs_schema(args[i]->type) || may_be_users_configuration(args[i])) return false;
    return !needs_schema(result_type) && !is_configuration(result_type);
}

bool expr_is_shippable(struct builder *builder, const struct expr *expr)
{
    if ((expr->flags & (EXPR_VOLATILE | EXPR_HAS_SUBQUERY)) != 0 || expr->kind == EXPR_ROW ||
        expr->kind == EXPR_FIELD || !builder_step(builder))
        return false;
    if (expr->kind == EXPR_CAST && modifier_is_domain(expr->typmod)) return false;
    if ((expr->function != NULL || expr->kind == EXPR_CAST) &&
        !call_is_shippable(expr->function, expr->type, expr->args, expr->arg_count))
        return false;
    for (size_t i = 0; i < expr->arg_count; i++)
        if (!expr_is_shippable(builder, expr->args[i])) return false;
    return true;
}

struct verdict {
    struct builder *builder;
    bool shippable;
};

static void judge(void *context, struct expr **place)
{
    struct verdict *verdict = context;
    *place = expr_simplify(verdict->builder, *place); /* 'a'::mood is a constant, not a cast */
    verdict->shippable = verdict->shippable && expr_is_shippable(verdict->builder, *place);
}

/* The keys of a join are one list together. */
static size_t count_lists(const struct scan *scan)
{
    size_t count = 0;
    bool joins = false;
    for (size_t k = 0; k < scan->key_count; k++) {
        count += scan->keys[k].kind == SCAN_KEY_ANY || scan->keys[k].kind == SCAN_KEY_PAIRED;
        joins |= scan->keys[k].kind == SCAN_KEY_JOIN;
    }
    return count + joins;
}

/* The gather lists its partitions (distribute/shipped_parts.h), and each worker reads them in turn. */
static bool parent_is_shippable(const struct scan *scan)
{
    for (size_t k = 0; k < scan->key_count; k++)
        if (scan->keys[k].kind == SCAN_KEY_JOIN) return false; /* each lookup prunes by its own keys */
    return !scan->relation->partitioning->by_region && !scan->merges && !scan_is_nearest(scan) && scan->term_count == 0;
}

bool operator_is_shippable(struct builder *builder, struct plan *plan)
{
    struct verdict verdict = {builder, true};
    if (plan->kind == PLAN_SCAN &&
        (plan->scan->relation->kind != OBJECT_TABLE || plan->scan->will_lock ||
         (relation_is_partitioned(plan->scan->relation) && !parent_is_shippable(plan->scan)) ||
         plan->scan->relation->placement.kind == PLACED_AT_HOME ||
         snapshot_predates_table(builder->txn, plan->scan->relation)))
        return false;
    /* Only the session can compute xmin from the stamps. */
    if (plan_scans_stamps(plan)) return false;
    /* A worker has no schema in which to bind an index's expression. */
    if (scan_is_nearest(plan->scan) && plan->scan->nearest.column < 0) return false;
    /* The message that carries a plan has no form for these. */
    if (plan->presorted.count != 0 ||
        (plan->kind == PLAN_SCAN && (plan->scan->not_null || plan->scan->by_row_key ||
                                     scan_bounds_row_key(plan->scan) || count_lists(plan->scan) > 1)))
        return false;
    for (size_t i = 0; i < plan->call_count; i++) {
        const struct plan_call *call = &plan->calls[i];
        if (!call_is_shippable(call->resolved.function, call->resolved.result_type, call->args.items, call->args.count))
            return false;
    }
    plan_each_expr(plan, judge, &verdict);
    return verdict.shippable;
}
