/* output.c - the root of a dataflow: writes the rows and index entries of the view.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A view has no primary key, so the key of a row is chosen to find it again when it goes. After the storage id and the
 * byte 1 it has:
 *   the unique columns   if the view has some, such as all keys of its groups
 *   a number that rises  if rows never go; the position has the highest. Tasks take the next numbers in turn
 *   the row, and a count otherwise. The state has the number of copies of each row that has several.
 * The second number of the position is for stamps_expire. */
#include <stdlib.h>

#include "data/changes/changes.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/storage/rows/row.h"

struct output_operator {
    struct flow_operator base;
    struct state rows; /* the view's own storage */
    uint8_t prefix[PREFIX_BYTES + 1];
    struct column_list unique_columns;
    enum { BY_UNIQUE_COLUMNS, BY_NUMBER, BY_CONTENT } keying;
    struct memo contents;
    struct buf key, next_key, value;
    struct entry_scratch entries;
    uint64_t numbered; /* rows, in this task */
};

static bool remove_entry(void *rows, const struct index_entry *entry) { return state_delete(rows, entry->key); }

static bool add_entry(void *rows, const struct index_entry *entry) { return state_put(rows, entry->key, entry->owner); }

static bool write_index_entries(struct output_operator *output, struct bytes key, const struct value *row, bool adds)
{
    const struct relation *view = output->base.flow->view;
    struct entry_writer writer = {remove_entry, add_entry, &output->rows};
    for (size_t i = 0; i < view->index_count; i++) {
        struct entry_list entries, none = {0};
        arena_reset(&output->entries.arena);
        if (!row_entries(output->rows.txn, view, &view->indexes[i], &(struct table_row){key, (struct value *)row},
                         &output->entries, &entries, output->rows.err) ||
            !entry_list_change(adds ? none : entries, adds ? entries : none, writer))
            return false;
    }
    return true;
}

static struct bytes identity_of(struct bytes key) { return bytes_of(key.p + PREFIX_BYTES, key.n - PREFIX_BYTES); }

static bool add_row(struct output_operator *output, struct bytes key, const struct value *row)
{
    struct dataflow *flow = output->base.flow;
    flow->net_rows++;
    flow->changed_rows++;
    if (flow->has_stamps && !stamp_store_added(&flow->state, identity_of(key), output->base.stamp)) return false;
    buf_clear(&output->value);
    row_encode(flow->view, row, &output->value);
    return state_put(&output->rows, key, buf_view(&output->value)) && write_index_entries(output, key, row, true);
}

static bool remove_row(struct output_operator *output, struct bytes key, const struct value *row, bool is_replaced)
{
    struct dataflow *flow = output->base.flow;
    flow->net_rows--;
    if (flow->has_stamps && !is_replaced &&
        !stamp_store_removed(&flow->state, identity_of(key), output->base.stamp, flow_time(flow)))
        return false;
    return (is_replaced || state_delete(&output->rows, key)) && write_index_entries(output, key, row, false);
}

static void begin_key(const struct output_operator *output, struct buf *key)
{
    buf_clear(key);
    buf_put_bytes(key, output->rows.prefix);
}

static struct bytes unique_key(const struct output_operator *output, const struct delta *delta, size_t row,
                               struct buf *key)
{
    begin_key(output, key);
    for (size_t k = 0; k < output->unique_columns.count; k++) {
        int id = output->unique_columns.ids[k];
        value_encode_key(flow_type(output->base.flow, id), delta->rows.columns[id][row], 0, key);
    }
    state_key_shorten(key, output->rows.prefix.n);
    return buf_view(key);
}

static bool write_unique(struct output_operator *output, const struct delta *delta, size_t r, const struct value *row)
{
    struct bytes key = unique_key(output, delta, r, &output->key);
    if (delta->weights[r] > 0) return add_row(output, key, row);
    bool is_replaced = r + 1 < delta->rows.count &&
                       bytes_equal(key, unique_key(output, delta, r + 1, &output->next_key));
    return remove_row(output, key, row, is_replaced);
}

