/* catalog_networks.h - the address at which the clients of each network reach a node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:     the setting "network-NODE-NAME" holds "host:port", or is empty once the node has left that network. Only the
 *             node itself writes it (node/shard_networks.c).
 * Ownership:  the returned texts belong to the catalog.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_NETWORKS_H
#define CAIRN_MODEL_CATALOG_NETWORKS_H

#include "model/catalog/catalog.h"

/* What every front end tells its clients. It is the node's own address if `network` is "", or if the node has none there. */
const char *catalog_client_address(const struct catalog *c, const struct catalog_node *node, const char *network);
/* The networks in which a node has an address. *at begins as 0. */
bool catalog_next_network(const struct catalog *c, uint64_t node_id, size_t *at, const char **out_name,
                          const char **out_address);
/* A body of CATALOG_SETTING. An empty address takes the node out of the network. */
void catalog_op_network(struct buf *out, uint64_t node_id, const char *network, const char *address);

#endif
