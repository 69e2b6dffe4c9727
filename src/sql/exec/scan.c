/* scan.c - reads a table or an index through storage, and turns its rows into batches.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/data.h"
#include "scalar/value/array.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/exec/distribution.h"
#include "sql/exec/extents.h"
#include "sql/exec/inverted.h"
#include "sql/exec/lookahead.h"
#include "sql/exec/reach.h"
#include "sql/exec/segment_rows.h"
#include "sql/exec/used_columns.h"
#include "sql/plan/ctid.h"
#include "sql/storage/bulk/progress.h"
#include "sql/storage/scan/late_columns.h"
#include "sql/storage/scan/pruning.h"
#include "sql/storage/segments/segment_scan.h"

#define FIRST_ROWS_MAX    1000.0
#define ONE_PAGE_ROWS_MAX 4000.0 /* more are better read ahead, by a worker */
#define LIMIT_VALUES_MAX  4096   /* a longer list is left to the filter */

struct scan_state {
    struct exec_operator base;
    struct table_scan *scan;
    bool opened;
    struct lookahead ahead;
    const struct table_row *rows; /* from storage, not yet given */
    size_t row_count;
    const struct value **join_keys;
    size_t join_key_rows;
    struct segment_scan *cached; /* in place of `scan` */
    struct segment_rows segment;
    const struct exec_operator *reader; /* see scan_set_reader */
    bool counts_progress;
};

void scan_set_join_keys(struct execution *execution, const struct plan *scan, const struct value **keys, size_t count)
{
    struct scan_state *state = (struct scan_state *)exec_operator_of(execution, scan);
    ASSERT(scan->kind == PLAN_SCAN);
    state->join_keys = keys;
    state->join_key_rows = count;
    exec_rewind(execution, scan);
}

void scan_set_reader(const struct exec_operator *reader)
{
    if (reader->plan->inputs[0]->kind != PLAN_SCAN) return;
    struct exec_operator *input = exec_operator_of(reader->execution, reader->plan->inputs[0]);
    if (input->class == &scan_operator) ((struct scan_state *)input)->reader = reader;
}

bool scan_count_progress(struct execution *execution, const struct plan *plan)
{
    const struct scan *scan = plan->scan;
    if (plan->kind != PLAN_SCAN || scan->relation->kind != OBJECT_TABLE || scan->key_count != 0 || scan->low != NULL ||
        scan->high != NULL || scan->not_null || scan->term_count != 0 || scan_is_nearest(scan) ||
        (scan->index != NULL && !scan->index->primary) ||
        (scan->column_test_count != 0 && relation_is_partitioned(scan->relation)))
        return false;
    ((struct scan_state *)exec_operator_of(execution, plan))->counts_progress = true;
    return true;
}

struct segment_rows *scan_segment_rows(struct exec_operator *op) { return &((struct scan_state *)op)->segment; }

/* The entries of an index have no stamps. */
static bool reads_stamps(const struct plan *plan)
{
    return plan_scans_stamps(plan) && plan->scan->wanted[plan->scan->relation->column_count];
}

static void end_run(struct exec_operator *op)
{
    struct scan_state *state = (struct scan_state *)op;
    if (state->scan != NULL || state->cached != NULL) exec_return_to_loop(op->execution);
    table_scan_close(state->scan);
    segment_rows_clear(&state->segment);
    segment_scan_close(state->cached);
    state->scan = NULL;
    state->cached = NULL;
}

static void scan_close(struct exec_operator *op)
{
    end_run(op);
    lookahead_clear(&((struct scan_state *)op)->ahead);
}

static bool scan_start(struct exec_operator *op)
{
    struct scan_state *state = (struct scan_state *)op;
    end_run(op);
    state->opened = false;
    state->row_count = 0;
    return true;
}

