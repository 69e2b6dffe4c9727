/* backlog_test.c - a node that was away is sent about what it has missed, however much that is, unless a snapshot is smaller or the
 * disks of the others fill.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "sim/scenario/data_test_util.h"
#include "sim/scenario/splits_test_util.h"
#include "store/log/backlog.h"

enum { NODES = 3, VALUE_BYTES = 8 << 10, KEYS = 512, FEW_KEYS = 2, KEPT_IN_LOG = 128 << 10 };
#define DATA_BYTES ((uint64_t)KEYS * VALUE_BYTES)

static struct {
    struct rig g;
    uint32_t table;
    unsigned leader, follower, away;
    unsigned next_key, key_count, writes, value_bytes;
    struct rng rng;
} run;

static struct sim_server *server(unsigned node) { return &run.g.c->servers[node]; }

static void write_some(struct actor *a)
{
    uint64_t value[VALUE_BYTES / 8];
    char key[16];
    if (run.key_count == FEW_KEYS) a->table = TABLE_DEFAULT; /* which keeps no history */
    for (unsigned i = 0; i < run.writes; i++) {
        for (size_t k = 0; k < ARRAY_COUNT(value); k++) value[k] = rng_below(&run.rng, UINT64_MAX);
        snprintf(key, sizeof key, "k%04u", run.next_key++ % run.key_count);
        OK(data_put(a->s, a->table, K(key), bytes_of(value, run.value_bytes), &a->err));
    }
}

static void write_values(unsigned count, unsigned value_bytes)
{
    struct actor a = {0};
    run.writes = count;
    run.value_bytes = value_bytes;
    actor_run(&run.g, run.leader, &a, write_some);
    run.table = a.table;
}

static void write_bytes(uint64_t bytes) { write_values((unsigned)(bytes / VALUE_BYTES), VALUE_BYTES); }
static void run_for(unsigned seconds) { world_run(run.g.w, seconds * NS_PER_S); }

static uint64_t first_partition(void)
{
    struct gate_map map;
    gate_map(server(run.leader)->node->shards[0].gate, run.table, &map);
    return map.partitions[0].partition_id;
}

static void load_and_lose_a_follower(uint64_t seed, unsigned keys)
{
    memset(&run, 0, sizeof run);
    rng_init(&run.rng, seed);
    run.key_count = keys;
    run.g.w = world_new(seed);
    run.g.c = sim_cluster_new(
        run.g.w,
        &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1, .replace_after_ns = 60 * NS_PER_S});
    struct host_limits *limits = &run.g.c->base.limits;
    limits->keep_entries_bytes = KEPT_IN_LOG;
    limits->raft.tail_bytes_max = 32 << 10;
    run_for(5);
    assert_true(sim_cluster_ready(run.g.c));
    write_bytes((uint64_t)keys * VALUE_BYTES);
    run_for(10);
    run.leader = leader_of(&run.g, first_partition());
    run.follower = (run.leader + 1) % NODES;
    run.away = (run.leader + 2) % NODES;
    server_crash(server(run.away), SIM_KILL);
}

static uint64_t backlog_bytes(unsigned node) { return backlog_stats(host_of(&run.g, node)->backlog.files).bytes; }

static uint64_t received_bytes(void)
{
    struct mesh_peer_stats peer;
    uint64_t bytes = 0;
    for (size_t at = 0; mesh_each_peer(host_of(&run.g, run.away)->mesh, &at, &peer);) bytes += peer.received_bytes;
    return bytes;
}

struct outcome {
    uint64_t received_bytes, snapshots;
    bool is_sound; /* all replicas agree, and no backlog is left */
};

/* The node that was away has been started. */
static struct outcome end_run(void)
{
    char why[200] = "";
    run_for(10);
    struct outcome o = {received_bytes(), host_of(&run.g, run.away)->stats.snapshots_installed};
    if (server(run.leader)->node == NULL) server_start(server(run.leader));
    run_for(15);
    o.is_sound = sim_cluster_whole(run.g.c, why, sizeof why) && sim_cluster_agrees(run.g.c, stdout);
    for (unsigned node = 0; node < NODES; node++) o.is_sound = o.is_sound && backlog_bytes(node) == 0;
    printf("received %" PRIu64 " KiB in %" PRIu64 " snapshots, sound=%d %s\n", o.received_bytes >> 10, o.snapshots,
           o.is_sound, why);
    world_free(run.g.w);
    return o;
}

