/* load_failover_test.c - loads, rewrites and index builds outlast their leader, and notice what came between a lock's loss and its
 * return. A load that fails is freed, although its database keeps history for undo.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "base/tier_test_util.h"
#include "model/catalog/catalog.h"
#include "replica/txn/txn_leader.h"
#include "scalar/value/value.h"
#include "sim/scenario/data_test_util.h"
#include "sql/session/session.h"

enum { ROWS = 1200, ROWS_AT_ONCE = 100, INGESTED_BYTES_MIN = 4096 };

#define SETTINGS "SET cairn.bulk_threshold = 0; SET cairn.statement_memory = '512kB'"
#define COLUMNS  "(id int PRIMARY KEY, name int UNIQUE, kind int REFERENCES kinds REFERENCES kinds)"
#define SLOW     "SELECT slow(id) AS id, name, kind FROM filled"
/* `slow` and COPY each take six seconds for all rows. */
#define SCHEMA                                                                                                     \
    "CREATE TABLE kinds (id int PRIMARY KEY); INSERT INTO kinds VALUES (0), (1); CREATE TABLE filled " COLUMNS ";" \
    "INSERT INTO filled SELECT g, -g, 0 FROM generate_series(1, 1200) g;"                                          \
    "CREATE FUNCTION slow(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql"                                           \
    "  AS 'BEGIN IF n % 100 = 0 THEN PERFORM pg_sleep(0.5); END IF; RETURN n; END'"
#define EMPTY  "CREATE TABLE t " COLUMNS
#define PLACED EMPTY " WITH (partitions = 2)"
#define FULL   EMPTY "; INSERT INTO t TABLE filled"
#define CHECK  "SELECT problem FROM cairn.check_table('t'); SELECT 'invalid' FROM pg_index WHERE NOT indisvalid"
#define AUDIT  "SELECT count(*)::text FROM t;" CHECK

/* ---- a SQL client that runs on a node ---- */

struct client {
    struct actor actor;
    unsigned node;
    struct sql_session *session;
    const char *query;
    char answer[400]; /* the texts that it gave, or its SQLSTATE */
    unsigned copied;
    struct buf lines;
};

static void ignore_description(void *ctx, const struct sql_result_shape *shape) {}
static void ignore_tag(void *ctx, const char *tag) {}
static void ignore_notice(void *ctx, const char *severity, const struct sql_error *notice) {}
static void begin_copy(void *client, bool from_client, bool binary, size_t columns)
{
    ((struct client *)client)->copied = 0;
}

static bool keep_text(void *ctx, const struct sql_result_shape *shape, const struct value *row, struct sql_error *err)
{
    struct client *client = ctx;
    struct bytes text = value_view(row[0]);
    size_t length = strlen(client->answer);
    snprintf(client->answer + length, sizeof client->answer - length, "%.*s;", (int)text.n, text.p);
    return true;
}

static bool give_lines(void *ctx, struct bytes *out, struct sql_error *err)
{
    struct client *client = ctx;
    buf_clear(&client->lines);
    fiber_sleep(500 * NS_PER_MS);
    for (unsigned i = 0; i < ROWS_AT_ONCE && client->copied < ROWS; i++, client->copied++)
        buf_printf(&client->lines, "%u\t-%u\t1\n", client->copied + 1, client->copied + 1);
    *out = buf_view(&client->lines);
    return true;
}

static const char *query(struct client *client, const char *text)
{
    struct sql_error err;
    client->answer[0] = 0;
    if (!sql_session_query(client->session, bytes_str(text), &err)) {
        sql_session_fail(client->session);
        snprintf(client->answer, sizeof client->answer, "%s", err.sqlstate);
        printf("%s: %s\n", text, err.message);
    }
    sql_session_ready(client->session);
    return client->answer;
}

static void run_query(struct actor *a)
{
    static const struct sql_frontend frontend = {.describe = ignore_description,
                                                 .row = keep_text,
                                                 .complete = ignore_tag,
                                                 .notice = ignore_notice,
                                                 .copy_begin = begin_copy,
                                                 .copy_read = give_lines};
    struct client *client = CONTAINER_OF(a, struct client, actor);
    struct sql_error err;
    if (client->session == NULL) {
        client->session = sql_session_new(a->rig->c->servers[client->node].node->shards[0].sql, &frontend, client);
        ASSERT(sql_session_start(client->session, "cairn", "cairn", &err));
        query(client, SETTINGS);
    }
    query(client, client->query);
}

