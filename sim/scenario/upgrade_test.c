/* upgrade_test.c - the cluster version rises when every node runs a newer binary, and not before; older binaries are then refused.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A simulated node plays an older binary by claiming an older version. tests/upgrade runs the real one. */
#include "sim/scenario/rig_test_util.h"

#define SETTLE_NS (6 * NS_PER_S)

static void found_old_cluster(struct rig *rig, uint64_t seed)
{
    *rig = (struct rig){.w = world_new(seed)};
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 1, .newest_cluster_version = CLUSTER_VERSION_1};
    rig->c = sim_cluster_new(rig->w, &options);
    struct sim_clients_options clients = {.count = 3,
                                          .addresses = sim_cluster_addresses(rig->c),
                                          .address_count = sim_cluster_address_count(rig->c),
                                          .think_ns = 200 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 6,
                                          .ops_per_object = 60};
    rig->clients = sim_clients_new(rig->w, &clients, &rig->history);
    world_run(rig->w, SETTLE_NS);
    assert_true(sim_cluster_ready(rig->c));
}

/* Cuts the power of a node, and starts it with a binary that knows this version. */
static void restart_as(struct rig *rig, unsigned server, uint16_t version)
{
    server_crash(&rig->c->servers[server], SIM_POWER_LOSS);
    rig->c->base.newest_cluster_version = version;
    server_start(&rig->c->servers[server]);
    world_run(rig->w, SETTLE_NS);
}

static uint32_t cluster_version(struct rig *rig) { return cluster_catalog(rig->c)->cluster_version; }

/* Every node has run the newer binary at some time, but the first has gone back. */
static void upgrade_all_and_roll_one_back(struct rig *rig, unsigned first)
{
    restart_as(rig, first, CLUSTER_VERSION_2);
    restart_as(rig, (first + 1) % 3, CLUSTER_VERSION_2);
    restart_as(rig, first, CLUSTER_VERSION_1);
    restart_as(rig, (first + 2) % 3, CLUSTER_VERSION_2);
}

static void test_the_version_rises_with_the_last_node(void **state)
{
    for (unsigned first = 0; first < 3; first++) {
        struct rig rig;
        found_old_cluster(&rig, 1 + first);
        upgrade_all_and_roll_one_back(&rig, first);
        assert_int_equal(cluster_version(&rig), CLUSTER_VERSION_1);
        restart_as(&rig, first, CLUSTER_VERSION_2);
        for (unsigned i = 0; i < 3; i++)
            assert_int_equal(gate_cluster_version(rig.c->servers[i].node->shards[0].gate), CLUSTER_VERSION_2);
        assert_true(ends_well(&rig));
        rig_deinit(&rig);
    }
}

static void test_an_older_binary_is_refused_afterwards(void **state)
{
    struct rig rig;
    found_old_cluster(&rig, 4);
    for (unsigned i = 0; i < 3; i++) restart_as(&rig, i, CLUSTER_VERSION_2);
    assert_int_equal(cluster_version(&rig), CLUSTER_VERSION_2);
    restart_as(&rig, 1, CLUSTER_VERSION_1);
    assert_false(rig.c->servers[1].ready);
    assert_non_null(sim_cluster_finding(rig.c));
    assert_non_null(strstr(sim_cluster_finding(rig.c), "use a newer cairn"));
    rig_deinit(&rig);
}

/* With the planted bug the scenario of the first test raises the version while an older binary runs. */
static void test_a_stale_announcement_would_be_noticed(void **state)
{
#ifdef CAIRN_MUTATIONS
    struct rig rig;
    mutation_set("announcement_outlives_restart");
    found_old_cluster(&rig, 1);
    upgrade_all_and_roll_one_back(&rig, 0);
    assert_int_equal(cluster_version(&rig), CLUSTER_VERSION_2);
    rig_deinit(&rig);
    mutation_set(NULL);
#else
    skip();
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_version_rises_with_the_last_node),
                                       cmocka_unit_test(test_an_older_binary_is_refused_afterwards),
                                       cmocka_unit_test(test_a_stale_announcement_would_be_noticed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
