/* aggregate.c - GROUP BY, aggregates and DISTINCT.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An epoch sums its changes by group in memory. At its end, or when that memory is full, it merges them into the stored
 * groups, and gives each group's old row as gone and its new one as come.
 *
 * With several tasks, each sums the rows that it has, and sends the sums of other tasks' groups to those.
 *
 * A group is stored under its keys: its number of rows, its keys once more, and its aggregates. An aggregate that has
 * DISTINCT, or that can't subtract, also keeps each of its values with a count, under the group's key, its own number
 * (2 bytes), its sort keys if any, and the value. If a key is a window with a watermark it comes first, so closed windows are one range, which is
 * deleted. The position has the key from which that goes on, and 1 once there is one. A grouping that gives only final rows
 * gives them as it deletes that range.
 *
 * A grouping that forgets idle groups appends to each the time of its last change, and has one timer for it. The position says how far
 * the timers have fired. */
#include "sql/continuous/operators/accumulator.h"
#include "sql/continuous/operators/timers.h"
#include "sql/distribute/team.h"

enum { CHANGES_BYTES_MAX = 32 << 20, EVICTIONS_MAX = 200000 };
enum { TIMER_TAG = 0xff }; /* no encoded key begins with it */

struct running_call {
    const struct flow_call *plan;
    struct accumulator accumulator;
    bool keeps_values;
    bool is_extreme;
    bool counts_once; /* it is told only of the first and the last of equal values */
};

struct group_change {
    struct memo_entry memo;
    int64_t rows;
    struct value *keys;
    struct value_change *values;
    bool is_sent;
    struct stamp stamp;
    struct partial partials[];
};

struct value_change {
    struct memo_entry memo;
    struct group_change *group;
    size_t call;
    int64_t weight;
    struct bytes arguments;
    struct value_change *next; /* of its group */
};

struct aggregate_operator {
    struct flow_operator base; /* gives the keys, then the results */
    struct column_list keys;
    struct running_call *calls;
    size_t call_count;
    struct window_key window; /* the first key; its watermark is NULL if that is no window */
    bool gives_final_rows;
    bool has_all_rows;  /* of this epoch */
    int64_t idle_us;    /* after which a group is forgotten; 0: never */
    int64_t arrived_us; /* a group is idle only as of this time, as its next row may be in the backlog */
    struct timers timers;
    struct buf evicted_group; /* the key of the last one */
    struct arena arena;       /* of the changes */
    struct sql_context context;
    struct memo groups, values;
    struct buf key, value;
    size_t evicted;
    struct buf outgoing[TEAM_MEMBERS_MAX];
};

/* ---- collecting changes ---- */

static struct group_change *find_group(struct aggregate_operator *aggregate, const struct value *keys)
{
    struct flow_operator *op = &aggregate->base;
    bool added;
    state_key_begin(&op->flow->state, op->number, &aggregate->key);
    size_t start = aggregate->key.n;
    for (size_t k = 0; k < aggregate->keys.count; k++)
        value_encode_key(flow_type(op->flow, aggregate->keys.ids[k]), keys[k], 0, &aggregate->key);
    state_key_shorten(&aggregate->key, start);
    struct group_change *group = memo_find(&aggregate->groups, &aggregate->arena, buf_view(&aggregate->key),
                                           sizeof *group + aggregate->call_count * sizeof(struct partial), &added);
    if (!added) return group;
    group->keys = ARENA_ARRAY(&aggregate->arena, struct value, aggregate->keys.count);
    for (size_t k = 0; k < aggregate->keys.count; k++) group->keys[k] = value_copy(&aggregate->arena, keys[k]);
    return group;
}

static void put_values_prefix(struct buf *key, const struct group_change *group, size_t call)
{
    buf_clear(key);
    buf_put_bytes(key, group->memo.key);
    buf_put_be16(key, (uint16_t)call);
}

/* Its key is in aggregate->key. */
static void add_value(struct aggregate_operator *aggregate, struct group_change *group, size_t call,
                      struct bytes arguments, int64_t weight)
{
    bool added;
    struct value_change *change = memo_find(&aggregate->values, &aggregate->arena, buf_view(&aggregate->key),
                                            sizeof *change, &added);
    change->weight = weight_sum(change->weight, weight);
    if (!added) return;
    change->group = group;
    change->call = call;
    change->arguments = bytes_in_arena(&aggregate->arena, arguments);
    change->next = group->values;
    group->values = change;
}

