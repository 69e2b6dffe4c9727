/* clock.c - a filter that compares a row's time with a bound that follows the clock, such as now() - interval '1 hour'.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The bound never moves back, so a row changes its verdict at most once: when the bound overtakes it. Until then it is
 * stored under its time and itself, with its number of copies. The position has the bound, and 1 once there is one. */
#include "sql/continuous/operators/dataflow_internal.h"

struct clock_operator {
    struct flow_operator base;
    struct flow_expr time;
    bool passes_overtaken; /* rows pass once they are overtaken; else until then */
    int64_t bound;         /* rows up to this time are overtaken */
    bool has_advanced;
    struct memo changes;
    struct buf key, value;
};

struct waiting_change {
    struct memo_entry memo;
    struct bytes row;
    int64_t weight;
};

static void put_time(const struct clock_operator *clock, int64_t time, struct buf *key)
{
    state_key_begin(&clock->base.flow->state, clock->base.number, key);
    value_encode_key(TYPE_INT8, value_int(time), 0, key);
}

static bool overtake_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct clock_operator *clock = scan->ctx;
    struct flow_operator *op = &clock->base;
    struct arena_mark mark = arena_mark(&op->scratch);
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->row_columns.count);
    for (size_t i = 0; i < count; i++) {
        struct reader in = reader_of(rows[i].value);
        int64_t copies = (int64_t)reader_varint(&in);
        op->stamp = stamp_of(flow_time(op->flow), rows[i].key);
        if (!flow_decode_row(op->flow, op->row_columns, &in, &op->scratch, row) ||
            !state_delete(&op->flow->state, rows[i].key) ||
            !flow_emit(op, row, clock->passes_overtaken ? copies : -copies))
            return false;
    }
    op->flow->has_clock_changes = true;
    arena_release(&op->scratch, mark);
    return true;
}

/* Once in an epoch, before any row is judged. */
static bool advance(struct flow_operator *op)
{
    struct clock_operator *clock = (struct clock_operator *)op;
    struct position *position = flow_position(op);
    if (clock->has_advanced) return true;
    clock->has_advanced = true;
    int64_t before = position->minor != 0 ? (int64_t)position->major : clock->bound;
    clock->bound = MAX(clock->bound, before);
    *position = (struct position){(uint64_t)clock->bound, 1};
    if (clock->bound == before) return true;
    put_time(clock, before + 1, &clock->key);
    put_time(clock, clock->bound + 1, &clock->value);
    struct state_scan scan = {buf_view(&clock->key), buf_view(&clock->value), .page = overtake_page, .ctx = clock};
    return state_scan(&op->flow->state, &scan) && flow_emit_rest(op);
}

static void note_waiting(struct clock_operator *clock, int64_t time, const struct value *row, int64_t weight)
{
    struct flow_operator *op = &clock->base;
    buf_clear(&clock->value);
    flow_encode_row(op->flow, op->row_columns, row, &clock->value);
    put_time(clock, time, &clock->key);
    size_t start = clock->key.n;
    buf_put_bytes(&clock->key, buf_view(&clock->value));
    state_key_shorten(&clock->key, start);
    struct waiting_change *change = memo_find(&clock->changes, &op->scratch, buf_view(&clock->key), sizeof *change,
                                              NULL);
    change->row = bytes_in_arena(&op->scratch, buf_view(&clock->value));
    change->weight += weight;
}

static bool store_waiting(struct clock_operator *clock)
{
    struct flow_operator *op = &clock->base;
    const struct state *state = &op->flow->state;
    size_t count = memo_count(&clock->changes);
    struct bytes *stored;
    bool ok = state_get(state, memo_keys(&clock->changes, 0, count, &op->scratch), count, &op->scratch, &stored);
    for (size_t i = 0; ok && i < count; i++) {
        const struct waiting_change *change = memo_at(&clock->changes, i);
        struct reader in = reader_of(stored[i]);
        int64_t copies = (int64_t)reader_varint(&in) + change->weight;
        buf_clear(&clock->value);
        buf_put_varint(&clock->value, (uint64_t)copies);
        buf_put_bytes(&clock->value, change->row);
        ok = copies < 0    ? state_corrupt(state)
             : copies == 0 ? state_delete(state, change->memo.key)
                           : state_put(state, change->memo.key, buf_view(&clock->value));
    }
    memo_clear(&clock->changes);
    return ok;
}

static bool push_clock(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct clock_operator *clock = (struct clock_operator *)op;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->row_columns.count);
    const struct value *times;
    if (!advance(op) || !flow_eval(op, &clock->time, 1, &delta->rows, &times)) return false;
    for (size_t r = 0; r < delta->rows.count; r++) {
        if (times[r].null) continue;
        bool is_overtaken = times[r].i <= clock->bound;
        flow_read_row(delta, op->row_columns, r, row);
        op->stamp = delta_stamp(delta, r);
        if (!is_overtaken) note_waiting(clock, times[r].i, row, delta->weights[r]);
        if (is_overtaken == clock->passes_overtaken && !flow_emit(op, row, delta->weights[r])) return false;
    }
    return store_waiting(clock) && flow_emit_rest(op);
}

static void deinit_clock(struct flow_operator *op)
{
    struct clock_operator *clock = (struct clock_operator *)op;
    memo_clear(&clock->changes);
    buf_deinit(&clock->key);
    buf_deinit(&clock->value);
}

struct flow_operator *flow_clock(struct flow_operator *input, struct flow_expr time, enum comparison comparison,
                                 int64_t bound, struct column_list kept)
{
    static const struct flow_class class = {push_clock, advance, deinit_clock};
    struct clock_operator *clock = flow_add_operator(input->flow, &class, sizeof *clock, &input, 1);
    clock->base.row_columns = kept;
    clock->time = time;
    input->flow->follows_clock = true;
    clock->passes_overtaken = comparison == COMPARE_LT || comparison == COMPARE_LE;
    clock->base.append_only = input->append_only && clock->passes_overtaken;
    clock->bound = MIN(MAX(bound, INT64_MIN + 1), INT64_MAX - 1) -
                   (comparison == COMPARE_LT || comparison == COMPARE_GE);
    clock->changes.seed = input->flow->hash_seed;
    return &clock->base;
}
