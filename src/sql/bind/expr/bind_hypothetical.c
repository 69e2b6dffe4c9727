/* bind_hypothetical.c - hypothetical-set aggregates, which become counts of the rows that sort before the given one.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/expr/bind_hypothetical.h"

#include "sql/bind/expr/bind_collation.h"

static const char *const names[] = {"rank", "dense_rank", "percent_rank", "cume_dist"};
enum kind { RANK, DENSE_RANK, PERCENT_RANK, CUME_DIST };

static size_t kind_of(const PgQuery__FuncCall *syntax)
{
    size_t kind = 0;
    while (kind < ARRAY_COUNT(names) && strcmp(names[kind], node_string(syntax->funcname[syntax->n_funcname - 1])) != 0)
        kind++;
    return kind;
}

bool is_hypothetical(const PgQuery__FuncCall *syntax)
{
    return syntax->agg_within_group && kind_of(syntax) < ARRAY_COUNT(names) &&
           (syntax->n_funcname == 1 || strcmp(node_string(syntax->funcname[0]), "pg_catalog") == 0);
}

struct counting {
    struct binder *binder;
    const size_t *references;
    int location;
    struct expr *filter;       /* or NULL */
    struct expr *precedes;     /* true for a row that counts */
    struct named_columns keys; /* of the rows */
    struct expr_list given;    /* of the hypothetical row */
};

/* Puts one more key in front of those that `precedes` has. */
static bool add_key(struct counting *counting, const PgQuery__Node *argument, const PgQuery__SortBy *by)
{
    struct binder *binder = counting->binder;
    struct builder *builder = binder->builder;
    struct expr *pair[] = {bind_expr(binder, by->node), bind_expr(binder, argument)};
    struct sort_key order;
    uint32_t type;
    int32_t typmod;
    if (!bind_unify(binder, "WITHIN GROUP", pair, 2, &type, &typmod) || !bind_check_direct_argument(binder, pair[1]) ||
        !bind_sort_direction(binder, by, pair[0], &order))
        return false;
    struct expr *key = order.column, *key_is_null = expr_test(builder, EXPR_IS_NULL, key),
                *given_is_null = expr_test(builder, EXPR_IS_NULL, pair[1]);
    struct expr *cases[] = {
        expr_both(builder, EXPR_AND, key_is_null, given_is_null),
        counting->precedes,
        key_is_null,
        expr_constant(builder, TYPE_BOOL, value_bool(order.nulls_first)),
        given_is_null,
        expr_constant(builder, TYPE_BOOL, value_bool(!order.nulls_first)),
        bind_operator(binder, "pg_catalog.=", key, pair[1], by->location),
        counting->precedes,
        bind_operator(binder, order.descending ? "pg_catalog.>" : "pg_catalog.<", key, pair[1], by->location)};
    counting->precedes = expr_node(builder, EXPR_CASE, TYPE_BOOL, cases, ARRAY_COUNT(cases));
    named_columns_add(binder, &counting->keys, (struct named_column){.value = bind_key(binder, key, KEY_FOR_EQUALITY)});
    expr_list_add(builder, &counting->given, given_is_null);
    return counting->precedes != NULL && !builder->failed;
}

/* `condition` and `distinct` may be NULL. */
static struct expr *count_rows(struct counting *counting, struct expr *condition, struct expr *distinct)
{
    struct binder *binder = counting->binder;
    struct pending_call pending = {.location = counting->location};
    struct plan_call *call = &pending.call;
    if (binder->builder->failed) return NULL;
    call->filter = condition == NULL || counting->filter == NULL
                       ? (condition != NULL ? condition : counting->filter)
                       : expr_both(binder->builder, EXPR_AND, counting->filter, condition);
    call->distinct = distinct != NULL;
    call->argument_count = call->distinct;
    if (distinct != NULL) expr_list_add(binder->builder, &call->args, distinct);
    if (!function_resolve(&binder->builder->context, "count", &(uint32_t){TYPE_RECORD}, call->argument_count,
                          &call->resolved))
        return bind_failed_at(binder, counting->location);
    return bind_aggregate(binder, counting->references, &pending);
}

static struct expr *plus_one(struct binder *binder, struct expr *count)
{
    return bind_operator(binder, "pg_catalog.+", count, expr_constant(binder->builder, TYPE_INT8, value_int(1)), -1);
}

static struct expr *position_of(struct counting *counting, enum kind kind)
{
    struct binder *binder = counting->binder;
    struct expr *before = count_rows(counting, counting->precedes,
                                     kind == DENSE_RANK ? bind_row(binder, counting->keys) : NULL);
    if (kind == RANK || kind == DENSE_RANK) return plus_one(binder, before);
    struct expr *all = count_rows(counting, NULL, NULL);
    struct expr *bounds[] = {all, expr_constant(binder->builder, TYPE_INT8, value_int(1))};
    struct expr greatest = {.kind = EXPR_EXTREME, .type = TYPE_INT8, .typmod = -1, .location = -1, .number = 1};
    all = kind == CUME_DIST ? plus_one(binder, all) : expr_make(binder->builder, &greatest, bounds, 2);
    return bind_operator(binder, "pg_catalog./",
                         bind_cast(binder, kind == CUME_DIST ? plus_one(binder, before) : before, TYPE_FLOAT8, -1, -1),
                         all, -1);
}

struct expr *bind_hypothetical(struct binder *binder, const PgQuery__FuncCall *syntax, const size_t *references)
{
    enum { KEYS_MAX = 8 }; /* each key doubles the condition */
    struct builder *builder = binder->builder;
    enum kind kind = (enum kind)kind_of(syntax);
    struct counting counting = {binder, references, syntax->location,
                                .precedes = expr_constant(builder, TYPE_BOOL, value_bool(kind == CUME_DIST))};
    if (syntax->over != NULL || syntax->n_args > KEYS_MAX)
        return bind_unsupported(binder, syntax->location, "a hypothetical-set aggregate with OVER or more than 8 keys");
    if (syntax->n_args != syntax->n_agg_order)
        return bind_fail(binder, syntax->location, "42883", "%s needs one argument for each ordering column",
                         names[kind]);
    for (size_t i = syntax->n_args; i-- > 0;)
        if (!add_key(&counting, syntax->args[i], syntax->agg_order[i]->sort_by)) return NULL;
    if (syntax->agg_filter != NULL)
        counting.filter = bind_require(binder, bind_expr(binder, syntax->agg_filter), TYPE_BOOL, "FILTER");
    /* The arguments stand outside the counts too, so that they may use only grouped columns. */
    struct expr *position = position_of(&counting, kind);
    struct expr *cases[] = {expr_combine(builder, EXPR_AND, counting.given), position, position};
    return position != NULL ? expr_node(builder, EXPR_CASE, position->type, cases, ARRAY_COUNT(cases)) : NULL;
}
