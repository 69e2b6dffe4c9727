/* key_index.c - a hash index with linear probing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A search is a chain of loads that each wait for the last. The search for a batch takes one step for all rows at a
 * time, so that their cache misses overlap, and so that each loop deals with one type. */
#include "sql/exec/key_index.h"

#include "base/hash.h"
#include "base/mem.h"

enum {
    SLOTS_MIN = 16,
    SPARSE_SLOTS_MAX = 2048, /* up to here only a quarter is used, as a collision costs more than the memory */
    CACHED_ROWS_MAX = 4096,  /* an index of so few rows stays in the processor's caches */
    PREFETCH_DISTANCE = 16,
};

/* ---- keys ---- */

enum { SHORT_KEY_BYTES = 7 };

static inline struct bytes text_of(enum representation representation, struct value key)
{
    while (representation == REPR_PADDED && key.n != 0 && key.p[key.n - 1] == ' ') key.n--;
    return value_view(key);
}

/* A text of up to SHORT_KEY_BYTES, with its length. */
static inline uint64_t word_of(struct bytes text)
{
    uint64_t n = text.n, word = n << 56;
    if (n >= 4) return word | get_u32(text.p) | (uint64_t)get_u32(text.p + n - 4) << 8 * (n - 4);
    return n != 0 ? word | text.p[0] | (uint64_t)text.p[n / 2] << 8 | (uint64_t)text.p[n - 1] << 16 : 0;
}

__attribute__((always_inline)) static inline uint64_t hash_key(enum representation representation, struct value key,
                                                               uint64_t seed)
{
    if (representation == REPR_INTEGER && !key.null) return hash_u64((uint64_t)key.i ^ seed);
    if ((representation != REPR_BYTES && representation != REPR_PADDED) || key.null)
        return value_hash_as(representation, key, seed);
    struct bytes text = text_of(representation, key);
    return text.n <= SHORT_KEY_BYTES ? hash_u64(word_of(text) ^ seed) : hash64(text, seed);
}

__attribute__((always_inline)) static inline bool same_key(enum representation representation, struct value a,
                                                           struct value b)
{
    if (a.null || b.null) return a.null == b.null;
    if (representation == REPR_INTEGER) return a.i == b.i;
    if (representation != REPR_BYTES && representation != REPR_PADDED)
        return value_compare_as(representation, a, b) == 0;
    struct bytes x = text_of(representation, a), y = text_of(representation, b);
    return x.n == y.n && (x.n <= SHORT_KEY_BYTES ? word_of(x) == word_of(y) : memcmp(x.p, y.p, x.n) == 0);
}

static bool same_keys(const struct key_index *index, const struct value *a, const struct value *b)
{
    for (size_t k = 0; k < index->key_count; k++)
        if (!same_key(index->representations[k], a[k], b[k])) return false;
    return true;
}

static inline const struct value *keys_of(struct stored_keys stored, size_t key_count, uint32_t row)
{
    return stored.by_row != NULL ? stored.by_row[row] : stored.packed + row * key_count;
}

static inline void note_rows(const struct key_index *index, size_t key, const struct value *values, size_t count)
{
    if (!may_hold_rows(index->representations[key]) || index->checker == NULL) return;
    for (size_t r = 0; r < count; r++)
        row_types_note(index->checker, &index->row_types[key], index->representations[key], values[r]);
}

uint32_t key_index_hash(const struct key_index *index, const struct value *keys)
{
    uint32_t hash = 0;
    for (size_t k = 0; k < index->key_count; k++) {
        note_rows(index, k, &keys[k], 1);
        hash = (uint32_t)hash_key(index->representations[k], keys[k], index->seed + ((uint64_t)hash << 32));
    }
    return hash;
}

__attribute__((always_inline)) static inline void hash_column(enum representation representation,
                                                              const struct value *column, size_t count, uint64_t seed,
                                                              uint32_t *hashes)
{
    for (size_t r = 0; r < count; r++)
        hashes[r] = (uint32_t)hash_key(representation, column[r], seed + ((uint64_t)hashes[r] << 32));
}

