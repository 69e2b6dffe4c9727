/* consumer_group.c - see consumer_group.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Any node serves any member, so a heartbeat may be held up on one node and act after later ones have gone through another. An
 * answer may also be lost. Three rules make both harmless:
 *
 * - Only a heartbeat with the member's current epoch moves partitions. A revocation begins with a new epoch, so a heartbeat
 *   that confirms it was sent after the member had heard of it. An older list of owned partitions is never taken for a confirmation.
 * - A heartbeat with the previous epoch, or one that joins again, is answered with the state as it is. Every answer has the
 *   whole assignment. So the member is at most one epoch behind, and catches up with the next answer that reaches it.
 * - A commit may have an older epoch if the member has owned each of its partitions since that epoch. It then can't overwrite the
 *   offset of another owner, and so a new epoch does not fail the commits that are under way.
 *
 *   group       epoch u32 | count of members u16 | members | topics
 *   member      lp id | lp instance id | lp rack | lp client id | lp host | lp names | lp pattern | lp topic ids | assignor u8 |
 *               epoch u32 | previous epoch u32 | session timeout u32 | rebalance timeout u32 | seen_ms u64 | revoke_by_ms u64 |
 *               is paused u8 | in a mixed group: lp classic protocol | asked_ms u64 | is unreported u8
 *   topic       id u64 | lp name | count of partitions u32 | partitions
 *   partition   target u16 | owner u16 | owned since u32 | is being revoked u8 */
#include "wire/kafka/consumer_group.h"

#include <stdlib.h>

#include "base/mutation.h"
#include "base/status.h"

enum { LAST_EPOCH = INT32_MAX - 16 }; /* no step takes more epochs than are left after it */

#define EACH_CONSUMER(member, group) \
    for (struct consumer * (member) = (group)->members; (member) < (group)->members + (group)->member_count; (member)++)
#define EACH_TOPIC(topic, group) \
    for (struct consumer_topic * (topic) = (group)->topics; (topic) < (group)->topics + (group)->topic_count; (topic)++)
#define EACH_PARTITION_OF(partition, topic)                             \
    for (struct consumer_partition * (partition) = (topic)->partitions; \
         (partition) < (topic)->partitions + (topic)->partition_count; (partition)++)

static uint16_t index_of(const struct consumer_group *group, const struct consumer *member)
{
    return (uint16_t)(member - group->members);
}

static struct consumer *find_member(const struct consumer_group *group, struct bytes id)
{
    EACH_CONSUMER (member, group)
        if (bytes_equal(member->id, id)) return member;
    return NULL;
}

static struct consumer *find_static_member(const struct consumer_group *group, struct bytes instance_id)
{
    EACH_CONSUMER (member, group)
        if (instance_id.n != 0 && bytes_equal(member->instance_id, instance_id)) return member;
    return NULL;
}

static int compare_topics(const void *a, const void *b)
{
    uint64_t x = ((const struct consumer_topic *)a)->id, y = ((const struct consumer_topic *)b)->id;
    return (x > y) - (x < y);
}

size_t consumer_topics_sort(struct consumer_topic *topics, size_t count)
{
    size_t kept = 0;
    if (count != 0) qsort(topics, count, sizeof *topics, compare_topics);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || topics[kept - 1].id != topics[i].id) topics[kept++] = topics[i];
    return kept;
}

static struct consumer_topic *find_topic(const struct consumer_group *group, uint64_t id)
{
    return bsearch(&(struct consumer_topic){id}, group->topics, group->topic_count, sizeof *group->topics,
                   compare_topics);
}

/* The topic is as a client has named it. */
static struct consumer_partition *find_partition(const struct consumer_group *group, struct kafka_uuid topic_id,
                                                 int32_t number)
{
    const struct consumer_topic *topic = topic_id.low == ~topic_id.high ? find_topic(group, topic_id.high) : NULL;
    return topic != NULL && (uint32_t)number < topic->partition_count ? &topic->partitions[number] : NULL;
}

static bool is_classic(const struct consumer *member) { return member->classic_protocol.n != 0; }

bool consumer_group_is_mixed(const struct consumer_group *group)
{
    EACH_CONSUMER (member, group)
        if (is_classic(member)) return true;
    return false;
}

/* Such a member may be reading any partition that has no owner. */
static bool has_unreported_member(const struct consumer_group *group)
{
    EACH_CONSUMER (member, group)
        if (member->is_unreported) return !MUTATION("unreported_partitions_are_granted");
    return false;
}

static void release(struct consumer_partition *partition)
{
    *partition = (struct consumer_partition){partition->target, NO_MEMBER};
}

/* ---- the target assignment ---- */

enum assignor consumer_group_assignor(const struct consumer_group *group)
{
    size_t votes[ASSIGNOR_COUNT] = {0};
    EACH_CONSUMER (member, group) votes[member->assignor]++;
    return votes[ASSIGNOR_RANGE] > votes[ASSIGNOR_UNIFORM] ? ASSIGNOR_RANGE : ASSIGNOR_UNIFORM;
}

struct ranked_member {
    struct bytes name;
    uint16_t index;
};

