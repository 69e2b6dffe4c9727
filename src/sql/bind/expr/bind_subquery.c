/* bind_subquery.c - subqueries in expressions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/stacking.h"
#include "sql/bind/binder_internal.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/print/print.h"

static bool bind_inner_query(struct binder *binder, const PgQuery__SubLink *syntax, struct bound_query *out)
{
    if (binder->scope->clause.no_subqueries)
        return bind_false(binder, syntax->location, "0A000", "cannot use subquery in %s", binder->scope->clause.name);
    binder->subquery_depth++;
    bool ok = bind_query(binder, syntax->subselect, (struct select_options){0}, out);
    binder->subquery_depth--;
    if (ok && out->plan->is_volatile && out->plan->outer.count == 0) bind_run_once(binder, out);
    return ok;
}

/* `args` has the operands. */
static struct expr *make_subquery(struct binder *binder, struct subquery subquery, struct expr_list args,
                                  struct expr model)
{
    subquery.outer = subquery.plan->outer;
    subquery.is_volatile = subquery.plan->is_volatile;
    subquery.operand_count = args.count;
    for (size_t i = 0; i < subquery.outer.count; i++) {
        struct expr *column = expr_column(binder->builder, subquery.outer.ids[i]);
        column->location = model.location;
        expr_list_add(binder->builder, &args, column);
    }
    model.kind = EXPR_SUBQUERY;
    model.subquery = arena_copy(binder->arena, &subquery, sizeof subquery);
    return expr_make(binder->builder, &model, args.items, args.count);
}

static struct expr *value_subquery(struct binder *binder, enum subquery_kind kind, struct plan *plan,
                                   struct expr *result, int location)
{
    struct plan_mapper mapper = {binder->builder, plan};
    struct subquery subquery = {.kind = kind, .result_type = result->type};
    column_list_add(binder->arena, &subquery.results, plan_mapper_add(&mapper, result, NULL));
    subquery.plan = plan_mapper_finish(&mapper);
    struct expr model = {
        .type = result->type, .typmod = result->typmod, .location = location, .collation = result->collation};
    if (kind == SUBQUERY_SCALAR) model.shape = result->shape;
    else if (!type_stacks(result->type)) model.type = type_array_of(result->type);
    if (kind != SUBQUERY_SCALAR)
        model.typmod = modifier_of_array(type_stacks(result->type) ? modifier_of_element(model.typmod) : model.typmod);
    if (model.type == TYPE_NONE)
        return bind_fail(binder, location, "42704", "could not find array type for data type %s",
                         bind_type_name(binder, result->type));
    return make_subquery(binder, subquery, (struct expr_list){0}, model);
}

struct expr *bind_kept_value(struct binder *binder, struct expr *value)
{
    return value_subquery(binder, SUBQUERY_SCALAR, plan_one_row(binder->builder), value, value->location);
}

struct expr *bind_row_subquery(struct binder *binder, const PgQuery__SubLink *syntax)
{
    struct bound_query query;
    if (!bind_inner_query(binder, syntax, &query)) return NULL;
    struct expr *row = bind_row(binder, query.results);
    return row != NULL ? value_subquery(binder, SUBQUERY_SCALAR, query.plan, row, syntax->location) : NULL;
}

static bool bind_operands(struct binder *binder, const PgQuery__Node *node, struct named_columns *out)
{
    if (!NODE_IS(node, ROW_EXPR)) {
        named_columns_add(binder, out, (struct named_column){.value = bind_expr(binder, node)});
        return out->items[0].value != NULL;
    }
    for (size_t i = 0; i < node->row_expr->n_args; i++)
        if (!bind_target(binder, node->row_expr->args[i], "", out)) return false;
    return true;
}

/* Two rows are ordered by their first unequal fields. So the `count` operators are followed by `=` for all fields but the last. */
static bool add_equalities(struct binder *binder, struct resolved_call *operators, size_t count, int location)
{
    for (size_t i = 0; i < count; i++) {
        const uint32_t *types = operators[i].argument_types;
        if (operators[i].function->comparison == COMPARE_NONE)
            return bind_false(binder, location, "0A000",
                              "could not determine interpretation of row comparison operator %s",
                              operators[i].function->name);
        if (i + 1 < count &&
            !operator_resolve(&binder->builder->context, "=", types[0], types[1], &operators[count + i]))
            return bind_failed_at(binder, location) != NULL;
    }
    return true;
}

