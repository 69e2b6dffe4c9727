/* cluster_settings_test.c - settings that are stored for the cluster reach every node under faults, and idle partitions obey them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "data/changes/holds.h"
#include "model/catalog/catalog_cluster_settings.h"
#include "node/settings.h"
#include "sim/scenario/console_test_util.h"

static struct desk d;
static struct console sql[NODES];

static void begin(uint64_t seed, struct sim_cluster_options options)
{
    static const char *const hosts[NODES] = {"s1", "s2", "s3"};
    desk_init_with(&d, seed, options);
    for (unsigned i = 0; i < NODES; i++) {
        console_init(&sql[i], d.g.w, hosts[i], d.g.c->servers[i].address);
        sql[i].database = "cairn";
    }
    desk_run(&d, 1);
}

static void set(unsigned node, const char *name, uint64_t value)
{
    char statement[120];
    snprintf(statement, sizeof statement, "ALTER SYSTEM SET %s = '%llu'", name, (unsigned long long)value);
    for (unsigned attempts = 0; attempts < 10; attempts++) {
        sql[node].reconnects = true;
        if (strcmp(console_ask(&sql[node], statement, 1), "ALTER SYSTEM") == 0) return;
        desk_run(&d, 1);
    }
    fail_msg("%s: %s", statement, sql[node].replies[0]);
}

static bool has_limit(unsigned node, uint64_t bytes)
{
    const struct node *n = d.g.c->servers[node].node;
    for (uint16_t i = 0; i < n->shard_count; i++)
        if (data_hold_limit(n->shards[i].data) != bytes) return false;
    return true;
}

/* In each round one node misses a change. Now and then it comes back with a flag of its own. */
static bool nodes_follow(uint64_t seed)
{
    const uint64_t flag = 1 << 20;
    bool good = true, has_flag[NODES] = {false};
    begin(seed, (struct sim_cluster_options){.partitions = 1, .shards = 1 + seed % 2});
    uint64_t usual = d.g.c->base.hold_limit_bytes;
    for (unsigned round = 0; round < 4 && good; round++) {
        unsigned down = (unsigned)rng_below(world_rng(d.g.w), NODES);
        uint64_t stored = (2 + round) * flag;
        server_crash(&d.g.c->servers[down], SIM_POWER_LOSS);
        set((down + 1) % NODES, "cairn.hold_limit", stored);
        has_flag[down] = round == 1;
        d.g.c->base.is_given[setting_index(setting_find("hold-limit"))] = has_flag[down];
        d.g.c->base.hold_limit_bytes = has_flag[down] ? flag : usual;
        server_start(&d.g.c->servers[down]);
        desk_run(&d, 6);
        for (unsigned i = 0; i < NODES; i++) good = good && has_limit(i, has_flag[i] ? flag : stored);
    }
    rig_deinit(&d.g);
    return good;
}

static void test_every_node_follows_unless_it_has_a_flag(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(2, 20); seed++) assert_true(nodes_follow(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("cluster_setting_beats_flag", nodes_follow, 1));
#endif
}

/* Only its leader can tell where an ordered table splits. */
static bool idle_table_splits_and_merges(uint64_t seed)
{
    char command[40];
    begin(seed, (struct sim_cluster_options){.partitions = 1,
                                             .split_keys = 100000,
                                             .split_bytes = 1 << 30,
                                             .split_load = UINT32_MAX,
                                             .merge_after_ns = 86400 * NS_PER_S});
    desk_expect(&d, 0, "TABLE CREATE t PARTITIONING range", "OK");
    desk_expect(&d, 0, "TABLE USE t", "OK");
    for (unsigned i = 0; i < 60; i++) {
        snprintf(command, sizeof command, "SET k%02u v", i);
        desk_expect(&d, 0, command, "OK");
    }
    desk_run(&d, 120); /* until its load has faded, and it reports no more */
    assert_int_equal(desk_partitions(&d, "t"), 1);
    set(1, "cairn.split_keys", 40);
    desk_run(&d, 10);
    bool good = desk_partitions(&d, "t") == 2;
    set(2, "cairn.split_keys", 1000);
    assert_string_equal(console_ask(&sql[2], "ALTER SYSTEM SET cairn.merge_after = '2s'", 1), "ALTER SYSTEM");
    desk_run(&d, 30);
    good = good && desk_partitions(&d, "t") == 1;
    rig_deinit(&d.g);
    return good;
}

static void test_an_idle_table_obeys_new_bounds(void **state)
{
    assert_true(idle_table_splits_and_merges(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("idle_leaders_keep_old_bounds", idle_table_splits_and_merges, 1));
#endif
}

static bool has_replicas_on(uint64_t node_id)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(cluster_catalog(d.g.c), &at, &p);)
        for (size_t i = 0; i < p.count; i++)
            if (p.replicas[i].roles != 0 && store_addr_node(p.replicas[i].store) == node_id) return true;
    return false;
}

static void test_a_node_that_is_down_already_is_replaced_sooner(void **state)
{
    begin(1, (struct sim_cluster_options){.nodes = NODES + 1, .partitions = 4, .replace_after_ns = 86400 * NS_PER_S});
    desk_run(&d, 90);
    uint64_t lost = node_id(d.g.c->servers[NODES].node);
    server_crash(&d.g.c->servers[NODES], SIM_POWER_LOSS);
    desk_run(&d, 30);
    assert_true(has_replicas_on(lost));
    assert_string_equal(console_ask(&sql[0], "ALTER SYSTEM SET cairn.replace_after = '10s'", 1), "ALTER SYSTEM");
    desk_run(&d, 30);
    assert_false(has_replicas_on(lost));
    rig_deinit(&d.g);
}

static uint64_t next_scrub_ns(void)
{
    struct replica *replica;
    uint64_t latest = 0;
    for (unsigned i = 0; i < NODES; i++)
        for (size_t at = 0; host_each_replica(host_of(&d.g, i), &at, &replica);)
            if (replica_leads(replica))
                latest = MAX(latest, replica->scrub.at_ns - MIN(replica->scrub.at_ns, host_now(replica->host)));
    return latest;
}

static void test_scrubs_do_not_wait_out_the_old_interval(void **state)
{
    begin(1, (struct sim_cluster_options){.partitions = 1});
    assert_string_equal(console_ask(&sql[0], "ALTER SYSTEM SET cairn.scrub_interval = '30d'", 1), "ALTER SYSTEM");
    desk_run(&d, 5);
    assert_true(next_scrub_ns() > 3600 * NS_PER_S);
    assert_string_equal(console_ask(&sql[0], "ALTER SYSTEM SET cairn.scrub_interval = '20s'", 1), "ALTER SYSTEM");
    desk_run(&d, 5);
    assert_in_range(next_scrub_ns(), 1, 60 * NS_PER_S);
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_node_follows_unless_it_has_a_flag),
                                       cmocka_unit_test(test_an_idle_table_obeys_new_bounds),
                                       cmocka_unit_test(test_a_node_that_is_down_already_is_replaced_sooner),
                                       cmocka_unit_test(test_scrubs_do_not_wait_out_the_old_interval)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
