/* subscription_test.c - a subscription under faults. Once its tables are copied they always show one moment of the source,
 * and in the end they equal it. With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The source is another database of the same cluster, reached over the network, so the faults hit both sides. Each of its
 * transactions changes an account and logs the amount in a table without a key, where a repeated or lost one shows.
 *
 * test-tier: full */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { WRITERS = 2, ACCOUNTS = 20, SEEDS = 1, HUNT_SEEDS = 30, FAULTY_SECONDS = 25 };

#define TABLES                                                                                                        \
    "CREATE TABLE IF NOT EXISTS accounts (id int PRIMARY KEY, balance int); CREATE TABLE IF NOT EXISTS log (n int); " \
    "ALTER TABLE log REPLICA IDENTITY FULL"
#define DIGEST                                                                                              \
    "SELECT md5(concat((SELECT array_agg(a ORDER BY id) FROM accounts a), (SELECT array_agg(n ORDER BY n) " \
    "FROM log)))"

enum phase { MAKING_DATABASE, MAKING_SOURCE, MAKING_TARGET, SUBSCRIBING, ENABLING, COPYING, AUDITING, COMPARING, DONE };

static struct workload {
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client writers[WRITERS], target;
    enum phase stage;
    bool has_faults;
    char source_digest[40], answer[40];
    uint64_t writes, audits;
    const char *finding;
} run;

/* ---- the source ---- */

static bool writer_is_wanted(struct pg_client *pg)
{
    return run.stage == MAKING_SOURCE || run.stage == COMPARING ? pg == run.writers
                                                                : run.stage >= ENABLING && run.stage < COMPARING;
}

static void choose_write(struct pg_client *pg)
{
    int id = (int)rng_below(&run.rng, ACCOUNTS), amount = (int)rng_between(&run.rng, 1, 1000000);
    uint64_t kind = rng_below(&run.rng, 10);
    if (run.stage == MAKING_SOURCE)
        snprintf(pg->request, sizeof pg->request, TABLES "; CREATE PUBLICATION p FOR ALL TABLES");
    else if (run.stage == COMPARING) snprintf(pg->request, sizeof pg->request, DIGEST);
    else if (kind == 0)
        snprintf(pg->request, sizeof pg->request,
                 "WITH gone AS (DELETE FROM accounts WHERE id = %d RETURNING balance) "
                 "INSERT INTO log SELECT -balance FROM gone",
                 id);
    else if (kind == 1)
        snprintf(
            pg->request, sizeof pg->request,
            "WITH gone AS (DELETE FROM log WHERE n %% 50 = %d RETURNING n) INSERT INTO log SELECT sum(n) FROM gone",
            id);
    else
        snprintf(pg->request, sizeof pg->request,
                 "INSERT INTO accounts VALUES (%d, %d) ON CONFLICT (id) DO UPDATE SET balance = accounts.balance + %d;"
                 "INSERT INTO log VALUES (%d)",
                 id, amount, amount, amount);
}

static void on_source_row(struct pg_client *pg, struct bytes value)
{
    snprintf(run.source_digest, sizeof run.source_digest, "%.*s", (int)value.n, value.p);
}

static void on_written(struct pg_client *pg)
{
    if (run.stage == MAKING_SOURCE) run.stage++;
    else run.writes++;
}

/* ---- the subscriber ---- */

static bool target_is_wanted(struct pg_client *pg)
{
    return run.stage != MAKING_SOURCE && run.stage != DONE && (run.stage != ENABLING || run.has_faults);
}

static void choose_step(struct pg_client *pg)
{
    static const char *const requests[] = {
        [MAKING_DATABASE] = "CREATE DATABASE source",
        [MAKING_TARGET] = TABLES,
        [ENABLING] = "ALTER SUBSCRIPTION s ENABLE",
        [COPYING] = "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel",
        [AUDITING] = "SELECT (SELECT coalesce(sum(balance), 0) FROM accounts) - (SELECT coalesce(sum(n), 0) FROM log)",
        [COMPARING] = DIGEST};
    const char(*addresses)[32] = sim_cluster_addresses(run.cluster);
    if (run.stage != SUBSCRIBING) snprintf(pg->request, sizeof pg->request, "%s", requests[run.stage]);
    else
        snprintf(pg->request, sizeof pg->request,
                 "CREATE SUBSCRIPTION s CONNECTION 'postgres://cairn@%s,%s,%s/source?connect_timeout=2' PUBLICATION p "
                 "WITH (enabled = false)",
                 addresses[0], addresses[1], addresses[2]);
    run.answer[0] = 0;
}

