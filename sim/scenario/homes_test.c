/* homes_test.c - SQL in three simulated regions: what stays at home, what a region does alone, and what is read everywhere.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full
 *
 * "Local" is checked twice: the answer comes sooner than a message could reach another region, and no message about a table with
 * a home, or for a snapshot, crossed. The database's own table is in us, so eu is furthest from the schema. */
#include "sim/regions.h"
#include "sim/scenario/console_test_util.h"

enum { SERVERS = 9, LOCAL_MS_MAX = 28 };
enum { EU, UK, US, EU_2, UK_2, US_2, EU_3 };

struct trial {
    struct rig g;
    struct console at[SERVERS];
    bool good;
};

static void run_ms(struct trial *t, uint64_t ms) { world_run(t->g.w, ms * NS_PER_MS); }

static void judge(struct trial *t, bool good, const char *statement, const char *what)
{
    if (!good) print_message("%s: %s\n", statement, what);
    t->good = t->good && good;
}

static void expect(struct trial *t, unsigned node, const char *statement, const char *begins)
{
    const char *reply = console_ask(&t->at[node], statement, 1);
    judge(t, strncmp(reply, begins, strlen(begins)) == 0, statement, reply);
}

static void settle(struct trial *t)
{
    char why[200] = "";
    for (unsigned i = 0, still = 0; still < 30; i++) {
        run_ms(t, 100);
        still = sim_cluster_ready(t->g.c) && sim_cluster_whole(t->g.c, why, sizeof why) ? still + 1 : 0;
        if (i == 1500) fail_msg("no rest: %s", why);
    }
}

/* Followers of a global table renew their leases all the time, so its messages don't count. */
static uint64_t take_crossings(struct trial *t)
{
    const struct catalog *c = cluster_catalog(t->g.c);
    struct sim_crossings seen = t->g.c->crossings;
    uint64_t count = seen.of_statements;
    seen.of_statements = 0;
    for (const struct catalog_table *table = c->tables; table < c->tables + c->table_count; table++) {
        t->g.c->crossings = seen;
        if (strchr(table->is.name + strlen("_sql."), '.') != NULL && table->is.home.region[0] != 0 &&
            !home_in_every_region(&table->is.home))
            count += sim_take_crossings(t->g.c, table);
    }
    t->g.c->crossings = (struct sim_crossings){0};
    return count;
}

static void expect_local(struct trial *t, unsigned node, const char *statement, const char *begins)
{
    char cost[80];
    run_ms(t, 170);
    take_crossings(t);
    uint64_t began_ns = world_now_ns(t->g.w);
    expect(t, node, statement, begins);
    uint64_t ms = (world_now_ns(t->g.w) - began_ns) / NS_PER_MS;
    run_ms(t, 60); /* what it sent has arrived */
    uint64_t crossings = take_crossings(t);
    snprintf(cost, sizeof cost, "%u ms, %u messages between regions", (unsigned)ms, (unsigned)crossings);
    judge(t, ms <= LOCAL_MS_MAX && crossings == 0, statement, cost);
}

static struct trial *begin(uint64_t seed, const char *const *definitions)
{
    static struct trial t;
    struct sim_cluster_options options = {.nodes = SERVERS, .shards = 1, .partitions = 1, .far_regions = true};
    t = (struct trial){.g.w = world_new(seed), .good = true};
    t.g.c = sim_cluster_new(t.g.w, &options);
    for (unsigned i = 0; i < SERVERS; i++) {
        char host[8];
        snprintf(host, sizeof host, "c%u", i);
        console_init(&t.at[i], t.g.w, host, t.g.c->servers[i].address);
        t.at[i].database = "cairn";
    }
    settle(&t);
    expect(&t, US, "ALTER DATABASE cairn SET PRIMARY REGION us", "ALTER");
    expect(&t, US, "ALTER DATABASE cairn SURVIVE ZONE FAILURE", "ALTER");
    for (; *definitions != NULL; definitions++) expect(&t, US, *definitions, "");
    settle(&t);
    for (unsigned i = 0; i < SERVERS; i++) expect(&t, i, "SELECT 1", "1");
    return &t;
}