/* DISTINCT needs equal values to meet, and min and max need them in order. All but DISTINCT tell 1.5 from 1.50. */
static bool note_value(struct aggregate_operator *aggregate, struct group_change *group, size_t number,
                       const struct value *arguments, int64_t weight)
{
    const struct running_call *call = &aggregate->calls[number];
    const uint32_t *types = call->plan->resolved.argument_types;
    put_values_prefix(&aggregate->key, group, number);
    for (size_t k = 0, at = call->plan->argument_count; k < call->plan->order_count; k++, at++)
        value_encode_key(call->plan->args[at].expr->type, arguments[at], flow_key_flags(&call->plan->order[k]),
                         &aggregate->key);
    for (size_t a = 0; call->plan->lists && call->plan->distinct && a < call->plan->argument_count; a++)
        value_encode_key(types[a], arguments[a], 0, &aggregate->key); /* DISTINCT sorts too */
    if (!flow_check_order_key(aggregate->base.flow, aggregate->key.n)) return false;
    size_t start = aggregate->key.n;
    buf_clear(&aggregate->value);
    for (size_t a = 0; a < call->plan->argument_count; a++) {
        if (call->counts_once) value_encode_key(types[a], arguments[a], 0, &aggregate->key);
        value_encode(types[a], arguments[a], &aggregate->value);
    }
    if (!call->counts_once || (call->is_extreme && !type_key_is_decodable(types[0])))
        buf_put_bytes(&aggregate->key, buf_view(&aggregate->value));
    state_key_shorten(&aggregate->key, start);
    add_value(aggregate, group, number, buf_view(&aggregate->value), weight);
    return true;
}

/* Arguments are computed only for the rows that pass the call's FILTER. */
static bool apply_filter(struct flow_operator *op, const struct flow_call *call, struct batch *rows,
                         uint32_t **out_picks)
{
    const struct value **all = rows->columns;
    if (!flow_select(op, call->filter, rows, out_picks, &rows->count)) return false;
    rows->columns = flow_columns(op, NULL);
    for (size_t a = 0; a < call->argument_count + call->order_count; a++) {
        struct column_set used = call->args[a].columns;
        for (size_t c = 0; c < used.count; c++) {
            struct value *values = arena_alloc(&op->scratch, rows->count * sizeof *values);
            for (size_t r = 0; r < rows->count; r++) values[r] = all[used.ids[c]][(*out_picks)[r]];
            rows->columns[used.ids[c]] = values;
        }
    }
    return true;
}

/* The arguments and sort keys of a call, for the rows of a delta that pass its filter. */
struct call_input {
    const struct value **columns;
    uint32_t *picks; /* NULL: all rows */
    size_t count;
};

static bool evaluate_call(struct flow_operator *op, const struct flow_call *call, struct batch rows,
                          struct call_input *out)
{
    size_t width = call->argument_count + call->order_count;
    out->columns = ARENA_ARRAY(&op->scratch, const struct value *, width);
    if (call->filter != NULL && !apply_filter(op, call, &rows, &out->picks)) return false;
    out->count = rows.count;
    return rows.count == 0 || flow_eval(op, call->args, width, &rows, out->columns);
}

static bool collect_call(struct aggregate_operator *aggregate, size_t number, struct call_input input,
                         const int64_t *weights, struct group_change *const *groups)
{
    struct running_call *call = &aggregate->calls[number];
    size_t argument_count = call->plan->argument_count, width = argument_count + call->plan->order_count;
    struct value *arguments = ARENA_ARRAY(&aggregate->base.scratch, struct value, width);
    bool takes_null = (call->plan->resolved.function->flags & FUNCTION_TAKES_NULL) != 0;
    for (size_t r = 0; r < input.count; r++) {
        size_t row = input.picks != NULL ? input.picks[r] : r;
        bool has_null = false;
        for (size_t a = 0; a < width; a++) {
            arguments[a] = input.columns[a][r];
            has_null = has_null || (a < argument_count && arguments[a].null);
        }
        if (has_null && !takes_null) continue;
        if (call->keeps_values
                ? !note_value(aggregate, groups[row], number, arguments, weights[row])
                : !accumulator_add(&call->accumulator, &groups[row]->partials[number], arguments, weights[row]))
            return false;
    }
    return true;
}

/* ---- sending them to the tasks that have their groups ----
 *
 * A group travels as its keys, its number of rows, its stamp if the dataflow has stamps, and what changes for each call.
 * Each of its values follows as its call plus one,
 * the rest of its key (lp), its arguments (lp) and its weight. A zero ends them. */

