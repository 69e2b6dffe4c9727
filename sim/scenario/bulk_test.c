/* bulk_test.c - bulk runs under faults: a load, a rewrite or an index build shows all of its rows or none, also at an old snapshot,
 * and what failed is freed. `bulk_test FIRST LAST [BUG]` runs those seeds instead.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/tier_test_util.h"
#include "replica/serve/disk_view.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"
#include "sim/world/world_internal.h"

#define F(name) (1u << FAULT_##name)
enum { SEEDS = 3, HUNT_SEEDS = 8 };
enum { INGESTED_BYTES_MIN = 4096 }; /* so that most runs become table files */
enum client_role { ROLE_LOADER, ROLE_AUDITOR, ROLE_WRITER, ROLES };
enum phase { PHASE_SCHEMA, PHASE_WORK, PHASE_AUDIT, PHASE_DROP, PHASE_OVER };

static const uint32_t faults = F(KILL) | F(POWER) | F(POWER_ALL) | F(CUT_BOTH) | F(CUT_ONE_WAY) | F(ISOLATE) |
                               F(RESET) | F(PAUSE) | F(CLOCK_JUMP) | F(DISK_SLOW) | F(DISK_STALL) | F(STOP) |
                               F(ADD_NODE) | F(DRAIN) | F(FRAME_DROP) | F(FRAME_REPEAT) | F(FRAME_DELAY) | F(SPLIT) |
                               F(MERGE);

/* Small runs, and a sort that merges in several passes. */
#define SETTINGS "SET cairn.bulk_threshold = 0; SET cairn.statement_memory = '%s';"
#define COLUMNS  "(id int PRIMARY KEY, load int NOT NULL, name int UNIQUE, amount int NOT NULL, filler text)"
#define INSERT                                                                                              \
    "INSERT INTO t SELECT %s, %d, g * 5 %% 1201, 0, rpad('x', CASE g WHEN 7 THEN 70000 ELSE 100 END, 'x') " \
    "FROM generate_series(0, 1200) g;"

/* The table has 1,201 rows. That is a prime, so multiples permute their keys. */
static const char *const orders[] = {"g", "g * 77 % 1201", "CASE g WHEN 5 THEN 1200 WHEN 1200 THEN 5 ELSE g END",
                                     "(g + 600) % 1201"};

/* Returns a row for each rule that is broken. */
#define AUDIT                                                                                                     \
    "SELECT 'rows are missing, or of two loads' FROM t HAVING count(*) NOT IN (0, 1201) OR sum(id) <> 720600 OR " \
    "  min(load) <> max(load) OR sum(amount) <> 0 OR sum(length(filler)) <> 190000;"                              \
    "SELECT 'a load that failed has left rows' FROM t WHERE load + 0 < 0 LIMIT 1;"                                \
    "SELECT 'an index differs' WHERE (SELECT count(*) FROM t WHERE name >= 0) <> (SELECT count(*) FROM t WHERE name + 0 >= 0);"

static struct scenario {
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[ROLES];
    bool partitioned, resting;
    bool routed;              /* the table has PARTITION BY */
    bool many_runs;           /* the load has more runs than may be in flight */
    struct world *slow_world; /* set while its stores' workers are kept busy */
    enum phase phase;
    unsigned succeeded[ROLES], loads, aimed_kills;
    char finding[400];
} now;

#define FIND(...) (now.finding[0] == 0 ? (void)snprintf(now.finding, sizeof now.finding, __VA_ARGS__) : (void)0)

