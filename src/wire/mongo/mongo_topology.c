/* mongo_topology.c - how a node presents itself to drivers, and how their read preferences become consistency levels.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every node serves every request, which is what drivers expect of the routers of a sharded cluster. As a replica set,
 * the nodes name one primary only because drivers need one. */
#include "data/read_only.h"
#include "document/record.h"
#include "env/clock_guard.h"
#include "env/stream_origin.h"
#include "router/gate/gate.h"
#include "router/gate/gate_nodes.h"
#include "wire/mongo/mongo_internal.h"

enum { WIRE_VERSION = 25 /* MongoDB 8.0 */, MEMBERS_MAX = 50 };

/* The node with the lowest id that is up; NULL before this node knows the cluster. */
static const struct gate_node *first_node(const struct gate_map *map)
{
    const struct gate_node *first = NULL;
    for (const struct gate_node *node = map->nodes; node < map->nodes + map->node_count; node++)
        if ((node->up || node->self) && (first == NULL || node->node_id < first->node_id)) first = node;
    return first;
}

bool mongo_is_first(struct data *data)
{
    struct gate_map map;
    gate_map(data_gate(data), 0, &map);
    const struct gate_node *first = first_node(&map);
    return first != NULL && first->self;
}

void mongo_map_for_client(const struct mongo_command *command, struct gate_map *out)
{
    const char *network = command->login != NULL ? stream_network(command->login->base.stream) : "";
    gate_map_for_network(data_gate(command->server->options.data), 0, network, out);
}

const char *mongo_address_of(struct doc_context *context, const struct gate_node *node)
{
    bool needs_brackets = strchr(node->host, ':') != NULL && node->host[0] != '[';
    return arena_printf(&context->arena, needs_brackets ? "[%s]:%u" : "%s:%u", node->host, node->port);
}

static bool takes_writes(const struct mongo_command *command)
{
    return data_role(command->server->options.data) == CLUSTER_PRIMARY;
}

/* NULL too in a site that takes no writes, whose nodes are all secondaries. */
static const struct gate_node *primary_of(const struct mongo_command *command, const struct gate_map *map)
{
    return takes_writes(command) ? first_node(map) : NULL;
}

/* Returns whether this node is the primary. */
static bool put_replica_set(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_builder *reply = &command->reply, hosts = doc_begin(context, BSON_ARRAY);
    struct gate_map map;
    mongo_map_for_client(command, &map);
    const struct gate_node *primary = primary_of(command, &map);
    for (size_t i = 0; i < map.node_count; i++) {
        const struct gate_node *node = &map.nodes[i];
        if (hosts.count < MEMBERS_MAX || (primary != NULL && node->node_id == primary->node_id))
            doc_put_text(&hosts, "", mongo_address_of(context, node));
        if (node->self) doc_put_text(reply, "me", mongo_address_of(context, node));
    }
    doc_put_text(reply, "setName", command->server->options.replica_set);
    doc_put(reply, "hosts", doc_end(&hosts));
    if (primary != NULL) doc_put_text(reply, "primary", mongo_address_of(context, primary));
    doc_put(reply, "secondary", bson_bool(primary != NULL ? !primary->self : !takes_writes(command)));
    /* Drivers need not avoid a stale node: the node enforces maxStalenessSeconds itself, for each partition. */
    doc_put(reply, "lastWrite",
            doc_of(context, "lastWriteDate", doc_wide(context, BSON_DATE, (int64_t)context->now_ms)));
    return primary != NULL && primary->self;
}

/* Behind a load balancer, a driver tells the nodes apart by this. When one fails, it closes the connections with its id. */
static void put_service_id(struct mongo_command *command)
{
    uint8_t id[12] = {0};
    put_u64(id, gate_self(data_gate(command->server->options.data)));
    doc_put(&command->reply, "serviceId", (struct bson){BSON_OBJECT_ID, bytes_of(id, sizeof id)});
}

