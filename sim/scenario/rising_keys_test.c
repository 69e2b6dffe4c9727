/* rising_keys_test.c - work beside clients that all add the newest keys of a table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/sql_sessions_test_util.h"

enum { CLIENTS = 9 };

static struct session *admin, *clients[CLIENTS];
static const char *statement;
static uint64_t sent;

static void send_next(struct session *s)
{
    assert_string_equal(s->sqlstate, "");
    send_sql(s, statement, sent++);
}

static void begin(const char *text)
{
    stage_open(1, (struct sim_cluster_options){.shards = 1});
    admin = session_on(0);
    run_sql(admin, "CREATE TABLE counts (id serial PRIMARY KEY, k int UNIQUE, n int)", 0);
    statement = text;
    sent = 0;
    for (unsigned i = 0; i < CLIENTS; i++) (clients[i] = session_on(i % NODES))->next = send_next;
}

static void end(void)
{
    for (size_t i = 0; i < CLIENTS; i++) clients[i]->next = NULL;
    for (size_t i = 0; i < CLIENTS; i++) assert_string_equal(await_sql(clients[i]), "");
    assert_int_equal(run_sql(admin, "SELECT sum(n) FROM counts", 0), sent);
    stage_close();
}

/* Some find a key absent and others find it present, so they come to its entry and its row from both sides. */
static void test_upserts_of_a_new_key_do_not_deadlock(void **state)
{
    begin("INSERT INTO counts (k, n) VALUES (@ / 20, 1) ON CONFLICT (k) DO UPDATE SET n = counts.n + 1");
    while (sent < 2000) world_run(stage.world, 10 * NS_PER_MS);
    assert_int_equal(run_sql(admin, "SELECT deadlocks FROM pg_stat_database WHERE datname = current_database()", 0), 0);
    end();
}

static void test_an_index_build_does_not_follow_them(void **state)
{
    begin("INSERT INTO counts (k, n) VALUES (@, 1)");
    unsigned far = (database_leader() + 1) % NODES; /* so that new rows appear during each of the build's requests */
    admin = session_on(far);
    for (unsigned i = 0; i < NODES; i++)
        for (unsigned k = 1; k < NODES; k++)
            net_slow(machine(i), machine((i + k) % NODES), (i == far ? 15 : 2) * NS_PER_MS, 0);
    while (sent < 500) world_run(stage.world, 10 * NS_PER_MS);
    send_sql(admin, "CREATE INDEX CONCURRENTLY ON counts (n)", 0);
    unsigned ms = 0;
    for (; admin->state != SESSION_IDLE && ms < 10000; ms += 10) world_run(stage.world, 10 * NS_PER_MS);
    printf("%u ms, beside %" PRIu64 " inserts\n", ms, sent);
    assert_in_range(ms, 0, 6000);
    assert_string_equal(admin->sqlstate, "");
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_upserts_of_a_new_key_do_not_deadlock),
        cmocka_unit_test(test_an_index_build_does_not_follow_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
