/* continuous_test.c - continuous views and topologies under faults, while nodes join: a view equals its query over the input of
 * its checkpoint, also while that query is replaced, and a topology loses no record. With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/pg_message.h"
#include "sim/scenario/rig_test_util.h"

#include "model/catalog/catalog.h"

enum { ACCOUNTS = 12, GROUPS = 4, SEEDS = 1, HUNT_SEEDS = 150, FAULTY_SECONDS = 20 };
#define PATIENCE_NS (15 * NS_PER_S)

/* Each change of an account advances the clock, and is logged. A view that shows the clock thereby says which input it
 * stands for. Entry n of the stream has the id n-0. */
#define BALANCES(accounts)                                                                     \
    "SELECT g.name, count(a.id) AS members, sum(a.balance) AS total, min(a.balance) AS least " \
    "FROM groups g FULL JOIN " accounts " a ON a.grp = g.id GROUP BY g.name"
#define COUNTS(condition)                                                                                   \
    "SELECT n % 5 AS k, count(*) AS entries, sum(n), count(DISTINCT n / 7) AS weeks FROM events " condition \
    " GROUP BY 1"
#define DIFFER(a, b) "EXISTS (((" a ") EXCEPT ALL (" b ")) UNION ALL ((" b ") EXCEPT ALL (" a ")))"
#define VIEW_CLOCK   "(SELECT members FROM balances WHERE name = 'clock')"
#define TOLD         "read_topic('counts') AS t (k int, entries bigint, sum bigint, weeks bigint, _weight int)"
#define VIEW_ENTRIES "(SELECT input_rows FROM cairn.continuous_views WHERE name = 'counts')"
#define SPREAD       "continuous, checkpoint_interval = '30 ms', spread_rows = 1"
#define RARELY       "continuous, checkpoint_interval = '700 ms', spread_rows = 1"
#define RICHEST(accounts)                                                                                         \
    "SELECT grp, id, balance FROM (SELECT *, rank() OVER (PARTITION BY grp ORDER BY balance DESC) FROM " accounts \
    " a) r WHERE rank <= 2"
#define RIVALS(accounts)                                                                                     \
    "SELECT a.id, r.id AS rival, total FROM (SELECT sum(balance) AS total FROM " accounts " x) s, " accounts \
    " a LEFT JOIN LATERAL (SELECT id FROM " accounts                                                         \
    " b WHERE twice(b.balance) < a.balance ORDER BY id LIMIT 1) r ON true"
#define JOURNAL "read_topic('journal') AS j (_offset bigint, t bigint)"
#define MET     "read_topic('met') AS m (_offset bigint, n int, t bigint)"
#define FINALS  "read_topic('finals') AS f (last int, entries bigint, _weight int)"
#define ACCOUNTS_AT(clock)                                                 \
    "(SELECT * FROM (SELECT DISTINCT ON (id) * FROM log WHERE t <= " clock \
    " ORDER BY id, t DESC) AS last WHERE grp IS NOT NULL)"

