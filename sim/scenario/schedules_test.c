/* schedules_test.c - scheduled runs under kills, pauses and cuts, and what an idle schedule costs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A run commits its start as a row, sleeps, and commits its end. With its end it notes whether another run of its job has started
 * meanwhile. */
#include "base/tier_test_util.h"
#include "sim/check/job_holder.h"
#include "sim/scenario/sql_task_test_util.h"

enum { NODES = 3, PAUSE_S = 15 };
enum fault { KILL, PAUSE, ISOLATE, FAULTS };

static const char *statement;
static struct client client;
static struct job_holder held;

static enum status run_statement(struct data_session *s, uint32_t table, struct error *err)
{
    return run_sql(s, &client, "%s", statement);
}

/* It may be run more than once. */
static void sql(const char *text)
{
    statement = text;
    insist_on(run_statement);
    assert_string_equal(now.finding, "");
}

static uint64_t number_of(const char *query)
{
    uint64_t number = 0;
    sql(query);
    assert_true(bytes_to_u64(bytes_str(client.answer), &number));
    return number;
}

static void pass_s(uint64_t seconds) { world_run(now.rig.w, seconds * NS_PER_S); }

static void start_cluster(uint64_t seed)
{
    now = (struct scenario){0};
    data_rig_init(&now.rig, seed);
    rng_init(&now.rng, seed);
    sql("CREATE EXTENSION IF NOT EXISTS pg_cron");
}

static void stop_cluster(void)
{
    assert_null(sim_cluster_finding(now.rig.c));
    sim_cluster_free(now.rig.c);
    world_free(now.rig.w);
}

static void disturb(struct sim_server *server, enum fault fault)
{
    if (fault == KILL) {
        server_crash(server, SIM_KILL);
        server_restart_later(server, 2 * NS_PER_S);
    } else if (fault == PAUSE) {
        world_pause(server->machine, PAUSE_S * NS_PER_S);
    }
    for (unsigned i = 0; fault == ISOLATE && i < NODES; i++)
        if (i != server->index) net_cut_both(server->machine, now.rig.c->servers[i].machine);
    pass_s(PAUSE_S + 1);
    net_heal_all(now.rig.w);
    pass_s(3);
}

static void read_holder(struct actor *a) { OK(job_holder_read(a->s, 1, &held)); }

/* Returns the node that runs the schedules, soon after it has begun a run of "minutely". */
static struct sim_server *await_sleeping_run(void)
{
    struct sim_server *server = now.rig.c->servers;
    for (int looks = 0;
         number_of("SELECT count(*)::text FROM runs WHERE job = 'minutely' AND started > now() - '5 s'::interval") == 0;
         looks++) {
        assert_true(looks < 60);
        pass_s(2);
    }
    actor_run(&now.rig, 0, &(struct actor){0}, read_holder);
    while (server->node_id != held.node) assert_true(++server < now.rig.c->servers + NODES);
    return server;
}

static bool keeps_its_promises(uint64_t seed)
{
    start_cluster(seed);
    sql("CREATE TABLE IF NOT EXISTS runs (id serial, job text, started timestamptz DEFAULT now(), was_overtaken bool)");
    sql("CREATE OR REPLACE PROCEDURE work(name text, seconds int) LANGUAGE plpgsql AS $$DECLARE own int; BEGIN "
        "INSERT INTO runs (job) VALUES (name) RETURNING id INTO own; COMMIT; PERFORM pg_sleep(seconds); CALL finish(name, own); END$$");
    sql("CREATE OR REPLACE PROCEDURE finish(name text, own int) LANGUAGE sql AS "
        "$$UPDATE runs SET was_overtaken = own < (SELECT max(id) FROM runs WHERE job = name) WHERE id = own$$");
    sql("SELECT cron.schedule('minutely', '* * * * *', $$BEGIN; INSERT INTO runs (job) VALUES ('minutely'); COMMIT; SELECT pg_sleep(12)$$)::text");
    sql("SELECT cron.schedule('eager', '2 seconds', $$CALL work('eager', 3)$$)::text");
    for (enum fault fault = 0; fault < FAULTS; fault++) disturb(await_sleeping_run(), fault);
    uint64_t before = number_of("SELECT count(was_overtaken)::text FROM runs");
    pass_s(15);
    assert_true(number_of("SELECT count(was_overtaken)::text FROM runs") >= before + 2);
    uint64_t doubled = number_of(
        "SELECT (count(*) - count(DISTINCT date_trunc('minute', started + '1 s')))::text FROM runs WHERE job = 'minutely'");
    uint64_t overlaps = number_of("SELECT count(*)::text FROM runs WHERE was_overtaken");
    uint64_t lost = number_of("SELECT count(*)::text FROM cron.job_run_details WHERE status = 'failed'");
    sql("SELECT count(cron.unschedule(jobid))::text FROM cron.job");
    pass_s(15);
    printf("seed %" PRIu64 ": %" PRIu64 " runs ended, %" PRIu64 " were lost, %" PRIu64 " started twice, %" PRIu64
           " overlapped\n",
           seed, before, lost, doubled, overlaps);
    assert_true(lost != 0);
    assert_int_equal(number_of("SELECT count(*)::text FROM cron.job_run_details WHERE status = 'running'"), 0);
    stop_cluster();
    return doubled == 0 && overlaps == 0;
}

static void test_runs_start_once_and_do_not_overlap(void **state)
{
    for (uint64_t seed = 1; seed <= (uint64_t)by_tier(1, 6); seed++) assert_true(keeps_its_promises(seed));
}

static uint64_t applied_entries(void)
{
    uint64_t sum = 0;
    struct replica *replica;
    for (size_t i = 0; host_each_replica(host_of(&now.rig, 0), &i, &replica);) sum += replica->applied;
    return sum;
}

static uint64_t entries_within(uint64_t seconds)
{
    pass_s(120);
    uint64_t before = applied_entries();
    pass_s(seconds);
    return applied_entries() - before;
}

static void test_an_idle_schedule_costs_as_little_as_a_resting_view(void **state)
{
    start_cluster(1);
    sql("SELECT cron.schedule('never', '0 0 30 2 *', 'SELECT')::text");
    uint64_t with_schedule = entries_within(600);
    sql("DROP EXTENSION IF EXISTS pg_cron");
    pass_s(10);
    assert_int_equal(number_of("SELECT count(*)::text FROM cairn.jobs WHERE state = 'running'"), 0);
    sql("CREATE TABLE IF NOT EXISTS t (n int)");
    sql("CREATE MATERIALIZED VIEW IF NOT EXISTS v WITH (continuous) AS SELECT count(*) FROM t");
    uint64_t with_view = entries_within(600);
    printf("log entries in ten minutes: %" PRIu64 " with a schedule, %" PRIu64 " with a resting view\n", with_schedule,
           with_view);
    assert_true(with_schedule <= 2 * with_view);
    stop_cluster();
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"scheduled_run_counts_when_it_ends", "scheduled_run_has_no_lock"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        bool is_found = !keeps_its_promises(1);
        mutation_set(NULL);
        assert_true(is_found);
    }
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_runs_start_once_and_do_not_overlap),
        cmocka_unit_test(test_an_idle_schedule_costs_as_little_as_a_resting_view),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
