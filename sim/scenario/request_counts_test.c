/* request_counts_test.c - the cost of every protocol's common requests does not grow with what they do not touch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A small and a large cluster hold the same data. The large one has more nodes, empty partitions in every table, and other tables,
 * projects and clients. Each request must take no more messages and log entries there, and must not wait for a paused node.
 *
 * The client's node and the paused one join last, while moves are paused, so they have no replicas. Every request to a partition is
 * therefore a message, wherever its leader is. `request_counts_test WORD` shows the messages of the rows whose names have that word. */
#include "mesh/mesh_internal.h"
#include "model/catalog/catalog_stores.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/protocols_test_util.h"
#include "sim/scenario/splits_test_util.h"

enum { RUNS = 10, RUNS_MAX = 40, PAUSE_MS = 300, SETTLE_MS = 20, REST_MS = 27, DATA_NODES_MAX = 12, REPLICAS = 3 };

static const struct size {
    unsigned data_nodes, hashed_partitions, empty_partitions, strangers;
} small = {5, 4, 1, 0}, large = {DATA_NODES_MAX, 32, 12, DATA_NODES_MAX};

/* ---- the data ---- */

#define SHOP_TABLES                                                                                                   \
    "CREATE TABLE customers (id serial PRIMARY KEY, email text UNIQUE, city int, balance int)\n"                      \
    "CREATE TABLE orders (id serial PRIMARY KEY, customer int REFERENCES customers, total int)\n"                     \
    "CREATE INDEX ON customers (city); CREATE INDEX ON orders (customer); CREATE TABLE notes (id int PRIMARY KEY)\n"  \
    "INSERT INTO customers (email, city, balance) SELECT 'c' || n, n / 2, 0 FROM generate_series(1, 400) n\n"         \
    "INSERT INTO orders (customer, total) SELECT n, n FROM generate_series(1, 400) n; INSERT INTO notes VALUES (0)\n" \
    "ANALYZE"
#define ITEM "'TableName': 'items', "
#define KEY  "'Key': {'id': {'N': '1'}, 'part': {'N': '1'}}"
#define DB   "'$db': 'shop'}"
#define IN_SESSION \
    "'lsid': {'id': {'$uuid': '00000000-0000-4000-8000-000000000001'}}, 'txnNumber': {'$numberLong': '#'}, "

/* The database `cairn` is split between all its tables and indexes, and `whole` stays one partition. */
static const struct step {
    enum scripted_protocol protocol;
    const char *script, *database;
} data[] = {
    {SQL, SHOP_TABLES "\nCREATE DATABASE whole\nCREATE DATABASE other"},
    {SQL, "CREATE TABLE hashed (id int PRIMARY KEY, n int) WITH (partitioning = 'hash', partitions = 4)\n"
          "INSERT INTO hashed SELECT n, n FROM generate_series(1, 400) n"},
    {SQL, SHOP_TABLES, "whole"},
    {REDIS, "EVAL \"for i = 1, 3000 do redis.call('SET', 'key' .. i, i) end\" 0\nMSET a 1 b 2 c 3"},
    {MONGO, "{'createIndexes': 'users', 'indexes': [{'key': {'email': 1}, 'name': 'email', 'unique': true}], " DB "\n"
            "{'insert': 'users', 'documents': [{'_id': 1, 'email': 'a'}, {'_id': 2, 'email': 'b'}], " DB},
    {CQL, "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}\n"
          "CREATE TABLE shop.events (id int, at int, tag int, PRIMARY KEY (id, at))\n"
          "CREATE INDEX ON shop.events (tag)\nINSERT INTO shop.events (id, at, tag) VALUES (1, 1, 1)"},
    {DYNAMO, "CreateTable {" ITEM "'BillingMode': 'PAY_PER_REQUEST', 'AttributeDefinitions': ["
             "{'AttributeName': 'id', 'AttributeType': 'N'}, {'AttributeName': 'part', 'AttributeType': 'N'}, "
             "{'AttributeName': 'tag', 'AttributeType': 'N'}], 'KeySchema': ["
             "{'AttributeName': 'id', 'KeyType': 'HASH'}, {'AttributeName': 'part', 'KeyType': 'RANGE'}], "
             "'GlobalSecondaryIndexes': [{'IndexName': 'by_tag', 'Projection': {'ProjectionType': 'ALL'}, "
             "'KeySchema': [{'AttributeName': 'tag', 'KeyType': 'HASH'}]}]}\n"
             "PutItem {" ITEM "'Item': {'id': {'N': '1'}, 'part': {'N': '1'}, 'tag': {'N': '1'}}}"},
    {KAFKA, "create events\nproduce events\ncommit events\ncreate second\ncreate third"}, /* enough to be spread */
    {S3, "PUT /photos\nPUT /photos/first content"},
};

