/* bind.c - the binder's entry points, and its errors.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/expr/bind_composite.h"
#include "sql/bind/names/bind_xmin.h"
#include "sql/bind/routines/variables.h"
#include "sql/bind/stored/stored_calls.h"

void bind_error(struct binder *binder, int location, const char *sqlstate, const char *format, ...)
{
    if (binder->builder->failed) return;
    char message[sizeof binder->builder->error->message + 8];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    sql_error_set(binder->builder->error, sqlstate, "%s", message);
    bind_failed_at(binder, location);
}

void *bind_failed_at(struct binder *binder, int location)
{
    binder->builder->failed = true;
    sql_at(binder->builder->error, location);
    return NULL;
}

void *bind_unsupported(struct binder *binder, int location, const char *what)
{
    return bind_fail(binder, location, "0A000", "%s is not supported", what);
}

const char *bind_type_name(struct binder *binder, uint32_t type)
{
    return type_format(&binder->builder->context, type, -1);
}

void named_columns_add(struct binder *binder, struct named_columns *columns, struct named_column column)
{
    columns->items = arena_grow(binder->arena, columns->items, columns->count, sizeof column);
    columns->items[columns->count++] = column;
}

struct query_dependency *bind_depend_on(struct binder *binder, const struct relation *relation)
{
    struct bound_statement *statement = binder->statement;
    size_t at = 0, *count = &statement->description.dependency_count;
    while (at < *count && statement->dependencies[at].relation != relation) at++;
    if (at == *count) {
        statement->dependencies = arena_grow(binder->arena, statement->dependencies, (*count)++,
                                             sizeof *statement->dependencies);
        statement->dependencies[at].relation = relation;
        statement->dependencies[at].used_columns = ARENA_ARRAY(binder->arena, bool, relation->column_count);
    }
    statement->dependencies[at].direct |= binder->view_depth == binder->invoker_depth;
    return &statement->dependencies[at];
}

void bind_note_access(struct binder *binder, const struct relation *relation, const struct relation *view, bool writes)
{
    struct query_description *description = &binder->statement->description;
    struct query_dependency *dependency = bind_depend_on(binder, relation);
    struct query_access access = {(size_t)(dependency - binder->statement->dependencies), view, writes,
                                  binder->view_depth == 0 && view == NULL &&
                                      !(writes && relation->kind == OBJECT_VIEW)};
    dependency->written |= writes;
    description->writes |= writes;
    for (size_t i = 0; i < description->access_count; i++) {
        const struct query_access *known = &description->accesses[i];
        if (known->dependency == access.dependency && known->view == view && known->writes == writes &&
            known->names_columns == access.names_columns)
            return;
    }
    description->accesses = arena_grow(binder->arena, description->accesses, description->access_count, sizeof access);
    description->accesses[description->access_count++] = access;
}

void bind_note_changed_column(struct binder *binder, uint32_t oid, int position, bool inserted)
{
    for (size_t i = 0; i < binder->statement->description.dependency_count; i++) {
        struct query_dependency *changed = &binder->statement->dependencies[i];
        bool **columns = inserted ? &changed->inserted_columns : &changed->updated_columns;
        if (changed->relation->oid != oid) continue;
        if (*columns == NULL) *columns = ARENA_ARRAY(binder->arena, bool, changed->relation->column_count);
        (*columns)[position] = true;
    }
}

bool bind_query(struct binder *binder, const PgQuery__Node *node, struct select_options options,
                struct bound_query *out)
{
    *out = (struct bound_query){0};
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_SELECT_STMT: return bind_select(binder, node->select_stmt, options, out);
    case PG_QUERY__NODE__NODE_INSERT_STMT: return bind_insert(binder, node->insert_stmt, out);
    case PG_QUERY__NODE__NODE_UPDATE_STMT: return bind_update(binder, node->update_stmt, out);
    case PG_QUERY__NODE__NODE_DELETE_STMT: return bind_delete(binder, node->delete_stmt, out);
    case PG_QUERY__NODE__NODE_CALL_STMT: return bind_procedure_call(binder, node->call_stmt, out);
    case PG_QUERY__NODE__NODE_MERGE_STMT: return bind_merge(binder, node->merge_stmt, out);
    default: return bind_false(binder, -1, "0A000", "this kind of statement is not supported here");
    }
}

struct expr *bind_stored_expr(struct binder *binder, const char *text, struct from_item *item)
{
    PgQuery__Node *node;
    if (!builder_step(binder->builder)) return NULL;
    if (!sql_parse_expression(text, binder->arena, &node, binder->builder->error)) return bind_failed_at(binder, -1);
    struct scope *enclosing = binder->scope;
    struct scope scope = {
        .items = &item, .item_count = item != NULL, .clause = {"stored expressions", .no_subqueries = true}};
    binder->scope = &scope;
    binder->view_depth++;
    struct expr *expr = bind_expr(binder, node);
    binder->view_depth--;
    binder->scope = enclosing;
    if (expr == NULL) binder->builder->error->position = 0;
    return expr;
}

/* What a record has in place of a collation means nothing outside the statement. */
static uint32_t of_text(uint32_t collation) { return collation_is_of_fields(collation) ? 0 : collation; }

