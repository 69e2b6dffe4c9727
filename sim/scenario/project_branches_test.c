/* project_branches_test.c - the scenario of project_branches.c, and the planted bugs that it must find.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/project_branches.h"

#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"

enum { SEEDS = 4, HUNT_SEEDS = 20, SHORT_SECONDS = 10, SECONDS = 40 };

static void test_a_branch_is_one_moment_of_its_project(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, SEEDS); seed++) {
        struct scenario_result result = scenario_run(project_branches_under_faults, seed,
                                                     by_tier(SHORT_SECONDS, SECONDS));
        assert_string_equal(result.finding, "");
        assert_true(result.checked != 0);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const struct {
        const char *name, *finding;
    } bugs[] = {{"project_copy_reads_newest_keys", "the keys differ from the rows"},
                {"reset_drops_project_first", "a branch is lost"}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i].name);
        struct scenario_result result = {0};
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && strcmp(result.finding, bugs[i].finding) != 0; seed++)
            result = scenario_run(project_branches_under_faults, seed, SHORT_SECONDS);
        mutation_set(NULL);
        assert_string_equal(result.finding, bugs[i].finding);
    }
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_branch_is_one_moment_of_its_project),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
