/* ordered.c - an ordered set of byte strings in memory, each with a pointer.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/engine/ordered.h"

#include "base/mem.h"
#include "base/status.h"

/* The first 16 bytes of the key as a number: where two differ they order the keys, where not the keys are compared.
 */
struct slot {
    unsigned __int128 prefix __attribute__((packed));
    struct ordered_row *row;
};
struct ordered_block {
    unsigned count;
    uint64_t weight; /* of its rows */
    struct slot slots[ORDERED_BLOCK];
};
struct ordered_top {
    struct ordered_block *block; /* never empty */
};

static unsigned __int128 prefix_of(struct bytes key)
{
    uint8_t b[16] = {0};
    if (key.n != 0 && key.n < sizeof b) memcpy(b, key.p, key.n);
    const uint8_t *p = key.n < sizeof b ? b : key.p;
    return (unsigned __int128)get_be64(p) << 64 | get_be64(p + 8);
}

static bool slot_below(const struct slot *s, unsigned __int128 prefix, struct bytes key)
{
    if (s->prefix != prefix) return s->prefix < prefix;
    return bytes_compare(ordered_key(s->row), key) < 0;
}

struct ordered_place ordered_seek(const struct ordered *o, struct bytes key)
{
    unsigned __int128 prefix = prefix_of(key);
    size_t lo = 0, hi = o->blocks; /* the first block whose last row is not below key */
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        const struct ordered_block *b = o->top[mid].block;
        if (slot_below(&b->slots[b->count - 1], prefix, key)) lo = mid + 1;
        else hi = mid;
    }
    if (lo == o->blocks) return (struct ordered_place){lo, 0};
    const struct ordered_block *b = o->top[lo].block;
    unsigned l = 0, h = b->count - 1; /* the last one is known not to be below */
    while (l < h) {
        unsigned mid = (l + h) / 2;
        if (slot_below(&b->slots[mid], prefix, key)) l = mid + 1;
        else h = mid;
    }
    return (struct ordered_place){lo, l};
}

struct ordered_row *ordered_at(const struct ordered *o, struct ordered_place p)
{
    return p.block < o->blocks ? o->top[p.block].block->slots[p.at].row : NULL;
}

void ordered_next(const struct ordered *o, struct ordered_place *p)
{
    const struct ordered_block *b = o->top[p->block].block;
    /* Walks are long, and what comes next is anywhere in memory. */
    if (p->at + 8 < b->count) __builtin_prefetch(b->slots[p->at + 8].row);
    if (p->at + 4 < b->count) __builtin_prefetch(b->slots[p->at + 4].row->value);
    if (++p->at < b->count) return;
    p->block++;
    p->at = 0;
}

bool ordered_prev(const struct ordered *o, struct ordered_place *p)
{
    if (p->at > 0) {
        p->at--;
        return true;
    }
    if (p->block == 0) return false;
    p->block--;
    p->at = o->top[p->block].block->count - 1;
    return true;
}

struct ordered_row *ordered_find(const struct ordered *o, struct bytes key)
{
    struct ordered_row *r = ordered_at(o, ordered_seek(o, key));
    return r != NULL && bytes_equal(ordered_key(r), key) ? r : NULL;
}

void ordered_set_weight(struct ordered_row *r, uint32_t weight)
{
    if (weight == r->weight) return;
    r->block->weight += (uint64_t)weight - r->weight;
    r->weight = weight;
}

uint64_t ordered_weight(const struct ordered *o, struct ordered_place from, struct ordered_place to)
{
    uint64_t sum = 0;
    for (size_t i = from.block; i <= to.block && i < o->blocks; i++) {
        const struct ordered_block *b = o->top[i].block;
        unsigned at = i == from.block ? from.at : 0, end = i == to.block ? to.at : b->count;
        if (at == 0 && end == b->count) sum += b->weight;
        else
            for (; at < end; at++) sum += b->slots[at].row->weight;
    }
    return sum;
}