static void describe_results(struct binder *binder, struct named_columns results)
{
    struct query_column *columns = ARENA_ARRAY(binder->arena, struct query_column, results.count);
    for (size_t i = 0; i < results.count; i++) {
        const struct named_column *result = &results.items[i];
        columns[i] = (struct query_column){.name = arena_strdup(binder->arena, result->name),
                                           .type = result->value->type,
                                           .typmod = result->value->typmod,
                                           .collation = of_text(result->value->collation)};
        const struct record_shape *shape = result->value->shape;
        for (size_t f = 0; shape != NULL && f < shape->count; f++)
            field_collation_set(binder->arena, &columns[i].field_collations, shape->count, f,
                                of_text(bind_field_collation(binder, result->value, f)));
        if (result->relation == NULL) continue;
        columns[i].relation_oid = result->relation->oid;
        columns[i].column_number = result->relation->columns[result->position].number;
    }
    binder->statement->description.columns = columns;
    binder->statement->description.column_count = results.count;
}

static enum query_kind kind_of(const PgQuery__Node *node)
{
    if (NODE_IS(node, INSERT_STMT)) return QUERY_INSERT;
    if (NODE_IS(node, UPDATE_STMT) || NODE_IS(node, MERGE_STMT)) return QUERY_UPDATE;
    return NODE_IS(node, DELETE_STMT) ? QUERY_DELETE : QUERY_SELECT;
}

static bool bind_whole(struct builder *builder, const PgQuery__Node *node, const struct query_options *options,
                       struct bound_statement *out)
{
    out->description = (struct query_description){.kind = kind_of(node), .parameter_count = options->parameter_count};
    out->declared_count = options->parameter_count;
    out->declared_modifiers = ARENA_ARRAY(builder->arena, int32_t, options->parameter_count);
    for (size_t i = 0; i < options->parameter_count; i++) {
        struct type_use declared = {options->parameter_types[i], -1};
        if (declared.type >= TYPE_FIRST_USER) declared = type_use_of(&builder->txn->names, declared.type);
        out->parameter_types = arena_grow(builder->arena, out->parameter_types, i, sizeof(uint32_t));
        out->parameter_types[i] = declared.type == TYPE_UNKNOWN ? TYPE_NONE : declared.type;
        out->declared_modifiers[i] = declared.modifier;
    }
    struct binder binder = {builder, builder->arena, .statement = out, .no_parameters = options->no_parameters};
    binder.variables = options->variables;
    binder.inlining = options->inlining;
    binder.is_stored = options->variables != NULL && options->variables->of_stored_text;
    binder.enforces_policies = !options->describe_only;
    if (options->gives_row_keys && NODE_IS(node, SELECT_STMT)) out->cursor_select = node->select_stmt;
    struct bound_query query;
    if (!bind_query(&binder, node, (struct select_options){0}, &query) || builder->failed) return false;
    for (size_t i = 0; i < out->description.parameter_count; i++)
        if (out->parameter_types[i] == TYPE_NONE)
            return bind_false(&binder, -1, "42P18", "could not determine data type of parameter $%zu", i + 1);
    out->plan = query.plan;
    out->results = bind_result_ids(&binder, query.results);
    column_list_add_all(builder->arena, &out->results, out->row_keys.ids, out->row_keys.count);
    out->cursor_select = NULL;
    describe_results(&binder, query.results);
    out->description.returns_rows = out->description.kind == QUERY_SELECT || query.results.count != 0;
    if (out->description.procedure_oid != 0 && query.results.items[0].name[0] == 0) {
        out->description.returns_rows = false;
        out->description.column_count = 0;
    }
    out->description.parameter_types = out->parameter_types;
    out->description.dependencies = out->dependencies;
    return true;
}

bool bind_statement(struct builder *builder, const PgQuery__Node *node, const struct query_options *options,
                    struct bound_statement *out)
{
    *out = (struct bound_statement){0};
    return bind_whole(builder, node, options, out);
}

