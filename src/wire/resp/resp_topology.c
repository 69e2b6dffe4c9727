/* resp_topology.c - see resp_topology.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_topology.h"

#include "model/catalog/catalog.h"

const struct gate_node *resp_topology_node(const struct resp_topology *t, uint64_t id)
{
    for (size_t i = 0; i < t->map.node_count; i++)
        if (t->map.nodes[i].node_id == id) return &t->map.nodes[i];
    return NULL;
}

bool resp_topology_is_up(const struct resp_topology *t, uint64_t id)
{
    const struct gate_node *node = resp_topology_node(t, id);
    return node != NULL && node->up;
}

void resp_topology_unite(struct resp_topology *t)
{
    for (size_t i = 0; i < t->map.partition_count && t->sole_master == 0; i++)
        if (resp_topology_is_up(t, t->map.partitions[i].leader_node)) t->sole_master = t->map.partitions[i].leader_node;
}

uint64_t resp_topology_owner(const struct resp_topology *t, size_t partition)
{
    ASSERT(partition < t->map.partition_count);
    return t->sole_master != 0 ? t->sole_master : t->map.partitions[partition].leader_node;
}

uint64_t resp_topology_master_of(const struct resp_topology *t, uint64_t id)
{
    if (t->sole_master != 0) return t->sole_master;
    uint64_t master = id;
    for (size_t i = 0; i < t->map.partition_count; i++) {
        const struct gate_partition *p = &t->map.partitions[i];
        if (p->leader_node == id) return id;
        for (size_t k = 0; k < p->replica_count && master == id; k++)
            if (p->replica_nodes[k] == id && resp_topology_is_up(t, p->leader_node)) master = p->leader_node;
    }
    return master;
}

bool resp_topology_lacks_partitions(const struct catalog *c, const struct catalog_table *table)
{
    return table != NULL && definition_is_automatic(&table->is) &&
           catalog_count_of(c, table->rows) < TABLE_PARTITIONS_USUAL;
}

bool resp_topology_is_spread(const struct resp_topology *t)
{
    size_t living = 0, masters = 0;
    for (const struct gate_node *n = t->map.nodes; n < t->map.nodes + t->map.node_count; n++) {
        bool leads = false;
        for (size_t i = 0; i < t->map.partition_count && !leads; i++) leads = resp_topology_owner(t, i) == n->node_id;
        living += n->up;
        masters += n->up && leads;
    }
    return t->map.leaderless == 0 && masters >= MIN(living, t->map.partition_count);
}
