/* one_commit_test.c - SQL writes other models under all faults. An order's records, key, document and file exist if and only if its
 * row does, offsets are dense, and racing consumers copy each record once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An order has a record in both partitions of a topic. Splits put their heads apart, and every fifth order also writes to a topic with
 * LogAppendTime. So commits that append without a lock meet those that lock. Clients send in bursts, mostly to one node,
 * so that they share commits. They also race for tickets, which they insert without a lock, and raise counters, which they lock. */
#include "base/tier_test_util.h"
#include "blob/files/files.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/pg_client_test_util.h"
#include "topic/produce.h"

enum { CONSUMERS = 2, CLIENTS = 12, BURST_EVERY_MS = 400, BURST_MS = 8, ORDERS_MAX = 8192, SEEDS = 3, HUNT_SEEDS = 10 };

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
    struct rig rig;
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
    uint64_t now_ms = world_now_ns(run.rig.w) / NS_PER_MS;
    bool consumes = client_of(pg) < run.clients + CONSUMERS;
    if (!consumes)
        pg->address = sim_cluster_addresses(run.rig.c)[now_ms / 4000 % *sim_cluster_address_count(run.rig.c)];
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
    int number = (int)rng_below(&run.rng, 4), burst = (int)(world_now_ns(run.rig.w) / NS_PER_MS / BURST_EVERY_MS);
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
    bool orders = world_now_ns(run.rig.w) / NS_PER_MS / BURST_EVERY_MS % 3 != 0;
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
        run.clients[i] = (struct client){{run.rig.c, &run.rng, i < CONSUMERS ? 600 : BURST_MS / 2, is_wanted, choose,
                                          on_row, on_error, on_succeeded}};
        pg_client_start(&run.clients[i].pg, loops[0]);
    }
}

static void create_topics_and_bucket(struct actor *a)
{
    struct topic orders = {.partition_count = 2}, stamped = {.partition_count = 1};
    struct blob_client files;
    OK(topic_setting_set(&stamped.settings, TOPIC_TIMESTAMP_TYPE, K("LogAppendTime"), &a->err));
    OK(topic_create(a->s, K("orders"), &orders, &a->err));
    OK(topic_create(a->s, K("others"), &(struct topic){.partition_count = 2}, &a->err));
    OK(topic_create(a->s, K("stamped"), &stamped, &a->err));
    blob_client_open(&files, a->rig->c->servers[0].node->shards[0].blobs, PRINCIPAL_NODE);
    OK(bucket_create(&files, "invoices", &(struct bucket){LAYOUT_DEFAULT}));
    blob_client_close(&files);
    data_session_close(a->s);
}

static void run_while_in(unsigned stage)
{
    for (int i = 0; i < 300 && run.stage == stage; i++) world_run(run.rig.w, NS_PER_S);
    if (run.stage == stage) fail_msg("stage %u does not end: %s", stage, run.last_error);
}

static void run_seed(uint64_t seed)
{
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
    struct world *world = run.rig.w = world_new(seed);
    struct sim_cluster *cluster = run.rig.c = sim_cluster_new(world, &options);
    rng_init(&run.rng, seed);
    world_run(world, 5 * NS_PER_S);
    actor_run(&run.rig, 0, &(struct actor){0}, create_topics_and_bucket);
    world_start(world_node_new(world, "10.9.0.1"), 1, clients_main, NULL);
    run_while_in(PREPARING);
    world_run(world, 2 * NS_PER_S);
    sim_cluster_disturb(cluster, true);
    world_run(world, 25 * NS_PER_S);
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
    assert_true(run.finding[0] != 0 || committed > 10);
    assert_true(sim_cluster_agrees(cluster, stdout));
    assert_null(sim_cluster_finding(cluster));
    sim_cluster_free(cluster);
    world_free(world);
}

static bool copy_batch(void *log, const struct stored_batch *stored)
{
    struct topic_append *append = &(struct topic_append){stored->batch};
    struct error err;
    ASSERT(stored->max_time_so_far_ms == stored->batch.max_time_ms && stored->end == stored->batch.last_offset + 1);
    return topic_log_append(log, &append, 1, &err) == ST_OK;
}

static void append_both_ways(struct actor *a)
{
    struct topic topic = {.partition_count = 2};
    struct data_session *outside = data_session_fork(a->s);
    struct topic_log by_commit = {a->s, &topic, 0}, under_lock = {outside, &topic, 1};
    struct topic_head first = {0}, head, expected;
    OK(topic_create(a->s, K("both"), &topic, &a->err));
    for (int records = 1; records <= 3; records++) {
        txn_begin(a->s, (struct txn_options){0});
        for (int i = 0; i < records; i++)
            OK(topic_produce(a->s, outside,
                             &(struct produced_record){K("both"), {.value = K("v")}, .has_partition = true}, NULL,
                             &a->err));
        OK(txn_commit(a->s, &a->err));
        OK(topic_log_head(&by_commit, records == 1 ? &first : &head, &a->err));
        OK(data_sleep(a->s, NS_PER_S, &a->err));
    }
    OK(topic_log_read(&by_commit, 0, head.end, copy_batch, &under_lock, &a->err));
    OK(topic_log_head(&under_lock, &expected, &a->err));
    ASSERT(head.end == 6 && expected.end == 6 && head.max_time_ms == expected.max_time_ms);
    ASSERT(head.bytes == expected.bytes && head.appended_bytes == expected.appended_bytes);
    ASSERT(head.dirty_ms == first.appended_ms && head.appended_ms > first.appended_ms);
    data_session_close(outside);
    data_session_close(a->s);
}

static void test_a_commit_moves_the_head_as_a_producer_does(void **state)
{
    struct rig rig;
    data_rig_init(&rig, 1);
    actor_run(&rig, 0, &(struct actor){0}, append_both_ways);
    sim_cluster_free(rig.c);
    world_free(rig.w);
}

static uint64_t seed_count;

static void test_the_models_agree_with_the_rows(void **state)
{
    for (uint64_t seed = 1; seed <= seed_count; seed++) {
        run_seed(seed);
        assert_string_equal(run.finding, "");
    }
}

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[][2] = {{"records_committed_apart", "the records differ from the rows"},
                                          {"deferred_write_outlives_savepoint", "the records differ from the rows"},
                                          {"group_members_overlap", "the tickets differ from their records"},
                                          {"file_committed_apart", "the files differ from the rows"},
                                          {"offset_moves_from_anywhere", "the copies differ from the rows"}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i][0]);
        run.finding[0] = 0;
        for (uint64_t seed = 1; seed <= HUNT_SEEDS && strcmp(run.finding, bugs[i][1]) != 0; seed++) run_seed(seed);
        mutation_set(NULL);
        assert_string_equal(run.finding, bugs[i][1]);
    }
}
#endif

/* The optional argument is the number of seeds. */
int main(int argc, char **argv)
{
    seed_count = by_tier(1, SEEDS);
    if (argc > 1 && !bytes_to_u64(bytes_str(argv[1]), &seed_count)) return 2;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_commit_moves_the_head_as_a_producer_does),
        cmocka_unit_test(test_the_models_agree_with_the_rows),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
