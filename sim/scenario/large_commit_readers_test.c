/* large_commit_readers_test.c - no reader waits for the size of a commit, nor a writer of other keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One client updates all rows of a table, and then deletes every other row. Readers on every node ask for a few rows at each isolation
 * level meanwhile. A read's wait is the number of pieces that the commit has prepared or written while the read was under way. */
#include "base/cluster_version.h"
#include "sim/scenario/sql_sessions_test_util.h"

enum { FEW_ROWS = 60, MANY_ROWS = 8 * FEW_ROWS, PARTITIONS = 3, WAIT_STEPS_MAX = 30 };

/* Each gives 0 before the UPDATE, 1 after it, and 2 after the DELETE. Half of a commit gives 9. The keys go from 0 to @, which is odd. */
#define OF_FOUR(rows) \
    "SELECT CASE 10 * count(*) + sum(v) WHEN 40 THEN 0 WHEN 44 THEN 1 WHEN 22 THEN 2 ELSE 9 END FROM " rows
#define BY_KEYS   OF_FOUR("t WHERE k IN (0, 1, @ - 1, @)")
#define BY_RANGES OF_FOUR("(SELECT v FROM t WHERE k < 2 UNION ALL (SELECT v FROM t WHERE k > @ - 2 ORDER BY k DESC)) r")
static const char *const READS[] = {
    "SELECT coalesce((SELECT v FROM t WHERE k = @), 2)",
    BY_KEYS,
    BY_RANGES,
    "BEGIN ISOLATION LEVEL REPEATABLE READ; " BY_RANGES "; COMMIT",
    "BEGIN ISOLATION LEVEL SERIALIZABLE; " BY_KEYS "; COMMIT",
};

static struct run {
    uint64_t last_key;
    uint64_t newest_seen; /* by any client */
    struct {
        uint64_t least, steps; /* when its read began: what it must see, and steps_so_far */
        bool has_asked;
    } readers[SESSIONS_MAX];
    uint64_t longest_wait, reads, wrong_reads, steps;
    bool is_over;
} run;

/* The commit has come as far as the foremost node. A follower that the majority does not need gets its steps later, many at once. */
static uint64_t steps_so_far(void)
{
    uint64_t steps = 0;
    for (unsigned i = 0; i < NODES; i++)
        steps = MAX(steps, stage.cluster->servers[i].node->shards[0].hosts[0]->stats.applied_off);
    return steps;
}

static void read_on(struct session *s)
{
    size_t i = (size_t)(s - stage.sessions);
    if (run.readers[i].has_asked) {
        run.wrong_reads += s->sqlstate[0] != 0 || s->number > 2 || s->number < run.readers[i].least;
        run.longest_wait = MAX(run.longest_wait, steps_so_far() - run.readers[i].steps);
        run.newest_seen = MAX(run.newest_seen, s->number);
        run.reads++;
    }
    run.readers[i].has_asked = !run.is_over;
    run.readers[i].least = run.newest_seen;
    run.readers[i].steps = steps_so_far();
    if (!run.is_over) send_sql(s, READS[i % ARRAY_COUNT(READS)], run.last_key);
}

static void await_last_piece(void)
{
    for (uint64_t before = UINT64_MAX; steps_so_far() != before;) {
        before = steps_so_far();
        world_run(stage.world, 100 * NS_PER_MS);
    }
}

static void write_beside_readers(uint64_t seed, uint64_t rows, uint16_t cluster_version)
{
    run = (struct run){.last_key = rows - 1};
    stage_open(seed, (struct sim_cluster_options){.shards = 1,
                                                  .large_transactions = true,
                                                  .newest_cluster_version = cluster_version,
                                                  .split_keys = seed % 2 ? 0 : 2 * rows / PARTITIONS,
                                                  .merge_after_ns = 3600 * NS_PER_S});
    struct session *writer = session_on((unsigned)(seed % NODES));
    run_sql(writer, "CREATE TABLE t (k int PRIMARY KEY, v int NOT NULL); CREATE INDEX ON t (v)", 0);
    run_sql(writer, "INSERT INTO t SELECT generate_series(0, @), 0", run.last_key);
    world_run(stage.world, 20 * NS_PER_S);
    for (unsigned i = 0; i < NODES * ARRAY_COUNT(READS); i++) session_on(i % NODES)->next = read_on;
    world_run(stage.world, 100 * NS_PER_MS);
    uint64_t before = steps_so_far();
    run_sql(writer, "UPDATE t SET v = 1", 0);
    run.newest_seen = MAX(run.newest_seen, 1);
    await_last_piece();
    run_sql(writer, "DELETE FROM t WHERE k % 2 = 1", 0);
    run.newest_seen = MAX(run.newest_seen, 2);
    await_last_piece();
    run.steps = steps_so_far() - before;
    run.is_over = true;
    for (size_t i = 1; i < stage.session_count; i++) await_sql(&stage.sessions[i]);
    printf("seed %" PRIu64 ", %" PRIu64 " rows in %" PRIu64 " steps: %" PRIu64 " reads, %" PRIu64
           " wrong; the longest took %" PRIu64 " steps\n",
           seed, rows, run.steps, run.reads, run.wrong_reads, run.longest_wait);
    stage_close();
}

