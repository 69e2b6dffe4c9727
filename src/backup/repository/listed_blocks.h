/* listed_blocks.h - the blocks that a backup has found in a listing, and so need not ask the storage for one by one.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the client lists the blocks once, while it has the cluster's hold, so no other backup removes any. A node keeps nothing between
 *             tasks. So each task brings the listed blocks that the previous backup has next in its range: the *forecast*.
 *             A block that is in neither is asked for as before. So a listing or a forecast that falls short costs only requests.
 * Threading:  fibers. */
#ifndef CAIRN_BACKUP_REPOSITORY_LISTED_BLOCKS_H
#define CAIRN_BACKUP_REPOSITORY_LISTED_BLOCKS_H

#include "backup/repository/block_list.h"

/* Fills run->listed_blocks, with up to limits.prune_blocks. Call it after damaged blocks have been removed. */
void listed_blocks_read(struct backup_run *run);
/* On a node: takes them from a task's forecast. False: it is malformed. */
bool listed_blocks_take(struct backup_run *run, struct bytes forecast);
bool listed_blocks_have(const struct backup_run *run, const struct block_ref *block);

/* Set the cursor's run and range, and zero the rest. Without a range it forecasts nothing. */
struct forecast {
    struct block_list_cursor previous;
    struct buf hashes;
    size_t unforeseen; /* blocks, since the last one that was foreseen */
};
/* Appends nothing, or the hashes lp. */
void forecast_put(struct forecast *f, struct buf *out);
/* Moves past the table blocks that a task has answered with. */
void forecast_advance(struct forecast *f, struct bytes table_blocks);
void forecast_deinit(struct forecast *f);

#endif
