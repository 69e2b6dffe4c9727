/* roster_test.c - which locks a roster allows, also after merges.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replica/txn/roster.h"

static struct roster listing(uint64_t owner, hlc_t valid_from, hlc_t logged_at)
{
    struct roster roster = {0};
    struct buf owners = {0};
    roster_owners_add(&owners, 1000, 1);
    roster_owners_add(&owners, 999, 1);
    roster_owners_add(&owners, owner, valid_from);
    roster_owners_sort(&owners);
    roster_set(&roster, logged_at, buf_view(&owners));
    buf_deinit(&owners);
    return roster;
}

static bool allows(const struct roster *roster, uint64_t owner, const char *lo, const char *hi, hlc_t since)
{
    return roster_allows(roster, owner, bytes_str(lo), bytes_str(hi), since);
}

static void test_an_earlier_lock_counts_only_from_its_owners_time(void **state)
{
    struct roster roster = listing(7, 50, 100);
    assert_true(allows(&roster, 7, "a", "b", 50) && allows(&roster, 8, "a", "b", 100));
    assert_false(allows(&roster, 7, "a", "b", 49) || allows(&roster, 8, "a", "b", 99));
    roster_deinit(&roster);
    assert_false(allows(&roster, 7, "a", "b", 100));
}

static void test_each_part_of_a_merge_keeps_its_roster(void **state)
{
    struct roster left = listing(7, 1, 100), right = listing(8, 1, 200), later = listing(9, 1, 300);
    roster_merge(&left, BYTES_LIT("m"), &right);
    assert_true(allows(&left, 7, "a", "m", 10) && allows(&left, 8, "m", "", 10) && allows(&left, 8, "a", "", 100));
    assert_false(allows(&left, 7, "a", "n", 199) || allows(&left, 8, "l", "n", 10));
    roster_merge(&left, BYTES_LIT("g"), &later); /* it was split there meanwhile */
    assert_true(allows(&left, 7, "a", "g", 10) && allows(&left, 9, "g", "", 10));
    assert_false(allows(&left, 7, "g", "h", 10) || allows(&left, 8, "m", "n", 10));
    roster_deinit(&left);
    roster_deinit(&right);
    roster_deinit(&later);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_earlier_lock_counts_only_from_its_owners_time),
        cmocka_unit_test(test_each_part_of_a_merge_keeps_its_roster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
