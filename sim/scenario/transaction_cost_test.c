/* transaction_cost_test.c - counts what SQL's common transactions cost in a database of one partition: log entries, requests to the
 * leader, and lock requests.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/data_node.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/pg_client.h"
#include "sim/world/net.h"

enum { NODES = 3, RUNS = 20, ROUNDS = 4, WORKERS_MAX = 48, JOBS = 400 };

static const char *const schema[] = {
    "CREATE TABLE branches (id int PRIMARY KEY, balance int); CREATE TABLE tellers (id int PRIMARY KEY, balance int);"
    "CREATE TABLE accounts (id int PRIMARY KEY, branch int, name text UNIQUE, balance int);"
    "CREATE INDEX ON accounts (branch); CREATE TABLE history (account int, delta int);"
    "INSERT INTO branches SELECT generate_series(0, 99), 0; INSERT INTO tellers VALUES (1, 0);"
    "INSERT INTO accounts SELECT n, n % 100, 'name ' || n, 0 FROM generate_series(1, 500) n; ANALYZE",

    "CREATE TABLE districts (id int PRIMARY KEY, next_order int); CREATE TABLE stock (item int PRIMARY KEY, quantity int);"
    "CREATE TABLE orders (id int PRIMARY KEY, account int REFERENCES accounts); CREATE TABLE new_orders (id int PRIMARY KEY);"
    "CREATE TABLE lines (id int REFERENCES orders, item int REFERENCES stock, PRIMARY KEY (id, item));"
    "INSERT INTO districts VALUES (1, 0); INSERT INTO stock SELECT generate_series(1, 50), 1000",

    "CREATE TABLE posts (id serial PRIMARY KEY, body text); CREATE TABLE audit (id bigserial PRIMARY KEY, post int);"
    "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS "
    "  $$ BEGIN INSERT INTO audit (post) VALUES (new.id); RETURN NULL; END $$;"
    "CREATE TRIGGER noted AFTER INSERT ON posts FOR EACH ROW EXECUTE FUNCTION note();"
    "CREATE TABLE jobs (id int PRIMARY KEY, state text)",
};

static const char tpcb_like[] =
    "BEGIN; UPDATE accounts SET balance = balance + 5 WHERE id = 7; SELECT balance FROM accounts WHERE id = 7;"
    "UPDATE tellers SET balance = balance + 5 WHERE id = 1; UPDATE branches SET balance = balance + 5 WHERE id = 1;"
    "INSERT INTO history VALUES (7, 5); COMMIT";

static const char new_order[] =
    "BEGIN; SELECT a.name FROM accounts a, branches b WHERE a.id = 3 AND b.id = 3;"
    "SELECT next_order FROM districts WHERE id = 1 FOR UPDATE; UPDATE districts SET next_order = next_order + 1 WHERE id = 1;"
    "INSERT INTO orders SELECT next_order, 3 FROM districts WHERE id = 1; INSERT INTO new_orders SELECT next_order FROM districts;"
    "SELECT quantity FROM stock WHERE item = 4 FOR UPDATE; UPDATE stock SET quantity = quantity - 1 WHERE item = 4;"
    "INSERT INTO lines SELECT next_order, 4 FROM districts; COMMIT";

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    struct pg_client clients[WORKERS_MAX];
    const char *text, *expected_sqlstate;
    unsigned client_count, to_start, succeeded, rows;
    bool taken[JOBS + 1];
} now;

static bool is_wanted(struct pg_client *pg) { return now.to_start != 0 && pg < now.clients + now.client_count; }

static void choose(struct pg_client *pg)
{
    now.to_start--;
    snprintf(pg->request, sizeof pg->request, "%s", now.text);
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    uint64_t job;
    now.rows++;
    if (strstr(now.text, "SKIP LOCKED") == NULL || !bytes_to_u64(value, &job)) return;
    ASSERT(job <= JOBS && !now.taken[job]);
    now.taken[job] = true;
}

static void on_succeeded(struct pg_client *pg) { now.succeeded += now.expected_sqlstate == NULL; }

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    if (now.expected_sqlstate != NULL && strcmp(sqlstate, now.expected_sqlstate) == 0) {
        now.succeeded++;
        return;
    }
    printf("%s %s, after: %s\n", sqlstate, message, pg->request);
    fflush(stdout);
    ASSERT(false);
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < WORKERS_MAX; i++) {
        now.clients[i] = (struct pg_client){now.cluster, &now.rng, 10,       is_wanted,
                                            choose,      on_row,   on_error, on_succeeded};
        pg_client_start(&now.clients[i], loops[0]);
    }
}

static void run(const char *text, unsigned clients, unsigned times)
{
    now.text = text;
    now.client_count = clients;
    now.to_start = times;
    now.succeeded = now.rows = 0;
    for (int i = 0; i < 6000 && now.succeeded < times; i++) world_run(now.world, 10 * NS_PER_MS);
    assert_int_equal(now.succeeded, times);
}

static struct shard *shard_of(unsigned node) { return &now.cluster->servers[node].node->shards[0]; }

static const struct gate_partition *database_partition(void)
{
    static struct gate_map map;
    uint32_t table;
    assert_int_equal(data_internal_table_find(shard_of(0)->data, "sql.1", &table), ST_OK);
    gate_map(shard_of(0)->gate, table, &map);
    assert_int_equal(map.partition_count, 1);
    return map.partitions;
}

static unsigned leader(void)
{
    for (unsigned node = 0; node < NODES; node++) {
        const struct replica *r = host_replica(shard_of(node)->hosts[0], database_partition()->partition_id);
        if (r != NULL && replica_leads(r)) return node;
    }
    fail();
    return 0;
}

static void disconnect(void *client)
{
    if (((struct pg_client *)client)->stream != NULL) pg_client_disconnect(client);
}

static struct sim_node *clients_machine;

static void connect_some_to(unsigned clients, unsigned node)
{
    for (unsigned i = 0; i < clients; i++) {
        now.clients[i].address = sim_cluster_addresses(now.cluster)[node];
        world_call(world_loop(clients_machine, 0), disconnect, &now.clients[i]);
    }
    world_run(now.world, 10 * NS_PER_MS);
}

static void connect_to(unsigned node) { connect_some_to(1, node); }

static int set_up(void **state)
{
    now.world = world_new(1);
    now.cluster = sim_cluster_new(now.world,
                                  &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1});
    rng_init(&now.rng, 1);
    world_run(now.world, 5 * NS_PER_S);
    clients_machine = world_node_new(now.world, "10.9.0.1");
    world_start(clients_machine, 1, clients_main, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(schema); i++) run(schema[i], 1, 1);
    world_run(now.world, 10 * NS_PER_S);
    return 0;
}

static int tear_down(void **state)
{
    sim_cluster_free(now.cluster);
    world_free(now.world);
    return 0;
}

/* ---- counting ---- */

