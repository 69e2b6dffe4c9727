/* repair_rate_test.c - a lost replica is copied although the stores' paces allow no copying.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"

enum { NODES = 4, ROWS = 1000 };

static bool has_rows(struct rig *g, unsigned node)
{
    struct replica *r;
    for (size_t at = 0; host_each_replica(host_of(g, node), &at, &r);)
        if (r->counters.keys >= ROWS) return true;
    return false;
}

static void test_a_repair_does_not_wait_for_the_pace(void **state)
{
    static struct console sql;
    struct rig g = {.w = world_new(1)};
    g.c = sim_cluster_new(g.w, &(struct sim_cluster_options){
                                   .nodes = NODES, .shards = 1, .partitions = 1, .replace_after_ns = 3 * NS_PER_S});
    console_init(&sql, g.w, "client", sim_cluster_addresses(g.c)[0]);
    sql.database = "cairn";
    world_run(g.w, 8 * NS_PER_S);
    assert_string_equal(console_ask(&sql, "CREATE TABLE t (data text)", 1), "CREATE TABLE");
    for (unsigned i = 0; i < ROWS / 5; i++) /* a log so long that a snapshot is sent instead */
        assert_string_equal(
            console_ask(&sql,
                        "INSERT INTO t SELECT (SELECT string_agg(encode(sha512(random()::text::bytea), 'base64'), '') "
                        "FROM generate_series(n, n + 11)) FROM generate_series(1, 5) n",
                        1),
            "INSERT 0 5");
    world_run(g.w, 15 * NS_PER_S);
    unsigned lost = NODES, spare = NODES;
    for (unsigned i = 0; i < NODES; i++) {
        *(has_rows(&g, i) ? &lost : &spare) = i;
        host_of(&g, i)->copies.out.credit = host_of(&g, i)->copies.in.credit = INT64_MIN / 2;
    }
    assert_true(lost != NODES && spare != NODES);
    server_crash(&g.c->servers[lost], SIM_KILL);
    world_run(g.w, 30 * NS_PER_S);
    assert_true(has_rows(&g, spare));
    uint64_t copied_bytes = 0;
    for (unsigned i = 0; i < NODES; i++) copied_bytes += i != lost ? host_of(&g, i)->stats.copied_bytes : 0;
    assert_true(copied_bytes >= ROWS * 1000);
    rig_deinit(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_repair_does_not_wait_for_the_pace)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
