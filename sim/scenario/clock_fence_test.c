/* clock_fence_test.c - a node whose clock is off neither leads nor coordinates, destroys nothing, and comes back by itself.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

enum { PARTITIONS = 3, DAY_MS = 24 * 3600 * 1000 };

static bool is_fenced(struct desk *d, unsigned node) { return d->g.c->servers[node].node->shards[0].clock.fenced; }
static void jump(struct desk *d, unsigned node, int64_t ms) { world_clock_jump(d->g.c->servers[node].machine, ms); }

/* Of meta and the default table. */
static unsigned led_by(struct desk *d, unsigned node)
{
    unsigned n = 0;
    for (uint64_t id = 1; id <= 1 + PARTITIONS; id++) n += replica_leads(host_replica(host_of(&d->g, node), id));
    return n;
}

/* False: keys that had an hour to live are gone. */
static bool one_clock_jumps(uint64_t seed)
{
    static struct desk d;
    const unsigned off = seed % NODES, other = (off + 1) % NODES;
    const int64_t step_ms = seed % 2 != 0 ? DAY_MS : -DAY_MS;
    desk_init(&d, seed, PARTITIONS);
    desk_expect(&d, off, "TABLE CREATE m replication multi db 1", "OK");
    desk_expect(&d, off, "TABLE CREATE p replication multi conflicts paxos db 2", "OK");
    desk_run(&d, 10);
    desk_expect(&d, off, "SET a 1 EX 3600\r\nSET b 1 EX 3600", "OK");
    desk_expect(&d, off, "SET c 1 EX 3600", "OK"); /* one in each partition */
    assert_int_not_equal(led_by(&d, off), 0);

    jump(&d, off, step_ms);
    if (seed > 2 * NODES) { /* it starts with that clock */
        server_crash(&d.g.c->servers[off], SIM_KILL);
        server_restart_later(&d.g.c->servers[off], NS_PER_S);
        desk_run(&d, 4);
    }
    desk_run(&d, 4);
    for (unsigned i = 0; i < 300; i++) { /* well beyond the probation */
        assert_true(is_fenced(&d, off) && !is_fenced(&d, other));
        assert_int_equal(led_by(&d, off), 0);
        world_run(d.g.w, 100 * NS_PER_MS);
    }
    desk_expect(&d, off, "SET forwarded 1", "OK");
    desk_expect(&d, off, "SELECT 1\r\nSET k 1", "UNAVAILABLE not executed: " CLOCK_FENCED_TEXT);
    desk_expect(&d, off, "SELECT 2\r\nGET k", "UNAVAILABLE not executed: " CLOCK_FENCED_TEXT);
    desk_expect(&d, other, "SELECT 1\r\nAT all SET k 2", "OK"); /* it is a replica as before */

    /* It still votes, and the loss of a witness does not lift the fence. */
    struct sim_server *third = &d.g.c->servers[(off + 2) % NODES];
    server_crash(third, SIM_KILL);
    desk_run(&d, 15);
    assert_true(is_fenced(&d, off));
    assert_int_equal(led_by(&d, other), 1 + PARTITIONS);
    server_restart_later(third, NS_PER_MS);

    jump(&d, off, -step_ms);
    desk_run(&d, 15);
    assert_false(is_fenced(&d, off));
    assert_int_not_equal(led_by(&d, off), 0);
    desk_expect(&d, off, "SET k 1 NX", "OK");
    bool kept = strcmp(console_ask(&d.at[off], "SELECT 0\r\nEXISTS a b c", 2), "3") == 0;
    rig_deinit(&d.g);
    return kept;
}

static void test_one_clock_jumps(void **state)
{
    for (uint64_t seed = 1; seed <= 4 * NODES; seed++) assert_true(one_clock_jumps(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("clock_step_trusted", one_clock_jumps, 1));
    assert_true(caught("clock_step_trusted", one_clock_jumps, 1 + 2 * NODES));
#endif
}

/* Whatever the clocks do, the cluster serves and is never fenced as a whole; once they agree no node is, and their time counts. */
static void test_all_clocks_jump(void **state)
{
    static struct desk d;
    struct rng rng;
    rng_init(&rng, 1);
    desk_init(&d, 1, PARTITIONS);
    desk_expect(&d, 0, "SET a 1 EX 3600", "OK");
    for (unsigned round = 0; round <= 30; round++) {
        for (unsigned i = 0; i < NODES; i++) {
            int64_t error_ms = round < 30 ? 2000 * (int64_t)rng_below(&rng, 3) : DAY_MS;
            jump(&d, i, error_ms - world_clock_error_ms(d.g.c->servers[i].machine));
            world_run(d.g.w, rng_below(&rng, NS_PER_S));
        }
        desk_run(&d, 5);
        assert_in_range(is_fenced(&d, 0) + is_fenced(&d, 1) + is_fenced(&d, 2), 0, round < 30 ? NODES - 1 : 0);
        desk_expect(&d, round % NODES, "SET b 1", "OK");
    }
    desk_run(&d, 10);
    desk_expect(&d, 0, "EXISTS a", "0");
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_one_clock_jumps), cmocka_unit_test(test_all_clocks_jump)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
