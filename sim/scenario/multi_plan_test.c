/* multi_plan_test.c - what happens to a multi table without an operator: replicas of a silent node are replaced, and it grows.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "base/mutation.h"
#include "model/catalog/catalog_set.h"
#include "node/node_internal.h"
#include "sim/cluster_internal.h"
#include "sim/workload/console.h"
#include "sim/world/net.h"
#include "table/replica_sets.h"

enum { NODES = 5 };

struct rig {
    struct world *w;
    struct sim_cluster *c;
    struct console at[NODES];
    unsigned a, b, third; /* the servers that had the replicas at first */
};

static void run(struct rig *g, unsigned seconds) { world_run(g->w, seconds * NS_PER_S); }

static bool answers(struct rig *g, unsigned server, const char *command, const char *begins)
{
    return strncmp(console_ask(&g->at[server], command, 1), begins, strlen(begins)) == 0;
}

static void expect(struct rig *g, unsigned server, const char *command, const char *begins)
{
    if (!answers(g, server, command, begins)) fail_msg("%s: '%s', not '%s'", command, g->at[server].replies[0], begins);
}

static struct catalog_set first_set(struct rig *g)
{
    const struct catalog *c = cluster_catalog(g->c);
    struct catalog_partition p;
    struct catalog_set set;
    assert_true(
        catalog_each_of(c, catalog_table_named(c, PROJECT_DEFAULT, BYTES_LIT("m"))->rows, &(struct catalog_at){0}, &p));
    assert_true(catalog_set_of(c, &p, &set));
    return set;
}

static unsigned server_of(struct rig *g, unsigned replica)
{
    const struct catalog_set set = first_set(g);
    unsigned i = 0;
    while (g->c->servers[i].node_id != store_addr_node(set.replicas[replica].replicas[0].store)) i++;
    return i;
}

static void rig_init(struct rig *g, uint64_t seed, const char *conflicts, struct sim_cluster_options options)
{
    static const char *const hosts[NODES] = {"c1", "c2", "c3", "c4", "c5"};
    char create[100];
    options.nodes = NODES;
    options.shards = options.partitions = 1;
    options.compare_ns = NS_PER_S;
    options.replace_after_ns = 3 * NS_PER_S;
    g->w = world_new(seed);
    g->c = sim_cluster_new(g->w, &options);
    for (unsigned i = 0; i < NODES; i++) console_init(&g->at[i], g->w, hosts[i], g->c->servers[i].address);
    run(g, 15);
    snprintf(create, sizeof create, "TABLE CREATE m replication multi replicas 3 conflicts %s", conflicts);
    expect(g, 0, create, "OK");
    run(g, 5);
    for (unsigned i = 0; i < NODES; i++) expect(g, i, "TABLE USE m", "OK");
    g->a = server_of(g, 0);
    g->b = server_of(g, 1);
    g->third = server_of(g, 2);
}

static void rig_deinit(struct rig *g)
{
    if (sim_cluster_finding(g->c) != NULL) fail_msg("%s", sim_cluster_finding(g->c));
    sim_cluster_free(g->c);
    world_free(g->w);
}

static void set_links(struct rig *g, unsigned server, void (*set)(struct sim_node *a, struct sim_node *b))
{
    for (unsigned i = 0; i < NODES; i++)
        if (i != server) set(g->c->servers[i].machine, g->c->servers[server].machine);
}

/* The node of the first replica is cut off until that is replaced. It goes on running. */
static void lose_first(struct rig *g)
{
    set_links(g, g->a, net_cut_both);
    run(g, 25);
    const struct catalog_set set = first_set(g);
    assert_int_not_equal(server_of(g, 0), g->a);
    assert_false(catalog_joins(cluster_catalog(g->c), &set.replicas[0]));
}

