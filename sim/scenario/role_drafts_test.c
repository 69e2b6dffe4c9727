/* role_drafts_test.c - transactions create a role and its schema, while their nodes are killed. Both must come to exist or neither, and
 * each draft must be applied once.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "data/access/draft.h"
#include "sim/scenario/sql_task_test_util.h"

enum { SEEDS = 20, HUNT_SEEDS = 10, ROUNDS = 10, CREATIONS_PER_TASK = 6 };

static unsigned begun, acknowledged;

static enum status create_some(struct data_session *s, uint32_t unused, struct error *err)
{
    struct client client;
    for (int i = 0; i < CREATIONS_PER_TASK; i++) {
        unsigned n = begun++;
        bool commits = n % 4 != 0;
        char name[20];
        snprintf(name, sizeof name, "r%u", n);
        enum status st = run_sql(s, &client, "BEGIN; CREATE ROLE %s; CREATE SCHEMA AUTHORIZATION %s; %s", name, name,
                                 commits ? "COMMIT" : "ROLLBACK");
        if (st == ST_OK) st = access_catch_up(data_access(data_of(s)), err);
        if (st != ST_OK) return st;
        acknowledged += commits;
        if ((policy_role_named(access_policy(data_access(data_of(s))), bytes_str(name)) != NULL) != commits)
            FIND("role %s does not follow its answered transaction", name);
    }
    return ST_OK;
}

static enum status audit(struct data_session *s, uint32_t unused, struct error *err)
{
    struct access *access = data_access(data_of(s));
    struct client client;
    char expected[sizeof client.answer];
    enum status st = access_catch_up(access, err);
    if (st == ST_OK)
        st = run_sql(s, &client,
                     "SELECT count(*) || ' ' || count(*) FILTER (WHERE pg_get_userbyid(nspowner) = nspname) "
                     "FROM pg_namespace WHERE nspname LIKE 'r%%'");
    if (st != ST_OK) return st;
    const struct policy *policy = access_policy(access);
    snprintf(expected, sizeof expected, "%u %u", (unsigned)policy->role_count, (unsigned)policy->role_count);
    if (strcmp(client.answer, expected) != 0)
        FIND("%zu roles; schemas, and those with owners: %s", policy->role_count, client.answer);
    if (policy->drafts_ended != policy->role_count || policy->drafts_refused != 0)
        FIND("%zu roles, but %u drafts have ended and %u were refused", policy->role_count, policy->drafts_ended,
             policy->drafts_refused);
    return ST_OK;
}

/* Kills the node of one of two tasks, a moment after a transaction has begun. */
static void run_round(void)
{
    static struct task victim, other;
    victim = other = (struct task){create_some};
    task_start_unless_running(&victim);
    if (now.round % 2 == 0) task_start_unless_running(&other);
    uint64_t began_ns = world_now_ns(now.rig.w);
    for (unsigned until = begun + 3; begun < until && task_is_running(&victim);) world_run(now.rig.w, NS_PER_MS);
    world_run(now.rig.w, rng_below(&now.rng, world_now_ns(now.rig.w) - began_ns + 1));
    if (task_is_running(&victim)) {
        server_crash(victim.server, SIM_KILL);
        server_restart_later(victim.server, NS_PER_S);
    }
    do world_run(now.rig.w, 4 * NS_PER_S);
    while (task_is_running(&other));
}

static bool roles_follow_their_rows(uint64_t seed)
{
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1, .partitions = 1, .fault_every_ns = 4 * NS_PER_S, .faults = faults};
    now = (struct scenario){.rig.w = world_new(seed)};
    now.rig.c = sim_cluster_new(now.rig.w, &options);
    rng_init(&now.rng, seed);
    begun = acknowledged = 0;
    world_run(now.rig.w, 5 * NS_PER_S);
    insist_on(create_some);
    sim_cluster_disturb(now.rig.c, seed % 2 == 0);
    for (; now.round < ROUNDS && now.finding[0] == 0; now.round++) run_round();
    sim_cluster_heal(now.rig.c);
    world_run(now.rig.w, 30 * NS_PER_S); /* for the sweep */
    insist_on(audit);
    if (sim_cluster_finding(now.rig.c) != NULL) FIND("%s", sim_cluster_finding(now.rig.c));
    printf("seed %" PRIu64 ": %u begun, %u acknowledged. %s\n", seed, begun, acknowledged, now.finding);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static void test_roles_follow_their_rows(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(2, SEEDS); seed++) assert_true(roles_follow_their_rows(seed));
}

static void test_the_planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"draft_applied_twice", "draft_ends_with_its_node"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= HUNT_SEEDS && !caught(bugs[i], roles_follow_their_rows, seed)) seed++;
        assert_true(seed <= HUNT_SEEDS);
    }
#else
    skip();
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_roles_follow_their_rows),
        cmocka_unit_test(test_the_planted_bugs_are_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