struct cost {
    uint64_t entries, lock_requests; /* of the database's partition */
    uint64_t writes, reads, remote;  /* requests of one node; remote: those that it sends to others */
    uint64_t recalls;
};

static struct cost cost_so_far(unsigned node)
{
    struct host *host = shard_of(leader())->hosts[0];
    struct replica_info info;
    struct gate_stats routed;
    struct data_stats direct;
    struct sql_stats sql = {0};
    uint64_t lock_requests = 0; /* the leader may move */
    for (unsigned i = 0; i < NODES; i++) lock_requests += shard_of(i)->hosts[0]->stats.lock_requests;
    replica_info(host_replica(host, database_partition()->partition_id), &info);
    gate_stats(shard_of(node)->gate, &routed);
    data_stats(shard_of(node)->data, &direct);
    sql_engine_stats(shard_of(node)->sql, &sql);
    return (struct cost){info.raft.last_index,
                         lock_requests,
                         routed.writes,
                         routed.reads + routed.reads_here - direct.read_proofs,
                         routed.forwarded + direct.time_messages + direct.pin_messages,
                         sql.lock_recalls};
}

/* Of RUNS runs through a node. The node's own chores go on meanwhile, so each count is the lowest of some rounds. */
static struct cost cost_of(const char *text, unsigned node)
{
    struct cost cost = {UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX};
    connect_to(node);
    for (int round = 0; round < ROUNDS; round++) {
        struct cost before = cost_so_far(node);
        run(text, 1, RUNS);
        struct cost after = cost_so_far(node);
        cost.entries = MIN(cost.entries, after.entries - before.entries);
        cost.lock_requests = MIN(cost.lock_requests, after.lock_requests - before.lock_requests);
        cost.writes = MIN(cost.writes, after.writes - before.writes);
        cost.reads = MIN(cost.reads, after.reads - before.reads);
        cost.remote = MIN(cost.remote, after.remote - before.remote);
        cost.recalls = MIN(cost.recalls, after.recalls - before.recalls);
    }
    printf("%d entries, %d locks, %d writes, %d reads, %d remote: %.60s\n", (int)cost.entries, (int)cost.lock_requests,
           (int)cost.writes, (int)cost.reads, (int)cost.remote, text);
    return cost;
}

