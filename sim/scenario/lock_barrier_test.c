/* lock_barrier_test.c - once a conflicting lock has been granted, an earlier holder has committed visibly, or never commits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * test-tier: ci */
#include "base/tier_test_util.h"
#include "sim/scenario/sql_sessions_test_util.h"

/* ---- each kind of holder, table and taker, with the holder's node paused or cut off ---- */

static const char *const layouts[] = {
    "CREATE TABLE t@ (k int, n int)",
    "CREATE TABLE t@ (k int PRIMARY KEY, n int)",
    "CREATE TABLE t@ (k int PRIMARY KEY, n int) WITH (partitions = 2)",
    "CREATE TABLE t@ (k int, n int) PARTITION BY RANGE (k); CREATE TABLE part@ PARTITION OF t@ DEFAULT",
    "CREATE TABLE t@ (k int, n int); CREATE TABLE heir@ () INHERITS (t@)",
};

#define NOTE_NEAR "; INSERT INTO near VALUES (@)"
#define NOTE_FAR  "; INSERT INTO far VALUES (@)" /* another Cairn table */

static const char *const holders[] = {
    "INSERT INTO t@ VALUES (2, 1)",
    "INSERT INTO t@ VALUES (2, 1)" NOTE_FAR,
    "UPDATE t@ SET n = n + 1",
    "DELETE FROM t@",
    "DELETE FROM t@ WHERE k = 9",
    "DELETE FROM t@ WHERE k = 9" NOTE_NEAR,
    "DELETE FROM t@ WHERE k = 9" NOTE_FAR,
    "SELECT n FROM t@ FOR UPDATE",
    "SELECT n FROM t@ WHERE k = 9 FOR SHARE",
    "SELECT n FROM t@ WHERE k = 9 FOR SHARE" NOTE_FAR,
    "LOCK t@ IN ROW SHARE MODE" NOTE_NEAR,
    "LOCK t@ IN SHARE MODE",
    "ANALYZE t@; INSERT INTO t@ VALUES (2, 1)",
    "TRUNCATE t@; INSERT INTO t@ VALUES (2, 1)",
};

static const char *const takers[] = {
    "BEGIN; LOCK t@ IN EXCLUSIVE MODE; ROLLBACK",
    "BEGIN; LOCK t@; SELECT count(*) FROM t@; COMMIT",
    "BEGIN; SAVEPOINT s; LOCK t@ IN SHARE MODE; ROLLBACK TO s; INSERT INTO near VALUES (-1); COMMIT",
    "BEGIN; ALTER TABLE t@ ADD extra int; ROLLBACK",
    "BEGIN; INSERT INTO t@ VALUES (3, 0); LOCK t@ IN EXCLUSIVE MODE; COMMIT",
};

enum fault { PAUSED_FOLLOWER, PAUSED_LEADER, CUT_FOLLOWER, CUT_LEADER, FAULTS };

static unsigned open_with_victim(uint64_t seed, enum fault fault)
{
    stage_open(seed, (struct sim_cluster_options){.shards = 2});
    run_sql(session_on(0), "CREATE TABLE near (n int); CREATE TABLE far (n int PRIMARY KEY) WITH (partitions = 2)", 0);
    world_run(stage.world, 10 * NS_PER_S);
    return (database_leader() + (fault == PAUSED_FOLLOWER || fault == CUT_FOLLOWER)) % NODES;
}

static void silence(unsigned victim, enum fault fault, uint64_t for_ns)
{
    if (fault <= PAUSED_LEADER) world_pause(machine(victim), for_ns);
    for (unsigned i = 1; fault > PAUSED_LEADER && i < NODES; i++)
        net_cut_both(machine(victim), machine((victim + i) % NODES));
}

