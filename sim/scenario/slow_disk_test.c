/* slow_disk_test.c - counts how many reads of a slow disk a request waits for, one after the other.
 * test-sanitizer: no, as it would take a minute or more
 * test-tier: ci
 * SPDX-License-Identifier: Apache-2.0
 *
 * The engines get a latency and a small block cache (store/engine/twin_cache.h). Times are virtual, and are given in *delays*: the
 * time of one read. They include the network and the log, which are made quick. */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"
#include "sim/world/disk.h"
#include "sim/world/world_internal.h"
#include "store/engine/twin_cache.h"

enum {
    NODES = 3,
    CLIENTS = 32,
    CACHE_BLOCKS = 1024,
    BLOCK_ROWS = 4,
    KEYS = 30,
    WRITE_DELAYS_MAX = 50,
    STALL_DELAYS = 100
};
#define DELAY_NS (2 * NS_PER_MS)

static struct {
    struct rig rig;
    struct twin_cache caches[NODES];
    struct console sql[CLIENTS], redis;
    uint64_t read_ns; /* of a read that begins now */
} now = {.read_ns = DELAY_NS};

static void wait_for_disk(void *world) { world_block(world, now.read_ns); }

static uint64_t delays_since(uint64_t began_ns) { return (world_now_ns(now.rig.w) - began_ns) / DELAY_NS; }

static const char *answer_of(struct console *c)
{
    assert_true(world_run_while_not(now.rig.w, &c->answered, 120 * NS_PER_S));
    return c->replies[0];
}

static uint64_t delays_of(struct console *c, const char *request, const char *expected)
{
    uint64_t began = world_now_ns(now.rig.w);
    console_send(c, request, 1);
    assert_string_equal(answer_of(c), expected);
    return delays_since(began);
}

static void empty_caches(void *host)
{
    struct host *h = host;
    assert_int_equal(rows_flush(h->rows, NULL), ST_OK);
    rows_forget(h->rows, BYTES_LIT(""), BYTES_LIT(""));
    host_flush_soon(h);
}

static void make_cold(void)
{
    world_run(now.rig.w, 3 * NS_PER_S);
    for (unsigned i = 0; i < NODES; i++)
        world_call(world_loop(now.rig.c->servers[i].machine, 0), empty_caches, host_of(&now.rig, i));
    world_run(now.rig.w, 2 * NS_PER_S);
    for (struct twin_cache *c = now.caches; c < now.caches + NODES; c++) {
        twin_cache_clear(c);
        c->reads = c->in_flight_max = 0;
    }
}

static uint64_t disk_reads(void)
{
    uint64_t reads = 0;
    for (unsigned i = 0; i < NODES; i++) reads += now.caches[i].reads;
    return reads;
}

static int set_up(void **state)
{
    struct rig *g = &now.rig;
    g->w = world_new(1);
    g->c = sim_cluster_new(g->w, &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1});
    g->c->base.column_files_bytes = 0; /* or idle nodes would read `big`, and those reads would be counted too */
    world_run(g->w, 5 * NS_PER_S);
    for (unsigned i = 0; i < NODES; i++) {
        struct sim_disk_options *disk = sim_disk_options(g->c->servers[i].machine);
        disk->sync_ns_min = disk->sync_ns_max = 100 * NS_PER_US;
        now.caches[i] = (struct twin_cache){BLOCK_ROWS, CACHE_BLOCKS, wait_for_disk, g->w};
        engine_twin_set_cache(host_of(g, i)->engine, &now.caches[i]);
    }
    for (unsigned i = 0; i <= CLIENTS; i++) {
        char name[20];
        snprintf(name, sizeof name, "10.9.0.%u", i + 1);
        console_init(i < CLIENTS ? &now.sql[i] : &now.redis, g->w, name, sim_cluster_addresses(g->c)[0]);
        if (i < CLIENTS) now.sql[i].database = "cairn";
    }
    world_run(g->w, NS_PER_MS);
    delays_of(now.sql,
              "CREATE TABLE big (id int PRIMARY KEY, kind int, n int); CREATE TABLE small (id int PRIMARY KEY, n int);"
              "CREATE TABLE names (id int PRIMARY KEY, name int UNIQUE, big int);"
              "INSERT INTO small VALUES (1, 0)",
              "INSERT 0 1");
    delays_of(now.sql, "INSERT INTO big SELECT n, n % 1100, 1 FROM generate_series(1, 110000) n", "INSERT 0 110000");
    delays_of(now.sql, "INSERT INTO names SELECT n * 2, n * 2 FROM generate_series(1, 10000) n", "INSERT 0 10000");
    delays_of(now.sql, "CREATE INDEX ON big (kind); ANALYZE", "ANALYZE");
    for (unsigned i = 0; i < CLIENTS; i++) delays_of(&now.sql[i], "SELECT n FROM big WHERE kind = 0 LIMIT 1", "1");
    world_run(g->w, 10 * NS_PER_S);
    return 0;
}

