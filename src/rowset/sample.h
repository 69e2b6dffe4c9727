/* sample.h - random blocks of neighbouring keys from a range of any size, and how many keys each block stands for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the sample behind a table's statistics. It needs nothing of the keys but their order.
 * Bounds:    SAMPLE_PEEKS_MAX peeks of SAMPLE_BLOCK_KEYS + 1 keys each; about 300 more for each doubling of the range.
 * Ownership: everything lies in the arena.
 * Threading: it has no effects but the calls of `peek`. */
#ifndef CAIRN_ROWSET_SAMPLE_H
#define CAIRN_ROWSET_SAMPLE_H

#include "base/arena.h"
#include "base/hash.h"
#include "data/data.h"

enum { SAMPLE_BLOCKS = 128, SAMPLE_BLOCK_KEYS = 128, SAMPLE_PEEKS_MAX = 16384 };

/* The keys at one end of a range. */
struct sample_peek {
    size_t keys;            /* up to SAMPLE_BLOCK_KEYS + 1, which means that there may be more */
    size_t rows;            /* those of them that belong to the table */
    struct bytes near, far; /* the first and the last that were met; valid until the next peek */
};
typedef enum status sample_peek_fn(void *ctx, struct data_range range, bool reverse, struct sample_peek *out,
                                   struct error *err);

struct sample_block {
    struct bytes first, last; /* both are keys of the block */
    double rows;              /* of the whole range that it stands for */
};

struct sample {
    double rows;
    struct sample_block *blocks; /* in key order */
    size_t block_count;          /* at most SAMPLE_BLOCKS */
};

/* `spans` are the parts of the range, in key order: one for each partition. A range of up to about 8,000 keys is counted
 * exactly, and all of its blocks are returned. */
enum status sample_range(const struct data_range *spans, size_t span_count, sample_peek_fn *peek, void *ctx,
                         struct rng *rng, struct arena *arena, struct sample *out, struct error *err);

/* The range that holds a block's keys. */
struct data_range sample_block_range(struct arena *arena, struct bytes first, struct bytes last);

#endif
