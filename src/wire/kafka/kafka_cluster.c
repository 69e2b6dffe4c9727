/* kafka_cluster.c - how the cluster presents itself: versions, grants, brokers, leaders, sizes and coordinators.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every node serves every partition and group. A leader or coordinator is named only because clients need one, and nothing
 * breaks if nodes name different ones. */
#include "base/hash.h"
#include "base/mem.h"
#include "env/stream_origin.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "router/gate/gate_nodes.h"
#include "wire/kafka/kafka_internal.h"

enum { KEY_OF_GROUP, KEY_OF_TRANSACTION };

void kafka_api_versions(struct kafka_request *request)
{
    int16_t last;
    request->login->is_flexible |= request->message.version >= 3 || request->message.error != KAFKA_OK;
    for (int call = 0; call < KAFKA_CALL_COUNT; call++)
        if (kafka_last_version(call, &last))
            *KAFKA_ADD(kafka_versions, &request->arena,
                       request->message.versions) = (struct kafka_versions){(int16_t)call, 0, last};
}

static struct gate *gate_of(const struct kafka_request *request) { return data_gate(request->server->data); }

int32_t kafka_operations(struct kafka_request *request, enum object_type kind, struct bytes name, bool is_wanted)
{
    enum {
        READ = 1 << 3,
        WRITE = 1 << 4,
        CREATE = 1 << 5,
        DELETE = 1 << 6,
        ALTER = 1 << 7,
        DESCRIBE = 1 << 8,
        DESCRIBE_CONFIGS = 1 << 10,
        ALTER_CONFIGS = 1 << 11,
        IDEMPOTENT_WRITE = 1 << 12
    };
    static const struct {
        enum object_type kind;
        unsigned privileges;
        int32_t operations;
    } rules[] = {{ON_TOPIC, MAY_READ, READ | DESCRIBE | DESCRIBE_CONFIGS},
                 {ON_TOPIC, MAY_WRITE, WRITE | CREATE},
                 {ON_TOPIC, MAY_ADMINISTER, DELETE | ALTER | ALTER_CONFIGS},
                 {ON_CONSUMER_GROUP, MAY_READ, READ | DESCRIBE},
                 {ON_CONSUMER_GROUP, MAY_ADMINISTER, DELETE},
                 {ON_CLUSTER, 0, DESCRIBE | DESCRIBE_CONFIGS | IDEMPOTENT_WRITE},
                 {ON_CLUSTER, MAY_WRITE, CREATE}};
    if (!is_wanted) return INT32_MIN;
    struct access_object object = {kind, kind != ON_CLUSTER ? arena_string(&request->arena, name) : NULL};
    unsigned held = access_privileges(data_access(request->server->data), request->connection->principal, object);
    int32_t operations = 0;
    for (size_t i = 0; i < ARRAY_COUNT(rules); i++)
        if (rules[i].kind == kind && (held & rules[i].privileges) == rules[i].privileges)
            operations |= rules[i].operations;
    return operations;
}

/* Lists the nodes that are up. The one with the lowest id is the controller. */
void kafka_describe_cluster(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    const struct catalog *catalog = gate_catalog(gate_of(request));
    struct gate_map map;
    gate_map_for_network(gate_of(request), 0, stream_network(request->connection->stream), &map);
    message->operations = kafka_operations(request, ON_CLUSTER, BYTES_LIT(""), message->wants_cluster_operations);
    message->node_id = INT32_MAX;
    for (const struct gate_node *node = map.nodes; node < map.nodes + map.node_count; node++) {
        struct bytes host = bytes_str(node->host);
        if (!node->up && !node->self) continue;
        if (host.n > 2 && host.p[0] == '[') host = bytes_of(host.p + 1, host.n - 2);
        *KAFKA_ADD(kafka_broker, &request->arena, message->brokers) = (struct kafka_broker){
            (int32_t)node->node_id, node->port, kafka_copy(request, host)};
        message->node_id = MIN(message->node_id, (int32_t)node->node_id);
    }
    if (catalog == NULL || message->brokers.count == 0) {
        error_set(&request->err, ST_UNAVAILABLE, "this node does not know the cluster yet");
        request->reply = REPLY_CLOSE;
        return;
    }
    message->cluster_id = bytes_str(arena_printf(&request->arena, "%016llx%016llx",
                                                 (unsigned long long)get_be64(catalog->cluster_id),
                                                 (unsigned long long)get_be64(catalog->cluster_id + 8)));
}

/* ---- Metadata ---- */

static bool is_listed(const struct kafka_message *message, uint64_t node_id)
{
    KAFKA_EACH (kafka_broker, broker, message->brokers)
        if (broker->id == (int32_t)node_id) return true;
    return false;
}

