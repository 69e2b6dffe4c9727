/* rewrite.c - subqueries as joins, and LIMIT and DISTINCT ON as windows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A correlated subquery is computed for all values of its outer columns at once: its equalities with them are lifted out, and
 * their inner sides become keys of each grouping and window on the way. It is then joined on those equalities, in a form that
 * has at most one row for each outer row. One that uses outer columns in other ways is computed over their domain (lateral.c). */
#include "sql/continuous/compile/clock_expr.h"
#include "sql/continuous/compile/join_order.h"
#include "sql/continuous/compile/rewrite_internal.h"
#include "sql/continuous/readers/cql_rows.h"

void *flow_refuse(struct builder *builder, const char *what, const char *hint)
{
    if (builder->failed) return NULL;
    builder->failed = true;
    sql_error_set(builder->error, "0A000", "a continuous view can't have %s", what);
    if (hint != NULL) sql_error_hint(builder->error, "%s", hint);
    return NULL;
}

static struct expr *integer(struct builder *builder, int64_t number)
{
    return expr_constant(builder, TYPE_INT8, value_int(number));
}

static int new_column(struct builder *builder, uint32_t type)
{
    return builder_add_column(builder, (struct column_info){.type = type, .typmod = -1});
}

static int compute(struct builder *builder, struct plan **plan, struct expr *expr)
{
    struct plan_mapper mapper = {builder, *plan};
    int id = plan_mapper_add(&mapper, expr, NULL);
    *plan = plan_mapper_finish(&mapper);
    return id;
}

static struct sort_keys with_keys_first(struct builder *builder, struct column_list first, struct sort_keys rest)
{
    struct sort_keys keys = {ARENA_ARRAY(builder->arena, struct sort_key, first.count + rest.count)};
    for (size_t i = 0; i < first.count; i++) keys.items[keys.count++].column = expr_column(builder, first.ids[i]);
    for (size_t i = 0; i < rest.count; i++) keys.items[keys.count++] = rest.items[i];
    return keys;
}

/* Keeps the rows whose row_number or rank is at most `last`, unless that is negative. */
static struct plan *first_rows(struct builder *builder, struct plan *input, struct column_list partition,
                               struct sort_keys order, const char *function, int64_t last, struct expr **out_number)
{
    struct plan window = {.kind = PLAN_WINDOW,
                          .keys = with_keys_first(builder, partition, order),
                          .partition_count = partition.count,
                          .calls = ARENA_NEW(builder->arena, struct plan_call),
                          .call_count = 1};
    *window.calls = (struct plan_call){{function_named(function), TYPE_INT8}, .result_count = 1};
    column_list_add(builder->arena, &window.produces, new_column(builder, TYPE_INT8));
    *out_number = expr_column(builder, window.produces.ids[0]);
    return plan_filter(builder, plan_make(builder, &window, input, NULL),
                       last >= 0 ? expr_compare(builder, COMPARE_LE, *out_number, integer(builder, last)) : NULL);
}

/* ---- lifting conditions out of a subquery ---- */

static bool lift_conditions(struct builder *builder, struct expr *filter, struct lifted *lifted)
{
    struct expr_list conditions = {0}, own = {0};
    struct column_set columns = lifted->plan->outputs;
    expr_split(builder, EXPR_AND, filter, &conditions);
    for (size_t i = 0; i < conditions.count; i++)
        if (column_set_within(conditions.items[i]->columns, columns)) expr_list_add(builder, &own, conditions.items[i]);
    if (own.count != 0) lifted->plan = plan_filter(builder, lifted->plan, expr_combine(builder, EXPR_AND, own));
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        if (column_set_within(condition->columns, columns)) continue;
        if (expr_comparison(condition) != COMPARE_EQ || expr_reads_clock(builder, condition)) return false;
        size_t inner = column_set_within(condition->args[0]->columns, columns) ? 0 : 1;
        if (!column_set_within(condition->args[inner]->columns, columns) ||
            column_set_overlaps(condition->args[1 - inner]->columns, columns))
            return false;
        column_list_add(builder->arena, &lifted->inner, compute(builder, &lifted->plan, condition->args[inner]));
        expr_list_add(builder, &lifted->outer, condition->args[1 - inner]);
    }
    return true;
}

