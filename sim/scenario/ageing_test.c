/* ageing_test.c - partitions of two seconds come and go, and rows expire, under inserts, kills and jumps of the clock.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The checker goes by the world's own time, which never jumps: a row that was acknowledged less than `keep` ago must still be there. */
#include "base/tier_test_util.h"
#include "sim/scenario/sql_task_test_util.h"

enum { NODES = 3, PERIOD_S = 2, KEEP_S = 20, ROWS_MAX = 1 << 14, PERIODS_PER_FAULT = 12 };
#define SLACK_NS (200 * NS_PER_MS) /* by which the nodes' clocks differ */

static struct {
    struct client client;
    const char *statement;
    uint64_t sent_ns[ROWS_MAX]; /* by id */
    bool is_acknowledged[ROWS_MAX];
    unsigned count, acknowledged, lost_early, partitions_max;
    char refusal[200];
} run;

static enum status run_statement(struct data_session *s, uint32_t table, struct error *err)
{
    return run_sql(s, &run.client, "%s", run.statement);
}

/* It may be run more than once. */
static void sql(const char *text)
{
    run.statement = text;
    insist_on(run_statement);
    assert_string_equal(now.finding, "");
}

static unsigned number_of(const char *query)
{
    uint64_t number = 0;
    sql(query);
    assert_true(bytes_to_u64(bytes_str(run.client.answer), &number));
    return (unsigned)number;
}

/* A node's death may fail an insert. Nothing else may. */
static enum status insert(struct data_session *s, uint32_t table, struct error *err)
{
    struct client client = {0};
    unsigned id = run.count++;
    assert_true(id < ROWS_MAX);
    run.sent_ns[id] = world_now_ns(now.rig.w);
    enum status st = run_sql(s, &client, "INSERT INTO events VALUES (%u, now())", id);
    run.is_acknowledged[id] = st == ST_OK;
    run.acknowledged += st == ST_OK;
    if (st != ST_OK && strcmp(client.sqlstate, "40003") != 0 && strcmp(client.sqlstate, "57P03") != 0)
        snprintf(run.refusal, sizeof run.refusal, "insert %u has failed with %s", id, client.sqlstate);
    return st;
}

/* Once a lease has expired it is renewed, so that the renewal races with its deletion. A renewed one must stay. */
static enum status renew(struct data_session *s, uint32_t table, struct error *err)
{
    struct client client = {0};
    return run_sql(
        s, &client,
        "WITH r AS (UPDATE leases SET ends = 'infinity' WHERE id IN (SELECT id FROM leases WHERE ends < now() "
        "ORDER BY id DESC LIMIT 5) RETURNING id) INSERT INTO renewed SELECT id FROM r");
}

static void count_lost_rows(void)
{
    char query[200];
    unsigned end = run.count, first = end, expected = 0;
    uint64_t young_ns = KEEP_S * NS_PER_S - SLACK_NS - NS_PER_S, began_ns = world_now_ns(now.rig.w);
    while (first != 0 && run.sent_ns[first - 1] + young_ns > began_ns) expected += run.is_acknowledged[--first];
    snprintf(query, sizeof query, "SELECT count(*)::text FROM events WHERE id >= %u AND id < %u", first, end);
    unsigned found = number_of(query);
    if (world_now_ns(now.rig.w) < began_ns + NS_PER_S && found < expected) run.lost_early += expected - found;
}

static void disturb(unsigned number)
{
    struct sim_server *server = &now.rig.c->servers[rng_below(&now.rng, NODES)];
    if (number % 8 == 1) { /* one wrong clock */
        world_clock_jump(server->machine, 3600 * 1000);
        world_run(now.rig.w, 3 * NS_PER_S);
        world_clock_jump(server->machine, -3600 * 1000);
    } else if (number % 8 == 2) { /* all of them */
        for (unsigned i = 0; i < NODES; i++) world_clock_jump(now.rig.c->servers[i].machine, 600 * 1000);
    } else {
        server_crash(server, SIM_KILL);
        server_restart_later(server, 3 * NS_PER_S);
    }
}

static void start_cluster(uint64_t seed)
{
    now = (struct scenario){0};
    memset(&run, 0, sizeof run);
    data_rig_init(&now.rig, seed);
    rng_init(&now.rng, seed);
}

static void stop_cluster(void)
{
    assert_null(sim_cluster_finding(now.rig.c));
    sim_cluster_free(now.rig.c);
    world_free(now.rig.w);
}

