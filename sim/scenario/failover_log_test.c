/* failover_log_test.c - a leader's successor still has the entries that the other follower lacks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A busy leader keeps the newest entries back from one follower, and the other flushes while the leader's lease runs out. */
#include "sim/scenario/data_test_util.h"

enum { NODES = 3, WRITES = 200, KILL_POINTS = 6 };

static unsigned written;

static void write_all(struct actor *a)
{
    for (written = 0; written < WRITES; written++) put(a, "k", "v");
}

static void do_nothing(struct actor *a) {}

/* Returns the partition of the actor's table. */
static uint64_t set_up(struct rig *g, struct actor *a, uint64_t seed)
{
    struct gate_map map;
    data_rig_init(g, seed);
    actor_run(g, 0, a, do_nothing);
    world_run(g->w, 10 * NS_PER_S);
    gate_map(data_gate(a->data), a->table, &map);
    assert_int_equal(map.partition_count, 1);
    return map.partitions[0].partition_id;
}

static void flush_every(struct rig *g, uint64_t interval_ns)
{
    for (unsigned node = 0; node < NODES; node++) host_of(g, node)->limits.flush_ns = interval_ns;
}

static uint64_t snapshots_after_a_kill(uint64_t seed, unsigned writes_before)
{
    struct rig g;
    struct actor a = {0}, writer = {0};
    unsigned leader = leader_of(&g, set_up(&g, &a, seed)), first = (leader + 1) % NODES, second = (leader + 2) % NODES;
    flush_every(&g, 100 * NS_PER_MS);
    uint64_t before = host_of(&g, first)->stats.snapshots_installed + host_of(&g, second)->stats.snapshots_installed;
    written = 0;
    actor_start(&g, first, &writer, write_all);
    while (written < writes_before) world_run(g.w, NS_PER_MS / 10);
    server_crash(&g.c->servers[leader], SIM_KILL);
    actor_wait(&writer);
    assert_int_equal(written, WRITES);
    uint64_t after = host_of(&g, first)->stats.snapshots_installed + host_of(&g, second)->stats.snapshots_installed;
    rig_deinit(&g);
    return after - before;
}

static bool fails_over_without_snapshots(uint64_t seed)
{
    uint64_t snapshots = 0;
    for (unsigned i = 0; i < KILL_POINTS; i++) snapshots += snapshots_after_a_kill(seed, WRITES / 2 + i);
    return snapshots == 0;
}

static void test_a_failover_needs_no_snapshot(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(fails_over_without_snapshots(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("followers_keep_nothing", fails_over_without_snapshots, 1));
#endif
}

static void test_a_group_at_rest_keeps_nothing(void **state)
{
    struct rig g;
    struct actor a = {0}, writer = {0};
    uint64_t partition = set_up(&g, &a, 1);
    flush_every(&g, 60 * NS_PER_S);
    actor_run(&g, leader_of(&g, partition), &writer, write_all);
    world_run(g.w, 70 * NS_PER_S);
    for (unsigned node = 0; node < NODES; node++) {
        struct raft_view view;
        raft_view(host_replica(host_of(&g, node), partition)->raft, &view);
        assert_int_equal(view.first_index, view.last_index + 1);
    }
    rig_deinit(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_failover_needs_no_snapshot),
        cmocka_unit_test(test_a_group_at_rest_keeps_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
