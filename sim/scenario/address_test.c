/* address_test.c - members that restart on other addresses find each other without a quorum.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

static struct desk d;

static struct sim_server *server(unsigned node) { return &d.g.c->servers[node]; }

static bool catalog_has_all_addresses(void)
{
    for (unsigned i = 0; i < NODES; i++)
        if (strcmp(catalog_node(cluster_catalog(d.g.c), server(i)->node_id)->address, server(i)->address) != 0)
            return false;
    return true;
}

/* Two nodes move, or all three. Each names one other member with --join. */
static bool finds_the_others(uint64_t seed)
{
    desk_init_with(&d, seed, (struct sim_cluster_options){.partitions = 3, .shards = 1 + seed / 2 % 2});
    desk_expect(&d, 0, "SET a 1", "OK");
    for (unsigned i = seed % 2; i < NODES; i++) {
        server_crash(server(i), SIM_KILL);
        server_move(server(i));
        server_restart_later(server(i), (1 + rng_below(world_rng(d.g.w), 1000)) * NS_PER_MS);
    }
    desk_run(&d, 8);
    bool good = sim_cluster_ready(d.g.c) && catalog_has_all_addresses();
    for (unsigned i = 0; i < NODES && good; i++) desk_expect(&d, i, "GET a", "1");
    rig_deinit(&d.g);
    return good;
}

/* The first node has no --join, and comes back after the others have moved. */
static bool is_found_by_the_others(uint64_t seed)
{
    desk_init_with(&d, seed, (struct sim_cluster_options){.partitions = 3, .shards = 1});
    desk_expect(&d, 0, "SET a 1", "OK");
    for (unsigned i = 0; i < NODES; i++) server_crash(server(i), SIM_KILL);
    for (unsigned i = NODES; i-- > 0;) {
        if (i != 0) server_move(server(i));
        server_restart_later(server(i), i != 0 ? NS_PER_MS : 8 * NS_PER_S);
    }
    desk_run(&d, 40);
    bool good = sim_cluster_ready(d.g.c);
    if (good) desk_expect(&d, 0, "GET a", "1");
    rig_deinit(&d.g);
    return good;
}

static void test_all_others_have_moved(void **state)
{
    assert_true(is_found_by_the_others(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("lost_members_not_called", is_found_by_the_others, 1));
#endif
}

static void test_new_addresses(void **state)
{
    for (uint64_t seed = 1; seed <= 8; seed++)
        if (!finds_the_others(seed)) fail_msg("seed %llu", (unsigned long long)seed);
#ifdef CAIRN_MUTATIONS
    assert_true(caught("addresses_from_catalog_only", finds_the_others, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_new_addresses),
                                       cmocka_unit_test(test_all_others_have_moved)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
