/* recover_test.c - two of three nodes are lost for good, people have the third go on, and the two come back. What is lost is what was
 * said before.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "sim/workload/client.h"
#include "sim/workload/recovery.h"
#include "sim/world/world_internal.h"

enum { PARTITION = 2 };

struct rig {
    struct world *w;
    struct sim_cluster *c;
    struct sim_clients *clients;
    struct history history;
    struct sim_server *left; /* the node that is left */
    uint64_t has_ms;         /* when the last entry that it has was written, as people were told */
    uint64_t recovered_ns;   /* world's time */
    uint64_t given;          /* ids of replicas below it were given while the node that is left was cut off; 0: none */
};

/* behind: the node that is left follows; else it leads the partition, and has all that was acknowledged. */
static void rig_init(struct rig *g, uint64_t seed, bool behind)
{
    *g = (struct rig){.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = 3, .shards = 1, .partitions = 1};
    g->c = sim_cluster_new(g->w, &options);
    struct sim_clients_options clients = {.count = 5,
                                          .readers = 2,
                                          .addresses = sim_cluster_addresses(g->c),
                                          .address_count = sim_cluster_address_count(g->c),
                                          .think_ns = 30 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 8,
                                          .ops_per_object = 100};
    g->clients = sim_clients_new(g->w, &clients, &g->history);
    world_run(g->w, 8 * NS_PER_S);
    assert_true(sim_cluster_ready(g->c));
    for (unsigned i = 0; i < 3; i++) {
        struct replica *r = replica_on(&g->c->servers[i], PARTITION);
        if (r != NULL && replica_leads(r) != behind) g->left = &g->c->servers[i];
    }
    assert_non_null(g->left);
    g->c->options.beyond_budget = true; /* what the lost ones committed among themselves may be taken back */
}

static void settle(struct rig *g)
{
    char why[200] = "";
    uint64_t until = world_now_ns(g->w) + 120 * NS_PER_S;
    while (!sim_cluster_whole(g->c, why, sizeof why) && world_now_ns(g->w) < until) world_run(g->w, 100 * NS_PER_MS);
    if (!sim_cluster_whole(g->c, why, sizeof why)) fail_msg("%s", why);
}

/* Has the catalog give ids to replicas: it wants a split. Those that it gives later are not below the result. */
static uint64_t give_ids(struct rig *g, uint32_t slot)
{
    uint64_t before = cluster_catalog(g->c)->next_replica, until = world_now_ns(g->w) + 60 * NS_PER_S;
    while (cluster_catalog(g->c)->next_replica == before && world_now_ns(g->w) < until) {
        admin_split_at(g->c, PARTITION, slot);
        world_run(g->w, 100 * NS_PER_MS);
    }
    assert_int_not_equal(cluster_catalog(g->c)->next_replica, before);
    return cluster_catalog(g->c)->next_replica;
}

/* The command ends once the catalog goes on. What is decided then must not meet what the lost ones decided. */
static void recover_cut_short(struct rig *g)
{
    struct recover_plan plan;
    char why[300] = "";
    if (!sim_recover(g->c, true, &plan, why, sizeof why)) fail_msg("%s", why);
    recover_plan_deinit(&plan);
    world_run(g->w, 2 * NS_PER_S);
    assert_true(give_ids(g, 9000) >= g->given + RAFT_VOTERS_MAX);
    world_run(g->w, 3 * NS_PER_S);
}

static void recover(struct rig *g)
{
    struct recover_plan plan;
    char why[300] = "";
    g->recovered_ns = world_now_ns(g->w);
    if (g->given != 0) recover_cut_short(g);
    if (!sim_recover(g->c, false, &plan, why, sizeof why)) fail_msg("%s", why);
    assert_int_equal(plan.lost_count, 2);
    assert_int_equal(plan.alone, g->given != 0 ? 1 : 2);
    assert_int_equal(plan.partitions[1].id, PARTITION);
    assert_false(plan.partitions[1].copy.doubtful);
    g->has_ms = plan.partitions[1].copy.last_ms;
    recover_plan_deinit(&plan);
}

/* What was acknowledged after the time that people were told may be lost, and may be there; what was read then may not have been. */
static void excuse_lost(struct rig *g)
{
    for (size_t i = 0; i < g->history.count; i++) {
        struct sim_record *r = &g->history.records[i];
        bool known = node_wall_ns(g->left->machine, r->return_ns) / NS_PER_MS < g->has_ms;
        if (r->outcome != SIM_OK || known || r->invoke_ns > g->recovered_ns) continue;
        r->outcome = sim_op_reads(r->op) ? SIM_FAILED : SIM_UNKNOWN;
    }
}

/* ---- the lost ones ---- */

static bool is_lost(const struct rig *g, unsigned i) { return i < 3 && &g->c->servers[i] != g->left; }

static void lose(struct rig *g)
{
    for (unsigned i = 0; i < 3; i++) {
        if (!is_lost(g, i)) continue;
        server_crash(&g->c->servers[i], SIM_POWER_LOSS);
        g->c->servers[i].removal = REMOVAL_DONE;
        server_gone(&g->c->servers[i]);
    }
}

static void cut_lost(struct rig *g, bool cut)
{
    for (unsigned i = 0; i < 3; i++)
        for (unsigned k = 0; k < g->c->count; k++) {
            struct sim_node *a = g->c->servers[i].machine, *b = g->c->servers[k].machine;
            if (!is_lost(g, i) || is_lost(g, k)) continue;
            if (cut) net_cut_both(a, b);
            else net_heal_both(a, b);
        }
}

