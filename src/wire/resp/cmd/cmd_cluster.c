/* cmd_cluster.c - CLUSTER: the partition map in Redis Cluster's words.
 * SPDX-License-Identifier: Apache-2.0
 *
 * resp_topology.h gives the nodes their roles. Node ids are Cairn's, as 40 hexadecimal digits. All of it is about the default
 * table: Redis Cluster has no other. */
#include <stdio.h>

#include "base/hash.h"
#include "base/hex.h"
#include "base/mem.h"
#include "env/stream_origin.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "router/gate/gate_nodes.h"
#include "table/place.h"
#include "wire/resp/cmd/cmd_door.h"
#include "wire/resp/resp_job.h"
#include "wire/resp/resp_topology.h"

#define NODE_ID_DIGITS 40
#define SPREAD_WAIT_NS (20 * NS_PER_S)

static void map_of(const struct resp_conn *c, struct gate_map *out)
{
    gate_map_for_network(c->door->gate, c->door->config.table, stream_network(c->stream), out);
}

static struct resp_topology topology_of(const struct resp_conn *c)
{
    struct resp_topology t = {0};
    map_of(c, &t.map);
    if (!c->door->config.redirects && !c->capa_redirect) resp_topology_unite(&t);
    return t;
}

static void put_node_id(struct buf *out, uint64_t id)
{
    char text[NODE_ID_DIGITS + 1];
    snprintf(text, sizeof text, "%040llx", (unsigned long long)id);
    resp_put_bulk_str(out, text);
}

static bool parse_node_id(struct bytes text, uint64_t *out)
{
    uint64_t v = 0;
    if (text.n != NODE_ID_DIGITS) return false;
    for (size_t i = 0; i < text.n; i++) {
        int digit = hex_digit_value(text.p[i]);
        if (digit < 0 || v >> 60 != 0) return false;
        v = v << 4 | (uint64_t)digit;
    }
    *out = v;
    return true;
}

/* Slots that lie side by side and have one master. Zero is before the first range. */
struct slot_range {
    size_t next_partition;
    uint64_t master;
    uint32_t first, last;
};

static bool next_range(const struct resp_topology *t, struct slot_range *range)
{
    const struct gate_partition *partitions = t->map.partitions;
    size_t first = range->next_partition, end = first + 1;
    if (first == t->map.partition_count) return false;
    uint64_t master = resp_topology_owner(t, first);
    while (end < t->map.partition_count && resp_topology_owner(t, end) == master &&
           partitions[end].lo.slot == partitions[end - 1].hi.slot)
        end++;
    *range = (struct slot_range){end, master, partitions[first].lo.slot, partitions[end - 1].hi.slot - 1u};
    return true;
}

/* The master of each of the map's nodes. The caller frees it. */
static uint64_t *masters_of_nodes(const struct resp_topology *t)
{
    uint64_t *masters = mem_zalloc((t->map.node_count + 1) * sizeof *masters);
    for (size_t i = 0; i < t->map.node_count; i++) masters[i] = resp_topology_master_of(t, t->map.nodes[i].node_id);
    return masters;
}

/* An array whose length is known only at its end. */
struct items {
    struct buf encoded;
    size_t count;
};

static struct buf *add_item(struct items *items)
{
    items->count++;
    return &items->encoded;
}

static void finish_items(struct items *items, struct buf *out)
{
    resp_put_array(out, items->count);
    buf_put_bytes(out, buf_view(&items->encoded));
    buf_deinit(&items->encoded);
}

static void put_slots_node(struct buf *out, int proto, const struct gate_node *n)
{
    resp_put_array(out, 4);
    resp_put_bulk_str(out, n->host);
    resp_put_int(out, n->port);
    put_node_id(out, n->node_id);
    resp_put_map(out, proto, 0);
}

