/* unknown_outcomes_test.c - on every way to commit, an unknown outcome is reported as that, and the commit is not repeated.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each write leaves marks, which a read shows. Several clients write at once, so that they share commits where they can. One COMMIT
 * times out, but takes effect. So each client must be told of success or of an unknown outcome, and each mark must exist once. */
#include "document/value/document.h"
#include "format/pg_message.h"
#include "scalar/value/scalar.h"
#include "sim/scenario/data_test_util.h"
#include "topic/topic.h"
#include "wire/cql/cql_frame.h"

#define MARK "xMARKx"
enum { WRITERS = 6, ROUNDS = 4 };

struct dialect {
    void (*put)(struct buf *out,
                const char *request); /* with the greeting, as each request has a connection of its own */
    const char *unknown;              /* in the reply */
};

struct path {
    const char *name;
    const struct dialect *protocol;
    const char *setup[2];
    const char *write; /* a # stands for the writer's number */
    const char *success;
    unsigned marks; /* of one write */
    const char *read;
    bool is_shared;    /* several writers must get the unknown outcome of one commit */
    bool read_deletes; /* so that a repeated write shows, although it leaves the same keys */
    const char *bug;   /* a planted one that this path must show */
};

/* ---- protocols ---- */

static void put_resp(struct buf *out, const char *request) { buf_printf(out, "%s\r\n", request); }

static void put_sql(struct buf *out, const char *request)
{
    size_t begun = pg_message_begin(out, 0);
    buf_put_be32(out, PG_PROTOCOL_3);
    buf_put_bytes(out, BYTES_LIT("user\0cairn\0\0"));
    pg_message_end(out, begun);
    pg_message_put(out, 'Q', bytes_of(request, strlen(request) + 1));
}

static void put_cql_frame(struct buf *out, uint8_t opcode, struct buf *body)
{
    buf_put_be32(out, (uint32_t)CQL_PROTOCOL << 24);
    buf_put_u8(out, opcode);
    buf_put_be32(out, (uint32_t)body->n);
    buf_put_bytes(out, buf_view(body));
    buf_deinit(body);
}

static void put_cql(struct buf *out, const char *request)
{
    enum { QUORUM = 4 };
    struct buf startup = {0}, query = {0};
    buf_put_be16(&startup, 1);
    cql_put_string("CQL_VERSION", &startup);
    cql_put_string("3.0.0", &startup);
    put_cql_frame(out, OPCODE_STARTUP, &startup);
    buf_put_be32(&query, (uint32_t)strlen(request));
    buf_put_text(&query, request);
    buf_put_be16(&query, QUORUM);
    buf_put_u8(&query, 0);
    put_cql_frame(out, OPCODE_QUERY, &query);
}

/* The request is a command and a collection. Each command that writes adds one mark. */
static void put_mongo(struct buf *out, const char *request)
{
    enum { OP_MSG = 2013, HEAD_BYTES = 21 };
    char name[20], collection[20];
    struct doc_context context = {0};
    struct doc_builder command = doc_begin(&context, BSON_DOCUMENT), mark = doc_begin(&context, BSON_DOCUMENT),
                       list = doc_begin(&context, BSON_ARRAY);
    ASSERT(sscanf(request, "%19s %19s", name, collection) == 2);
    doc_put_text(&mark, "marks", MARK);
    doc_put_text(&command, name, collection);
    if (strcmp(name, "insert") == 0) {
        doc_put(&list, "", doc_end(&mark));
        doc_put(&command, "documents", doc_end(&list));
    } else if (strcmp(name, "findAndModify") == 0) {
        doc_put(&command, "update", doc_of(&context, "$push", doc_end(&mark)));
        doc_put(&command, "upsert", bson_bool(true));
    }
    doc_put_text(&command, "$db", "test");
    struct bytes body = doc_end(&command).data;
    const uint32_t head[] = {HEAD_BYTES + (uint32_t)body.n, 1, 0, OP_MSG, 0};
    for (size_t i = 0; i < ARRAY_COUNT(head); i++) buf_put_u32(out, head[i]);
    buf_put_u8(out, 0);
    buf_put_bytes(out, body);
    arena_deinit(&context.arena);
}

