/* redis_group_test.c - an automatic table follows its clients and splits when saturated, and the commands of a spanning op are
 * applied once, whatever parts its keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/tier_test_util.h"
#include "sim/scenario/console_test_util.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/thread_use_test_util.h"
#include "sim/world/net.h"

enum { FIRST = PARTITION_META + 1, DEPTH = CONSOLE_REPLIES_MAX };

static struct desk d;
static struct rng rng;

static void begin(uint64_t seed, unsigned nodes, unsigned busy_permille)
{
    static const char *const hosts[NODES] = {"c1", "c2", "c3"};
    struct node_options defaults;
    node_options_default(&defaults);
    rng_init(&rng, seed);
    d.g = (struct rig){.w = world_new(seed)};
    net_options(d.g.w)->split_one_in = 0; /* a pipeline arrives whole */
    d.g.c = sim_cluster_new(d.g.w,
                            &(struct sim_cluster_options){.nodes = nodes, .shards = 1, .ordered_pipelines = true});
    d.g.c->base.databases = defaults.databases;
    d.g.c->base.databases.split.busy_us = 1; /* simulated work takes almost no time */
    d.g.c->base.merge_after_ns = 20 * NS_PER_S;
    d.g.c->base.request_timeout_ns = 60 * NS_PER_S;
    thread_use_begin(d.g.c);
    thread_use.leaders_permille = busy_permille;
    for (unsigned i = 0; i < NODES; i++) console_init(&d.at[i], d.g.w, hosts[i], d.g.c->servers[i].address);
    desk_run(&d, 10);
    assert_true(sim_cluster_ready(d.g.c) && definition_is_automatic(&desk_table(&d, "default")->is));
}

static bool end(bool good)
{
    good = good && sim_cluster_finding(d.g.c) == NULL;
    rig_deinit(&d.g);
    return good;
}

static size_t partitions(void) { return desk_partitions(&d, "default"); }

/* ---- placement ---- */

static void work_a_second(struct console *c, unsigned depth)
{
    for (unsigned i = 0; i < 40; i++) {
        char commands[sizeof c->ask];
        for (unsigned k = 0, n = 0; k < depth; k++)
            n += (unsigned)snprintf(commands + n, sizeof commands - n, "%sSET k%u v", k != 0 ? "\r\n" : "",
                                    (unsigned)rng_below(&rng, 1000));
        assert_string_equal(console_ask(c, commands, depth), "OK");
        world_run(d.g.w, 20 * NS_PER_MS);
    }
}

static bool splits(unsigned depth)
{
    for (unsigned s = 0; s < 40 && partitions() == 1; s++) work_a_second(&d.at[s % NODES], depth);
    return partitions() != 1;
}

static bool pipelines_keep_it_whole(uint64_t seed)
{
    begin(seed, 2 * NODES, 950);
    return end(!splits(DEPTH));
}

static void test_saturation(void **state)
{
    assert_true(pipelines_keep_it_whole(1));
    begin(1, 2 * NODES, 700);
    assert_false(splits(1));
    thread_use.leaders_permille = 950;
    assert_true(splits(1));
    thread_use.leaders_permille = 0;
    for (unsigned s = 0; s < 200 && partitions() != 1; s++) desk_run(&d, 1);
    assert_true(end(partitions() == 1));
}

static bool leads(unsigned node)
{
    const struct replica *r = replica_on(&d.g.c->servers[node], FIRST);
    return r != NULL && replica_leads(r);
}

static void test_it_follows_clients_to_a_node_without_a_replica(void **state)
{
    static struct console client;
    unsigned node = 0;
    begin(1, 5, 100);
    while (replica_on(&d.g.c->servers[node], FIRST) != NULL) node++;
    console_init(&client, d.g.w, "client", d.g.c->servers[node].address);
    desk_run(&d, 1);
    for (unsigned s = 0; s < 90 && !leads(node); s++) work_a_second(&client, DEPTH);
    assert_true(end(leads(node)));
}

/* It is enough that one node has the setting. */
static bool redirects_spread_it(uint64_t seed)
{
    begin(seed, NODES, 100);
    desk_expect(&d, 0, "MSET a 1 b 2 c 3", "OK");
    desk_expect(&d, 1, "CONFIG SET redis-redirects yes", "OK");
    const char *nodes = console_ask(&d.at[1], "CLUSTER NODES", 1);
    bool good = strstr(nodes, "master") != NULL && strstr(nodes, "slave") == NULL;
    desk_expect(&d, 0, "MGET a b c", "1 2 3");
    for (unsigned step = 0; step < 300; step++) {
        world_run(d.g.w, 100 * NS_PER_MS);
        good = good && partitions() == TABLE_PARTITIONS_USUAL;
    }
    return end(good);
}

