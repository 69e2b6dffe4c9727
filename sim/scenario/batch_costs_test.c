/* batch_costs_test.c - a request with many items does not send a message, or log an entry, for each.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The client's node has no replicas, so every read, lock and commit is a message. */
#include <inttypes.h>

#include "mesh/mesh_internal.h"
#include "sim/scenario/protocols_test_util.h"

enum { ITEMS = 500, KAFKA_PARTITIONS = 100, BEFORE_GATEWAY = 4, SETTLE_MS = 30 };

#define DB "], '$db': 'shop'}"
#define RETRYABLE \
    "], 'lsid': {'id': {'$binary': {'base64': 'AAAAAAAAAAAAAAAAAAAAAA==', 'subType': '04'}}}, '$db': 'shop', "
#define TXN(number) RETRYABLE "'txnNumber': {'$numberLong': '" #number "'}"
#define LOOKUP(field)                                                                                              \
    "{'aggregate': 'a', 'cursor': {}, 'pipeline': [{'$lookup': {'from': 'b', 'localField': '_id', 'as': 'found', " \
    "'foreignField': '" field "'}}, {'$count': 'n'}" DB

/* A request is its front, ITEMS times its item with `@` for a number, and its end. The rows run in this order. */
static const struct row {
    const char *name;
    enum scripted_protocol protocol;
    const char *front, *item, *end;
    uint64_t requests_max, entries_max; /* 0: the row only prepares for others */
} rows[] = {
    {"", MONGO, "{'createIndexes': 'a', 'indexes': [{'key': {'k': 1}, 'name': 'k', 'unique': true}" DB},
    {"", MONGO, "{'insert': 'b', 'documents': [", "{'_id': @, 'n': @}", DB},
    {"", KAFKA, "create events"},
    {"", KAFKA, "commit events"},
    {"ListOffsets", KAFKA, "offsets events", NULL, NULL, 10, 10},
    {"OffsetFetch", KAFKA, "committed events", NULL, NULL, 10, 10},
    {"upserts by _id", MONGO, "{'update': 'a', 'updates': [",
     "{'q': {'_id': @}, 'u': {'$set': {'k': @}}, 'upsert': true}", TXN(1) "}", 40, 20},
    {"updates by a unique key", MONGO, "{'update': 'a', 'updates': [", "{'q': {'k': @}, 'u': {'$inc': {'n': 1}}}",
     TXN(2) "}", 40, 20},
    {"$lookup by _id", MONGO, LOOKUP("_id"), NULL, NULL, 20, 10},
    {"$lookup without an index", MONGO, LOOKUP("n"), NULL, NULL, 20, 10},
    {"$merge", MONGO, "{'aggregate': 'a', 'cursor': {}, 'pipeline': [{'$merge': 'b'}" DB, NULL, NULL, 30, 10},
    {"deletes", MONGO, "{'delete': 'a', 'deletes': [", "{'q': {'_id': @}, 'limit': 1}", TXN(3) "}", 40, 20},
    {"inserts in a transaction", MONGO, "{'insert': 'a', 'documents': [", "{'_id': @, 'k': @}",
     TXN(4) ", 'startTransaction': true, 'autocommit': false}", 20, 10},
    {"", REDIS, "SADD s ", "@ ", ""},
    {"a script that looks up many members", REDIS,
     "EVAL \"for i = 1, 500 do redis.call([[SISMEMBER]], KEYS[1], i) end\" 1 s", NULL, NULL, 40, 10},
    {"pipelined SPOPs", REDIS, "", "SPOP s\r\n", "PING", 20, 20},
};

static struct rig rig;
static uint64_t requests;

static enum mesh_fate count_reply(void *server, const struct mesh_frame *f, uint64_t *out_delay_ns)
{
    requests += f->kind == MESH_REPLY;
    return MESH_PASS;
}

static void wait_until_whole(void)
{
    char why[200] = "";
    for (unsigned i = 0, calm = 0; calm < 3; i++) {
        if (i == 300) fail_msg("%s", why);
        world_run(rig.w, NS_PER_S);
        calm = sim_cluster_ready(rig.c) && sim_cluster_whole(rig.c, why, sizeof why) ? calm + 1 : 0;
    }
}

static void put_text(const char *text, unsigned number, struct buf *out)
{
    for (; text != NULL && *text != 0; text++) {
        if (*text == '@') buf_printf(out, "%u", number);
        else buf_put_u8(out, *text == '\'' ? '"' : (uint8_t)*text);
    }
}

static void run(struct scripted_client *client, const struct row *row)
{
    struct buf line = {0};
    put_text(row->front, 0, &line);
    for (unsigned i = 0; row->item != NULL && i < ITEMS; i++) {
        if (i != 0 && row->protocol == MONGO) buf_put_u8(&line, ',');
        put_text(row->item, i, &line);
    }
    put_text(row->end, 0, &line);
    buf_put_u8(&line, 0);
    scripted_exchange(client, (const char *)line.p);
    world_run(rig.w, SETTLE_MS * NS_PER_MS);
    buf_deinit(&line);
}

static void test_items_share_their_requests(void **state)
{
    static struct scripted_client client = {.kafka_partitions = KAFKA_PARTITIONS};
    rig.w = world_new(1);
    rig.c = sim_cluster_new(rig.w, &(struct sim_cluster_options){.nodes = 3, .shards = 1, .partitions = 1});
    world_start(client.machine = world_node_new(rig.w, "10.9.0.1"), 1, NULL, NULL);
    wait_until_whole();
    client.address = rig.c->servers[0].address;
    for (const struct row *row = rows; row < rows + BEFORE_GATEWAY; row++) {
        client.protocol = row->protocol;
        scripted_reconnect(&client);
        run(&client, row);
    }
    client.protocol = HTTP;
    scripted_reconnect(&client);
    scripted_run(&client, "POST /api/moves/pause");
    struct sim_server *gateway = cluster_add(rig.c, NULL);
    wait_until_whole();
    gateway->node->shards[0].mesh->o.fate = count_reply;
    client.address = gateway->address;
    bool all_fit = true;
    for (const struct row *row = rows + BEFORE_GATEWAY; row < rows + ARRAY_COUNT(rows); row++) {
        client.protocol = row->protocol;
        scripted_reconnect(&client);
        uint64_t entries = raft_watch_commits(rig.c->watch);
        requests = 0;
        run(&client, row);
        entries = raft_watch_commits(rig.c->watch) - entries;
        if (row->requests_max == 0) continue;
        printf("%s: %" PRIu64 " requests, %" PRIu64 " entries\n", row->name, requests, entries);
        all_fit = all_fit && requests != 0 && requests <= row->requests_max && entries <= row->entries_max;
    }
    assert_true(all_fit);
    assert_null(sim_cluster_finding(rig.c));
    sim_cluster_free(rig.c);
    rig_deinit(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_items_share_their_requests)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