/* The request is an operation and its body, with apostrophes for quotation marks. */
static void put_dynamo(struct buf *out, const char *request)
{
    const char *body = strchr(request, '{');
    buf_printf(out, "POST / HTTP/1.1\r\nHost: localhost\r\nX-Amz-Target: DynamoDB_20120810.%.*s\r\n",
               (int)(body - request - 1), request);
    buf_printf(out, "Content-Length: %zu\r\n\r\n", strlen(body));
    for (; *body != 0; body++) buf_put_u8(out, *body == '\'' ? '"' : (uint8_t)*body);
}

/* The request is a method, a path and a body. */
static void put_s3(struct buf *out, const char *request)
{
    const char *body = strchr(strchr(request, ' ') + 1, ' ') + 1;
    buf_printf(out, "%.*sHTTP/1.1\r\nHost: localhost\r\nx-amz-content-sha256: UNSIGNED-PAYLOAD\r\n",
               (int)(body - request), request);
    buf_printf(out, "Content-Length: %zu\r\n\r\n%s", strlen(body), body);
}

static const struct dialect RESP = {put_resp, "-UNKNOWN"}, SQL = {put_sql, "C40003"},
                            CQL = {put_cql, "the simulator has timed it out"},
                            MONGO = {put_mongo, "WriteConcernFailed"}, DYNAMO = {put_dynamo, "InternalServerError"},
                            S3 = {put_s3, "InternalError"};

/* ---- the ways to commit ---- */

#define TWELVE_KEYS "a0 b0 a1 b1 a2 b2 a3 b3 a4 b4 a5 b5"
#define TAKE_KEYS                                                                                                      \
    "EVAL \"local all = '' for _, k in ipairs(KEYS) do all = all .. (redis.call('GETDEL', k) or '') end return all\" " \
    "12 " TWELVE_KEYS
#define APPEND_TWICE \
    "EVAL \"for _, k in ipairs(KEYS) do redis.call('APPEND', k, ARGV[1]) end return 'done'\" 2 a# b# " MARK
#define ADD_ITEM(number)                                                                           \
    "'TableName':'items','Key':{'id':{'S':'" number "'}},'UpdateExpression':'SET m = list_append(" \
    "if_not_exists(m, :none), :m)','ExpressionAttributeValues':{':none':{'L':[]},':m':{'L':[{'S':'" MARK "'}]}}"
#define CREATE_ITEMS                                                                                             \
    "CreateTable {'TableName':'items','BillingMode':'PAY_PER_REQUEST','AttributeDefinitions':[{'AttributeName':" \
    "'id','AttributeType':'S'}],'KeySchema':[{'AttributeName':'id','KeyType':'HASH'}]}"
#define CREATE_KEYSPACE "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
#define CQL_VOID        "\x08" /* the opcode of a result, which no error's header has */