static struct outcome come_back(void)
{
    server_start(server(run.away));
    return end_run();
}

static bool got_only(struct outcome o, uint64_t missed_bytes)
{
    return o.is_sound && o.snapshots == 0 && o.received_bytes <= 2 * missed_bytes;
}

static void expect(bool (*good)(uint64_t seed), const char *planted_bug)
{
    assert_true(good(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught(planted_bug, good, 1));
#endif
}

static void test_what_was_missed_at_two_sizes(void **state)
{
    for (uint64_t missed = DATA_BYTES / 8; missed <= DATA_BYTES; missed *= 6) {
        struct log_stats log;
        load_and_lose_a_follower(1, KEYS);
        write_bytes(missed);
        run_for(200); /* longer than replace_after_ns */
        for (unsigned node = 0; node < NODES; node++) {
            if (node == run.away) continue;
            log_stats(host_of(&run.g, node)->log, &log);
            assert_true(log.needed_bytes < 2 * KEPT_IN_LOG); /* all that a start reads */
            assert_in_range(backlog_bytes(node), missed - 2 * KEPT_IN_LOG, missed + missed / 8);
        }
        assert_true(replica_has_voter_behind(replica_on(server(run.leader), first_partition())));
        assert_true(got_only(come_back(), missed));
    }
}

/* More of them fit in an append's bytes than a follower takes at once. */
static void test_tiny_entries(void **state)
{
    load_and_lose_a_follower(1, KEYS);
    write_values(3 * APPEND_ENTRIES_MAX, 1);
    struct outcome o = come_back();
    assert_true(o.is_sound && o.snapshots == 0);
}

static bool follower_sends_after_a_rest(uint64_t seed)
{
    load_and_lose_a_follower(seed, KEYS);
    write_bytes(DATA_BYTES / 4);
    run_for(100);
    server_crash(server(run.leader), SIM_KILL);
    return got_only(come_back(), DATA_BYTES / 4);
}

static void test_another_leader(void **state)
{
    expect(follower_sends_after_a_rest, "resting_followers_forget_the_absent");
}

static bool survives_power_losses(uint64_t seed)
{
    load_and_lose_a_follower(seed, KEYS);
    for (unsigned round = 0; round < 4; round++) {
        write_bytes(DATA_BYTES / 8);
        world_run(run.g.w, rng_below(&run.rng, 30 * NS_PER_MS) << 2 * round);
        server_crash(server(run.leader), SIM_POWER_LOSS);
        server_crash(server(run.follower), SIM_POWER_LOSS);
        server_start(server(run.leader));
        server_start(server(run.follower));
        run_for(10);
    }
    return got_only(come_back(), DATA_BYTES / 2);
}

static void test_restarts(void **state)
{
    expect(survives_power_losses, "backlog_lost_at_restart");
#ifdef CAIRN_MUTATIONS
    assert_true(caught("backlog_not_synced", survives_power_losses, 1));
#endif
}

/* What is left of the partition is smaller than its log, but the node needs the log for the child too. */
static bool passes_a_split(uint64_t seed)
{
    load_and_lose_a_follower(seed, KEYS);
    write_bytes(DATA_BYTES / 4);
    for (unsigned i = 0; !split_or_ask(server(run.leader), run.table, K("k0008")); i++) {
        assert_in_range(i, 0, 100);
        run_for(1);
    }
    run.key_count = 16;
    write_bytes(DATA_BYTES / 4);
    return got_only(come_back(), DATA_BYTES / 2);
}

static void test_a_split(void **state) { expect(passes_a_split, "split_log_weighed_alone"); }

static bool few_hot_keys_are_copied(uint64_t seed)
{
    uint64_t most_bytes = 0;
    load_and_lose_a_follower(seed, FEW_KEYS);
    run_for(700); /* the snapshot by which it joined holds the log for a while */
    for (unsigned i = 0; i < 16; i++) {
        write_bytes(DATA_BYTES / 16);
        most_bytes = MAX(most_bytes, backlog_bytes(run.leader));
    }
    struct outcome o = come_back();
    return o.is_sound && o.snapshots != 0 && most_bytes < DATA_BYTES / 2;
}

static void test_a_snapshot_is_smaller(void **state) { expect(few_hot_keys_are_copied, "backlog_outgrows_the_data"); }

static bool gives_way_to_a_filling_disk(uint64_t seed)
{
    load_and_lose_a_follower(seed, KEYS);
    write_bytes(DATA_BYTES / 2);
    run_for(5);
    struct sim_node *machine = server(run.leader)->machine;
    uint64_t used = sim_disk_used(machine), kept = backlog_bytes(run.leader);
    sim_disk_options(machine)->capacity_bytes = used + 3 * host_of(&run.g, run.leader)->options.disk->reserve_bytes;
    run_for(10);
    printf("the backlog had %" PRIu64 " KiB, and has %" PRIu64 "; the disk %" PRIu64 " and %" PRIu64 "\n", kept >> 10,
           backlog_bytes(run.leader) >> 10, used >> 10, sim_disk_used(machine) >> 10);
    bool has_gone = kept > DATA_BYTES / 4 && backlog_bytes(run.leader) == 0 && sim_disk_used(machine) < used - kept / 2;
    return come_back().is_sound && has_gone;
}

static void test_a_filling_disk(void **state) { expect(gives_way_to_a_filling_disk, "backlog_fills_the_disk"); }

static void test_damage_costs_a_snapshot(void **state)
{
    char path[200];
    uint64_t offset;
    load_and_lose_a_follower(1, KEYS);
    write_bytes(DATA_BYTES / 2);
    run_for(5);
    for (unsigned i = 0; i < 4; i++)
        assert_true(sim_disk_corrupt_one(server(run.leader)->machine, "backlog", path, sizeof path, &offset));
    struct outcome o = come_back();
    assert_true(o.is_sound && o.snapshots != 0);
}

/* The returning replica is kept from applying for a second. */
static bool log_waits_for_apply(uint64_t seed)
{
    struct log_stats log;
    load_and_lose_a_follower(seed, KEYS);
    write_bytes(DATA_BYTES / 4 * 3);
    for (unsigned node = 0; node < NODES; node++)
        if (node != run.away) host_of(&run.g, node)->limits.raft.inflight_bytes_max = 256 << 10;
    uint64_t partition = first_partition();
    server_start(server(run.away));
    while (server(run.away)->node == NULL || replica_on(server(run.away), partition) == NULL)
        world_run(run.g.w, NS_PER_MS / 10);
    struct replica *r = replica_on(server(run.away), partition);
    r->installing = true;
    world_run(run.g.w, 1900 * NS_PER_MS);
    log_stats(r->host->log, &log);
    r->installing = false;
    printf("its log has %" PRIu64 " KiB\n", log.needed_bytes >> 10);
    return got_only(end_run(), DATA_BYTES / 4 * 3) && log.needed_bytes > KEPT_IN_LOG &&
           log.needed_bytes < DATA_BYTES / 4;
}

static void test_entries_come_no_faster_than_they_are_applied(void **state)
{
    expect(log_waits_for_apply, "acknowledged_faster_than_applied");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_was_missed_at_two_sizes),
                                       cmocka_unit_test(test_tiny_entries),
                                       cmocka_unit_test(test_another_leader),
                                       cmocka_unit_test(test_restarts),
                                       cmocka_unit_test(test_a_split),
                                       cmocka_unit_test(test_a_snapshot_is_smaller),
                                       cmocka_unit_test(test_a_filling_disk),
                                       cmocka_unit_test(test_damage_costs_a_snapshot),
                                       cmocka_unit_test(test_entries_come_no_faster_than_they_are_applied)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