/* The leader is the node that leads the Raft group which takes the appends, or soon will, as that saves a hop. */
static void describe_partition(struct kafka_request *request, const struct topic *topic, struct kafka_partition *out)
{
    struct topic_log log = {request->session, topic, (uint32_t)out->index};
    uint64_t leader = topic_spread_leader(&request->server->spread, &log);
    const struct gate_partition *place = topic_log_place(&log);
    if (place != NULL && !is_listed(&request->message, leader)) leader = place->leader_node;
    out->leader = (int32_t)(is_listed(&request->message, leader) ? leader : gate_self(gate_of(request)));
    for (size_t i = 0; place != NULL && i < place->replica_count; i++) {
        KAFKA_ADD(kafka_number, &request->arena, out->replicas)->value = (int32_t)place->replica_nodes[i];
        if (is_listed(&request->message, place->replica_nodes[i]))
            KAFKA_ADD(kafka_number, &request->arena, out->live_replicas)->value = (int32_t)place->replica_nodes[i];
    }
}

static void describe_topic(struct kafka_request *request, const struct topic *topic, struct kafka_topic *out)
{
    struct kafka_partition *partitions = ARENA_ARRAY(&request->arena, struct kafka_partition, topic->partition_count);
    topic_spread_refresh(&request->server->spread, request->session, topic);
    out->id = kafka_topic_uuid(topic->id);
    out->operations = kafka_operations(request, ON_TOPIC, out->name, request->message.wants_operations);
    out->partitions = (struct kafka_array){partitions, topic->partition_count};
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        partitions[i].index = (int32_t)i;
        describe_partition(request, topic, &partitions[i]);
    }
}

static bool list_topic(void *ctx, const struct topic *topic)
{
    struct kafka_request *request = ctx;
    struct kafka_topic *listed = KAFKA_ADD(kafka_topic, &request->arena, request->message.topics);
    listed->name = kafka_copy(request, bytes_str(topic->name));
    describe_topic(request, topic, listed);
    return kafka_go_on(request);
}

static enum status find_or_create(struct kafka_request *request, struct bytes name, struct topic *out)
{
    struct data_session *s = request->session;
    enum status st = topic_open(s, name, MAY_READ, out, &request->err);
    if (st != ST_NOT_FOUND || (request->message.version >= 4 && !request->message.creates_topics)) return st;
    if (request->server->of_default->no_auto_topics) return st;
    *out = (struct topic){.partition_count = 1};
    st = topic_create(s, name, out, &request->err);
    if (st == ST_EXISTS) return topic_open(s, name, MAY_READ, out, &request->err);
    return st == ST_DENIED ? ST_NOT_FOUND : st;
}

static int16_t find_asked(struct kafka_request *request, const struct kafka_topic *asked, struct topic *out)
{
    if (asked->error != KAFKA_OK) return asked->error;
    if (!kafka_has_id(asked))
        return kafka_topic_error(find_or_create(request, asked->name, out), KAFKA_LEADER_NOT_AVAILABLE);
    enum status st = topic_open(request->session, asked->name, MAY_READ, out, &request->err);
    if (st == ST_NOT_FOUND || (st == ST_OK && out->id != asked->id.high)) return KAFKA_UNKNOWN_TOPIC_ID;
    return kafka_topic_error(st, KAFKA_LEADER_NOT_AVAILABLE);
}

void kafka_metadata(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    kafka_describe_cluster(request);
    if (message->topics.is_null || (message->version == 0 && message->topics.count == 0)) {
        if (topic_each(request->session, list_topic, request, &request->err) != ST_OK) request->reply = REPLY_CLOSE;
        return;
    }
    kafka_name_topics(request, KAFKA_LEADER_NOT_AVAILABLE);
    KAFKA_EACH (kafka_topic, asked, message->topics) {
        struct topic topic = {0};
        if (!kafka_go_on(request)) return;
        asked->operations = INT32_MIN;
        asked->error = find_asked(request, asked, &topic);
        if (asked->error == KAFKA_OK) describe_topic(request, &topic, asked);
    }
}

/* ---- DescribeLogDirs ---- */

static bool has_replica_here(const struct kafka_request *request, const struct topic_log *log)
{
    const struct gate_partition *place = topic_log_place(log);
    for (size_t i = 0; place != NULL && i < place->replica_count; i++)
        if (place->replica_nodes[i] == gate_self(gate_of(request))) return true;
    return false;
}