/* True: what the former replica acknowledged alone is kept, and what was deleted without it stays deleted. */
static bool comes_back(uint64_t seed)
{
    struct rig g;
    rig_init(&g, seed, "lww", (struct sim_cluster_options){0});
    expect(&g, g.b, "AT all SET deleted 1", "OK");
    lose_first(&g);
    expect(&g, g.a, "AT one INCRBY n 10", "10");
    expect(&g, g.b, "AT all INCRBY n 5", "5");
    expect(&g, g.b, "AT all DEL deleted", "1");
    run(&g, 5);
    if (seed % 2 == 0) {
        server_crash(&g.c->servers[g.a], SIM_POWER_LOSS);
        server_restart_later(&g.c->servers[g.a], NS_PER_S);
    }
    set_links(&g, g.a, net_heal_both);
    run(&g, 20);
    assert_int_equal(first_set(&g).replicas[0].stranded.replica_id, 0);
    bool right = answers(&g, g.b, "GET n", "15") && answers(&g, g.b, "EXISTS deleted", "0");
    rig_deinit(&g);
    return right;
}

/* Its node crashes before it has saved the release, and meets the replicas again after the tombstone is purged. True: the key stays
 * deleted. *missed_count rises unless the crash came too late. */
static bool misses_release(uint64_t seed, unsigned *missed_count)
{
    struct rig g;
    rig_init(&g, seed, "lww", (struct sim_cluster_options){0});
    expect(&g, g.b, "AT all SET deleted 1", "OK");
    lose_first(&g);
    expect(&g, g.b, "AT all DEL deleted", "1");
    set_links(&g, g.a, net_heal_both);
    for (unsigned i = 0; first_set(&g).replicas[0].stranded.replica_id != 0; i++) {
        assert_true(i < 200000);
        world_run(g.w, NS_PER_MS / 10);
    }
    set_links(&g, g.a, net_cut_both);
    server_crash(&g.c->servers[g.a], SIM_POWER_LOSS);
    server_restart_later(&g.c->servers[g.a], NS_PER_S);
    run(&g, 15);
    struct shard *shard = g.c->servers[g.a].node->shards;
    struct catalog_partition known;
    struct replica_info info;
    assert_true(catalog_partition(shard->saved, first_set(&g).replicas[0].id, &known));
    if (known.stranded.replica_id != 0) {
        ++*missed_count;
        assert_non_null(shard_replica(shard, known.id));
        replica_info(shard_replica(shard, known.id), &info);
        assert_int_equal(info.counters.handover.run, UINT64_MAX); /* it knows that it was merged (node/salvage.c) */
    }
    /* It comes back while meta has no leader, which would tell it of the release at once. */
    for (unsigned i = 0; i < NODES; i++) set_links(&g, i, net_cut_both);
    run(&g, 5);
    set_links(&g, g.a, net_heal_both);
    run(&g, 10);
    net_heal_all(g.w);
    run(&g, 10);
    bool right = answers(&g, g.b, "EXISTS deleted", "0");
    rig_deinit(&g);
    return right;
}

static bool merges_once(uint64_t seed) { return misses_release(seed, &(unsigned){0}); }

/* The former replica meets one of the others, while the third and the new one go on. True: only these two are a quorum. */
static bool one_quorum(uint64_t seed)
{
    struct rig g;
    rig_init(&g, seed, seed % 2 == 0 ? "lww" : "paxos", (struct sim_cluster_options){0});
    expect(&g, g.b, "SET k old", "OK");
    lose_first(&g);
    set_links(&g, g.b, net_cut_both);
    expect(&g, g.third, "GETSET k new", "old");
    run(&g, 2);
    net_heal_both(g.c->servers[g.a].machine, g.c->servers[g.b].machine);
    bool right = true;
    for (unsigned i = 0; i < 5; i++) right = right && answers(&g, g.a, "GET k", "UNAVAILABLE");
    rig_deinit(&g);
    return right;
}

static void test_replaced(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        assert_true(comes_back(seed));
        assert_true(one_quorum(seed));
    }
}

