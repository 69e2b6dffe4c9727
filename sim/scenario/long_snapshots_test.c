/* long_snapshots_test.c - a snapshot lasts for hours, through all that happens to its partitions, and gives way only to a disk.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/changes/holds.h"
#include "data/clock.h"
#include "data/txn/snapshot.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/splits_test_util.h"
#include "sim/world/disk.h"
#include "sql/catalog/txn/engine.h"
#include "sql/session/session.h"

#define MINUTE_NS (60 * NS_PER_S)
enum { NODES = 3, CLIENTS_MAX = 8 };

struct client {
    unsigned node;
    struct sql_session *session;
    char text[400], answer[80]; /* the first column of the last row, which is a text */
    struct sql_error err;
    bool is_done, ok;
};

static struct rig g;
static struct client clients[CLIENTS_MAX], *admin;
static size_t client_count;

static struct shard *shard_of(unsigned node) { return &g.c->servers[node].node->shards[0]; }

static void ignore_description(void *ctx, const struct sql_result_shape *shape) {}
static void ignore_tag(void *ctx, const char *tag) {}
static void ignore_notice(void *ctx, const char *severity, const struct sql_error *notice) {}

static bool keep_text(void *ctx, const struct sql_result_shape *shape, const struct value *row, struct sql_error *err)
{
    struct client *c = ctx;
    struct bytes text = value_view(row[0]);
    snprintf(c->answer, sizeof c->answer, "%.*s", (int)text.n, text.p);
    return true;
}

static void run_text(void *client)
{
    static const struct sql_frontend frontend = {
        .describe = ignore_description, .row = keep_text, .complete = ignore_tag, .notice = ignore_notice};
    struct client *c = client;
    if (c->session == NULL) {
        c->session = sql_session_new(shard_of(c->node)->sql, &frontend, c);
        ASSERT(sql_session_start(c->session, "cairn", "cairn", &c->err));
    }
    c->ok = sql_session_query(c->session, bytes_str(c->text), &c->err);
    sql_session_ready(c->session);
    c->is_done = true;
}

static void spawn_text(void *client) { data_spawn(shard_of(((struct client *)client)->node)->data, run_text, client); }

static void start(struct client *c, const char *text)
{
    snprintf(c->text, sizeof c->text, "%s", text);
    c->answer[0] = 0;
    c->is_done = false;
    world_call(world_loop(g.c->servers[c->node].machine, 0), spawn_text, c);
}

/* Its answer, or its SQLSTATE. */
static const char *outcome(struct client *c)
{
    for (unsigned i = 0; !c->is_done && i < 60000; i++) world_run(g.w, 10 * NS_PER_MS);
    assert_true(c->is_done);
    return c->ok ? c->answer : c->err.sqlstate;
}

static const char *try(struct client *c, const char *text)
{
    start(c, text);
    return outcome(c);
}

static const char *run(struct client *c, const char *text)
{
    try(c, text);
    if (!c->ok) fail_msg("%s: %s", text, c->err.message);
    return c->answer;
}

static bool answers(struct client *c, const char *text, const char *wanted)
{
    return strcmp(try(c, text), wanted) == 0;
}

static struct client *client_on(unsigned node)
{
    ASSERT(client_count < CLIENTS_MAX);
    clients[client_count] = (struct client){node};
    return &clients[client_count++];
}

static uint32_t database_table(void)
{
    uint32_t table;
    assert_int_equal(data_internal_table_find(shard_of(admin->node)->data, "sql.1", &table), ST_OK);
    return table;
}

static unsigned database_leader(void)
{
    struct catalog_partition p;
    assert_true(catalog_each_of(cluster_catalog(g.c), database_table(), &(struct catalog_at){0}, &p));
    return leader_of(&g, p.id);
}

