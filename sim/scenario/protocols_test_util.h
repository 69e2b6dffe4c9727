/* protocols_test_util.h - a client for each protocol, which a test drives with lines of text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A script has one request on each line, and the next is sent when the last has been answered. `#` stands for the client's
 * `number`, and the line `reconnect` opens a new connection. In JSON, single quotes stand for double ones.
 *
 *   SQL, CQL   a statement
 *   Redis      an inline command
 *   MongoDB    a command in Extended JSON, with its `$db`
 *   DynamoDB   OPERATION JSON
 *   HTTP, S3   METHOD PATH [BODY]
 *   Kafka      create|metadata|produce|fetch|offsets|commit|committed TOPIC, of its first partition and of a group with its name */
#ifndef CAIRN_SIM_PROTOCOLS_TEST_UTIL_H
#define CAIRN_SIM_PROTOCOLS_TEST_UTIL_H

#include <stdlib.h>

#include "base/mem.h"
#include "document/value/extended_json.h"
#include "format/pg_message.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/reply.h"
#include "topic/record_batch.h"
#include "wire/cql/cql_frame.h"
#include "wire/kafka/kafka_message.h"

enum scripted_protocol { SQL, REDIS, MONGO, CQL, DYNAMO, HTTP, S3, KAFKA, SCRIPTED_PROTOCOLS };
enum outcome { INCOMPLETE, SUCCEEDED, REFUSED };

/* The caller sets the first fields, and zeroes the rest. */
struct scripted_client {
    struct sim_node *machine; /* it runs a process with one loop */
    const char *address;
    enum scripted_protocol protocol;
    const char *database; /* of SQL */
    unsigned number;
    unsigned kafka_partitions; /* not 0: its topics have so many, and each request names them all */

    struct env_stream *stream;
    struct buf request;
    struct kafka_message asked;
    uint8_t reply[1 << 15];
    size_t reply_bytes;
    bool has_news;
};

/* ---- requests ---- */

static inline void encode_sql(struct scripted_client *c, const char *line, struct buf *out)
{
    if (line != NULL) {
        pg_message_put(out, 'Q', bytes_of(line, strlen(line) + 1));
        return;
    }
    size_t begun = pg_message_begin(out, 0);
    buf_put_be32(out, PG_PROTOCOL_3);
    buf_printf(out, "user%ccairn%cdatabase%c%s%c%c", 0, 0, 0, c->database, 0, 0);
    pg_message_end(out, begun);
}

static inline void encode_redis(struct scripted_client *c, const char *line, struct buf *out)
{
    buf_printf(out, "%s\r\n", line != NULL ? line : "HELLO 2");
}

static inline void encode_mongo(struct scripted_client *c, const char *line, struct buf *out)
{
    enum { OP_MSG = 2013, HEAD_BYTES = 21 };
    struct doc_context context = {0};
    const char *json = line != NULL ? line : "{\"hello\": 1, \"$db\": \"admin\"}";
    struct bytes body = extended_json_parse(&context, bytes_str(json), true).data;
    if (!doc_ok(&context)) fail_msg("this is not JSON: %s", json);
    const uint32_t head[] = {HEAD_BYTES + (uint32_t)body.n, 1, 0, OP_MSG, 0};
    for (size_t i = 0; i < ARRAY_COUNT(head); i++) buf_put_u32(out, head[i]);
    buf_put_u8(out, 0);
    buf_put_bytes(out, body);
    arena_deinit(&context.arena);
}

static inline void encode_cql(struct scripted_client *c, const char *line, struct buf *out)
{
    enum { QUORUM = 4 };
    struct buf body = {0};
    uint8_t opcode = line == NULL ? OPCODE_STARTUP : *line == 0 ? OPCODE_AUTH_RESPONSE : OPCODE_QUERY;
    if (opcode == OPCODE_AUTH_RESPONSE) {
        cql_put_value(BYTES_LIT("\0\0"), &body); /* no user, and no password */
    } else if (opcode == OPCODE_STARTUP) {
        buf_put_be16(&body, 1);
        cql_put_string("CQL_VERSION", &body);
        cql_put_string("3.0.0", &body);
    } else {
        buf_put_be32(&body, (uint32_t)strlen(line));
        buf_put_bytes(&body, bytes_str(line));
        buf_put_be16(&body, QUORUM);
        buf_put_u8(&body, 0);
    }
    buf_put_be32(out, (uint32_t)CQL_PROTOCOL << 24);
    buf_put_u8(out, opcode);
    buf_put_be32(out, (uint32_t)body.n);
    buf_put_bytes(out, buf_view(&body));
    buf_deinit(&body);
}

static inline void encode_http(struct scripted_client *c, const char *line, struct buf *out)
{
    if (line == NULL) return;
    const char *body = strchr(line, ' ') + 1;
    if (c->protocol == DYNAMO) {
        buf_printf(out, "POST / HTTP/1.1\r\nX-Amz-Target: DynamoDB_20120810.%.*s\r\n", (int)(body - 1 - line), line);
    } else {
        body = strchrnul(body, ' ');
        buf_printf(out, "%.*s HTTP/1.1\r\n%s\r\n", (int)(body - line), line,
                   c->protocol == S3 ? "x-amz-user-agent: sim" : "Content-Type: application/json");
    }
    buf_printf(out, "Host: %s\r\nContent-Length: %zu\r\n\r\n%s", c->address, strlen(body), body);
}