/* All is there again, and nobody has found anything wrong. */
static void end_well(struct rig *g)
{
    settle(g);
    struct catalog_partition p;
    assert_true(catalog_partition(cluster_catalog(g->c), PARTITION, &p));
    assert_int_equal(p.count, 3);
    sim_clients_finish(g->clients);
    uint64_t until = world_now_ns(g->w) + 30 * NS_PER_S;
    while (!sim_clients_finished(g->clients) && world_now_ns(g->w) < until) world_run(g->w, 50 * NS_PER_MS);
    assert_true(sim_clients_finished(g->clients));
    world_run(g->w, 2 * NS_PER_S);
    assert_true(sim_cluster_agrees(g->c, stdout));
    assert_null(sim_clients_finding(g->clients));
    if (sim_cluster_finding(g->c) != NULL) fail_msg("%s", sim_cluster_finding(g->c));
}

enum back { AT_ONCE, APART };
enum left { LED, BEHIND, CUT_SHORT /* and so is the command, the first time */ };

/* The lost ones come back together: at once among the others; or first by themselves, where they are the old majority and serve
 * whoever comes, until they reach somebody. True: something that was acknowledged is gone. */
static bool goes_on(uint64_t seed, enum back back, enum left left)
{
    bool behind = left != LED;
    struct rig g;
    struct history_sum sum = {0};
    bool lost = false;
    rig_init(&g, seed, behind);
    if (behind) {
        cut_lost(&g, true);
        world_run(g.w, 2 * NS_PER_S); /* the others go on without it */
        if (left == CUT_SHORT) g.given = give_ids(&g, 5000);
    }
    lose(&g);
    if (behind) cut_lost(&g, false);
    /* Beyond the clients' timeout: one that was still connecting to a lost node would be served old data when that is back. */
    world_run(g.w, 9 * NS_PER_S);
    assert_false(replica_leads(replica_on(g.left, PARTITION)));
    recover(&g);
    for (int i = 0; i < 100 && !replica_leads(replica_on(g.left, PARTITION)); i++) world_run(g.w, 100 * NS_PER_MS);
    assert_true(replica_leads(replica_on(g.left, PARTITION)));
    struct catalog_partition p;
    assert_true(catalog_partition(cluster_catalog(g.c), PARTITION, &p));
    assert_int_equal(p.recovered.at_ms, g.has_ms);
    cluster_add(g.c, NULL);
    cluster_add(g.c, NULL);
    if (back == APART) cut_lost(&g, true);
    assert_int_equal(sim_cluster_revive_removed(g.c), 2);
    world_run(g.w, 6 * NS_PER_S);
    if (back == APART) {
        cut_lost(&g, false);
        world_run(g.w, 6 * NS_PER_S);
    }
    assert_true(sim_cluster_removed_ended(g.c));
    end_well(&g);
    if (behind) {
        FILE *nowhere = fopen("/dev/null", "w");
        assert_non_null(nowhere);
        lost = !history_check(&g.history, &sum, nowhere);
        fclose(nowhere);
        excuse_lost(&g);
    }
    assert_true(history_check(&g.history, &sum, stdout));
    history_deinit(&g.history);
    world_free(g.w);
    return lost;
}

static void test_goes_on_and_grows(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) goes_on(seed, AT_ONCE, LED);
}

static void test_lost_ones_that_find_each_other_first(void **state)
{
    for (uint64_t seed = 11; seed <= 14; seed++) goes_on(seed, APART, LED);
}

static void test_nothing_is_lost_but_what_was_said(void **state)
{
    unsigned lost = 0;
    for (uint64_t seed = 21; seed <= 26; seed++) lost += goes_on(seed, AT_ONCE, BEHIND);
    assert_true(lost != 0);
}

static void test_cut_short(void **state)
{
    for (uint64_t seed = 31; seed <= 33; seed++) goes_on(seed, AT_ONCE, CUT_SHORT);
}

/* The command was cut short, and then the lost ones are found: nothing but the catalog has gone on without them. */
static void found_again(uint64_t seed)
{
    struct rig g;
    struct history_sum sum = {0};
    struct recover_plan plan;
    char why[300] = "";
    rig_init(&g, seed, false);
    for (unsigned i = 0; i < 3; i++)
        if (is_lost(&g, i)) server_crash(&g.c->servers[i], SIM_POWER_LOSS);
    world_run(g.w, 5 * NS_PER_S);
    if (!sim_recover(g.c, true, &plan, why, sizeof why)) fail_msg("%s", why);
    recover_plan_deinit(&plan);
    world_run(g.w, 5 * NS_PER_S);
    for (unsigned i = 0; i < 3; i++)
        if (is_lost(&g, i)) server_start(&g.c->servers[i]);
    end_well(&g);
    assert_true(history_check(&g.history, &sum, stdout));
    history_deinit(&g.history);
    world_free(g.w);
}

static void test_found_again(void **state)
{
    for (uint64_t seed = 41; seed <= 43; seed++) found_again(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_goes_on_and_grows),
                                       cmocka_unit_test(test_lost_ones_that_find_each_other_first),
                                       cmocka_unit_test(test_nothing_is_lost_but_what_was_said),
                                       cmocka_unit_test(test_cut_short), cmocka_unit_test(test_found_again)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
