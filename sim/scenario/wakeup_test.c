/* wakeup_test.c - readers of every protocol wait on every node. Counts the round trips from a commit to its readers, and the requests
 * of idle readers; and looks for lost wake-ups, which show as a delay of seconds.
 * SPDX-License-Identifier: Apache-2.0 */
#include "mesh/mesh_internal.h"
#include "sim/scenario/readers_test_util.h"

/* Of the writer that is told first, which is the one on the leader's node. Each counts with the median of three events, since one
 * may meet a slow disk, or a reader that is just renewing its wait. */
static uint64_t delay_at_rest_ms(uint64_t gap_ms)
{
    uint64_t longest = 0;
    for (unsigned node = 0; node < NODES; node++) {
        uint64_t a = delay_ms(node, 1, gap_ms), b = delay_ms(node, 1, gap_ms), c = delay_ms(node, 1, gap_ms);
        assert_true(a < LOST_MS && b < LOST_MS && c < LOST_MS);
        longest = MAX(longest, MAX(MIN(a, b), MIN(MAX(a, b), c)));
    }
    return longest;
}

static int64_t requests_so_far(void)
{
    uint64_t sum = 0;
    for (unsigned node = 0; node < NODES; node++) {
        struct gate_stats stats;
        gate_stats(shard_of(node)->gate, &stats);
        sum += stats.reads + stats.reads_here + stats.writes + stats.retries;
    }
    return (int64_t)sum;
}

/* In a second. */
static double idle_requests(unsigned seconds)
{
    int64_t before = requests_so_far();
    pass_ms(1000ull * seconds);
    return (double)(requests_so_far() - before) / seconds;
}

/* ---- counts ---- */

static void test_three_round_trips_and_one_request_a_second(void **state)
{
    const struct kind *const kinds[] = {&fetch,   &slot,       &notify,    &watch,     &tail,
                                        &streams, &wide_fetch, &wide_slot, &wide_watch};
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        start_cluster(kinds[i]);
        double without_readers = idle_requests(IDLE_S);
        start_readers();
        double requests = (idle_requests(kinds[i]->split_table != NULL ? 2 * IDLE_S + 5 : IDLE_S) - without_readers) /
                          NODES;
        uint64_t delay = delay_at_rest_ms(0);
        printf("%s: %.1f round trips, %.2f requests a second\n", kinds[i]->name, (double)delay / ROUND_TRIP_MS,
               requests);
        assert_in_range(delay, WAY_MS, 3 * ROUND_TRIP_MS);
        assert_true(requests <= 1);
        stop_cluster();
    }
}

static void submit_topology(struct client *client) { post(client, "/api/jobs", now.kind->job); }

static void start_job(void)
{
    if (now.kind == &topology) run(&now.browser, submit_topology);
    else run_sql(0, now.kind->job);
    pass_ms(now.kind == &slow_view ? 2 * RESTS_MS : RESTS_MS);
}

/* It is the cluster's first job, so the count includes all that the nodes do to look for tasks. */
static void test_an_idle_job_sends_one_request_a_second(void **state)
{
    const struct {
        const struct kind *kind;
        unsigned seconds; /* in which it ends a rest, and renews its lease */
    } jobs[] = {{&table_view, 100}, {&wide_view, 220}, {&slow_view, 120}, {&topic_view, 100}, {&topology, 100}};
    for (size_t i = 0; i < ARRAY_COUNT(jobs); i++) {
        start_cluster(jobs[i].kind);
        double without_jobs = idle_requests(IDLE_S);
        start_job();
        double requests = idle_requests(jobs[i].seconds) - without_jobs;
        start_readers();
        uint64_t delay = delay_ms(0, 1, 0);
        printf("%s: %" PRIu64 " ms, %.2f requests a second\n", now.kind->name, delay, requests);
        assert_true(requests <= 1);
        assert_true(delay < LOST_MS);
        stop_cluster();
    }
}

static void test_a_view_at_rest_does_not_wait_for_its_interval(void **state)
{
    start_cluster(&view);
    start_readers();
    assert_true(delay_at_rest_ms(1450) < 500);
    stop_cluster();
}

/* ---- lost wake-ups ---- */

static void hand_over_partitions(void *shard)
{
    struct replica *replica;
    for (size_t i = 0; host_each_replica(((struct shard *)shard)->hosts[0], &i, &replica);)
        if (replica->table != TABLE_CATALOG) replica_hand_over(replica);
}

