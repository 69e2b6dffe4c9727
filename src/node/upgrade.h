/* upgrade.h - raises the cluster version once every node runs a binary that knows the next one, unless the version is held.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    while the cluster is behind this binary, the node announces its version in the catalog, and proposes the rise when
 *             all nodes have announced it (model/catalog/catalog_version.h). Any node may propose; a repeated proposal is harmless.
 *             While the catalog holds the version, only upgrade_finish proposes it, so every node can still go back.
 * Ownership:  struct upgrade is part of the node; all zeros is its initial state.
 * Threading:  shard 0; upgrade_hold and upgrade_finish on a fiber of any shard that has a catalog. */
#ifndef CAIRN_NODE_UPGRADE_H
#define CAIRN_NODE_UPGRADE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

struct catalog;
struct data_session;
struct shard;

enum upgrade_action { UPGRADE_WAIT, UPGRADE_HOLD, UPGRADE_KEEP_DATA_CENTERS, UPGRADE_ANNOUNCE, UPGRADE_RAISE };

struct upgrade {
    enum upgrade_action last_action; /* which is not repeated before retry_ns */
    uint64_t retry_ns;
    uint32_t logged_version; /* the cluster version that the log last reported */
};

/* Takes the next step, if there is one. Call it on every tick and for every new catalog. */
void upgrade_step(struct upgrade *upgrade, struct shard *shard);

/* Must CQL_REGIONS_SETTING be stored before the first announcement? Without it, every binary takes an announcement for the sign of a
 * cluster whose CQL drivers know only one data center. */
bool upgrade_must_keep_data_centers(const struct catalog *catalog);

/* Holds the present version, also ahead of an upgrade. ST_UNSUPPORTED: it has risen meanwhile. */
enum status upgrade_hold(struct shard *shard, struct data_session *session, struct error *err);
/* Raises the version, or only ends the hold if no node knows a newer one. ST_UNSUPPORTED: some nodes are not upgraded, and the hold
 * stays. */
enum status upgrade_finish(struct shard *shard, struct data_session *session, struct error *err);

#endif