/* The keys of a grouping come first among its columns. */
void subquery_add_keys(struct builder *builder, struct plan *plan, struct column_list inner)
{
    struct column_list keys = {0}, produces = {0};
    for (size_t i = 0; i < inner.count; i++)
        if (column_list_find(keys, inner.ids[i]) < 0) column_list_add(builder->arena, &keys, inner.ids[i]);
    plan->keys = with_keys_first(builder, keys, plan->keys);
    if (plan->kind == PLAN_WINDOW) plan->partition_count += keys.count;
    if (plan->kind != PLAN_AGGREGATE) return;
    column_list_add_all(builder->arena, &produces, keys.ids, keys.count);
    column_list_add_all(builder->arena, &produces, plan->produces.ids, plan->produces.count);
    plan->produces = produces;
}

bool subquery_lift(struct builder *builder, struct plan *plan, const struct plan *total, struct lifted *out)
{
    out->plan = plan;
    if (!builder_step(builder) || plan->outer.count == 0) return !builder->failed;
    bool is_join = plan->kind == PLAN_JOIN && (plan->join == JOIN_INNER || plan->join == JOIN_LEFT);
    bool groups = plan->kind == PLAN_WINDOW || plan->kind == PLAN_UNIQUE ||
                  (plan->kind == PLAN_AGGREGATE && (plan->keys.count != 0 || plan == total));
    if (!is_join && !groups && plan->kind != PLAN_FILTER && plan->kind != PLAN_MAP) return false;
    if (!subquery_lift(builder, plan->inputs[0], total, out)) return false;
    if (plan->kind == PLAN_FILTER) return lift_conditions(builder, plan->filter, out);
    struct plan *copy = plan_copy(builder, plan);
    struct expr *filter = is_join && plan->join == JOIN_INNER ? plan->filter : NULL;
    if (filter != NULL) copy->filter = NULL;
    if (groups) subquery_add_keys(builder, copy, out->inner);
    copy->inputs[0] = out->plan;
    plan_derive(builder, out->plan = copy);
    if (copy->outer.count != 0) return false;
    return filter == NULL || lift_conditions(builder, filter, out);
}

static bool lift(struct rewriting *r, struct plan *outer, struct plan *plan, const struct plan *total,
                 struct lifted *out)
{
    if (subquery_lift(r->builder, plan, total, out)) return true;
    *out = subquery_over_domain(r->builder, outer, plan, total);
    return !r->builder->failed;
}

/* ---- joining a subquery ---- */

/* Joins the rows of the subquery to those of *outer, and replaces `wanted` by columns that are NULL where there is no match. They
 * get new ids, so that a subquery can be joined several times. One without keys is joined on a constant. */
static void join_lifted(struct builder *builder, struct plan **outer, struct lifted lifted, struct column_list *wanted)
{
    struct plan renaming = {.kind = PLAN_APPEND};
    struct expr_list conditions = {0};
    if (lifted.inner.count == 0) {
        lifted = (struct lifted){lifted.plan};
        column_list_add(builder->arena, &lifted.inner, compute(builder, &lifted.plan, integer(builder, 0)));
        expr_list_add(builder, &lifted.outer, integer(builder, 0));
    }
    for (size_t i = 0; i < lifted.inner.count + wanted->count; i++) {
        int *id = i < lifted.inner.count ? &lifted.inner.ids[i] : &wanted->ids[i - lifted.inner.count];
        int renamed = builder_add_column(builder, builder->columns[*id]);
        expr_list_add(builder, &renaming.exprs, expr_column(builder, *id));
        column_list_add(builder->arena, &renaming.produces, renamed);
        if (i >= lifted.inner.count) {
            *id = renamed;
            continue;
        }
        struct expr *key = expr_column(builder, compute(builder, outer, lifted.outer.items[i]));
        struct expr *equality = expr_compare(builder, COMPARE_EQ, key, expr_column(builder, renamed));
        if (equality == NULL) {
            flow_refuse(builder, "a subquery that is compared by values of this type", NULL);
            return;
        }
        expr_list_add(builder, &conditions, equality);
    }
    *outer = plan_join(builder, JOIN_LEFT, *outer, plan_make(builder, &renaming, lifted.plan, NULL),
                       expr_combine(builder, EXPR_AND, conditions));
}

static struct expr *join_existence(struct builder *builder, struct plan **outer, struct lifted lifted)
{
    struct column_list keys = {0}, mark = {0};
    column_list_add_all(builder->arena, &keys, lifted.inner.ids, lifted.inner.count);
    column_list_add(builder->arena, &mark, compute(builder, &lifted.plan, integer(builder, 1)));
    column_list_add(builder->arena, &keys, mark.ids[0]);
    lifted.plan = plan_unique(builder, lifted.plan, keys);
    join_lifted(builder, outer, lifted, &mark);
    return expr_test(builder, EXPR_NOT, expr_test(builder, EXPR_IS_NULL, expr_column(builder, mark.ids[0])));
}

