/* group.c - see group.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   group    format u8 | state u8 | generation u32 | deadline_ms u64 | lp protocol type | lp protocol | lp leader | members
 *   member   lp id | lp instance id | lp client id | lp host | lp protocols | lp assignment | session timeout u32 |
 *            rebalance timeout u32 | seen_ms u64 | asked_ms u64 | has joined u8
 *
 * A group of the consumer protocol has one of two other format bytes, and then what consumer_group.c writes. */
#include "wire/kafka/group.h"

#include "base/mutation.h"
#include "base/status.h"
#include "wire/kafka/mixed_group.h"

enum { FORMAT = 1, CONSUMER_FORMAT = 2, MIXED_FORMAT = 3 };
enum { SESSION_TIMEOUT_MIN_MS = 1000, SESSION_TIMEOUT_MAX_MS = 30 * 60 * 1000 };

#define EACH_MEMBER(member, group)                                                                               \
    for (struct group_member * (member) = (group)->members; (member) < (group)->members + (group)->member_count; \
         (member)++)

const char *group_state_name(const struct group *group)
{
    static const char *const names[] = {"Dead", "Empty", "PreparingRebalance", "CompletingRebalance", "Stable"};
    return group->consumers != NULL ? consumer_group_state_name(group->consumers) : names[group->state];
}

bool group_has_consumers(const struct group *group)
{
    return group->consumers != NULL && group->consumers->member_count != 0;
}

bool group_has_members(const struct group *group) { return group->member_count != 0 || group_has_consumers(group); }

struct group_member *group_find(const struct group *group, struct bytes member_id)
{
    EACH_MEMBER (member, group)
        if (bytes_equal(member->id, member_id)) return member;
    return NULL;
}

static struct group_member *find_instance(const struct group *group, struct bytes instance_id)
{
    EACH_MEMBER (member, group)
        if (instance_id.n != 0 && bytes_equal(member->instance_id, instance_id)) return member;
    return NULL;
}

/* ---- protocols ---- */

static struct bytes metadata_for(struct bytes protocols, struct bytes name)
{
    for (struct reader in = reader_of(protocols); reader_left(&in) != 0;) {
        bool is_it = bytes_equal(reader_lp(&in), name);
        struct bytes metadata = reader_lp(&in);
        if (is_it) return metadata;
    }
    return (struct bytes){0};
}

struct bytes group_metadata(const struct group *group, const struct group_member *member)
{
    return metadata_for(member->protocols, group->protocol);
}

/* The first of these protocols that all members but `except` have; p is NULL if there is none. */
static struct bytes first_common(const struct group *group, struct bytes protocols, const struct group_member *except)
{
    for (struct reader in = reader_of(protocols); reader_left(&in) != 0; reader_lp(&in)) {
        struct bytes name = reader_lp(&in);
        bool is_common = true;
        EACH_MEMBER (member, group)
            is_common = is_common && (member == except || metadata_for(member->protocols, name).p != NULL);
        if (is_common) return name;
    }
    return (struct bytes){0};
}

/* A consumer's metadata begins with a version and the names of its topics. Returns those names. */
static struct bytes subscription_of(struct bytes metadata)
{
    struct reader in = reader_of(metadata);
    reader_be16(&in);
    uint32_t count = reader_be32(&in);
    const uint8_t *start = in.p;
    for (; count != 0 && !in.failed; count--) reader_bytes(&in, reader_be16(&in));
    return in.failed ? (struct bytes){0} : bytes_of(start, (size_t)(in.p - start));
}

bool group_subscribes_to(const struct group *group, struct bytes topic)
{
    if (group->consumers != NULL) return consumer_group_has_topic(group->consumers, topic);
    EACH_MEMBER (member, group) {
        struct bytes names = subscription_of(group_metadata(group, member));
        if (names.p == NULL || !bytes_equal(group->protocol_type, BYTES_LIT("consumer"))) return true;
        for (struct reader in = reader_of(names); reader_left(&in) != 0;)
            if (bytes_equal(reader_bytes(&in, reader_be16(&in)), topic)) return true;
    }
    return false;
}