static struct rig rig;

static void start(struct client *client, const char *text)
{
    client->query = text;
    actor_start(&rig, client->node, &client->actor, run_query);
}

static bool answers(struct client *client, const char *wanted)
{
    actor_wait(&client->actor);
    bool good = strcmp(client->answer, wanted) == 0;
    if (!good) printf("%s\n  gave   %s\n  wanted %s\n", client->query, client->answer, wanted);
    return good;
}

static bool gives(struct client *client, const char *text, const char *wanted)
{
    start(client, text);
    return answers(client, wanted);
}

/* ---- the cluster ---- */

static struct client worker, other; /* on the two nodes that do not lead the database */
static unsigned leader;
static uint32_t database;
static uint64_t partition_id;

static void find_database(struct actor *a) { OK(data_internal_table(a->s, "sql.1", &database, &a->err)); }

static void begin(uint64_t seed, const char *schema)
{
    struct client founder = {0};
    struct catalog_partition partition = {0};
    rig = (struct rig){.w = world_new(seed)};
    rig.c = sim_cluster_new(rig.w, &(struct sim_cluster_options){.nodes = 3, .shards = 1, .partitions = 1});
    rig.c->base.limits.put_bytes_per_turn = INGESTED_BYTES_MIN;
    world_run(rig.w, 5 * NS_PER_S);
    assert_true(gives(&founder, SCHEMA, "") && gives(&founder, schema, ""));
    actor_run(&rig, 0, &founder.actor, find_database);
    world_run(rig.w, 10 * NS_PER_S);
    assert_true(catalog_each_of(cluster_catalog(rig.c), database, &(struct catalog_at){0}, &partition));
    partition_id = partition.id;
    leader = leader_of(&rig, partition.id);
    worker = (struct client){.node = (leader + 1) % 3};
    other = (struct client){.node = (leader + 2) % 3};
    assert_true(gives(&worker, "SELECT ''", ";") && gives(&other, "SELECT ''", ";"));
}

static bool end(bool good)
{
    good = good && sim_cluster_finding(rig.c) == NULL;
    sim_cluster_free(rig.c);
    world_free(rig.w);
    return good;
}

static void kill_leader(void)
{
    server_crash(&rig.c->servers[leader], SIM_KILL);
    server_restart_later(&rig.c->servers[leader], 3 * NS_PER_S);
}

/* ---- nobody else writes ---- */

static const struct {
    const char *schema, *statement;
} works[] = {
    {EMPTY, "COPY t FROM STDIN"},
    {PLACED, "COPY t FROM STDIN"},
    {FULL, "BEGIN; TRUNCATE t; COPY t FROM STDIN; COMMIT"},
    {EMPTY,
     "SET cairn.bulk_threshold = -1; BEGIN; COPY t FROM STDIN; SELECT FROM kinds WHERE slow(0) < id - 1; COMMIT"},
    {EMPTY, "INSERT INTO t " SLOW},
    {"", "BEGIN; CREATE TABLE t AS " SLOW "; COMMIT"},
    {"CREATE MATERIALIZED VIEW t AS " SLOW " WITH NO DATA", "BEGIN; REFRESH MATERIALIZED VIEW t; COMMIT"},
    {FULL, "BEGIN; ALTER TABLE t ALTER name TYPE bigint USING slow(id); COMMIT"},
    {FULL, "BEGIN; CREATE INDEX ON t (slow(id)); COMMIT"},
    {FULL, "CREATE UNIQUE INDEX CONCURRENTLY ON t (slow(id))"},
    {FULL "; CREATE INDEX slowly ON t (slow(id))", "REINDEX INDEX CONCURRENTLY slowly"},
};

static void forget_locks(void *replica) { txn_leader_end(replica); }

/* The seed chooses the work, and when the leader fails. Each commit of DDL beside it has its node look for garbage. */
static bool work_ends_well(uint64_t seed, bool loses_locks)
{
    struct rng rng;
    rng_init(&rng, seed);
    begin(seed, works[seed % ARRAY_COUNT(works)].schema);
    start(&worker, works[seed % ARRAY_COUNT(works)].statement);
    world_run(rig.w, rng_between(&rng, 1000, seed < ARRAY_COUNT(works) ? 2000 : 7000) * NS_PER_MS);
    struct sim_server *server = &rig.c->servers[leader];
    if (loses_locks) world_call(world_loop(server->machine, 0), forget_locks, replica_on(server, partition_id));
    else if (rng_chance(&rng, 2)) kill_leader();
    else world_pause(server->machine, 4 * NS_PER_S);
    for (int i = 0; i < 60 && !worker.actor.done; i++) {
        start(&other, "CREATE TABLE beside (); COMMIT; DROP TABLE beside");
        actor_wait(&other.actor);
        world_run(rig.w, NS_PER_S);
    }
    return end(answers(&worker, "") && gives(&other, AUDIT, "1200;"));
}