/* What each stranger makes, through a node of its own. Its connections stay open. */
static const struct step strangers[] = {
    {HTTP, "POST /api/projects/create {'name': 'project#'}\nPOST /api/tables {'name': 'table#', 'partitions': 2}"},
    {SQL, "CREATE TABLE table# (id int PRIMARY KEY)\nINSERT INTO table# VALUES (1)\nLISTEN channel#", "other"},
    {REDIS, "SUBSCRIBE channel#"},
    {MONGO, "{'insert': 'collection#', 'documents': [{}], '$db': 'other'}"},
    {KAFKA, "create topic#\nproduce topic#"},
    {S3, "PUT /bucket#"},
};

/* ---- the requests ---- */

#define REPEATABLE   "BEGIN ISOLATION LEVEL REPEATABLE READ\n"
#define SERIALIZABLE "BEGIN ISOLATION LEVEL SERIALIZABLE\n"
#define BY_KEY       "SELECT * FROM customers WHERE id = 7\n"
#define BY_EMAIL     "SELECT * FROM customers WHERE email = 'c7'\n"
#define JOIN         "SELECT * FROM customers c JOIN orders o ON o.customer = c.id WHERE c.id = 7\n"
#define UPDATE       "UPDATE customers SET balance = balance + 1 WHERE id = 7\n"
#define INSERT       "INSERT INTO orders (customer, total) VALUES (9, #)\n"

