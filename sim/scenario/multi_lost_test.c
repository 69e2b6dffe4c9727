/* multi_lost_test.c - a replica of a multi table is lost with its disk, while clients write, and another one takes its place.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "base/mutation.h"
#include "sim/cluster_internal.h"
#include "sim/workload/client.h"
#include "sim/workload/multis.h"
#include "sim/workload/recovery.h"
#include "sim/world/disk.h"
#include "sim/world/net.h"
#include "table/place.h"

enum { NODES = 5, REPLICAS = 3, SETS = 2 };

struct rig {
    struct world *w;
    struct sim_cluster *c;
    struct sim_server *at[SETS * REPLICAS]; /* where the table's replicas are */
    uint64_t since;                         /* recoveries after this epoch are counted */
};

static void rig_init(struct rig *g, uint64_t seed, unsigned nodes)
{
    struct sim_cluster_options options = {
        .nodes = nodes, .shards = 1, .partitions = SETS, .compare_ns = 300 * NS_PER_MS};
    *g = (struct rig){.w = world_new(seed)};
    g->c = sim_cluster_new(g->w, &options);
}

/* Finds the replicas of the clients' table. How many join? out_anew: so many began anew. */
static unsigned look(struct rig *g, const char *table, unsigned *out_anew)
{
    const struct catalog *c = cluster_catalog(g->c);
    const struct catalog_table *t = catalog_table_named(c, PROJECT_DEFAULT, bytes_str(table));
    struct catalog_partition p;
    unsigned joining = 0, count = 0;
    assert_non_null(t);
    *out_anew = 0;
    for (struct catalog_at at = {0}; catalog_each_of(c, t->rows, &at, &p); count++) {
        joining += catalog_joins(c, &p);
        *out_anew += p.recovered.epoch > g->since;
        for (unsigned i = 0; p.count != 0 && i < g->c->count; i++)
            if (g->c->servers[i].node_id == store_addr_node(p.replicas[0].store)) g->at[count] = &g->c->servers[i];
    }
    assert_int_equal(count, SETS * REPLICAS);
    return joining;
}

static unsigned replicas_on(const struct rig *g, const struct sim_server *s)
{
    unsigned n = 0;
    for (size_t i = 0; i < ARRAY_COUNT(g->at); i++) n += g->at[i] == s;
    return n;
}

/* A replica's node is lost with its disk; people give it up, and another one takes the replica's place until it counts. */
static void replace(struct rig *g, const char *table, unsigned which)
{
    struct recover_plan plan;
    char why[300] = "";
    unsigned anew;
    assert_int_equal(look(g, table, &anew), 0);
    g->since = cluster_catalog(g->c)->epoch;
    struct sim_server *lost = g->at[which];
    unsigned had = replicas_on(g, lost);
    server_crash(lost, SIM_POWER_LOSS);
    lost->removal = REMOVAL_DONE;
    server_gone(lost);
    world_run(g->w, 3 * NS_PER_S); /* writes go on, on the two that are left */
    if (!sim_recover(g->c, false, &plan, why, sizeof why)) fail_msg("%s", why);
    assert_int_equal(plan.lost_count, 1);
    assert_int_equal(plan.empty, had);
    recover_plan_deinit(&plan);
    for (int i = 0; i < 600 && (look(g, table, &anew) != 0 || anew == 0); i++) world_run(g->w, 100 * NS_PER_MS);
    assert_int_equal(look(g, table, &anew), 0);
    assert_int_equal(anew, had);
    assert_int_equal(replicas_on(g, lost), 0);
}

static void rig_deinit(struct rig *g)
{
    sim_cluster_free(g->c);
    world_free(g->w);
}

static struct sim_multis *begin_writing(struct rig *g)
{
    struct sim_multis *multis = sim_multis_new(
        g->w, &(struct sim_multis_options){.addresses = sim_cluster_addresses(g->c),
                                           .address_count = sim_cluster_address_count(g->c),
                                           .timeout_ns = 8 * NS_PER_S});
    world_run(g->w, 15 * NS_PER_S);
    return multis;
}

/* All replicas are equal, and nothing is lost. */
static void end_well(struct rig *g, struct sim_multis *multis, uint64_t seed)
{
    world_run(g->w, 5 * NS_PER_S);
    sim_multis_finish(multis);
    for (int i = 0; i < 600 && !sim_multis_finished(multis); i++) world_run(g->w, 100 * NS_PER_MS);
    if (sim_multis_finding(multis) != NULL)
        fail_msg("seed %llu: %s", (unsigned long long)seed, sim_multis_finding(multis));
    assert_true(sim_multis_finished(multis));
    assert_true(sim_multis_counters(multis)->written > 100);
    sim_multis_free(multis);
    rig_deinit(g);
}

static void replaced(uint64_t seed)
{
    struct rig g;
    rig_init(&g, seed, NODES);
    struct sim_multis *multis = begin_writing(&g);
    unsigned anew;
    assert_int_equal(look(&g, "multis", &anew), 0);
    server_crash(g.at[0], SIM_KILL); /* so that it is lost in a later term than its first */
    server_restart_later(g.at[0], 100 * NS_PER_MS);
    world_run(g.w, 3 * NS_PER_S);
    replace(&g, "multis", 0);
    end_well(&g, multis, seed);
}

