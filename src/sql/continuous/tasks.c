/* tasks.c - see tasks.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A task sends its late rows as it finds them. At its end it sends a report, and then its writes. The report has the members of
 * struct task_report as varints, and the task's deferred errors. Positions are not reported: operators agree on them themselves. */
#include "sql/continuous/tasks.h"

#include "base/mutation.h"
#include "data/txn/handover.h"
#include "sql/catalog/object.h"
#include "sql/continuous/operators/input_times.h"
#include "sql/distribute/team.h"

struct task_report {
    uint64_t input_rows, skipped_rows, missed_entries, received_rows, changed_rows, net_rows, has_clock_changes;
};

static uint32_t final_channel(unsigned which) { return (uint32_t)SPACE_CHECKPOINT * CHANNELS + which; }
#define LATE_CHANNEL   final_channel(0)
#define RESULT_CHANNEL final_channel(1)

/* ---- the beginning ---- */

static void encode_order(const struct dataflow *flow, struct buf *out)
{
    struct buf part = {0};
    struct relation view = *flow->view;
    view.continuous.reading.idle_timeout_us = input_times_timeout_us(flow);
    buf_put_lp(out, bytes_str(sql_txn_database(flow->state.txn)));
    object_encode(&view, &part);
    buf_put_lp(out, buf_view(&part));
    buf_put_varint(out, txn_snapshot_time(flow->state.txn->data));
    buf_put_varint(out, (uint64_t)flow->now_us);
    buf_put_varint(out, flow->reading_ns);
    buf_put_varint(out, flow->pace_rows);
    buf_clear(&part);
    checkpoint_encode(&flow->checkpoint, &part);
    buf_put_lp(out, buf_view(&part));
    if (flow->has_stamps) buf_put_u8(out, 1);
    buf_deinit(&part);
}

bool task_order_decode(struct bytes encoded, struct task_order *out)
{
    struct reader in = reader_of(encoded);
    out->database = reader_lp(&in);
    out->view = reader_lp(&in);
    out->snapshot = reader_varint(&in);
    out->now_us = (int64_t)reader_varint(&in);
    out->reading_ns = reader_varint(&in);
    out->pace_rows = reader_varint(&in);
    out->checkpoint = reader_lp(&in);
    out->has_stamps = reader_left(&in) != 0 && reader_u8(&in) != 0;
    return reader_done(&in);
}

void tasks_join(struct dataflow *flow, struct team *team)
{
    flow->team = team;
    flow->task = team_rank(team);
    flow->task_count = team_size(team);
    flow_add_exchanges(flow);
}

bool tasks_start(struct dataflow *flow)
{
    struct sql_txn *txn = flow->state.txn;
    struct buf order = {0};
    struct team *team;
    bool is_shared = true;
    for (size_t i = 0; is_shared && i < flow->parts.count; i++) {
        const struct feed_part *part = &flow->parts.items[i];
        enum status st = txn_share_range(txn->data, part->table, feed_part_range(part, &flow->arena), &is_shared,
                                         &txn->data_error);
        if (!sql_txn_ok(txn, st, flow->state.err)) return false;
    }
    if (!is_shared) return true;
    encode_order(flow, &order);
    bool ok = team_start(txn, TEAM_VIEW, buf_view(&order), &team, flow->state.err);
    buf_deinit(&order);
    if (team != NULL) tasks_join(flow, team);
    return ok;
}

/* ---- late rows, which the first task numbers ---- */

static bool store_late_row(struct dataflow *flow, struct bytes row)
{
    struct buf key = {0};
    state_key_begin(&flow->state, SPACE_LATE_ROWS, &key);
    buf_put_be64(&key, ++flow->checkpoint.late_rows);
    bool ok = state_put(&flow->state, buf_view(&key), row);
    buf_deinit(&key);
    return ok;
}

static bool send_late_rows(struct dataflow *flow)
{
    bool ok = flow->late_rows.n == 0 ||
              team_send(flow->team, LATE_CHANNEL, 0, buf_view(&flow->late_rows), flow->state.err);
    buf_clear(&flow->late_rows);
    return ok;
}

bool flow_keep_late_row(struct dataflow *flow, struct bytes row)
{
    if (flow->task == 0) return store_late_row(flow, row);
    buf_put_lp(&flow->late_rows, row);
    return flow->late_rows.n < team_message_bytes(flow->team) || send_late_rows(flow);
}

