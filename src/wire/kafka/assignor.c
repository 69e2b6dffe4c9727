/* assignor.c - see assignor.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The uniform assignor keeps each previous target that still subscribes, and gives each other partition to the subscriber that has
 * the fewest. It then moves partitions to subscribers that have at least two fewer, at first only from members above the average.
 *
 * If all members subscribe to the same topics, two passes make their counts differ by at most one, and no partition moves that
 * could have stayed. Otherwise a move can make room for another, so the passes go on until nothing moves or PASSES_MAX is reached. */
#include "wire/kafka/assignor.h"

#include "base/status.h"

enum { PASSES_MAX = 16 };

const char *assignor_name(enum assignor assignor)
{
    ASSERT(assignor == ASSIGNOR_UNIFORM || assignor == ASSIGNOR_RANGE);
    return assignor == ASSIGNOR_RANGE ? "range" : "uniform";
}

enum assignor assignor_named(struct bytes name)
{
    for (enum assignor assignor = ASSIGNOR_UNIFORM; assignor < ASSIGNOR_COUNT; assignor++)
        if (bytes_equal(name, bytes_str(assignor_name(assignor)))) return assignor;
    return ASSIGNOR_NONE;
}

static void assign_ranges(const struct assignor_topic *topic)
{
    size_t next = 0;
    for (size_t i = 0; i < topic->subscriber_count; i++) {
        size_t count = topic->partition_count / topic->subscriber_count +
                       (i < topic->partition_count % topic->subscriber_count);
        while (count-- > 0) topic->targets[next++] = topic->subscribers[i];
    }
    while (next < topic->partition_count) topic->targets[next++] = NO_MEMBER;
}

/* ---- uniform. A member's load is its count of partitions ---- */

static void keep_subscribed_targets(const struct assignor_topic *topic, uint32_t *loads)
{
    bool subscribes[GROUP_MEMBERS_MAX] = {0};
    for (size_t i = 0; i < topic->subscriber_count; i++) subscribes[topic->subscribers[i]] = true;
    for (uint16_t *target = topic->targets; target < topic->targets + topic->partition_count; target++) {
        if (*target != NO_MEMBER && subscribes[*target]) loads[*target]++;
        else *target = NO_MEMBER;
    }
}

static uint16_t least_loaded(const struct assignor_topic *topic, const uint32_t *loads)
{
    uint16_t least = topic->subscribers[0];
    for (size_t i = 1; i < topic->subscriber_count; i++)
        if (loads[topic->subscribers[i]] < loads[least]) least = topic->subscribers[i];
    return least;
}

static void assign_the_rest(const struct assignor_topic *topic, uint32_t *loads)
{
    for (size_t i = 0; topic->subscriber_count != 0 && i < topic->partition_count; i++) {
        if (topic->targets[i] != NO_MEMBER) continue;
        topic->targets[i] = least_loaded(topic, loads);
        loads[topic->targets[i]]++;
    }
}

/* Takes partitions only from members whose load is above `spared_load`. Returns how many have moved. */
static size_t even_out(const struct assignor_topic *topic, uint32_t *loads, size_t spared_load)
{
    size_t moved = 0;
    if (topic->subscriber_count == 0) return 0;
    uint16_t least = least_loaded(topic, loads);
    for (size_t i = topic->partition_count; i-- > 0;) {
        uint16_t from = topic->targets[i];
        if (loads[from] <= spared_load || loads[from] <= loads[least] + 1) continue;
        loads[from]--;
        loads[least]++;
        topic->targets[i] = least;
        least = least_loaded(topic, loads);
        moved++;
    }
    return moved;
}

static void assign_uniformly(const struct assignor_topic *topics, size_t topic_count)
{
    uint32_t loads[GROUP_MEMBERS_MAX] = {0};
    bool takes_part[GROUP_MEMBERS_MAX] = {0};
    size_t partition_count = 0, member_count = 0;
    for (size_t t = 0; t < topic_count; t++) {
        keep_subscribed_targets(&topics[t], loads);
        if (topics[t].subscriber_count != 0) partition_count += topics[t].partition_count;
        for (size_t i = 0; i < topics[t].subscriber_count; i++) takes_part[topics[t].subscribers[i]] = true;
    }
    for (size_t i = 0; i < GROUP_MEMBERS_MAX; i++) member_count += takes_part[i];
    if (member_count == 0) return;
    for (size_t t = 0; t < topic_count; t++) assign_the_rest(&topics[t], loads);
    for (size_t t = 0; t < topic_count; t++)
        even_out(&topics[t], loads, (partition_count + member_count - 1) / member_count);
    for (size_t pass = 1, moved = 1; pass < PASSES_MAX && moved != 0; pass++) {
        moved = 0;
        for (size_t t = 0; t < topic_count; t++) moved += even_out(&topics[t], loads, 0);
    }
}

void assignor_run(enum assignor assignor, const struct assignor_topic *topics, size_t topic_count)
{
    ASSERT(assignor == ASSIGNOR_UNIFORM || assignor == ASSIGNOR_RANGE);
    if (assignor == ASSIGNOR_UNIFORM) assign_uniformly(topics, topic_count);
    else
        for (size_t t = 0; t < topic_count; t++) assign_ranges(&topics[t]);
}
