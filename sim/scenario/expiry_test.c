/* expiry_test.c - no start, failover or handover ends a key early, one wrong clock ends none, and no pause lets one live on.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "model/read_lag.h"
#include "sim/scenario/console_test_util.h"

enum { DAY_MS = 24 * 3600 * 1000, DATA = 2 /* the one partition of the default table */, SLACK_MS = 20 };

static struct desk d;

static struct sim_server *server(unsigned node) { return &d.g.c->servers[node]; }
static uint64_t now_ms(void) { return world_now_ns(d.g.w) / NS_PER_MS; }

static void stop_now(void *ctx) { node_stop(((struct sim_server *)ctx)->node); }

/* Asks until the node answers with a number. */
static int64_t number(unsigned node, const char *command)
{
    for (int i = 0; i < 1000; i++) {
        char *end;
        const char *reply = server(node)->node != NULL ? console_ask(&d.at[node], command, 1) : "";
        int64_t value = strtoll(reply, &end, 10);
        if (end != reply && *end == 0) return value;
        world_run(d.g.w, 10 * NS_PER_MS);
    }
    fail_msg("no answer to %s", command);
    return 0;
}

enum trouble { KILL_LEADER, RESTART_LEADER_AT_ONCE, STOP_LEADER, RESTART_ALL, ADD_NODE, TROUBLE_COUNT };

static void make_trouble(enum trouble trouble, unsigned leader)
{
    if (trouble == ADD_NODE) cluster_add(d.g.c, NULL);
    if (trouble == STOP_LEADER) world_call(world_loop(server(leader)->machine, 0), stop_now, server(leader));
    for (unsigned i = 0; i < NODES && trouble != ADD_NODE && trouble != STOP_LEADER; i++) {
        if (i != leader && trouble != RESTART_ALL) continue;
        server_crash(server(i), SIM_KILL);
        server_restart_later(server(i), trouble == KILL_LEADER ? 3 * NS_PER_S : 30 * NS_PER_MS);
    }
}

/* False: the time that a key has left was, at some moment, shorter than the wall clock says. */
static bool keeps_its_time(uint64_t seed)
{
    enum { TTL_MS = 60000 };
    bool good = true;
    desk_init(&d, seed, 1);
    for (unsigned i = 0; i < NODES; i++)
        world_clock_jump(server(i)->machine, -world_clock_error_ms(server(i)->machine));
    desk_run(&d, 15);
    unsigned leader = leader_of(&d.g, DATA), other = (leader + 1) % NODES;
    uint64_t set_ms = now_ms();
    desk_expect(&d, other, "SET lock a PX 60000", "OK");
    make_trouble((enum trouble)(seed % TROUBLE_COUNT), leader);
    while (now_ms() < set_ms + 10000 && good) {
        int64_t left_ms = number(other, "PTTL lock");
        good = left_ms >= TTL_MS - (int64_t)(now_ms() - set_ms) - SLACK_MS;
        world_run(d.g.w, 10 * NS_PER_MS);
    }
    rig_deinit(&d.g);
    return good;
}

static void test_no_key_ends_early(void **state)
{
    for (uint64_t seed = 1; seed <= 3 * TROUBLE_COUNT; seed++)
        if (!keeps_its_time(seed)) fail_msg("seed %llu", (unsigned long long)seed);
#ifdef CAIRN_MUTATIONS
    bool seen = false; /* whether a restart meets the bug depends on the order of elections, and so on the seed */
    for (uint64_t seed = RESTART_ALL; seed <= 10 * TROUBLE_COUNT && !seen; seed += TROUBLE_COUNT)
        seen = caught("elected_ahead_of_time", keeps_its_time, seed);
    assert_true(seen);
#endif
}