static int compare_ranks(const void *a, const void *b)
{
    const struct ranked_member *x = a, *y = b;
    int order = bytes_compare(x->name, y->name);
    return order != 0 ? order : x->index - y->index;
}

/* Static members are ordered by their instance ids, so that each gets the same range whenever it starts. */
static void list_subscribers(const struct consumer_group *group, struct assignor_topic *lists)
{
    struct ranked_member *ranks = ARENA_ARRAY(group->arena, struct ranked_member, group->member_count);
    EACH_CONSUMER (member, group)
        ranks[index_of(group, member)] = (struct ranked_member){
            member->instance_id.n != 0 ? member->instance_id : member->id, index_of(group, member)};
    qsort(ranks, group->member_count, sizeof *ranks, compare_ranks);
    for (const struct ranked_member *rank = ranks; rank < ranks + group->member_count; rank++) {
        for (struct reader in = reader_of(group->members[rank->index].topic_ids); reader_left(&in) != 0;) {
            const struct consumer_topic *topic = find_topic(group, reader_u64(&in));
            if (topic == NULL) continue;
            struct assignor_topic *list = &lists[topic - group->topics];
            list->subscribers = arena_grow(group->arena, list->subscribers, list->subscriber_count, sizeof(uint16_t));
            list->subscribers[list->subscriber_count++] = rank->index;
        }
    }
}

static void choose_targets(struct consumer_group *group)
{
    struct arena_mark mark = arena_mark(group->arena);
    struct assignor_topic *lists = ARENA_ARRAY(group->arena, struct assignor_topic, group->topic_count);
    list_subscribers(group, lists);
    EACH_TOPIC (topic, group) {
        struct assignor_topic *list = &lists[topic - group->topics];
        list->partition_count = topic->partition_count;
        list->targets = ARENA_ARRAY(group->arena, uint16_t, topic->partition_count);
        for (size_t i = 0; i < topic->partition_count; i++) list->targets[i] = topic->partitions[i].target;
    }
    assignor_run(consumer_group_assignor(group), lists, group->topic_count);
    EACH_TOPIC (topic, group)
        for (size_t i = 0; i < topic->partition_count; i++)
            topic->partitions[i].target = lists[topic - group->topics].targets[i];
    arena_release(group->arena, mark);
    group->epoch++;
}

/* A member that pauses reads nothing, so it need not be asked for a partition. */
static void drop_what_is_unused(struct consumer_group *group)
{
    size_t kept = 0;
    EACH_TOPIC (topic, group) {
        bool is_used = false;
        EACH_PARTITION_OF (partition, topic) {
            if (partition->owner != NO_MEMBER && group->members[partition->owner].is_paused &&
                (partition->is_being_revoked || partition->target != partition->owner))
                release(partition);
            is_used = is_used || partition->target != NO_MEMBER || partition->owner != NO_MEMBER;
        }
        if (is_used) group->topics[kept++] = *topic;
    }
    group->topic_count = kept;
}

static bool is_overdue_consumer(const struct consumer_group *group, const struct consumer *member)
{
    return group->epoch >= LAST_EPOCH || (member->revoke_by_ms != 0 && group->now_ms >= member->revoke_by_ms) ||
           group->now_ms >= member->seen_ms + member->session_timeout_ms + member->session_timeout_ms / 3;
}

/* Removes the members whose time is up, and `leaver`, which may be NULL. Once the epochs run out, all must join again. */
static void remove_members(struct consumer_group *group, const struct consumer *leaver)
{
    uint16_t new_index[GROUP_MEMBERS_MAX], kept = 0;
    EACH_CONSUMER (member, group) {
        bool stays = member != leaver && !is_overdue_consumer(group, member);
        new_index[index_of(group, member)] = stays ? kept : NO_MEMBER;
        if (stays) group->members[kept++] = *member;
    }
    if (kept == 0 && group->epoch >= LAST_EPOCH) group->epoch = 0;
    if (kept == group->member_count) return;
    group->member_count = kept;
    EACH_TOPIC (topic, group)
        EACH_PARTITION_OF (partition, topic) {
            if (partition->target != NO_MEMBER) partition->target = new_index[partition->target];
            if (partition->owner != NO_MEMBER) partition->owner = new_index[partition->owner];
            if (partition->owner == NO_MEMBER) release(partition);
        }
    choose_targets(group);
    drop_what_is_unused(group);
}

/* ---- the stored value ---- */

static bool is_consistent_partition(const struct consumer_group *group, const struct consumer_partition *partition)
{
    if (partition->target != NO_MEMBER && partition->target >= group->member_count) return false;
    if (partition->owner == NO_MEMBER) return !partition->is_being_revoked;
    if (partition->owner >= group->member_count) return false;
    const struct consumer *owner = &group->members[partition->owner];
    return partition->owned_since <= owner->epoch && (!partition->is_being_revoked || owner->revoke_by_ms != 0);
}

