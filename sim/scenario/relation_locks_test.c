/* relation_locks_test.c - writers that lock no row, and retry nothing, beside LOCK TABLE and DDL through other nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { NODES = 3, WRITERS = 6, CLIENTS = WRITERS + 1 };

static const char schema[] =
    "CREATE TABLE events (n int); CREATE TABLE other (id int PRIMARY KEY); INSERT INTO events VALUES (0);"
    "CREATE PROCEDURE roll_up() LANGUAGE plpgsql AS $$ DECLARE counted bigint; BEGIN LOCK events IN SHARE MODE;"
    "  counted = count(*) FROM events; PERFORM pg_sleep(0.1);"
    "  ASSERT counted = (SELECT count(*) FROM events), 'a row was committed into a locked table'; END $$";

/* After its SELECT, the INSERT has no reason to send a request. */
static const char writer[] = "BEGIN; TABLE other; INSERT INTO events (n) VALUES (1); SELECT pg_sleep(0.05); COMMIT";

static const char *const migrations[] = {
    "ALTER TABLE events ADD extra int",
    "CALL roll_up()",
    "CREATE INDEX CONCURRENTLY ON events (extra)",
    "COMMENT ON TABLE events IS 'kept'",
    "ALTER TABLE events ALTER n TYPE bigint USING n + 0",
    "ALTER TABLE events DROP extra",
};

static struct run {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[CLIENTS]; /* the first runs `statement` */
    const char *statement;             /* NULL once it has ended */
    bool writers_run;
    unsigned commits, conflicts;
    uint64_t last_number;
} now;

static bool is_wanted(struct pg_client *pg) { return pg == now.clients ? now.statement != NULL : now.writers_run; }

static void choose(struct pg_client *pg)
{
    snprintf(pg->request, sizeof pg->request, "%s", pg == now.clients ? now.statement : writer);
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

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    if (pg == now.clients || strcmp(sqlstate, "40001") != 0)
        fail_msg("%s %s, after: %s", sqlstate, message, pg->request);
    now.conflicts++;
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
    for (int i = 0; i < 1400 && now.statement != NULL; i++) world_run(now.world, 10 * NS_PER_MS);
    assert_null(now.statement);
}

/* Returns how many writers have failed. Whatever became of them, the table must have exactly the rows of those that committed. */
static unsigned migrate_beside_writers(uint64_t seed)
{
    memset(&now, 0, sizeof now);
    now.world = world_new(seed);
    now.cluster = sim_cluster_new(now.world,
                                  &(struct sim_cluster_options){.nodes = NODES, .shards = 2, .partitions = 1});
    rng_init(&now.rng, seed);
    world_run(now.world, 5 * NS_PER_S);
    world_start(world_node_new(now.world, "10.9.0.1"), 1, clients_main, NULL);
    run(schema);
    now.writers_run = true;
    for (size_t i = 0; i < 3 * ARRAY_COUNT(migrations); i++) {
        world_run(now.world, rng_below(&now.rng, 300) * NS_PER_MS);
        run(migrations[i % ARRAY_COUNT(migrations)]);
    }
    now.writers_run = false;
    world_run(now.world, 3 * NS_PER_S);
    run("SELECT sum(n) FROM events");
    assert_int_equal(now.last_number, now.commits);
    assert_true(now.commits > WRITERS);
    sim_cluster_free(now.cluster);
    world_free(now.world);
    return now.conflicts;
}

static void test_no_writer_fails(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(2, 30); seed++) assert_int_equal(migrate_beside_writers(seed), 0);
}

#ifdef CAIRN_MUTATIONS
/* The second is what happens to a silent shard. Its writers fail, but none commits into a locked or replaced table. */
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"permit_outlives_recall", "recall_passes_writers"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        assert_int_not_equal(migrate_beside_writers(1), 0);
        mutation_set(NULL);
    }
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_writer_fails),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
