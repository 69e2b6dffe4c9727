/* sources.c - the leaves of a dataflow: tables, streams and constant rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "sql/catalog/names/cql_names.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/operators/set_aside.h"
#include "sql/continuous/readers/stream_rows.h"
#include "sql/continuous/readers/table_feed.h"
#include "sql/continuous/sources/start_at.h"
#include "sql/continuous/state/view_defaults.h"
#include "sql/continuous/stopped.h"

bool flow_will_read(void *flow, size_t rows)
{
    struct dataflow *reader = flow;
    reader->wants_tasks = rows > reader->rows_alone;
    if (!reader->wants_tasks) reader->rows_alone -= rows;
    return !reader->wants_tasks;
}

/* ---- tables ---- */

struct table_source {
    struct flow_operator base;
    const struct relation *table;
    struct column_list positions;
    struct value *row;
    bool of_cql, has_moved;
};

static bool make_image(void *ctx, const struct value *stored, struct buf *out)
{
    struct table_source *source = ctx;
    for (size_t c = 0; c < source->positions.count; c++) source->row[c] = stored[source->positions.ids[c]];
    flow_encode_row(source->base.flow, source->base.row_columns, source->row, out);
    return true;
}

bool flow_emit_image(void *op, struct bytes image, int64_t weight)
{
    struct flow_operator *source = op;
    struct reader in = reader_of(image);
    arena_reset(&source->scratch);
    struct value *row = arena_alloc(&source->scratch, source->row_columns.count * sizeof *row);
    source->flow->checkpoint.input_rows++;
    return flow_decode_row(source->flow, source->row_columns, &in, &source->scratch, row) &&
           flow_emit(source, row, weight);
}

struct feed_sharing flow_sharing(struct flow_operator *op)
{
    return (struct feed_sharing){op->flow->team, flow_channel(op, CHANNEL_OWN), flow_will_read, op->flow,
                                 op->flow->has_stamps ? &op->stamp : NULL};
}

/* To a view with a watermark, an old row that seems to go and come again would be late twice. So if rows may have new keys, one
 * task compares them by content. */
static bool prepare_table(struct flow_operator *op, struct feed_parts *parts)
{
    struct table_source *source = (struct table_source *)op;
    const struct state *state = &op->flow->state;
    struct table_feed feed = {state, op->number, source->table};
    if (op->flow->view->continuous.watermark_us >= 0 &&
        !table_feed_has_moved(&feed, *flow_position(op), &source->has_moved))
        return false;
    op->flow->stays_alone = op->flow->stays_alone || source->has_moved;
    return table_feed_parts(state->txn, source->table, &op->flow->arena, parts, state->err);
}

static bool read_table(struct flow_operator *op)
{
    struct table_source *source = (struct table_source *)op;
    bool *wanted = ARENA_ARRAY(&op->flow->arena, bool, source->table->column_count);
    for (size_t c = 0; c < source->positions.count; c++) wanted[source->positions.ids[c]] = true;
    if (source->of_cql) wanted[STORED_MARKER] = wanted[STORED_EXPIRY] = true;
    struct table_feed feed = {&op->flow->state, op->number, source->table,    wanted,        make_image,
                              flow_emit_image,  source,     flow_sharing(op), source->of_cql};
    return (source->has_moved ? table_feed_read_net : table_feed_read)(&feed, flow_position(op)) && flow_emit_rest(op);
}

struct flow_operator *flow_table(struct dataflow *flow, const struct relation *table, struct column_list columns,
                                 struct column_list positions, bool of_cql)
{
    static const struct flow_class class = {.finish = read_table, .prepare = prepare_table};
    struct table_source *source = flow_add_operator(flow, &class, sizeof *source, NULL, 0);
    source->base.row_columns = columns;
    source->base.place = FLOW_IN_ALL_TASKS;
    source->base.source_name = table->name;
    source->table = table;
    source->positions = positions;
    source->of_cql = of_cql;
    source->row = ARENA_ARRAY(&flow->arena, struct value, columns.count);
    flow->tables = arena_grow(&flow->arena, flow->tables, flow->table_count, sizeof(void *));
    flow->tables[flow->table_count++] = table;
    return &source->base;
}

/* ---- streams ---- */

struct stream_operator {
    struct flow_operator base;
    struct stream_rows rows;
};

/* The entries of a stream, and the records of a topic's partition, are read in their order and by one task. */
static const struct stamp *stamp_page(struct flow_operator *op, size_t count)
{
    struct stamp *stamps = arena_alloc(&op->scratch, count * sizeof *stamps);
    hlc_t time = flow_time(op->flow);
    uint8_t number[8];
    for (size_t r = 0; r < count; r++) {
        put_be64(number, op->flow->checkpoint.input_rows + r);
        stamps[r] = stamp_of(time, bytes_of(number, sizeof number));
    }
    return stamps;
}

