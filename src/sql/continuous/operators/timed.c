/* timed.c - a computed column whose value depends on the clock, such as that of `now() - seen < ttl OR pinned`.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each row is stored with the value that it was last given with, so it goes with that value whatever the time is then. It is computed
 * again when it is due: just before the first of the expression's indicators changes (clock_expr.h). An indicator never returns to
 * an earlier value, so bisection finds that time. A row that can neither go nor change is not stored.
 *
 *   a row     key: 0 | the row, shortened;  value: copies, due time (varints) | the row and its value
 *   a timer   key: 1 | due time (8, big-endian, with the sign bit flipped) | the row, shortened
 *
 * The position has the operator's time, which never moves back, and 1 once there is one. */
#include "sql/continuous/operators/dataflow_internal.h"

enum { TAG_ROW, TAG_TIMER };
enum { PRECISION_US = 1 << 10 };
#define HORIZON_US ((int64_t)1 << 52) /* 142 years */
#define DUE_ALWAYS INT64_MIN
#define DUE_NEVER  INT64_MAX

struct timed_operator {
    struct flow_operator base; /* gives the kept columns, then the value */
    struct flow_timed plan;
    bool input_is_append_only;
    struct memo rows;
    struct buf key, value;
};

struct timed_row {
    struct memo_entry memo; /* the row, shortened */
    struct value *values;   /* of base.row_columns */
    int64_t copies, due_us; /* as they are stored */
    int64_t weight;
    const struct stamp_list *stamps;

    int64_t at_us; /* the time for which an expression is to be computed */
    struct value result;
    bool has_failed;
    struct value indicator_now;
    int64_t steady_until_us, next_due_us;
};

struct row_list {
    struct timed_row **items;
    size_t count;
};

static int64_t now_of(const struct timed_operator *timed)
{
    const struct position *position = flow_position(&timed->base);
    return position->minor != 0 ? MAX((int64_t)position->major, timed->base.flow->now_us) : timed->base.flow->now_us;
}

static struct row_list list_with_room(struct timed_operator *timed, size_t count)
{
    return (struct row_list){arena_alloc(&timed->base.scratch, count * sizeof(void *))};
}

/* ---- computing ---- */

/* Sets `result`, which lies in scratch, and `has_failed`. False for an error that is not one of a row. */
static bool compute(struct timed_operator *timed, const struct flow_expr *expr, struct row_list rows)
{
    struct flow_operator *op = &timed->base;
    struct evaluator *evaluator = &op->flow->evaluator;
    if (rows.count == 0) return true;
    const struct value **columns = flow_columns(op, NULL), *results = NULL;
    for (size_t c = 0; c < expr->columns.count; c++) {
        int at = column_list_find(timed->plan.kept, expr->columns.ids[c]); /* the only other column is the clock */
        struct value *values = arena_alloc(&op->scratch, rows.count * sizeof *values);
        for (size_t r = 0; r < rows.count; r++)
            values[r] = at >= 0 ? rows.items[r]->values[at] : value_int(rows.items[r]->at_us);
        columns[expr->columns.ids[c]] = values;
    }
    evaluator->sites = expr->sites;
    bool ok = expr_eval(evaluator, expr->expr, &(struct batch){columns, rows.count}, &op->scratch, &results);
    if (!ok && !flow_error_is_of_row(op->flow->state.err)) return false;
    for (size_t r = 0; r < rows.count; r++) {
        rows.items[r]->has_failed = !ok;
        rows.items[r]->result = ok ? results[r] : value_null();
        if (!ok && rows.count > 1 && !compute(timed, expr, (struct row_list){rows.items + r, 1})) return false;
    }
    return evaluator_work(evaluator, rows.count);
}

