/* upgrade.c - announces this binary's version, and proposes to raise the cluster's.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/upgrade.h"

#include "base/diag.h"
#include "model/catalog/catalog_version.h"
#include "node/node_internal.h"

#define RETRY_NS NS_PER_S

static void propose(struct upgrade *upgrade, struct shard *shard, uint16_t opcode, struct bytes body)
{
    uint64_t now_ns = env_now_ns(shard->node->env);
    if (opcode == upgrade->proposed_opcode && now_ns < upgrade->retry_ns) return;
    upgrade->proposed_opcode = opcode;
    upgrade->retry_ns = now_ns + RETRY_NS;
    shard_propose(shard, opcode, body, RETRY_NS);
}

void upgrade_step(struct upgrade *upgrade, struct shard *shard)
{
    const struct node *node = shard->node;
    const struct catalog *catalog = shard->catalog;
    uint32_t newest = node->options.newest_cluster_version;
    if (catalog == NULL || !shard->opened || node->stopping) return;
    if (upgrade->logged_version != 0 && catalog->cluster_version > upgrade->logged_version)
        diag(DIAG_INFO, "cluster.upgraded version=%u", catalog->cluster_version);
    upgrade->logged_version = catalog->cluster_version;
    if (catalog->cluster_version >= newest) return;

    /* An announcement counts only for the start that the catalog has recorded. */
    const struct catalog_node *self = catalog_node(catalog, shard->node_id);
    if (self == NULL || lineage_compare(&node->identity.lineage, self->incarnation) != LINEAGE_SAME) return;

    struct buf body = {0};
    uint32_t common = catalog_common_version(catalog);
    if (catalog_node_version(catalog, self) < newest) {
        catalog_op_announce_version(&body, self->id, self->incarnation, newest);
        propose(upgrade, shard, CATALOG_SETTING, buf_view(&body));
    } else if (common > catalog->cluster_version) {
        catalog_op_raise_version(&body, MIN(common, newest));
        propose(upgrade, shard, CATALOG_RAISE_VERSION, buf_view(&body));
    }
    buf_deinit(&body);
}