uint32_t *key_index_hash_all(const struct key_index *index, const struct value *const *keys, size_t count,
                             struct arena *arena)
{
    uint32_t *hashes = ARENA_ARRAY(arena, uint32_t, count);
    for (size_t k = 0; k < index->key_count; k++) {
        note_rows(index, k, keys[k], count);
        /* With a constant, the compiler makes a loop for that representation alone. */
        if (index->representations[k] == REPR_INTEGER) hash_column(REPR_INTEGER, keys[k], count, index->seed, hashes);
        else hash_column(index->representations[k], keys[k], count, index->seed, hashes);
    }
    return hashes;
}

/* ---- slots ---- */

void key_index_clear(struct key_index *index)
{
    mem_free(index->slots);
    index->slots = NULL;
    index->slot_count = index->used_count = 0;
}

static size_t rows_that_fit(size_t slot_count) { return slot_count / (slot_count <= SPARSE_SLOTS_MAX ? 4 : 2); }

size_t key_index_slots_for(size_t row_count)
{
    size_t slot_count = SLOTS_MIN;
    while (rows_that_fit(slot_count) < row_count) slot_count *= 2;
    return slot_count;
}

static void place(struct key_slot *slots, size_t slot_count, struct key_slot slot)
{
    size_t at = slot.hash & (slot_count - 1);
    while (slots[at].row != NO_ROW) at = (at + 1) & (slot_count - 1);
    slots[at] = slot;
}

void key_index_reserve(struct key_index *index, size_t row_count)
{
    if (row_count <= rows_that_fit(index->slot_count)) return;
    size_t slot_count = key_index_slots_for(row_count);
    struct key_slot *slots = memset(mem_alloc(slot_count * sizeof *slots), 0xff, slot_count * sizeof *slots);
    for (size_t at = 0; at < index->slot_count; at++)
        if (index->slots[at].row != NO_ROW) place(slots, slot_count, index->slots[at]);
    mem_free(index->slots);
    index->slots = slots;
    index->slot_count = slot_count;
}

void key_index_add(struct key_index *index, uint32_t hash, uint32_t row)
{
    key_index_reserve(index, ++index->used_count);
    place(index->slots, index->slot_count, (struct key_slot){hash, row});
}

/* The slot with these keys, or else the free one where they belong. */
static struct key_slot *slot_of(const struct key_index *index, struct stored_keys stored, const struct value *keys,
                                uint32_t hash)
{
    for (size_t at = hash;; at++) {
        struct key_slot *slot = &index->slots[at & (index->slot_count - 1)];
        if (slot->row == NO_ROW ||
            (slot->hash == hash && same_keys(index, keys_of(stored, index->key_count, slot->row), keys)))
            return slot;
    }
}

uint32_t key_index_find(const struct key_index *index, struct stored_keys stored, const struct value *keys,
                        uint32_t hash)
{
    return index->used_count != 0 ? slot_of(index, stored, keys, hash)->row : NO_ROW;
}

uint32_t key_index_intern(struct key_index *index, struct stored_keys stored, const struct value *const *keys,
                          size_t row, uint32_t hash, uint32_t new_row)
{
    if (index->used_count >= rows_that_fit(index->slot_count)) key_index_reserve(index, index->used_count + 1);
    for (size_t at = hash;; at++) {
        struct key_slot *slot = &index->slots[at & (index->slot_count - 1)];
        if (slot->row == NO_ROW) {
            *slot = (struct key_slot){hash, new_row};
            index->used_count++;
            return new_row;
        }
        if (slot->hash != hash) continue;
        const struct value *found = keys_of(stored, index->key_count, slot->row);
        size_t k = 0;
        while (k < index->key_count && same_key(index->representations[k], found[k], keys[k][row])) k++;
        if (k == index->key_count) return slot->row;
    }
}

uint32_t key_index_replace(struct key_index *index, struct stored_keys stored, uint32_t hash, uint32_t row)
{
    key_index_reserve(index, index->used_count + 1);
    struct key_slot *slot = slot_of(index, stored, keys_of(stored, index->key_count, row), hash);
    uint32_t replaced = slot->row;
    *slot = (struct key_slot){hash, row};
    index->used_count += replaced == NO_ROW;
    return replaced;
}

/* ---- searching for a batch ---- */

