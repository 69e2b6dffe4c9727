/* triggers_test.c - triggers under faults: their writes commit with their statement or not at all, also on other partitions;
 * a handler undoes its block; and no transaction commits with a function that has been replaced. With CAIRN_MUTATIONS, each
 * planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { CLIENTS = 6, ACCOUNTS = 8, SEEDS = 2, HUNT_SEEDS = 20 };

/* The function has its version in its text, and also reads the one that was committed with it. */
#define DEFINE_AUDIT                                                                                   \
    "CREATE OR REPLACE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "                 \
    "  INSERT INTO journal (account, amount, own_version, version) "                                   \
    "    VALUES (new.id, new.balance - old.balance, %d, (SELECT version FROM current WHERE id = 0)); " \
    "  RETURN NULL; END $$;"                                                                           \
    "INSERT INTO current VALUES (0, %d) ON CONFLICT (id) DO UPDATE SET version = excluded.version;"

/* Each is run until it has succeeded. */
static const char *const schema[] = {
    "CREATE TABLE IF NOT EXISTS account (id int PRIMARY KEY, balance int, changes int) WITH (partitions = 2)",
    "CREATE TABLE IF NOT EXISTS journal (id bigserial PRIMARY KEY, account int, amount int, own_version int, version int) WITH (partitions = 3)",
    "CREATE TABLE IF NOT EXISTS current (id int PRIMARY KEY, version int);"
    "CREATE TABLE IF NOT EXISTS tally (account int, n int, PRIMARY KEY (account, n));"
    "INSERT INTO account SELECT generate_series(0, 7), 100, 0 ON CONFLICT DO NOTHING",
    NULL, /* DEFINE_AUDIT */
    "CREATE OR REPLACE FUNCTION count_change() RETURNS trigger LANGUAGE plpgsql AS "
    "  $$ BEGIN new.changes := old.changes + 1; RETURN new; END $$;"
    "CREATE OR REPLACE FUNCTION add_tally() RETURNS trigger LANGUAGE plpgsql AS "
    "  $$ BEGIN INSERT INTO tally VALUES (new.id, new.changes); RETURN NULL; END $$;"
    "CREATE OR REPLACE TRIGGER counted BEFORE UPDATE ON account FOR EACH ROW EXECUTE FUNCTION count_change();"
    "CREATE OR REPLACE TRIGGER audited AFTER UPDATE ON account FOR EACH ROW EXECUTE FUNCTION audit();"
    "DROP TRIGGER IF EXISTS tallied ON account;"
    "CREATE CONSTRAINT TRIGGER tallied AFTER UPDATE ON account INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION add_tally()",
    "CREATE OR REPLACE PROCEDURE transfer(a int, b int, amount int) LANGUAGE plpgsql AS $$ BEGIN "
    "  BEGIN UPDATE account SET balance = balance + 1000 WHERE id = a; PERFORM 1 / 0; "
    "  EXCEPTION WHEN OTHERS THEN END; "
    "  UPDATE account SET balance = balance - amount WHERE id = a; "
    "  UPDATE account SET balance = balance + amount WHERE id = b; END $$",
};

/* Returns a row for each rule that is broken. */
static const char audit[] =
    "SELECT 'the total is wrong' FROM account HAVING sum(balance) <> 800 UNION ALL "
    "SELECT 'the journal differs from the account' FROM account a "
    "  WHERE (balance - 100, changes) <> (SELECT coalesce(sum(amount), 0), count(*) FROM journal WHERE account = a.id) UNION ALL "
    "SELECT 'the deferred trigger differs' FROM account a WHERE changes <> (SELECT count(*) FROM tally WHERE account = a.id) UNION ALL "
    "SELECT format('function %s has run with version %s', own_version, version) FROM journal WHERE own_version <> version";

enum client_role { ROLE_SCHEMA, ROLE_AUDITOR, ROLE_WRITER };

struct workload;

struct client {
    struct pg_client pg;
    struct workload *workload;
    enum client_role role;
};

struct workload {
    struct sim_cluster *cluster;
    struct rng rng;
    struct client clients[CLIENTS];
    bool stopping;
    int version;
    uint64_t succeeded[ROLE_WRITER + 1];
    char finding[600];
};

static struct client *client_of(struct pg_client *pg) { return CONTAINER_OF(pg, struct client, pg); }
static bool has_schema(const struct workload *workload)
{
    return workload->succeeded[ROLE_SCHEMA] >= ARRAY_COUNT(schema);
}

static void find(struct client *client, struct bytes what)
{
    struct workload *workload = client->workload;
    if (workload->finding[0] == 0)
        snprintf(workload->finding, sizeof workload->finding, "%.*s, after: %s", (int)what.n, (const char *)what.p,
                 client->pg.request);
}