static void test_redirects_make_every_node_a_master(void **state) { assert_true(redirects_spread_it(1)); }

static void test_every_client_sees_one_master(void **state)
{
    begin(1, NODES, 100);
    assert_non_null(strstr(console_ask(&d.at[1], "CLUSTER NODES", 1), " 0-16383"));
    desk_expect(&d, 1, "CLIENT SETNAME named", "OK");
    assert_non_null(strstr(console_ask(&d.at[1], "CLUSTER NODES", 1), " 0-16383"));
    desk_expect(&d, 1, "CLUSTER SLOTS", "0 16383");
    assert_true(end(true));
}

/* ---- sweeps ---- */

/* Clients' caches and subscribers hear of an expiry only when the sweep has come to its slot. */
static void test_the_sweep_keeps_up_with_all_slots(void **state)
{
    begin(1, NODES, 100);
    desk_expect(&d, 0, "EVAL \"for i = 1, 6000 do redis.call('SET', i, 1, 'EX', 30) end return 1\" 0", "1");
    desk_run(&d, 5);
    desk_expect(&d, 0, "EVAL \"for i = 1, 5 do redis.call('PEXPIRE', i, 100) end return 1\" 0", "1");
    desk_run(&d, 6);
    desk_expect(&d, 0, "DBSIZE", "5995");
    desk_run(&d, 22);
    desk_expect(&d, 0, "DBSIZE", "0");
    assert_true(end(true));
}

/* ---- spanning ops ---- */

static uint64_t requests_for(unsigned node, const char *pipeline, const char *last_reply)
{
    struct gate_stats before, after;
    uint64_t least = UINT64_MAX; /* upkeep sends requests too, now and then */
    for (unsigned i = 0; i < 3; i++) {
        gate_stats(d.g.c->servers[node].node->shards[0].gate, &before);
        assert_string_equal(console_ask(&d.at[node], pipeline, DEPTH), last_reply);
        gate_stats(d.g.c->servers[node].node->shards[0].gate, &after);
        least = MIN(least, after.reads + after.writes - before.reads - before.writes);
    }
    return least;
}

static void test_a_pipeline_is_one_request(void **state)
{
    begin(1, NODES, 100);
    unsigned follower = (leader_of(&d.g, FIRST) + 1) % NODES;
    assert_int_equal(requests_for(follower, "INCR a\r\nMSET b 1 c 2\r\nDEL d e\r\nSETEX f 99 v", "OK"), 1);
    assert_int_equal(requests_for(follower, "GET a\r\nTTL f\r\nEXISTS d e\r\nMGET b c", "1 2"), 1);
    assert_int_equal(requests_for(follower, "MULTI\r\nSET a 0\r\nGET c\r\nEXEC", "OK 2"), 1);
    assert_true(end(true));
}

/* Answers get lost, so that ops are sent again, and meet a lock, a split or a merge then. */
static void disturb(unsigned ms)
{
    struct sim_server *servers = d.g.c->servers;
    if (ms % 2000 == 0) {
        for (unsigned other = 1; other < NODES; other++) net_reset(servers[0].machine, servers[other].machine);
        net_heal_all(d.g.w);
    }
    if (ms % 2000 == 1000)
        for (unsigned from = 1; from < NODES; from++) net_cut(servers[from].machine, servers[0].machine);
    if (ms % 100 != 0 || !rng_chance(&rng, partitions() == 1 ? 40 : 3)) return;
    if (partitions() == 1) admin_split_at(d.g.c, FIRST, SLOTS / 2);
    else admin_merge(d.g.c);
}

static bool is_idle(const struct console *c) { return c->got == c->expected; }
static unsigned long number_in(const struct console *c, unsigned reply) { return strtoul(c->replies[reply], NULL, 10); }

/* Each round counts `a`, and every other then `b`. The long reply is more than a partition remembers of other ops. */
static void count_up(struct console *writer, unsigned round)
{
    console_send(writer,
                 round % 2 != 0 ? "INCR a\r\nMSET x 1 y 1\r\nINCR b\r\nINCRBY a 0"
                                : "MULTI\r\nINCR a\r\nMGET b long\r\nEXEC",
                 DEPTH);
}

