/* mesh_message_fuzz.c - any bytes as a message of any kind between simulated nodes, none of which may crash.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Most messages are decoded only while their receiver waits for them. So the cluster is made to send one of the kind, which is
 * spoiled as it arrives. Then the input's own bytes go to every sort of endpoint, also as a call. That needs no row in `kinds`, so a
 * new kind is fuzzed from the start.
 *
 *   offset  size  meaning
 *   0       1     the kind
 *   1       1     how many messages of the kind pass first
 *   2       1     0: the rest replaces the body. 1 to 127: so many bytes are cut off its end. Above: it keeps its length
 *   3       3 n   an offset in the body (u16), and a byte that is XORed there
 *
 * A spoiled message may be a well-formed lie, after which the cluster need not work. So it is replaced often, and nothing is asked
 * of it. The empty input checks that each cause does bring about its kind, and sends each kind without a body. */
#include <stdlib.h>

#include "base/mem.h"
#include "format/pg_message.h"
#include "mesh/mesh_internal.h"
#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "sql/distribute/distribute_internal.h"

enum { NODES = 3, FIRST_KIND = MESH_PONG + 1, INPUTS_PER_CLUSTER = 20, PASSED_MAX = 32, KEEPS_LENGTH = 128 };
enum { PATIENCE_MS = 4000, OBJECT_BYTES = 70000, PARTITION = PARTITION_META + 1 };

static struct {
    struct world *world;
    struct sim_cluster *cluster;
    struct env_loop *client;
    void (*deliver)(void *ctx, const struct mesh_frame *f); /* the nodes' own */
    unsigned inputs_left;

    enum mesh_kind kind;
    bool awaited, spoils;
    unsigned to_pass;
    uint8_t length;
    struct bytes rest;
} run;

/* ---- clients, who never read their answers ---- */

struct visit {
    unsigned node;
    struct bytes bytes;
};

static void on_data(struct env_stream *stream, void *ctx, struct bytes data) {}
static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) {}
static void on_connected(struct env_stream *stream, void *ctx, enum status st) {}
static void client_main(void *ctx, struct env *env, struct env_loop **loops, unsigned count) { run.client = loops[0]; }

static void send_request(void *ctx)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    const struct visit *visit = ctx;
    const char *address = run.cluster->servers[visit->node].address;
    env_stream_write(env_connect(run.client, address, &events, NULL, on_connected), visit->bytes);
}

static void ask(unsigned node, struct bytes bytes)
{
    world_call(run.client, send_request, &(struct visit){node, bytes});
    world_run(run.world, NS_PER_MS);
}

static void ask_sql(const char *statements)
{
    struct buf out = {0};
    pg_message_put(&out, 0, BYTES_LIT("\0\3\0\0user\0cairn\0\0"));
    pg_message_put(&out, 'Q', bytes_of(statements, strlen(statements) + 1));
    ask(0, buf_view(&out));
    buf_deinit(&out);
}

/* ---- what brings a kind about ---- */

static void time_passes(void) {}

static void use_keys(void)
{
    for (unsigned node = 0; node < NODES; node++)
        ask(node, BYTES_LIT("SET k v\r\nAT strong:near GET k\r\nPUBLISH c m\r\nPUBSUB CHANNELS\r\nSCRIPT FLUSH\r\n"));
}

static void drop_table(void) { ask(0, BYTES_LIT("TABLE CREATE dropped\r\nTABLE DROP dropped\r\n")); }

static void run_query(void)
{
    ask_sql(
        "CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, v text) WITH (partitions = 3); COMMIT;"
        "INSERT INTO t SELECT i, i % 3 FROM generate_series(1, 20) i ON CONFLICT DO NOTHING; COMMIT;"
        "SET cairn.distribute = always; SET cairn.distributed_joins = shuffle; BEGIN ISOLATION LEVEL REPEATABLE READ;"
        "SELECT a.v, count(*) FROM t a JOIN t b ON a.v = b.v GROUP BY 1 ORDER BY 1; COMMIT");
}

