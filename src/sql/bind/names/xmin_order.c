/* xmin_order.c - refuses a statement that takes xmin for a transaction's id, however far from the table it does so.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It follows xmin and ids upwards through the bound plan: through casts, arithmetic, subqueries, views, WITH and unions. For a number
 * that may be xmin or an id, it only finds whether the statement orders it. */
#include "base/map.h"
#include "sql/bind/bind.h"
#include "sql/bind/names/bind_xmin.h"

enum origin { FROM_XMIN = 1, FROM_ID = 2, PERHAPS_XMIN = 4, FROM_TEXT = 8 };

struct tracing {
    struct builder *builder;
    unsigned *origins;      /* by column id */
    const unsigned *locals; /* of the nearest EXPR_LET */
    struct map ctes;        /* that were traced */
    bool is_misused, needs_checks;
};

static void trace_plan(struct tracing *t, struct plan *plan);

static bool is_one_of(const char *name, const char *const *names)
{
    while (*names != NULL && strcmp(*names, name) != 0) names++;
    return *names != NULL;
}

/* The order of its text means nothing in PostgreSQL either. */
static void note_ordering(struct tracing *t, unsigned origins, uint32_t type)
{
    if (type != TYPE_XID8 && type_category(type) != 'N') return;
    t->is_misused |= (origins & FROM_XMIN) != 0;
    t->needs_checks |= (origins & PERHAPS_XMIN) != 0;
}

/* `origins` are those of all arguments, and `type` is that of the first. Gives the origins of the result. */
static unsigned trace_call(struct tracing *t, const struct function *function, unsigned origins, uint32_t type)
{
    static const char *const give_ids[] = {"pg_current_xact_id",
                                           "pg_current_xact_id_if_assigned",
                                           "pg_snapshot_xmin",
                                           "pg_snapshot_xmax",
                                           "txid_current",
                                           "txid_current_if_assigned",
                                           "txid_snapshot_xmin",
                                           "txid_snapshot_xmax",
                                           NULL};
    static const char *const need_order[] = {"<",
                                             "<=",
                                             ">",
                                             ">=",
                                             "min",
                                             "max",
                                             "pg_visible_in_snapshot",
                                             "pg_xact_status",
                                             "txid_visible_in_snapshot",
                                             "txid_status",
                                             NULL};
    static const char *const pass_on[] = {"+", "-", "%", "&", "|", "mod", "xid", NULL};
    if ((function->flags & FUNCTION_ROUTINE) != 0) return 0;
    if (is_one_of(function->name, need_order)) note_ordering(t, origins, type);
    if (function->comparison != COMPARE_NONE && (origins & FROM_ID) != 0) {
        t->is_misused |= (origins & FROM_XMIN) != 0;
        t->needs_checks |= (origins & (PERHAPS_XMIN | FROM_TEXT)) != 0;
    }
    return is_one_of(function->name, give_ids) ? FROM_ID : is_one_of(function->name, pass_on) ? origins : 0;
}

static unsigned trace_expr(struct tracing *t, const struct expr *expr);

static unsigned trace_let(struct tracing *t, const struct expr *let)
{
    const unsigned *outer = t->locals;
    unsigned *locals = ARENA_ARRAY(t->builder->arena, unsigned, let->arg_count);
    for (size_t i = 0; i + 1 < let->arg_count; i++) locals[i] = trace_expr(t, let->args[i]);
    t->locals = locals;
    unsigned origins = trace_expr(t, let->args[let->arg_count - 1]);
    t->locals = outer;
    return origins;
}

static unsigned trace_subquery(struct tracing *t, const struct expr *expr)
{
    const struct subquery *subquery = expr->subquery;
    trace_plan(t, subquery->plan);
    for (size_t i = 0; i < subquery->operand_count; i++)
        trace_call(t, subquery->operators[i].function,
                   trace_expr(t, expr->args[i]) | t->origins[subquery->results.ids[i]], expr->args[i]->type);
    return subquery->kind == SUBQUERY_SCALAR || subquery->kind == SUBQUERY_ARRAY ? t->origins[subquery->results.ids[0]]
                                                                                 : 0;
}

