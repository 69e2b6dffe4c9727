/* pg_protocol_fuzz.c - any bytes as the messages of a PostgreSQL session, on a simulated node that must live and go on serving.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In the input a message is its type, one byte for the length of its body, and the body; type 0 sends the body unframed. */
#include "format/pg_message.h"
#include "sim/cluster.h"

enum { INPUTS_PER_NODE = 500 };

struct visit {
    struct sim_cluster *cluster;
    struct env_loop *loop;
    struct env_stream *stream;
    struct bytes input;
    bool answered;
};

static void on_data(struct env_stream *stream, void *ctx, struct bytes data) { ((struct visit *)ctx)->answered = true; }
static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) {}
static void on_connected(struct env_stream *stream, void *ctx, enum status st) { ASSERT(st == ST_OK); }
static void client_main(void *ctx, struct env *env, struct env_loop **loops, unsigned count)
{
    ((struct visit *)ctx)->loop = loops[0];
}

static void send_input(void *ctx)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    struct visit *visit = ctx;
    if (visit->stream != NULL) env_stream_close(visit->stream);
    visit->stream = env_connect(visit->loop, sim_cluster_addresses(visit->cluster)[0], &events, visit, on_connected);
    visit->answered = false;
    struct buf out = {0};
    pg_message_put(&out, 0, BYTES_LIT("\0\3\0\0user\0cairn\0\0"));
    for (struct reader in = reader_of(visit->input); reader_left(&in) >= 2;) {
        char type = (char)reader_u8(&in);
        size_t length = reader_u8(&in);
        struct bytes body = reader_bytes(&in, MIN(length, reader_left(&in)));
        if (type == 0) buf_put_bytes(&out, body);
        else pg_message_put(&out, type, body);
    }
    env_stream_write(visit->stream, buf_view(&out));
    buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct world *world;
    static struct visit visit;
    static unsigned inputs;
    if (inputs++ % INPUTS_PER_NODE == 0) {
        if (world != NULL) sim_cluster_free(visit.cluster);
        if (world != NULL) world_free(world);
        world = world_new(1);
        visit = (struct visit){
            .cluster = sim_cluster_new(world, &(struct sim_cluster_options){.nodes = 1, .shards = 1, .partitions = 1})};
        world_start(world_node_new(world, "10.9.0.1"), 1, client_main, &visit);
        world_run(world, 3 * NS_PER_S);
    }
    visit.input = bytes_of(data, size);
    world_call(visit.loop, send_input, &visit);
    world_run(world, 200 * NS_PER_MS);
    visit.input = (struct bytes){0}; /* the next client, which only connects, has to be answered */
    world_call(visit.loop, send_input, &visit);
    world_run(world, NS_PER_MS);
    for (int i = 0; i < 3000 && !visit.answered; i++) world_run(world, 10 * NS_PER_MS);
    ASSERT(visit.answered && sim_cluster_finding(visit.cluster) == NULL);
    return 0;
}
