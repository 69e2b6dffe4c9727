/* over.c - window functions, and with a limit on their number, the first rows of each partition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The state has the rows of each partition in order. An epoch reads the slice that its changes can affect, computes the
 * functions over it without and with the changes, and gives the difference. With a limit, the slice is the partition's first
 * rows. Otherwise it runs from just before the first change to the end, so rows that arrive in order cost little.
 *
 * A slice begins with a peer group, and with enough rows before the change that no row whose result changes looks beyond its
 * start. Rows that do look beyond it get the same wrong result both times, and so are not given.
 *
 * An entry's key is the partition, the order, and the row. Its value is its number of copies, the row with a varint length,
 * and the carry after it: how many rows and peer groups have passed, and the state of each running aggregate. For first_value
 * and nth_value from the partition's start, that state is the value, or NULL before its row. */
#include <stdlib.h>

#include "sql/continuous/operators/accumulator.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/exec/ntile.h"

enum { CHANGES_BYTES_MAX = 32 << 20 };

struct entry {
    struct memo_entry memo;
    size_t peer_bytes; /* of the key: entries that agree in so many are peers */
    int64_t stored, change;
    struct bytes row, carry;
    struct stamp stamp; /* of its change */
    struct value *values;
    struct entry *next; /* change of the same partition */
};

struct partition_change {
    struct memo_entry memo;
    struct entry *changes;
    size_t count;
    struct stamp stamp;
    struct bytes last_peers; /* the key of a peer group after which no row can come within the limit; or empty */
};

struct over_operator {
    struct flow_operator base; /* gives the columns of `over`, then the results */
    struct flow_over over;
    bool input_is_append_only;
    bool has_merged;    /* changes into the state, in this epoch */
    struct arena arena; /* of the changes */
    struct memo partitions, changes;
    struct buf key, value;

    struct arena slice_arena;
    struct sql_context context; /* in that */
    struct accumulator *accumulators;
};

/* Of one partition. */
struct slice {
    struct over_operator *op;
    size_t partition_bytes;
    struct entry **entries, **changes; /* both in order; each change becomes one of the entries */
    size_t count, change_count, merged;
    struct bytes carry;  /* before the first entry; empty at the partition's start */
    int64_t rows[2];     /* before and after the changes */
    int64_t rows_behind; /* while reading backward */
    bool is_cut;         /* a limit has ended it */
};

static bool is_running(const struct over_call *call)
{
    return call->resolved.function->kind == FUNCTION_AGGREGATE && call->preceding < 0;
}

static bool carries_value(const struct over_call *call)
{
    return call->number != 0 && call->preceding < 0 && call->resolved.function->variant != WINDOW_LAST_VALUE;
}

static bool keeps_carries(const struct flow_over *over)
{
    return over->limit < 0 && !over->needs_partition && over->keys.count > over->partition_count;
}

static bool are_peers(const struct entry *a, const struct entry *b)
{
    return a->peer_bytes == b->peer_bytes && memcmp(a->memo.key.p, b->memo.key.p, a->peer_bytes) == 0;
}

/* ---- collecting changes ---- */

static void put_keys(struct over_operator *op, const struct delta *delta, size_t row, size_t from, size_t to)
{
    for (size_t k = from; k < to; k++) {
        const struct sort_key *key = &op->over.keys.items[k];
        value_encode_key(key->column->type, delta->rows.columns[key->column->number][row], flow_key_flags(key),
                         &op->key);
    }
}

static int by_key(const void *a, const void *b)
{
    return bytes_compare((*(struct entry *const *)a)->memo.key, (*(struct entry *const *)b)->memo.key);
}

/* Where no row ever goes, the changes alone can show that a row is beyond the limit. This looks each time that they have doubled. */
static void find_last_peers(struct over_operator *op, struct partition_change *partition)
{
    size_t count = partition->count, needed = (size_t)MAX(op->over.limit + op->over.rows_ahead, 1), at = 0;
    if (!op->input_is_append_only || op->over.limit < 0 || count < needed || (count & (count - 1)) != 0) return;
    struct entry **sorted = arena_alloc(&op->base.scratch, count * sizeof(void *));
    for (struct entry *entry = partition->changes; entry != NULL; entry = entry->next) sorted[at++] = entry;
    qsort((void *)sorted, count, sizeof(void *), by_key);
    partition->last_peers = bytes_of(sorted[needed - 1]->memo.key.p, sorted[needed - 1]->peer_bytes);
}