static unsigned trace_expr(struct tracing *t, const struct expr *expr)
{
    unsigned origins = 0;
    if (!builder_step(t->builder)) return 0;
    if (expr_is_xmin(expr)) return FROM_XMIN;
    if (expr->kind == EXPR_COLUMN) return t->origins[expr->number];
    if (expr->kind == EXPR_LOCAL && t->locals != NULL) return t->locals[expr->number];
    if (expr->kind == EXPR_SUBQUERY) return trace_subquery(t, expr);
    if (expr->kind == EXPR_LET) return trace_let(t, expr);
    for (size_t i = 0; i < expr->arg_count; i++) origins |= trace_expr(t, expr->args[i]);
    if (expr->kind == EXPR_EXTREME) note_ordering(t, origins, expr->type);
    if (expr->function != NULL)
        origins = trace_call(t, expr->function, origins, expr->arg_count != 0 ? expr->args[0]->type : TYPE_NONE);
    if (expr_may_be_xmin(expr)) origins |= PERHAPS_XMIN;
    if (expr_is_number_of_text(expr)) origins |= FROM_TEXT;
    return expr->type == TYPE_BOOL || expr->kind == EXPR_ROW ? 0 : origins;
}

static void trace_at(void *t, struct expr **place) { trace_expr(t, *place); }

static void trace_cte(struct tracing *t, const struct cte *cte)
{
    if (map_set(&t->ctes, (uintptr_t)cte, t) == NULL) trace_plan(t, cte->plan);
}

static void trace_keys_and_calls(struct tracing *t, const struct plan *plan)
{
    for (size_t i = 0; i < plan->keys.count; i++) {
        const struct expr *key = plan->keys.items[i].column;
        if (plan->kind == PLAN_AGGREGATE) t->origins[plan->produces.ids[i]] |= trace_expr(t, key);
        if (plan->kind == PLAN_SORT) note_ordering(t, trace_expr(t, key), key->type);
    }
    for (size_t i = 0; i < plan->call_count; i++) {
        const struct plan_call *call = &plan->calls[i];
        for (size_t k = 0; k < call->args.count; k++) {
            const struct expr *arg = call->args.items[k];
            if (k < call->argument_count) trace_call(t, call->resolved.function, trace_expr(t, arg), arg->type);
            else note_ordering(t, trace_expr(t, arg), arg->type);
        }
    }
}

static void trace_plan(struct tracing *t, struct plan *plan)
{
    if (!builder_step(t->builder)) return;
    for (size_t i = 0; i < plan->input_count; i++) trace_plan(t, plan->inputs[i]);
    switch (plan->kind) {
    case PLAN_CTE_SCAN:
        trace_cte(t, plan->cte);
        for (size_t i = 0; i < plan->produces.count; i++)
            t->origins[plan->produces.ids[i]] |= t->origins[plan->cte->results.ids[i]];
        break;
    case PLAN_VALUES:
    case PLAN_MAP:
    case PLAN_APPEND:
    case PLAN_INTERSECT:
    case PLAN_EXCEPT:
    case PLAN_RECURSE:
        for (size_t i = 0; i < plan->exprs.count; i++)
            t->origins[plan->produces.ids[i % plan->produces.count]] |= trace_expr(t, plan->exprs.items[i]);
        break;
    default: plan_each_expr(plan, trace_at, t); trace_keys_and_calls(t, plan);
    }
}

bool refuse_xmin_order(struct sql_error *err)
{
    sql_error_set(err, "0A000", "ordering xmin, or taking it for a transaction's id, is not supported here");
    return sql_hint(err, "Store pg_current_xact_id() in a column of type xid8, and compare that.");
}

bool bind_check_xmin_order(struct builder *builder, const struct bound_statement *statement, bool *out_checks_ids)
{
    struct tracing t = {builder, ARENA_ARRAY(builder->arena, unsigned, builder->column_count)};
    trace_plan(&t, statement->plan);
    for (size_t i = 0; i < statement->modifying_cte_count; i++) trace_cte(&t, statement->modifying_ctes[i]);
    map_deinit(&t.ctes);
    *out_checks_ids = t.needs_checks;
    return !builder->failed && (!t.is_misused || refuse_xmin_order(builder->error));
}
