/* memory_pressure_test.c - what a node does near its memory-limit. The simulator measures nothing, so only counted memory matters.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/data_internal.h"
#include "data/shares.h"
#include "node/memory/node_memory.h"
#include "sim/scenario/data_test_util.h"

enum { NODES = 3, LIMIT_BYTES = 32 << 20, ROWS = 2000, SCANS = 40, PAGE_SLOTS_MAX = 4 + 7 };

static struct rig g;
static size_t filler_bytes;
static uint32_t table;

static struct node *node(unsigned i) { return g.c->servers[i].node; }

static void fill_table(struct actor *a)
{
    char key[16];
    txn_begin(a->s, (struct txn_options){0});
    for (unsigned i = 0; i < ROWS; i++) {
        snprintf(key, sizeof key, "%04u", i);
        put(a, key, key);
    }
    OK(txn_commit(a->s, &a->err));
}

static int set_up(void **state)
{
    struct actor loader = {0};
    g = (struct rig){.w = world_new(1)};
    g.c = sim_cluster_new(g.w, &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1});
    g.c->base.memory_limit_bytes = LIMIT_BYTES;
    world_run(g.w, 5 * NS_PER_S);
    assert_true(sim_cluster_ready(g.c));
    actor_run(&g, 0, &loader, fill_table);
    table = loader.table;
    filler_bytes = 0;
    return 0;
}

static int tear_down(void **state)
{
    rig_deinit(&g);
    return 0;
}

/* Node 0 holds so much in a budget that the other work here does not use. */
static void hold(size_t bytes, enum memory_pressure expected)
{
    quota_release(&node(0)->building, &filler_bytes);
    quota_add(&node(0)->building, &filler_bytes, bytes);
    world_run(g.w, 100 * NS_PER_MS);
    assert_int_equal(node_memory_account(node(0)->memory)->pressure, expected);
    assert_int_equal(node_memory_account(node(1)->memory)->pressure, PRESSURE_NONE);
}

static void become_client(struct actor *a) { share_enter(a->data, (struct principal){0}); }

static void scan_table(struct actor *a)
{
    const struct data_row *rows;
    size_t count, total = 0;
    become_client(a);
    struct data_cursor *c = data_scan(a->s, a->table, (struct data_range){0}, 0, 0);
    while ((a->outcome = data_next(c, &rows, &count, &a->err)) == ST_OK && count != 0) total += count;
    data_cursor_close(c);
    ASSERT(a->outcome != ST_OK || total == ROWS);
}

/* The leader's own node would answer each page at once, from its cache. */
static void test_scans_take_turns_for_the_spare_memory(void **state)
{
    struct actor scans[SCANS] = {0};
    struct catalog_partition partition;
    assert_true(catalog_each_of(cluster_catalog(g.c), table, &(struct catalog_at){0}, &partition));
    unsigned follower = (leader_of(&g, partition.id) + 1) % NODES;
    const struct data *data = node(follower)->shards[0].data;
    unsigned most = 0;
    for (size_t i = 0; i < SCANS; i++) actor_start(&g, follower, &scans[i], scan_table);
    for (size_t i = 0; i < SCANS; i++) {
        for (uint64_t until_ns = world_now_ns(g.w) + 10 * NS_PER_S; !scans[i].done && world_now_ns(g.w) < until_ns;) {
            world_run(g.w, 20 * NS_PER_US);
            most = MAX(most, data->shard->page_slots.count);
        }
        assert_true(scans[i].done);
        assert_int_equal(scans[i].outcome, ST_OK);
    }
    assert_in_range(most, 5, PAGE_SLOTS_MAX);
    assert_int_equal(data->shard->page_slots.count, 0);
    assert_int_equal(node_memory_account(node(follower)->memory)->page_slots, 0);
}

static void use_one_key(struct actor *a)
{
    become_client(a);
    put(a, "0001", "new");
    HAS("0001", "new");
}

static void test_exhaustion_refuses_scans_and_ends_by_itself(void **state)
{
    struct actor a = {0}, elsewhere = {0};
    hold(LIMIT_BYTES, PRESSURE_CRITICAL);
    actor_run(&g, 0, &a, scan_table);
    assert_int_equal(a.outcome, ST_OVERLOADED);
    assert_non_null(strstr(a.err.text, "memory-limit"));
    assert_int_equal(node_memory_clients_max(&node(0)->shards[0]), 0);
    actor_run(&g, 0, &a, use_one_key);
    actor_run(&g, 1, &elsewhere, scan_table);
    assert_int_equal(elsewhere.outcome, ST_OK);

    hold(0, PRESSURE_NONE);
    actor_run(&g, 0, &a, scan_table);
    assert_int_equal(a.outcome, ST_OK);
    assert_int_not_equal(node_memory_clients_max(&node(0)->shards[0]), 0);
}

static void test_a_scan_outlasts_a_short_peak(void **state)
{
    struct actor a = {0};
    hold(LIMIT_BYTES, PRESSURE_CRITICAL);
    actor_start(&g, 0, &a, scan_table);
    world_run(g.w, NS_PER_S);
    assert_false(a.done);
    hold(0, PRESSURE_NONE);
    world_run(g.w, NS_PER_S);
    assert_true(a.done);
    assert_int_equal(a.outcome, ST_OK);
    assert_int_equal(node_memory_account(node(0)->memory)->refusals, 0);
}

static void write_half_a_megabyte(struct actor *a)
{
    static const uint8_t value[4096];
    txn_begin(a->s, (struct txn_options){0});
    for (uint8_t i = 0; i < 128; i++)
        OK(data_put(a->s, a->table, bytes_of(&i, 1), bytes_of(value, sizeof value), &a->err));
    OK(txn_commit(a->s, &a->err));
}

static void test_write_sets_spill_under_pressure(void **state)
{
    struct actor a = {0};
    struct data_stats stats;
    actor_run(&g, 0, &a, write_half_a_megabyte);
    data_stats(a.data, &stats);
    assert_int_equal(stats.spilled_bytes, 0);
    hold(LIMIT_BYTES / 4 * 3, PRESSURE_HIGH);
    actor_run(&g, 0, &a, write_half_a_megabyte);
    data_stats(a.data, &stats);
    assert_int_not_equal(stats.spilled_bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_scans_take_turns_for_the_spare_memory, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_exhaustion_refuses_scans_and_ends_by_itself, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_scan_outlasts_a_short_peak, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_write_sets_spill_under_pressure, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
