/* exchange.c - carries rows to the task that owns them, in an epoch that has several.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An exchange stands between an operator and its parent, and has no number and no state. It passes on at once the rows that stay
 * in its task, and the others once its input has finished in all tasks. Rows from one task keep their order, and a row goes in the
 * task that it came in or in a later epoch. So no operator learns of a row's going before its coming.
 *
 * A message is any number of blocks. A block has a number of columns and their ids, a number of rows, and for each row its weight,
 * its stamp if the dataflow has stamps, and its values. The numbers are varints. */
#include "base/hash.h"
#include "scalar/value/datetime.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/distribute/team.h"

struct exchange_operator {
    struct flow_operator base;
    const struct flow_routing *routing; /* NULL: all rows go to the first task */
    struct buf outgoing[TEAM_MEMBERS_MAX], key;
};

size_t flow_owner(const struct dataflow *flow, struct bytes key) { return hash64(key, 0) % flow->task_count; }

void flow_route(struct flow_operator *op, size_t side, struct flow_routing routing)
{
    if (op->routing == NULL) op->routing = ARENA_ARRAY(&op->flow->arena, struct flow_routing, 2);
    op->routing[side] = routing;
    op->place = FLOW_BY_KEY;
}

static bool find_owners(struct exchange_operator *exchange, const struct delta *delta, uint8_t *out)
{
    struct flow_operator *op = &exchange->base;
    const struct flow_routing *routing = exchange->routing;
    if (routing == NULL) return true;
    const struct value **computed = ARENA_ARRAY(&op->scratch, const struct value *, routing->expr_count);
    if (!flow_eval(op, routing->exprs, routing->expr_count, &delta->rows, computed)) return false;
    for (size_t r = 0; r < delta->rows.count; r++) {
        buf_clear(&exchange->key);
        for (size_t k = 0; k < routing->expr_count; k++)
            value_encode_key(routing->exprs[k].expr->type, computed[k][r], 0, &exchange->key);
        for (size_t k = 0; k < routing->keys.count; k++) {
            int id = routing->keys.ids[k];
            if (routing->is_by_content)
                value_encode(flow_type(op->flow, id), delta->rows.columns[id][r], &exchange->key);
            else value_encode_key(flow_type(op->flow, id), delta->rows.columns[id][r], 0, &exchange->key);
        }
        state_key_shorten(&exchange->key, 0); /* as in the state, from which timers know their task */
        out[r] = (uint8_t)flow_owner(op->flow, buf_view(&exchange->key));
    }
    return true;
}

/* Those that the parent reads, or if it has not said so, all that there are. */
static struct column_list carried_columns(struct exchange_operator *exchange, const struct delta *delta)
{
    const struct flow_routing *routing = exchange->routing;
    struct column_list carried = {0};
    for (int id = 0; id < (int)exchange->base.flow->builder.column_count; id++) {
        bool is_read = routing == NULL || routing->reads_all || column_list_find(routing->keys, id) >= 0 ||
                       column_list_find(routing->others, id) >= 0;
        for (size_t k = 0; !is_read && k < routing->expr_count; k++)
            is_read = column_set_has(routing->exprs[k].columns, id);
        if (is_read && delta->rows.columns[id] != NULL) column_list_add(&exchange->base.scratch, &carried, id);
    }
    return carried;
}

static bool flush(struct exchange_operator *exchange, size_t to)
{
    struct dataflow *flow = exchange->base.flow;
    struct buf *message = &exchange->outgoing[to];
    bool ok = message->n == 0 || team_send(flow->team, flow_channel(&exchange->base, CHANNEL_ROWS), to,
                                           buf_view(message), flow->state.err);
    buf_clear(message);
    return ok;
}

static bool send_rows(struct exchange_operator *exchange, size_t to, const struct delta *delta,
                      struct column_list columns, const uint32_t *rows, size_t count)
{
    struct dataflow *flow = exchange->base.flow;
    struct buf *out = &exchange->outgoing[to];
    buf_put_varint(out, columns.count);
    for (size_t c = 0; c < columns.count; c++) buf_put_varint(out, (uint64_t)columns.ids[c]);
    buf_put_varint(out, count);
    for (size_t r = 0; r < count; r++) {
        buf_put_varint(out, (uint64_t)delta->weights[rows[r]]);
        if (flow->has_stamps) stamp_encode(delta_stamp(delta, rows[r]), out);
        for (size_t c = 0; c < columns.count; c++)
            value_encode(flow_type(flow, columns.ids[c]), delta->rows.columns[columns.ids[c]][rows[r]], out);
    }
    return out->n < team_message_bytes(flow->team) || flush(exchange, to);
}

static bool push_exchange(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct exchange_operator *exchange = (struct exchange_operator *)op;
    uint8_t *owners = ARENA_ARRAY(&op->scratch, uint8_t, delta->rows.count);
    uint32_t *rows = ARENA_ARRAY(&op->scratch, uint32_t, delta->rows.count);
    if (!find_owners(exchange, delta, owners)) return false;
    struct column_list columns = carried_columns(exchange, delta);
    for (size_t to = 0; to < op->flow->task_count; to++) {
        size_t count = 0;
        for (uint32_t r = 0; r < delta->rows.count; r++)
            if (owners[r] == to) rows[count++] = r;
        if (count != 0 &&
            !(to == op->flow->task ? flow_push_some(op, delta, column_set_of(&op->scratch, columns), rows, count)
                                   : send_rows(exchange, to, delta, columns, rows, count)))
            return false;
    }
    return true;
}

