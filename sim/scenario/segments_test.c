/* segments_test.c - a scan through column segments equals a scan of rows at the same snapshot, under writes and faults.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { CLIENTS = 7, READERS = 3, KEYS = 150, SEEDS = 2, HUNT_SEEDS = 20 };

/* A segment leaves `page` out, until a scan wants it. */
#define COLUMNS "(id int PRIMARY KEY, n int, note text, page text GENERATED ALWAYS AS (repeat('p', 150 + n)) STORED)"
static const char schema[] =
    "CREATE TABLE IF NOT EXISTS plain " COLUMNS "; COMMIT;"
    "CREATE TABLE IF NOT EXISTS hashed " COLUMNS " WITH (partitions = 2); COMMIT;"
    "INSERT INTO plain SELECT g, g % 3, g FROM generate_series(0, 149) g ON CONFLICT DO NOTHING;"
    "INSERT INTO hashed SELECT g, g % 3, g FROM generate_series(0, 149) g ON CONFLICT DO NOTHING";
/* The large element makes the codes of the others coarse. */
#define ADD_VECTORS(table)                                                                           \
    "ALTER TABLE " table                                                                             \
    " ADD IF NOT EXISTS v vector GENERATED ALWAYS AS (ARRAY[2000, id % 13 + n, id % 17, 0]) STORED;" \
    "CREATE INDEX IF NOT EXISTS near_" table " ON " table " USING hnsw (v vector_l2_ops); COMMIT;"
static const char vector_schema[] = "; CREATE EXTENSION IF NOT EXISTS vector; COMMIT;" ADD_VECTORS("plain")
    ADD_VECTORS("hashed");
static bool searches_vectors; /* the readers do, in place of their sums */
static bool restarts_all;     /* in order, in place of other faults */
static const char difference[] = "the segments differ from the rows";

/* The first clients read, and the first of all makes the tables. */
static struct workload {
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[CLIENTS];
    char digests[READERS][64]; /* of the transaction's first scan; empty before it */
    bool schema_made, readers_rest;
    uint64_t comparisons, hits_seen, writes;
    char finding[400];
} workload;

static bool is_reader(const struct pg_client *pg) { return pg < workload.clients + READERS; }

static bool is_wanted(struct pg_client *pg)
{
    return workload.schema_made ? !is_reader(pg) || !workload.readers_rest : pg == workload.clients;
}

/* During the pause, other readers bring the segments to later snapshots. Some readers write first, and take that back. */
static void choose_read(struct pg_client *pg, const char *table)
{
    struct rng *rng = &workload.rng;
    char digest[200], write[200] = "";
    int id = (int)rng_below(rng, KEYS);
    if (rng_chance(rng, 4))
        snprintf(write, sizeof write, "UPDATE %s SET n = 9 WHERE id BETWEEN %d AND %d; DELETE FROM %s WHERE id = %d;",
                 table, id, id + 5, table, id + 6);
    snprintf(
        digest, sizeof digest,
        "SELECT '=' || count(*) || ' ' || coalesce(sum(id * 1000003::bigint * (n + 1) + length(%s)), 0) FROM %s %s",
        rng_chance(rng, 16) ? "page" : "note", table, rng_chance(rng, 2) ? "WHERE n <> 1" : "");
    if (searches_vectors)
        snprintf(digest, sizeof digest,
                 "SET enable_seqscan = off; SELECT '=' || ARRAY(SELECT id FROM %s WHERE (n + id) %% %d = 0 "
                 "ORDER BY v <-> '[2000,%d,7,0]', id LIMIT 8)::text",
                 table, 1 + (int)(workload.writes % 16), (int)rng_below(rng, 16));
    snprintf(pg->request, sizeof pg->request,
             "SET cairn.distribute = %s; COMMIT; BEGIN ISOLATION LEVEL REPEATABLE READ; %s"
             "SET cairn.cache_tables = always; %s; SELECT '' FROM pg_sleep(%s); %s; SET cairn.cache_tables = never; %s;"
             "ROLLBACK; SELECT 'hit' FROM cairn.column_cache WHERE hits > 1 LIMIT 1",
             rng_chance(rng, 2) ? "always" : "never", write, digest, rng_chance(rng, 3) ? "0.3" : "0", digest, digest);
    workload.digests[pg - workload.clients][0] = 0;
}