static void encode_group(const struct aggregate_operator *aggregate, const struct group_change *group, struct buf *out)
{
    flow_encode_row(aggregate->base.flow, aggregate->keys, group->keys, out);
    buf_put_varint(out, (uint64_t)group->rows);
    if (aggregate->base.flow->has_stamps) stamp_encode(group->stamp, out);
    for (size_t i = 0; i < aggregate->call_count; i++)
        accumulator_encode_change(&aggregate->calls[i].accumulator, &group->partials[i], out);
    for (const struct value_change *change = group->values; change != NULL; change = change->next) {
        if (change->weight == 0) continue;
        buf_put_varint(out, change->call + 1);
        buf_put_lp(out, bytes_of(change->memo.key.p + group->memo.key.n, change->memo.key.n - group->memo.key.n));
        buf_put_lp(out, change->arguments);
        buf_put_varint(out, (uint64_t)change->weight);
    }
    buf_put_varint(out, 0);
}

static bool add_encoded_group(struct aggregate_operator *aggregate, struct reader *in)
{
    struct flow_operator *op = &aggregate->base;
    struct value *keys = ARENA_ARRAY(&op->scratch, struct value, aggregate->keys.count);
    if (!flow_decode_row(op->flow, aggregate->keys, in, &op->scratch, keys)) return false;
    struct group_change *group = find_group(aggregate, keys);
    group->rows = weight_sum(group->rows, (int64_t)reader_varint(in));
    if (op->flow->has_stamps) group->stamp = stamp_later(group->stamp, stamp_decode(in));
    for (size_t i = 0; i < aggregate->call_count; i++)
        if (!accumulator_add_encoded_change(&aggregate->calls[i].accumulator, in, &group->partials[i])) return false;
    for (uint64_t call; (call = reader_varint(in)) != 0;) {
        if (call > aggregate->call_count) return state_corrupt(&op->flow->state);
        buf_clear(&aggregate->key);
        buf_put_bytes(&aggregate->key, group->memo.key);
        buf_put_bytes(&aggregate->key, reader_lp(in));
        struct bytes arguments = reader_lp(in);
        add_value(aggregate, group, call - 1, arguments, (int64_t)reader_varint(in));
    }
    op->flow->received_rows++;
    return (!in->failed || state_corrupt(&op->flow->state)) && evaluator_work(&op->flow->evaluator, 1);
}

static bool flush_groups(struct aggregate_operator *aggregate, size_t to)
{
    struct dataflow *flow = aggregate->base.flow;
    struct buf *message = &aggregate->outgoing[to];
    bool ok = message->n == 0 || team_send(flow->team, flow_channel(&aggregate->base, CHANNEL_OWN), to,
                                           buf_view(message), flow->state.err);
    buf_clear(message);
    return ok;
}

static bool exchanges_groups(const struct flow_operator *op)
{
    return op->flow->task_count > 1 && op->place == FLOW_IN_ALL_TASKS;
}

/* The hash leaves out the key's prefix, so that it is that of an exchange by the same columns. */
static bool send_groups(struct aggregate_operator *aggregate)
{
    struct dataflow *flow = aggregate->base.flow;
    size_t start = flow->state.prefix.n + 2;
    for (size_t i = 0; exchanges_groups(&aggregate->base) && i < memo_count(&aggregate->groups); i++) {
        struct group_change *group = memo_at(&aggregate->groups, i);
        size_t to = flow_owner(flow, bytes_of(group->memo.key.p + start, group->memo.key.n - start));
        if (to == flow->task || group->is_sent) continue;
        group->is_sent = true;
        encode_group(aggregate, group, &aggregate->outgoing[to]);
        if (aggregate->outgoing[to].n >= team_message_bytes(flow->team) && !flush_groups(aggregate, to)) return false;
    }
    return true;
}

static bool is_unsent_group(const void *group) { return !((const struct group_change *)group)->is_sent; }
static bool is_unsent_value(const void *value) { return is_unsent_group(((const struct value_change *)value)->group); }

/* ---- merging them into the state ---- */

static bool add_encoded(struct aggregate_operator *aggregate, struct running_call *call, struct partial *partial,
                        struct reader *in, int64_t weight)
{
    struct value arguments[FUNCTION_PARAMETERS_MAX];
    for (size_t a = 0; a < call->plan->argument_count; a++)
        if (!value_decode(&aggregate->arena, call->plan->resolved.argument_types[a], in, &arguments[a]))
            return state_corrupt(&aggregate->base.flow->state);
    return accumulator_add(&call->accumulator, partial, arguments, weight);
}

