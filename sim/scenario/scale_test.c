/* scale_test.c - `cairn sim --scale`, small: nodes join, tables are made, a node is lost and another one joins.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "sim/scale.h"
#include "sim/scenario/rig_test_util.h"

static void test_comes_to_rest(void **state) { assert_true(sim_scale(1, by_tier(6, 12), by_tier(300, 1100))); }

#ifdef CAIRN_MUTATIONS
static bool small_one_rests(uint64_t seed) { return sim_scale(seed, 4, 40); }

static void test_a_missing_share_is_noticed(void **state)
{
    assert_true(small_one_rests(1));
    assert_true(caught("never_balanced", small_one_rests, 1));
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_comes_to_rest),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_a_missing_share_is_noticed),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
