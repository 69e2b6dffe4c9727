/* seen_trees.c - see seen_trees.h. A root names its blocks by their hashes, so equal roots are equal trees.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/repository/seen_trees.h"

bool seen_trees_have(const struct seen_trees *seen, const struct manifest_range *range)
{
    return range->blocks == 0 || bytes_map_get(&seen->roots, buf_view(&range->root)) != NULL;
}

static void add_root(struct seen_trees *seen, const struct manifest_range *range)
{
    if (!seen_trees_have(seen, range)) bytes_map_add(&seen->roots, buf_view(&range->root), seen);
}

void seen_trees_take(struct seen_trees *seen, struct backup_manifest *manifest)
{
    seen_trees_deinit(seen);
    seen->last = *manifest;
    *manifest = (struct backup_manifest){0};
    for (size_t i = 0; i < seen->last.range_count; i++) add_root(seen, &seen->last.ranges[i]);
    add_root(seen, &seen->last.chunks);
}

uint64_t seen_trees_count_other_blocks(const struct seen_trees *seen, const struct backup_manifest *manifest)
{
    uint64_t blocks = seen_trees_have(seen, &manifest->chunks) ? 0 : manifest->chunks.blocks;
    for (const struct manifest_range *r = manifest->ranges; r < manifest->ranges + manifest->range_count; r++)
        if (!seen_trees_have(seen, r)) blocks += r->blocks + range_is_layer(r);
    return blocks;
}

void seen_trees_deinit(struct seen_trees *seen)
{
    bytes_map_deinit(&seen->roots);
    backup_manifest_deinit(&seen->last);
}