static const struct row {
    const char *name;
    struct step request;
    /* It may send so many messages to and from each node that has a part of its database. */
    unsigned for_each_node;
    enum mesh_kind only; /* it takes so long that other messages and entries can't be told from the nodes' chores */
} rows[] = {
    {"login", {SQL, "reconnect"}},
    {"lookup by key", {SQL, BY_KEY}},
    {"lookup by a unique index", {SQL, BY_EMAIL}},
    {"lookup by a plain index", {SQL, "SELECT * FROM customers WHERE city = 7"}},
    {"range", {SQL, "SELECT * FROM customers WHERE id BETWEEN 10 AND 20"}},
    {"top of a table", {SQL, "SELECT * FROM customers ORDER BY id LIMIT 5"}},
    {"join", {SQL, JOIN}},
    {"insert", {SQL, "INSERT INTO notes VALUES (#)"}},
    {"insert with a serial id, an index and a foreign key", {SQL, INSERT}},
    {"upsert", {SQL, "INSERT INTO customers (email) VALUES ('c8') ON CONFLICT (email) DO UPDATE SET balance = #"}},
    {"update", {SQL, UPDATE}},
    {"update by an index", {SQL, "UPDATE customers SET balance = # WHERE email = 'c7'"}},
    {"insert and delete", {SQL, "INSERT INTO notes VALUES (-1)\nDELETE FROM notes WHERE id = -1"}},
    {"READ COMMITTED block", {SQL, "BEGIN\n" BY_EMAIL UPDATE INSERT "COMMIT"}},
    {"REPEATABLE READ reader", {SQL, REPEATABLE BY_KEY JOIN "COMMIT"}, 4},
    {"REPEATABLE READ writer", {SQL, REPEATABLE BY_EMAIL UPDATE INSERT "COMMIT"}, 4},
    {"SERIALIZABLE reader", {SQL, SERIALIZABLE BY_KEY JOIN "COMMIT"}, 4},
    {"SERIALIZABLE writer", {SQL, SERIALIZABLE BY_EMAIL UPDATE INSERT "COMMIT"}, 4},
    {"pins of a long reader", {SQL, REPEATABLE BY_KEY "SELECT pg_sleep(2.5)\nCOMMIT", "whole"}, .only = MESH_PINS},
    {"job from a queue", {SQL, "SELECT id FROM orders ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"}},
    {"subquery", {SQL, "SELECT (SELECT count(*) FROM orders WHERE customer = c.id) FROM customers c WHERE id = 7"}},
    {"function", {SQL, "DO $$ BEGIN PERFORM FROM customers WHERE email = 'c7'; END $$"}},
    {"cursor", {SQL, "BEGIN\nDECLARE c CURSOR FOR " BY_EMAIL "FETCH c\nCOMMIT"}, 2}, /* it can't start again */
    {"delete with a foreign key", {SQL, "INSERT INTO customers (id) VALUES (-1)\nDELETE FROM customers WHERE id = -1"}},
    {"catalog", {SQL, "SELECT attname FROM pg_attribute WHERE attrelid = 'customers'::regclass"}},
    {"hashed table: lookup", {SQL, "SELECT * FROM hashed WHERE id = 7"}},
    {"hashed table: update", {SQL, "UPDATE hashed SET n = # WHERE id = 7"}},
    {"hashed table: join", {SQL, "SELECT * FROM hashed h JOIN customers c ON c.id = h.n WHERE h.id = 8"}},
    {"key of Redis", {SQL, "SELECT cairn.set_key('default', 'b', cairn.get_key('default', 'a'))"}},
    {"record of a topic", {SQL, "SELECT cairn.produce('events', 'key', 'value')"}},
    {"advisory lock", {SQL, "SELECT pg_advisory_xact_lock(1)"}},
    {"NOTIFY", {SQL, "NOTIFY news"}},
    {"SET DEFAULT", {SQL, "ALTER TABLE notes ALTER id SET DEFAULT #"}},
    {"ADD COLUMN", {SQL, "ALTER TABLE notes ADD c# int"}},
    {"CREATE TABLE", {SQL, "CREATE TABLE t# (id int PRIMARY KEY)"}},
    {"one partition: join", {SQL, JOIN, "whole"}},
    {"one partition: READ COMMITTED block", {SQL, "BEGIN\n" BY_EMAIL UPDATE INSERT "COMMIT", "whole"}},
    {"one partition: REPEATABLE READ", {SQL, REPEATABLE BY_EMAIL UPDATE INSERT "COMMIT", "whole"}},
    {"one partition: SERIALIZABLE", {SQL, SERIALIZABLE BY_EMAIL UPDATE INSERT "COMMIT", "whole"}},
    {"one partition: SERIALIZABLE insert", {SQL, SERIALIZABLE INSERT "COMMIT", "whole"}},
    {"one partition: SET DEFAULT", {SQL, "ALTER TABLE notes ALTER id SET DEFAULT #", "whole"}},
    {"one partition: CREATE and DROP TABLE", {SQL, "CREATE TABLE t (id int PRIMARY KEY)\nDROP TABLE t", "whole"}},

    /* The keys a, b and c are in different partitions. */
    {"login", {REDIS, "reconnect"}},
    {"GET", {REDIS, "GET a"}},
    {"SET", {REDIS, "SET a #"}},
    {"list", {REDIS, "LPUSH list #\nBLPOP list 1"}},
    {"stream", {REDIS, "XADD stream * n #\nXREAD COUNT 1 BLOCK 10 STREAMS stream 0"}},
    {"RENAME", {REDIS, "SET {a}old 1\nRENAME {a}old {b}new"}},
    {"SELECT", {REDIS, "SELECT 0"}},
    {"MGET", {REDIS, "MGET a b c"}},
    {"MSET", {REDIS, "MSET a # b # c #"}},
    {"MULTI in one slot", {REDIS, "MULTI\nINCR a\nGET {a}b\nEXEC"}},
    {"MULTI that reads", {REDIS, "MULTI\nGET a\nGET b\nEXEC"}},
    {"MULTI with WATCH", {REDIS, "WATCH a\nMULTI\nINCR b\nINCR c\nEXEC"}},
    {"script that reads", {REDIS, "EVAL \"return redis.call('GET', KEYS[1]) .. redis.call('GET', KEYS[2])\" 2 a b"}},
    {"script that writes", {REDIS, "EVAL \"return redis.call('SET', KEYS[2], redis.call('GET', KEYS[1]))\" 2 a b"}},
    {"SCAN", {REDIS, "SCAN 0 COUNT 10"}},
    {"SUBSCRIBE", {REDIS, "SUBSCRIBE weather#\nUNSUBSCRIBE weather#"}},
    {"PUBLISH", {REDIS, "PUBLISH news #"}},
    {"SPUBLISH", {REDIS, "SPUBLISH news #"}},

    {"login", {MONGO, "reconnect"}},
    {"find by _id", {MONGO, "{'find': 'users', 'filter': {'_id': 1}, " DB}},
    {"find by an index", {MONGO, "{'find': 'users', 'filter': {'email': 'a'}, " DB}},
    {"aggregate", {MONGO, "{'aggregate': 'users', 'pipeline': [{'$count': 'n'}], 'cursor': {}, " DB}},
    {"insert", {MONGO, "{'insert': 'users', 'documents': [{'email': 'u#'}], " DB}},
    {"update", {MONGO, "{'update': 'users', 'updates': [{'q': {'email': 'a'}, 'u': {'$inc': {'n': 1}}}], " DB}},
    {"insert and delete",
     {MONGO, "{'insert': 'users', 'documents': [{'email': 'brief'}], " DB
             "\n{'delete': 'users', 'deletes': [{'q': {'email': 'brief'}, 'limit': 1}], " DB}},
    {"update of many",
     {MONGO, "{'update': 'users', 'updates': [{'q': {'n': -1}, 'u': {'$inc': {'n': 1}}, 'multi': true}], " DB}},
    {"count", {MONGO, "{'count': 'users', 'query': {'email': 'a'}, " DB}},
    {"distinct", {MONGO, "{'distinct': 'users', 'key': 'n', " DB}},
    {"listIndexes", {MONGO, "{'listIndexes': 'users', " DB}},
    {"retryable write",
     {MONGO, "{'findAndModify': 'users', 'query': {'_id': 2}, 'update': {'$set': {'n': #}}, " IN_SESSION DB}},
    {"transaction",
     {MONGO,
      "{'find': 'users', 'filter': {'_id': 1}, 'startTransaction': true, 'autocommit': false, " IN_SESSION DB "\n"
      "{'insert': 'users', 'documents': [{'email': 't#'}], 'autocommit': false, " IN_SESSION DB "\n"
      "{'commitTransaction': 1, 'autocommit': false, " IN_SESSION "'$db': 'admin'}"},
     4},

    {"login", {CQL, "reconnect"}},
    {"SELECT of a partition", {CQL, "SELECT * FROM shop.events WHERE id = 1"}},
    {"SELECT with IN", {CQL, "SELECT * FROM shop.events WHERE id IN (1, 5)"}},
    {"SELECT by an index", {CQL, "SELECT * FROM shop.events WHERE tag = 1"}},
    {"INSERT", {CQL, "INSERT INTO shop.events (id, at, tag) VALUES (2, #, #)"}},
    {"DELETE", {CQL, "DELETE FROM shop.events WHERE id = 6 AND at = #"}},
    {"UPDATE with IF", {CQL, "UPDATE shop.events SET tag = 1 WHERE id = 1 AND at = 1 IF tag = 1"}},
    {"BATCH",
     {CQL, "BEGIN BATCH INSERT INTO shop.events (id, at) VALUES (3, #); DELETE FROM shop.events WHERE id = 4; "
           "APPLY BATCH"}},

    {"GetItem", {DYNAMO, "GetItem {" ITEM KEY ", 'ConsistentRead': true}"}},
    {"BatchGetItem",
     {DYNAMO, "BatchGetItem {'RequestItems': {'items': {'Keys': [{'id': {'N': '1'}, 'part': {'N': '1'}}, "
              "{'id': {'N': '5'}, 'part': {'N': '1'}}]}}}"}},
    {"Query",
     {DYNAMO, "Query {" ITEM "'KeyConditionExpression': 'id = :n', 'ExpressionAttributeValues': {':n': {'N': '1'}}}"}},
    {"Query of an index",
     {DYNAMO, "Query {" ITEM "'IndexName': 'by_tag', 'KeyConditionExpression': 'tag = :n', "
              "'ExpressionAttributeValues': {':n': {'N': '1'}}}"}},
    {"Scan", {DYNAMO, "Scan {" ITEM "'Limit': 1}"}},
    {"DescribeTable", {DYNAMO, "DescribeTable {'TableName': 'items'}"}},
    {"TransactGetItems", {DYNAMO, "TransactGetItems {'TransactItems': [{'Get': {" ITEM KEY "}}]}"}},
    {"PutItem", {DYNAMO, "PutItem {" ITEM "'Item': {'id': {'N': '2'}, 'part': {'N': '#'}, 'tag': {'N': '#'}}}"}},
    {"UpdateItem",
     {DYNAMO, "UpdateItem {" ITEM KEY ", 'UpdateExpression': 'ADD n :n', "
              "'ExpressionAttributeValues': {':n': {'N': '1'}}}"}},
    {"TransactWriteItems",
     {DYNAMO,
      "TransactWriteItems {'TransactItems': [{'Put': {" ITEM "'Item': {'id': {'N': '3'}, 'part': {'N': '#'}}}}, "
      "{'ConditionCheck': {" ITEM KEY ", 'ConditionExpression': 'attribute_exists(id)'}}]}"}},

    {"login", {KAFKA, "reconnect"}},
    {"Metadata", {KAFKA, "metadata events"}},
    {"Fetch", {KAFKA, "fetch events"}},
    {"Produce", {KAFKA, "produce events"}},
    {"ListOffsets", {KAFKA, "offsets events"}},
    {"OffsetCommit", {KAFKA, "commit events"}},
    {"OffsetFetch", {KAFKA, "committed events"}},

    {"GetObject", {S3, "GET /photos/first"}},
    {"ListObjects", {S3, "GET /photos?list-type=2"}},
    {"ListBuckets", {S3, "GET /"}},
    {"PutObject", {S3, "PUT /photos/# content"}},
    {"PutObject and DeleteObject", {S3, "PUT /photos/brief content\nDELETE /photos/brief"}},
};

