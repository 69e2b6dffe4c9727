/* resting_view_test.c - how soon a resting view follows its input after a fault of its node.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "sim/check/job_holder.h"
#include "sim/scenario/sql_task_test_util.h"

enum { RESTS_S = 12, PROMISED_MS = 10000, GIVES_UP_MS = 20000, LOOK_MS = 250 };
enum fault { KILL, POWER, PAUSE, ISOLATE, DEAF, MUTE, CUT_FROM_LEADER, FAULTS };
static const char *const fault_names[FAULTS] = {"killed", "without power",      "paused", "isolated", "deaf",
                                                "mute",   "cut from the leader"};

static const char *statement;
static struct client client;
static struct job_holder held;

static void run_statement(struct actor *a)
{
    while (run_sql(a->s, &client, "%s", statement) != ST_OK) OK(data_sleep(a->s, 100 * NS_PER_MS, &a->err));
}

static void read_holder(struct actor *a) { OK(job_holder_read(a->s, 1, &held)); }

static void sql(unsigned node, const char *text)
{
    statement = text;
    actor_run(&now.rig, node, &(struct actor){0}, run_statement);
}

static void pass_ms(uint64_t ms) { world_run(now.rig.w, ms * NS_PER_MS); }

static void note_leader(void *out, struct data_range span, uint64_t leader) { *(uint64_t *)out = leader; }

static unsigned index_of(uint64_t node_id)
{
    unsigned index = 0;
    while (now.rig.c->servers[index].node_id != node_id) assert_true(++index < now.rig.c->count);
    return index;
}

static unsigned leader_of_database(void)
{
    struct data *data = now.rig.c->servers[0].node->shards[0].data;
    uint32_t table = 0;
    uint64_t leader = 0;
    world_enter(now.rig.c->servers[0].machine);
    assert_int_equal(data_internal_table_find(data, "sql.1", &table), ST_OK);
    data_spans(data, table, (struct data_range){0}, note_leader, &leader);
    world_leave(now.rig.w);
    return index_of(leader);
}

static void disturb(enum fault fault, unsigned holder, unsigned leader)
{
    struct sim_server *servers = now.rig.c->servers;
    if (fault == KILL || fault == POWER) server_crash(&servers[holder], fault == KILL ? SIM_KILL : SIM_POWER_LOSS);
    if (fault == PAUSE) world_pause(servers[holder].machine, 2 * GIVES_UP_MS * NS_PER_MS);
    for (unsigned i = 0; i < now.rig.c->count; i++) {
        bool is_cut = fault == ISOLATE || (fault == CUT_FROM_LEADER && i == leader);
        if (i != holder && (is_cut || fault == DEAF)) net_cut(servers[i].machine, servers[holder].machine);
        if (i != holder && (is_cut || fault == MUTE)) net_cut(servers[holder].machine, servers[i].machine);
    }
}

static uint64_t delay_ms(unsigned nodes, enum fault fault, uint64_t seed)
{
    now = (struct scenario){.rig.w = world_new(seed)};
    now.rig.c = sim_cluster_new(now.rig.w, &(struct sim_cluster_options){.nodes = nodes, .shards = 1, .partitions = 1});
    pass_ms(6000);
    sql(0, "CREATE TABLE t (id int PRIMARY KEY)");
    sql(0, "CREATE MATERIALIZED VIEW v WITH (continuous) AS SELECT count(*) AS n FROM t");
    unsigned holder, leader;
    for (;;) {
        pass_ms(RESTS_S * 1000);
        actor_run(&now.rig, 0, &(struct actor){0}, read_holder);
        holder = index_of(held.node);
        leader = leader_of_database();
        if (fault != CUT_FROM_LEADER || holder != leader) break;
        world_pause(now.rig.c->servers[holder].machine, 8 * NS_PER_S);
        pass_ms(8000);
    }
    assert_true(held.rests);
    unsigned other = 0;
    while (other == holder || other == leader) other++;
    disturb(fault, holder, leader);
    sql(other, "INSERT INTO t VALUES (1) ON CONFLICT DO NOTHING");
    uint64_t written_ns = world_now_ns(now.rig.w), taken_ms = 0;
    do {
        pass_ms(LOOK_MS);
        sql(other, "SELECT n::text FROM v");
        taken_ms = (world_now_ns(now.rig.w) - written_ns) / NS_PER_MS;
    } while (strcmp(client.answer, "1") != 0 && taken_ms < GIVES_UP_MS);
    printf("%u nodes, %s: %" PRIu64 " ms\n", nodes, fault_names[fault], taken_ms);
    assert_null(sim_cluster_finding(now.rig.c));
    sim_cluster_free(now.rig.c);
    world_free(now.rig.w);
    return taken_ms;
}

static void test_another_node_takes_over_within_ten_seconds(void **state)
{
    uint64_t longest_ms = 0;
    for (unsigned nodes = 3; nodes <= (unsigned)by_tier(3, 9); nodes += 3)
        for (enum fault fault = 0; fault < FAULTS; fault++) {
            uint64_t taken_ms = delay_ms(nodes, fault, nodes + fault);
            longest_ms = MAX(longest_ms, taken_ms);
        }
    assert_true(longest_ms <= PROMISED_MS);
}

#ifdef CAIRN_MUTATIONS
static void test_the_planted_bug_is_found(void **state)
{
    mutation_set("unfit_node_keeps_its_jobs");
    uint64_t taken_ms = delay_ms(3, CUT_FROM_LEADER, 3 + CUT_FROM_LEADER);
    mutation_set(NULL);
    assert_true(taken_ms > PROMISED_MS / 2); /* the view then waits until the leader happens to move */
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_another_node_takes_over_within_ten_seconds),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_the_planted_bug_is_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