static bool is_consistent(const struct consumer_group *group)
{
    bool holds = group->epoch >= 0;
    EACH_CONSUMER (member, group)
        holds = holds && member->assignor < ASSIGNOR_COUNT && 0 < member->previous_epoch &&
                member->previous_epoch <= member->epoch && member->epoch <= group->epoch &&
                (is_classic(member) ? !member->is_paused : !member->is_unreported);
    EACH_TOPIC (topic, group) {
        holds = holds && (topic == group->topics || topic[-1].id < topic->id);
        EACH_PARTITION_OF (partition, topic) holds = holds && is_consistent_partition(group, partition);
    }
    return holds;
}

struct consumer_group *consumer_group_new(struct arena *arena, int32_t epoch, uint64_t now_ms)
{
    struct consumer_group group = {arena, now_ms, epoch >= 0 && epoch < LAST_EPOCH ? epoch : 0,
                                   ARENA_NEW(arena, struct consumer),
                                   .topics = ARENA_NEW(arena, struct consumer_topic)};
    return arena_copy(arena, &group, sizeof group);
}

static void decode_member(struct reader *in, bool is_mixed, struct consumer *member)
{
    member->id = reader_lp(in);
    member->instance_id = reader_lp(in);
    member->rack = reader_lp(in);
    member->client_id = reader_lp(in);
    member->host = reader_lp(in);
    member->subscription.names = reader_lp(in);
    member->subscription.pattern = reader_lp(in);
    member->topic_ids = reader_lp(in);
    member->assignor = (enum assignor)reader_u8(in);
    member->epoch = (int32_t)reader_u32(in);
    member->previous_epoch = (int32_t)reader_u32(in);
    member->session_timeout_ms = reader_u32(in);
    member->rebalance_timeout_ms = reader_u32(in);
    member->seen_ms = reader_u64(in);
    member->revoke_by_ms = reader_u64(in);
    member->is_paused = reader_u8(in) != 0;
    member->classic_protocol = is_mixed ? reader_lp(in) : BYTES_LIT("");
    member->asked_ms = is_mixed ? reader_u64(in) : 0;
    member->is_unreported = is_mixed && reader_u8(in) != 0;
}

static void encode_member(const struct consumer *member, bool is_mixed, struct buf *out)
{
    buf_put_lp(out, member->id);
    buf_put_lp(out, member->instance_id);
    buf_put_lp(out, member->rack);
    buf_put_lp(out, member->client_id);
    buf_put_lp(out, member->host);
    buf_put_lp(out, member->subscription.names);
    buf_put_lp(out, member->subscription.pattern);
    buf_put_lp(out, member->topic_ids);
    buf_put_u8(out, (uint8_t)member->assignor);
    buf_put_u32(out, (uint32_t)member->epoch);
    buf_put_u32(out, (uint32_t)member->previous_epoch);
    buf_put_u32(out, member->session_timeout_ms);
    buf_put_u32(out, member->rebalance_timeout_ms);
    buf_put_u64(out, member->seen_ms);
    buf_put_u64(out, member->revoke_by_ms);
    buf_put_u8(out, member->is_paused);
    if (!is_mixed) return;
    buf_put_lp(out, member->classic_protocol);
    buf_put_u64(out, member->asked_ms);
    buf_put_u8(out, member->is_unreported);
}

bool consumer_group_decode(struct arena *arena, struct bytes stored, bool is_mixed, uint64_t now_ms,
                           struct consumer_group *out)
{
    struct reader in = reader_of(stored);
    size_t partitions_left = GROUP_PARTITIONS_MAX;
    *out = *consumer_group_new(arena, 0, now_ms);
    out->epoch = (int32_t)reader_u32(&in);
    size_t member_count = reader_u16(&in);
    if (member_count > GROUP_MEMBERS_MAX) return false;
    while (out->member_count < member_count) {
        out->members = arena_grow(arena, out->members, out->member_count, sizeof *out->members);
        decode_member(&in, is_mixed, &out->members[out->member_count++]);
    }
    while (reader_left(&in) != 0) {
        struct consumer_topic topic = {reader_u64(&in)};
        topic.name = reader_lp(&in);
        topic.partition_count = reader_u32(&in);
        if (topic.partition_count > partitions_left) return false;
        partitions_left -= topic.partition_count;
        topic.partitions = ARENA_ARRAY(arena, struct consumer_partition, topic.partition_count);
        EACH_PARTITION_OF (partition, &topic) {
            partition->target = reader_u16(&in);
            partition->owner = reader_u16(&in);
            partition->owned_since = (int32_t)reader_u32(&in);
            partition->is_being_revoked = reader_u8(&in) != 0;
        }
        out->topics = arena_grow(arena, out->topics, out->topic_count, sizeof topic);
        out->topics[out->topic_count++] = topic;
    }
    if (!reader_done(&in) || !is_consistent(out)) return false;
    remove_members(out, NULL);
    return true;
}

void consumer_group_encode(const struct consumer_group *group, struct buf *out)
{
    ASSERT(is_consistent(group));
    buf_put_u32(out, (uint32_t)group->epoch);
    buf_put_u16(out, (uint16_t)group->member_count);
    bool is_mixed = consumer_group_is_mixed(group);
    EACH_CONSUMER (member, group) encode_member(member, is_mixed, out);
    EACH_TOPIC (topic, group) {
        buf_put_u64(out, topic->id);
        buf_put_lp(out, topic->name);
        buf_put_u32(out, topic->partition_count);
        EACH_PARTITION_OF (partition, topic) {
            buf_put_u16(out, partition->target);
            buf_put_u16(out, partition->owner);
            buf_put_u32(out, (uint32_t)partition->owned_since);
            buf_put_u8(out, partition->is_being_revoked);
        }
    }
}

