/* stored_table.h - what only C needs of stored_table.c; the rest is in file_system.h.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_STORE_ENGINE_SHARE_STORED_TABLE_H
#define CAIRN_STORE_ENGINE_SHARE_STORED_TABLE_H

#include "store/engine/share/block_map.h"
#include "store/engine/share/file_system.h"

/* Both return `out` as a string. The link 0 is the table's own file. */
const char *path_of_link(const char *table, uint64_t link, struct buf *out);
const char *path_of_map(const char *table, struct buf *out);

/* Where a block is stored, so that the copy of a copy can name the original. The extent's size is not set.
 * False: the map can't be read, or rewriting the original would not give what rewriting the block does. */
bool stored_table_locate(const struct stored_table *table, struct block_handle block, const struct row_rewrite *rewrite,
                         struct extent *out);

#endif