/* `wanted` has an entry for each partition, or is NULL for all of them. */
static bool list_sizes(struct kafka_request *request, const struct topic *topic, const bool *wanted)
{
    struct kafka_log_dir *dir = request->message.log_dirs.items;
    struct topic_log *logs = mem_alloc(topic->partition_count * sizeof *logs);
    struct topic_head *heads = mem_alloc(topic->partition_count * sizeof *heads);
    struct kafka_topic listed = {.name = kafka_copy(request, bytes_str(topic->name))};
    size_t count = 0;
    for (uint32_t i = 0; i < topic->partition_count; i++) {
        logs[count] = (struct topic_log){request->session, topic, i};
        if ((wanted == NULL || wanted[i]) && has_replica_here(request, &logs[count])) count++;
    }
    dir->error = kafka_topic_error(topic_log_heads(logs, count, heads, &request->err), KAFKA_REQUEST_TIMED_OUT);
    for (size_t i = 0; dir->error == KAFKA_OK && i < count; i++)
        *KAFKA_ADD(kafka_partition, &request->arena, listed.partitions) = (struct kafka_partition){
            .index = (int32_t)logs[i].partition, .stored_bytes = (int64_t)heads[i].bytes};
    if (listed.partitions.count != 0) *KAFKA_ADD(kafka_topic, &request->arena, dir->topics) = listed;
    mem_free(heads);
    mem_free(logs);
    return dir->error == KAFKA_OK && kafka_go_on(request);
}

static bool list_all_sizes(void *request, const struct topic *topic) { return list_sizes(request, topic, NULL); }

/* A node shows one directory, with the partitions that Metadata places on it. Unknown topics are left out, as in Kafka. */
void kafka_describe_log_dirs(struct kafka_request *request)
{
    struct kafka_log_dir *dir = KAFKA_ADD(kafka_log_dir, &request->arena, request->message.log_dirs);
    dir->path = BYTES_LIT("/" TOPIC_TABLE);
    if (request->message.topics.is_null &&
        topic_each(request->session, list_all_sizes, request, &request->err) != ST_OK)
        dir->error = KAFKA_REQUEST_TIMED_OUT;
    KAFKA_EACH (kafka_topic, asked, request->message.topics) {
        bool wanted[TOPIC_PARTITIONS_MAX] = {0};
        KAFKA_EACH (kafka_partition, partition, asked->partitions)
            if ((uint32_t)partition->index < TOPIC_PARTITIONS_MAX) wanted[partition->index] = true;
        const struct topic *topic = kafka_open_topic(request, asked, MAY_READ, KAFKA_REQUEST_TIMED_OUT);
        if (asked->error == KAFKA_REQUEST_TIMED_OUT) dir->error = asked->error;
        if (dir->error != KAFKA_OK || (topic != NULL && !list_sizes(request, topic, wanted))) return;
    }
}

/* ---- FindCoordinator ---- */

/* By the highest hash, so that a group keeps its coordinator while that is up. */
static void find_coordinator(struct kafka_request *request, struct kafka_group *group)
{
    uint64_t highest = 0, name_hash = crc32c(0, group->id.p, group->id.n);
    group->coordinator = group->port = -1;
    enum status st = ST_OK;
    if (request->message.key_type == KEY_OF_TRANSACTION)
        st = transaction_authorize(request->session, group->id, &request->err);
    else if (request->message.key_type != KEY_OF_GROUP)
        st = error_set(&request->err, ST_INVALID, "only groups and transactions have coordinators");
    if (st != ST_OK) {
        group->error = KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED; /* clients try again after most other codes */
        if (st == ST_UNAVAILABLE) group->error = KAFKA_COORDINATOR_NOT_AVAILABLE;
        group->error_text = kafka_error_text(request);
        return;
    }
    KAFKA_EACH (kafka_broker, broker, request->message.brokers) {
        uint64_t hash = hash_u64(name_hash << 32 | (uint32_t)broker->id);
        if (hash < highest) continue;
        highest = hash;
        group->coordinator = broker->id;
        group->host = broker->host;
        group->port = broker->port;
    }
}

bool kafka_coordinates(struct kafka_request *request, struct bytes group_id)
{
    struct kafka_group group = {group_id};
    find_coordinator(request, &group);
    return group.coordinator == (int32_t)gate_self(gate_of(request));
}

void kafka_find_coordinator(struct kafka_request *request)
{
    struct kafka_message *message = &request->message;
    struct kafka_group only = {message->group_id};
    kafka_describe_cluster(request);
    KAFKA_EACH (kafka_group, group, message->groups)
        if (kafka_go_on(request)) find_coordinator(request, group);
    if (message->version >= 4) return;
    find_coordinator(request, &only);
    message->error = only.error;
    message->error_text = only.error_text;
    message->node_id = only.coordinator;
    message->host = only.host;
    message->port = only.port;
}