/* Commits fall between reads and awaits, into changes of leaders, and after a split. */
static bool loses_a_wakeup(const struct kind *kind)
{
    bool is_lost = false;
    start_cluster(kind);
    start_readers();
    for (unsigned round = 0; round < 18 && !is_lost; round++) {
        if (round == 6 && kind->send == query && kind->read != read_topic) split_table("sql.1");
        if (round % 4 == 3)
            world_call(world_loop(now.cluster->servers[round % NODES].machine, 0), hand_over_partitions,
                       shard_of(round % NODES));
        is_lost = delay_ms(round, NODES, round * 37 % (6 * ROUND_TRIP_MS)) == LOST_MS;
    }
    printf("%s: %s\n", kind->name, is_lost ? "a wake-up was lost" : "no wake-up was lost");
    stop_cluster();
    return is_lost;
}

static void test_no_wakeup_is_lost(void **state)
{
    const struct kind *const kinds[] = {&fetch, &slot, &held_slot, &notify, &wide_fetch, &streams, &wide_slot};
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) assert_false(loses_a_wakeup(kinds[i]));
}

static enum mesh_fate drop_replies(void *server, const struct mesh_frame *f, uint64_t *out_delay_ns)
{
    return f->kind == MESH_REPLY ? MESH_DROP : MESH_PASS;
}

/* The answers to long awaits are lost, with or without the connections that carry them. */
static bool outlives_lost_answers(bool breaks)
{
    bool is_seen = true;
    start_cluster(&wide_fetch);
    start_readers();
    for (unsigned node = 0; node < NODES; node++) {
        struct sim_node *deaf = now.cluster->servers[node].machine;
        struct mesh_options *options = &shard_of(node)->mesh->o, usual = *options;
        if (!breaks) options->fate = drop_replies;
        for (unsigned i = 1; breaks && i < NODES; i++) net_cut(now.cluster->servers[(node + i) % NODES].machine, deaf);
        start(&now.writers[(node + 1) % NODES], write_event);
        pass_ms(300);
        options->fate = usual.fate;
        for (unsigned i = 1; breaks && i < NODES; i++)
            net_reset(now.cluster->servers[(node + i) % NODES].machine, deaf);
        net_heal_all(now.world);
        await_writers();
        pass_ms(6500);
        is_seen = is_seen && now.readers[node].seen_ns[now.event_count - 1] != 0;
    }
    stop_cluster();
    return is_seen;
}

static void test_long_awaits_outlive_lost_answers(void **state)
{
    assert_true(outlives_lost_answers(true));
    assert_true(outlives_lost_answers(false));
}

/* One of the nodes leads the partition of the events. */
static void test_a_failover_does_not_delay_a_wide_reader(void **state)
{
    for (unsigned dead = 0; dead < NODES; dead++) {
        start_cluster(&wide_fetch);
        start_readers();
        server_crash(&now.cluster->servers[dead], SIM_POWER_LOSS);
        run(&now.writers[(dead + 1) % NODES], write_event);
        pass_ms(2000); /* the fetch also reads the other partitions, whose elections may end later */
        for (unsigned i = 1; i < NODES; i++)
            assert_int_not_equal(now.readers[(dead + i) % NODES].seen_ns[FIRST_EVENT], 0);
        stop_cluster();
    }
}

/* ---- what a resting view still does ---- */

