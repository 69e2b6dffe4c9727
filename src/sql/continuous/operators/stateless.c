/* stateless.c - operators that treat each row by itself: filters, computed columns, UNION ALL and set-returning functions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/operators/dataflow_internal.h"

/* ---- filters ---- */

struct filter_operator {
    struct flow_operator base;
    struct flow_expr condition;
    struct column_set kept;
};

static bool push_filter(struct flow_operator *op, size_t side, const struct delta *delta)
{
    const struct filter_operator *filter = (struct filter_operator *)op;
    uint32_t *rows;
    size_t count;
    return flow_select(op, &filter->condition, &delta->rows, &rows, &count) &&
           flow_push_some(op, delta, filter->kept, rows, count);
}

struct flow_operator *flow_filter(struct flow_operator *input, struct flow_expr condition, struct column_set kept)
{
    static const struct flow_class class = {.push = push_filter};
    struct filter_operator *filter = flow_add_operator(input->flow, &class, sizeof *filter, &input, 1);
    flow_inherit(&filter->base, input);
    filter->base.place = FLOW_ANYWHERE;
    filter->base.carries_origins = true;
    filter->condition = condition;
    filter->kept = kept;
    return &filter->base;
}

/* ---- computed columns ---- */

struct map_operator {
    struct flow_operator base;
    const struct flow_expr *exprs;
    struct column_list produced;
};

static bool push_map(struct flow_operator *op, size_t side, const struct delta *delta)
{
    const struct map_operator *map = (struct map_operator *)op;
    const struct value **columns = flow_columns(op, delta);
    for (size_t i = 0; i < map->produced.count; i++)
        if (!flow_eval(op, &map->exprs[i], 1, &delta->rows, &columns[map->produced.ids[i]])) return false;
    return flow_push(op, &(struct delta){{columns, delta->rows.count}, delta->weights, delta->stamps, delta->origins});
}

struct flow_operator *flow_map(struct flow_operator *input, const struct flow_expr *exprs, struct column_list produced)
{
    static const struct flow_class class = {.push = push_map};
    struct map_operator *map = flow_add_operator(input->flow, &class, sizeof *map, &input, 1);
    flow_inherit(&map->base, input);
    map->base.place = FLOW_ANYWHERE;
    map->base.carries_origins = true;
    map->exprs = exprs;
    map->produced = produced;
    return &map->base;
}

const struct flow_expr *flow_map_expr(const struct flow_operator *op, int column)
{
    if (op->class->push != push_map) return NULL;
    const struct map_operator *map = (const struct map_operator *)op;
    int at = column_list_find(map->produced, column);
    return at >= 0 ? &map->exprs[at] : NULL;
}

/* ---- UNION ALL; with one input, it gives new ids to the columns of a WITH query ---- */

struct union_operator {
    struct flow_operator base;
    const struct column_list *renamed;
    struct column_list produced;
};

static bool push_union(struct flow_operator *op, size_t side, const struct delta *delta)
{
    const struct union_operator *all = (struct union_operator *)op;
    const struct value **columns = flow_columns(op, NULL);
    for (size_t c = 0; c < all->produced.count; c++)
        columns[all->produced.ids[c]] = delta->rows.columns[all->renamed[side].ids[c]];
    return flow_push(op, &(struct delta){{columns, delta->rows.count}, delta->weights, delta->stamps, delta->origins});
}

struct flow_operator *flow_union(struct flow_operator *const *inputs, size_t count, const struct column_list *renamed,
                                 struct column_list produced)
{
    static const struct flow_class class = {.push = push_union};
    struct union_operator *all = flow_add_operator(inputs[0]->flow, &class, sizeof *all, inputs, count);
    all->base.place = FLOW_ANYWHERE;
    all->base.carries_origins = true;
    all->renamed = renamed;
    all->produced = produced;
    all->base.in_stream_order = count == 1 && inputs[0]->in_stream_order;
    all->base.append_only = true;
    for (size_t i = 0; i < count; i++) all->base.append_only = all->base.append_only && inputs[i]->append_only;
    return &all->base;
}

int flow_union_column(const struct flow_operator *op, size_t side, int column)
{
    if (op->class->push != push_union) return -1;
    const struct union_operator *all = (const struct union_operator *)op;
    int at = column_list_find(all->produced, column);
    return at >= 0 ? all->renamed[side].ids[at] : -1;
}

/* ---- set-returning functions, side by side ---- */