static bool commands_apply_once(uint64_t seed)
{
    struct console *writer = &d.at[0], *reader = &d.at[1], *locker = &d.at[2];
    unsigned round = 1, split_ms = 0;
    bool good = true;
    begin(seed, NODES, 100);
    desk_expect(&d, 0, "SETRANGE long 260 x", "261");
    count_up(writer, round);
    for (unsigned ms = 0; ms < 40000 && good; ms += 10) {
        disturb(ms);
        split_ms += partitions() > 1 ? 10 : 0;
        world_run(d.g.w, 10 * NS_PER_MS);
        if (is_idle(writer)) {
            good = number_in(writer, DEPTH - 1) == round;
            if (!good) print_message("round %u: %s\n", round, writer->replies[DEPTH - 1]);
            count_up(writer, ++round);
        }
        if (is_idle(reader)) {
            good = good && 2 * number_in(reader, 0) <= number_in(reader, 1) + 1;
            console_send(reader, "GET b\r\nGET a", 2);
        }
        if (is_idle(locker) && ms % 2000 < 600)
            console_send(locker, "EVAL \"return redis.call('INCRBY', KEYS[1], 0)\" 1 a", 1);
    }
    assert_true(!good || (round > 50 && split_ms != 0));
    return end(good);
}

static void do_nothing(struct actor *a) {}

static void hold_lock(struct actor *a)
{
    struct bytes key = K("b");
    txn_begin(a->s, (struct txn_options){0});
    OK(data_run_lock(a->s, TABLE_DEFAULT, &key, 1, &a->err));
    OK(data_sleep(a->s, 6 * NS_PER_S, &a->err));
    OK(txn_commit(a->s, &a->err));
}

/* The op's answer is lost, or the op itself, and its second copy meets a lock. */
static bool resent_op_applies_once(uint64_t seed)
{
    struct actor locker = {0};
    begin(seed, NODES, 100);
    desk_run(&d, 20);                                             /* the balancer has had its say */
    actor_run(&d.g, leader_of(&d.g, FIRST), &locker, do_nothing); /* its first run takes a while */
    unsigned leader = leader_of(&d.g, FIRST), node = (leader + 1) % NODES;
    struct sim_node *ends[] = {d.g.c->servers[node].machine, d.g.c->servers[leader].machine};
    desk_expect(&d, node, "MSET a 0 b 0", "OK");
    net_cut(ends[seed % 2], ends[1 - seed % 2]);
    console_send(&d.at[node], "INCR a\r\nINCR b", 2);
    world_run(d.g.w, 100 * NS_PER_MS);
    desk_expect(&d, leader, "MGET a b", seed % 2 == 1 ? "1 1" : "0 0");
    actor_start(&d.g, leader, &locker, hold_lock);
    world_run(d.g.w, 20 * NS_PER_MS);
    net_reset(ends[0], ends[1]);
    net_heal_all(d.g.w);
    desk_run(&d, 4);
    bool good = d.at[node].got != 0; /* the first command has not waited for the lock of the second */
    actor_wait(&locker);
    good = strcmp(console_wait(&d.at[node]), "1") == 0 && good;
    return end(good && strcmp(console_ask(&d.at[node], "MGET a b", 1), "1 1") == 0);
}

static void test_commands_apply_once(void **state)
{
    assert_true(resent_op_applies_once(1));
    assert_true(resent_op_applies_once(2));
    for (uint64_t seed = 1; seed <= by_tier(1, 8); seed++) assert_true(commands_apply_once(seed));
}

static void test_planted_bugs_are_found(void **state)
{
#ifdef CAIRN_MUTATIONS
    assert_true(caught("split_parts_pipelines", pipelines_keep_it_whole, 1));
    assert_true(caught("redirect_splits_merge_again", redirects_spread_it, 1));
    assert_true(caught("resent_span_is_parted", resent_op_applies_once, 1));
    assert_true(caught("long_span_result_not_kept", commands_apply_once, 1));
#endif
}

int main(int argc, char **argv)
{
    if (argc > 1) cmocka_set_test_filter(argv[1]); /* a pattern of the tests' names */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_saturation),
        cmocka_unit_test(test_it_follows_clients_to_a_node_without_a_replica),
        cmocka_unit_test(test_redirects_make_every_node_a_master),
        cmocka_unit_test(test_every_client_sees_one_master),
        cmocka_unit_test(test_the_sweep_keeps_up_with_all_slots),
        cmocka_unit_test(test_a_pipeline_is_one_request),
        cmocka_unit_test(test_commands_apply_once),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
