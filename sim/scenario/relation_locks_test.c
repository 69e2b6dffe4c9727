/* relation_locks_test.c - writers that lock no row, and retry nothing, beside LOCK TABLE and DDL through other nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Two things must hold whatever fails: no row appears in a table while it is locked, and no writer commits what it has computed from
 * rows that a locker has replaced since. The procedures assert both. Nor may a new reader pass a LOCK in ACCESS EXCLUSIVE mode. */
#include "base/mutation.h"
#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"
#include "sim/world/net.h"

enum { NODES = 3, WRITERS = 6, CLIENTS = WRITERS + 1 };

static const char schema[] =
    "CREATE TABLE events (n int, generation int); INSERT INTO events VALUES (0, 0);"
    "CREATE PROCEDURE roll_up() LANGUAGE plpgsql AS $$ DECLARE counted bigint; BEGIN LOCK events IN SHARE MODE;"
    "  counted = count(*) FROM events; PERFORM pg_sleep(0.1);"
    "  IF counted <> (SELECT count(*) FROM events) THEN INSERT INTO violations VALUES ('a row came under a lock'); END IF;"
    "  END $$;"
    "CREATE PROCEDURE renew() LANGUAGE plpgsql AS $$ BEGIN LOCK events IN SHARE ROW EXCLUSIVE MODE;"
    "  INSERT INTO violations SELECT 'a stale row' FROM events HAVING count(DISTINCT generation) > 1;"
    "  UPDATE events SET generation = generation + 1; END $$;"
    "CREATE TABLE violations (what text)";

/* A table without a key, so that the INSERT locks no row. */
static const char writer[] = "BEGIN; INSERT INTO events (n, generation) SELECT 1, max(generation) FROM events;"
                             "SELECT pg_sleep(0.05); COMMIT";

static const char *const migrations[] = {
    "ALTER TABLE events ADD IF NOT EXISTS extra int",
    "CALL roll_up()",
    "CREATE INDEX CONCURRENTLY ON events (n)",
    "CALL renew()",
    "COMMENT ON TABLE events IS 'kept'",
    "SET LOCAL cairn.locks = postgresql; CALL roll_up()",
    "ALTER TABLE events ALTER n TYPE bigint USING n + 0",
    "SET LOCAL cairn.locks = postgresql; CALL renew()",
    "ALTER TABLE events DROP IF EXISTS extra",
};

static struct run {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[CLIENTS]; /* the first runs `statement` */
    const char *statement;             /* NULL once it has ended */
    const char *writer;                /* NULL: the writers rest */
    bool has_faults;
    unsigned commits, errors;
    uint64_t last_number;
} now;

static bool is_wanted(struct pg_client *pg) { return (pg == now.clients ? now.statement : now.writer) != NULL; }

static void choose(struct pg_client *pg)
{
    snprintf(pg->request, sizeof pg->request, "%s", pg == now.clients ? now.statement : now.writer);
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    if (pg == now.clients) assert_true(bytes_to_u64(value, &now.last_number));
}

static void on_succeeded(struct pg_client *pg)
{
    if (pg == now.clients) now.statement = NULL;
    else now.commits++;
}

/* The first client sends its statement again. */
static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    bool is_allowed = now.has_faults ? strcmp(sqlstate, "XX000") != 0
                                     : pg != now.clients && strcmp(sqlstate, "40001") == 0;
    if (!is_allowed) fail_msg("%s %s, after: %s", sqlstate, message, pg->request);
    now.errors++;
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        now.clients[i] = (struct pg_client){now.cluster, &now.rng, 40,       is_wanted,
                                            choose,      on_row,   on_error, on_succeeded};
        now.clients[i].address = sim_cluster_addresses(now.cluster)[i % NODES];
        pg_client_start(&now.clients[i], loops[0]);
    }
}

static void run(const char *statement)
{
    now.statement = statement;
    for (int i = 0; i < (now.has_faults ? 30000 : 1400) && now.statement != NULL; i++)
        world_run(now.world, 10 * NS_PER_MS);
    assert_null(now.statement);
}