/* The reply has no way to flag a failed node. So it leaves out such a replica, and the slots of such a master. */
void cmd_cluster_slots(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_topology t = topology_of(c);
    uint64_t *masters = masters_of_nodes(&t);
    struct items ranges = {0};
    for (struct slot_range range = {0}; next_range(&t, &range);) {
        struct items parts = {0};
        if (!resp_topology_is_up(&t, range.master)) continue;
        resp_put_int(add_item(&parts), range.first);
        resp_put_int(add_item(&parts), range.last);
        put_slots_node(add_item(&parts), c->proto, resp_topology_node(&t, range.master));
        for (size_t i = 0; i < t.map.node_count; i++) {
            const struct gate_node *n = &t.map.nodes[i];
            if (masters[i] == range.master && n->node_id != range.master && n->up)
                put_slots_node(add_item(&parts), c->proto, n);
        }
        finish_items(&parts, add_item(&ranges));
    }
    finish_items(&ranges, resp_conn_out(c));
    mem_free(masters);
}

static void put_shard_node(struct buf *out, int proto, const struct gate_node *n, bool leader)
{
    resp_put_map(out, proto, 7);
    resp_put_bulk_str(out, "id");
    put_node_id(out, n->node_id);
    resp_put_bulk_str(out, "port");
    resp_put_int(out, n->port);
    resp_put_bulk_str(out, "ip");
    resp_put_bulk_str(out, n->host);
    resp_put_bulk_str(out, "endpoint");
    resp_put_bulk_str(out, n->host);
    resp_put_bulk_str(out, "role");
    resp_put_bulk_str(out, leader ? "master" : "replica");
    resp_put_bulk_str(out, "replication-offset");
    resp_put_int(out, 0);
    resp_put_bulk_str(out, "health");
    resp_put_bulk_str(out, n->up ? "online" : "fail");
}

static void put_shard(struct buf *out, int proto, const struct resp_topology *t, const uint64_t *masters,
                      const struct gate_node *master)
{
    struct items slots = {0}, nodes = {0};
    for (struct slot_range range = {0}; next_range(t, &range);) {
        if (range.master != master->node_id) continue;
        resp_put_int(add_item(&slots), range.first);
        resp_put_int(add_item(&slots), range.last);
    }
    put_shard_node(add_item(&nodes), proto, master, true);
    for (size_t i = 0; i < t->map.node_count; i++)
        if (masters[i] == master->node_id && &t->map.nodes[i] != master)
            put_shard_node(add_item(&nodes), proto, &t->map.nodes[i], false);
    resp_put_map(out, proto, 2);
    resp_put_bulk_str(out, "slots");
    finish_items(&slots, out);
    resp_put_bulk_str(out, "nodes");
    finish_items(&nodes, out);
}

void cmd_cluster_shards(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_topology t = topology_of(c);
    uint64_t *masters = masters_of_nodes(&t);
    struct items shards = {0};
    for (size_t i = 0; i < t.map.node_count; i++)
        if (masters[i] == t.map.nodes[i].node_id) put_shard(add_item(&shards), c->proto, &t, masters, &t.map.nodes[i]);
    finish_items(&shards, resp_conn_out(c));
    mem_free(masters);
}

static void put_node_line(struct buf *out, const struct resp_topology *t, const struct gate_node *n)
{
    uint64_t master = resp_topology_master_of(t, n->node_id);
    buf_printf(out, "%040llx %s:%u@%u %s%s%s ", (unsigned long long)n->node_id, n->host, n->port, n->port,
               n->self ? "myself," : "", master != n->node_id ? "slave" : "master", n->up ? "" : ",fail");
    if (master != n->node_id) buf_printf(out, "%040llx ", (unsigned long long)master);
    else buf_put_bytes(out, BYTES_LIT("- "));
    buf_printf(out, "0 0 %llu %s", (unsigned long long)t->map.epoch, n->up ? "connected" : "disconnected");
    for (struct slot_range range = {0}; next_range(t, &range);) {
        if (range.master != n->node_id) continue;
        buf_printf(out, " %u", range.first);
        if (range.last != range.first) buf_printf(out, "-%u", range.last);
    }
}

static bool splits_are_due(const struct resp_door *d)
{
    return d == d->of_default &&
           resp_topology_lacks_partitions(gate_catalog(d->gate), gate_table(d->gate, d->config.table));
}