static struct expr *quantified_subquery(struct binder *binder, const PgQuery__SubLink *syntax, struct bound_query query)
{
    int location = syntax->location;
    const char *name = syntax->n_oper_name == 0
                           ? "="
                           : bind_operator_name(binder, syntax->oper_name, syntax->n_oper_name, location);
    struct named_columns left = {0};
    if (name == NULL || !bind_operands(binder, syntax->testexpr, &left)) return NULL;
    if (left.count != query.results.count)
        return bind_fail(binder, location, "42601", "subquery has too %s columns",
                         left.count < query.results.count ? "many" : "few");
    if (left.count == 0) return bind_fail(binder, location, "0A000", "cannot compare rows of zero length");

    struct subquery subquery = {.kind = syntax->sub_link_type == PG_QUERY__SUB_LINK_TYPE__ANY_SUBLINK ? SUBQUERY_ANY
                                                                                                      : SUBQUERY_ALL};
    subquery.operators = ARENA_ARRAY(binder->arena, struct resolved_call, 2 * left.count - 1);
    struct plan_mapper mapper = {binder->builder, query.plan};
    struct expr_list operands = {0};
    for (size_t i = 0; i < left.count; i++) {
        struct expr *operand = left.items[i].value, *result = query.results.items[i].value;
        if (!bind_comparison(binder, name, &operand, &result, location, &subquery.operators[i])) return NULL;
        struct expr *pair[3] = {operand, result};
        if (!bind_collate_call(binder, &subquery.operators[i], pair, &(size_t){2})) return NULL;
        expr_list_add(binder->builder, &operands, pair[0]);
        column_list_add(binder->arena, &subquery.results, plan_mapper_add(&mapper, expr_strip_casts(pair[1]), NULL));
    }
    bool orders_rows = left.count > 1 && strcmp(name, "=") != 0 && strcmp(name, "<>") != 0;
    if (orders_rows && !add_equalities(binder, subquery.operators, left.count, location)) return NULL;
    subquery.plan = plan_mapper_finish(&mapper);
    return make_subquery(binder, subquery, operands,
                         (struct expr){.type = TYPE_BOOL, .typmod = -1, .location = location});
}

static struct expr *bind_any_sublink(struct binder *binder, const PgQuery__SubLink *syntax)
{
    struct bound_query query;
    if (!bind_inner_query(binder, syntax, &query)) return NULL;
    switch (syntax->sub_link_type) {
    case PG_QUERY__SUB_LINK_TYPE__EXISTS_SUBLINK:
        return make_subquery(binder, (struct subquery){.kind = SUBQUERY_EXISTS, .plan = query.plan},
                             (struct expr_list){0},
                             (struct expr){.type = TYPE_BOOL, .typmod = -1, .location = syntax->location});
    case PG_QUERY__SUB_LINK_TYPE__ANY_SUBLINK:
    case PG_QUERY__SUB_LINK_TYPE__ALL_SUBLINK: return quantified_subquery(binder, syntax, query);
    default: break;
    }
    if (query.results.count != 1)
        return bind_fail(binder, syntax->location, "42601", "subquery must return only one column");
    enum subquery_kind kind = syntax->sub_link_type == PG_QUERY__SUB_LINK_TYPE__ARRAY_SUBLINK ? SUBQUERY_ARRAY
                                                                                              : SUBQUERY_SCALAR;
    return value_subquery(binder, kind, query.plan, query.results.items[0].value, syntax->location);
}

struct expr *bind_sublink(struct binder *binder, const PgQuery__SubLink *syntax)
{
    struct expr *expr = bind_any_sublink(binder, syntax);
    const PgQuery__SelectStmt *select = binder->scope->select;
    bool is_compared = select != NULL && (select->n_group_clause != 0 || select->n_distinct_clause != 0) &&
                       (binder->scope->clause.sets || binder->scope->clause.aggregates);
    struct sql_error ignored; /* without its text, a subquery equals only itself */
    struct sql_context quiet = {binder->arena, &ignored};
    if (expr != NULL && is_compared)
        sql_print(&quiet, syntax->subselect, (struct sql_print_options){0}, &expr->subquery->text);
    return expr;
}
