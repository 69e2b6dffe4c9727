/* message_set.h - Kafka's message formats 0 and 1, which old clients send and read. Only batches are stored.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure; the work belongs on a worker. */
#ifndef CAIRN_TOPIC_MESSAGE_SET_H
#define CAIRN_TOPIC_MESSAGE_SET_H

#include "topic/record_batch.h"

static inline bool message_set_is_one(struct bytes records)
{
    return records.n > BATCH_MAGIC_AT && records.p[BATCH_MAGIC_AT] < BATCH_MAGIC;
}

/* Appends one batch with all the messages. Errors: ST_CORRUPT, ST_TOO_LARGE. */
enum status message_set_to_batch(struct bytes messages, struct buf *out, struct error *err);
/* Appends the records from *offset on as uncompressed messages, without their headers, and advances *offset. After the first, it
 * stops before one that would take `out` beyond bytes_max. */
enum status message_set_from_batch(const struct record_batch *batch, int magic, size_t bytes_max, int64_t *offset,
                                   struct buf *out, struct error *err);

#endif
