/* operator_test.c - full disks, a lost replica of a multi table, an orderly stop, and the first watch of a table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "model/catalog/catalog_loss.h"
#include "sim/scenario/console_test_util.h"
#include "sim/world/disk.h"

static struct desk d;

static struct sim_server *server(unsigned node) { return &d.g.c->servers[node]; }

/* Leaves half of the reserve. Returns the capacity that the disk had. */
static uint64_t fill_disk(unsigned node)
{
    struct sim_disk_options *disk = sim_disk_options(server(node)->machine);
    uint64_t capacity = disk->capacity_bytes;
    disk->capacity_bytes = sim_disk_used(server(node)->machine) + d.g.c->base.limits.log.reserve_bytes / 2;
    return capacity;
}

static uint64_t led_by(unsigned node) { return host_of(&d.g, node)->stats.leaders; }

static bool full_node_hands_over(uint64_t seed)
{
    const unsigned full = seed % NODES;
    bool good = true;
    char command[32];
    desk_init(&d, seed, 6);
    desk_run(&d, 10);
    assert_int_not_equal(led_by(full), 0);
    uint64_t capacity = fill_disk(full);
    for (unsigned i = 0; i < 500 && good; i++) {
        snprintf(command, sizeof command, "SET k%u v", i);
        good = strcmp(console_ask(&d.at[i % NODES], command, 1), "OK") == 0;
        world_run(d.g.w, 10 * NS_PER_MS);
    }
    good = good && led_by(full) == 0;
    sim_disk_options(server(full)->machine)->capacity_bytes = capacity;
    desk_run(&d, 10);
    good = good && led_by(full) != 0;
    rig_deinit(&d.g);
    return good;
}

static void test_one_full_disk(void **state)
{
    for (uint64_t seed = 1; seed <= NODES; seed++) assert_true(full_node_hands_over(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("full_disk_leads_on", full_node_hands_over, 1));
#endif
}

static void test_all_disks_full(void **state)
{
    desk_init(&d, 1, 3);
    desk_expect(&d, 0, "TABLE CREATE t", "OK");
    desk_expect(&d, 0, "MSET a 1 b 2 c 3", "OK");
    for (unsigned i = 0; i < NODES; i++) fill_disk(i);
    desk_run(&d, 5);
    for (unsigned i = 0; i < NODES; i++) desk_expect(&d, i, "SET a 2", "OVERLOADED not executed: the disk is full");
    desk_expect(&d, 1, "DEL a", "1");
    desk_expect(&d, 2, "FLUSHDB", "OK");
    desk_expect(&d, 0, "TABLE DROP t", "OK");
    desk_run(&d, 5);
    desk_expect(&d, 0, "DBSIZE", "0");
    rig_deinit(&d.g);
}

/* The leader has room, but its followers would take the writes only until their reserves are gone. */
static void test_two_full_disks_refuse_writes(void **state)
{
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "SET a 1", "OK");
    for (unsigned i = 1; i < NODES; i++) fill_disk(i);
    desk_run(&d, 5);
    desk_expect(&d, 0, "SET a 2", "OVERLOADED not executed: the disk is full");
    desk_expect(&d, 0, "DEL a", "1");
    rig_deinit(&d.g);
}

/* The reserve is used up, for instance by a new segment of the log. The catalog can still be saved, but the engine has no room
 * for the flush that ends the drop. */
static bool drop_waits_for_room(uint64_t seed)
{
    struct sim_cluster_counters counters;
    const uint64_t room_bytes = 8 << 10;
    char command[250] = "";
    desk_init(&d, seed, 1);
    desk_expect(&d, 0, "TABLE CREATE t partitions 1", "OK");
    desk_expect(&d, 0, "SET kept yes", "OK");
    desk_run(&d, 15);
    size_t replicas = host_of(&d.g, 0)->replicas.count;
    for (unsigned i = 0; engine_unflushed_bytes(host_of(&d.g, 0)->engine) < 4 * room_bytes; i++) {
        assert_true(i < 1000);
        snprintf(command, sizeof command, "SET k%u ", i);
        for (size_t at = strlen(command); at < sizeof command - 1; at++)
            command[at] = (char)('a' + rng_below(world_rng(d.g.w), 26));
        desk_expect(&d, 1, command, "OK");
    }
    struct sim_disk_options *disk = sim_disk_options(server(0)->machine);
    uint64_t capacity = disk->capacity_bytes;
    disk->capacity_bytes = sim_disk_used(server(0)->machine) + room_bytes;
    desk_expect(&d, 1, "TABLE DROP t", "OK");
    desk_run(&d, 10);
    sim_cluster_counters(d.g.c, &counters);
    bool good = counters.node_failures == 0;
    if (good) {
        assert_int_equal(host_of(&d.g, 0)->drop.by_partition.count, 1);
        desk_expect(&d, 0, "GET kept", "yes");
        disk->capacity_bytes = capacity;
        desk_run(&d, 10);
        assert_int_equal(host_of(&d.g, 0)->drop.by_partition.count, 0);
        assert_int_equal(host_of(&d.g, 0)->replicas.count, replicas - 1);
    }
    rig_deinit(&d.g);
    return good;
}

static void test_drop_without_room_for_a_flush(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 3); seed++) assert_true(drop_waits_for_room(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("full_disk_fails_drop", drop_waits_for_room, 1));
#endif
}

