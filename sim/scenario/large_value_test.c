/* large_value_test.c - a value that takes many leases to cross the network holds up no heartbeat.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/data_test_util.h"

enum { NODES = 3, VALUE_BYTES = 12 << 20, CARD_BYTES_PER_S = 8 << 20 };

static bool written;

static void write_large_value(struct actor *a)
{
    static char value[VALUE_BYTES + 1];
    memset(value, 'v', VALUE_BYTES);
    put(a, "k", value);
    written = true;
}

static void do_nothing(struct actor *a) {}

static uint64_t elections(struct rig *g)
{
    struct sim_cluster_counters counters;
    sim_cluster_counters(g->c, &counters);
    return counters.elections;
}

static uint64_t elections_by_a_write(unsigned node, bool one_lane)
{
    struct rig g;
    struct actor idle = {0}, writer = {0};
    data_rig_init(&g, 1);
    actor_run(&g, 0, &idle, do_nothing);
    world_run(g.w, 10 * NS_PER_S);
    net_options(g.w)->bytes_per_s = CARD_BYTES_PER_S;
    for (unsigned i = 0; one_lane && i < NODES; i++) host_of(&g, i)->limits.raft.urgent_bytes_max = UINT32_MAX;
    uint64_t before = elections(&g), began_ns = world_now_ns(g.w);
    actor_start(&g, node, &writer, write_large_value);
    while (!written && elections(&g) == before) world_run(g.w, 100 * NS_PER_MS);
    assert_true(world_now_ns(g.w) - began_ns > host_of(&g, node)->limits.lease_ns);
    uint64_t count = elections(&g) - before;
    net_options(g.w)->bytes_per_s = 0;
    actor_wait(&writer);
    written = false;
    rig_deinit(&g);
    return count;
}

static void test_a_large_value_causes_no_election(void **state)
{
    for (unsigned node = 0; node < NODES; node++) assert_int_equal(elections_by_a_write(node, false), 0);
    assert_int_not_equal(elections_by_a_write(0, true), 0); /* on the connection of the heartbeats, it does */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_large_value_causes_no_election)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