/* ---- describing ---- */

const char *consumer_group_state_name(const struct consumer_group *group)
{
    EACH_TOPIC (topic, group)
        EACH_PARTITION_OF (partition, topic)
            if (partition->owner != partition->target || partition->is_being_revoked) return "Reconciling";
    if (has_unreported_member(group)) return "Reconciling";
    return group->member_count != 0 ? "Stable" : "Empty";
}

bool consumer_group_has_topic(const struct consumer_group *group, struct bytes name)
{
    EACH_TOPIC (topic, group)
        if (bytes_equal(topic->name, name)) return true;
    return has_unreported_member(group);
}

/* Partitions must be added topic by topic. */
static void add_to_assignment(struct arena *arena, struct kafka_array *assignment, const struct consumer_topic *topic,
                              const struct consumer_partition *partition)
{
    struct kafka_topic *last = assignment->count != 0 ? (struct kafka_topic *)assignment->items + assignment->count - 1
                                                      : NULL;
    if (last == NULL || last->id.high != topic->id) {
        last = KAFKA_ADD(kafka_topic, arena, *assignment);
        last->id = kafka_topic_uuid(topic->id);
        last->name = topic->name;
    }
    KAFKA_ADD(kafka_number, arena, last->partition_numbers)->value = (int32_t)(partition - topic->partitions);
}

static struct bytes null_if_empty(struct bytes text) { return text.n != 0 ? text : (struct bytes){0}; }

struct kafka_array consumer_group_describe(const struct consumer_group *group)
{
    struct kafka_member *all = ARENA_ARRAY(group->arena, struct kafka_member, group->member_count);
    EACH_CONSUMER (member, group) {
        struct kafka_member *shown = &all[index_of(group, member)];
        *shown = (struct kafka_member){member->id,
                                       null_if_empty(member->instance_id),
                                       member->client_id,
                                       member->host,
                                       .epoch = member->is_paused ? CONSUMER_PAUSES : member->epoch,
                                       .rack = null_if_empty(member->rack),
                                       .pattern = null_if_empty(member->subscription.pattern),
                                       .type = (int8_t)!is_classic(member)};
        for (struct reader in = reader_of(member->subscription.names); reader_left(&in) != 0;)
            KAFKA_ADD(kafka_name, group->arena, shown->names)->name = reader_lp(&in);
    }
    EACH_TOPIC (topic, group)
        EACH_PARTITION_OF (partition, topic) {
            if (partition->owner != NO_MEMBER && !partition->is_being_revoked)
                add_to_assignment(group->arena, &all[partition->owner].topics, topic, partition);
            if (partition->target != NO_MEMBER)
                add_to_assignment(group->arena, &all[partition->target].target_topics, topic, partition);
        }
    return (struct kafka_array){all, (uint32_t)group->member_count};
}

/* ---- what a heartbeat says of its sender ---- */

static const char *fault_of(const struct kafka_message *request)
{
    bool joins = request->generation == CONSUMER_JOINS;
    if (request->generation < CONSUMER_PAUSES) return "the member's epoch is below -2";
    if (request->member_id.n == 0 && (!joins || request->version >= 1)) return "the member's id is empty";
    if (request->instance_id.p != NULL && request->instance_id.n == 0) return "the instance id is empty";
    if (MAX(request->member_id.n, MAX(request->instance_id.n, request->rack.n)) > MEMBER_NAME_BYTES_MAX)
        return "a member's id, instance id and rack have at most 255 bytes each";
    if (request->generation == CONSUMER_PAUSES && request->instance_id.n == 0)
        return "only a member with an instance id can leave with the epoch -2";
    if (request->rebalance_timeout_ms < (joins ? 0 : -1)) return "the rebalance timeout is missing or negative";
    if (request->names.count > SUBSCRIBED_NAMES_MAX) return "a member subscribes to at most 10000 names";
    if (joins && request->names.is_null && request->pattern.p == NULL)
        return "a member that joins must subscribe to topics or to a regular expression";
    return joins && request->topics.count != 0 ? "a member that joins can't own partitions" : NULL;
}

enum kafka_error consumer_heartbeat_check(const struct kafka_message *request, const char **out_why)
{
    *out_why = fault_of(request);
    if (*out_why != NULL) return KAFKA_INVALID_REQUEST;
    if (request->assignor.p == NULL || assignor_named(request->assignor) != ASSIGNOR_NONE) return KAFKA_OK;
    *out_why = "the assignors are uniform and range";
    return KAFKA_UNSUPPORTED_ASSIGNOR;
}

