/* row_expression.c - expressions over one row of one relation, for storage and for DDL.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/stored/row_expression.h"

#include "scalar/expr/eval.h"
#include "sql/bind/bind.h"
#include "sql/bind/stored/immutable.h"
#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/plan/implied.h"
#include "sql/plan/planner.h"

struct row_expression {
    struct row_expression_description description;
    bool
        has_default_style; /* it is immutable, or earlier releases took it to be, and so may have built an index on it */
    const struct expr *expr;
    struct expr *logical; /* the same, with column ids in place of slots */
    struct column_set columns;
    size_t column_count; /* of the relation */
    enum edition_use edition_use;
    enum edition edition;
    const struct row_expression *newest; /* of IN_EITHER_EDITION, if that edition corrects it; else NULL */
    uint32_t holder_oid;                 /* 0: it is part of a statement */
    bool needs_session;
};

/* Whether it calls a function that is FUNCTION_DECLARED_STABLE, or prints a value of any type, as `at || '!'` does, with a text that
 * a cast would take from the session. */
static bool is_stable_in_postgres(const struct expr *expr)
{
    const struct function *function = expr->function;
    if (function != NULL && (function->flags & FUNCTION_DECLARED_STABLE) != 0) return true;
    bool prints = function != NULL && function->result == TYPE_TEXT && (function->flags & FUNCTION_ROUTINE) == 0;
    for (size_t i = 0; i < expr->arg_count; i++) {
        if (expr->args[i] == NULL) continue;
        uint32_t parameter = prints && i < FUNCTION_PARAMETERS_MAX ? function->parameters[i] : TYPE_NONE;
        if (((parameter == TYPE_ANYELEMENT || parameter == TYPE_ANYNONARRAY) &&
             !cast_is_immutable(expr->args[i]->type, TYPE_TEXT)) ||
            is_stable_in_postgres(expr->args[i]))
            return true;
    }
    return false;
}

bool bound_expr_is_immutable(const struct expr *expr)
{
    return (expr->flags & (EXPR_STABLE | EXPR_VOLATILE)) == 0 && !is_stable_in_postgres(expr);
}

static bool needs_session(const struct expr *expr)
{
    bool needs = expr->function != NULL && (expr->function->flags & (FUNCTION_ROUTINE | FUNCTION_SESSION)) != 0;
    for (size_t i = 0; !needs && i < expr->arg_count; i++)
        needs = expr->args[i] != NULL && needs_session(expr->args[i]);
    return needs;
}

static bool bind_expression(struct sql_txn *txn, const PgQuery__Node *node,
                            const struct row_expression_options *options, struct arena *arena,
                            struct row_expression **out, struct sql_error *err)
{
    struct builder builder;
    builder_init(&builder, &txn->context, arena, err);
    struct row_expression *result = ARENA_NEW(arena, struct row_expression);
    const char *name;
    struct expr *expr = bind_row_expression(&builder, node, options, &name);
    if (expr == NULL || builder.failed) return false;
    result->column_count = options->relation != NULL ? options->relation->column_count * (options->of_trigger ? 2 : 1)
                                                     : 0;
    result->columns = expr->columns;
    bool *used = ARENA_ARRAY(arena, bool, result->column_count);
    for (size_t i = 0; i < expr->columns.count; i++) used[expr->columns.ids[i]] = true;
    /* As in PostgreSQL, a part that constants rule out does not keep the whole from being immutable. */
    const struct expr *simple = result->logical = expr_simplify(&builder, expr);
    result->has_default_style = (simple->flags & (EXPR_STABLE | EXPR_VOLATILE)) == 0;
    bool immutable = bound_expr_is_immutable(simple);
    result->description = (struct row_expression_description){expr->type,
                                                              expr->typmod,
                                                              immutable,
                                                              (expr->flags & EXPR_VOLATILE) != 0,
                                                              used,
                                                              name,
                                                              type_is_collatable(expr->type) ? expr->collation : 0};
    result->edition_use = options->edition_use;
    result->edition = options->edition;
    /* The newest edition is rarely not the current one, so it is not searched. */
    if (options->edition_use != IN_CURRENT_EDITION)
        result->description.corrections = options->edition == EDITION_NEWEST
                                              ? ALL_CORRECTIONS
                                              : corrections_of_expr(&builder.context, expr);
    if (options->zones != NULL) zones_of_expr(&builder.context, expr, options->zones);
    result->expr = plan_finish_expr(&builder, expr);
    result->needs_session = !builder.failed && needs_session(result->expr);
    if (options->holder != NULL) result->holder_oid = options->holder->oid;
    else if (options->is_stored && options->relation != NULL) result->holder_oid = options->relation->oid;
    *out = result;
    return !builder.failed;
}

