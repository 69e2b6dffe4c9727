/* lock_table_test.c - which locks conflict, and in which order waiters get them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mutation.h"
#include "replica/txn/lock_table.h"

#define OWNERS     3
#define CLAIMS_MAX 8u

static struct lock_table table;
static struct lock_owner owners[OWNERS];
static size_t packed_bytes;

static int set_up(void **state)
{
    lock_table_init(&table, 1);
    table.claims_max = CLAIMS_MAX;
    table.packed_budget = table.history_budget = &packed_bytes;
    for (size_t i = 0; i < OWNERS; i++) lock_owner_join(&table, &owners[i], i + 1);
    return 0;
}

static int tear_down(void **state)
{
    assert_null(lock_table_check(&table));
    for (size_t i = 0; i < OWNERS; i++) lock_owner_leave(&table, &owners[i]);
    lock_table_deinit(&table);
    return 0;
}

static void release_all(size_t owner)
{
    lock_owner_leave(&table, &owners[owner]);
    lock_owner_join(&table, &owners[owner], owner + 1);
}

static bool lock(size_t owner, const char *key, enum lock_mode mode, bool wait)
{
    struct lock_request request = {.key = bytes_str(key), .mode = mode, .wait = wait};
    bool granted = lock_acquire(&table, &owners[owner], &request, NULL);
    assert_null(lock_table_check(&table));
    return granted;
}

static void test_modes_conflict_as_in_postgresql(void **state)
{
    static const bool compatible[4][4] = {{1, 1, 1, 0}, {1, 1, 0, 0}, {1, 0, 0, 0}, {0, 0, 0, 0}};
    for (int held = 0; held < 4; held++) {
        for (int asked = 0; asked < 4; asked++) {
            assert_true(lock(0, "k", (enum lock_mode)(LOCK_KEY_SHARE + held), false));
            assert_int_equal(lock(1, "k", (enum lock_mode)(LOCK_KEY_SHARE + asked), false), compatible[held][asked]);
            release_all(0);
            release_all(1);
        }
    }
}

static void test_a_reader_does_not_overtake_a_waiting_writer(void **state)
{
    assert_true(lock(0, "k", LOCK_SHARE, true));
    assert_false(lock(1, "k", LOCK_EXCLUSIVE, true));
    assert_false(lock(2, "k", LOCK_SHARE, true));
    release_all(0);
    assert_true(link_linked(&owners[1].in_woken));
    assert_false(lock(2, "k", LOCK_SHARE, true));
    assert_true(lock(1, "k", LOCK_EXCLUSIVE, true));
    release_all(1);
    assert_true(lock(2, "k", LOCK_SHARE, true));
}

static void test_a_holder_upgrades_ahead_of_waiters(void **state)
{
    assert_true(lock(0, "k", LOCK_SHARE, true));
    assert_false(lock(1, "k", LOCK_EXCLUSIVE, true));
    assert_true(lock(0, "k", LOCK_EXCLUSIVE, true));
}

static void test_a_range_conflicts_with_the_keys_in_it(void **state)
{
    struct lock_request range = {
        .key = BYTES_LIT("b"), .range_hi = BYTES_LIT("d"), .is_range = true, .mode = LOCK_EXCLUSIVE};
    assert_true(lock(0, "c", LOCK_SHARE, false));
    assert_false(lock_acquire(&table, &owners[1], &range, NULL));
    release_all(0);
    assert_true(lock_acquire(&table, &owners[1], &range, NULL));
    assert_false(lock(0, "b", LOCK_SHARE, false));
    assert_true(lock(0, "a", LOCK_EXCLUSIVE, false));
    assert_true(lock(0, "d", LOCK_EXCLUSIVE, false));
}

static bool lock_at(size_t owner, struct bytes key, hlc_t now)
{
    struct lock_request request = {.key = key, .mode = LOCK_UPDATE, .now = now};
    return lock_acquire(&table, &owners[owner], &request, NULL);
}

static bool held(size_t owner, const char *key, enum lock_mode mode, hlc_t since)
{
    return lock_held_since(&table, &owners[owner], &(struct lock_request){.key = bytes_str(key), .mode = mode}, since);
}

static void test_a_lock_counts_from_its_last_grant(void **state)
{
    assert_true(lock_at(0, BYTES_LIT("k"), 100));
    assert_true(lock_at(0, BYTES_LIT("k"), 200));
    assert_true(held(0, "k", LOCK_UPDATE, 100));
    assert_false(held(0, "k", LOCK_EXCLUSIVE, 100));
    assert_false(held(1, "k", LOCK_UPDATE, 100));
    release_all(0);
    assert_true(lock_at(0, BYTES_LIT("k"), 300));
    assert_false(held(0, "k", LOCK_UPDATE, 100));
}

static void test_a_lock_that_was_not_listed_counts_until_another_gets_it(void **state)
{
    lock_table_vouch_for(&table, owners[0].id, 200);
    assert_true(lock_at(1, BYTES_LIT("b"), 300) && lock_at(1, BYTES_LIT("c"), 300));
    release_all(1);
    assert_true(lock_at(0, BYTES_LIT("c"), 400));
    assert_true(held(0, "a", LOCK_UPDATE, 200) && held(0, "c", LOCK_UPDATE, 400));
    assert_false(held(0, "a", LOCK_UPDATE, 50) || held(0, "b", LOCK_UPDATE, 200));
}

static struct lock_request range_of(const char *lo, const char *hi, hlc_t now)
{
    return (struct lock_request){
        .key = bytes_str(lo), .range_hi = bytes_str(hi), .is_range = true, .mode = LOCK_EXCLUSIVE, .now = now};
}

static void test_a_packed_lock_acts_as_any_other(void **state)
{
    struct lock_request around = range_of("j", "l", 300), beside = range_of("l", "m", 300);
    assert_true(lock_at(0, BYTES_LIT("k"), 100));
    assert_false(lock(1, "k", LOCK_UPDATE, true));
    for (uint32_t i = 0; i < 3 * CLAIMS_MAX; i++) assert_true(lock_at(0, bytes_of(&i, sizeof i), 200));
    assert_in_range(owners[0].claim_count, 1, CLAIMS_MAX);
    assert_false(lock(1, "k", LOCK_UPDATE, true) || lock_acquire(&table, &owners[2], &around, NULL));
    assert_true(lock_acquire(&table, &owners[2], &beside, NULL));
    assert_false(held(0, "k", LOCK_UPDATE, 99) || held(0, "k", LOCK_EXCLUSIVE, 100));
    struct lock_request upgrade = {.key = BYTES_LIT("k"), .mode = LOCK_EXCLUSIVE, .now = 400};
    assert_true(lock_acquire(&table, &owners[0], &upgrade, NULL));
    assert_true(held(0, "k", LOCK_EXCLUSIVE, 100));
    release_all(0);
    assert_true(link_linked(&owners[1].in_woken));
    assert_int_equal(packed_bytes, 0);
}

static void test_a_span_does_not_vouch_for_a_lock_that_was_lost(void **state)
{
    struct packed_lock span = packed_lock_of(BYTES_LIT("a"), LOCK_UPDATE, 100, 0);
    span.last = BYTES_LIT("z");
    lock_restore(&table, &owners[0], &span, false);
    assert_false(lock(1, "k", LOCK_SHARE, false) || held(0, "k", LOCK_UPDATE, 100));
    assert_true(lock_at(0, BYTES_LIT("k"), 200));
    assert_false(held(0, "k", LOCK_UPDATE, 100));
}

static bool is_before_m(const void *ctx, struct bytes key) { return bytes_compare(key, BYTES_LIT("m")) < 0; }

static void test_locks_that_went_with_a_split_do_not_count_after_a_merge(void **state)
{
    struct lock_request whole = range_of("b", "x", 100), right = range_of("m", "x", 200);
    assert_true(lock_acquire(&table, &owners[0], &whole, NULL));
    assert_true(lock_at(0, BYTES_LIT("z"), 100));
    lock_table_cut(&table, BYTES_LIT("m"), is_before_m, NULL);
    assert_false(held(0, "z", LOCK_UPDATE, 100));
    assert_false(lock_held_since(&table, &owners[0], &whole, 100));
    assert_true(lock_acquire(&table, &owners[0], &right, NULL));
    assert_false(lock_held_since(&table, &owners[0], &whole, 100));
    assert_true(lock_held_since(&table, &owners[0], &whole, 200));
}

static bool keeps_nothing(const void *ctx, struct bytes key) { return false; }

static void test_a_waiter_leaves_the_queue_with_its_key(void **state)
{
    assert_true(lock(0, "k", LOCK_UPDATE, true));
    assert_false(lock(1, "k", LOCK_UPDATE, true));
    lock_table_cut(&table, (struct bytes){0}, keeps_nothing, NULL);
    assert_true(link_linked(&owners[1].in_woken));
    assert_true(lock(2, "k", LOCK_UPDATE, false)); /* as a merge brings it back */
}

