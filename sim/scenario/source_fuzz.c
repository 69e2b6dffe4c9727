/* source_fuzz.c - any bytes as what the source of a subscription sends, to a simulated node that must live and go on serving.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first byte chooses the request at which the source goes wrong; it answers the others as PostgreSQL would. The rest are
 * messages: a type, one byte for the length of the body, and the body. Type 0 sends the body unframed, and type 'w' sends it
 * as a message of pgoutput. */
#include <stdio.h>

#include "base/mem.h"
#include "format/pg_message.h"
#include "sim/cluster.h"

enum { INPUTS_PER_NODE = 200, PATIENCE_MS = 30000 };

/* By the words that they begin with. The first is the login, and the last the stream. */
static const struct request {
    const char *start, *row; /* the values of its one row, each ended by a semicolon */
} requests[] = {{"\n", NULL},
                {"IDENTIFY_SYSTEM", "7;1;0/FFFF;d;"},
                {"SELECT unnest", NULL},
                {"WITH listed", "1;public;t;r;0;"},
                {"SELECT confirmed", "0/1;reserved;"},
                {"CREATE_REPLICATION_SLOT", "s;0/1;"},
                {"SELECT attname", "id;23;-1;;"},
                {"COPY", NULL},
                {"START_REPLICATION", NULL}};

static struct {
    struct sim_cluster *cluster;
    struct env_loop *loop;
    const struct request *spoiled; /* NULL: the input has been sent */
    struct bytes input;
    struct env_stream *client;
    const char *query;
    struct buf answer;
} run;

/* ---- the source ---- */

static void put_input(struct buf *out)
{
    static const uint8_t header[24];
    for (struct reader in = reader_of(run.input); reader_left(&in) >= 2;) {
        uint8_t type = reader_u8(&in);
        size_t length = reader_u8(&in), begun = type != 0 ? pg_message_begin(out, (char)(type == 'w' ? 'd' : type)) : 0;
        if (type == 'w') {
            buf_put_u8(out, 'w');
            buf_put(out, header, sizeof header);
        }
        buf_put_bytes(out, reader_bytes(&in, MIN(length, reader_left(&in))));
        if (type != 0) pg_message_end(out, begun);
    }
    run.spoiled = NULL;
}

static void put_row(const char *values, struct buf *out)
{
    size_t begun = pg_message_begin(out, 'D');
    uint16_t count = 0;
    for (const char *at = values; *at != 0; at++) count += *at == ';';
    buf_put_be16(out, count);
    for (size_t length; *values != 0; values += length + 1) {
        length = strcspn(values, ";");
        buf_put_be32(out, (uint32_t)length);
        buf_put(out, values, length);
    }
    pg_message_end(out, begun);
}

/* Returns false if the source then closes the connection. */
static bool put_answer(const struct pg_message *message, struct buf *out)
{
    const struct request *request = message->type == 0 ? requests : NULL,
                         *stream = &requests[ARRAY_COUNT(requests) - 1];
    for (size_t i = 0; message->type == 'Q' && i < ARRAY_COUNT(requests); i++)
        if (strncmp((const char *)message->body.p, requests[i].start, strlen(requests[i].start)) == 0)
            request = &requests[i];
    if (message->type != 0 && message->type != 'Q') return true;
    if (request == stream) pg_message_put(out, 'W', BYTES_LIT("\0\0\0"));
    if (request != NULL && request == run.spoiled) {
        put_input(out);
        return request == stream;
    }
    if (request == requests) {
        pg_message_put(out, 'R', BYTES_LIT("\0\0\0\0"));
        pg_message_put(out, 'S', BYTES_LIT("server_version\00015\0"));
    }
    if (request == stream - 1) {
        pg_message_put(out, 'H', BYTES_LIT("\0\0\0"));
        pg_message_put(out, 'd', BYTES_LIT("5\n"));
        pg_message_put(out, 'c', BYTES_LIT(""));
    }
    if (request != NULL && request->row != NULL) put_row(request->row, out);
    if (request != stream) pg_message_put(out, 'Z', BYTES_LIT("I"));
    return true;
}

struct visitor {
    struct buf input;
    bool has_started;
};

static void on_gone(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    struct visitor *visitor = ctx;
    env_stream_close(stream);
    buf_deinit(&visitor->input);
    mem_free(visitor);
}