static bool merge_value(struct aggregate_operator *aggregate, const struct value_change *change, struct bytes stored)
{
    const struct state *state = &aggregate->base.flow->state;
    struct running_call *call = &aggregate->calls[change->call];
    struct reader in = reader_of(stored.p != NULL ? stored : change->arguments);
    int64_t before = stored.p != NULL ? (int64_t)reader_varint(&in) : 0, after = before + change->weight;
    if (change->weight == 0) return true;
    if (after < 0) return state_corrupt(state);
    buf_clear(&aggregate->value);
    buf_put_varint(&aggregate->value, (uint64_t)after);
    buf_put(&aggregate->value, in.p, reader_left(&in));
    change->group->partials[change->call].count += call->plan->lists; /* marks the list as changed */
    int64_t told = call->plan->lists ? 0 : call->counts_once ? (after != 0) - (before != 0) : change->weight;
    return (after != 0 ? state_put(state, change->memo.key, buf_view(&aggregate->value))
                       : state_delete(state, change->memo.key)) &&
           (told == 0 || add_encoded(aggregate, call, &change->group->partials[change->call], &in, told));
}

struct recount {
    struct aggregate_operator *aggregate;
    struct running_call *call;
    struct partial *total;
    struct bytes first_key;
};

/* For min and max the first value decides, unless its key was shortened: those with the same beginning are in no order. */
static bool recount_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct recount *recount = scan->ctx;
    size_t ordered_bytes = scan->lo.n + STATE_IDENTITY_BYTES;
    for (size_t i = 0; i < count && !scan->done; i++) {
        struct reader in = reader_of(rows[i].value);
        int64_t weight = (int64_t)reader_varint(&in);
        if (!add_encoded(recount->aggregate, recount->call, recount->total, &in,
                         recount->call->counts_once ? 1 : weight))
            return false;
        if (!evaluator_work(&recount->aggregate->base.flow->evaluator, 1)) return false;
        if (!recount->call->is_extreme) continue;
        if (recount->first_key.n == 0) recount->first_key = bytes_in_arena(&recount->aggregate->arena, rows[i].key);
        scan->done = rows[i].key.n <= ordered_bytes || memcmp(rows[i].key.p, recount->first_key.p, ordered_bytes) != 0;
    }
    return true;
}

static bool merge_call(struct aggregate_operator *aggregate, const struct group_change *group, size_t number,
                       struct partial *total)
{
    struct running_call *call = &aggregate->calls[number];
    bool stale;
    if (!accumulator_merge(&call->accumulator, total, &group->partials[number], &stale)) return false;
    if (!stale) return true;
    *total = (struct partial){0};
    put_values_prefix(&aggregate->key, group, number);
    struct state_scan scan = {.lo = buf_view(&aggregate->key),
                              .flags = call->accumulator.kind == ACCUMULATE_MAX ? DATA_REVERSE : 0,
                              .expected_rows = call->is_extreme,
                              .page = recount_page,
                              .ctx = &(struct recount){aggregate, call, total}};
    return state_scan(&aggregate->base.flow->state, &scan) && accumulator_seal(&call->accumulator, total);
}

/* With several tasks a window closes only when the next epoch begins. That deletes what earlier epochs have stored of it. */
static bool gets_no_more_rows(const struct aggregate_operator *aggregate, int64_t window_us)
{
    if (aggregate->window.watermark == NULL) return false;
    struct watermark watermark = *aggregate->window.watermark;
    if (aggregate->has_all_rows) watermark.closed_us = watermark.next_us;
    return window_us <= window_key_closed(&(struct window_key){&watermark, aggregate->window.column});
}

static bool store_group(struct aggregate_operator *aggregate, const struct group_change *group, int64_t rows,
                        const struct value *keys, const struct partial *totals)
{
    struct dataflow *flow = aggregate->base.flow;
    if (aggregate->keys.count != 0 && !aggregate->gives_final_rows && gets_no_more_rows(aggregate, keys[0].i))
        return true;
    buf_clear(&aggregate->value);
    buf_put_varint(&aggregate->value, (uint64_t)rows);
    flow_encode_row(flow, aggregate->keys, keys, &aggregate->value);
    for (size_t i = 0; i < aggregate->call_count; i++)
        accumulator_encode(&aggregate->calls[i].accumulator, &totals[i], &aggregate->value);
    if (aggregate->idle_us != 0) buf_put_varint(&aggregate->value, (uint64_t)flow->now_us);
    return state_put(&flow->state, group->memo.key, buf_view(&aggregate->value));
}

static bool compute_results(struct aggregate_operator *aggregate, struct partial *totals, struct value *row)
{
    for (size_t i = 0; i < aggregate->call_count; i++)
        if (!accumulator_result(&aggregate->calls[i].accumulator, &totals[i], &row[aggregate->keys.count + i]))
            return false;
    return true;
}

