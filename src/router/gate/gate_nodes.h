/* gate_nodes.h - what the router has been told about other nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the router's shard. */
#ifndef CAIRN_ROUTER_GATE_GATE_NODES_H
#define CAIRN_ROUTER_GATE_GATE_NODES_H

#include "router/gate/gate.h"

bool gate_node_is_down(const struct gate *g, uint64_t node_id); /* as gate_node_down said last */
bool gate_node_answers(const struct gate *g, uint64_t node_id); /* it is neither down nor silent */
/* The address of the store that leads the partition, as last heard; 0: unknown. */
uint64_t gate_leader_store(const struct gate *g, uint64_t partition_id);
/* As gate_map, with the addresses that the clients of a network must use. The nodes are borrowed until the next call. */
void gate_map_for_network(struct gate *g, uint32_t table, const char *network, struct gate_map *out);

#endif
