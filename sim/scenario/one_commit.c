/* one_commit.c - SQL writes other models under all faults. An order's records, key, document and file exist if and only if its
 * row does, offsets are dense, and racing consumers copy each record once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An order has a record in both partitions of a topic. Splits put their heads apart, and every fifth order also writes to a topic with
 * LogAppendTime. So commits that append without a lock meet those that lock. Clients send in bursts, mostly to one node,
 * so that they share commits. They also race for tickets, which they insert without a lock, and raise counters, which they lock. */
#include "sim/scenario/one_commit.h"

#include "blob/files/files.h"
#include "sim/cluster_internal.h"
#include "sim/workload/pg_client.h"
#include "topic/topic.h"

enum { CONSUMERS = 2, CLIENTS = 12, BURST_EVERY_MS = 400, BURST_MS = 8, ORDERS_MAX = 8192 };

static const char SCHEMA[] =
    "CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE copies (id int);"
    "CREATE TABLE tickets (id int PRIMARY KEY); CREATE TABLE counters (id int PRIMARY KEY, n int);"
    "INSERT INTO counters SELECT generate_series(0, 3), 0;"
    "CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
    "PERFORM cairn.produce('orders', NULL, NEW.id, partition => (NEW.id + p) % 2) FROM generate_series(0, 1) p;"
    "IF NEW.id % 5 = 0 THEN PERFORM cairn.produce('stamped', NULL, NEW.id); END IF;"
    "IF NEW.id % 2 = 0 THEN PERFORM cairn.set_key('default', NEW.id, 'placed'),"
    " cairn.insert_document('shop', 'orders', to_jsonb(NEW)), cairn.put_file('/invoices/' || NEW.id, NEW.id); END IF;"
    "RETURN NEW; END $$;"
    "CREATE TRIGGER announce AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION announce();"
    "INSERT INTO orders VALUES (0)";

#define RECORDS(topic) "read_topic('" topic "') AS t (_partition int, _offset bigint, _value text)"
#define CONSUME                                                                                          \
    "DO $$ DECLARE start bigint := cairn.committed_offset('copiers', 'orders', 0); taken bigint; BEGIN " \
    "INSERT INTO copies SELECT _value::int FROM " RECORDS(                                               \
        "orders") " WHERE _partition = 0 AND _offset >= start;"                                          \
                  "GET DIAGNOSTICS taken = ROW_COUNT; PERFORM cairn.commit_offset('copiers', 'orders', 0, start, start + taken); END $$"
#define DIFFER(what, query, every)                                                     \
    "SELECT 'the " what " differ from the rows' WHERE ARRAY(" query " ORDER BY 1) <> " \
    "ARRAY(SELECT id FROM orders WHERE id % " every " = 0 ORDER BY 1)"
#define IN_ORDER(partition) \
    "ARRAY(SELECT _value FROM " RECORDS("orders") " WHERE _partition = " partition " ORDER BY _offset)"

/* A row that is no number is a finding. */
static const char *const CHECKS[] = {
    DIFFER("records", "SELECT _value::int FROM " RECORDS("orders") " WHERE _partition = 0", "1"),
    DIFFER("records", "SELECT _value::int FROM " RECORDS("stamped"), "5"),
    DIFFER("keys", "SELECT key::int FROM cairn.entries('default')", "2"),
    DIFFER("documents", "SELECT (document ->> 'id')::int FROM cairn.documents('shop', 'orders')", "2"),
    DIFFER("files", "SELECT line::int FROM read_text('/invoices')", "2"),
    ("SELECT 'the partitions differ in their order' WHERE " IN_ORDER("0") " <> " IN_ORDER("1")),
    ("SELECT 'offsets have a gap' FROM " RECORDS(
        "orders") " GROUP BY _partition HAVING max(_offset) + 1 <> count(DISTINCT _offset)"),
    ("SELECT 'the tickets differ from their records' FROM " RECORDS(
        "others") " WHERE _partition = 0 HAVING count(*) <> (SELECT count(*) FROM tickets)"),
    ("SELECT 'the counters differ from their records' FROM " RECORDS(
        "others") " WHERE _partition = 1 HAVING count(*) <> (SELECT sum(n) FROM counters)"),
    CONSUME,
    DIFFER("copies", "SELECT id FROM copies", "1"),
    "SELECT id FROM orders",
};