static bool note_change(struct over_operator *op, const struct delta *delta, size_t row, struct value *values)
{
    struct dataflow *flow = op->base.flow;
    bool added;
    state_key_begin(&flow->state, op->base.number, &op->key);
    size_t start = op->key.n;
    put_keys(op, delta, row, 0, op->over.partition_count);
    state_key_shorten(&op->key, start);
    struct partition_change *partition = memo_find(&op->partitions, &op->arena, buf_view(&op->key), sizeof *partition,
                                                   NULL);
    put_keys(op, delta, row, op->over.partition_count, op->over.keys.count);
    size_t peer_bytes = op->key.n;
    if (!flow_check_order_key(flow, peer_bytes)) return false;
    if (partition->last_peers.n != 0 && bytes_compare(buf_view(&op->key), partition->last_peers) > 0) return true;
    flow_read_row(delta, op->over.columns, row, values);
    buf_clear(&op->value);
    flow_encode_row(flow, op->over.columns, values, &op->value);
    buf_put_u8(&op->key, 0); /* a row may have no columns */
    buf_put_bytes(&op->key, buf_view(&op->value));
    state_key_shorten(&op->key, peer_bytes);
    struct entry *entry = memo_find(&op->changes, &op->arena, buf_view(&op->key), sizeof *entry, &added);
    entry->change += delta->weights[row];
    entry->stamp = stamp_later(entry->stamp, delta_stamp(delta, row));
    partition->stamp = stamp_later(partition->stamp, entry->stamp);
    if (!added) return true;
    entry->peer_bytes = peer_bytes;
    entry->row = bytes_in_arena(&op->arena, buf_view(&op->value));
    entry->next = partition->changes;
    partition->changes = entry;
    partition->count++;
    find_last_peers(op, partition);
    return true;
}

/* ---- reading a slice ---- */

static struct entry *decode_entry(struct slice *slice, const struct data_row *stored)
{
    struct over_operator *op = slice->op;
    struct arena *arena = &op->slice_arena;
    struct entry *entry = ARENA_NEW(arena, struct entry);
    struct reader in = reader_of(bytes_in_arena(arena, stored->value)), key = reader_of(stored->key);
    entry->memo.key = bytes_in_arena(arena, stored->key);
    entry->stored = (int64_t)reader_varint(&in);
    entry->row = reader_lp(&in);
    entry->carry = reader_bytes(&in, reader_left(&in));
    reader_bytes(&key, slice->partition_bytes);
    for (size_t k = op->over.partition_count; k < op->over.keys.count; k++) {
        const struct sort_key *order = &op->over.keys.items[k];
        key.failed |= !value_decode_key(arena, order->column->type, flow_key_flags(order), &key, &(struct value){0});
    }
    entry->peer_bytes = stored->key.n - reader_left(&key);
    if (!in.failed && !key.failed) return arena_check(arena, 0, op->context.error) ? entry : NULL;
    state_corrupt(&op->base.flow->state);
    return NULL;
}

static void add_entry(struct slice *slice, struct entry *entry)
{
    slice->entries = arena_grow(&slice->op->slice_arena, (void *)slice->entries, slice->count, sizeof(void *));
    slice->entries[slice->count++] = entry;
}

/* Reads backward from the peers of the first change. */
static bool read_earlier(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct slice *slice = scan->ctx;
    const struct flow_over *over = &slice->op->over;
    for (size_t i = 0; i < count && !scan->done; i++) {
        struct entry *entry = decode_entry(slice, &rows[i]);
        if (entry == NULL) return false;
        scan->done = slice->rows_behind >= over->rows_behind + over->rows_ahead &&
                     (slice->count == 0 || !are_peers(entry, slice->entries[slice->count - 1]));
        if (scan->done) slice->carry = entry->carry;
        else add_entry(slice, entry);
        slice->rows_behind += entry->stored;
    }
    return true;
}