static uint64_t stored_keys(void)
{
    uint64_t sum = 0;
    struct replica *replica;
    for (size_t i = 0; host_each_replica(host_of(&now.rig, 0), &i, &replica);) sum += (uint64_t)replica->counters.keys;
    return sum;
}

/* Returns false if a young row has gone. */
static bool periods_pass(uint64_t seed, unsigned periods)
{
    static struct task writer;
    uint64_t keys_early = 0;
    start_cluster(seed);
    writer = (struct task){insert};
    sql("SELECT cairn.set_retention('5 s')::text");
    sql("CREATE TABLE IF NOT EXISTS events (id int, at timestamptz, PRIMARY KEY (id, at)) PARTITION BY RANGE (at) "
        "WITH (partition_every = '2 s', keep = '20 s')");
    for (unsigned period = 1; period <= periods && run.lost_early == 0; period++) {
        for (uint64_t until_ns = world_now_ns(now.rig.w) + PERIOD_S * NS_PER_S; world_now_ns(now.rig.w) < until_ns;) {
            task_start_unless_running(&writer);
            world_run(now.rig.w, 250 * NS_PER_MS);
        }
        count_lost_rows();
        if (period % PERIODS_PER_FAULT != 0) continue;
        run.partitions_max = MAX(run.partitions_max, number_of("SELECT partitions::text FROM cairn.ageing"));
        if (period == 2 * PERIODS_PER_FAULT) keys_early = stored_keys();
        if (period + 2 * PERIODS_PER_FAULT <= periods) disturb(period / PERIODS_PER_FAULT);
    }
    while (task_is_running(&writer)) world_run(now.rig.w, NS_PER_S);
    uint64_t keys_late = stored_keys();
    printf("seed %" PRIu64 ": %u of %u inserts, %u rows lost early, at most %u partitions, %" PRIu64
           " and then %" PRIu64 " keys\n",
           seed, run.acknowledged, run.count, run.lost_early, run.partitions_max, keys_early, keys_late);
    if (run.lost_early == 0) {
        assert_string_equal(run.refusal, "");
        assert_true(run.acknowledged > run.count / 10 * 9);
        /* After a jump, the partitions of both times are there for a while. */
        assert_true(run.partitions_max <= 2 * (KEEP_S / PERIOD_S + 7));
        assert_int_equal(number_of("SELECT count(*)::text FROM events WHERE at < now() - interval '26 s'"), 0);
        assert_true(keys_late < keys_early + 1500); /* the log of schema changes grows until its slots are used again */
    }
    stop_cluster();
    return run.lost_early == 0;
}

/* Returns false if a renewed row has gone. */
static bool renewed_rows_stay(uint64_t seed)
{
    static struct task renewer;
    start_cluster(seed);
    renewer = (struct task){renew};
    sql("CREATE TABLE IF NOT EXISTS leases (id int PRIMARY KEY, ends timestamptz); CREATE TABLE IF NOT EXISTS renewed (id int)");
    sql("INSERT INTO leases SELECT n, now() FROM generate_series(1, 3000) n ON CONFLICT DO NOTHING");
    sql("ALTER TABLE leases SET (ttl_column = 'ends')");
    for (unsigned step = 0; step < 600; step++) {
        task_start_unless_running(&renewer);
        world_run(now.rig.w, 10 * NS_PER_MS);
    }
    disturb(0);
    world_run(now.rig.w, 30 * NS_PER_S);
    unsigned renewed = number_of("SELECT count(*)::text FROM renewed"),
             left = number_of("SELECT count(*)::text FROM leases");
    printf("seed %" PRIu64 ": %u rows were renewed, and %u are left\n", seed, renewed, left);
    assert_true(renewed != 0 && renewed < 3000 && left <= renewed);
    stop_cluster();
    return left == renewed;
}

static void test_no_young_row_goes(void **state) { assert_true(periods_pass(1, (unsigned)by_tier(60, 1000))); }

static void test_a_renewed_row_stays(void **state) { assert_true(renewed_rows_stay(1)); }

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    mutation_set("partition_dropped_early");
    assert_false(periods_pass(1, 60));
    mutation_set("ageing_trusts_leap");
    assert_false(periods_pass(1, 60));
    mutation_set("extended_row_ages");
    assert_false(renewed_rows_stay(1));
    mutation_set(NULL);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_young_row_goes),
        cmocka_unit_test(test_a_renewed_row_stays),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
