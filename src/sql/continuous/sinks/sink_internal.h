/* sink_internal.h - the queue of changes that wait for a sink, and the two sinks.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CONTINUOUS_SINKS_SINK_INTERNAL_H
#define CAIRN_SQL_CONTINUOUS_SINKS_SINK_INTERNAL_H

#include "sql/catalog/txn/txn.h"
#include "sql/continuous/sinks/sink.h"
#include "sql/continuous/state/state.h"

/* A change is a row of the view and then these columns, both of type bigint. */
#define SINK_WEIGHT_NAME "_weight"
#define SINK_BATCH_NAME  "_batch"
enum { SINK_OWN_COLUMNS = 2, SINK_CHUNK_BYTES = 32 << 10 };

static inline struct column sink_column(const struct relation *view, size_t position)
{
    if (position < view->column_count) return view->columns[position];
    return (struct column){
        .name = position == view->column_count ? SINK_WEIGHT_NAME : SINK_BATCH_NAME, .type = TYPE_INT8, .typmod = -1};
}

struct sink_queue {
    const struct state *state;
    const struct relation *view;
    uint16_t space;
    uint64_t first_batch; /* no earlier one waits */
    uint64_t last_batch;
};

/* Gives the changes in order and deletes them, until about `bytes_max` of them have been taken. `each` rejects a change
 * by failing with an error of class 22 or 54, before it has written any of it. */
bool sink_queue_take(struct sink_queue *queue, size_t bytes_max, bool (*each)(void *ctx, const struct value *change),
                     void *ctx);

/* Appends a change as a JSON object. *out_row_bytes is where the view's own columns end in `out`. */
bool sink_change_to_json(struct sql_context *context, const struct relation *view, const struct value *change,
                         struct buf *out, size_t *out_row_bytes);

/* ---- for a view's epoch, in its transaction ---- */

struct sink_position {
    uint64_t last_batch;
    hlc_t captured; /* the view's rows up to this version have been queued */
};

bool sinks_read_position(struct sql_txn *txn, const struct relation *view, enum data_lock lock,
                         struct sink_position *out, struct sql_error *err);
/* The others need the position to be locked. A chunk has encoded rows, each lp. */
bool sinks_queue_added(struct sql_txn *txn, const struct relation *view, uint64_t batch, uint32_t number,
                       struct bytes chunk, struct sql_error *err);
bool sinks_end_batch(struct sql_txn *txn, const struct relation *view, struct sql_error *err);
/* For a captured row that the caller deletes: the sinks will not learn of that. */
bool sinks_forget_row(struct sql_txn *txn, const struct relation *view, struct bytes row_key, struct sql_error *err);

bool topic_sink_prepare(struct sql_txn *txn, const struct relation *view, struct sql_error *err);
bool topic_sink_write(struct sink_queue *queue);

bool file_sink_prepare(struct sql_txn *txn, const struct relation *view, struct sql_error *err);
bool file_sink_write(struct sink_queue *queue);

#endif