static uint64_t number_of(const struct output_operator *output, uint64_t row)
{
    const struct dataflow *flow = output->base.flow;
    return flow_position(&output->base)->major + 1 + row * flow->task_count + flow->task;
}

static bool write_numbered(struct output_operator *output, const struct value *row, int64_t weight)
{
    for (; weight > 0; weight--) {
        begin_key(output, &output->key);
        buf_put_be64(&output->key, number_of(output, output->numbered++));
        if (!add_row(output, buf_view(&output->key), row) || !evaluator_work(&output->base.flow->evaluator, 1))
            return false;
    }
    return true;
}

/* ---- rows that are found by their content ---- */

struct content_change {
    struct memo_entry memo; /* the key of its number of copies */
    const struct value *row;
    int64_t weight;
    const struct stamp_list *stamps;
};

static void note_content(struct output_operator *output, const struct value *row, int64_t weight)
{
    struct flow_operator *op = &output->base;
    state_key_begin(&op->flow->state, op->number, &output->key);
    size_t start = output->key.n;
    flow_encode_row(op->flow, op->row_columns, row, &output->key);
    state_key_shorten(&output->key, start);
    struct content_change *change = memo_find(&output->contents, &op->scratch, buf_view(&output->key), sizeof *change,
                                              NULL);
    change->row = row;
    change->weight += weight;
    if (op->flow->has_stamps) change->stamps = stamp_list_add(&op->scratch, change->stamps, op->stamp, weight);
}

static struct bytes key_of_copy(struct output_operator *output, const struct content_change *change, int64_t copy)
{
    size_t start = output->base.flow->state.prefix.n + 2;
    begin_key(output, &output->key);
    buf_put(&output->key, change->memo.key.p + start, change->memo.key.n - start);
    buf_put_varint(&output->key, (uint64_t)copy);
    return buf_view(&output->key);
}

static bool change_copies(struct output_operator *output, const struct content_change *change, int64_t before)
{
    struct dataflow *flow = output->base.flow;
    int64_t after = before + change->weight;
    if (after < 0) return state_corrupt(&flow->state);
    const struct stamp_list *stamps = change->stamps;
    int64_t stamped = 0; /* how many more copies get the stamp at hand */
    for (int64_t copy = MAX(before, after) - 1; copy >= MIN(before, after); copy--, stamped--) {
        if (stamped == 0) stamped = llabs(stamp_list_take(&stamps, change->weight, &output->base.stamp));
        struct bytes key = key_of_copy(output, change, copy);
        if (!(after > before ? add_row(output, key, change->row) : remove_row(output, key, change->row, false)) ||
            !evaluator_work(&flow->evaluator, 1))
            return false;
    }
    buf_clear(&output->value);
    buf_put_varint(&output->value, (uint64_t)after);
    if (after > 1) return after == before || state_put(&flow->state, change->memo.key, buf_view(&output->value));
    return before <= 1 || state_delete(&flow->state, change->memo.key);
}

static bool write_contents(struct output_operator *output)
{
    struct flow_operator *op = &output->base;
    size_t count = memo_count(&output->contents);
    struct bytes *keys = ARENA_ARRAY(&op->scratch, struct bytes, 2 * count), *stored;
    for (size_t i = 0; i < count; i++) {
        const struct content_change *change = memo_at(&output->contents, i);
        keys[2 * i] = change->memo.key;
        keys[2 * i + 1] = bytes_in_arena(&op->scratch, key_of_copy(output, change, 0));
    }
    bool ok = state_get(&op->flow->state, keys, 2 * count, &op->scratch, &stored);
    for (size_t i = 0; ok && i < count; i++) {
        struct reader copies = reader_of(stored[2 * i]);
        ok = change_copies(output, memo_at(&output->contents, i),
                           stored[2 * i].p != NULL ? (int64_t)reader_varint(&copies) : stored[2 * i + 1].p != NULL);
    }
    memo_clear(&output->contents);
    return ok;
}

