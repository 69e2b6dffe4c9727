/* cql_view.c - the rules for a materialized view, and the table that holds its rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A view's key has the whole key of its base table and at most one further column, and its WHERE filters only by the base's key. So
 * each row of the view comes from exactly one row of the base, and lives as long as that row or that further column does. */
#include "cql/plan/cql_plan.h"

enum { RESTRICTIONS_MAX = 256 };

/* A function without arguments, such as now(), gives another value each time. */
static bool is_constant(const struct term *term)
{
    if (term->kind == TERM_MARKER || (term->kind == TERM_CALL && term->part_count == 0)) return false;
    for (size_t i = 0; i < term->part_count; i++)
        if (!is_constant(&term->parts[i])) return false;
    return true;
}

static bool bind_restriction(struct binder *binder, struct predicate *predicate)
{
    struct sql_error *err = binder->context.error;
    struct term *left = &predicate->left;
    if (left->kind != TERM_COLUMN && (left->kind != TERM_TUPLE || predicate->op == OP_IS_NOT_NULL))
        return cql_invalid(err, "The WHERE clause of a materialized view can only restrict whole columns");
    if (predicate->op == OP_IS_NOT_NULL) return cql_bind_term(binder, left, NULL, left->name);
    if (predicate->op == OP_NE || predicate->op == OP_LIKE)
        return cql_invalid(err, "Cannot use %s in a materialized view", cql_operator_names[predicate->op]);
    if (!is_constant(&predicate->right))
        return cql_invalid(err, "A materialized view can't use bind markers, or functions whose value changes");
    if (!cql_bind_predicate(binder, predicate)) return false;
    for (size_t i = 0; i < cql_column_span(predicate); i++) {
        const struct term *column = left->kind == TERM_COLUMN ? left : &left->parts[i];
        if (column->position >= binder->table->key_count)
            return cql_invalid(err, "Non-primary key columns can only be restricted with 'IS NOT NULL' (got: %s)",
                               column->name);
    }
    return true;
}

bool cql_define_view(struct sql_context *context, const struct cql_keyspace *keyspace, const struct cql_table *base,
                     struct cql_statement *statement, struct cql_view *out)
{
    struct binder binder = {*context, keyspace, base};
    *out = (struct cql_view){statement->name.name, ARENA_ARRAY(context->arena, size_t, statement->selector_count),
                             statement->selector_count, statement->where, statement->where_count};
    if (base->has_counters)
        return cql_invalid(context->error, "Materialized views are not supported on counter tables");
    if (base->base != NULL)
        return cql_invalid(context->error, "Materialized views cannot be created against other materialized views");
    if (statement->where_count > RESTRICTIONS_MAX)
        return cql_invalid(context->error, "A materialized view can have %d restrictions", RESTRICTIONS_MAX);
    for (size_t i = 0; i < statement->selector_count; i++) {
        const struct selector *selector = &statement->selectors[i];
        if (selector->term.kind != TERM_COLUMN || selector->name != NULL)
            return cql_invalid(context->error, "Can only select columns by name when defining a materialized view");
        if (!cql_require_column(base, selector->term.name, &out->selected[i], context->error)) return false;
    }
    for (size_t i = 0; i < statement->where_count; i++)
        if (!bind_restriction(&binder, &statement->where[i])) return false;
    return true;
}

/* ---- its table ---- */

static bool is_restricted(const struct cql_view *view, size_t column)
{
    for (const struct predicate *predicate = view->where; predicate < view->where + view->where_count; predicate++) {
        const struct term *left = &predicate->left;
        for (size_t i = 0; i < cql_column_span(predicate); i++)
            if ((left->kind == TERM_COLUMN ? left : &left->parts[i])->position == column) return true;
    }
    return false;
}

static bool add_column(struct sql_context *context, struct cql_column column, struct cql_table *table)
{
    if (column.is_static)
        return cql_invalid(context->error, "Cannot include static column '%s' in materialized view", column.name);
    column.descending = column.descending && table->column_count >= table->partition_count &&
                        table->column_count < table->key_count;
    *CQL_APPEND(context->arena, table->columns, table->column_count) = column;
    return true;
}

static bool add_key(struct sql_context *context, const struct cql_table *base, const struct cql_view *view,
                    const struct definition_syntax *syntax, struct cql_table *table)
{
    struct sql_error *err = context->error;
    size_t further_count = 0;
    for (size_t i = 0, column; i < syntax->key_count; i++) {
        const char *name = syntax->key[i];
        if (!cql_require_column(base, name, &column, err)) return false;
        if (cql_find_column(table, name) >= 0)
            return cql_invalid(err, "Duplicate column '%s' in PRIMARY KEY clause", name);
        if (column >= base->key_count && further_count++ > 0)
            return cql_invalid(err,
                               "Cannot include more than one non-primary key column in materialized view primary key");
        if (!is_restricted(view, column) && !(column == 0 && base->partition_count == 1))
            return cql_invalid(err, "Primary key column '%s' is required to be filtered by 'IS NOT NULL'", name);
        if (!cql_check_key_column(context, &base->columns[column]) ||
            !add_column(context, base->columns[column], table))
            return false;
    }
    for (size_t i = 0; i < base->key_count; i++)
        if (cql_find_column(table, base->columns[i].name) < 0)
            return cql_invalid(
                err, "Cannot create materialized view '%s' without primary key column %s from base table '%s'",
                view->name, base->columns[i].name, base->name);
    return true;
}

bool cql_define_view_table(struct sql_context *context, const struct cql_table *base, const struct cql_view *view,
                           const struct cql_statement *statement, struct cql_table *out)
{
    const struct definition_syntax *syntax = &statement->definition;
    *out = (struct cql_table){.keyspace = base->keyspace,
                              .name = view->name,
                              .base = base->name,
                              .partition_count = syntax->partition_count,
                              .key_count = syntax->key_count,
                              .options = syntax->options};
    if (syntax->key_count == 0) return cql_invalid(context->error, "No PRIMARY KEY specified (exactly one required)");
    if (!add_key(context, base, view, syntax, out)) return false;
    bool *selected = ARENA_ARRAY(context->arena, bool, base->column_count);
    for (size_t i = 0; i < view->selected_count; i++) selected[view->selected[i]] = true;
    for (size_t i = base->key_count; i < base->column_count; i++)
        if ((selected[i] || view->selected_count == 0) && cql_find_column(out, base->columns[i].name) < 0 &&
            !add_column(context, base->columns[i], out))
            return false;
    return cql_set_clustering_order(context, statement, out) && cql_check_table_options(context, out);
}