static int tear_down(void **state)
{
    for (unsigned i = 0; i < NODES; i++) twin_cache_clear(&now.caches[i]);
    sim_cluster_free(now.rig.c);
    world_free(now.rig.w);
    return 0;
}

/* ---- reads ---- */

static void check_read(struct console *c, const char *request, const char *expected, uint64_t delays_max)
{
    make_cold();
    if (c->database != NULL) delays_of(c, "SELECT n FROM big WHERE id = 1", "1"); /* reads the schema's version */
    uint64_t first = delays_of(c, request, expected), reads = disk_reads();
    uint64_t second = delays_of(c, request, expected);
    printf("%d delays for %d reads, then %d for %d: %.70s\n", (int)first, (int)reads, (int)second,
           (int)(disk_reads() - reads), request);
    assert_in_range(first, 1, delays_max);
    assert_int_equal(disk_reads(), reads);
}

static void test_rows_are_fetched_together(void **state)
{
    check_read(now.sql, "SELECT sum(n) FROM big WHERE id = ANY (ARRAY(SELECT generate_series(1000, 100000, 1000)))",
               "100", 6);
}

static void test_the_rows_of_an_index_are_fetched_together(void **state)
{
    check_read(now.sql, "SELECT sum(n) FROM big WHERE kind = 7", "100", 6);
}

static void test_a_range_is_read_ahead(void **state)
{
    check_read(now.sql, "SELECT sum(n) FROM big WHERE id BETWEEN 5001 AND 5100", "100", 6);
}

static void test_ranges_are_fetched_together(void **state)
{
    check_read(now.sql, "SELECT count(*) FROM big WHERE kind = ANY (ARRAY(SELECT generate_series(-100, -1)))", "0", 6);
}

static void test_rows_are_locked_together(void **state)
{
    check_read(now.sql,
               "SELECT count(*) FROM (SELECT FROM big "
               "WHERE id = ANY (ARRAY(SELECT generate_series(100, 100000, 100))) FOR UPDATE) locked",
               "1000", 50);
}

/* Keys and fields lie in the order of their hashes, so those that are asked for are scattered among the others. */
static void test_keys_and_fields_are_fetched_together(void **state)
{
    char request[300];
    struct buf mget = {0}, hmget = {0}, values = {0};
    for (unsigned i = 0; i < 10 * KEYS; i++) {
        snprintf(request, sizeof request, "SET {a}%u x\r\nHSET h %u x", i, i);
        assert_string_equal(console_ask(&now.redis, request, 2), "1");
    }
    buf_printf(&mget, "MGET");
    buf_printf(&hmget, "HMGET h");
    for (unsigned i = 0; i < KEYS; i++) {
        buf_printf(&mget, " {a}%u", i);
        buf_printf(&hmget, " %u", i);
    }
    buf_put_u8(&mget, 0);
    buf_put_u8(&hmget, 0);
    buf_printf(&values, "%s%c", console_ask(&now.redis, (char *)mget.p, 1), 0);
    assert_non_null(strstr((char *)values.p, "x x x"));
    assert_null(strstr((char *)values.p, "nil"));
    check_read(&now.redis, (char *)mget.p, (char *)values.p, 3);
    check_read(&now.redis, (char *)hmget.p, (char *)values.p, 4);
    buf_deinit(&mget);
    buf_deinit(&hmget);
    buf_deinit(&values);
}