/* ---- rebalancing ---- */

static void set_deadline(struct group *group)
{
    group->deadline_ms = group->now_ms;
    EACH_MEMBER (member, group)
        group->deadline_ms = MAX(group->deadline_ms, group->now_ms + member->rebalance_timeout_ms);
}

static void begin_rebalance(struct group *group)
{
    if (group->state == GROUP_JOINING) return;
    group->state = GROUP_JOINING;
    set_deadline(group);
}

static void end_joining_if_all_are_in(struct group *group)
{
    if (group->state != GROUP_JOINING) return;
    EACH_MEMBER (member, group)
        if (!member->has_joined && !MUTATION("generation_begins_without_a_member")) return;
    group->generation = group->generation % INT32_MAX + 1;
    group->state = group->member_count != 0 ? GROUP_ASSIGNING : GROUP_EMPTY;
    group->protocol = group->leader_id = BYTES_LIT("");
    if (group->member_count == 0) return;
    group->leader_id = group->members[0].id;
    group->protocol = first_common(group, group->members[0].protocols, NULL);
    set_deadline(group);
    EACH_MEMBER (member, group) {
        member->has_joined = false;
        member->seen_ms = group->now_ms;
        member->assignment = BYTES_LIT("");
    }
}

static bool is_overdue(const struct group *group, const struct group_member *member)
{
    bool is_late = group->now_ms >= group->deadline_ms;
    if (member->has_joined) return false;
    if (is_late && group->state == GROUP_JOINING) return true;
    if (is_late && group->state == GROUP_ASSIGNING && bytes_equal(member->id, group->leader_id)) return true;
    return group->now_ms >= member->seen_ms + member->session_timeout_ms + member->session_timeout_ms / 3;
}

static void remove_overdue(struct group *group)
{
    size_t kept = 0;
    EACH_MEMBER (member, group)
        if (!is_overdue(group, member)) group->members[kept++] = *member;
    if (kept == group->member_count) return;
    group->member_count = kept;
    begin_rebalance(group);
    end_joining_if_all_are_in(group);
}

/* ---- the stored value ---- */

static void use_consumer_protocol(struct group *group, struct consumer_group *consumers)
{
    group->member_count = 0;
    group->consumers = consumers;
    group->state = GROUP_EMPTY;
    group->protocol_type = BYTES_LIT("consumer");
}

bool group_decode(struct arena *arena, struct bytes stored, uint64_t now_ms, struct group *out)
{
    struct reader in = reader_of(stored);
    *out = (struct group){
        .arena = arena, .now_ms = now_ms, .members = arena_grow(arena, NULL, 0, sizeof *out->members)};
    if (stored.n == 0) return true;
    uint8_t format = reader_u8(&in);
    if (format == CONSUMER_FORMAT || format == MIXED_FORMAT) {
        use_consumer_protocol(out, ARENA_NEW(arena, struct consumer_group));
        return consumer_group_decode(arena, reader_bytes(&in, reader_left(&in)), format == MIXED_FORMAT, now_ms,
                                     out->consumers);
    }
    uint8_t state = reader_u8(&in);
    out->generation = (int32_t)reader_u32(&in);
    out->deadline_ms = reader_u64(&in);
    out->protocol_type = reader_lp(&in);
    out->protocol = reader_lp(&in);
    out->leader_id = reader_lp(&in);
    while (reader_left(&in) != 0 && out->member_count < GROUP_MEMBERS_MAX) {
        out->members = arena_grow(arena, out->members, out->member_count, sizeof *out->members);
        struct group_member *member = &out->members[out->member_count++];
        member->id = reader_lp(&in);
        member->instance_id = reader_lp(&in);
        member->client_id = reader_lp(&in);
        member->host = reader_lp(&in);
        member->protocols = reader_lp(&in);
        member->assignment = reader_lp(&in);
        member->session_timeout_ms = reader_u32(&in);
        member->rebalance_timeout_ms = reader_u32(&in);
        member->seen_ms = reader_u64(&in);
        member->asked_ms = reader_u64(&in);
        member->has_joined = reader_u8(&in) != 0;
    }
    if (!reader_done(&in) || format != FORMAT || state == GROUP_ABSENT || state > GROUP_STABLE) return false;
    out->state = (enum group_state)state;
    remove_overdue(out);
    return true;
}

