/* sweep_test.c - expired keys are removed from a partition that no client uses.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

enum { PARTITION = 2, KEYS = 1000 };

static void wake(void *replica) { host_wake(replica); }

/* One look covers a few hundred slots. An idle replica frees its buffers after each turn, but must keep its place. */
static void test_goes_on_where_it_was(void **state)
{
    static struct desk d;
    char command[40];
    desk_init(&d, 1, 1);
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(command, sizeof command, "SET key%u 1", i);
        desk_expect(&d, 0, command, "OK");
    }
    assert_true(key_slot(BYTES_LIT("a")) > SLOTS * 9 / 10);
    desk_expect(&d, 0, "SET a 1 EX 5", "OK");
    struct sim_server *leader = &d.g.c->servers[leader_of(&d.g, PARTITION)];
    struct replica *r = replica_on(leader, PARTITION);
    assert_int_equal(r->counters.expires, 1);
    for (unsigned i = 0; i < 40; i++) {
        world_call(world_loop(leader->machine, 0), wake, r); /* as when rows have been read from disk for a look */
        desk_run(&d, 1);
    }
    assert_int_equal(r->counters.expires, 0);
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_goes_on_where_it_was)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
