/* stream_description.h - what a plan says of a call of read_stream() or read_topic().
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PLAN_STREAM_DESCRIPTION_H
#define CAIRN_SQL_PLAN_STREAM_DESCRIPTION_H

#include "scalar/value/value.h"

#define STREAM_SOURCE_NAME   "Stream"
#define STREAM_ID_COLUMN     "_id"
#define STREAM_TIME_COLUMN   "_time"

#define STREAM_DEFAULT_TABLE "default"

#define TOPIC_SOURCE_NAME    "Topic"

/* What a column of read_topic takes. */
enum topic_part {
    TOPIC_PART_PARTITION,
    TOPIC_PART_OFFSET,
    TOPIC_PART_TIME,
    TOPIC_PART_KEY,
    TOPIC_PART_VALUE,
    TOPIC_PART_HEADERS,
    TOPIC_PART_MEMBER
};
enum topic_part topic_part_named(struct bytes column_name);

struct stream_name {
    struct bytes table, key; /* borrowed */
};

struct stream_column {
    struct bytes name;
    uint32_t type;
    int32_t typmod;
};

struct stream_description {
    struct stream_name name;
    bool skips_malformed;
    struct stream_column *columns;
    size_t column_count;
};

struct bytes stream_description_encode(const struct stream_description *description, struct arena *arena);
/* The result points into `encoded`. */
bool stream_description_decode(struct bytes encoded, struct arena *arena, struct stream_description *out,
                               struct sql_error *err);

#endif
