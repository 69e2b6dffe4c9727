/* bind_search.c - the SEARCH and CYCLE clauses of a recursive query.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each adds columns to both terms. The recursive term computes them from those of the last round's row, which it reads unseen. */
#include "sql/bind/binder_internal.h"
#include "sql/bind/expr/bind_collation.h"

struct extended_term {
    struct binder *binder;
    const struct cte_binding *binding;
    struct bound_query *term;
    struct plan_mapper mapper;
    size_t own_count;                /* the columns that the query itself has */
    const struct named_column *last; /* the next added column of the last round; NULL in the first term */
};

/* A row of the listed columns, after `depth` unless that is NULL. */
static struct expr *row_of(struct extended_term *to, struct expr *depth, PgQuery__Node **names, size_t count)
{
    struct binder *binder = to->binder;
    struct named_columns fields = {0};
    if (depth != NULL) named_columns_add(binder, &fields, (struct named_column){"*DEPTH*", depth});
    for (size_t i = 0; i < count; i++) {
        const struct named_column *columns = to->binding->columns.items;
        size_t at = 0;
        while (at < to->own_count && strcmp(columns[at].name, node_string(names[i])) != 0) at++;
        if (at == to->own_count)
            return bind_fail(binder, -1, "42601", "column \"%s\" not in WITH query column list", node_string(names[i]));
        for (size_t k = 0; k < i; k++)
            if (strcmp(node_string(names[k]), columns[at].name) == 0)
                return bind_fail(binder, -1, "42701", "column \"%s\" specified more than once", columns[at].name);
        struct expr *value = to->term->results.items[at].value;
        if (value->type == TYPE_UNKNOWN) value = bind_coerce(binder, value, columns[at].value->type, -1, CAST_IMPLICIT);
        named_columns_add(binder, &fields, (struct named_column){columns[at].name, value});
    }
    return bind_row(binder, fields);
}

static bool add_column(struct extended_term *to, const char *name, struct expr *value)
{
    if (value == NULL) return false;
    for (size_t i = 0; to->last == NULL && i < to->term->results.count; i++)
        if (strcmp(name, (i < to->own_count ? to->binding->columns : to->term->results).items[i].name) == 0)
            return bind_false(to->binder, -1, "42601", "column name \"%s\" already used in WITH query column list",
                              name);
    name = arena_strdup(to->binder->arena, name);
    named_columns_add(
        to->binder, &to->term->results,
        (struct named_column){name, expr_column(to->binder->builder, plan_mapper_add(&to->mapper, value, name))});
    if (to->last != NULL) to->last++;
    return true;
}

static bool add_path(struct extended_term *to, const char *name, struct expr *row)
{
    if (to->last == NULL)
        return add_column(to, name, expr_node(to->binder->builder, EXPR_ARRAY, type_array_of(TYPE_RECORD), &row, 1));
    return add_column(to, name,
                      bind_plain_call(to->binder, "array_append", (struct expr *[]){to->last->value, row}, 2, -1));
}

static bool add_search(struct extended_term *to, const PgQuery__CTESearchClause *syntax)
{
    struct binder *binder = to->binder;
    if (!syntax->search_breadth_first)
        return add_path(to, syntax->search_seq_column,
                        row_of(to, NULL, syntax->search_col_list, syntax->n_search_col_list));
    struct expr *depth = expr_constant(binder->builder, TYPE_INT8, value_int(to->last != NULL));
    if (to->last != NULL)
        depth = bind_operator(binder, "pg_catalog.+", bind_field(binder, to->last->value, 0), depth, -1);
    return add_column(to, syntax->search_seq_column,
                      row_of(to, depth, syntax->search_col_list, syntax->n_search_col_list));
}

/* A row that closes a cycle is marked, and is not followed further. */
static bool add_cycle(struct extended_term *to, const PgQuery__CTECycleClause *syntax)
{
    struct binder *binder = to->binder;
    struct expr *row = row_of(to, NULL, syntax->cycle_col_list, syntax->n_cycle_col_list);
    struct expr *choice[] = {NULL, bind_expr(binder, syntax->cycle_mark_value),
                             bind_expr(binder, syntax->cycle_mark_default)};
    struct expr model = {.kind = EXPR_CASE, .location = -1}, *mark;
    struct resolved_call equal;
    if (row == NULL || !bind_unify(binder, "CYCLE", choice + 1, 2, &model.type, &model.typmod)) return false;
    if (to->last == NULL) {
        mark = choice[2];
    } else {
        struct expr *unmarked = bind_operator(binder, "pg_catalog.<>", to->last[0].value, choice[1], -1);
        if (unmarked == NULL) return false;
        if (!operator_resolve(&binder->builder->context, "=", TYPE_RECORD, TYPE_RECORD, &equal))
            return bind_failed_at(binder, -1) != NULL;
        to->mapper.input = plan_filter(binder->builder, to->mapper.input, unmarked);
        choice[0] = bind_operator_call(binder, EXPR_ANY, equal, row, to->last[1].value);
        mark = expr_make(binder->builder, &model, choice, ARRAY_COUNT(choice));
    }
    return add_column(to, syntax->cycle_mark_column, mark) && add_path(to, syntax->cycle_path_column, row);
}

bool bind_search_and_cycle(struct binder *binder, struct cte_binding *binding, struct bound_query *term)
{
    const PgQuery__CommonTableExpr *syntax = binding->syntax;
    struct extended_term to = {
        binder,        binding, term, {binder->builder, term->plan}, binding->columns.count - binding->added_count,
        binding->added};
    if (syntax->search_clause == NULL && syntax->cycle_clause == NULL) return true;
    if (binding->state == CTE_RECURSING &&
        (to.last == NULL || !column_set_has(term->plan->outputs, to.last->value->number)))
        return bind_false(binder, syntax->location, "0A000",
                          "with SEARCH or CYCLE, the recursive term must be a plain SELECT from the query");
    if (term->results.count != to.own_count)
        return bind_false(binder, -1, "42601", "each UNION query must have the same number of columns");
    struct named_columns own = term->results;
    term->results = (struct named_columns){0};
    for (size_t i = 0; i < own.count; i++) named_columns_add(binder, &term->results, own.items[i]);
    if ((syntax->search_clause != NULL && !add_search(&to, syntax->search_clause)) ||
        (syntax->cycle_clause != NULL && !add_cycle(&to, syntax->cycle_clause)))
        return false;
    binding->added_count = term->results.count - to.own_count;
    term->plan = plan_mapper_finish(&to.mapper);
    return true;
}
