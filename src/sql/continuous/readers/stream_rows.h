/* stream_rows.h - read_stream(): the entries of a stream as typed rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a column takes the field of its name, read as a literal of its type, or NULL if the entry has none. The
 *            columns `_id` and `_time` take the entry's id, and the time in it.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CONTINUOUS_READERS_STREAM_ROWS_H
#define CAIRN_SQL_CONTINUOUS_READERS_STREAM_ROWS_H

#include "sql/continuous/readers/stream.h"
#include "sql/plan/split_source.h"

/* For plain queries. Its description is an encoded struct stream_description. */
extern const struct split_source stream_source;

/* What a continuous view asks of the reader of a stream or a topic. Zero asks nothing. */
struct record_tracking {
    bool wants_positions;
    struct position *positions; /* a result: of each row of the page, in the context's arena */
    /* Takes a malformed record, whose error is in the context, and that is then skipped. */
    bool (*set_aside)(void *ctx, struct position position, struct bytes record);
    void *ctx;
};

struct stream_rows {
    struct record_tracking tracking;
    struct stream_description description;
    struct stream_reader reader;
    uint64_t skipped; /* entries that were malformed */
};

/* Whether the error says that a value does not fit its type, its domain or a limit. */
bool is_malformed_input(const struct sql_error *err);

/* Reads the next page. Points columns[c] at *out_count values in the context's arena and the page; there may be none
 * although the stream goes on. */
bool stream_rows_next(struct stream_rows *rows, struct sql_context *context, const struct value **columns,
                      size_t *out_count);

bool is_name_in_any_case(struct bytes name, struct bytes given); /* of ASCII letters, which SQL folds */

/* What stream_read_field remembers of a column. Zero it at first. */
struct last_field {
    struct bytes text;
    struct value value;
};

/* Parses a literal of the column's type. The text must last as long as `last`. */
bool stream_read_field(struct sql_context *context, const struct stream_column *column, struct bytes text,
                       struct last_field *last, struct value *out);

#endif