void group_encode(const struct group *group, struct buf *out)
{
    if (group->state == GROUP_ABSENT) return;
    if (group->consumers != NULL) {
        buf_put_u8(out, consumer_group_is_mixed(group->consumers) ? MIXED_FORMAT : CONSUMER_FORMAT);
        consumer_group_encode(group->consumers, out);
        return;
    }
    buf_put_u8(out, FORMAT);
    buf_put_u8(out, (uint8_t)group->state);
    buf_put_u32(out, (uint32_t)group->generation);
    buf_put_u64(out, group->deadline_ms);
    buf_put_lp(out, group->protocol_type);
    buf_put_lp(out, group->protocol);
    buf_put_lp(out, group->leader_id);
    EACH_MEMBER (member, group) {
        buf_put_lp(out, member->id);
        buf_put_lp(out, member->instance_id);
        buf_put_lp(out, member->client_id);
        buf_put_lp(out, member->host);
        buf_put_lp(out, member->protocols);
        buf_put_lp(out, member->assignment);
        buf_put_u32(out, member->session_timeout_ms);
        buf_put_u32(out, member->rebalance_timeout_ms);
        buf_put_u64(out, member->seen_ms);
        buf_put_u64(out, member->asked_ms);
        buf_put_u8(out, member->has_joined);
    }
}

/* ---- the members' calls ---- */