static bool take_late_rows(struct dataflow *flow, size_t task)
{
    for (struct bytes message; team_receive(flow->team, LATE_CHANNEL, task, &message, flow->state.err);) {
        if (message.p == NULL) return true;
        for (struct reader in = reader_of(message); reader_left(&in) != 0 && !in.failed;)
            if (!store_late_row(flow, reader_lp(&in))) return false;
    }
    return false;
}

/* ---- the end ---- */

static bool send_report(struct dataflow *flow)
{
    const uint64_t numbers[] = {
        flow->checkpoint.input_rows, flow->checkpoint.skipped_rows, flow->missed_entries,   flow->received_rows,
        flow->changed_rows,          (uint64_t)flow->net_rows,      flow->has_clock_changes};
    struct buf report = {0};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(&report, numbers[i]);
    flow_encode_errors(flow, &report);
    bool ok = team_send(flow->team, RESULT_CHANNEL, 0, buf_view(&report), flow->state.err);
    buf_deinit(&report);
    return ok;
}

static enum status send_writes(void *ctx, struct bytes batch)
{
    struct dataflow *flow = ctx;
    bool ok = team_await_room(flow->team, RESULT_CHANNEL, 0, flow->state.err) &&
              team_send(flow->team, RESULT_CHANNEL, 0, batch, flow->state.err);
    return ok ? ST_OK : error_set(&flow->state.txn->data_error, ST_CANCELLED, "the epoch has ended");
}

bool tasks_hand_over(struct dataflow *flow)
{
    struct sql_txn *txn = flow->state.txn;
    struct sql_error *err = flow->state.err;
    if (!send_late_rows(flow) || !team_close(flow->team, LATE_CHANNEL, 0, err) || !send_report(flow)) return false;
    enum status st = MUTATION("task_commits_apart") ? txn_commit(txn->data, &txn->data_error)
                                                    : txn_hand_over(txn->data, team_message_bytes(flow->team),
                                                                    send_writes, flow, &txn->data_error);
    return sql_txn_ok(txn, st, err) && team_close(flow->team, RESULT_CHANNEL, 0, err);
}

bool tasks_take_report(struct dataflow *flow, struct bytes message, uint64_t node_id, struct view_work *work)
{
    struct reader in = reader_of(message);
    struct task_report report;
    uint64_t *const numbers[] = {&report.input_rows,       &report.skipped_rows, &report.missed_entries,
                                 &report.received_rows,    &report.changed_rows, &report.net_rows,
                                 &report.has_clock_changes};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) *numbers[i] = reader_varint(&in);
    flow->checkpoint.input_rows += report.input_rows;
    flow->checkpoint.skipped_rows += report.skipped_rows;
    flow->missed_entries += report.missed_entries;
    flow->changed_rows += report.changed_rows;
    flow->net_rows = weight_sum(flow->net_rows, (int64_t)report.net_rows);
    flow->has_clock_changes = flow->has_clock_changes || report.has_clock_changes != 0;
    view_work_count(work, node_id, flow->checkpoint.number + 1,
                    (struct work_counts){report.input_rows, report.received_rows, report.changed_rows});
    return flow_merge_errors(flow, &in) || state_corrupt(&flow->state);
}

static bool take_writes(struct dataflow *flow, size_t task)
{
    struct sql_txn *txn = flow->state.txn;
    for (struct bytes batch; team_receive(flow->team, RESULT_CHANNEL, task, &batch, flow->state.err);) {
        if (batch.p == NULL) return true;
        if (!sql_txn_ok(txn, txn_take_over(txn->data, batch, &txn->data_error), flow->state.err)) return false;
    }
    return false;
}

bool tasks_collect(struct dataflow *flow, uint64_t own_input_rows, struct view_work *work)
{
    view_work_count(work, engine_node_id(flow->state.txn->engine), flow->checkpoint.number + 1,
                    (struct work_counts){own_input_rows, flow->received_rows, flow->changed_rows});
    for (size_t task = 1; task < flow->task_count; task++) {
        struct bytes report;
        if (!team_receive(flow->team, RESULT_CHANNEL, task, &report, flow->state.err) ||
            !tasks_take_report(flow, report, team_node(flow->team, task), work))
            return false;
    }
    if (!flow_check_errors(flow)) return false;
    for (size_t task = 1; task < flow->task_count; task++)
        if (!take_late_rows(flow, task) || !take_writes(flow, task)) return false;
    return true;
}