static void put_object(void)
{
    struct buf out = {0};
    buf_printf(&out, "PUT /bucket HTTP/1.1\r\nHost: h\r\nx-amz-user-agent: f\r\nContent-Length: 0\r\n\r\n");
    buf_printf(&out, "PUT /bucket/o HTTP/1.1\r\nHost: h\r\nx-amz-user-agent: f\r\nContent-Length: %d\r\n\r\n",
               OBJECT_BYTES);
    memset(buf_extend(&out, OBJECT_BYTES), 'x', OBJECT_BYTES);
    buf_printf(&out, "GET /bucket/o HTTP/1.1\r\nHost: h\r\nx-amz-user-agent: f\r\n\r\n");
    ask(0, buf_view(&out));
    buf_deinit(&out);
}

static void fence(void *replica) { replica_fence(replica, "it is to be sent a snapshot"); }

static void rebuild_follower(void)
{
    use_keys();
    for (unsigned node = 0; node < NODES; node++) {
        struct replica *r = replica_on(&run.cluster->servers[node], PARTITION);
        if (r == NULL || replica_leads(r)) continue;
        world_call(r->host->loop, fence, r);
        return;
    }
}

static void add_node(void)
{
    cluster_add(run.cluster, NULL);
    run.inputs_left = 0;
}

static void move_node(void)
{
    struct sim_server *last = &run.cluster->servers[NODES - 1];
    server_crash(last, SIM_KILL);
    server_move(last);
    server_start(last);
    run.inputs_left = 0;
}

static const struct {
    void (*cause)(void);
    enum mesh_kind call; /* which it answers */
    const char *target;  /* that has it instead, since a lie of this kind rightly ends a node */
} kinds[MESH_KIND_COUNT] = {
    [MESH_JOIN] = {add_node},
    [MESH_JOIN_REPLY] = {add_node, MESH_JOIN},
    [MESH_BEAT] = {time_passes},
    [MESH_RAFT] = {.target = "raft_message_fuzz"},
    [MESH_SNAPSHOT_CHUNK] = {rebuild_follower},
    [MESH_SNAPSHOT_ACK] = {rebuild_follower},
    [MESH_REQUEST] = {use_keys},
    [MESH_REPLY] = {use_keys},
    [MESH_CATALOG] = {drop_table},
    [MESH_REPORT] = {move_node},
    [MESH_SCRUB] = {rebuild_follower},
    [MESH_WHO] = {move_node},
    [MESH_WHO_REPLY] = {move_node, MESH_WHO},
    [MESH_SWIM] = {time_passes},
    [MESH_HOW_FAR] = {use_keys},
    [MESH_SO_FAR] = {use_keys},
    [MESH_USERS] = {drop_table},
    [MESH_USERS_REPLY] = {drop_table},
    [MESH_WHERE] = {move_node},
    [MESH_WHERE_REPLY] = {move_node, MESH_WHERE},
    [MESH_FRAGMENT] = {put_object},
    [MESH_FRAGMENT_REPLY] = {put_object},
    [MESH_REDIS] = {use_keys},
    [MESH_QUERY] = {run_query},
    [MESH_TIME] = {run_query},
    [MESH_TIME_REPLY] = {run_query},
    [MESH_ROLL_CALL] = {.target = "reclaim_fuzz"},
    [MESH_ROLL_CALL_REPLY] = {.target = "reclaim_fuzz"},
};

/* ---- spoiling ---- */

/* In memory of exactly its size, where a sanitizer sees a read past the end. */
static struct bytes spoil(struct bytes body)
{
    struct bytes source = run.length == 0 ? run.rest : body;
    size_t size = source.n - (run.length < KEEPS_LENGTH ? MIN(run.length, source.n) : 0);
    uint8_t *copy = malloc(MAX(size, 1u));
    if (size != 0) memcpy(copy, source.p, size);
    for (struct reader in = reader_of(run.rest); run.length != 0 && size != 0 && reader_left(&in) >= 3;) {
        size_t at = reader_u16(&in) % size;
        copy[at] ^= reader_u8(&in);
    }
    return bytes_of(copy, size);
}

/* A worker runs the plan that it is sent, and trusts it as it does its own. plan_bytes_fuzz has the decoder. */
static bool is_plan(const struct mesh_frame *f)
{
    return f->kind == MESH_QUERY && f->body.n != 0 && f->body.p[0] == MESSAGE_START;
}