static void choose_load(struct buf *text)
{
    const char *order = orders[rng_below(&now.rng, ARRAY_COUNT(orders))];
    int load = (int)++now.loads;
    if (now.many_runs) { /* the pause lets the new partition's leader settle */
        buf_printf(text, SETTINGS "SELECT FROM pg_sleep(10) s WHERE s::text <> '';", "512kB");
        buf_printf(text, "INSERT INTO t SELECT g, 1, g, 0, md5(g::text) FROM generate_series(1, 8000) g");
        return;
    }
    buf_printf(text, SETTINGS, rng_chance(&now.rng, 2) ? "2MB" : "512kB");
    switch (now.succeeded[ROLE_LOADER] == 0 ? 0 : rng_below(&now.rng, 9)) {
    case 1: buf_printf(text, "TRUNCATE t; COMMIT;" INSERT, order, load); break;
    case 2: buf_printf(text, "BEGIN; TRUNCATE t;" INSERT "ROLLBACK", order, -load); break;
    case 3:
        buf_printf(text, "BEGIN; TRUNCATE t; SAVEPOINT s;" INSERT "ROLLBACK TO s;" INSERT "COMMIT", order, -load, order,
                   load);
        break;
    case 4: buf_printf(text, "TRUNCATE t;" INSERT "SELECT 'a duplicate was accepted'", "g % 1200", -load); break;
    case 5: buf_printf(text, "ALTER TABLE t ALTER amount TYPE int USING amount + 0"); break;
    case 6: /* as in PostgreSQL, that of a parent can't follow the settings in one query */
        buf_printf(text, "%s", now.routed ? "REINDEX TABLE low; REINDEX TABLE high" : "REINDEX TABLE t");
        break;
    default: buf_printf(text, "BEGIN; TRUNCATE t;" INSERT AUDIT "COMMIT", order, load);
    }
}

static void choose(struct pg_client *client)
{
    struct buf text = {0};
    enum client_role role = (enum client_role)(client - now.clients);
    if (now.phase == PHASE_SCHEMA && now.routed)
        buf_printf(
            &text,
            "CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, load int NOT NULL, name int, amount int NOT NULL, filler text) PARTITION BY RANGE (id);"
            "CREATE TABLE IF NOT EXISTS low PARTITION OF t FOR VALUES FROM (0) TO (600)%s;"
            "CREATE TABLE IF NOT EXISTS high PARTITION OF t DEFAULT; CREATE INDEX IF NOT EXISTS names ON t (name)",
            now.partitioned ? " WITH (partitions = 2)" : "");
    else if (now.phase == PHASE_SCHEMA)
        buf_printf(&text, "CREATE TABLE IF NOT EXISTS t " COLUMNS "%s",
                   now.partitioned ? " WITH (partitions = 2)" : "");
    else if (now.phase == PHASE_DROP) buf_printf(&text, "DROP TABLE IF EXISTS t");
    else if (role == ROLE_LOADER) choose_load(&text);
    else if (role == ROLE_WRITER)
        buf_printf(&text, "UPDATE t SET amount = amount + CASE WHEN id < 600 THEN 1 ELSE -1 END WHERE id IN (%d, %d)",
                   (int)rng_below(&now.rng, 600), 600 + (int)rng_below(&now.rng, 600));
    else
        buf_printf(&text,
                   "SET enable_seqscan = off; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t WHERE id = -1;"
                   "SELECT FROM pg_sleep(1) s WHERE s::text <> '';" AUDIT
                   "SELECT problem FROM cairn.check_table('t'); COMMIT");
    snprintf(client->request, sizeof client->request, "%.*s", (int)text.n, (const char *)text.p);
    buf_deinit(&text);
}

static bool is_wanted(struct pg_client *client)
{
    if (now.resting || now.phase == PHASE_OVER) return false;
    if (now.phase == PHASE_WORK) return true;
    return client == &now.clients[now.phase == PHASE_AUDIT ? ROLE_AUDITOR : ROLE_LOADER];
}

static void on_row(struct pg_client *client, struct bytes value)
{
    FIND("%.*s, after: %.200s", (int)MIN(value.n, 100), (const char *)value.p, client->request);
}

static void on_error(struct pg_client *client, const char *sqlstate, const char *message)
{
    static const char *const expected[] = {"40", "57P", "53", "72000"};
    /* A load whose outcome was unknown to its client may have filled the table that the next one has truncated. */
    if (strcmp(sqlstate, "23505") == 0 &&
        (strstr(client->request, "1200,") || strstr(client->request, "COMMIT;INSERT")))
        return;
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++)
        if (strncmp(sqlstate, expected[i], strlen(expected[i])) == 0) return;
    if (now.phase < PHASE_DROP) FIND("%s %.100s, after: %.200s", sqlstate, message, client->request);
}