/* IN, or with SUBQUERY_ALL, NOT IN. With `only_true`, FALSE may stand for NULL. */
static struct expr *join_membership(struct builder *builder, struct plan **outer, const struct expr *expr,
                                    struct lifted lifted, bool only_true)
{
    const struct subquery *subquery = expr->subquery;
    bool is_in = subquery->kind == SUBQUERY_ANY;
    struct lifted matching = {lifted.plan}, nulls = lifted;
    column_list_add_all(builder->arena, &matching.inner, lifted.inner.ids, lifted.inner.count);
    expr_list_add_all(builder, &matching.outer, lifted.outer);
    for (size_t i = 0; i < subquery->operand_count; i++) {
        if (subquery->operators[i].function->comparison != (is_in ? COMPARE_EQ : COMPARE_NE))
            return flow_refuse(builder, "ANY or ALL with this operator", "Compare with min or max.");
        column_list_add(builder->arena, &matching.inner, subquery->results.ids[i]);
        expr_list_add(builder, &matching.outer, expr->args[i]);
    }
    struct expr *matches = join_existence(builder, outer, matching);
    if (only_true && is_in) return matches;
    if (subquery->operand_count != 1)
        return flow_refuse(builder, "IN of several values other than as a whole condition", "Use EXISTS.");
    nulls.plan = plan_filter(builder, nulls.plan,
                             expr_test(builder, EXPR_IS_NULL, expr_column(builder, subquery->results.ids[0])));
    struct expr *has_null = join_existence(builder, outer, nulls), *has_rows = join_existence(builder, outer, lifted);
    struct expr *is_unknown = expr_both(
        builder, EXPR_OR, has_null,
        expr_both(builder, EXPR_AND, has_rows, expr_test(builder, EXPR_IS_NULL, expr->args[0])));
    struct expr *cases[] = {matches, expr_constant(builder, TYPE_BOOL, value_bool(is_in)), is_unknown,
                            expr_constant(builder, TYPE_BOOL, value_null()),
                            expr_constant(builder, TYPE_BOOL, value_bool(!is_in))};
    return expr_node(builder, EXPR_CASE, TYPE_BOOL, cases, ARRAY_COUNT(cases));
}

struct substitution {
    struct column_list columns;
    struct expr_list values;
};

static struct expr *substitute(void *context, struct expr *expr)
{
    const struct substitution *s = context;
    int at = expr->kind == EXPR_COLUMN ? column_list_find(s->columns, expr->number) : -1;
    return at >= 0 ? s->values.items[at] : NULL;
}

struct expr *flow_substitute(struct builder *builder, struct expr *expr, struct column_list columns,
                             struct expr_list values)
{
    return expr_rewrite(builder, expr, substitute, &(struct substitution){columns, values});
}

struct expr *flow_inline_maps(struct builder *builder, const struct plan *top, int column)
{
    struct expr *value = expr_column(builder, column);
    for (; top->kind == PLAN_MAP; top = top->inputs[0])
        value = flow_substitute(builder, value, top->produces, top->exprs);
    return value;
}

struct expr_list subquery_join_total(struct builder *builder, struct plan **outer, const struct plan *total,
                                     struct lifted lifted)
{
    struct expr_list results = {0};
    struct column_list joined = {0};
    column_list_add_all(builder->arena, &joined, total->produces.ids, total->produces.count);
    join_lifted(builder, outer, lifted, &joined);
    for (size_t i = 0; i < joined.count; i++) {
        const struct function *function = total->calls[i].resolved.function;
        struct expr *either[] = {expr_column(builder, joined.ids[i]), integer(builder, 0)};
        bool counts = strcmp(function->name, "count") == 0 || strcmp(function->name, "regr_count") == 0;
        expr_list_add(builder, &results, counts ? expr_node(builder, EXPR_COALESCE, TYPE_INT8, either, 2) : either[0]);
    }
    return results;
}

/* What is computed from the aggregates is computed after the join, where counts of no rows become 0. */
static struct expr *join_total(struct rewriting *r, struct plan **outer, struct plan *top, struct plan *total,
                               int result)
{
    struct builder *builder = r->builder;
    struct lifted lifted = {0};
    struct expr *value = flow_inline_maps(builder, top, result);
    if (!lift(r, *outer, total, total, &lifted)) return NULL;
    return flow_substitute(builder, value, total->produces, subquery_join_total(builder, outer, total, lifted));
}

