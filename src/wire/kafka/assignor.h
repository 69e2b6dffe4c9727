/* assignor.h - chooses the member of a consumer group that is to read each partition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the assignors of Kafka's consumer protocol. A member is a number here.
 * Threading:  pure.
 * Invariants: a partition's target subscribes to its topic, and is NO_MEMBER only if nobody does. */
#ifndef CAIRN_WIRE_KAFKA_ASSIGNOR_H
#define CAIRN_WIRE_KAFKA_ASSIGNOR_H

#include "base/bytes.h"

enum { GROUP_MEMBERS_MAX = 1000, NO_MEMBER = UINT16_MAX };

/* These numbers are stored. */
enum assignor {
    ASSIGNOR_NONE,    /* a member has no preference */
    ASSIGNOR_UNIFORM, /* evens out the members' counts of partitions, and moves few partitions to do so */
    ASSIGNOR_RANGE,   /* divides each topic into runs, so that topics of equal size are divided alike */
    ASSIGNOR_COUNT
};

const char *assignor_name(enum assignor assignor);
enum assignor assignor_named(struct bytes name); /* ASSIGNOR_NONE if there is none of that name */

struct assignor_topic {
    uint16_t *subscribers; /* in the order in which they get their runs */
    size_t subscriber_count;
    uint16_t *targets; /* for each partition. They come in as the previous assignment, or as NO_MEMBER */
    size_t partition_count;
};

void assignor_run(enum assignor assignor, const struct assignor_topic *topics, size_t topic_count);

#endif