static void choose_write(struct pg_client *pg, const char *table)
{
    struct rng *rng = &workload.rng;
    int id = (int)rng_below(rng, KEYS), other = (int)rng_below(rng, KEYS), n = (int)rng_below(rng, 5);
    char *text = pg->request;
    size_t size = sizeof pg->request;
    switch (rng_below(rng, 8)) {
    case 0: snprintf(text, size, "DELETE FROM %s WHERE id IN (%d, %d)", table, id, other); break;
    case 1: snprintf(text, size, "UPDATE %s SET n = n + 1 WHERE id BETWEEN %d AND %d", table, id, id + 12); break;
    case 2:
    case 3:
        snprintf(text, size, "INSERT INTO %s VALUES (%d, %d, repeat('x', %d)) ON CONFLICT DO NOTHING", table, id, n,
                 other);
        break;
    default: /* in two phases */
        snprintf(text, size, "UPDATE hashed SET n = %d WHERE id IN (%d, %d); UPDATE plain SET n = %d WHERE id = %d", n,
                 id, other, n, id);
    }
}

static void choose(struct pg_client *pg)
{
    const char *table = rng_chance(&workload.rng, 2) ? "plain" : "hashed";
    if (!workload.schema_made)
        snprintf(pg->request, sizeof pg->request, "%s%s", schema, searches_vectors ? vector_schema : "");
    else (is_reader(pg) ? choose_read : choose_write)(pg, table);
}

static void find(const char *what)
{
    if (workload.finding[0] == 0) snprintf(workload.finding, sizeof workload.finding, "%s", what);
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    workload.hits_seen += bytes_equal(value, BYTES_LIT("hit"));
    if (value.n == 0 || value.p[0] != '=') return;
    char *first = workload.digests[pg - workload.clients];
    if (first[0] == 0) snprintf(first, sizeof workload.digests[0], "%.*s", (int)value.n, (const char *)value.p);
    else if (!bytes_equal(value, bytes_str(first))) find(difference);
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    static const char *const expected[] = {"40", "23505", "57P", "53", "72000"};
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++)
        if (strncmp(sqlstate, expected[i], strlen(expected[i])) == 0) return;
    find(message);
}

static void on_succeeded(struct pg_client *pg)
{
    *(is_reader(pg) ? &workload.comparisons : &workload.writes) += workload.schema_made;
    workload.schema_made = true;
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        workload.clients[i] = (struct pg_client){workload.cluster, &workload.rng, 150,      is_wanted,
                                                 choose,           on_row,        on_error, on_succeeded};
        pg_client_start(&workload.clients[i], loops[0]);
    }
}

static void stop_node(void *server) { node_stop(((struct sim_server *)server)->node); }

/* Only the watches that the nodes save know of the last writes. */
static void restart_in_order(struct world *world)
{
    struct sim_server *servers = workload.cluster->servers, *end = servers + workload.cluster->count;
    world_run(world, 3 * NS_PER_S);
    workload.readers_rest = true;
    world_run(world, NS_PER_S);
    for (struct sim_server *s = servers; s < end; s++) world_call(world_loop(s->machine, 0), stop_node, s);
    for (struct sim_server *s = servers; s < end; s++)
        for (int i = 0; i < 300 && !s->stopped; i++) world_run(world, 100 * NS_PER_MS);
    for (struct sim_server *s = servers; s < end; s++) {
        assert_true(s->stopped);
        server_crash(s, SIM_KILL);
        server_restart_later(s, NS_PER_MS);
    }
    world_run(world, 3 * NS_PER_S);
    workload.readers_rest = false;
}