static void begin(struct sim_cluster_options options)
{
    options.nodes = NODES;
    options.shards = options.partitions = 1;
    g = (struct rig){.w = world_new(1)};
    g.c = sim_cluster_new(g.w, &options);
    world_run(g.w, 8 * NS_PER_S);
    client_count = 0;
    admin = client_on(0);
    run(admin, "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT generate_series(1, 10), 1");
}

static void disconnect(struct client *c)
{
    if (c->session == NULL || !c->is_done) return;
    world_enter(g.c->servers[c->node].machine);
    sql_session_free(c->session);
    world_leave(g.w);
    c->session = NULL;
}

static bool end(bool good)
{
    assert_null(sim_cluster_finding(g.c));
    for (size_t i = 0; i < client_count; i++) disconnect(&clients[i]);
    sim_cluster_free(g.c);
    world_free(g.w);
    return good;
}

static void write_for(uint64_t minutes, uint64_t apart_ns)
{
    for (uint64_t until_ns = world_now_ns(g.w) + minutes * MINUTE_NS; world_now_ns(g.w) < until_ns;
         world_run(g.w, apart_ns))
        run(admin, "UPDATE t SET v = v + 1");
}

#define SUM          "SELECT sum(v)::text FROM t"
#define REPEATABLE   "BEGIN ISOLATION LEVEL REPEATABLE READ; "
#define AFTER(s, id) "CASE WHEN pg_sleep(" #s ")::text = '' THEN (SELECT v FROM t WHERE t.id = " id ") END"
#define SLOW_SUM(s)  "SELECT sum(" AFTER(s, "i.id") ")::text FROM t i"

/* ---- hours ---- */

static void lose_a_node(unsigned kept)
{
    char why[200];
    unsigned lost = (kept + 1) % NODES;
    server_lose(&g.c->servers[lost]);
    world_run(g.w, 2 * MINUTE_NS);
    if (!sim_cluster_whole(g.c, why, sizeof why)) fail_msg("%s", why);
    assert_int_equal(g.c->count, NODES + 1);
}

static void work_of_hours_finishes(void **unused)
{
    char import[120];
    begin((struct sim_cluster_options){0});
    run(admin, "CREATE TABLE u (id int PRIMARY KEY, v int); INSERT INTO u TABLE t; CREATE TABLE other AS SELECT 7 AS v;"
               "CREATE TABLE placed (id int PRIMARY KEY) WITH (partitions = 2); INSERT INTO placed VALUES (5)");
    unsigned leader = database_leader(), node = (leader + 1) % NODES;
    struct client *dump = client_on(node), *worker = client_on(node), *cursor = client_on(node),
                  *select = client_on(node), *update = client_on(node), *of_placed = client_on(node);
    disconnect(admin);
    admin = client_on(node);
    snprintf(import, sizeof import, REPEATABLE "SET TRANSACTION SNAPSHOT '%s'",
             run(dump, REPEATABLE "SELECT pg_export_snapshot()"));
    run(cursor, "BEGIN; DECLARE c CURSOR FOR " SUM);
    run(of_placed, "BEGIN; DECLARE c CURSOR FOR SELECT sum(id)::text FROM placed");
    start(select, SLOW_SUM(750));
    start(update, "UPDATE u SET v = 1 + " AFTER(750, "u.id"));
    world_run(g.w, NS_PER_S);
    run(admin, "UPDATE other SET v = 8; TRUNCATE placed");
    uint64_t retries = shard_of(node)->sql->stats.retries;
    write_for(70, MINUTE_NS);

    server_crash(&g.c->servers[leader], SIM_KILL);
    server_restart_later(&g.c->servers[leader], MINUTE_NS);
    world_run(g.w, 2 * MINUTE_NS);
    split_at_key(g.c, database_table(), BYTES_LIT("\0\0\1"));
    write_for(5, MINUTE_NS);
    lose_a_node(node);
    write_for(5, MINUTE_NS);
    world_pause(g.c->servers[node].machine, 20 * NS_PER_S);
    world_run(g.w, MINUTE_NS);
    write_for(38, MINUTE_NS);

    assert_false(select->is_done || update->is_done);
    assert_string_equal(outcome(select), "10");
    assert_string_equal(outcome(update), "");
    assert_string_equal(run(admin, "SELECT sum(v)::text FROM u"), "20");
    assert_string_equal(run(cursor, "FETCH c"), "10");
    assert_string_equal(run(of_placed, "FETCH c"), "5");
    assert_string_equal(run(dump, "SELECT v::text FROM other"), "7");
    run(worker, import);
    assert_string_equal(run(worker, SUM), "10");
    assert_int_equal(shard_of(node)->sql->stats.retries, retries);
    end(true);
}