static void on_succeeded(struct pg_client *client)
{
    if (strncmp(client->request, "CREATE", 6) == 0) now.phase = PHASE_WORK;
    else if (strncmp(client->request, "DROP", 4) == 0) now.phase = PHASE_OVER;
    else now.succeeded[client - now.clients]++;
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < ROLES; i++) {
        now.clients[i] = (struct pg_client){now.cluster, &now.rng, 1500,     is_wanted,
                                            choose,      on_row,   on_error, on_succeeded};
        pg_client_start(&now.clients[i], loops[0]);
    }
}

struct heads {
    int64_t all, of_tables; /* the latter without the database's own rows */
};

static bool count_row(void *ctx, struct bytes row, struct bytes value)
{
    struct heads *heads = ctx;
    struct row_parts parts;
    ASSERT(row_parse(row, &parts));
    heads->all++;
    heads->of_tables += parts.at.n > 4 && get_be32(parts.at.unit) > UINT8_MAX;
    return true;
}

/* Returns the most rows and index entries that a node has. With `compare`, each replica's count must equal its rows. */
static int64_t count_keys(struct world *world, bool compare)
{
    int64_t most = 0;
    for (struct sim_server *server = now.cluster->servers; server < now.cluster->servers + now.cluster->count;
         server++) {
        if (server->node == NULL || !server->ready) continue;
        struct host *h = server->node->shards[0].hosts[0];
        struct replica *r;
        int64_t all = 0;
        world_enter(server->machine);
        for (size_t i = 0; host_each_replica(h, &i, &r);) {
            if (!place_ordered(r->by) || r->applied == 0 || r->shape.into != 0) continue;
            struct disk_view disk = {.engine = h->engine};
            struct buf lo = {0}, hi = {0};
            struct heads heads = {0};
            row_range_of_space(&lo, &hi, r->table, &r->lo, &r->hi, SPACE_HEAD);
            ASSERT(disk_view_scan(&disk, buf_view(&lo), buf_view(&hi), false, count_row, &heads) == ST_OK);
            all += heads.of_tables;
            bool at_rest = !r->running_off && !r->installing && !rows_dirty(h->rows);
            if (compare && at_rest && heads.all != r->counters.keys)
                FIND("partition %" PRIu64 " has %" PRId64 " keys and counts %" PRId64, r->partition_id, heads.all,
                     r->counters.keys);
            buf_deinit(&lo);
            buf_deinit(&hi);
        }
        world_leave(world);
        most = MAX(most, all);
    }
    return most;
}

/* A replica that replays its log has rows that it does not count yet, so they all catch up first. */
static void compare_counts(struct world *world)
{
    char why[200];
    now.resting = true;
    for (int i = 0; i < 300 && !sim_cluster_whole(now.cluster, why, sizeof why); i++) world_run(world, NS_PER_S);
    world_run(world, 3 * NS_PER_S);
    count_keys(world, true);
    now.resting = false;
}

/* Is a run's file on its disk, but not the index of the run's entry? */
static bool would_replay_run(const struct sim_server *server)
{
    struct replica *r;
    if (server->node == NULL || !server->ready) return false;
    for (size_t i = 0; host_each_replica(server->node->shards[0].hosts[0], &i, &r);)
        if (r->queues != NULL && r->queues->ingested_index > r->durable_applied) return true;
    return false;
}

/* Runs for a second. With `aim`, it kills a node as soon as that would replay a run, which few faults at random do. */
static void run_a_second(struct world *world, bool aim)
{
    struct sim_server *victim = &now.cluster->servers[rng_below(&now.rng, now.cluster->count)];
    for (int i = 0; i < 1000; i++) {
        world_run(world, NS_PER_MS);
        if (!aim || !would_replay_run(victim)) continue;
        server_crash(victim, SIM_KILL);
        server_restart_later(victim, 100 * NS_PER_MS);
        now.aimed_kills++;
        aim = false;
    }
}

