/* group_advice_test.c - the advice for some shapes of applications, and for random bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/placement/group_advice.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/hash.h"
#include "sql/catalog/schema.h"

enum { SHOP = 100, SALE, LOG, AUDIT, USER, PROFILE, RUNS = 100 };

static struct {
    struct arena arena;
    struct buf sample, writes;
    struct advised_group *groups;
    struct rng rng;
} now;

static uint32_t hash_of(uint64_t value) { return (uint32_t)(hash64(bytes_of(&value, sizeof value), 0) >> 32); }

static void add(uint32_t table, uint16_t column, uint64_t value)
{
    sampled_write_add(&now.writes, (struct sampled_write){table, column, hash_of(value)});
}

static void commit(void)
{
    buf_put_lp(&now.sample, buf_view(&now.writes));
    buf_clear(&now.writes);
}

static size_t advise(void) { return group_advice(buf_view(&now.sample), 3, &now.arena, &now.groups); }

static uint32_t bucket_of(uint64_t value)
{
    return placement_bucket_of(now.groups->partitions, (uint16_t)(hash_of(value) >> 16));
}

/* The log has no primary key, and names the shop in its second column. */
static void sell(uint64_t shop, uint64_t sold_in)
{
    add(SHOP, 1, shop);
    add(SALE, 1, sold_in);
    add(LOG, 1, 1000 + rng_below(&now.rng, 1000));
    add(LOG, 2, shop);
}

static int set_up(void **state)
{
    rng_init(&now.rng, 1);
    return 0;
}

static int tear_down(void **state)
{
    arena_deinit(&now.arena);
    buf_deinit(&now.sample);
    buf_deinit(&now.writes);
    return 0;
}

static void test_each_table_gets_the_column_that_the_others_repeat(void **state)
{
    for (uint64_t i = 0; i < RUNS; i++) {
        sell(i % 8, i % 10 == 0 ? 99 : i % 8);
        commit();
    }
    assert_int_equal(advise(), 1);
    assert_int_equal(now.groups->table_count, 3);
    assert_int_equal(now.groups->tables[2].oid, LOG);
    assert_int_equal(now.groups->tables[2].column, 2);
    assert_int_equal(now.groups->transactions, RUNS);
    unsigned local = 0;
    for (uint64_t i = 0; i < RUNS; i++) local += i % 10 != 0 || bucket_of(99) == bucket_of(i % 8);
    assert_int_equal(now.groups->local, local);
    for (uint64_t a = 0; a < 8; a++)
        for (uint64_t b = 0; b < a; b++) assert_int_not_equal(bucket_of(a), bucket_of(b));
}

static void test_unrelated_tables_form_groups_of_their_own(void **state)
{
    for (uint64_t i = 0; i < RUNS; i++) {
        sell(i % 8, i % 8);
        commit();
        add(USER, 1, i);
        add(PROFILE, 1, i);
        commit();
    }
    assert_int_equal(advise(), 2);
    assert_int_equal(now.groups[1].table_count, 2);
}

static void test_nothing_is_advised_if_commits_would_cross(void **state)
{
    for (uint64_t i = 0; i < RUNS; i++) {
        sell(i % 8, i % 8);
        add(AUDIT, 1, 5000 + i);
        commit();
    }
    assert_int_equal(advise(), 0);
}

static void test_other_indexes_and_validated_reads_cross(void **state)
{
    for (uint64_t i = 0; i < RUNS; i++) {
        sell(i % 8, i % 8);
        sampled_write_add(&now.writes, (struct sampled_write){SALE, SAMPLED_INDEX + (i < 5 ? 0 : i < 10 ? 2 : 1)});
        sampled_write_add(&now.writes, (struct sampled_write){i >= RUNS - 5 ? AUDIT : SHOP, SAMPLED_READ});
        commit();
    }
    assert_int_equal(advise(), 1);
    assert_int_equal(now.groups->local, RUNS - 15);
}

static void test_nothing_is_advised_for_one_key_or_few_transactions(void **state)
{
    for (uint64_t i = 0; i < RUNS; i++) {
        sell(1, 1);
        commit();
        if (i >= 10) continue;
        add(USER, 1, 10 + i);
        add(PROFILE, 1, 10 + i);
        commit();
    }
    assert_int_equal(advise(), 0);
}

static void test_any_sample_gives_well_formed_groups(void **state)
{
    for (int round = 0; round < 300; round++) {
        uint64_t tables = 2 + rng_below(&now.rng, round % 2 != 0 ? 3 : 2 * ADVICE_TABLES_MAX);
        buf_clear(&now.sample);
        for (uint64_t i = 0; i < RUNS; i++, commit())
            for (uint64_t left = rng_below(&now.rng, 6); left != 0; left--)
                add((uint32_t)rng_below(&now.rng, tables), (uint16_t)rng_below(&now.rng, round % 3 != 0 ? 2 : 12),
                    i % 9);
        if (round % 5 == 0) now.sample.p[rng_below(&now.rng, now.sample.n)] = (uint8_t)rng_below(&now.rng, 256);
        size_t count = advise();
        for (const struct advised_group *group = now.groups; group < now.groups + count; group++) {
            assert_true(group->table_count >= 2 && group->local <= group->transactions);
            for (size_t i = 0; i < group->table_count; i++) assert_int_not_equal(group->tables[i].column, 0);
        }
        arena_reset(&now.arena);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_each_table_gets_the_column_that_the_others_repeat),
        TEST(test_unrelated_tables_form_groups_of_their_own),
        TEST(test_nothing_is_advised_if_commits_would_cross),
        TEST(test_other_indexes_and_validated_reads_cross),
        TEST(test_nothing_is_advised_for_one_key_or_few_transactions),
        TEST(test_any_sample_gives_well_formed_groups),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