bool flow_push_page(struct flow_operator *op, const struct value **page, const struct position *positions, size_t count)
{
    struct origin *origins = op->flow->has_origins ? arena_alloc(&op->scratch, count * sizeof *origins) : NULL;
    for (size_t r = 0; origins != NULL && r < count; r++) origins[r] = (struct origin){op, positions[r]};
    const struct value **columns = flow_columns(op, NULL);
    int64_t *weights = arena_alloc(&op->scratch, DELTA_ROWS * sizeof *weights);
    for (size_t r = 0; r < DELTA_ROWS; r++) weights[r] = 1;
    const struct stamp *stamps = op->flow->has_stamps ? stamp_page(op, count) : NULL;
    op->flow->input_round += op->flow->source_at_hand != op;
    op->flow->source_at_hand = op;
    op->flow->checkpoint.input_rows += count;
    for (size_t first = 0; first < count; first += DELTA_ROWS) {
        for (size_t c = 0; c < op->row_columns.count; c++) columns[op->row_columns.ids[c]] = page[c] + first;
        if (!flow_push(op, &(struct delta){{columns, MIN(count - first, (size_t)DELTA_ROWS)},
                                           weights,
                                           stamps != NULL ? stamps + first : NULL,
                                           origins != NULL ? origins + first : NULL}))
            return false;
    }
    return true;
}

struct record_tracking flow_tracking(struct flow_operator *op)
{
    return (struct record_tracking){.wants_positions = op->flow->has_origins,
                                    .set_aside = op->flow->view->continuous.reading.skips_errors ? set_aside_record
                                                                                                 : NULL,
                                    .ctx = op};
}

#define LOSS_HINT "To go on without them, set the view's option on_lost_input to 'warn'."

/* A first epoch that misses records is the same as one that begins a moment later. */
bool flow_note_missed(struct flow_operator *source, uint64_t count)
{
    struct dataflow *flow = source->flow;
    flow->checkpoint.skipped_rows += count;
    flow->missed_entries += count;
    if (count == 0 || flow->is_first || view_warns_of_loss(flow->view)) return true;
    sql_error_set(flow->state.err, "55000", "%s \"%s\" has lost records before the view read them: %" PRIu64,
                  source->log->is_topic ? "topic" : "stream", source->source_name, count);
    return sql_hint(flow->state.err, LOSS_HINT);
}

/* Gives the id just before the first one that a new view reads. */
static bool find_start(struct stream_operator *source, struct stream_summary *out_stream, struct position *out)
{
    struct source_start start;
    if (!start_at_of(&source->base, &start) ||
        !stream_summarize(&source->rows.reader, out_stream, source->base.flow->state.err))
        return false;
    *out = start.id;
    if ((out->major != 0 || out->minor != 0) && out->minor-- == 0) out->major--;
    if (start.was_end && stream_compare_ids(out_stream->last, *out) < 0) *out = (struct position){0};
    return true;
}

/* The stream's earlier losses are the number of entries that it no longer has, as a varint. */
static bool begin_stream(struct stream_operator *source)
{
    struct stream_summary stream;
    struct buf losses = {0};
    if (!find_start(source, &stream, flow_position(&source->base))) return false;
    buf_put_varint(&losses, stream.added - stream.length);
    bool ok = stream.added == stream.length || start_at_store_losses(&source->base, buf_view(&losses));
    buf_deinit(&losses);
    return ok;
}

static bool stream_has_lost(struct flow_operator *op, const struct earlier_reading *earlier, bool *out)
{
    struct stream_summary stream;
    struct position start;
    struct bytes losses;
    if (!find_start((struct stream_operator *)op, &stream, &start) ||
        !start_at_load_losses(op, earlier->state, &losses))
        return false;
    struct reader in = reader_of(losses);
    const struct position *read = earlier->position;
    bool keeps_start = stream.length != 0 && stream_compare_ids(stream.first, start) <= 0 &&
                       stream_compare_ids(stream.deleted, start) <= 0;
    bool lacks_position = stream.length == 0 || (read != NULL && (stream_compare_ids(stream.first, *read) > 0 ||
                                                                  stream_compare_ids(stream.last, *read) < 0));
    *out = (read == NULL || stream_compare_ids(*read, start) > 0) &&
           (lacks_position || (stream.added - stream.length != reader_varint(&in) && !keeps_start));
    if (*out || read == NULL || stream_compare_ids(stream.last, *read) < 0) return true;
    struct stream_reader *reader = &((struct stream_operator *)op)->rows.reader;
    uint64_t missed;
    reader->position = *read;
    if (!stream_resume(reader, earlier->state, earlier->space, &missed)) return false;
    *out = missed != 0 && !keeps_start;
    return true;
}

static bool put_stream_end(struct flow_operator *op, struct buf *out)
{
    struct stream_summary stream;
    if (!stream_summarize(&((struct stream_operator *)op)->rows.reader, &stream, op->flow->state.err)) return false;
    if (++stream.last.minor == 0) stream.last.major++;
    buf_printf(out, "\"%" PRIu64 "-%" PRIu64 "\"", stream.last.major, stream.last.minor);
    return true;
}

struct stream_name flow_stream_name(const struct flow_operator *stream)
{
    return ((const struct stream_operator *)stream)->rows.description.name;
}