static bool lock_under(uint64_t savepoint, const char *key, enum lock_mode mode)
{
    struct lock_request request = {.key = bytes_str(key), .mode = mode, .savepoint = savepoint};
    return lock_acquire(&table, &owners[0], &request, NULL);
}

static bool is_free_for(const char *key, enum lock_mode mode)
{
    struct lock_request request = {.key = bytes_str(key), .mode = mode, .keeping = LOCK_TEST};
    return lock_acquire(&table, &owners[2], &request, NULL);
}

static void test_a_rollback_takes_back_what_its_savepoints_were_granted(void **state)
{
    assert_true(lock_under(0, "k", LOCK_KEY_SHARE) && lock_under(1, "k", LOCK_SHARE) &&
                lock_under(1, "a", LOCK_UPDATE));
    assert_true(lock_under(2, "b", LOCK_UPDATE) && lock_under(3, "k", LOCK_EXCLUSIVE) &&
                lock_under(3, "a", LOCK_SHARE));
    assert_false(lock(1, "k", LOCK_SHARE, true));
    lock_release_since(&table, &owners[0], 1, 2); /* a late copy */
    assert_false(is_free_for("b", LOCK_SHARE));
    lock_release_since(&table, &owners[0], 3, 3);
    assert_true(link_linked(&owners[1].in_woken));
    release_all(1);
    assert_true(is_free_for("k", LOCK_SHARE));
    assert_false(is_free_for("k", LOCK_UPDATE) || is_free_for("a", LOCK_SHARE) || is_free_for("b", LOCK_SHARE));
    lock_release_since(&table, &owners[0], 1, 4);
    assert_true(is_free_for("k", LOCK_UPDATE) && is_free_for("a", LOCK_EXCLUSIVE) && is_free_for("b", LOCK_EXCLUSIVE));
    assert_false(is_free_for("k", LOCK_EXCLUSIVE));
}

