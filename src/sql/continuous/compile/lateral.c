/* lateral.c - LATERAL as plain joins.
 * SPDX-License-Identifier: Apache-2.0
 *
 * There are three ways, and the cheapest that fits is taken:
 *
 * 1. An operator that treats each row by itself moves above the join, where it has the left side's columns.
 * 2. A subquery that uses those columns only in equalities is computed for all their values at once, as in rewrite.c.
 * 3. Any other is computed over its domain: the distinct values that those columns have. They are packed into one key, which is never
 *    NULL, and which becomes a key of each grouping and window. The result is joined on that key. The domain comes from a second copy of
 *    the left side's operators, and has the same column ids, so these are hidden before the join. */
#include "sql/continuous/compile/join_order.h"
#include "sql/continuous/compile/rewrite_internal.h"

static struct plan *apply(struct builder *builder, struct plan *left, struct plan *right);

static bool is_correlated(const struct plan *left, const struct plan *right)
{
    return column_set_overlaps(right->outer, left->outputs);
}

static bool treats_rows_singly(const struct plan *plan)
{
    return plan->kind == PLAN_FILTER || plan->kind == PLAN_MAP ||
           (plan->kind == PLAN_EXPAND && !plan_reads_collection(plan));
}

static struct plan *with_input(struct builder *builder, const struct plan *plan, struct plan *input)
{
    return plan_make(builder, plan_copy(builder, plan), input, NULL);
}

static int new_column(struct builder *builder, uint32_t type)
{
    return builder_add_column(builder, (struct column_info){.type = type, .typmod = -1});
}

static struct expr *integer(struct builder *builder, size_t number)
{
    return expr_constant(builder, TYPE_INT4, value_int((int64_t)number));
}

/* ---- domains ---- */

struct domain {
    struct plan *rows;
    struct column_set columns;
    struct expr *packed; /* the key, from those columns */
    int key;
};

/* Appends a value to a key. */
static bool pack_value(struct call *call, const struct value *arguments, struct value *out)
{
    struct buf key = {0}, value = {0};
    value_encode(call->argument_types[1], arguments[1], &value);
    buf_put_bytes(&key, value_view(arguments[0]));
    buf_put_lp(&key, buf_view(&value));
    *out = value_copy(call->context->arena, value_bytes(buf_view(&key)));
    buf_deinit(&key);
    buf_deinit(&value);
    return true;
}

/* The value at a position of a key. */
static bool unpack_value(struct call *call, const struct value *arguments, struct value *out)
{
    struct reader key = reader_of(value_view(arguments[0]));
    for (int64_t i = 0; i < arguments[1].i; i++) reader_lp(&key);
    struct reader value = reader_of(reader_lp(&key));
    return value_decode(call->context->arena, call->result_type, &value, out) ||
           sql_fail(call->context->error, "XX001", "the stored key of a LATERAL subquery can't be read");
}

static struct expr *call_on_key(struct builder *builder, const struct function *function, uint32_t type,
                                struct expr *key, struct expr *other)
{
    const uint32_t types[] = {TYPE_BYTEA, other->type};
    struct resolved_call call = {function, type, arena_copy(builder->arena, types, sizeof types)};
    return expr_call(builder, EXPR_CALL, &call, (struct expr *[]){key, other}, 2);
}

/* Adds the domain's columns to rows that have only its key. */
static struct plan *unpack(struct builder *builder, const struct domain *domain, struct plan *input)
{
    static const struct function function = SQL_FUNCTION("unpack_value", unpack_value, TYPE_ANYELEMENT,
                                                         (TYPE_BYTEA, TYPE_INT4));
    struct plan_mapper mapper = {builder, input};
    column_list_add_all(builder->arena, &mapper.produces, domain->columns.ids, domain->columns.count);
    for (size_t i = 0; i < domain->columns.count; i++) {
        uint32_t type = builder->columns[domain->columns.ids[i]].type;
        expr_list_add(builder, &mapper.exprs,
                      call_on_key(builder, &function, type, expr_column(builder, domain->key), integer(builder, i)));
    }
    return plan_mapper_finish(&mapper);
}

static struct domain make_domain(struct builder *builder, struct plan *left, const struct plan *right)
{
    static const struct function pack = SQL_FUNCTION("pack_value", pack_value, TYPE_BYTEA,
                                                     (TYPE_BYTEA, TYPE_ANYELEMENT), .flags = FUNCTION_TAKES_NULL);
    struct domain domain = {.packed = expr_constant(builder, TYPE_BYTEA, value_string(""))};
    struct plan distinct = {.kind = PLAN_AGGREGATE};
    domain.columns = column_set_minus(builder->arena, right->outer,
                                      column_set_minus(builder->arena, right->outer, left->outputs));
    /* These keep all rows of their first input, so the copy can do without them. */
    while ((left->kind == PLAN_MAP || (left->kind == PLAN_JOIN && left->join == JOIN_LEFT)) &&
           column_set_within(domain.columns, left->inputs[0]->outputs))
        left = left->inputs[0];
    for (size_t i = 0; i < domain.columns.count; i++)
        domain.packed = call_on_key(builder, &pack, TYPE_BYTEA, domain.packed,
                                    expr_column(builder, domain.columns.ids[i]));
    struct plan_mapper mapper = {builder, left};
    domain.key = plan_mapper_add(&mapper, domain.packed, NULL);
    subquery_add_keys(builder, &distinct, mapper.produces);
    domain.rows = unpack(builder, &domain, plan_make(builder, &distinct, plan_mapper_finish(&mapper), NULL));
    return domain;
}