#define assert_each(count, wanted) assert_int_equal(count, (wanted)*RUNS)

static void test_a_transaction_waits_for_one_log_entry(void **state)
{
    const char *const transactions[] = {tpcb_like, new_order, "INSERT INTO posts (body) VALUES ('text')"};
    for (size_t i = 0; i < ARRAY_COUNT(transactions); i++) {
        struct cost cost = cost_of(transactions[i], (leader() + 1) % NODES);
        assert_each(cost.writes, 1);
        assert_in_range(cost.entries, RUNS, RUNS + 2); /* and the ceilings of sequences, for which nobody waits */
    }
}

static const char *const reads[] = {
    "SELECT balance FROM accounts WHERE id = 7",
    "SELECT balance FROM accounts WHERE name = 'name 7'",
    "SELECT name FROM accounts WHERE branch = 7",
    "SELECT name FROM accounts WHERE id BETWEEN 10 AND 20",
};

static void test_a_key_from_a_sequence_is_checked_by_the_commit(void **state)
{
    const char *insert = "INSERT INTO posts (body) VALUES ('text')";
    assert_int_equal(cost_of(insert, (leader() + 1) % NODES).lock_requests, 0);
    for (int inner = 0; inner < 2; inner++) {
        run(inner ? "SELECT setval('posts_id_seq', 5000), setval('audit_id_seq', 1)"
                  : "SELECT setval('posts_id_seq', 1)",
            1, 1);
        now.expected_sqlstate = "23505";
        run(insert, 1, 1);
        now.expected_sqlstate = NULL;
        run("DO $$ BEGIN INSERT INTO posts (body) VALUES ('text'); EXCEPTION WHEN unique_violation THEN END $$", 1, 1);
    }
    run("SELECT id FROM posts WHERE id > 5000 UNION ALL SELECT post FROM audit WHERE post > 5000", 1, 1);
    assert_int_equal(now.rows, 0);
}

static void test_a_read_is_one_request(void **state)
{
    for (size_t i = 0; i < ARRAY_COUNT(reads); i++) {
        struct cost cost = cost_of(reads[i], (leader() + 1) % NODES);
        assert_each(cost.reads, 1);
        assert_each(cost.remote, 1); /* the read itself, or the question for a proof */
    }
    const char *join = "SELECT a.name, b.balance FROM accounts a, branches b WHERE a.id = 7 AND b.id = 3";
    assert_each(cost_of(join, (leader() + 1) % NODES).reads, 2);
}

static void test_a_read_at_the_leader_stays_there(void **state)
{
    for (size_t i = 0; i < ARRAY_COUNT(reads); i++) assert_each(cost_of(reads[i], leader()).remote, 0);
}

static uint64_t frames_so_far(void)
{
    uint64_t frames = 0;
    struct mesh_peer_stats peer;
    for (unsigned node = 0; node < NODES; node++)
        for (size_t at = 0; mesh_each_peer(shard_of(node)->mesh, &at, &peer);) frames += peer.sent_frames;
    return frames;
}

static void test_a_transaction_at_the_leader_sends_under_three_frames(void **state)
{
    enum { CLIENTS = 16, TRANSACTIONS = 800 };
    static const char own_rows[] =
        "BEGIN; UPDATE accounts SET balance = balance + 5 WHERE id = 1 + pg_backend_pid() % 499;"
        "UPDATE branches SET balance = balance + 5 WHERE id = pg_backend_pid() % 97;"
        "INSERT INTO history VALUES (7, 5); COMMIT";
    connect_some_to(CLIENTS, leader());
    uint64_t before = frames_so_far();
    run(own_rows, CLIENTS, TRANSACTIONS);
    printf("%d frames for %d transactions\n", (int)(frames_so_far() - before), TRANSACTIONS);
    assert_in_range(frames_so_far() - before, 1, 3 * TRANSACTIONS - 1);
}

static void test_a_row_is_locked_once(void **state)
{
    const char *text =
        "BEGIN; SELECT FROM stock WHERE item = 9 FOR UPDATE; UPDATE stock SET quantity = 1 WHERE item = 9; COMMIT";
    assert_each(cost_of(text, (leader() + 1) % NODES).lock_requests, 1);
}

static void test_foreign_keys_are_checked_in_one_request(void **state)
{
    run("CREATE TABLE visits (a int REFERENCES accounts, t int REFERENCES tellers, s int REFERENCES stock)", 1, 1);
    assert_each(cost_of("INSERT INTO visits VALUES (1, 1, 1), (2, 1, 2)", (leader() + 1) % NODES).reads, 1);
}

