/* upgrade.c - announces this binary's version, and raises the cluster's or holds it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The hold is obeyed by those who propose the rise, and not by CATALOG_RAISE_VERSION. A refusal in the op would be an entry that
 * the older binary applies differently, and a node that has gone back replays its log.
 *
 * That is enough. A node that is started with --hold-upgrade announces its binary only once its catalog has the hold. So any
 * catalog in which all nodes have announced has the hold too, whichever node looks at it. `cairn upgrade hold` can come too late,
 * and then says so. */
#include "node/upgrade.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/mutation.h"
#include "cql/exec/cql_nodes.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog_version.h"
#include "node/node_internal.h"

#define RETRY_NS  NS_PER_S
#define POLL_NS   (50 * NS_PER_MS)
#define FINISH_NS (5 * NS_PER_S) /* a node announces its binary a moment after it has become ready */

static void propose_rise(struct shard *shard)
{
    struct buf body = {0};
    uint32_t common = catalog_common_version(shard->catalog);
    catalog_op_raise_version(&body, MIN(common, shard->node->options.newest_cluster_version));
    shard_propose(shard, CATALOG_RAISE_VERSION, buf_view(&body), RETRY_NS);
    buf_deinit(&body);
}

static bool may_rise(const struct catalog *catalog)
{
    return catalog_common_version(catalog) > catalog->cluster_version;
}

/* ---- what a node does by itself ---- */

bool upgrade_must_keep_data_centers(const struct catalog *catalog)
{
    return !catalog_predates_version_3(catalog) && catalog_setting(catalog, CQL_REGIONS_SETTING)[0] == 0;
}

static enum upgrade_action next_action(const struct catalog *catalog, const struct catalog_node *self,
                                       const struct node_options *options)
{
    bool is_held = catalog_version_is_held(catalog);
    if (catalog_node_version(catalog, self) >= options->newest_cluster_version)
        return may_rise(catalog) && (!is_held || MUTATION("upgrade_hold_ignored")) ? UPGRADE_RAISE : UPGRADE_WAIT;
    if (options->hold_upgrade && !is_held) return UPGRADE_HOLD;
    if (upgrade_must_keep_data_centers(catalog)) return UPGRADE_KEEP_DATA_CENTERS;
    return UPGRADE_ANNOUNCE;
}

static void act(struct shard *shard, const struct catalog_node *self, enum upgrade_action action)
{
    struct buf body = {0};
    switch (action) {
    case UPGRADE_WAIT: return;
    case UPGRADE_RAISE: propose_rise(shard); return;
    case UPGRADE_HOLD: catalog_op_hold_version(&body, shard->catalog->cluster_version); break;
    case UPGRADE_KEEP_DATA_CENTERS: catalog_op_setting(&body, CQL_REGIONS_SETTING, "yes"); break;
    case UPGRADE_ANNOUNCE:
        catalog_op_announce_version(&body, self->id, self->incarnation, shard->node->options.newest_cluster_version);
        break;
    }
    shard_propose(shard, CATALOG_SETTING, buf_view(&body), RETRY_NS);
    buf_deinit(&body);
}

void upgrade_step(struct upgrade *upgrade, struct shard *shard)
{
    const struct node *node = shard->node;
    const struct catalog *catalog = shard->catalog;
    if (catalog == NULL || !shard->opened || node->stopping) return;
    if (upgrade->logged_version != 0 && catalog->cluster_version > upgrade->logged_version)
        diag(DIAG_INFO, "cluster.upgraded version=%u", catalog->cluster_version);
    upgrade->logged_version = catalog->cluster_version;
    if (catalog->cluster_version >= node->options.newest_cluster_version) return;

    /* An announcement counts only for the start that the catalog has recorded. */
    const struct catalog_node *self = catalog_node(catalog, shard->node_id);
    if (self == NULL || lineage_compare(&node->identity.lineage, self->incarnation) != LINEAGE_SAME) return;

    enum upgrade_action action = next_action(catalog, self, &node->options);
    uint64_t now_ns = env_now_ns(node->env);
    if (action == upgrade->last_action && now_ns < upgrade->retry_ns) return;
    upgrade->last_action = action;
    upgrade->retry_ns = now_ns + RETRY_NS;
    act(shard, self, action);
}

