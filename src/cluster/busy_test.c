/* busy_test.c - a change of the leader does not change what a partition weighs; a change of its load does.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/busy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_follows_slowly(void **state)
{
    static const struct {
        uint64_t reported, seconds, least, most;
    } steps[] = {
        {8000, 60, 8000, 8000},  {0, 2, 8000, 8000}, /* a new leader knows nothing, */
        {16000, 3, 8000, 8800},                      /* then has cold caches */
        {2000, 120, 2000, 2200}, {0, 4, 0, 0},
    };
    struct busy b = {0};
    struct leads reports;
    uint64_t now = 0;
    leads_init(&reports, 1, false);
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        struct plan_report r = {.partition_id = 2,
                                .term = 1,
                                .leader = store_addr(1, 0),
                                .config = {.count = 1, .members = {{1, store_addr(1, 0), RAFT_VOTER}}},
                                .busy = busy_hear(&b, 2, steps[i].reported)};
        leads_put(&reports, &r);
        for (uint64_t until = now + steps[i].seconds * NS_PER_S; now < until; now += NS_PER_S / 5)
            busy_tick(&b, &reports, now);
        assert_in_range(leads_get(&reports, 2, &r)->busy, steps[i].least, steps[i].most);
    }
    assert_int_equal(b.averages.count, 0);
    busy_deinit(&b);
    leads_deinit(&reports);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_follows_slowly)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