static void on_request(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct visitor *visitor = ctx;
    struct pg_message message;
    struct buf out = {0};
    bool goes_on = true;
    buf_put_bytes(&visitor->input, data);
    while (goes_on && pg_message_parse(buf_view(&visitor->input), visitor->has_started, &message) == PG_FRAME_WHOLE) {
        visitor->has_started = true;
        goes_on = put_answer(&message, &out);
        buf_consume(&visitor->input, message.size);
    }
    if (out.n != 0) env_stream_write(stream, buf_view(&out));
    buf_deinit(&out);
    if (!goes_on) on_gone(stream, visitor, ST_OK, "");
}

static void on_accept(void *ctx, struct env_stream *stream)
{
    static const struct env_stream_events events = {.data = on_request, .closed = on_gone};
    env_stream_set_events(stream, &events, mem_zalloc(sizeof(struct visitor)));
}

/* ---- the administrator ---- */

static void on_answer(struct env_stream *stream, void *ctx, struct bytes data) { buf_put_bytes(&run.answer, data); }
static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) { ASSERT(false); }
static void on_connected(struct env_stream *stream, void *ctx, enum status st) { ASSERT(st == ST_OK); }

static void send_query(void *ctx)
{
    static const struct env_stream_events events = {.data = on_answer, .closed = on_closed};
    struct buf out = {0};
    if (run.client == NULL) {
        run.client = env_connect(run.loop, sim_cluster_addresses(run.cluster)[0], &events, NULL, on_connected);
        pg_message_put(&out, 0, BYTES_LIT("\0\3\0\0user\0cairn\0\0"));
    } else {
        pg_message_put(&out, 'Q', bytes_of(run.query, strlen(run.query) + 1));
    }
    env_stream_write(run.client, buf_view(&out));
    buf_deinit(&out);
}

static bool is_answered(void)
{
    return run.answer.n >= 6 && memcmp(run.answer.p + run.answer.n - 6, "Z\0\0\0\5I", 6) == 0;
}

/* Returns whether it has succeeded. */
static bool ask(struct world *world, const char *query)
{
    run.query = query;
    buf_clear(&run.answer);
    world_call(run.loop, send_query, NULL);
    for (int ms = 0; ms < PATIENCE_MS && !is_answered(); ms += 10) world_run(world, 10 * NS_PER_MS);
    ASSERT(is_answered());
    return run.answer.p[0] != 'E';
}

static void source_main(void *ctx, struct env *env, struct env_loop **loops, unsigned count)
{
    struct env_listener *listener;
    struct error err;
    run.loop = loops[0];
    ASSERT(env_listen(run.loop, "10.9.0.1:5432", on_accept, NULL, &listener, &err) == ST_OK);
}

static struct world *new_world(void)
{
    struct world *world = world_new(1);
    run.cluster = sim_cluster_new(world, &(struct sim_cluster_options){.nodes = 1, .shards = 1, .partitions = 1});
    run.client = NULL;
    run.answer = (struct buf){0}; /* its memory has gone with the previous world */
    world_start(world_node_new(world, "10.9.0.1"), 1, source_main, NULL);
    world_run(world, 5 * NS_PER_S);
    ASSERT(ask(world, NULL));
    ASSERT(ask(world, "CREATE TABLE t (id int PRIMARY KEY, v text UNIQUE, a numeric[] DEFAULT '{1}')"));
    return world;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct world *world;
    static unsigned inputs;
    if (size == 0) return 0;
    if (inputs++ % INPUTS_PER_NODE == 0) {
        if (world != NULL) sim_cluster_free(run.cluster);
        if (world != NULL) world_free(world);
        world = new_world();
    }
    run.spoiled = &requests[data[0] % ARRAY_COUNT(requests)];
    run.input = bytes_of(data + 1, size - 1);
    bool exists = ask(world,
                      "CREATE SUBSCRIPTION s CONNECTION 'postgres://u:p@10.9.0.1/d?sslmode=disable' PUBLICATION p "
                      "WITH (create_slot = false)");
    for (int ms = 0; ms < PATIENCE_MS && run.spoiled != NULL; ms += 10) world_run(world, 10 * NS_PER_MS);
    ASSERT(run.spoiled == NULL);
    world_run(world, 50 * NS_PER_MS);
    ASSERT(!exists || ask(world, "DROP SUBSCRIPTION s"));
    ASSERT(ask(world, "DELETE FROM t") && sim_cluster_finding(run.cluster) == NULL);
    return 0;
}