/* These rows must still fail. */
static const char *const failing[] = {
    /* Known fault: snapshots-ask-all-nodes */
    "SQL one partition: REPEATABLE READ",
    "SQL one partition: SERIALIZABLE",
    "SQL one partition: SERIALIZABLE insert",
    /* Known fault: ddl-asks-all-nodes */
    "SQL SET DEFAULT",
    "SQL ADD COLUMN",
    "SQL CREATE TABLE",
    "SQL one partition: SET DEFAULT",
    "SQL one partition: CREATE and DROP TABLE",
};

static bool is_known_to_fail(const struct row *row)
{
    char name[100];
    snprintf(name, sizeof name, "%s %s", protocols[row->request.protocol].name, row->name);
    for (size_t i = 0; i < ARRAY_COUNT(failing); i++)
        if (strcmp(name, failing[i]) == 0) return true;
    return false;
}

/* ---- a cluster ---- */

static struct bed {
    struct rig rig;
    struct sim_node *clients_machine;
    struct sim_server *gateway, *bystander;
    struct scripted_client client, strangers[DATA_NODES_MAX][ARRAY_COUNT(strangers)], listeners[2];
    uint64_t frames[MESH_KIND_COUNT];
    uint32_t table; /* the one that is being split */
    uint32_t whole_table, files_table;
} bed;

