/* group_lag.h - how far consumer groups are behind their topics.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   as in Kafka's tools, only the partitions in which a group has committed an offset count.
 * Bounds:    the first GROUP_LAGS_MAX pairs of a group and a topic, by name, with GROUP_LAG_OFFSETS_MAX offsets in all.
 * Threading: the session's fiber, outside a transaction. */
#ifndef CAIRN_TOPIC_GROUP_LAG_H
#define CAIRN_TOPIC_GROUP_LAG_H

#include "topic/group_offset.h"

enum { GROUP_LAGS_MAX = 1000, GROUP_LAG_OFFSETS_MAX = 20000 };

struct group_lag {
    const char *group, *topic;
    uint64_t records;   /* offsets from the committed ones to the ends, without those that retention has removed */
    uint64_t oldest_ms; /* when the oldest of them was appended; UINT64_MAX: there is none */
};

/* `each` must not block. */
enum status group_lag_each(struct data_session *s, void (*each)(void *ctx, const struct group_lag *lag), void *ctx,
                           struct error *err);

#endif
