/* gate_map.c - the catalog as doors see it: tables, partitions with their leaders, and what sessions have lost.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "mesh/mesh_silence.h"
#include "model/catalog/catalog_loss.h"
#include "model/catalog/catalog_networks.h"
#include "router/gate/gate_internal.h"
#include "router/gate/gate_nodes.h"

/* ---- losses ---- */

static uint32_t tag_of(const struct catalog *c)
{
    if (c->epoch == 0) return 0;
    uint32_t cluster = (uint32_t)hash64(bytes_of(c->cluster_id, sizeof c->cluster_id), 0) | 1u;
    return cluster << 16 | (uint32_t)(c->lost_epoch / CATALOG_RECOVERY_JUMP % 16);
}

uint32_t gate_session_tag(const struct gate *g) { return g->session_tag; }

uint64_t gate_loss_count(const struct gate *g) { return g->loss_count; }

bool gate_saw_lost(const struct gate *g, const struct exposure *e)
{
    return e->newest != 0 && e->losses_known < g->loss_count && catalog_loss_hits(g->catalog, e);
}

hlc_t gate_losses_kept_since(const struct gate *g)
{
    struct catalog_loss oldest;
    uint64_t number = 0;
    return g->loss_count > CATALOG_LOSSES_KEPT && catalog_each_loss(g->catalog, &number, &oldest) ? oldest.until : 0;
}

uint64_t gate_term_below(struct gate *g, const struct request *r, uint64_t partition_id)
{
    uint64_t routed, gained;
    if (r->consistency.exposure.newest == 0) return 0;
    /* The catalog is from before a split or merge, and may lack a loss of the partition that had the point. */
    if (!catalog_route(g->catalog, r->rows, &r->at, &routed, &gained) || routed != partition_id) return 1;
    struct place *p = gate_place(g, partition_id);
    if (p->registered_epoch != g->catalog->epoch) {
        p->registered_term = catalog_registered_term(g->catalog, partition_id);
        p->registered_epoch = g->catalog->epoch;
    }
    return p->registered_term + 1;
}

void gate_note_losses(struct gate *g)
{
    g->session_tag = tag_of(g->catalog);
    g->loss_count = catalog_loss_count(g->catalog);
}

/* ---- the map as doors see it ---- */

static void split_address(const char *address, struct gate_node *out)
{
    const char *colon = strrchr(address, ':');
    size_t n = colon != NULL ? (size_t)(colon - address) : strlen(address);
    if (n >= 2 && address[0] == '[' && address[n - 1] == ']') {
        address++;
        n -= 2;
    }
    n = MIN(n, sizeof out->host - 1);
    memcpy(out->host, address, n);
    out->host[n] = 0;
    uint64_t port = 0;
    bool good = colon != NULL && bytes_to_u64(bytes_str(colon + 1), &port) && port <= UINT16_MAX;
    out->port = good ? (uint16_t)port : 0;
}

static void build_nodes(struct gate *g)
{
    const struct catalog *c = g->catalog;
    g->map_nodes = mem_realloc(g->map_nodes, c->node_count * sizeof *g->map_nodes);
    g->map_node_count = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        if (c->nodes[i].state == NODE_REMOVED) continue;
        struct gate_node *n = &g->map_nodes[g->map_node_count++];
        uint64_t id = c->nodes[i].id;
        *n = (struct gate_node){.node_id = id, .up = !gate_node_is_down(g, id), .self = id == g->node_id};
        split_address(c->nodes[i].address, n);
    }
    g->map_nodes_version = g->map_version;
}

bool gate_node_is_down(const struct gate *g, uint64_t node_id)
{
    return node_id <= CATALOG_NODES_MAX && g->node_down[node_id];
}

bool gate_node_answers(const struct gate *g, uint64_t node_id)
{
    return node_id == g->node_id || (!gate_node_is_down(g, node_id) && !mesh_is_silent(g->options.mesh, node_id));
}

void gate_node_down(struct gate *g, uint64_t node_id, bool down)
{
    if (node_id > CATALOG_NODES_MAX || g->node_down[node_id] == down) return;
    g->node_down[node_id] = down;
    g->map_version++;
}

static void build_map(struct gate *g, struct table_map *t, uint32_t table)
{
    const struct catalog *c = g->catalog;
    uint32_t rows = catalog_rows_of(c, table);
    t->partitions = mem_realloc(t->partitions, (catalog_count_of(c, rows) + 1) * sizeof *t->partitions);
    t->count = t->leaderless = 0;
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(c, rows, &at, &p);) {
        struct place *place = gate_place(g, p.id);
        struct gate_partition *m = &t->partitions[t->count++];
        *m = (struct gate_partition){.partition_id = p.id,
                                     .table = table,
                                     .lo = p.lo,
                                     .hi = p.hi,
                                     .epoch = p.epoch,
                                     .leader_node = store_addr_node(place->leader),
                                     .stranded = p.stranded.replica_id != 0,
                                     .began = p.recovered.epoch,
                                     .joins = catalog_joins(c, &p)};
        t->leaderless += place->leader == 0;
        for (size_t k = 0; k < p.count; k++)
            if (p.replicas[k].roles & RAFT_VOTER)
                m->replica_nodes[m->replica_count++] = store_addr_node(p.replicas[k].store);
    }
    t->table = table;
    t->version = g->map_version;
}

