/* takeover_test.c - a primary table with two replicas survives the loss of either, and never has two primaries.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/control/move.h"
#include "model/catalog/catalog_loss.h"
#include "sim/scenario/console_test_util.h"

enum { PARTITION = 2 };

struct pair {
    struct desk d;
    struct sim_server *primary, *secondary;
    unsigned third; /* the node without a replica */
};

static void pair_init(struct pair *p, uint64_t seed, const char *replication)
{
    char alter[100];
    desk_init(&p->d, seed, 1);
    snprintf(alter, sizeof alter, "TABLE ALTER default replicas 2 replication %s", replication);
    desk_expect(&p->d, 0, alter, "OK");
    desk_run(&p->d, 20);
    p->third = NODES;
    for (unsigned i = 0; i < NODES; i++) {
        struct sim_server *s = &p->d.g.c->servers[i];
        struct replica *r = replica_on(s, PARTITION);
        if (r == NULL) p->third = i;
        else if (replica_leads(r)) p->primary = s;
        else p->secondary = s;
    }
    assert_int_not_equal(p->third, NODES);
    desk_expect(&p->d, p->third, "INCR n", "1");
    desk_run(&p->d, 1);
}

static void ask(struct pair *p, const char *command, const char *begins)
{
    desk_expect(&p->d, p->third, command, begins);
}

static void lose(struct pair *p, struct sim_server *s)
{
    server_crash(s, SIM_KILL);
    desk_run(&p->d, 2);
}

static void bring_back(struct pair *p, struct sim_server *s)
{
    server_restart_later(s, NS_PER_MS);
    desk_run(&p->d, 15);
}

static void pair_deinit(struct pair *p)
{
    assert_null(sim_cluster_finding(p->d.g.c));
    rig_deinit(&p->d.g);
}

static void test_each_is_lost_in_turn(void **state)
{
    static struct pair p;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        pair_init(&p, seed, seed % 2 != 0 ? "primary:sync" : "primary:async");
        lose(&p, p.primary);
        ask(&p, "INCR n", "2");
        bring_back(&p, p.primary);
        const struct catalog *c = p.secondary->node->shards[0].catalog;
        assert_int_equal(catalog_loss_count(c),
                         seed % 2 == 0); /* what may have been lost was not, as its primary says */
        assert_false(catalog_each_loss(c, &(uint64_t){0}, &(struct catalog_loss){0}));
        lose(&p, p.secondary);
        ask(&p, "INCR n", "3");
        pair_deinit(&p);
    }
}

static void test_one_returns_after_both_crashed(void **state)
{
    static struct pair p;
    pair_init(&p, 1, "primary:sync");
    server_crash(p.primary, SIM_KILL);
    lose(&p, p.secondary);
    bring_back(&p, p.secondary);
    ask(&p, "INCR n", "2");
    pair_deinit(&p);
}

static void test_a_disk_stalls(void **state)
{
    static struct pair p;
    for (uint64_t seed = 1; seed <= 4; seed++) {
        pair_init(&p, seed, "primary:sync");
        sim_disk_stall((seed % 2 != 0 ? p.primary : p.secondary)->machine, 60 * NS_PER_S);
        console_ask(&p.d.at[p.third], "SET stuck 1", 1);
        desk_run(&p.d, 5);
        ask(&p, "INCR n", "2");
        pair_deinit(&p);
    }
}

static void test_promises_stay(void **state)
{
    static const char *const modes[] = {"primary:sync:2", "primary:semi-sync:1", "raft"};
    static struct pair p;
    for (size_t i = 0; i < ARRAY_COUNT(modes); i++) {
        pair_init(&p, 1, modes[i]);
        lose(&p, p.primary);
        bool raft = strcmp(modes[i], "raft") == 0;
        ask(&p, "GET n", raft ? "UNAVAILABLE" : "1");
        if (!raft) ask(&p, "INCR n", "UNAVAILABLE not executed");
        bring_back(&p, p.primary);
        ask(&p, "INCR n", "2");
        pair_deinit(&p);
    }
}

static void pause_moves(void *shard)
{
    struct buf body = {0};
    catalog_op_setting(&body, MOVES_HELD, "yes");
    shard_propose(shard, CATALOG_SETTING, buf_view(&body), NS_PER_S);
    buf_deinit(&body);
}

static void test_returns_while_moves_are_paused(void **state)
{
    static struct pair p;
    pair_init(&p, 1, "primary:sync:2");
    world_call(world_loop(p.primary->machine, 0), pause_moves, &p.primary->node->shards[0]);
    desk_run(&p.d, 1);
    assert_true(moves_held(cluster_catalog(p.d.g.c)));
    lose(&p, p.primary);
    ask(&p, "GET n", "1");
    bring_back(&p, p.primary);
    ask(&p, "INCR n", "2");
    pair_deinit(&p);
}

/* The survivor is lost too, and the first one returns without the last write: it must not serve. */
static bool stale_replica_waits(uint64_t seed)
{
    static struct pair p;
    pair_init(&p, seed, seed % 2 != 0 ? "primary:async" : "primary:sync");
    net_cut_both(p.primary->machine, p.secondary->machine);
    net_cut_both(p.primary->machine, p.d.g.c->servers[p.third].machine);
    desk_run(&p.d, 2);
    ask(&p, "INCR n", "2");
    lose(&p, p.secondary);
    net_heal_all(p.d.g.w);
    desk_run(&p.d, 15);
    if (replica_leads(replica_on(p.primary, PARTITION))) return false;
    ask(&p, "GET n", "UNAVAILABLE");
    bring_back(&p, p.secondary);
    ask(&p, "GET n", "2");
    pair_deinit(&p);
    return true;
}

static void test_stale_replica_waits(void **state)
{
    assert_true(stale_replica_waits(1));
    assert_true(stale_replica_waits(2));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("takeover_granted_twice", stale_replica_waits, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_is_lost_in_turn),
                                       cmocka_unit_test(test_one_returns_after_both_crashed),
                                       cmocka_unit_test(test_a_disk_stalls),
                                       cmocka_unit_test(test_promises_stay),
                                       cmocka_unit_test(test_returns_while_moves_are_paused),
                                       cmocka_unit_test(test_stale_replica_waits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
