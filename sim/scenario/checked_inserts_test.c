/* checked_inserts_test.c - an insert that writes one partition is one op, whatever it checks elsewhere, and the advice knows that.
 * SPDX-License-Identifier: Apache-2.0 */
#include "router/gate/gate.h"
#include "sim/scenario/sql_sessions_test_util.h"

enum { CLIENTS = 64, RUNS = 20, SAMPLED = 90 };

static const char *const schema[] = {
    "CREATE TABLE product (id int PRIMARY KEY, price int); INSERT INTO product SELECT generate_series(0, 99), 1;"
    "CREATE TYPE colour AS ENUM ('red'); CREATE SEQUENCE tickets",
    "CREATE TABLE sale (shop int, id serial, product int REFERENCES product, PRIMARY KEY (shop, id))"
    "  WITH (partitioning = 'group', key = 'shop', partitions = 6)",
    "CREATE TABLE note (shop int, id int, shade colour, PRIMARY KEY (shop, id))"
    "  WITH (partitioning = 'group', key = 'shop', colocate_with = 'sale')",
    "CREATE TABLE ranged (id int PRIMARY KEY, parent int REFERENCES ranged) WITH (split_at = '1000');"
    "INSERT INTO ranged VALUES (0, NULL)",
};

static const char sell[] = "INSERT INTO sale (shop, product) VALUES (@ % 50, @ % 100)";

static struct session *admin;
static unsigned home; /* the clients' node, which does not lead the database */
static uint64_t number;

static void open_stage(uint16_t cluster_version, const char *const *statements, size_t count)
{
    stage_open(1, (struct sim_cluster_options){.shards = 1, .newest_cluster_version = cluster_version});
    admin = session_on(0);
    for (size_t i = 0; i < count; i++) run_sql(admin, statements[i], 0);
    world_run(stage.world, 20 * NS_PER_S); /* the leaders spread */
    home = (database_leader() + 1) % NODES;
    admin = session_on(home);
    number = 1000;
}

static struct gate_stats requests_so_far(void)
{
    struct gate_stats stats;
    gate_stats(stage.cluster->servers[home].node->shards[0].gate, &stats);
    return stats;
}

static uint64_t two_phase_commits(void)
{
    struct data_stats stats;
    data_stats(stage.cluster->servers[home].node->shards[0].data, &stats);
    return stats.commits_two_phase;
}

/* ---- ops ---- */

static uint64_t ops_of(const char *text)
{
    for (unsigned i = 0; i < RUNS; i++) run_sql(admin, text, ++number);
    world_run(stage.world, 100 * NS_PER_MS);
    uint64_t before = requests_so_far().writes;
    for (unsigned i = 0; i < RUNS; i++) run_sql(admin, text, ++number);
    world_run(stage.world, 100 * NS_PER_MS);
    return requests_so_far().writes - before;
}

static void test_what_is_only_checked_logs_nothing(void **state)
{
    static const char *const cases[] = {
        sell,
        "INSERT INTO sale (shop) VALUES (@)",
        "INSERT INTO note VALUES (1, nextval('tickets'))",
        "INSERT INTO note VALUES (2, @, 'red')",
        "INSERT INTO ranged VALUES (@, 0)",
        "BEGIN; SELECT FROM product WHERE id = 1 FOR SHARE; INSERT INTO note VALUES (3, @); COMMIT",
        "BEGIN; SELECT FROM product WHERE id = 1 FOR UPDATE; INSERT INTO note VALUES (4, @); COMMIT",
        "BEGIN; LOCK product IN SHARE UPDATE EXCLUSIVE MODE; INSERT INTO note VALUES (5, @); COMMIT",
        "BEGIN; SELECT pg_advisory_xact_lock(1); INSERT INTO note VALUES (6, @); COMMIT",
        "BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO sale (shop, product) VALUES (@, 1); COMMIT",
    };
    open_stage(0, schema, ARRAY_COUNT(schema));
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        uint64_t ops = ops_of(cases[i]);
        if (ops != RUNS) fail_msg("%" PRIu64 " ops for %d times %s", ops, RUNS, cases[i]);
    }
    assert_int_equal(
        ops_of("BEGIN; INSERT INTO sale (shop, product) VALUES (1, 1); INSERT INTO ranged VALUES (@); COMMIT") / RUNS,
        3); /* the two that it writes: PREPARE, COMMIT and RESOLVE */
    stage_close();
}

static void test_a_cluster_at_version_6_prepares(void **state)
{
    open_stage(6, schema, ARRAY_COUNT(schema));
    assert_int_equal(ops_of(sell), 4 * RUNS);
    stage_close();
}

/* ---- requests ---- */

static void sell_again(struct session *s)
{
    assert_string_equal(s->sqlstate, "");
    send_sql(s, sell, ++number);
}

