/* colocate_test.c - colocated tables are split and merged together, and equal keys stay on the same nodes.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include "sim/scenario/console_test_util.h"

enum { KEYS = 120, SPLIT_KEYS = 40, SEEDS = 3 };

static void for_keys(struct desk *d, const char *table, const char *verb, const char *value, const char *reply)
{
    char command[60];
    snprintf(command, sizeof command, "TABLE USE %s", table);
    desk_expect(d, 0, command, "OK");
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(command, sizeof command, "%s k%u %s", verb, i, value);
        desk_expect(d, 0, command, reply);
    }
}

/* Do all tables get their bases' borders and nodes (sim_cluster_whole), and does nothing change for 10 s then? */
static bool comes_to_rest(struct desk *d)
{
    char why[200] = "it keeps changing";
    uint64_t epoch = 0;
    unsigned still = 0;
    for (unsigned s = 0; s < 120 && still < 10; s++) {
        desk_run(d, 1);
        const struct catalog *c = cluster_catalog(d->g.c);
        still = sim_cluster_whole(d->g.c, why, sizeof why) && c->epoch == epoch ? still + 1 : 0;
        epoch = c != NULL ? c->epoch : 0;
    }
    if (still < 10) print_message("no rest: %s\n", why);
    return still == 10;
}

static void begin(struct desk *d, uint64_t seed, const char *options, struct sim_cluster_options cluster)
{
    char command[100];
    cluster.nodes = 5;
    cluster.shards = 2;
    cluster.partitions = 1;
    desk_init_with(d, seed, cluster);
    snprintf(command, sizeof command, "TABLE CREATE base %s", options);
    desk_expect(d, 0, command, "OK");
    for (const char *name = "ab"; *name != 0; name++) {
        snprintf(command, sizeof command, "TABLE CREATE %c %s COLOCATE-WITH base", *name, options);
        desk_expect(d, 0, command, "OK");
    }
}

static bool all_have(struct desk *d, size_t least, size_t most)
{
    return comes_to_rest(d) && desk_partitions(d, "base") >= least && desk_partitions(d, "base") <= most;
}

/* The base stays empty: it is split for another table's sake, and must not be merged for its own. */
static bool grow_and_shrink(uint64_t seed)
{
    struct desk d;
    begin(&d, seed, seed % 2 != 0 ? "" : "PARTITIONING range",
          (struct sim_cluster_options){.split_keys = SPLIT_KEYS, .merge_after_ns = 2 * NS_PER_S});
    for_keys(&d, "a", "SET", "v", "OK");
    bool good = all_have(&d, KEYS / SPLIT_KEYS, KEYS);
    for_keys(&d, "a", "DEL", "", "1");
    good = good && all_have(&d, 1, 1);
    rig_deinit(&d.g);
    return good;
}

