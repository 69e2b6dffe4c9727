/* database_rename_test.c - a database is renamed back and forth while nodes are killed. Its grant must end on the name that it has.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "data/access/draft.h"
#include "sim/scenario/sql_task_test_util.h"

enum { SEEDS = 10, ROUNDS = 12, RENAMES_PER_TASK = 5 };

static unsigned begun;

static enum status create(struct data_session *s, uint32_t unused, struct error *err)
{
    struct client client;
    enum status st = run_sql(s, &client, "CREATE DATABASE side_a");
    return st == ST_OK ? run_sql(s, &client, "CREATE ROLE reader; GRANT CONNECT ON DATABASE side_a TO reader") : st;
}

static enum status find_name(struct data_session *s, struct client *client)
{
    return run_sql(s, client, "SELECT string_agg(datname, ' ') FROM pg_database WHERE datname LIKE 'side%%'");
}

static enum status check_grant(struct data_session *s, uint32_t unused, struct error *err)
{
    struct access *access = data_access(data_of(s));
    struct client name;
    enum status st = find_name(s, &name);
    if (st == ST_OK) st = access_catch_up(access, err);
    if (st != ST_OK) return st;
    const struct policy *policy = access_policy(access);
    if (policy->grant_count != 1) FIND("round %d: %zu grants", now.round, policy->grant_count);
    else if (strcmp(policy->grants[0].name, name.answer) != 0)
        FIND("round %d: the database is %s, and its grant is on %s", now.round, name.answer, policy->grants[0].name);
    return ST_OK;
}

static enum status rename_some(struct data_session *s, uint32_t table, struct error *err)
{
    enum status st = ST_OK;
    for (int i = 0; st == ST_OK && i < RENAMES_PER_TASK; i++) {
        struct client name, client;
        begun++;
        st = find_name(s, &name);
        if (st == ST_OK)
            st = run_sql(s, &client, "ALTER DATABASE %s RENAME TO %s", name.answer,
                         strcmp(name.answer, "side_a") == 0 ? "side_b" : "side_a");
        if (st == ST_OK) st = check_grant(s, table, err);
    }
    return st;
}

/* Kills the node of a task at some moment of its third rename. */
static bool run_round(void)
{
    static struct task victim;
    victim = (struct task){rename_some};
    task_start_unless_running(&victim);
    unsigned second = begun + 2;
    while (begun < second && task_is_running(&victim)) world_run(now.rig.w, NS_PER_MS / 10);
    uint64_t began_ns = world_now_ns(now.rig.w);
    while (begun == second && task_is_running(&victim)) world_run(now.rig.w, NS_PER_MS / 10);
    world_run(now.rig.w, rng_below(&now.rng, world_now_ns(now.rig.w) - began_ns + 1));
    bool kills = task_is_running(&victim);
    if (kills) {
        server_crash(victim.server, SIM_KILL);
        server_restart_later(victim.server, NS_PER_S);
    }
    world_run(now.rig.w, 30 * NS_PER_S); /* for the sweep */
    insist_on(check_grant);
    return kills;
}

static bool grants_follow(uint64_t seed)
{
    struct sim_cluster_options options = {.nodes = 3, .shards = 1, .partitions = 1};
    unsigned kills = 0;
    now = (struct scenario){.rig.w = world_new(seed)};
    now.rig.c = sim_cluster_new(now.rig.w, &options);
    rng_init(&now.rng, seed);
    world_run(now.rig.w, 5 * NS_PER_S);
    insist_on(create);
    for (; now.round < ROUNDS && now.finding[0] == 0; now.round++) kills += run_round();
    if (kills == 0) FIND("no rename was under way when its node should be killed");
    if (sim_cluster_finding(now.rig.c) != NULL) FIND("%s", sim_cluster_finding(now.rig.c));
    printf("seed %" PRIu64 ": %u kills. %s\n", seed, kills, now.finding);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static void test_grants_follow_a_renamed_database(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, SEEDS); seed++) assert_true(grants_follow(seed));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_grants_follow_a_renamed_database)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
