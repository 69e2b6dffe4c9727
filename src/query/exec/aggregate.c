/* aggregate.c - GROUP BY and aggregates, by hashing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A group is a row of a table: its keys, with grouping sets the number of its set, and the states of its aggregates.
 * An aggregate with DISTINCT or ORDER BY first collects its arguments, and takes them in when the input has ended. */
#include "query/exec/exec_internal.h"

struct running_aggregate {
    const struct plan_call *plan;
    struct call call;
    size_t state_slot;
    struct row_table *collected; /* the group's number, the arguments, the sort keys; or NULL */
};

struct aggregate_state {
    struct exec_operator base;
    struct row_table *groups;
    struct running_aggregate *aggregates;
    struct sql_context context;
    size_t position;
};

static void set_up(struct aggregate_state *state)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    size_t key_count = plan->keys.count + (plan->grouping_sets != NULL), width = key_count;
    state->aggregates = ARENA_ARRAY(op->execution->arena, struct running_aggregate, plan->call_count);
    for (size_t i = 0; i < plan->call_count; i++) {
        const struct plan_call *call = &plan->calls[i];
        struct running_aggregate *aggregate = &state->aggregates[i];
        *aggregate = (struct running_aggregate){call,
                                                {&state->context, call->resolved.function,
                                                 call->resolved.argument_types, call->argument_count,
                                                 call->resolved.result_type, op->execution->arena},
                                                width};
        width += call->resolved.function->aggregate->state_count;
        if (!call->distinct && call->args.count == call->argument_count) continue;
        aggregate->collected = row_table_new(op->execution, 1 + call->args.count,
                                             call->distinct ? 1 + call->argument_count : 0);
        for (size_t k = 0; k < aggregate->collected->key_count; k++)
            row_table_set_key(aggregate->collected, k, k == 0 ? TYPE_INT8 : call->args.items[k - 1]->type);
    }
    state->groups = row_table_new(op->execution, width, key_count);
    for (size_t k = 0; k < key_count; k++)
        row_table_set_key(state->groups, k, k < plan->keys.count ? plan->keys.items[k].column->type : TYPE_INT4);
    for (size_t i = 0; i < plan->call_count; i++) state->aggregates[i].call.state_arena = &state->groups->arena;
}

static bool set_has_key(const struct plan *plan, size_t set, size_t key)
{
    return plan->grouping_sets == NULL || plan->grouping_sets[set * plan->keys.count + key];
}

/* `row` has room for a whole group, and its states are zero. `in` may be NULL if the set has no keys. */
static uint32_t find_group(struct aggregate_state *state, size_t set, const struct batch *in, size_t at,
                           struct value *row)
{
    const struct plan *plan = state->base.plan;
    for (size_t k = 0; k < plan->keys.count; k++)
        row[k] = in != NULL && set_has_key(plan, set, k) ? in->columns[plan->keys.items[k].column->slot][at]
                                                         : value_null();
    if (plan->grouping_sets != NULL) row[plan->keys.count] = value_int((int64_t)set + 1);
    uint32_t hash = row_table_hash(state->groups, row), group = row_table_find(state->groups, row, hash, NO_ROW);
    if (group != NO_ROW) return group;
    row_table_add(state->groups, row, hash);
    return (uint32_t)state->groups->count - 1;
}

static bool step(struct aggregate_state *state, struct running_aggregate *aggregate, uint32_t group,
                 const struct value *arguments)
{
    return aggregate->call.function->aggregate->step(&aggregate->call,
                                                     state->groups->rows[group] + aggregate->state_slot, arguments);
}

/* groups[set * in->count + row] is the group of a row in a set. */
static bool accumulate(struct aggregate_state *state, struct running_aggregate *aggregate, const struct batch *in,
                       const uint32_t *groups)
{
    struct exec_operator *op = &state->base;
    const struct plan_call *call = aggregate->plan;
    struct batch rows = *in;
    uint32_t *selected = NULL;
    if (call->filter != NULL) {
        size_t width = op->plan->inputs[0]->layout.count;
        if (!expr_select(exec_evaluator(op), call->filter, in, &op->scratch, &selected, &rows.count)) return false;
        if (rows.count == 0) return true;
        rows.columns = ARENA_ARRAY(&op->scratch, const struct value *, width);
        batch_gather(&op->scratch, in->columns, width, selected, rows.count, rows.columns);
    }
    const struct value **args = ARENA_ARRAY(&op->scratch, const struct value *, call->args.count);
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, 1 + call->args.count);
    if (!expr_eval_all(exec_evaluator(op), call->args.items, call->args.count, &rows, &op->scratch, args)) return false;
    size_t skips_null = call->resolved.function->flags & FUNCTION_TAKES_NULL ? 0 : call->argument_count;
    for (size_t r = 0; r < rows.count; r++) {
        bool skipped = false, added;
        batch_read_row(args, call->args.count, r, row + 1);
        for (size_t a = 0; a < skips_null; a++) skipped |= row[1 + a].null;
        for (size_t set = 0; set < op->plan->set_count && !skipped; set++) {
            uint32_t group = groups[set * in->count + (selected != NULL ? selected[r] : r)];
            row[0] = value_int(group);
            if (call->distinct) row_table_intern(aggregate->collected, row, &added);
            else if (aggregate->collected != NULL) row_table_add(aggregate->collected, row, 0);
            else if (!step(state, aggregate, group, row + 1)) return false;
        }
    }
    return (aggregate->collected == NULL || row_table_check_memory(aggregate->collected)) &&
           evaluator_work(exec_evaluator(op), rows.count * op->plan->set_count);
}

