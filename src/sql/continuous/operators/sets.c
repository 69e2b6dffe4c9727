/* sets.c - INTERSECT and EXCEPT.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Equal rows are stored once, under their values: how many each side has (varints), and the first of them that came. */
#include "sql/continuous/operators/dataflow_internal.h"

struct sets_operator {
    struct flow_operator base;
    struct column_list renamed[2];
    bool is_except, all;
    struct memo changes;
    struct buf key, value;
};

struct count_change {
    struct memo_entry memo;
    struct value *row;
    int64_t weight;
    struct stamp stamp;
};

static int64_t copies_given(const struct sets_operator *sets, const int64_t counts[2])
{
    if (sets->all) return sets->is_except ? MAX(counts[0] - counts[1], 0) : MIN(counts[0], counts[1]);
    return counts[0] != 0 && (counts[1] == 0) == sets->is_except;
}

static bool change_counts(struct sets_operator *sets, size_t side, const struct count_change *change,
                          struct bytes stored)
{
    struct flow_operator *op = &sets->base;
    const struct state *state = &op->flow->state;
    struct reader in = reader_of(stored);
    int64_t counts[2];
    for (size_t i = 0; i < 2; i++) counts[i] = (int64_t)reader_varint(&in);
    if (stored.p != NULL && !flow_decode_row(op->flow, op->row_columns, &in, &op->scratch, change->row)) return false;
    int64_t before = copies_given(sets, counts);
    counts[side] += change->weight;
    if (counts[side] < 0) return state_corrupt(state);
    buf_clear(&sets->value);
    for (size_t i = 0; i < 2; i++) buf_put_varint(&sets->value, (uint64_t)counts[i]);
    flow_encode_row(op->flow, op->row_columns, change->row, &sets->value);
    int64_t more = copies_given(sets, counts) - before;
    op->stamp = change->stamp;
    return (counts[0] + counts[1] != 0 ? state_put(state, change->memo.key, buf_view(&sets->value))
                                       : state_delete(state, change->memo.key)) &&
           (more == 0 || flow_emit(op, change->row, more));
}

static bool push_sets(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct sets_operator *sets = (struct sets_operator *)op;
    for (size_t r = 0; r < delta->rows.count; r++) {
        struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->row_columns.count);
        flow_read_row(delta, sets->renamed[side], r, row);
        state_key_begin(&op->flow->state, op->number, &sets->key);
        size_t start = sets->key.n;
        for (size_t c = 0; c < op->row_columns.count; c++)
            value_encode_key(flow_type(op->flow, op->row_columns.ids[c]), row[c], 0, &sets->key);
        state_key_shorten(&sets->key, start);
        struct count_change *change = memo_find(&sets->changes, &op->scratch, buf_view(&sets->key), sizeof *change,
                                                NULL);
        change->row = row;
        change->stamp = stamp_later(change->stamp, delta_stamp(delta, r));
        change->weight += delta->weights[r];
    }
    size_t count = memo_count(&sets->changes);
    struct bytes *stored;
    bool ok = state_get(&op->flow->state, memo_keys(&sets->changes, 0, count, &op->scratch), count, &op->scratch,
                        &stored);
    for (size_t i = 0; ok && i < count; i++) ok = change_counts(sets, side, memo_at(&sets->changes, i), stored[i]);
    memo_clear(&sets->changes);
    return ok && flow_emit_rest(op);
}

static void deinit_sets(struct flow_operator *op)
{
    struct sets_operator *sets = (struct sets_operator *)op;
    memo_clear(&sets->changes);
    buf_deinit(&sets->key);
    buf_deinit(&sets->value);
}

struct flow_operator *flow_sets(struct flow_operator *const inputs[2], const struct column_list renamed[2],
                                struct column_list produced, bool is_except, bool all)
{
    static const struct flow_class class = {.push = push_sets, .deinit = deinit_sets};
    struct sets_operator *sets = flow_add_operator(inputs[0]->flow, &class, sizeof *sets, inputs, 2);
    sets->base.row_columns = produced;
    memcpy(sets->renamed, renamed, sizeof sets->renamed);
    for (size_t side = 0; side < 2; side++) flow_route(&sets->base, side, (struct flow_routing){.keys = renamed[side]});
    sets->is_except = is_except;
    sets->all = all;
    sets->changes.seed = inputs[0]->flow->hash_seed;
    return &sets->base;
}
