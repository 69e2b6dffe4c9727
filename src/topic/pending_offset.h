/* pending_offset.h - offsets of a consumer group that wait for the end of a producer's transaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. The caller has checked the grant on the group.
 * Errors:    as in data/data.h. */
#ifndef CAIRN_TOPIC_PENDING_OFFSET_H
#define CAIRN_TOPIC_PENDING_OFFSET_H

#include "topic/group_offset.h"

struct pending_offset {
    struct bytes group_id, topic;
    int32_t partition;
    int64_t producer_id;
    struct bytes transactional_id;
    uint64_t deadline_ms;
    struct bytes value; /* from group_offset_encode */
};

/* Both in a transaction that has locked the row of the producer's transactional.id. */
enum status pending_offset_put(struct data_session *s, uint32_t table, const struct pending_offset *pending,
                               struct error *err);
enum status pending_offsets_end(struct data_session *s, uint32_t table, struct bytes group_id, int64_t producer_id,
                                bool commits, struct error *err);

/* Until `each` returns false. It aborts the overdue transactions that it meets, so the next call lacks their offsets. */
enum status pending_offset_each(struct data_session *s, struct bytes group_id,
                                bool (*each)(void *ctx, const struct pending_offset *pending), void *ctx,
                                struct error *err);

#endif
