/* key_index_test.c - searches for batches and for single rows find the same, also where keys share a hash.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/map.h"
#include "base/status.h"
#include "sql/exec/key_index.h"

enum { KEYS_MAX = 2, BATCH = 1000 };

/* Different numbers give different keys. Number 0 has only NULLs. */
static struct value key_of(enum representation representation, uint64_t number, struct arena *arena)
{
    if (number == 0) return value_null();
    if (representation == REPR_BYTES) return value_string(arena_printf(arena, "%zu", (size_t)number));
    return representation == REPR_FLOAT ? value_float((double)number / 4) : value_int((int64_t)number - 1);
}

/* Stores the even numbers below twice `row_count`, and searches for all. Returns how many searches met another key with
 * their hash first. */
static size_t check_searches(enum representation *representations, size_t key_count, size_t row_count)
{
    struct arena arena = {0}, scratch = {0};
    struct key_index index = {key_count, representations, row_count};
    struct value *rows = ARENA_ARRAY(&arena, struct value, row_count * key_count);
    struct stored_keys stored = {.packed = rows};
    struct map first_with_hash = {0};
    for (uint32_t row = 0; row < row_count; row++) {
        struct value *keys = rows + row * key_count;
        for (size_t k = 0; k < key_count; k++) keys[k] = key_of(representations[k], 2 * (uint64_t)row, &arena);
        uint32_t hash = key_index_hash(&index, keys);
        if (row % 2 == 0) key_index_add(&index, hash, row);
        else assert_int_equal(key_index_replace(&index, stored, hash, row), NO_ROW);
        if (map_get(&first_with_hash, hash) == NULL) map_set(&first_with_hash, hash, keys);
    }
    size_t collisions = 0;
    for (size_t first = 0; first < 2 * row_count; first += BATCH) {
        struct value columns[KEYS_MAX][BATCH], keys[KEYS_MAX];
        uint32_t found[BATCH];
        arena_reset(&scratch);
        for (size_t k = 0; k < key_count; k++)
            for (size_t r = 0; r < BATCH; r++) columns[k][r] = key_of(representations[k], first + r, &scratch);
        const uint32_t *hashes = key_index_find_all(&index, stored, (const struct value *[]){columns[0], columns[1]},
                                                    BATCH, &scratch, found);
        for (size_t r = 0, number = first; r < BATCH; r++, number++) {
            uint32_t expected = number % 2 == 0 && number < 2 * row_count ? (uint32_t)(number / 2) : NO_ROW;
            for (size_t k = 0; k < key_count; k++) keys[k] = columns[k][r];
            assert_int_equal(found[r], expected);
            assert_int_equal(hashes[r], key_index_hash(&index, keys));
            assert_int_equal(key_index_find(&index, stored, keys, hashes[r]), expected);
            const struct value *met = map_get(&first_with_hash, hashes[r]);
            collisions += met != NULL && (size_t)(met - rows) / key_count != expected;
        }
    }
    map_deinit(&first_with_hash);
    key_index_clear(&index);
    arena_deinit(&arena);
    arena_deinit(&scratch);
    return collisions;
}

static void searches_find_exactly_the_stored_keys(void **state)
{
    enum representation lists[][KEYS_MAX] = {{REPR_INTEGER, REPR_BYTES}, {REPR_BYTES, REPR_FLOAT}};
    for (size_t list = 0; list < ARRAY_COUNT(lists); list++) {
        for (size_t key_count = 1; key_count <= KEYS_MAX; key_count++) {
            for (size_t row_count = 1; row_count < 10000; row_count *= 3)
                check_searches(lists[list], key_count, row_count);
            assert_true(check_searches(lists[list], key_count, 150000) > 0);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(searches_find_exactly_the_stored_keys)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
