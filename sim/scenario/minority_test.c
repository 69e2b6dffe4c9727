/* minority_test.c - on a node without a majority, a client can still choose a table that promises answers there.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"
#include "sim/world/net.h"

static void test_choosing_a_table(void **state)
{
    static struct desk d;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "TABLE CREATE bank", "OK");
    desk_expect(&d, 0, "TABLE CREATE web consistency available", "OK");
    desk_expect(&d, 0, "TABLE USE web", "OK");
    desk_expect(&d, 0, "SET color blue", "OK");
    desk_run(&d, 5);
    server_crash(&d.g.c->servers[0], SIM_KILL);
    server_crash(&d.g.c->servers[1], SIM_KILL);
    desk_run(&d, 3);
    desk_expect(&d, 2, "TABLE USE bank", "UNAVAILABLE");
    desk_expect(&d, 2, "TABLE USE web", "OK");
    desk_expect(&d, 2, "GET color", "blue");
    rig_deinit(&d.g);
}

/* For all that it knows, the others have given it up and gone on without its last writes. */
static void test_a_node_that_starts_alone_serves_no_weak_reads(void **state)
{
    static struct desk d;
    static struct console later;
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "SET color blue", "OK");
    desk_run(&d, 5);
    struct sim_server *servers = d.g.c->servers;
    for (unsigned i = 0; i < 2; i++) net_cut_both(servers[i].machine, servers[2].machine);
    desk_run(&d, 3);
    desk_expect(&d, 2, "AT eventual GET color", "blue");
    server_crash(&servers[2], SIM_KILL);
    server_restart_later(&servers[2], NS_PER_MS);
    desk_run(&d, 5);
    console_init(&later, d.g.w, "later", servers[2].address);
    desk_run(&d, 1);
    assert_memory_equal(console_ask(&later, "AT eventual GET color", 1), "UNAVAILABLE", strlen("UNAVAILABLE"));
    assert_memory_equal(console_ask(&later, "AT available GET color", 1), "UNAVAILABLE", strlen("UNAVAILABLE"));
    for (unsigned i = 0; i < 2; i++) net_heal_both(servers[i].machine, servers[2].machine);
    desk_run(&d, 10);
    for (unsigned i = 0; i < 2; i++) net_cut_both(servers[i].machine, servers[2].machine);
    assert_string_equal(console_ask(&later, "AT eventual GET color", 1), "blue");
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_choosing_a_table),
                                       cmocka_unit_test(test_a_node_that_starts_alone_serves_no_weak_reads)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
