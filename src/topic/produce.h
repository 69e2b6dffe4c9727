/* produce.h - records that are appended if, and when, a client's transaction commits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   checks a record at once, and keeps it as a deferred write (data/txn/deferred.h). It gets its offset and its time at the
 *            commit. A transaction's records of one partition are adjacent, and in order.
 * Threading: the session's fiber.
 * Errors:    ST_NOT_FOUND: no such topic. ST_INVALID: no such partition, or a compacted topic gets no key. ST_TOO_LARGE. */
#ifndef CAIRN_TOPIC_PRODUCE_H
#define CAIRN_TOPIC_PRODUCE_H

#include "base/arena.h"
#include "topic/topic_log.h"

struct produced_record {
    struct bytes topic;
    struct topic_record record; /* its key and value */
    struct bytes *headers;      /* names and values, in turn */
    size_t header_count;
    bool has_partition; /* otherwise the key chooses; those without a key go to one that the transaction draws */
    int32_t partition;
};

/* `outside` is a session of the same client that has no transaction open. */
enum status topic_produce(struct data_session *s, struct data_session *outside, const struct produced_record *produced,
                          struct arena_budget *budget, struct error *err);

uint32_t topic_partition_of_key(struct bytes key, uint32_t partition_count);

#endif