static bool has_enough(const struct slice *slice, const struct entry *next)
{
    const struct flow_over *over = &slice->op->over;
    return over->limit >= 0 && MIN(slice->rows[0], slice->rows[1]) - over->rows_ahead >= over->limit &&
           (!over->needs_peers || slice->count == 0 || !are_peers(next, slice->entries[slice->count - 1]));
}

static void take_entry(struct slice *slice, struct entry *entry)
{
    slice->is_cut = slice->is_cut || has_enough(slice, entry);
    if (slice->is_cut) return;
    add_entry(slice, entry);
    slice->rows[0] += entry->stored;
    slice->rows[1] += entry->stored + entry->change;
}

/* Takes the changes that come before a stored entry, and then that. NULL: all that are left. */
static void merge_up_to(struct slice *slice, struct entry *stored)
{
    for (; slice->merged < slice->change_count && !slice->is_cut; slice->merged += !slice->is_cut) {
        struct entry *change = slice->changes[slice->merged];
        int order = stored != NULL ? bytes_compare(change->memo.key, stored->memo.key) : -1;
        if (order > 0) break;
        if (order == 0) {
            change->stored = stored->stored;
            change->carry = stored->carry;
            take_entry(slice, change);
            slice->merged += !slice->is_cut;
            return;
        }
        take_entry(slice, change);
    }
    if (stored != NULL) take_entry(slice, stored);
}

static bool read_later(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct slice *slice = scan->ctx;
    for (size_t i = 0; i < count && !slice->is_cut; i++) {
        struct entry *entry = decode_entry(slice, &rows[i]);
        if (entry == NULL) return false;
        merge_up_to(slice, entry);
    }
    scan->done = slice->is_cut;
    return true;
}

static bool read_slice(struct slice *slice, struct bytes partition)
{
    struct over_operator *op = slice->op;
    const struct state *state = &op->base.flow->state;
    struct state_scan scan = {.lo = partition, .page = read_later, .ctx = slice};
    bool is_empty = op->base.flow->is_first && !op->has_merged;
    if (op->over.limit >= 0) {
        scan.expected_rows = (size_t)MIN(op->over.limit, (int64_t)STATE_BATCH_KEYS) + slice->change_count + 1;
    } else if (keeps_carries(&op->over) && !is_empty) {
        uint8_t *end = memcpy(arena_alloc(&op->slice_arena, partition.n + 1), partition.p, partition.n);
        end[partition.n] = 0xff; /* no encoded value begins with it */
        scan.lo = bytes_of(slice->changes[0]->memo.key.p, slice->changes[0]->peer_bytes);
        scan.hi = bytes_of(end, partition.n + 1);
        size_t expected = (size_t)(op->over.rows_behind + op->over.rows_ahead) + 2;
        if (!state_scan(state, &(struct state_scan){partition, scan.lo, DATA_REVERSE, expected, read_earlier, slice}))
            return false;
        for (size_t i = 0; i < slice->count / 2; i++) {
            struct entry *other = slice->entries[slice->count - 1 - i];
            slice->entries[slice->count - 1 - i] = slice->entries[i];
            slice->entries[i] = other;
        }
    }
    if (!is_empty && !state_scan(state, &scan)) return false;
    merge_up_to(slice, NULL);
    return true;
}

/* ---- computing ---- */

/* The rows of a slice, each copy by itself, before or after the changes. */
struct pass {
    struct over_operator *op;
    struct entry **rows;
    size_t count;
    struct value *results; /* for each row and call */
    int64_t rows_before, groups;
    struct partial *totals; /* for each call */
};

static bool take_row(struct pass *pass, size_t call_number, struct partial *total, size_t row)
{
    const struct over_call *call = &pass->op->over.calls[call_number];
    const struct value *values = pass->rows[row]->values;
    struct value arguments[FUNCTION_PARAMETERS_MAX];
    bool skipped = call->filter >= 0 && !value_is_true(values[call->filter]);
    for (size_t a = 0; a < call->arguments.count; a++) {
        arguments[a] = values[call->arguments.ids[a]];
        skipped |= arguments[a].null && (call->resolved.function->flags & FUNCTION_TAKES_NULL) == 0;
    }
    return sql_work(&pass->op->context, 64) &&
           (skipped || accumulator_add(&pass->op->accumulators[call_number], total, arguments, 1));
}

