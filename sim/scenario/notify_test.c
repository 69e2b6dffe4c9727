/* notify_test.c - LISTEN and NOTIFY under faults. A listener gets a notification only if its transaction has committed. While
 * it stays connected it gets every one that commits, once, and in the order of the commits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each transaction sends a number and inserts it into a table, which at the end says what has committed. */
#include "base/tier_test_util.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"

enum { SENDERS = 3, CLIENTS = 7, NUMBERS_MAX = 8192, CONNECTIONS_MAX = 512, SEEDS = 2, HUNT_SEEDS = 10 };

/* Moments are counts of events. */
struct sent {
    uint64_t began, acknowledged; /* 0: the sender does not know the outcome */
    bool committed;
};

struct listener_client {
    uint64_t listening_since; /* 0: its LISTEN has not succeeded */
    uint64_t newest_began;    /* of the numbers that it got */
    bool got[NUMBERS_MAX];
};

struct client {
    struct pg_client pg;
    bool listens;
    size_t number;                      /* that it is sending */
    struct listener_client *connection; /* of a listener */
};

static struct workload {
    struct sim_cluster *cluster;
    struct rng rng;
    struct client clients[CLIENTS];
    enum { MAKING_TABLE, RUNNING, SETTLING, READING_TABLE, DONE } stage;
    uint64_t now, deliveries;
    struct sent sent[NUMBERS_MAX];
    struct listener_client connections[CONNECTIONS_MAX];
    size_t sent_count, connection_count;
    const char *finding;
} run;

static struct client *client_of(struct pg_client *pg) { return CONTAINER_OF(pg, struct client, pg); }

static size_t number_of(struct bytes text)
{
    uint64_t number = 0;
    assert_true(bytes_to_u64(text, &number) && number < run.sent_count);
    return number;
}

static bool is_wanted(struct pg_client *pg)
{
    struct client *client = client_of(pg);
    if (client->listens && pg->stream == NULL) client->connection = NULL;
    if (run.stage != RUNNING) return client == run.clients && (run.stage == MAKING_TABLE || run.stage == READING_TABLE);
    if (!client->listens) return run.sent_count < NUMBERS_MAX;
    return client->connection == NULL ? run.connection_count < CONNECTIONS_MAX
                                      : client->connection->listening_since == 0;
}

static void choose(struct pg_client *pg)
{
    static const char *const endings[] = {
        "COMMIT",
        "COMMIT",
        "UPDATE hot SET n = n + 1; COMMIT",
        "ROLLBACK",
        "SELECT count(*) FROM hot; INSERT INTO hot VALUES (-1); DELETE FROM hot WHERE n = -1; COMMIT",
        "ROLLBACK TO s; COMMIT",
        "SET CONSTRAINTS ALL DEFERRED; INSERT INTO hot VALUES (0); ROLLBACK"};
    struct client *client = client_of(pg);
    client->number = NUMBERS_MAX;
    if (run.stage != RUNNING) {
        snprintf(
            pg->request, sizeof pg->request, "%s",
            run.stage == READING_TABLE
                ? "SELECT n FROM sent"
                : "CREATE TABLE IF NOT EXISTS sent (n int PRIMARY KEY); CREATE TABLE IF NOT EXISTS hot AS SELECT 0 n");
    } else if (client->listens) {
        if (client->connection == NULL) client->connection = &run.connections[run.connection_count++];
        snprintf(pg->request, sizeof pg->request, "LISTEN news");
    } else {
        client->number = run.sent_count++;
        run.sent[client->number].began = ++run.now;
        snprintf(
            pg->request, sizeof pg->request,
            "BEGIN ISOLATION LEVEL SERIALIZABLE; SAVEPOINT s; NOTIFY news, '%zu'; INSERT INTO sent VALUES (%zu); %s",
            client->number, client->number, endings[rng_below(&run.rng, ARRAY_COUNT(endings))]);
    }
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    if (strcmp(pg->request, "SELECT n FROM sent") == 0) run.sent[number_of(value)].committed = true;
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message) {}

static void on_succeeded(struct pg_client *pg)
{
    struct client *client = client_of(pg);
    if (client->listens) client->connection->listening_since = ++run.now;
    else if (client->number < NUMBERS_MAX) run.sent[client->number].acknowledged = ++run.now;
    else run.stage = run.stage == MAKING_TABLE ? RUNNING : DONE;
}