/* The values of the leading keys: *out_count tuples, one after another. One with a NULL can match no row. */
static bool compute_keys(struct scan_state *state, struct value **out, size_t *out_count)
{
    struct exec_operator *op = &state->base;
    const struct scan *scan = op->plan->scan;
    struct value fixed[INDEX_KEYS_MAX];
    size_t combinations = 1, join_rows = 1;
    for (size_t k = 0; k < scan->key_count; k++) {
        const struct scan_key *key = &scan->keys[k];
        fixed[k] = value_null();
        if (key->value != NULL && !expr_eval_once(exec_evaluator(op), key->value, &op->scratch, &fixed[k]))
            return false;
        if (key->kind == SCAN_KEY_ANY) combinations *= fixed[k].null ? 0 : array_count(fixed[k]);
        if (key->kind == SCAN_KEY_JOIN) join_rows = state->join_key_rows;
    }
    size_t count = combinations * join_rows;
    if (!arena_check(&op->scratch, count * (scan->key_count * sizeof **out + sizeof(struct table_range)),
                     exec_error(op)))
        return false;
    struct value *tuple = *out = arena_alloc(&op->scratch, count * scan->key_count * sizeof **out);
    *out_count = 0;
    for (size_t i = 0; i < count; i++) {
        bool possible = true;
        for (size_t k = 0, rest = i / join_rows, at = 0; k < scan->key_count; k++) {
            const struct scan_key *key = &scan->keys[k];
            if (key->kind == SCAN_KEY_ANY) { /* every combination of the lists' values */
                at = rest % array_count(fixed[k]);
                rest /= array_count(fixed[k]);
            }
            tuple[k] = key->kind == SCAN_KEY_ANY || key->kind == SCAN_KEY_PAIRED ? array_at(fixed[k], at)
                       : key->kind == SCAN_KEY_JOIN ? state->join_keys[key->join_key][i % join_rows]
                                                    : fixed[k];
            possible &= !tuple[k].null || key->kind == SCAN_KEY_NULL;
        }
        tuple += possible ? scan->key_count : 0;
        *out_count += possible;
        if (!evaluator_work(exec_evaluator(op), 1)) return false;
    }
    return true;
}

/* Puts the ranges in the order of the scan, and removes repeated ones. */
static bool order_ranges(struct exec_operator *op, struct table_range *ranges, size_t *count)
{
    const struct scan *scan = op->plan->scan;
    struct row_order order[INDEX_KEYS_MAX] = {{0, REPR_BYTES}}; /* that of rows' keys */
    for (size_t k = 0; !scan->by_row_key && k < scan->key_count; k++)
        order[k] = (struct row_order){(int)k, type_representation(index_key_stored_type(&scan->index->keys[k])),
                                      scan->index->keys[k].descending != scan->backward};
    struct row_table tuples = {op->execution, .count = *count,
                               .rows = arena_alloc(&op->scratch, *count * sizeof(struct value *))};
    for (size_t i = 0; i < *count; i++) {
        tuples.rows[i] = (struct value *)ranges[i].equal;
        if (!evaluator_work(exec_evaluator(op), 1)) return false;
    }
    if (!row_table_sort(&tuples, order, scan->key_count)) return false;
    *count = 0;
    for (size_t i = 0; i < tuples.count; i++) {
        if (i == 0 || row_compare(order, scan->key_count, tuples.rows[i - 1], tuples.rows[i]) != 0)
            ranges[(*count)++].equal = tuples.rows[i];
        if (!evaluator_work(exec_evaluator(op), 1)) return false;
    }
    return true;
}

static struct column_limit limit_of(struct arena *arena, const struct column_test *test, struct value *value)
{
    struct column_limit limit = {test->column, .is_list = value->null || test->comparison == COMPARE_EQ,
                                 .values = value, .count = !value->null};
    if (test->any && !value->null) {
        struct value *values = ARENA_ARRAY(arena, struct value, array_count(*value));
        limit = (struct column_limit){test->column, true, values};
        for (size_t i = 0; i < array_count(*value); i++)
            if (!array_at(*value, i).null) values[limit.count++] = array_at(*value, i);
    }
    if (limit.is_list) return limit;
    *(test->comparison == COMPARE_GT || test->comparison == COMPARE_GE ? &limit.low : &limit.high) = value;
    limit.low_inclusive = test->comparison == COMPARE_GE;
    limit.high_inclusive = test->comparison == COMPARE_LE;
    return limit;
}

bool scan_limit_of(struct arena *arena, const struct column_test *test, struct value *value, struct column_limit *out)
{
    if (test->any && !value->null && array_count(*value) > LIMIT_VALUES_MAX) return false;
    *out = limit_of(arena, test, value);
    return true;
}

bool scan_compute_limits(struct exec_operator *op, struct table_scan_options *options)
{
    const struct scan *scan = op->plan->scan;
    struct column_limit *limits = ARENA_ARRAY(&op->scratch, struct column_limit, scan->column_test_count);
    struct value *values = ARENA_ARRAY(&op->scratch, struct value, scan->column_test_count);
    options->limits = limits;
    for (size_t i = 0; i < scan->column_test_count; i++) {
        const struct column_test *test = &scan->column_tests[i];
        if (!expr_eval_once(exec_evaluator(op), test->value, &op->scratch, &values[i])) return false;
        if (scan_limit_of(&op->scratch, test, &values[i], &limits[options->limit_count])) options->limit_count++;
    }
    return true;
}

