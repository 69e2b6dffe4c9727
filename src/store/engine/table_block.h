/* table_block.h - the blocks of RocksDB's table files: checking, reading and rewriting them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:     table_file.c names RocksDB's sources. A block has entries, the offsets of its restarts (u32), perhaps a hash index, and the
 *             number of restarts (u32). In a file, a byte for its compression and a checksum (u32) follow.
 * Threading:  pure.
 * Errors:     any bytes may be given; false means that they are not what was expected. */
#ifndef CAIRN_STORE_ENGINE_TABLE_BLOCK_H
#define CAIRN_STORE_ENGINE_TABLE_BLOCK_H

#include "store/engine/engine.h"

#define TABLE_MAGIC UINT64_C(0x88e241b785f4cff7)

enum {
    TABLE_FORMAT_VERSION = 5,
    TABLE_CHECKSUM_XXH3 = 4,
    TABLE_HANDLES_BYTES = 40, /* in the footer */
    STORED_PLAIN = 0,
    STORED_LZ4 = 4,
    INDEX_PLAIN = 0,
    INDEX_TWO_LEVELS = 2,
    BLOCK_TRAILER_BYTES = 5,
    BLOCK_READ_BYTES_MAX = 16 << 20,
    /* The bytes that follow a row's key: its sequence number, and in the lowest byte its kind. */
    KEY_TAG_BYTES = 8,
    KIND_VALUE = 0x1,
    KIND_RANGE_TOMBSTONE = 0xf,
};

struct block_handle {
    uint64_t offset, size; /* without the trailer */
};
struct block_handle block_handle_get(struct reader *in);

void block_seal(struct buf *b, size_t from, uint8_t stored_as); /* appends the trailer of the block that begins there */
bool block_unpack(struct bytes sealed, struct buf *out);        /* replaces what `out` had */
/* Makes a block of rows into one of their copies, fit to be ingested. Shared tables store the size of the result, so this must give the
 * same bytes in all releases. */
bool block_rewrite(struct buf *block, const struct row_rewrite *rewrite);

enum block_kind { BLOCK_OF_ROWS, BLOCK_OF_VALUES, BLOCK_OF_HANDLES, BLOCK_OF_HANDLE_DELTAS };

/* All zero, it has no entries. After the last, entries.failed says whether the block was malformed. */
struct block_cursor {
    enum block_kind kind;
    struct reader entries;
    struct buf key;
    struct bytes value;
    struct block_handle handle; /* of the last two kinds */
    bool repeats; /* of rows: an older version of the one before, which may have been in the cursor's last block */
};
void block_cursor_begin(struct block_cursor *c, struct bytes block, enum block_kind kind); /* borrows the block */
bool block_cursor_next(struct block_cursor *c);
void block_cursor_deinit(struct block_cursor *c);
static inline struct bytes block_row_key(const struct block_cursor *c)
{
    return bytes_of(c->key.p, c->key.n - KEY_TAG_BYTES);
}
static inline uint64_t block_row_tag(const struct block_cursor *c)
{
    return get_u64(c->key.p + c->key.n - KEY_TAG_BYTES);
}

#endif