static void choose_write(struct pg_client *pg)
{
    static const char *const levels[] = {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"};
    struct rng *rng = pg->rng;
    int a = (int)rng_below(rng, ACCOUNTS - 1), b = a + 1 + (int)rng_below(rng, (uint64_t)(ACCOUNTS - 1 - a));
    int amount = (int)rng_below(rng, 19) - 9;
    switch (rng_below(rng, 5)) {
    case 0: snprintf(pg->request, sizeof pg->request, "CALL transfer(%d, %d, %d)", a, b, amount); break;
    case 1:
        snprintf(pg->request, sizeof pg->request,
                 "UPDATE account SET balance = balance + CASE id WHEN %d THEN 3 ELSE -3 END WHERE id IN (%d, %d)", a, a,
                 b);
        break;
    case 2:
        snprintf(
            pg->request, sizeof pg->request,
            "BEGIN ISOLATION LEVEL %s; SAVEPOINT s; UPDATE account SET balance = 0 WHERE id = %d; ROLLBACK TO s; CALL transfer(%d, %d, %d); COMMIT",
            levels[rng_below(rng, ARRAY_COUNT(levels))], a, a, b, amount);
        break;
    default: snprintf(pg->request, sizeof pg->request, "UPDATE account SET balance = balance WHERE id = %d", a);
    }
}

static void choose(struct pg_client *pg)
{
    struct client *client = client_of(pg);
    struct workload *workload = client->workload;
    const char *text = client->role == ROLE_AUDITOR ? audit
                       : !has_schema(workload)      ? schema[workload->succeeded[ROLE_SCHEMA]]
                                                    : NULL;
    workload->version += client->role == ROLE_SCHEMA;
    if (client->role == ROLE_WRITER) choose_write(pg);
    else if (text != NULL) snprintf(pg->request, sizeof pg->request, "%s", text);
    else snprintf(pg->request, sizeof pg->request, DEFINE_AUDIT, workload->version, workload->version);
}

static bool is_wanted(struct pg_client *pg)
{
    const struct client *client = client_of(pg);
    return (client->role == ROLE_SCHEMA || has_schema(client->workload)) &&
           (client->role == ROLE_AUDITOR || !client->workload->stopping);
}

static void on_row(struct pg_client *pg, struct bytes value) { find(client_of(pg), value); }
static void on_succeeded(struct pg_client *pg) { client_of(pg)->workload->succeeded[client_of(pg)->role]++; }

/* Conflicts, and a cluster that can't answer, are expected. */
static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    static const char *const expected[] = {"40", "57P", "53", "72000"};
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++)
        if (strncmp(sqlstate, expected[i], strlen(expected[i])) == 0) return;
    find(client_of(pg), bytes_str(message));
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    static const uint64_t rest_ms_max[] = {[ROLE_SCHEMA] = 1500, [ROLE_AUDITOR] = 400, [ROLE_WRITER] = 200};
    struct workload *workload = ctx;
    for (size_t i = 0; i < CLIENTS; i++) {
        enum client_role role = (enum client_role)MIN(i, (size_t)ROLE_WRITER);
        workload->clients[i] = (struct client){
            {workload->cluster, &workload->rng, rest_ms_max[role], is_wanted, choose, on_row, on_error, on_succeeded},
            workload,
            role};
        pg_client_start(&workload->clients[i].pg, loops[0]);
    }
}

static void run_seed(uint64_t seed, struct workload *workload)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_CUT_ONE_WAY |
                            1u << FAULT_ISOLATE | 1u << FAULT_RESET | 1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP |
                            1u << FAULT_FRAME_DROP | 1u << FAULT_FRAME_REPEAT | 1u << FAULT_FRAME_DELAY |
                            1u << FAULT_SPLIT | 1u << FAULT_MERGE;
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 2, .fault_every_ns = 2 * NS_PER_S, .faults = faults};
    options.large_transactions = seed % 4 == 0;
    *workload = (struct workload){.cluster = sim_cluster_new(world, &options)};
    rng_init(&workload->rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, workload);
    for (int i = 0; i < 90 && !has_schema(workload) && workload->finding[0] == 0; i++) world_run(world, NS_PER_S);
    world_run(world, 2 * NS_PER_S);
    sim_cluster_disturb(workload->cluster, true);
    for (int i = 0; i < 20 && workload->finding[0] == 0; i++) world_run(world, NS_PER_S);
    sim_cluster_heal(workload->cluster);
    workload->stopping = true;
    uint64_t audits = workload->succeeded[ROLE_AUDITOR] + 5;
    for (int i = 0; i < 90 && workload->succeeded[ROLE_AUDITOR] < audits && workload->finding[0] == 0; i++)
        world_run(world, NS_PER_S);
    if (workload->succeeded[ROLE_AUDITOR] < audits) find(workload->clients, BYTES_LIT("no answer after the faults"));
    if (sim_cluster_finding(workload->cluster) != NULL)
        find(workload->clients, bytes_str(sim_cluster_finding(workload->cluster)));
    printf("seed %d: %d writes, %d definitions, %d audits. %.300s\n", (int)seed, (int)workload->succeeded[ROLE_WRITER],
           (int)workload->succeeded[ROLE_SCHEMA], (int)workload->succeeded[ROLE_AUDITOR], workload->finding);
    fflush(stdout);
    sim_cluster_free(workload->cluster);
    world_free(world);
}

static uint64_t seed_count;

static void test_triggers_commit_with_their_statements(void **state)
{
    static struct workload workload;
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed, &workload);
        assert_string_equal(workload.finding, "");
        assert_true(workload.succeeded[ROLE_WRITER] > 10);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"sql_after_triggers_lost", "sql_old_routine_runs", "sql_handler_keeps_writes"};
    static struct workload workload;
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        printf("planted: %s\n", bugs[i]);
        mutation_set(bugs[i]);
        workload.finding[0] = 0;
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && workload.finding[0] == 0; seed++) run_seed(seed, &workload);
        mutation_set(NULL);
        assert_string_not_equal(workload.finding, "");
    }
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    seed_count = by_tier(1, SEEDS);
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_triggers_commit_with_their_statements),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
