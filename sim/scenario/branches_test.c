/* branches_test.c - the scenarios of branches.c, and the planted bugs that they must find.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/branches.h"

#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"

enum { SEEDS = 3, HUNT_SEEDS = 40, SECONDS = 40 };

static uint64_t first_seed = 1, last_seed;

/* Returns how many branches were compared with their parent's past. */
static uint64_t run_without_finding(scenario_fn *scenario, uint64_t seed)
{
    struct scenario_result result = scenario_run(scenario, seed, by_tier(15, SECONDS));
    assert_string_equal(result.finding, "");
    return result.checked;
}

static void test_a_branch_is_its_parents_snapshot(void **state)
{
    uint64_t compared = 0;
    for (uint64_t seed = first_seed; seed <= last_seed; seed++)
        compared += run_without_finding(branches_under_faults, seed);
    assert_true(compared != 0);
}

static void test_coordinators_die(void **state)
{
    for (uint64_t seed = first_seed; seed <= last_seed; seed++)
        assert_true(run_without_finding(branches_with_dead_coordinators, seed) > BRANCH_KILLS / 2);
}

static void test_clones_meet_mishaps(void **state)
{
    for (uint64_t seed = first_seed; seed <= last_seed; seed++) run_without_finding(branches_with_failed_clones, seed);
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const struct {
        const char *name;
        scenario_fn *run;
        const char *finding;
    } bugs[] = {{"clone_not_sealed", branches_with_failed_clones, "a published branch still needs its source"},
                {"clone_without_its_source", branches_with_failed_clones, "replicas differ"},
                {"clone_reads_newest_rows", branches_under_faults, "a branch differs from its parent's snapshot"},
                {"clone_ends_early", branches_under_faults, "a table lacks rows"},
                {"failed_attempt_stays", branches_with_dead_coordinators, "a failed attempt is not undone"},
                {"branch_leaves_intents", branches_with_dead_coordinators, "the keys differ from the rows"},
                {"shared_chunk_is_freed", branches_under_faults, "a file can't be read"},
                {"owner_never_leaves", branches_under_faults, "the chunks are not those that the files need"},
                {"project_copy_reads_newest_keys", branches_under_faults, "the keys differ from the rows"},
                {"divided_copy_ends_early", branches_under_faults, "a table lacks rows"}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i].name);
        struct scenario_result result = {0};
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && strcmp(result.finding, bugs[i].finding) != 0; seed++)
            result = scenario_run(bugs[i].run, seed, SECONDS);
        mutation_set(NULL);
        assert_string_equal(result.finding, bugs[i].finding);
    }
}
#endif

/* The optional arguments are the first and the last seed. */
int main(int argc, char **argv)
{
    last_seed = by_tier(1, SEEDS);
    if (argc > 2 && (!bytes_to_u64(bytes_str(argv[1]), &first_seed) || !bytes_to_u64(bytes_str(argv[2]), &last_seed)))
        return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_clones_meet_mishaps),
        cmocka_unit_test(test_coordinators_die),
        cmocka_unit_test(test_a_branch_is_its_parents_snapshot),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