static void on_notified(struct pg_client *pg, struct bytes payload)
{
    struct listener_client *connection = client_of(pg)->connection;
    size_t number = number_of(payload);
    const struct sent *sent = &run.sent[number];
    if (connection->got[number]) run.finding = "a notification came twice";
    if (sent->acknowledged != 0 && sent->acknowledged < connection->newest_began)
        run.finding = "notifications came out of order";
    connection->got[number] = true;
    connection->newest_began = MAX(connection->newest_began, sent->began);
    run.deliveries++;
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        run.clients[i] = (struct client){
            {run.cluster, &run.rng, 60, is_wanted, choose, on_row, on_error, on_succeeded, .notified = on_notified},
            i >= SENDERS};
        pg_client_start(&run.clients[i].pg, loops[0]);
    }
}

/* A connection that has ended must still have all that committed before the last one that it got. */
static void check_connection(const struct listener_client *connection)
{
    bool open = false;
    for (size_t i = SENDERS; i < CLIENTS; i++)
        open |= run.clients[i].connection == connection && run.clients[i].pg.stream != NULL;
    for (size_t number = 0; number < run.sent_count; number++) {
        const struct sent *sent = &run.sent[number];
        bool in_time = connection->listening_since != 0 && sent->began > connection->listening_since &&
                       (open || (sent->acknowledged != 0 && sent->acknowledged < connection->newest_began));
        if (connection->got[number] && !sent->committed) run.finding = "a notification came without its commit";
        if (!connection->got[number] && sent->committed && in_time) run.finding = "a notification was lost";
    }
}

static void run_seed(uint64_t seed)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_CUT_ONE_WAY |
                            1u << FAULT_ISOLATE | 1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP | 1u << FAULT_DISK_STALL |
                            1u << FAULT_STOP | 1u << FAULT_FRAME_DROP | 1u << FAULT_FRAME_REPEAT |
                            1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT | 1u << FAULT_MERGE;
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 2, .fault_every_ns = 2 * NS_PER_S, .faults = faults};
    memset(&run, 0, sizeof run);
    run.cluster = sim_cluster_new(world, &options);
    rng_init(&run.rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    for (int i = 0; i < 60 && run.stage == MAKING_TABLE; i++) world_run(world, NS_PER_S);
    world_run(world, 2 * NS_PER_S);
    sim_cluster_disturb(run.cluster, true);
    world_run(world, 15 * NS_PER_S);
    sim_cluster_heal(run.cluster);
    world_run(world, 3 * NS_PER_S);
    run.stage = SETTLING;
    world_run(world, (seed % 4 == 1 ? 100 : 30) * NS_PER_S); /* the longer time includes a sweep */
    for (size_t i = SENDERS; i < CLIENTS;
         i++) /* so that a connection to a node that lost its power is seen to be closed */
        if (run.clients[i].pg.stream != NULL) pg_client_send(&run.clients[i].pg, 'S', (struct bytes){0});
    world_run(world, PG_CLIENT_PATIENCE_NS + NS_PER_S);
    run.stage = READING_TABLE;
    for (int i = 0; i < 60 && run.stage != DONE; i++) world_run(world, NS_PER_S);
    assert_true(run.stage == DONE && run.deliveries > 50);
    assert_null(sim_cluster_finding(run.cluster));
    for (size_t i = 0; i < run.connection_count; i++) check_connection(&run.connections[i]);
    printf("seed %d: %zu sent, %d delivered, %zu connections. %s\n", (int)seed, run.sent_count, (int)run.deliveries,
           run.connection_count, run.finding != NULL ? run.finding : "");
    sim_cluster_free(run.cluster);
    world_free(world);
}

static uint64_t seed_count;

static void test_a_notification_arrives_exactly_if_it_committed(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed);
        assert_null(run.finding);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"notification_reader_skips_ahead", "notification_outlives_savepoint"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        run.finding = NULL;
        for (uint64_t seed = 2; seed <= HUNT_SEEDS && run.finding == NULL; seed++) run_seed(seed);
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
        cmocka_unit_test(test_a_notification_arrives_exactly_if_it_committed),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
