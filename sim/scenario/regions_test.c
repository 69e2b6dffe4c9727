/* regions_test.c - homes and survival goals in three simulated regions.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include "model/catalog/catalog_home.h"
#include "sim/check/distances.h"
#include "sim/scenario/console_test_util.h"
#include "sim/scenario/propose_test_util.h"

static bool keeps_promises(uint64_t seed) { return distances_check(seed, stdout) == 0; }

static void test_promises(void **state)
{
    for (uint64_t seed = 2; seed <= 4; seed++) assert_true(keeps_promises(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("leaders_ignore_home", keeps_promises, 2));
    assert_true(caught("home_has_the_majority", keeps_promises, 2));
#endif
}

static bool comes_to_rest(struct desk *d)
{
    char why[200] = "it keeps changing";
    uint64_t epoch = 0;
    unsigned still = 0;
    for (unsigned s = 0; s < 120 && still < 5; s++) {
        desk_run(d, 1);
        const struct catalog *c = cluster_catalog(d->g.c);
        still = sim_cluster_whole(d->g.c, why, sizeof why) && c->epoch == epoch ? still + 1 : 0;
        epoch = c->epoch;
    }
    if (still < 5) print_message("no rest: %s\n", why);
    return still == 5;
}

static void begin(struct desk *d, uint64_t seed, unsigned nodes)
{
    desk_init_with(d, seed,
                   (struct sim_cluster_options){
                       .nodes = nodes, .partitions = 2, .far_regions = true, .replace_after_ns = 3 * NS_PER_S});
    assert_true(comes_to_rest(d));
}

/* Of all partitions of a table together. */
static unsigned replicas_in(struct desk *d, const char *table, const char *region)
{
    const struct catalog *c = cluster_catalog(d->g.c);
    struct catalog_partition p;
    unsigned count = 0;
    for (struct catalog_at at = {0}; catalog_each_of(c, desk_table(d, table)->rows, &at, &p);)
        for (size_t i = 0; i < p.count; i++)
            count += strcmp(catalog_node(c, store_addr_node(p.replicas[i].store))->site.region, region) == 0;
    return count;
}

static void test_refusals(void **state)
{
    struct desk d;
    begin(&d, 1, 4);
    desk_expect(&d, 0, "TABLE CREATE t HOME mars", "ERR no node is in region 'mars': the regions are eu, uk, us");
    desk_expect(&d, 0, "TABLE CREATE t HOME eu", "ERR the goal 'zone' needs 3 nodes in 3 zones");
    desk_expect(&d, 0, "TABLE CREATE t HOME eu SURVIVE region REPLICAS 5",
                "ERR surviving the loss of a region needs 5");
    desk_expect(&d, 0, "TABLE CREATE t HOME eu SURVIVE region", "OK");
    desk_expect(&d, 0, "TABLE ALTER t SURVIVE zone", "ERR the goal 'zone'");
    desk_expect(&d, 0, "TABLE ALTER t REPLICATION primary:async",
                "ERR surviving the loss of a region needs replication");
    desk_expect(&d, 0, "TABLE ALTER t SURVIVE zone REPLICAS 2", "OK");
    assert_true(comes_to_rest(&d));
    assert_int_equal(replicas_in(&d, "t", "eu"), 4);
    rig_deinit(&d.g);
}

/* Of five nodes three are in eu, each in its own zone, so the catalog's five voters would have their majority there. */
static void test_catalog_survives_too(void **state)
{
    struct desk d;
    begin(&d, 4, 7);
    assert_true(admin_drain_node(d.g.c, d.g.c->servers[4].node_id, true));
    desk_run(&d, 20);
    assert_true(admin_drain_node(d.g.c, d.g.c->servers[5].node_id, true));
    desk_run(&d, 20);
    desk_expect(&d, SIM_UK, "TABLE CREATE t HOME eu SURVIVE region", "OK");
    desk_run(&d, 20);
    sim_region_lose(d.g.c, SIM_EU);
    desk_run(&d, 5);
    desk_expect(&d, SIM_UK, "TABLE USE t\r\nSET k v", "OK");
    desk_expect(&d, SIM_UK, "GET k", "v");
    desk_expect(&d, SIM_UK, "TABLE ALTER t HOME uk", "OK");
    rig_deinit(&d.g);
}

