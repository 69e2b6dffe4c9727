/* bind_json_table.c - JSON_TABLE, as a chain of set-returning calls.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One call gives the items of the table's path, and the columns are computed from the item. One more call gives the items of all
 * the NESTED paths beside each other, one path after the other, and says which path each is of. So siblings need no union: a
 * column is NULL unless the row is of its path. A call on NULL, or without items, gives one row of NULLs, so NESTED needs no outer
 * join either. */
#include "scalar/search/json_path.h"
#include "sql/bind/expr/bind_composite.h"
#include "sql/bind/expr/bind_json.h"

enum { TABLE_ITEMS_MAX = 1664 }; /* columns and paths */

struct table {
    struct binder *binder;
    struct plan *plan;
    struct json_variables variables;
    bool raises; /* ERROR ON ERROR, which is about the paths of rows and not about columns */
    struct named_columns *columns;
    const char **names;
    size_t item_count;
};

const char *json_column_path(struct arena *arena, const char *name)
{
    struct buf text = {0};
    buf_put_text(&text, "$.");
    json_quote(bytes_str(name), &text);
    const char *path = arena_string(arena, buf_view(&text));
    buf_deinit(&text);
    return path;
}

static bool is_string_constant(const PgQuery__Node *node)
{
    return NODE_IS(node, A_CONST) && node->a_const->val_case == PG_QUERY__A__CONST__VAL_SVAL;
}

static bool check_item(struct table *table, const struct json_syntax *item)
{
    struct binder *binder = table->binder;
    if (table->item_count == TABLE_ITEMS_MAX)
        return bind_false(binder, item->location, "54011", "JSON_TABLE can have at most %d columns and paths",
                          TABLE_ITEMS_MAX);
    if (item->path != NULL && !is_string_constant(item->path))
        return bind_false(binder, item->location, item->parent == NULL ? "0A000" : "42601",
                          "only string constants are supported in JSON_TABLE path specification");
    for (size_t i = 0; item->name != NULL && i < table->item_count; i++)
        if (table->names[i] != NULL && strcmp(table->names[i], item->name) == 0)
            return bind_false(binder, item->location, "42712", "duplicate JSON_TABLE column or path name: %s",
                              item->name);
    table->names = arena_grow(binder->arena, (void *)table->names, table->item_count, sizeof *table->names);
    table->names[table->item_count++] = item->name;
    bool has_ordinality = false;
    for (const struct json_syntax *column = item->columns; column != NULL; column = column->next) {
        if (has_ordinality && column->form == FORM_ORDINALITY)
            return bind_false(binder, column->location, "42601", "only one FOR ORDINALITY column is allowed");
        has_ordinality |= column->form == FORM_ORDINALITY;
        if (!check_item(table, column)) return false;
    }
    return true;
}

/* With a NULL condition it is the value itself. */
static struct expr *only_if(struct binder *binder, struct expr *condition, struct expr *value)
{
    if (condition == NULL || value == NULL) return value;
    struct expr model = {.kind = EXPR_CASE, .type = value->type, .typmod = value->typmod, .location = value->location};
    struct expr *args[] = {condition, value, expr_constant(binder->builder, value->type, value_null())};
    return expr_make(binder->builder, &model, args, ARRAY_COUNT(args));
}

static struct expr *bind_column(struct table *table, const struct json_syntax *column, int first_id)
{
    struct binder *binder = table->binder;
    struct builder *builder = binder->builder;
    if (column->form == FORM_ORDINALITY) return expr_column(builder, first_id + JSON_ROW_ORDINAL);
    struct expr *path = column->path != NULL
                            ? bind_json_path(binder, column->path)
                            : bind_coerce(binder,
                                          expr_constant(builder, TYPE_UNKNOWN,
                                                        value_string(json_column_path(binder->arena, column->name))),
                                          TYPE_JSONPATH, -1, CAST_EXPLICIT);
    return bind_json_operation(binder, column, expr_column(builder, first_id + JSON_ROW_ITEM), path, &table->variables);
}

