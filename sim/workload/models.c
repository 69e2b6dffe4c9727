/* models.c - see models.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/models.h"

#include <stdlib.h>

#include "document/value/document.h"
#include "scalar/value/scalar.h"
#include "wire/cql/cql_frame.h"

#define PATIENCE_NS (8 * NS_PER_S)
enum { SLACK_S = 2 }; /* for rounding to seconds, and for clocks within their bound */

/* What a reply says, in any protocol. */
struct outcome {
    bool ok;
    int rows;
};

struct protocol {
    const char *name;
    size_t definitions;
    void (*put_request)(struct model_client *client, struct buf *out);
    bool (*parse_reply)(struct model_client *client, struct bytes input,
                        struct outcome *out); /* false: not whole yet */
};

static int64_t expiry_ms(const struct model_client *client)
{
    return (int64_t)env_wall_ms(env_loop_env(client->loop)) + client->ttl_s * INT64_C(1000);
}

static int wanted_tag(const struct model_client *client)
{
    return client->step == STEP_READ_BY_FORMER_TAG ? client->row->former_tag : client->row->tag;
}

/* ---- MongoDB ---- */

static struct bson array_of(struct doc_context *context, struct bson element)
{
    struct doc_builder array = doc_begin(context, BSON_ARRAY);
    doc_put(&array, "", element);
    return doc_end(&array);
}

static void put_mongo_index(struct doc_context *context, bool expires, struct doc_builder *command)
{
    struct doc_builder index = doc_begin(context, BSON_DOCUMENT);
    doc_put(&index, "key", doc_of(context, expires ? "expires" : "tag", doc_integer(context, 1)));
    doc_put_text(&index, "name", expires ? "by_expiry" : "by_tag");
    if (expires) doc_put_integer(&index, "expireAfterSeconds", 0);
    doc_put_text(command, "createIndexes", "rows");
    doc_put(command, "indexes", array_of(context, doc_end(&index)));
}

static void put_mongo_write(struct doc_context *context, const struct model_client *client, struct doc_builder *command)
{
    struct doc_builder document = doc_begin(context, BSON_DOCUMENT), update = doc_begin(context, BSON_DOCUMENT);
    doc_put_integer(&document, "tag", client->row->tag);
    doc_put(&document, "expires", doc_wide(context, BSON_DATE, expiry_ms(client)));
    doc_put(&update, "q", doc_of(context, "_id", doc_integer(context, client->row->id)));
    doc_put(&update, "u", doc_end(&document));
    doc_put(&update, "upsert", bson_bool(true));
    doc_put_text(command, "update", "rows");
    doc_put(command, "updates", array_of(context, doc_end(&update)));
}

static void put_mongo_request(struct model_client *client, struct buf *out)
{
    enum { OP_MSG = 2013, HEAD_BYTES = 21 };
    struct doc_context context = {0};
    struct doc_builder command = doc_begin(&context, BSON_DOCUMENT);
    if (client->step == STEP_GREET) {
        doc_put_integer(&command, "ping", 1);
    } else if (client->step == STEP_DEFINE) {
        put_mongo_index(&context, client->models->defined[MODEL_MONGO] == 0, &command);
    } else if (client->step == STEP_WRITE) {
        put_mongo_write(&context, client, &command);
    } else {
        bool by_key = client->step == STEP_READ_BY_KEY;
        struct bson wanted = doc_integer(&context, by_key ? client->row->id : wanted_tag(client));
        doc_put_text(&command, "find", "rows");
        doc_put(&command, "filter", doc_of(&context, by_key ? "_id" : "tag", wanted));
    }
    doc_put_text(&command, "$db", "test");
    struct bytes body = doc_end(&command).data;
    const uint32_t head[] = {HEAD_BYTES + (uint32_t)body.n, 1, 0, OP_MSG, 0};
    for (size_t i = 0; i < ARRAY_COUNT(head); i++) buf_put_u32(out, head[i]);
    buf_put_u8(out, 0);
    buf_put_bytes(out, body);
    arena_deinit(&context.arena);
}