static struct value neighbour(const struct pass *pass, const struct over_call *call, size_t row)
{
    int64_t at = (int64_t)row - call->preceding + call->following;
    if (at >= 0 && at < (int64_t)pass->count) return pass->rows[at]->values[call->arguments.ids[0]];
    return call->arguments.count > 2 ? pass->rows[row]->values[call->arguments.ids[2]] : value_null();
}

/* For a call that carries its value: that value, if its row comes before `end`. */
static struct value nth_of_partition(const struct pass *pass, size_t number, int64_t end)
{
    const struct over_call *call = &pass->op->over.calls[number];
    int64_t at = call->number - 1 - pass->rows_before;
    if (at >= end) return value_null();
    return at >= 0 ? pass->rows[at]->values[call->arguments.ids[0]] : pass->totals[number].result;
}

static int64_t frame_edge_at(enum frame_edge edge, int64_t current, int64_t offset, int64_t unbounded)
{
    return edge == FRAME_UNBOUNDED ? unbounded : edge == FRAME_PRECEDING ? current - offset : current + offset;
}

/* first_value, last_value or nth_value. The row is in the peer group from `first` up to `end`. */
static struct value value_in_frame(const struct pass *pass, size_t number, int64_t row, int64_t first, int64_t end)
{
    const struct over_call *call = &pass->op->over.calls[number];
    int64_t count = (int64_t)pass->count, from = call->preceding < 0 ? 0 : row - call->preceding;
    int64_t to = call->end == OVER_ROWS ? row + 1 + call->following : call->end == OVER_PEERS ? end : count;
    if (carries_value(call)) return nth_of_partition(pass, number, to);
    if (call->frame != NULL) {
        bool of_rows = call->frame->unit == FRAME_ROWS;
        from = frame_edge_at(call->frame->start, of_rows ? row : first, call->preceding, 0);
        to = frame_edge_at(call->frame->end, of_rows ? row + 1 : end, call->following, count);
    }
    from = MAX(from, 0);
    to = MIN(to, count);
    int64_t at = call->resolved.function->variant == WINDOW_LAST_VALUE ? to - 1 : from + call->number - 1;
    return at >= from && at < to ? pass->rows[at]->values[call->arguments.ids[0]] : value_null();
}

static struct value window_value(const struct pass *pass, size_t number, size_t row, size_t first, size_t end)
{
    const struct over_call *call = &pass->op->over.calls[number];
    switch ((enum window_function)call->resolved.function->variant) {
    case WINDOW_ROW_NUMBER: return value_int(pass->rows_before + 1 + (int64_t)row);
    case WINDOW_RANK: return value_int(pass->rows_before + 1 + (int64_t)first);
    case WINDOW_DENSE_RANK: return value_int(pass->groups);
    case WINDOW_PERCENT_RANK: return value_float(pass->count > 1 ? (double)first / (double)(pass->count - 1) : 0);
    case WINDOW_CUME_DIST: return value_float((double)end / (double)pass->count);
    case WINDOW_NTILE: return value_int(ntile_bucket(row, pass->count, (size_t)call->number));
    case WINDOW_LAG:
    case WINDOW_LEAD: return neighbour(pass, call, row);
    default: return value_in_frame(pass, number, (int64_t)row, (int64_t)first, (int64_t)end);
    }
}

/* The row is in the peer group from `first` up to `end`. A running aggregate takes in each row of the slice once. */
static bool compute_call(struct pass *pass, size_t number, size_t row, size_t first, size_t end)
{
    const struct over_call *call = &pass->op->over.calls[number];
    const struct function *function = call->resolved.function;
    size_t call_count = pass->op->over.call_count;
    struct value *out = &pass->results[row * call_count + number];
    if (function->kind != FUNCTION_AGGREGATE) {
        *out = window_value(pass, number, row, first, end);
        return true;
    }
    struct partial own = {0}, *total = is_running(call) ? &pass->totals[number] : &own;
    size_t from = is_running(call) ? row : row - MIN(row, (size_t)call->preceding);
    size_t to = MIN(row + 1 + (size_t)call->following, pass->count);
    if (call->end != OVER_ROWS) {
        if (row != (call->end == OVER_PEERS ? first : 0)) {
            *out = *(out - call_count);
            return true;
        }
        to = call->end == OVER_PEERS ? end : pass->count;
    }
    for (; from < to; from++)
        if (!take_row(pass, number, total, from)) return false;
    return accumulator_result(&pass->op->accumulators[number], total, out) &&
           arena_check(&pass->op->slice_arena, 0, pass->op->context.error);
}

