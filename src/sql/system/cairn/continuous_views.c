/* continuous_views.c - cairn.continuous_views and cairn.continuous_view_nodes; the functions that show a view's state.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/support.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/operators/set_aside.h"
#include "sql/continuous/rest.h"
#include "sql/continuous/sinks/sink.h"
#include "sql/continuous/state/work.h"
#include "sql/continuous/view.h"
#include "sql/system/system_internal.h"

enum { LATE_PAGE_ROWS = 256 };

static void add_view(struct system_scan *scan, const struct relation *view, const struct checkpoint *checkpoint,
                     uint64_t rejected_rows, int64_t set_aside_rows)
{
    int64_t lag_us = sql_txn_clock_us(scan->txn) + SQL_EPOCH_UNIX_US - (int64_t)checkpoint->complete_ms * 1000;
    row_begin(scan);
    row_text(scan, "schema_name", schema_namespace_name(&scan->txn->names, view->namespace_oid));
    row_text(scan, "name", view->name);
    row_int(scan, "job", (int64_t)view->continuous.job);
    row_int(scan, "checkpoints", (int64_t)checkpoint->number);
    if (checkpoint->number != 0) {
        row_int(scan, "complete_until", (int64_t)checkpoint->complete_ms * 1000 - SQL_EPOCH_UNIX_US);
        row_set(scan, "lag", interval_value(scan->context.arena, (struct interval){.time_us = MAX(lag_us, 0)}));
    }
    if (checkpoint->has_watermark) row_int(scan, "watermark", checkpoint->watermark_us);
    row_int(scan, "input_rows", (int64_t)checkpoint->input_rows);
    row_int(scan, "late_rows", (int64_t)checkpoint->late_rows);
    row_int(scan, "skipped_rows", (int64_t)checkpoint->skipped_rows);
    row_int(scan, "rejected_rows", (int64_t)rejected_rows);
    row_int(scan, "set_aside_rows", set_aside_rows);
    row_int(scan, "paused", view->continuous.reading.is_paused);
    row_end(scan);
}

bool cluster_continuous_views_rows(struct system_scan *scan)
{
    const struct checkpoint *newest = rest_interrupt(scan->txn, scan->objects, scan->object_count, scan->context.arena);
    for (size_t i = 0; i < scan->object_count; i++) {
        const struct relation *view = scan->objects[i];
        struct checkpoint checkpoint;
        uint8_t prefix[4];
        if (view->continuous.state_id == 0) continue;
        struct state state = continuous_view_state(scan->txn, view, prefix, scan->context.error);
        if (!checkpoint_read(&state, DATA_NO_LOCK, scan->context.arena, &checkpoint)) return false;
        /* The snapshot may be older than the checkpoint that was asked for. Without input between them, it is as complete. */
        if (newest[i].input_rows == checkpoint.input_rows && newest[i].skipped_rows == checkpoint.skipped_rows)
            checkpoint.complete_ms = MAX(checkpoint.complete_ms, newest[i].complete_ms);
        uint64_t rejected_rows;
        if (!sinks_count_rejected(scan->txn, view, &rejected_rows, scan->context.error)) return false;
        int64_t set_aside_rows = 0;
        if (view->continuous.reading.has_skipped_errors && !set_aside_count(&state, &set_aside_rows)) return false;
        add_view(scan, view, &checkpoint, rejected_rows, set_aside_rows);
    }
    return !scan->failed;
}

static void add_node(struct system_scan *scan, const struct relation *view, const struct node_work *node)
{
    row_begin(scan);
    row_text(scan, "schema_name", schema_namespace_name(&scan->txn->names, view->namespace_oid));
    row_text(scan, "name", view->name);
    row_int(scan, "node", (int64_t)node->node_id);
    row_int(scan, "checkpoints", (int64_t)node->epochs);
    row_int(scan, "last_checkpoint", (int64_t)node->last_checkpoint);
    row_int(scan, "tasks", (int64_t)node->last_tasks);
    row_int(scan, "input_rows", (int64_t)node->counts.input_rows);
    row_int(scan, "received_rows", (int64_t)node->counts.received_rows);
    row_int(scan, "output_rows", (int64_t)node->counts.output_rows);
    row_end(scan);
}

