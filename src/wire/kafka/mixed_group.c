/* mixed_group.c - see mixed_group.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * What classic consumers put into the bytes that a classic group passes on unread. Numbers are big-endian, a name has a length of 2
 * bytes, and an array or user data one of 4:
 *
 *   subscription   version u16 | array of names | user data | from version 1 on, the partitions that it keeps | …
 *   assignment     version u16 | partitions | user data
 *   partitions     array of (name | array of u32) */
#include "wire/kafka/mixed_group.h"

#define CONSUMER_TYPE BYTES_LIT("consumer")

/* ---- the encoding ---- */

struct subscription {
    struct kafka_array names, kept;
    struct bytes user_data;
};

static struct bytes take_name(struct reader *in) { return reader_bytes(in, reader_be16(in)); }

static struct bytes take_user_data(struct reader *in)
{
    uint32_t length = reader_left(in) != 0 ? reader_be32(in) : 0;
    return length == UINT32_MAX ? BYTES_LIT("") : reader_bytes(in, length);
}

/* A null array is empty. */
static uint32_t take_count(struct reader *in, uint32_t most)
{
    uint32_t count = reader_be32(in);
    if (count == UINT32_MAX) return 0;
    in->failed |= count > most;
    return in->failed ? 0 : count;
}

static struct kafka_array take_partitions(struct arena *arena, struct reader *in)
{
    struct kafka_array topics = {0};
    uint32_t room = GROUP_PARTITIONS_MAX;
    for (uint32_t left = take_count(in, SUBSCRIBED_NAMES_MAX); left != 0 && !in->failed; left--) {
        struct kafka_topic *topic = KAFKA_ADD(kafka_topic, arena, topics);
        topic->name = take_name(in);
        for (uint32_t count = take_count(in, room); count != 0 && !in->failed; count--, room--)
            KAFKA_ADD(kafka_number, arena, topic->partition_numbers)->value = (int32_t)reader_be32(in);
    }
    return topics;
}

static bool subscription_decode(struct arena *arena, struct bytes metadata, struct subscription *out)
{
    struct reader in = reader_of(metadata);
    uint16_t version = reader_be16(&in);
    *out = (struct subscription){0};
    for (uint32_t left = take_count(&in, SUBSCRIBED_NAMES_MAX); left != 0 && !in.failed; left--)
        KAFKA_ADD(kafka_name, arena, out->names)->name = take_name(&in);
    out->user_data = take_user_data(&in);
    if (version >= 1 && reader_left(&in) != 0) out->kept = take_partitions(arena, &in);
    return !in.failed;
}

static void put_name(struct buf *out, struct bytes name)
{
    buf_put_be16(out, (uint16_t)name.n);
    buf_put_bytes(out, name);
}

static struct bytes move_to_arena(struct arena *arena, struct buf *from)
{
    struct bytes copy = from->n != 0 ? bytes_of(arena_copy(arena, from->p, from->n), from->n) : BYTES_LIT("");
    buf_deinit(from);
    return copy;
}

struct bytes classic_subscription_encode(struct arena *arena, struct kafka_array names)
{
    struct buf out = {0};
    buf_put_be16(&out, 0);
    buf_put_be32(&out, names.count);
    KAFKA_EACH (kafka_name, topic, names) put_name(&out, topic->name);
    buf_put_be32(&out, UINT32_MAX);
    return move_to_arena(arena, &out);
}

struct bytes classic_assignment_encode(struct arena *arena, struct kafka_array topics)
{
    struct buf out = {0};
    buf_put_be16(&out, 0);
    buf_put_be32(&out, topics.count);
    KAFKA_EACH (kafka_topic, topic, topics) {
        put_name(&out, topic->name);
        buf_put_be32(&out, topic->partition_numbers.count);
        KAFKA_EACH (kafka_number, number, topic->partition_numbers) buf_put_be32(&out, (uint32_t)number->value);
    }
    buf_put_be32(&out, 0);
    return move_to_arena(arena, &out);
}

static struct bytes join_names(struct arena *arena, struct kafka_array names)
{
    struct buf joined = {0};
    KAFKA_EACH (kafka_name, topic, names)
        if (topic->name.n != 0) buf_put_lp(&joined, topic->name);
    return move_to_arena(arena, &joined);
}

/* ---- converting a group ---- */

/* An assignor such as that of Kafka Streams tells its members more than their partitions. Some leaders only echo a member's own data. */
static bool needs_its_assignor(struct arena *arena, const struct group_member *member, struct bytes own_data)
{
    struct reader in = reader_of(member->assignment);
    if (member->assignment.n == 0) return false;
    reader_be16(&in);
    take_partitions(arena, &in);
    struct bytes data = take_user_data(&in);
    return in.failed || (data.n != 0 && !bytes_equal(data, own_data) && !member->has_joined);
}