/* For each hash, the first row that has it. Nearly always that row has the keys too. */
static void find_hashes(const struct key_index *index, const uint32_t *hashes, size_t count, uint32_t *rows)
{
    const struct key_slot *slots = index->slots;
    size_t mask = index->slot_count - 1;
    size_t prefetched_count = index->used_count > CACHED_ROWS_MAX ? count : 0;
    for (size_t r = 0; r < count; r++) {
        if (r + PREFETCH_DISTANCE < prefetched_count) __builtin_prefetch(&slots[hashes[r + PREFETCH_DISTANCE] & mask]);
        size_t at = hashes[r] & mask;
        while (slots[at].hash != hashes[r] && slots[at].row != NO_ROW) at = (at + 1) & mask;
        rows[r] = slots[at].row;
    }
}

struct batch_search {
    const struct key_index *index;
    struct stored_keys stored;
    const struct value *const *keys;
    size_t count;
    const uint32_t *hashes;
    uint32_t *rows;
    const struct value **found; /* the keys of the row that each hash has led to, or NULL */
    struct value *one_row;      /* room for the keys of one row */
};

static void search_again(const struct batch_search *search, size_t r)
{
    for (size_t k = 0; k < search->index->key_count; k++) search->one_row[k] = search->keys[k][r];
    search->rows[r] = slot_of(search->index, search->stored, search->one_row, search->hashes[r])->row;
}

__attribute__((always_inline)) static inline void check_column(enum representation representation,
                                                               const struct batch_search *search, size_t key)
{
    const struct value *column = search->keys[key], **found = search->found;
    for (size_t r = 0, count = search->count; r < count; r++)
        if (found[r] != NULL && !same_key(representation, column[r], found[r][key])) search_again(search, r);
}

/* Corrects the rows that were found by a hash that two keys share. */
static void check_keys(const struct batch_search *search)
{
    const struct value **found = search->found;
    const uint32_t *rows = search->rows;
    struct stored_keys stored = search->stored;
    size_t key_count = search->index->key_count, count = search->count;
    bool is_large = search->index->used_count > CACHED_ROWS_MAX;
    for (size_t r = 0; r < count; r++) found[r] = rows[r] != NO_ROW ? keys_of(stored, key_count, rows[r]) : NULL;
    for (size_t r = 0; is_large && r < count; r++) __builtin_prefetch(found[r]);
    for (size_t k = 0; k < key_count; k++) {
        enum representation representation = search->index->representations[k];
        for (size_t r = 0; is_large && representation == REPR_BYTES && r < count; r++)
            if (found[r] != NULL) __builtin_prefetch(found[r][k].p);
        if (representation == REPR_INTEGER) check_column(REPR_INTEGER, search, k);
        else check_column(representation, search, k);
    }
}

/* A small index has no cache misses to overlap, so with one integer as its key a single loop is faster. */
static void find_integers(const struct key_index *index, struct stored_keys stored, const struct value *column,
                          size_t count, uint32_t *hashes, uint32_t *rows)
{
    const struct key_slot *slots = index->slots;
    size_t mask = index->slot_count - 1;
    uint64_t seed = index->seed;
    for (size_t r = 0; r < count; r++) {
        uint32_t hash = (uint32_t)hash_key(REPR_INTEGER, column[r], seed);
        size_t at = hash & mask;
        while (slots[at].row != NO_ROW && !same_key(REPR_INTEGER, column[r], *keys_of(stored, 1, slots[at].row)))
            at = (at + 1) & mask;
        rows[r] = slots[at].row;
        hashes[r] = hash;
    }
}

const uint32_t *key_index_find_all(const struct key_index *index, struct stored_keys stored,
                                   const struct value *const *keys, size_t count, struct arena *arena,
                                   uint32_t *out_rows)
{
    if (index->used_count == 0) {
        for (size_t r = 0; r < count; r++) out_rows[r] = NO_ROW;
        return key_index_hash_all(index, keys, count, arena);
    }
    if (index->key_count == 1 && index->representations[0] == REPR_INTEGER && index->slot_count <= SPARSE_SLOTS_MAX) {
        uint32_t *hashes = arena_alloc(arena, count * sizeof *hashes);
        find_integers(index, stored, keys[0], count, hashes, out_rows);
        return hashes;
    }
    struct batch_search search = {index, stored, keys, count, key_index_hash_all(index, keys, count, arena), out_rows};
    search.found = arena_alloc(arena, count * sizeof *search.found);
    search.one_row = arena_alloc(arena, index->key_count * sizeof *search.one_row);
    find_hashes(index, search.hashes, count, out_rows);
    check_keys(&search);
    return search.hashes;
}