static void test_dead_replica_of_a_multi_table_is_decommissioned(void **state)
{
    struct catalog_partition p;
    struct catalog_at first = {0};
    char why[200] = "";
    desk_init_with(&d, 1, (struct sim_cluster_options){.nodes = 4, .partitions = 1});
    desk_expect(&d, 0, "TABLE CREATE m replication multi partitions 2 db 1", "OK");
    desk_run(&d, 10);
    desk_expect(&d, 0, "SELECT 1\r\nSET k v", "OK");
    assert_true(catalog_each_of(cluster_catalog(d.g.c), desk_table(&d, "m")->rows, &first, &p));
    unsigned dead = 0;
    while (server(dead)->node_id != store_addr_node(p.replicas[0].store)) dead++;
    server_crash(server(dead), SIM_KILL);
    server(dead)->lost = true;
    server_gone(server(dead));
    desk_run(&d, 10);
    admin_remove(server(dead));
    for (unsigned s = 0;
         s < 60 && !(server(dead)->removal == REMOVAL_DONE && sim_cluster_whole(d.g.c, why, sizeof why)); s++)
        desk_run(&d, 1);
    assert_int_equal(server(dead)->removal, REMOVAL_DONE);
    if (!sim_cluster_whole(d.g.c, why, sizeof why)) fail_msg("%s", why);
    desk_expect(&d, (dead + 1) % NODES, "SELECT 1\r\nAT all GET k", "v");
    rig_deinit(&d.g);
}

static void stop_now(void *ctx) { node_stop(((struct sim_server *)ctx)->node); }

static void run_until_stopped(unsigned node)
{
    world_run_while_not(d.g.w, &server(node)->stopped, 10 * NS_PER_S);
    assert_true(server(node)->stopped);
    server_crash(server(node), SIM_KILL);
}

/* The nodes stop one after another, or all at once. */
static bool orderly_stop_loses_nothing(uint64_t seed)
{
    struct catalog_loss loss;
    uint64_t number = 0;
    desk_init(&d, seed, 1);
    desk_expect(&d, 0, "TABLE CREATE a replication primary:async partitions 6 db 1", "OK");
    desk_run(&d, 5);
    desk_expect(&d, 0, "SELECT 1\r\nMSET a 1 b 2 c 3", "OK");
    desk_run(&d, 5);
    for (unsigned i = 0; i < NODES; i++) {
        world_call(world_loop(server(i)->machine, 0), stop_now, server(i));
        if (seed % 2 == 0) run_until_stopped(i);
        else world_run(d.g.w, seed / 2 * NS_PER_MS);
    }
    for (unsigned i = 0; i < NODES && seed % 2 != 0; i++) run_until_stopped(i);
    for (unsigned i = 0; i < NODES; i++) server_restart_later(server(i), (1000 + 100 * i) * NS_PER_MS);
    desk_run(&d, 20);
    assert_true(sim_cluster_ready(d.g.c));
    bool good = !catalog_each_loss(cluster_catalog(d.g.c), &number, &loss);
    rig_deinit(&d.g);
    return good;
}

static void test_orderly_stop_raises_no_alarm(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(4, 16); seed++)
        if (!orderly_stop_loses_nothing(seed)) fail_msg("seed %llu", (unsigned long long)seed);
#ifdef CAIRN_MUTATIONS
    uint64_t seed = 1;
    while (seed <= 16 && !caught("stop_leaves_terms_unregistered", orderly_stop_loses_nothing, seed)) seed++;
    assert_in_range(seed, 1, 16);
#endif
}

static void hurry_heartbeats(void *host) { host_ask_limit(host); }

/* The node stops just after it has sent early heartbeats, as a new leader does. The next regular ones are 100 ms away. */
static bool peers_hear_of_a_stop_at_once(uint64_t seed)
{
    bool good = true;
    desk_init(&d, seed, 6);
    desk_run(&d, 5);
    struct host *stopping = host_of(&d.g, 0);
    store_addr_t store = store_addr(stopping->options.node_id, stopping->options.store);
    world_call(world_loop(server(0)->machine, 0), hurry_heartbeats, stopping);
    world_run(d.g.w, 3 * NS_PER_MS);
    world_call(world_loop(server(0)->machine, 0), stop_now, server(0));
    world_run(d.g.w, 20 * NS_PER_MS);
    for (unsigned i = 1; i < NODES; i++) good &= liveness_peer(&host_of(&d.g, i)->liveness, store)->clock_off;
    rig_deinit(&d.g);
    return good;
}

static void test_stop_is_announced_at_once(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        assert_true(peers_hear_of_a_stop_at_once(seed));
#ifdef CAIRN_MUTATIONS
        assert_true(caught("stop_waits_for_a_heartbeat", peers_hear_of_a_stop_at_once, seed));
#endif
    }
}

/* One clock is a little ahead, so the partitions start their histories at different times. */
static void test_first_watch_of_a_table_continues(void **state)
{
    char command[200];
    desk_init(&d, 1, 1);
    world_clock_jump(server(1)->machine, 300);
    for (unsigned i = 0; i < 8; i++) {
        snprintf(command, sizeof command, "TABLE CREATE t%u retention 1h partitions 6\r\nTABLE USE t%u", i, i);
        desk_expect(&d, 0, command, "OK");
        const char *time = console_ask(&d.at[0], "CHANGES $", 1);
        snprintf(command, sizeof command, "CHANGES %.*s", (int)strspn(time, "0123456789-"), time);
        desk_expect(&d, 0, command, "1"); /* a time again */
    }
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_one_full_disk),
                                       cmocka_unit_test(test_all_disks_full),
                                       cmocka_unit_test(test_two_full_disks_refuse_writes),
                                       cmocka_unit_test(test_drop_without_room_for_a_flush),
                                       cmocka_unit_test(test_dead_replica_of_a_multi_table_is_decommissioned),
                                       cmocka_unit_test(test_orderly_stop_raises_no_alarm),
                                       cmocka_unit_test(test_stop_is_announced_at_once),
                                       cmocka_unit_test(test_first_watch_of_a_table_continues)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
