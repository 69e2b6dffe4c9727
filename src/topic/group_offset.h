/* group_offset.h - the offsets that consumer groups have committed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   their rows, for Kafka's calls and for SQL's transactions. An offset counts only while its topic has the same id, so a
 *            topic that is created again is read from its start.
 * Threading: the session's fiber. */
#ifndef CAIRN_TOPIC_GROUP_OFFSET_H
#define CAIRN_TOPIC_GROUP_OFFSET_H

#include "topic/topic.h"

enum { GROUP_ID_BYTES_MAX = 255 };

struct group_offset {
    int64_t offset;        /* -1: none has been committed */
    struct bytes metadata; /* p is NULL then */
};

/* ST_INVALID: no group can have that id. Does not block. */
enum status group_authorize(struct data_session *s, struct bytes id, unsigned privileges, struct error *err);

/* Appends a bound of the keys of a group's offsets: with `last` 0 the lower one, and with 1 the upper one. */
void group_offset_bound(struct bytes group_id, uint8_t last, struct buf *out);
/* These two replace the content of their buffer. */
struct bytes group_offset_key(struct buf *key, struct bytes group_id, struct bytes topic, int32_t partition);
struct bytes group_offset_encode(struct buf *value, uint64_t topic_id, struct group_offset offset);
enum status group_offset_decode(struct bytes value, uint64_t topic_id, struct group_offset *out, struct error *err);

struct listed_offset {
    const char *group, *topic;
    uint64_t topic_id; /* it may be that of a deleted topic */
    uint32_t partition;
    int64_t offset;
};
/* For each offset whose group and topic the session may read, until `each` returns false. */
enum status group_offset_each(struct data_session *s, bool (*each)(void *ctx, const struct listed_offset *listed),
                              void *ctx, struct error *err);

/* In a transaction: gives the group a row if it has none, so that it can be listed and deleted. One that exists is not locked. */
enum status group_ensure_exists(struct data_session *s, uint32_t table, struct bytes id, struct error *err);

#endif
