/* inlining.c - puts the body of a set-returning SQL function in the place of its call.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A call of a STABLE function reads at its statement's snapshot, with the current user's rights, policies and search_path. So does a
 * subquery that the user has written, and the body is bound as one, even where a view holds the call. Whatever would make a call differ
 * from that keeps it a call: another role or other settings, writes and locks, and values that must be computed or checked once.
 *
 * The plan has looked the function up, so it ends when that is replaced. */
#include "sql/bind/inlining.h"

#include "sql/bind/bind_collation.h"
#include "sql/bind/bind_composite.h"
#include "sql/bind/qualified.h"
#include "sql/bind/variables.h"
#include "sql/catalog/effective_role.h"
#include "sql/catalog/privileges.h"
#include "sql/catalog/routine.h"
#include "sql/plan/planner.h"

enum {
    CALLS_MAX = 64,           /* of a statement, as bodies that call several others grow exponentially */
    BODY_BYTES_MAX = 32 << 10 /* the parser does not yield */
};

struct inlined_call {
    const struct relation *function;
    struct expr_list arguments;
    const struct inlined_call *outer;
};

bool inlining_check_execute(struct sql_txn *txn, const struct inlining *inlining, struct sql_error *err)
{
    for (size_t i = 0; i < inlining->count; i++)
        if (!privileges_check_execute(txn, inlining->functions[i], err)) return false;
    return true;
}

/* ---- which calls ---- */

static bool is_like_a_view(const struct routine *routine)
{
    for (size_t i = 0; i < routine->parameter_count; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        if (type_is_polymorphic(parameter->type) || parameter->type == TYPE_RECORD || parameter->domain != -1)
            return false;
    }
    return routine->language == LANGUAGE_SQL && routine->volatility != ROUTINE_VOLATILE && !routine->security_definer &&
           routine->setting_count == 0 && routine->result != TYPE_VOID && routine->result_domain == -1 &&
           strlen(routine->body) <= BODY_BYTES_MAX;
}

/* Jobs and maintenance change to an owner for each call (catalog/effective_role.h). */
static bool calls_keep_the_role(const struct sql_txn *txn)
{
    return txn->session != NULL && txn->computed_view == NULL && !txn->identity.rules.maintains &&
           !role_scopes_calls(txn);
}

/* The SELECT that may stand for the call, or NULL. */
static const PgQuery__Node *body_to_inline(struct binder *binder, const struct relation *function,
                                           struct expr_list arguments)
{
    struct sql_txn *txn = binder->builder->txn;
    for (const struct inlined_call *outer = binder->inlined_call; outer != NULL; outer = outer->outer)
        if (outer->function == function) return NULL;
    for (size_t i = 0; i < arguments.count; i++)
        if ((arguments.items[i]->flags & EXPR_VOLATILE) != 0) return NULL;
    if (binder->inlining->count == CALLS_MAX || !is_like_a_view(function->routine) || !calls_keep_the_role(txn) ||
        !plan_may_rewrite(binder->builder))
        return NULL;
    struct sql_error *ignored = ARENA_NEW(binder->arena, struct sql_error); /* the call will raise it */
    PgQuery__ParseResult *parsed;
    if (!privileges_check_execute(txn, function, ignored) ||
        !sql_parse(bytes_str(function->routine->body), binder->arena, &parsed, ignored) || parsed->n_stmts != 1)
        return NULL;
    const PgQuery__Node *body = parsed->stmts[0]->stmt;
    if (!NODE_IS(body, SELECT_STMT) || !sql_check_qualified_names(body, sql_txn_database(txn), ignored)) return NULL;
    const PgQuery__SelectStmt *first = body->select_stmt;
    while (first->larg != NULL) first = first->larg;
    return first->into_clause == NULL ? body : NULL;
}

/* No client sees this error: the statement is prepared again. */
static void *give_up(struct binder *binder) { return bind_unsupported(binder, -1, "inlining this function"); }

/* ---- arguments ---- */

static bool may_be_costly(struct builder *builder, const struct expr *expr)
{
    bool costly = !builder_step(builder) || expr->kind == EXPR_SUBQUERY ||
                  (expr->function != NULL && (expr->function->flags & FUNCTION_ROUTINE) != 0);
    for (size_t i = 0; !costly && i < expr->arg_count; i++) costly = may_be_costly(builder, expr->args[i]);
    return costly;
}

/* A parameter has no modifier, and the collation of the call. The body may use it for each of its rows. */
static struct expr *as_parameter(struct binder *binder, struct expr *argument, uint32_t collation)
{
    if (argument->typmod != -1) {
        struct expr cast = {.kind = EXPR_CAST, .type = argument->type, .typmod = -1, .number = CAST_IMPLICIT};
        argument = expr_make(binder->builder, &cast, &argument, 1);
    }
    if (may_be_costly(binder->builder, argument)) argument = bind_kept_value(binder, argument);
    return type_is_collatable(argument->type) ? bind_with_collation(binder, argument, collation)
                                              : bind_shaped(binder, argument);
}