static bool same_results(const struct aggregate_operator *aggregate, const struct value *old, const struct value *new)
{
    for (size_t c = aggregate->keys.count; c < aggregate->base.row_columns.count; c++)
        if (!flow_values_identical(old[c], new[c])) return false;
    return true;
}

struct stored_group {
    int64_t rows, changed_us;
    struct value *row;
    struct partial *totals;
};

/* The result lies in the arena of the changes. It is empty if `stored` is absent. */
static bool load_group(struct aggregate_operator *aggregate, struct bytes stored, struct stored_group *out)
{
    struct flow_operator *op = &aggregate->base;
    struct reader in = reader_of(stored);
    *out = (struct stored_group){.totals = ARENA_ARRAY(&aggregate->arena, struct partial, aggregate->call_count)};
    if (stored.p == NULL) return true;
    out->row = ARENA_ARRAY(&aggregate->arena, struct value, op->row_columns.count);
    out->rows = (int64_t)reader_varint(&in);
    if (!flow_decode_row(op->flow, aggregate->keys, &in, &aggregate->arena, out->row)) return false;
    for (size_t i = 0; i < aggregate->call_count; i++)
        accumulator_decode(&aggregate->calls[i].accumulator, &in, &out->totals[i]);
    if (aggregate->idle_us != 0) out->changed_us = (int64_t)reader_varint(&in);
    return (reader_done(&in) || state_corrupt(&op->flow->state)) && compute_results(aggregate, out->totals, out->row);
}

static bool set_timer(struct aggregate_operator *aggregate, struct bytes group_key, int64_t changed_us)
{
    size_t start = aggregate->base.flow->state.prefix.n + 2;
    int64_t fired_us = timers_fired_until(flow_position(&aggregate->base)->major); /* clocks may step back */
    return timers_set(&aggregate->timers, MAX(changed_us + aggregate->idle_us, fired_us),
                      bytes_of(group_key.p + start, group_key.n - start));
}

static bool merge_group(struct aggregate_operator *aggregate, const struct group_change *group, struct bytes stored)
{
    struct flow_operator *op = &aggregate->base;
    const struct state *state = &op->flow->state;
    size_t key_count = aggregate->keys.count;
    struct stored_group before;
    if (!load_group(aggregate, stored, &before)) return false;
    struct value *old = before.row, *new = ARENA_ARRAY(&aggregate->arena, struct value, op->row_columns.count);
    struct partial *totals = before.totals;
    bool existed = old != NULL;
    int64_t rows = before.rows + group->rows;
    op->stamp = group->stamp;
    if (rows < 0) return state_corrupt(state);
    if (rows == 0 && key_count != 0)
        return !existed ||
               (state_delete(state, group->memo.key) && (aggregate->gives_final_rows || flow_emit(op, old, -1)));
    if (!existed && aggregate->idle_us != 0 && !set_timer(aggregate, group->memo.key, op->flow->now_us)) return false;
    for (size_t k = 0; k < key_count; k++) new[k] = existed ? old[k] : group->keys[k];
    for (size_t i = 0; i < aggregate->call_count; i++)
        if (!merge_call(aggregate, group, i, &totals[i])) return false;
    if (!compute_results(aggregate, totals, new) || !store_group(aggregate, group, rows, new, totals)) return false;
    if (aggregate->gives_final_rows || (existed && same_results(aggregate, old, new))) return true;
    return (!existed || flow_emit(op, old, -1)) && flow_emit(op, new, 1);
}

/* Values come first: they tell their groups what has changed for them. */
static bool merge_changes(struct aggregate_operator *aggregate)
{
    struct flow_operator *op = &aggregate->base;
    const struct memo *const memos[] = {&aggregate->values, &aggregate->groups};
    if (!send_groups(aggregate)) return false;
    memo_keep(&aggregate->values, is_unsent_value);
    memo_keep(&aggregate->groups, is_unsent_group);
    for (size_t m = 0; m < ARRAY_COUNT(memos); m++) {
        for (size_t first = 0; first < memo_count(memos[m]); first += STATE_BATCH_KEYS) {
            size_t count = MIN(memo_count(memos[m]) - first, (size_t)STATE_BATCH_KEYS);
            struct bytes *stored;
            arena_reset(&op->scratch);
            bool ok = state_get(&op->flow->state, memo_keys(memos[m], first, count, &op->scratch), count, &op->scratch,
                                &stored);
            for (size_t i = 0; ok && i < count; i++) {
                const void *change = memo_at(memos[m], first + i);
                ok = m == 0 ? merge_value(aggregate, change, stored[i]) : merge_group(aggregate, change, stored[i]);
            }
            if (!ok || !evaluator_poll(&op->flow->evaluator)) return false;
        }
    }
    memo_clear(&aggregate->values);
    memo_clear(&aggregate->groups);
    arena_reset(&aggregate->arena);
    return flow_emit_rest(op);
}