/* Leaves only the domain's key and these columns. */
static struct plan *hide_domain(struct builder *builder, const struct domain *domain, struct plan *input,
                                struct column_set shown)
{
    struct plan hiding = {.kind = PLAN_APPEND};
    column_list_add(builder->arena, &hiding.produces, domain->key);
    column_list_add_all(builder->arena, &hiding.produces, shown.ids, shown.count);
    for (size_t i = 0; i < hiding.produces.count; i++)
        expr_list_add(builder, &hiding.exprs, expr_column(builder, hiding.produces.ids[i]));
    return plan_make(builder, &hiding, input, NULL);
}

static struct plan *over_domain(struct builder *builder, const struct domain *domain, struct plan *plan,
                                const struct plan *total);

static struct plan *sets_over_domain(struct builder *builder, const struct domain *domain, const struct plan *plan)
{
    struct plan *copy = plan_copy(builder, plan);
    size_t width = plan->produces.count;
    copy->exprs = (struct expr_list){0};
    copy->produces = (struct column_list){0};
    column_list_add_all(builder->arena, &copy->produces, plan->produces.ids, width);
    column_list_add(builder->arena, &copy->produces, domain->key);
    for (size_t i = 0; i < plan->input_count; i++) {
        copy->inputs[i] = over_domain(builder, domain, plan->inputs[i], NULL);
        for (size_t k = 0; k < width; k++) expr_list_add(builder, &copy->exprs, plan->exprs.items[i * width + k]);
        expr_list_add(builder, &copy->exprs, expr_column(builder, domain->key));
    }
    plan_derive(builder, copy);
    return unpack(builder, domain, copy);
}

/* The plan's rows for each row of the domain, with the domain's key and columns. `total` is as for subquery_lift. */
static struct plan *over_domain(struct builder *builder, const struct domain *domain, struct plan *plan,
                                const struct plan *total)
{
    if (!builder_step(builder)) return plan;
    if (!is_correlated(domain->rows, plan) || (plan_is_total(plan) && plan != total))
        return apply(builder, domain->rows, plan);
    if (treats_rows_singly(plan)) return with_input(builder, plan, over_domain(builder, domain, plan->inputs[0], NULL));
    if (plan->kind == PLAN_APPEND || plan->kind == PLAN_INTERSECT || plan->kind == PLAN_EXCEPT)
        return sets_over_domain(builder, domain, plan);
    if (plan->kind != PLAN_WINDOW && plan->kind != PLAN_UNIQUE && plan->kind != PLAN_AGGREGATE)
        return apply(builder, domain->rows, plan);
    struct plan *copy = plan_copy(builder, plan);
    subquery_add_keys(builder, copy, (struct column_list){(int[]){domain->key}, 1});
    copy = plan_make(builder, copy, over_domain(builder, domain, plan->inputs[0], NULL), NULL);
    if (plan->kind == PLAN_WINDOW) return copy;
    return unpack(builder, domain,
                  plan->kind == PLAN_UNIQUE ? hide_domain(builder, domain, copy, plan->outputs) : copy);
}

struct lifted subquery_over_domain(struct builder *builder, struct plan *left, struct plan *right,
                                   const struct plan *total)
{
    struct domain domain = make_domain(builder, left, right);
    struct lifted lifted = {hide_domain(builder, &domain, over_domain(builder, &domain, right, total), right->outputs)};
    column_list_add(builder->arena, &lifted.inner, domain.key);
    expr_list_add(builder, &lifted.outer, domain.packed);
    return lifted;
}

/* ---- joins ---- */

static struct expr *equality_at(struct builder *builder, struct lifted lifted, size_t position)
{
    return expr_compare(builder, COMPARE_EQ, lifted.outer.items[position],
                        expr_column(builder, lifted.inner.ids[position]));
}

/* The second way, or else the third. */
static struct lifted separate(struct builder *builder, struct plan *left, struct plan *right, const struct plan *total)
{
    struct lifted lifted = {0};
    bool fits = subquery_lift(builder, right, total, &lifted);
    for (size_t i = 0; fits && i < lifted.inner.count; i++) fits = equality_at(builder, lifted, i) != NULL;
    return fits ? lifted : subquery_over_domain(builder, left, right, total);
}

static struct plan *join_separated(struct builder *builder, enum join_kind kind, struct plan *left, struct plan *right,
                                   struct expr *condition)
{
    struct lifted lifted = separate(builder, left, right, NULL);
    struct expr_list conditions = {0};
    if (builder->failed) return left;
    for (size_t i = 0; i < lifted.inner.count; i++)
        expr_list_add(builder, &conditions, equality_at(builder, lifted, i));
    if (condition != NULL) expr_list_add(builder, &conditions, condition);
    return plan_join(builder, kind, left, lifted.plan, expr_combine(builder, EXPR_AND, conditions));
}