/* As after a rival has taken an unrelated lock. */
static bool work_takes_locks_again(uint64_t seed) { return work_ends_well(seed, true); }

static void work_outlasts_its_leader(void **state)
{
    for (uint64_t seed = 0; seed < by_tier(1, 6) * ARRAY_COUNT(works); seed++)
        if (!work_ends_well(seed, false) || !work_takes_locks_again(seed)) fail_msg("seed %" PRIu64, seed);
}

/* Each step of a concurrent build, and a load, also wait longer than a request does. */
static void work_outlasts_a_long_election(void **state)
{
    for (int copies = 0; copies < 2; copies++) {
        begin(1, copies ? EMPTY : FULL);
        start(&worker, copies ? "COPY t FROM STDIN" : "CREATE INDEX CONCURRENTLY ON t (slow(id))");
        world_run(rig.w, 5800 * NS_PER_MS);
        world_pause(rig.c->servers[leader].machine, 12 * NS_PER_S);
        world_pause(rig.c->servers[other.node].machine, 12 * NS_PER_S);
        assert_true(end(answers(&worker, "") && gives(&worker, AUDIT, "1200;")));
    }
}

static void set_compactions_behind(bool behind)
{
    for (unsigned i = 0; i < rig.c->count; i++)
        if (rig.c->servers[i].node != NULL) engine_twin_set_behind(host_of(&rig, i)->engine, behind);
}

static bool queued_run_survives(uint64_t seed)
{
    begin(seed, FULL);
    set_compactions_behind(true);
    start(&worker, "CREATE INDEX ON t (name, kind)");
    world_run(rig.w, 70 * NS_PER_S);
    assert_false(worker.actor.done);
    kill_leader();
    world_pause(rig.c->servers[other.node].machine,
                2 * REQUEST_PATIENCE_NS); /* the election outlasts the router's patience */
    world_run(rig.w, 2500 * NS_PER_MS);
    set_compactions_behind(false);
    return end(answers(&worker, "") && gives(&other, AUDIT, "1200;"));
}

static void a_queued_run_outlasts_its_leader(void **state) { assert_true(queued_run_survives(1)); }

/* ---- another transaction comes between ---- */

static const struct {
    const char *schema, *statement, *rival, *rows;
} races[] = {
    {EMPTY, "COPY t FROM STDIN", "SET cairn.bulk_threshold = -1; INSERT INTO t VALUES (0)", "1;"},
    {PLACED, "COPY t FROM STDIN", "SET cairn.bulk_threshold = -1; INSERT INTO t VALUES (0)", "1;"},
    {FULL, "CREATE INDEX ON t (kind)", "UPDATE t SET kind = 1 WHERE id = 7", "1200;"},
    {FULL, "CREATE INDEX ON t (kind)", "DELETE FROM t WHERE id = 700", "1199;"},
    {FULL, "SET cairn.bulk_threshold = -1; ALTER TABLE t ALTER name TYPE text",
     "CREATE VIEW v AS SELECT name + 1 FROM t", "1200;"},
    {EMPTY, "COPY t FROM STDIN", "DELETE FROM kinds WHERE id = 1", "0;"},
    {EMPTY, "LOCK kinds; COPY t FROM STDIN", "INSERT INTO kinds VALUES (2)", "0;"},
};

/* The worker's node stands still until its locks have run out. */
static bool rival_is_noticed(uint64_t seed)
{
    const size_t i = seed % ARRAY_COUNT(races);
    begin(seed, races[i].schema);
    assert_true(gives(&worker, "BEGIN", "") && gives(&worker, races[i].statement, ""));
    world_pause(rig.c->servers[worker.node].machine, 8 * NS_PER_S);
    assert_true(gives(&other, races[i].rival, ""));
    return end(gives(&worker, "COMMIT", "40001") && gives(&other, AUDIT, races[i].rows));
}

