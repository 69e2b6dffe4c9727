/* snapshot_rest_test.c - a store takes its time with a learner's snapshot, but not with a voter's, for which commits may wait.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"

enum { PARTITION = 2, KEYS = 600 };

static struct sim_server *receiver;
static unsigned rests; /* of the receiver, while it installs the partition */

static void count_rest(struct env *env, unsigned factor)
{
    const struct replica *r = replica_on(receiver, PARTITION);
    rests += r != NULL && r->installing;
}

static bool leads(const struct sim_server *s)
{
    const struct replica *r = replica_on(s, PARTITION);
    return r != NULL && replica_leads(r);
}

static void write_keys(struct rig *g)
{
    unsigned leader = 0;
    while (!leads(&g->c->servers[leader])) assert_true(++leader < g->c->count);
    for (unsigned i = 0; i < KEYS; i++) {
        struct given q;
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        give_set(g, leader, PARTITION, &q, key, LEVEL_STRONG);
        for (int ms = 0; ms < 10000 && !q.answer.done; ms++) world_run(g->w, NS_PER_MS);
        assert_true(q.answer.done);
        given_deinit(&q);
    }
}

/* Of a server that has just been started. */
static unsigned rests_until_installed(struct rig *g, struct sim_server *s)
{
    static struct env_ops ops;
    struct env *env = world_env(s->machine);
    ops = *env->ops;
    ops.rest = count_rest;
    env->ops = &ops;
    receiver = s;
    rests = 0;
    world_run(g->w, 20 * NS_PER_S);
    const struct replica *r = replica_on(s, PARTITION);
    assert_non_null(r);
    assert_int_equal(r->counters.keys, KEYS);
    assert_true(r->host->stats.snapshots_installed > 0);
    return rests;
}

static void only_a_learner_rests(void **state)
{
    struct rig g = {.w = world_new(1)};
    g.c = sim_cluster_new(g.w, &(struct sim_cluster_options){.nodes = 2, .shards = 1, .partitions = 1});
    g.c->base.limits.flush_ns = 200 * NS_PER_MS;
    g.c->base.limits.keep_entries_bytes = 0; /* who comes gets rows */
    world_run(g.w, 10 * NS_PER_S);
    write_keys(&g);
    world_run(g.w, 2 * NS_PER_S);
    struct sim_server *third = cluster_add(g.c, NULL);
    assert_true(rests_until_installed(&g, third) > 0);

    server_crash(third, SIM_KILL);
    world_run(g.w, 5 * NS_PER_S);
    write_keys(&g);
    world_run(g.w, 2 * NS_PER_S);
    server_start(third);
    assert_int_equal(rests_until_installed(&g, third), 0);
    rig_deinit(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_a_learner_rests)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
