/* aggregate.c - GROUP BY and aggregates, by hashing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A group is a row of a table: its keys, with grouping sets the number of its set, and the states of its aggregates.
 * An aggregate with DISTINCT or ORDER BY first collects its arguments, and takes them in when the input has ended.
 * Once the table is full, the rows of other groups are put aside, each with the number of its set, for a later pass.
 * The first of two phases gives its groups instead, and starts anew. It also does so if a large table saves it few rows.
 * If nearly every row was a group of its own, it then passes many rows on as such, without a search, before it tries a table again.
 * While the only key is an integer that never falls, as in a scan by the primary key, groups need no index.
 * If the scan is known to have that order, they are also given a few thousand at a time, so the table stays in the processor's cache.
 * Groups are given in the order of their first rows, so those of a presorted input keep its order. */
#include "scalar/expr/heavy.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/leading_key.h"
#include "sql/exec/key_repeats.h"
#include "sql/exec/segments.h"
#include "sql/exec/sort_bound.h"
#include "sql/exec/spill.h"

enum { RUNS_MAX = 32, CACHED_GROUPS_MAX = 1 << 15, FOUND_ONE_IN = 8, ARGUMENT_COLUMNS = 12, RISING_GROUPS_MAX = 2048 };
enum { UNSEARCHED_ROWS = 16 * CACHED_GROUPS_MAX };

struct running_aggregate {
    const struct plan_call *plan;
    struct call call;
    size_t state_slot;
    struct row_sorter collected; /* the group's number, the arguments, the sort keys; or it has no table */
};

struct aggregate_state {
    struct exec_operator base;
    struct row_table *groups;
    struct running_aggregate *aggregates;
    struct sql_context context;
    size_t position;
    struct spill_parts parts;
    struct segment_reader segments;
    struct key_repeats repeats;
    struct sort_bound bound;
    size_t searches, finds; /* of groups, in the last batch */
    size_t taken_rows;      /* by the present table */
    size_t unsearched_rows; /* that are still to become groups of their own */
    bool full;
    bool key_rises;      /* the only key is an integer, and the input has its order */
    bool has_input_left; /* it gives its groups early */
};

/* Otherwise equal rows of a DISTINCT are left out after they are sorted. */
static bool hashes_distinct(const struct plan_call *call) { return call->distinct && !call->distinct_by_keys; }

/* The rows of a group come in the order of the call, and with DISTINCT equal ones come together. */
static void set_up_collecting(struct exec_operator *op, struct running_aggregate *aggregate)
{
    const struct plan_call *call = aggregate->plan;
    size_t sort_count = call->args.count - call->argument_count,
           distinct_count = hashes_distinct(call) ? call->argument_count : 0;
    struct row_table *table = row_table_new(op->execution, 1 + call->args.count,
                                            hashes_distinct(call) ? 1 + distinct_count : 0);
    struct row_order *order = ARENA_ARRAY(op->execution->arena, struct row_order, 1 + sort_count + distinct_count);
    table->memory_kind = MEMORY_SPILLABLE;
    for (size_t k = 0; k < table->index.key_count; k++)
        row_table_set_key(table, k, k == 0 ? TYPE_INT8 : call->args.items[k - 1]->type);
    for (size_t k = 0; k < sort_count + distinct_count; k++) {
        size_t arg = k < sort_count ? call->argument_count + k : k - sort_count;
        order[1 + k] = (struct row_order){(int)arg + 1, type_representation(call->args.items[arg]->type),
                                          k < sort_count && call->order[k].descending,
                                          k < sort_count && call->order[k].nulls_first};
    }
    order[0] = (struct row_order){0, REPR_INTEGER};
    aggregate->collected = (struct row_sorter){op, table, order, 1 + sort_count + distinct_count};
}

