/* drop_test.c - a table that a client of any node has chosen is dropped only by force; a drop names the nodes that it has not reached.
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

static void cut_off(struct rig *g, unsigned node, bool cut)
{
    for (unsigned i = 0; i < g->c->count; i++) {
        if (i != node) (cut ? net_cut_both : net_heal_both)(g->c->servers[i].machine, g->c->servers[node].machine);
    }
}

/* After a plain OK a node refuses the table, also if it is cut off at that very moment. */
static bool is_final(uint64_t seed)
{
    struct rig g;
    struct console admin, far;
    rig_init_with(&g, seed, NS_PER_S, 100, 2, 1);
    unsigned meta = leader_of(&g, PARTITION_META), other = (meta + 1) % 3;
    struct sim_node *machine = g.c->servers[other].machine;
    console_init(&admin, g.w, "dropper", g.c->addresses[meta]);
    console_init(&far, g.w, "far", g.c->addresses[other]);
    world_run(g.w, NS_PER_S);
    const char *create = "TABLE CREATE a REPLICATION multi CONSISTENCY one PARTITIONS 1";
    assert_true(says(&admin, create, "OK") && says(&far, "TABLE USE a", "OK") && says(&far, "SET k v", "OK"));
    assert_string_equal(console_ask(&admin, "TABLE DROP a FORCE", 1), "OK");
    cut_off(&g, other, true);
    bool good = says(&far, "SET k v", "dropped");
    cut_off(&g, other, false);

    /* One that was cut off before goes on, and is named. */
    char named[40];
    snprintf(named, sizeof named, "OK, but not confirmed by node %u:", (unsigned)g.c->servers[other].node_id);
    world_run(g.w, 3 * NS_PER_S);
    assert_true(says(&admin, create, "OK") && says(&far, "TABLE USE a", "OK") && says(&far, "SET k v", "OK"));
    cut_off(&g, other, true);
    good = good && says(&admin, "TABLE DROP a FORCE", named) && says(&far, "SET k v", "OK");
    cut_off(&g, other, false);
    world_run(g.w, 5 * NS_PER_S);
    good = good && says(&far, "SET k v", "dropped");

    /* So is one that could forget the drop in a crash. */
    assert_true(says(&admin, create, "OK"));
    sim_disk_stall(machine, 5 * NS_PER_S);
    good = good && says(&admin, "TABLE DROP a FORCE", named);
    rig_deinit(&g);
    return good;
}

static void test_is_final(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) assert_true(is_final(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("drop_confirmed_unseen", is_final, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_guards), cmocka_unit_test(test_is_final)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
