/* retention.c - drops the old rows of a view that has a retention, and its old late rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Only rows that can't change any more are dropped, so no operator will ever take one back. They are stored in the order in which
 * they become old: by window, or by a number that rises. Each epoch goes on where the last has stopped. The position has the
 * window or number to begin with, and the number of the last late row that was dropped.
 *
 * Sinks are not told: the row's image goes with it. So a row stays until the sinks have captured it, and their progress is locked,
 * lest a capture find the row without its image. */
#include "base/mutation.h"
#include "scalar/value/datetime.h"
#include "sql/continuous/operators/timers.h"
#include "sql/continuous/sinks/sink_internal.h"
#include "sql/storage/rows/row.h"

enum { DROPPED_MIN = 200000 }; /* an epoch may drop so many rows, and twice as many as it adds */

struct retention_operator {
    struct flow_operator base;
    struct flow_operator *output;    /* NULL: only late rows are dropped */
    const struct window_key *window; /* that the keys of rows begin with; NULL: they are numbers */
    int window_position;             /* among the view's columns */
    struct buf lo, hi;
    uint64_t room;
    bool has_locked_sinks;
    hlc_t newest; /* version that may be dropped */
};

static uint64_t rank_of(int64_t time_us) { return (uint64_t)time_us ^ UINT64_C(1) << 63; }

hlc_t flow_newest_old_version(const struct dataflow *flow)
{
    int64_t unix_us = flow->now_us + SQL_EPOCH_UNIX_US - flow->view->continuous.rules.retention_us;
    return hlc_from_ms((uint64_t)MAX(unix_us, 0) / 1000);
}

/* False if the epoch has dropped enough. The next one then follows at once. */
static bool take_room(struct retention_operator *retention)
{
    struct dataflow *flow = retention->base.flow;
    flow->has_clock_changes = true;
    if (retention->room == 0) flow->has_backlog = true;
    return retention->room != 0 && retention->room-- != 0;
}

/* ---- rows ---- */

static bool wait_for_sinks(struct retention_operator *retention)
{
    const struct dataflow *flow = retention->base.flow;
    struct sink_position position;
    if (retention->has_locked_sinks || flow->view->continuous.sinks.state_id == 0) return true;
    if (!sinks_read_position(flow->state.txn, flow->view, DATA_UPDATE, &position, flow->state.err)) return false;
    retention->has_locked_sinks = true;
    if (!MUTATION("retention_passes_sinks")) retention->newest = MIN(retention->newest, position.captured);
    return true;
}

static bool drop_rows(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct retention_operator *retention = scan->ctx;
    struct flow_operator *op = &retention->base;
    const struct dataflow *flow = op->flow;
    arena_reset(&op->scratch);
    if (rows[0].version <= retention->newest && !wait_for_sinks(retention)) return false;
    for (const struct data_row *row = rows; row < rows + count; row++) {
        struct value *values;
        if (!row_decode(flow->view, row->value, NULL, &op->scratch, &values, flow->state.err)) return false;
        uint64_t place = retention->window != NULL ? rank_of(values[retention->window_position].i)
                                                   : get_be64(row->key.p + row->key.n - sizeof(uint64_t));
        scan->done = row->version > retention->newest || !take_room(retention);
        /* An earlier window may be missing here because another task is just writing it, so only a dropped row moves the position on. */
        flow_position(op)->major = scan->done ? MIN(place, flow_position(op)->major) : place + 1;
        if (scan->done) break;
        if (!flow_drop_row(retention->output, row->key, values) ||
            (retention->has_locked_sinks && !sinks_forget_row(flow->state.txn, flow->view, row->key, flow->state.err)))
            return false;
    }
    return evaluator_poll(&op->flow->evaluator);
}

static bool drop_old_rows(struct retention_operator *retention)
{
    struct dataflow *flow = retention->base.flow;
    uint64_t first = flow_position(&retention->base)->major;
    flow_begin_row_key(retention->output, &retention->lo);
    flow_begin_row_key(retention->output, &retention->hi);
    if (retention->window == NULL) {
        retention->newest = flow_newest_old_version(flow);
        buf_put_be64(&retention->lo, first);
        buf_put_be64(&retention->hi, UINT64_MAX);
    } else {
        int64_t last_us = time_plus(window_key_closed(retention->window), -flow->view->continuous.rules.retention_us);
        if (last_us == INT64_MIN || rank_of(last_us) < first) return true;
        retention->newest = DATA_OWN_VERSION - 1; /* other tasks may be adding rows to that window */
        value_encode_key(TYPE_TIMESTAMP, value_int((int64_t)rank_of((int64_t)first)), 0, &retention->lo);
        value_encode_key(TYPE_TIMESTAMP, value_int(last_us + 1), 0, &retention->hi);
    }
    return state_scan(&flow->state, &(struct state_scan){buf_view(&retention->lo), buf_view(&retention->hi),
                                                         .expected_rows = 1, .page = drop_rows, .ctx = retention});
}

/* ---- late rows ---- */

static bool drop_late_rows(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct retention_operator *retention = scan->ctx;
    struct dataflow *flow = retention->base.flow;
    for (const struct data_row *row = rows; row < rows + count; row++) {
        scan->done = row->version > flow_newest_old_version(flow) || !take_room(retention);
        if (scan->done) break;
        flow_position(&retention->base)->minor = get_be64(row->key.p + row->key.n - sizeof(uint64_t));
        if (!state_delete(&flow->state, row->key)) return false;
    }
    return true;
}

static bool drop_old_late_rows(struct retention_operator *retention)
{
    struct dataflow *flow = retention->base.flow;
    uint64_t last = flow_position(&retention->base)->minor;
    if (last == flow->checkpoint.late_rows) return true;
    state_key_begin(&flow->state, SPACE_LATE_ROWS, &retention->lo);
    state_key_begin(&flow->state, SPACE_LATE_ROWS, &retention->hi);
    buf_put_be64(&retention->lo, last + 1);
    buf_put_be64(&retention->hi, UINT64_MAX);
    return state_scan(&flow->state, &(struct state_scan){buf_view(&retention->lo), buf_view(&retention->hi),
                                                         DATA_KEYS_ONLY, 1, drop_late_rows, retention});
}

/* ---- the operator, which has no input ---- */

static bool finish_retention(struct flow_operator *op)
{
    struct retention_operator *retention = (struct retention_operator *)op;
    retention->room = DROPPED_MIN + 2 * op->flow->changed_rows * op->flow->task_count;
    return (retention->output == NULL || drop_old_rows(retention)) && drop_old_late_rows(retention);
}

static void deinit_retention(struct flow_operator *op)
{
    buf_deinit(&((struct retention_operator *)op)->lo);
    buf_deinit(&((struct retention_operator *)op)->hi);
}

void flow_retention(struct dataflow *flow, struct flow_operator *output, const struct window_key *window)
{
    static const struct flow_class class = {.finish = finish_retention, .deinit = deinit_retention};
    struct retention_operator *retention = flow_add_operator(flow, &class, sizeof *retention, NULL, 0);
    retention->output = output;
    retention->window = window;
    if (window != NULL) retention->window_position = column_list_find(output->row_columns, window->column);
    flow->follows_clock = true;
}
