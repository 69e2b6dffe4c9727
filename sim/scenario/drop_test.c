/* drop_test.c - a table that a client of any node has chosen is dropped only by force; a drop names the nodes that it has not reached, and
 * leaves no rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"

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

static bool has_rows(struct host *h, uint32_t rows)
{
    struct buf lo = {0}, hi = {0};
    buf_put_be32(&lo, rows);
    buf_put_be32(&hi, rows + 1);
    struct engine_iter *it = engine_iter_new(h->engine, NULL, buf_view(&lo), buf_view(&hi), ENGINE_DISK);
    engine_iter_first(it);
    bool found = engine_iter_valid(it);
    engine_iter_free(it);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return found;
}

/* A node has applied a split that its catalog does not record, and is down when the table is dropped. It starts by the catalog that
 * it had, and hears of the drop before it has opened the split's child: so no replica has the child's rows. */
static bool leaves_no_rows(uint64_t seed)
{
    struct rig g;
    struct console admin;
    struct catalog_partition parent;
    rig_init(&g, seed, NS_PER_S, 100);
    unsigned meta = leader_of(&g, PARTITION_META);
    console_init(&admin, g.w, "dropper", g.c->addresses[meta]);
    world_run(g.w, NS_PER_S);
    assert_true(says(&admin, "TABLE CREATE a PARTITIONS 1", "OK") && says(&admin, "TABLE USE a", "OK"));
    assert_true(key_slot(BYTES_LIT("a")) >= SLOTS / 2 && says(&admin, "SET a v", "OK"));
    uint32_t rows = catalog_table_named(cluster_catalog(g.c), PROJECT_DEFAULT, BYTES_LIT("a"))->rows;
    assert_true(catalog_partition_of(cluster_catalog(g.c), rows, &(struct point){0}, &parent));
    world_run(g.w, 2 * NS_PER_S);
    unsigned node = (meta + 1) % 3 != leader_of(&g, parent.id) ? (meta + 1) % 3 : (meta + 2) % 3;
    struct sim_server *s = &g.c->servers[node];

    assert_true(admin_split_at(g.c, parent.id, SLOTS / 2));
    for (unsigned i = 0; i < 100000 && replica_on(s, parent.id + 1) == NULL; i++) world_run(g.w, NS_PER_MS / 10);
    cut_off(&g, node, true);
    host_of(&g, node)->flush.is_wanted = true;
    world_run(g.w, NS_PER_S);
    assert_true(replica_on(s, parent.id + 1) != NULL && !catalog_has(s->node->shards[0].saved, parent.id + 1));
    server_crash(s, SIM_POWER_LOSS);
    cut_off(&g, node, false);
    assert_true(says(&admin, "TABLE DROP a FORCE", "OK"));

    server_restart_later(s, NS_PER_MS);
    for (unsigned i = 0; i < 100000 && (s->node == NULL || !s->node->shards[0].opened); i++)
        world_run(g.w, NS_PER_MS / 10);
    struct shard *shard = &s->node->shards[0];
    shard->opened = false; /* it asks for no further replica, as if the parent took long to open */
    for (unsigned i = 0; i < 10000 && catalog_has(shard->saved, parent.id); i++) world_run(g.w, NS_PER_MS);
    assert_true(!catalog_has(shard->saved, parent.id) && replica_on(s, parent.id + 1) == NULL);
    assert_true(has_rows(host_of(&g, node), rows));
    shard->opened = true;
    world_run(g.w, 5 * NS_PER_S);
    bool good = !has_rows(host_of(&g, node), rows);
    rig_deinit(&g);
    return good;
}

static void test_leaves_no_rows(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) assert_true(leaves_no_rows(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("dropped_rows_swept_once", leaves_no_rows, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_guards), cmocka_unit_test(test_is_final),
                                       cmocka_unit_test(test_leaves_no_rows)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