/* A scan of segments gives its rows in the order of the primary key, also if it reads only a worker's share. */
static bool groups_by_stored_order(const struct plan *plan)
{
    const struct plan *input = plan->inputs[0];
    if (plan->keys.count != 1 || plan->grouping_sets != NULL || plan->presorted.count != 0 || input->kind != PLAN_SCAN)
        return false;
    const struct scan *scan = input->scan;
    const struct expr *key = plan->keys.items[0].column;
    return scan_is_cached(scan) && !scan_is_nearest(scan) && !relation_is_partitioned(scan->relation) &&
           type_representation(key->type) == REPR_INTEGER &&
           input->picks[key->slot] == leading_key_column(scan->relation);
}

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
        if (plan->phase == AGGREGATE_WHOLE && (call->distinct || call->args.count != call->argument_count))
            set_up_collecting(op, aggregate);
    }
    state->key_rises = groups_by_stored_order(plan);
    state->groups = row_table_new(op->execution, width, key_count);
    state->groups->memory_kind = key_count != 0 ? MEMORY_SPILLABLE : MEMORY_PINNED;
    for (size_t k = 0; k < key_count; k++)
        row_table_set_key(state->groups, k, k < plan->keys.count ? plan->keys.items[k].column->type : TYPE_INT4);
    for (size_t i = 0; i < plan->call_count; i++) state->aggregates[i].call.state_arena = &state->groups->arena;
}

static bool set_has_key(const struct plan *plan, size_t set, size_t key)
{
    return plan->grouping_sets == NULL || plan->grouping_sets[set * plan->keys.count + key];
}

static const struct value *repeat(struct arena *arena, struct value value, size_t count)
{
    struct value *column = arena_alloc(arena, count * sizeof *column);
    for (size_t r = 0; r < count; r++) column[r] = value;
    return column;
}

/* The columns of the keys by which the rows are grouped in one set. */
static const struct value **key_columns(struct aggregate_state *state, size_t set, const struct batch *in)
{
    const struct plan *plan = state->base.plan;
    struct arena *scratch = &state->base.scratch;
    const struct value **keys = ARENA_ARRAY(scratch, const struct value *, state->groups->index.key_count);
    for (size_t k = 0; k < plan->keys.count; k++)
        keys[k] = set_has_key(plan, set, k) ? in->columns[plan->keys.items[k].column->slot]
                                            : repeat(scratch, value_null(), in->count);
    if (plan->grouping_sets != NULL) keys[plan->keys.count] = repeat(scratch, value_int((int64_t)set + 1), in->count);
    return keys;
}

static bool step(struct aggregate_state *state, struct running_aggregate *aggregate, uint32_t group,
                 const struct value *arguments)
{
    const struct aggregate *class = aggregate->call.function->aggregate;
    return (state->base.plan->phase == AGGREGATE_FINAL ? class->combine : class->step)(
        &aggregate->call, state->groups->rows[group] + aggregate->state_slot, arguments);
}

/* The group of each row of a batch in each set. */
struct batch_groups {
    size_t count;
    uint32_t *numbers;                    /* at set * count + row; NO_ROW if the row belongs to another pass */
    struct value **first_rows;            /* those of the first set as rows of the table, which most aggregates share */
    size_t run_count, run_ends[RUNS_MAX]; /* as in struct aggregate_batch */
    const uint16_t *run_rows;
};

/* `selected` has the rows of the batch that are wanted; NULL: the first `count`. */
static void find_group_rows(const struct aggregate_state *state, const uint32_t *numbers, const uint32_t *selected,
                            size_t count, struct value **out)
{
    struct value **rows = state->groups->rows;
    for (size_t r = 0; r < count; r++) {
        uint32_t group = numbers[selected != NULL ? selected[r] : r];
        out[r] = group != NO_ROW ? rows[group] : NULL;
    }
}