static bool end(struct trial *t)
{
    rig_deinit(&t->g);
    return t->good;
}

/* ---- at home ---- */

static const char *const shop[] = {
    "CREATE TABLE users (id int PRIMARY KEY, name text, n int DEFAULT 0) LOCALITY REGIONAL BY ROW",
    "CREATE TABLE orders (id serial, who int, crdb_region text DEFAULT gateway_region(), PRIMARY KEY (crdb_region, id)) "
    "LOCALITY REGIONAL BY ROW; CREATE INDEX ON orders (who)",
    "CREATE TABLE carts (id uuid PRIMARY KEY DEFAULT gen_random_uuid()) LOCALITY REGIONAL BY ROW",
    "CREATE TABLE stock (id int PRIMARY KEY, name text UNIQUE, n int) LOCALITY REGIONAL IN eu",
    "CREATE TABLE moves (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, item int REFERENCES stock) "
    "LOCALITY REGIONAL IN eu",
    "INSERT INTO users VALUES (1, 'ann', 0, 'eu'), (2, 'bob', 0, 'us'); INSERT INTO stock VALUES (1, 'nut', 0)",
    NULL};

static void work_in_eu(struct trial *t, unsigned node)
{
    expect_local(t, node, "SELECT name FROM users WHERE id = 1", "ann");
    expect_local(t, node, "UPDATE users SET n = n + 1 WHERE id = 1", "UPDATE 1");
    expect_local(t, node, "INSERT INTO orders (who) VALUES (1)", "INSERT 0 1");
    expect_local(t, node,
                 "SELECT max(name) FROM users u JOIN orders o ON who = u.id "
                 "WHERE u.crdb_region = 'eu' AND o.crdb_region = gateway_region()",
                 "ann");
    expect_local(t, node, "SELECT id FROM stock WHERE name = 'nut'", "1");
    expect_local(t, node, "INSERT INTO moves (item) VALUES (1)", "INSERT 0 1");
    expect_local(t, node, "INSERT INTO carts DEFAULT VALUES", "INSERT 0 1");
    expect_local(t, node, "BEGIN", "BEGIN");
    expect_local(t, node, "UPDATE stock SET n = n + 1", "UPDATE 1");
    expect_local(t, node, "DELETE FROM moves", "DELETE 1");
    expect_local(t, node, "INSERT INTO orders (who) SELECT id FROM stock", "INSERT 0 1");
    expect_local(t, node, "COMMIT", "COMMIT");
}

static bool stays_at_home(uint64_t seed)
{
    struct trial *t = begin(seed, shop);
    for (unsigned node = EU; node < SERVERS; node += SIM_REGIONS) work_in_eu(t, node);
    sim_region_cut(t->g.c, SIM_EU);
    run_ms(t, 4000);
    work_in_eu(t, EU);
    run_ms(t, 60000);
    t->at[EU_2].reconnects = true;
    work_in_eu(t, EU_2);
    expect_local(t, US, "UPDATE users SET n = n + 1 WHERE id = 2", "UPDATE 1");
    expect_local(t, UK, "INSERT INTO orders (who) VALUES (2)", "INSERT 0 1");
    net_heal_all(t->g.w);
    settle(t);
    expect(t, UK, "SELECT count(DISTINCT id) || ' ' || (SELECT sum(n) FROM users) FROM orders", "11 6");
    return end(t);
}

static void test_at_home(void **state) { assert_true(stays_at_home(1)); }

/* ---- definitions ---- */

