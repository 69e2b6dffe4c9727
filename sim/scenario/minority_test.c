/* minority_test.c - on a node without a majority, a client can still choose a table that promises answers there.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_choosing_a_table)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