void resp_cluster_tick(struct resp_door *d)
{
    if (!d->config.redirects) d->spread_until_ns = 0;
    else if (d->spread_until_ns == 0 && splits_are_due(d)) d->spread_until_ns = env_now_ns(d->env) + SPREAD_WAIT_NS;
}

/* A client may read the masters only once, so the answer waits until the splits have made all of them. */
bool resp_cluster_awaits_masters(struct resp_conn *c)
{
    struct resp_door *d = c->door;
    resp_cluster_tick(d);
    if (c->txn != NULL || env_now_ns(d->env) >= d->spread_until_ns) return false;
    struct resp_topology t = topology_of(c);
    if (t.map.node_count == 1 || (!splits_are_due(d) && resp_topology_is_spread(&t))) return false;
    d->awaits_catalog = true;
    return true;
}

void cmd_cluster_nodes(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_topology t = topology_of(c);
    struct buf text = {0};
    for (size_t i = 0; i < t.map.node_count; i++) {
        put_node_line(&text, &t, &t.map.nodes[i]);
        buf_put_u8(&text, '\n');
    }
    resp_put_verbatim(resp_conn_out(c), c->proto, buf_view(&text));
    buf_deinit(&text);
}

void cmd_cluster_replicas(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_topology t = topology_of(c);
    struct items lines = {0};
    struct buf *out = resp_conn_out(c);
    uint64_t id;
    if (!parse_node_id(argv[2], &id) || resp_topology_node(&t, id) == NULL) {
        resp_put_errorf(out, "ERR Unknown node %.*s", (int)MIN(argv[2].n, 128), (const char *)argv[2].p);
        return;
    }
    for (size_t i = 0; i < t.map.node_count; i++) {
        const struct gate_node *n = &t.map.nodes[i];
        struct buf line = {0};
        if (n->node_id == id || resp_topology_master_of(&t, n->node_id) != id) continue;
        put_node_line(&line, &t, n);
        resp_put_bulk(add_item(&lines), buf_view(&line));
        buf_deinit(&line);
    }
    finish_items(&lines, out);
}

/* GLIDE scans a node again if this number has changed meanwhile. So it changes exactly when the slots do that the node lists,
 * which the catalog's epoch would not. */
static uint32_t own_epoch(const struct resp_topology *t)
{
    uint32_t digest = 0;
    for (struct slot_range range = {0}; next_range(t, &range);) {
        const uint32_t bounds[] = {range.first, range.last};
        if (t->sole_master != 0 || range.master == t->map.self_node) digest = crc32c(digest, bounds, sizeof bounds);
    }
    return digest >> 1;
}

void cmd_cluster_info(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct resp_topology t = topology_of(c);
    const struct gate_map m = t.map;
    struct buf text = {0};
    uint32_t assigned = 0, ok = 0;
    size_t masters = 0;
    for (size_t i = 0; i < m.partition_count; i++) {
        uint32_t width = (uint32_t)m.partitions[i].hi.slot - m.partitions[i].lo.slot;
        assigned += width;
        if (resp_topology_is_up(&t, m.partitions[i].leader_node)) ok += width;
    }
    for (size_t i = 0; i < m.node_count; i++) {
        bool has_slots = false;
        for (size_t k = 0; k < m.partition_count && !has_slots; k++)
            has_slots = resp_topology_owner(&t, k) == m.nodes[i].node_id;
        masters += has_slots;
    }
    buf_printf(&text,
               "cluster_state:%s\r\ncluster_slots_assigned:%u\r\ncluster_slots_ok:%u\r\ncluster_slots_pfail:0\r\n"
               "cluster_slots_fail:%u\r\ncluster_known_nodes:%zu\r\ncluster_size:%zu\r\ncluster_current_epoch:%llu\r\n"
               "cluster_my_epoch:%llu\r\n",
               ok == SLOTS ? "ok" : "fail", assigned, ok, assigned - ok, m.node_count, masters,
               (unsigned long long)m.epoch, (unsigned long long)own_epoch(&t));
    resp_put_verbatim(resp_conn_out(c), c->proto, buf_view(&text));
    buf_deinit(&text);
}

