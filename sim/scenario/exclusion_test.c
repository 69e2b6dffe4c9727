/* exclusion_test.c - an exclusion constraint holds under faults, while clients race to book the same rooms.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { CLIENTS = 6, SEEDS = 2, HUNT_SEEDS = 20 };

static const char schema[] = "CREATE EXTENSION IF NOT EXISTS btree_gist; COMMIT;"
                             "CREATE TABLE IF NOT EXISTS booking (id int PRIMARY KEY, room int, during int4range,"
                             "  EXCLUDE USING gist (during WITH &&, room WITH =)) WITH (partitions = 2)";
static const char audit[] = "SELECT 'two bookings overlap' FROM booking a, booking b "
                            "WHERE a.id < b.id AND a.room + 0 = b.room + 0 AND NOT isempty(a.during * b.during);"
                            "SET enable_seqscan = off; SELECT 'a search differs from a scan' "
                            "WHERE (SELECT count(*) FROM booking WHERE during && '[8,14)') <> "
                            "(SELECT count(*) FROM booking WHERE NOT isempty(during * '[8,14)'))";

/* The first client makes the table, and then audits it. */
static struct workload {
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[CLIENTS];
    bool schema_made;
    uint64_t audits, writes, refusals;
    char finding[400];
} workload;

static bool is_wanted(struct pg_client *pg) { return pg == workload.clients || workload.schema_made; }

static void choose(struct pg_client *pg)
{
    struct rng *rng = &workload.rng;
    int id = (int)rng_below(rng, 20), room = (int)rng_below(rng, 2), from = (int)rng_below(rng, 20);
    int to = from + (int)rng_below(rng, 8);
    char *text = pg->request;
    size_t size = sizeof pg->request;
    if (pg == workload.clients) {
        snprintf(text, size, "%s", workload.schema_made ? audit : schema);
        return;
    }
    switch (rng_below(rng, 5)) {
    case 0: snprintf(text, size, "DELETE FROM booking WHERE id %% 5 = %d", id % 5); break;
    case 1:
        snprintf(text, size, "UPDATE booking SET room = %d, during = '[%d,%d)' WHERE id = %d", room, from, to, id);
        break;
    case 2:
        snprintf(text, size, "INSERT INTO booking VALUES (%d, %d, '[%d,%d)') ON CONFLICT DO NOTHING", id, room, from,
                 to);
        break;
    case 3:
        snprintf(text, size, "INSERT INTO booking VALUES (%d, 0, '[%d,%d)'), (%d, 1, '[%d,%d)')", id, from, to, id + 20,
                 from, to);
        break;
    default:
        snprintf(text, size, "BEGIN; INSERT INTO booking VALUES (%d, %d, '[%d,%d)'); SELECT pg_sleep(0.1); COMMIT", id,
                 room, from, to);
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
    static const char *const expected[] = {"40", "23505", "23P01", "57P", "53", "72000"};
    workload.refusals += strcmp(sqlstate, "23P01") == 0;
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

static void run_seed(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_ISOLATE |
                            1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP | 1u << FAULT_FRAME_DROP |
                            1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT;
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 2, .fault_every_ns = 2 * NS_PER_S, .faults = faults};
    workload = (struct workload){.cluster = sim_cluster_new(world, &options)};
    rng_init(&workload.rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    for (int i = 0; i < 60 && !workload.schema_made; i++) world_run(world, NS_PER_S);
    sim_cluster_disturb(workload.cluster, true);
    for (int i = 0; i < 20 && workload.finding[0] == 0; i++) world_run(world, NS_PER_S);
    sim_cluster_heal(workload.cluster);
    uint64_t audits = workload.audits;
    for (int i = 0; i < 90 && workload.finding[0] == 0 && (workload.audits < audits + 10 || workload.refusals == 0);
         i++)
        world_run(world, NS_PER_S);
    const char *other = workload.audits < audits + 10 ? "no answer after the faults"
                                                      : sim_cluster_finding(workload.cluster);
    if (other != NULL) find(other, strlen(other));
    printf("seed %d: %d writes, %d refused, %d audits. %s\n", (int)seed, (int)workload.writes, (int)workload.refusals,
           (int)workload.audits, workload.finding);
    sim_cluster_free(workload.cluster);
    world_free(world);
}

static uint64_t seed_count = SEEDS;

static void test_no_bookings_overlap(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed);
        assert_string_equal(workload.finding, "");
        assert_true(workload.writes > 0 && workload.refusals > 0);
    }
}

#ifdef CAIRN_MUTATIONS
static void hunt(void)
{
    workload.finding[0] = 0;
    for (uint64_t seed = 1; seed <= HUNT_SEEDS && workload.finding[0] == 0; seed++) run_seed(seed);
    mutation_set(NULL);
}

static void test_the_planted_bug_is_found(void **state)
{
    mutation_set("sql_exclusion_not_locked");
    hunt();
    assert_string_equal(workload.finding, "two bookings overlap");
    mutation_set("sql_extent_windows_skipped");
    hunt();
    assert_true(strcmp(workload.finding, "two bookings overlap") == 0 ||
                strcmp(workload.finding, "a search differs from a scan") == 0);
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_bookings_overlap),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_the_planted_bug_is_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