/* Near its end, which need not be in the last segment: that may be a spare one. */
static void damage_log(struct sim_server *s)
{
    unsigned hits = 0;
    for (unsigned segment = 16; segment != 0 && hits < 30; segment--) {
        char name[40];
        snprintf(name, sizeof name, "/log/%016x.seg", segment);
        for (int i = 0; i < 60; i++) hits += sim_disk_corrupt_end(s->machine, name, 400, NULL, 0, NULL);
    }
    assert_true(hits >= 30);
}

/* The log of a replica goes bad, which nobody else has. What is left of it is not gone on from: the others fill a new one. */
static void damaged(uint64_t seed)
{
    struct rig g;
    struct recover_plan plan;
    char why[300] = "";
    unsigned anew;
    rig_init(&g, seed, seed % 2 != 0 ? REPLICAS : NODES); /* with three nodes the new one shares the damaged log */
    struct sim_multis *multis = begin_writing(&g);
    assert_int_equal(look(&g, "multis", &anew), 0);
    server_crash(g.at[0], SIM_KILL);
    g.at[0]->damaged = true;
    damage_log(g.at[0]);
    server_restart_later(g.at[0], 100 * NS_PER_MS);
    world_run(g.w, 5 * NS_PER_S);
    if (!sim_recover(g.c, false, &plan, why, sizeof why)) fail_msg("%s", why);
    assert_int_equal(plan.lost_count, 0);
    size_t emptied = plan.empty;
    assert_in_range(emptied, 1, replicas_on(&g, g.at[0]));
    recover_plan_deinit(&plan);
    for (int i = 0; i < 600 && (look(&g, "multis", &anew) != 0 || anew == 0); i++) world_run(g.w, 100 * NS_PER_MS);
    assert_int_equal(look(&g, "multis", &anew), 0);
    assert_int_equal(anew, emptied);
    end_well(&g, multis, seed);
}

static void cut_off(struct rig *g, struct sim_server *one, bool cut)
{
    for (unsigned i = 0; i < g->c->count; i++) {
        if (&g->c->servers[i] == one) continue;
        if (cut) net_cut_both(g->c->servers[i].machine, one->machine);
        else net_heal_both(g->c->servers[i].machine, one->machine);
    }
}

static void heal(void *world) { net_heal_all(world); }

/* Where replicas agree on each write. What two of three have agreed on only one of them remembers after this. True: it is linearizable. */
static bool agreed(uint64_t seed)
{
    struct rig g;
    struct history history = {0};
    struct history_sum sum = {0};
    rig_init(&g, seed, NODES);
    struct sim_clients_options options = {.count = 6,
                                          .addresses = sim_cluster_addresses(g.c),
                                          .address_count = sim_cluster_address_count(g.c),
                                          .think_ns = 50 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 400, /* most are left alone while the replica is replaced */
                                          .ops_per_object = 100,
                                          .conflicts = seed % 2 != 0 ? "paxos" : "paxos:fast"};
    struct sim_clients *clients = sim_clients_new(g.w, &options, &history);
    world_run(g.w, 10 * NS_PER_S);
    for (unsigned i = 0; i < 2; i++) {
        unsigned anew;
        assert_int_equal(look(&g, "agreed", &anew), 0);
        struct sim_server *behind = g.at[i + 1];
        cut_off(&g, behind, true);
        world_run(g.w, 3 * NS_PER_S);
        cut_off(&g, behind, false);
        cut_off(&g, g.at[i], true); /* nobody is told what it knows any more */
        /* Nor does anti-entropy reach the one that is behind before the new replica is there. */
        net_cut_both(behind->machine, g.at[(i + 2) % REPLICAS]->machine);
        world_at(g.w, world_now_ns(g.w) + 8 * NS_PER_S, heal, g.w);
        replace(&g, "agreed", i);
        world_run(g.w, 2 * NS_PER_S);
    }
    sim_clients_finish(clients);
    for (int i = 0; i < 600 && !sim_clients_finished(clients); i++) world_run(g.w, 100 * NS_PER_MS);
    assert_true(sim_clients_finished(clients));
    if (sim_clients_finding(clients) != NULL) fail_msg("%s", sim_clients_finding(clients));
    assert_true(sim_clients_counters(clients)->ok > 500);
    bool right = history_check(&history, &sum, stdout);
    history_deinit(&history);
    rig_deinit(&g);
    return right;
}

static void test_replaced(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) replaced(seed);
}

static void test_damaged(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) damaged(seed);
}

static void test_agreed(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) assert_true(agreed(seed));
}

/* Who has forgotten what it promised must not count before all is agreed on anew. */
static void test_planted(void **state)
{
    bool right = true;
#ifndef CAIRN_MUTATIONS
    skip();
#endif
    mutation_set("replaced_votes_at_once");
    for (uint64_t seed = 1; seed <= 20 && right; seed++) right = agreed(seed);
    mutation_set(NULL);
    assert_false(right);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_replaced), cmocka_unit_test(test_damaged),
                                       cmocka_unit_test(test_agreed), cmocka_unit_test(test_planted)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