static bool check_first_row(struct call *call, const struct value *arguments, struct value *out)
{
    *out = value_bool(true);
    return arguments[0].null || arguments[0].i == 1 ||
           sql_fail(call->context->error, "21000", "more than one row returned by a subquery used as an expression");
}

static struct expr *join_scalar(struct rewriting *r, struct plan **outer, struct plan *plan, int result)
{
    static const struct function check = SQL_FUNCTION("is_first_row", check_first_row, TYPE_BOOL, (TYPE_INT8),
                                                      .flags = FUNCTION_TAKES_NULL);
    struct builder *builder = r->builder;
    struct plan *below = plan;
    struct lifted lifted = {0};
    struct column_list wanted = {0};
    struct expr *number;
    while (below->kind == PLAN_MAP) below = below->inputs[0];
    if (plan_is_total(below)) return join_total(r, outer, plan, below, result);
    if (!lift(r, *outer, plan, NULL, &lifted)) return NULL;
    lifted.plan = first_rows(builder, lifted.plan, lifted.inner, (struct sort_keys){0}, "row_number", 2, &number);
    column_list_add_all(builder->arena, &wanted, (int[]){result, number->number}, 2);
    join_lifted(builder, outer, lifted, &wanted);
    struct resolved_call call = {&check, TYPE_BOOL, arena_copy(builder->arena, check.parameters, sizeof(uint32_t))};
    number = expr_column(builder, wanted.ids[1]);
    *outer = plan_filter(builder, *outer, expr_call(builder, EXPR_CALL, &call, &number, 1));
    return expr_column(builder, wanted.ids[0]);
}

/* The value of a subquery such as (SELECT now() - interval '1 day'), which as a joined row would change in every epoch; or NULL. */
static struct expr *clock_value_of(struct builder *builder, const struct plan *plan, int result)
{
    const struct plan *below = plan;
    while (below->kind == PLAN_MAP) below = below->inputs[0];
    if (below->kind != PLAN_VALUES || !plan_is_function_item(below)) return NULL;
    struct expr *value = flow_inline_maps(builder, plan, result);
    return expr_reads_clock(builder, value) ? value : NULL;
}

struct joining {
    struct rewriting *rewriting;
    struct plan *outer;
    const struct expr *condition; /* a whole condition of a filter, or NULL */
};

static struct expr *join_subquery(void *context, struct expr *expr)
{
    struct joining *joining = context;
    struct builder *builder = joining->rewriting->builder;
    const struct subquery *subquery = expr->subquery;
    if (builder->failed || (expr->flags & EXPR_HAS_SUBQUERY) == 0) return expr;
    if (expr->kind != EXPR_SUBQUERY) return NULL;
    bool is_plain = subquery->kind != SUBQUERY_ARRAY && (expr->flags & EXPR_HAS_LOCAL) == 0;
    for (size_t i = 0; i < expr->arg_count; i++)
        is_plain = is_plain && (i < subquery->operand_count
                                    ? (expr->args[i]->flags & EXPR_HAS_SUBQUERY) == 0
                                    : expr->args[i]->kind == EXPR_COLUMN &&
                                          expr->args[i]->number == subquery->outer.ids[i - subquery->operand_count]);
    if (!is_plain) flow_refuse(builder, "a subquery in this form", "Write it as a join.");
    struct plan *plan = flow_rewrite(joining->rewriting, subquery->plan);
    struct lifted lifted = {0};
    struct expr *value = NULL;
    if (plan == NULL) return expr;
    if (subquery->kind == SUBQUERY_SCALAR && joining->condition != NULL)
        value = clock_value_of(builder, plan, subquery->results.ids[0]);
    if (value != NULL) return value;
    while (subquery->kind == SUBQUERY_EXISTS && plan->kind == PLAN_MAP) plan = plan->inputs[0];
    if (subquery->kind == SUBQUERY_SCALAR)
        value = join_scalar(joining->rewriting, &joining->outer, plan, subquery->results.ids[0]);
    else if (!lift(joining->rewriting, joining->outer, plan, NULL, &lifted)) return expr;
    else if (subquery->kind == SUBQUERY_EXISTS) value = join_existence(builder, &joining->outer, lifted);
    else value = join_membership(builder, &joining->outer, expr, lifted, expr == joining->condition);
    return value != NULL ? value : expr;
}