static bool shows_a_short_lag(void)
{
    run_sql(1, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT FROM t");
    return is_true(1, "SELECT lag < '2 s' AND complete_until > now() FROM cairn.continuous_views");
}

static bool follows_truncate(void)
{
    run_sql(0, "TRUNCATE t");
    pass_ms(1000);
    return is_true(1, "SELECT count(*) = 0 FROM v");
}

static void cancel_job(struct client *client) { post(client, "/api/jobs/1/cancel", ""); }

static bool stops_within_a_second(void)
{
    run(&now.browser, cancel_job);
    pass_ms(1000);
    run(now.writers, write_event);
    pass_ms(2000);
    return is_true(1, "SELECT count(*) = 1 FROM v");
}

/* Or its next epoch would compare the whole table. */
static bool keeps_its_feed(void)
{
    uint64_t now_ms = data_wall_ms(shard_of(0)->data);
    run_sql(0, "CREATE TABLE other AS SELECT 0 AS n");
    for (int i = 0; i < 8; i++) {
        run_sql(0, "UPDATE other SET n = n + 1");
        pass_ms(5000);
    }
    const struct replica *replica = replica_on(now.cluster->servers, map_of("sql.1").partitions->partition_id);
    bool is_kept = hlc_ms(replica->counters.watermark) < now_ms + RESTS_MS;
    pass_ms(70000);
    return is_kept && hlc_ms(replica->counters.watermark) > now_ms + RESTS_MS;
}

/* Each node in turn stops for so long. */
static bool outlives_nodes(uint64_t down_ms)
{
    for (unsigned dead = 0; dead < NODES; dead++) {
        unsigned other = (dead + 1) % NODES;
        server_crash(&now.cluster->servers[dead], SIM_KILL);
        server_restart_later(&now.cluster->servers[dead], down_ms * NS_PER_MS);
        pass_ms(5000);
        now.administrators[dead].stream = now.writers[dead].stream = NULL;
        run(&now.writers[other], write_event);
        pass_ms(1500);
        if (!is_true(other, "(SELECT count(*) FROM v) = (SELECT count(*) FROM t WHERE id > 0)")) return false;
        pass_ms(down_ms + RESTS_MS);
    }
    return true;
}

static bool outlives_a_death(void) { return outlives_nodes(8000); }
static bool outlives_a_restart(void) { return outlives_nodes(100); }

static const struct {
    bool (*is_met)(void);
    const char *bug;
} duties[] = {{shows_a_short_lag, "rest_ignores_readers"},    {follows_truncate, "rest_ignores_schema"},
              {stops_within_a_second, "rest_ignores_cancel"}, {keeps_its_feed, "await_pins_nothing"},
              {outlives_a_death, "rest_outlives_its_node"},   {outlives_a_restart, "rest_outlives_a_restart"}};

static bool resting_view_meets(size_t duty)
{
    start_cluster(&table_view);
    run(now.writers, write_event);
    start_job();
    pass_ms(RESTS_MS);
    bool is_met = duties[duty].is_met();
    printf("%s: %s\n", duties[duty].bug, is_met ? "not seen" : "seen");
    stop_cluster();
    return is_met;
}

static void test_a_resting_view_does_what_the_manual_says(void **state)
{
    for (size_t i = 0; i < ARRAY_COUNT(duties); i++) assert_true(resting_view_meets(i));
}

/* ---- what an idle cluster must leave alone ---- */

static void test_retention_does_not_fail_a_serializable_reader(void **state)
{
    start_cluster(&fetch);
    run_sql(0, TABLE);
    run(now.writers, write_event);
    run_sql(
        0, "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t SELECT 1, body FROM read_topic('news') AS n (body text)");
    pass_ms(5000);
    run_sql(0, "COMMIT");
    assert_true(is_true(0, "SELECT body = 'event 10' FROM t WHERE id = 1"));
    stop_cluster();
}

static void require_active_slots(struct client *client)
{
    query(client, "DO 'BEGIN ASSERT (SELECT bool_and(active) FROM pg_replication_slots); END'");
}

/* The leaders change at various times between two renewals. */
static void test_an_idle_slot_keeps_its_lock(void **state)
{
    start_cluster(&slot);
    start_readers();
    for (unsigned round = 0; round < 18; round++) {
        if (round == 9) split_table("sql.1");
        world_call(world_loop(now.cluster->servers[round % NODES].machine, 0), hand_over_partitions,
                   shard_of(round % NODES));
        for (unsigned i = 0; i < 30; i++) {
            start(now.writers, require_active_slots);
            pass_ms(100 + round);
            await_writers();
        }
    }
    stop_cluster();
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    const struct {
        const char *name;
        const struct kind *kind;
    } bugs[] = {{"wakeup_lost_on_its_way", &fetch},
                {"wakeup_lost_in_split", &slot},
                {"wakeup_lost_in_resolve", &held_slot},
                {"wakeup_lists_past_an_intent", &notify}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i].name);
        bool is_found = loses_a_wakeup(bugs[i].kind);
        mutation_set(NULL);
        assert_true(is_found);
    }
    for (size_t i = 0; i < ARRAY_COUNT(duties); i++) {
        mutation_set(duties[i].bug);
        assert_false(resting_view_meets(i));
    }
    mutation_set("lost_await_not_sent_again");
    assert_false(outlives_lost_answers(false));
    mutation_set(NULL);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_three_round_trips_and_one_request_a_second),
        cmocka_unit_test(test_a_view_at_rest_does_not_wait_for_its_interval),
        cmocka_unit_test(test_no_wakeup_is_lost),
        cmocka_unit_test(test_an_idle_job_sends_one_request_a_second),
        cmocka_unit_test(test_long_awaits_outlive_lost_answers),
        cmocka_unit_test(test_a_failover_does_not_delay_a_wide_reader),
        cmocka_unit_test(test_a_resting_view_does_what_the_manual_says),
        cmocka_unit_test(test_retention_does_not_fail_a_serializable_reader),
        cmocka_unit_test(test_an_idle_slot_keeps_its_lock),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
