/* size_test.c - partitions are split by their bytes, where these are halved, and merged only when they have few.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

enum { BOUND = 64 << 10, VALUE = 200, FLUSH_S = 70 };

static void begin(struct desk *d, uint64_t seed, const char *options)
{
    char command[100];
    struct sim_cluster_options cluster = {
        .partitions = 1, .split_keys = 1000000, .split_bytes = BOUND, .merge_after_ns = 2 * NS_PER_S};
    desk_init_with(d, seed, cluster);
    snprintf(command, sizeof command, "TABLE CREATE t %s\r\nTABLE USE t", options);
    desk_expect(d, 0, command, "OK");
}

/* Sends `before`, a number, `behind` and, if wanted, a value that does not compress; for so many numbers. */
static void repeat(struct desk *d, const char *before, const char *behind, bool with_value, unsigned count)
{
    char command[300];
    for (unsigned i = 0; i < count; i++) {
        int n = snprintf(command, sizeof command, "%s%04u%s ", before, i, behind);
        for (int k = 0; with_value && k < VALUE; k++) command[n++] = (char)('a' + rng_below(world_rng(d->g.w), 26));
        command[n] = 0;
        const char *reply = console_ask(&d->at[0], command, 1);
        if (strcmp(reply, "OK") != 0 && (reply[0] < '0' || reply[0] > '9')) fail_msg("%s: %s", command, reply);
    }
}

/* Has each partition so many bytes, and do the borders stay? */
static bool rests_within(struct desk *d, uint64_t least, uint64_t most)
{
    struct catalog_partition p;
    desk_run(d, FLUSH_S);
    uint64_t ids = cluster_catalog(d->g.c)->next_partition;
    size_t count = desk_partitions(d, "t");
    desk_run(d, FLUSH_S);
    bool good = cluster_catalog(d->g.c)->next_partition == ids && desk_partitions(d, "t") == count;
    for (struct catalog_at at = {0};
         good && catalog_each_of(cluster_catalog(d->g.c), desk_table(d, "t")->rows, &at, &p);) {
        uint64_t bytes = host_replica(host_of(&d->g, leader_of(&d->g, p.id)), p.id)->bytes;
        good = bytes >= least && bytes <= most;
        if (!good)
            print_message("partition %llu has %llu bytes\n", (unsigned long long)p.id, (unsigned long long)bytes);
    }
    return good;
}

/* Few keys with many bytes, which all begin alike. */
static bool grows_and_shrinks(uint64_t seed, const char *options)
{
    struct desk d;
    begin(&d, seed, options);
    repeat(&d, "SET customer/2026/", ":x", true, 700);
    bool good = rests_within(&d, BOUND * 2 / 5, BOUND) && desk_partitions(&d, "t") == 4;
    desk_expect(&d, 0, "DBSIZE", "700");
    repeat(&d, "DEL customer/2026/", ":x", false, 700);
    good = good && rests_within(&d, 0, BOUND / 2) && desk_partitions(&d, "t") == 1;
    rig_deinit(&d.g);
    return good;
}

static bool hashed(uint64_t seed) { return grows_and_shrinks(seed, "PARTITIONS 1"); }

static void test_halved_and_merged_again(void **state)
{
    assert_true(hashed(1));
    assert_true(grows_and_shrinks(2, "PARTITIONING range"));
    assert_true(grows_and_shrinks(3, "TOGETHER until::"));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("merge_ignores_bytes", hashed, 1));
#endif
}

/* By its keys it would never be split. */
static void test_round_robin_stream(void **state)
{
    struct desk d;
    begin(&d, 4, "PARTITIONING round-robin PARTITIONS 1");
    repeat(&d, "XADD s * f", "", true, 700);
    assert_true(rests_within(&d, BOUND / 4, BOUND));
    desk_expect(&d, 0, "XLEN s", "700");
    rig_deinit(&d.g);
}

/* A hash of three times the bound, among a few small keys. */
static bool large_key_is_left_alone(uint64_t seed)
{
    struct desk d;
    begin(&d, seed, seed % 2 != 0 ? "PARTITIONS 1" : "PARTITIONING range");
    repeat(&d, "HSET large f", "", true, 800);
    repeat(&d, "SET small", "", true, 20);
    bool good = rests_within(&d, BOUND, UINT64_MAX) && desk_partitions(&d, "t") == 1;
    repeat(&d, "SET small", "", true, 200); /* now they are worth a partition */
    good = good && rests_within(&d, BOUND / 4, UINT64_MAX) && desk_partitions(&d, "t") > 1;
    rig_deinit(&d.g);
    return good;
}

static void test_large_key(void **state)
{
    for (uint64_t seed = 5; seed <= 6; seed++) assert_true(large_key_is_left_alone(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("split_off_anything", large_key_is_left_alone, 5));
#endif
}

/* The engine frees what was deleted when it compacts, which may be after the partition's last write. */
static void test_idle_partition_is_measured_again(void **state)
{
    struct desk d;
    struct catalog_partition p;
    begin(&d, 7, "PARTITIONS 1");
    desk_run(&d, 2 * FLUSH_S);
    assert_true(catalog_partition_of(cluster_catalog(d.g.c), desk_table(&d, "t")->rows, &(struct point){0}, &p));
    struct replica *r = host_replica(host_of(&d.g, leader_of(&d.g, p.id)), p.id);
    r->bytes = BOUND / 2;
    world_enter(d.g.c->servers[leader_of(&d.g, p.id)].machine);
    host_note_unflushed(r); /* as after the flush that measured it */
    world_leave(d.g.w);
    desk_expect(&d, 1, "SET of-another-table v", "OK");
    desk_run(&d, FLUSH_S);
    assert_int_equal(r->bytes, 0);
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_halved_and_merged_again),
                                       cmocka_unit_test(test_round_robin_stream), cmocka_unit_test(test_large_key),
                                       cmocka_unit_test(test_idle_partition_is_measured_again)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
