/* sources.c - the leaves of a dataflow: tables, streams, topics and constant rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/continuous/dataflow_internal.h"
#include "query/continuous/stream_rows.h"
#include "query/continuous/table_feed.h"
#include "query/continuous/topic_rows.h"

/* ---- tables ---- */

struct table_source {
    struct flow_operator base;
    const struct relation *table;
    struct column_list positions;
    struct value *row;
};

static bool make_image(void *ctx, const struct value *stored, struct buf *out)
{
    struct table_source *source = ctx;
    for (size_t c = 0; c < source->positions.count; c++) source->row[c] = stored[source->positions.ids[c]];
    flow_encode_row(source->base.flow, source->base.row_columns, source->row, out);
    return true;
}

static bool emit_image(void *ctx, struct bytes image, int64_t weight)
{
    struct table_source *source = ctx;
    struct flow_operator *op = &source->base;
    struct reader in = reader_of(image);
    arena_reset(&op->scratch);
    op->flow->checkpoint.input_rows++;
    return flow_decode_row(op->flow, op->row_columns, &in, &op->scratch, source->row) &&
           flow_emit(op, source->row, weight);
}

static bool read_table(struct flow_operator *op)
{
    struct table_source *source = (struct table_source *)op;
    bool *wanted = ARENA_ARRAY(&op->flow->arena, bool, source->table->column_count);
    for (size_t c = 0; c < source->positions.count; c++) wanted[source->positions.ids[c]] = true;
    struct table_feed feed = {&op->flow->state, op->number, source->table, wanted, make_image, emit_image, source};
    return table_feed_read(&feed, flow_position(op)) && flow_emit_rest(op);
}