static bool bind_columns(struct table *table, const struct json_syntax *level, int first_id, struct expr *is_present)
{
    struct binder *binder = table->binder;
    struct plan_mapper mapper = {binder->builder, table->plan};
    for (const struct json_syntax *column = level->columns; column != NULL; column = column->next) {
        if (column->form == FORM_NESTED) continue;
        struct expr *value = bind_shaped(binder, only_if(binder, is_present, bind_column(table, column, first_id)));
        if (value == NULL) return false;
        const char *name = arena_strdup(binder->arena, column->name);
        named_columns_add(
            binder, table->columns,
            (struct named_column){name, expr_column(binder->builder, plan_mapper_add(&mapper, value, name))});
    }
    table->plan = plan_mapper_finish(&mapper);
    return true;
}

static const struct json_syntax *nested_from(const struct json_syntax *item)
{
    while (item != NULL && item->form != FORM_NESTED) item = item->next;
    return item;
}

/* `first` is the table, or the first NESTED of a list. */
static bool bind_rows(struct table *table, const struct json_syntax *first, struct expr *document)
{
    struct binder *binder = table->binder;
    struct builder *builder = binder->builder;
    bool is_nested = first->form == FORM_NESTED;
    struct pending_call *pending = ARENA_NEW(binder->arena, struct pending_call);
    struct expr_list *args = &pending->call.args;
    expr_list_add(builder, args, document);
    expr_list_add(builder, args, table->variables.values);
    expr_list_add(builder, args, expr_constant(builder, TYPE_BOOL, value_bool(table->raises)));
    expr_list_add(builder, args, expr_constant(builder, TYPE_BOOL, value_bool(is_nested)));
    for (const struct json_syntax *level = first; level != NULL; level = nested_from(level->next))
        expr_list_add(builder, args, bind_json_path(binder, level->path));
    if (!builder_step(builder)) return false;
    pending->location = first->location;
    pending->call.argument_count = args->count;
    pending->call.resolved = json_resolved(binder, &sql_json_functions[SQL_JSON_ROWS], TYPE_RECORD, args->items,
                                           args->count);
    struct pending_calls sets = {0};
    if (bind_pending(binder, &sets, pending) == NULL) return false;
    table->plan = bind_plan_sets(binder, table->plan, sets, false);

    int64_t number = 0;
    for (const struct json_syntax *level = first; level != NULL; level = nested_from(level->next), number++) {
        struct expr *is_present = is_nested ? expr_compare(builder, COMPARE_EQ,
                                                           expr_column(builder, pending->column + JSON_ROW_PATH),
                                                           expr_constant(builder, TYPE_INT4, value_int(number)))
                                            : NULL;
        const struct json_syntax *nested = nested_from(level->columns);
        if (!bind_columns(table, level, pending->column, is_present) ||
            (nested != NULL &&
             !bind_rows(table, nested,
                        only_if(binder, is_present, expr_column(builder, pending->column + JSON_ROW_ITEM)))))
            return false;
    }
    return true;
}

static bool bind_table(struct table *table, const struct json_syntax *syntax)
{
    struct binder *binder = table->binder;
    const struct json_response *on_error = &syntax->responses[JSON_ON_ERROR];
    table->raises = on_error->behavior == JSON_GIVES_ERROR;
    if (on_error->given && !table->raises && on_error->behavior != JSON_GIVES_ARRAY) {
        bind_error(binder, on_error->location, "42601", "invalid ON ERROR behavior");
        return sql_detail(binder->builder->error,
                          "Only EMPTY [ ARRAY ] or ERROR is allowed in the top-level ON ERROR clause.");
    }
    struct expr *document = check_item(table, syntax) ? bind_json_document(binder, syntax) : NULL;
    if (document == NULL || !bind_json_variables(binder, syntax, &table->variables)) return false;
    struct plan_mapper mapper = {binder->builder, plan_one_row(binder->builder)};
    if (table->variables.count != 0)
        table->variables.values = plan_mapper_column(&mapper, table->variables.values); /* computed once */
    table->plan = plan_mapper_finish(&mapper);
    return bind_rows(table, syntax, document);
}

struct plan *bind_json_table(struct binder *binder, const PgQuery__FuncCall *call, struct from_item *item)
{
    const struct json_syntax *syntax = bind_json_syntax(binder, call);
    struct table table = {binder, .columns = &item->columns};
    struct clause enclosing = binder->scope->clause;
    item->name = json_form_names[FORM_TABLE];
    binder->scope->clause = (struct clause){"functions in FROM"};
    bool ok = syntax != NULL && bind_table(&table, syntax);
    binder->scope->clause = enclosing;
    return ok ? table.plan : NULL;
}