struct client {
    struct pg_client pg;
    size_t order; /* that its request commits; 0: none */
};

static struct workload {
    struct world *world;
    struct sim_cluster *cluster;
    struct rng rng;
    struct client clients[CLIENTS];
    enum { PREPARING, RUNNING, SETTLING, CHECKING, DONE } stage;
    bool acknowledged[ORDERS_MAX], refused[ORDERS_MAX], committed[ORDERS_MAX];
    size_t order_count, checks_done;
    char finding[200], last_error[200];
} run;

static struct client *client_of(struct pg_client *pg) { return CONTAINER_OF(pg, struct client, pg); }

static bool is_wanted(struct pg_client *pg)
{
    uint64_t now_ms = world_now_ns(run.world) / NS_PER_MS;
    bool consumes = client_of(pg) < run.clients + CONSUMERS;
    if (!consumes)
        pg->address = sim_cluster_addresses(run.cluster)[now_ms / 4000 % *sim_cluster_address_count(run.cluster)];
    if (run.stage == RUNNING)
        return run.order_count + 2 < ORDERS_MAX && (consumes || now_ms % BURST_EVERY_MS < BURST_MS);
    return client_of(pg) == run.clients && (run.stage == PREPARING || run.stage == CHECKING);
}

static void choose_order(struct client *client)
{
    static const char *const levels[] = {"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"};
    struct pg_client *pg = &client->pg;
    size_t order = client->order = ++run.order_count;
    uint64_t kind = rng_below(&run.rng, 6);
    if (kind >= 3) {
        snprintf(pg->request, sizeof pg->request, "INSERT INTO orders VALUES (%zu)", order);
        return;
    }
    if (kind == 0) client->order = 0;
    snprintf(
        pg->request, sizeof pg->request,
        "BEGIN ISOLATION LEVEL %s; INSERT INTO orders VALUES (%zu); SAVEPOINT s; INSERT INTO orders VALUES (%zu); %s",
        levels[rng_below(&run.rng, ARRAY_COUNT(levels))], order, ++run.order_count,
        kind == 0   ? "ROLLBACK"
        : kind == 1 ? "ROLLBACK TO s; COMMIT"
                    : "SELECT id FROM orders ORDER BY id DESC LIMIT 1; COMMIT");
}

static void choose_other(struct client *client)
{
    struct pg_client *pg = &client->pg;
    int number = (int)rng_below(&run.rng, 4), burst = (int)(world_now_ns(run.world) / NS_PER_MS / BURST_EVERY_MS);
    client->order = 0;
    if (rng_below(&run.rng, 2) == 0)
        snprintf(pg->request, sizeof pg->request,
                 "INSERT INTO tickets VALUES (%d) RETURNING cairn.produce('others', id, id, NULL, 0)",
                 4 * burst + number);
    else
        snprintf(pg->request, sizeof pg->request,
                 "UPDATE counters SET n = n + 1 WHERE id = %d RETURNING cairn.produce('others', id, n, NULL, 1)",
                 number);
}

static void choose(struct pg_client *pg)
{
    bool orders = world_now_ns(run.world) / NS_PER_MS / BURST_EVERY_MS % 3 != 0;
    if (client_of(pg) >= run.clients + CONSUMERS) (orders ? choose_order : choose_other)(client_of(pg));
    else
        snprintf(pg->request, sizeof pg->request, "%s",
                 run.stage == PREPARING ? SCHEMA
                 : run.stage == RUNNING ? CONSUME
                                        : CHECKS[run.checks_done]);
}

static void on_row(struct pg_client *pg, struct bytes value)
{
    uint64_t order;
    if (run.stage != CHECKING || run.finding[0] != 0) return;
    if (bytes_to_u64(value, &order) && order < ORDERS_MAX) run.committed[order] = true;
    else snprintf(run.finding, sizeof run.finding, "%.*s", (int)value.n, (const char *)value.p);
}