/* Binding computes the calls of constants, so the edition matters here too. */
bool row_expression_bind(struct sql_txn *txn, const PgQuery__Node *node, const struct row_expression_options *options,
                         struct arena *arena, const struct row_expression **out, struct sql_error *err)
{
    enum edition current = txn->context.edition;
    if (options->edition_use != IN_CURRENT_EDITION) txn->context.edition = options->edition;
    struct row_expression *result, *newest;
    bool ok = bind_expression(txn, node, options, arena, &result, err);
    if (ok && options->edition_use == IN_EITHER_EDITION &&
        editions_differ(result->description.corrections, options->edition, EDITION_NEWEST)) {
        struct sql_error ignored; /* then only its own edition can accept a row */
        txn->context.edition = EDITION_NEWEST;
        if (bind_expression(txn, node, options, arena, &newest, &ignored)) result->newest = newest;
    }
    txn->context.edition = current;
    if (ok) *out = result;
    return ok;
}

bool row_expression_needs_session(const struct row_expression *expression)
{
    return expression != NULL && expression->needs_session;
}

bool row_expression_parse(struct sql_txn *txn, const char *text, const struct row_expression_options *options,
                          struct arena *arena, const struct row_expression **out, struct sql_error *err)
{
    PgQuery__Node *node;
    struct row_expression_options stored = *options;
    stored.is_stored = true;
    if (sql_parse_expression(text, arena, &node, err) && row_expression_bind(txn, node, &stored, arena, out, err))
        return true;
    err->position = 0;
    return false;
}

const struct row_expression_description *row_expression_describe(const struct row_expression *expression)
{
    return &expression->description;
}

bool row_expression_holds_if_not_null(struct sql_txn *txn, const struct row_expression *condition, const int *columns,
                                      size_t count, bool *out, struct sql_error *err)
{
    struct arena arena = {0};
    struct builder builder;
    struct column_list ids = {0};
    builder_init(&builder, &txn->context, &arena, err);
    column_list_add_all(&arena, &ids, columns, count);
    *out = premises_imply(&builder, (struct premises){.not_null = column_set_of(&arena, ids)}, condition->logical);
    arena_deinit(&arena);
    return !builder.failed;
}

static bool evaluate(struct sql_txn *txn, const struct row_expression *expression, const struct value *row,
                     struct arena *scratch, struct value *out, struct sql_error *err)
{
    struct evaluator evaluator = {.context = *sql_txn_context(txn)};
    evaluator.context.error = err;
    /* The cast of bytea to text counts as immutable, so an index entry must not depend on the writer's bytea_output. */
    if (expression->has_default_style) evaluator.context.style = (struct text_style){0};
    struct batch batch = {arena_alloc(scratch, expression->column_count * sizeof *batch.columns), 1};
    for (size_t i = 0; i < expression->columns.count; i++)
        batch.columns[expression->columns.ids[i]] = &row[expression->columns.ids[i]];
    const struct value *result;
    if (!expr_eval(&evaluator, expression->expr, &batch, scratch, &result)) return false;
    *out = *result;
    return true;
}

/* In a continuous view it is a domain's check or an index's expression. Unlike the query's own functions, those may read tables. */
static bool evaluate_with_rights(struct sql_txn *txn, const struct row_expression *expression, const struct value *row,
                                 struct arena *scratch, struct value *out, struct sql_error *err)
{
    if (!expression->needs_session) return evaluate(txn, expression, row, scratch, out, err);
    const struct relation *view = txn->computed_view;
    const struct relation *holder = expression->holder_oid != 0 ? schema_object(&txn->names, expression->holder_oid)
                                                                : NULL;
    struct role_scope scope;
    bool ok = role_scope_enter(&scope, txn, SCOPE_EXPRESSION, holder, err) &&
              (expression->holder_oid == 0 || role_check_code(txn, err));
    txn->computed_view = NULL;
    ok = ok && evaluate(txn, expression, row, scratch, out, err);
    txn->computed_view = view;
    return role_scope_leave(&scope, txn, ok, err);
}

/* The edition is set in the transaction, so that the routines that the expression calls have it too. */
bool row_expression_eval(struct sql_txn *txn, const struct row_expression *expression, const struct value *row,
                         struct arena *scratch, struct value *out, struct sql_error *err)
{
    enum edition current = txn->context.edition;
    if (!editions_differ(expression->description.corrections, expression->edition, current))
        return evaluate_with_rights(txn, expression, row, scratch, out, err);
    if (expression->edition_use == IN_EITHER_EDITION) {
        bool is_newest = current == EDITION_NEWEST && expression->newest != NULL;
        bool ok = evaluate_with_rights(txn, is_newest ? expression->newest : expression, row, scratch, out, err);
        bool rejects = ok ? !out->null && out->i == 0
                          : strncmp(err->sqlstate, "22", 2) == 0 && !expression->needs_session;
        if (!rejects) return ok;
    }
    txn->context.edition = expression->edition;
    bool ok = evaluate_with_rights(txn, expression, row, scratch, out, err);
    txn->context.edition = current;
    return ok;
}