static bool parse_mongo_reply(struct model_client *client, struct bytes input, struct outcome *out)
{
    enum { HEAD_BYTES = 21 };
    if (input.n < HEAD_BYTES || input.n < get_u32(input.p)) return false;
    struct bson reply = {BSON_DOCUMENT, bytes_of(input.p + HEAD_BYTES, input.n - HEAD_BYTES)};
    *out = (struct outcome){bson_is_true(bson_get(reply, "ok")) && bson_get(reply, "writeErrors").type == BSON_MISSING,
                            (int)bson_count(doc_path_get(reply, "cursor.firstBatch"))};
    return true;
}

/* ---- CQL ---- */

static void put_cql_request(struct model_client *client, struct buf *out)
{
    static const char *const schema[] = {
        "CREATE KEYSPACE IF NOT EXISTS test WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
        "CREATE TABLE IF NOT EXISTS test.rows (id int PRIMARY KEY, tag int) WITH gc_grace_seconds = 30",
        "CREATE INDEX IF NOT EXISTS by_tag ON test.rows (tag)"};
    enum { QUORUM = 4 };
    struct buf text = {0}, body = {0};
    if (client->step == STEP_DEFINE) buf_put_text(&text, schema[client->models->defined[MODEL_CQL]]);
    else if (client->step == STEP_WRITE)
        buf_printf(&text, "INSERT INTO test.rows (id, tag) VALUES (%d, %d) USING TTL %d", client->row->id,
                   client->row->tag, MAX(client->ttl_s, 1));
    else if (client->step == STEP_READ_BY_KEY)
        buf_printf(&text, "SELECT id FROM test.rows WHERE id = %d", client->row->id);
    else if (client->step != STEP_GREET)
        buf_printf(&text, "SELECT id FROM test.rows WHERE tag = %d", wanted_tag(client));
    if (client->step == STEP_GREET) {
        buf_put_be16(&body, 1);
        cql_put_string("CQL_VERSION", &body);
        cql_put_string("3.0.0", &body);
    } else {
        buf_put_be32(&body, (uint32_t)text.n);
        buf_put_bytes(&body, buf_view(&text));
        buf_put_be16(&body, QUORUM);
        buf_put_u8(&body, 0);
    }
    buf_put_be32(out, (uint32_t)CQL_PROTOCOL << 24);
    buf_put_u8(out, client->step == STEP_GREET ? OPCODE_STARTUP : OPCODE_QUERY);
    buf_put_be32(out, (uint32_t)body.n);
    buf_put_bytes(out, buf_view(&body));
    buf_deinit(&text);
    buf_deinit(&body);
}

static bool parse_cql_reply(struct model_client *client, struct bytes input, struct outcome *out)
{
    if (input.n < CQL_HEADER_BYTES || input.n < CQL_HEADER_BYTES + get_be32(input.p + 5)) return false;
    *out = (struct outcome){.ok = input.p[4] != OPCODE_ERROR};
    if (!out->ok || client->step < STEP_READ_BY_KEY) return true;
    struct reader in = reader_of(input);
    reader_bytes(&in, CQL_HEADER_BYTES + 12);                        /* the kind, the flags and the number of columns */
    for (int i = 0; i < 3; i++) reader_bytes(&in, reader_be16(&in)); /* the keyspace, the table and the column */
    reader_be16(&in);                                                /* its type */
    out->rows = (int)reader_be32(&in);
    ASSERT(!in.failed);
    return true;
}

/* ---- DynamoDB. The index is a local one, as those can be read consistently. ---- */