static bool store_entry(struct over_operator *op, struct entry *entry, struct bytes carry)
{
    const struct state *state = &op->base.flow->state;
    int64_t copies = entry->stored + entry->change;
    if (copies < 0) return state_corrupt(state);
    if (entry->change == 0 && bytes_equal(carry, entry->carry)) return true;
    if (copies == 0) return state_delete(state, entry->memo.key);
    buf_clear(&op->value);
    buf_put_varint(&op->value, (uint64_t)copies);
    buf_put_lp(&op->value, entry->row);
    buf_put_bytes(&op->value, carry);
    return state_put(state, entry->memo.key, buf_view(&op->value));
}

/* Only the last entry of a peer group needs its carry. */
static bool store_group(struct pass *pass, size_t first, size_t end)
{
    struct over_operator *op = pass->op;
    buf_clear(&op->key);
    if (keeps_carries(&op->over)) {
        buf_put_varint(&op->key, (uint64_t)pass->rows_before + end);
        buf_put_varint(&op->key, (uint64_t)pass->groups);
        for (size_t i = 0; i < op->over.call_count; i++) {
            const struct over_call *call = &op->over.calls[i];
            if (is_running(call)) accumulator_encode(&op->accumulators[i], &pass->totals[i], &op->key);
            if (carries_value(call))
                value_encode(call->resolved.result_type, nth_of_partition(pass, i, (int64_t)end), &op->key);
        }
    }
    for (size_t row = first; row < end; row++) {
        if (row + 1 < end && pass->rows[row + 1] == pass->rows[row]) continue;
        if (!store_entry(op, pass->rows[row], row + 1 == end ? buf_view(&op->key) : BYTES_LIT(""))) return false;
    }
    return true;
}

static bool list_rows(struct slice *slice, bool with_changes, struct pass *pass)
{
    struct over_operator *op = slice->op;
    struct arena *arena = &op->slice_arena;
    int64_t most = op->over.limit >= 0 ? op->over.limit + op->over.rows_ahead : INT64_MAX;
    for (size_t i = 0; i < slice->count; i++) {
        struct entry *entry = slice->entries[i];
        int64_t copies = entry->stored + (with_changes ? entry->change : 0);
        struct reader in = reader_of(entry->row);
        if (copies < 0) return state_corrupt(&op->base.flow->state);
        if (entry->values == NULL) {
            entry->values = ARENA_ARRAY(arena, struct value, op->over.columns.count);
            if (!flow_decode_row(op->base.flow, op->over.columns, &in, arena, entry->values)) return false;
        }
        if (!op->over.needs_peers) copies = MIN(copies, MAX(most, 1));
        for (; copies > 0; copies--) {
            pass->rows = arena_grow(arena, (void *)pass->rows, pass->count, sizeof(void *));
            pass->rows[pass->count++] = entry;
            if (!arena_check(arena, 0, op->context.error) || !sql_work(&op->context, 64)) return false;
        }
    }
    size_t bytes = pass->count * op->over.call_count * sizeof *pass->results;
    if (!arena_check(arena, bytes, op->context.error)) return false;
    pass->results = arena_alloc(arena, bytes);
    return true;
}