/* All but the first `keep` rows of a block go to the end of another. */
static void move_rows(struct ordered_block *from, unsigned keep, struct ordered_block *to)
{
    for (unsigned i = keep; i < from->count; i++) {
        struct ordered_row *r = from->slots[i].row;
        from->weight -= r->weight;
        to->weight += r->weight;
        r->block = to;
        to->slots[to->count++] = from->slots[i];
    }
    from->count = keep;
}

static void insert_block(struct ordered *o, size_t at, struct ordered_block *b)
{
    if (o->blocks == o->blocks_cap) {
        o->blocks_cap = o->blocks_cap != 0 ? o->blocks_cap * 2 : 16;
        o->top = mem_realloc(o->top, o->blocks_cap * sizeof *o->top);
    }
    memmove(o->top + at + 1, o->top + at, (o->blocks - at) * sizeof *o->top);
    o->top[at].block = b;
    o->blocks++;
}

/* Halves the block; when rows come in rising order the new one starts empty instead, so that blocks fill up. */
static void split(struct ordered *o, struct ordered_place *p)
{
    struct ordered_block *b = o->top[p->block].block, *high = mem_zalloc(sizeof *high);
    bool rising = p->block == o->blocks - 1 && p->at == b->count;
    unsigned keep = rising ? b->count : b->count / 2;
    move_rows(b, keep, high);
    insert_block(o, p->block + 1, high);
    if (p->at > keep || rising) *p = (struct ordered_place){p->block + 1, p->at - keep};
}

struct ordered_row *ordered_insert(struct ordered *o, struct bytes key)
{
    struct ordered_place p = ordered_seek(o, key);
    struct ordered_row *r = ordered_at(o, p);
    if (r != NULL && bytes_equal(ordered_key(r), key)) return r;
    r = mem_alloc(sizeof *r + key.n);
    *r = (struct ordered_row){.n = (uint32_t)key.n};
    memcpy(r->key, key.p, key.n);
    if (o->blocks == 0) {
        insert_block(o, 0, mem_zalloc(sizeof(struct ordered_block)));
    } else if (p.block == o->blocks) { /* above all: at the end of the last block */
        p.block--;
        p.at = o->top[p.block].block->count;
    }
    if (o->top[p.block].block->count == ORDERED_BLOCK) split(o, &p);
    struct ordered_block *b = o->top[p.block].block;
    memmove(b->slots + p.at + 1, b->slots + p.at, (b->count - p.at) * sizeof b->slots[0]);
    b->slots[p.at] = (struct slot){prefix_of(key), r};
    b->count++;
    r->block = b;
    o->rows++;
    o->changes++;
    return r;
}

struct ordered_place ordered_remove(struct ordered *o, struct bytes key)
{
    struct ordered_place p = ordered_seek(o, key);
    struct ordered_row *r = ordered_at(o, p);
    ASSERT(r != NULL && bytes_equal(ordered_key(r), key));
    struct ordered_block *b = o->top[p.block].block;
    memmove(b->slots + p.at, b->slots + p.at + 1, (b->count - p.at - 1) * sizeof b->slots[0]);
    b->count--;
    b->weight -= r->weight;
    size_t gone = p.block; /* a block to take out: this one when empty, or the next when it fits in here */
    if (b->count != 0) {
        gone++;
        if (gone == o->blocks || b->count + o->top[gone].block->count > ORDERED_BLOCK / 2) goto done;
        move_rows(o->top[gone].block, 0, b);
    }
    mem_free(o->top[gone].block);
    memmove(o->top + gone, o->top + gone + 1, (o->blocks - gone - 1) * sizeof *o->top);
    o->blocks--;
done:
    o->rows--;
    o->changes++;
    mem_free(r);
    if (p.block < o->blocks && p.at == o->top[p.block].block->count) p = (struct ordered_place){p.block + 1, 0};
    return p;
}

void ordered_deinit(struct ordered *o)
{
    for (size_t i = 0; i < o->blocks; i++) {
        struct ordered_block *b = o->top[i].block;
        for (unsigned j = 0; j < b->count; j++) mem_free(b->slots[j].row);
        mem_free(b);
    }
    mem_free(o->top);
    *o = (struct ordered){0};
}
