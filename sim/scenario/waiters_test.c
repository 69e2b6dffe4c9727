/* waiters_test.c - clients that wait for a list are served in the order of their arrival, whichever nodes they are connected to, also
 * after its leader is lost; and a cache evicts the keys that were not read.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

enum { WAITERS = 6 };

static unsigned leader_of_default(struct desk *d)
{
    struct catalog_partition p;
    assert_true(catalog_partition_of(cluster_catalog(d->g.c), desk_table(d, "default")->rows, &(struct point){0}, &p));
    return leader_of(&d->g, p.id);
}

static bool serves_in_order(uint64_t seed)
{
    static const char *const hosts[WAITERS] = {"w0", "w1", "w2", "w3", "w4", "w5"};
    struct console waiters[WAITERS];
    struct desk d;
    bool in_order = true;
    desk_init(&d, seed, 1);
    desk_expect(&d, 0, "SET k 1", "OK");
    unsigned leader = leader_of_default(&d), pusher = (leader + 1) % NODES;
    for (unsigned i = 0; i < WAITERS; i++) {
        console_init(&waiters[i], d.g.w, hosts[i], d.g.c->servers[(leader + 1 + i % 2) % NODES].address);
        desk_run(&d, 1);
        console_send(&waiters[i], i % 3 == 0 ? "BLPOP other jobs 0" : "BLPOP jobs 0", 1);
    }
    desk_run(&d, 1);
    desk_expect(&d, pusher, "RPUSH other first", "1");
    in_order = strcmp(console_wait(&waiters[0]), "other first") == 0;
    world_crash(d.g.c->servers[leader].machine, SIM_KILL);
    desk_run(&d, 10);
    for (unsigned i = 1; i < WAITERS && in_order; i++) {
        desk_expect(&d, pusher, "RPUSH jobs job", "1");
        in_order = strcmp(console_wait(&waiters[i]), "jobs job") == 0;
    }
    world_free(d.g.w);
    return in_order;
}

static void test_waiters_are_served_in_order(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(serves_in_order(seed));
}

static unsigned on_keys(struct desk *d, const char *command, unsigned first, unsigned end)
{
    unsigned ones = 0;
    for (unsigned i = first; i < end; i++) {
        char line[64];
        snprintf(line, sizeof line, "%s k%u", command, i);
        ones += strcmp(console_ask(&d->at[i % NODES], line, 1), "1") == 0;
    }
    return ones;
}

static void test_a_cache_keeps_what_is_read(void **state)
{
    struct desk d;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "TABLE ALTER default KEYS-MAX 300 EVICTION allkeys-lru", "OK");
    assert_int_equal(on_keys(&d, "INCR", 0, 250), 250);
    desk_run(&d, 2);
    assert_int_equal(on_keys(&d, "GET", 0, 50), 50);
    desk_run(&d, 2);
    assert_int_equal(on_keys(&d, "INCR", 250, 400), 150);
    desk_run(&d, 5);
    desk_expect(&d, 1, "DBSIZE", "300");
    assert_int_equal(on_keys(&d, "EXISTS", 0, 50) + on_keys(&d, "EXISTS", 250, 400), 200);
    world_free(d.g.w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_waiters_are_served_in_order),
                                       cmocka_unit_test(test_a_cache_keeps_what_is_read)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