/* What a heartbeat leaves out stays as it is, unless the member joins. `member` may be NULL then. */
static struct consumer_subscription subscription_after(struct arena *arena, const struct consumer *member,
                                                       const struct kafka_message *request)
{
    struct consumer_subscription subscription = {0};
    struct buf names = {0};
    if (request->generation != CONSUMER_JOINS) subscription = member->subscription;
    if (request->pattern.p != NULL) subscription.pattern = request->pattern;
    if (request->names.is_null) return subscription;
    KAFKA_EACH (kafka_name, name, request->names)
        if (name->name.n != 0) buf_put_lp(&names, name->name);
    subscription.names = names.n != 0 ? bytes_of(arena_copy(arena, names.p, names.n), names.n) : BYTES_LIT("");
    buf_deinit(&names);
    return subscription;
}

static bool is_due_to_be_noted(const struct consumer_group *group, const struct consumer *member)
{
    return group->now_ms >= member->seen_ms + member->session_timeout_ms / 3;
}

/* A pattern is matched against all topics, which is too much work for every heartbeat. */
bool consumer_group_needs_topics(const struct consumer_group *group, struct arena *arena,
                                 const struct kafka_message *request, struct consumer_subscription *out)
{
    const struct consumer *member = group != NULL ? find_member(group, request->member_id) : NULL;
    if (request->generation < CONSUMER_JOINS || (request->generation > CONSUMER_JOINS && member == NULL)) return false;
    *out = subscription_after(arena, member, request);
    return request->generation == CONSUMER_JOINS || out->pattern.n == 0 || request->pattern.p != NULL ||
           !request->names.is_null || is_due_to_be_noted(group, member);
}

static bool has_room_for_topics(const struct consumer_group *group, const struct consumer_heartbeat *heartbeat)
{
    size_t count = 0;
    EACH_TOPIC (topic, group) count += topic->partition_count;
    for (size_t i = 0; i < heartbeat->topic_count; i++) {
        const struct consumer_topic *known = find_topic(group, heartbeat->topics[i].id);
        uint32_t known_count = known != NULL ? known->partition_count : 0;
        count += MAX(heartbeat->topics[i].partition_count, known_count) - known_count;
    }
    return count <= GROUP_PARTITIONS_MAX;
}

static bool add_partitions(struct arena *arena, struct consumer_topic *topic, uint32_t count)
{
    if (count <= topic->partition_count) return false; /* a topic never shrinks, so this count is an old one */
    struct consumer_partition *all = ARENA_ARRAY(arena, struct consumer_partition, count);
    for (uint32_t i = 0; i < count; i++)
        all[i] = i < topic->partition_count ? topic->partitions[i] : (struct consumer_partition){NO_MEMBER, NO_MEMBER};
    topic->partitions = all;
    topic->partition_count = count;
    return true;
}

/* Returns whether the targets must be chosen again. */
static bool note_topics(struct consumer_group *group, struct consumer *member,
                        const struct consumer_heartbeat *heartbeat)
{
    struct consumer_topic *all = ARENA_ARRAY(group->arena, struct consumer_topic,
                                             group->topic_count + heartbeat->topic_count);
    uint8_t *ids = arena_alloc(group->arena, heartbeat->topic_count * sizeof(uint64_t));
    const struct consumer_topic *known = group->topics, *known_end = known + group->topic_count;
    size_t count = 0;
    bool has_grown = false;
    for (size_t i = 0; i < heartbeat->topic_count; i++) {
        const struct consumer_topic *found = &heartbeat->topics[i];
        ASSERT(i == 0 || found[-1].id < found->id);
        while (known < known_end && known->id < found->id) all[count++] = *known++;
        all[count] = known < known_end && known->id == found->id ? *known++
                                                                 : (struct consumer_topic){found->id, found->name};
        has_grown |= add_partitions(group->arena, &all[count++], found->partition_count);
        put_u64(ids + i * sizeof(uint64_t), found->id);
    }
    while (known < known_end) all[count++] = *known++;
    group->topics = all;
    group->topic_count = count;
    struct bytes old_ids = member->topic_ids;
    member->topic_ids = bytes_of(ids, heartbeat->topic_count * sizeof(uint64_t));
    return has_grown || !bytes_equal(old_ids, member->topic_ids);
}

static void note_heartbeat(struct consumer_group *group, struct consumer *member,
                           const struct consumer_heartbeat *heartbeat)
{
    const struct kafka_message *request = heartbeat->request;
    bool joins = request->generation == CONSUMER_JOINS;
    enum assignor old_assignor = consumer_group_assignor(group);
    if (joins) {
        member->client_id = bytes_of(request->client_id.p, MIN(request->client_id.n, (size_t)MEMBER_NAME_BYTES_MAX));
        member->host = heartbeat->host;
    }
    if (joins || request->rack.p != NULL) member->rack = request->rack;
    if (joins || request->assignor.p != NULL) member->assignor = assignor_named(request->assignor);
    if (request->rebalance_timeout_ms >= 0) member->rebalance_timeout_ms = (uint32_t)request->rebalance_timeout_ms;
    if (joins || is_due_to_be_noted(group, member) || member->session_timeout_ms != heartbeat->session_timeout_ms)
        member->seen_ms = group->now_ms;
    member->session_timeout_ms = heartbeat->session_timeout_ms;
    member->subscription = subscription_after(group->arena, member, request);
    bool has_other_topics = heartbeat->has_topics && note_topics(group, member, heartbeat);
    if (has_other_topics || consumer_group_assignor(group) != old_assignor) choose_targets(group);
}