/* Moves steady_until_us of each row ahead by one step, unless the indicator has changed by then. An error counts as a change. */
static bool try_step(struct timed_operator *timed, const struct flow_expr *indicator, struct row_list rows,
                     int64_t step_us)
{
    struct arena_mark mark = arena_mark(&timed->base.scratch);
    for (size_t r = 0; r < rows.count; r++) rows.items[r]->at_us = rows.items[r]->steady_until_us + step_us;
    if (!compute(timed, indicator, rows)) return false;
    for (size_t r = 0; r < rows.count; r++) {
        struct timed_row *row = rows.items[r];
        if (!row->has_failed && flow_values_identical(row->result, row->indicator_now))
            row->steady_until_us = row->at_us;
    }
    arena_release(&timed->base.scratch, mark);
    return true;
}

/* Lowers next_due_us of each row to just before the indicator's next change. */
static bool follow_indicator(struct timed_operator *timed, const struct flow_expr *indicator, struct row_list rows)
{
    struct row_list steady = list_with_room(timed, rows.count), changing = list_with_room(timed, rows.count);
    int64_t now_us = now_of(timed);
    for (size_t r = 0; r < rows.count; r++) rows.items[r]->at_us = rows.items[r]->steady_until_us = now_us;
    if (!compute(timed, indicator, rows)) return false;
    for (size_t r = 0; r < rows.count; r++) {
        rows.items[r]->indicator_now = rows.items[r]->result;
        if (rows.items[r]->has_failed) rows.items[r]->next_due_us = DUE_ALWAYS;
    }
    if (!try_step(timed, indicator, rows, PRECISION_US)) return false;
    for (size_t r = 0; r < rows.count; r++) {
        if (rows.items[r]->steady_until_us == now_us) rows.items[r]->next_due_us = DUE_ALWAYS;
        if (rows.items[r]->next_due_us != DUE_ALWAYS) steady.items[steady.count++] = rows.items[r];
    }
    if (!try_step(timed, indicator, steady, HORIZON_US)) return false;
    for (size_t r = 0; r < steady.count; r++)
        if (steady.items[r]->steady_until_us < now_us + HORIZON_US) changing.items[changing.count++] = steady.items[r];
    for (int64_t step_us = HORIZON_US / 2; step_us >= PRECISION_US; step_us /= 2)
        if (!try_step(timed, indicator, changing, step_us)) return false;
    for (size_t r = 0; r < changing.count; r++)
        changing.items[r]->next_due_us = MIN(changing.items[r]->next_due_us, changing.items[r]->steady_until_us);
    return true;
}

/* Sets next_due_us of each row, and leaves its present value in `result`. */
static bool judge(struct timed_operator *timed, struct row_list rows)
{
    for (size_t r = 0; r < rows.count; r++) rows.items[r]->next_due_us = DUE_NEVER;
    for (size_t i = 0; i < timed->plan.indicator_count; i++)
        if (!follow_indicator(timed, &timed->plan.indicators[i], rows)) return false;
    for (size_t r = 0; r < rows.count; r++) rows.items[r]->at_us = now_of(timed);
    return compute(timed, timed->plan.value, rows);
}

/* Computes a row that has failed once more, for its error. */
static bool defer_error(struct timed_operator *timed, struct timed_row *row, int64_t weight)
{
    return compute(timed, timed->plan.value, (struct row_list){&row, 1}) &&
           flow_defer_passing_error(timed->base.flow, weight);
}

/* ---- the state; keys lie in timed->key ---- */

static struct bytes row_key(struct timed_operator *timed, struct bytes identity)
{
    state_key_begin(&timed->base.flow->state, timed->base.number, &timed->key);
    buf_put_u8(&timed->key, TAG_ROW);
    buf_put_bytes(&timed->key, identity);
    return buf_view(&timed->key);
}

static struct bytes timer_key(struct timed_operator *timed, int64_t due_us, struct bytes identity)
{
    state_key_begin(&timed->base.flow->state, timed->base.number, &timed->key);
    buf_put_u8(&timed->key, TAG_TIMER);
    buf_put_be64(&timed->key, (uint64_t)due_us ^ (uint64_t)INT64_MIN);
    buf_put_bytes(&timed->key, identity);
    return buf_view(&timed->key);
}

