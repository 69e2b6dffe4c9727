/* routine_body.c - resolves the statements of a routine's body, in which names may be those of its parameters.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A body that is written as `RETURN` or `BEGIN ATOMIC` is resolved as a view is, statement by statement. A parameter
 * becomes `$1`, and INSERT gets a list of columns. The routine then follows renames and stands in the way of drops as a
 * view does. The table that a statement changes can have no list of aliases, so the renames for which a view would get
 * one are refused. */
#include "sql/bind/routines/routine_body.h"

#include "sql/bind/print/print_internal.h"
#include "sql/bind/routines/variables.h"
#include "sql/bind/stored/immutable.h"
#include "sql/catalog/objects/routine.h"

/* ---- parameters ---- */

struct parameters {
    struct variable_source source; /* nothing is computed, so it needs no `read` */
    const struct relation *object;
    struct sql_names *names;
    size_t *bodies_left; /* while routine_body_is_immutable reads the body; else NULL */
};

/* The input with this name, which may be "$1"; or NULL. */
static const struct routine_parameter *find_input(const struct routine *routine, const char *name, struct arena *arena,
                                                  int *out_number)
{
    *out_number = 0;
    for (size_t i = 0; i < routine->parameter_count; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        if (!parameter_is_input(parameter)) continue;
        const char *numbered = arena_printf(arena, "$%d", ++*out_number);
        if (strcmp(name, parameter->name) == 0 || strcmp(name, numbered) == 0) return parameter;
    }
    return NULL;
}

static const struct record_shape *shape_of(const struct relation *row, struct arena *arena)
{
    struct record_shape *shape = ARENA_NEW(arena, struct record_shape);
    *shape = (struct record_shape){ARENA_ARRAY(arena, const char *, row->column_count),
                                   ARENA_ARRAY(arena, uint32_t, row->column_count), row->column_count};
    for (size_t i = 0; i < row->column_count; i++) {
        shape->names[i] = row->columns[i].name;
        shape->types[i] = row->columns[i].type;
    }
    return shape;
}

/* The name is [routine.]parameter[.field]. The number of a use is that after the dollar sign. */
static bool find_parameter(struct variable_source *source, const char *const *names, size_t count, struct arena *arena,
                           struct variable_use *out, struct sql_error *err)
{
    const struct parameters *parameters = CONTAINER_OF(source, struct parameters, source);
    const struct routine *routine = parameters->object->routine;
    int number;
    size_t first = count > 1 && strcmp(names[0], parameters->object->name) == 0 &&
                   find_input(routine, names[1], arena, &number) != NULL;
    const struct routine_parameter *parameter = find_input(routine, names[first], arena, &number);
    if (parameter == NULL || count > first + 2) return true;
    struct variable_use use = {number, NULL, parameter->type, parameter->domain};
    if (count == first + 2) {
        if (!type_is_composite(use.type)) return true;
        const struct relation *row = schema_object(parameters->names, type_object(use.type));
        int at = row != NULL ? relation_find_column(row, names[first + 1]) : -1;
        if (at < 0)
            return sql_fail(err, "42703", "parameter \"%s\" has no field \"%s\"", names[first], names[first + 1]);
        use = (struct variable_use){number, row->columns[at].name, row->columns[at].type, row->columns[at].typmod};
    }
    const struct relation *row = type_is_composite(use.type) ? schema_object(parameters->names, type_object(use.type))
                                                             : NULL;
    if (row != NULL) use.shape = shape_of(row, arena);
    *out = use;
    return true;
}

static const struct relation *find_no_table(struct variable_source *source, const char *name) { return NULL; }

struct variable_source *routine_parameters(struct binder *binder, const struct relation *object)
{
    struct parameters *parameters = ARENA_NEW(binder->arena, struct parameters);
    *parameters = (struct parameters){
        {VARIABLE_CONFLICT_COLUMN, find_parameter, NULL, find_no_table}, object, &binder->builder->txn->names};
    return &parameters->source;
}

/* ---- statements ---- */

struct body_resolver {
    struct builder builder;
    struct bound_statement bound; /* of all statements together */
    struct parameters parameters;
    struct column_rename rename;
    struct buf text;
};

