/* dataflow.c - what all operators share: evaluating expressions, and passing rows on.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/continuous/dataflow_internal.h"

enum { HELD_BYTES_MAX = 4 << 20 };

void *flow_add_operator(struct dataflow *flow, const struct flow_class *class, size_t size,
                        struct flow_operator *const *inputs, size_t input_count)
{
    struct flow_operator *op = arena_zalloc(&flow->arena, size);
    op->class = class;
    op->flow = flow;
    op->number = (uint16_t)flow->operator_count;
    for (size_t i = 0; i < input_count; i++) {
        inputs[i]->parent = op;
        inputs[i]->side = i;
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
        if (!expr_eval(evaluator, exprs[i].expr, rows, &op->scratch, &out[i])) return false;
    }
    return true;
}

bool flow_push(struct flow_operator *from, const struct delta *delta)
{
    if (delta->rows.count == 0) return true;
    bool ok = from->parent->class->push(from->parent, from->side, delta);
    arena_reset(&from->parent->scratch);
    return ok && evaluator_work(&from->flow->evaluator, delta->rows.count);
}

bool flow_emit(struct flow_operator *op, const struct value *row, int64_t weight)
{
    size_t width = op->row_columns.count;
    if (op->held == NULL) {
        op->held = arena_alloc(&op->flow->arena, width * DELTA_ROWS * sizeof *op->held);
        op->held_weights = arena_alloc(&op->flow->arena, DELTA_ROWS * sizeof *op->held_weights);
    }
    for (size_t c = 0; c < width; c++) op->held[c * DELTA_ROWS + op->held_count] = value_copy(&op->held_arena, row[c]);
    op->held_weights[op->held_count++] = weight;
    return (op->held_count < DELTA_ROWS && op->held_arena.bytes < HELD_BYTES_MAX) || flow_emit_rest(op);
}

bool flow_emit_rest(struct flow_operator *op)
{
    if (op->held_count == 0) return true;
    const struct value **columns = ARENA_ARRAY(&op->held_arena, const struct value *, op->flow->builder.column_count);
    for (size_t c = 0; c < op->row_columns.count; c++) columns[op->row_columns.ids[c]] = op->held + c * DELTA_ROWS;
    bool ok = flow_push(op, &(struct delta){{columns, op->held_count}, op->held_weights});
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