static const char *put_dynamo_body(const struct model_client *client, struct buf *body)
{
    buf_put_text(body, "{\"TableName\":\"rows\"");
    if (client->step == STEP_GREET) return "DescribeTable";
    if (client->step == STEP_DEFINE && client->models->defined[MODEL_DYNAMO] == 0) {
        buf_put_text(
            body, ",\"BillingMode\":\"PAY_PER_REQUEST\",\"AttributeDefinitions\":["
                  "{\"AttributeName\":\"id\",\"AttributeType\":\"N\"},"
                  "{\"AttributeName\":\"part\",\"AttributeType\":\"N\"},"
                  "{\"AttributeName\":\"tag\",\"AttributeType\":\"N\"}],\"KeySchema\":["
                  "{\"AttributeName\":\"id\",\"KeyType\":\"HASH\"},{\"AttributeName\":\"part\",\"KeyType\":\"RANGE\"}],"
                  "\"LocalSecondaryIndexes\":[{\"IndexName\":\"by_tag\",\"Projection\":{\"ProjectionType\":\"ALL\"},"
                  "\"KeySchema\":[{\"AttributeName\":\"id\",\"KeyType\":\"HASH\"},"
                  "{\"AttributeName\":\"tag\",\"KeyType\":\"RANGE\"}]}]");
        return "CreateTable";
    }
    if (client->step == STEP_DEFINE) {
        buf_put_text(body, ",\"TimeToLiveSpecification\":{\"Enabled\":true,\"AttributeName\":\"expires\"}");
        return "UpdateTimeToLive";
    }
    if (client->step == STEP_WRITE) {
        buf_printf(
            body,
            ",\"Item\":{\"id\":{\"N\":\"%d\"},\"part\":{\"N\":\"0\"},\"tag\":{\"N\":\"%d\"},\"expires\":{\"N\":\"%lld\"}}",
            client->row->id, client->row->tag, (long long)(expiry_ms(client) / 1000));
        return "PutItem";
    }
    buf_printf(body, ",\"ConsistentRead\":true,\"ExpressionAttributeValues\":{\":id\":{\"N\":\"%d\"}", client->row->id);
    if (client->step == STEP_READ_BY_KEY) buf_put_text(body, "},\"KeyConditionExpression\":\"id = :id\"");
    else
        buf_printf(
            body,
            ",\":tag\":{\"N\":\"%d\"}},\"IndexName\":\"by_tag\",\"KeyConditionExpression\":\"id = :id AND tag = :tag\"",
            wanted_tag(client));
    return "Query";
}

static void put_dynamo_request(struct model_client *client, struct buf *out)
{
    struct buf body = {0};
    const char *operation = put_dynamo_body(client, &body);
    buf_put_u8(&body, '}');
    buf_printf(out, "POST / HTTP/1.1\r\nHost: %s\r\nX-Amz-Target: DynamoDB_20120810.%s\r\nContent-Length: %zu\r\n\r\n",
               sim_cluster_addresses(client->models->cluster)[client->node], operation, body.n);
    buf_put_bytes(out, buf_view(&body));
    buf_deinit(&body);
}

static bool parse_dynamo_reply(struct model_client *client, struct bytes input, struct outcome *out)
{
    const char *text = (const char *)input.p, *body = strstr(text, "\r\n\r\n"),
               *length = strcasestr(text, "Content-Length:");
    if (body == NULL || length == NULL || strlen(body + 4) < strtoul(strchr(length, ':') + 1, NULL, 10)) return false;
    const char *count = strstr(body, "\"Count\":");
    *out = (struct outcome){client->step == STEP_GREET || strncmp(text, "HTTP/1.1 200", 12) == 0,
                            count != NULL ? (int)strtol(strchr(count, ':') + 1, NULL, 10) : 0};
    return true;
}

static const struct protocol protocols[MODEL_COUNT] = {
    [MODEL_MONGO] = {"MongoDB", 2, put_mongo_request, parse_mongo_reply},
    [MODEL_CQL] = {"CQL", 3, put_cql_request, parse_cql_reply},
    [MODEL_DYNAMO] = {"DynamoDB", 2, put_dynamo_request, parse_dynamo_reply},
};

/* ---- a client ---- */

static bool is_defined(const struct sim_models *models, enum model model)
{
    return models->defined[model] == protocols[model].definitions;
}

bool sim_models_defined(const struct sim_models *models)
{
    return is_defined(models, MODEL_MONGO) && is_defined(models, MODEL_CQL) && is_defined(models, MODEL_DYNAMO);
}

static void rest(struct model_client *client)
{
    client->waiting = false;
    client->input_bytes = 0;
    env_timer_start(&client->timer, rng_between(&client->models->rng, 1, 100) * NS_PER_MS);
}

static void disconnect(struct model_client *client)
{
    if (client->waiting && client->step == STEP_WRITE) *client->row = (struct model_row){0};
    env_stream_close(client->stream);
    client->stream = NULL;
    rest(client);
}

