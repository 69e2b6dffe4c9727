/* block_map.h - says where the bytes of a shared table are stored.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:     a map's file has pages, a summary, and the summary's size with its trailer (u32). Pages and the summary are sealed like
 *             blocks (table_block.h). All other numbers are varints.
 *               page      up to 128 extents, each the fields of struct extent in their order
 *               summary   1 (the format), the rewrite's table, stamp_at and stamp, source_table, link_count, stored_bytes, first_key (lp), last_key (lp),
 *                         and to the end, for each page, the sizes of its extents together, and its own size with its trailer
 * Threading:  pure. */
#ifndef CAIRN_STORE_ENGINE_SHARE_BLOCK_MAP_H
#define CAIRN_STORE_ENGINE_SHARE_BLOCK_MAP_H

#include "store/engine/table_block.h"

#define MAP_LINKS_MAX      1024u
#define MAP_PAGE_BYTES_MAX 8192u

/* The table is its extents, one after another. */
struct extent {
    uint64_t size;
    uint64_t
        link; /* 0: bytes of the table's own file, as they are. Otherwise one block of that link, to be rewritten */
    uint64_t offset, stored_size;
};
bool extent_get(struct reader *page, struct extent *out); /* false at the end, or if it is malformed */

struct map_page {
    uint64_t table_end, map_end; /* it begins where the one before ends */
};

/* All zero is an empty one. */
struct block_map {
    struct row_rewrite rewrite;
    uint32_t source_table;
    uint64_t link_count;
    uint64_t size, stored_bytes; /* of all extents */
    struct buf first_key, last_key;
    struct buf pages; /* struct map_page */

    struct buf file; /* while it is written */
    unsigned open_extents;
};
void block_map_deinit(struct block_map *map);

void block_map_add(struct block_map *map, struct extent extent);
struct bytes block_map_finish(struct block_map *map); /* the file; borrowed */

bool block_map_decode(struct bytes summary, struct block_map *map); /* into an empty one */
/* Finds the page of an offset below map->size: out[1], which follows out[0]. */
void block_map_find(const struct block_map *map, uint64_t offset, struct map_page out[2]);

#endif