/* ---- minutes, without a retention ---- */

static bool outlasts_a_pause_of_its_node(uint64_t seed)
{
    begin((struct sim_cluster_options){.without_undo = true});
    struct client *reader = client_on((database_leader() + 1) % NODES);
    run(reader, REPEATABLE SUM);
    write_for(8, 10 * NS_PER_S);
    world_pause(g.c->servers[reader->node].machine, 40 * NS_PER_S);
    world_run(g.w, 45 * NS_PER_S);
    return end(answers(reader, SUM, "10"));
}

static void an_old_snapshot_outlasts_a_pause_of_its_node(void **unused)
{
    assert_true(outlasts_a_pause_of_its_node(1));
}

static uint64_t watermark_age_ms(void)
{
    struct catalog_partition p;
    assert_true(catalog_each_of(cluster_catalog(g.c), database_table(), &(struct catalog_at){0}, &p));
    const struct replica *r = host_replica(host_of(&g, database_leader()), p.id);
    world_enter(g.c->servers[admin->node].machine);
    uint64_t now_ms = data_wall_ms(shard_of(admin->node)->data);
    world_leave(g.w);
    return now_ms - hlc_ms(r->counters.watermark);
}

static void only_a_transaction_that_may_read_keeps_history_and_it_is_named(void **unused)
{
    char name[80];
    begin((struct sim_cluster_options){.without_undo = true});
    struct client *committed = client_on(1), *repeatable = client_on(2);
    run(committed, "BEGIN; " SUM);
    write_for(2, 2 * NS_PER_S);
    assert_in_range(watermark_age_ms(), 0, 25000);
    snprintf(name, sizeof name, "snapshot of process %s",
             run(repeatable, REPEATABLE SUM "; SELECT pg_backend_pid()::text"));
    write_for(4, 2 * NS_PER_S);
    assert_true(watermark_age_ms() > 230000);
    assert_string_equal(run(admin, "SELECT string_agg(name, ', ') FROM cairn.holds"), name);
    run(repeatable, "COMMIT");
    for (unsigned i = 0; i < 4; i++, world_run(g.w, 2 * NS_PER_S)) run(admin, "UPDATE t SET v = v + 1");
    assert_in_range(watermark_age_ms(), 0, 25000);
    end(true);
}

static void pin_the_first_key(struct actor *a)
{
    txn_begin(a->s, (struct txn_options){0});
    txn_will_read(a->s, a->table, (struct data_range){K("a"), K("b")});
    OK(txn_snapshot(a->s, &a->table, 1, &a->err));
}

static void write_both_halves(struct actor *a)
{
    for (unsigned i = 0; i < 100; i++) {
        put(a, "a", "1");
        put(a, "z", "1");
        OK(data_sleep(a->s, NS_PER_S, &a->err));
    }
}

static void read_the_first_key(struct actor *a)
{
    a->outcome = lock_key(a, "a", DATA_NO_LOCK, 0);
    txn_abort(a->s);
}

static void split_for_a_while(void *actor)
{
    const struct actor *a = actor;
    const struct catalog *catalog = gate_catalog(data_gate(a->data));
    struct catalog_partition p;
    struct point at;
    struct request *r = mem_alloc(sizeof *r);
    *r = (struct request){
        .kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_SPLIT, .done = split_answered};
    place_of(catalog_table(catalog, a->table)->is.by, K("m"), &at);
    assert_true(catalog_partition_of(catalog, a->table, &at, &p));
    catalog_op_split(&r->body, p.epoch, p.id, &at, false);
    gate_submit(data_gate(a->data), r);
}

