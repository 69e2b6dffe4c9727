/* cql_nodes.h - the cluster's nodes, as drivers are told of them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard. It answers from this node's catalog, and does not block. */
#ifndef CAIRN_WIRE_CQL_CQL_NODES_H
#define CAIRN_WIRE_CQL_CQL_NODES_H

#include "query/value/arena.h"

struct data;

/* It has no padding, so two can be compared as bytes. */
struct cql_peer {
    uint8_t address[16];
    uint16_t address_size, port; /* both 0 if the node is not known by an IP address */
};

struct cql_node {
    struct cql_peer peer;
    struct bytes uuid;
    const char *rack;
    bool is_self;
};

struct cql_node *cql_list_nodes(struct data *data, struct arena *arena, size_t *out_count);
int cql_replica_count(struct data *data, struct arena *arena, uint32_t table_id); /* 0: not known */

#endif
