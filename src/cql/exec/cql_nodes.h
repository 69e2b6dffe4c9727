/* cql_nodes.h - the cluster's nodes, as drivers are told of them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard. It answers from this node's catalog. Only cql_list_nodes blocks. */
#ifndef CAIRN_CQL_EXEC_CQL_NODES_H
#define CAIRN_CQL_EXEC_CQL_NODES_H

#include "base/arena.h"
#include "base/list.h"

struct data;

/* Of the cluster; set once a keyspace has named a region as its data center, or by an upgrade that finds regions in that role. */
#define CQL_REGIONS_SETTING "cql-regions"

/* It has no padding, so two can be compared as bytes. */
struct cql_peer {
    uint8_t address[16];
    uint16_t address_size, port; /* the size is 0 if the node's host name has not been resolved */
};

struct cql_node {
    struct cql_peer peer;
    struct bytes uuid;
    const char *data_center, *rack;
    bool is_self;
};

/* The protocol has no place for a host name. `names` keeps the IP addresses that a shard has found for them; it starts as an
 * empty list. The first use of a name waits for it a little, and later ones take the address that it had last. */
struct cql_node *cql_list_nodes(struct data *data, struct list *names, const char *network, struct arena *arena,
                                size_t *out_count);
void cql_names_close(struct list *names); /* ends the lookups under way */
void cql_names_deinit(struct list *names);

#endif