/* With even seeds a table takes several segments, which get files, and the cache does not hold them all. */
static void run_seed(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_ISOLATE |
                            1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP | 1u << FAULT_FRAME_DROP |
                            1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT | 1u << FAULT_MERGE | 1u << FAULT_ADD_NODE |
                            1u << FAULT_DRAIN | 1u << FAULT_STOP;
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {.nodes = 3,
                                          .shards = seed % 4 == 3 ? 2 : 1,
                                          .partitions = 2,
                                          .fault_every_ns = 2 * NS_PER_S,
                                          .faults = faults,
                                          .small_limits = seed % 3 == 0,
                                          .split_keys = seed % 2 != 0 ? 60 : 0,
                                          .large_transactions = seed % 5 == 0,
                                          .column_cache_bytes = seed % 2 == 0 ? 20 << 10 : 0};
    workload = (struct workload){.cluster = sim_cluster_new(world, &options)};
    rng_init(&workload.rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    for (int i = 0; i < 60 && !workload.schema_made; i++) world_run(world, NS_PER_S);
    for (int i = 0; restarts_all && i < 2; i++) restart_in_order(world);
    sim_cluster_disturb(workload.cluster, !restarts_all);
    for (int i = 0; i < 15 && !restarts_all && workload.finding[0] == 0; i++) world_run(world, NS_PER_S);
    sim_cluster_heal(workload.cluster);
    uint64_t enough = workload.comparisons + 30;
    for (int i = 0; i < 90 && workload.comparisons < enough; i++) world_run(world, NS_PER_S);
    const char *other = workload.comparisons < enough ? "no answer after the faults"
                                                      : sim_cluster_finding(workload.cluster);
    if (other != NULL) find(other);
    printf("seed %d: %d writes, %d comparisons, %d with hits. %s\n", (int)seed, (int)workload.writes,
           (int)workload.comparisons, (int)workload.hits_seen, workload.finding);
    sim_cluster_free(workload.cluster);
    world_free(world);
}

static uint64_t seed_count;

static void run_seeds_from(uint64_t first)
{
    for (uint64_t seed = first; seed <= seed_count; seed++) {
        run_seed(seed);
        assert_string_equal(workload.finding, "");
        assert_true(workload.writes > 0 && workload.hits_seen > 0);
    }
}

static void test_segments_equal_rows(void **state) { run_seeds_from(1); }

static void test_nearest_vectors_equal_sorted_rows(void **state)
{
    searches_vectors = true;
    run_seeds_from(2);
    searches_vectors = false;
}

static void test_segments_equal_rows_after_restarts(void **state)
{
    restarts_all = true;
    run_seeds_from(2);
    restarts_all = false;
}

#ifdef CAIRN_MUTATIONS
static void test_the_planted_bug_of_restarts_is_found(void **state)
{
    restarts_all = true;
    mutation_set("restart_forgets_written_keys");
    run_seed(2);
    mutation_set(NULL);
    restarts_all = false;
    assert_string_equal(workload.finding, difference);
}

static void test_the_planted_bugs_of_searches_are_found(void **state)
{
    static const char *const bugs[] = {"vector_code_believed", "nearest_cut_before_filter"};
    searches_vectors = true;
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        run_seed(1);
        mutation_set(NULL);
        assert_string_equal(workload.finding, difference);
    }
    searches_vectors = false;
}

static void test_the_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"changed_key_not_masked",   "segment_newer_than_snapshot",
                                       "written_keys_not_awaited", "stale_file_believed",
                                       "deleted_row_not_compared", "proof_forgets_changes",
                                       "follower_lists_no_writes", "split_forgets_written_keys",
                                       "own_keys_not_left_stale",  "added_column_hides_changes"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        workload.finding[0] = 0;
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && workload.finding[0] == 0; seed++) run_seed(seed);
        mutation_set(NULL);
        assert_string_equal(workload.finding, difference);
    }
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    seed_count = SEEDS;
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_segments_equal_rows),
        cmocka_unit_test(test_nearest_vectors_equal_sorted_rows),
        cmocka_unit_test(test_segments_equal_rows_after_restarts),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_the_planted_bug_of_restarts_is_found),
        cmocka_unit_test(test_the_planted_bugs_of_searches_are_found),
        cmocka_unit_test(test_the_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