/* ---- moving partitions ---- */

static bool confirms_revocation(const struct consumer_group *group, uint16_t index, const struct kafka_message *request)
{
    if (MUTATION("revocation_is_not_awaited")) return true;
    if (request->topics.is_null) return false;
    KAFKA_EACH (kafka_topic, owned, request->topics)
        KAFKA_EACH (kafka_number, number, owned->partition_numbers) {
            const struct consumer_partition *partition = find_partition(group, owned->id, number->value);
            if (partition != NULL && partition->owner == index && partition->is_being_revoked) return false;
        }
    return true;
}

/* Each of these three returns whether it has found a partition. */
static bool end_revocation(struct consumer_group *group, struct consumer *member)
{
    bool found = false;
    EACH_TOPIC (topic, group)
        EACH_PARTITION_OF (partition, topic) {
            if (partition->owner != index_of(group, member) || !partition->is_being_revoked) continue;
            release(partition);
            found = true;
        }
    member->revoke_by_ms = 0;
    return found;
}

static bool begin_revocation(struct consumer_group *group, struct consumer *member)
{
    EACH_TOPIC (topic, group)
        EACH_PARTITION_OF (partition, topic) {
            if (partition->owner != index_of(group, member) || partition->target == partition->owner) continue;
            partition->is_being_revoked = true;
            member->revoke_by_ms = group->now_ms + MAX(member->rebalance_timeout_ms, 1u);
        }
    return member->revoke_by_ms != 0;
}

static bool grant_free_partitions(struct consumer_group *group, const struct consumer *member, int32_t epoch)
{
    bool found = false;
    if (has_unreported_member(group)) return false;
    EACH_TOPIC (topic, group)
        EACH_PARTITION_OF (partition, topic) {
            if (partition->target != index_of(group, member) || partition->owner != NO_MEMBER) continue;
            *partition = (struct consumer_partition){partition->target, partition->target, epoch};
            found = true;
        }
    return found;
}

/* A member gets no partitions while it has some to let go of. One that `is_new` has no epoch yet. */
static void reconcile(struct consumer_group *group, struct consumer *member, const struct kafka_message *request,
                      bool is_new)
{
    if (member->revoke_by_ms != 0 && !confirms_revocation(group, index_of(group, member), request)) return;
    bool has_released = end_revocation(group, member);
    bool has_moved = begin_revocation(group, member) || grant_free_partitions(group, member, group->epoch + 1);
    if (!is_new && !has_released && !has_moved) return;
    group->epoch++;
    member->previous_epoch = is_new ? group->epoch : member->epoch;
    member->epoch = group->epoch;
}

static void answer_member(const struct consumer_group *group, const struct consumer *member,
                          struct consumer_answer *out)
{
    uint16_t index = index_of(group, member);
    out->epoch = member->epoch;
    EACH_TOPIC (topic, group)
        EACH_PARTITION_OF (partition, topic) {
            if (partition->owner == index && !partition->is_being_revoked)
                add_to_assignment(group->arena, &out->topics, topic, partition);
            else if (partition->target == index) out->awaits_partitions = true;
        }
}

/* ---- heartbeats ---- */