static void resolver_init(struct body_resolver *resolver, struct sql_context *context, const struct relation *object)
{
    *resolver = (struct body_resolver){
        .parameters = {{VARIABLE_CONFLICT_COLUMN, find_parameter, NULL, find_no_table}, object, &context->txn->names}};
    builder_init(&resolver->builder, context, context->arena, context->error);
}

/* RETURN x is SELECT x. */
static const PgQuery__Node *as_select(struct arena *arena, const PgQuery__ReturnStmt *syntax)
{
    struct select_of_one {
        PgQuery__Node node, target_node, *targets[1];
        PgQuery__SelectStmt select;
        PgQuery__ResTarget target;
    } *made = ARENA_NEW(arena, struct select_of_one);
    *made = (struct select_of_one){PG_QUERY__NODE__INIT,
                                   PG_QUERY__NODE__INIT,
                                   {&made->target_node},
                                   PG_QUERY__SELECT_STMT__INIT,
                                   PG_QUERY__RES_TARGET__INIT};
    made->node.node_case = PG_QUERY__NODE__NODE_SELECT_STMT;
    made->node.select_stmt = &made->select;
    made->select.op = PG_QUERY__SET_OPERATION__SETOP_NONE;
    made->select.n_target_list = 1;
    made->select.target_list = made->targets;
    made->target_node.node_case = PG_QUERY__NODE__NODE_RES_TARGET;
    made->target_node.res_target = &made->target;
    made->target.val = syntax->returnval;
    return &made->node;
}

static bool add_statement(struct body_resolver *resolver, const PgQuery__Node *node)
{
    struct builder *builder = &resolver->builder;
    struct notes notes = {0};
    struct binder binder = {builder, builder->arena, .statement = &resolver->bound, .notes = &notes};
    binder.variables = &resolver->parameters.source;
    binder.is_stored = binder.variables->of_stored_text;
    if (NODE_IS(node, RETURN_STMT)) node = as_select(builder->arena, node->return_stmt);
    if (!NODE_IS(node, SELECT_STMT) && !NODE_IS(node, INSERT_STMT) && !NODE_IS(node, UPDATE_STMT) &&
        !NODE_IS(node, DELETE_STMT))
        return sql_unsupported(builder->error,
                               "a statement other than SELECT, INSERT, UPDATE and DELETE in BEGIN ATOMIC");
    struct bound_query query;
    const char *text;
    bool bound = bind_query(&binder, node, (struct select_options){.keep_unknown = true}, &query);
    struct printer printer = {.rename = resolver->rename.name != NULL ? &resolver->rename : NULL,
                              .has_stored_notes = binder.is_stored};
    if (!print_resolved(builder, &notes, bound, printer, node, &text)) return false;
    buf_printf(&resolver->text, "%s%s", resolver->text.n != 0 ? ";\n" : "", text);
    return true;
}

static bool resolver_finish(struct body_resolver *resolver, bool ok, struct resolved_body *out)
{
    *out = (struct resolved_body){arena_string(resolver->builder.arena, buf_view(&resolver->text)),
                                  {.dependencies = resolver->bound.dependencies,
                                   .dependency_count = resolver->bound.description.dependency_count}};
    buf_deinit(&resolver->text);
    return ok;
}

bool routine_body_resolve(struct sql_context *context, const struct relation *object, const PgQuery__Node *syntax,
                          struct resolved_body *out)
{
    struct body_resolver resolver;
    resolver_init(&resolver, context, object);
    if (!NODE_IS(syntax, LIST)) return resolver_finish(&resolver, add_statement(&resolver, syntax), out);
    const PgQuery__Node *all = syntax->list->n_items != 0 ? syntax->list->items[0] : NULL;
    bool ok = true;
    for (size_t i = 0; ok && NODE_IS(all, LIST) && i < all->list->n_items; i++)
        ok = add_statement(&resolver, all->list->items[i]);
    return resolver_finish(&resolver, ok, out);
}