/* Returns how many holders have committed. A bystander, whose table nobody locks, must commit. */
static unsigned count_late_commits(uint64_t seed, enum fault fault)
{
    enum { CASES = ARRAY_COUNT(holders), SILENCE_S = 12 };
    struct session *holding[CASES], *taking[CASES];
    unsigned victim = open_with_victim(seed, fault), late = 0;
    struct session *bystander = session_on(victim);
    for (size_t i = 0; i < CASES; i++) {
        holding[i] = session_on(victim);
        taking[i] = session_on((victim + 1 + i % 2) % NODES);
        run_sql(taking[i], layouts[(seed + i) % ARRAY_COUNT(layouts)], i);
        run_sql(holding[i], "INSERT INTO t@ VALUES (1, 1)", i);
    }
    run_sql(bystander, "BEGIN; INSERT INTO near VALUES (-2)", 0);
    for (size_t i = 0; i < CASES; i++) {
        run_sql(holding[i], "BEGIN", 0);
        run_sql(holding[i], holders[i], i);
    }
    uint64_t silent_until_ns = world_now_ns(stage.world) + SILENCE_S * NS_PER_S;
    silence(victim, fault, SILENCE_S * NS_PER_S);
    for (size_t i = 0; i < CASES; i++) {
        size_t taker = (seed / ARRAY_COUNT(layouts) + seed * 2 + i / 2) % ARRAY_COUNT(takers);
        send_sql(taking[i], takers[taker], i);
    }
    for (size_t i = 0; i < CASES; i++) assert_string_equal(await_sql(taking[i]), "");
    assert_true(world_now_ns(stage.world) < silent_until_ns);
    /* A paused node finds the COMMITs waiting beside the news of its peers. */
    world_run(stage.world, silent_until_ns - world_now_ns(stage.world) - 10 * NS_PER_MS);
    net_heal_all(stage.world);
    for (size_t i = 0; i < CASES; i++) send_sql(holding[i], "COMMIT", 0);
    for (size_t i = 0; i < CASES; i++) {
        if (await_sql(holding[i])[0] != 0) assert_string_equal(holding[i]->sqlstate, "40001");
        else late += printf("seed %d, fault %d: committed after %s\n", (int)seed, fault, holders[i]) > 0;
    }
    run_sql(bystander, "COMMIT", 0);
    for (size_t i = 0; i < CASES; i++) run_sql(holding[i], "BEGIN; INSERT INTO t@ VALUES (4, 1); COMMIT", i);
    stage_close();
    return late;
}

static void test_a_silent_holder_does_not_commit(void **state)
{
    for (uint64_t seed = 0; seed < by_tier(FAULTS, 25 * FAULTS); seed++)
        assert_int_equal(count_late_commits(seed, (enum fault)(seed % FAULTS)), 0);
}

/* ---- single cases; each returns whether the holder has failed ---- */

static bool has_failed(struct session *holder)
{
    bool failed = strcmp(try_sql(holder, "COMMIT", 0), "40001") == 0;
    stage_close();
    return failed;
}

/* The taker's own node is paused while it is queued, and a writer gets a permit meanwhile. */
static bool holder_after_lost_notice_fails(void)
{
    unsigned victim = open_with_victim(1, PAUSED_FOLLOWER);
    struct session *first = session_on((victim + 1) % NODES), *holder = session_on((victim + 2) % NODES);
    struct session *taker = session_on(victim);
    run_sql(first, "BEGIN; LOCK near IN ROW EXCLUSIVE MODE", 0);
    send_sql(taker, "BEGIN; LOCK near IN EXCLUSIVE MODE; ROLLBACK", 0);
    world_run(stage.world, NS_PER_S);
    world_pause(machine(victim), 4 * NS_PER_S);
    world_run(stage.world, 3 * NS_PER_S);
    run_sql(holder, "BEGIN; INSERT INTO near VALUES (1)", 0);
    run_sql(first, "COMMIT", 0);
    assert_string_equal(await_sql(taker), "");
    return has_failed(holder);
}

/* So many other tables are fenced afterwards that the list drops this one. */
static bool holder_of_forgotten_fence_fails(void)
{
    unsigned victim = open_with_victim(1, CUT_FOLLOWER);
    struct session *holder = session_on(victim), *taker = session_on((victim + 1) % NODES);
    for (uint64_t i = 0; i < 11; i++)
        run_sql(taker, "DO $$ BEGIN FOR i IN 1..100 LOOP EXECUTE format('CREATE TABLE t@_%s ()', i); END LOOP; END $$",
                i);
    run_sql(holder, "BEGIN; INSERT INTO near VALUES (1)", 0);
    silence(victim, CUT_FOLLOWER, 0);
    world_run(stage.world, 10 * NS_PER_S);
    run_sql(taker, "BEGIN; LOCK near; ROLLBACK", 0);
    for (uint64_t i = 0; i < 11; i++)
        run_sql(taker, "DO $$ BEGIN FOR i IN 1..100 LOOP EXECUTE format('LOCK t@_%s', i); END LOOP; END $$", i);
    net_heal_all(stage.world);
    world_run(stage.world, 10 * NS_PER_S);
    return has_failed(holder);
}

