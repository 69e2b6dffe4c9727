/* sink_output.c - the root of a dataflow whose view stores no rows: it queues them for the sinks, in the epoch's transaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An epoch's rows are one batch. The first task locks the sinks' progress before the others begin, so all read the same number for it.
 * Tasks take the numbers of its chunks in turn, which keeps the order of each task's rows. */
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/sinks/sink_internal.h"

struct sink_output {
    struct flow_operator base;
    uint64_t batch; /* 0: it is not known yet */
    uint32_t chunk_count;
    struct buf chunk, row;
};

static bool find_batch(struct sink_output *output, enum data_lock lock)
{
    const struct dataflow *flow = output->base.flow;
    struct sink_position position;
    if (!sinks_read_position(flow->state.txn, flow->view, lock, &position, flow->state.err)) return false;
    output->batch = position.last_batch + 1;
    return true;
}

static bool lock_sinks(struct flow_operator *op, struct feed_parts *parts)
{
    return find_batch((struct sink_output *)op, DATA_UPDATE);
}

static bool queue_chunk(struct sink_output *output)
{
    const struct dataflow *flow = output->base.flow;
    if (output->chunk.n == 0) return true;
    if (output->batch == 0 && !find_batch(output, DATA_NO_LOCK)) return false;
    uint32_t number = (uint32_t)(output->chunk_count++ * flow->task_count + flow->task);
    bool ok = sinks_queue_added(flow->state.txn, flow->view, output->batch, number, buf_view(&output->chunk),
                                flow->state.err);
    buf_clear(&output->chunk);
    return ok;
}

static bool push_to_sinks(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct sink_output *output = (struct sink_output *)op;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->row_columns.count);
    for (size_t r = 0; r < delta->rows.count; r++) {
        flow_read_row(delta, op->row_columns, r, row);
        buf_clear(&output->row);
        flow_encode_row(op->flow, op->row_columns, row, &output->row);
        for (int64_t copies = delta->weights[r]; copies > 0; copies--) {
            buf_put_lp(&output->chunk, buf_view(&output->row));
            if (output->chunk.n >= SINK_CHUNK_BYTES && !(queue_chunk(output) && evaluator_poll(&op->flow->evaluator)))
                return false;
        }
    }
    return true;
}

static bool end_batch(struct flow_operator *op)
{
    struct sink_output *output = (struct sink_output *)op;
    const struct dataflow *flow = op->flow;
    if (!queue_chunk(output)) return false;
    int64_t most_chunks = output->chunk_count;
    return flow_share_highest(op, &most_chunks) &&
           (flow->task != 0 || most_chunks == 0 || sinks_end_batch(flow->state.txn, flow->view, flow->state.err));
}

static void deinit_sink_output(struct flow_operator *op)
{
    buf_deinit(&((struct sink_output *)op)->chunk);
    buf_deinit(&((struct sink_output *)op)->row);
}

void flow_sink_output(struct flow_operator *input, struct column_list results)
{
    static const struct flow_class class = {push_to_sinks, end_batch, deinit_sink_output, lock_sinks};
    struct sink_output *output = flow_add_operator(input->flow, &class, sizeof *output, &input, 1);
    ASSERT(input->append_only);
    output->base.row_columns = results;
    output->base.place = FLOW_ANYWHERE;
}
