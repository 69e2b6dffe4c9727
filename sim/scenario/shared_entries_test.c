/* shared_entries_test.c - writes that arrive while others are in flight share the next log entry, unless waiting would cost much.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/data_test_util.h"
#include "sim/world/net.h"

enum { NODES = 3, WRITERS = 16, WRITES = 100, LARGE_BYTES = 40 * 1024 };

static struct {
    struct rig rig;
    struct actor writers[WRITERS];
    struct rng rng;
    uint64_t partition;
    unsigned leader;
} now;

static void write_bytes(struct actor *a, size_t size)
{
    static const uint8_t value[LARGE_BYTES];
    uint8_t key = (uint8_t)(a - now.writers);
    OK(data_put(a->s, a->table, bytes_of(&key, 1), bytes_of(value, size), &a->err));
}

static void do_nothing(struct actor *a) {}

static void write_one(struct actor *a) { write_bytes(a, 1); }

static void write_large(struct actor *a) { write_bytes(a, LARGE_BYTES); }

/* The pauses keep the writers from arriving together, which would batch them anyway. */
static void write_many(struct actor *a)
{
    for (unsigned i = 0; i < WRITES; i++) {
        OK(data_sleep(a->s, 1 + rng_below(&now.rng, NS_PER_MS), &a->err));
        write_one(a);
    }
}

static struct sim_node *machine(unsigned after_leader)
{
    return now.rig.c->servers[(now.leader + after_leader) % NODES].machine;
}

static void begin(uint64_t way_ns)
{
    struct gate_map map;
    memset(&now, 0, sizeof now);
    rng_init(&now.rng, 1);
    data_rig_init(&now.rig, 1);
    for (unsigned i = 0; i < NODES; i++) net_set_distance(machine(i), machine(i + 1), way_ns);
    struct actor founder = {0};
    actor_run(&now.rig, 0, &founder, do_nothing);
    world_run(now.rig.w, (way_ns != 0 ? 150 : 10) * NS_PER_S); /* until the old distance is forgotten */
    gate_map(data_gate(founder.data), founder.table, &map);
    now.partition = map.partitions[0].partition_id;
    now.leader = leader_of(&now.rig, now.partition);
    for (unsigned i = 0; i < WRITERS; i++) actor_run(&now.rig, now.leader, &now.writers[i], write_one);
    world_run(now.rig.w, 100 * NS_PER_MS);
}

static uint64_t last_index(void)
{
    struct replica_info info;
    replica_info(host_replica(host_of(&now.rig, now.leader), now.partition), &info);
    return info.raft.last_index;
}

static void pause_followers(void)
{
    for (unsigned i = 1; i < NODES; i++) world_pause(machine(i), 100 * NS_PER_MS);
}

static uint64_t entries_of(unsigned writer, void (*act)(struct actor *a))
{
    uint64_t before = last_index();
    actor_start(&now.rig, now.leader, &now.writers[writer], act);
    world_run(now.rig.w, NS_PER_MS);
    return last_index() - before;
}

static void end(void)
{
    for (unsigned i = 0; i < WRITERS; i++) actor_wait(&now.writers[i]);
    rig_deinit(&now.rig);
}

static void test_sixteen_writers_share_entries(void **state)
{
    begin(0);
    uint64_t before = last_index();
    for (unsigned i = 0; i < WRITERS; i++) actor_start(&now.rig, now.leader, &now.writers[i], write_many);
    for (unsigned i = 0; i < WRITERS; i++) actor_wait(&now.writers[i]);
    printf("%d entries for %d writes\n", (int)(last_index() - before), WRITERS * WRITES);
    assert_in_range(last_index() - before, WRITES, WRITERS * WRITES * 4 / 10);
    end();
}

static void test_only_a_crowd_waits(void **state)
{
    begin(0);
    pause_followers();
    assert_int_equal(entries_of(0, write_one), 1);
    assert_int_equal(entries_of(1, write_one), 1);
    uint64_t before = last_index();
    for (unsigned i = 2; i < WRITERS; i++) assert_int_equal(entries_of(i, write_one), 0);
    actor_wait(&now.writers[WRITERS - 1]);
    assert_int_equal(last_index(), before + 1);
    end();
}

static void test_a_large_entry_holds_nobody_up(void **state)
{
    begin(0);
    pause_followers();
    for (unsigned i = 0; i < WRITERS; i++) assert_int_equal(entries_of(i, i == 2 ? write_large : write_one), 1);
    end();
}

static void test_nobody_waits_for_distant_followers(void **state)
{
    begin(NS_PER_MS);
    pause_followers();
    for (unsigned i = 0; i < WRITERS; i++) assert_int_equal(entries_of(i, write_one), 1);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sixteen_writers_share_entries),
        cmocka_unit_test(test_only_a_crowd_waits),
        cmocka_unit_test(test_a_large_entry_holds_nobody_up),
        cmocka_unit_test(test_nobody_waits_for_distant_followers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