/* Their commits arrive together, and so form groups (data/txn/group_commit.c). */
static unsigned count_late_grouped_commits(void)
{
    enum { MEMBERS = 20 };
    struct session *members[MEMBERS];
    unsigned victim = open_with_victim(1, PAUSED_FOLLOWER), late = 0;
    for (size_t i = 0; i < MEMBERS; i++) {
        members[i] = session_on(victim);
        run_sql(members[i], "BEGIN; INSERT INTO near VALUES (@); SELECT cairn.add_to_list('default', 'list', '@')", i);
    }
    silence(victim, PAUSED_FOLLOWER, 4 * NS_PER_S);
    run_sql(session_on((victim + 1) % NODES), "BEGIN; LOCK near IN EXCLUSIVE MODE; ROLLBACK", 0);
    for (size_t i = 0; i < MEMBERS; i++) send_sql(members[i], "COMMIT", 0);
    for (size_t i = 0; i < MEMBERS; i++) late += strcmp(await_sql(members[i]), "40001") != 0;
    stage_close();
    return late;
}

/* The holder has prepared in the table of its lock, and its COMMIT is slow on its way to another. */
static unsigned count_commits_behind_barrier(void)
{
    unsigned late = 0;
    unsigned home = open_with_victim(1, PAUSED_LEADER);
    struct session *holder = session_on(home),
                   *takers_at[] = {session_on((home + 2) % NODES), session_on((home + 1) % NODES)};
    for (unsigned i = 0; i < 12; i++) {
        struct sim_node *slow = machine((home + 1 + i % 2) % NODES);
        run_sql(holder, "BEGIN; DELETE FROM near; INSERT INTO far VALUES (@)", i);
        net_slow(machine(home), slow, 300 * NS_PER_MS, 0);
        send_sql(holder, "COMMIT", 0);
        world_run(stage.world, 50 * NS_PER_MS);
        uint64_t seen = run_sql(takers_at[i % 2], "BEGIN; LOCK near; ROLLBACK; SELECT count(*) FROM far", 0);
        await_sql(holder);
        net_slow(machine(home), slow, 0, 0);
        late += seen != run_sql(holder, "SELECT count(*) FROM far", 0);
    }
    stage_close();
    return late;
}

/* The node is killed and starts again while its COMMIT is on the way, so it knows of no holder. */
static bool orphan_commits_behind_barrier(uint64_t seed)
{
    unsigned victim = open_with_victim(seed, PAUSED_FOLLOWER), leader = database_leader();
    struct session *holder = session_on(victim), *taker = session_on((victim + 1) % NODES);
    run_sql(holder, "BEGIN; INSERT INTO near VALUES (1)", 0);
    net_slow(machine(victim), machine(leader), 3500 * NS_PER_MS, 0);
    net_cut(machine(leader), machine(victim)); /* or it would be told that the connection has ended */
    send_sql(holder, "COMMIT", 0);
    world_run(stage.world, 10 * NS_PER_MS);
    server_crash(&stage.cluster->servers[victim], SIM_KILL);
    server_start(&stage.cluster->servers[victim]);
    world_run(stage.world, 500 * NS_PER_MS);
    uint64_t seen = run_sql(taker, "BEGIN; LOCK near; ROLLBACK; SELECT count(*) FROM near", 0);
    world_run(stage.world, 10 * NS_PER_S);
    bool is_late = seen != run_sql(taker, "SELECT count(*) FROM near", 0);
    stage_close();
    return is_late;
}

/* The kill mostly resets the connection, and the COMMIT is lost. */
static unsigned count_orphans_behind_barrier(void)
{
    unsigned late = 0;
    for (uint64_t seed = 1; seed <= 24; seed++) late += orphan_commits_behind_barrier(seed);
    return late;
}

static void test_a_restarted_node_is_fenced(void **state) { assert_int_equal(count_orphans_behind_barrier(), 0); }

static void test_a_group_is_fenced(void **state) { assert_int_equal(count_late_grouped_commits(), 0); }