static void on_target_row(struct pg_client *pg, struct bytes value)
{
    snprintf(run.answer, sizeof run.answer, "%.*s", (int)value.n, value.p);
}

static void on_step(struct pg_client *pg)
{
    if (strstr(pg->request, "sum(balance)") != NULL) {
        if (strcmp(run.answer, "0") != 0) run.finding = "the accounts and the log disagree";
        run.audits++;
    } else if (run.stage == COMPARING) {
        if (*run.answer != 0 && strcmp(run.answer, run.source_digest) == 0) run.stage++;
    } else if (run.stage != COPYING || strcmp(run.answer, "t") == 0) {
        run.stage++;
    }
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    if (run.stage < ENABLING) fail_msg("%s: %s", pg->request, message);
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < WRITERS; i++) {
        run.writers[i] = (struct pg_client){run.cluster,   &run.rng, 60,         writer_is_wanted,    choose_write,
                                            on_source_row, on_error, on_written, .database = "source"};
        pg_client_start(&run.writers[i], loops[0]);
    }
    run.target = (struct pg_client){run.cluster, &run.rng,      300,      target_is_wanted,
                                    choose_step, on_target_row, on_error, on_step};
    pg_client_start(&run.target, loops[0]);
}

/* ---- a run ---- */

static void run_until(struct world *world, enum phase stage, int seconds)
{
    for (int i = 0; i < seconds && run.stage < stage && run.finding == NULL; i++) world_run(world, NS_PER_S);
}

static void run_seed(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_CUT_ONE_WAY |
                            1u << FAULT_ISOLATE | 1u << FAULT_RESET | 1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP |
                            1u << FAULT_DISK_STALL | 1u << FAULT_STOP | 1u << FAULT_FRAME_DROP |
                            1u << FAULT_FRAME_REPEAT | 1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT | 1u << FAULT_MERGE;
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 2, .fault_every_ns = 2 * NS_PER_S, .faults = faults};
    memset(&run, 0, sizeof run);
    run.cluster = sim_cluster_new(world, &options);
    rng_init(&run.rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    run_until(world, ENABLING, 60);
    world_run(world, 2 * NS_PER_S); /* so that there are rows to copy */
    run.has_faults = true;
    sim_cluster_disturb(run.cluster, true);
    run_until(world, AUDITING, FAULTY_SECONDS);
    run_until(world, DONE, FAULTY_SECONDS);
    sim_cluster_heal(run.cluster);
    run_until(world, AUDITING, 200);
    run_until(world, DONE, PG_CLIENT_PATIENCE_NS / NS_PER_S + 1);
    if (run.stage == AUDITING) run.stage = COMPARING;
    run_until(world, DONE, 200);
    if (run.finding == NULL && run.stage != DONE) run.finding = "the tables have not become equal";
    if (run.finding == NULL)
        run.finding = sim_cluster_finding(run.cluster) != NULL ? "the cluster has a finding" : NULL;
    printf("seed %d: %d writes, %d audits. %s\n", (int)seed, (int)run.writes, (int)run.audits,
           run.finding != NULL ? run.finding : "");
    fflush(stdout);
    sim_cluster_free(run.cluster);
    world_free(world);
}

static uint64_t seed_count = SEEDS;

static void test_each_transaction_arrives_once(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed);
        assert_null(run.finding);
        assert_true(run.writes > 50);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"subscription_position_saved_apart", "subscription_copy_lsn_forgotten"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        printf("planted: %s\n", bugs[i]);
        mutation_set(bugs[i]);
        run.finding = NULL;
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && run.finding == NULL; seed++) run_seed(seed);
        mutation_set(NULL);
        assert_non_null(run.finding);
    }
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_transaction_arrives_once),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
