/* stall_test.c - a leader whose disk stands still gives up leadership after 2 s, and clients go on with another.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Without that it would stay: a majority has its entries on disk without it, and its beats need no disk. */
#include "sim/scenario/rig_test_util.h"

enum { PARTITION = 2, STALL_S = 15 };

/* Has another node taken over 4 s after the stall began, not within 1.5 s, and does it serve? */
static bool another_leads(uint64_t seed)
{
    struct rig g;
    rig_init(&g, seed, 20 * NS_PER_MS, 2000);
    unsigned was = leader_of(&g, PARTITION);
    sim_disk_stall(g.c->servers[was].machine, STALL_S * NS_PER_S);
    world_run(g.w, 1500 * NS_PER_MS);
    bool stayed = leader_of(&g, PARTITION) == was;
    world_run(g.w, 2500 * NS_PER_MS);
    unsigned now = leader_of(&g, PARTITION);
    uint64_t applied = host_replica(host_of(&g, now), PARTITION)->applied;
    world_run(g.w, NS_PER_S);
    bool serves = host_replica(host_of(&g, now), PARTITION)->applied > applied + 10;
    bool good = stayed && now != was && serves && ends_well(&g);
    rig_deinit(&g);
    return good;
}

static void test_stall(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        assert_true(another_leads(seed));
#ifdef CAIRN_MUTATIONS
        assert_true(caught("stall_ignored", another_leads, seed));
#endif
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_stall)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