/* If a filter or a grouping needs more rows than were asked for, the first round trip should bring them. */
static uint64_t first_rows(const struct scan *scan, size_t wanted)
{
    if (wanted >= BATCH_ROWS) /* a large LIMIT or OFFSET */
        return scan->exact && scan->rows_expected >= BATCH_ROWS && scan->rows_expected <= ONE_PAGE_ROWS_MAX
                   ? (uint64_t)scan->rows_expected + 1
                   : 0;
    return scan->rows_expected > 2 * (double)wanted ? (uint64_t)MIN(scan->rows_expected * 1.1, FIRST_ROWS_MAX) : wanted;
}

static void take_ranges_as_row_keys(struct arena *arena, struct table_scan_options *options)
{
    struct bytes *keys = ARENA_ARRAY(arena, struct bytes, options->range_count);
    for (size_t i = 0; i < options->range_count; i++) keys[i] = value_view(options->ranges[i].equal[0]);
    options->row_keys = keys;
    options->row_key_count = options->range_count;
    options->range_count = 0;
}

/* The xmin of a row without a stamp is made from all its columns. */
static void read_unfiltered_columns_late(struct exec_operator *op, struct table_scan *scan)
{
    const struct plan *plan = op->plan;
    if (plan->filter == NULL || plan->scan->exact || plan->scan->point || reads_stamps(plan)) return;
    const bool *filtered = columns_in_filter(op);
    if (filtered != NULL) table_scan_read_late(scan, filtered);
}

/* Gives NULL if no row can match, or if it has opened a scan of segments instead. */
static bool open_scan(struct exec_operator *op, size_t wanted, struct table_scan **out)
{
    struct scan_state *state = (struct scan_state *)op;
    const struct scan *scan = op->plan->scan;
    struct table_scan_options options = {scan->relation,
                                         scan->index,
                                         .backward = scan->backward,
                                         .wanted = scan->wanted,
                                         .rows_hint = first_rows(scan, wanted),
                                         .will_lock = scan->will_lock,
                                         .locks_if_free = true,
                                         .will_delete = scan->will_delete,
                                         .authorized = true,
                                         .index_only = !reads_stamps(op->plan),
                                         .system_key = scan->system_key,
                                         .ordered = scan->merges,
                                         .constant_keys = scan->constant_keys};
    if (!reads_stamps(op->plan)) options.may_leave_out = columns_only_tested_for_null(op, state->reader);
    struct value low = {0}, high = {0}, *tuples;
    struct table_share share;
    if (op->plan->shared && op->execution->task != NULL) {
        share = exec_distribution(op->execution)->share_of_scan(op->execution->task, scan, &op->scratch);
        options.share = &share;
    }
    *out = NULL;
    struct extent_search extents = {0};
    if (scan->term_count != 0 &&
        !(scan->index != NULL ? scan_extent_search(op, &extents) : scan_search(op, &options.search)))
        return false;
    if (scan->column_test_count != 0 && !scan_compute_limits(op, &options)) return false;
    if (scan_is_cached(scan))
        return segment_scan_open(exec_runtime(op), &options, scan->caching == CACHED_AT_ONCE, &state->cached,
                                 exec_error(op));
    if (scan->key_count != 0 || scan->low != NULL || scan->high != NULL || scan->not_null) {
        size_t count;
        if ((scan->low != NULL && !expr_eval_once(exec_evaluator(op), scan->low, &op->scratch, &low)) ||
            (scan->high != NULL && !expr_eval_once(exec_evaluator(op), scan->high, &op->scratch, &high)) ||
            !compute_keys(state, &tuples, &count))
            return false;
        if (count == 0 || low.null || high.null) return true;
        for (size_t i = 0; scan->by_row_key && i < count; i++) tuples[i] = value_bytes(ctid_key(value_view(tuples[i])));
        struct table_range *ranges = arena_alloc(&op->scratch, count * sizeof *ranges);
        for (size_t i = 0; i < count; i++) {
            if (!evaluator_work(exec_evaluator(op), 1)) return false;
            ranges[i] = (struct table_range){tuples + i * scan->key_count,
                                             scan->key_count,
                                             scan->low != NULL ? &low : NULL,
                                             scan->high != NULL ? &high : NULL,
                                             scan->low_inclusive,
                                             scan->high_inclusive,
                                             scan->not_null};
        }
        if (count > 1 && (scan->index != NULL || scan->by_row_key) && !order_ranges(op, ranges, &count)) return false;
        options.ranges = ranges;
        options.range_count = count;
        if (scan->by_row_key) take_ranges_as_row_keys(&op->scratch, &options);
    }
    if (!runtime_scan_open(exec_runtime(op), &options, out, exec_error(op))) return false;
    if (extents.keys != NULL) table_scan_narrow(*out, &extents);
    read_unfiltered_columns_late(op, *out);
    if (op->execution->task == NULL && op->execution->plan->one_scan) table_scan_set_only_read(*out);
    return true;
}

