/* gate_route.c - which replica of a partition the gate asks: its leader, or the nearest.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "mesh/mesh.h"
#include "model/catalog/catalog_stores.h"
#include "replica/host/host.h"
#include "router/gate/gate_internal.h"

struct place *gate_place(struct gate *g, uint64_t partition_id)
{
    struct place *p = map_get(&g->places, partition_id);
    if (p != NULL) return p;
    p = mem_zalloc(sizeof *p);
    p->partition_id = partition_id;
    p->session = env_random_u64(g->env);
    p->next_sequence = 1;
    list_init(&p->writes);
    map_set(&g->places, partition_id, p);
    return p;
}

void gate_learn_leader(struct gate *g, struct place *p, store_addr_t leader)
{
    p->doubted = false;
    if (p->leader == leader) return;
    if (leader == 0) p->leader_heard_ns = env_now_ns(g->env);
    p->leader = leader;
    g->map_version++;
}

/* A stranded replica leads itself, but no longer its partition. */
static bool is_stranded_here(const struct gate *g, uint64_t partition_id)
{
    struct catalog_partition c;
    return catalog_partition(g->catalog, partition_id, &c) && store_addr_node(c.stranded.store) == g->node_id;
}

store_addr_t gate_choose(struct gate *g, struct place *p, const struct request *r)
{
    struct replica *here = p->leader == 0 ? g->options.local(g->options.ctx, p->partition_id) : NULL;
    if (here != NULL && !is_stranded_here(g, p->partition_id)) gate_learn_leader(g, p, replica_leader_store(here));
    if (p->leader != 0 && !p->doubted) return p->leader;
    struct catalog_partition c;
    /* Not in the catalog yet: a split has just made it, where the partition is that had the point. */
    bool known = catalog_partition(g->catalog, p->partition_id, &c) ||
                 catalog_partition_of(g->catalog, r->rows, &r->at, &c);
    return known && c.count != 0 ? c.replicas[p->rotate++ % c.count].store : 0;
}

uint64_t gate_distance(const struct gate *g, uint64_t node_id)
{
    const struct catalog_node *self = catalog_node(g->catalog, g->node_id), *n = catalog_node(g->catalog, node_id);
    uint64_t rtt_ns;
    if (n == NULL || n->state == NODE_REMOVED || !mesh_reaches(g->options.mesh, node_id, &rtt_ns)) return UINT64_MAX;
    bool region = self != NULL && strcmp(self->site.region, n->site.region) == 0;
    bool zone = region && strcmp(self->site.zone, n->site.zone) == 0;
    unsigned steps = 0; /* each twice as far as the one before */
    for (uint64_t ns = rtt_ns; ns > NS_PER_MS / 2; ns /= 2) steps++;
    return (zone ? 0u : region ? 1u : 2u) * 64u + steps;
}

static store_addr_t store_with_rows(const struct catalog_partition *p, store_addr_t on_node_of)
{
    const struct catalog_replica *m = catalog_replica_on_node(p, store_addr_node(on_node_of));
    return m != NULL ? m->store : on_node_of;
}

store_addr_t gate_choose_near(struct gate *g, struct place *place, const struct request *r)
{
    struct catalog_partition p;
    store_addr_t nearest[RAFT_MEMBERS_MAX];
    uint64_t least = UINT64_MAX;
    size_t n = 0;
    if (!catalog_partition(g->catalog, place->partition_id, &p)) return 0;
    for (size_t i = 0; i < p.count; i++) {
        uint64_t node = store_addr_node(p.replicas[i].store);
        if (r->near_node != 0 ? node != r->near_node : p.replicas[i].roles == 0) continue;
        if (node == g->node_id) return store_with_rows(&p, p.replicas[i].store);
        uint64_t far = gate_distance(g, node);
        if (far < least) n = 0;
        least = MIN(least, far);
        if (far == least && far != UINT64_MAX) nearest[n++] = p.replicas[i].store;
    }
    return n != 0 ? store_with_rows(&p, nearest[place->rotate++ % n]) : 0;
}
