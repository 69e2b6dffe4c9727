/* grant_move_test.c - listed grants move from the policy into the catalog, under faults and while some are being revoked. No grant may
 * be lost, and none may come back.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "data/access/draft.h"
#include "data/access/implied_connect.h"
#include "sim/scenario/sql_task_test_util.h"
#include "sql/catalog/databases/database_registry.h"

enum { SEEDS = 20, HUNT_SEEDS = 10, ROUNDS = 3, TABLES = 6 };

/* What is done to a table's INSERT, by its number. */
enum fate { REVOKED, ROLLED_BACK, LEFT_ALONE, FATE_COUNT };

static bool is_revoked[TABLES]; /* its REVOKE was acknowledged */
static unsigned audits;

/* Puts the grants into the policy, as the restore of an older backup does. */
static enum status plant(struct data_session *s, uint32_t unused, struct error *err)
{
    struct access *access = data_access(data_of(s));
    struct policy_change changes[TABLES];
    struct client client;
    enum status st = access_change(access, PRINCIPAL_NODE, &(struct policy_change){POLICY_CREATE_ROLE, "app"}, 1, err);
    if (st != ST_OK && st != ST_EXISTS) return st;
    for (int i = 0; i < TABLES; i++) {
        uint64_t oid;
        st = run_sql(s, &client, "CREATE TABLE IF NOT EXISTS t%d_%d (); SELECT 't%d_%d'::regclass::oid::text",
                     now.round, i, now.round, i);
        if (st != ST_OK) return st;
        ASSERT(bytes_to_u64(bytes_str(client.answer), &oid));
        changes[i] = (struct policy_change){
            POLICY_GRANT, "app", .object = {ON_RELATION, "cairn", (uint64_t)OID_DEFAULT_DATABASE << 32 | oid},
            .privileges = MAY_READ | MAY_INSERT};
    }
    return access_change(access, PRINCIPAL_NODE, changes, TABLES, err);
}

static enum status audit_table(struct data_session *s, int table, struct error *err)
{
    bool was_revoked = is_revoked[table];
    struct client client;
    enum status st = access_catch_up(data_access(data_of(s)), err);
    if (st == ST_OK)
        st = run_sql(
            s, &client,
            "SELECT concat(has_table_privilege('app', oid, 'SELECT'), has_table_privilege('app', oid, 'INSERT')) "
            "FROM pg_class WHERE relname = 't%d_%d'",
            now.round, table);
    if (st != ST_OK) return st;
    audits++;
    if (client.answer[0] != 't' || (table % FATE_COUNT != REVOKED && client.answer[1] != 't')) FIND("a grant was lost");
    if (was_revoked && client.answer[1] != 'f') FIND("a revoked grant holds");
    return ST_OK;
}

static enum status audit(struct data_session *s, uint32_t unused, struct error *err)
{
    enum status st = ST_OK;
    for (int i = 0; st == ST_OK && i < TABLES; i++) st = audit_table(s, i, err);
    return st;
}

/* The pauses put some statements before the sweep, and some after it. */
static enum status revoke_some(struct data_session *s, uint32_t unused, struct error *err)
{
    struct client client;
    for (int i = 0; i < TABLES; i++) {
        if (i % FATE_COUNT == LEFT_ALONE || is_revoked[i]) continue;
        enum status st = data_sleep(s, rng_below(&now.rng, NS_PER_S), err);
        if (st == ST_OK)
            st = run_sql(s, &client, "BEGIN; REVOKE INSERT ON t%d_%d FROM app; %s", now.round, i,
                         i % FATE_COUNT == REVOKED ? "COMMIT" : "ROLLBACK");
        is_revoked[i] = st == ST_OK && i % FATE_COUNT == REVOKED;
        if (st == ST_OK) st = audit_table(s, i, err);
        if (st != ST_OK) return st;
    }
    return ST_OK;
}

/* Only the entry that implies CONNECT is left then. */
static enum status await_move(struct data_session *s, uint32_t unused, struct error *err)
{
    struct access *access = data_access(data_of(s));
    enum status st = access_catch_up(access, err);
    if (st != ST_OK) return st;
    const struct policy *policy = access_policy(access);
    uint64_t role_id = policy_role_named(policy, BYTES_LIT("app"))->id;
    return policy_own_connect(policy, role_id, "cairn") == CONNECT_WHILE_GRANTED ? ST_OK : ST_BUSY;
}

static bool grants_stay_exact(uint64_t seed)
{
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1, .partitions = 1, .fault_every_ns = 2 * NS_PER_S, .faults = faults};
    now = (struct scenario){.rig.w = world_new(seed)};
    now.rig.c = sim_cluster_new(now.rig.w, &options);
    rng_init(&now.rng, seed);
    audits = 0;
    world_run(now.rig.w, 5 * NS_PER_S);
    sim_cluster_disturb(now.rig.c, true);
    for (; now.round < ROUNDS && now.finding[0] == 0; now.round++) {
        memset(is_revoked, 0, sizeof is_revoked);
        insist_on(plant);
        insist((struct task){revoke_some}, (struct task){audit});
        insist((struct task){await_move}, (struct task){audit});
        insist_on(audit);
    }
    if (sim_cluster_finding(now.rig.c) != NULL) FIND("%s", sim_cluster_finding(now.rig.c));
    printf("seed %" PRIu64 ": %u audits. %s\n", seed, audits, now.finding);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static void test_no_grant_is_lost_or_revived(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(2, SEEDS); seed++) assert_true(grants_stay_exact(seed));
}

static void test_the_planted_bug_is_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    uint64_t seed = 1;
    while (seed <= HUNT_SEEDS && !caught("moved_entries_still_count", grants_stay_exact, seed)) seed++;
    assert_true(seed <= HUNT_SEEDS);
#else
    skip();
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_grant_is_lost_or_revived),
        cmocka_unit_test(test_the_planted_bug_is_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
