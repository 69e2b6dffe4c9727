/* block_search.h - finds, among rising rows, those that make up a block of a similar table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    rows go in, and the same rows come out a little later, each with the block that it begins, if any.
 * Threading:  one worker at a time; all calls but block_search_free may block.
 * Errors:     none. A file that can't be read has no blocks. */
#ifndef CAIRN_STORE_ENGINE_SHARE_BLOCK_SEARCH_H
#define CAIRN_STORE_ENGINE_SHARE_BLOCK_SEARCH_H

#include "store/engine/ingest_parts.h"
#include "store/engine/share/sst_reader.h"

/* Borrowed until the next call. */
struct searched_row {
    struct bytes key, value;
    const struct sst_reader *block; /* at the start of the block; NULL: the row begins none */
    const char *path;               /* of that reader's file */
    uint64_t stamp;                 /* that this row and the block's others have */
};

struct block_search *block_search_new(struct engine *engine, rocksdb_t *db, const struct ingest_part *part);
void block_search_free(struct block_search *s); /* NULL is fine */

void block_search_add(struct block_search *s, struct bytes key, struct bytes value);
/* False if it needs more rows first, or, once all have been added, if none is left. */
bool block_search_next(struct block_search *s, bool has_all, struct searched_row *out);

/* The same key in another table, in `out`. */
struct bytes key_in_table(struct bytes key, uint32_t table, struct buf *out);

#endif