static void test_a_read_waits_no_longer_beside_a_larger_commit(void **state)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        write_beside_readers(seed, FEW_ROWS, 0);
        struct run small = run;
        write_beside_readers(seed, MANY_ROWS, 0);
        assert_int_equal(small.wrong_reads + run.wrong_reads, 0);
        assert_true(run.steps > 3 * small.steps);
        assert_in_range(small.longest_wait, 0, WAIT_STEPS_MAX);
        assert_in_range(run.longest_wait, 0, WAIT_STEPS_MAX);
    }
}

/* This also shows that the measure would notice a wait. */
static void test_a_read_waits_below_cluster_version_7(void **state)
{
    write_beside_readers(1, MANY_ROWS, CLUSTER_VERSION_7 - 1);
    assert_int_equal(run.wrong_reads, 0);
    assert_true(run.longest_wait > WAIT_STEPS_MAX);
}

/* Its key lies outside of the large commit. */
static void insert_on(struct session *s)
{
    assert_string_equal(s->sqlstate, "");
    if (run.readers[0].has_asked) run.longest_wait = MAX(run.longest_wait, steps_so_far() - run.readers[0].steps);
    run.readers[0].has_asked = !run.is_over;
    run.readers[0].steps = steps_so_far();
    if (!run.is_over) send_sql(s, "INSERT INTO t (k, v) VALUES (@, 0)", ++run.last_key);
}

static void test_ddl_that_waits_for_the_pieces_holds_up_no_writer(void **state)
{
    static const char plain[] = "CREATE TABLE t (k int PRIMARY KEY, v int NOT NULL)",
                      parent[] = "CREATE TABLE t (k int PRIMARY KEY, v int NOT NULL) PARTITION BY RANGE (k);"
                                 "CREATE TABLE part PARTITION OF t DEFAULT";
    static const struct {
        const char *table, *ddl;
    } cases[] = {{plain, "CREATE INDEX CONCURRENTLY ON t (v)"},
                 {plain, "ALTER TABLE t ADD w int"},
                 {plain, "BEGIN; LOCK t NOWAIT; COMMIT"},
                 {parent, "ALTER TABLE t ADD w int"},
                 {parent, "BEGIN; LOCK t; COMMIT"},
                 {parent, "TRUNCATE t"}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        run = (struct run){.last_key = 4 * MANY_ROWS};
        stage_open(i + 1, (struct sim_cluster_options){.shards = 1, .large_transactions = true});
        struct session *admin = session_on(0), *writer = session_on(1);
        run_sql(admin, cases[i].table, 0);
        run_sql(admin, "INSERT INTO t SELECT generate_series(0, @), 0", run.last_key);
        await_last_piece();
        run_sql(admin, "DELETE FROM t WHERE k % 2 = 1", 0);
        uint64_t before = steps_so_far();
        writer->next = insert_on;
        assert_string_equal(try_sql(admin, "SET LOCAL lock_timeout = 1; ALTER TABLE t DROP v", 0), "55P03");
        const char *sqlstate = try_sql(admin, cases[i].ddl, 0);
        assert_true(sqlstate[0] == 0 || (strstr(cases[i].ddl, "NOWAIT") != NULL && strcmp(sqlstate, "55P03") == 0));
        run.steps = steps_so_far() - before;
        run.is_over = true;
        await_sql(writer);
        printf("%s: it waited for %" PRIu64 " steps, and a writer for %" PRIu64 "\n", cases[i].ddl, run.steps,
               run.longest_wait);
        assert_true(run.steps > 2 * (uint64_t)WAIT_STEPS_MAX);
        assert_in_range(run.longest_wait, 0, WAIT_STEPS_MAX);
        stage_close();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_read_waits_no_longer_beside_a_larger_commit),
                                       cmocka_unit_test(test_a_read_waits_below_cluster_version_7),
                                       cmocka_unit_test(test_ddl_that_waits_for_the_pieces_holds_up_no_writer)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