/* A statement that begins after DDL has ended obeys it, also in a region that the news doesn't reach. */
static bool obeys_definitions(uint64_t seed)
{
    struct trial *t = begin(seed, shop);
    expect(t, US, "CREATE VIEW shelf AS SELECT 1 AS version FROM stock", "CREATE");
    for (unsigned version = 2; version < 8; version++) {
        char text[100], wanted[8];
        snprintf(text, sizeof text, "CREATE OR REPLACE VIEW shelf AS SELECT %u AS version FROM stock", version);
        snprintf(wanted, sizeof wanted, "%u", version);
        expect(t, EU, "SELECT version FROM shelf", "");
        expect(t, US, text, "CREATE");
        expect(t, EU, "SELECT version FROM shelf", wanted);
        snprintf(text, sizeof text, "CREATE TABLE t%u ()", version);
        expect(t, US, text, "CREATE");
        snprintf(text, sizeof text, "SELECT count(*) FROM t%u", version);
        expect(t, EU, text, "0");
    }
    for (struct sim_server *s = t->g.c->servers; s < t->g.c->servers + SERVERS; s++)
        if (sim_region_of(s) == SIM_US) net_cut_both(s->machine, t->g.c->servers[EU_3].machine);
    run_ms(t, 4000);
    expect(t, EU_3, "SELECT version FROM shelf", "7");
    expect(t, EU, "CREATE OR REPLACE VIEW shelf AS SELECT 8 AS version FROM stock", "CREATE");
    const char *reply = console_ask(&t->at[EU_3], "SELECT version FROM shelf", 1);
    judge(t, strcmp(reply, "7") != 0, "a node without a lease", "used the old view");
    return end(t);
}

static void test_definitions(void **state)
{
    assert_true(obeys_definitions(2));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("schema_lease_not_outwaited", obeys_definitions, 2));
    assert_true(caught("regional_markers_not_rewritten", obeys_definitions, 2));
#endif
}

/* ---- between regions ---- */

static bool keys_are_unique(uint64_t seed)
{
    struct trial *t = begin(seed, shop);
    for (unsigned key = 10; key < 20; key++) {
        char text[60];
        unsigned winners = 0;
        snprintf(text, sizeof text, "INSERT INTO users (id) VALUES (%u)", key);
        for (unsigned i = 0; i < SIM_REGIONS; i++) {
            console_send(&t->at[(key + i) % SIM_REGIONS], text, 1);
            run_ms(t, rng_below(world_rng(t->g.w), 60));
        }
        for (unsigned node = 0; node < SIM_REGIONS; node++) {
            const char *reply = console_wait(&t->at[node]);
            winners += strcmp(reply, "INSERT 0 1") == 0;
            judge(t, reply[0] == 'I' || strncmp(reply, "ERROR 23505", 11) == 0, text, reply);
        }
        judge(t, winners == 1, text, "has not one winner");
    }
    return end(t);
}

/* A commit that spans regions is decided in one of them, and the other hears of it later than the client.
 * The clocks of us are ahead, so eu's time does not cover the commit by itself. */
static bool sees_commits(uint64_t seed)
{
    struct trial *t = begin(seed, shop);
    for (unsigned i = US; i < SERVERS; i += SIM_REGIONS) world_clock_jump(t->g.c->servers[i].machine, 200);
    for (unsigned n = 1; n <= 12; n++) {
        char wanted[8];
        snprintf(wanted, sizeof wanted, "%u", n);
        expect(t, n % 2 ? US : UK,
               n % 4 < 2 ? "UPDATE users SET n = n + 1 WHERE id = 2; UPDATE users SET n = n + 1 WHERE id = 1"
                         : "UPDATE users SET n = n + 1",
               "UPDATE");
        expect(t, EU, "SELECT sum(u.n) FROM stock, users u WHERE crdb_region = 'eu'", wanted);
    }
    return end(t);
}

static void test_between_regions(void **state)
{
    assert_true(keys_are_unique(3));
    assert_true(sees_commits(4));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("unique_key_checked_at_home_only", keys_are_unique, 3));
    assert_true(caught("regional_snapshot_ignores_records", sees_commits, 4));
#endif
}

/* ---- read everywhere ---- */

static const char *const reference[] = {
    "CREATE TABLE rates (id int PRIMARY KEY, n int) LOCALITY GLOBAL; INSERT INTO rates VALUES (1, 0), (2, 0)",
    "CREATE TABLE stock (id int PRIMARY KEY, n int) LOCALITY REGIONAL IN eu; INSERT INTO stock VALUES (1, 5)",
    "CREATE TABLE news (id int PRIMARY KEY, n int) WITH (home = 'us', read_replicas = 'every-region')",
    "INSERT INTO news VALUES (1, 7)", NULL};