static void connect_client(struct scripted_client *c, const struct sim_server *server, const struct step *step)
{
    c->machine = bed.clients_machine;
    c->address = server->address;
    c->protocol = step->protocol;
    c->database = step->database != NULL ? step->database : "cairn";
    scripted_reconnect(c);
}

static void run_step(struct scripted_client *c, const struct sim_server *server, const struct step *step)
{
    connect_client(c, server, step);
    scripted_run(c, step->script);
}

static uint32_t storage_ids[64];
static size_t storage_id_count;

static void find_storage_ids(struct actor *a)
{
    enum { FIRST_STORAGE_ID = 10000 };
    uint8_t from[4];
    put_be32(from, FIRST_STORAGE_ID);
    storage_id_count = 0;
    txn_begin(a->s, (struct txn_options){0});
    for (size_t count = 1; count != 0;) {
        const struct data_row *found;
        struct data_cursor *cursor = data_scan(a->s, bed.table, (struct data_range){bytes_of(from, 4)}, 0, 1);
        OK(data_next(cursor, &found, &count, &a->err));
        if (count != 0) {
            ASSERT(storage_id_count < ARRAY_COUNT(storage_ids));
            storage_ids[storage_id_count++] = get_be32(found->key.p);
            put_be32(from, get_be32(found->key.p) + 1);
        }
        data_cursor_close(cursor);
    }
    OK(txn_commit(a->s, &a->err));
}