static void on_error(struct pg_client *pg, const char *sqlstate, const char *message)
{
    if (client_of(pg)->order != 0 && (strcmp(sqlstate, "40001") == 0 || strcmp(sqlstate, "23505") == 0))
        run.refused[client_of(pg)->order] = true;
    snprintf(run.last_error, sizeof run.last_error, "%s %s", sqlstate, message);
}

static void on_succeeded(struct pg_client *pg)
{
    run.acknowledged[client_of(pg)->order] = true;
    if (run.stage == PREPARING) run.stage = RUNNING;
    if (run.stage == CHECKING && ++run.checks_done == ARRAY_COUNT(CHECKS)) run.stage = DONE;
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        run.clients[i] = (struct client){{run.cluster, &run.rng, i < CONSUMERS ? 600 : BURST_MS / 2, is_wanted, choose,
                                          on_row, on_error, on_succeeded}};
        pg_client_start(&run.clients[i].pg, loops[0]);
    }
}

static void create_topics_and_bucket(struct data_session *s, struct error *err)
{
    struct topic orders = {.partition_count = 2}, stamped = {.partition_count = 1};
    struct blob_client files;
    MUST(topic_setting_set(&stamped.settings, TOPIC_TIMESTAMP_TYPE, BYTES_LIT("LogAppendTime"), err));
    MUST(topic_create(s, BYTES_LIT("orders"), &orders, err));
    MUST(topic_create(s, BYTES_LIT("others"), &(struct topic){.partition_count = 2}, err));
    MUST(topic_create(s, BYTES_LIT("stamped"), &stamped, err));
    blob_client_open(&files, run.cluster->servers[0].node->shards[0].blobs, PRINCIPAL_NODE);
    MUST(bucket_create(&files, "invoices", &(struct bucket){LAYOUT_DEFAULT}));
    blob_client_close(&files);
}

static void run_while_in(unsigned stage)
{
    for (int i = 0; i < 300 && run.stage == stage; i++) world_run(run.world, NS_PER_S);
    if (run.stage == stage && run.finding[0] == 0)
        snprintf(run.finding, sizeof run.finding, "stage %u does not end: %.150s", stage, run.last_error);
}

struct scenario_result one_commit_under_faults(struct world *world, uint64_t seconds)
{
    uint64_t seed = world_seed(world);
    struct sim_cluster_options options = {.nodes = 3,
                                          .shards = 1 + seed % 2,
                                          .partitions = 2,
                                          .fault_every_ns = 2 * NS_PER_S,
                                          .faults = UINT32_MAX >> (32 - FAULT_COUNT),
                                          .split_keys = seed % 2 == 1 ? 200 : 0,
                                          .large_transactions = seed % 3 == 0};
    char why[200];
    size_t committed = 0;
    memset(&run, 0, sizeof run);
    run.world = world;
    struct sim_cluster *cluster = run.cluster = sim_cluster_new(world, &options);
    rng_init(&run.rng, seed);
    world_run(world, 5 * NS_PER_S);
    scenario_act(cluster, create_topics_and_bucket);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    run_while_in(PREPARING);
    world_run(world, 2 * NS_PER_S);
    sim_cluster_disturb(cluster, true);
    world_run(world, seconds * NS_PER_S);
    sim_cluster_heal(cluster);
    run.stage = SETTLING;
    for (int i = 0; i < 300 && !sim_cluster_whole(cluster, why, sizeof why); i++) world_run(world, NS_PER_S);
    world_run(world, 2 * PG_CLIENT_PATIENCE_NS);
    run.stage = CHECKING;
    run_while_in(CHECKING);
    for (size_t order = 0; order <= run.order_count && run.finding[0] == 0; order++) {
        committed += run.committed[order];
        if (run.committed[order] ? run.refused[order] : run.acknowledged[order])
            snprintf(run.finding, sizeof run.finding, "the client of order %zu was told the wrong outcome", order);
    }
    printf("seed %d: %zu of %zu orders committed. %s\n", (int)seed, committed, run.order_count, run.finding);
    if (!sim_cluster_agrees(cluster, stdout)) return scenario_end(cluster, "replicas differ", committed);
    return scenario_end(cluster, run.finding, committed);
}
