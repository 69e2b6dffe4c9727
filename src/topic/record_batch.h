/* record_batch.h - Kafka's batches of records (message format 2), which are stored as producers send them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a batch borrows its bytes. A record borrows from its batch or its cursor.
 * Threading: pure. What decompresses belongs on a worker, unless record_batch_is_light. */
#ifndef CAIRN_TOPIC_RECORD_BATCH_H
#define CAIRN_TOPIC_RECORD_BATCH_H

#include "topic/codec.h"

enum { BATCH_HEADER_BYTES = 61, BATCH_MAGIC_AT = 16, BATCH_MAGIC = 2 };

struct record_batch {
    int64_t first_offset, last_offset;
    int64_t first_time_ms, max_time_ms;
    int64_t producer_id; /* negative: the producer is not idempotent */
    int16_t producer_epoch;
    int32_t first_sequence, count;
    enum codec codec;
    bool has_append_time; /* max_time_ms is the time of every record */
    bool is_transactional;
    bool is_marker;       /* it ends its producer's transaction, and its one record is not for applications */
    struct bytes records; /* compressed by the codec */
    int64_t min_time_ms;  /* only from record_batch_check: of the records that have a time, or INT64_MAX */
};

struct topic_record {
    int64_t offset, time_ms;
    struct bytes key, value; /* p is NULL for a null */
    struct bytes headers;    /* for topic_record_next_header */
    struct bytes encoded;    /* the whole record */
};

/* Reads the header of exactly one batch. It does not look at the checksum. */
bool record_batch_parse(struct bytes encoded, struct record_batch *out);
void record_batch_encode(const struct record_batch *batch, struct buf *out); /* appends */
void record_batch_seal(uint8_t *encoded, size_t size); /* sets its size and checksum, after records were added */
static inline bool record_batch_is_light(const struct record_batch *batch)
{
    return batch->codec == CODEC_NONE && batch->records.n <= 64 << 10;
}

struct bytes record_batch_marker(bool commits); /* the records of a marker */
bool record_batch_is_abort(const struct record_batch *batch);

/* Parses a producer's batch and checks all of it; max_time_ms is taken from its records. Errors: ST_CORRUPT, ST_TOO_LARGE,
 * and ST_INVALID for a record without a key or with a wrong offset. */
enum status record_batch_check(struct bytes encoded, bool needs_keys, struct record_batch *out, struct error *err);

/* Zero it, and deinit it at the end. It may be opened again and again. */
struct record_cursor {
    struct record_batch batch;
    struct buf plain;
    struct reader rest; /* it fails at a damaged record */
};
enum status record_cursor_open(struct record_cursor *cursor, const struct record_batch *batch, struct error *err);
bool record_cursor_next(struct record_cursor *cursor, struct topic_record *out);
void record_cursor_deinit(struct record_cursor *cursor);

bool topic_record_next_header(struct reader *headers, struct bytes *out_name, struct bytes *out_value);
void topic_record_put_header(struct bytes name, struct bytes value, struct buf *headers);
/* Appends a record as one of the batch's uncompressed records. */
void topic_record_encode(const struct topic_record *record, const struct record_batch *batch, struct buf *out);

#endif
