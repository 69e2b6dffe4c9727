/* relax_test.c - a busy leader spares the follower that it does not need, and does not depend on the other one.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "sim/scenario/data_test_util.h"

enum { NODES = 3, WRITES = 200 };

static unsigned written;
static uint64_t longest_ns;

static void write_all(struct actor *a)
{
    for (written = 0, longest_ns = 0; written < WRITES; written++) {
        uint64_t began_ns = world_now_ns(a->rig->w);
        put(a, "k", "v");
        longest_ns = MAX(longest_ns, world_now_ns(a->rig->w) - began_ns);
    }
}

static void do_nothing(struct actor *a) {}

/* Returns the partition of the actor's table. */
static uint64_t set_up(struct rig *g, struct actor *a)
{
    struct gate_map map;
    data_rig_init(g, 1);
    actor_run(g, 0, a, do_nothing);
    world_run(g->w, 10 * NS_PER_S);
    gate_map(data_gate(a->data), a->table, &map);
    assert_int_equal(map.partition_count, 1);
    return map.partitions[0].partition_id;
}

static uint64_t syncs_of(struct rig *g, unsigned node)
{
    struct host_stats stats;
    host_stats(host_of(g, node), &stats);
    return stats.log.batches;
}

static uint64_t applied_at(struct rig *g, unsigned node, uint64_t partition)
{
    struct replica_info info;
    replica_info(host_replica(host_of(g, node), partition), &info);
    return info.raft.applied;
}

static bool followers_catch_up(const char *planted)
{
    struct rig g;
    struct actor a = {0}, writer = {0};
    uint64_t partition = set_up(&g, &a), syncs = 0;
    unsigned leader = leader_of(&g, partition);
    for (unsigned node = 0; node < NODES; node++) syncs -= syncs_of(&g, node);
    mutation_set(planted);
    actor_run(&g, leader, &writer, write_all);
    world_run(g.w, 50 * NS_PER_MS);
    mutation_set(NULL);
    bool caught_up = true;
    for (unsigned node = 0; node < NODES; node++) {
        syncs += syncs_of(&g, node);
        caught_up = caught_up && applied_at(&g, node, partition) == applied_at(&g, leader, partition);
    }
    printf("%llu syncs for %u writes\n", (unsigned long long)syncs, WRITES);
    assert_in_range(syncs, 2 * WRITES, 11 * WRITES / 4);
    rig_deinit(&g);
    return caught_up;
}

static void test_a_follower_syncs_less_often_and_catches_up(void **state)
{
    assert_true(followers_catch_up(NULL));
#ifdef CAIRN_MUTATIONS
    assert_false(followers_catch_up("relaxation_never_ends"));
#endif
}

static void test_writes_go_on_when_either_follower_stalls(void **state)
{
    for (unsigned follower = 1; follower < NODES; follower++) {
        struct rig g;
        struct actor a = {0}, writer = {0};
        unsigned leader = leader_of(&g, set_up(&g, &a));
        written = 0;
        actor_start(&g, leader, &writer, write_all);
        while (written < WRITES / 2) world_run(g.w, NS_PER_MS);
        world_pause(g.c->servers[(leader + follower) % NODES].machine, 5 * NS_PER_S);
        actor_wait(&writer);
        assert_in_range(longest_ns, 1, 50 * NS_PER_MS);
        rig_deinit(&g);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_follower_syncs_less_often_and_catches_up),
        cmocka_unit_test(test_writes_go_on_when_either_follower_stalls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
