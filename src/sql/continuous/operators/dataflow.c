/* dataflow.c - what all operators share: evaluating expressions, and passing rows on.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/handover.h"
#include "scalar/value/datetime.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/operators/input_times.h"
#include "sql/continuous/operators/set_aside.h"
#include "sql/distribute/service.h"

enum { HELD_BYTES_MAX = 4 << 20, MESSAGES_MAX = 1000, ORDER_BYTES_MAX = 8192 };

void *flow_add_operator(struct dataflow *flow, const struct flow_class *class, size_t size,
                        struct flow_operator *const *inputs, size_t input_count)
{
    struct flow_operator *op = arena_zalloc(&flow->arena, size);
    op->class = class;
    op->flow = flow;
    op->number = (uint16_t)flow->operator_count;
    op->carries_origins = input_count == 0;
    if (input_count == 0) op->origin.source = op;
    for (size_t i = 0; i < input_count; i++) {
        inputs[i]->parent = op;
        inputs[i]->side = i;
        op->is_endless = op->is_endless || inputs[i]->is_endless;
    }
    flow->operators = arena_grow(&flow->arena, flow->operators, flow->operator_count, sizeof(void *));
    flow->operators[flow->operator_count++] = op;
    return op;
}

void flow_inherit(struct flow_operator *op, const struct flow_operator *input)
{
    op->append_only = input->append_only;
    op->in_stream_order = input->in_stream_order;
    op->is_unique = input->is_unique;
    op->unique_columns = input->unique_columns;
    op->window_key = input->window_key;
    op->watermark = input->watermark;
}

struct sql_context flow_context(const struct dataflow *flow, struct arena *arena)
{
    struct sql_context context = flow->evaluator.context;
    context.arena = arena;
    return context;
}

const struct value **flow_columns(struct flow_operator *op, const struct delta *copied)
{
    size_t size = op->flow->builder.column_count * sizeof(void *);
    return copied != NULL ? arena_copy(&op->scratch, copied->rows.columns, size) : arena_zalloc(&op->scratch, size);
}

bool flow_eval(struct flow_operator *op, const struct flow_expr *exprs, size_t count, const struct batch *rows,
               const struct value **out)
{
    struct evaluator *evaluator = &op->flow->evaluator;
    for (size_t i = 0; i < count; i++) {
        evaluator->sites = exprs[i].sites;
        if (expr_eval(evaluator, exprs[i].expr, rows, &op->scratch, &out[i])) continue;
        op->flow->failed_on_rows = op;
        op->flow->failed_columns = exprs[i].columns;
        return false;
    }
    return true;
}

bool flow_select(struct flow_operator *op, const struct flow_expr *condition, const struct batch *rows,
                 uint32_t **out_rows, size_t *out_count)
{
    op->flow->evaluator.sites = condition->sites;
    if (expr_select(&op->flow->evaluator, condition->expr, rows, &op->scratch, out_rows, out_count)) return true;
    op->flow->failed_on_rows = op;
    op->flow->failed_columns = condition->columns;
    return false;
}

struct deferred_error {
    struct memo_entry memo; /* its message; empty for all that come after MESSAGES_MAX others */
    struct sql_error error;
    int64_t weight;
};

/* Class 2 has the errors of data, cardinality and constraints, and class P those that a function raises. */
bool flow_error_is_of_row(const struct sql_error *error)
{
    return error->sqlstate[0] == '2' || error->sqlstate[0] == 'P';
}

/* Each such row that goes has come in this epoch, unless it was set aside. Only then can a weight be negative at the end. */
static void add_error(struct dataflow *flow, const struct sql_error *error, int64_t weight)
{
    struct bytes key = bytes_str(error->message);
    if (memo_count(&flow->errors) >= MESSAGES_MAX && bytes_map_get(&flow->errors.by_key, key) == NULL) key.n = 0;
    struct deferred_error *deferred = memo_find(&flow->errors, &flow->arena, key, sizeof *deferred, NULL);
    deferred->error = *error;
    deferred->weight = weight_sum(deferred->weight, weight);
}

bool flow_defer_passing_error(struct dataflow *flow, int64_t weight)
{
    if (!flow_error_is_of_row(flow->state.err)) return false;
    add_error(flow, flow->state.err, weight);
    return true;
}