/* ---- giving all groups again, for a new query ---- */

/* A group's row comes before those of its values, whose keys begin with its own. */
static bool replay_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct aggregate_operator *aggregate = scan->ctx;
    struct flow_operator *op = &aggregate->base;
    struct buf *group = &aggregate->value;
    for (const struct data_row *row = rows; row < rows + count; row++) {
        if (group->n != 0 && row->key.n > group->n && memcmp(row->key.p, group->p, group->n) == 0) continue;
        buf_clear(group);
        buf_put_bytes(group, row->key);
        struct stored_group stored;
        if (!load_group(aggregate, row->value, &stored) || !flow_emit(op, stored.row, 1)) return false;
    }
    arena_reset(&aggregate->arena);
    return evaluator_poll(&op->flow->evaluator);
}

bool flow_replay_groups(struct flow_operator *aggregate)
{
    struct buf *prefix = &((struct aggregate_operator *)aggregate)->key;
    state_key_begin(&aggregate->flow->state, aggregate->number, prefix);
    return state_scan(&aggregate->flow->state,
                      &(struct state_scan){.lo = buf_view(prefix), .page = replay_page, .ctx = aggregate}) &&
           flow_emit_rest(aggregate);
}

/* ---- forgetting closed windows ---- */

static bool delete_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct aggregate_operator *aggregate = scan->ctx;
    for (size_t i = 0; i < count; i++)
        if (!state_delete(&aggregate->base.flow->state, rows[i].key)) return false;
    return true;
}

static bool evict_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct aggregate_operator *aggregate = scan->ctx;
    aggregate->evicted += count;
    scan->done = aggregate->evicted >= EVICTIONS_MAX;
    return delete_page(scan, rows, count);
}

/* A group's values follow it, under keys that begin with its own. All closed windows are given in one epoch, and in their order. */
static bool give_final_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct aggregate_operator *aggregate = scan->ctx;
    struct flow_operator *op = &aggregate->base;
    struct buf *last = &aggregate->evicted_group;
    size_t start = op->flow->state.prefix.n + 2;
    for (const struct data_row *row = rows; row < rows + count; row++) {
        struct stored_group group;
        if (last->n != 0 && row->key.n > last->n && memcmp(row->key.p, last->p, last->n) == 0) continue;
        buf_clear(last);
        buf_put_bytes(last, row->key);
        op->stamp = stamp_of(flow_time(op->flow), bytes_of(row->key.p + start, row->key.n - start));
        if (!load_group(aggregate, row->value, &group) || !flow_emit(op, group.row, 1)) return false;
    }
    arena_reset(&aggregate->arena);
    op->flow->has_clock_changes = true;
    return delete_page(scan, rows, count) && evaluator_poll(&op->flow->evaluator);
}

static bool evict_closed_windows(struct aggregate_operator *aggregate)
{
    struct flow_operator *op = &aggregate->base;
    struct position *position = flow_position(op);
    int64_t closed = window_key_closed(&aggregate->window);
    if (closed == INT64_MIN || (position->minor != 0 && (int64_t)position->major > closed)) return true;
    state_key_begin(&op->flow->state, op->number, &aggregate->key);
    state_key_begin(&op->flow->state, op->number, &aggregate->value);
    if (position->minor != 0) value_encode_key(TYPE_TIMESTAMP, value_int((int64_t)position->major), 0, &aggregate->key);
    value_encode_key(TYPE_TIMESTAMP, value_int(closed + 1), 0, &aggregate->value);
    struct state_scan scan = {.lo = buf_view(&aggregate->key),
                              .hi = buf_view(&aggregate->value),
                              .flags = aggregate->gives_final_rows ? 0 : DATA_KEYS_ONLY,
                              .page = aggregate->gives_final_rows ? give_final_page : evict_page,
                              .ctx = aggregate};
    if (!state_scan(&op->flow->state, &scan)) return false;
    if (!scan.done) *position = (struct position){(uint64_t)(closed + 1), 1};
    return flow_emit_rest(op);
}

/* ---- forgetting idle groups ---- */