static void test_by_size(void **state)
{
    for (uint64_t seed = 1; seed <= 2; seed++) assert_true(grow_and_shrink(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("colocated_not_split", grow_and_shrink, 1));
    assert_true(caught("colocated_not_merged", grow_and_shrink, 1));
    assert_true(caught("base_merged_alone", grow_and_shrink, 1));
#endif
}

static void test_by_load(void **state)
{
    struct desk d;
    begin(&d, 3, "", (struct sim_cluster_options){.split_load = 200});
    for (int i = 0; i < 100 && desk_partitions(&d, "base") == 1; i++) {
        for_keys(&d, "b", "EXISTS", "", "0");
        world_run(d.g.w, 100 * NS_PER_MS);
    }
    assert_true(all_have(&d, 2, KEYS));
    rig_deinit(&d.g);
}

static uint64_t first_of(struct desk *d, const char *table)
{
    struct catalog_partition p;
    assert_true(catalog_each_of(cluster_catalog(d->g.c), desk_table(d, table)->rows, &(struct catalog_at){0}, &p));
    return p.id;
}

static void test_by_hand_and_detached(void **state)
{
    struct desk d;
    begin(&d, 4, "", (struct sim_cluster_options){0});
    for_keys(&d, "a", "SET", "v", "OK");
    assert_true(admin_split_at(d.g.c, first_of(&d, "a"), 5000));
    assert_true(all_have(&d, 2, 2));
    desk_expect(&d, 0, "TABLE ALTER b COLOCATE-WITH none", "OK");
    assert_true(admin_merge_at(d.g.c, first_of(&d, "a"), true));
    assert_true(all_have(&d, 1, 1));
    desk_expect(&d, 0, "TABLE REPARTITION base PARTITIONS 7", "OK");
    assert_true(all_have(&d, 7, 7));
    assert_int_equal(desk_partitions(&d, "b"), 2);
    for_keys(&d, "a", "GET", "", "v");
    rig_deinit(&d.g);
}

/* A table gets the borders of its base when it is made, and by splits. Once it is detached, only those drawn by size may go. */
static void test_detached_keeps_borders_drawn_by_hand(void **state)
{
    struct desk d;
    begin(&d, 5, "", (struct sim_cluster_options){.split_keys = SPLIT_KEYS, .merge_after_ns = 2 * NS_PER_S});
    assert_true(admin_split_at(d.g.c, first_of(&d, "base"), 5000));
    for_keys(&d, "base", "SET", "v", "OK");
    assert_true(all_have(&d, 3, KEYS));
    desk_expect(&d, 0, "TABLE CREATE c COLOCATE-WITH base", "OK");
    desk_expect(&d, 0, "TABLE ALTER b COLOCATE-WITH none", "OK");
    desk_expect(&d, 0, "TABLE ALTER c COLOCATE-WITH none", "OK");
    assert_true(comes_to_rest(&d));
    assert_int_equal(desk_partitions(&d, "b"), 2);
    assert_int_equal(desk_partitions(&d, "c"), 2);
    rig_deinit(&d.g);
}

#define F(name) (1u << FAULT_##name)

/* Borders of any of the tables come and go, among crashes, cuts and nodes that join or are drained. */
static void test_under_faults(void **state)
{
    const uint32_t faults = F(KILL) | F(POWER) | F(ISOLATE) | F(CUT_ONE_WAY) | F(PAUSE) | F(DISK_STALL) | F(ADD_NODE) |
                            F(DRAIN) | F(FRAME_DROP) | F(FRAME_DELAY);
    uint64_t splits = 0, merges = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct desk d;
        struct sim_cluster_counters counters;
        begin(&d, seed, "", (struct sim_cluster_options){.faults = faults, .fault_every_ns = 3 * NS_PER_S});
        for_keys(&d, "base", "SET", "0", "OK");
        for_keys(&d, "a", "SET", "1", "OK");
        sim_cluster_disturb(d.g.c, true);
        for (unsigned s = 0; s < 60; s++) {
            if (s % 20 < 8) admin_split(d.g.c);
            else admin_merge(d.g.c);
            desk_run(&d, 1);
        }
        sim_cluster_heal(d.g.c);
        if (!comes_to_rest(&d)) fail_msg("seed %llu", (unsigned long long)seed);
        assert_null(sim_cluster_finding(d.g.c));
        assert_true(sim_cluster_agrees(d.g.c, stdout));
        struct desk after = {.g = d.g}; /* connections have broken */
        console_init(&after.at[0], d.g.w, "after", d.g.c->servers[0].address);
        desk_run(&after, 1);
        for_keys(&after, "base", "GET", "", "0");
        for_keys(&after, "a", "GET", "", "1");
        sim_cluster_counters(d.g.c, &counters);
        splits += counters.splits;
        merges += counters.merges;
        rig_deinit(&d.g);
    }
    print_message("replicas applied %llu splits and %llu merges\n", (unsigned long long)splits,
                  (unsigned long long)merges);
    assert_true(splits != 0 && merges != 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_by_size), cmocka_unit_test(test_by_load), cmocka_unit_test(test_by_hand_and_detached),
        cmocka_unit_test(test_detached_keeps_borders_drawn_by_hand), cmocka_unit_test(test_under_faults)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
