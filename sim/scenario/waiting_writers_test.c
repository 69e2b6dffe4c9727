/* waiting_writers_test.c - writers that wait for each other lose no row, while rows change their keys and keys change their rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { CLIENTS = 6, SEEDS = 2, HUNT_SEEDS = 20 };

/* Each counter is raised by every increment, whatever key it has by then. The children lie in two partitions. */
static const char schema[] =
    "CREATE TABLE IF NOT EXISTS counter (id int PRIMARY KEY, name int UNIQUE, n int);"
    "CREATE TABLE IF NOT EXISTS slot (id int PRIMARY KEY); INSERT INTO slot VALUES (1) ON CONFLICT DO NOTHING;"
    "CREATE TABLE IF NOT EXISTS parent (id int PRIMARY KEY);"
    "CREATE TABLE IF NOT EXISTS child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE)"
    "  WITH (partitioning = 'range', split_at = '0');"
    "INSERT INTO counter SELECT -g, g, 0 FROM generate_series(1, 4) g ON CONFLICT DO NOTHING";
static const char audit[] = "SELECT 'an increment has missed a row' FROM counter HAVING min(n) <> max(n) UNION ALL "
                            "SELECT 'a child has no parent' FROM child WHERE parent NOT IN (TABLE parent)";

/* Two clients begin these together. The insert comes while the row's deletion is not yet committed, and must succeed. */
static const char *const slot_requests[] = {
    "BEGIN; DELETE FROM slot; SELECT pg_sleep(2); COMMIT",
    "DO $$ BEGIN PERFORM pg_sleep(1); INSERT INTO slot VALUES (1) ON CONFLICT DO NOTHING;"
    "  IF NOT FOUND THEN RAISE 'an insert has not waited for a freed key'; END IF; END $$",
};

/* The first client makes the tables, and then audits them. A lost lock ends a wait early, so the slot is used without faults. */
static struct workload {
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[CLIENTS];
    bool schema_made, uses_slot, has_used_slot[2];
    int last_id;
    uint64_t audits, writes;
    char finding[400];
} workload;

static bool is_wanted(struct pg_client *pg)
{
    size_t number = (size_t)(pg - workload.clients);
    bool has_turn = !workload.uses_slot || (number != 0 && number <= 2 && !workload.has_used_slot[number - 1]);
    return number == 0 || (workload.schema_made && has_turn);
}

static void choose(struct pg_client *pg)
{
    int name = 1 + (int)rng_below(&workload.rng, 4), id = ++workload.last_id;
    char *text = pg->request;
    size_t size = sizeof pg->request;
    if (pg == workload.clients) {
        snprintf(text, size, "%s", workload.schema_made ? audit : schema);
        return;
    }
    if (workload.uses_slot) {
        workload.has_used_slot[pg - workload.clients - 1] = true;
        snprintf(text, size, "%s", slot_requests[pg - workload.clients - 1]);
        return;
    }
    switch (rng_below(&workload.rng, 6)) {
    case 0: snprintf(text, size, "UPDATE counter SET n = n + 1"); break;
    case 1:
        snprintf(text, size, "BEGIN; UPDATE counter SET id = %d WHERE name = %d; SELECT pg_sleep(0.05); COMMIT", id,
                 name);
        break;
    case 2:
        snprintf(text, size, "INSERT INTO parent VALUES (%d) ON CONFLICT DO NOTHING; INSERT INTO child VALUES (%d, %d)",
                 name, id, name);
        break;
    case 3: snprintf(text, size, "BEGIN; DELETE FROM parent WHERE id = %d; COMMIT", name); break;
    default:
        snprintf(text, size, "BEGIN; UPDATE child SET id = -id WHERE parent = %d; SELECT pg_sleep(0.05); COMMIT", name);
    }
}

static void find(const char *what, size_t length)
{
    if (workload.finding[0] == 0) snprintf(workload.finding, sizeof workload.finding, "%.*s", (int)length, what);
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    if (pg == workload.clients) find((const char *)value.p, value.n);
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    static const char *const expected[] = {"40", "23503", "57P", "53", "72000"};
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++)
        if (strncmp(sqlstate, expected[i], strlen(expected[i])) == 0) return;
    find(message, strlen(message));
}

static void on_succeeded(struct pg_client *pg)
{
    *(pg == workload.clients ? &workload.audits : &workload.writes) += 1;
    workload.schema_made = true;
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        workload.clients[i] = (struct pg_client){workload.cluster, &workload.rng, 60,       is_wanted,
                                                 choose,           on_row,        on_error, on_succeeded};
        pg_client_start(&workload.clients[i], loops[0]);
    }
}

static void run_for(struct world *world, int seconds)
{
    for (int i = 0; i < seconds && workload.finding[0] == 0; i++) world_run(world, NS_PER_S);
}

static void upgrade(struct world *world)
{
    workload.cluster->base.newest_cluster_version = CLUSTER_VERSION_NEWEST;
    for (unsigned node = 0; node < 3; node++) {
        server_crash(&workload.cluster->servers[node], SIM_KILL);
        server_start(&workload.cluster->servers[node]);
        run_for(world, 3);
    }
}

static void run_seed(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_CUT_BOTH | 1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP |
                            1u << FAULT_FRAME_DROP | 1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT;
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {.nodes = 3,
                                          .shards = 1 + seed % 2,
                                          .partitions = 2,
                                          .fault_every_ns = 2 * NS_PER_S,
                                          .faults = faults,
                                          .newest_cluster_version = CLUSTER_VERSION_6};
    workload = (struct workload){.cluster = sim_cluster_new(world, &options), .uses_slot = true};
    rng_init(&workload.rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    for (int i = 0; i < 60 && !workload.schema_made; i++) world_run(world, NS_PER_S);
    run_for(world, 4);
    workload.uses_slot = false;
    run_for(world, 3);
    upgrade(world);
    run_for(world, 3);
    sim_cluster_disturb(workload.cluster, true);
    run_for(world, 10);
    sim_cluster_heal(workload.cluster);
    uint64_t audits = workload.audits + 10;
    for (int i = 0; i < 90 && workload.audits < audits; i++) run_for(world, 1);
    const char *other = workload.audits < audits ? "no answer after the faults" : sim_cluster_finding(workload.cluster);
    if (other != NULL) find(other, strlen(other));
    printf("seed %d: %d writes, %d audits. %s\n", (int)seed, (int)workload.writes, (int)workload.audits,
           workload.finding);
    sim_cluster_free(workload.cluster);
    world_free(world);
}

static uint64_t seed_count = SEEDS;

static void test_no_row_is_missed(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed);
        assert_string_equal(workload.finding, "");
        assert_true(workload.writes > 100);
    }
}

#ifdef CAIRN_MUTATIONS
static void hunt(const char *bug, const char *finding)
{
    mutation_set(bug);
    workload.finding[0] = 0;
    for (uint64_t seed = 1; seed <= HUNT_SEEDS && workload.finding[0] == 0; seed++) run_seed(seed);
    mutation_set(NULL);
    assert_string_equal(workload.finding, finding);
}

static void test_the_planted_bugs_are_found(void **state)
{
    hunt("sql_freed_key_not_locked", "an insert has not waited for a freed key");
    hunt("sql_row_not_followed", "an increment has missed a row");
    hunt("sql_moved_child_missed", "a child has no parent");
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    seed_count = by_tier(1, SEEDS);
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_row_is_missed),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_the_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
