/* bind_view_write.c - INSERT, UPDATE, DELETE and MERGE on a view that selects rows and columns of one table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The statement changes the table. The names in it are the view's, and stand for expressions over the table's columns. */
#include "sql/bind/binder_internal.h"
#include "sql/bind/modify/updatable.h"
#include "sql/bind/query/bind_policy.h"
#include "sql/bind/routines/owned_calls.h"

static void *not_updatable(struct binder *binder, const struct relation *view, const char *action)
{
    binder->builder->failed = false;
    bind_error(binder, -1, "55000", "cannot %s view \"%s\"", action, view->name);
    sql_error_detail(binder->builder->error,
                     "Only a view that selects from one table, without grouping or limits, is updatable.");
    return NULL;
}

static bool is_simple(const PgQuery__SelectStmt *select)
{
    return select->n_from_clause == 1 && NODE_IS(select->from_clause[0], RANGE_VAR) && select->with_clause == NULL &&
           select->n_distinct_clause == 0 && select->n_group_clause == 0 && select->having_clause == NULL &&
           select->limit_count == NULL && select->limit_offset == NULL;
}

/* The view's own condition, if it has one, is the last of view_conditions. */
static void apply_options(struct binder *binder, const struct relation *view, struct from_item *table,
                          bool has_condition)
{
    for (size_t i = 0; i < table->view_conditions.count; i++) {
        struct expr *condition = table->view_conditions.items[i];
        bool own = has_condition && i + 1 == table->view_conditions.count;
        if ((view->view_options & VIEW_CHECK_CASCADED) != 0 || (own && (view->view_options & VIEW_CHECK_LOCAL) != 0))
            expr_list_add(binder->builder, &table->view_checks, bind_view_requirement(binder, view, condition));
    }
    if ((view->view_options & VIEW_SECURITY_BARRIER) != 0) table->view_barriers = table->view_conditions;
}

/* A view's default replaces those below it. */
static void take_defaults(struct binder *binder, struct from_item *table)
{
    const struct relation *view = table->view->relation, *relation = table->relation;
    for (size_t i = 0; i < view->column_count; i++) {
        if (view->columns[i].default_sql != NULL && bind_view_column(binder, table, i) < 0) return;
        for (size_t k = 0; view->columns[i].default_sql != NULL && k < relation->column_count; k++) {
            if (!expr_equal(binder->builder, table->columns.items[k].value, table->view->columns.items[i].value))
                continue;
            if (table->view_defaults == NULL)
                table->view_defaults = arena_copy(binder->arena, relation->columns,
                                                  relation->column_count * sizeof *relation->columns);
            if (relation->columns[k].identity == 'a' || relation->columns[k].generated_sql != NULL)
                bind_error(binder, -1, "428C9", "cannot insert a non-DEFAULT value into column \"%s\"",
                           relation->columns[k].name);
            table->view_defaults[k].default_sql = view->columns[i].default_sql;
        }
    }
}

/* In a scope of its own, which has the view's one FROM item. */
static struct from_item *bind_definition(struct binder *binder, const struct relation *view,
                                         const PgQuery__SelectStmt *select, const char *action)
{
    const PgQuery__RangeVar *name = select->from_clause[0]->range_var;
    struct from_item *table = bind_written_table(binder, name, action),
                     *shown = ARENA_NEW(binder->arena, struct from_item);
    if (table == NULL) return NULL;
    struct from_item *inner = arena_copy(binder->arena, table->view != NULL ? table->view : table, sizeof *inner);
    inner->columns.items = arena_copy(binder->arena, inner->columns.items,
                                      inner->columns.count * sizeof *inner->columns.items);
    if (name->alias != NULL &&
        !bind_rename(binder, &inner->columns, name->alias->colnames, name->alias->n_colnames, "the table"))
        return NULL;
    scope_add_item(binder, inner);
    binder->scope->clause = (struct clause){"a view", .aggregates = true, .windows = true, .sets = true};
    if (!bind_targets(binder, select->target_list, select->n_target_list, &shown->columns)) return NULL;
    if (binder->scope->aggregates.count + binder->scope->windows.count + binder->scope->sets.count > 0 ||
        shown->columns.count < view->column_count)
        return not_updatable(binder, view, action);
    if (select->where_clause != NULL)
        expr_list_add(binder->builder, &table->view_conditions, bind_condition(binder, select->where_clause, "WHERE"));
    if (binder->builder->failed) return NULL;
    apply_options(binder, view, table, select->where_clause != NULL);
    shown->relation = view;
    shown->columns.count = view->column_count;
    for (size_t i = 0; i < view->column_count; i++)
        shown->columns.items[i] = (struct named_column){
            view->columns[i].name, bind_known(binder, shown->columns.items[i].value), view, (int)i};
    table->view = shown;
    if (!binder->builder->failed && strcmp(action, "insert into") == 0) take_defaults(binder, table);
    return binder->builder->failed ? NULL : table;
}