/* The stranded replica leads itself. A gate beside it that has lost track of the leader must still find the new one. */
static void test_stranded_is_no_leader(void **state)
{
    struct rig g;
    rig_init(&g, 1, "lww", (struct sim_cluster_options){0});
    expect(&g, g.b, "AT all SET k 1", "OK");
    lose_first(&g);
    gate_leader(g.c->servers[g.a].node->shards->gate, first_set(&g).replicas[0].id, 0, UINT64_MAX, false);
    set_links(&g, g.a, net_heal_both);
    run(&g, 20);
    assert_int_equal(first_set(&g).replicas[0].stranded.replica_id, 0);
    rig_deinit(&g);
}

/* All current replicas answer, but the stranded one has acknowledged a write. */
static void test_bounded_waits_for_stranded(void **state)
{
    struct rig g;
    rig_init(&g, 1, "lww", (struct sim_cluster_options){0});
    lose_first(&g);
    expect(&g, g.a, "AT one SET k 1", "OK");
    expect(&g, g.b, "AT bounded:1s GET k", "UNAVAILABLE not executed: a stranded replica");
    set_links(&g, g.a, net_heal_both);
    run(&g, 20);
    expect(&g, g.b, "AT bounded:1s GET k", "1");
    rig_deinit(&g);
}

static void test_release_missed(void **state)
{
    unsigned missed = 0;
    for (uint64_t seed = 1; seed <= 20 && missed < 4; seed++) assert_true(misses_release(seed, &missed));
    assert_int_equal(missed, 4);
}

/* Two of three may have had writes of a quorum that the third lacks: giving those up is for people. */
static void test_majority_waits(void **state)
{
    struct rig g;
    rig_init(&g, 1, "lww", (struct sim_cluster_options){0});
    set_links(&g, g.a, net_cut_both);
    set_links(&g, g.b, net_cut_both);
    run(&g, 25);
    assert_int_equal(first_set(&g).generation, 0);
    rig_deinit(&g);
}

static void test_decommissioned(void **state)
{
    struct rig g;
    rig_init(&g, 1, "lww", (struct sim_cluster_options){0});
    struct sim_server *lost = &g.c->servers[g.a];
    lose_first(&g);
    expect(&g, g.b, "TABLE REPARTITION m partitions 2", "ERR node");
    server_crash(lost, SIM_POWER_LOSS);
    lost->lost = true;
    admin_remove(lost);
    run(&g, 20);
    assert_int_equal(first_set(&g).replicas[0].stranded.replica_id, 0);
    expect(&g, g.b, "TABLE REPARTITION m partitions 2", "OK");
    rig_deinit(&g);
}

/* Its replicas have nowhere to go until the operator adds a node. */
static void test_decommissioned_without_a_spare_node(void **state)
{
    struct rig g;
    rig_init(&g, 1, "lww", (struct sim_cluster_options){0});
    expect(&g, 0, "TABLE ALTER m replicas 5", "OK");
    run(&g, 30);
    expect(&g, 0, "AT all SET k v", "OK");
    struct sim_server *removed = &g.c->servers[NODES - 1];
    set_links(&g, removed->index, net_cut_both);
    run(&g, 10);
    admin_remove(removed);
    for (unsigned s = 0; s < 30 && removed->removal != REMOVAL_DONE; s++) run(&g, 1);
    net_heal_all(g.w);
    run(&g, 40);
    assert_int_equal(g.c->count, NODES + 1);
    assert_true(removed->gone);
    expect(&g, 0, "AT all GET k", "v");
    rig_deinit(&g);
}

/* Ids are purged when they have expired, and only then. */
static void test_ids_expire(void **state)
{
    struct rig g;
    rig_init(&g, 1, "lww", (struct sim_cluster_options){0});
    expect(&g, 0, "ONCE {n}1 10s INCR n", "1");
    run(&g, 9);
    expect(&g, 1, "ONCE {n}1 10s INCR n", "1");
    run(&g, 5);
    expect(&g, 2, "DBSIZE", "1");
    expect(&g, 3, "ONCE {n}1 10s INCR n", "2");
    rig_deinit(&g);
}