/* After on_error has become 'fail' again, the rows that were set aside must still leave the list when they go. */
static bool defer(struct dataflow *flow, const struct flow_operator *from, const struct delta *row, int64_t weight)
{
    const struct view_reading *reading = &flow->view->continuous.reading;
    if (!flow_error_is_of_row(flow->state.err)) return false;
    if (!reading->skips_errors) add_error(flow, flow->state.err, weight);
    return !reading->has_skipped_errors || set_aside_row(flow, from, row, weight);
}

bool flow_defer_error(struct dataflow *flow, int64_t weight) { return defer(flow, NULL, NULL, weight); }

bool flow_defer_row(const struct flow_operator *from, const struct delta *row)
{
    return defer(from->flow, from, row, row->weights[0]);
}

void flow_encode_errors(const struct dataflow *flow, struct buf *out)
{
    for (size_t i = 0; i < memo_count(&flow->errors); i++) {
        const struct deferred_error *deferred = memo_at(&flow->errors, i);
        if (deferred->weight == 0) continue;
        buf_put_varint(out, (uint64_t)deferred->weight);
        sql_error_encode(&deferred->error, out);
    }
}

bool flow_merge_errors(struct dataflow *flow, struct reader *in)
{
    while (reader_left(in) != 0 && !in->failed) {
        int64_t weight = (int64_t)reader_varint(in);
        struct sql_error error;
        sql_error_decode(in, &error);
        add_error(flow, &error, weight);
    }
    return !in->failed;
}

bool flow_check_errors(struct dataflow *flow)
{
    for (size_t i = 0; i < memo_count(&flow->errors); i++) {
        const struct deferred_error *deferred = memo_at(&flow->errors, i);
        if (deferred->weight <= 0) continue;
        *flow->state.err = deferred->error;
        return false;
    }
    return true;
}

bool flow_check_order_key(const struct dataflow *flow, size_t bytes)
{
    return bytes <= ORDER_BYTES_MAX ||
           sql_fail(flow->state.err, "54000", "a view can't sort by values of more than %d bytes", ORDER_BYTES_MAX);
}

bool flow_values_identical(struct value a, struct value b)
{
    if (a.null || b.null) return a.null == b.null;
    return a.scale == b.scale && a.n == b.n && (a.n != 0 ? memcmp(a.p, b.p, a.n) == 0 : a.i == b.i);
}

static bool push_halves(struct flow_operator *from, const struct delta *delta)
{
    struct arena arena = {0};
    size_t column_count = from->flow->builder.column_count, half = delta->rows.count / 2;
    const struct value **later = ARENA_ARRAY(&arena, const struct value *, column_count);
    for (size_t c = 0; c < column_count; c++)
        later[c] = delta->rows.columns[c] != NULL ? delta->rows.columns[c] + half : NULL;
    bool ok = flow_push(from,
                        &(struct delta){{delta->rows.columns, half}, delta->weights, delta->stamps, delta->origins}) &&
              flow_push(from, &(struct delta){{later, delta->rows.count - half},
                                              delta->weights + half,
                                              delta->stamps != NULL ? delta->stamps + half : NULL,
                                              delta->origins != NULL ? delta->origins + half : NULL});
    arena_deinit(&arena);
    return ok;
}

bool flow_push(struct flow_operator *from, const struct delta *delta)
{
    if (delta->rows.count == 0) return true;
    if (delta->origins != NULL && !from->carries_origins)
        return flow_push(from, &(struct delta){delta->rows, delta->weights, delta->stamps});
    if (!input_times_note(from, delta)) return false;
    bool ok = from->parent->class->push(from->parent, from->side, delta);
    arena_reset(&from->parent->scratch);
    bool may_retry = !ok && from->flow->failed_on_rows == from->parent && flow_error_is_of_row(from->flow->state.err);
    from->flow->failed_on_rows = NULL;
    if (may_retry) return delta->rows.count > 1 ? push_halves(from, delta) : flow_defer_row(from, delta);
    return ok && evaluator_work(&from->flow->evaluator, delta->rows.count);
}