static void check_reads_in_flight(const char *condition, const char *expected)
{
    unsigned in_flight = 0;
    make_cold();
    delays_of(now.sql, "SELECT n FROM big WHERE id = 1", "1");
    for (unsigned i = 0; i < CLIENTS; i++) {
        char request[200];
        snprintf(request, sizeof request, "SELECT sum(n) FROM big, (SELECT %u AS i) c WHERE %s", i + 1, condition);
        console_send(&now.sql[i], request, 1);
    }
    for (unsigned i = 0; i < CLIENTS; i++) assert_string_equal(answer_of(&now.sql[i]), expected);
    for (unsigned i = 0; i < NODES; i++) in_flight += now.caches[i].in_flight_max;
    printf("%u reads in flight: %s\n", in_flight, condition);
    assert_true(in_flight >= CLIENTS);
}

static void test_each_client_has_a_read_in_flight(void **state)
{
    check_reads_in_flight("id = i * 1000", "1");
    check_reads_in_flight("kind = i * 30", "100");
    check_reads_in_flight("id BETWEEN i * 1000 AND i * 1000 + 99", "100");
}

/* ---- writes ---- */

static bool is_reading(void)
{
    for (unsigned i = 0; i < NODES; i++)
        if (now.caches[i].in_flight != 0) return true;
    return false;
}

/* Only the time in which a disk reads counts here. */
static void check_statement(const char *statement, const char *expected, uint64_t delays_max)
{
    enum { STEPS_PER_DELAY = 10 };
    uint64_t steps = 0;
    make_cold();
    delays_of(now.sql, "SELECT n FROM big WHERE id = 1; BEGIN", "BEGIN");
    console_send(now.sql, statement, 1);
    for (unsigned i = 0; i < 1000 * STEPS_PER_DELAY && !now.sql->answered; i++) {
        world_run(now.rig.w, DELAY_NS / STEPS_PER_DELAY);
        steps += is_reading();
    }
    assert_string_equal(answer_of(now.sql), expected);
    delays_of(now.sql, "ROLLBACK", "ROLLBACK");
    printf("%d delays for %d reads: %.70s\n", (int)(steps / STEPS_PER_DELAY), (int)disk_reads(), statement);
    assert_true(disk_reads() >= 90); /* few of the rows share a block */
    assert_in_range(steps / STEPS_PER_DELAY, 1, delays_max);
}

#define HUNDRED "generate_series(200, 20000, 200) i"

static void test_upserts_fetch_together(void **state)
{
    check_statement("INSERT INTO big SELECT i FROM " HUNDRED " ON CONFLICT (id) DO UPDATE SET n = 2", "INSERT 0 100",
                    6);
    check_statement("INSERT INTO big SELECT i FROM " HUNDRED " ON CONFLICT DO NOTHING", "INSERT 0 0", 6);
    check_statement("INSERT INTO names SELECT -i, i FROM " HUNDRED " ON CONFLICT (name) DO UPDATE SET big = NULL",
                    "INSERT 0 100", 6);
}

static void test_joined_writes_fetch_together(void **state)
{
    check_statement("UPDATE big SET n = 2 FROM " HUNDRED " WHERE id = i", "UPDATE 100", 6);
    check_statement("DELETE FROM big USING " HUNDRED " WHERE id = i", "DELETE 100", 6);
    check_statement("MERGE INTO big USING " HUNDRED " ON id = i WHEN MATCHED THEN UPDATE SET n = 2 "
                    "WHEN NOT MATCHED THEN INSERT VALUES (i)",
                    "MERGE 100", 6);
    check_statement("SELECT sum((SELECT n FROM big WHERE id = i)) FROM " HUNDRED, "100", 6);
}

static void test_foreign_keys_fetch_together(void **state)
{
    delays_of(
        now.sql,
        "CREATE TABLE child (id int PRIMARY KEY, name int REFERENCES names ON DELETE CASCADE); CREATE INDEX ON child (name);"
        "INSERT INTO child SELECT i, i FROM generate_series(20, 20000, 20) i; ANALYZE child",
        "ANALYZE");
    check_statement("INSERT INTO child SELECT -i, i FROM " HUNDRED, "INSERT 0 100", 6);
    check_statement("SELECT count(*) FROM child WHERE name = ANY (ARRAY(SELECT i FROM " HUNDRED "))", "100", 6);
    /* 100 parents, and as many children. */
    check_statement("DELETE FROM names WHERE id = ANY (ARRAY(SELECT i FROM " HUNDRED "))", "DELETE 100", 12);
}