static struct plan *rewrite_filter(struct rewriting *r, struct plan *input, struct expr *filter)
{
    struct builder *builder = r->builder;
    struct expr_list conditions = {0};
    expr_split(builder, EXPR_AND, filter, &conditions);
    for (int has_subquery = 0; has_subquery <= 1; has_subquery++) {
        for (size_t i = 0; i < conditions.count; i++) {
            if (((conditions.items[i]->flags & EXPR_HAS_SUBQUERY) != 0) != has_subquery) continue;
            struct joining joining = {r, input, conditions.items[i]};
            struct expr *condition = expr_rewrite(builder, conditions.items[i], join_subquery, &joining);
            input = plan_filter(builder, joining.outer, condition);
        }
    }
    return input;
}

static void join_subqueries(void *context, struct expr **place)
{
    struct joining *joining = context;
    *place = expr_rewrite(joining->rewriting->builder, *place, join_subquery, joining);
}

/* ---- LIMIT and DISTINCT ON ---- */

/* The plan without the sort that gives it its order. DISTINCT keeps its sort, which says which rows it takes. */
static struct plan *take_order(struct builder *builder, struct plan *plan, struct sort_keys *out)
{
    if (plan->kind == PLAN_SORT) {
        *out = plan->keys;
        return plan->inputs[0];
    }
    if ((plan->kind != PLAN_MAP && plan->kind != PLAN_UNIQUE) || !builder_step(builder)) return plan;
    struct plan *input = take_order(builder, plan->inputs[0], out);
    return plan->kind == PLAN_UNIQUE ? plan : plan_make(builder, plan_copy(builder, plan), input, NULL);
}

static struct plan *rewrite_limit(struct rewriting *r, struct plan *plan)
{
    struct builder *builder = r->builder;
    struct expr *count = expr_simplify(builder, plan->exprs.items[0]), *number;
    struct expr *offset = expr_simplify(builder, plan->exprs.items[1]);
    struct sort_keys order = {0};
    if (count == NULL || offset == NULL || count->kind != EXPR_CONSTANT || offset->kind != EXPR_CONSTANT)
        return flow_refuse(builder, "a LIMIT or OFFSET that is not constant", NULL);
    int64_t skipped = offset->value.null ? 0 : offset->value.i, last = -1;
    if (skipped < 0 || (plan->keys.count != 0 && skipped != 0) ||
        (!count->value.null && (count->value.i < 0 || __builtin_add_overflow(count->value.i, skipped, &last))))
        return flow_refuse(builder, "this LIMIT or OFFSET", NULL);
    struct plan *input = flow_rewrite(r, take_order(builder, plan->inputs[0], &order));
    if (input == NULL) return NULL;
    r->drops_order |= order.count != 0;
    input = first_rows(builder, input, (struct column_list){0}, order, plan->keys.count != 0 ? "rank" : "row_number",
                       last, &number);
    return plan_filter(builder, input,
                       skipped != 0 ? expr_compare(builder, COMPARE_GT, number, integer(builder, skipped)) : NULL);
}

static struct plan *rewrite_first_of_each(struct rewriting *r, struct plan *plan)
{
    struct column_list keys = {0};
    struct expr *number;
    struct plan *sort = plan->inputs[0], *input = flow_rewrite(r, sort->inputs[0]);
    for (size_t k = 0; k < plan->keys.count; k++)
        column_list_add(r->builder->arena, &keys, plan->keys.items[k].column->number);
    r->drops_order = true;
    return input != NULL ? first_rows(r->builder, input, keys, sort->keys, "row_number", 1, &number) : NULL;
}

/* ---- the pass ---- */

static void note_subquery(void *context, struct expr **place)
{
    *(bool *)context |= ((*place)->flags & EXPR_HAS_SUBQUERY) != 0;
}

static struct plan *rewrite_subqueries(struct rewriting *r, struct plan *plan)
{
    struct builder *builder = r->builder;
    struct expr *filter = plan->filter;
    if (plan->kind == PLAN_FILTER) return rewrite_filter(r, plan->inputs[0], filter);
    if (plan->kind == PLAN_JOIN && plan->join == JOIN_INNER)
        return rewrite_filter(r, plan_join(builder, JOIN_INNER, plan->inputs[0], plan->inputs[1], NULL), filter);
    if (plan->kind != PLAN_MAP && plan->kind != PLAN_AGGREGATE)
        return flow_refuse(builder, "a subquery in this place", "Write it as a join.");
    struct joining joining = {r, plan->inputs[0]};
    plan_each_expr(plan, join_subqueries, &joining);
    return builder->failed ? NULL : plan_make(builder, plan, joining.outer, NULL);
}