static void begin(uint64_t seed, uint32_t faults)
{
    memset(&now, 0, sizeof now);
    now.world = world_new(seed);
    struct sim_cluster_options options = {.nodes = NODES, .shards = 2, .partitions = 1, .faults = faults};
    options.fault_every_ns = faults != 0 ? 2 * NS_PER_S : 0;
    now.cluster = sim_cluster_new(now.world, &options);
    rng_init(&now.rng, seed);
    world_run(now.world, 5 * NS_PER_S);
    world_start(world_node_new(now.world, "10.9.0.1"), 1, clients_main, NULL);
    run(schema);
}

struct outcome {
    unsigned errors;
    uint64_t violations;
};

static struct outcome end(void)
{
    now.writer = NULL;
    world_run(now.world, (now.has_faults ? 20 : 3) * NS_PER_S);
    run("SELECT sum(n) FROM events");
    if (!now.has_faults) assert_int_equal(now.last_number, now.commits);
    assert_true(now.last_number >= now.commits);
    run("CALL renew(); SELECT count(*) FROM violations");
    assert_null(sim_cluster_finding(now.cluster));
    sim_cluster_free(now.cluster);
    world_free(now.world);
    return (struct outcome){now.errors, now.last_number};
}

static struct outcome migrate_beside_writers(uint64_t seed, uint32_t faults)
{
    begin(seed, faults);
    now.writer = writer;
    now.has_faults = faults != 0;
    sim_cluster_disturb(now.cluster, now.has_faults);
    for (size_t i = 0; i < 2 * ARRAY_COUNT(migrations); i++) {
        world_run(now.world, rng_below(&now.rng, now.has_faults ? 1000 : 300) * NS_PER_MS);
        run(migrations[i % ARRAY_COUNT(migrations)]);
    }
    sim_cluster_heal(now.cluster);
    assert_true(now.commits > WRITERS);
    return end();
}

/* The recall is complete, so the locker does not fence. The writers then fall silent, and it takes their locks. */
static struct outcome pause_registered_writers(void)
{
    begin(1, 0);
    for (size_t i = 1; i < CLIENTS; i++) now.clients[i].address = sim_cluster_addresses(now.cluster)[NODES - 1];
    now.writer = writer;
    world_run(now.world, NS_PER_S); /* their shards get permits */
    now.writer = "BEGIN; INSERT INTO events SELECT 1, max(generation) FROM events; SELECT pg_sleep(2); COMMIT";
    world_run(now.world, 300 * NS_PER_MS);
    now.writer = NULL;
    now.statement = "CALL renew()";
    world_run(now.world, 500 * NS_PER_MS);
    assert_non_null(now.statement);
    world_pause(now.cluster->servers[NODES - 1].machine, 6 * NS_PER_S);
    world_run(now.world, 5 * NS_PER_S);
    assert_null(now.statement);
    return end();
}

enum mishap { NO_MISHAP, MISSES_THE_LOCK, RESTARTS };

/* The other clients only read. The mishap meets the last node, and is over before they begin. Returns how many reads have passed. */
static unsigned read_beside_lock(uint64_t seed, enum mishap mishap)
{
    begin(seed, 0);
    struct sim_server *servers = now.cluster->servers, *last = &servers[NODES - 1];
    now.has_faults = mishap != NO_MISHAP;
    now.writer = "SELECT count(*) FROM events";
    world_run(now.world, NS_PER_S); /* their shards learn that the table is open */
    now.writer = NULL;
    world_run(now.world, NS_PER_S);
    for (size_t i = 0; mishap == MISSES_THE_LOCK && i < NODES - 1; i++) net_cut_both(servers[i].machine, last->machine);
    now.clients[0].keeps_block = true;
    run("BEGIN; LOCK events");
    if (mishap == RESTARTS) world_crash(last->machine, SIM_POWER_LOSS);
    world_run(now.world, 10 * NS_PER_S);
    net_heal_all(now.world);
    sim_cluster_heal(now.cluster);
    world_run(now.world, 10 * NS_PER_S);
    now.commits = now.errors = 0;
    now.writer = "SELECT count(*) FROM events";
    world_run(now.world, 3 * NS_PER_S);
    unsigned passed = now.commits;
    now.writer = NULL;
    run("COMMIT");
    world_run(now.world, NS_PER_S);
    assert_true(now.commits >= WRITERS && now.errors == 0);
    now.commits = 0;
    end();
    return passed;
}