/* The pass with the changes also stores the entries that it has rows of. */
static bool compute_pass(struct slice *slice, bool with_changes, struct pass *pass)
{
    struct over_operator *op = slice->op;
    struct reader carry = reader_of(slice->carry);
    *pass = (struct pass){op, .totals = ARENA_ARRAY(&op->slice_arena, struct partial, op->over.call_count)};
    if (slice->carry.n != 0) {
        pass->rows_before = (int64_t)reader_varint(&carry);
        pass->groups = (int64_t)reader_varint(&carry);
        for (size_t i = 0; i < op->over.call_count; i++) {
            const struct over_call *call = &op->over.calls[i];
            if (is_running(call)) accumulator_decode(&op->accumulators[i], &carry, &pass->totals[i]);
            if (carries_value(call) &&
                !value_decode(&op->slice_arena, call->resolved.result_type, &carry, &pass->totals[i].result))
                carry.failed = true;
        }
        if (!reader_done(&carry)) return state_corrupt(&op->base.flow->state);
    }
    if (!list_rows(slice, with_changes, pass)) return false;
    for (size_t first = 0, end = 0; first < pass->count; first = end) {
        while (end < pass->count && are_peers(pass->rows[first], pass->rows[end])) end++;
        pass->groups++;
        for (size_t row = first; row < end; row++)
            for (size_t i = 0; i < op->over.call_count; i++)
                if (!compute_call(pass, i, row, first, end) || !sql_work(&op->context, 32)) return false;
        if (with_changes && !store_group(pass, first, end)) return false;
    }
    return true;
}

/* ---- giving the difference ---- */

static bool is_given(const struct pass *pass, size_t row)
{
    const struct flow_over *over = &pass->op->over;
    return over->limit < 0 || pass->results[row * over->call_count + over->limited_call].i <= over->limit;
}

static bool emit_row(const struct pass *pass, size_t row, int64_t weight, struct value *out)
{
    const struct flow_over *over = &pass->op->over;
    if (!is_given(pass, row)) return true;
    memcpy(out, pass->rows[row]->values, over->columns.count * sizeof *out);
    memcpy(out + over->columns.count, pass->results + row * over->call_count, over->shown_count * sizeof *out);
    return flow_emit(&pass->op->base, out, weight);
}

static bool is_same(const struct pass *old, size_t old_row, const struct pass *new, size_t new_row)
{
    const struct flow_over *over = &old->op->over;
    for (size_t i = 0; i < over->shown_count; i++)
        if (!flow_values_identical(old->results[old_row * over->call_count + i],
                                   new->results[new_row * over->call_count + i]))
            return false;
    return is_given(old, old_row) == is_given(new, new_row);
}

/* A row that changes only because of others gets the latest stamp of its partition. */
static bool emit_difference(const struct slice *slice, const struct pass *old, const struct pass *new,
                            struct stamp latest)
{
    struct over_operator *op = slice->op;
    struct value *row = ARENA_ARRAY(&op->slice_arena, struct value, op->base.row_columns.count);
    for (size_t i = 0, a = 0, b = 0; i < slice->count;) {
        bool was = a < old->count && old->rows[a] == slice->entries[i];
        bool is = b < new->count &&new->rows[b] == slice->entries[i];
        op->base.stamp = slice->entries[i]->change != 0 ? slice->entries[i]->stamp : latest;
        if (!(was && is && is_same(old, a, new, b)) &&
            ((was && !emit_row(old, a, -1, row)) || (is && !emit_row(new, b, 1, row))))
            return false;
        a += was;
        b += is;
        i += !was && !is;
    }
    return true;
}

/* ---- the operator ---- */

/* The changes beyond a limit. If no row ever goes, such a row can never come within the limit. */
static bool store_the_rest(struct slice *slice)
{
    struct over_operator *op = slice->op;
    size_t count = op->input_is_append_only ? 0 : slice->change_count - slice->merged;
    struct entry **changes = slice->changes + slice->merged;
    struct bytes *keys = ARENA_ARRAY(&op->slice_arena, struct bytes, count), *stored;
    for (size_t i = 0; i < count; i++) keys[i] = changes[i]->memo.key;
    for (size_t first = 0; first < count; first += STATE_BATCH_KEYS) {
        size_t batch = MIN(count - first, (size_t)STATE_BATCH_KEYS);
        if (!state_get(&op->base.flow->state, keys + first, batch, &op->slice_arena, &stored)) return false;
        for (size_t i = 0; i < batch; i++) {
            struct reader in = reader_of(stored[i]);
            changes[first + i]->stored = (int64_t)reader_varint(&in);
            if (!store_entry(op, changes[first + i], BYTES_LIT(""))) return false;
        }
    }
    return true;
}

