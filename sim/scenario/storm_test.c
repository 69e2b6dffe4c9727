/* storm_test.c - lost leases concern more groups than the nodes can serve within a lease: they recover all the same.
 * SPDX-License-Identifier: Apache-2.0
 *
 * CPUs are slowed down until a thousand partitions weigh as much as tens of thousands do on a real machine.
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "sim/scenario/talk_test_util.h"

enum { NODES = 3, LEASES = NODES * (NODES - 1), PARTITIONS = 1000, WINDOW = 8, NO_WINDOW = 1000000, SEEDS = 4 };

struct storm {
    struct world *w;
    struct sim_cluster *c;
    unsigned leases_lost;
};

struct census {
    uint64_t serving, waiting, elections;
};

static struct census census(const struct storm *s)
{
    struct census n = {0};
    for (unsigned i = 0; i < NODES; i++) {
        if (!world_running(s->c->servers[i].machine)) continue;
        struct host *h = s->c->servers[i].node->shards[0].hosts[0];
        struct replica *r;
        for (size_t at = 0; host_each_replica(h, &at, &r);)
            n.serving += r->table != TABLE_CATALOG && raft_lease_until(r->raft) > h->ticks.last_ns;
        n.waiting += h->stats.admission_waiting;
        n.elections += h->stats.elections;
    }
    return n;
}

static void count_lost(void *ctx, unsigned node, const char *line)
{
    ((struct storm *)ctx)->leases_lost += strstr(line, "store.lost") != NULL;
}

static void storm_init(struct storm *s, uint64_t seed, uint32_t window)
{
    *s = (struct storm){.w = world_new(seed)};
    s->c = sim_cluster_new(s->w, &(struct sim_cluster_options){
                                     .nodes = NODES, .shards = 1, .partitions = PARTITIONS, .elections_max = window});
    s->c->base.limits.scrub_ns = 0;
    world_run(s->w, 240 * NS_PER_S);
    char why[200] = "";
    if (!sim_cluster_whole(s->c, why, sizeof why)) fail_msg("%s", why);
    assert_int_equal(census(s).serving, PARTITIONS);
    world_on_diag(s->w, count_lost, s);
    world_cpu_options(s->w)->look_ns_max = 600 * NS_PER_US;
}

static bool recovers(struct storm *s)
{
    for (unsigned second = 0; second < 60; second++) {
        world_run(s->w, NS_PER_S);
        struct census n = census(s);
        if (n.serving == PARTITIONS && n.waiting == 0) return true;
    }
    return false;
}

static void pause_all(struct storm *s)
{
    for (unsigned i = 0; i < NODES; i++) world_pause(s->c->servers[i].machine, NS_PER_S);
    world_run(s->w, 2 * NS_PER_S);
}

/* Each lease is lost once, and most leaders are fortified again without an election. */
static void test_all_leases_lost(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct storm s;
        storm_init(&s, seed, WINDOW);
        uint64_t before = census(&s).elections;
        pause_all(&s);
        assert_true(recovers(&s));
        assert_int_equal(s.leases_lost, LEASES);
        assert_in_range(census(&s).elections - before, 0, PARTITIONS / 4);
        world_free(s.w);
    }
}

/* The control: the same pause is too much for the same nodes if every replica acts at once. Their elections then delay
 * the heartbeats, so that further leases are lost. No node runs without a window. */
static void test_collapse_without_a_window(void **state)
{
    unsigned leases_lost = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct storm s;
        storm_init(&s, seed, NO_WINDOW);
        pause_all(&s);
        assert_false(recovers(&s));
        leases_lost += s.leases_lost;
        world_free(s.w);
    }
    assert_true(leases_lost > SEEDS * LEASES);
}

/* Writes to many partitions are answered while most of the dead node's other partitions still wait. */
static void test_requests_go_first(void **state)
{
    struct storm s;
    storm_init(&s, 2, 1);
    struct talk talks[2] = {{.address = sim_cluster_addresses(s.c)[0]}};
    world_start(world_node_new(s.w, "client"), 1, talk_main, talks);
    server_crash(&s.c->servers[2], SIM_POWER_LOSS);
    world_run(s.w, NS_PER_S);
    for (unsigned i = 0; i < 20; i++) assert_string_equal(ask(s.w, talks, "SET key%u value", i), "+OK\r\n");
    assert_true(PARTITIONS - census(&s).serving > PARTITIONS / NODES / 2);
    assert_true(recovers(&s));
    assert_int_equal(s.leases_lost, NODES - 1);
    world_free(s.w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_all_leases_lost),
                                       cmocka_unit_test(test_collapse_without_a_window),
                                       cmocka_unit_test(test_requests_go_first)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