bool flow_push_some(struct flow_operator *from, const struct delta *delta, struct column_set columns,
                    const uint32_t *rows, size_t count)
{
    if (count == delta->rows.count) return flow_push(from, delta);
    const struct value **kept = flow_columns(from, NULL);
    int64_t *weights = arena_alloc(&from->scratch, count * sizeof *weights);
    struct stamp *stamps = delta->stamps != NULL ? arena_alloc(&from->scratch, count * sizeof *stamps) : NULL;
    struct origin *origins = delta->origins != NULL ? arena_alloc(&from->scratch, count * sizeof *origins) : NULL;
    for (size_t r = 0; origins != NULL && r < count; r++) origins[r] = delta->origins[rows[r]];
    for (size_t r = 0; r < count; r++) weights[r] = delta->weights[rows[r]];
    for (size_t r = 0; stamps != NULL && r < count; r++) stamps[r] = delta->stamps[rows[r]];
    for (size_t c = 0; c < columns.count; c++) {
        struct value *values = arena_alloc(&from->scratch, count * sizeof *values);
        for (size_t r = 0; r < count; r++) values[r] = delta->rows.columns[columns.ids[c]][rows[r]];
        kept[columns.ids[c]] = values;
    }
    return flow_push(from, &(struct delta){{kept, count}, weights, stamps, origins});
}

hlc_t flow_time(const struct dataflow *flow)
{
    hlc_t clock = hlc_from_ms((uint64_t)(flow->now_us + SQL_EPOCH_UNIX_US) / 1000);
    return MAX(clock, txn_snapshot_time(flow->state.txn->data) + 1);
}

bool flow_emit(struct flow_operator *op, const struct value *row, int64_t weight)
{
    size_t width = op->row_columns.count;
    if (op->held == NULL) {
        op->held = arena_alloc(&op->flow->arena, width * DELTA_ROWS * sizeof *op->held);
        op->held_weights = arena_alloc(&op->flow->arena, DELTA_ROWS * sizeof *op->held_weights);
        if (op->flow->has_stamps) op->held_stamps = arena_alloc(&op->flow->arena, DELTA_ROWS * sizeof op->stamp);
        if (op->flow->has_origins && op->carries_origins)
            op->held_origins = arena_alloc(&op->flow->arena, DELTA_ROWS * sizeof op->origin);
    }
    if (op->held_origins != NULL) op->held_origins[op->held_count] = op->origin;
    if (op->flow->has_stamps) op->held_stamps[op->held_count] = op->stamp;
    for (size_t c = 0; c < width; c++) op->held[c * DELTA_ROWS + op->held_count] = value_copy(&op->held_arena, row[c]);
    op->held_weights[op->held_count++] = weight;
    return (op->held_count < DELTA_ROWS && op->held_arena.bytes < HELD_BYTES_MAX) || flow_emit_rest(op);
}

bool flow_emit_rest(struct flow_operator *op)
{
    if (op->held_count == 0) return true;
    const struct value **columns = ARENA_ARRAY(&op->held_arena, const struct value *, op->flow->builder.column_count);
    for (size_t c = 0; c < op->row_columns.count; c++) columns[op->row_columns.ids[c]] = op->held + c * DELTA_ROWS;
    bool ok = flow_push(
        op, &(struct delta){{columns, op->held_count}, op->held_weights, op->held_stamps, op->held_origins});
    op->held_count = 0;
    arena_reset(&op->held_arena);
    return ok;
}

void flow_encode_row(const struct dataflow *flow, struct column_list columns, const struct value *row, struct buf *out)
{
    for (size_t c = 0; c < columns.count; c++) value_encode(flow_type(flow, columns.ids[c]), row[c], out);
}

bool flow_decode_row(const struct dataflow *flow, struct column_list columns, struct reader *in, struct arena *arena,
                     struct value *out)
{
    for (size_t c = 0; c < columns.count; c++)
        if (!value_decode(arena, flow_type(flow, columns.ids[c]), in, &out[c])) return state_corrupt(&flow->state);
    return true;
}

void flow_read_row(const struct delta *delta, struct column_list columns, size_t row, struct value *out)
{
    for (size_t c = 0; c < columns.count; c++) out[c] = delta->rows.columns[columns.ids[c]][row];
}
