/* term_lists_test.c - a search through packed lists finds what a scan finds at the same snapshot, under writes and faults.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { CLIENTS = 7, READERS = 3, KEYS = 150, SEEDS = 2, HUNT_SEEDS = 20 };

static const char schema[] =
    "CREATE TABLE IF NOT EXISTS plain (id int PRIMARY KEY, tags int[]); COMMIT;"
    "CREATE TABLE IF NOT EXISTS hashed (id int PRIMARY KEY, tags int[]) WITH (partitions = 2); COMMIT;"
    "CREATE INDEX IF NOT EXISTS p ON plain USING gin (tags); CREATE INDEX IF NOT EXISTS h ON hashed USING gin (tags); COMMIT;"
    "INSERT INTO plain SELECT g, ARRAY[g % 2, 2 + g % 3] FROM generate_series(0, 149) g ON CONFLICT DO NOTHING;"
    "INSERT INTO hashed SELECT * FROM plain ON CONFLICT DO NOTHING";
static const char difference[] = "a search differs from a scan";

/* The first clients read, and the first of all makes the tables. */
static struct workload {
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[CLIENTS];
    bool schema_made;
    uint64_t comparisons, writes;
    char finding[400];
} workload;

static bool is_reader(const struct pg_client *pg) { return pg < workload.clients + READERS; }
static bool is_wanted(struct pg_client *pg) { return pg == workload.clients || workload.schema_made; }

/* During the pause, other readers bring the lists to later snapshots. No index serves a condition on `tags || 9`. */
static void choose_read(struct pg_client *pg, const char *table)
{
    static const char *const levels[] = {"READ COMMITTED", "REPEATABLE READ", "REPEATABLE READ", "SERIALIZABLE"};
    static const char digest[] = "SELECT coalesce(sum(id * id + 1), 0) FROM";
    struct rng *rng = &workload.rng;
    const char *level = levels[rng_below(rng, ARRAY_COUNT(levels))];
    const char *cache = rng_chance(rng, 4) ? "auto" : "always", *pause = rng_chance(rng, 3) ? "0.5" : "0";
    int first = (int)rng_below(rng, 2), second = 2 + (int)rng_below(rng, 3);
    char own[100] = "";
    if (rng_chance(rng, 5))
        snprintf(own, sizeof own, "INSERT INTO %s VALUES (%d, '{%d, %d}');", table, -1 - (int)(pg - workload.clients),
                 first, second);
    int length = snprintf(
        pg->request, sizeof pg->request,
        "BEGIN ISOLATION LEVEL %s; SET enable_seqscan = off; SET cairn.cache_tables = %s;"
        "SELECT '' FROM %s WHERE id = 0; SELECT '' FROM pg_sleep(%s); %s"
        "SELECT 'differs' WHERE (%s %s WHERE tags @> '{%d, %d}') <> (%s %s WHERE tags || 9 @> '{%d, %d}'); ROLLBACK",
        level, cache, table, pause, own, digest, table, first, second, digest, table, first, second);
    assert_true((size_t)length < sizeof pg->request);
}

static void choose_write(struct pg_client *pg, const char *table)
{
    struct rng *rng = &workload.rng;
    int id = (int)rng_below(rng, KEYS), first = (int)rng_below(rng, 2), second = 2 + (int)rng_below(rng, 3);
    char *text = pg->request;
    size_t size = sizeof pg->request;
    switch (rng_below(rng, 6)) {
    case 0: snprintf(text, size, "DELETE FROM %s WHERE id = %d", table, id); break;
    case 1: snprintf(text, size, "INSERT INTO %s VALUES (%d, '{%d, %d}')", table, id, first, second); break;
    case 2:
    case 3: /* the entries of this inserted row may not be new */
        snprintf(text, size, "DELETE FROM %s WHERE id = %d; INSERT INTO %s VALUES (%d, '{%d, %d}')", table, id, table,
                 id, first, second);
        break;
    default:
        snprintf(text, size, "UPDATE %s SET tags = '{%d, %d}' WHERE id IN (%d, %d)", table, first, second, id, id + 7);
    }
}

static void choose(struct pg_client *pg)
{
    const char *table = rng_chance(&workload.rng, 2) ? "plain" : "hashed";
    if (!workload.schema_made) snprintf(pg->request, sizeof pg->request, "%s", schema);
    else (is_reader(pg) ? choose_read : choose_write)(pg, table);
}

static void find(const char *what)
{
    if (workload.finding[0] == 0) snprintf(workload.finding, sizeof workload.finding, "%s", what);
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    if (bytes_equal(value, BYTES_LIT("differs"))) find(difference);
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

/* With even seeds the cache is so small that a list is read in several parts, and may be dropped. */
static void run_seed(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_ISOLATE |
                            1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP | 1u << FAULT_FRAME_DROP |
                            1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT | 1u << FAULT_MERGE | 1u << FAULT_ADD_NODE |
                            1u << FAULT_DRAIN;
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
    sim_cluster_disturb(workload.cluster, true);
    for (int i = 0; i < 15 && workload.finding[0] == 0; i++) world_run(world, NS_PER_S);
    sim_cluster_heal(workload.cluster);
    uint64_t enough = workload.comparisons + 30;
    for (int i = 0; i < 90 && workload.comparisons < enough; i++) world_run(world, NS_PER_S);
    const char *other = workload.comparisons < enough ? "no answer after the faults"
                                                      : sim_cluster_finding(workload.cluster);
    if (other != NULL) find(other);
    printf("seed %d: %d writes, %d comparisons. %s\n", (int)seed, (int)workload.writes, (int)workload.comparisons,
           workload.finding);
    sim_cluster_free(workload.cluster);
    world_free(world);
}

static uint64_t seed_count;

static void test_searches_equal_scans(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed);
        assert_string_equal(workload.finding, "");
        assert_true(workload.writes > 0);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_the_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"term_list_newer_than_snapshot", "term_list_passes_its_end",
                                       "term_list_hides_own_writes", "term_feed_hides_gap",
                                       "deleted_key_counts_as_new"};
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
        cmocka_unit_test(test_searches_equal_scans),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_the_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
