/* space_policy_test.c - who pays for a filling disk, and in which order.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/project/space_policy.h"

#define MIB     (UINT64_C(1) << 20)
#define HOUR_MS UINT64_C(3600000)
enum { SHOP = 1, OTHER };
enum { SHORT_MIB = 300, CUT_MIB = 150, REFUSED_MIB = 100, FULL_MIB = 50 }; /* free, with a reserve of 64 */
enum { CUT = RESTRICTED | RESTRICTED_HISTORY, REFUSED = CUT | RESTRICTED_WRITES };

static struct disk_space disk = {.reserve_bytes = 64 * MIB};
static struct space_account accounts[2];
static struct space_facts facts;
static struct space_policy policy;

static int begin(void **unused)
{
    accounts[0] = (struct space_account){SHOP, SHOP, 210 * MIB, 200 * MIB};
    accounts[1] = (struct space_account){OTHER, OTHER, 900 * MIB, 60 * MIB};
    facts = (struct space_facts){&disk, accounts, 2, 2 * HOUR_MS, HOUR_MS};
    policy = (struct space_policy){0};
    return 0;
}

static void pass(unsigned seconds, uint64_t free_mib)
{
    disk.free_bytes = free_mib * MIB;
    disk.full_stores = free_mib == FULL_MIB;
    while (seconds-- != 0) {
        facts.now_ms += 1000;
        space_policy_step(&policy, &facts);
    }
}

static struct restriction of(uint32_t project)
{
    for (size_t i = 0; i < policy.count; i++)
        if (policy.blamed[i].is.project == project) return policy.blamed[i].is;
    return (struct restriction){0};
}

static void history_goes_before_writes(void **unused)
{
    pass(1, SHORT_MIB);
    assert_in_range(facts.now_ms - of(SHOP).keeps_from_ms, HOUR_MS / 2, HOUR_MS / 2 + 1000);
    pass(100, SHORT_MIB);
    assert_in_range(facts.now_ms - of(SHOP).keeps_from_ms, 30000, 70000);
    pass(3, CUT_MIB);
    assert_int_equal(of(SHOP).flags, CUT);
    assert_true(facts.now_ms - of(SHOP).keeps_from_ms <= 2000);
    pass(1, REFUSED_MIB);
    accounts[0].history_bytes = 0; /* its space is not back yet */
    pass(20, FULL_MIB);
    assert_int_equal(of(SHOP).flags, REFUSED);
    assert_true(of(OTHER).flags == 0 && policy.spares_when_short && policy.spares_when_full);
    pass(1, SHORT_MIB);
    assert_int_equal(of(SHOP).flags, RESTRICTED);
    pass(60, SHORT_MIB);
    assert_int_equal(policy.count, 0);
}

static void a_branch_pays_before_its_origin(void **unused)
{
    accounts[1].family = SHOP;
    pass(10, REFUSED_MIB);
    assert_int_equal(of(OTHER).flags, REFUSED);
    assert_true(of(SHOP).flags == (RESTRICTED | RESTRICTED_WRITES) && of(SHOP).keeps_from_ms == 0);
    pass(20, REFUSED_MIB);
    assert_int_equal(of(SHOP).flags, REFUSED);
}

static void an_origin_does_not_pay_for_its_branch(void **unused)
{
    accounts[0].family = OTHER;
    pass(30, REFUSED_MIB);
    assert_true(of(SHOP).flags == REFUSED && of(OTHER).flags == 0);
}

static void the_others_pay_last(void **unused)
{
    pass(60, FULL_MIB);
    assert_true(of(OTHER).flags == REFUSED && policy.spares_when_full);
    pass(60, FULL_MIB);
    assert_false(policy.spares_when_full);
}

static void the_others_are_shortened_if_that_can_help(void **unused)
{
    pass(400, SHORT_MIB);
    assert_false(policy.spares_when_short);
    accounts[1].bytes = accounts[1].history_bytes = MIB;
    pass(1, SHORT_MIB);
    assert_true(policy.spares_when_short);
}

static void live_data_is_not_blamed(void **unused)
{
    accounts[0].history_bytes = accounts[1].history_bytes = MIB;
    pass(1, FULL_MIB);
    assert_true(policy.count == 0 && !policy.spares_when_full);
}

static void a_late_archive_stops_no_project(void **unused)
{
    facts.is_archive_behind = true;
    pass(1, FULL_MIB);
    assert_true(of(SHOP).flags == CUT && !policy.spares_when_full);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup(history_goes_before_writes, begin),
                                       cmocka_unit_test_setup(a_branch_pays_before_its_origin, begin),
                                       cmocka_unit_test_setup(an_origin_does_not_pay_for_its_branch, begin),
                                       cmocka_unit_test_setup(the_others_pay_last, begin),
                                       cmocka_unit_test_setup(the_others_are_shortened_if_that_can_help, begin),
                                       cmocka_unit_test_setup(live_data_is_not_blamed, begin),
                                       cmocka_unit_test_setup(a_late_archive_stops_no_project, begin)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
