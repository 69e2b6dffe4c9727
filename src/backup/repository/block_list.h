/* block_list.h - the tree that lists the blocks of one range of a backup, written and read as a stream.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a writer and a cursor each hold one node for each level, however long the list is. manifest.h has the encodings.
 * Errors:     ST_CORRUPT if a node is missing or damaged, or the tree has not as many entries as its range says.
 * Threading:  a fiber; one at a time for each writer or cursor. */
#ifndef CAIRN_BACKUP_REPOSITORY_BLOCK_LIST_H
#define CAIRN_BACKUP_REPOSITORY_BLOCK_LIST_H

#include "backup/backup.h"

/* Set the first two fields and zero the rest. */
struct block_list_writer {
    struct backup_run *run;
    struct manifest_range *range; /* gets the totals, and at the end the root */
    struct block_list_level {
        struct buf node;
        uint32_t count;
    } levels[INDEX_HEIGHT_MAX + 1];
    unsigned height;
};
enum status block_list_add_block(struct block_list_writer *w, const struct table_block *block, struct error *err);
enum status block_list_add_blocks(struct block_list_writer *w, struct bytes encoded, struct error *err);
enum status block_list_add_chunk(struct block_list_writer *w, const struct chunk_block *chunk, struct error *err);
enum status block_list_finish(struct block_list_writer *w, struct error *err);
void block_list_writer_deinit(struct block_list_writer *w);

/* Set the first fields and zero the rest. */
struct block_list_cursor {
    struct backup_run *run;
    const struct manifest_range *range;
    void (*on_node)(void *ctx, const struct block_ref *node); /* hears of each block of the tree itself; may be NULL */
    void *ctx;
    struct block_list_open_node *path; /* by height */
    unsigned height;
    uint64_t taken;
};
static inline bool block_list_has_more(const struct block_list_cursor *c) { return c->taken < c->range->blocks; }
/* Only while it has more. */
enum status block_list_next_ref(struct block_list_cursor *c, struct block_ref *out, struct error *err);
enum status block_list_next_block(struct block_list_cursor *c, struct table_block *out, struct error *err);
enum status block_list_next_chunk(struct block_list_cursor *c, struct chunk_block *out, struct error *err);
void block_list_cursor_deinit(struct block_list_cursor *c); /* block_list_has_more still answers */

#endif