static void grows_by_size(struct sim_cluster_options options)
{
    struct rig g;
    char command[40];
    rig_init(&g, 1, "lww", options);
    for (unsigned i = 0; i < 200; i++) {
        snprintf(command, sizeof command, "SET k%u v", i);
        expect(&g, i % NODES, command, "OK");
    }
    run(&g, 200);
    assert_int_equal(sets_count(first_set(&g).table->is.by), 4);
    expect(&g, 0, "DBSIZE", "200");
    rig_deinit(&g);
}

static void test_grows_by_size(void **state)
{
    grows_by_size((struct sim_cluster_options){.split_keys = 70});
    grows_by_size((struct sim_cluster_options){.split_bytes = 30000});
}

/* One hot key doubles a table of one partition, and no larger one. */
static void test_grows_by_load(void **state)
{
    struct rig g;
    rig_init(&g, 1, "lww", (struct sim_cluster_options){.split_load = 10});
    for (unsigned i = 0; i < 3000; i++) {
        expect(&g, 0, "EXISTS hot", "0");
        world_run(g.w, 30 * NS_PER_MS);
    }
    assert_int_equal(sets_count(first_set(&g).table->is.by), 2);
    rig_deinit(&g);
}

/* Every live node has a request under way while the replica is replaced, and the nodes hear of that at different times. */
static void test_requests_outlast_a_replacement(void **state)
{
    for (unsigned turn = 0; turn < 10; turn++) {
        struct rig g;
        rig_init(&g, 1 + turn / 2, turn % 2 == 0 ? "lww" : "paxos", (struct sim_cluster_options){0});
        server_crash(&g.c->servers[g.a], SIM_POWER_LOSS);
        run(&g, 2);
        for (unsigned round = 0, left = 50; left != 0; round++, left -= server_of(&g, 0) != g.a) {
            char command[40];
            for (unsigned i = 0; i < NODES; i++) {
                snprintf(command, sizeof command, round % 2 == 0 ? "SET k%u v" : "EXISTS k%u", i);
                if (i != g.a) console_send(&g.at[i], command, 1);
            }
            for (unsigned i = 0; i < NODES; i++) {
                if (i == g.a) continue;
                assert_true(world_run_while_not(g.w, &g.at[i].answered, 30 * NS_PER_S));
                assert_string_equal(g.at[i].replies[0], round % 2 == 0 ? "OK" : "1");
            }
        }
        rig_deinit(&g);
    }
}

static void test_planted(void **state)
{
    static const struct {
        const char *name;
        bool (*right)(uint64_t seed);
    } bugs[] = {{"replaced_replica_dropped", comes_back},
                {"purged_while_stranded", comes_back},
                {"salvaged_twice", merges_once},
                {"generation_ignored", one_quorum}};
#ifndef CAIRN_MUTATIONS
    skip();
#endif
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        bool right = true;
        mutation_set(bugs[i].name);
        for (uint64_t seed = 1; seed <= 20 && right; seed++) right = bugs[i].right(seed);
        mutation_set(NULL);
        if (right) fail_msg("%s was not caught", bugs[i].name);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_replaced),
                                       cmocka_unit_test(test_release_missed),
                                       cmocka_unit_test(test_stranded_is_no_leader),
                                       cmocka_unit_test(test_bounded_waits_for_stranded),
                                       cmocka_unit_test(test_majority_waits),
                                       cmocka_unit_test(test_decommissioned),
                                       cmocka_unit_test(test_decommissioned_without_a_spare_node),
                                       cmocka_unit_test(test_ids_expire),
                                       cmocka_unit_test(test_grows_by_size),
                                       cmocka_unit_test(test_grows_by_load),
                                       cmocka_unit_test(test_requests_outlast_a_replacement),
                                       cmocka_unit_test(test_planted)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
