/* quiet_test.c - what quiet replicas cost: ticks look at none of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "sim/world/world_internal.h"
#include "table/place.h"

#ifdef __SANITIZE_ADDRESS__
enum { MANY = 2000 }; /* there each takes some thirty times as long */
#else
enum { MANY = 20000 };
#endif
enum { FIRST_ID = 1000000, FIRST_TABLE = 1000 };

static struct host *host_of(struct sim_cluster *c, unsigned node) { return c->servers[node].node->shards[0].hosts[0]; }

static uint64_t visits(struct sim_cluster *c)
{
    uint64_t n = 0;
    for (unsigned i = 0; i < c->count; i++) {
        struct host_stats x;
        host_stats(host_of(c, i), &x);
        n += x.visits;
    }
    return n;
}

static uint64_t leaders(struct sim_cluster *c)
{
    uint64_t n = 0;
    for (unsigned i = 0; i < c->count; i++) {
        struct host_stats x;
        host_stats(host_of(c, i), &x);
        n += x.leaders;
    }
    return n;
}

static struct sim_cluster *quiet_cluster(struct world *w, unsigned nodes, unsigned partitions)
{
    struct sim_cluster_options options = {.nodes = nodes, .shards = 1, .partitions = partitions};
    struct sim_cluster *c = sim_cluster_new(w, &options);
    c->base.limits.scrub_ns = 0; /* each is a look, on purpose */
    world_run(w, 40 * NS_PER_S);
    assert_true(sim_cluster_ready(c));
    assert_true(sim_cluster_agrees(c, stdout));
    return c;
}

static void open_many(void *ctx)
{
    struct host *h = ctx;
    for (uint64_t i = 0; i < MANY; i++) {
        struct raft_config first = {.count = 1, .members = {{FIRST_ID + i, h->self, RAFT_VOTER}}};
        struct replica_spec spec = {.partition_id = FIRST_ID + i,
                                    .replica_id = FIRST_ID + i,
                                    .table = FIRST_TABLE + (uint32_t)(i / SLOTS),
                                    .lo.slot = (uint32_t)(i % SLOTS),
                                    .hi.slot = (uint32_t)(i % SLOTS) + 1,
                                    .first_config = &first};
        struct error err = {0};
        assert_int_equal(host_open_replica(h, &spec, &err), ST_NOT_READY);
    }
}

static size_t memory_of(struct sim_cluster *c, unsigned node) { return c->servers[node].machine->process->heap.bytes; }

/* Alone: each leads. */
static void test_many_of_one_store(void **state)
{
    struct world *w = world_new(1);
    struct sim_cluster *c = quiet_cluster(w, 1, 4);
    size_t memory = memory_of(c, 0);
    world_call(world_loop(c->servers[0].machine, 0), open_many, host_of(c, 0));
    world_run(w, 150 * NS_PER_S); /* elected, first entry applied, flushed, its log given up */
    assert_int_equal(leaders(c), MANY + 5);
    size_t each = (memory_of(c, 0) - memory) / MANY;
    print_message("a quiet replica takes %zu bytes, its rows in the engine's twin included\n", each);
    if (MANY == 20000) assert_in_range(each, 1, 4 << 10); /* with fewer, what a node has anyway counts */
    uint64_t before = visits(c);
    world_run(w, 60 * NS_PER_S);
    assert_int_equal(visits(c) - before, 0);
    world_free(w);
}

/* Leases between stores keep leaders and followers, and no tick looks at either. */
static void test_followers_too(void **state)
{
    struct world *w = world_new(2);
    struct sim_cluster *c = quiet_cluster(w, 3, 100);
    assert_int_equal(leaders(c), 101);
    world_run(w, 150 * NS_PER_S);
    uint64_t before = visits(c);
    world_run(w, 60 * NS_PER_S);
    assert_int_equal(visits(c) - before, 0);
    assert_int_equal(leaders(c), 101);
    world_free(w);
}

/* A store is lost: its followers elect others, without anything else happening to wake them. */
static void test_a_store_is_lost(void **state)
{
    struct world *w = world_new(3);
    struct sim_cluster *c = quiet_cluster(w, 3, 100);
    world_run(w, 100 * NS_PER_S);
    server_crash(&c->servers[2], SIM_POWER_LOSS);
    world_run(w, 10 * NS_PER_S);
    uint64_t led = 0;
    for (unsigned i = 0; i < 2; i++) {
        struct host_stats x;
        host_stats(host_of(c, i), &x);
        led += x.leaders;
    }
    assert_int_equal(led, 101);
    world_free(w);
}

static uint64_t sent_in_a_minute(struct world *w, struct sim_cluster *c)
{
    uint64_t sum[2] = {0};
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned i = 0; i < c->count; i++) {
            struct mesh_peer_stats p;
            for (size_t at = 0; mesh_each_peer(c->servers[i].node->shards[0].mesh, &at, &p);)
                sum[round] += p.sent_bytes;
        }
        if (round == 0) world_run(w, 60 * NS_PER_S);
    }
    return sum[1] - sum[0];
}

/* Nodes say that they are there, and what is new; not what they lead. */
static void test_what_nodes_say(void **state)
{
    uint64_t sent[2];
    for (unsigned i = 0; i < 2; i++) {
        struct world *w = world_new(4);
        struct sim_cluster *c = quiet_cluster(w, 3, i == 0 ? 2 : 300);
        world_run(w, 150 * NS_PER_S);
        sent[i] = sent_in_a_minute(w, c);
        world_free(w);
    }
    assert_in_range(sent[1], sent[0] * 9 / 10, sent[0] * 11 / 10);
}

/* Who leads meta next hears from all what they lead, though nothing has changed for long. */
static void test_another_leader_of_meta(void **state)
{
    struct world *w = world_new(5);
    struct sim_cluster *c = quiet_cluster(w, 3, 1200); /* more than a message holds */
    world_run(w, 60 * NS_PER_S);
    for (unsigned i = 0; i < 3; i++) {
        if (!control_leads(c->servers[i].node->control)) continue;
        server_crash(&c->servers[i], SIM_KILL);
        server_restart_later(&c->servers[i], 5 * NS_PER_S);
        break;
    }
    world_run(w, 20 * NS_PER_S);
    unsigned leading = 0;
    for (unsigned i = 0; i < 3; i++) {
        const struct control *control = c->servers[i].node->control;
        struct plan_report r;
        size_t known = 0;
        if (!control_leads(control)) continue;
        for (size_t at = 0; control_each_report(control, &at, &r);) known += r.leader != 0;
        assert_int_equal(known, 1201);
        leading++;
    }
    assert_int_equal(leading, 1);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_many_of_one_store), cmocka_unit_test(test_followers_too),
                                       cmocka_unit_test(test_a_store_is_lost), cmocka_unit_test(test_what_nodes_say),
                                       cmocka_unit_test(test_another_leader_of_meta)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