void scan_give_rows(struct exec_operator *op, const struct table_row *rows, size_t count, struct batch *out)
{
    const struct plan *plan = op->plan;
    size_t key_slot = plan->width - 1;
    for (size_t c = 0; c < plan->width; c++) {
        struct value *column = plan->scan->wanted[c] ? arena_alloc(&op->scratch, count * sizeof *column) : NULL;
        for (size_t r = 0; column != NULL && r < count; r++)
            column[r] = c == key_slot ? value_bytes(rows[r].key) : rows[r].values[c];
        out->columns[c] = column;
    }
    out->count = count;
}

/* Gives those of the next rows that pass the filter. */
static bool take_rows(struct scan_state *state, size_t count, struct batch *out)
{
    struct exec_operator *op = &state->base;
    const struct table_row *rows = state->rows;
    bool must_filter = true;
    state->rows += count;
    state->row_count -= count;
    scan_give_rows(op, rows, count, out);
    if (state->scan != NULL && table_scan_lacks_columns(state->scan)) {
        uint32_t *selected;
        if (!expr_select(exec_evaluator(op), op->plan->filter, out, &op->scratch, &selected, &count)) return false;
        struct table_row *passed = arena_alloc(&op->scratch, count * sizeof *passed);
        for (size_t i = 0; i < count; i++) passed[i] = rows[selected[i]];
        exec_return_to_loop(op->execution);
        if (!table_scan_complete(state->scan, passed, &count, &must_filter, exec_error(op))) return false;
        scan_give_rows(op, passed, count, out);
    }
    return !must_filter || batch_filter(op, op->plan->filter, out, op->plan->width);
}

/* *out_ended is set if there are no more rows. A segment may have none that pass. */
static bool read_rows(struct scan_state *state, bool *out_ended)
{
    struct exec_operator *op = &state->base;
    exec_return_to_loop(op->execution);
    struct data_session *data = exec_runtime(op)->data;
    uint64_t before = data_remote_bytes(data);
    struct scan_stretch stretch = {0};
    size_t segment_rows = 0;
    bool ok = state->cached != NULL ? segment_scan_next(state->cached, &stretch, exec_error(op))
                                    : table_scan_next(state->scan, &stretch.rows, &stretch.row_count, exec_error(op));
    if (ok && stretch.view.segment != NULL) {
        state->segment.has_rotated_keys = placement_rotates_keys(&segment_scan_relation(state->cached)->placement);
        exec_leave_loop(op->execution);
    }
    if (!ok || (stretch.view.segment != NULL && !segment_rows_begin(op, &state->segment, stretch.view, &segment_rows)))
        return false;
    state->rows = stretch.rows;
    state->row_count = stretch.row_count;
    *out_ended = stretch.view.segment == NULL && stretch.row_count == 0;
    if (state->counts_progress) progress_count_rows(exec_txn(op), stretch.row_count + segment_rows);
    if (op->execution->counts == NULL) return true;
    struct operator_counts *counts = &op->execution->counts[op->plan->number];
    if (op->execution->task != NULL) counts->sent_bytes += data_remote_bytes(data) - before;
    counts->rows_read += stretch.row_count + segment_rows;
    counts->segment_rows += segment_rows;
    return true;
}

static bool scan_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct scan_state *state = (struct scan_state *)op;
    if (!state->opened) exec_return_to_loop(op->execution);
    if (!state->opened && !lookahead_open(op, &state->ahead, open_scan, wanted, &state->scan)) return false;
    state->opened = true;
    for (; state->scan != NULL || state->cached != NULL; wanted = exec_ask_more(op->plan, wanted)) {
        bool ended = false;
        if (state->row_count == 0 && state->segment.count == 0 && !read_rows(state, &ended)) return false;
        if (ended) {
            bool was_cached = state->cached != NULL;
            end_run(op);
            if (was_cached) exec_leave_loop(op->execution);
            break;
        }
        if (state->row_count != 0) {
            if (!take_rows(state, MIN(MIN(wanted, BATCH_ROWS), state->row_count), out)) return false;
        } else if (!segment_rows_next(op, &state->segment, MIN(wanted, BATCH_ROWS), out)) {
            return false;
        }
        if (out->count != 0) break;
        arena_reset(&op->scratch);
        if (!evaluator_work(exec_evaluator(op), wanted)) return false;
    }
    return true;
}

const struct operator_class scan_operator = {sizeof(struct scan_state), scan_start, scan_next, scan_close};
