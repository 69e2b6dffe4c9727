/* row_index.h - finds the rows in memory by the hash of their keys. Only rows.c uses it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Extendible hashing (Fagin, Nievergelt, Pippenger, Strong, 1979): the high bits of a hash choose a segment, the low bits a
 * slot in it, from which it is probed linearly. A full segment is split by itself, so growing never stops the loop. A slot holds the hash
 * beside the pointer: a look-up waits for memory once for the slot and once for the row, and a split reads no row.
 *
 * Ownership:  rows are the caller's. A pointer to a slot is good until the next add or remove.
 * Memory:     16 to 32 bytes for each row of the most that it has held since it was shrunk. Up to twice that where rows are evicted
 *             in the order of their hashes: each segment is twice as full as the mean just before its turn.
 * Threading:  one thread changes it; any number may look rows up while it does not. */
#ifndef CAIRN_STORE_ROW_INDEX_H
#define CAIRN_STORE_ROW_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ROW_INDEX_SLOTS 512u /* of a segment */

struct row;

struct __attribute__((packed, aligned(4))) row_slot {
    struct row *row; /* NULL: the slot is free */
    uint32_t hash;
};

struct row_index {
    struct row_segment **directory; /* by the `depth` highest bits of a hash */
    unsigned depth;
};

void row_index_init(struct row_index *x);
void row_index_deinit(struct row_index *x);

/* Removes all rows at once. It keeps its segments only if it was well filled. */
void row_index_clear(struct row_index *x);

/* The first slot with this hash if `after` is NULL, else the next one; NULL: there is no more. */
struct row_slot *row_index_find(const struct row_index *x, uint32_t hash, const struct row_slot *after);
/* Has the processor start to load what row_index_find will read. */
void row_index_prefetch(const struct row_index *x, uint32_t hash);

/* Hashes must be keyed with a secret: a segment's worth of equal ones ends the process. */
void row_index_add(struct row_index *x, uint32_t hash, struct row *row);
/* Rows that are probed for behind the slot may move up, one of them into it. */
void row_index_remove(struct row_index *x, struct row_slot *slot);

/* Merges the segment that holds `hash` with its siblings while they are nearly empty. Returns the lowest hash of the next segment, 0
 * after the last. */
uint32_t row_index_shrink(struct row_index *x, uint32_t hash);

/* The ROW_INDEX_SLOTS slots of the segment that holds `hash`, and the lowest hash of the next segment, 0 after the last. A walk
 * from 0 to 0 meets every row that is there all the while, whatever is added or removed between two segments. */
struct row_slot *row_index_segment(const struct row_index *x, uint32_t hash, uint32_t *out_next);

#endif