static bool load_rows(struct timed_operator *timed, struct row_list rows)
{
    struct flow_operator *op = &timed->base;
    struct bytes *keys = ARENA_ARRAY(&op->scratch, struct bytes, rows.count), *stored;
    for (size_t r = 0; r < rows.count; r++)
        keys[r] = bytes_in_arena(&op->scratch, row_key(timed, rows.items[r]->memo.key));
    if (!state_get(&op->flow->state, keys, rows.count, &op->scratch, &stored)) return false;
    for (size_t r = 0; r < rows.count; r++) {
        struct timed_row *row = rows.items[r];
        struct reader in = reader_of(stored[r]);
        row->due_us = DUE_NEVER;
        if (stored[r].p == NULL) continue;
        row->copies = (int64_t)reader_varint(&in);
        row->due_us = row->next_due_us = (int64_t)reader_varint(&in);
        if (!flow_decode_row(op->flow, op->row_columns, &in, &op->scratch, row->values)) return false;
    }
    return true;
}

static bool store_row(struct timed_operator *timed, const struct timed_row *row)
{
    const struct state *state = &timed->base.flow->state;
    struct bytes identity = row->memo.key;
    int64_t copies = row->copies + row->weight, due_us = copies != 0 ? row->next_due_us : DUE_NEVER;
    if (copies < 0) return state_corrupt(state);
    if (due_us != row->due_us &&
        ((row->due_us != DUE_NEVER && !state_delete(state, timer_key(timed, row->due_us, identity))) ||
         (due_us != DUE_NEVER && !state_put(state, timer_key(timed, due_us, identity), BYTES_LIT("")))))
        return false;
    if (copies == 0 || (timed->input_is_append_only && due_us == DUE_NEVER))
        return row->copies == 0 || state_delete(state, row_key(timed, identity));
    buf_clear(&timed->value);
    buf_put_varint(&timed->value, (uint64_t)copies);
    buf_put_varint(&timed->value, (uint64_t)due_us);
    flow_encode_row(timed->base.flow, timed->base.row_columns, row->values, &timed->value);
    return state_put(state, row_key(timed, identity), buf_view(&timed->value));
}

/* ---- rows that come and go ---- */

static struct row_list gather_rows(struct timed_operator *timed, const struct delta *delta)
{
    struct flow_operator *op = &timed->base;
    struct row_list rows = list_with_room(timed, delta->rows.count);
    for (size_t r = 0; r < delta->rows.count; r++) {
        struct value *values = ARENA_ARRAY(&op->scratch, struct value, op->row_columns.count);
        bool added;
        flow_read_row(delta, timed->plan.kept, r, values);
        buf_clear(&timed->key);
        flow_encode_row(op->flow, timed->plan.kept, values, &timed->key);
        state_key_shorten(&timed->key, 0);
        struct timed_row *row = memo_find(&timed->rows, &op->scratch, buf_view(&timed->key), sizeof *row, &added);
        row->values = values;
        row->weight += delta->weights[r];
        if (delta->stamps != NULL)
            row->stamps = stamp_list_add(&op->scratch, row->stamps, delta->stamps[r], delta->weights[r]);
        if (added) rows.items[rows.count++] = row;
    }
    memo_clear(&timed->rows);
    return rows;
}

static bool pass_row(struct timed_operator *timed, struct timed_row *row)
{
    if (row->has_failed) return defer_error(timed, row, row->weight);
    if (row->copies == 0) row->values[timed->plan.kept.count] = row->result;
    if (!store_row(timed, row)) return false;
    for (int64_t left = row->weight, copies; left != 0; left -= copies) {
        copies = stamp_list_take(&row->stamps, left, &timed->base.stamp);
        if (!flow_emit(&timed->base, row->values, copies)) return false;
    }
    return true;
}

static bool push_timed(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct timed_operator *timed = (struct timed_operator *)op;
    struct row_list rows = gather_rows(timed, delta), unknown = list_with_room(timed, rows.count);
    if (!load_rows(timed, rows)) return false;
    for (size_t r = 0; r < rows.count; r++)
        if (rows.items[r]->copies == 0) unknown.items[unknown.count++] = rows.items[r];
    if (!judge(timed, unknown)) return false;
    for (size_t r = 0; r < rows.count; r++)
        if (rows.items[r]->weight != 0 && !pass_row(timed, rows.items[r])) return false;
    return flow_emit_rest(op);
}

