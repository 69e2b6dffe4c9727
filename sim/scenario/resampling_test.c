/* resampling_test.c - a table under a stream of updates is seldom sampled, and its statistics still catch up.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"

static void test_a_stream_of_updates_puts_the_sample_off(void **state)
{
    static const char null_share[] = "SELECT null_frac FROM pg_stats WHERE tablename = 't' AND attname = 'n'";
    static struct console sql;
    struct rig rig = {.w = world_new(1)};
    rig.c = sim_cluster_new(rig.w, &(struct sim_cluster_options){.nodes = 1, .shards = 1, .partitions = 1});
    console_init(&sql, rig.w, "10.9.0.1", sim_cluster_addresses(rig.c)[0]);
    sql.database = "cairn";
    world_run(rig.w, 8 * NS_PER_S);
    console_ask(&sql, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 600), 0", 1);
    world_run(rig.w, 5 * NS_PER_S);
    for (unsigned i = 0; i < 10; i++) {
        if (i == 5) assert_string_equal(console_ask(&sql, "ALTER TABLE t ADD added int", 1), "ALTER TABLE");
        assert_string_equal(console_ask(&sql, "UPDATE t SET n = NULL", 1), "UPDATE 600");
        world_run(rig.w, 500 * NS_PER_MS);
    }
    world_run(rig.w, 10 * NS_PER_S);
    assert_string_equal(console_ask(&sql, null_share, 1), "0");
    world_run(rig.w, 120 * NS_PER_S);
    assert_string_equal(console_ask(&sql, null_share, 1), "1");
    assert_string_equal(console_ask(&sql, "SELECT count(*) FROM pg_stats WHERE attname = 'added'", 1), "1");

    /* One statement is no stream. */
    assert_string_equal(console_ask(&sql, "UPDATE t SET n = 1", 1), "UPDATE 600");
    world_run(rig.w, 5 * NS_PER_S);
    assert_string_equal(console_ask(&sql, null_share, 1), "0");
    rig_deinit(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_stream_of_updates_puts_the_sample_off)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
