/* topic.h - the definitions of Kafka's topics.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   finds, creates, changes and deletes topics, and checks the grants on them. Nothing is cached.
 * Threading: the session's fiber, outside a transaction.
 * Errors:    as in data/data.h. ST_NOT_FOUND: there is no such topic. */
#ifndef CAIRN_TOPIC_TOPIC_H
#define CAIRN_TOPIC_TOPIC_H

#include "data/data.h"
#include "topic/topic_settings.h"

#define TOPIC_TABLE "topics"

enum { TOPIC_NAME_MAX = 249, TOPIC_PARTITIONS_MAX = 1024, TOPICS_MAX = 10000 };

/* The first byte of a key in the table. The front end keeps the rows of consumer groups. */
enum topic_row_kind {
    TOPIC_ROW_DEFINITION = 'd',
    TOPIC_ROW_RELEASED = 'f',
    TOPIC_ROW_GROUP = 'g',
    TOPIC_ROW_LOG = 'l',
    TOPIC_ROW_OFFSET = 'o',
    TOPIC_ROW_LAST_PRODUCER = 'p',
    TOPIC_ROW_PENDING_OFFSET = 'q',
    TOPIC_ROW_TRANSACTION = 't',
    TOPIC_ROW_UNDECIDED = 'u',
    TOPIC_ROW_DELETED = 'x'
};

struct topic {
    uint32_t table;
    uint64_t id; /* random; a topic that is created again has another */
    uint32_t partition_count;
    struct topic_settings settings;
    char name[TOPIC_NAME_MAX + 1];
};

/* ST_NOT_FOUND if it does not exist, unless it `creates` it. */
enum status topic_table(struct data_session *s, bool creates, uint32_t *out_table, struct error *err);
/* How many replicas each record has at least. Does not block. */
unsigned topic_replica_count(struct data *d, uint32_t table);

bool topic_is_name(struct bytes name);
/* ST_INVALID: no topic can have that name. Does not block. */
enum status topic_authorize(struct data_session *s, struct bytes name, unsigned privileges, struct error *err);
enum status topic_open(struct data_session *s, struct bytes name, unsigned privileges, struct topic *out,
                       struct error *err);
/* The same for those who write and read records. They share a read that is under way, so the definition may be a moment old. */
enum status topic_open_shared(struct data_session *s, struct bytes name, unsigned privileges, struct topic *out,
                              struct error *err);
/* For each topic that the session may read, by name, until `each` returns false. It may use the session. */
enum status topic_each(struct data_session *s, bool (*each)(void *ctx, const struct topic *topic), void *ctx,
                       struct error *err);

/* The caller has set the count of partitions and the settings, and gets the rest. ST_EXISTS. ST_TOO_LARGE: too many topics.
 * If the session has a transaction, the topic is a part of it. */
enum status topic_create(struct data_session *s, struct bytes name, struct topic *topic, struct error *err);
/* Likewise, in an open transaction, which also deletes a topic that has the name. */
enum status topic_replace(struct data_session *s, struct bytes name, struct topic *topic, struct error *err);
/* `change` may alter the settings and add partitions. It may be called several times, and must not block. */
enum status topic_change(struct data_session *s, struct bytes name,
                         enum status (*change)(void *ctx, struct topic *topic, struct error *err), void *ctx,
                         struct error *err);
/* Unless `id` is 0, the topic must have it. */
enum status topic_delete(struct data_session *s, struct bytes name, uint64_t id, struct error *err);

#endif
