/* file_sink.c - writes all changes that wait as one Parquet file, so the files always add up to a state of the view.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/sinks/sink_internal.h"
#include "sql/files/export.h"

struct file_sink {
    struct arena arena;
    struct exporter *exporter;
    struct sql_error *err;
};

static bool open_sink(struct file_sink *sink, struct sql_txn *txn, const struct relation *view)
{
    size_t count = view->column_count + SINK_OWN_COLUMNS;
    struct parquet_column *columns = ARENA_ARRAY(&sink->arena, struct parquet_column, count);
    for (size_t c = 0; c < count; c++) {
        struct column column = sink_column(view, c);
        columns[c] = (struct parquet_column){column.name, column.type, column.typmod};
    }
    struct export_options options = {.path = view->continuous.sinks.files,
                                     .format = EXPORT_PARQUET,
                                     .columns = columns,
                                     .column_count = count,
                                     .mode = EXPORT_APPEND};
    return export_open(txn, &options, &sink->exporter, sink->err);
}

static void close_sink(struct file_sink *sink)
{
    export_close(sink->exporter);
    arena_deinit(&sink->arena);
}

bool file_sink_prepare(struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    struct file_sink sink = {.err = err};
    bool ok = open_sink(&sink, txn, view);
    close_sink(&sink);
    return ok || sql_hint(err, "The option files names a directory in a bucket that exists, such as /lake/results.");
}

static bool write_change(void *ctx, const struct value *change)
{
    struct file_sink *sink = ctx;
    return export_row(sink->exporter, change, sink->err);
}

bool file_sink_write(struct sink_queue *queue)
{
    struct file_sink sink = {.err = queue->state->err};
    bool ok = open_sink(&sink, queue->state->txn, queue->view) &&
              sink_queue_take(queue, SIZE_MAX, write_change, &sink) && export_finish(sink.exporter, sink.err);
    close_sink(&sink);
    return ok;
}