static void split_between_sql_tables(uint32_t table)
{
    bed.table = table;
    actor_run(&bed.rig, 0, &(struct actor){0}, find_storage_ids);
    for (size_t i = 0; i < storage_id_count; i++) {
        uint8_t key[4];
        put_be32(key, storage_ids[i]);
        split_at_key(bed.rig.c, table, bytes_of(key, sizeof key));
    }
}

/* Of the ordered tables that exist so far. The empty partitions come after all keys. */
static void split_tables(const struct size *size, uint32_t whole)
{
    uint32_t last = 0;
    const struct catalog *catalog = cluster_catalog(bed.rig.c);
    for (size_t i = 0; i < catalog->table_count; i++) last = MAX(last, catalog->tables[i].id);
    for (uint32_t id = TABLE_DEFAULT; id <= last; id++) {
        const struct catalog_table *table = catalog_table(cluster_catalog(bed.rig.c), id);
        if (table == NULL || id == whole || !place_ordered(table->is.by)) continue;
        const char *oid = strstr(table->is.name, "sql.");
        if (oid != NULL && oid[4 + strspn(oid + 4, "0123456789")] == 0) split_between_sql_tables(id);
        for (unsigned i = 0; i < size->empty_partitions; i++)
            split_at_key(bed.rig.c, id, bytes_of((uint8_t[]){0xff, 0xff, (uint8_t)(1 + i)}, 3));
    }
}

static uint32_t table_of_database(const char *name)
{
    char query[100], table_name[40];
    uint32_t table;
    snprintf(query, sizeof query, "SELECT 'sql.' || oid || '.' FROM pg_database WHERE datname = '%s'", name);
    run_step(&bed.client, &bed.rig.c->servers[0], &(struct step){SQL, query});
    const char *found = memmem(bed.client.reply, bed.client.reply_bytes, "sql.", 4);
    snprintf(table_name, sizeof table_name, "sql.%lu", strtoul(found + 4, NULL, 10));
    assert_int_equal(data_internal_table_find(bed.rig.c->servers[0].node->shards[0].data, table_name, &table), ST_OK);
    return table;
}

static void wait_until_whole(void)
{
    char why[200] = "";
    for (unsigned i = 0, calm = 0; calm < 5; i++) {
        if (i == 300) fail_msg("%s", why);
        world_run(bed.rig.w, NS_PER_S);
        calm = sim_cluster_ready(bed.rig.c) && sim_cluster_whole(bed.rig.c, why, sizeof why) ? calm + 1 : 0;
    }
}

