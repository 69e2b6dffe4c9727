/* drop_test.c - a table that a client of any node has chosen is dropped only by force.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/console.h"
#include "sim/rig_test_util.h"

static bool says(struct console *c, const char *command, const char *expected)
{
    const char *reply = console_ask(c, command, 1);
    if (strstr(reply, expected) == NULL) print_message("%s: %s\n", command, reply);
    return strstr(reply, expected) != NULL;
}

static bool guards(uint64_t seed)
{
    struct rig g;
    struct console admin, near, far;
    rig_init_with(&g, seed, NS_PER_S, 100, 2, 1);
    console_init(&admin, g.w, "dropper", g.c->addresses[0]);
    console_init(&near, g.w, "near", g.c->addresses[0]);
    console_init(&far, g.w, "far", g.c->addresses[2]);
    world_run(g.w, NS_PER_S);
    bool good = says(&admin, "TABLE CREATE a", "OK") && says(&admin, "TABLE USE a", "OK") &&
                says(&near, "TABLE USE a", "OK") && says(&far, "TABLE USE a", "OK");

    /* A node that stalls gets the question several times, and counts once. */
    world_pause(g.c->servers[2].machine, NS_PER_S);
    good = good && says(&admin, "TABLE DROP a", "in use by 2 connections") && says(&far, "SET k v", "OK") &&
           says(&admin, "TABLE DROP a FORCE", "OK");

    /* Users of the former table, the connection that asks, and a node that is gone prevent nothing. */
    good = good && says(&admin, "TABLE CREATE a", "OK") && says(&admin, "TABLE USE a", "OK") &&
           says(&far, "TABLE USE a", "OK");
    world_pause(g.c->servers[2].machine, 10 * NS_PER_S);
    good = good && says(&admin, "TABLE DROP a", "OK") && says(&admin, "TABLE DROP a", "there is no table");
    rig_deinit(&g);
    return good;
}

static void test_guards(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) assert_true(guards(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("drop_asks_one_node", guards, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_guards)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
