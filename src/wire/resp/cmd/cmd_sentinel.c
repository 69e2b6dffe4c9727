/* cmd_sentinel.c - SENTINEL: the cluster as one master with its replicas, in Redis Sentinel's words.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every node serves every command, so nothing breaks while nodes name different masters. The master is the node that leads
 * the first partition of database 0. Raft replaces a leader sooner than the failure detector gives a verdict, and all nodes
 * agree on it without a message of their own. The node that leads the most partitions would change with splits and moves,
 * and clients drop their connections at each change.
 *
 * A site that takes no writes has no master to offer, so a client that knows both sites goes on to the other. */
#include "wire/resp/cmd/cmd_sentinel.h"

#include <inttypes.h>
#include <stdio.h>

#include "env/stream_origin.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv.h"
#include "router/gate/gate_nodes.h"
#include "wire/resp/resp_pubsub.h"
#include "wire/resp/resp_role.h"

#define SWITCH_CHANNEL  BYTES_LIT("+switch-master")
#define REPLICA_CHANNEL BYTES_LIT("+slave")

enum instance_role { AS_MASTER, AS_REPLICA, AS_SENTINEL };

static void map_of(struct resp_door *d, const char *network, struct gate_map *out)
{
    const struct catalog_table *table = gate_table_named(d->gate, d->project, BYTES_LIT("default"));
    gate_map_for_network(d->gate, table != NULL ? table->id : d->of_default->config.table, network, out);
}

static const struct gate_node *node_of(const struct gate_map *map, uint64_t id)
{
    for (size_t i = 0; i < map->node_count; i++)
        if (map->nodes[i].node_id == id) return &map->nodes[i];
    return NULL;
}

static bool is_alive(const struct gate_node *node) { return node != NULL && (node->up || node->self); }

static const struct gate_node *living_leader(const struct gate_map *map)
{
    const struct gate_node *leader = map->partition_count != 0 ? node_of(map, map->partitions[0].leader_node) : NULL;
    return is_alive(leader) ? leader : NULL;
}

/* ---- commands ---- */

static bool names_master(const struct resp_conn *c, struct bytes name)
{
    return bytes_equal(name, bytes_str(c->door->config.sentinel_name));
}

/* During an election it is this node, which is known to live. If it returns NULL, it has written the error. */
static const struct gate_node *find_master(struct resp_conn *c, const struct bytes *argv, size_t argc,
                                           struct gate_map *out)
{
    if (argc > 2 && !names_master(c, argv[2])) {
        resp_put_errorf(resp_conn_out(c), "ERR No such master with that name");
        return NULL;
    }
    map_of(c->door, stream_network(c->stream), out);
    const struct gate_node *master = living_leader(out);
    if (master == NULL) master = node_of(out, out->self_node);
    if (master == NULL) resp_put_errorf(resp_conn_out(c), "ERR this node is not a member of the cluster");
    return master;
}

struct fields {
    struct buf encoded;
    size_t count;
};

static void put_text(struct fields *fields, const char *name, const char *value)
{
    resp_put_bulk_str(&fields->encoded, name);
    resp_put_bulk_str(&fields->encoded, value);
    fields->count++;
}

static void put_number(struct fields *fields, const char *name, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, value);
    put_text(fields, name, text);
}

static void put_instance(struct resp_conn *c, struct buf *out, const struct gate_map *map, const struct gate_node *node,
                         enum instance_role role, const struct gate_node *master)
{
    static const char *const roles[] = {"master", "slave", "sentinel"};
    char id[41], address[sizeof node->host + 8], flags[40];
    struct fields fields = {0};
    snprintf(id, sizeof id, "%040" PRIx64, node->node_id);
    snprintf(address, sizeof address, "%s:%u", node->host, node->port);
    bool is_up = role == AS_MASTER ? resp_is_master(c->door->gate) : is_alive(node);
    snprintf(flags, sizeof flags, is_up ? "%s" : "s_down,%s,disconnected", roles[role]);
    put_text(&fields, "name", role == AS_MASTER ? c->door->config.sentinel_name : role == AS_REPLICA ? address : id);
    put_text(&fields, "ip", node->host);
    put_number(&fields, "port", node->port);
    put_text(&fields, "runid", id);
    put_text(&fields, "flags", flags);
    if (role != AS_SENTINEL) put_text(&fields, "role-reported", roles[role]);
    if (role == AS_MASTER) {
        put_number(&fields, "config-epoch", map->epoch);
        put_number(&fields, "num-slaves", map->node_count - 1);
        put_number(&fields, "num-other-sentinels", map->node_count - 1);
        put_number(&fields, "quorum", map->node_count / 2 + 1);
    } else if (role == AS_REPLICA) {
        put_text(&fields, "master-link-status", is_alive(node) ? "ok" : "err");
        put_text(&fields, "master-host", master->host);
        put_number(&fields, "master-port", master->port);
    }
    resp_put_map(out, c->proto, fields.count);
    buf_put_bytes(out, buf_view(&fields.encoded));
    buf_deinit(&fields.encoded);
}