static bool all_have_applied(void)
{
    struct replica *r;
    for (size_t at = 0; host_each_replica(host_of(&now.rig, 0), &at, &r);)
        for (unsigned i = 0; i < NODES; i++) {
            const struct replica *other = host_replica(host_of(&now.rig, i), r->partition_id);
            if (other != NULL && (other->applied + 2 < r->loss.log_end || other->counters.transactions != 0))
                return false;
        }
    return true;
}

/* Small writes go on until every replica has applied all of the large one. */
static void check_small_writes_beside(const char *statement, const char *expected, uint64_t delays_max)
{
    uint64_t longest = 0;
    make_cold();
    uint64_t began = world_now_ns(now.rig.w);
    console_send(now.sql, statement, 1);
    while ((!now.sql->answered || !all_have_applied()) && delays_since(began) < 100000) {
        uint64_t delays = delays_of(&now.sql[1], "UPDATE small SET n = n + 1 WHERE id = 1", "UPDATE 1");
        longest = MAX(longest, delays);
        world_run(now.rig.w, 5 * DELAY_NS);
    }
    printf("%d delays for %d reads; a small write waits %d: %.60s\n", (int)delays_since(began), (int)disk_reads(),
           (int)longest, statement);
    assert_string_equal(answer_of(now.sql), expected);
    assert_in_range(longest, 0, WRITE_DELAYS_MAX);
    assert_in_range(delays_since(began), 1, delays_max);
}

static void test_small_writes_pass_a_large_delete(void **state)
{
    check_small_writes_beside("DELETE FROM big WHERE id % 10 = 3", "DELETE 11000", 3000);
}

static void test_small_writes_pass_a_large_update(void **state)
{
    check_small_writes_beside("UPDATE big SET n = 2 WHERE id = ANY (ARRAY(SELECT generate_series(5, 110000, 10)))",
                              "UPDATE 11000", 1500);
}

static void test_small_writes_pass_a_commit_of_few_pieces(void **state)
{
    check_small_writes_beside("UPDATE big SET n = 2 WHERE id % 40 = 6", "UPDATE 2750", 3000);
}

static void test_small_writes_pass_checks_of_keys(void **state)
{
    delays_of(now.sql, "ALTER TABLE names ADD FOREIGN KEY (big) REFERENCES big", "ALTER TABLE");
    check_small_writes_beside("INSERT INTO names SELECT -n, -n, n * 10 FROM generate_series(1, 11000) n",
                              "INSERT 0 11000", 1500);
    check_small_writes_beside("INSERT INTO names SELECT -20000 - n, n * 10 FROM generate_series(1, 2000) n",
                              "ERROR 23505 duplicate key value violates unique constraint \"names_name_key\"", 200);
}

static uint64_t fetches(void)
{
    struct rows_stats stats;
    uint64_t sum = 0;
    for (unsigned i = 0; i < NODES; i++) {
        rows_stats(host_of(&now.rig, i)->rows, &stats);
        sum += stats.fetches;
    }
    return sum;
}

/* One by one, each replica would fetch each row. */
static void test_a_large_commit_reads_neighbours_by_ranges(void **state)
{
    delays_of(now.sql, "BEGIN; UPDATE big SET n = n WHERE id <= 20000", "UPDATE 18000");
    make_cold();
    uint64_t before = fetches();
    delays_of(now.sql, "COMMIT", "COMMIT");
    for (unsigned i = 0; i < 1000 && !all_have_applied(); i++) world_run(now.rig.w, 50 * DELAY_NS);
    printf("%d fetches for %d reads in a commit of 18,000 neighbours\n", (int)(fetches() - before), (int)disk_reads());
    assert_true(all_have_applied());
    assert_in_range(fetches() - before, 1, 18000 / 2);
}

/* The history shows that the locked rows are unchanged. They are needed only to be written, which is after the answer. */
static void test_a_large_commit_is_prepared_without_its_rows(void **state)
{
    delays_of(now.sql, "CREATE TABLE young (id int PRIMARY KEY)", "CREATE TABLE");
    delays_of(now.sql, "INSERT INTO young SELECT generate_series(1, 50000)", "INSERT 0 50000");
    delays_of(now.sql, "BEGIN; DELETE FROM young WHERE id % 5 = 0", "DELETE 10000");
    make_cold();
    delays_of(now.sql, "COMMIT", "COMMIT");
    printf("%d reads to commit 10,000 scattered rows\n", (int)disk_reads());
    assert_in_range(disk_reads(), 0, 10000 / 10);
    for (unsigned i = 0; i < 1000 && !all_have_applied(); i++) world_run(now.rig.w, 50 * DELAY_NS);
}