/* An outer join does not keep its pairs, so it can't judge them again as time passes. A condition on the clock and on a side whose
 * rows are all kept therefore becomes a column of that side. */
static void compute_clock_conditions(struct builder *builder, struct plan *join)
{
    struct expr_list conditions = {0};
    bool changed = false;
    expr_split(builder, EXPR_AND, join->filter, &conditions);
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        size_t side = column_set_within(condition->columns, join->inputs[1]->outputs);
        if ((side == 1 && join->join != JOIN_FULL) ||
            !column_set_within(condition->columns, join->inputs[side]->outputs) ||
            !expr_reads_clock(builder, condition))
            continue;
        conditions.items[i] = expr_column(builder, compute(builder, &join->inputs[side], condition));
        changed = true;
    }
    if (changed) join->filter = expr_combine(builder, EXPR_AND, conditions);
}

/* With such a condition on both sides, a left join becomes a LATERAL subquery. */
static bool joins_by_clock(struct builder *builder, const struct plan *join)
{
    struct expr_list conditions = {0};
    if (join->join == JOIN_LEFT && join->filter != NULL) expr_split(builder, EXPR_AND, join->filter, &conditions);
    for (size_t i = 0; i < conditions.count; i++)
        if (expr_reads_clock(builder, conditions.items[i]) &&
            column_set_overlaps(conditions.items[i]->columns, join->inputs[0]->outputs))
            return true;
    return false;
}

static bool is_lateral(const struct plan *join)
{
    return column_set_overlaps(join->inputs[1]->outer, join->inputs[0]->outputs) &&
           !(join->join == JOIN_INNER && plan_is_function_item(join->inputs[1]));
}

static struct plan *rewrite_lateral(struct rewriting *r, const struct plan *join)
{
    struct builder *builder = r->builder;
    struct plan *left = join->inputs[0], *right = join->inputs[1];
    if (joins_by_clock(builder, join))
        return lateral_join(builder, JOIN_LEFT, left, plan_filter(builder, right, join->filter), NULL);
    if (join->join != JOIN_INNER || join->filter == NULL)
        return lateral_join(builder, join->join, left, right, join->filter);
    return rewrite_filter(r, lateral_join(builder, JOIN_INNER, left, right, NULL), join->filter);
}

struct plan *flow_rewrite(struct rewriting *r, struct plan *plan)
{
    struct builder *builder = r->builder;
    bool has_subquery = false, is_first_of_each = plan->kind == PLAN_UNIQUE && plan->inputs[0]->kind == PLAN_SORT;
    if (!builder_step(builder)) return NULL;
    struct plan *live_rows = cql_filter_without_clock(builder, plan);
    if (live_rows != NULL) {
        r->cql_scans = arena_grow(builder->arena, (void *)r->cql_scans, r->cql_scan_count, sizeof(void *));
        r->cql_scans[r->cql_scan_count++] = plan->inputs[0]->scan;
        return live_rows;
    }
    plan_each_expr(plan, note_subquery, &has_subquery);
    if (plan->kind == PLAN_LIMIT) return rewrite_limit(r, plan);
    if (is_first_of_each) return rewrite_first_of_each(r, plan);
    if (plan->kind == PLAN_CTE_SCAN && plan->cte->finished == NULL && !plan->cte->modifies) {
        plan->cte->finished = plan->cte->plan; /* marks it as rewritten */
        plan->cte->plan = flow_rewrite(r, plan->cte->plan);
    }
    plan = plan_copy(builder, plan);
    if (plan->kind == PLAN_WINDOW && plan->keys.count != 0) plan->inputs[0] = plan->inputs[0]->inputs[0];
    for (size_t i = 0; i < plan->input_count && !builder->failed; i++)
        plan->inputs[i] = flow_rewrite(r, plan->inputs[i]);
    if (builder->failed) return NULL;
    if (plan->kind == PLAN_JOIN && plan->join != JOIN_INNER && plan->filter != NULL)
        compute_clock_conditions(builder, plan);
    plan_derive(builder, plan);
    if (plan->kind == PLAN_JOIN && (is_lateral(plan) || joins_by_clock(builder, plan))) plan = rewrite_lateral(r, plan);
    else if (has_subquery) plan = rewrite_subqueries(r, plan);
    return builder->failed ? NULL : plan;
}