struct running_set {
    const struct flow_call *plan;
    struct call call;
    struct set_state state;
    const struct value **columns; /* of its arguments */
    struct value *arguments;
};

struct expand_operator {
    struct flow_operator base;
    struct running_set *sets;
    size_t set_count;
    struct column_list kept; /* the first of base.row_columns */
    struct arena row_arena;
    struct sql_context context;
};

static void begin_set(struct running_set *set, size_t row)
{
    set->state = (struct set_state){0};
    for (size_t a = 0; a < set->plan->argument_count; a++) {
        set->arguments[a] = set->columns[a][row];
        if (set->arguments[a].null && (set->call.function->flags & FUNCTION_TAKES_NULL) == 0) set->state.done = true;
    }
}

/* `row` has the columns that are kept, and room for the others. */
static bool expand_row(struct expand_operator *expand, struct value *row, int64_t weight)
{
    const struct value *end = row + expand->base.row_columns.count;
    for (int64_t ordinal = 1;; ordinal++) {
        struct value *results = row + expand->kept.count;
        bool has_row = expand->set_count == 0 && ordinal == 1;
        for (struct running_set *set = expand->sets; set < expand->sets + expand->set_count; set++) {
            if (!set->state.done && !set->call.function->next(&set->call, set->arguments, &set->state, results))
                return flow_defer_row(&expand->base, &(struct delta){{NULL, 1}, &weight, NULL, &expand->base.origin});
            has_row = has_row || !set->state.done;
            for (size_t c = 0; set->state.done && c < set->plan->result_count; c++) results[c] = value_null();
            results += set->plan->result_count;
        }
        if (!has_row) return true;
        if (results < end) *results = value_int(ordinal);
        if (!arena_check(&expand->row_arena, 0, expand->context.error) || !flow_emit(&expand->base, row, weight))
            return false;
    }
}

static bool push_expand(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct expand_operator *expand = (struct expand_operator *)op;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->row_columns.count);
    for (struct running_set *set = expand->sets; set < expand->sets + expand->set_count; set++)
        if (!flow_eval(op, set->plan->args, set->plan->argument_count, &delta->rows, set->columns)) return false;
    for (size_t r = 0; r < delta->rows.count; r++) {
        if (expand->row_arena.bytes != 0) arena_reset(&expand->row_arena);
        flow_read_row(delta, expand->kept, r, row);
        op->stamp = delta_stamp(delta, r);
        op->origin = delta_origin(delta, r);
        for (size_t i = 0; i < expand->set_count; i++) begin_set(&expand->sets[i], r);
        if (!expand_row(expand, row, delta->weights[r])) return false;
    }
    return flow_emit_rest(op);
}

static void deinit_expand(struct flow_operator *op) { arena_deinit(&((struct expand_operator *)op)->row_arena); }

struct flow_operator *flow_expand(struct flow_operator *input, const struct flow_call *calls, size_t call_count,
                                  struct column_list produced, struct column_set kept)
{
    static const struct flow_class class = {.push = push_expand, .deinit = deinit_expand};
    struct dataflow *flow = input->flow;
    struct expand_operator *expand = flow_add_operator(flow, &class, sizeof *expand, &input, 1);
    flow_inherit(&expand->base, input);
    expand->base.place = FLOW_ANYWHERE;
    expand->base.carries_origins = true;
    expand->base.is_unique = false;
    arena_init(&expand->row_arena, sql_txn_query_settings(flow->state.txn)->memory_bytes_max);
    expand->context = flow_context(flow, &expand->row_arena);
    column_list_add_all(&flow->arena, &expand->kept, kept.ids, kept.count);
    column_list_add_all(&flow->arena, &expand->base.row_columns, kept.ids, kept.count);
    column_list_add_all(&flow->arena, &expand->base.row_columns, produced.ids, produced.count);
    expand->sets = ARENA_ARRAY(&flow->arena, struct running_set, call_count);
    expand->set_count = call_count;
    for (size_t i = 0; i < call_count; i++) {
        const struct resolved_call *resolved = &calls[i].resolved;
        size_t count = calls[i].argument_count;
        expand->sets[i] = (struct running_set){.plan = &calls[i],
                                               .call = {&expand->context, resolved->function, resolved->argument_types,
                                                        count, resolved->result_type, &flow->arena, &expand->row_arena},
                                               .columns = ARENA_ARRAY(&flow->arena, const struct value *, count),
                                               .arguments = ARENA_ARRAY(&flow->arena, struct value, count)};
    }
    return &expand->base;
}
