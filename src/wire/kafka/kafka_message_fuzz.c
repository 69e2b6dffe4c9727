/* kafka_message_fuzz.c - any bytes as a series of requests. Those of a group's members also act on one group.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "wire/kafka/group.h"
#include "wire/kafka/mixed_group.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trips(struct arena *arena, const struct kafka_message *request)
{
    struct kafka_message again, response = {request->call, request->version};
    struct buf first = {0}, second = {0};
    kafka_request_encode(request, &first);
    ASSERT(kafka_request_decode(arena, bytes_of(first.p + 4, first.n - 4), &again));
    kafka_request_encode(&again, &second);
    ASSERT(bytes_equal(buf_view(&first), buf_view(&second)));
    buf_clear(&second);
    kafka_response_encode(request, &second);
    ASSERT(kafka_response_decode(arena, bytes_of(second.p + 4, second.n - 4), &response));
    buf_deinit(&first);
    buf_deinit(&second);
}

/* Each name stands for a topic whose id and size follow from its length. */
static void act_as_consumer(struct group *group, const struct kafka_message *request)
{
    struct consumer_topic topics[8];
    struct consumer_heartbeat heartbeat = {request, BYTES_LIT("host"), 45000, .topics = topics, .may_convert = true};
    struct consumer_subscription subscription = {0};
    struct consumer_answer answer;
    const char *why;
    if (consumer_heartbeat_check(request, &why) != KAFKA_OK || request->member_id.n == 0) return;
    heartbeat.has_topics = consumer_group_needs_topics(group->consumers, group->arena, request, &subscription);
    for (struct reader in = reader_of(subscription.names);
         heartbeat.has_topics && reader_left(&in) != 0 && heartbeat.topic_count < ARRAY_COUNT(topics);) {
        struct bytes name = reader_lp(&in);
        topics[heartbeat.topic_count++] = (struct consumer_topic){name.n, name, 1 + name.n % 16};
    }
    heartbeat.topic_count = consumer_topics_sort(topics, heartbeat.topic_count);
    group_consumer_heartbeat(group, &heartbeat, &answer);
    if (group->consumers != NULL) consumer_group_describe(group->consumers);
}

static void act_as_classic_member(struct consumer_group *group, const struct kafka_message *request,
                                  const struct group_joiner *joiner)
{
    struct bytes name = BYTES_LIT("t");
    struct found_topics found = {&(struct consumer_topic){name.n, name, 4}, mixed_group_names(group, request).n != 0};
    const struct consumer *member;
    if (request->call == KAFKA_JOIN_GROUP) mixed_group_join(group, request, joiner, found, &member);
    if (request->call == KAFKA_SYNC_GROUP) mixed_group_sync(group, request, &(struct kafka_message){0});
    if (request->call == KAFKA_HEARTBEAT) mixed_group_heartbeat(group, request, found);
}

/* Returns the group as it is stored afterwards. */
static struct bytes act(struct arena *arena, struct bytes stored, uint64_t now_ms, const struct kafka_message *request)
{
    struct group group;
    struct buf out = {0};
    int32_t generation;
    ASSERT(group_decode(arena, stored, now_ms, &group));
    struct group_joiner joiner = {bytes_str(arena_printf(arena, "%llu", (unsigned long long)now_ms)), BYTES_LIT("host"),
                                  now_ms};
    if (group_has_consumers(&group)) act_as_classic_member(group.consumers, request, &joiner);
    if (request->call == KAFKA_JOIN_GROUP) group_join(&group, request, &joiner, &generation);
    if (request->call == KAFKA_SYNC_GROUP) group_sync(&group, request);
    if (request->call == KAFKA_HEARTBEAT) group_heartbeat(&group, request);
    if (request->call == KAFKA_LEAVE_GROUP) group_leave(&group, request->member_id, request->instance_id);
    if (request->call == KAFKA_OFFSET_COMMIT || request->call == KAFKA_TXN_OFFSET_COMMIT) group_commit(&group, request);
    if (request->call == KAFKA_CONSUMER_GROUP_HEARTBEAT) act_as_consumer(&group, request);
    group_subscribes_to(&group, request->group_id);
    ASSERT((group.state <= GROUP_EMPTY) == (group.member_count == 0));
    group_encode(&group, &out);
    if (out.n != 0) stored = bytes_of(arena_copy(arena, out.p, out.n), out.n);
    buf_deinit(&out);
    return stored;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct kafka_message request;
    struct group group;
    struct bytes stored = BYTES_LIT("");
    uint64_t now_ms = 0;
    group_decode(&arena, bytes_of(data, size), 0, &group);
    for (struct reader in = reader_of(bytes_of(data, size)); reader_left(&in) != 0;) {
        size_t length = reader_be32(&in);
        if (!kafka_request_decode(&arena, reader_bytes(&in, MIN(length, reader_left(&in))), &request)) continue;
        check_round_trips(&arena, &request);
        now_ms += 1 + (uint16_t)request.correlation_id;
        stored = act(&arena, stored, now_ms, &request);
    }
    arena_deinit(&arena);
    return 0;
}