struct consumer_group *mixed_group_convert(const struct group *group, const char **out_why)
{
    struct consumer_group *converted = consumer_group_new(group->arena, MAX(group->generation, 1), group->now_ms);
    *out_why =
        "the group's members use the classic protocol, and are no consumers or have an assignor that the cluster can't "
        "replace: stop them before starting any with group.protocol=consumer";
    if (!bytes_equal(group->protocol_type, CONSUMER_TYPE) || converted->epoch == 0) return NULL;
    for (const struct group_member *member = group->members; member < group->members + group->member_count; member++) {
        struct reader protocols = reader_of(member->protocols);
        struct bytes protocol = reader_lp(&protocols), metadata = reader_lp(&protocols);
        struct subscription subscription;
        if (group_metadata(group, member).p != NULL) {
            protocol = group->protocol;
            metadata = group_metadata(group, member);
        }
        if (protocol.n == 0 || !subscription_decode(group->arena, metadata, &subscription) ||
            needs_its_assignor(group->arena, member, subscription.user_data))
            return NULL;
        consumer_group_adopt(converted,
                             (struct consumer){member->id, member->instance_id, .client_id = member->client_id,
                                               .host = member->host,
                                               .subscription = {join_names(group->arena, subscription.names)},
                                               .session_timeout_ms = member->session_timeout_ms,
                                               .rebalance_timeout_ms = member->rebalance_timeout_ms,
                                               .classic_protocol = protocol, .asked_ms = member->asked_ms});
    }
    *out_why = NULL;
    return converted;
}

/* ---- the members' calls ---- */

/* A member gets the first of its protocols, since the cluster assigns for all of them. */
static bool read_join(struct arena *arena, const struct kafka_message *request, struct subscription *out)
{
    const struct kafka_protocol *first = request->protocols.items;
    return bytes_equal(request->protocol_type, CONSUMER_TYPE) && request->protocols.count != 0 && first->name.n != 0 &&
           subscription_decode(arena, first->metadata, out);
}

struct bytes mixed_group_names(const struct consumer_group *group, const struct kafka_message *request)
{
    struct subscription subscription;
    struct consumer *member;
    if (request->call == KAFKA_JOIN_GROUP)
        return read_join(group->arena, request, &subscription) ? join_names(group->arena, subscription.names)
                                                               : BYTES_LIT("");
    bool is_member = consumer_group_find_classic(group, request->member_id, request->instance_id, &member) == KAFKA_OK;
    return is_member ? member->subscription.names : BYTES_LIT("");
}

enum kafka_error mixed_group_join(struct consumer_group *group, const struct kafka_message *request,
                                  const struct group_joiner *joiner, struct found_topics found,
                                  const struct consumer **out)
{
    struct subscription subscription;
    enum kafka_error error = group_check_joiner(request);
    if (error != KAFKA_OK) return error;
    if (!read_join(group->arena, request, &subscription)) return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    bool is_new = request->member_id.n == 0;
    const struct kafka_message translated = {
        .client_id = request->client_id,
        .member_id = is_new ? joiner->new_id : request->member_id,
        .instance_id = request->instance_id,
        .generation = CONSUMER_JOINS,
        .rebalance_timeout_ms = request->rebalance_timeout_ms > 0 ? request->rebalance_timeout_ms
                                                                  : request->session_timeout_ms,
        .assignor = ((const struct kafka_protocol *)request->protocols.items)->name,
        .names = subscription.names,
        .topics = subscription.kept};
    struct consumer_heartbeat heartbeat = {&translated, joiner->host, (uint32_t)request->session_timeout_ms,
                                           true,        found.topics, found.count};
    return consumer_group_join_classic(group, &heartbeat, is_new, joiner->asked_ms, out);
}

static enum kafka_error find_sender(const struct consumer_group *group, const struct kafka_message *request,
                                    struct consumer **out)
{
    enum kafka_error error = consumer_group_find_classic(group, request->member_id, request->instance_id, out);
    return error == KAFKA_OK && request->generation != (*out)->epoch ? KAFKA_ILLEGAL_GENERATION : error;
}

enum kafka_error mixed_group_sync(const struct consumer_group *group, const struct kafka_message *request,
                                  struct kafka_message *out)
{
    struct consumer *member;
    enum kafka_error error = find_sender(group, request, &member);
    if (error != KAFKA_OK) return error;
    if (member->is_unreported) return KAFKA_REBALANCE_IN_PROGRESS;
    if ((request->protocol_type.p != NULL && !bytes_equal(request->protocol_type, CONSUMER_TYPE)) ||
        (request->protocol.p != NULL && !bytes_equal(request->protocol, member->classic_protocol)))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    out->protocol_type = CONSUMER_TYPE;
    out->protocol = member->classic_protocol;
    out->assignment = classic_assignment_encode(group->arena, consumer_group_assignment(group, member));
    return KAFKA_OK;
}

enum kafka_error mixed_group_heartbeat(struct consumer_group *group, const struct kafka_message *request,
                                       struct found_topics found)
{
    struct consumer *member;
    enum kafka_error error = find_sender(group, request, &member);
    if (error != KAFKA_OK) return error;
    const struct kafka_message translated = {
        .generation = member->epoch, .rebalance_timeout_ms = -1, .names.is_null = true};
    struct consumer_heartbeat heartbeat = {&translated, member->host, member->session_timeout_ms,
                                           true,        found.topics, found.count};
    return consumer_group_hear_classic(group, member, &heartbeat) ? KAFKA_REBALANCE_IN_PROGRESS : KAFKA_OK;
}