void mongo_hello(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_builder *reply = &command->reply;
    bool is_writable = takes_writes(command);
    command->login->is_balanced |= bson_is_true(command_field(command, "loadBalanced"));
    if (command->login->is_balanced) put_service_id(command);
    if (command->server->options.replica_set[0] != 0 && !command->login->is_balanced)
        is_writable = put_replica_set(command);
    else doc_put_text(reply, "msg", "isdbgrid");
    doc_put(reply, strcmp(command->name, "hello") == 0 ? "isWritablePrimary" : "ismaster", bson_bool(is_writable));
    doc_put(reply, "helloOk", bson_bool(true));
    doc_put_integer(reply, "maxBsonObjectSize", BSON_BYTES_MAX);
    doc_put_integer(reply, "maxMessageSizeBytes", MONGO_MESSAGE_BYTES_MAX);
    doc_put_integer(reply, "maxWriteBatchSize", MONGO_BATCH_MAX);
    doc_put(reply, "localTime", doc_wide(context, BSON_DATE, (int64_t)context->now_ms));
    doc_put_integer(reply, "logicalSessionTimeoutMinutes", RECORD_MINUTES);
    doc_put_integer(reply, "connectionId", (int64_t)command->login->connection_id);
    doc_put_integer(reply, "minWireVersion", 0);
    doc_put_integer(reply, "maxWireVersion", WIRE_VERSION);
    doc_put(reply, "readOnly", bson_bool(!takes_writes(command)));
    if (command_field(command, "saslSupportedMechs").type == BSON_MISSING) return;
    struct doc_builder mechanisms = doc_begin(context, BSON_ARRAY);
    doc_put_text(&mechanisms, "", "SCRAM-SHA-256");
    doc_put(reply, "saslSupportedMechs", doc_end(&mechanisms));
}

void mongo_replica_set_status(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    const char *name = command->server->options.replica_set;
    bool is_config = strcmp(command->name, "replSetGetConfig") == 0;
    if (*name == 0) doc_fail(context, DOC_COMMAND_NOT_FOUND, "%s is not supported through a router", command->name);
    struct doc_builder members = doc_begin(context, BSON_ARRAY), config = doc_begin(context, BSON_DOCUMENT);
    struct gate_map map;
    mongo_map_for_client(command, &map);
    const struct gate_node *primary = primary_of(command, &map);
    for (size_t i = 0; i < map.node_count; i++) {
        const struct gate_node *node = &map.nodes[i];
        struct doc_builder member = doc_begin(context, BSON_DOCUMENT);
        bool is_up = node->up || node->self;
        int state = node == primary ? 1 : is_up ? 2 : 8;
        doc_put_integer(&member, "_id", (int64_t)node->node_id);
        doc_put_text(&member, is_config ? "host" : "name", mongo_address_of(context, node));
        if (!is_config) {
            doc_put(&member, "health", doc_double(context, is_up));
            doc_put_integer(&member, "state", state);
            doc_put_text(&member, "stateStr",
                         node == primary ? "PRIMARY"
                         : is_up         ? "SECONDARY"
                                         : "(not reachable/healthy)");
            if (node->self) doc_put(&member, "self", bson_bool(true));
            if (node->self) doc_put_integer(&command->reply, "myState", state);
        }
        doc_put(&members, "", doc_end(&member));
    }
    struct doc_builder *into = is_config ? &config : &command->reply;
    doc_put_text(into, is_config ? "_id" : "set", name);
    doc_put(into, "members", doc_end(&members));
    if (is_config) doc_put(&command->reply, "config", doc_end(&config));
    else doc_put(&command->reply, "date", doc_wide(context, BSON_DATE, (int64_t)context->now_ms));
}

/* ---- consistency ---- */

/* Where a hint cannot be followed, the read stays linearizable, which satisfies every hint. */
bool mongo_read_nearby(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson preference = command_field(command, "$readPreference");
    if (!doc_name_in(bson_text(bson_get(preference, "mode")), "secondary secondaryPreferred nearest")) return false;
    struct bson concern = command_field(command, "readConcern"), after = bson_get(concern, "afterClusterTime");
    if (doc_name_in(bson_text(bson_get(concern, "level")), "linearizable snapshot")) return false;
    if (after.type == BSON_TIMESTAMP) {
        hlc_t time = doc_time_of_stamp(get_u64(after.data.p));
        if (hlc_ms(time) > context->now_ms || gate_clock(data_gate(data_of(context->session)))->fenced) return false;
        data_see(context->session, time);
    }
    int64_t staleness_s = 0;
    struct level level = {.kind = LEVEL_SESSION};
    if (bson_whole(bson_get(preference, "maxStalenessSeconds"), &staleness_s) && staleness_s > 0)
        level = (struct level){.kind = LEVEL_BOUNDED, .within_ns = (uint64_t)MIN(staleness_s, 3600) * NS_PER_S};
    data_set_level(context->session, level);
    return true;
}
