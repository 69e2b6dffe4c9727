/* kafka_consumer_groups.c - the calls of the consumer protocol: finds a member's topics, and stores what consumer_group.c decides.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each member's own heartbeats look up the topics that it subscribes to. So the group learns of new topics and partitions without a
 * timer, and a member is assigned only the topics that its user may read. */
#include "router/gate/gate.h"
#include "wire/kafka/kafka_internal.h"
#include "wire/kafka/topic_pattern.h"

enum {
    HEARTBEATS_PER_SESSION = 9,
    /* The shorter interval is also that of a member which awaits partitions. librdkafka waits no longer than the interval for an answer. */
    INTERVAL_MIN_MS = 1000,
    INTERVAL_MAX_MS = 5000,
};

/* ---- the topics of a subscription ---- */

struct topic_search {
    struct kafka_request *request;
    struct topic_pattern *pattern;
    enum status matching;
    struct consumer_topic *found;
    size_t count;
};

static void add_found(struct topic_search *search, const struct topic *topic)
{
    search->found = arena_grow(&search->request->arena, search->found, search->count, sizeof *search->found);
    search->found[search->count++] = (struct consumer_topic){
        topic->id, kafka_copy(search->request, bytes_str(topic->name)), topic->partition_count};
}

/* A topic may be created later, so one that does not exist is no error. One whose grant has been revoked is left out too. */
static enum status find_named(struct topic_search *search, struct bytes names)
{
    struct kafka_request *request = search->request;
    for (struct reader in = reader_of(names); reader_left(&in) != 0;) {
        struct topic topic;
        if (!kafka_go_on(request)) return ST_STOPPED;
        enum status st = topic_open(request->session, reader_lp(&in), MAY_READ, &topic, &request->err);
        if (st == ST_OK) add_found(search, &topic);
        else if (st != ST_NOT_FOUND && st != ST_INVALID && st != ST_DENIED) return st;
    }
    return ST_OK;
}

int16_t kafka_find_named_topics(struct kafka_request *request, struct bytes names, struct found_topics *out)
{
    struct topic_search search = {request};
    enum status st = find_named(&search, names);
    *out = (struct found_topics){search.found, consumer_topics_sort(search.found, search.count)};
    return kafka_group_error(st);
}

static bool add_if_matching(void *ctx, const struct topic *topic)
{
    struct topic_search *search = ctx;
    bool matches = false;
    search->matching = topic_pattern_match(search->pattern, bytes_str(topic->name), &matches, &search->request->err);
    if (matches) add_found(search, topic);
    if (!kafka_go_on(search->request)) search->matching = ST_STOPPED;
    return search->matching == ST_OK;
}

static enum status find_matching(struct topic_search *search, struct bytes pattern)
{
    struct kafka_request *request = search->request;
    enum status st = topic_pattern_compile(&request->arena, pattern, &search->pattern, &request->err);
    if (st == ST_OK) st = topic_each(request->session, add_if_matching, search, &request->err);
    return st == ST_OK ? search->matching : st;
}

static int16_t find_topics(struct kafka_request *request, struct consumer_heartbeat *heartbeat)
{
    struct topic_search search = {request};
    struct consumer_subscription subscription;
    struct group group = {0};
    int16_t error = kafka_read_group(request, request->message.group_id, &group);
    if (error != KAFKA_OK) return error;
    if (!consumer_group_needs_topics(group.consumers, &request->arena, &request->message, &subscription))
        return KAFKA_OK;
    enum status st = find_named(&search, subscription.names);
    if (st == ST_OK && subscription.pattern.n != 0) st = find_matching(&search, subscription.pattern);
    if (st == ST_INVALID) {
        request->message.error_text = kafka_error_text(request);
        return KAFKA_INVALID_REGULAR_EXPRESSION;
    }
    heartbeat->has_topics = true;
    heartbeat->topics = search.found;
    heartbeat->topic_count = consumer_topics_sort(search.found, search.count);
    return kafka_group_error(st);
}

/* ---- ConsumerGroupHeartbeat ---- */

bool kafka_may_mix_groups(const struct kafka_request *request)
{
    return gate_cluster_version(data_gate(request->server->data)) >= FEATURE_MIXED_GROUPS;
}