/* clang-format off */
static const char schema[] =
    "CREATE TABLE account (id int PRIMARY KEY, grp int, balance int) WITH (partitioning = 'hash', partitions = 2);"
    "CREATE TABLE log (t bigint PRIMARY KEY, id int, grp int, balance int);"
    "CREATE TABLE groups (id int PRIMARY KEY, name text); INSERT INTO groups VALUES (0, 'a'), (1, 'b'), (2, 'c');"
    "CREATE TABLE clock (t bigint); INSERT INTO clock VALUES (0);"
    "CREATE TABLE sunk (n int);"
    "CREATE VIEW events AS SELECT * FROM read_stream('events') AS s (n int);"
    "CREATE MATERIALIZED VIEW balances WITH (" SPREAD ") AS " BALANCES("account") " UNION ALL SELECT 'clock', t, 0, 0 FROM clock;"
    "CREATE MATERIALIZED VIEW counts WITH (" SPREAD ", topic = 'counts') AS " COUNTS("") ";"
    "CREATE MATERIALIZED VIEW richest WITH (" SPREAD ") AS " RICHEST("account") " UNION ALL SELECT -1, t, 0 FROM clock;"
    "CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN 2 * n;"
    "CREATE MATERIALIZED VIEW rivals WITH (" RARELY ") AS " RIVALS("account") " UNION ALL SELECT -1, 0, t FROM clock;"
    "CREATE MATERIALIZED VIEW journal WITH (" RARELY ", topic = 'journal') AS SELECT id, t FROM log;"
    "CREATE TABLE dial (id int PRIMARY KEY, t bigint); INSERT INTO dial VALUES (0, 0), (1, 0);"
    "CREATE MATERIALIZED VIEW met WITH (" SPREAD ", lookup = dial, store_rows = off, topic = 'met') AS "
        "SELECT n, t FROM events JOIN dial ON id = n % 2;"
    "CREATE MATERIALIZED VIEW finals WITH (" SPREAD ", watermark = '0', emit = final, retention = '1 s', topic = 'finals') AS "
        "SELECT window_end, max(n) AS last, count(DISTINCT n) AS entries "
        "FROM events, tumble(timestamp '1990-01-01' + (n - 1) * interval '1 s', '2 s') GROUP BY 1;"
    "CREATE MATERIALIZED VIEW offsets WITH (" SPREAD ") AS SELECT _offset FROM read_topic('counts') AS t (_offset bigint)";
/* clang-format on */

static const char topology[] =
    "{\"type\": \"topology\", \"topology\": {\"name\": \"copy\", \"stages\": [{\"name\": \"in\", \"stream\": \"events\"},"
    "{\"name\": \"save\", \"input\": \"in\", \"columns\": {\"n\": \"int\"},"
    " \"sql\": \"INSERT INTO sunk SELECT n FROM input RETURNING n\"},"
    "{\"name\": \"out\", \"input\": \"save\", \"stream\": \"copied\"}]}}";

/* clang-format off */
/* Returns a row for each rule that is broken. The snapshot is taken before any stream is read. */
static const char audit[] =
    "BEGIN ISOLATION LEVEL REPEATABLE READ;"
    "SELECT 'the view of tables differs from its query' WHERE "
        DIFFER("SELECT * FROM balances WHERE name IS DISTINCT FROM 'clock'",
               BALANCES(ACCOUNTS_AT(VIEW_CLOCK)))
    " UNION ALL SELECT 'the view of tables differs from its query' WHERE "
        DIFFER("SELECT * FROM richest WHERE grp >= 0", RICHEST(ACCOUNTS_AT("(SELECT id FROM richest WHERE grp < 0)")))
    " UNION ALL SELECT 'the view of tables differs from its query' WHERE "
        DIFFER("SELECT * FROM rivals WHERE id >= 0", "WITH past AS " ACCOUNTS_AT("(SELECT total FROM rivals WHERE id < 0)") RIVALS("past"))
    " UNION ALL SELECT 'the sink has not kept the order of commits' WHERE "
        "EXISTS (SELECT FROM (SELECT t, rank() OVER (ORDER BY min(_offset)) FROM " JOURNAL " GROUP BY t) r WHERE t <> rank)"
    " UNION ALL SELECT 'the view of the stream differs from its query' WHERE "
        DIFFER("TABLE counts", COUNTS("WHERE n <= " VIEW_ENTRIES))
    " UNION ALL SELECT 'the sink has not written each change once' WHERE "
        "EXISTS (SELECT FROM " TOLD " GROUP BY k, entries, _weight HAVING count(*) > 1) OR "
        "EXISTS (SELECT FROM " TOLD " GROUP BY k HAVING sum(_weight) <> 1)"
    " UNION ALL SELECT 'the view has gone back behind its sink' WHERE "
        "(SELECT sum(entries * _weight) FROM " TOLD ") > (SELECT sum(entries) FROM counts)"
    " UNION ALL SELECT 'an event has not met its row once' FROM (SELECT *, lag(t) OVER (ORDER BY n) FROM " MET ") m "
        "HAVING bool_or(n <> _offset + 1 OR t < lag)"
    " UNION ALL SELECT 'the sink has not got each final row once' FROM " FINALS " "
        "HAVING count(*) <> max(last) / 2 OR count(DISTINCT last) <> count(*) OR bool_or(entries <> 2 OR _weight <> 1)"
    " UNION ALL SELECT 'the view of the topic differs from its query' FROM offsets "
        "HAVING count(*) <> max(_offset) + 1 OR count(DISTINCT _offset) <> count(*)"
    " UNION ALL SELECT 'the topology has not written each record to its table once' FROM sunk "
        "HAVING count(*) <> max(n) OR count(DISTINCT n) <> max(n)"
    " UNION ALL SELECT 'the topology has lost a record' WHERE "
        "EXISTS (TABLE sunk EXCEPT SELECT * FROM read_stream('copied') AS s (n int)); COMMIT";