static bool step_all(struct aggregate_state *state, struct running_aggregate *aggregate,
                     const struct batch_groups *groups, const uint32_t *selected, const struct batch *args)
{
    struct exec_operator *op = &state->base;
    struct value **rows = NULL;
    for (size_t set = 0; set < op->plan->set_count; set++) {
        if (set != 0 || selected != NULL) {
            if (rows == NULL) rows = arena_alloc(&op->scratch, args->count * sizeof *rows);
            find_group_rows(state, groups->numbers + set * groups->count, selected, args->count, rows);
        }
        struct aggregate_batch batch = {
            rows != NULL ? rows : groups->first_rows, aggregate->state_slot, args->columns,   args->count,
            rows == NULL ? groups->run_count : 0,     groups->run_ends,      groups->run_rows};
        if (!aggregate->call.function->aggregate->step_all(&aggregate->call, batch)) return false;
    }
    return true;
}

static bool step_each(struct aggregate_state *state, struct running_aggregate *aggregate,
                      const struct batch_groups *groups, const uint32_t *selected, const struct batch *args)
{
    struct exec_operator *op = &state->base;
    const struct plan_call *call = aggregate->plan;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, 1 + call->args.count);
    bool takes_null = (call->resolved.function->flags & FUNCTION_TAKES_NULL) != 0 || op->plan->phase == AGGREGATE_FINAL;
    size_t skips_null = takes_null ? 0 : call->argument_count;
    struct row_table *collected = aggregate->collected.table;
    for (size_t r = 0; r < args->count; r++) {
        bool skipped = false, added;
        batch_read_row(args->columns, call->args.count, r, row + 1);
        for (size_t a = 0; a < skips_null; a++) skipped |= row[1 + a].null;
        for (size_t a = 1; a <= call->args.count; a++)
            if (row[a].n >= 256 && !evaluator_work(exec_evaluator(op), row[a].n / 64)) return false;
        for (size_t set = 0; set < op->plan->set_count && !skipped; set++) {
            uint32_t group = groups->numbers[set * groups->count + (selected != NULL ? selected[r] : r)];
            row[0] = value_int(group);
            if (group == NO_ROW) continue;
            if (hashes_distinct(call)) row_table_intern(collected, row, &added);
            else if (collected != NULL) row_table_add(collected, row, 0);
            else if (!step(state, aggregate, group, row + 1)) return false;
        }
    }
    return collected == NULL || row_sorter_make_room(&aggregate->collected);
}

/* As step_each, for a DISTINCT of small arguments in one set. The table is searched for the whole batch at once. */
static bool collect_distinct(struct aggregate_state *state, struct running_aggregate *aggregate,
                             const struct batch_groups *groups, const uint32_t *selected, const struct batch *args)
{
    struct arena *scratch = &state->base.scratch;
    struct row_table *collected = aggregate->collected.table;
    size_t width = collected->width, count = 0;
    const struct value **keys = ARENA_ARRAY(scratch, const struct value *, width);
    struct value *numbers = arena_alloc(scratch, args->count * sizeof *numbers);
    uint32_t *rows = arena_alloc(scratch, args->count * sizeof *rows);
    bool takes_null = (aggregate->plan->resolved.function->flags & FUNCTION_TAKES_NULL) != 0;
    for (size_t r = 0; r < args->count; r++) {
        uint32_t group = groups->numbers[selected != NULL ? selected[r] : r];
        bool is_taken = group != NO_ROW;
        for (size_t a = 0; a + 1 < width && !takes_null; a++) is_taken &= !args->columns[a][r].null;
        numbers[r] = value_int(group);
        rows[count] = (uint32_t)r;
        count += is_taken;
    }
    if (count == 0) return true;
    keys[0] = numbers;
    memcpy(keys + 1, args->columns, (width - 1) * sizeof *keys);
    if (count != args->count) batch_gather(scratch, keys, width, rows, count, keys);
    const uint32_t *hashes = row_table_find_all(collected, keys, count, scratch, rows);
    for (size_t r = 0; r < count; r++)
        if (rows[r] == NO_ROW) row_table_intern_keys(collected, keys, r, hashes[r]);
    return row_sorter_make_room(&aggregate->collected);
}