static void test_a_prepared_holder_is_waited_for(void **state) { assert_int_equal(count_commits_behind_barrier(), 0); }

static void test_a_taker_that_has_lost_its_notice_fences(void **state)
{
    assert_true(holder_after_lost_notice_fails());
}

static void test_a_full_list_forgets_no_fence(void **state) { assert_true(holder_of_forgotten_fence_fails()); }

/* ---- commits in flight ----
 *
 * A writer reads the epoch while it holds a table's lock, and logs it. A taker raises the epoch, passes the barrier, and counts what has
 * been logged with earlier epochs. That count must never change. */

static const char *const storm_schema[] = {
    "CREATE TABLE epoch (e int); INSERT INTO epoch VALUES (0); CREATE TABLE counts (e int, n bigint)",
    "CREATE TABLE near (e int)",
    "CREATE TABLE far (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), e int) WITH (partitions = 4)",
    "CREATE TABLE gate (e int); CREATE TABLE far_gate (e int PRIMARY KEY) WITH (partitions = 2)",
    "CREATE TABLE near_beside (e int); CREATE TABLE far_beside (LIKE far INCLUDING ALL) WITH (partitions = 2)",
    ("CREATE VIEW logged AS TABLE near UNION ALL SELECT e FROM far UNION ALL TABLE near_beside"
     "  UNION ALL SELECT e FROM far_beside"),
    "SELECT cairn.set_key('default', 'unused', '1')",
};

static const char *const storm_writers[] = {
    "BEGIN; INSERT INTO near TABLE epoch; SELECT pg_sleep(0.0@); COMMIT",
    "BEGIN; INSERT INTO near TABLE epoch; SELECT pg_sleep(0.@); COMMIT",
    "INSERT INTO near TABLE epoch",
    "BEGIN; INSERT INTO far (e) SELECT e FROM epoch, generate_series(1, 4); SELECT pg_sleep(0.00@); COMMIT",
    "BEGIN; DELETE FROM gate; INSERT INTO far_beside (e) TABLE epoch; COMMIT",
    "BEGIN; SELECT e FROM far_gate FOR SHARE; INSERT INTO near_beside TABLE epoch; COMMIT",
    "BEGIN; SELECT pg_advisory_xact_lock_shared(1); INSERT INTO near_beside TABLE epoch; COMMIT",
    "BEGIN; INSERT INTO near TABLE epoch; SELECT cairn.add_to_list('default', 'list', 'item'); COMMIT",
};

static const char storm_barrier[] =
    "BEGIN; SELECT pg_advisory_xact_lock(1); ROLLBACK; BEGIN; LOCK near IN EXCLUSIVE MODE; ROLLBACK;"
    "BEGIN; LOCK far IN EXCLUSIVE MODE; ROLLBACK; BEGIN; LOCK gate IN EXCLUSIVE MODE; ROLLBACK;"
    "BEGIN; LOCK far_gate IN EXCLUSIVE MODE; ROLLBACK;"
    "INSERT INTO counts SELECT @, count(*) FROM logged WHERE e < @";

static void write_again(struct session *s)
{
    send_sql(s, storm_writers[(size_t)(s - stage.sessions) % ARRAY_COUNT(storm_writers)], rng_below(&stage.rng, 10));
}

static void run_until_done(struct session *s, const char *text, uint64_t number)
{
    for (int tries = 1; try_sql(s, text, number)[0] != 0; tries++) {
        assert_true(tries < 200);
        world_run(stage.world, 200 * NS_PER_MS);
    }
}