static inline void encode_kafka(struct scripted_client *c, const char *line, struct buf *out)
{
    static const struct {
        const char *word;
        int16_t call, version;
    } calls[] = {{"create ", KAFKA_CREATE_TOPICS, 4},  {"metadata ", KAFKA_METADATA, 8},
                 {"produce ", KAFKA_PRODUCE, 7},       {"fetch ", KAFKA_FETCH, 6},
                 {"offsets ", KAFKA_LIST_OFFSETS, 3},  {"commit ", KAFKA_OFFSET_COMMIT, 5},
                 {"committed ", KAFKA_OFFSET_FETCH, 5}};
    struct bytes name = line != NULL ? bytes_str(strchr(line, ' ') + 1) : BYTES_LIT("");
    struct buf record = {0}, encoded = {0};
    struct record_batch batch = {.producer_id = -1, .producer_epoch = -1, .first_sequence = -1, .count = 1};
    topic_record_encode(&(struct topic_record){.key = name, .value = name}, &batch, &record);
    batch.records = buf_view(&record);
    record_batch_encode(&batch, &encoded);
    size_t count = MAX(c->kafka_partitions, 1u);
    struct kafka_partition *partitions = mem_alloc(count * sizeof *partitions);
    for (size_t i = 0; i < count; i++)
        partitions[i] = (struct kafka_partition){(int32_t)i, .max_bytes = 1000, .time_ms = -1,
                                                 .records = buf_view(&encoded)};
    struct kafka_topic topic = {name, .replica_count = -1,
                                .partition_count = c->kafka_partitions != 0 ? (int32_t)count : 4,
                                .partitions = {partitions, count}};
    struct kafka_group group = {name, .topics = {&topic, 1}};
    struct kafka_message request = {KAFKA_API_VERSIONS, .topics = {&topic, 1}, .groups = {&group, 1}, .acks = -1,
                                    .max_bytes = 1000,  .group_id = name,      .generation = -1};
    for (size_t i = 0; line != NULL && i < ARRAY_COUNT(calls); i++) {
        if (!reply_begins(bytes_str(line), calls[i].word)) continue;
        request.call = calls[i].call;
        request.version = calls[i].version;
    }
    assert_true(line == NULL || request.call != KAFKA_API_VERSIONS);
    if (request.call == KAFKA_CREATE_TOPICS) topic.partitions.count = 0;
    c->asked = (struct kafka_message){request.call, request.version};
    kafka_request_encode(&request, out);
    mem_free(partitions);
    buf_deinit(&record);
    buf_deinit(&encoded);
}

/* ---- replies ---- */

static inline enum outcome judge_sql(struct scripted_client *c, struct bytes in)
{
    enum outcome outcome = SUCCEEDED;
    for (struct pg_message m; pg_message_parse(in, true, &m) == PG_FRAME_WHOLE; in.p += m.size, in.n -= m.size) {
        if (m.type == 'E') outcome = REFUSED;
        if (m.type == 'Z') return outcome;
    }
    return INCOMPLETE;
}

static inline enum outcome judge_redis(struct scripted_client *c, struct bytes in)
{
    struct token tokens[256];
    size_t used, count = reply_parse(in, tokens, ARRAY_COUNT(tokens), &used);
    for (size_t i = 0; i < count; i++)
        if (tokens[i].type == '-') return REFUSED;
    return count != 0 ? SUCCEEDED : INCOMPLETE;
}

static inline enum outcome judge_mongo(struct scripted_client *c, struct bytes in)
{
    enum { HEAD_BYTES = 21 };
    if (in.n < HEAD_BYTES || in.n < get_u32(in.p)) return INCOMPLETE;
    struct bson reply = {BSON_DOCUMENT, bytes_of(in.p + HEAD_BYTES, in.n - HEAD_BYTES)};
    bool ok = bson_is_true(bson_get(reply, "ok")) && bson_get(reply, "writeErrors").type == BSON_MISSING;
    return ok ? SUCCEEDED : REFUSED;
}

static inline enum outcome judge_cql(struct scripted_client *c, struct bytes in)
{
    if (in.n < CQL_HEADER_BYTES || in.n < CQL_HEADER_BYTES + get_be32(in.p + 5)) return INCOMPLETE;
    return in.p[4] != OPCODE_ERROR ? SUCCEEDED : REFUSED;
}

static inline enum outcome judge_http(struct scripted_client *c, struct bytes in)
{
    const char *text = (const char *)in.p, *body = strstr(text, "\r\n\r\n");
    const char *length = strcasestr(text, "Content-Length:");
    if (body == NULL || (length != NULL && strlen(body + 4) < strtoul(strchr(length, ':') + 1, NULL, 10)))
        return INCOMPLETE;
    return reply_begins(in, "HTTP/1.1 2") ? SUCCEEDED : REFUSED;
}