static void intercept(void *ctx, const struct mesh_frame *f)
{
    struct shard *shard = ctx;
    bool is_call = f->kind == kinds[run.kind].call && f->conn != NULL;
    bool is_meant = run.awaited && f->from_node != shard->node_id && (f->kind == run.kind || is_call) && !is_plan(f);
    if (is_meant && run.to_pass-- == 0) run.awaited = false;
    if (!is_meant || run.awaited || !run.spoils) {
        run.deliver(ctx, f);
        return;
    }
    struct mesh_frame spoiled = *f;
    spoiled.body = is_call ? run.rest : spoil(f->body);
    spoiled.whole = NULL;
    if (is_call) mesh_answer(shard->mesh, f->conn, run.kind, spoiled.body);
    else run.deliver(ctx, &spoiled);
    if (!is_call) free((void *)spoiled.body.p);
}

static void on_answer(void *ctx, const struct mesh_frame *answer, const char *why_not) {}

static void send_everywhere(void *ctx)
{
    static const uint16_t endpoints[] = {0, MESH_SHARD, MESH_NODE};
    const struct sim_server *from = &run.cluster->servers[0], *to = &run.cluster->servers[1];
    if (from->node == NULL) return;
    struct mesh *mesh = from->node->shards[0].mesh;
    for (size_t i = 0; i < ARRAY_COUNT(endpoints); i++)
        (void)!mesh_send(mesh, to->node_id, endpoints[i], MESH_URGENT, run.kind, run.rest);
    mesh_call(mesh, to->address, run.kind, run.rest, NS_PER_S, on_answer, NULL);
}

static void send_unasked(void)
{
    const struct sim_server *from = &run.cluster->servers[0];
    if (from->node != NULL) world_call(world_loop(from->machine, 0), send_everywhere, NULL);
    world_run(run.world, 100 * NS_PER_MS);
}

static void renew_cluster(void)
{
    if (run.world != NULL) sim_cluster_free(run.cluster);
    if (run.world != NULL) world_free(run.world);
    run.world = world_new(1);
    run.cluster = sim_cluster_new(run.world,
                                  &(struct sim_cluster_options){.nodes = NODES, .shards = 1, .partitions = 1});
    world_start(world_node_new(run.world, "10.9.0.1"), 1, client_main, NULL);
    world_run(run.world, 3 * NS_PER_S);
    ASSERT(sim_cluster_ready(run.cluster));
    for (unsigned node = 0; node < NODES; node++) {
        struct mesh_options *options = &run.cluster->servers[node].node->shards[0].mesh->o;
        run.deliver = options->deliver;
        options->deliver = intercept;
    }
    run.inputs_left = INPUTS_PER_CLUSTER;
}

/* Returns whether the message came. */
static bool bring_about(enum mesh_kind kind, unsigned to_pass, bool spoils)
{
    if (run.inputs_left == 0 || sim_cluster_finding(run.cluster) != NULL) renew_cluster();
    run.inputs_left--;
    run.kind = kind;
    if (kinds[kind].cause == NULL) return false;
    run.to_pass = to_pass;
    run.spoils = spoils;
    run.awaited = true;
    kinds[kind].cause();
    for (int ms = 0; ms < PATIENCE_MS && run.awaited; ms += 10) world_run(run.world, 10 * NS_PER_MS);
    bool came = !run.awaited;
    run.awaited = false;
    world_run(run.world, 200 * NS_PER_MS);
    return came;
}

static void check_causes(void)
{
    unsigned missing = 0;
    for (int kind = FIRST_KIND; kind < MESH_KIND_COUNT; kind++) {
        bool came = bring_about((enum mesh_kind)kind, 0, false);
        run.rest = BYTES_LIT("");
        send_unasked();
        if (came || kinds[kind].cause == NULL) continue;
        fprintf(stderr, "no message of kind %d came\n", kind);
        missing++;
    }
    ASSERT(missing == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) check_causes();
    if (size < 3) return 0;
    enum mesh_kind kind = (enum mesh_kind)(FIRST_KIND + data[0] % (MESH_KIND_COUNT - FIRST_KIND));
    if (kinds[kind].target != NULL) return 0;
    run.length = data[2];
    run.rest = bytes_of(data + 3, size - 3);
    bring_about(kind, data[1] % PASSED_MAX, true);
    send_unasked();
    return 0;
}