static void test_new_readers_wait_for_access_exclusive(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 10); seed++)
        for (enum mishap mishap = NO_MISHAP; mishap <= RESTARTS; mishap++)
            assert_int_equal(read_beside_lock(seed, mishap), 0);
}

static void test_no_writer_fails(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(2, 30); seed++) {
        struct outcome outcome = migrate_beside_writers(seed, 0);
        assert_int_equal(outcome.errors, 0);
        assert_int_equal(outcome.violations, 0);
    }
}

static void test_locks_hold_under_faults(void **state)
{
    uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_PAUSE | 1u << FAULT_CUT_BOTH | 1u << FAULT_CUT_ONE_WAY |
                      1u << FAULT_FRAME_DROP | 1u << FAULT_FRAME_REPEAT | 1u << FAULT_FRAME_DELAY;
    for (uint64_t seed = 1; seed <= by_tier(1, 30); seed++)
        assert_int_equal(migrate_beside_writers(seed, faults).violations, 0);
}

static void test_a_writer_that_has_lost_its_registration_fails(void **state)
{
    struct outcome outcome = pause_registered_writers();
    assert_int_equal(outcome.errors, WRITERS);
    assert_int_equal(outcome.violations, 0);
}

#ifdef CAIRN_MUTATIONS
/* No bug: every shard counts as silent. Writers fail, and the fence alone keeps the two rules. */
static void test_the_fence_is_enough(void **state)
{
    mutation_set("recall_times_out_at_once");
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct outcome outcome = migrate_beside_writers(seed, 0);
        assert_int_not_equal(outcome.errors, 0);
        assert_int_equal(outcome.violations, 0);
    }
    mutation_set(NULL);
}

static bool strengthens_a_lock(uint64_t seed)
{
    begin(seed, 0);
    run("BEGIN; INSERT INTO events VALUES (0, 0); LOCK events IN EXCLUSIVE MODE; COMMIT");
    return end().violations == 0;
}

/* No client notices these two. The checks of the lists of locks do. */
static void test_broken_lists_of_locks_are_found(void **state)
{
    assert_true(strengthens_a_lock(1));
    assert_true(caught("held_lock_forgets_earlier_step", strengthens_a_lock, 1));
    assert_true(caught("table_lock_under_next_savepoint", strengthens_a_lock, 1));
}

static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"strong_lock_without_fence", "permit_outlives_recall", "permit_outlives_fence"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        uint64_t violations = 0;
        for (uint64_t seed = 1; seed <= 10 && violations == 0; seed++)
            violations = migrate_beside_writers(seed, 0).violations;
        assert_int_not_equal(violations, 0);
    }
    mutation_set("table_lock_not_confirmed");
    assert_int_not_equal(pause_registered_writers().violations, 0);
    mutation_set("closed_table_unannounced");
    assert_int_not_equal(read_beside_lock(1, NO_MISHAP), 0);
    mutation_set("open_table_outlives_cut");
    assert_int_not_equal(read_beside_lock(1, MISSES_THE_LOCK), 0);
    mutation_set(NULL);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_new_readers_wait_for_access_exclusive),
        cmocka_unit_test(test_no_writer_fails),
        cmocka_unit_test(test_locks_hold_under_faults),
        cmocka_unit_test(test_a_writer_that_has_lost_its_registration_fails),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_the_fence_is_enough),
        cmocka_unit_test(test_planted_bugs_are_found),
        cmocka_unit_test(test_broken_lists_of_locks_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