static inline enum outcome judge_kafka(struct scripted_client *c, struct bytes in)
{
    if (in.n < 4 || in.n - 4 < get_be32(in.p)) return INCOMPLETE;
    struct arena arena = {0};
    struct kafka_message response = c->asked;
    bool ok = kafka_response_decode(&arena, bytes_of(in.p + 4, in.n - 4), &response) && response.error == KAFKA_OK;
    const struct kafka_group *group = response.groups.items;
    KAFKA_EACH (kafka_topic, topic, group != NULL ? group->topics : response.topics) {
        ok = ok && topic->error == KAFKA_OK;
        KAFKA_EACH (kafka_partition, partition, topic->partitions) ok = ok && partition->error == KAFKA_OK;
    }
    arena_deinit(&arena);
    return ok ? SUCCEEDED : REFUSED;
}

static const struct {
    const char *name;
    void (*encode)(struct scripted_client *c, const char *line, struct buf *out); /* a NULL line: the greeting */
    enum outcome (*judge)(struct scripted_client *c, struct bytes reply);
    bool has_json;
} protocols[SCRIPTED_PROTOCOLS] = {
    [SQL] = {"SQL", encode_sql, judge_sql},
    [REDIS] = {"Redis", encode_redis, judge_redis},
    [MONGO] = {"MongoDB", encode_mongo, judge_mongo, true},
    [CQL] = {"CQL", encode_cql, judge_cql},
    [DYNAMO] = {"DynamoDB", encode_http, judge_http, true},
    [HTTP] = {"HTTP", encode_http, judge_http, true},
    [S3] = {"S3", encode_http, judge_http},
    [KAFKA] = {"Kafka", encode_kafka, judge_kafka},
};

/* ---- the connection ---- */

static inline void scripted_on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct scripted_client *c = ctx;
    ASSERT(c->reply_bytes + data.n < sizeof c->reply);
    memcpy(c->reply + c->reply_bytes, data.p, data.n);
    c->reply_bytes += data.n;
    c->reply[c->reply_bytes] = 0;
    c->has_news = true;
}

static inline void scripted_on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) {}

static inline void scripted_on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    ASSERT(st == ST_OK);
    ((struct scripted_client *)ctx)->has_news = true;
}

static inline void scripted_connect(void *ctx)
{
    static const struct env_stream_events events = {.data = scripted_on_data, .closed = scripted_on_closed};
    struct scripted_client *c = ctx;
    if (c->stream != NULL) env_stream_close(c->stream);
    c->stream = env_connect(world_loop(c->machine, 0), c->address, &events, c, scripted_on_connected);
}

static inline void scripted_write(void *ctx)
{
    struct scripted_client *c = ctx;
    env_stream_write(c->stream, buf_view(&c->request));
}

static inline bool scripted_wait(struct scripted_client *c)
{
    c->has_news = false;
    return world_run_while_not(sim_node_world(c->machine), &c->has_news, 60 * NS_PER_S);
}

/* Fails the test unless the request succeeds. */
static inline void scripted_exchange(struct scripted_client *c, const char *line)
{
    enum outcome outcome = INCOMPLETE;
    protocols[c->protocol].encode(c, line, &c->request);
    if (c->request.n == 0) return;
    c->reply_bytes = 0;
    world_call(world_loop(c->machine, 0), scripted_write, c);
    while (outcome == INCOMPLETE && scripted_wait(c))
        outcome = protocols[c->protocol].judge(c, bytes_of(c->reply, c->reply_bytes));
    buf_deinit(&c->request);
    c->request = (struct buf){0};
    if (outcome == SUCCEEDED) return;
    char shown[KEY_TEXT_MAX(400)];
    key_show(bytes_of(c->reply, MIN(c->reply_bytes, 400)), shown);
    fail_msg("%s: %s got %s", protocols[c->protocol].name, line != NULL ? line : "the greeting", shown);
}

static inline void scripted_reconnect(struct scripted_client *c)
{
    world_call(world_loop(c->machine, 0), scripted_connect, c);
    assert_true(scripted_wait(c));
    scripted_exchange(c, NULL);
    if (c->protocol == CQL && c->reply[4] == OPCODE_AUTHENTICATE) scripted_exchange(c, "");
}

static inline void scripted_run(struct scripted_client *c, const char *script)
{
    if (c->stream == NULL) scripted_reconnect(c);
    for (const char *at = script; *at != 0; at += *at == '\n') {
        struct buf line = {0};
        for (; *at != 0 && *at != '\n'; at++) {
            if (*at == '#') buf_printf(&line, "%u", c->number);
            else buf_put_u8(&line, *at == '\'' && protocols[c->protocol].has_json ? '"' : (uint8_t)*at);
        }
        buf_put_u8(&line, 0);
        if (strcmp((const char *)line.p, "reconnect") == 0) scripted_reconnect(c);
        else scripted_exchange(c, (const char *)line.p);
        buf_deinit(&line);
    }
}

#endif