static void check_after_faults(struct world *world)
{
    unsigned audits = now.succeeded[ROLE_AUDITOR];
    sim_cluster_heal(now.cluster);
    now.phase = PHASE_AUDIT;
    for (int i = 0; i < 120 && now.succeeded[ROLE_AUDITOR] < audits + 3; i++) world_run(world, NS_PER_S);
    if (now.succeeded[ROLE_AUDITOR] < audits + 3) FIND("no answer after the faults");
    compare_counts(world);
    now.phase = PHASE_DROP;
    for (int i = 0; i < 400 && now.finding[0] == 0 && (now.phase != PHASE_OVER || count_keys(world, false) != 0); i++)
        world_run(world, NS_PER_S);
    world_run(world, 3 * NS_PER_S);
    int64_t left = count_keys(world, true);
    if (left != 0) FIND("%" PRId64 " keys are never freed", left);
    if (sim_cluster_finding(now.cluster) != NULL) FIND("%s", sim_cluster_finding(now.cluster));
}

static bool run_seed(uint64_t seed)
{
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {
        .nodes = 3,
        .shards = 1,
        .partitions = 1,
        .fault_every_ns = 3 * NS_PER_S,
        .faults = faults,
        .small_limits = seed % 4 == 3,
        .without_undo = true, /* it checks that truncated and dropped tables are freed */
        .split_keys = seed % 3 != 0 ? 1000 : 0,
        .merge_after_ns = 5 * NS_PER_S};
    now = (struct scenario){
        .cluster = sim_cluster_new(world, &options), .partitioned = seed % 2 == 0, .routed = seed % 5 == 3};
    now.cluster->base.limits.put_bytes_per_turn = INGESTED_BYTES_MIN;
    rng_init(&now.rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    for (int i = 0; i < 60 && now.succeeded[ROLE_LOADER] == 0; i++) run_a_second(world, now.aimed_kills == 0);
    if (now.aimed_kills == 0) FIND("no run was ingested");
    compare_counts(world); /* before a snapshot can repair them */
    sim_cluster_disturb(now.cluster, true);
    for (int i = 0; i < 25 && now.finding[0] == 0; i++) run_a_second(world, rng_chance(&now.rng, 5));
    if (now.succeeded[ROLE_LOADER] == 0) FIND("no load has succeeded");
    if (now.finding[0] == 0) check_after_faults(world);
    printf("seed %" PRIu64 ": %u of %u loads, %u audits, %u writes, %u aimed kills: %s\n", seed,
           now.succeeded[ROLE_LOADER], now.loads, now.succeeded[ROLE_AUDITOR], now.succeeded[ROLE_WRITER],
           now.aimed_kills, now.finding[0] != 0 ? now.finding : "good");
    fflush(stdout);
    sim_cluster_free(now.cluster);
    world_free(world);
    return now.finding[0] == 0;
}

static void set_compactions_behind(bool behind)
{
    for (unsigned i = 0; i < now.cluster->count; i++)
        engine_twin_set_behind(now.cluster->servers[i].node->shards[0].hosts[0]->engine, behind);
}

static void count_stuck(void *count, unsigned node, const char *line)
{
    *(unsigned *)count += strstr(line, "partition.stuck") != NULL && strstr(line, "\"compactions\"") != NULL;
}

static struct world *begin_calm_world(uint64_t seed)
{
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {.nodes = 3, .shards = 1, .partitions = 1};
    now = (struct scenario){.cluster = sim_cluster_new(world, &options)};
    now.cluster->base.limits.put_bytes_per_turn = INGESTED_BYTES_MIN;
    rng_init(&now.rng, seed);
    world_run(world, 5 * NS_PER_S);
    return world;
}

static void begin_one_load(struct world *world)
{
    struct sim_node *clients = world_node_new(world, "10.9.0.1");
    world_start(clients, 1, clients_main, NULL);
    for (int i = 0; i < 10000 && now.loads == 0; i++) world_run(world, NS_PER_MS);
    now.resting = true;
    world_enter(clients);
    env_timer_stop(&now.clients[ROLE_LOADER].timer); /* it never loses patience */
    world_leave(world);
}

static bool end_one_load(struct world *world)
{
    bool good = now.loads == 1 && now.succeeded[ROLE_LOADER] == 1;
    sim_cluster_free(now.cluster);
    world_free(world);
    return good;
}

static bool load_outwaits_compaction(uint64_t seed)
{
    struct world *world = begin_calm_world(seed);
    now.partitioned = true;
    set_compactions_behind(true);
    begin_one_load(world);
    unsigned reports = 0;
    world_on_diag(world, count_stuck, &reports);
    world_run(world, 90 * NS_PER_S);
    assert_true(reports != 0);
    assert_int_equal(now.succeeded[ROLE_LOADER], 0);
    set_compactions_behind(false);
    world_run(world, 10 * NS_PER_S);
    return end_one_load(world);
}

/* Stands for flushes on a slow disk. A run waits for one of them, which takes longer than a request may. */
struct slow_job {
    struct env_job job;
    struct host *host;
};

static void take_long(struct env_job *job)
{
    if (now.slow_world != NULL) world_block(now.slow_world, 40 * NS_PER_S);
}

static void submit_again(struct env_job *job)
{
    if (now.slow_world != NULL) host_submit(CONTAINER_OF(job, struct slow_job, job)->host, job);
}

static void submit_first(void *job) { submit_again(job); }

static bool load_outwaits_workers(uint64_t seed)
{
    struct world *world = begin_calm_world(seed);
    struct slow_job jobs[3];
    now.many_runs = true;
    begin_one_load(world);
    world_run(world, 9 * NS_PER_S);
    now.slow_world = world;
    for (size_t i = 0; i < ARRAY_COUNT(jobs); i++) {
        jobs[i] = (struct slow_job){{.run = take_long, .done = submit_again},
                                    now.cluster->servers[i].node->shards[0].hosts[0]};
        world_call(jobs[i].host->loop, submit_first, &jobs[i].job);
    }
    world_run(world, 130 * NS_PER_S);
    assert_int_equal(now.succeeded[ROLE_LOADER], 0);
    now.slow_world = NULL;
    world_run(world, 60 * NS_PER_S);
    return end_one_load(world);
}

static void a_long_compaction_fails_no_load(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 4); seed++) assert_true(load_outwaits_compaction(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("waiting_run_times_out", load_outwaits_compaction, 1));
#endif
}