struct from_item *bind_written_view(struct binder *binder, const struct relation *view, const char *alias,
                                    const char *action)
{
    PgQuery__ParseResult *parsed;
    if (!builder_step(binder->builder)) return NULL;
    if (!sql_parse(bytes_str(view->view_sql), binder->arena, &parsed, binder->builder->error))
        return bind_failed_at(binder, -1);
    if (!is_simple(parsed->stmts[0]->stmt->select_stmt)) return not_updatable(binder, view, action);
    struct scope *enclosing = binder->scope, scope = {.select = parsed->stmts[0]->stmt->select_stmt};
    bind_note_access(binder, view, binder->owning_view, true);
    binder->scope = &scope;
    binder->view_depth++;
    const struct relation *owning_view = bind_enter_view(binder, view), *holder = bind_enter_holder(binder, view);
    struct from_item *table = bind_definition(binder, view, scope.select, action);
    binder->owning_view = owning_view;
    binder->holder = holder;
    binder->view_depth--;
    binder->scope = enclosing;
    if (table == NULL) binder->builder->error->position = 0;
    else table->view->name = arena_strdup(binder->arena, alias);
    return table;
}

int bind_view_column(struct binder *binder, const struct from_item *table, size_t position)
{
    const struct named_column *shown = &table->view->columns.items[position];
    for (size_t i = 0; i < table->columns.count; i++)
        if (expr_equal(binder->builder, table->columns.items[i].value, shown->value)) return (int)i;
    bind_error(binder, -1, "0A000", "cannot change column \"%s\" of view \"%s\"", shown->name,
               table->view->relation->name);
    sql_error_detail(binder->builder->error,
                     "View columns that are not columns of their base relation are not updatable.");
    return -1;
}

void bind_note_view_write(struct binder *binder, const struct from_item *table, enum plan_kind kind)
{
    if (table->view == NULL) return;
    struct query_dependency *view = bind_depend_on(binder, table->view->relation);
    view->scanned |= kind != PLAN_INSERT;
    *(kind == PLAN_INSERT ? &view->inserted : kind == PLAN_UPDATE ? &view->updated : &view->deleted) = true;
}

unsigned relation_updatable_events(const struct sql_context *context, const struct relation *relation, int position)
{
    const unsigned all = UPDATABLE_UPDATE | UPDATABLE_INSERT | UPDATABLE_DELETE;
    if (relation->kind != OBJECT_VIEW) return relation_shown_kind(relation) == OBJECT_TABLE ? all : 0;
    struct arena arena = {0};
    struct sql_error ignored;
    struct builder builder;
    struct bound_statement statement = {0};
    struct binder binder = {&builder, &arena, .statement = &statement, .no_parameters = true, .no_files = true};
    builder_init(&builder, context, &arena, &ignored);
    const struct from_item *table = bind_written_view(&binder, relation, relation->name, "change");
    unsigned events = table != NULL && table->view != NULL ? UPDATABLE_DELETE : 0;
    for (size_t i = 0; events == UPDATABLE_DELETE && i < relation->column_count; i++) {
        builder.failed = false;
        if ((position < 0 || (size_t)position == i) && bind_view_column(&binder, table, i) >= 0) events = all;
    }
    arena_deinit(&arena);
    return events;
}

bool view_takes_check_option(const struct sql_context *context, const struct relation *view)
{
    if ((relation_updatable_events(context, view, -1) & UPDATABLE_UPDATE) != 0) return true;
    struct arena arena = {0};
    struct sql_error ignored;
    struct builder builder;
    struct bound_statement statement = {0};
    struct scope scope = {0};
    struct binder binder = {&builder,         &arena,         &scope, &statement, .no_parameters = true,
                            .no_files = true, .view_depth = 1};
    PgQuery__ParseResult *parsed;
    builder_init(&builder, context, &arena, &ignored);
    const PgQuery__SelectStmt *select = sql_parse(bytes_str(view->view_sql), &arena, &parsed, &ignored)
                                            ? parsed->stmts[0]->stmt->select_stmt
                                            : NULL;
    bool takes = select != NULL && is_simple(select) &&
                 bind_written_table(&binder, select->from_clause[0]->range_var, "change") == NULL;
    arena_deinit(&arena);
    return takes;
}