static enum kafka_error identify_member(const struct consumer_group *group, struct bytes id, struct bytes instance_id,
                                        struct consumer **out)
{
    *out = instance_id.n != 0 ? find_static_member(group, instance_id) : find_member(group, id);
    if (*out == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    return bytes_equal((*out)->id, id) ? KAFKA_OK : KAFKA_FENCED_INSTANCE_ID;
}

/* Finds the member that the joiner is, or whose place it takes. NULL: it needs a new place. */
static enum kafka_error find_place(const struct consumer_group *group, const struct kafka_message *request,
                                   struct consumer **out, const char **out_why)
{
    struct consumer *namesake = find_member(group, request->member_id);
    *out = namesake != NULL ? namesake : find_static_member(group, request->instance_id);
    if (namesake != NULL && (!bytes_equal(namesake->instance_id, request->instance_id) || is_classic(namesake))) {
        *out_why = "a member with this id has another instance id, or uses the classic protocol";
        return KAFKA_INVALID_REQUEST;
    }
    /* A static member of the classic protocol says nothing when it stops. */
    if (namesake == NULL && *out != NULL && !(*out)->is_paused && !is_classic(*out) &&
        !MUTATION("static_member_is_displaced")) {
        *out_why = "a member with this instance id has neither left nor timed out";
        return KAFKA_UNRELEASED_INSTANCE_ID;
    }
    if (*out != NULL || group->member_count < GROUP_MEMBERS_MAX) return KAFKA_OK;
    *out_why = "a group has at most 1000 members";
    return KAFKA_GROUP_MAX_SIZE_REACHED;
}

static enum kafka_error find_sender(const struct consumer_group *group, const struct kafka_message *request,
                                    struct consumer **out, const char **out_why)
{
    if (request->generation == CONSUMER_JOINS) return find_place(group, request, out, out_why);
    enum kafka_error error = identify_member(group, request->member_id, request->instance_id, out);
    if (error == KAFKA_OK && is_classic(*out)) return KAFKA_UNKNOWN_MEMBER_ID;
    if (error != KAFKA_OK || request->generation < CONSUMER_JOINS) return error;
    bool is_recent = request->generation == (*out)->epoch || request->generation == (*out)->previous_epoch;
    return is_recent && !(*out)->is_paused ? KAFKA_OK : KAFKA_FENCED_MEMBER_EPOCH;
}

static void take_leave(struct consumer_group *group, struct consumer *member, int32_t how)
{
    if (how == CONSUMER_LEAVES) {
        remove_members(group, member);
    } else if (!member->is_paused) {
        member->is_paused = true;
        member->seen_ms = group->now_ms;
        member->revoke_by_ms = 0;
        drop_what_is_unused(group);
    }
}

static struct consumer *add_member(struct consumer_group *group, struct bytes instance_id)
{
    group->members = arena_grow(group->arena, group->members, group->member_count, sizeof *group->members);
    group->members[group->member_count] = (struct consumer){.instance_id = instance_id};
    return &group->members[group->member_count++];
}

enum kafka_error consumer_group_heartbeat(struct consumer_group *group, const struct consumer_heartbeat *heartbeat,
                                          struct consumer_answer *out)
{
    const struct kafka_message *request = heartbeat->request;
    struct consumer *member;
    ASSERT(request->member_id.n != 0);
    *out = (struct consumer_answer){.epoch = request->generation};
    enum kafka_error error = find_sender(group, request, &member, &out->why);
    if (error != KAFKA_OK) return error;
    if (request->generation < CONSUMER_JOINS) {
        take_leave(group, member, request->generation);
        return KAFKA_OK;
    }
    if (!has_room_for_topics(group, heartbeat)) {
        out->why = "the topics of a group have at most 65536 partitions in all";
        return KAFKA_GROUP_MAX_SIZE_REACHED;
    }
    if (member == NULL) member = add_member(group, request->instance_id);
    if (is_classic(member)) { /* the joiner takes its place */
        end_revocation(group, member);
        member->classic_protocol = BYTES_LIT("");
        member->is_unreported = false;
    }
    bool is_new = member->is_paused || !bytes_equal(member->id, request->member_id);
    member->id = request->member_id;
    member->is_paused = false;
    note_heartbeat(group, member, heartbeat);
    if (is_new || request->generation == member->epoch || MUTATION("late_heartbeat_confirms_revocation"))
        reconcile(group, member, request, is_new);
    drop_what_is_unused(group);
    answer_member(group, member, out);
    return KAFKA_OK;
}

/* ---- members of the classic protocol ---- */

void consumer_group_adopt(struct consumer_group *group, struct consumer member)
{
    ASSERT(is_classic(&member) && group->epoch > 0);
    member.assignor = assignor_named(member.classic_protocol);
    member.epoch = member.previous_epoch = group->epoch;
    member.seen_ms = group->now_ms;
    member.revoke_by_ms = group->now_ms + MAX(member.rebalance_timeout_ms, 1u);
    member.is_unreported = true;
    *add_member(group, member.instance_id) = member;
}

enum kafka_error consumer_group_find_classic(const struct consumer_group *group, struct bytes id,
                                             struct bytes instance_id, struct consumer **out)
{
    enum kafka_error error = identify_member(group, id, instance_id, out);
    return error == KAFKA_OK && !is_classic(*out) ? KAFKA_UNKNOWN_MEMBER_ID : error;
}

void consumer_group_remove(struct consumer_group *group, const struct consumer *member)
{
    remove_members(group, member);
}

struct kafka_array consumer_group_assignment(const struct consumer_group *group, const struct consumer *member)
{
    struct consumer_answer answer = {0};
    answer_member(group, member, &answer);
    return answer.topics;
}

static int compare_names(const void *a, const void *b)
{
    return bytes_compare(((const struct kafka_topic *)a)->name, ((const struct kafka_topic *)b)->name);
}

/* By joining, a member says that it has let go of all but these partitions. Only the first report of one that was adopted can add any. */
static void keep_only(struct consumer_group *group, const struct consumer *member, struct kafka_array kept)
{
    uint16_t index = index_of(group, member);
    if (kept.count != 0) qsort(kept.items, kept.count, sizeof(struct kafka_topic), compare_names);
    EACH_TOPIC (topic, group) {
        const struct kafka_topic *named = kept.count == 0 ? NULL
                                                          : bsearch(&(struct kafka_topic){topic->name}, kept.items,
                                                                    kept.count, sizeof *named, compare_names);
        bool *is_kept = ARENA_ARRAY(group->arena, bool, topic->partition_count);
        struct kafka_array numbers = named != NULL ? named->partition_numbers : (struct kafka_array){0};
        KAFKA_EACH (kafka_number, number, numbers)
            if ((uint32_t)number->value < topic->partition_count) is_kept[number->value] = true;
        EACH_PARTITION_OF (partition, topic) {
            if (!is_kept[partition - topic->partitions]) {
                if (partition->owner == index) release(partition);
            } else if (member->is_unreported && partition->owner == NO_MEMBER) {
                *partition = (struct consumer_partition){index, index, member->epoch};
            }
        }
    }
}

static enum kafka_error find_classic_place(const struct consumer_group *group, const struct kafka_message *request,
                                           bool is_new, struct consumer **out)
{
    const char *why;
    return is_new ? find_place(group, request, out, &why)
                  : consumer_group_find_classic(group, request->member_id, request->instance_id, out);
}

enum kafka_error consumer_group_join_classic(struct consumer_group *group, const struct consumer_heartbeat *heartbeat,
                                             bool is_new, uint64_t asked_ms, const struct consumer **out)
{
    const struct kafka_message *request = heartbeat->request;
    struct consumer *member;
    enum kafka_error error = find_classic_place(group, request, is_new, &member);
    if (error != KAFKA_OK) return error;
    if (member != NULL && asked_ms < member->asked_ms) return KAFKA_COORDINATOR_NOT_AVAILABLE; /* see group_join */
    if (!has_room_for_topics(group, heartbeat)) return KAFKA_GROUP_MAX_SIZE_REACHED;
    if (member == NULL) member = add_member(group, request->instance_id);
    member->id = request->member_id;
    member->classic_protocol = request->assignor;
    member->asked_ms = asked_ms;
    member->is_paused = false;
    note_heartbeat(group, member, heartbeat);
    keep_only(group, member, is_new ? (struct kafka_array){0} : request->topics);
    if (member->is_unreported) choose_targets(group);
    member->is_unreported = false;

    /* It gets free partitions while it lets go of others, because each round takes it a heartbeat. */
    uint64_t revoke_by_ms = member->revoke_by_ms;
    bool was_revoking = false;
    member->revoke_by_ms = 0;
    EACH_TOPIC (topic, group)
        EACH_PARTITION_OF (partition, topic) {
            if (partition->owner != index_of(group, member)) continue;
            partition->is_being_revoked = partition->is_being_revoked && partition->target != partition->owner;
            was_revoking |= partition->is_being_revoked;
        }
    if (begin_revocation(group, member) && was_revoking) member->revoke_by_ms = revoke_by_ms;
    member->epoch = member->previous_epoch = ++group->epoch;
    grant_free_partitions(group, member, member->epoch);
    drop_what_is_unused(group);
    *out = member;
    return KAFKA_OK;
}

bool consumer_group_hear_classic(struct consumer_group *group, struct consumer *member,
                                 const struct consumer_heartbeat *heartbeat)
{
    struct consumer_heartbeat fitting = *heartbeat;
    fitting.has_topics = has_room_for_topics(group, heartbeat);
    note_heartbeat(group, member, &fitting);
    drop_what_is_unused(group);
    uint16_t index = index_of(group, member);
    bool must_let_go = member->revoke_by_ms != 0, may_take = false;
    EACH_TOPIC (topic, group)
        EACH_PARTITION_OF (partition, topic) {
            must_let_go |= partition->owner == index && partition->target != index;
            may_take |= partition->owner == NO_MEMBER && partition->target == index;
        }
    if (must_let_go && member->revoke_by_ms == 0)
        member->revoke_by_ms = group->now_ms + MAX(member->rebalance_timeout_ms, 1u);
    return must_let_go || (may_take && !has_unreported_member(group));
}

/* ---- offsets ---- */

static bool has_owned_all_since(const struct consumer_group *group, const struct consumer *member,
                                const struct kafka_message *request)
{
    KAFKA_EACH (kafka_topic, topic, request->topics)
        KAFKA_EACH (kafka_partition, committed, topic->partitions) {
            if (committed->error != KAFKA_OK) continue;
            const struct consumer_partition *partition = find_partition(group, topic->id, committed->index);
            if (partition == NULL || partition->owner != index_of(group, member)) return false;
            if (partition->owned_since > request->generation && !MUTATION("commit_of_earlier_ownership_counts"))
                return false;
        }
    return true;
}

enum kafka_error consumer_group_check_commit(const struct consumer_group *group, const struct kafka_message *request)
{
    struct consumer *member;
    enum kafka_error error = identify_member(group, request->member_id, request->instance_id, &member);
    if (error != KAFKA_OK) return error;
    if (!member->is_paused && request->generation == member->epoch) return KAFKA_OK;
    if (!member->is_paused && request->generation < member->epoch && has_owned_all_since(group, member, request))
        return KAFKA_OK;
    bool knows_epochs = request->call == KAFKA_OFFSET_COMMIT && request->version >= 9 && !is_classic(member);
    return knows_epochs ? KAFKA_STALE_MEMBER_EPOCH : KAFKA_ILLEGAL_GENERATION;
}

enum kafka_error consumer_group_check_fetch(const struct consumer_group *group, struct bytes member_id, int32_t epoch)
{
    const struct consumer *member = find_member(group, member_id);
    if (member == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    return epoch == member->epoch && !member->is_paused ? KAFKA_OK : KAFKA_STALE_MEMBER_EPOCH;
}
