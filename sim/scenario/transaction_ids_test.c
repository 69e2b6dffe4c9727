/* transaction_ids_test.c - pg_current_snapshot() under faults. A statement sees the rows of exactly those committed ids that its
 * snapshot calls ended, so none of them commits later. And every id ends, also if its node has died.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each writer inserts its id into a table, which at the end says what has committed. */
#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { WRITERS = 6, CLIENTS = 9, IDS_MAX = 16384, READS_MAX = 4096, NUMBERS_MAX = 128, SEEDS = 2, HUNT_SEEDS = 20 };
enum { ROW_COUNT, ID_SUM, XMIN, XMAX, FIRST_RUNNING };

static const char reading[] =
    "SELECT concat_ws(' ', count(*), coalesce(sum(id), 0), pg_current_snapshot()) FROM events";
static const char listing[] = "SELECT id FROM events";

struct observation {
    uint64_t numbers[NUMBERS_MAX];
    size_t count;
};

static struct workload {
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[CLIENTS];
    enum { MAKING_TABLE, RUNNING, SETTLING, LISTING, DONE } stage;
    bool is_spread, committed[IDS_MAX];
    struct observation reads[READS_MAX];
    size_t read_count;
    const char *finding;
} run;

static bool is_writer(const struct pg_client *pg) { return pg < run.clients + WRITERS; }

static bool is_wanted(struct pg_client *pg)
{
    return run.stage == RUNNING || (run.stage != DONE && pg == &run.clients[WRITERS]);
}

static void choose(struct pg_client *pg)
{
    static const char *const levels[] = {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"};
    static const char *const endings[] = {
        "COMMIT", "COMMIT", "ROLLBACK", "ROLLBACK TO s; COMMIT", "SELECT 1 / 0", "SELECT pg_sleep(0.3); COMMIT"};
    const char *level = levels[rng_below(&run.rng, ARRAY_COUNT(levels))];
    if (run.stage == MAKING_TABLE)
        snprintf(pg->request, sizeof pg->request, "CREATE TABLE IF NOT EXISTS events %s",
                 run.is_spread ? "(id bigint PRIMARY KEY) WITH (partitioning = 'hash', partitions = 3)"
                               : "(id bigint)");
    else if (run.stage == LISTING) snprintf(pg->request, sizeof pg->request, "%s", listing);
    else if (!is_writer(pg))
        snprintf(pg->request, sizeof pg->request, "BEGIN ISOLATION LEVEL %s; %s; COMMIT", level, reading);
    else if (pg < run.clients + WRITERS / 2) /* it holds no other lock, whose loss would fail it too */
        snprintf(pg->request, sizeof pg->request,
                 "SELECT txid_current(), pg_sleep(6); INSERT INTO events VALUES (txid_current())");
    else
        snprintf(pg->request, sizeof pg->request,
                 "BEGIN ISOLATION LEVEL %s; SAVEPOINT s; INSERT INTO events VALUES (txid_current()); %s", level,
                 endings[rng_below(&run.rng, ARRAY_COUNT(endings))]);
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    struct observation seen = {0};
    if (is_writer(pg)) return;
    for (size_t i = 0; i < value.n; i++, seen.count++) {
        assert_true(seen.count < NUMBERS_MAX);
        for (; i < value.n && value.p[i] >= '0' && value.p[i] <= '9'; i++)
            seen.numbers[seen.count] = 10 * seen.numbers[seen.count] + (uint64_t)(value.p[i] - '0');
    }
    assert_true(seen.numbers[0] < IDS_MAX && run.read_count < READS_MAX);
    if (seen.count == 1) run.committed[seen.numbers[0]] = true;
    else run.reads[run.read_count++] = seen;
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    if (strcmp(sqlstate, "23505") == 0 || strncmp(sqlstate, "XX", 2) == 0) run.finding = "an id's records are wrong";
}

static void on_succeeded(struct pg_client *pg)
{
    if (run.stage == MAKING_TABLE) run.stage = RUNNING;
    else if (strcmp(pg->request, listing) == 0) run.stage = DONE;
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        run.clients[i] = (struct pg_client){run.cluster, &run.rng, 300,      is_wanted,
                                            choose,      on_row,   on_error, on_succeeded};
        run.clients[i].address = sim_cluster_addresses(run.cluster)[i % 3];
        pg_client_start(&run.clients[i], loops[0]);
    }
}

static void check(const struct observation *seen)
{
    uint64_t count = 0, sum = 0;
    for (uint64_t id = 0; id < MIN(seen->numbers[XMAX], (uint64_t)IDS_MAX); id++) {
        bool is_visible = run.committed[id];
        for (size_t i = FIRST_RUNNING; id >= seen->numbers[XMIN] && i < seen->count; i++)
            is_visible &= seen->numbers[i] != id;
        count += is_visible;
        sum += is_visible ? id : 0;
    }
    if (count > seen->numbers[ROW_COUNT]) run.finding = "an id committed after a snapshot had called it ended";
    else if (sum != seen->numbers[ID_SUM]) run.finding = "a statement saw the row of a running id";
}

static void run_seed(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_CUT_ONE_WAY |
                            1u << FAULT_ISOLATE | 1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP | 1u << FAULT_STOP |
                            1u << FAULT_FRAME_REPEAT | 1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT | 1u << FAULT_MERGE;
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {
        .nodes = seed % 5 == 0 ? 5 : 3, .shards = 1, .partitions = 2, .fault_every_ns = 2 * NS_PER_S, .faults = faults};
    memset(&run, 0, sizeof run);
    run.is_spread = seed % 2 == 1;
    run.cluster = sim_cluster_new(world, &options);
    rng_init(&run.rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    for (int i = 0; i < 60 && run.stage == MAKING_TABLE; i++) world_run(world, NS_PER_S);
    world_run(world, 4 * NS_PER_S);
    /* For long enough that its ids are given up, though their transactions go on. */
    world_pause(run.cluster->servers[seed % 3].machine, 8 * NS_PER_S);
    world_run(world, 10 * NS_PER_S);
    sim_cluster_disturb(run.cluster, true);
    world_run(world, 15 * NS_PER_S);
    sim_cluster_heal(run.cluster);
    run.stage = SETTLING;
    world_run(world, 3 * PG_CLIENT_PATIENCE_NS);
    run.stage = LISTING;
    for (int i = 0; i < 60 && run.stage != DONE; i++) world_run(world, NS_PER_S);
    assert_true(run.stage == DONE && run.read_count > 20);
    assert_null(sim_cluster_finding(run.cluster));
    const struct observation *last = &run.reads[run.read_count - 1];
    assert_true(last->numbers[ROW_COUNT] > 0);
    if (last->count != FIRST_RUNNING) run.finding = "an id never ended";
    for (size_t i = 0; i < run.read_count; i++) check(&run.reads[i]);
    printf("seed %d: %d commits, %zu snapshots. %s\n", (int)seed, (int)last->numbers[ROW_COUNT], run.read_count,
           run.finding != NULL ? run.finding : "");
    sim_cluster_free(run.cluster);
    world_free(world);
}

static uint64_t seed_count;

static void test_snapshots_agree_with_rows(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed);
        assert_null(run.finding);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"summary_forgets_running_ids", "abandoned_id_commits"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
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
    seed_count = by_tier(1, SEEDS);
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_snapshots_agree_with_rows),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
