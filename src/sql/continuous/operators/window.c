/* window.c - watermarks: closes windows of event time, and sets aside the rows that come too late for them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The watermark is the latest event time so far, but not later than the clock, less the view's delay. Rows in the order of
 * a stream move it one by one, so which of them are late does not depend on where epochs end. Other rows have no order
 * within their epoch, and move it when that ends. If they come from several inputs, they do not: input_times.c moves it
 * to where the slowest input is.
 *
 * A late row is stored under its number: the weight's sign (1 byte), then the row as jsonb. The position has the
 * watermark, and 1 once there is one. */
#include "scalar/value/datetime.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/state/record.h"

struct window_operator {
    struct flow_operator base;
    struct flow_expr event_time;
    struct watermark watermark;
    bool loaded;
    int64_t reached_us; /* what the watermark is to become */
    struct record_writer writer;
    struct buf value;
};

static void load_watermark(struct window_operator *window)
{
    const struct position *position = flow_position(&window->base);
    if (window->loaded) return;
    window->loaded = true;
    window->reached_us = window->watermark.closed_us = position->minor != 0 ? (int64_t)position->major : INT64_MIN;
    window->watermark.committed_us = window->reached_us;
}

static bool keep_late_row(struct window_operator *window, const struct delta *delta, size_t row)
{
    struct flow_operator *op = &window->base;
    struct dataflow *flow = op->flow;
    struct sql_context context = flow_context(flow, &op->scratch);
    struct bytes record;
    record_begin(&window->writer, &context);
    for (size_t c = 0; c < op->row_columns.count; c++) {
        int id = op->row_columns.ids[c];
        const char *name = flow->builder.columns[id].name;
        if (name != NULL) record_add(&window->writer, name, flow_type(flow, id), delta->rows.columns[id][row]);
    }
    if (!record_end(&window->writer, &record)) return false;
    buf_clear(&window->value);
    buf_put_u8(&window->value, delta->weights[row] > 0);
    buf_put_bytes(&window->value, record);
    for (int64_t copy = MAX(delta->weights[row], -delta->weights[row]); copy > 0; copy--)
        if (!flow_keep_late_row(flow, buf_view(&window->value))) return false;
    return true;
}

static bool push_timely_rows(struct flow_operator *op, const struct delta *delta, const bool *late)
{
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->row_columns.count);
    for (size_t r = 0; r < delta->rows.count; r++) {
        if (late[r]) continue;
        flow_read_row(delta, op->row_columns, r, row);
        op->stamp = delta_stamp(delta, r);
        op->origin = delta_origin(delta, r);
        if (!flow_emit(op, row, delta->weights[r])) return false;
    }
    return flow_emit_rest(op);
}

/* The watermark that parents see moves only when they have all the rows that came before it. With several tasks
 * some may still be on their way, so it moves only with the next epoch. */
static bool push_window(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct window_operator *window = (struct window_operator *)op;
    const struct value *times, *ends = delta->rows.columns[window->watermark.end_column];
    bool *late = ARENA_ARRAY(&op->scratch, bool, delta->rows.count), any_late = false;
    int64_t delay_us = op->flow->view->continuous.watermark_us;
    bool moves_itself = op->in_stream_order || op->flow->input_times == NULL;
    load_watermark(window);
    if (!flow_eval(op, &window->event_time, 1, &delta->rows, &times)) return false;
    for (size_t r = 0; r < delta->rows.count; r++) {
        int64_t closed_us = op->in_stream_order ? window->reached_us : window->watermark.closed_us;
        if (times[r].null) continue;
        late[r] = window->watermark.of_instants ? ends[r].i < closed_us : ends[r].i <= closed_us;
        any_late = any_late || late[r];
        if (late[r] && !keep_late_row(window, delta, r)) return false;
        if (moves_itself && delta->weights[r] > 0 && timestamp_is_finite(times[r].i))
            window->reached_us = MAX(window->reached_us, MIN(times[r].i, op->flow->now_us) - delay_us);
    }
    if (!(any_late ? push_timely_rows(op, delta, late) : flow_push(op, delta))) return false;
    if (op->in_stream_order && op->flow->task_count == 1) window->watermark.closed_us = window->reached_us;
    return true;
}

static void store_watermark(const struct window_operator *window)
{
    struct checkpoint *checkpoint = &window->base.flow->checkpoint;
    if (window->reached_us == INT64_MIN) return;
    *flow_position(&window->base) = (struct position){(uint64_t)window->reached_us, 1};
    if (!checkpoint->has_watermark || window->reached_us < checkpoint->watermark_us)
        checkpoint->watermark_us = window->reached_us;
    checkpoint->has_watermark = true;
}

static bool finish_window(struct flow_operator *op)
{
    struct window_operator *window = (struct window_operator *)op;
    load_watermark(window);
    if (!flow_share_highest(op, &window->reached_us)) return false;
    window->watermark.next_us = window->reached_us;
    if (op->flow->task_count == 1) window->watermark.closed_us = window->reached_us;
    store_watermark(window);
    return true;
}

void flow_window_advance(struct flow_operator *window, int64_t time_us)
{
    struct window_operator *moved = (struct window_operator *)window;
    int64_t reached_us = time_us != INT64_MIN ? time_us - window->flow->view->continuous.watermark_us : INT64_MIN;
    if (reached_us > moved->reached_us) {
        moved->reached_us = reached_us;
        window->flow->has_clock_changes = true;
    }
    store_watermark(moved);
}

const struct flow_expr *flow_window_time(const struct flow_operator *op)
{
    return op->class->push == push_window ? &((const struct window_operator *)op)->event_time : NULL;
}

static void deinit_window(struct flow_operator *op) { buf_deinit(&((struct window_operator *)op)->value); }

struct flow_operator *flow_window(struct flow_operator *input, struct flow_expr event_time, struct watermark model,
                                  struct column_list shown)
{
    static const struct flow_class class = {push_window, finish_window, deinit_window};
    struct window_operator *window = flow_add_operator(input->flow, &class, sizeof *window, &input, 1);
    flow_inherit(&window->base, input);
    window->base.place = FLOW_ANYWHERE;
    window->base.carries_origins = true;
    window->base.row_columns = shown;
    if (!model.of_instants) window->base.watermark = &window->watermark;
    window->event_time = event_time;
    window->watermark = model;
    return &window->base;
}

const struct watermark *flow_window_watermark(const struct flow_operator *window)
{
    return &((const struct window_operator *)window)->watermark;
}