static bool outlasts_a_merge(uint64_t seed)
{
    struct actor reader = {0}, writer = {0};
    begin((struct sim_cluster_options){.without_undo = true, .merge_after_ns = 40 * NS_PER_S, .split_keys = 1000});
    actor_run(&g, 0, &reader, pin_the_first_key);
    world_call(world_loop(g.c->servers[0].machine, 0), split_for_a_while, &reader);
    world_run(g.w, 10 * NS_PER_S);
    assert_int_equal(catalog_count_of(cluster_catalog(g.c), reader.table), 2);
    actor_run(&g, 1, &writer, write_both_halves);
    actor_run(&g, 0, &reader, read_the_first_key);
    world_run(g.w, 5 * MINUTE_NS);
    assert_int_equal(catalog_count_of(cluster_catalog(g.c), reader.table), 1);
    return end(reader.outcome == ST_OK);
}

static void a_merge_waits_for_a_snapshot_of_one_half(void **unused) { assert_true(outlasts_a_merge(1)); }

/* ---- disks ---- */

#define NOISE "(SELECT string_agg(md5(random()::text || id || i), '') FROM generate_series(1, 100) i)"

static unsigned follower;

static void begin_with_wide_rows(void)
{
    begin((struct sim_cluster_options){.for_filling = true});
    follower = (database_leader() + 1) % NODES;
    run(admin, "CREATE TABLE wide (id int PRIMARY KEY, pad text); INSERT INTO wide SELECT id, " NOISE
               " FROM generate_series(1, 100) id");
}

static void make_history(unsigned megabytes)
{
    for (unsigned i = 0; i < 3 * megabytes; i++) run(admin, "UPDATE wide SET pad = " NOISE "; UPDATE t SET v = v + 1");
    world_run(g.w, 70 * NS_PER_S); /* for a flush */
}

/* Of a follower, so that it is not the node that drops the history. */
static struct disk_space *leave_free(uint64_t bytes)
{
    unsigned node = follower;
    struct sim_node *machine = g.c->servers[node].machine;
    sim_disk_options(machine)->capacity_bytes = sim_disk_used(machine) + bytes;
    world_enter(machine);
    log_measure_space(host_of(&g, node)->log);
    world_leave(g.w);
    return &g.c->servers[node].node->disk;
}

/* The logs shrink, so there is more to take away. */
static const struct disk_space *fill_up(void)
{
    const struct disk_space *disk = NULL;
    for (unsigned i = 0; i < 15; i++, world_run(g.w, NS_PER_S)) disk = leave_free(3 << 20);
    return disk;
}

static bool was_told_of_the_disk(const struct client *c)
{
    return !c->ok && strcmp(c->err.sqlstate, "72000") == 0 && strstr(c->err.message, "a disk was nearly full") != NULL;
}

static bool gives_way_before_the_disk_is_full(uint64_t seed)
{
    begin_with_wide_rows();
    struct client *forgotten = client_on(1), *dump = client_on(2);
    run(forgotten, REPEATABLE SUM);
    make_history(20);
    write_for(15, MINUTE_NS);
    char sum[sizeof dump->answer];
    strcpy(sum, run(dump, REPEATABLE SUM));
    write_for(6, MINUTE_NS);
    const struct disk_space *disk = leave_free(18 << 20);
    for (unsigned i = 0; i < 240; i++, world_run(g.w, NS_PER_S)) assert_int_equal(disk->full_stores, 0);
    try(forgotten, SUM);
    return end(was_told_of_the_disk(forgotten) && answers(dump, SUM, sum));
}

static void the_oldest_snapshot_gives_way_before_the_disk_is_full(void **unused)
{
    assert_true(gives_way_before_the_disk_is_full(1));
}