static bool take_block(struct flow_operator *op, struct reader *in)
{
    struct dataflow *flow = op->flow;
    const struct value **columns = flow_columns(op, NULL);
    struct column_list ids = {0};
    for (uint64_t left = reader_varint(in); left != 0; left--) {
        uint64_t id = reader_varint(in);
        if (in->failed || id >= flow->builder.column_count) return state_corrupt(&flow->state);
        column_list_add(&op->scratch, &ids, (int)id);
    }
    size_t count = reader_varint(in);
    /* A weight and each value take at least a byte. */
    if (in->failed || count > reader_left(in) / (ids.count + 1)) return state_corrupt(&flow->state);
    struct value *values = arena_alloc(&op->scratch, count * ids.count * sizeof *values);
    int64_t *weights = arena_alloc(&op->scratch, count * sizeof *weights);
    struct stamp *stamps = flow->has_stamps ? arena_alloc(&op->scratch, count * sizeof *stamps) : NULL;
    for (size_t c = 0; c < ids.count; c++) columns[ids.ids[c]] = values + c * count;
    for (size_t r = 0; r < count; r++) {
        weights[r] = (int64_t)reader_varint(in);
        if (stamps != NULL) stamps[r] = stamp_decode(in);
        for (size_t c = 0; c < ids.count; c++)
            if (!value_decode(&op->scratch, flow_type(flow, ids.ids[c]), in, &values[c * count + r]))
                return state_corrupt(&flow->state);
    }
    if (in->failed) return state_corrupt(&flow->state);
    flow->received_rows += count;
    return flow_push(op, &(struct delta){{columns, count}, weights, stamps});
}

bool flow_take_rows(void *op, struct bytes message)
{
    for (struct reader in = reader_of(message); reader_left(&in) != 0;) {
        arena_reset(&((struct flow_operator *)op)->scratch);
        if (!take_block(op, &in)) return false;
    }
    return true;
}

static bool finish_exchange(struct flow_operator *op)
{
    for (size_t to = 0; to < op->flow->task_count; to++)
        if (!flush((struct exchange_operator *)op, to)) return false;
    return flow_drain(op->flow, flow_channel(op, CHANNEL_ROWS), flow_take_rows, op);
}

static void deinit_exchange(struct flow_operator *op)
{
    struct exchange_operator *exchange = (struct exchange_operator *)op;
    for (size_t to = 0; to < op->flow->task_count; to++) buf_deinit(&exchange->outgoing[to]);
    buf_deinit(&exchange->key);
}

static void add_exchange(struct flow_operator *input)
{
    static const struct flow_class class = {push_exchange, finish_exchange, deinit_exchange};
    struct exchange_operator *exchange = ARENA_NEW(&input->flow->arena, struct exchange_operator);
    struct flow_operator *parent = input->parent;
    exchange->base = (struct flow_operator){&class, input->flow, parent, input->side, input->number};
    exchange->routing = parent->place == FLOW_BY_KEY ? &parent->routing[input->side] : NULL;
    input->parent = input->exchange = &exchange->base;
}

void flow_add_exchanges(struct dataflow *flow)
{
    bool *is_spread = ARENA_ARRAY(&flow->arena, bool, flow->operator_count);
    for (size_t i = 0; i < flow->operator_count; i++) {
        struct flow_operator *op = flow->operators[i], *parent = op->parent;
        bool gives_spread = op->place == FLOW_ANYWHERE ? is_spread[op->number] : op->place != FLOW_IN_FIRST_TASK;
        if (parent == NULL) continue;
        is_spread[parent->number] = is_spread[parent->number] || gives_spread;
        if (parent->place == FLOW_BY_KEY || (parent->place == FLOW_IN_FIRST_TASK && gives_spread)) add_exchange(op);
    }
}

/* ---- for operators that exchange something else ---- */

bool flow_drain(struct dataflow *flow, uint32_t channel, bool (*take)(void *ctx, struct bytes message), void *ctx)
{
    struct bytes message;
    if (!team_close(flow->team, channel, TEAM_ANY, flow->state.err)) return false;
    while (team_receive(flow->team, channel, TEAM_ANY, &message, flow->state.err)) {
        if (message.p == NULL) return true;
        flow->input_round++;
        if (!take(ctx, message) || !sql_txn_poll(flow->state.txn, flow->state.err)) return false;
    }
    return false;
}

bool flow_share(struct flow_operator *op, struct bytes own, struct bytes **out_all)
{
    struct dataflow *flow = op->flow;
    uint32_t channel = flow_channel(op, CHANNEL_SHARED);
    struct bytes *all = *out_all = ARENA_ARRAY(&flow->arena, struct bytes, flow->task_count);
    for (size_t to = 0; to < flow->task_count; to++)
        if (to != flow->task && !team_send(flow->team, channel, to, own, flow->state.err)) return false;
    for (size_t from = 0; from < flow->task_count; from++) {
        all[from] = own;
        if (from != flow->task && !team_receive(flow->team, channel, from, &all[from], flow->state.err)) return false;
        all[from] = bytes_in_arena(&flow->arena, all[from]);
    }
    return true;
}

bool flow_share_arrival_time(struct flow_operator *op, int64_t *out_us)
{
    const struct dataflow *flow = op->flow;
    int64_t negated = -MIN(flow->now_us, (int64_t)flow->checkpoint.complete_ms * 1000 - SQL_EPOCH_UNIX_US);
    bool ok = flow_share_highest(op, &negated);
    *out_us = -negated;
    return ok;
}

bool flow_share_highest(struct flow_operator *op, int64_t *number)
{
    uint8_t own[8];
    struct bytes *all;
    put_u64(own, (uint64_t)*number);
    if (!flow_share(op, bytes_of(own, sizeof own), &all)) return false;
    for (size_t task = 0; task < op->flow->task_count; task++) {
        struct reader in = reader_of(all[task]);
        int64_t other = (int64_t)reader_u64(&in);
        *number = MAX(*number, other);
    }
    return true;
}