static bool keeps_values(const struct aggregate_operator *aggregate)
{
    for (size_t i = 0; i < aggregate->call_count; i++)
        if (aggregate->calls[i].keeps_values) return true;
    return false;
}

/* DISTINCT does not take its row back, and so gives it again if it comes again. */
static bool forget_group(struct aggregate_operator *aggregate, struct bytes key, const struct value *row)
{
    struct flow_operator *op = &aggregate->base;
    const struct state *state = &op->flow->state;
    op->stamp = stamp_of(flow_time(op->flow), key);
    return (keeps_values(aggregate)
                ? state_scan(state, &(struct state_scan){key, .flags = DATA_KEYS_ONLY, .page = delete_page, aggregate})
                : state_delete(state, key)) &&
           (op->append_only || flow_emit(op, row, -1));
}

static bool check_idle_groups(void *ctx, const struct bytes *names, size_t count)
{
    struct aggregate_operator *aggregate = ctx;
    struct flow_operator *op = &aggregate->base;
    arena_reset(&op->scratch);
    struct bytes *keys = ARENA_ARRAY(&op->scratch, struct bytes, count), *stored;
    for (size_t i = 0; i < count; i++) {
        state_key_begin(&op->flow->state, op->number, &aggregate->key);
        buf_put_bytes(&aggregate->key, names[i]);
        keys[i] = bytes_in_arena(&op->scratch, buf_view(&aggregate->key));
    }
    bool ok = state_get(&op->flow->state, keys, count, &op->scratch, &stored);
    for (size_t i = 0; ok && i < count; i++) {
        struct stored_group group;
        ok = (stored[i].p != NULL || state_corrupt(&op->flow->state)) && load_group(aggregate, stored[i], &group) &&
             (group.changed_us + aggregate->idle_us < aggregate->arrived_us
                  ? forget_group(aggregate, keys[i], group.row)
                  : set_timer(aggregate, keys[i], group.changed_us));
    }
    arena_reset(&aggregate->arena);
    return ok;
}

static bool forget_idle_groups(struct aggregate_operator *aggregate)
{
    struct flow_operator *op = &aggregate->base;
    return flow_share_arrival_time(op, &aggregate->arrived_us) &&
           timers_fire(&aggregate->timers, &flow_position(op)->major, aggregate->arrived_us, check_idle_groups,
                       aggregate) &&
           flow_emit_rest(op);
}

/* ---- the operator ---- */

static bool push_aggregate(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct aggregate_operator *aggregate = (struct aggregate_operator *)op;
    struct group_change **groups = arena_alloc(&op->scratch, delta->rows.count * sizeof(void *));
    struct value *keys = ARENA_ARRAY(&op->scratch, struct value, aggregate->keys.count);
    struct call_input *inputs = ARENA_ARRAY(&op->scratch, struct call_input, aggregate->call_count);
    for (size_t i = 0; i < aggregate->call_count; i++)
        if (!evaluate_call(op, aggregate->calls[i].plan, delta->rows, &inputs[i])) return false;
    for (size_t r = 0; r < delta->rows.count; r++) {
        flow_read_row(delta, aggregate->keys, r, keys);
        groups[r] = find_group(aggregate, keys);
        groups[r]->rows += delta->weights[r];
        if (delta->stamps != NULL) groups[r]->stamp = stamp_later(groups[r]->stamp, delta->stamps[r]);
    }
    for (size_t i = 0; i < aggregate->call_count; i++)
        if (!collect_call(aggregate, i, inputs[i], delta->weights, groups)) return false;
    return aggregate->arena.bytes < CHANGES_BYTES_MAX || merge_changes(aggregate);
}

bool flow_take_groups(void *ctx, struct bytes message)
{
    struct aggregate_operator *aggregate = ctx;
    arena_reset(&aggregate->base.scratch);
    for (struct reader in = reader_of(message); reader_left(&in) != 0;)
        if (!add_encoded_group(aggregate, &in)) return false;
    return aggregate->arena.bytes < CHANGES_BYTES_MAX || merge_changes(aggregate);
}

static bool exchange_groups(struct aggregate_operator *aggregate)
{
    struct flow_operator *op = &aggregate->base;
    if (!send_groups(aggregate)) return false;
    for (size_t to = 0; to < op->flow->task_count; to++)
        if (!flush_groups(aggregate, to)) return false;
    return flow_drain(op->flow, flow_channel(op, CHANNEL_OWN), flow_take_groups, aggregate);
}