void cmd_sentinel_address(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    if (!names_master(c, argv[2]) || !resp_is_master(c->door->gate)) {
        resp_put_nil_array(resp_conn_out(c), c->proto);
        return;
    }
    struct gate_map map;
    const struct gate_node *master = find_master(c, argv, argc, &map);
    if (master == NULL) return;
    struct buf *out = resp_conn_out(c);
    char port[8];
    snprintf(port, sizeof port, "%u", master->port);
    resp_put_array(out, 2);
    resp_put_bulk_str(out, master->host);
    resp_put_bulk_str(out, port);
}

void cmd_sentinel_masters(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct gate_map map;
    const struct gate_node *master = find_master(c, argv, argc, &map);
    if (master == NULL) return;
    struct buf *out = resp_conn_out(c);
    if (argc == 2) resp_put_array(out, 1);
    put_instance(c, out, &map, master, AS_MASTER, master);
}

/* Each node is a Sentinel, and the quorum is their majority. */
void cmd_sentinel_quorum(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct gate_map map;
    size_t usable = 0;
    if (find_master(c, argv, argc, &map) == NULL) return;
    for (size_t i = 0; i < map.node_count; i++) usable += is_alive(&map.nodes[i]);
    if (usable > map.node_count / 2)
        buf_printf(resp_conn_out(c), "+OK %zu usable Sentinels. Quorum and failover authorization can be reached\r\n",
                   usable);
    else
        resp_put_errorf(resp_conn_out(c), "NOQUORUM %zu usable Sentinels. A failover needs a majority of the %zu nodes",
                        usable, map.node_count);
}

static void list_others(struct resp_conn *c, const struct bytes *argv, size_t argc, enum instance_role role)
{
    struct gate_map map;
    const struct gate_node *master = find_master(c, argv, argc, &map);
    if (master == NULL) return;
    const struct gate_node *left_out = role == AS_REPLICA ? master : node_of(&map, map.self_node);
    if (role == AS_REPLICA && !resp_is_master(c->door->gate)) left_out = NULL;
    struct buf *out = resp_conn_out(c);
    resp_put_array(out, map.node_count - (left_out != NULL));
    for (size_t i = 0; i < map.node_count; i++)
        if (left_out == NULL || map.nodes[i].node_id != left_out->node_id)
            put_instance(c, out, &map, &map.nodes[i], role, master);
}

void cmd_sentinel_replicas(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    list_others(c, argv, argc, AS_REPLICA);
}

void cmd_sentinel_sentinels(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    list_others(c, argv, argc, AS_SENTINEL);
}

/* ---- events ---- */

struct master_change {
    uint64_t from, to;
    bool names_replica; /* the event +slave, which follows +switch-master. Some clients hear only that one */
};

static void describe_change(void *ctx, const struct resp_conn *c, struct buf *out)
{
    const struct master_change *change = ctx;
    struct gate_map map;
    map_of(c->door, stream_network(c->stream), &map);
    const struct gate_node *from = node_of(&map, change->from), *to = node_of(&map, change->to);
    const char *name = c->door->config.sentinel_name;
    ASSERT(to != NULL);
    if (from == NULL) from = to; /* it was removed, and has no address any more */
    if (change->names_replica)
        buf_printf(out, "slave %s:%u %s %u @ %s", from->host, from->port, from->host, from->port, name);
    else buf_printf(out, "%s %s %u", name, from->host, from->port);
    buf_printf(out, " %s %u", to->host, to->port);
}

void sentinel_note_subscription(struct resp_door *d, struct bytes topic)
{
    if (d->sentinel_master != 0 || gate_catalog(d->gate) == NULL ||
        (!kv_glob(topic, SWITCH_CHANNEL) && !kv_glob(topic, REPLICA_CHANNEL)))
        return;
    struct gate_map map;
    map_of(d, "", &map);
    const struct gate_node *leader = living_leader(&map);
    d->sentinel_master = leader != NULL ? leader->node_id : map.self_node;
}

void sentinel_tick(struct resp_door *d)
{
    if (d->conn_count == 0) d->sentinel_master = 0;
    if (d->sentinel_master == 0 || !resp_is_master(d->gate)) return;
    struct gate_map map;
    map_of(d, "", &map);
    const struct gate_node *leader = living_leader(&map);
    if (leader == NULL || leader->node_id == d->sentinel_master) return;
    struct master_change change = {d->sentinel_master, leader->node_id};
    d->sentinel_master = change.to;
    resp_pubsub_announce(d, SWITCH_CHANNEL, describe_change, &change);
    change.names_replica = true;
    resp_pubsub_announce(d, REPLICA_CHANNEL, describe_change, &change);
}