/* ---- what an operator asks for ---- */

enum status upgrade_hold(struct shard *shard, struct data_session *session, struct error *err)
{
    char text[16];
    enum status st = data_catch_up_settings(session, err);
    if (st != ST_OK || catalog_version_is_held(shard->catalog)) return st;
    uint32_t version = shard->catalog->cluster_version;
    snprintf(text, sizeof text, "%" PRIu32, version);
    st = data_set_setting(session, CATALOG_VERSION_HOLD, text, err);
    /* If the last node has just announced its binary, a proposal to rise may be on its way. Its sender gives up after RETRY_NS. */
    if (st == ST_OK && may_rise(shard->catalog)) {
        st = data_sleep(session, 2 * RETRY_NS, err);
        if (st == ST_OK) st = data_catch_up_settings(session, err);
    }
    if (st == ST_OK && shard->catalog->cluster_version != version)
        return error_set(err, ST_UNSUPPORTED, "it is too late: the cluster version has just risen to %" PRIu32,
                         shard->catalog->cluster_version);
    return st;
}

static enum status refuse_to_finish(const struct catalog *catalog, struct error *err)
{
    struct buf ids = {0};
    for (size_t i = 0; i < catalog->node_count; i++)
        if (catalog_node_keeps_version(catalog, &catalog->nodes[i]))
            buf_printf(&ids, " %" PRIu64, catalog->nodes[i].id);
    error_set(err, ST_UNSUPPORTED,
              "the cluster version stays %" PRIu32 " until these nodes are upgraded and running, or removed:%.*s",
              catalog->cluster_version, (int)ids.n, (const char *)ids.p);
    buf_deinit(&ids);
    return ST_UNSUPPORTED;
}

static bool is_upgrading(const struct shard *shard)
{
    const struct catalog *catalog = shard->catalog;
    uint32_t newest = shard->node->options.newest_cluster_version;
    for (size_t i = 0; i < catalog->node_count; i++)
        if (catalog->nodes[i].state != NODE_REMOVED)
            newest = MAX(newest, catalog_node_version(catalog, &catalog->nodes[i]));
    return newest > catalog->cluster_version;
}

/* The rise is proposed from here, and no permission is stored. One that stayed behind could raise the version at a later
 * attempt, after a node had gone back in between. A hold names its version, so the rise ends it. */
enum status upgrade_finish(struct shard *shard, struct data_session *session, struct error *err)
{
    struct env *env = shard->node->env;
    enum status st = data_catch_up_settings(session, err);
    if (st != ST_OK) return st;
    if (!is_upgrading(shard))
        return catalog_version_is_held(shard->catalog) ? data_set_setting(session, CATALOG_VERSION_HOLD, "", err)
                                                       : ST_OK;
    uint32_t version = shard->catalog->cluster_version;
    uint64_t retry_ns = 0, deadline_ns = env_now_ns(env) + FINISH_NS;
    while (st == ST_OK && shard->catalog->cluster_version == version && env_now_ns(env) < deadline_ns) {
        if (may_rise(shard->catalog) && env_now_ns(env) >= retry_ns) {
            retry_ns = env_now_ns(env) + RETRY_NS;
            propose_rise(shard);
        }
        st = data_sleep(session, POLL_NS, err);
    }
    if (shard->catalog->cluster_version != version) return ST_OK;
    if (retry_ns != 0)
        return error_set(err, ST_OUTCOME_UNKNOWN, "whether the version has risen is not known yet: run cairn upgrade");
    return st == ST_OK ? refuse_to_finish(shard->catalog, err) : st;
}