/* With several tasks, the watermark is that of the epoch's beginning. So none writes a group that the first deletes. */
static bool finish_aggregate(struct flow_operator *op)
{
    struct aggregate_operator *aggregate = (struct aggregate_operator *)op;
    if (op->flow->is_first && aggregate->keys.count == 0) /* it has its one row even without input */
        find_group(aggregate, &(struct value){0});
    if (exchanges_groups(op) && !exchange_groups(aggregate)) return false;
    aggregate->has_all_rows = true;
    return merge_changes(aggregate) && (aggregate->idle_us == 0 || forget_idle_groups(aggregate)) &&
           (op->flow->task != 0 || evict_closed_windows(aggregate));
}

static void deinit_aggregate(struct flow_operator *op)
{
    struct aggregate_operator *aggregate = (struct aggregate_operator *)op;
    memo_clear(&aggregate->values);
    memo_clear(&aggregate->groups);
    arena_deinit(&aggregate->arena);
    buf_deinit(&aggregate->key);
    buf_deinit(&aggregate->value);
    buf_deinit(&aggregate->timers.key);
    buf_deinit(&aggregate->evicted_group);
    for (size_t to = 0; to < op->flow->task_count; to++) buf_deinit(&aggregate->outgoing[to]);
}

static void order_keys(struct aggregate_operator *aggregate, const struct watermark *window, struct column_list keys)
{
    struct arena *arena = &aggregate->base.flow->arena;
    int first = window != NULL ? column_list_find(keys, window->end_column) : -1;
    if (first < 0 && window != NULL && window->size_us != 0) first = column_list_find(keys, window->start_column);
    if (first >= 0) {
        aggregate->window = (struct window_key){window, keys.ids[first]};
        aggregate->base.window_key = &aggregate->window;
        column_list_add(arena, &aggregate->keys, keys.ids[first]);
    }
    for (size_t k = 0; k < keys.count; k++)
        if ((int)k != first) column_list_add(arena, &aggregate->keys, keys.ids[k]);
}

struct flow_operator *flow_aggregate(struct flow_operator *input, struct column_list keys,
                                     const struct flow_call *calls, struct column_list results)
{
    static const struct flow_class class = {push_aggregate, finish_aggregate, deinit_aggregate};
    struct dataflow *flow = input->flow;
    struct aggregate_operator *aggregate = flow_add_operator(flow, &class, sizeof *aggregate, &input, 1);
    struct flow_operator *op = &aggregate->base;
    order_keys(aggregate, input->watermark, keys);
    column_list_add_all(&flow->arena, &op->row_columns, aggregate->keys.ids, keys.count);
    column_list_add_all(&flow->arena, &op->row_columns, results.ids, results.count);
    op->append_only = input->append_only && results.count == 0;
    op->place = FLOW_IN_ALL_TASKS;
    op->is_unique = true;
    op->unique_columns = aggregate->keys;
    aggregate->context = flow_context(flow, &aggregate->arena);
    aggregate->groups.seed = aggregate->values.seed = flow->hash_seed;
    aggregate->calls = ARENA_ARRAY(&flow->arena, struct running_call, results.count);
    aggregate->call_count = results.count;
    for (size_t i = 0; i < results.count; i++) {
        struct running_call *call = &aggregate->calls[i];
        call->plan = &calls[i];
        accumulator_init(&call->accumulator, &calls[i].resolved, calls[i].argument_count, !input->append_only,
                         &aggregate->context);
        if (calls[i].lists) call->accumulator.kind = ACCUMULATE_LIST;
        enum accumulator_kind kind = call->accumulator.kind;
        call->is_extreme = kind == ACCUMULATE_MIN || kind == ACCUMULATE_MAX;
        call->counts_once = calls[i].distinct || call->is_extreme;
        call->keeps_values = calls[i].lists || (calls[i].distinct && !call->is_extreme) ||
                             (!input->append_only && kind != ACCUMULATE_COUNT && kind != ACCUMULATE_SUM);
    }
    return op;
}

void flow_emit_final_groups(struct flow_operator *groups)
{
    ASSERT(groups->window_key != NULL);
    ((struct aggregate_operator *)groups)->gives_final_rows = true;
    groups->append_only = true;
}

bool flow_forget_idle_groups(struct flow_operator *groups, int64_t idle_us)
{
    struct aggregate_operator *aggregate = (struct aggregate_operator *)groups;
    ASSERT(groups->window_key == NULL);
    groups->is_endless = groups->append_only && aggregate->keys.count != 0;
    if (aggregate->keys.count == 0) return !keeps_values(aggregate);
    groups->is_unique = !groups->append_only;
    aggregate->idle_us = idle_us;
    aggregate->timers = (struct timers){groups, TIMER_TAG, idle_us};
    return true;
}