static bool read_stream(struct flow_operator *op)
{
    struct dataflow *flow = op->flow;
    struct stream_rows *rows = &((struct stream_operator *)op)->rows;
    struct sql_context context = flow_context(flow, &op->scratch);
    uint64_t deadline_ns = sql_txn_clock_ns(flow->state.txn) + flow->reading_ns;
    uint64_t missed;
    if (flow->is_first && !begin_stream((struct stream_operator *)op)) return false;
    rows->tracking = flow_tracking(op);
    rows->reader.position = *flow_position(op);
    if (!stream_resume(&rows->reader, &flow->state, op->number, &missed)) return false;
    if (rows->reader.was_deleted && !view_warns_of_loss(flow->view)) {
        sql_error_set(flow->state.err, "55000",
                      "stream \"%s\" was deleted, perhaps with records that the view had not read", op->source_name);
        return sql_hint(flow->state.err, LOSS_HINT);
    }
    /* Deleting the entry at which a view has stopped is a way to mend it, and so is no loss. */
    bool is_mended = false;
    if (rows->reader.has_gaps_ahead && !stopped_view_is_at_record(&flow->state, flow->checkpoint.number, &is_mended))
        return false;
    if (!is_mended && !flow_note_missed(op, missed)) return false;
    do {
        arena_reset(&op->scratch);
        const struct value **page = ARENA_ARRAY(&op->scratch, const struct value *, op->row_columns.count);
        size_t count;
        if (!stream_rows_next(rows, &context, page, &count) || !flow_will_read(flow, count)) return false;
        if (!is_mended && !flow_note_missed(op, rows->reader.missed_before_page)) return false;
        rows->reader.reads_ahead = true; /* not before, as an epoch with much input begins again after one page */
        flow->input_round += stream_has_newer_entries(&rows->reader);
        if (!flow_push_page(op, page, rows->tracking.positions, count)) return false;
    } while (!rows->reader.at_end && (flow->reading_ns == 0 || sql_txn_clock_ns(flow->state.txn) < deadline_ns));
    *flow_position(op) = rows->reader.position;
    flow->checkpoint.skipped_rows += rows->skipped;
    if (!rows->reader.at_end) {
        flow->has_backlog = true;
        flow->checkpoint.complete_ms = MIN(flow->checkpoint.complete_ms, rows->reader.position.major);
    }
    if (is_mended) stream_excuse_gaps(&rows->reader);
    return stream_suspend(&rows->reader, &flow->state, op->number);
}

static void close_stream(struct flow_operator *op)
{
    stream_reader_deinit(&((struct stream_operator *)op)->rows.reader);
}

struct flow_operator *flow_stream(struct dataflow *flow, struct bytes description, struct column_list columns)
{
    static const struct flow_class class = {.finish = read_stream, .deinit = close_stream};
    static const struct flow_log log = {false, put_stream_end, stream_has_lost};
    struct stream_operator *source = flow_add_operator(flow, &class, sizeof *source, NULL, 0);
    struct stream_rows *rows = &source->rows;
    source->base.row_columns = columns;
    source->base.append_only = source->base.in_stream_order = true;
    flow->stream_count++;
    if (!stream_description_decode(description, &flow->arena, &rows->description, flow->state.err) ||
        !stream_check_privilege(flow->state.txn, rows->description.name, flow->state.err))
        return NULL;
    rows->reader = (struct stream_reader){.runtime = &flow->state.txn->runtime, .name = rows->description.name};
    source->base.log = &log;
    source->base.source_name = arena_string(&flow->arena, rows->description.name.key);
    if (!bytes_equal(rows->description.name.table, BYTES_LIT(STREAM_DEFAULT_TABLE)))
        source->base.source_name = arena_printf(
            &flow->arena, "%s/%s", arena_string(&flow->arena, rows->description.name.table), source->base.source_name);
    return &source->base;
}

/* ---- VALUES ---- */

struct values_source {
    struct flow_operator base;
    const struct flow_expr *exprs;
    size_t row_count;
};

static bool give_values(struct flow_operator *op)
{
    const struct values_source *source = (struct values_source *)op;
    size_t width = op->row_columns.count;
    const struct value **results = ARENA_ARRAY(&op->scratch, const struct value *, width);
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, width);
    for (size_t r = 0; op->flow->is_first && r < source->row_count; r++) {
        if (!flow_eval(op, source->exprs + r * width, width, &(struct batch){NULL, 1}, results)) return false;
        for (size_t c = 0; c < width; c++) row[c] = results[c][0];
        if (!flow_emit(op, row, 1)) return false;
    }
    return flow_emit_rest(op);
}

struct flow_operator *flow_values(struct dataflow *flow, struct column_list columns, const struct flow_expr *exprs,
                                  size_t row_count)
{
    static const struct flow_class class = {.finish = give_values};
    struct values_source *source = flow_add_operator(flow, &class, sizeof *source, NULL, 0);
    source->base.row_columns = columns;
    source->base.append_only = true;
    source->exprs = exprs;
    source->row_count = row_count;
    return &source->base;
}