void cmd_cluster_keyslot(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_put_int(resp_conn_out(c), key_slot(argv[2]));
}

void cmd_cluster_myid(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    struct gate_map m;
    map_of(c, &m);
    put_node_id(resp_conn_out(c), m.self_node);
}

void cmd_cluster_links(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    resp_put_errorf(resp_conn_out(c), "ERR CLUSTER LINKS is not supported: nodes have no cluster bus");
}

/* ---- COUNTKEYSINSLOT, GETKEYSINSLOT: a scan from the slot's beginning until a key of another slot ---- */

#define SLOT_SCAN_COUNT 512u

struct slot_keys {
    struct resp_job job;
    uint16_t slot;
    bool names; /* GETKEYSINSLOT */
    uint64_t want, found, cursor;
    bool done;
    struct buf keys; /* RESP */
};

static bool slot_keys_part(struct resp_job *j, struct request *r)
{
    struct slot_keys *s = (struct slot_keys *)j;
    if (s->done) return false;
    r->kind = REQUEST_READ;
    r->at = point_of_slot(s->slot);
    r->opcode = KV_SCAN;
    r->op_flags = OP_READ;
    kv_build_scan(&r->body, s->cursor, SLOT_SCAN_COUNT, KV_NONE, BYTES_LIT("*"));
    return true;
}

static void slot_keys_result(struct resp_job *j, size_t number, struct bytes encoded)
{
    struct slot_keys *s = (struct slot_keys *)j;
    struct result head, cursor, keys, key;
    struct reader r = reader_of(encoded);
    uint64_t next;
    if (!result_next(&r, &head) || !result_next(&r, &cursor) || cursor.tag != 'b' ||
        !bytes_to_u64(cursor.bytes, &next) || !result_next(&r, &keys) || keys.tag != 'a') {
        buf_printf(&j->error, "ERR internal error: unexpected result");
        j->stop = true;
        return;
    }
    for (uint64_t i = 0; i < keys.count && s->found < s->want && result_next(&r, &key); i++) {
        if (key.tag != 'b' || key_slot(key.bytes) != s->slot) continue;
        s->found++;
        if (s->names) resp_put_bulk(&s->keys, key.bytes);
    }
    s->cursor = next;
    s->done = next == 0 || next >> 48 != s->slot || s->found >= s->want || s->keys.n > j->door->config.keys_reply_max;
}

static void slot_keys_reply(struct resp_job *j, struct buf *out, int proto)
{
    struct slot_keys *s = (struct slot_keys *)j;
    if (!s->names) {
        resp_put_int(out, (int64_t)s->found);
        return;
    }
    resp_put_array(out, s->found);
    buf_put_bytes(out, buf_view(&s->keys));
}

static void slot_keys_free(struct resp_job *j)
{
    buf_deinit(&((struct slot_keys *)j)->keys);
    mem_free(j);
}

void cmd_cluster_keys(struct resp_conn *c, const struct bytes *argv, size_t argc)
{
    int64_t slot, want = INT64_MAX;
    if (!bytes_to_i64(argv[2], &slot) || (argc == 4 && !bytes_to_i64(argv[3], &want))) {
        resp_put_errorf(resp_conn_out(c), "ERR value is not an integer or out of range");
        return;
    }
    if (slot < 0 || slot >= SLOTS || want < 0) {
        resp_put_errorf(resp_conn_out(c), argc == 4 ? "ERR Invalid slot or number of keys" : "ERR Invalid slot");
        return;
    }
    struct resp_cmd *cmd = resp_conn_barrier(c, c->last_command, false);
    if (cmd == NULL) return;
    struct slot_keys *s = mem_zalloc(sizeof *s);
    s->slot = (uint16_t)slot;
    s->names = argc == 4;
    s->want = (uint64_t)want;
    s->cursor = (uint64_t)slot << 48;
    s->done = want == 0;
    s->job.table = c->branch != 0 ? c->table : c->door->config.table;
    s->job.part = slot_keys_part;
    s->job.result = slot_keys_result;
    s->job.reply = slot_keys_reply;
    s->job.free = slot_keys_free;
    resp_job_start(&s->job, cmd, 1);
}