static void test_many_clients_share_their_checks(void **state)
{
    struct session *clients[CLIENTS];
    open_stage(0, schema, ARRAY_COUNT(schema));
    for (unsigned i = 1; i < NODES; i++) net_slow(machine(home), machine((home + i) % NODES), NS_PER_MS, 0);
    for (size_t i = 0; i < CLIENTS; i++) (clients[i] = session_on(home))->next = sell_again;
    while (number < 1500) world_run(stage.world, 10 * NS_PER_MS);
    struct gate_stats before = requests_so_far();
    uint64_t first = number;
    while (number < 3000) world_run(stage.world, 10 * NS_PER_MS);
    struct gate_stats after = requests_so_far();
    double checks = (double)(after.reads - before.reads) / (double)(number - first);
    printf("%.2f requests beside the COMMIT, and %.2f ops, for each insert\n", checks,
           (double)(after.writes - before.writes) / (double)(number - first));
    assert_true(checks < 1); /* alone it takes four: for the id, the lock, the promise and the release */
    for (size_t i = 0; i < CLIENTS; i++) clients[i]->next = NULL;
    for (size_t i = 0; i < CLIENTS; i++) assert_string_equal(await_sql(clients[i]), "");
    assert_int_equal(run_sql(admin, "SELECT count(DISTINCT id) FROM sale", 0), number - 1000);
    stage_close();
}

/* ---- advice ---- */

static void run_shop(void)
{
    static const char *const others[] = {
        "BEGIN; UPDATE shop SET owner = owner + 1 WHERE id = @ % 20; INSERT INTO sale (shop) VALUES (@ % 20); COMMIT",
        "BEGIN; UPDATE shop SET sold = 0 WHERE id = @ % 20; INSERT INTO sale (shop) VALUES (@ % 19); COMMIT",
        "BEGIN; UPDATE product SET price = price + 1 WHERE id = 99; INSERT INTO sale (shop) VALUES (@ % 20); COMMIT",
        "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO sale (shop) SELECT @ % 20 FROM product WHERE id = 1; COMMIT",
    };
    for (unsigned i = 0; i < SAMPLED; i++)
        run_sql(admin,
                i % 5 == 0 ? others[i / 5 % ARRAY_COUNT(others)]
                           : "BEGIN; UPDATE shop SET sold = sold + 1 WHERE id = @ % 20;"
                             "INSERT INTO sale (shop, product) VALUES (@ % 20, @); COMMIT",
                i);
}

static void test_the_advice_counts_what_is_then_measured(void **state)
{
    static const char *const unadvised[] = {
        "CREATE TABLE product (id int PRIMARY KEY, price int); INSERT INTO product SELECT generate_series(0, 99), 1;"
        "CREATE TABLE shop (id int PRIMARY KEY, sold int, owner int); CREATE INDEX ON shop (owner);"
        "INSERT INTO shop SELECT generate_series(0, 19), 0, 0",
        "CREATE TABLE sale (shop int REFERENCES shop, id serial, product int REFERENCES product, PRIMARY KEY (shop, id));"
        "CREATE INDEX ON sale (shop, product); SELECT pg_stat_reset()",
    };
    open_stage(0, unadvised, ARRAY_COUNT(unadvised));
    run_shop();
    uint64_t local = run_sql(admin, "SELECT min(split_part(reason, ' ', 1)) FROM cairn.advise_placement()", 0);
    uint64_t partitions = run_sql(
        admin, "SELECT min(substring(statement FROM 'partitions = (\\d+)')) FROM cairn.advise_placement()", 0);
    assert_int_equal(run_sql(admin, "SELECT count(*) FROM cairn.advise_placement() WHERE reason ~ 'add nodes'", 0), 2);
    assert_in_range(local, SAMPLED * 4 / 5, SAMPLED - 10);
    run_sql(admin, "ALTER TABLE shop SET (partitioning = 'group', key = 'id', partitions = @)", partitions);
    run_sql(admin, "ALTER TABLE sale SET (partitioning = 'group', key = 'shop', colocate_with = 'shop')", 0);
    assert_int_equal(run_sql(admin, "SELECT count(*) FROM cairn.advise_placement()", 0), 0);
    world_run(stage.world, 30 * NS_PER_S);
    run_shop(); /* each leader logs its roster */
    uint64_t before = two_phase_commits();
    run_shop();
    assert_int_equal(SAMPLED - (two_phase_commits() - before), local);
    stage_close();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_only_checked_logs_nothing),
        cmocka_unit_test(test_a_cluster_at_version_6_prepares),
        cmocka_unit_test(test_many_clients_share_their_checks),
        cmocka_unit_test(test_the_advice_counts_what_is_then_measured),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