/* clang-format off */
static const struct path PATHS[] = {
    {"MSET", &RESP, {0}, "MSET a# " MARK " b# " MARK, "+OK", 2, TAKE_KEYS,
     .is_shared = true, .read_deletes = true, .bug = "mset_repeats_unknown_commit"},
    {"MULTI", &RESP, {0}, "MULTI\r\nAPPEND a# " MARK "\r\nAPPEND b# " MARK "\r\nEXEC", "*2", 2, "MGET " TWELVE_KEYS,
     .bug = "txn_repeats_unknown_commit"},
    {"pipelined scripts", &RESP, {0}, APPEND_TWICE "\r\n" APPEND_TWICE, "done", 4, "MGET " TWELVE_KEYS,
     .bug = "scripts_repeat_unknown_commit"},
    {"one partition", &SQL, {"CREATE TABLE t AS SELECT generate_series(0, 5) n, '' m"},
     "UPDATE t SET m = m || '" MARK "' WHERE n = #", "UPDATE 1", 1, "TABLE t"},
    {"two phases", &SQL, {"CREATE TABLE t (id uuid PRIMARY KEY, m text) WITH (partitions = 4)"},
     "BEGIN; INSERT INTO t SELECT gen_random_uuid(), '" MARK "' FROM generate_series(1, 9); COMMIT", "COMMIT", 9, "TABLE t"},
    {"a procedure that catches errors", &SQL, {"CREATE TABLE t (m text)"},
     "DO $$ BEGIN INSERT INTO t VALUES ('" MARK "'); EXCEPTION WHEN OTHERS THEN NULL; END $$", "DO", 1, "TABLE t"},
    {"a shared commit", &SQL, {"CREATE TABLE t (m text)"},
     "INSERT INTO t VALUES ('" MARK "') RETURNING cairn.produce('events', NULL, m) IS NULL", "INSERT 0 1", 2,
     "TABLE t UNION ALL SELECT _value FROM read_topic('events') AS e (_value text)",
     .is_shared = true, .bug = "group_repeats_unknown_commit"},
    {"a document from SQL", &SQL, {"SELECT cairn.insert_document('test', 'c', '{}')"},
     "SELECT cairn.insert_document('test', 'c', '{\"m\": \"" MARK "\"}')", "SELECT 1", 1,
     "SELECT document FROM cairn.documents('test', 'c')"},
    {"a change of the schema", &SQL, {"CREATE TABLE t0 (); CREATE TABLE t1 (); CREATE TABLE t2 (); CREATE TABLE t3 ();"
                                      "CREATE TABLE t4 (); CREATE TABLE t5 ()"},
     "ALTER TABLE t# ADD CHECK ('" MARK "' <> '')", "ALTER TABLE", 1, "SELECT pg_get_constraintdef(oid) FROM pg_constraint"},
    {"MongoDB's insert", &MONGO, {"create c"}, "insert c", "ok", 1, "find c"},
    {"MongoDB's findAndModify", &MONGO, {"create c"}, "findAndModify c", "lastErrorObject", 1, "find c"},
    {"CQL", &CQL, {CREATE_KEYSPACE, "CREATE TABLE k.t (id int PRIMARY KEY, m list<text>)"},
     "UPDATE k.t SET m = m + ['" MARK "'] WHERE id = #", CQL_VOID, 1, "SELECT m FROM k.t"},
    {"DynamoDB's UpdateItem", &DYNAMO, {CREATE_ITEMS}, "UpdateItem {" ADD_ITEM("#") "}", "200 OK", 1,
     "Scan {'TableName':'items','ConsistentRead':true}"},
    {"DynamoDB's transaction", &DYNAMO, {CREATE_ITEMS},
     "TransactWriteItems {'TransactItems':[{'Update':{" ADD_ITEM("a#") "}},{'Update':{" ADD_ITEM("b#") "}}]}", "200 OK", 2,
     "Scan {'TableName':'items','ConsistentRead':true}"},
    {"S3", &S3, {"PUT /bucket ", "PUT /bucket?versioning <VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"},
     "PUT /bucket/#" MARK " content", "200 OK", 1, "GET /bucket?versions "},
};
/* clang-format on */

/* ---- clients ---- */

static struct client {
    struct env_stream *stream;
    const struct dialect *protocol;
    char request[1000], reply[16 << 10];
    size_t reply_bytes;
} writers[WRITERS], readers[2];
static struct env_loop *clients_loop;
static struct rig rig;

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct client *client = ctx;
    ASSERT(client->reply_bytes + data.n <= sizeof client->reply);
    memcpy(client->reply + client->reply_bytes, data.p, data.n);
    client->reply_bytes += data.n;
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) {}

static void on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    struct client *client = ctx;
    struct buf out = {0};
    ASSERT(st == ST_OK);
    client->protocol->put(&out, client->request);
    env_stream_write(stream, buf_view(&out));
    buf_deinit(&out);
}

static void connect_anew(void *ctx)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    struct client *client = ctx;
    if (client->stream != NULL) env_stream_close(client->stream);
    client->stream = env_connect(clients_loop, rig.c->servers[0].address, &events, client, on_connected);
}

static void start_request(struct client *client, const struct dialect *protocol, const char *request, unsigned number)
{
    snprintf(client->request, sizeof client->request, "%s", request);
    for (char *at; (at = strchr(client->request, '#')) != NULL;) *at = (char)('0' + number);
    client->protocol = protocol;
    client->reply_bytes = 0;
    world_call(clients_loop, connect_anew, client);
}

static unsigned count_in_reply(const struct client *client, const char *text)
{
    const char *at = client->reply, *end = at + client->reply_bytes;
    unsigned count = 0;
    for (; (at = memmem(at, (size_t)(end - at), text, strlen(text))) != NULL; at++) count++;
    return count;
}

static void print_reply(const struct client *client)
{
    for (size_t i = 0; i < client->reply_bytes; i++) putchar(client->reply[i] >= ' ' ? client->reply[i] : '.');
    putchar('\n');
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    clients_loop = loops[0];
}