/* The final phase has neither filters nor grouping sets. */
static bool combine_each(struct aggregate_state *state, struct running_aggregate *aggregate,
                         const struct batch_groups *groups, const struct batch *args)
{
    const struct aggregate *class = aggregate->call.function->aggregate;
    struct value *other = ARENA_ARRAY(&state->base.scratch, struct value, class->state_count);
    for (size_t r = 0; r < args->count; r++) {
        batch_read_row(args->columns, class->state_count, r, other);
        if (groups->first_rows[r] != NULL &&
            !class->combine(&aggregate->call, groups->first_rows[r] + aggregate->state_slot, other))
            return false;
    }
    return true;
}

/* Whether the arguments are too large to be taken without a break. */
static bool are_large(const struct plan_call *call, const struct batch *args)
{
    size_t bytes = 0;
    for (size_t a = 0; a < call->args.count; a++) {
        if (call->args.items[a]->type != TYPE_VOID && type_representation(call->args.items[a]->type) <= REPR_FLOAT)
            continue;
        const struct value *column = args->columns[a];
        for (size_t r = 0, count = args->count; r < count; r++) bytes += column[r].n;
    }
    return bytes > 8 * HEAVY_INPUT_BYTES;
}

static bool accumulate(struct aggregate_state *state, struct running_aggregate *aggregate, const struct batch *in,
                       const struct batch_groups *groups)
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
    struct batch args = {ARENA_ARRAY(&op->scratch, const struct value *, call->args.count), rows.count};
    if (!expr_eval_all(exec_evaluator(op), call->args.items, call->args.count, &rows, &op->scratch, args.columns))
        return false;
    if (op->plan->phase == AGGREGATE_FINAL && !are_large(call, &args))
        return combine_each(state, aggregate, groups, &args) && evaluator_work(exec_evaluator(op), rows.count);
    bool at_once = call->resolved.function->aggregate->step_all != NULL && op->plan->phase != AGGREGATE_FINAL &&
                   aggregate->collected.table == NULL && !are_large(call, &args);
    bool only_distinct = hashes_distinct(call) && call->args.count == call->argument_count &&
                         op->plan->set_count == 1 && !are_large(call, &args);
    return (at_once         ? step_all
            : only_distinct ? collect_distinct
                            : step_each)(state, aggregate, groups, selected, &args) &&
           evaluator_work(exec_evaluator(op), rows.count * op->plan->set_count);
}

/* Runs on disk may repeat a row that is distinct within each. `last` lies in the arena. */
static bool repeats(const struct row_sorter *sorter, const struct value *row, struct value **last, struct arena *arena)
{
    if (*last != NULL && row_compare(sorter->order, sorter->key_count, *last, row) == 0) return true;
    arena_reset(arena);
    *last = ARENA_ARRAY(arena, struct value, sorter->table->width);
    for (size_t c = 0; c < sorter->table->width; c++) (*last)[c] = value_copy(arena, row[c]);
    return false;
}

static bool take_collected(struct aggregate_state *state, struct running_aggregate *aggregate)
{
    struct exec_operator *op = &state->base;
    const struct plan_call *call = aggregate->plan;
    struct row_sorter *sorter = &aggregate->collected;
    bool spilled = row_sorter_has_spilled(sorter);
    bool ok = (!spilled && call->args.count == call->argument_count) || row_sorter_finish(sorter);
    struct arena last_arena = {0};
    struct value *last = NULL;
    for (size_t r = 0; ok; r++) {
        const struct value *row = r < sorter->table->count ? sorter->table->rows[r] : NULL;
        if (spilled) ok = row_sorter_next(sorter, &row);
        if (!ok || row == NULL) break;
        bool skipped = call->distinct && (spilled || call->distinct_by_keys) &&
                       repeats(sorter, row, &last, &last_arena);
        ok = (skipped || step(state, aggregate, (uint32_t)row[0].i, row + 1)) && evaluator_work(exec_evaluator(op), 1);
        if (r % BATCH_ROWS != BATCH_ROWS - 1) continue;
        arena_reset(&op->scratch);
        ok = ok && row_table_check_memory(state->groups);
    }
    arena_deinit(&last_arena);
    row_sorter_clear(sorter);
    return ok;
}