static bool has_replica(const struct shard *shard, uint32_t table)
{
    const struct catalog *catalog = cluster_catalog(bed.rig.c);
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(catalog, catalog_table(catalog, table)->rows, &at, &p);)
        if (catalog_replica_on_node(&p, shard->mesh->o.node_id) != NULL) return true;
    return false;
}

/* A long reader pins its database, and the table of files, which it may yet read. That lies on as many nodes as the planner has chosen,
 * so only pins to other nodes count. */
static enum mesh_fate count_frame(void *shard, const struct mesh_frame *f, uint64_t *out_delay_ns)
{
    if (f->kind == MESH_PINS && (has_replica(shard, bed.whole_table) || has_replica(shard, bed.files_table)))
        return MESH_PASS;
    bed.frames[f->kind]++;
    return MESH_PASS;
}

static void bed_init(const struct size *size)
{
    memset(&bed, 0, sizeof bed);
    struct world *w = bed.rig.w = world_new(1);
    struct sim_cluster *c = bed.rig.c = sim_cluster_new(
        w,
        &(struct sim_cluster_options){.nodes = size->data_nodes, .shards = 1, .partitions = size->hashed_partitions});
    world_start(bed.clients_machine = world_node_new(w, "10.9.0.1"), 1, NULL, NULL);
    wait_until_whole();
    for (size_t i = 0; i < ARRAY_COUNT(data); i++) run_step(&bed.client, &c->servers[0], &data[i]);
    bed.whole_table = table_of_database("whole");
    assert_int_equal(data_internal_table_find(c->servers[0].node->shards[0].data, "files", &bed.files_table), ST_OK);
    split_tables(size, bed.whole_table);
    for (unsigned i = 0; i < size->strangers; i++) {
        for (size_t k = 0; k < ARRAY_COUNT(strangers); k++) {
            bed.strangers[i][k].number = i;
            run_step(&bed.strangers[i][k], &c->servers[i], &strangers[k]);
        }
    }
    run_step(&bed.listeners[0], &c->servers[0], &(struct step){REDIS, "SUBSCRIBE news\nSSUBSCRIBE news"});
    wait_until_whole();
    run_step(&bed.client, &c->servers[0], &(struct step){HTTP, "POST /api/moves/pause"});
    bed.gateway = cluster_add(c, NULL);
    bed.bystander = cluster_add(c, NULL);
    wait_until_whole();
    /* On a node with replicas, its reads would be messages or not, depending on who leads. */
    run_step(&bed.listeners[1], bed.gateway, &(struct step){SQL, "LISTEN news"});
    for (unsigned i = 0; i < c->count; i++) c->servers[i].node->shards[0].mesh->o.fate = count_frame;
    bed.client.number = 100;
}

static void bed_deinit(void)
{
    struct host_stats stats;
    host_stats(host_of(&bed.rig, bed.gateway->index), &stats);
    assert_int_equal(stats.replicas, 0);
    host_stats(host_of(&bed.rig, bed.bystander->index), &stats);
    assert_int_equal(stats.replicas, 0);
    assert_null(sim_cluster_finding(bed.rig.c));
    sim_cluster_free(bed.rig.c);
    rig_deinit(&bed.rig);
}

/* ---- counting ---- */

struct cost {
    uint64_t messages, entries, frames[MESH_KIND_COUNT];
    bool waits; /* for the paused node */
};

/* Raft's messages follow from the entries. The others are sent by the clock. */
static bool is_counted(const struct row *row, unsigned kind)
{
    if (row->only != 0) return kind == row->only;
    return kind != MESH_RAFT && kind != MESH_BEAT && kind != MESH_SWIM && kind != MESH_REPORT && kind != MESH_PING &&
           kind != MESH_PONG;
}

static uint64_t ms_to_run(const struct row *row)
{
    uint64_t began_ns = world_now_ns(bed.rig.w);
    bed.client.number++;
    scripted_run(&bed.client, row->request.script);
    return (world_now_ns(bed.rig.w) - began_ns) / NS_PER_MS;
}

