/* busy_test.c - a change of the leader does not change what a partition weighs; a change of its load does.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/busy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void report(struct busy *b, struct leads *reports, uint64_t partition_id, uint64_t us)
{
    struct plan_report r = {.partition_id = partition_id,
                            .term = 1,
                            .leader = store_addr(1, 0),
                            .config = {.count = 1, .members = {{1, store_addr(1, 0), RAFT_VOTER}}},
                            .busy = busy_hear(b, partition_id, us)};
    leads_put(reports, &r);
}

static uint64_t weight(const struct leads *reports, uint64_t partition_id)
{
    struct plan_report r;
    return leads_get(reports, partition_id, &r)->busy;
}

/* Equal load that comes and goes. One partition had a trickle before; the other's node reports a second later. Where their weights
 * differed by much, three nodes came to lead 1, 4 and 12 partitions. */
static void test_equal_load_weighs_the_same(void **state)
{
    enum { US = 100000, BEGIN = 100, END = 200 };
    struct busy b = {0};
    struct leads reports;
    leads_init(&reports, 1, false);
    for (uint64_t s = 0; s < END + 10; s++) {
        report(&b, &reports, 2, s < BEGIN ? 10 : s < END ? US : 0);
        report(&b, &reports, 3, s > BEGIN && s <= END ? US : 0);
        report(&b, &reports, PARTITION_META, US);
        busy_tick(&b, &reports, s * NS_PER_S);
        assert_int_equal(weight(&reports, PARTITION_META), 0);
        uint64_t one = weight(&reports, 2), other = weight(&reports, 3);
        assert_in_range(MAX(one, other), 0, MIN(one, other) * 11 / 10 + 10);
        if (s >= BEGIN + 20 && s < END) assert_in_range(one, US / 4, US);
    }
    assert_int_equal(b.averages.count, 0);
    busy_deinit(&b);
    leads_deinit(&reports);
}

static void test_follows_slowly(void **state)
{
    static const struct {
        uint64_t reported, seconds, least, most;
    } steps[] = {
        {8000, 60, 8000, 8000},  {0, 2, 8000, 8000}, /* a new leader knows nothing, */
        {16000, 3, 8000, 8800},                      /* then has cold caches */
        {2000, 240, 2000, 2200}, {0, 4, 0, 0},
    };
    struct busy b = {0};
    struct leads reports;
    uint64_t now = 0;
    leads_init(&reports, 1, false);
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        report(&b, &reports, 2, steps[i].reported);
        for (uint64_t until = now + steps[i].seconds * NS_PER_S; now < until; now += NS_PER_S / 5)
            busy_tick(&b, &reports, now);
        assert_in_range(weight(&reports, 2), steps[i].least, steps[i].most);
    }
    assert_int_equal(b.averages.count, 0);
    busy_deinit(&b);
    leads_deinit(&reports);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_follows_slowly),
                                       cmocka_unit_test(test_equal_load_weighs_the_same)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