static bool take_collected(struct aggregate_state *state, struct running_aggregate *aggregate)
{
    struct exec_operator *op = &state->base;
    const struct plan_call *call = aggregate->plan;
    size_t key_count = call->args.count - call->argument_count;
    struct row_order *order = ARENA_ARRAY(&op->scratch, struct row_order, key_count);
    for (size_t k = 0; k < key_count; k++) {
        size_t arg = call->argument_count + k;
        order[k] = (struct row_order){(int)arg + 1, type_representation(call->args.items[arg]->type),
                                      call->order[k].descending, call->order[k].nulls_first};
    }
    if (key_count != 0 && !row_table_sort(aggregate->collected, order, key_count)) return false;
    for (size_t r = 0; r < aggregate->collected->count; r++) {
        const struct value *row = aggregate->collected->rows[r];
        if (!step(state, aggregate, (uint32_t)row[0].i, row + 1) || !evaluator_work(exec_evaluator(op), 1))
            return false;
        if (r % BATCH_ROWS != BATCH_ROWS - 1) continue;
        arena_reset(&op->scratch);
        if (!row_table_check_memory(state->groups)) return false;
    }
    row_table_clear(aggregate->collected);
    return true;
}

static bool consume(struct aggregate_state *state, const struct batch *in)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    uint32_t *groups = ARENA_ARRAY(&op->scratch, uint32_t, plan->set_count * in->count);
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, state->groups->width);
    for (size_t set = 0; set < plan->set_count && state->groups->key_count != 0; set++) {
        for (size_t r = 0; r < in->count; r++) groups[set * in->count + r] = find_group(state, set, in, r, row);
        if (!evaluator_work(exec_evaluator(op), in->count) || !row_table_check_memory(state->groups)) return false;
    }
    for (size_t i = 0; i < plan->call_count; i++)
        if (!accumulate(state, &state->aggregates[i], in, groups)) return false;
    return row_table_check_memory(state->groups);
}

static bool aggregate_start(struct exec_operator *op)
{
    struct aggregate_state *state = (struct aggregate_state *)op;
    const struct plan *plan = op->plan;
    if (state->groups == NULL) set_up(state);
    row_table_clear(state->groups);
    state->position = 0;
    state->context = exec_context(op, &op->scratch);
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, state->groups->width);
    for (size_t set = 0; set < plan->set_count;
         set++) { /* a set without keys has its group even if there are no rows */
        size_t k = 0;
        while (k < plan->keys.count && !set_has_key(plan, set, k)) k++;
        if (k == plan->keys.count) find_group(state, set, NULL, 0, row);
    }
    for (;;) {
        struct batch in;
        arena_reset(&op->scratch);
        if (!exec_input(op, 0, BATCH_ROWS, &in)) return false;
        if (in.count == 0) break;
        if (!consume(state, &in)) return false;
    }
    for (size_t i = 0; i < plan->call_count; i++)
        if (state->aggregates[i].collected != NULL && !take_collected(state, &state->aggregates[i])) return false;
    return true;
}

static bool aggregate_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct aggregate_state *state = (struct aggregate_state *)op;
    const struct plan *plan = op->plan;
    size_t count = out->count = MIN(wanted, state->groups->count - state->position);
    struct value *values = batch_allocate(&op->scratch, out->columns, plan->width, count);
    state->context = exec_context(op, &op->scratch);
    for (size_t r = 0; r < count; r++) {
        const struct value *group = state->groups->rows[state->position++];
        for (size_t k = 0; k < plan->keys.count; k++) values[k * count + r] = group[k];
        for (size_t i = 0; i < plan->call_count; i++) {
            struct running_aggregate *aggregate = &state->aggregates[i];
            if (!aggregate->call.function->aggregate->finish(&aggregate->call, group + aggregate->state_slot,
                                                             &values[(plan->keys.count + i) * count + r]))
                return false;
        }
        if (plan->grouping_sets != NULL) values[(plan->width - 1) * count + r] = group[plan->keys.count];
    }
    if (count == 0) row_table_clear(state->groups);
    return true;
}

const struct operator_class aggregate_operator = {sizeof(struct aggregate_state), aggregate_start, aggregate_next};
