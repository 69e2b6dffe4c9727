/* inlining.c - puts the body of a SQL function in the place of its call.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A call of a STABLE function reads at its statement's snapshot, with the current user's rights, policies and search_path. So does a
 * subquery that the user has written, and the body is bound as one, even where a view holds the call. Whatever would make a call differ
 * from that keeps it a call: another role or other settings, writes and locks, and values that must be computed or checked once.
 *
 * The plan has looked the function up, so it ends when that is replaced. */
#include "sql/bind/routines/inlining.h"

#include "scalar/value/row_types.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/expr/bind_composite.h"
#include "sql/bind/names/qualified.h"
#include "sql/bind/routines/variables.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/plan/planner.h"

enum {
    ARGUMENT_SIZE_MAX = 32,   /* nodes */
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
    return routine->language == LANGUAGE_SQL && !routine->security_definer && routine->setting_count == 0 &&
           routine->result != TYPE_VOID && routine->result_domain == -1 && strlen(routine->body) <= BODY_BYTES_MAX;
}

/* Jobs and maintenance change to an owner for each call (catalog/roles/effective_role.h). */
static bool calls_keep_the_role(const struct sql_txn *txn)
{
    return txn->session != NULL && txn->computed_view == NULL && !txn->identity.rules.maintains &&
           !role_scopes_calls(txn);
}

/* The routine, if its body may stand for the call; else NULL. */
static const struct relation *function_to_inline(struct binder *binder, const struct plan_call *call)
{
    struct sql_txn *txn = binder->builder->txn;
    const struct function *called = call->resolved.function;
    if (binder->inlining == NULL || binder->inlining->count == CALLS_MAX || binder->builder->failed ||
        (called->flags & (FUNCTION_ROUTINE | FUNCTION_VOLATILE)) != FUNCTION_ROUTINE)
        return NULL;
    const struct relation *function = schema_object(&txn->names, (uint32_t)called->variant);
    for (const struct inlined_call *outer = binder->inlined_call; outer != NULL; outer = outer->outer)
        if (outer->function == function) return NULL;
    for (size_t i = 0; i < call->args.count; i++)
        if ((call->args.items[i]->flags & EXPR_VOLATILE) != 0) return NULL;
    bool may = is_like_a_view(function->routine) && calls_keep_the_role(txn) && plan_may_rewrite(binder->builder) &&
               privileges_check_execute(txn, function, ARENA_NEW(binder->arena, struct sql_error));
    return may ? function : NULL;
}