static uint64_t count_broken_barriers(uint64_t seed, uint32_t faults)
{
    stage_open(seed, (struct sim_cluster_options){.shards = 2,
                                                  .split_keys = seed % 2 != 0 ? 100 : 0,
                                                  .faults = faults,
                                                  .fault_every_ns = faults != 0 ? 2 * NS_PER_S : 0});
    struct session *taker = session_on(0);
    taker->pg.keeps_block = false;
    taker->pg.address = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(storm_schema); i++) run_sql(taker, storm_schema[i], 0);
    for (size_t i = 0; i < 2 * ARRAY_COUNT(storm_writers); i++) {
        struct session *writer = session_on((unsigned)(i + seed) % NODES);
        writer->pg.keeps_block = false;
        writer->pg.rest_ms_max = faults != 0 ? 300 : 60;
        writer->next = write_again;
    }
    net_slow(machine(1), machine(0), 0, 20 * NS_PER_MS); /* so that a COMMIT may be long after its PREPARE */
    net_slow(machine(1), machine(2), 0, 20 * NS_PER_MS);
    sim_cluster_disturb(stage.cluster, faults != 0);
    for (uint64_t epoch = 1; epoch <= 15; epoch++) {
        world_run(stage.world, rng_below(&stage.rng, faults != 0 ? 1500 : 200) * NS_PER_MS);
        run_until_done(taker, "UPDATE epoch SET e = @", epoch);
        run_until_done(taker, storm_barrier, epoch);
    }
    sim_cluster_heal(stage.cluster);
    for (size_t i = 0; i < stage.session_count; i++) stage.sessions[i].next = NULL;
    world_run(stage.world, (faults != 0 ? 20 : 3) * NS_PER_S);
    run_until_done(taker, "SELECT count(DISTINCT e) FROM logged", 0);
    assert_true(taker->number > 5);
    run_until_done(taker, "SELECT count(*) FROM counts c WHERE n <> (SELECT count(*) FROM logged WHERE e < c.e)", 0);
    uint64_t broken = taker->number;
    stage_close();
    return broken;
}

static const uint32_t storm_faults = 1u << FAULT_KILL | 1u << FAULT_PAUSE | 1u << FAULT_CUT_BOTH |
                                     1u << FAULT_CUT_ONE_WAY | 1u << FAULT_ISOLATE | 1u << FAULT_CLOCK_JUMP |
                                     1u << FAULT_SLOW_LINK | 1u << FAULT_DRAIN | 1u << FAULT_FRAME_DROP |
                                     1u << FAULT_FRAME_REPEAT | 1u << FAULT_FRAME_DELAY;

static void test_barriers_hold_under_faults(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 20); seed++)
        assert_int_equal(count_broken_barriers(seed, storm_faults), 0);
}

#ifdef CAIRN_MUTATIONS
/* No bug: every shard counts as silent, so each barrier meets commits in flight. */
static void test_the_fence_is_enough(void **state)
{
    mutation_set("recall_times_out_at_once");
    for (uint64_t seed = 1; seed <= 3; seed++) assert_int_equal(count_broken_barriers(seed, 0), 0);
    assert_int_equal(count_commits_behind_barrier(), 0);
    mutation_set(NULL);
}

static void test_the_storm_finds_a_missing_fence(void **state)
{
    uint64_t broken = 0;
    mutation_set("strong_lock_without_fence");
    for (uint64_t seed = 1; seed <= 5 && broken == 0; seed++) broken = count_broken_barriers(seed, 0);
    mutation_set(NULL);
    assert_int_not_equal(broken, 0);
}

static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"fence_waits_for_commit", "reader_ignores_fences",
                                       "writer_under_ddl_ignores_fences"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        assert_int_not_equal(count_late_commits(0, PAUSED_FOLLOWER), 0);
    }
    mutation_set("lost_notice_unnoticed");
    assert_false(holder_after_lost_notice_fails());
    mutation_set("dropped_fence_forgotten");
    assert_false(holder_of_forgotten_fence_fails());
    mutation_set("fence_overtakes_records");
    assert_int_not_equal(count_commits_behind_barrier(), 0);
    mutation_set("restarted_node_vouches_for_recall");
    assert_int_not_equal(count_orphans_behind_barrier(), 0);
    mutation_set("group_ignores_fences");
    assert_int_not_equal(count_late_grouped_commits(), 0);
    mutation_set(NULL);
}
#endif

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_silent_holder_does_not_commit),
        cmocka_unit_test(test_a_taker_that_has_lost_its_notice_fences),
        cmocka_unit_test(test_a_group_is_fenced),
        cmocka_unit_test(test_a_prepared_holder_is_waited_for),
        cmocka_unit_test(test_a_restarted_node_is_fenced),
        cmocka_unit_test(test_a_full_list_forgets_no_fence),
        cmocka_unit_test(test_barriers_hold_under_faults),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_the_fence_is_enough),
        cmocka_unit_test(test_the_storm_finds_a_missing_fence),
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    if (argc > 1) cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