bool cluster_continuous_view_nodes_rows(struct system_scan *scan)
{
    for (size_t i = 0; i < scan->object_count; i++) {
        const struct relation *view = scan->objects[i];
        struct view_work work;
        uint8_t prefix[4];
        if (view->continuous.state_id == 0) continue;
        struct state state = continuous_view_state(scan->txn, view, prefix, scan->context.error);
        if (!view_work_read(&state, &work)) return false;
        for (size_t n = 0; n < work.node_count; n++) add_node(scan, view, &work.nodes[n]);
    }
    return !scan->failed;
}

/* Only for the database's administrators: the state has all columns of the sources, also those that the view does not show. */
static bool open_state(struct call *call, uint32_t oid, uint8_t prefix[4], struct state *out)
{
    struct sql_txn *txn = call->context->txn;
    const struct relation *view = schema_object(&txn->names, oid);
    if (!privileges_check_database(txn, MAY_ADMINISTER, call->context->error)) return false;
    if (view == NULL || view->continuous.state_id == 0)
        return sql_fail(call->context->error, "42809", "the argument of %s is not a continuous view",
                        call->function->name);
    *out = continuous_view_state(txn, view, prefix, call->context->error);
    return true;
}

static bool count_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) ((struct value *)scan->ctx)->i += !rest_is_marker(scan->lo, rows[i].key);
    return true;
}

bool count_state_rows(struct call *call, const struct value *args, struct value *out)
{
    struct state state;
    uint8_t prefix[4];
    *out = value_int(0);
    return open_state(call, (uint32_t)args[0].i, prefix, &state) &&
           state_scan(&state, &(struct state_scan){
                                  .lo = state.prefix, .flags = DATA_KEYS_ONLY, .page = count_page, .ctx = out});
}

/* ---- late rows, which are numbered from 1 without gaps. A retention drops the first ones ---- */

struct late_listing {
    struct state state;
    uint8_t prefix[4];
    uint64_t dropped, count;
    struct bytes *page;
};

static bool note_first_late_row(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    ((struct late_listing *)scan->ctx)->dropped = get_be64(rows->key.p + rows->key.n - sizeof(uint64_t)) - 1;
    scan->done = true;
    return true;
}

static bool count_dropped(struct late_listing *listing)
{
    struct buf prefix = {0};
    state_key_begin(&listing->state, SPACE_LATE_ROWS, &prefix);
    listing->dropped = listing->count;
    bool ok = state_scan(&listing->state, &(struct state_scan){buf_view(&prefix), .flags = DATA_KEYS_ONLY, 1,
                                                               note_first_late_row, listing});
    buf_deinit(&prefix);
    listing->dropped = MIN(listing->dropped, listing->count);
    return ok;
}

static bool begin_listing(struct call *call, uint32_t oid, struct late_listing *listing)
{
    struct checkpoint checkpoint;
    if (!open_state(call, oid, listing->prefix, &listing->state) ||
        !checkpoint_read(&listing->state, DATA_NO_LOCK, call->state_arena, &checkpoint))
        return false;
    listing->count = checkpoint.late_rows;
    return count_dropped(listing);
}

static bool read_late_page(struct call *call, struct late_listing *listing, uint64_t first)
{
    size_t count = (size_t)MIN(listing->count - first, (uint64_t)LATE_PAGE_ROWS);
    struct bytes keys[LATE_PAGE_ROWS];
    struct buf key = {0};
    listing->state.err = call->context->error;
    for (size_t i = 0; i < count; i++) {
        state_key_begin(&listing->state, SPACE_LATE_ROWS, &key);
        buf_put_be64(&key, first + i + 1);
        keys[i] = bytes_in_arena(call->state_arena, buf_view(&key));
    }
    buf_deinit(&key);
    return arena_check(call->state_arena, 0, call->context->error) &&
           state_get(&listing->state, keys, count, call->state_arena, &listing->page);
}