struct flow_operator *flow_table(struct dataflow *flow, const struct relation *table, struct column_list columns,
                                 struct column_list positions)
{
    static const struct flow_class class = {.finish = read_table};
    struct table_source *source = flow_add_operator(flow, &class, sizeof *source, NULL, 0);
    source->base.row_columns = columns;
    source->table = table;
    source->positions = positions;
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

static bool push_page(struct flow_operator *op, const struct value **page, size_t count)
{
    const struct value **columns = flow_columns(op, NULL);
    int64_t *weights = arena_alloc(&op->scratch, DELTA_ROWS * sizeof *weights);
    for (size_t r = 0; r < DELTA_ROWS; r++) weights[r] = 1;
    op->flow->checkpoint.input_rows += count;
    for (size_t first = 0; first < count; first += DELTA_ROWS) {
        for (size_t c = 0; c < op->row_columns.count; c++) columns[op->row_columns.ids[c]] = page[c] + first;
        if (!flow_push(op, &(struct delta){{columns, MIN(count - first, (size_t)DELTA_ROWS)}, weights})) return false;
    }
    return true;
}

static bool read_stream(struct flow_operator *op)
{
    struct dataflow *flow = op->flow;
    struct stream_rows *rows = &((struct stream_operator *)op)->rows;
    struct sql_context context = flow_context(flow, &op->scratch);
    uint64_t deadline_ns = sql_txn_clock_ns(flow->state.txn) + flow->reading_ns;
    uint64_t missed;
    rows->reader.position = *flow_position(op);
    if (!stream_resume(&rows->reader, &flow->state, op->number, &missed)) return false;
    do {
        arena_reset(&op->scratch);
        const struct value **page = ARENA_ARRAY(&op->scratch, const struct value *, op->row_columns.count);
        size_t count;
        if (!stream_rows_next(rows, &context, page, &count) || !push_page(op, page, count)) return false;
    } while (!rows->reader.at_end && (flow->reading_ns == 0 || sql_txn_clock_ns(flow->state.txn) < deadline_ns));
    *flow_position(op) = rows->reader.position;
    flow->checkpoint.skipped_rows += rows->skipped + missed;
    flow->missed_entries += missed;
    if (!rows->reader.at_end) {
        flow->has_backlog = true;
        flow->checkpoint.complete_ms = MIN(flow->checkpoint.complete_ms, rows->reader.position.major);
    }
    return stream_suspend(&rows->reader, &flow->state, op->number);
}

static void close_stream(struct flow_operator *op)
{
    stream_reader_deinit(&((struct stream_operator *)op)->rows.reader);
}

struct flow_operator *flow_stream(struct dataflow *flow, struct bytes description, struct column_list columns)
{
    static const struct flow_class class = {.finish = read_stream, .deinit = close_stream};
    struct stream_operator *source = flow_add_operator(flow, &class, sizeof *source, NULL, 0);
    struct stream_rows *rows = &source->rows;
    source->base.row_columns = columns;
    source->base.append_only = source->base.in_stream_order = true;
    flow->stream_count++;
    if (!stream_description_decode(description, &flow->arena, &rows->description, flow->state.err) ||
        !stream_check_privilege(flow->state.txn, rows->description.name, flow->state.err))
        return NULL;
    rows->reader = (struct stream_reader){.txn = flow->state.txn, .name = rows->description.name};
    return &source->base;
}

/* ---- topics ----
 *
 * The position is the topic's id and the sum of the offsets. The offsets themselves are one value of the state, as varints. An epoch
 * ends only with a round, so that the watermark, which moves then, passes no record that arrived earlier in another partition. */

enum { ROUND_ROWS = 20000, ROUND_SPAN_MIN_MS = 50, ROUND_SPAN_MAX_MS = 60000 };

struct topic_operator {
    struct flow_operator base;
    struct topic_rows rows;
    struct buf key, offsets;
};

static bool resume_topic(struct topic_operator *source)
{
    struct dataflow *flow = source->base.flow;
    struct topic_reader *reader = &source->rows.reader;
    const struct position *position = flow_position(&source->base);
    struct bytes *stored;
    state_key_begin(&flow->state, source->base.number, &source->key);
    if (position->major == 0) return true;
    if (position->major != reader->topic.id)
        return sql_fail(flow->state.err, "55000", "topic \"%s\" has been deleted and created again: refresh the view",
                        reader->topic.name);
    if (!state_get(&flow->state, (struct bytes[]){buf_view(&source->key)}, 1, &flow->arena, &stored)) return false;
    struct reader in = reader_of(stored[0]);
    for (struct topic_place *place = reader->places; place < reader->places + reader->topic.partition_count; place++) {
        int64_t next = reader_left(&in) != 0 ? (int64_t)reader_varint(&in) : 0;
        if (next < place->next) reader->missed += (uint64_t)(place->next - next);
        place->next = MAX(place->next, next);
    }
    return true;
}

static bool suspend_topic(struct topic_operator *source)
{
    const struct topic_reader *reader = &source->rows.reader;
    struct position reached = {reader->topic.id}, *position = flow_position(&source->base);
    for (uint32_t i = 0; i < reader->topic.partition_count; i++) {
        buf_put_varint(&source->offsets, (uint64_t)reader->places[i].next);
        reached.minor += (uint64_t)reader->places[i].next;
    }
    if (reached.major == position->major && reached.minor == position->minor) return true;
    *position = reached;
    return state_put(&source->base.flow->state, buf_view(&source->key), buf_view(&source->offsets));
}

static bool read_round(struct topic_operator *source)
{
    struct flow_operator *op = &source->base;
    struct sql_context context = flow_context(op->flow, &op->scratch);
    do {
        arena_reset(&op->scratch);
        const struct value **page = ARENA_ARRAY(&op->scratch, const struct value *, op->row_columns.count);
        size_t count;
        if (!topic_rows_next(&source->rows, &context, page, &count) || !push_page(op, page, count)) return false;
    } while (!source->rows.round_has_ended);
    return true;
}

static bool read_topic(struct flow_operator *op)
{
    struct topic_operator *source = (struct topic_operator *)op;
    struct topic_reader *reader = &source->rows.reader;
    struct dataflow *flow = op->flow;
    uint64_t deadline_ns = sql_txn_clock_ns(flow->state.txn) + flow->reading_ns, span_ms = ROUND_SPAN_MIN_MS;
    if (!topic_reader_open(reader, flow->state.txn, source->rows.description.name.key, flow->state.err) ||
        !resume_topic(source))
        return false;
    /* The first round only learns when the next batch of each partition arrived. */
    if (flow->reading_ns != 0) reader->round_ms = 0;
    for (uint64_t rounds = 1;; rounds++) {
        uint64_t rows_before = flow->checkpoint.input_rows, complete_ms = reader->round_ms;
        if (!read_round(source)) return false;
        span_ms = flow->checkpoint.input_rows - rows_before < ROUND_ROWS ? MIN(2 * span_ms, (uint64_t)ROUND_SPAN_MAX_MS)
                                                                         : ROUND_SPAN_MIN_MS;
        if (!topic_reader_next_round(reader, span_ms)) break;
        if (rounds == 1 || sql_txn_clock_ns(flow->state.txn) < deadline_ns) continue;
        flow->has_backlog = true;
        flow->checkpoint.complete_ms = MIN(flow->checkpoint.complete_ms, complete_ms);
        break;
    }
    flow->checkpoint.skipped_rows += source->rows.skipped + reader->missed;
    flow->missed_entries += reader->missed;
    return suspend_topic(source);
}

static void close_topic(struct flow_operator *op)
{
    struct topic_operator *source = (struct topic_operator *)op;
    topic_reader_close(&source->rows.reader);
    buf_deinit(&source->key);
    buf_deinit(&source->offsets);
}

struct flow_operator *flow_topic(struct dataflow *flow, struct bytes description, struct column_list columns)
{
    static const struct flow_class class = {.finish = read_topic, .deinit = close_topic};
    struct topic_operator *source = flow_add_operator(flow, &class, sizeof *source, NULL, 0);
    struct stream_description *decoded = &source->rows.description;
    struct topic topic;
    source->base.row_columns = columns;
    source->base.append_only = true;
    flow->stream_count++;
    if (!stream_description_decode(description, &flow->arena, decoded, flow->state.err) ||
        !topic_check_readable(flow->state.txn, decoded->name.key, &topic, flow->state.err))
        return NULL;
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
