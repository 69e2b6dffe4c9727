/* packed_locks_test.c - a set of packed locks against an array with a place for each key.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "model/txn/packed_locks.h"

enum { KEYS = 20000 };

static struct packed_lock expected[KEYS];

static struct bytes key_of(uint64_t number, uint8_t space[8])
{
    put_be64(space, number);
    return bytes_of(space, 8);
}

static void add(struct packed_locks *set, uint64_t number, enum lock_mode mode, hlc_t now, uint64_t savepoint)
{
    uint8_t space[8];
    struct packed_lock lock = packed_lock_of(key_of(number, space), mode, now, savepoint);
    packed_locks_add(set, &lock);
}

static struct packed_hold find(const struct packed_locks *set, uint64_t number)
{
    uint8_t space[8];
    return packed_locks_find(set, key_of(number, space));
}

/* Returns how many keys lie in spans. */
static size_t compare(const struct packed_locks *set)
{
    size_t in_spans = 0;
    for (size_t i = 0; i < KEYS; i++) {
        struct packed_hold hold = find(set, i);
        in_spans += hold.is_in_span;
        assert_in_range(hold.mode, expected[i].mode, hold.is_in_span ? LOCK_EXCLUSIVE : expected[i].mode);
        if (expected[i].mode != LOCK_NONE)
            assert_in_range(hold.since, hold.is_in_span ? 0 : expected[i].since, expected[i].since);
    }
    return in_spans;
}

static size_t run_at_random(size_t spent_by_others)
{
    struct rng rng;
    size_t budget = spent_by_others, in_spans = 0;
    struct packed_locks set = {.budget = &budget};
    uint8_t space[8];
    rng_init(&rng, 1);
    memset(expected, 0, sizeof expected);
    for (uint64_t step = 1, number = 0; step <= 30000; step++) {
        uint64_t savepoint = step / 1000;
        enum lock_mode mode = (enum lock_mode)(LOCK_KEY_SHARE + rng_below(&rng, 4));
        number = rng_chance(&rng, 50) ? rng_below(&rng, KEYS) : (number + rng_below(&rng, 4)) % KEYS;
        add(&set, number, mode, step, savepoint);
        assert_in_range(find(&set, number).mode, mode, LOCK_EXCLUSIVE);
        if (expected[number].mode == LOCK_NONE) expected[number].since = step;
        while (expected[number].mode < mode) expected[number].granted_under[++expected[number].mode] = savepoint;
        if (step % 10000 != 0) continue;
        assert_true(packed_locks_release_since(&set, savepoint - 2));
        for (struct packed_lock *lock = expected; lock < expected + KEYS; lock++)
            while (lock->mode != LOCK_NONE && lock->granted_under[lock->mode] >= savepoint - 2) lock->mode--;
        in_spans += compare(&set);
    }
    packed_locks_cut(&set, key_of(KEYS / 2, space), NULL, NULL);
    memset(expected + KEYS / 2, 0, sizeof expected / 2);
    compare(&set);
    packed_locks_deinit(&set);
    assert_int_equal(budget, spent_by_others);
    return in_spans;
}

static void test_within_the_budget_a_set_is_exact(void **state) { assert_int_equal(run_at_random(0), 0); }

static void test_beyond_it_a_set_only_becomes_stricter(void **state)
{
    assert_int_not_equal(run_at_random(PACKED_BUDGET_BYTES), 0);
}

static void test_ascending_keys_take_a_few_bytes(void **state)
{
    size_t budget = 0;
    struct packed_locks set = {.budget = &budget};
    add(&set, UINT64_MAX, LOCK_UPDATE, 1, 0); /* so they are not at the set's end */
    for (uint64_t i = 0; i < 200000; i++) add(&set, i, LOCK_UPDATE, UINT64_MAX / 2 + i / 1024, 0);
    assert_in_range(budget, 1, 5 * 200000);
    packed_locks_deinit(&set);
}

static void test_a_scattered_key_does_not_encode_its_block_again(void **state)
{
    size_t budget = 0;
    struct packed_locks set = {.budget = &budget};
    for (enum lock_mode mode = LOCK_UPDATE; mode <= LOCK_EXCLUSIVE; mode++) {
        set.encoded_count = 0;
        for (uint64_t i = 0; i < KEYS; i++) add(&set, i * 7919 % KEYS, mode, 1 + i / 1024, 0);
        assert_int_equal(set.count, KEYS);
        assert_in_range(set.encoded_count, KEYS, 5 * KEYS);
    }
    for (uint64_t i = 0; i < KEYS; i++) assert_int_equal(find(&set, i * 7919 % KEYS).since, 1 + i / 1024);
    packed_locks_deinit(&set);
}

static void test_spans_stop_the_growth_and_spare_other_tables(void **state)
{
    const uint64_t table = 1ull << 40;
    size_t budget = PACKED_BUDGET_BYTES;
    struct packed_locks set = {.budget = &budget};
    for (uint64_t i = 0; i < 60000; i++)
        add(&set, (i < 30000 ? 1 : 3) * table + (uint32_t)hash_u64(i), LOCK_UPDATE, 1, 0);
    assert_in_range(set.bytes, 1, 2 * PACKED_SMALL_BYTES);
    assert_int_equal(find(&set, 2 * table).mode, LOCK_NONE);
    packed_locks_deinit(&set);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_within_the_budget_a_set_is_exact),
        cmocka_unit_test(test_beyond_it_a_set_only_becomes_stricter),
        cmocka_unit_test(test_ascending_keys_take_a_few_bytes),
        cmocka_unit_test(test_a_scattered_key_does_not_encode_its_block_again),
        cmocka_unit_test(test_spans_stop_the_growth_and_spare_other_tables),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