static void count_finds(struct aggregate_state *state, const uint32_t *groups, size_t count)
{
    size_t finds = 0;
    for (size_t i = 0; i < count; i++) finds += groups[i] != NO_ROW;
    state->searches = count;
    state->finds = finds;
}

/* groups[row] becomes the group of each row in this set, or NO_ROW if the row belongs to another pass. */
static bool find_groups(struct aggregate_state *state, size_t set, const struct batch *in, uint32_t *groups)
{
    struct exec_operator *op = &state->base;
    size_t width = op->plan->inputs[0]->layout.count;
    struct value *aside = ARENA_ARRAY(&op->scratch, struct value, width + 1);
    const struct value *sets = state->parts.current.depth != 0 ? in->columns[width] : NULL;
    struct arena_mark mark = arena_mark(&op->scratch); /* there may be thousands of sets */
    const struct value **keys = key_columns(state, set, in);
    const uint32_t *hashes = row_table_find_all(state->groups, keys, in->count, &op->scratch, groups);
    count_finds(state, groups, in->count);
    for (size_t r = 0, count = in->count; r < count; r++) {
        if (sets != NULL && (size_t)sets[r].i != set) {
            groups[r] = NO_ROW;
        } else if (groups[r] == NO_ROW && !state->full) {
            groups[r] = row_table_intern_keys(state->groups, keys, r, hashes[r]);
        } else if (groups[r] == NO_ROW) {
            batch_read_row(in->columns, width, r, aside);
            aside[width] = value_int((int64_t)set);
            if (!spill_parts_add(op, &state->parts, 0, hashes[r], aside, width + 1)) return false;
        }
    }
    if (op->plan->grouping_sets != NULL) arena_release(&op->scratch, mark);
    return evaluator_work(exec_evaluator(op), in->count) && row_table_check_memory(state->groups);
}

/* Searches only for the rows that repeat no other. False if that is not possible, or not worth it. */
static bool find_repeating_groups(struct aggregate_state *state, const struct batch *in, struct batch_groups *out)
{
    struct exec_operator *op = &state->base;
    struct key_repeats *repeats = &state->repeats;
    size_t key_count = op->plan->keys.count;
    if (op->plan->grouping_sets != NULL || state->full) return false;
    const struct value **keys = key_columns(state, 0, in);
    if (!key_repeats_find(repeats, keys, key_count, in->count, &op->scratch)) return false;
    uint32_t *groups = arena_alloc(&op->scratch, repeats->first_count * sizeof *groups);
    batch_gather(&op->scratch, keys, key_count, repeats->firsts, repeats->first_count, keys);
    const uint32_t *hashes = row_table_find_all(state->groups, keys, repeats->first_count, &op->scratch, groups);
    count_finds(state, groups, repeats->first_count);
    for (size_t i = 0; i < repeats->first_count; i++)
        if (groups[i] == NO_ROW) groups[i] = row_table_intern_keys(state->groups, keys, i, hashes[i]);
    for (size_t r = 0, count = in->count; r < count; r++) out->numbers[r] = groups[repeats->first_of[r]];
    if (repeats->first_count > RUNS_MAX || op->plan->call_count < 2) return true;
    out->run_count = repeats->first_count;
    out->run_rows = key_repeats_sort(repeats, in->count, &op->scratch, out->run_ends);
    return true;
}

