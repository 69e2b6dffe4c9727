/* gate_nodes.h - what the router has been told about other nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the router's shard. */
#ifndef CAIRN_ROUTER_GATE_GATE_NODES_H
#define CAIRN_ROUTER_GATE_GATE_NODES_H

#include "router/gate/gate.h"

bool gate_node_is_down(const struct gate *g, uint64_t node_id); /* as gate_node_down said last */

#endif
