/* row_index.c - finds the rows in memory by the hash of their keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/rows/row_index.h"

#include "base/mem.h"
#include "base/status.h"

#define MASK      (ROW_INDEX_SLOTS - 1)
#define ROWS_MAX  (ROW_INDEX_SLOTS / 4 * 3) /* of a segment */
#define DEPTH_MAX 23                        /* the other bits of a hash choose the slot */

struct row_segment {
    uint32_t depth; /* the hashes of its rows have so many high bits in common */
    uint32_t count;
    struct row_slot slots[ROW_INDEX_SLOTS];
};

static size_t high_bits(uint32_t hash, unsigned count) { return (uint64_t)hash >> (32 - count); }

static struct row_segment *segment_of(const struct row_index *x, uint32_t hash)
{
    return x->directory[high_bits(hash, x->depth)];
}

/* How many entries of the directory, side by side, point at the segment. */
static size_t span_of(const struct row_index *x, const struct row_segment *s)
{
    return (size_t)1 << (x->depth - s->depth);
}

static struct row_segment *segment_new(unsigned depth)
{
    struct row_segment *s = mem_zalloc(sizeof *s);
    s->depth = depth;
    return s;
}

void row_index_init(struct row_index *x)
{
    *x = (struct row_index){.directory = mem_alloc(sizeof *x->directory)};
    x->directory[0] = segment_new(0);
}

void row_index_deinit(struct row_index *x)
{
    for (size_t i = 0; i < (size_t)1 << x->depth;) {
        struct row_segment *s = x->directory[i];
        i += span_of(x, s);
        mem_free(s);
    }
    mem_free(x->directory);
}

void row_index_clear(struct row_index *x)
{
    size_t rows = 0, entries = (size_t)1 << x->depth;
    for (size_t i = 0; i < entries; i += span_of(x, x->directory[i])) {
        struct row_segment *s = x->directory[i];
        rows += s->count;
        if (s->count != 0) *s = (struct row_segment){.depth = s->depth};
    }
    if (x->depth == 0 || rows >= entries * (ROWS_MAX / 16)) return;
    row_index_deinit(x);
    row_index_init(x);
}

struct row_slot *row_index_find(const struct row_index *x, uint32_t hash, const struct row_slot *after)
{
    struct row_slot *slots = segment_of(x, hash)->slots;
    for (size_t i = after != NULL ? (size_t)(after - slots) + 1 : hash; slots[i & MASK].row != NULL; i++)
        if (slots[i & MASK].hash == hash) return &slots[i & MASK];
    return NULL;
}

void row_index_prefetch(const struct row_index *x, uint32_t hash)
{
    const struct row_slot *slots = segment_of(x, hash)->slots;
    __builtin_prefetch(&slots[hash & MASK]);
    __builtin_prefetch(&slots[(hash + 3) & MASK]); /* most probes end before it */
}

static void put(struct row_segment *s, struct row_slot slot)
{
    size_t i = slot.hash & MASK;
    while (s->slots[i].row != NULL) i = (i + 1) & MASK;
    s->slots[i] = slot;
    s->count++;
}

static void double_directory(struct row_index *x)
{
    ASSERT(x->depth < DEPTH_MAX);
    size_t count = (size_t)1 << ++x->depth;
    x->directory = mem_realloc(x->directory, count * sizeof *x->directory);
    for (size_t i = count - 1; i > 0; i--) x->directory[i] = x->directory[i / 2];
}

static void split(struct row_index *x, uint32_t hash)
{
    struct row_segment *old = segment_of(x, hash);
    if (old->depth == x->depth) double_directory(x);
    struct row_segment *low = segment_new(old->depth + 1), *high = segment_new(old->depth + 1);
    size_t span = span_of(x, old), first = high_bits(hash, old->depth) * span;
    for (size_t i = 0; i < span; i++) x->directory[first + i] = i < span / 2 ? low : high;
    for (size_t i = 0; i < ROW_INDEX_SLOTS; i++)
        if (old->slots[i].row != NULL) put(segment_of(x, old->slots[i].hash), old->slots[i]);
    mem_free(old);
}

void row_index_add(struct row_index *x, uint32_t hash, struct row *row)
{
    while (segment_of(x, hash)->count == ROWS_MAX) split(x, hash);
    put(segment_of(x, hash), (struct row_slot){row, hash});
}

/* Without a tombstone: Knuth, The Art of Computer Programming, volume 3, 6.4, algorithm R. */
void row_index_remove(struct row_index *x, struct row_slot *slot)
{
    struct row_segment *s = segment_of(x, slot->hash);
    size_t hole = (size_t)(slot - s->slots);
    for (size_t i = (hole + 1) & MASK; s->slots[i].row != NULL; i = (i + 1) & MASK) {
        size_t probed = (i - s->slots[i].hash) & MASK;
        if (probed < ((i - hole) & MASK)) continue;
        s->slots[hole] = s->slots[i];
        hole = i;
    }
    s->slots[hole].row = NULL;
    s->count--;
}

/* The reverse of a split. The result is at most half full, so it is not split again soon. */
static bool merge(struct row_index *x, uint32_t hash)
{
    struct row_segment *s = segment_of(x, hash);
    if (s->depth == 0) return false;
    struct row_segment *sibling = segment_of(x, hash ^ UINT32_C(1) << (32 - s->depth));
    if (sibling->depth != s->depth || s->count + sibling->count > ROWS_MAX / 2) return false;
    for (size_t i = 0; i < ROW_INDEX_SLOTS; i++)
        if (sibling->slots[i].row != NULL) put(s, sibling->slots[i]);
    s->depth--;
    size_t span = span_of(x, s), first = high_bits(hash, s->depth) * span;
    for (size_t i = 0; i < span; i++) x->directory[first + i] = s;
    mem_free(sibling);
    return true;
}

uint32_t row_index_shrink(struct row_index *x, uint32_t hash)
{
    while (merge(x, hash)) continue;
    row_index_segment(x, hash, &hash);
    return hash;
}

struct row_slot *row_index_segment(const struct row_index *x, uint32_t hash, uint32_t *out_next)
{
    struct row_segment *s = segment_of(x, hash);
    *out_next = (uint32_t)((uint64_t)(high_bits(hash, s->depth) + 1) << (32 - s->depth));
    return s->slots;
}