static int16_t admit_heartbeat(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    const struct gate *gate = data_gate(request->server->data);
    const char *why;
    int16_t error = kafka_authorize_group(request, message->group_id, MAY_READ);
    if (error != KAFKA_OK) return error;
    if (gate_catalog(gate) == NULL) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    error = (int16_t)consumer_heartbeat_check(message, &why);
    if (error != KAFKA_OK) {
        message->error_text = bytes_str(why);
        return error;
    }
    KAFKA_EACH (kafka_name, topic, message->names) {
        if (!kafka_go_on(request)) return KAFKA_NOT_COORDINATOR;
        if (topic_authorize(request->session, topic->name, MAY_READ, &request->err) != ST_DENIED) continue;
        message->error_text = kafka_error_text(request);
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    return KAFKA_OK;
}

struct heartbeat_call {
    struct consumer_heartbeat heartbeat;
    struct consumer_answer answer;
};

static enum kafka_error take_heartbeat(struct group *group, void *ctx)
{
    struct heartbeat_call *call = ctx;
    return group_consumer_heartbeat(group, &call->heartbeat, &call->answer);
}

void kafka_consumer_group_heartbeat(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    struct group_joiner joiner = kafka_joiner(request);
    uint32_t session_timeout_ms = request->server->of_default->session_timeout_ms;
    struct heartbeat_call call = {
        {message, joiner.host, session_timeout_ms, .may_convert = kafka_may_mix_groups(request)}};
    message->error = admit_heartbeat(request);
    if (message->member_id.n == 0) message->member_id = joiner.new_id;
    if (message->error == KAFKA_OK) message->error = find_topics(request, &call.heartbeat);
    if (message->error == KAFKA_OK)
        message->error = kafka_call_group(
            &(struct group_call){request, message->group_id, MAY_READ, take_heartbeat, .ctx = &call});
    if (message->error != KAFKA_OK) {
        if (call.answer.why != NULL) message->error_text = bytes_str(call.answer.why);
        message->member_id = (struct bytes){0};
        message->generation = 0;
        return;
    }
    int32_t interval_ms = (int32_t)MIN(session_timeout_ms / HEARTBEATS_PER_SESSION, (uint32_t)INTERVAL_MAX_MS);
    message->heartbeat_interval_ms = call.answer.awaits_partitions ? INTERVAL_MIN_MS
                                                                   : MAX(interval_ms, INTERVAL_MIN_MS);
    message->generation = call.answer.epoch;
    message->has_assignment = call.answer.epoch > CONSUMER_JOINS;
    message->topics = call.answer.topics;
}

/* ---- describing ---- */

/* A pattern's topics are named by the group, not by a member, so their names are shown only to those who may read them. */
static int16_t authorize_topics(struct kafka_request *request, const struct consumer_group *group)
{
    for (size_t i = 0; i < group->topic_count; i++)
        if (topic_authorize(request->session, group->topics[i].name, MAY_READ, &request->err) == ST_DENIED)
            return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return KAFKA_OK;
}

/* For a classic group, clients go on to DescribeGroups after GROUP_ID_NOT_FOUND. */
static int16_t describe_consumers(struct kafka_request *request, struct kafka_group *asked)
{
    struct group group = {0};
    int16_t error = kafka_read_group(request, asked->id, &group);
    if (error != KAFKA_OK) return error;
    if (group.consumers == NULL) {
        asked->error_text = bytes_str(group.state == GROUP_ABSENT ? "the group does not exist"
                                                                  : "the group uses the classic protocol");
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    error = authorize_topics(request, group.consumers);
    if (error != KAFKA_OK) {
        asked->error_text = BYTES_LIT("the group has topics that the user may not read");
        return error;
    }
    asked->state = bytes_str(group_state_name(&group));
    asked->epoch = group.consumers->epoch;
    asked->protocol = bytes_str(assignor_name(consumer_group_assignor(group.consumers)));
    asked->members = consumer_group_describe(group.consumers);
    return KAFKA_OK;
}

void kafka_consumer_group_describe(struct kafka_request *request)
{
    KAFKA_EACH (kafka_group, asked, request->message.groups) {
        if (!kafka_go_on(request)) return;
        asked->error = describe_consumers(request, asked);
        asked->operations = kafka_operations(request, ON_CONSUMER_GROUP, asked->id,
                                             request->message.wants_operations && asked->error == KAFKA_OK);
    }
}

void kafka_describe_as_classic(struct kafka_request *request, const struct consumer_group *group,
                               struct kafka_group *out)
{
    out->error = authorize_topics(request, group);
    if (out->error != KAFKA_OK || group->member_count == 0) return;
    if (bytes_equal(out->state, BYTES_LIT("Reconciling"))) out->state = BYTES_LIT("CompletingRebalance");
    out->protocol = bytes_str(assignor_name(consumer_group_assignor(group)));
    out->members = consumer_group_describe(group);
    KAFKA_EACH (kafka_member, member, out->members) {
        member->metadata = classic_subscription_encode(&request->arena, member->names);
        member->assignment = classic_assignment_encode(&request->arena, member->topics);
    }
}