static void what_comes_between_is_a_conflict(void **state)
{
    for (uint64_t seed = 0; seed < ARRAY_COUNT(races); seed++)
        if (!rival_is_noticed(seed)) fail_msg("seed %" PRIu64, seed);
}

/* ---- a concurrent index build catches up with the writers ---- */

#define BUILD_HOLDS "SELECT name FROM cairn.holds WHERE name LIKE 'index:%'"

static const struct {
    const char *schema, *statement;
} builds[] = {
    {FULL, "CREATE UNIQUE INDEX CONCURRENTLY ON t (name, (slow(id) * 0)) INCLUDE (kind)"},
    {PLACED "; INSERT INTO t TABLE filled", "CREATE INDEX CONCURRENTLY ON t (kind, slow(id)) WITH (local)"},
    {FULL, "CREATE INDEX CONCURRENTLY ON t USING gin ((ARRAY[name, slow(id)])) WHERE kind = 0"},
    {FULL "; CREATE INDEX slowly ON t (name, slow(id))", "REINDEX INDEX CONCURRENTLY slowly"},
};

/* No id is a multiple of 100, for which `slow` would sleep. */
static void write_at_random(struct rng *rng)
{
    static char text[200];
    int id = 100 * (int)rng_below(rng, 12) + 1 + (int)rng_below(rng, 98);
    switch (rng_below(rng, 5)) {
    case 0: snprintf(text, sizeof text, "DELETE FROM t WHERE id = %d", id); break;
    case 1: snprintf(text, sizeof text, "INSERT INTO t VALUES (%d, NULL, 0) ON CONFLICT DO NOTHING", id + 2000); break;
    case 2: snprintf(text, sizeof text, "UPDATE t SET kind = 1 - kind WHERE id = %d", id); break;
    case 3: snprintf(text, sizeof text, "UPDATE t SET id = id + 4000 WHERE id = %d", id); break;
    default: /* two rows swap their unique keys */
        snprintf(text, sizeof text, "UPDATE t SET name = u.name FROM t u WHERE t.id IN (%d, %d) AND u.id = %d - t.id",
                 id, id + 1, 2 * id + 1);
    }
    start(&other, text);
    actor_wait(&other.actor);
    world_run(rig.w, rng_between(rng, 1, 200) * NS_PER_MS);
}

/* The checker is cairn.check_table, which compares the entries with the rows. The leader dies with every second round of seeds. */
static bool build_misses_nothing(uint64_t seed)
{
    struct rng rng;
    rng_init(&rng, seed);
    begin(seed, builds[seed % ARRAY_COUNT(builds)].schema);
    start(&worker, builds[seed % ARRAY_COUNT(builds)].statement);
    uint64_t kill_at = seed / ARRAY_COUNT(builds) % 2 != 0 ? rng_below(&rng, 60) : UINT64_MAX;
    for (uint64_t i = 0; i < 2000 && !worker.actor.done; i++) {
        if (i == kill_at) kill_leader();
        write_at_random(&rng);
    }
    bool good = answers(&worker, "") && gives(&other, CHECK, "");
    world_run(rig.w, NS_PER_S);
    return end(good && gives(&other, BUILD_HOLDS, ""));
}

/* The build waits for the first writer before it catches up, and for the last only at its lock. So only its last round sees that change. */
static bool build_sees_last_writer(uint64_t seed)
{
    begin(seed, FULL);
    start(&worker, "CREATE INDEX CONCURRENTLY ON t (name, slow(id))");
    world_run(rig.w, 2 * NS_PER_S);
    assert_true(gives(&other, "BEGIN; UPDATE t SET name = 5 WHERE id = 5", ""));
    world_run(rig.w, 10 * NS_PER_S);
    struct client last = {.node = other.node};
    assert_true(gives(&last, "BEGIN; UPDATE t SET name = 6 WHERE id = 6", "") && gives(&other, "COMMIT", ""));
    world_run(rig.w, 10 * NS_PER_S);
    assert_false(worker.actor.done);
    return end(gives(&last, "COMMIT", "") && answers(&worker, "") && gives(&other, AUDIT, "1200;"));
}

/* The writer is not refused, since the index that it keeps up lacks the older row. */
static bool build_finds_new_duplicate(uint64_t seed)
{
    begin(seed, FULL);
    start(&worker, "CREATE UNIQUE INDEX CONCURRENTLY ON t (abs(name), (slow(id) * 0))");
    world_run(rig.w, 2 * NS_PER_S);
    return end(gives(&other, "INSERT INTO t VALUES (-1, 7)", "") && answers(&worker, "23505"));
}