/* How many groups the keys would add to the table, if they only rise from its last one on. Otherwise SIZE_MAX. */
static size_t count_rises(const struct row_table *groups, const struct value *keys, size_t count)
{
    int64_t last = groups->count != 0 ? groups->rows[groups->count - 1]->i : keys[0].i;
    size_t rises = groups->count == 0;
    for (size_t r = 0; r < count; last = keys[r++].i) {
        if (keys[r].null || keys[r].i < last) return SIZE_MAX;
        rises += keys[r].i != last;
    }
    return rises;
}

/* False if it has found none. The table then has its index. */
static bool find_rising_groups(struct aggregate_state *state, const struct batch *in, uint32_t *out_numbers)
{
    const struct plan *plan = state->base.plan;
    struct row_table *groups = state->groups;
    struct key_index *index = &groups->index;
    if (index->used_count != 0 || plan->keys.count != 1 || plan->grouping_sets != NULL ||
        index->representations[0] != REPR_INTEGER)
        return false;
    const struct value *keys = in->columns[plan->keys.items[0].column->slot];
    size_t rises = state->full ? SIZE_MAX : count_rises(groups, keys, in->count);
    if (rises == SIZE_MAX || (groups->count == 0 && rises <= RUNS_MAX)) return false;
    for (size_t r = 0; r < in->count; r++) {
        if (groups->count == 0 || keys[r].i != groups->rows[groups->count - 1]->i)
            row_table_add_unindexed(groups, &keys, r);
        out_numbers[r] = (uint32_t)groups->count - 1;
    }
    state->searches = in->count;
    state->finds = 0; /* of groups before the last, so a first phase gains nothing by keeping them */
    return true;
}

static bool index_rising_groups(struct aggregate_state *state)
{
    struct row_table *groups = state->groups;
    if (groups->index.used_count == groups->count) return true;
    key_index_reserve(&groups->index, groups->count);
    for (size_t row = groups->index.used_count; row < groups->count; row++) {
        key_index_add(&groups->index, row_table_hash(groups, groups->rows[row]), (uint32_t)row);
        if (!evaluator_work(exec_evaluator(&state->base), 1)) return false;
    }
    return true;
}

static bool make_single_groups(struct aggregate_state *state, const struct batch *in, uint32_t *out_numbers)
{
    const struct value **keys = key_columns(state, 0, in);
    for (size_t r = 0; r < in->count; r++) out_numbers[r] = row_table_add_unindexed(state->groups, keys, r);
    return evaluator_work(exec_evaluator(&state->base), in->count);
}

static bool search_groups(struct aggregate_state *state, const struct batch *in, struct batch_groups *out)
{
    state->taken_rows += in->count;
    if (state->unsearched_rows != 0) return make_single_groups(state, in, out->numbers);
    if (find_rising_groups(state, in, out->numbers)) return true;
    if (!index_rising_groups(state)) return false;
    if (find_repeating_groups(state, in, out)) return true;
    for (size_t set = 0; set < state->base.plan->set_count; set++)
        if (!find_groups(state, set, in, out->numbers + set * in->count)) return false;
    return true;
}

/* The arguments of all aggregates are computed in this room, so they use the same lines of the cache, and few need the heap. */
static struct arena_mark mark_with_room(struct arena *arena, size_t bytes)
{
    uint8_t *room = arena_alloc(arena, bytes);
    struct arena_mark mark = arena_mark(arena);
    mark.left += (size_t)(mark.next - room);
    mark.next = room;
    arena_release(arena, mark);
    return mark;
}