static struct plan *apply_total(struct builder *builder, struct plan *left, struct plan *total)
{
    struct plan_mapper results = {builder, left, .produces = total->produces};
    results.exprs = subquery_join_total(builder, &results.input, total, separate(builder, left, total, total));
    return plan_mapper_finish(&results);
}

/* Repeats each left row with the numbers of the rows of VALUES, and chooses the expressions by that number. */
static struct plan *apply_values(struct builder *builder, struct plan *left, const struct plan *values)
{
    struct plan_call *series = ARENA_NEW(builder->arena, struct plan_call);
    struct plan numbers = {.kind = PLAN_EXPAND, .calls = series, .call_count = 1};
    size_t width = values->produces.count;
    *series = (struct plan_call){.argument_count = 2, .result_count = 1};
    builder->failed |= !function_resolve(&builder->context, "generate_series", (uint32_t[]){TYPE_INT4, TYPE_INT4}, 2,
                                         &series->resolved);
    expr_list_add(builder, &series->args, integer(builder, 0));
    expr_list_add(builder, &series->args, integer(builder, values->row_count - 1));
    column_list_add(builder->arena, &numbers.produces, new_column(builder, TYPE_INT4));
    struct plan_mapper chosen = {builder, plan_make(builder, &numbers, left, NULL), .produces = values->produces};
    for (size_t c = 0; c < width; c++) {
        uint32_t type = builder->columns[values->produces.ids[c]].type;
        struct expr_list cases = {0};
        for (size_t r = 0; r < values->row_count && builder_step(builder); r++) {
            expr_list_add(
                builder, &cases,
                expr_compare(builder, COMPARE_EQ, expr_column(builder, numbers.produces.ids[0]), integer(builder, r)));
            expr_list_add(builder, &cases, values->exprs.items[r * width + c]);
        }
        expr_list_add(builder, &cases, expr_constant(builder, type, value_null()));
        expr_list_add(builder, &chosen.exprs, expr_node(builder, EXPR_CASE, type, cases.items, cases.count));
    }
    return plan_mapper_finish(&chosen);
}

static struct plan *inline_cte(struct builder *builder, const struct plan *scan)
{
    struct plan renaming = {.kind = PLAN_APPEND, .produces = scan->produces};
    for (size_t i = 0; i < scan->produces.count; i++)
        expr_list_add(builder, &renaming.exprs, expr_column(builder, scan->cte->results.ids[i]));
    return plan_make(builder, &renaming, scan->cte->plan, NULL);
}

/* The inner join without a condition. */
static struct plan *apply(struct builder *builder, struct plan *left, struct plan *right)
{
    if (!builder_step(builder)) return left;
    if (!is_correlated(left, right) || plan_is_function_item(right))
        return plan_join(builder, JOIN_INNER, left, right, NULL);
    if (right->kind == PLAN_FILTER && right->inputs[0]->kind == PLAN_WINDOW && is_correlated(left, right->inputs[0]))
        return join_separated(builder, JOIN_INNER, left, right,
                              NULL); /* a window is cheaper if its limit stays with it */
    if (treats_rows_singly(right) || right->kind == PLAN_SORT)
        return with_input(builder, right, apply(builder, left, right->inputs[0]));
    if (plan_is_total(right)) return apply_total(builder, left, right);
    switch (right->kind) {
    case PLAN_VALUES: return apply_values(builder, left, right);
    case PLAN_CTE_SCAN: return apply(builder, left, inline_cte(builder, right));
    case PLAN_WINDOW:
    case PLAN_UNIQUE:
    case PLAN_AGGREGATE:
    case PLAN_APPEND:
    case PLAN_INTERSECT:
    case PLAN_EXCEPT: return join_separated(builder, JOIN_INNER, left, right, NULL);
    default: break;
    }
    if (right->kind == PLAN_JOIN && right->join != JOIN_FULL)
        return lateral_join(builder, right->join, apply(builder, left, right->inputs[0]), right->inputs[1],
                            right->filter);
    flow_refuse(builder, "a column of an outer query inside a full join, a recursive query or the name of a collection",
                NULL);
    return left;
}

static bool has_one_row(const struct plan *plan)
{
    while (plan->kind == PLAN_MAP) plan = plan->inputs[0];
    return plan_is_total(plan) || (plan->kind == PLAN_VALUES && plan->row_count == 1);
}

struct plan *lateral_join(struct builder *builder, enum join_kind kind, struct plan *left, struct plan *right,
                          struct expr *condition)
{
    bool is_always_true = condition == NULL || (condition->kind == EXPR_CONSTANT && value_is_true(condition->value));
    if (!is_correlated(left, right)) return plan_join(builder, kind, left, right, condition);
    if (kind == JOIN_INNER || (is_always_true && has_one_row(right)))
        return plan_filter(builder, apply(builder, left, right), is_always_true ? NULL : condition);
    return join_separated(builder, kind, left, right, is_always_true ? NULL : condition);
}
