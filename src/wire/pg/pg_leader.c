/* pg_leader.c - see pg_leader.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/pg/pg_leader.h"

#include <inttypes.h>

#include "env/stream_origin.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_networks.h"
#include "router/gate/gate_nodes.h"
#include "sql/catalog/databases/database_leader.h"

/* 0: the clients of this network know no serving node by that address. */
static uint64_t node_at(struct gate *gate, const char *network, struct bytes address)
{
    const struct catalog *c = gate_catalog(gate);
    for (const struct catalog_node *node = c->nodes; node < c->nodes + c->node_count; node++)
        if (node->state == NODE_UP && bytes_equal(address, bytes_str(catalog_client_address(c, node, network))))
            return node->id;
    return 0;
}

static bool may_pass_on(struct gate *gate, const char *network, const char *hosts, uint64_t leader)
{
    enum { STAYS, SEEKS_LEADER, SEEKS_FALLBACK, PASSES } state = STAYS;
    while (*hosts != 0) {
        size_t length = strcspn(hosts, ",");
        uint64_t node = node_at(gate, network, bytes_of(hosts, length));
        hosts += length + (hosts[length] != 0);
        if (node == gate_self(gate)) state = SEEKS_LEADER; /* if it is listed twice, this may be the last visit */
        else if (state == STAYS || state == PASSES) continue;
        else if (node == 0 || !gate_node_answers(gate, node)) state = STAYS;
        else state = node == leader ? SEEKS_FALLBACK : state == SEEKS_FALLBACK ? PASSES : SEEKS_LEADER;
    }
    return state == PASSES;
}

bool pg_check_leader(struct pg_connection *connection, const char *database, const char *hosts, struct sql_error *err)
{
    struct gate *gate = data_gate(connection->base.data);
    uint64_t leader = database_leader_node(connection->base.data, database);
    if (leader == 0 || !may_pass_on(gate, stream_network(connection->base.stream), hosts, leader)) return true;
    sql_error_set(err, "57P03", "node %" PRIu64 " leads database \"%s\": try the next host", leader, database);
    return sql_hint(err, "If this client does not try the hosts of " PG_LEADER_OPTION ", remove that option.");
}