static uint64_t disk_reads_of_followers(void)
{
    uint64_t most = 0;
    for (unsigned i = 0; i < NODES; i++) most = MAX(most, now.caches[i].reads);
    return disk_reads() - most;
}

/* Several entries are in flight, and one follower gets them late. So most old rows have to wait for the entry that they are as of. */
static void test_followers_apply_commits_without_reading(void **state)
{
    enum { ROUNDS = 10, ROWS = ROUNDS * CLIENTS };
    make_cold();
    for (unsigned round = 0; round <= ROUNDS; round++) {
        for (unsigned i = 0; round == 1 && i < NODES; i++) now.caches[i].reads = 0; /* the first reads the schema too */
        for (unsigned i = 0; i < CLIENTS; i++) {
            char request[100];
            snprintf(request, sizeof request, "UPDATE big SET n = n %c 1 WHERE id = %u", i % 2 == 0 ? '+' : '-',
                     250 * (round * CLIENTS + i) + 7);
            console_send(&now.sql[i], request, 1);
        }
        for (unsigned i = 0; i < CLIENTS; i++) assert_string_equal(answer_of(&now.sql[i]), "UPDATE 1");
    }
    world_run(now.rig.w, 10 * DELAY_NS);
    printf("%d reads for %d rows, %d by followers\n", (int)disk_reads(), ROWS, (int)disk_reads_of_followers());
    assert_true(disk_reads() >= ROWS);
    /* Without old rows they would read 2 * ROWS. A follower that is already past their entry still reads. */
    assert_in_range(disk_reads_of_followers(), 0, ROWS / 5);
}

/* Meanwhile reads are quick, so that nothing else holds a step up. */
static void set_compactions_behind(bool behind)
{
    for (unsigned i = 0; i < NODES; i++) engine_twin_set_behind(host_of(&now.rig, i)->engine, behind);
    now.read_ns = behind ? NS_PER_US : DELAY_NS;
}

static uint64_t steps_applied(void)
{
    uint64_t steps = 0;
    for (unsigned i = 0; i < NODES; i++) steps += host_of(&now.rig, i)->stats.applied_off;
    return steps;
}

/* Only the leader goes on, by a step a second. */
static void test_a_large_commit_waits_for_compactions(void **state)
{
    set_compactions_behind(true);
    delays_of(now.sql, "DELETE FROM young WHERE id % 5 = 1", "DELETE 10000");
    world_run(now.rig.w, NS_PER_S / 2);
    uint64_t before = steps_applied();
    world_run(now.rig.w, 4 * NS_PER_S);
    uint64_t steps = steps_applied() - before;
    uint64_t write_delays = delays_of(&now.sql[1], "UPDATE small SET n = n + 1 WHERE id = 1", "UPDATE 1");
    delays_of(now.sql, "SELECT count(*) FROM young", "30000");
    set_compactions_behind(false);
    for (unsigned i = 0; i < 1000 && !all_have_applied(); i++) world_run(now.rig.w, 50 * DELAY_NS);
    printf("%d steps in four seconds, of %d\n", (int)steps, (int)(steps_applied() - before));
    assert_in_range(steps, 3, 4);
    assert_true(steps_applied() - before > 4 * NODES);
    assert_in_range(write_delays, 0, WRITE_DELAYS_MAX);
    assert_true(all_have_applied());
}

/* The APPEND is committed, and each replica waits for the old value. */
static void test_a_cold_read_passes_an_entry_that_waits(void **state)
{
    static struct console writer;
    console_init(&writer, now.rig.w, "10.9.1.1", sim_cluster_addresses(now.rig.c)[0]);
    world_run(now.rig.w, NS_PER_MS);
    delays_of(&writer, "SET {a}written x", "OK");
    make_cold();
    now.read_ns = 100 * DELAY_NS;
    console_send(&writer, "APPEND {a}written x", 1);
    world_run(now.rig.w, 10 * DELAY_NS);
    now.read_ns = DELAY_NS;
    assert_in_range(delays_of(&now.redis, "GET {a}100", "x"), 1, 3);
    assert_false(writer.answered);
    assert_string_equal(answer_of(&writer), "2");
}