/* All give the same rows. A new WHERE has the view built again, and a new HAVING keeps its groups. */
#define REPLACE(query) "CALL cairn.replace_view('counts', $$" query "$$)"
static const char *const replacements[] = {REPLACE(COUNTS("")), REPLACE(COUNTS("") " HAVING count(*) > 0"),
                                           REPLACE(COUNTS("WHERE n > 0")), REPLACE(COUNTS("WHERE n >= 1"))};

static const char joined_check[] =
    "SELECT 'not yet' FROM cairn.continuous_view_nodes WHERE output_rows > 0 HAVING count(DISTINCT node) < 4";

static const char lag_check[] =
    "SELECT 'behind' WHERE " VIEW_CLOCK " <> (TABLE clock) OR (SELECT id FROM richest WHERE grp < 0) <> (TABLE clock) OR "
    VIEW_ENTRIES " <> (SELECT count(*) FROM events) OR "
    "(SELECT sum(entries * _weight) FROM " TOLD ") IS DISTINCT FROM (SELECT count(*) FROM events) OR "
    "(SELECT total FROM rivals WHERE id < 0) <> (TABLE clock) OR (SELECT count(*) FROM " JOURNAL ") <> (TABLE clock) OR "
    "(SELECT count(*) FROM " MET ") <> (SELECT count(*) FROM events) OR (SELECT count(*) FROM finals) > 1 OR "
    "(SELECT count(*) FROM " FINALS ") <> (SELECT (count(*) - 1) / 2 FROM events) OR "
    "(SELECT count(*) FROM offsets) <> (SELECT count(*) FROM " TOLD ") OR "
    "(SELECT count(*) FROM sunk) <> (SELECT count(*) FROM events)";
/* clang-format on */

enum client_role { ROLE_AUDITOR, ROLE_SUBMITTER, ROLE_PRODUCER, ROLE_WRITER, ROLE_SECOND_WRITER, ROLE_REPLACER, ROLES };
enum phase { PHASE_SCHEMA, PHASE_SUBMISSION, PHASE_WORK, PHASE_HEALED, PHASE_DRAIN, PHASE_LAST_AUDIT, PHASE_DONE };

struct workload;

struct client {
    struct workload *workload;
    enum client_role role;
    struct env_loop *loop;
    struct env_stream *stream;
    struct env_timer timer; /* for the next request, or for the answer to this one */
    uint8_t input[4096];
    size_t input_bytes;
    bool waiting, failed, got_rows;
    const char *asked; /* NULL: the connection is starting */
    uint64_t succeeded;
};

struct workload {
    struct sim_cluster *cluster;
    struct rng rng;
    struct client clients[ROLES];
    enum phase phase;
    char finding[600];
};

static void find(struct workload *workload, const char *what, int length)
{
    if (workload->finding[0] == 0) snprintf(workload->finding, sizeof workload->finding, "%.*s", length, what);
}

static void send_request(struct client *client, struct buf *bytes)
{
    env_stream_write(client->stream, buf_view(bytes));
    buf_deinit(bytes);
    client->waiting = true;
    client->failed = client->got_rows = false;
    env_timer_start(&client->timer, PATIENCE_NS);
}

static void rest(struct client *client)
{
    uint64_t longest_ms = client->role == ROLE_AUDITOR ? 600 : 120;
    if (client->role == ROLE_REPLACER)
        longest_ms = client->succeeded % 2 == 0 ? 4000 : 2; /* it audits each swap at once */
    client->waiting = false;
    client->asked = NULL;
    env_timer_start(&client->timer, rng_between(&client->workload->rng, 1, longest_ms) * NS_PER_MS);
}