struct expr *bind_inlined_argument(struct binder *binder, const struct variable_use *use)
{
    struct expr_list arguments = binder->inlined_call->arguments;
    ASSERT(use->number >= 1 && (size_t)use->number <= arguments.count);
    struct expr *argument = arena_copy(binder->arena, arguments.items[use->number - 1], sizeof *argument);
    if (use->field == NULL) return argument;
    for (size_t i = 0; i < argument->shape->count; i++)
        if (strcmp(argument->shape->names[i], use->field) == 0) return bind_field(binder, argument, i);
    return give_up(binder);
}

/* ---- the body and its results ---- */

static bool bind_body(struct binder *binder, const struct inlined_call *call, const PgQuery__Node *body,
                      struct bound_query *out)
{
    struct query_description *description = &binder->statement->description;
    const struct query_description before = *description;
    struct binder inner = {binder->builder,
                           binder->arena,
                           .statement = binder->statement,
                           .no_parameters = true,
                           .no_files = true,
                           .enforces_policies = true,
                           .policies = binder->policies,
                           .variables = routine_parameters(binder, call->function),
                           .is_stored = call->function->routine->body_resolved,
                           .records = binder->records,
                           .record_count = binder->record_count,
                           .inlining = binder->inlining,
                           .inlined_call = call};
    description->writes = description->calls_volatile = false;
    if (!bind_query(&inner, body, (struct select_options){0}, out) || binder->builder->failed) return false;
    if (out->plan->is_volatile || description->writes || description->calls_volatile ||
        description->ctid_uses != before.ctid_uses)
        give_up(binder);
    description->writes = before.writes;
    description->calls_volatile = before.calls_volatile;
    binder->records = inner.records;
    binder->record_count = inner.record_count;
    return !binder->builder->failed;
}

/* A body may give each row as one value, as `SELECT t FROM t` does. */
static struct expr_list result_fields(struct binder *binder, const struct plan_call *call, struct named_columns results)
{
    const struct function_column *columns = call->resolved.function->columns;
    struct expr_list fields = {0};
    if (columns != NULL && results.count == 1 && type_is_row(results.items[0].value->type) &&
        (call->result_count != 1 || !type_is_row(columns[0].type))) {
        struct expr *row = bind_shaped(binder, results.items[0].value);
        for (size_t i = 0; row != NULL && row->shape != NULL && i < row->shape->count; i++)
            expr_list_add(binder->builder, &fields, bind_field(binder, row, i));
        return fields;
    }
    for (size_t i = 0; i < results.count; i++) expr_list_add(binder->builder, &fields, results.items[i].value);
    return fields;
}

static struct expr *as_result(struct binder *binder, struct expr *value, uint32_t type, int32_t typmod)
{
    if (value == NULL || (value->type == type && (typmod == -1 || value->typmod == typmod))) return value;
    if (modifier_is_domain(typmod) || type_is_row(type) || !cast_allowed(value->type, type, CAST_ASSIGNMENT))
        return give_up(binder);
    return bind_coerce(binder, value, type, typmod, CAST_ASSIGNMENT);
}

/* Gives the body's results in the columns of the call. */
static struct plan *project_results(struct binder *binder, const struct pending_call *pending,
                                    const struct routine *routine, struct bound_query body)
{
    struct builder *builder = binder->builder;
    uint32_t row_oid = type_is_composite(routine->result) ? type_object(routine->result) : routine->result_relation;
    const struct relation *row = row_oid != 0 ? schema_object(&builder->txn->names, row_oid) : NULL;
    struct plan_mapper mapper = {builder, body.plan, result_fields(binder, &pending->call, body.results)};
    if (mapper.exprs.count != pending->call.result_count) return give_up(binder);
    for (size_t i = 0; i < mapper.exprs.count; i++) {
        int id = pending->column + (int)i;
        mapper.exprs.items[i] = as_result(binder, mapper.exprs.items[i], builder->columns[id].type,
                                          row != NULL ? row->columns[i].typmod : -1);
        column_list_add(binder->arena, &mapper.produces, id);
    }
    return builder->failed ? NULL : plan_mapper_finish(&mapper);
}

struct plan *bind_inlined_set(struct binder *binder, const struct pending_call *pending)
{
    struct builder *builder = binder->builder;
    const struct function *called = pending->call.resolved.function;
    struct inlining *inlining = binder->inlining;
    if (inlining == NULL || builder->failed || (called->flags & FUNCTION_ROUTINE) == 0) return NULL;
    struct inlined_call call = {schema_object(&builder->txn->names, (uint32_t)called->variant),
                                .outer = binder->inlined_call};
    const PgQuery__Node *syntax = body_to_inline(binder, call.function, pending->call.args);
    if (syntax == NULL) return NULL;
    inlining->functions = arena_grow(binder->arena, inlining->functions, inlining->count,
                                     sizeof(const struct relation *));
    inlining->functions[inlining->count++] = call.function;

    for (size_t i = 0; i < pending->call.args.count; i++)
        expr_list_add(builder, &call.arguments, as_parameter(binder, pending->call.args.items[i], called->collation));
    struct bound_query body;
    if (builder->failed || !bind_body(binder, &call, syntax, &body)) return NULL;
    for (size_t i = 0; call.function->routine->strict && i < call.arguments.count; i++)
        body.plan = plan_filter(
            builder, body.plan,
            expr_test(builder, EXPR_NOT, expr_test(builder, EXPR_IS_NULL, call.arguments.items[i])));
    return project_results(binder, pending, call.function->routine, body);
}
