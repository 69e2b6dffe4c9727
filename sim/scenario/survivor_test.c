/* survivor_test.c - a primary:sync table goes on with any one replica that is in sync, and with no other.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"
#include "sim/workload/recovery.h"

enum { NODES = 5, PARTITION = 2 };
enum node_role { PRIMARY, SECOND, THIRD, SPARE, OTHER_SPARE }; /* at the start; the spares have no replica */

static struct {
    struct rig g;
    struct sim_server *node[NODES];
    struct console at[NODES];
} t;

static void run(unsigned seconds) { world_run(t.g.w, seconds * NS_PER_S); }

static bool answers(enum node_role at, const char *command, const char *begins)
{
    return strncmp(console_ask(&t.at[at], command, 1), begins, strlen(begins)) == 0;
}

static void expect(const char *command, const char *begins)
{
    if (!answers(SPARE, command, begins)) fail_msg("%s: '%s', not '%s'", command, t.at[SPARE].replies[0], begins);
}

static void begin(uint64_t seed, const char *replication)
{
    static const char *const hosts[NODES] = {"c1", "c2", "c3", "c4", "c5"};
    char alter[100];
    t.g = (struct rig){.w = world_new(seed)};
    t.g.c = sim_cluster_new(t.g.w, &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1});
    run(20);
    for (unsigned i = 0, secondary = SECOND, spare = SPARE; i < NODES; i++) {
        struct replica *r = replica_on(&t.g.c->servers[i], PARTITION);
        unsigned role = r == NULL ? spare++ : replica_leads(r) ? PRIMARY : secondary++;
        assert_in_range(role, 0, NODES - 1);
        t.node[role] = &t.g.c->servers[i];
        console_init(&t.at[role], t.g.w, hosts[i], t.node[role]->address);
    }
    run(1);
    snprintf(alter, sizeof alter, "TABLE ALTER default replication %s", replication);
    expect(alter, "OK");
    run(2);
    expect("INCR n", "1");
    run(1);
}

static bool end(void)
{
    bool good = sim_cluster_finding(t.g.c) == NULL;
    rig_deinit(&t.g);
    return good;
}

static void kill_node(enum node_role role) { server_crash(t.node[role], SIM_KILL); }

static void bring_back(enum node_role role)
{
    server_restart_later(t.node[role], NS_PER_MS);
    run(10);
}

static void leave_only(enum node_role survivor)
{
    for (enum node_role role = PRIMARY; role <= THIRD; role++)
        if (role != survivor) kill_node(role);
    run(4);
}

/* The primary and the second replica, a majority, keep each other. */
static void cut_off_majority(void)
{
    for (enum node_role role = THIRD; role <= OTHER_SPARE; role++) {
        net_cut_both(t.node[PRIMARY]->machine, t.node[role]->machine);
        net_cut_both(t.node[SECOND]->machine, t.node[role]->machine);
    }
}

static void test_any_one_survives(void **state)
{
    for (enum node_role survivor = PRIMARY; survivor <= THIRD; survivor++) {
        enum node_role next = (survivor + 1) % 3;
        begin(1 + survivor, "primary:sync");
        leave_only(survivor);
        expect("INCR n", "2");
        bring_back(next);
        kill_node(survivor);
        run(4);
        expect("INCR n", "3");
        assert_true(end());
    }
}

static void test_one_after_another(void **state)
{
    begin(1, "primary:sync");
    kill_node(PRIMARY);
    run(4);
    expect("INCR n", "2");
    kill_node(SECOND);
    run(4);
    expect("INCR n", "3");
    assert_true(end());
}

static void test_minimum_holds(void **state)
{
    begin(1, "primary:sync:2");
    leave_only(THIRD);
    expect("GET n", "1");
    expect("INCR n", "UNAVAILABLE not executed");
    bring_back(SECOND);
    expect("INCR n", "2");
    assert_true(end());
}

/* Reads wait from the lapse of its promise until it is out of sync. */
static void test_a_silent_replica_holds_reads_up_briefly(void **state)
{
    uint64_t longest_ns = 0;
    begin(1, "primary:sync:2");
    kill_node(THIRD);
    for (uint64_t end_ns = world_now_ns(t.g.w) + 3 * NS_PER_S; world_now_ns(t.g.w) < end_ns;) {
        uint64_t asked_ns = world_now_ns(t.g.w);
        expect("GET n", "1");
        longest_ns = MAX(longest_ns, world_now_ns(t.g.w) - asked_ns);
    }
    assert_in_range(longest_ns / NS_PER_MS, 100, 750);
    assert_true(end());
}

/* By its own log it is still in sync. */
static bool replica_behind_waits(uint64_t seed)
{
    begin(seed, "primary:sync");
    kill_node(THIRD);
    expect("INCR n", "2");
    leave_only(THIRD);
    bring_back(THIRD);
    if (!answers(SPARE, "GET n", "UNAVAILABLE")) return false;
    bring_back(SECOND);
    expect("GET n", "2");
    return end();
}

static void take_over_from_majority(uint64_t seed)
{
    begin(seed, "primary:sync");
    cut_off_majority();
    run(5);
    expect("INCR n", "2");
}

static bool majority_is_fenced(uint64_t seed)
{
    take_over_from_majority(seed);
    if (answers(PRIMARY, "GET n", "1")) return false;
    for (enum node_role spare = SPARE; spare <= OTHER_SPARE;
         spare++) { /* now it has the catalog, and the survivor is alone */
        net_cut_both(t.node[spare]->machine, t.node[THIRD]->machine);
        net_heal_both(t.node[spare]->machine, t.node[PRIMARY]->machine);
        net_heal_both(t.node[spare]->machine, t.node[SECOND]->machine);
    }
    run(10);
    if (answers(PRIMARY, "GET n", "1")) return false;
    net_heal_all(t.g.w);
    run(10);
    return answers(PRIMARY, "INCR n", "3") && end();
}

static void test_survivor_is_lost_for_good(void **state)
{
    struct recover_plan plan;
    char why[200];
    take_over_from_majority(1);
    kill_node(THIRD);
    t.node[THIRD]->removal = REMOVAL_DONE;
    server_gone(t.node[THIRD]);
    net_heal_all(t.g.w);
    run(10);
    expect("GET n", "UNAVAILABLE");
    if (!sim_recover(t.g.c, false, &plan, why, sizeof why)) fail_msg("%s", why);
    assert_int_equal(plan.alone, 1);
    recover_plan_deinit(&plan);
    run(20);
    expect("GET n", "1");
    if (!sim_cluster_whole(t.g.c, why, sizeof why)) fail_msg("%s", why);
    rig_deinit(&t.g);
}

static void test_only_one_side_serves(void **state)
{
    assert_true(replica_behind_waits(1));
    assert_true(majority_is_fenced(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("takeover_out_of_sync", replica_behind_waits, 1));
    assert_true(caught("lease_without_in_sync", majority_is_fenced, 1));
    assert_true(caught("grant_holder_dropped", majority_is_fenced, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_any_one_survives),
                                       cmocka_unit_test(test_one_after_another),
                                       cmocka_unit_test(test_minimum_holds),
                                       cmocka_unit_test(test_a_silent_replica_holds_reads_up_briefly),
                                       cmocka_unit_test(test_survivor_is_lost_for_good),
                                       cmocka_unit_test(test_only_one_side_serves)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