static void disconnect(struct client *client)
{
    env_stream_close(client->stream);
    client->stream = NULL;
    client->input_bytes = 0;
    rest(client);
}

/* ---- answers ---- */

/* Conflicts, and a cluster that can't answer, are expected. */
static bool is_expected(const char *sqlstate)
{
    return strncmp(sqlstate, "40", 2) == 0 || strncmp(sqlstate, "57P", 3) == 0 || strncmp(sqlstate, "53", 2) == 0 ||
           strcmp(sqlstate, "72000") == 0;
}

/* Returns false if the connection is to be dropped, which also ends a failed transaction. */
static bool take_message(struct client *client, const struct pg_message *message)
{
    struct workload *workload = client->workload;
    client->got_rows = client->got_rows || message->type == 'D';
    if (message->type == 'D' && client->asked == audit)
        find(workload, (const char *)message->body.p + 6, (int)message->body.n - 6);
    if (message->type == 'E') {
        client->failed = true;
        if (!is_expected(pg_error_field(message->body, 'C'))) find(workload, pg_error_field(message->body, 'M'), 400);
    }
    if (message->type != 'Z') return true;
    if (client->asked != NULL && !client->failed) {
        client->succeeded++;
        if (client->asked == schema) workload->phase = PHASE_SUBMISSION;
        if (client->asked == joined_check && !client->got_rows) workload->phase = PHASE_DRAIN;
        if (client->asked == lag_check && !client->got_rows) workload->phase = PHASE_LAST_AUDIT;
        if (client->asked == audit && client->role == ROLE_AUDITOR && workload->phase == PHASE_LAST_AUDIT)
            workload->phase = PHASE_DONE;
    }
    rest(client);
    return message->body.p[0] == 'I';
}

/* An entry that is refused for its id was added by an earlier attempt. */
static void take_reply(struct client *client)
{
    const char *text = (const char *)client->input;
    const char *end = strstr(text, "\r\n");
    if (end == NULL || (text[0] == '$' && strstr(end + 2, "\r\n") == NULL)) return;
    if (client->role == ROLE_SUBMITTER) {
        if (strncmp(text, "HTTP/1.1 200", 12) != 0) find(client->workload, text, 400);
        client->workload->phase = PHASE_WORK;
        disconnect(client);
        return;
    }
    client->succeeded += text[0] == '$' || strstr(text, "equal or smaller") != NULL;
    client->input_bytes = 0;
    rest(client);
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct client *client = ctx;
    ASSERT(client->input_bytes + data.n < sizeof client->input);
    memcpy(client->input + client->input_bytes, data.p, data.n);
    client->input_bytes += data.n;
    client->input[client->input_bytes] = 0;
    if (client->role == ROLE_SUBMITTER || client->role == ROLE_PRODUCER) {
        take_reply(client);
        return;
    }
    struct pg_message message;
    while (pg_message_parse(bytes_of(client->input, client->input_bytes), true, &message) == PG_FRAME_WHOLE) {
        if (!take_message(client, &message)) {
            disconnect(client);
            return;
        }
        client->input_bytes -= message.size;
        memmove(client->input, client->input + message.size, client->input_bytes);
    }
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) { disconnect(ctx); }

static void on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    if (st != ST_OK) disconnect(ctx);
}

/* ---- requests ---- */

static void put_write(struct rng *rng, struct buf *out)
{
    int id = (int)rng_below(rng, ACCOUNTS), group = (int)rng_below(rng, GROUPS), balance = (int)rng_below(rng, 50);
    char text[400];
    if (rng_chance(rng, 4))
        snprintf(
            text, sizeof text,
            "UPDATE clock SET t = t + 1; DELETE FROM account WHERE id = %d; INSERT INTO log SELECT t, %d FROM clock; "
            "UPDATE dial SET t = t + 1",
            id, id);
    else
        snprintf(text, sizeof text,
                 "UPDATE clock SET t = t + 1; INSERT INTO account VALUES (%d, %d, %d) ON CONFLICT (id) DO UPDATE SET "
                 "grp = excluded.grp, balance = excluded.balance; INSERT INTO log SELECT t, %d, %d, %d FROM clock",
                 id, group, balance, id, group, balance);
    pg_message_put(out, 'Q', bytes_of(text, strlen(text) + 1));
}

