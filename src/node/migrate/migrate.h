/* migrate.h - brings a cluster whose data is of versions 1 to 5 to version 6, before anything else runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    README.md has the stages and the invariants.
 * Ownership:  node.migration, which is NULL unless the node has started with such data. It stays until node_free.
 * Threading:  shard 0.
 * Errors:     a refusal ends the node (node_fail), and says what to do. */
#ifndef CAIRN_NODE_MIGRATE_MIGRATE_H
#define CAIRN_NODE_MIGRATE_MIGRATE_H

#include "node/node.h"

struct migration;

/* The oldest cluster version that a node runs. It is lower only in a test that plays an earlier release. */
static inline uint16_t migration_target(const struct node_options *options)
{
    return (uint16_t)MIN(CLUSTER_VERSION_6, options->newest_cluster_version);
}

/* The founder's catalog of epoch 0 has no version yet. */
static inline bool migration_is_needed(const struct node_options *options, const struct catalog *catalog)
{
    return catalog->epoch != 0 && catalog->cluster_version < migration_target(options);
}

/* `stored` is what the directory has. `passed` runs once the node may write and open its stores. */
void migration_begin(struct node *n, struct catalog *stored, void (*passed)(struct node *n));
/* Takes the place of the shards for a catalog that is still too old, once that is on disk. */
void migration_catalog_saved(struct node *n, struct catalog *catalog);
/* Every node answers, also without a migration. Returns false if the frame is another kind of MESH_WHO. */
bool migration_on_question(struct node *n, const struct mesh_frame *f);
/* Why the node does not serve yet. Returns false, and leaves `out` alone, if no migration is under way. `m` may be NULL. */
bool migration_explain(const struct migration *m, char *out, size_t max);
void migration_stop(struct migration *m); /* NULL is fine */
void migration_free(struct migration *m); /* after the mesh; NULL is fine */

#endif