bool bind_again_for_xmin(struct builder *builder, const PgQuery__Node *node, const struct query_options *options,
                         struct bound_statement *statement)
{
    bool has_stamps = statement->names_xmin, checks_ids;
    if (!has_stamps && !statement->may_hold_xmin) return true;
    if (!bind_check_xmin_order(builder, statement, &checks_ids)) return false;
    if (!has_stamps && !checks_ids) return true;
    *statement = (struct bound_statement){.has_stamps = has_stamps, .checks_ids = checks_ids};
    return bind_whole(builder, node, options, statement);
}

struct query_description stored_query_describe(const struct sql_context *context, const char *text, struct arena *arena)
{
    struct sql_error ignored;
    struct builder builder;
    struct bound_statement statement = {0};
    struct binder binder = {&builder,         arena, .statement = &statement, .no_parameters = true, .no_files = true,
                            .is_stored = true};
    struct bound_query query;
    PgQuery__ParseResult *parsed;
    builder_init(&builder, context, arena, &ignored);
    if (sql_parse(bytes_str(text), arena, &parsed, &ignored) &&
        bind_query(&binder, parsed->stmts[0]->stmt, (struct select_options){0}, &query) && !builder.failed)
        describe_results(&binder, query.results);
    statement.description.dependencies = statement.dependencies;
    return statement.description;
}

bool bind_groups_by_key(const struct sql_context *context, const struct relation *view, const struct relation *table)
{
    if (relation_primary(table) == NULL || view->view_sql == NULL || strstr(view->view_sql, "GROUP BY") == NULL)
        return false;
    struct arena arena = {0};
    struct sql_error ignored;
    struct builder builder;
    struct bound_statement statement = {0};
    struct binder binder = {&builder,         &arena,           .statement = &statement, .no_parameters = true,
                            .no_files = true, .is_stored = true};
    struct bound_query query;
    PgQuery__ParseResult *parsed;
    builder_init(&builder, context, &arena, &ignored);
    /* What was noted before a failure still holds. */
    if (sql_parse(bytes_str(view->view_sql), &arena, &parsed, &ignored))
        (void)bind_query(&binder, parsed->stmts[0]->stmt, (struct select_options){0}, &query);
    bool found = false;
    for (size_t i = 0; i < statement.grouped_table_count; i++) found |= statement.grouped_tables[i] == table->oid;
    arena_deinit(&arena);
    return found;
}

struct expr *bind_row_expression(struct builder *builder, const PgQuery__Node *node,
                                 const struct row_expression_options *options, const char **out_name)
{
    *out_name = arena_strdup(builder->arena, bind_result_name(node));
    return bind_noted_row_expression(builder, node, options, NULL);
}

struct expr *bind_noted_row_expression(struct builder *builder, const PgQuery__Node *node,
                                       const struct row_expression_options *options, struct notes *notes)
{
    ASSERT(builder->column_count == 0);
    struct bound_statement statement = {0};
    struct scope scope = {
        .clause = {options->clause != NULL ? options->clause : "this expression", .no_subqueries = true}};
    struct binder binder = {builder, builder->arena, &scope, &statement, .no_parameters = true, .notes = notes};
    binder.is_stored = options->is_stored;
    binder.without_recipes = options->without_recipes;
    for (size_t i = 0; options->of_trigger && i < 2; i++) {
        struct from_item *item = bind_relation_item(&binder, options->relation, i == 0 ? "old" : "new");
        item->printed_name = item->name;
        item->printed_columns = ARENA_ARRAY(builder->arena, const char *, item->columns.count);
        for (size_t c = 0; c < item->columns.count; c++) item->printed_columns[c] = item->columns.items[c].name;
        scope_add_item(&binder, item);
    }
    if (options->relation != NULL && !options->of_trigger)
        scope_add_item(&binder, bind_relation_item(&binder, options->relation, options->relation->name));
    struct expr *expr = bind_expr_for(&binder, node, options->type, CAST_ASSIGNMENT);
    if (options->type == TYPE_NONE) return bind_known(&binder, expr);
    if (options->column_name != NULL)
        return bind_assign(&binder, expr, options->type, options->typmod, options->column_name);
    expr = bind_require(&binder, expr, options->type, scope.clause.name);
    return options->typmod > 0 ? bind_coerce(&binder, expr, options->type, options->typmod, CAST_ASSIGNMENT) : expr;
}

bool bind_type_of(struct builder *builder, const PgQuery__TypeName *name, uint32_t *out_type, int32_t *out_typmod)
{
    struct binder binder = {builder, builder->arena};
    return bind_type(&binder, name, out_type, out_typmod);
}
