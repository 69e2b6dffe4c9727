/* current_of.c - see current_of.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/modify/current_of.h"

#include "sql/bind/binder_internal.h"
#include "sql/bind/routines/variables.h"

static const struct function *row_function;

void current_of_register(const struct function *function) { row_function = function; }

static int key_column(struct column_list scanned) { return scanned.ids[scanned.count - 1]; }

static void add_key(struct binder *binder, const struct relation *table, struct column_list scanned)
{
    struct bound_statement *statement = binder->statement;
    statement->keyed_tables = arena_grow(binder->arena, statement->keyed_tables, statement->row_keys.count,
                                         sizeof(uint32_t));
    statement->keyed_tables[statement->row_keys.count] = table->oid;
    column_list_add(binder->arena, &statement->row_keys, key_column(scanned));
}

/* As in PostgreSQL, a cursor that locks nothing must be a plain scan of one table. */
void bind_cursor_keys(struct binder *binder, const PgQuery__SelectStmt *syntax, const struct plan *lock)
{
    const struct scope *scope = binder->scope;
    if (syntax != binder->statement->cursor_select || binder->statement->modifying_cte_count != 0) return;
    for (size_t i = 0; i < lock->target_count; i++)
        add_key(binder, lock->targets[i].relation, lock->targets[i].columns);
    if (lock->target_count != 0 || scope->item_count != 1 || scope->items[0]->scan == NULL ||
        relation_shown_kind(scope->items[0]->relation) != OBJECT_TABLE)
        return;
    if (syntax->n_distinct_clause == 0 && syntax->n_group_clause == 0 && syntax->having_clause == NULL &&
        scope->aggregates.count == 0 && scope->windows.count == 0 && scope->sets.count == 0)
        add_key(binder, scope->items[0]->relation, scope->items[0]->scan->produces);
}

/* In PL/pgSQL the name is that of a variable, which holds the cursor's. */
static struct expr *bind_cursor_name(struct binder *binder, char *name)
{
    PgQuery__String text = {.sval = name};
    PgQuery__Node field = {.node_case = PG_QUERY__NODE__NODE_STRING, .string = &text}, *fields = &field;
    PgQuery__ColumnRef ref = {.n_fields = 1, .fields = &fields, .location = -1};
    struct expr *variable;
    if (binder->variables != NULL && bind_variable(binder, &ref, false, &variable) &&
        (variable == NULL || variable->type == TYPE_REFCURSOR))
        return bind_cast(binder, variable, TYPE_TEXT, -1, -1);
    return expr_constant(binder->builder, TYPE_TEXT, value_string(arena_strdup(binder->arena, name)));
}

/* Users do not call this function: a key shows the values of columns that they may not be allowed to read. */
static struct expr *bind_cursor_row(struct binder *binder, struct expr **args)
{
    static const uint32_t types[] = {TYPE_TEXT, TYPE_OID};
    struct resolved_call call = {row_function, TYPE_BYTEA, arena_copy(binder->arena, types, sizeof types)};
    return args[0] != NULL ? expr_call(binder->builder, EXPR_CALL, &call, args, ARRAY_COUNT(types)) : NULL;
}

struct expr *bind_current_of(struct binder *binder, const PgQuery__CurrentOfExpr *syntax, const struct from_item *table)
{
    struct builder *builder = binder->builder;
    if (table->view != NULL || table->relation->kind != OBJECT_TABLE)
        return bind_unsupported(binder, -1, "WHERE CURRENT OF on a view");
    if (binder->notes != NULL) return bind_unsupported(binder, -1, "WHERE CURRENT OF in a BEGIN ATOMIC body");
    struct expr *args[] = {bind_cursor_name(binder, syntax->cursor_name),
                           expr_constant(builder, TYPE_OID, value_int(table->relation->oid))};
    binder->statement->needs_snapshot = true;
    return bind_operator(binder, "pg_catalog.=", expr_column(builder, key_column(table->scan->produces)),
                         bind_cursor_row(binder, args), -1);
}