bool late_rows_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->data == NULL) {
        state->data = ARENA_NEW(call->state_arena, struct late_listing);
        if (!begin_listing(call, (uint32_t)args[0].i, state->data)) return false;
    }
    struct late_listing *listing = state->data;
    uint64_t index = (uint64_t)state->position++, before = listing->dropped + index;
    if (before == listing->count) return end_of_set(state);
    if (index % LATE_PAGE_ROWS == 0 && !read_late_page(call, listing, before)) return false;
    struct bytes stored = listing->page[index % LATE_PAGE_ROWS];
    if (stored.n < 2)
        return sql_fail(call->context->error, "40001",
                        "the view was dropped or refreshed, or its late rows expired, meanwhile");
    row[0] = value_int((int64_t)before + 1);
    row[1] = value_string(stored.p[0] != 0 ? "insert" : "delete");
    row[2] = value_bytes(bytes_of(stored.p + 1, stored.n - 1));
    return true;
}

const struct function_column late_row_columns[] = {
    {"number", TYPE_INT8}, {"change", TYPE_TEXT}, {"record", TYPE_JSONB}, {0}};

/* ---- records and rows that were set aside ---- */

struct aside_listing {
    struct aside_page page;
    size_t taken; /* of the page */
};

static struct value text_if_known(struct bytes text) { return text.n != 0 ? value_bytes(text) : value_null(); }

bool set_aside_rows_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct aside_listing *listing = state->data;
    if (listing == NULL) listing = state->data = ARENA_NEW(call->state_arena, struct aside_listing);
    if (listing->taken == listing->page.count) {
        struct state stored;
        uint8_t prefix[4];
        listing->taken = 0;
        if (!open_state(call, (uint32_t)args[0].i, prefix, &stored) ||
            !arena_check(call->state_arena, 0, call->context->error) ||
            !set_aside_next_page(&stored, call->state_arena, &listing->page))
            return false;
        if (listing->page.count == 0) return end_of_set(state);
    }
    const struct aside_entry *entry = &listing->page.entries[listing->taken++];
    row[0] = text_if_known(entry->source);
    row[1] = entry->partition >= 0 ? value_int(entry->partition) : value_null();
    row[2] = text_if_known(entry->position);
    row[3] = value_bytes(entry->reason);
    row[4] = text_if_known(entry->record);
    row[5] = value_int(entry->copies);
    return true;
}

const struct function_column set_aside_row_columns[] = {{"source", TYPE_TEXT},
                                                        {"partition", TYPE_INT4},
                                                        {"position", TYPE_TEXT},
                                                        {"reason", TYPE_TEXT},
                                                        {"record", TYPE_TEXT},
                                                        {"copies", TYPE_INT8},
                                                        {0}};

/* ---- rows that a sink has rejected; state->current.i is their count ---- */

bool rejected_rows_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct sql_context *context = call->context;
    struct rejected_row rejected;
    uint8_t prefix[4];
    if (!open_state(call, (uint32_t)args[0].i, prefix, &(struct state){0})) return false;
    const struct relation *view = schema_object(&context->txn->names, (uint32_t)args[0].i);
    if (state->position == 0) {
        uint64_t count;
        if (!sinks_count_rejected(context->txn, view, &count, context->error)) return false;
        state->current = value_int((int64_t)count);
    }
    if (state->position == state->current.i) return end_of_set(state);
    if (!sinks_read_rejected(context, view, (uint64_t)++state->position, &rejected)) return false;
    row[0] = value_int(state->position);
    row[1] = value_string(rejected.sink);
    row[2] = value_bytes(rejected.reason);
    row[3] = value_bytes(rejected.record);
    return arena_check(context->arena, 0, context->error);
}

const struct function_column rejected_row_columns[] = {
    {"number", TYPE_INT8}, {"sink", TYPE_TEXT}, {"reason", TYPE_TEXT}, {"record", TYPE_JSON}, {0}};