static enum kafka_error identify(const struct group *group, struct bytes id, struct bytes instance_id,
                                 struct group_member **out)
{
    *out = instance_id.n != 0 ? find_instance(group, instance_id) : group_find(group, id);
    if (*out == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    return bytes_equal((*out)->id, id) ? KAFKA_OK : KAFKA_FENCED_INSTANCE_ID;
}

/* Checks that the sender is a member in this generation, and notes that it lives. */
static enum kafka_error hear_from(struct group *group, const struct kafka_message *request, struct group_member **out)
{
    enum kafka_error error = identify(group, request->member_id, request->instance_id, out);
    if (error != KAFKA_OK) return error;
    if (request->generation != group->generation) return KAFKA_ILLEGAL_GENERATION;
    if (group->now_ms >= (*out)->seen_ms + (*out)->session_timeout_ms / 3) (*out)->seen_ms = group->now_ms;
    return KAFKA_OK;
}

static struct bytes encode_protocols(struct arena *arena, const struct kafka_message *request)
{
    struct buf all = {0};
    KAFKA_EACH (kafka_protocol, protocol, request->protocols) {
        buf_put_lp(&all, protocol->name);
        buf_put_lp(&all, protocol->metadata);
    }
    struct bytes copy = bytes_of(arena_copy(arena, all.p, all.n), all.n);
    buf_deinit(&all);
    return copy;
}

enum kafka_error group_check_joiner(const struct kafka_message *request)
{
    if (request->session_timeout_ms < SESSION_TIMEOUT_MIN_MS || request->session_timeout_ms > SESSION_TIMEOUT_MAX_MS)
        return KAFKA_INVALID_SESSION_TIMEOUT;
    if (request->protocol_type.n == 0 || request->protocols.count == 0 ||
        request->protocols.count > GROUP_PROTOCOLS_MAX)
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    return request->instance_id.n > MEMBER_NAME_BYTES_MAX ? KAFKA_INVALID_REQUEST : KAFKA_OK;
}

static enum kafka_error check_join(const struct group *group, const struct kafka_message *request)
{
    enum kafka_error error = group_check_joiner(request);
    bool fits = !group_has_consumers(group) &&
                (group->member_count == 0 || bytes_equal(request->protocol_type, group->protocol_type));
    return error == KAFKA_OK && !fits ? KAFKA_INCONSISTENT_GROUP_PROTOCOL : error;
}

/* Whether a member that joins again can keep the assignment of this generation. A static member that has restarted says something
 * else about what it owns, so only its topics count. */
static bool changes_nothing(const struct group *group, const struct group_member *member, struct bytes protocols,
                            bool has_restarted)
{
    bool leads = bytes_equal(member->id, group->leader_id);
    if (group->state == GROUP_JOINING || (leads && group->state == GROUP_STABLE)) return false;
    if (!has_restarted) return bytes_equal(member->protocols, protocols);
    struct bytes topics = subscription_of(metadata_for(protocols, group->protocol));
    return group->state == GROUP_STABLE && topics.p != NULL &&
           bytes_equal(topics, subscription_of(group_metadata(group, member)));
}

enum kafka_error group_join(struct group *group, const struct kafka_message *request, const struct group_joiner *joiner,
                            int32_t *out_generation)
{
    struct group_member *member = find_instance(group, request->instance_id);
    bool is_new = request->member_id.n == 0;
    enum kafka_error error = check_join(group, request);
    if (error == KAFKA_OK && !is_new) error = identify(group, request->member_id, request->instance_id, &member);
    if (error != KAFKA_OK) return error;
    /* A request that was held up on one node must not act after the member has joined through another: by now it may own
     * partitions again, and joining says that it has let go of them. */
    if (member != NULL && joiner->asked_ms < member->asked_ms) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    struct bytes protocols = encode_protocols(group->arena, request);
    if (first_common(group, protocols, member).p == NULL) return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    bool keeps_generation = member != NULL && changes_nothing(group, member, protocols, is_new);
    if (group->consumers != NULL) group->generation = group->consumers->epoch;
    group->consumers = NULL;
    if (member == NULL) {
        if (group->member_count == GROUP_MEMBERS_MAX) return KAFKA_GROUP_MAX_SIZE_REACHED;
        group->members = arena_grow(group->arena, group->members, group->member_count, sizeof *member);
        member = &group->members[group->member_count++];
        member->instance_id = request->instance_id;
    }
    if (is_new) member->id = joiner->new_id;
    member->client_id = bytes_of(request->client_id.p, MIN(request->client_id.n, (size_t)MEMBER_NAME_BYTES_MAX));
    member->host = joiner->host;
    member->asked_ms = joiner->asked_ms;
    member->protocols = protocols;
    member->session_timeout_ms = (uint32_t)request->session_timeout_ms;
    member->rebalance_timeout_ms = (uint32_t)(request->rebalance_timeout_ms > 0 ? request->rebalance_timeout_ms
                                                                                : request->session_timeout_ms);
    member->seen_ms = group->now_ms;
    group->protocol_type = request->protocol_type;
    *out_generation = keeps_generation ? group->generation : group->generation % INT32_MAX + 1;
    if (keeps_generation) return KAFKA_OK;
    begin_rebalance(group);
    member->has_joined = true;
    end_joining_if_all_are_in(group);
    return KAFKA_OK;
}

/* Members learn of a generation and of its assignment by polling, so the next rebalance may have begun when a follower looks. The
 * assignment holds until that member joins again. Without it, a cooperative follower would not give up what it has to. */
static bool is_owed_assignment(const struct group *group, const struct group_member *sender)
{
    if (sender->has_joined || bytes_equal(sender->id, group->leader_id)) return false;
    EACH_MEMBER (member, group)
        if (member->assignment.n != 0) return true;
    return false;
}

enum kafka_error group_sync(struct group *group, const struct kafka_message *request)
{
    struct group_member *sender;
    enum kafka_error error = hear_from(group, request, &sender);
    if (error != KAFKA_OK) return error;
    if ((request->protocol_type.p != NULL && !bytes_equal(request->protocol_type, group->protocol_type)) ||
        (request->protocol.p != NULL && !bytes_equal(request->protocol, group->protocol)))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (group->state == GROUP_JOINING)
        return is_owed_assignment(group, sender) ? KAFKA_OK : KAFKA_REBALANCE_IN_PROGRESS;
    if (group->state == GROUP_STABLE || !bytes_equal(sender->id, group->leader_id)) return KAFKA_OK;
    if (request->members.count > GROUP_MEMBERS_MAX) return KAFKA_INVALID_REQUEST;
    KAFKA_EACH (kafka_member, assigned, request->members) {
        struct group_member *member = group_find(group, assigned->id);
        if (member != NULL) member->assignment = assigned->assignment;
    }
    group->state = GROUP_STABLE;
    return KAFKA_OK;
}

enum kafka_error group_heartbeat(struct group *group, const struct kafka_message *request)
{
    struct group_member *sender;
    enum kafka_error error = hear_from(group, request, &sender);
    return error == KAFKA_OK && group->state == GROUP_JOINING ? KAFKA_REBALANCE_IN_PROGRESS : error;
}

static enum kafka_error leave_consumers(struct consumer_group *consumers, struct bytes member_id,
                                        struct bytes instance_id)
{
    struct consumer *member;
    enum kafka_error error = consumer_group_find_classic(consumers, member_id, instance_id, &member);
    if (member == NULL || member->classic_protocol.n == 0 || (error != KAFKA_OK && member_id.n != 0)) return error;
    consumer_group_remove(consumers, member);
    return KAFKA_OK;
}

enum kafka_error group_leave(struct group *group, struct bytes member_id, struct bytes instance_id)
{
    struct group_member *member;
    if (group->consumers != NULL) return leave_consumers(group->consumers, member_id, instance_id);
    enum kafka_error error = identify(group, member_id, instance_id, &member);
    if (member == NULL || (error != KAFKA_OK && member_id.n != 0)) return error;
    group->member_count--;
    memmove(member, member + 1, (size_t)(group->members + group->member_count - member) * sizeof *member);
    begin_rebalance(group);
    end_joining_if_all_are_in(group);
    return KAFKA_OK;
}

/* Epochs go on from the generations of the other protocol, and the other way round, so that neither is ever used twice. */
enum kafka_error group_consumer_heartbeat(struct group *group, const struct consumer_heartbeat *heartbeat,
                                          struct consumer_answer *out)
{
    if (group->consumers != NULL) return consumer_group_heartbeat(group->consumers, heartbeat, out);
    struct consumer_group *consumers = consumer_group_new(group->arena, group->generation, group->now_ms);
    if (group->member_count != 0 && heartbeat->request->generation == CONSUMER_JOINS) {
        out->why =
            "the group has members that use the classic protocol, and can't have both kinds until all nodes are upgraded";
        consumers = heartbeat->may_convert ? mixed_group_convert(group, &out->why) : NULL;
        if (consumers == NULL) return KAFKA_GROUP_ID_NOT_FOUND;
    }
    enum kafka_error error = consumer_group_heartbeat(consumers, heartbeat, out);
    if (error == KAFKA_OK && consumers->member_count != 0) use_consumer_protocol(group, consumers);
    return error;
}

enum kafka_error group_commit(struct group *group, const struct kafka_message *request)
{
    struct group_member *sender;
    if (request->call == KAFKA_TXN_OFFSET_COMMIT) {
        bool names_member = request->version >= 3 && (request->generation >= 0 || request->member_id.n != 0);
        if (names_member && group_has_consumers(group)) return consumer_group_check_commit(group->consumers, request);
        if (names_member) return hear_from(group, request, &sender);
        if (group->state == GROUP_ABSENT) group->state = GROUP_EMPTY;
        return KAFKA_OK;
    }
    if (group_has_consumers(group)) return consumer_group_check_commit(group->consumers, request);
    if ((request->generation < 0 || request->version == 0) && group->member_count == 0) {
        group->state = GROUP_EMPTY;
        return KAFKA_OK;
    }
    enum kafka_error error = hear_from(group, request, &sender);
    if (error != KAFKA_OK && MUTATION("former_member_commits")) return KAFKA_OK;
    return error == KAFKA_OK && group->state == GROUP_ASSIGNING ? KAFKA_REBALANCE_IN_PROGRESS : error;
}
