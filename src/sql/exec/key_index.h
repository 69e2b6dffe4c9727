/* key_index.h - a hash index from the keys of rows to their numbers, searched for one row or for a whole batch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    serves the tables of groups, joins and sets. It has one row for each distinct list of keys, and NULL
 *             equals NULL. It stores no keys: each call is told where the owner keeps them.
 * Ownership:  the owner zeroes the struct, sets the first three fields, and calls key_index_clear at the end.
 * Invariants: at most half of the slots are used. The hash is not permanent, and no result depends on it. */
#ifndef CAIRN_SQL_EXEC_KEY_INDEX_H
#define CAIRN_SQL_EXEC_KEY_INDEX_H

#include "scalar/value/row_types.h"

#define NO_ROW UINT32_MAX

struct key_slot {
    uint32_t hash, row; /* NO_ROW: the slot is free */
};

struct key_index {
    size_t key_count;
    enum representation *representations;
    uint64_t seed;
    struct row_checker *checker; /* is shown each key that is hashed; may be NULL */
    struct row_types *row_types; /* by key, for the checker */

    struct key_slot *slots;
    size_t slot_count, used_count;
};

/* The keys of row n are at by_row[n] or, if that is NULL, at packed + n * key_count. */
struct stored_keys {
    struct value *const *by_row;
    const struct value *packed;
};

void key_index_clear(struct key_index *index); /* frees its memory, and leaves it usable */
size_t key_index_slots_for(size_t row_count);
void key_index_reserve(struct key_index *index, size_t row_count);

uint32_t key_index_hash(const struct key_index *index, const struct value *keys);
/* The same for each row of a batch: keys[key][row]. */
uint32_t *key_index_hash_all(const struct key_index *index, const struct value *const *keys, size_t count,
                             struct arena *arena);

/* The row with these keys, or NO_ROW. */
uint32_t key_index_find(const struct key_index *index, struct stored_keys stored, const struct value *keys,
                        uint32_t hash);
/* The same for each row of a batch. Returns their hashes. */
const uint32_t *key_index_find_all(const struct key_index *index, struct stored_keys stored,
                                   const struct value *const *keys, size_t count, struct arena *arena,
                                   uint32_t *out_rows);

/* Adds a row whose keys the index does not have yet. */
void key_index_add(struct key_index *index, uint32_t hash, uint32_t row);
/* The row with the keys keys[key][row]. If there is none, that is `new_row` from now on, which the caller then stores. */
uint32_t key_index_intern(struct key_index *index, struct stored_keys stored, const struct value *const *keys,
                          size_t row, uint32_t hash, uint32_t new_row);
/* Makes a stored row the one for its keys, and returns the row that it replaces, or NO_ROW. */
uint32_t key_index_replace(struct key_index *index, struct stored_keys stored, uint32_t hash, uint32_t row);

/* Has the processor load the slot at which a search for this hash begins. The index must have slots. */
static inline void key_index_prefetch(const struct key_index *index, uint32_t hash)
{
    __builtin_prefetch(&index->slots[hash & (index->slot_count - 1)]);
}

#endif