/* ---- the operator ---- */

static void begin_writing(const struct flow_operator *output)
{
    if (output->flow->view->followed) txn_feed_changes(((const struct output_operator *)output)->rows.txn->data);
}

void flow_begin_row_key(const struct flow_operator *output, struct buf *key)
{
    begin_key((const struct output_operator *)output, key);
}

bool flow_drop_row(struct flow_operator *output, struct bytes key, const struct value *row)
{
    output->stamp = stamp_of(flow_time(output->flow), identity_of(key));
    begin_writing(output);
    return remove_row((struct output_operator *)output, key, row, false);
}

static bool push_output(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct output_operator *output = (struct output_operator *)op;
    begin_writing(op);
    for (size_t r = 0; r < delta->rows.count; r++) {
        struct value *row = ARENA_ARRAY(&op->scratch, struct value, op->row_columns.count);
        flow_read_row(delta, op->row_columns, r, row);
        op->stamp = delta_stamp(delta, r);
        if (output->keying == BY_CONTENT) note_content(output, row, delta->weights[r]);
        else if (!(output->keying == BY_NUMBER ? write_numbered(output, row, delta->weights[r])
                                               : write_unique(output, delta, r, row)))
            return false;
    }
    return write_contents(output);
}

static bool finish_output(struct flow_operator *op)
{
    const struct output_operator *output = (struct output_operator *)op;
    bool removes_rows = output->keying != BY_NUMBER || op->flow->view->continuous.rules.retention_us != 0;
    if (removes_rows && op->flow->has_stamps && op->flow->task == 0 &&
        !stamps_expire(&op->flow->state, &flow_position(op)->minor, flow_time(op->flow)))
        return false;
    if (output->keying != BY_NUMBER) return true;
    int64_t highest = (int64_t)(output->numbered != 0 ? number_of(output, output->numbered - 1)
                                                      : flow_position(op)->major);
    if (!flow_share_highest(op, &highest)) return false;
    flow_position(op)->major = (uint64_t)highest;
    return true;
}

static void deinit_output(struct flow_operator *op)
{
    struct output_operator *output = (struct output_operator *)op;
    memo_clear(&output->contents);
    buf_deinit(&output->key);
    buf_deinit(&output->next_key);
    buf_deinit(&output->value);
    entry_scratch_deinit(&output->entries);
}

bool flow_shows_unique_columns(const struct flow_operator *input, struct column_list results)
{
    for (size_t k = 0; input->is_unique && k < input->unique_columns.count; k++)
        if (column_list_find(results, input->unique_columns.ids[k]) < 0) return false;
    return input->is_unique;
}

struct flow_operator *flow_output(struct flow_operator *input, struct column_list results)
{
    static const struct flow_class class = {push_output, finish_output, deinit_output};
    struct dataflow *flow = input->flow;
    struct output_operator *output = flow_add_operator(flow, &class, sizeof *output, &input, 1);
    bool is_unique = flow_shows_unique_columns(input, results);
    output->keying = is_unique ? BY_UNIQUE_COLUMNS : input->append_only ? BY_NUMBER : BY_CONTENT;
    output->unique_columns = input->unique_columns;
    output->base.row_columns = results;
    if (output->keying == BY_NUMBER) output->base.place = FLOW_ANYWHERE;
    else if (is_unique)
        flow_route(&output->base, 0, (struct flow_routing){.keys = input->unique_columns, .others = results});
    else flow_route(&output->base, 0, (struct flow_routing){.keys = results, .is_by_content = true});
    output->contents.seed = flow->hash_seed;
    put_be32(output->prefix, flow->view->storage_id);
    output->prefix[PREFIX_BYTES] = 1;
    output->rows = flow->state;
    output->rows.prefix = bytes_of(output->prefix, sizeof output->prefix);
    return &output->base;
}