static void a_concurrent_build_catches_up(void **state)
{
    for (uint64_t seed = 0; seed < by_tier(2, 12) * ARRAY_COUNT(builds); seed++)
        if (!build_misses_nothing(seed)) fail_msg("seed %" PRIu64, seed);
    assert_true(build_sees_last_writer(1));
    assert_true(build_finds_new_duplicate(1));
}

static void the_hold_of_a_dead_build_is_dropped(void **state)
{
    begin(1, FULL);
    start(&worker, "CREATE INDEX CONCURRENTLY ON t (slow(id))");
    world_run(rig.w, 2 * NS_PER_S);
    assert_true(gives(&other, "SELECT count(*)::text FROM (" BUILD_HOLDS ") h", "1;"));
    server_crash(&rig.c->servers[worker.node], SIM_KILL);
    world_run(rig.w, 130 * NS_PER_S);
    assert_true(end(gives(&other, BUILD_HOLDS, "")));
}

/* ---- space ---- */

static size_t keys;

static void count_in(struct actor *a, uint32_t table, struct data_range range)
{
    struct data_cursor *cursor = data_scan(a->s, table, range, DATA_LATEST | DATA_KEYS_ONLY, 0);
    const struct data_row *rows;
    for (size_t count = 1; count != 0; keys += count) OK(data_next(cursor, &rows, &count, &a->err));
    data_cursor_close(cursor);
}

/* Of rows and index entries, also in a table with its own partitions. */
static void count_keys(struct actor *a)
{
    const struct catalog *catalog = cluster_catalog(rig.c);
    uint32_t placed = 0;
    for (size_t i = 0; i < catalog->table_count; i++)
        if (strstr(catalog->tables[i].is.name, "sql.1.") != NULL) placed = catalog->tables[i].id;
    keys = 0;
    count_in(a, database, (struct data_range){BYTES_LIT("\0\0\1\0")});
    if (placed != 0) count_in(a, placed, (struct data_range){0});
}

static size_t keys_now(void)
{
    actor_run(&rig, other.node, &other.actor, count_keys);
    return keys;
}

static void a_failed_load_is_freed(void **state)
{
    for (int i = 0; i < 3; i++) {
        bool node_dies = i == 1, makes_table = i == 2;
        begin(1, makes_table ? "" : EMPTY);
        size_t before = keys_now();
        assert_true(
            gives(&worker, makes_table ? "BEGIN;" PLACED "; COPY t FROM STDIN" : "BEGIN; COPY t FROM STDIN", ""));
        assert_int_equal(keys_now(), before + 2 * ROWS);
        if (node_dies) server_crash(&rig.c->servers[worker.node], SIM_KILL);
        else assert_true(gives(&worker, "ROLLBACK", ""));
        world_run(rig.w, (node_dies ? 130 : 25) * NS_PER_S);
        assert_int_equal(keys_now(), before);
        assert_true(end(true));
    }
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    assert_true(caught("lost_lock_not_asked_for", work_takes_locks_again, 0));
    assert_true(caught("queued_run_dies_with_leader", queued_run_survives, 1));
    for (uint64_t seed = 0; seed < 4; seed++) assert_true(caught("retaken_range_not_checked", rival_is_noticed, seed));
    assert_true(caught("retaken_lock_ignores_dependents", rival_is_noticed, 4));
    for (uint64_t seed = 0; seed < ARRAY_COUNT(builds); seed++)
        assert_true(caught("catch_up_misses_deletions", build_misses_nothing, seed));
    assert_true(caught("catch_up_ends_before_the_lock", build_sees_last_writer, 1));
    assert_true(caught("catch_up_ignores_duplicates", build_finds_new_duplicate, 1));
#else
    skip();
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(work_outlasts_its_leader),         cmocka_unit_test(work_outlasts_a_long_election),
        cmocka_unit_test(a_queued_run_outlasts_its_leader), cmocka_unit_test(what_comes_between_is_a_conflict),
        cmocka_unit_test(a_concurrent_build_catches_up),    cmocka_unit_test(the_hold_of_a_dead_build_is_dropped),
        cmocka_unit_test(a_failed_load_is_freed),           cmocka_unit_test(planted_bugs_are_caught)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