/* ---- rows that are due ---- */

static bool renew_row(struct timed_operator *timed, struct timed_row *row)
{
    struct flow_operator *op = &timed->base;
    struct value *value = &row->values[timed->plan.kept.count];
    if (row->has_failed) return defer_error(timed, row, row->copies);
    bool is_same = flow_values_identical(*value, row->result);
    if (is_same && row->next_due_us == row->due_us) return true;
    op->flow->has_clock_changes = true;
    if (is_same) return store_row(timed, row);
    op->stamp = stamp_of(flow_time(op->flow), row->memo.key);
    if (!flow_emit(op, row->values, -row->copies)) return false;
    *value = row->result;
    return flow_emit(op, row->values, row->copies) && store_row(timed, row);
}

static bool renew_page(struct state_scan *scan, const struct data_row *timers, size_t count)
{
    struct timed_operator *timed = scan->ctx;
    struct flow_operator *op = &timed->base;
    arena_reset(&op->scratch);
    struct row_list rows = list_with_room(timed, count);
    for (; rows.count < count; rows.count++) {
        struct bytes key = timers[rows.count].key;
        struct timed_row *row = rows.items[rows.count] = ARENA_NEW(&op->scratch, struct timed_row);
        row->memo.key = bytes_of(key.p + scan->lo.n, key.n - scan->lo.n);
        row->values = ARENA_ARRAY(&op->scratch, struct value, op->row_columns.count);
    }
    if (!load_rows(timed, rows)) return false;
    for (size_t r = 0; r < count; r++)
        if (rows.items[r]->copies == 0) return state_corrupt(&op->flow->state);
    if (!judge(timed, rows)) return false;
    for (size_t r = 0; r < count; r++)
        if (!renew_row(timed, rows.items[r])) return false;
    return true;
}

static bool renew_between(struct timed_operator *timed, int64_t first_us, int64_t last_us)
{
    struct dataflow *flow = timed->base.flow;
    struct state_scan scan = {.flags = DATA_KEYS_ONLY, .page = renew_page, .ctx = timed};
    scan.lo = bytes_in_arena(&flow->arena, timer_key(timed, first_us, BYTES_LIT("")));
    scan.hi = bytes_in_arena(&flow->arena, timer_key(timed, last_us + 1, BYTES_LIT("")));
    return state_scan(&flow->state, &scan);
}

/* This comes after the epoch's changes, so a row that would fail now can still be deleted. */
static bool finish_timed(struct flow_operator *op)
{
    struct timed_operator *timed = (struct timed_operator *)op;
    struct position before = *flow_position(op);
    int64_t now_us = now_of(timed);
    *flow_position(op) = (struct position){(uint64_t)now_us, 1};
    if (before.minor == 0 || (int64_t)before.major == now_us) return true;
    return renew_between(timed, DUE_ALWAYS, DUE_ALWAYS) && renew_between(timed, (int64_t)before.major + 1, now_us) &&
           flow_emit_rest(op);
}

static void deinit_timed(struct flow_operator *op)
{
    struct timed_operator *timed = (struct timed_operator *)op;
    buf_deinit(&timed->key);
    buf_deinit(&timed->value);
}

struct flow_operator *flow_timed(struct flow_operator *input, const struct flow_timed *plan, int result)
{
    static const struct flow_class class = {push_timed, finish_timed, deinit_timed};
    struct dataflow *flow = input->flow;
    struct timed_operator *timed = flow_add_operator(flow, &class, sizeof *timed, &input, 1);
    flow->follows_clock = true;
    timed->plan = *plan;
    timed->input_is_append_only = input->append_only;
    timed->rows.seed = flow->hash_seed;
    column_list_add_all(&flow->arena, &timed->base.row_columns, plan->kept.ids, plan->kept.count);
    column_list_add(&flow->arena, &timed->base.row_columns, result);
    return &timed->base;
}