static void put_request(struct client *client, const char *address, struct buf *out)
{
    struct workload *workload = client->workload;
    int number = (int)client->succeeded + 1;
    client->asked = "";
    if (client->role == ROLE_AUDITOR) {
        client->asked = workload->phase == PHASE_SCHEMA ? schema : workload->phase == PHASE_DRAIN ? lag_check : audit;
        if (workload->phase == PHASE_HEALED && client->succeeded % 2 == 0) client->asked = joined_check;
        pg_message_put(out, 'Q', bytes_of(client->asked, strlen(client->asked) + 1));
    } else if (client->role == ROLE_REPLACER) {
        client->asked = client->succeeded % 2 == 0 ? replacements[rng_below(&workload->rng, ARRAY_COUNT(replacements))]
                                                   : audit;
        pg_message_put(out, 'Q', bytes_of(client->asked, strlen(client->asked) + 1));
    } else if (client->role == ROLE_SUBMITTER) {
        buf_printf(
            out,
            "POST /api/jobs HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
            address, strlen(topology), topology);
    } else if (client->role == ROLE_PRODUCER) {
        buf_printf(out, "XADD events %d-0 n %d\r\n", number, number);
    } else {
        put_write(&workload->rng, out);
    }
}

static void on_timer(struct env_timer *timer)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    struct client *client = CONTAINER_OF(timer, struct client, timer);
    struct workload *workload = client->workload;
    bool writes = workload->phase == PHASE_WORK || workload->phase == PHASE_HEALED;
    bool has_work = client->role == ROLE_AUDITOR ||
                    (client->role == ROLE_SUBMITTER ? workload->phase == PHASE_SUBMISSION : writes);
    if (client->waiting || !has_work) {
        (client->waiting ? disconnect : rest)(client);
        return;
    }
    uint64_t node = rng_below(&workload->rng, *sim_cluster_address_count(workload->cluster));
    const char *address = sim_cluster_addresses(workload->cluster)[node];
    bool starts_sql = client->stream == NULL && client->role != ROLE_SUBMITTER && client->role != ROLE_PRODUCER;
    struct buf request = {0};
    if (client->stream == NULL) client->stream = env_connect(client->loop, address, &events, client, on_connected);
    if (starts_sql) pg_message_put(&request, 0, BYTES_LIT("\0\3\0\0user\0cairn\0\0"));
    else put_request(client, address, &request);
    send_request(client, &request);
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct workload *workload = ctx;
    for (enum client_role role = 0; role < ROLES; role++) {
        struct client *client = &workload->clients[role];
        *client = (struct client){.workload = workload, .role = role, .loop = loops[0]};
        env_timer_init(client->loop, &client->timer, on_timer);
        rest(client);
    }
}

/* ---- a run ---- */

/* So that sources, state and views lie in different partitions. */
static void split_database(struct world *world, struct sim_cluster *cluster)
{
    for (size_t round = 0; round < 6; round++) {
        const struct catalog *catalog = cluster_catalog(cluster);
        struct catalog_partition partition;
        uint64_t ids[16];
        size_t count = 0, table = 0;
        while (strstr(catalog->tables[table].is.name, "sql.") == NULL) table++;
        for (struct catalog_at at = {0};
             count < ARRAY_COUNT(ids) && catalog_each_of(catalog, catalog->tables[table].id, &at, &partition);)
            ids[count++] = partition.id;
        ASSERT(count > 0);
        admin_split_middle(cluster, ids[round / 2 % count]);
        world_run(world, NS_PER_S / 2);
    }
}

static void run_until(struct world *world, const struct workload *workload, enum phase phase, int seconds)
{
    for (int i = 0; i < seconds && workload->phase < phase && workload->finding[0] == 0; i++)
        world_run(world, NS_PER_S);
}