/* Removes the entries without rows, and where no row ever goes, those that have fallen beyond the limit. */
static bool remove_entries(struct slice *slice)
{
    struct over_operator *op = slice->op;
    struct slice kept = {op};
    for (size_t i = 0; i < slice->count; i++) {
        struct entry *entry = slice->entries[i];
        if (op->input_is_append_only) {
            kept.rows[0] = kept.rows[1];
            take_entry(&kept, entry);
        }
        if ((kept.is_cut || entry->stored + entry->change == 0) &&
            !state_delete(&op->base.flow->state, entry->memo.key))
            return false;
    }
    return true;
}

static bool change_partition(struct over_operator *op, const struct partition_change *partition)
{
    struct slice slice = {op, partition->memo.key.n};
    struct pass old, new;
    arena_reset(&op->slice_arena);
    slice.changes = ARENA_ARRAY(&op->slice_arena, struct entry *, partition->count);
    for (struct entry *entry = partition->changes; entry != NULL; entry = entry->next)
        if (entry->change != 0) slice.changes[slice.change_count++] = entry;
    if (slice.change_count == 0) return true;
    qsort((void *)slice.changes, slice.change_count, sizeof(void *), by_key);
    return read_slice(&slice, partition->memo.key) && compute_pass(&slice, false, &old) &&
           compute_pass(&slice, true, &new) && remove_entries(&slice) && store_the_rest(&slice) &&
           emit_difference(&slice, &old, &new, partition->stamp);
}

static bool finish_over(struct flow_operator *base)
{
    struct over_operator *op = (struct over_operator *)base;
    for (size_t i = 0; i < memo_count(&op->partitions); i++)
        if (!change_partition(op, memo_at(&op->partitions, i)) || !evaluator_poll(&base->flow->evaluator)) return false;
    op->has_merged = true;
    memo_clear(&op->partitions);
    memo_clear(&op->changes);
    arena_reset(&op->arena);
    return flow_emit_rest(base);
}

static bool push_over(struct flow_operator *base, size_t side, const struct delta *delta)
{
    struct over_operator *op = (struct over_operator *)base;
    struct value *values = ARENA_ARRAY(&base->scratch, struct value, op->over.columns.count);
    for (size_t row = 0; row < delta->rows.count; row++)
        if (!note_change(op, delta, row, values)) return false;
    return op->arena.bytes < CHANGES_BYTES_MAX || finish_over(base);
}

static void deinit_over(struct flow_operator *base)
{
    struct over_operator *op = (struct over_operator *)base;
    memo_clear(&op->partitions);
    memo_clear(&op->changes);
    arena_deinit(&op->arena);
    arena_deinit(&op->slice_arena);
    buf_deinit(&op->key);
    buf_deinit(&op->value);
}

struct flow_operator *flow_over(struct flow_operator *input, const struct flow_over *over, struct column_list results)
{
    static const struct flow_class class = {push_over, finish_over, deinit_over};
    struct dataflow *flow = input->flow;
    struct over_operator *op = flow_add_operator(flow, &class, sizeof *op, &input, 1);
    op->over = *over;
    op->input_is_append_only = input->append_only;
    op->partitions.seed = op->changes.seed = flow->hash_seed;
    column_list_add_all(&flow->arena, &op->base.row_columns, over->columns.ids, over->columns.count);
    column_list_add_all(&flow->arena, &op->base.row_columns, results.ids, over->shown_count);
    arena_init(&op->slice_arena, sql_txn_query_settings(flow->state.txn)->memory_bytes_max);
    op->context = flow_context(flow, &op->slice_arena);
    op->accumulators = ARENA_ARRAY(&flow->arena, struct accumulator, over->call_count);
    for (size_t i = 0; i < over->call_count; i++)
        if (over->calls[i].resolved.function->kind == FUNCTION_AGGREGATE)
            accumulator_init(&op->accumulators[i], &over->calls[i].resolved, over->calls[i].arguments.count, false,
                             &op->context);
    struct flow_routing routing = {0};
    column_list_add_all(&flow->arena, &routing.others, over->columns.ids, over->columns.count);
    for (size_t k = 0; k < over->keys.count; k++)
        column_list_add(&flow->arena, k < over->partition_count ? &routing.keys : &routing.others,
                        over->keys.items[k].column->number);
    flow_route(&op->base, 0, routing);
    return &op->base;
}
