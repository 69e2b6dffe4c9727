/* ended_locks_test.c - a transaction whose end was answered holds nothing, and its commit sends nothing more for that.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The way from the holder's node to the others is slow, so a rival at the leader always comes before the release. */
#include "router/gate/gate.h"
#include "sim/scenario/sql_sessions_test_util.h"

#define SLOW_NS (30 * NS_PER_MS)

static const struct {
    const char *take, *probe; /* the probe returns 1 if the lock is free */
} locks[] = {
    {"SELECT k FROM jobs FOR UPDATE", "SELECT count(*) FROM (SELECT FROM jobs FOR UPDATE SKIP LOCKED) free"},
    {"SELECT k FROM jobs FOR SHARE", "SELECT k FROM jobs WHERE k = 1 FOR UPDATE NOWAIT"},
    {"UPDATE jobs SET n = n + 1", "SELECT k FROM jobs ORDER BY k LIMIT 1 FOR UPDATE SKIP LOCKED"},
    {"SELECT pg_advisory_xact_lock(1)", "SELECT pg_try_advisory_xact_lock(1)::int"},
    {"LOCK jobs IN ROW EXCLUSIVE MODE", "LOCK jobs NOWAIT; SELECT 1"},
    {"LOCK jobs", "LOCK jobs IN ROW SHARE MODE NOWAIT; SELECT 1"},
    {"ALTER TABLE jobs ALTER n SET DEFAULT 1", "LOCK jobs IN ROW SHARE MODE NOWAIT; SELECT 1"},
    {"SELECT k FROM jobs FOR UPDATE", "SELECT (count(*) = 0)::int FROM cairn.locks"},
};

static const struct {
    const char *text, *sqlstate;
} ends[] = {
    {"COMMIT", ""},
    {"INSERT INTO near VALUES (1); COMMIT", ""},
    {"INSERT INTO far SELECT @ * 10 + i FROM generate_series(1, 5) i; COMMIT", ""},
    {"INSERT INTO near VALUES (1); SELECT cairn.add_to_list('default', 'list', 'item'); COMMIT", ""},
    {"ROLLBACK", ""},
    {"ROLLBACK TO s", ""},
    {"SELECT 1 / 0", "22012"},
    {"RELEASE s; SELECT 1 / 0", "22012"},
    {"INSERT INTO far VALUES (-1), (-2); INSERT INTO once VALUES (1), (1); COMMIT", "23505"},
};

static struct session *holder, *rival;
static unsigned holder_node;

static void open_cluster(uint16_t cluster_version)
{
    stage_open(1, (struct sim_cluster_options){.shards = 1, .newest_cluster_version = cluster_version});
    run_sql(session_on(0),
            "CREATE TABLE jobs (k int PRIMARY KEY, n int); INSERT INTO jobs VALUES (1, 0); CREATE TABLE near (n int);"
            "CREATE TABLE far (k int PRIMARY KEY) WITH (partitions = 3);"
            "CREATE TABLE once (k int UNIQUE DEFERRABLE INITIALLY DEFERRED)",
            0);
    world_run(stage.world, 20 * NS_PER_S);
    holder_node = (database_leader() + 1) % NODES;
    holder = session_on(holder_node);
    rival = session_on(database_leader());
}

static void slow_down_holder(void)
{
    for (unsigned i = 1; i < NODES; i++) net_slow(machine(holder_node), machine((holder_node + i) % NODES), SLOW_NS, 0);
}

static bool is_free(const char *probe)
{
    if (try_sql(rival, probe, 0)[0] != 0) assert_string_equal(rival->sqlstate, "55P03");
    return rival->sqlstate[0] == 0 && rival->number == 1;
}

static unsigned count_misses(uint16_t cluster_version)
{
    unsigned misses = 0;
    open_cluster(cluster_version);
    slow_down_holder();
    for (size_t i = 0; i < ARRAY_COUNT(locks) * ARRAY_COUNT(ends); i++) {
        size_t lock = i / ARRAY_COUNT(ends), end = i % ARRAY_COUNT(ends);
        run_sql(holder, "BEGIN; SAVEPOINT s", 0);
        run_sql(holder, locks[lock].take, 0);
        if (end == 0) assert_false(is_free(locks[lock].probe));
        assert_string_equal(try_sql(holder, ends[end].text, i), ends[end].sqlstate);
        if (!is_free(locks[lock].probe)) misses += printf("held after: %s; %s\n", locks[lock].take, ends[end].text) > 0;
        run_sql(holder, "ROLLBACK", 0);
    }
    const char *const unlocks[] = {"SELECT pg_advisory_unlock(1)", "SELECT pg_advisory_unlock_all()", "DISCARD ALL"};
    for (size_t i = 0; i < ARRAY_COUNT(unlocks); i++) {
        run_sql(holder, "SELECT pg_advisory_lock(1)", 0);
        run_sql(holder, unlocks[i], 0);
        misses += !is_free("SELECT pg_try_advisory_xact_lock(1)::int");
    }
    stage_close();
    return misses;
}

static void test_an_ended_transaction_holds_nothing(void **state)
{
    assert_int_equal(count_misses(0), 0);
    assert_int_equal(count_misses(CLUSTER_VERSION_6), 0);
}