static bool fails_by_name(uint64_t seed)
{
    begin_with_wide_rows();
    struct client *select = client_on(database_leader());
    start(select, SLOW_SUM(25));
    make_history(3);
    fill_up();
    outcome(select);
    return end(was_told_of_the_disk(select));
}

static void a_statement_that_a_full_disk_has_ended_fails_by_name(void **unused) { assert_true(fails_by_name(1)); }

static void a_snapshot_that_keeps_little_outlasts_a_full_disk_until_a_drop(void **unused)
{
    begin_with_wide_rows();
    struct client *dump = client_on(database_leader());
    run(dump, REPEATABLE SUM);
    write_for(6, MINUTE_NS);
    const struct disk_space *disk = fill_up();
    world_run(g.w, 3 * MINUTE_NS);
    assert_int_not_equal(disk->full_stores, 0);
    assert_string_equal(run(dump, SUM), "10");
    run(admin, "DROP TABLE wide");
    world_run(g.w, 90 * NS_PER_S);
    try(dump, SUM);
    assert_true(was_told_of_the_disk(dump));
    end(true);
}

static void open_and_close_a_stream(struct actor *a)
{
    struct catalog_hold hold = {"stream", "test", a->table, HOLD_NEEDS_VERSIONS, .window_ms = 3600 * 1000};
    OK(data_hold_create(a->s, &hold, &a->err));
}

/* Writes are refused, and then the log shrinks, or a compaction ends. */
static bool stream_gives_way_to_a_moment_of_fullness(uint64_t offset_ms)
{
    begin_with_wide_rows();
    actor_run(&g, 0, &(struct actor){0}, open_and_close_a_stream);
    world_run(g.w, 10 * MINUTE_NS);
    const struct disk_space *disk = leave_free(40 << 20);
    world_run(g.w, 5 * NS_PER_S + offset_ms * NS_PER_MS);
    for (leave_free(1 << 20); disk->full_stores == 0;) world_run(g.w, 10 * NS_PER_MS);
    leave_free(40 << 20);
    world_run(g.w, 15 * NS_PER_S);
    return end(answers(admin, "SELECT (age < '15 s')::text FROM cairn.holds WHERE name = 'stream'", "true"));
}

static void a_stream_gives_way_however_briefly_the_disk_is_full(void **unused)
{
    for (uint64_t offset_ms = 0; offset_ms < 3000; offset_ms += 1000)
        assert_true(stream_gives_way_to_a_moment_of_fullness(offset_ms));
}

static void planted_bugs_are_caught(void **unused)
{
#ifdef CAIRN_MUTATIONS
    assert_true(caught("pin_lapses_in_a_pause", outlasts_a_pause_of_its_node, 1));
    assert_true(caught("merge_passes_a_pin", outlasts_a_merge, 1));
    assert_true(caught("pin_outlasts_full_disk", gives_way_before_the_disk_is_full, 1));
    assert_true(caught("long_statement_starts_again", fails_by_name, 1));
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    if (argc > 1) cmocka_set_test_filter(argv[1]); /* a pattern of the tests' names */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(work_of_hours_finishes),
        cmocka_unit_test(an_old_snapshot_outlasts_a_pause_of_its_node),
        cmocka_unit_test(only_a_transaction_that_may_read_keeps_history_and_it_is_named),
        cmocka_unit_test(a_merge_waits_for_a_snapshot_of_one_half),
        cmocka_unit_test(the_oldest_snapshot_gives_way_before_the_disk_is_full),
        cmocka_unit_test(a_statement_that_a_full_disk_has_ended_fails_by_name),
        cmocka_unit_test(a_snapshot_that_keeps_little_outlasts_a_full_disk_until_a_drop),
        cmocka_unit_test(a_stream_gives_way_however_briefly_the_disk_is_full),
        cmocka_unit_test(planted_bugs_are_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