static bool reads_are_local(uint64_t seed)
{
    struct trial *t = begin(seed, reference);
    for (unsigned node = 0; node < SERVERS; node++) {
        expect(t, node, "SELECT count(*) FROM rates, news", "2");
        run_ms(t, 1000);
        expect_local(t, node, "SELECT n FROM rates WHERE id = 1", "0");
        expect_local(t, node, "SELECT count(*) FROM rates", "2");
        expect(t, node, "SET cairn.consistency = 'bounded:5s'", "SET");
        expect_local(t, node, "SELECT n FROM news WHERE id = 1", "7");
        expect_local(t, node, "SELECT sum(n) FROM news", "7");
        expect(t, node, "RESET cairn.consistency", "RESET");
    }
    expect_local(t, EU, "UPDATE stock SET n = stock.n + r.n FROM rates r WHERE r.id = stock.id", "UPDATE 1");
    return end(t);
}

struct reader_state {
    bool asking;
    uint64_t at_least;
};

/* No read may return less than a write or a read that had ended when it began. */
static void read_on(struct trial *t, unsigned node, struct reader_state *reader, uint64_t *known)
{
    static const char *const reads[] = {"SELECT n FROM rates WHERE id = 1", "SELECT min(n) FROM rates",
                                        "SELECT n FROM rates WHERE id = 2"};
    uint64_t value;
    if (reader->asking && !t->at[node].answered) return;
    if (reader->asking && bytes_to_u64(bytes_str(t->at[node].replies[0]), &value)) {
        judge(t, value >= reader->at_least, t->at[node].ask, "is stale");
        *known = MAX(*known, value);
    }
    *reader = (struct reader_state){true, *known};
    console_send(&t->at[node], reads[rng_below(world_rng(t->g.w), ARRAY_COUNT(reads))], 1);
}

/* Halfway, eu is cut off, and its replica hears of no more writes. */
static bool reads_are_strong(uint64_t seed)
{
    struct trial *t = begin(seed, reference);
    struct reader_state readers[SIM_REGIONS] = {0};
    uint64_t known = 0, value;
    for (unsigned write = 0; write < 8 && t->good; write++) {
        if (write == 5) sim_region_cut(t->g.c, SIM_EU);
        console_send(&t->at[US_2], "UPDATE rates SET n = n + 1 RETURNING n", 1);
        for (unsigned after = 0; after < 40 && t->good; after += t->at[US_2].answered) {
            run_ms(t, 3);
            if (t->at[US_2].answered && bytes_to_u64(bytes_str(t->at[US_2].replies[0]), &value))
                known = MAX(known, value);
            for (unsigned node = 0; node < SIM_REGIONS; node++) read_on(t, node, &readers[node], &known);
        }
    }
    judge(t, known == 8, "the writes", "did not all succeed");
    return end(t);
}

/* The statement begins while a write is on its way to the follower, and reads again when that has been committed. */
static bool snapshots_hold(uint64_t seed)
{
    struct trial *t = begin(seed, reference);
    for (unsigned head_start_ms = 0; head_start_ms < 60; head_start_ms += 10) {
        console_send(&t->at[US], "UPDATE rates SET n = n + 1", 1);
        run_ms(t, head_start_ms);
        expect(t, EU,
               "SELECT first - (SELECT n FROM rates WHERE id = 2 + length(pg_sleep(1.5)::text)) "
               "FROM (SELECT n AS first FROM rates WHERE id = 1 OFFSET 0) r, stock",
               "0");
        console_wait(&t->at[US]);
    }
    return end(t);
}

static void test_read_everywhere(void **state)
{
    assert_true(reads_are_local(5));
    assert_true(reads_are_strong(6));
    assert_true(snapshots_hold(7));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("global_write_does_not_wait", reads_are_strong, 6));
    assert_true(caught("global_read_outlives_lease", reads_are_strong, 6));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_at_home), cmocka_unit_test(test_definitions),
                                       cmocka_unit_test(test_between_regions), cmocka_unit_test(test_read_everywhere)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
