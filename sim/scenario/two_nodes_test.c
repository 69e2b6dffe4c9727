/* two_nodes_test.c - a cluster of two nodes has the catalog on both, and goes on from either.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/recovery.h"

static void settle(struct rig *g)
{
    char why[200] = "";
    uint64_t until = world_now_ns(g->w) + 60 * NS_PER_S;
    world_run(g->w, 3 * NS_PER_S);
    while (!sim_cluster_whole(g->c, why, sizeof why) && world_now_ns(g->w) < until) world_run(g->w, 100 * NS_PER_MS);
    if (!sim_cluster_whole(g->c, why, sizeof why)) fail_msg("%s", why);
}

/* Two nodes that never were more, or that are left of three. */
static void two_nodes(struct rig *g, uint64_t seed, bool of_three)
{
    *g = (struct rig){.w = world_new(seed)};
    g->c = sim_cluster_new(g->w, &(struct sim_cluster_options){.nodes = 2 + of_three, .shards = 1, .partitions = 2});
    settle(g);
    if (of_three) {
        struct sim_server *third = &g->c->servers[seed % 3];
        server_crash(third, SIM_POWER_LOSS);
        server_gone(third);
        admin_remove(third);
    }
    struct sim_clients_options clients = {.count = 3,
                                          .addresses = sim_cluster_addresses(g->c),
                                          .address_count = sim_cluster_address_count(g->c),
                                          .think_ns = 100 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 6,
                                          .ops_per_object = 60};
    g->clients = sim_clients_new(g->w, &clients, &g->history);
    settle(g);
}

static struct sim_server *meta_node(struct rig *g, uint8_t roles)
{
    struct catalog_partition meta;
    assert_true(catalog_partition(cluster_catalog(g->c), PARTITION_META, &meta));
    assert_int_equal(meta.count, 2);
    assert_int_not_equal(meta.replicas[0].roles, meta.replicas[1].roles);
    uint64_t node_id = store_addr_node(meta.replicas[meta.replicas[0].roles != roles].store);
    for (unsigned i = 0; i < g->c->count; i++)
        if (g->c->servers[i].node_id == node_id) return &g->c->servers[i];
    fail_msg("no such node");
    return NULL;
}

/* Both nodes had every acknowledged write, so none is lost. Then the cluster grows again. */
static void test_either_is_lost(void **state)
{
    for (uint64_t seed = 0; seed < 8; seed++) {
        struct rig g;
        struct recover_plan plan;
        char why[300] = "";
        bool voter = seed % 4 != 3;
        two_nodes(&g, 1 + seed, seed < 4);
        struct sim_server *lost = meta_node(&g, voter ? RAFT_VOTER : RAFT_LEARNER);
        server_crash(lost, SIM_POWER_LOSS);
        lost->removal = REMOVAL_DONE;
        server_gone(lost);
        g.c->options.beyond_budget = true;
        world_run(g.w, 5 * NS_PER_S);
        if (!sim_recover(g.c, false, &plan, why, sizeof why)) fail_msg("%s", why);
        assert_int_equal(plan.partitions[0].state, voter ? RECOVER_ALONE : RECOVER_LED);
        assert_int_equal(plan.empty, 0);
        recover_plan_deinit(&plan);
        cluster_add(g.c, NULL);
        settle(&g);
        meta_node(&g, RAFT_LEARNER);
        assert_true(ends_well(&g));
        rig_deinit(&g);
    }
}

static void test_a_third_joins(void **state)
{
    struct rig g;
    struct catalog_partition meta;
    two_nodes(&g, 11, false);
    cluster_add(g.c, NULL);
    settle(&g);
    assert_true(catalog_partition(cluster_catalog(g.c), PARTITION_META, &meta));
    assert_int_equal(meta.count, 3);
    for (size_t i = 0; i < meta.count; i++) assert_int_equal(meta.replicas[i].roles, RAFT_VOTER);
    assert_true(ends_well(&g));
    rig_deinit(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_either_is_lost), cmocka_unit_test(test_a_third_joins)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