static void a_slow_worker_fails_no_load(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 4); seed++) assert_true(load_outwaits_workers(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("queued_run_times_out", load_outwaits_workers, 1));
#endif
}

static void loads_are_whole_or_absent(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, SEEDS); seed++) assert_true(run_seed(seed));
}

static void planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"run_lost_at_failover", "run_rest_lost_at_split", "run_meets_its_own_rows",
                                       "load_not_recorded_as_garbage", "range_complete_after_ingest"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= HUNT_SEEDS && !caught(bugs[i], run_seed, seed)) seed++;
        if (seed > HUNT_SEEDS) fail_msg("%s was not caught", bugs[i]);
        print_message("%s: caught with seed %" PRIu64 "\n", bugs[i], seed);
    }
#else
    skip();
#endif
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_compaction_fails_no_load), cmocka_unit_test(a_slow_worker_fails_no_load),
        cmocka_unit_test(loads_are_whole_or_absent), cmocka_unit_test(planted_bugs_are_caught)};
    if (argc == 1) return cmocka_run_group_tests(tests, NULL, NULL);
    bool good = true;
    if (argc == 4) mutation_set(argv[--argc]);
    for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[argc - 1], NULL, 10); seed++)
        good = run_seed(seed) && good;
    return good ? 0 : 1;
}