bool routine_body_resolve_again(struct sql_context *context, const struct relation *object, struct column_rename rename,
                                struct resolved_body *out)
{
    struct body_resolver resolver;
    PgQuery__ParseResult *parsed;
    resolver_init(&resolver, context, object);
    resolver.rename = rename;
    resolver.parameters.source.of_stored_text = true;
    bool ok = sql_parse(bytes_str(object->routine->body), context->arena, &parsed, context->error);
    for (size_t i = 0; ok && i < parsed->n_stmts; i++) ok = add_statement(&resolver, parsed->stmts[i]->stmt);
    if (!ok) context->error->position = 0;
    return resolver_finish(&resolver, ok, out);
}

/* ---- immutable bodies ---- */

enum { INSPECTED_BODIES_MAX = 16, INSPECTED_BODY_BYTES_MAX = 16384 };

const PgQuery__Node *select_only_expression(const PgQuery__SelectStmt *select)
{
    size_t listed = select->n_from_clause + select->n_group_clause + select->n_sort_clause + select->n_window_clause +
                    select->n_distinct_clause + select->n_locking_clause;
    bool has_clauses = listed != 0 || select->where_clause != NULL || select->having_clause != NULL ||
                       select->with_clause != NULL || select->into_clause != NULL || select->limit_count != NULL ||
                       select->limit_offset != NULL;
    return select->n_target_list == 1 && !has_clauses ? select->target_list[0]->res_target->val : NULL;
}

/* The expression of `SELECT expression`, or NULL if the body is anything else. */
static const PgQuery__Node *only_expression(const char *body, struct arena *arena, struct sql_error *err)
{
    PgQuery__ParseResult *parsed;
    if (strlen(body) > INSPECTED_BODY_BYTES_MAX || !sql_parse(bytes_str(body), arena, &parsed, err) ||
        parsed->n_stmts != 1 || !NODE_IS(parsed->stmts[0]->stmt, SELECT_STMT))
        return NULL;
    return select_only_expression(parsed->stmts[0]->stmt->select_stmt);
}

static bool could_be_inlined(const struct routine *routine)
{
    for (size_t i = 0; i < routine->parameter_count; i++)
        if (type_is_polymorphic(routine->parameters[i].type)) return false;
    return routine->language == LANGUAGE_SQL && routine->step_oid == 0 && !routine->is_procedure &&
           !routine->returns_set && !routine->security_definer && routine->setting_count == 0 &&
           !type_is_row(routine->result) && routine->result != TYPE_VOID;
}

bool routine_body_is_immutable(struct binder *caller, const struct relation *object)
{
    /* Binding the body comes back here for the functions that it calls. They share one budget, which ends recursion. */
    size_t budget = INSPECTED_BODIES_MAX, *bodies_left = NULL;
    if (caller->variables != NULL && caller->variables->find == find_parameter)
        bodies_left = CONTAINER_OF(caller->variables, struct parameters, source)->bodies_left;
    if (bodies_left == NULL) bodies_left = &budget;
    const struct routine *routine = object->routine;
    if (*bodies_left == 0 || !could_be_inlined(routine)) return false;
    --*bodies_left;

    struct sql_context context = caller->builder->context;
    context.error = ARENA_NEW(caller->arena, struct sql_error); /* a faulty body fails when it is called */
    const PgQuery__Node *syntax = only_expression(routine->body, caller->arena, context.error);
    if (syntax == NULL) return false;
    struct body_resolver *resolver = ARENA_NEW(caller->arena, struct body_resolver);
    resolver_init(resolver, &context, object);
    resolver->parameters.bodies_left = bodies_left;
    struct scope scope = {.clause = {"immutable functions", .no_subqueries = true}};
    struct binder binder = {&resolver->builder, caller->arena, &scope, &resolver->bound};
    binder.variables = &resolver->parameters.source;
    binder.is_stored = routine->body_resolved;
    struct buf *called = context.txn->names.called; /* the caller does not depend on what the body calls */
    context.txn->names.called = NULL;
    const struct expr *expr = bind_known(&binder, bind_expr(&binder, syntax));
    context.txn->names.called = called;
    return expr != NULL && !resolver->builder.failed && bound_expr_is_immutable(expr) &&
           (expr->type == routine->result || cast_is_immutable(expr->type, routine->result));
}
