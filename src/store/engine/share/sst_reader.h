/* sst_reader.h - goes forward through the entries of one table file, and tells which block each is in.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  one worker; all calls may block.
 * Errors:     whatever it can't read or does not know sets `has_failed` for good. The caller then asks RocksDB, which names any damage. */
#ifndef CAIRN_STORE_ENGINE_SHARE_SST_READER_H
#define CAIRN_STORE_ENGINE_SHARE_SST_READER_H

#include "store/engine/share/stored_table.h"

enum { TOP_INDEX, INDEX_PARTITION, DATA_BLOCK, TABLE_LEVELS };

struct sst_reader {
    struct stored_table *table;
    bool has_failed;
    bool has_entry;    /* cursors[DATA_BLOCK] is at the newest entry that the file has of some key */
    bool begins_block; /* that is the first of blocks[DATA_BLOCK], which cursors[INDEX_PARTITION] has the handle of */
    struct block_cursor cursors[TABLE_LEVELS];
    struct buf blocks[TABLE_LEVELS];
    struct buf tombstones; /* a block of rows: each key begins a deleted range, and its value ends it. May be empty */

    enum block_kind index_kind;
    size_t index_tag_bytes; /* after each key of the index */
    struct buf window;      /* of the file, read ahead */
    uint64_t window_at;
};

void sst_reader_open(struct sst_reader *r, const char *path); /* it is before the first entry */
void sst_reader_close(struct sst_reader *r);
void sst_reader_seek(struct sst_reader *r, struct bytes key); /* it never goes back */
void sst_reader_next(struct sst_reader *r);
static inline struct bytes sst_reader_key(const struct sst_reader *r) { return block_row_key(&r->cursors[DATA_BLOCK]); }
/* To the first entry of the next block that ends beyond an offset of the file. False if there is none. */
bool sst_reader_seek_block(struct sst_reader *r, uint64_t offset, uint64_t *out_end);
/* About how many bytes the blocks of the range take in the file. It is the only call for its reader. */
uint64_t sst_reader_measure(struct sst_reader *r, struct bytes lo, struct bytes hi);

/* A link keeps a whole file on the disk, so a good part of the file has to be of the table. */
bool sst_is_worth_a_link(const char *path, uint32_t table);

#endif
