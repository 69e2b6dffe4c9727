/* seen_trees.h - lets a walk through many backups pass over the trees that a backup shares with the one before.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a tree stays the same until its partition is read whole again. So the walk takes as long as the place has distinct
 *             trees, and not as long as all backups would be alone.
 * Memory:     one manifest.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_REPOSITORY_SEEN_TREES_H
#define CAIRN_BACKUP_REPOSITORY_SEEN_TREES_H

#include "backup/repository/manifest.h"
#include "base/bytes_map.h"

/* Zeroed, it has none. */
struct seen_trees {
    struct backup_manifest last;
    struct bytes_map roots; /* those of `last` */
};
/* Takes the manifest over, in place of the one before. */
void seen_trees_take(struct seen_trees *seen, struct backup_manifest *manifest);
bool seen_trees_have(const struct seen_trees *seen, const struct manifest_range *range);
uint64_t seen_trees_count_other_blocks(const struct seen_trees *seen, const struct backup_manifest *manifest);
void seen_trees_deinit(struct seen_trees *seen); /* leaves it zeroed */

#endif