static bool consume(struct aggregate_state *state, const struct batch *in)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    struct batch_groups groups = {in->count, ARENA_ARRAY(&op->scratch, uint32_t, plan->set_count * in->count),
                                  arena_alloc(&op->scratch, in->count * sizeof *groups.first_rows)};
    if (state->groups->index.key_count == 0) groups.run_ends[groups.run_count++] = in->count;
    else if (!search_groups(state, in, &groups)) return false;
    find_group_rows(state, groups.numbers, NULL, in->count, groups.first_rows);
    struct arena_mark mark = mark_with_room(&op->scratch, ARGUMENT_COLUMNS * in->count * sizeof(struct value));
    for (size_t i = 0; i < plan->call_count; i++) {
        if (!accumulate(state, &state->aggregates[i], in, &groups)) return false;
        arena_release(&op->scratch, mark);
    }
    if (!row_table_check_memory(state->groups)) return false;
    state->full |= row_table_is_full(state->groups);
    return true;
}

/* Decides that, and whether the next rows are searched for. */
static bool gives_groups_early(struct aggregate_state *state)
{
    const struct plan *plan = state->base.plan;
    size_t count = state->groups->count;
    if (plan->phase != AGGREGATE_PARTIAL || plan->presorted.count != 0) return false;
    if (state->unsearched_rows != 0) {
        state->unsearched_rows -= MIN(state->unsearched_rows, count);
        return true;
    }
    if (count < CACHED_GROUPS_MAX || state->finds * FOUND_ONE_IN >= state->searches) return state->full;
    if (plan->grouping_sets == NULL && (state->taken_rows - count) * FOUND_ONE_IN < state->taken_rows)
        state->unsearched_rows = UNSEARCHED_ROWS;
    return true;
}

/* If the table has enough groups and the last one ends in this batch, gives the later rows back to the input, and returns true. */
static bool end_with_last_group(struct aggregate_state *state, struct batch *in)
{
    const struct plan *plan = state->base.plan;
    const struct row_table *groups = state->groups;
    if (!state->key_rises || groups->count < RISING_GROUPS_MAX || state->full || state->parts.current.depth != 0)
        return false;
    const struct value *keys = in->columns[plan->keys.items[0].column->slot];
    int64_t last = groups->rows[groups->count - 1]->i;
    size_t count = 0;
    while (count < in->count && keys[count].i == last) count++;
    if (count == in->count) return false;
    ASSERT(keys[count].i > last);
    exec_give_back(state->base.execution, plan->inputs[0], in->count - count);
    in->count = count;
    return true;
}

/* Reads the input, or a part that was put aside: to its end, unless it sets has_input_left. */
static bool run_pass(struct aggregate_state *state)
{
    struct exec_operator *op = &state->base;
    for (state->has_input_left = false; !state->has_input_left;) {
        struct batch in;
        arena_reset(&op->scratch);
        if (!(op->plan->presorted.count != 0 && state->parts.current.depth == 0
                  ? segments_input(op, &state->segments, &in)
                  : spill_parts_input(op, &state->parts, 0, op->plan->inputs[0]->layout.count + 1, BATCH_ROWS, &in)))
            return false;
        if (in.count == 0) break;
        bool groups_are_whole = end_with_last_group(state, &in);
        if (in.count != 0 && !consume(state, &in)) return false;
        state->has_input_left = groups_are_whole || gives_groups_early(state);
    }
    for (size_t i = 0; i < op->plan->call_count; i++)
        if (state->aggregates[i].collected.table != NULL && !take_collected(state, &state->aggregates[i])) return false;
    return true;
}

static void forget_groups(struct aggregate_state *state)
{
    row_table_clear(state->groups);
    state->position = state->taken_rows = 0;
    state->full = false;
}

static void aggregate_close(struct exec_operator *op)
{
    struct aggregate_state *state = (struct aggregate_state *)op;
    spill_parts_clear(op, &state->parts);
    for (size_t i = 0; state->aggregates != NULL && i < op->plan->call_count; i++)
        row_sorter_clear(&state->aggregates[i].collected);
}