/* NULL if the body is anything else. */
static const PgQuery__Node *only_select(struct binder *binder, const struct relation *function)
{
    struct sql_txn *txn = binder->builder->txn;
    struct sql_error *ignored = ARENA_NEW(binder->arena, struct sql_error); /* the call will raise it */
    PgQuery__ParseResult *parsed;
    if (!sql_parse(bytes_str(function->routine->body), binder->arena, &parsed, ignored) || parsed->n_stmts != 1)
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

/* ---- bodies ---- */

/* A binder that sees nothing of the statement but the arguments. */
static struct binder *enter_body(struct binder *binder, const struct relation *function, const struct plan_call *call)
{
    struct inlining *inlining = binder->inlining;
    inlining->functions = arena_grow(binder->arena, inlining->functions, inlining->count,
                                     sizeof(const struct relation *));
    inlining->functions[inlining->count++] = function;
    struct inlined_call inlined = {function, .outer = binder->inlined_call};
    for (size_t i = 0; i < call->args.count; i++)
        expr_list_add(binder->builder, &inlined.arguments,
                      as_parameter(binder, call->args.items[i], call->resolved.function->collation));
    struct binder inner = {binder->builder,
                           binder->arena,
                           .statement = binder->statement,
                           .no_parameters = true,
                           .no_files = true,
                           .enforces_policies = true,
                           .policies = binder->policies,
                           .variables = routine_parameters(binder, function),
                           .is_stored = function->routine->body_resolved,
                           .records = binder->records,
                           .record_count = binder->record_count,
                           .inlining = inlining,
                           .inlined_call = arena_copy(binder->arena, &inlined, sizeof inlined)};
    return arena_copy(binder->arena, &inner, sizeof inner);
}

/* Columns that the body has made refer to these. */
static void leave_body(struct binder *binder, const struct binder *inner)
{
    binder->records = inner->records;
    binder->record_count = inner->record_count;
}

/* ---- sets ---- */

static bool bind_reading_query(struct binder *inner, const PgQuery__Node *select, struct bound_query *out)
{
    struct query_description *description = &inner->statement->description;
    const struct query_description before = *description;
    description->writes = description->calls_volatile = false;
    if (!bind_query(inner, select, (struct select_options){0}, out) || inner->builder->failed) return false;
    if (out->plan->is_volatile || description->writes || description->calls_volatile) give_up(inner);
    description->writes = before.writes;
    description->calls_volatile = before.calls_volatile;
    return !inner->builder->failed;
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
    const struct relation *function = function_to_inline(binder, &pending->call);
    const PgQuery__Node *select = function != NULL ? only_select(binder, function) : NULL;
    if (select == NULL) return NULL;
    struct binder *inner = enter_body(binder, function, &pending->call);
    struct bound_query body;
    if (builder->failed || !bind_reading_query(inner, select, &body)) return NULL;
    leave_body(binder, inner);
    struct expr_list arguments = inner->inlined_call->arguments;
    for (size_t i = 0; function->routine->strict && i < arguments.count; i++)
        body.plan = plan_filter(builder, body.plan,
                                expr_test(builder, EXPR_NOT, expr_test(builder, EXPR_IS_NULL, arguments.items[i])));
    return project_results(binder, pending, function->routine, body);
}

/* ---- expressions ---- */

static bool mentions(const char *text, const char *name) { return text != NULL && strstr(text, name) != NULL; }

static bool may_have_index_on(const struct relation *table, const char *function_name)
{
    for (size_t i = 0; i < table->index_count; i++) {
        const struct index *index = &table->indexes[i];
        if (mentions(index->predicate_sql, function_name)) return true;
        for (size_t k = 0; k < index->key_count; k++)
            if (mentions(index->keys[k].expression_sql, function_name)) return true;
    }
    return false;
}

/* An index on the call itself must still find it, and so must ON CONFLICT. */
static bool may_be_indexed(const struct binder *binder, const char *function_name)
{
    for (size_t i = 0; i < binder->statement->description.dependency_count; i++)
        if (may_have_index_on(binder->statement->dependencies[i].relation, function_name)) return true;
    return false;
}

/* A call without columns is computed once anyway. The body may compute an argument several times. */
static bool is_worth_inlining(struct binder *binder, const struct plan_call *call)
{
    bool has_column = false;
    for (size_t i = 0; i < call->args.count; i++) {
        const struct expr *argument = call->args.items[i];
        if (argument->size > ARGUMENT_SIZE_MAX || (argument->flags & EXPR_HAS_LOCAL) != 0 ||
            may_be_costly(binder->builder, argument))
            return false;
        has_column |= argument->columns.count != 0;
    }
    return has_column && !may_hold_rows(type_representation(call->resolved.result_type)) &&
           !may_be_indexed(binder, call->resolved.function->name);
}

/* Such a parameter gives its name to the column of a call in FROM. */
static bool has_output_parameter(const struct routine *routine)
{
    for (size_t i = 0; i < routine->parameter_count; i++)
        if (parameter_is_output(&routine->parameters[i])) return true;
    return false;
}

static struct expr *null_if_any_is(struct builder *builder, struct expr_list arguments, struct expr *body)
{
    struct expr_list tests = {0};
    for (size_t i = 0; i < arguments.count; i++)
        expr_list_add(builder, &tests, expr_test(builder, EXPR_IS_NULL, arguments.items[i]));
    struct expr *args[] = {expr_combine(builder, EXPR_OR, tests), expr_constant(builder, body->type, value_null()),
                           body};
    return expr_node(builder, EXPR_CASE, body->type, args, ARRAY_COUNT(args));
}

/* The body with the type, modifier and collation that the call would have. */
static struct expr *in_place_of_call(struct binder *binder, const struct plan_call *call, struct expr *body)
{
    const struct expr *called = bind_routine_result(binder, call);
    struct expr cast = {.kind = EXPR_CAST, .type = body->type, .typmod = -1, .location = -1, .number = CAST_IMPLICIT};
    if (body->typmod != -1) body = expr_make(binder->builder, &cast, &body, 1);
    body = arena_copy(binder->arena, body, sizeof *body);
    body->collation = called->collation;
    body->collation_explicit = called->collation_explicit;
    return body;
}

/* A part that names no column may guard a later one, which a scan would compute first, for its key. */
static bool may_have_guard(struct builder *builder, struct expr *condition)
{
    struct expr_list parts = {0};
    expr_split(builder, EXPR_AND, condition, &parts);
    for (size_t i = 0; i + 1 < parts.count; i++)
        if (parts.items[i]->columns.count == 0) return true;
    return false;
}

struct expr *bind_inlined_expression(struct binder *binder, const struct plan_call *call)
{
    struct builder *builder = binder->builder;
    const struct relation *function = is_worth_inlining(binder, call) ? function_to_inline(binder, call) : NULL;
    const PgQuery__Node *select = function != NULL && !has_output_parameter(function->routine)
                                      ? only_select(binder, function)
                                      : NULL;
    const PgQuery__Node *syntax = select != NULL ? select_only_expression(select->select_stmt) : NULL;
    if (syntax == NULL) return NULL;
    struct binder *inner = enter_body(binder, function, call);
    if (builder->failed) return NULL;
    bool calls_volatile = binder->statement->description.calls_volatile;
    inner->scope = ARENA_NEW(binder->arena, struct scope);
    struct expr *body = bind_in_clause(inner, syntax, (struct clause){"WHERE", .no_subqueries = true});
    if (!builder->failed) body = as_result(inner, bind_known(inner, body), call->resolved.result_type, -1);
    leave_body(binder, inner);
    if (!builder->failed && (body->flags & EXPR_VOLATILE) == 0 && !may_have_guard(builder, body)) {
        if (function->routine->strict) body = null_if_any_is(builder, inner->inlined_call->arguments, body);
        return in_place_of_call(binder, call, body);
    }
    /* A body with a subquery is common, and has named no table yet. So only this call stays one. */
    if (builder->failed && strcmp(builder->error->sqlstate, "0A000") == 0) builder->failed = false;
    binder->statement->description.calls_volatile = calls_volatile;
    return NULL;
}
