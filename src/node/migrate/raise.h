/* raise.h - the ops by which the metadata leader ends the migration.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the replica's shard. */
#ifndef CAIRN_NODE_MIGRATE_RAISE_H
#define CAIRN_NODE_MIGRATE_RAISE_H

#include "model/catalog/catalog.h"

struct replica;

/* Proposes what `catalog` lacks to be at `version`. The outcome comes through the catalog. It may be repeated, and `catalog` may lag. */
void raise_propose(struct replica *metadata_leader, const struct catalog *catalog, uint32_t version);

#endif