static void test_an_advisory_lock_becomes_shared_again(void **state)
{
    static const char *const texts[] = {
        "SELECT pg_advisory_lock(1), pg_advisory_lock_shared(1), pg_advisory_unlock(1)",
        "SELECT pg_advisory_lock(1), pg_advisory_unlock(1)",
        "BEGIN; SELECT pg_advisory_xact_lock(1); COMMIT",
        "BEGIN; SAVEPOINT s; SELECT pg_advisory_xact_lock(1); ROLLBACK TO s",
    };
    open_cluster(0);
    slow_down_holder();
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        run_sql(holder, texts[i], 0);
        assert_true(is_free("SELECT pg_try_advisory_xact_lock_shared(1)::int"));
        assert_false(is_free("SELECT pg_try_advisory_xact_lock(1)::int"));
    }
    world_pause(machine(database_leader()), NS_PER_S * 3 / 2); /* a new leader gets the shared lock */
    world_run(stage.world, 6 * NS_PER_S);
    assert_false(is_free("SELECT pg_try_advisory_xact_lock(1)::int"));
    run_sql(holder, "SELECT pg_advisory_xact_lock(1); INSERT INTO near VALUES (1)", 0);
    assert_false(is_free("SELECT pg_try_advisory_xact_lock_shared(1)::int"));
    run_sql(holder, "COMMIT", 0);
    assert_true(is_free("SELECT pg_try_advisory_xact_lock_shared(1)::int"));
    stage_close();
}

static void test_a_commit_holds_nothing_although_its_node_dies(void **state)
{
    for (size_t end = 0; end < 3; end++) {
        open_cluster(0);
        slow_down_holder();
        net_slow(machine(database_leader()), machine(holder_node), SLOW_NS, 0);
        run_sql(holder, "BEGIN; SELECT pg_advisory_xact_lock(1)", 0);
        send_sql(holder, ends[end].text, 0);
        /* The node's last message is lost, as it is cut off between its request and the answer. */
        if (end == 0) world_run(stage.world, 3 * SLOW_NS / 2);
        else await_sql(holder);
        for (unsigned i = 1; i < NODES; i++) net_cut(machine(holder_node), machine((holder_node + i) % NODES));
        assert_string_equal(await_sql(holder), "");
        world_crash(machine(holder_node), SIM_POWER_LOSS);
        assert_true(is_free("SELECT pg_try_advisory_xact_lock(1)::int"));
        stage_close();
    }
}

static uint64_t requests_so_far(void)
{
    const struct shard *shard = &stage.cluster->servers[holder_node].node->shards[0];
    struct gate_stats routed;
    struct data_stats direct;
    gate_stats(shard->gate, &routed);
    data_stats(shard->data, &direct);
    return routed.reads + routed.writes + direct.time_messages;
}

/* A COMMIT of one partition is one request. One that wrote nothing confirms its locks, and does not wait for their release. The node has
 * chores of its own, so the lowest count of some runs is taken. */
static void test_an_uncontended_commit_sends_no_further_message(void **state)
{
    static const struct {
        const char *text;
        uint64_t requests, round_trips;
    } commits[] = {
        {"INSERT INTO near VALUES (1)", 1, 1},   {"UPDATE jobs SET n = n + 1", 1, 1},
        {"DELETE FROM near WHERE n = 9", 0, 0},  {"SELECT pg_advisory_xact_lock(1)", 2, 1},
        {"SELECT k FROM jobs FOR UPDATE", 2, 1}, {"SELECT pg_advisory_xact_lock(1); INSERT INTO near VALUES (1)", 1, 1},
    };
    open_cluster(0);
    net_slow(machine(holder_node), machine(database_leader()), SLOW_NS, 0);
    for (size_t i = 0; i < ARRAY_COUNT(commits); i++) {
        uint64_t requests = UINT64_MAX, took_ns = UINT64_MAX;
        for (int run = 0; run < 5; run++) {
            run_sql(holder, "BEGIN", 0);
            run_sql(holder, commits[i].text, 0);
            uint64_t before = requests_so_far(), began_ns = world_now_ns(stage.world);
            run_sql(holder, "COMMIT", 0);
            requests = MIN(requests, requests_so_far() - before);
            took_ns = MIN(took_ns, world_now_ns(stage.world) - began_ns);
        }
        assert_int_equal(requests, commits[i].requests);
        assert_int_equal(took_ns / SLOW_NS, commits[i].round_trips);
    }
    uint64_t requests = UINT64_MAX;
    for (int run = 0; run < 5; run++) { /* its table's lock costs nothing either */
        uint64_t before = requests_so_far();
        run_sql(holder, "INSERT INTO near VALUES (1)", 0);
        requests = MIN(requests, requests_so_far() - before);
    }
    assert_int_equal(requests, 1);
    stage_close();
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"ending_holder_counts_as_open", "release_not_awaited"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        assert_int_not_equal(count_misses(0), 0);
    }
    mutation_set(NULL);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_ended_transaction_holds_nothing),
        cmocka_unit_test(test_an_advisory_lock_becomes_shared_again),
        cmocka_unit_test(test_a_commit_holds_nothing_although_its_node_dies),
        cmocka_unit_test(test_an_uncontended_commit_sends_no_further_message),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
