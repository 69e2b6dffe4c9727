/* detect_test.c - every kind of fault is found, and nobody else is called down for it.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/status.h"
#include "sim/detect.h"

static void check(uint64_t seed, unsigned nodes, unsigned trials, uint64_t calm_s, struct detect_report *r)
{
    detect_run(seed, nodes, trials, calm_s, r);
    for (enum detect_fault f = 0; f < DETECT_FAULTS; f++) {
        if (r->faults[f].known.count != trials)
            fail_msg("%s: found in %u of %u trials", detect_fault_name(f), r->faults[f].known.count, trials);
        if (f < DETECT_CUT_LINK) assert_int_equal(r->faults[f].down.count, trials);
        assert_int_equal(r->faults[f].others_down, 0);
    }
    assert_int_equal(r->recovered, (uint64_t)DETECT_FAULTS * trials);
    assert_int_equal(r->downs, 0);
}

static void test_faults_are_found(void **state)
{
    static struct detect_report few, many;
    check(1, 3, 3, 1200, &few);
    check(2, 30, 1, 60, &many);
    /* What a node sends does not depend on how many there are, but for the connections: of few, all stay open. */
    assert_true(many.messages < 1.5 * few.messages);
    assert_true(many.bytes < 2 * few.bytes);
}

/* In its first seconds a large cluster opens a connection for nearly every ping, which is the most that one can cost. */
static void test_traffic_has_a_ceiling(void **state)
{
    static struct detect_report many, most;
    detect_traffic(1, 300, 3, &many);
    detect_traffic(1, 1000, 3, &most);
    print_message("a node and second: %.0f bytes of 300 nodes, %.0f of 1000\n", many.bytes, most.bytes);
    assert_true(most.messages < 1.05 * many.messages);
    assert_true(most.bytes < 1.05 * many.bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_faults_are_found),
                                       cmocka_unit_test(test_traffic_has_a_ceiling)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
