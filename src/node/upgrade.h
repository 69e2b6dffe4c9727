/* upgrade.h - raises the cluster version once every node runs a binary that knows the next one.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    while the cluster is behind this binary, the node announces its version in the catalog, and proposes the rise when
 *             all nodes have announced it (model/catalog/catalog_version.h). Any node may propose; a repeated proposal is harmless.
 * Ownership:  struct upgrade is part of the node; all zeros is its initial state.
 * Threading:  shard 0. */
#ifndef CAIRN_NODE_UPGRADE_H
#define CAIRN_NODE_UPGRADE_H

#include <stdint.h>

struct shard;

struct upgrade {
    uint16_t proposed_opcode; /* the last proposal, which is not repeated before retry_ns */
    uint64_t retry_ns;
    uint32_t logged_version; /* the cluster version that the log last reported */
};

/* Takes the next step, if there is one. Call it on every tick and for every new catalog. */
void upgrade_step(struct upgrade *upgrade, struct shard *shard);

#endif
