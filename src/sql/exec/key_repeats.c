/* key_repeats.c - a small table without chains, indexed by a hash of the keys' bits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The hash has no seed: a collision only hides a repeat. */
#include "sql/exec/key_repeats.h"

#include "scalar/value/loops.h"

enum { SLOT_BITS = 10, ROWS_MIN = 64, SKIPS = 31 };

ALWAYS_INLINE void find_firsts(struct key_repeats *repeats, const struct value *const *keys, size_t key_count,
                               size_t row_count)
{
    uint16_t slots[1 << SLOT_BITS] = {0}, *first_of = repeats->first_of; /* an empty slot stands for the first row */
    uint32_t *firsts = repeats->firsts;
    size_t count = 1;
    firsts[0] = 0;
    for (size_t r = 0; r < row_count; r++) {
        uint64_t hash = 0, differences = 0;
        for (size_t k = 0; k < key_count; k++)
            hash = ((hash >> 32) + (uint64_t)keys[k][r].i + keys[k][r].n) * UINT64_C(0x9e3779b97f4a7c15);
        uint16_t *slot = &slots[hash >> (64 - SLOT_BITS)];
        size_t other = firsts[*slot];
        for (size_t k = 0; k < key_count; k++)
            differences |= (uint64_t)(keys[k][r].i ^ keys[k][other].i) |
                           (value_tag(&keys[k][r]) ^ value_tag(&keys[k][other]));
        if (differences != 0) {
            firsts[count] = (uint32_t)r;
            *slot = (uint16_t)count++;
        }
        first_of[r] = *slot;
    }
    repeats->first_count = count;
}

bool key_repeats_find(struct key_repeats *repeats, const struct value *const *keys, size_t key_count, size_t row_count,
                      struct arena *arena)
{
    if (row_count < ROWS_MIN || row_count > BATCH_ROWS || key_count == 0) return false;
    if (repeats->skips != 0) {
        repeats->skips--;
        return false;
    }
    repeats->firsts = arena_alloc(arena, row_count * sizeof *repeats->firsts);
    repeats->first_of = arena_alloc(arena, row_count * sizeof *repeats->first_of);
    if (key_count == 1) find_firsts(repeats, keys, 1, row_count);
    else if (key_count == 2) find_firsts(repeats, keys, 2, row_count);
    else find_firsts(repeats, keys, key_count, row_count);
    if (repeats->first_count > row_count / 2) repeats->skips = SKIPS;
    return repeats->skips == 0;
}

uint16_t *key_repeats_sort(const struct key_repeats *repeats, size_t row_count, struct arena *arena, size_t *out_ends)
{
    uint16_t *rows = arena_alloc(arena, row_count * sizeof *rows);
    memset(out_ends, 0, repeats->first_count * sizeof *out_ends);
    for (size_t r = 0; r < row_count; r++) out_ends[repeats->first_of[r]]++;
    for (size_t i = 0, start = 0; i < repeats->first_count; i++) {
        size_t count = out_ends[i];
        out_ends[i] = start;
        start += count;
    }
    for (size_t r = 0; r < row_count; r++) rows[out_ends[repeats->first_of[r]]++] = (uint16_t)r;
    return rows;
}
