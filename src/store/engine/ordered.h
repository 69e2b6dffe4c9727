/* ordered.h - an ordered set of byte strings in memory, each with a pointer. For the engine's twin and the cache of ranges.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a sorted array cut into blocks of at most ORDERED_BLOCK rows, under one sorted array of blocks: two
 *             binary searches a look-up, with the first 16 bytes of the keys beside the pointers, and cheap
 *             steps.
 * Ownership:  the set owns its rows; what `value` points at is the caller's.
 * Threading:  one owner. */
#ifndef CAIRN_STORE_ORDERED_H
#define CAIRN_STORE_ORDERED_H

#include "base/bytes.h"

#define ORDERED_BLOCK 64

struct ordered_row {
    void *value;
    struct ordered_block *block; /* that it is in */
    uint32_t weight;
    uint32_t n;
    uint8_t key[];
};

struct ordered {
    struct ordered_top *top;
    size_t blocks, blocks_cap;
    size_t rows;
    uint64_t changes; /* rises whenever places become invalid */
};

/* Where a row is; valid until `changes` rises. block == ordered.blocks: the end. */
struct ordered_place {
    size_t block;
    unsigned at;
};

static inline struct bytes ordered_key(const struct ordered_row *r) { return bytes_of(r->key, r->n); }

void ordered_deinit(struct ordered *o);                                      /* values must have been freed */
struct ordered_row *ordered_find(const struct ordered *o, struct bytes key); /* NULL: absent */
struct ordered_row *ordered_insert(struct ordered *o, struct bytes key); /* the one there, or a new one, value NULL */
/* The row must be there, and is freed. Returns the place of the one after it. */
struct ordered_place ordered_remove(struct ordered *o, struct bytes key);

struct ordered_place ordered_seek(const struct ordered *o, struct bytes key);    /* the first row at or after */
struct ordered_row *ordered_at(const struct ordered *o, struct ordered_place p); /* NULL at the end */
void ordered_next(const struct ordered *o, struct ordered_place *p);
bool ordered_prev(const struct ordered *o, struct ordered_place *p); /* false: it was the first row */

/* A new row weighs nothing. */
void ordered_set_weight(struct ordered_row *r, uint32_t weight);
/* Of the rows of [from, to); it costs a step for each block between them. */
uint64_t ordered_weight(const struct ordered *o, struct ordered_place from, struct ordered_place to);

#endif
