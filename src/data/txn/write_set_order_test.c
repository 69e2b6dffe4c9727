/* write_set_order_test.c - the keys of a write set stay in order, and those of a large statement find their places quickly.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "data/txn/write_set_internal.h"

enum { ROWS = 1000, KEY_BYTES = 14 }; /* all keys take less than a set may keep under pressure */

static struct write_set *set_new(void) { return write_set_new(&(struct write_set_options){.memory_max = SIZE_MAX}); }

/* As txn_key makes it for a row or an index entry. */
static struct bytes key_of(uint32_t storage_id, uint32_t row, uint8_t space[KEY_BYTES])
{
    memset(space, 0, KEY_BYTES);
    put_be32(space + 6, storage_id);
    put_be32(space + 10, row);
    return bytes_of(space, KEY_BYTES);
}

static void add(struct write_set *w, uint32_t storage_id, uint32_t row)
{
    uint8_t space[KEY_BYTES];
    struct key_checks checks = {.must_exist = true};
    assert_int_equal(write_set_check(w, key_of(storage_id, row, space), 0, &checks, NULL), ST_OK);
}

static void test_a_row_and_its_index_entry_each_go_on_from_the_last(void **state)
{
    struct write_set *w = set_new();
    for (uint32_t row = 0; row < ROWS; row++) {
        add(w, 7, row);
        add(w, 8, row);
    }
    assert_in_range(write_set_comparisons(w), 2 * ROWS, 2 * ROWS * 9);
    write_set_free(w);
}

/* Several storage ids share a finger, and each finger's keys lie among those of the others. */
static void check_order(uint64_t seed)
{
    enum { IDS = 9, ROWS_MAX = 200 };
    bool added[IDS][ROWS_MAX] = {0};
    uint32_t last[IDS] = {0};
    uint8_t space[KEY_BYTES];
    struct key_state found;
    struct rng rng;
    struct write_set *w = set_new();
    rng_init(&rng, seed);
    for (unsigned i = 0; i < ROWS; i++) {
        uint32_t id = (uint32_t)rng_below(&rng, IDS);
        last[id] = (last[id] + (uint32_t)rng_below(&rng, i % 10 == 0 ? ROWS_MAX : 3)) % ROWS_MAX;
        add(w, id, last[id]);
        added[id][last[id]] = true;
    }
    struct write_set_iterator *it = write_set_iterate(w, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    for (uint32_t at = 0; at < IDS * ROWS_MAX; at++) {
        if (!added[at / ROWS_MAX][at % ROWS_MAX]) continue;
        assert_int_equal(write_set_next(it, &found, NULL), ST_OK);
        assert_true(bytes_equal(found.key, key_of(at / ROWS_MAX, at % ROWS_MAX, space)));
    }
    assert_int_equal(write_set_next(it, &found, NULL), ST_NOT_FOUND);
    write_set_iterator_free(it);
    for (uint32_t at = IDS * ROWS_MAX; at-- != 0;) { /* backwards, so that each search begins at the top */
        assert_int_equal(write_set_find(w, key_of(at / ROWS_MAX, at % ROWS_MAX, space), &found, NULL), ST_OK);
        assert_int_equal(found.checks.must_exist, added[at / ROWS_MAX][at % ROWS_MAX]);
    }
    write_set_free(w);
}

static void test_keys_in_any_order(void **state)
{
    for (uint64_t seed = 1; seed <= 50; seed++) check_order(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_row_and_its_index_entry_each_go_on_from_the_last),
                                       cmocka_unit_test(test_keys_in_any_order)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