/* The table's, or in the place of the one that was not asked for for longest. */
static struct table_map *map_of(struct gate *g, uint32_t table)
{
    struct table_map *t = &g->maps[0];
    for (size_t i = 0; i < GATE_MAPS; i++) {
        struct table_map *m = &g->maps[i];
        if (m->version != 0 && m->table == table) {
            t = m;
            break;
        }
        if (m->used < t->used) t = m;
    }
    t->used = ++g->map_uses;
    if (t->version != g->map_version || t->table != table) build_map(g, t, table);
    return t;
}

struct clock_guard *gate_clock(struct gate *g) { return g->options.clock; }
uint64_t gate_self(const struct gate *g) { return g->node_id; }

void gate_map(struct gate *g, uint32_t table, struct gate_map *out)
{
    *out = (struct gate_map){.self_node = g->node_id};
    if (g->catalog == NULL) return;
    const struct table_map *t = map_of(g, table);
    if (g->map_nodes_version != g->map_version) build_nodes(g);
    out->nodes = g->map_nodes;
    out->node_count = g->map_node_count;
    out->partitions = t->partitions;
    out->partition_count = t->count;
    out->leaderless = t->leaderless;
    out->epoch = g->catalog->epoch;
}

void gate_map_for_network(struct gate *g, uint32_t table, const char *network, struct gate_map *out)
{
    gate_map(g, table, out);
    if (network[0] == 0 || out->node_count == 0) return;
    struct gate_node *nodes = g->network_nodes = mem_realloc(g->network_nodes, out->node_count * sizeof *nodes);
    for (size_t i = 0; i < out->node_count; i++) {
        nodes[i] = out->nodes[i];
        split_address(catalog_client_address(g->catalog, catalog_node(g->catalog, nodes[i].node_id), network),
                      &nodes[i]);
    }
    out->nodes = nodes;
}

const struct gate_partition *gate_partition_of(struct gate *g, uint32_t table, const struct point *at)
{
    struct gate_map map;
    gate_map(g, table, &map);
    size_t lo = 0, hi = map.partition_count;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (point_compare(&map.partitions[mid].hi, at) <= 0) lo = mid + 1;
        else hi = mid;
    }
    return lo < map.partition_count && point_compare(&map.partitions[lo].lo, at) <= 0 ? &map.partitions[lo] : NULL;
}

uint64_t gate_leader_store(const struct gate *g, uint64_t partition_id)
{
    const struct place *place = map_get(&g->places, partition_id);
    return place != NULL ? place->leader : 0;
}

bool gate_leads(struct gate *g, uint32_t table, const struct point *at)
{
    const struct gate_partition *p = gate_partition_of(g, table, at);
    return p != NULL && p->leader_node == g->node_id;
}

bool gate_answer_counts(struct gate *g, const struct request *r)
{
    struct catalog_partition p;
    uint64_t generation = r->consistency.generation;
    if (generation > r->epoch && !MUTATION("generation_ignored")) return false;
    return !catalog_partition_of(g->catalog, r->rows, &r->at, &p) || generation >= p.recovered.epoch;
}

uint32_t gate_region(const struct gate *g, uint64_t node_id)
{
    const struct catalog_node *n = g->catalog != NULL ? catalog_node(g->catalog, node_id != 0 ? node_id : g->node_id)
                                                      : NULL;
    return n != NULL ? crc32c(0, n->site.region, strlen(n->site.region)) : 0;
}

uint64_t gate_epoch(const struct gate *g) { return g->catalog != NULL ? g->catalog->epoch : 0; }

uint32_t gate_cluster_version(const struct gate *g)
{
    return g->catalog != NULL ? g->catalog->cluster_version : CLUSTER_VERSION_1;
}

const struct catalog_table *gate_table(struct gate *g, uint32_t id)
{
    const struct catalog_table *t = g->catalog != NULL ? catalog_table(g->catalog, id) : NULL;
    return t != NULL && !catalog_table_is_dropped(t) ? t : NULL;
}

bool gate_table_gone(struct gate *g, uint32_t id)
{
    return g->catalog != NULL && (catalog_table_gone(g->catalog, id) || gate_keeps_dropped(g, id));
}

const struct catalog_table *gate_table_named(struct gate *g, uint32_t project, struct bytes name)
{
    const struct catalog_table *t = gate_any_table_named(g, project, name);
    return t != NULL && definition_is_shown(&t->is) ? t : NULL;
}

const struct catalog_table *gate_any_table_named(struct gate *g, uint32_t project, struct bytes name)
{
    return g->catalog != NULL ? catalog_table_named(g->catalog, project, name) : NULL;
}

const struct catalog *gate_catalog(const struct gate *g) { return g->catalog; }

const struct catalog_table *gate_each_table(struct gate *g, uint32_t project, size_t *at)
{
    for (size_t n = g->catalog != NULL ? g->catalog->table_count : 0; *at < n;) {
        const struct catalog_table *t = &g->catalog->tables[(*at)++];
        if (catalog_table_is_own(t) && definition_is_shown(&t->is) && definition_project(&t->is) == project) return t;
    }
    return NULL;
}

const struct catalog_table *gate_parts_of(struct gate *g, const struct catalog_table *t, struct bytes key)
{
    return catalog_parts_of(g->catalog, t, key);
}

const char *gate_table_waits(struct gate *g, const struct catalog_table *t)
{
    const struct catalog_table *next = catalog_successor(g->catalog, t);
    return next != NULL && next->repartition == REPARTITION_FILLING ? next->refused : "";
}

bool gate_each_tenant(struct gate *g, const struct catalog_table *t, size_t *at, struct catalog_own *out)
{
    return catalog_each_tenant(g->catalog, t, at, out);
}
