/* cql_nodes.c - the cluster's nodes, as drivers are told of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/cql/cql_nodes.h"

#include "data/data.h"
#include "model/catalog/catalog.h"
#include "query/cql/cql_value.h"
#include "session/gate/gate.h"

static struct cql_peer peer_of(struct arena *arena, const char *node_address)
{
    const char *colon = strrchr(node_address, ':');
    struct sql_error ignored;
    struct sql_context context = {.arena = arena, .error = &ignored};
    struct cql_peer peer = {0};
    uint64_t port;
    if (colon == NULL || colon - node_address < 3 || !bytes_to_u64(bytes_str(colon + 1), &port)) return peer;
    struct bytes host = bytes_of(node_address, (size_t)(colon - node_address)), address;
    if (host.p[0] == '[') host = bytes_of(host.p + 1, host.n - 2);
    if (!cql_from_text(&context, cql_native(CQL_INET), host, &address)) return peer;
    memcpy(peer.address, address.p, address.n);
    peer.address_size = (uint16_t)address.n;
    peer.port = (uint16_t)port;
    return peer;
}

struct cql_node *cql_list_nodes(struct data *data, struct arena *arena, size_t *out_count)
{
    const struct catalog *catalog = gate_catalog(data_gate(data));
    struct cql_node *nodes = ARENA_ARRAY(arena, struct cql_node, catalog->node_count);
    *out_count = 0;
    for (const struct catalog_node *node = catalog->nodes; node < catalog->nodes + catalog->node_count; node++) {
        bool is_self = node->id == gate_self(data_gate(data));
        if (node->state != NODE_UP && node->state != NODE_DRAINING && !is_self) continue;
        nodes[(*out_count)++] = (struct cql_node){
            peer_of(arena, node->address), cql_copy(arena, bytes_of(node->uuid, sizeof node->uuid)),
            node->site.zone[0] != 0 ? arena_strdup(arena, node->site.zone) : "rack1", is_self};
    }
    return nodes;
}

int cql_replica_count(struct data *data, struct arena *arena, uint32_t table_id)
{
    struct catalog_partition *partition = ARENA_NEW(arena, struct catalog_partition);
    const struct catalog_table *table = gate_table(data_gate(data), table_id);
    bool known = table != NULL &&
                 catalog_each_of(gate_catalog(data_gate(data)), table->rows, &(struct catalog_at){0}, partition);
    return known ? (int)partition->count : 0;
}
