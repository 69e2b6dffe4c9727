/* backlog_format.h - the index at the end of a backlog's file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure.
 * Errors:    decoding trusts no byte. */
#ifndef CAIRN_STORE_BACKLOG_FORMAT_H
#define CAIRN_STORE_BACKLOG_FORMAT_H

#include "store/log/log_format.h"

enum {
    BACKLOG_ROW = 56,
    BACKLOG_TRAILER = 16,
    BACKLOG_BLOCK_ENTRIES_MAX = 1024,
};

/* Consecutive entries of one replica and one term, as the log's records. */
struct backlog_block {
    uint64_t first, term, term_before;
    uint64_t offset;
    uint32_t file, bytes;
    uint32_t count;
    uint32_t kinds; /* bit n: it has an entry of kind n */
};

struct backlog_row {
    uint64_t replica_id, partition_id;
    struct backlog_block block;
};

static inline uint64_t backlog_block_last(const struct backlog_block *b) { return b->first + b->count - 1; }

/* The rows are those of all blocks, in the order of the file. */
void backlog_index_encode(const struct backlog_row *rows, size_t count, uint32_t seed, struct buf *out);
/* The length of the index that ends with this trailer, which is part of it. 0: it is no trailer of this version. */
uint64_t backlog_index_bytes(const uint8_t trailer[BACKLOG_TRAILER]);
/* Appends a struct backlog_row for each block, with `file` unset. False: the index is damaged, or its blocks do not take `offset`
 * bytes, at which it lies. */
bool backlog_index_decode(struct bytes index, uint64_t offset, uint32_t seed, struct buf *out_rows);

#endif