static bool grows(const struct row *row, const struct cost *in_small, const struct cost *in_large)
{
    uint64_t allowed = in_small->messages + (uint64_t)row->for_each_node * (large.data_nodes - REPLICAS);
    return in_large->messages > allowed || in_large->entries > in_small->entries;
}

/* The nodes' own chores go on meanwhile, so each count is the lowest of some runs. The large
 * cluster has more chores, so it gets more runs while it seems to cost more than `in_small`. */
static struct cost cost_of(const struct row *row, const struct cost *in_small)
{
    struct cost cost = {UINT64_MAX, UINT64_MAX};
    uint64_t quickest_ms = UINT64_MAX;
    connect_client(&bed.client, bed.gateway, &row->request);
    ms_to_run(row); /* the first run fills caches, and may find other rows than later ones */
    world_run(bed.rig.w, REST_MS * NS_PER_MS);
    for (unsigned run = 0; run < RUNS || (run < RUNS_MAX && in_small != NULL && grows(row, in_small, &cost)); run++) {
        uint64_t entries = raft_watch_commits(bed.rig.c->watch), messages = 0;
        memset(bed.frames, 0, sizeof bed.frames);
        uint64_t ms = ms_to_run(row);
        quickest_ms = MIN(quickest_ms, ms);
        world_run(bed.rig.w, SETTLE_MS * NS_PER_MS);
        for (unsigned kind = 0; kind < MESH_KIND_COUNT; kind++)
            messages += is_counted(row, kind) ? bed.frames[kind] : 0;
        if (messages < cost.messages) memcpy(cost.frames, bed.frames, sizeof cost.frames);
        cost.messages = MIN(cost.messages, messages);
        cost.entries = row->only != 0 ? 0 : MIN(cost.entries, raft_watch_commits(bed.rig.c->watch) - entries);
        world_run(bed.rig.w, REST_MS * NS_PER_MS);
    }
    world_pause(bed.bystander->machine, PAUSE_MS * NS_PER_MS);
    cost.waits = ms_to_run(row) > quickest_ms + PAUSE_MS / 4;
    world_run(bed.rig.w, (PAUSE_MS + SETTLE_MS) * NS_PER_MS);
    return cost;
}

static const char *chosen = "";

static void measure(const struct size *size, const struct cost *in_small, struct cost out[ARRAY_COUNT(rows)])
{
    bed_init(size);
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        if (strstr(rows[i].name, chosen) != NULL) out[i] = cost_of(&rows[i], in_small != NULL ? &in_small[i] : NULL);
    bed_deinit();
}

static void test_no_request_pays_for_what_it_does_not_touch(void **state)
{
    static struct cost in_small[ARRAY_COUNT(rows)], in_large[ARRAY_COUNT(rows)];
    unsigned wrong = 0;
    measure(&small, NULL, in_small);
    measure(&large, in_small, in_large);
    printf("%-9s %-52s %10s %10s\n", "", "in the small and the large cluster:", "messages", "entries");
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        const struct row *row = &rows[i];
        const struct cost *a = &in_small[i], *b = &in_large[i];
        if (strstr(row->name, chosen) == NULL) continue;
        bool has_grown = grows(row, a, b), waits = a->waits || b->waits;
        bool is_wrong = (has_grown || waits) != is_known_to_fail(row);
        printf("%-9s %-52s %5d %4d %5d %4d%s%s%s\n", protocols[row->request.protocol].name, row->name, (int)a->messages,
               (int)b->messages, (int)a->entries, (int)b->entries, has_grown ? "  grows" : "", waits ? "  waits" : "",
               is_wrong ? "  WRONG" : "");
        for (unsigned kind = 0; (is_wrong || *chosen != 0) && kind < MESH_KIND_COUNT; kind++)
            if (is_counted(row, kind) && a->frames[kind] + b->frames[kind] != 0)
                printf("%51s kind %2u of mesh.h %4d %4d\n", "", kind, (int)a->frames[kind], (int)b->frames[kind]);
        wrong += is_wrong;
    }
    assert_int_equal(wrong, 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_request_pays_for_what_it_does_not_touch)};
    if (argc > 1) chosen = argv[1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