static uint64_t entries_applied(unsigned node)
{
    struct replica *r;
    uint64_t sum = 0;
    for (size_t at = 0; host_each_replica(host_of(&now.rig, node), &at, &r);) sum += r->applied;
    return sum;
}

static bool has_opened_its_store(const struct sim_server *s)
{
    return s->node != NULL && s->node->shards[0].hosts != NULL && s->node->shards[0].hosts[0] != NULL;
}

/* The entries since the last flush are applied again, and each needs an index entry that is on the disk. */
static void test_a_restarted_replica_fetches_for_many_entries_at_once(void **state)
{
    enum { NODE = NODES - 1, UPDATES = 500 };
    struct sim_server *s = &now.rig.c->servers[NODE];
    struct twin_cache *cache = &now.caches[NODE];
    make_cold();
    for (unsigned i = 0; i < UPDATES; i++) {
        char request[100];
        snprintf(request, sizeof request, "UPDATE big SET n = n + 1, kind = 2000 WHERE id = %u", 190 * i + 1);
        delays_of(now.sql, request, "UPDATE 1");
    }
    uint64_t applied = entries_applied(NODE), reading_ns = 0;
    twin_cache_clear(cache);
    server_crash(s, SIM_KILL);
    *cache = (struct twin_cache){BLOCK_ROWS, CACHE_BLOCKS, wait_for_disk, now.rig.w};
    server_restart_later(s, NS_PER_MS);
    for (unsigned i = 0; i < 100000 && !has_opened_its_store(s); i++) world_run(now.rig.w, 20 * NS_PER_US);
    engine_twin_set_cache(host_of(&now.rig, NODE)->engine, cache);
    for (unsigned i = 0; i < 50000 && entries_applied(NODE) < applied; i++) {
        world_run(now.rig.w, DELAY_NS / 4);
        reading_ns += cache->in_flight != 0 ? DELAY_NS / 4 : 0;
    }
    printf("%d delays for %d reads after a restart\n", (int)(reading_ns / DELAY_NS), (int)cache->reads);
    assert_true(entries_applied(NODE) >= applied && cache->reads >= UPDATES * 9 / 10);
    assert_in_range(reading_ns / DELAY_NS, 1, UPDATES / 5);
}

static void test_the_replicas_agree(void **state)
{
    delays_of(now.sql, "SELECT count(*) || ' ' || sum(n) FROM big", "99000 113250");
    world_run(now.rig.w, 2 * NS_PER_S);
    assert_true(sim_cluster_agrees(now.rig.c, stdout));
    assert_null(sim_cluster_finding(now.rig.c));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rows_are_fetched_together),
        cmocka_unit_test(test_the_rows_of_an_index_are_fetched_together),
        cmocka_unit_test(test_a_range_is_read_ahead),
        cmocka_unit_test(test_ranges_are_fetched_together),
        cmocka_unit_test(test_rows_are_locked_together),
        cmocka_unit_test(test_keys_and_fields_are_fetched_together),
        cmocka_unit_test(test_each_client_has_a_read_in_flight),
        cmocka_unit_test(test_upserts_fetch_together),
        cmocka_unit_test(test_joined_writes_fetch_together),
        cmocka_unit_test(test_foreign_keys_fetch_together),
        cmocka_unit_test(test_small_writes_pass_a_large_delete),
        cmocka_unit_test(test_small_writes_pass_a_large_update),
        cmocka_unit_test(test_small_writes_pass_a_commit_of_few_pieces),
        cmocka_unit_test(test_small_writes_pass_checks_of_keys),
        cmocka_unit_test(test_a_large_commit_reads_neighbours_by_ranges),
        cmocka_unit_test(test_a_large_commit_is_prepared_without_its_rows),
        cmocka_unit_test(test_followers_apply_commits_without_reading),
        cmocka_unit_test(test_a_large_commit_waits_for_compactions),
        cmocka_unit_test(test_a_cold_read_passes_an_entry_that_waits),
        cmocka_unit_test(test_a_restarted_replica_fetches_for_many_entries_at_once),
        cmocka_unit_test(test_the_replicas_agree),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