static void test_taking_a_job_costs_at_most_two_lock_requests(void **state)
{
    static const char take[] = "UPDATE jobs SET state = 'done' WHERE id = "
                               "(SELECT id FROM jobs WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) "
                               "RETURNING id; SELECT pg_sleep(0.05)";
    for (unsigned workers = 3; workers <= WORKERS_MAX; workers *= 4) {
        char fill[100];
        snprintf(fill, sizeof fill, "DELETE FROM jobs; INSERT INTO jobs SELECT generate_series(1, %d), 'new'", JOBS);
        run(fill, 1, 1);
        memset(now.taken, 0, sizeof now.taken);
        uint64_t before = cost_so_far(0).lock_requests;
        run(take, workers, JOBS);
        uint64_t requests = cost_so_far(0).lock_requests - before;
        printf("%u workers: %d lock requests for %d jobs\n", workers, (int)requests, JOBS);
        for (unsigned job = 1; job <= JOBS; job++) assert_true(now.taken[job]);
        assert_in_range(requests, JOBS, 2 * JOBS);
    }
}

/* The join reads nothing of the changed table, and its node does not hear of the change. */
static void test_a_join_that_does_not_ask_for_the_schema_notices_a_change(void **state)
{
    const char *join = "SELECT (SELECT balance FROM branches WHERE id = a.branch) FROM accounts a WHERE a.id = -1";
    unsigned reader = (leader() + 1) % NODES, changer = (leader() + 2) % NODES;
    assert_each(cost_of(join, reader).reads, 1);
    net_cut_both(now.cluster->servers[reader].machine, now.cluster->servers[changer].machine);
    connect_to(changer);
    run("ALTER TABLE branches RENAME TO offices", 1, 1);
    connect_to(reader);
    now.expected_sqlstate = "42P01";
    run(join, 1, 1);
    now.expected_sqlstate = NULL;
    net_heal_all(now.world);
}

static void test_an_uncontended_strong_lock_costs_one_recall_and_no_commit(void **state)
{
    const char *const texts[] = {
        "BEGIN; LOCK tellers IN SHARE MODE; UPDATE tellers SET balance = 0; LOCK tellers; COMMIT",
        "BEGIN; ALTER TABLE tellers ALTER balance SET DEFAULT 1; ALTER TABLE tellers ALTER balance DROP DEFAULT; COMMIT",
    };
    unsigned follower = (leader() + 1) % NODES;
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct cost cost = cost_of(texts[i], follower);
        assert_each(cost.recalls, 1);
        assert_each(cost.writes, 1);
    }
}

static uint64_t ms_to_run(const char *text)
{
    uint64_t began_ns = world_now_ns(now.world);
    run(text, 1, 1);
    return (world_now_ns(now.world) - began_ns) / NS_PER_MS;
}

/* It leaves a node down, so it comes last. */
static void test_a_dead_node_delays_ddl_once(void **state)
{
    unsigned first = leader(), dead = (first + 1) % NODES;
    connect_to(dead);
    run("UPDATE tellers SET balance = 1", 1, 1);
    connect_to(first);
    world_crash(now.cluster->servers[dead].machine, SIM_POWER_LOSS);
    assert_in_range(ms_to_run("ALTER TABLE tellers ADD note text") +
                        ms_to_run("LOCK accounts; ALTER TABLE history ADD note text"),
                    0, 3000);
    assert_in_range(ms_to_run("LOCK tellers; ALTER TABLE stock ADD note text"), 0, 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_transaction_waits_for_one_log_entry),
        cmocka_unit_test(test_a_key_from_a_sequence_is_checked_by_the_commit),
        cmocka_unit_test(test_a_read_is_one_request),
        cmocka_unit_test(test_a_read_at_the_leader_stays_there),
        cmocka_unit_test(test_a_row_is_locked_once),
        cmocka_unit_test(test_foreign_keys_are_checked_in_one_request),
        cmocka_unit_test(test_taking_a_job_costs_at_most_two_lock_requests),
        cmocka_unit_test(test_a_transaction_at_the_leader_sends_under_three_frames),
        cmocka_unit_test(test_a_join_that_does_not_ask_for_the_schema_notices_a_change),
        cmocka_unit_test(test_an_uncontended_strong_lock_costs_one_recall_and_no_commit),
        cmocka_unit_test(test_a_dead_node_delays_ddl_once),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