/* ---- a run ---- */

static void create_topic(struct actor *a)
{
    OK(topic_create(a->s, K("events"), &(struct topic){.partition_count = 1}, &a->err));
    data_session_close(a->s);
}

static void run_alone(const struct path *path, const char *request)
{
    start_request(&readers[0], path->protocol, request, 0);
    world_run(rig.w, 3 * NS_PER_S);
}

/* Times out the first commit that is under way once so many writers have succeeded. */
static void write_and_time_out(const struct path *path, unsigned spared)
{
    uint64_t before = rig.c->counters.commits_timed_out;
    for (unsigned i = 0; i < WRITERS; i++) start_request(&writers[i], path->protocol, path->write, i);
    for (unsigned step = 0; step < 4000 && rig.c->counters.commits_timed_out == before; step++) {
        world_run(rig.w, 50 * NS_PER_US);
        unsigned passed = 0;
        for (unsigned i = 0; i < WRITERS; i++) passed += count_in_reply(&writers[i], path->success) != 0;
        if (passed >= spared && server_time_out_commit(&rig.c->servers[0])) world_run(rig.w, NS_PER_MS);
    }
}

/* Returns how many writers were told of an unknown outcome, or -1 if something is wrong. */
static int run_round(const struct path *path, unsigned spared, unsigned marks_before)
{
    int unknown = 0;
    write_and_time_out(path, spared);
    world_run(rig.w, NS_PER_S);
    readers[1].reply_bytes = 0;
    if (path->read_deletes) start_request(&readers[1], path->protocol, path->read, 0);
    world_run(rig.w, 8 * NS_PER_S);
    for (struct client *writer = writers; writer < writers + WRITERS; writer++) {
        bool is_unknown = count_in_reply(writer, path->protocol->unknown) != 0;
        unknown += is_unknown;
        if (is_unknown || count_in_reply(writer, path->success) != 0) continue;
        printf("%s: a write whose commit took effect was answered: ", path->name);
        print_reply(writer);
        return -1;
    }
    run_alone(path, path->read);
    unsigned marks = count_in_reply(&readers[0], MARK) + count_in_reply(&readers[1], MARK);
    if (marks == marks_before + WRITERS * path->marks) return unknown;
    printf("%s: there are %u marks, not %u: ", path->name, marks, marks_before + WRITERS * path->marks);
    print_reply(&readers[0]);
    return -1;
}

static bool commits_once(uint64_t number)
{
    const struct path *path = &PATHS[number];
    int unknown = 0, unknown_max = 0;
    memset(writers, 0, sizeof writers);
    memset(readers, 0, sizeof readers);
    data_rig_init(&rig, 1);
    world_start(world_node_new(rig.w, "10.9.0.1"), 1, clients_main, NULL);
    actor_run(&rig, 0, &(struct actor){0}, create_topic);
    for (size_t i = 0; i < ARRAY_COUNT(path->setup) && path->setup[i] != NULL; i++) run_alone(path, path->setup[i]);
    /* The first round is not disturbed, as its writes make other commits too, such as those that reserve ids. */
    for (unsigned round = 0; round < ROUNDS && unknown >= 0; round++) {
        unsigned marks_before = path->read_deletes ? 0 : round * WRITERS * path->marks;
        unknown = run_round(path, round == 0 ? WRITERS + 1 : round - 1, marks_before);
        unknown_max = MAX(unknown_max, unknown);
    }
    sim_cluster_free(rig.c);
    world_free(rig.w);
    printf("%s: at most %d writers shared an unknown outcome\n", path->name, unknown_max);
    return unknown >= 0 && unknown_max >= (path->is_shared ? 2 : 1);
}

static void test_no_commit_is_repeated_or_called_a_failure(void **state)
{
    unsigned failed = 0;
    for (size_t i = 0; i < ARRAY_COUNT(PATHS); i++) failed += !commits_once(i);
    assert_int_equal(failed, 0);
#ifdef CAIRN_MUTATIONS
    for (size_t i = 0; i < ARRAY_COUNT(PATHS); i++)
        if (PATHS[i].bug != NULL && !caught(PATHS[i].bug, commits_once, i)) fail_msg("%s is not caught", PATHS[i].bug);
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_commit_is_repeated_or_called_a_failure)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