/* The clock of one node is a day ahead while it can't be outvoted. False: that time was adopted. */
static bool survives_a_wrong_clock(uint64_t seed)
{
    const unsigned wrong = seed % NODES, other = (wrong + 1) % NODES, third = (wrong + 2) % NODES;
    desk_init(&d, seed, 3);
    desk_expect(&d, other, "SET a 1 EX 3600\r\nSET b 1 EX 3600", "OK");
    desk_expect(&d, other, "SET c 1 EX 3600", "OK"); /* one in each partition */
    server_crash(server(third), SIM_KILL);
    server_restart_later(server(third), 40 * NS_PER_S);
    if (seed % 2 == 0) { /* all stop, and it is the first to start; otherwise the clock steps while it runs */
        server_crash(server(wrong), SIM_KILL);
        server_crash(server(other), SIM_KILL);
        server_restart_later(server(wrong), NS_PER_S);
        server_restart_later(server(other), (seed % 4 == 0 ? 3 : 20) * NS_PER_S);
    }
    world_clock_jump(server(wrong)->machine, DAY_MS);
    desk_run(&d, 60);
    world_clock_jump(server(wrong)->machine, -DAY_MS);
    desk_run(&d, 15);
    bool good = number(other, "EXISTS a b c") == 3;
    desk_expect(&d, wrong, "SET short 1 PX 1000", "OK");
    desk_run(&d, 2);
    good = good && number(wrong, "EXISTS short") == 0;
    rig_deinit(&d.g);
    return good;
}

static void test_one_wrong_clock(void **state)
{
    for (uint64_t seed = 1; seed <= 6; seed++)
        if (!survives_a_wrong_clock(seed)) fail_msg("seed %llu", (unsigned long long)seed);
#ifdef CAIRN_MUTATIONS
    assert_true(caught("lone_clock_trusted", survives_a_wrong_clock, 4));
    assert_true(caught("lone_clock_trusted", survives_a_wrong_clock, 1));
#endif
}

/* The time that the whole cluster was down has passed for its keys, too. */
static void test_time_goes_on_after_an_outage(void **state)
{
    desk_init(&d, 1, 1);
    desk_expect(&d, 0, "SET a 1 EX 3600", "OK");
    for (unsigned i = 0; i < NODES; i++) {
        server_crash(server(i), SIM_KILL);
        world_clock_jump(server(i)->machine, DAY_MS);
        server_restart_later(server(i), (1 + 2 * i) * NS_PER_S);
    }
    desk_run(&d, 3);
    assert_int_equal(number(0, "EXISTS a"), 0);
    rig_deinit(&d.g);
}

/* All nodes stand still, for less than a lease or for much longer. False: a key was read after its time. */
static bool expires_during_a_pause(uint64_t seed)
{
    const uint64_t pause_ms = seed % 2 == 0 ? 8000 : 300 + 100 * seed;
    desk_init(&d, seed, 1);
    for (unsigned i = 0; i < NODES; i++)
        world_clock_jump(server(i)->machine, -world_clock_error_ms(server(i)->machine));
    desk_run(&d, 15);
    if (seed > 6) { /* a leader without followers never loses its lease */
        desk_expect(&d, 0, "TABLE CREATE lone REPLICAS 1 PARTITIONS 1", "OK");
        for (unsigned i = 0; i < NODES; i++) desk_expect(&d, i, "TABLE USE lone", "OK");
    }
    desk_expect(&d, 0, "SET long 1 PX 60000", "OK");
    desk_expect(&d, 0, "SET short 1 PX 200", "OK");
    for (unsigned i = 0; i < NODES; i++) world_pause(server(i)->machine, pause_ms * NS_PER_MS);
    world_run(d.g.w, (pause_ms - 1) * NS_PER_MS);
    bool good = number(seed % NODES, "EXISTS short") == 0;
    good = good && number(seed % NODES, "PTTL long") <= 60000 - (int64_t)pause_ms + (int64_t)READ_LAG_LONG_MS;
    rig_deinit(&d.g);
    return good;
}

static void test_time_goes_on_during_a_pause(void **state)
{
    for (uint64_t seed = 1; seed <= 12; seed++)
        if (!expires_during_a_pause(seed)) fail_msg("seed %llu", (unsigned long long)seed);
#ifdef CAIRN_MUTATIONS
    bool seen = false; /* the read must reach the leader before its new limit is on disk */
    for (uint64_t seed = 7; seed <= 12 && !seen; seed++)
        seen = caught("lagging_read_served", expires_during_a_pause, seed);
    assert_true(seen);
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_key_ends_early), cmocka_unit_test(test_one_wrong_clock),
                                       cmocka_unit_test(test_time_goes_on_after_an_outage),
                                       cmocka_unit_test(test_time_goes_on_during_a_pause)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