static void test_only_a_restored_lock_may_conflict(void **state)
{
    struct packed_lock earlier = packed_lock_of(BYTES_LIT("restored"), LOCK_EXCLUSIVE, 1, 0);
    assert_true(lock(0, "restored", LOCK_EXCLUSIVE, false));
    lock_restore(&table, &owners[1], &earlier, false);
    assert_null(lock_table_check(&table));
#ifdef CAIRN_MUTATIONS
    assert_true(lock(0, "k", LOCK_SHARE, false) && lock(1, "k", LOCK_SHARE, false));
    mutation_set("lock_upgrade_ignores_holders");
    assert_true(lock_acquire(&table, &owners[0], &(struct lock_request){BYTES_LIT("k"), .mode = LOCK_EXCLUSIVE}, NULL));
    mutation_set(NULL);
    assert_string_equal(lock_table_check(&table), "lock table 4: conflicting locks are granted");
    release_all(0);
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_modes_conflict_as_in_postgresql, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_reader_does_not_overtake_a_waiting_writer, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_holder_upgrades_ahead_of_waiters, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_range_conflicts_with_the_keys_in_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lock_counts_from_its_last_grant, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lock_that_was_not_listed_counts_until_another_gets_it, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_packed_lock_acts_as_any_other, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_span_does_not_vouch_for_a_lock_that_was_lost, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_locks_that_went_with_a_split_do_not_count_after_a_merge, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_rollback_takes_back_what_its_savepoints_were_granted, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_only_a_restored_lock_may_conflict, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_waiter_leaves_the_queue_with_its_key, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