static void check_read(struct model_client *client, int found)
{
    struct sim_models *models = client->models;
    bool is_live = world_now_ns(models->world) < client->row->live_until_ns;
    const char *wrong = NULL;
    if (client->step == STEP_READ_BY_FORMER_TAG) wrong = found != 0 ? "is found under its former tag" : NULL;
    else if (found > 1) wrong = "is found twice";
    else if (is_live && found == 0)
        wrong = client->step == STEP_READ_BY_KEY ? "has expired early" : "is not found through its index";
    models->checks[client->model] += is_live;
    if (wrong != NULL && models->finding[0] == 0)
        snprintf(models->finding, sizeof models->finding, "%s: row %d %s, at node %u after %.1f s",
                 protocols[client->model].name, client->row->id, wrong, client->node,
                 (double)world_now_ns(models->world) / NS_PER_S);
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct model_client *client = ctx;
    struct outcome outcome;
    ASSERT(client->input_bytes + data.n < sizeof client->input);
    memcpy(client->input + client->input_bytes, data.p, data.n);
    client->input_bytes += data.n;
    client->input[client->input_bytes] = 0;
    if (!protocols[client->model].parse_reply(client, bytes_of(client->input, client->input_bytes), &outcome)) return;
    if (!outcome.ok) {
        disconnect(client);
        return;
    }
    if (client->step == STEP_DEFINE) client->models->defined[client->model]++;
    if (client->step == STEP_WRITE) client->models->writes[client->model]++;
    if (client->step >= STEP_READ_BY_KEY) check_read(client, outcome.rows);
    rest(client);
    if (rng_below(&client->models->rng, 20) == 0) disconnect(client); /* to try another node */
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) { disconnect(ctx); }

static void on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    if (st != ST_OK) disconnect(ctx);
}

/* Rows that have expired are written again and again, so that writers meet the sweeper. */
static void choose_step(struct model_client *client)
{
    static const int ttls_s[] = {-10, -10, 5, 30, MODEL_TTL_S_MAX};
    struct sim_models *models = client->models;
    struct model_row *row = client->row = &client->rows[rng_below(&models->rng, MODEL_ROWS)];
    bool is_live = world_now_ns(models->world) < row->live_until_ns;
    client->step = (enum model_step)rng_between(&models->rng, STEP_READ_BY_KEY, STEP_READ_BY_FORMER_TAG);
    if (row->tag != 0 && rng_below(&models->rng, is_live ? 6 : 2) != 0) return;
    client->step = STEP_WRITE;
    client->ttl_s = ttls_s[rng_below(&models->rng, ARRAY_COUNT(ttls_s))];
    if (row->id == 0) row->id = ++models->last_number;
    row->former_tag = row->tag;
    row->tag = ++models->last_number;
    row->live_until_ns = world_now_ns(models->world) + (uint64_t)MAX(client->ttl_s - models->slack_s, 0) * NS_PER_S;
}

static void on_timer(struct env_timer *timer)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    struct model_client *client = CONTAINER_OF(timer, struct model_client, timer);
    struct sim_models *models = client->models;
    if (client->waiting) {
        disconnect(client);
        return;
    }
    if (models->stopping) return;
    if (!is_defined(models, client->model) && client >= models->clients + MODEL_COUNT) {
        rest(client);
        return;
    }
    if (client->stream == NULL) {
        client->node = (unsigned)rng_below(&models->rng, *sim_cluster_address_count(models->cluster));
        client->stream = env_connect(client->loop, sim_cluster_addresses(models->cluster)[client->node], &events,
                                     client, on_connected);
        client->step = STEP_GREET;
    } else if (!is_defined(models, client->model)) {
        client->step = STEP_DEFINE;
    } else {
        choose_step(client);
    }
    struct buf request = {0};
    protocols[client->model].put_request(client, &request);
    env_stream_write(client->stream, buf_view(&request));
    buf_deinit(&request);
    client->waiting = true;
    env_timer_start(&client->timer, PATIENCE_NS);
}

static void clients_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct sim_models *models = ctx;
    for (size_t i = 0; i < MODEL_CLIENTS; i++) {
        struct model_client *client = &models->clients[i];
        *client = (struct model_client){.models = models, .model = (enum model)(i % MODEL_COUNT), .loop = loops[0]};
        env_timer_init(client->loop, &client->timer, on_timer);
        rest(client);
    }
}

void sim_models_start(struct sim_models *models, struct world *world, struct sim_cluster *cluster, uint64_t seed)
{
    *models = (struct sim_models){.world = world, .cluster = cluster, .slack_s = SLACK_S};
    rng_init(&models->rng, seed);
    struct sim_node *machine = world_node_new(world, "10.9.0.1");
    world_clock_jump(machine, -world_clock_error_ms(machine));
    world_start(machine, 1, clients_main, models);
}