static bool aggregate_start(struct exec_operator *op)
{
    struct aggregate_state *state = (struct aggregate_state *)op;
    const struct plan *plan = op->plan;
    if (state->groups == NULL) set_up(state);
    aggregate_close(op);
    forget_groups(state);
    state->bound = (struct sort_bound){0};
    state->unsearched_rows = 0;
    state->context = exec_context(op, &op->scratch);
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, state->groups->width);
    /* A set without keys has its group even if there are no rows. */
    for (size_t set = 0; set < plan->set_count; set++) {
        size_t k = 0;
        while (k < plan->keys.count && !set_has_key(plan, set, k)) k++;
        if (k != plan->keys.count) continue;
        bool added;
        for (k = 0; k < plan->keys.count; k++) row[k] = value_null();
        if (plan->grouping_sets != NULL) row[plan->keys.count] = value_int((int64_t)set + 1);
        row_table_intern(state->groups, row, &added);
    }
    if (plan->presorted.count == 0) return run_pass(state);
    segments_rewind(op, &state->segments);
    return true;
}

/* Leaves no groups at the end. */
static bool next_groups(struct aggregate_state *state, size_t wanted)
{
    struct exec_operator *op = &state->base;
    for (bool more; state->position == state->groups->count;) {
        forget_groups(state);
        more = state->has_input_left;
        if (!more && !spill_parts_next(op, &state->parts, &more)) return false;
        if (!more && op->plan->presorted.count != 0) {
            spill_parts_clear(op, &state->parts);
            if (!segments_next(op, &state->segments, wanted, &more)) return false;
        }
        if (!more) return true;
        if (!run_pass(state)) return false;
    }
    return true;
}

/* One column of a group's result. */
static bool finish_column(struct aggregate_state *state, const struct value *group, size_t column, struct value *out)
{
    const struct plan *plan = state->base.plan;
    size_t key_count = plan->keys.count;
    if (column < key_count || column == key_count + plan->call_count) { /* the last is the number of its set */
        *out = group[MIN(column, key_count)];
        return true;
    }
    struct running_aggregate *aggregate = &state->aggregates[column - key_count];
    return heavy_finish(&aggregate->call, group + aggregate->state_slot, out);
}

/* Takes up to `wanted` groups, and gives those that the bound does not rule out. */
static bool finish_groups(struct aggregate_state *state, size_t wanted, struct batch *out)
{
    struct exec_operator *op = &state->base;
    const struct sort_bound *bound = &state->bound;
    size_t count = MIN(wanted, state->groups->count - state->position), width = op->plan->width;
    struct value *values = batch_allocate(&op->scratch, out->columns, width, count);
    for (size_t r = 0; r < count; r++) {
        const struct value *group = state->groups->rows[state->position++];
        struct value *row = values + out->count;
        if (bound->is_set && !finish_column(state, group, bound->column, &row[bound->column * count])) return false;
        if (bound->is_set && sort_bound_rules_out(bound, row[bound->column * count])) continue;
        for (size_t c = 0; c < width; c++)
            if ((!bound->is_set || c != bound->column) && !finish_column(state, group, c, &row[c * count]))
                return false;
        out->count++;
    }
    return evaluator_work(exec_evaluator(op), count - out->count);
}

static bool aggregate_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct aggregate_state *state = (struct aggregate_state *)op;
    state->context = exec_context(op, &op->scratch);
    for (;; arena_reset(&op->scratch)) {
        if (!next_groups(state, wanted)) return false;
        if (state->groups->count == 0) break;
        if (op->plan->phase == AGGREGATE_PARTIAL)
            row_table_give(state->groups, op->plan->width, &state->position, wanted, &op->scratch, out);
        else if (!finish_groups(state, wanted, out)) return false;
        if (out->count != 0) break;
    }
    return true;
}

void aggregate_set_bound(struct exec_operator *op, struct sort_bound bound)
{
    ASSERT(op->class == &aggregate_operator && bound.column < op->plan->width);
    ((struct aggregate_state *)op)->bound = bound;
}

const struct operator_class aggregate_operator = {sizeof(struct aggregate_state), aggregate_start, aggregate_next,
                                                  aggregate_close};
