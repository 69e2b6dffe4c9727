/* resp_topology.h - the roles that nodes have for clients of Redis Cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    such a client lists keys by asking every master, and keeps one role for each node. So a node is either a master or
 *             the replica of one master, and the masters' listings must not overlap.
 *             With redirects a node lists only what it leads, and is the master of that. Without them every node lists all keys,
 *             as plain clients need, and nothing tells a cluster client's connection from theirs. So there is then one master.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_RESP_RESP_TOPOLOGY_H
#define CAIRN_WIRE_RESP_RESP_TOPOLOGY_H

#include "router/gate/gate.h"

struct resp_topology {
    struct gate_map map;
    uint64_t sole_master; /* 0: each leader is a master */
};

const struct gate_node *resp_topology_node(const struct resp_topology *t, uint64_t id); /* NULL: unknown */
bool resp_topology_is_up(const struct resp_topology *t, uint64_t id);

/* Gives all slots to the first partition's living leader. Nodes agree on that one, and it lies in the table's home. */
void resp_topology_unite(struct resp_topology *t);

/* The master of the map's partition with this index; 0: it has none. */
uint64_t resp_topology_owner(const struct resp_topology *t, size_t partition);
/* The node itself if it is a master. One without slots is a replica of the first master of whose partitions it holds one. */
uint64_t resp_topology_master_of(const struct resp_topology *t, uint64_t id);

/* Whether redirects have this default table split further (node/redirect_splits.h). `table` may be NULL. */
bool resp_topology_lacks_partitions(const struct catalog *c, const struct catalog_table *table);
/* Whether all slots have a master, and there are as many masters as there can be. */
bool resp_topology_is_spread(const struct resp_topology *t);

#endif
