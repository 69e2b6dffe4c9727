/* topic_rows.h - read_topic(): the records of a Kafka topic as typed rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a column takes the member of its name from the record's value, which is a JSON object, or NULL if there is none.
 *            A member that no column names exactly also matches in another case.
 *            The columns of enum topic_part take that part of the record.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CONTINUOUS_READERS_TOPIC_ROWS_H
#define CAIRN_SQL_CONTINUOUS_READERS_TOPIC_ROWS_H

#include "sql/continuous/readers/stream_rows.h"
#include "sql/continuous/readers/topic_reader.h"
#include "sql/plan/split_source.h"
#include "sql/plan/stream_description.h"

/* For plain queries. Its description is an encoded struct stream_description, whose key is the topic's name. */
extern const struct split_source topic_source;

struct topic_rows {
    struct stream_description description;
    struct topic_reader reader;
    uint64_t skipped; /* records that were malformed */
    bool round_has_ended;
    struct record_tracking tracking;
};

/* Points columns[c] at *out_count values in the context's arena; there may be none although the round goes on. */
bool topic_rows_next(struct topic_rows *rows, struct sql_context *context, const struct value **columns,
                     size_t *out_count);

#endif