static void run_seed(uint64_t seed, struct workload *workload)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_CUT_BOTH | 1u << FAULT_CUT_ONE_WAY |
                            1u << FAULT_ISOLATE | 1u << FAULT_RESET | 1u << FAULT_PAUSE | 1u << FAULT_CLOCK_JUMP |
                            1u << FAULT_DISK_STALL | 1u << FAULT_STOP | 1u << FAULT_FRAME_DROP |
                            1u << FAULT_FRAME_REPEAT | 1u << FAULT_FRAME_DELAY | 1u << FAULT_SPLIT | 1u << FAULT_MERGE |
                            1u << FAULT_ADD_NODE;
    struct world *world = world_new(seed);
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 2, .fault_every_ns = 2 * NS_PER_S, .faults = faults};
    *workload = (struct workload){.cluster = sim_cluster_new(world, &options)};
    rng_init(&workload->rng, seed);
    world_run(world, 5 * NS_PER_S);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, workload);
    run_until(world, workload, PHASE_WORK, 60);
    split_database(world, workload->cluster);
    sim_cluster_disturb(workload->cluster, true);
    run_until(world, workload, PHASE_DONE, FAULTY_SECONDS / 3);
    if (cluster_members(workload->cluster) == options.nodes) cluster_add(workload->cluster, NULL);
    run_until(world, workload, PHASE_DONE, FAULTY_SECONDS - FAULTY_SECONDS / 3);
    sim_cluster_heal(workload->cluster);
    workload->phase = PHASE_HEALED;
    run_until(world, workload, PHASE_DRAIN, 120);
    if (workload->phase < PHASE_DRAIN) find(workload, "a node that has joined does no work for the views", 100);
    run_until(world, workload, PHASE_DONE, 120);
    if (workload->phase != PHASE_DONE) find(workload, "the jobs have not caught up after the faults", 100);
    if (sim_cluster_finding(workload->cluster) != NULL) find(workload, sim_cluster_finding(workload->cluster), 400);
    printf("seed %d: %d entries, %d writes, %d replacements, %d audits. %s\n", (int)seed,
           (int)workload->clients[ROLE_PRODUCER].succeeded,
           (int)(workload->clients[ROLE_WRITER].succeeded + workload->clients[ROLE_SECOND_WRITER].succeeded),
           (int)(workload->clients[ROLE_REPLACER].succeeded + 1) / 2, (int)workload->clients[ROLE_AUDITOR].succeeded,
           workload->finding);
    fflush(stdout);
    sim_cluster_free(workload->cluster);
    world_free(world);
}

static uint64_t seed_count = SEEDS;

static void test_results_are_exact_under_faults(void **state)
{
    static struct workload workload;
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed, &workload);
        assert_string_equal(workload.finding, "");
        assert_true(workload.clients[ROLE_PRODUCER].succeeded > 10 && workload.clients[ROLE_WRITER].succeeded > 5);
        assert_true(workload.clients[ROLE_REPLACER].succeeded > 0);
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const struct {
        const char *name, *finding;
    } bugs[] = {{"view_position_committed_apart", "the view of the stream differs from its query"},
                {"view_swapped_while_behind", "the view has gone back behind its sink"},
                {"sink_appends_apart", "the sink has not written each change once"},
                {"changes_in_order_of_keys", "the sink has not kept the order of commits"},
                {"retention_passes_sinks", "the sink has not got each final row once"},
                {"task_commits_apart", "differs from its query"},
                {"bucket_moved_without_state", "differs from its query"},
                {"changes_not_awaited", "the view of tables differs from its query"},
                {"topology_failed_epoch_acknowledged", "the topology has not written each record to its table once"}};
    static struct workload workload;
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        printf("planted: %s\n", bugs[i].name);
        mutation_set(bugs[i].name);
        workload.finding[0] = 0;
        /* A bug that loses only the last records shows as a job that never catches up, and the hunt goes on. */
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && strstr(workload.finding, bugs[i].finding) == NULL; seed++)
            run_seed(seed, &workload);
        mutation_set(NULL);
        assert_non_null(strstr(workload.finding, bugs[i].finding));
    }
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_results_are_exact_under_faults),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