/* The counter is written all the time, so the new home is never quite up to date. */
static void test_changes_online(void **state)
{
    static const char *const changes[] = {"HOME us SURVIVE region",
                                          "HOME eu",
                                          "SURVIVE zone",
                                          "READ-REPLICAS every-region",
                                          "HOME uk",
                                          "REPLICAS 1",
                                          "SURVIVE region READ-REPLICAS none",
                                          "HOME default SURVIVE default"};
    struct desk d;
    char text[100], why[200];
    unsigned count = 0;
    begin(&d, 2, 9);
    desk_expect(&d, 0, "TABLE CREATE t PARTITIONS 1 HOME eu\r\nTABLE USE t", "OK");
    desk_expect(&d, 1, "TABLE CREATE beside COLOCATE-WITH t", "OK");
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        snprintf(text, sizeof text, "TABLE ALTER t %s", changes[i]);
        desk_expect(&d, 1, text, "OK");
        uint64_t until_ns = world_now_ns(d.g.w) + 60 * NS_PER_S;
        do {
            snprintf(text, sizeof text, "%u", ++count);
            desk_expect(&d, 0, "INCR n", text);
            assert_true(world_now_ns(d.g.w) < until_ns);
        } while (!cluster_whole(d.g.c, false, why, sizeof why));
        assert_true(comes_to_rest(&d));
    }
    rig_deinit(&d.g);
}

/* Ranges from b to c and from c to d are in us, and the one from m on is in uk. */
static void test_ranges(void **state)
{
    struct desk d;
    struct buf list = {0}, op = {0};
    desk_init_with(
        &d, 5,
        (struct sim_cluster_options){
            .nodes = 9, .partitions = 1, .far_regions = true, .split_keys = 1000, .merge_after_ns = NS_PER_S});
    desk_expect(&d, 0, "TABLE CREATE t PARTITIONING range HOME eu\r\nTABLE USE t", "OK");
    desk_expect(&d, 0, "SET b 1\r\nSET x 2", "OK");
    uint32_t table = desk_table(&d, "t")->id;
    home_range_put(&(struct home_range){BYTES_LIT("b"), BYTES_LIT("c"), {.region = "us"}}, &list);
    home_range_put(&(struct home_range){BYTES_LIT("c"), BYTES_LIT("d"), {.region = "us"}}, &list);
    home_range_put(&(struct home_range){BYTES_LIT("m"), BYTES_LIT(""), {.region = "uk"}}, &list);
    catalog_op_homes(&op, table, BYTES_LIT(""), buf_view(&list));
    assert_int_equal(propose(d.g.c, &d.g.c->servers[0], CATALOG_HOMES, &op), 'i');
    assert_true(comes_to_rest(&d));
    assert_int_equal(desk_partitions(&d, "t"), 4);
    assert_int_equal(replicas_in(&d, "t", "us"), 3);
    assert_int_equal(replicas_in(&d, "t", "uk"), 3);
    desk_expect(&d, 0, "TABLE ALTER t READ-REPLICAS every-region", "OK");
    assert_true(comes_to_rest(&d));
    assert_int_equal(replicas_in(&d, "t", "uk"), 6);
    op = (struct buf){0};
    catalog_op_homes(&op, table, buf_view(&list), BYTES_LIT(""));
    assert_int_equal(propose(d.g.c, &d.g.c->servers[0], CATALOG_HOMES, &op), 'i');
    desk_run(&d, 30);
    assert_true(comes_to_rest(&d));
    assert_int_equal(desk_partitions(&d, "t"), 1);
    desk_expect(&d, 0, "GET b", "1");
    desk_expect(&d, 0, "GET x", "2");
    buf_deinit(&list);
    rig_deinit(&d.g);
}

/* What a lost node had is made elsewhere only if its goal allows that. */
static bool stays_at_home(uint64_t seed)
{
    struct desk d;
    begin(&d, seed, 9);
    desk_expect(&d, 0, "TABLE CREATE local HOME us", "OK");
    desk_expect(&d, 0, "TABLE CREATE safe HOME us SURVIVE region", "OK");
    assert_true(comes_to_rest(&d));
    server_crash(&d.g.c->servers[SIM_US], SIM_KILL);
    desk_run(&d, 30);
    bool good = replicas_in(&d, "local", "eu") + replicas_in(&d, "local", "uk") == 0;
    sim_region_lose(d.g.c, SIM_US);
    desk_run(&d, 40);
    good = good && replicas_in(&d, "safe", "us") == 0 && replicas_in(&d, "local", "us") == 6;
    sim_cluster_heal(d.g.c);
    good = good && comes_to_rest(&d) && replicas_in(&d, "safe", "us") == 4;
    rig_deinit(&d.g);
    return good;
}

static void test_lost_nodes(void **state)
{
    assert_true(stays_at_home(3));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("zone_data_leaves_home", stays_at_home, 3));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_refusals),
                                       cmocka_unit_test(test_ranges),
                                       cmocka_unit_test(test_catalog_survives_too),
                                       cmocka_unit_test(test_changes_online),
                                       cmocka_unit_test(test_lost_nodes),
                                       cmocka_unit_test(test_promises)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
