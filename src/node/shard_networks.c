/* shard_networks.c - keeps the node's addresses for client networks in the catalog.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The node compares its setting with the catalog for as long as it runs. That also mends a proposal that was lost, one of an
 * earlier start that was applied late, and a catalog that was recovered from the past. */
#include "base/mutation.h"
#include "model/catalog/catalog_networks.h"
#include "node/shard_internal.h"
#include "wire/networks.h"

static void propose(struct shard *s, const char *network, const char *address)
{
    struct buf op = {0};
    catalog_op_network(&op, s->node_id, network, address);
    shard_propose(s, CATALOG_SETTING, buf_view(&op), NS_PER_S);
    buf_deinit(&op);
}

void shard_publish_networks(struct shard *s)
{
    ASSERT(s->index == 0);
    if (s->catalog == NULL) return;
    const struct networks *wanted = port_networks(s->port);
    bool is_published[NETWORKS_MAX] = {false};
    const char *name, *address;
    for (size_t at = 0; catalog_next_network(s->catalog, s->node_id, &at, &name, &address);) {
        const struct client_network *network = networks_find(wanted, name);
        if (network != NULL) is_published[network - wanted->at] = strcmp(network->address, address) == 0;
        else if (!MUTATION("left_network_stays")) propose(s, name, "");
    }
    for (size_t i = 0; i < wanted->count; i++)
        if (!is_published[i]) propose(s, wanted->at[i].name, wanted->at[i].address);
}
