/* mesh_real_test.c - two nodes of two shards each, every shard a thread, over loopback.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every shard goes on sending numbers until every one has got enough from every one, so that a connection which a busy
 * machine makes time out costs numbers, never the test's end. */
#include <linux/tcp.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "base/cluster_version.h"
#include "base/mem.h"
#include "env/real.h"
#include "mesh/mesh_move.h"

enum { NODES = 2, SHARDS = 2, URGENT = 1000, BULK = 8, BULK_BYTES = 300 * 1000, PER_TURN = 50 };

struct world;

/* What one shard sends to each shard of both nodes, and what it has got from each. */
struct shard {
    struct world *world;
    unsigned node; /* 0 or 1; its id is one more */
    uint16_t index;
    struct env_loop *loop;
    struct env_thread *thread;
    struct env_listener *listener;
    struct mesh *mesh;
    struct env_task pump;
    uint64_t sent[NODES][SHARDS][MESH_LANES];
    uint64_t got[NODES][SHARDS][MESH_LANES];
    uint64_t next[NODES][SHARDS][MESH_LANES]; /* at least this number must come next */
    uint64_t missed;
    unsigned sources_left; /* that have not sent enough yet */
    uint8_t bulk[BULK_BYTES];
};

struct world {
    struct env *env;
    char address[NODES][32];
    struct shard shards[NODES][SHARDS];
    atomic_uint satisfied;
    atomic_bool stop;
};

static const uint64_t count_of_lane[MESH_LANES] = {URGENT, BULK, BULK};

static void stop_all(struct world *w)
{
    atomic_store(&w->stop, true);
    for (unsigned n = 0; n < NODES; n++)
        for (unsigned i = 0; i < SHARDS; i++) env_real_loop_stop(w->shards[n][i].loop);
}

static void count_number(void *ctx, const struct mesh_frame *f)
{
    struct shard *s = ctx;
    ASSERT(f->body.n >= 9 && f->from_node >= 1 && f->from_node <= NODES && f->from_shard < SHARDS);
    ASSERT(f->endpoint == MESH_SHARD + s->index);
    enum mesh_lane lane = f->body.p[8];
    uint64_t *got = &s->got[f->from_node - 1][f->from_shard][lane],
             *next = &s->next[f->from_node - 1][f->from_shard][lane];
    uint64_t number = get_u64(f->body.p);
    ASSERT(number >= *next); /* in order, and at most once */
    s->missed += number - *next;
    *next = number + 1;
    if (lane != MESH_URGENT) ASSERT(f->body.n == BULK_BYTES && f->body.p[BULK_BYTES - 1] == 0x5a);
    if (++*got != count_of_lane[lane] || --s->sources_left > 0) return;
    if (atomic_fetch_add(&s->world->satisfied, 1) + 1 == NODES * SHARDS) stop_all(s->world);
}

static void pump(struct env_task *task)
{
    struct shard *s = CONTAINER_OF(task, struct shard, pump);
    if (atomic_load(&s->world->stop)) return;
    for (unsigned n = 0; n < NODES; n++) {
        for (uint16_t i = 0; i < SHARDS; i++) {
            for (enum mesh_lane lane = 0; lane < MESH_LANES; lane++) {
                for (unsigned k = 0; k < (lane != MESH_URGENT ? 1 : PER_TURN); k++) {
                    uint8_t head[9];
                    put_u64(head, s->sent[n][i][lane]);
                    head[8] = (uint8_t)lane;
                    size_t rest = lane != MESH_URGENT ? BULK_BYTES - sizeof head : 20;
                    enum status st = mesh_send2(s->mesh, n + 1, (uint16_t)(MESH_SHARD + i), lane, MESH_RAFT,
                                                bytes_of(head, sizeof head),
                                                bytes_of(s->bulk + BULK_BYTES - rest, rest));
                    if (st == ST_OVERLOADED) break; /* tried again in the next turn */
                    ASSERT(st == ST_OK);
                    s->sent[n][i][lane]++;
                }
            }
        }
    }
    env_post(s->loop, &s->pump);
}

static void on_accept(void *ctx, struct env_stream *stream)
{
    mesh_accept(((struct shard *)ctx)->mesh, stream, (struct bytes){0});
}

static void shard_start(struct world *w, unsigned node, uint16_t i,
                        void (*deliver)(void *ctx, const struct mesh_frame *f))
{
    struct shard *s = &w->shards[node][i];
    struct mesh_options o = {
        .node_id = node + 1,
        .cluster_id = {1},
        .semantics_oldest = CLUSTER_VERSION_7,
        .semantics_newest = CLUSTER_VERSION_7,
        .shard = i,
        .shard_count = SHARDS,
        .deliver = deliver,
        .frame_bytes_max = 1 << 20,
        .ping_ns = 600 * NS_PER_S, /* a starved machine must not look like dead peers: order ends with a connection */
        .peers_max = NODES,
        .queue_bytes_max = {1 << 20, 4 << 20, 4 << 20}};
    struct error err = {0};
    s->world = w;
    s->node = node;
    s->index = i;
    s->sources_left = NODES * SHARDS * MESH_LANES;
    s->bulk[BULK_BYTES - 1] = 0x5a;
    s->loop = o.loop = env_real_loop_new(w->env);
    s->pump.run = pump;
    o.ctx = s;
    s->mesh = mesh_new(&o);
    mesh_set_cluster_version(s->mesh, CLUSTER_VERSION_7);
    const char *address = i == 0 ? "127.0.0.1:0" : w->address[node];
    assert_int_equal(env_listen(s->loop, address, on_accept, s, &s->listener, &err), ST_OK);
    if (i == 0) snprintf(w->address[node], sizeof w->address[node], "127.0.0.1:%u", env_listener_port(s->listener));
}

static void run_shard(void *arg)
{
    struct shard *s = arg;
    env_post(s->loop, &s->pump);
    env_real_loop_run(s->loop);
}

static struct world *world_new(void (*deliver)(void *ctx, const struct mesh_frame *f))
{
    struct world *w = mem_zalloc(sizeof *w);
    w->env = env_real_new();
    for (unsigned n = 0; n < NODES; n++)
        for (uint16_t i = 0; i < SHARDS; i++) shard_start(w, n, i, deliver);
    for (unsigned n = 0; n < NODES; n++) {
        struct mesh *all[SHARDS] = {w->shards[n][0].mesh, w->shards[n][1].mesh};
        for (uint16_t i = 0; i < SHARDS; i++) {
            mesh_link_local(all[i], all);
            mesh_set_peer(all[i], 2 - n, w->address[1 - n]);
        }
    }
    return w;
}

static void world_run(struct world *w)
{
    for (unsigned n = 0; n < NODES; n++)
        for (uint16_t i = 0; i < SHARDS; i++)
            w->shards[n][i].thread = env_real_thread_new("shard", run_shard, &w->shards[n][i]);
    for (unsigned n = 0; n < NODES; n++)
        for (uint16_t i = 0; i < SHARDS; i++) env_real_thread_join(w->shards[n][i].thread);
}

static void world_free(struct world *w)
{
    for (unsigned n = 0; n < NODES; n++)
        for (uint16_t i = 0; i < SHARDS; i++) {
            env_listener_close(w->shards[n][i].listener);
            mesh_free(w->shards[n][i].mesh);
        }
    for (unsigned n = 0; n < NODES; n++)
        for (uint16_t i = 0; i < SHARDS; i++) env_real_loop_free(w->shards[n][i].loop);
    env_real_free(w->env);
    mem_free(w);
}

static void test_everything_arrives_in_order(void **state)
{
    struct world *w = world_new(count_number);
    world_run(w);
    bool lost = false;
    uint64_t missed = 0;
    assert_int_equal(atomic_load(&w->satisfied), NODES * SHARDS);
    for (unsigned n = 0; n < NODES; n++) {
        for (uint16_t i = 0; i < SHARDS; i++) {
            struct mesh_peer_stats p;
            struct mesh_stats stats;
            size_t at = 0;
            assert_true(mesh_each_peer(w->shards[n][i].mesh, &at, &p));
            mesh_stats(w->shards[n][i].mesh, &stats);
            assert_int_equal(stats.corrupt + stats.refused + stats.unknown, 0);
            lost |= p.reconnects > 0 || !p.connected[MESH_URGENT] || !p.connected[MESH_BULK] || stats.local_dropped > 0;
            missed += w->shards[n][i].missed;
        }
    }
    if (!lost) assert_int_equal(missed, 0); /* nothing is lost but with a connection or a full mailbox */
    world_free(w);
}

/* ---- a connection follows its messages ---- */

enum { WINDOW = 64, PHASE = 64 * WINDOW, PHASES = 4 };

struct move {
    struct env_task task;
    struct mesh *to;
    struct mesh_conn *conn;
};

static bool begin_move(void *ctx) { return true; }

static void cancel_move(void *ctx) {}

static void adopt(struct env_task *task)
{
    struct move *move = CONTAINER_OF(task, struct move, task);
    mesh_adopt(move->to, move->conn);
    mem_free(move);
}

static void post_move(void *ctx, uint16_t shard, struct mesh_conn *conn)
{
    struct shard *from = ctx, *to = &from->world->shards[from->node][shard];
    struct move *move = mem_copy(&(struct move){{.run = adopt}, to->mesh, conn}, sizeof *move);
    env_post(to->loop, &move->task);
}

/* Each phase has another receiver. Its odd size makes reads end inside frames. */
static void send_next(struct shard *s)
{
    uint64_t number = s->sent[1][0][MESH_URGENT]++;
    if (number >= (uint64_t)PHASE * PHASES) return;
    put_u64(s->bulk, number);
    ASSERT(mesh_send(s->mesh, 2, (uint16_t)(MESH_SHARD + number / PHASE % SHARDS), MESH_URGENT, MESH_RAFT,
                     bytes_of(s->bulk, 3001)) == ST_OK);
}

static void send_window(struct env_task *task)
{
    struct shard *s = CONTAINER_OF(task, struct shard, pump);
    for (unsigned i = 0; s == &s->world->shards[0][0] && i < WINDOW; i++) send_next(s);
}

/* Node 2 answers each number, and node 1 then sends another. */
static void echo(void *ctx, const struct mesh_frame *f)
{
    struct shard *s = ctx;
    uint64_t count = s->got[0][0][MESH_URGENT]++;
    if (s->node == 1) {
        ASSERT(get_u64(f->body.p) == (count / PHASE * SHARDS + s->index) * PHASE + count % PHASE);
        ASSERT(mesh_send(s->mesh, 1, MESH_SHARD, MESH_URGENT, MESH_REPLY, (struct bytes){0}) == ST_OK);
    } else if (count + 1 == (uint64_t)PHASE * PHASES) {
        stop_all(s->world);
    } else {
        send_next(s);
    }
}

static struct world *run_with_moves(void (*deliver)(void *ctx, const struct mesh_frame *f),
                                    void (*begin)(struct env_task *task))
{
    static const struct mesh_mover mover = {begin_move, cancel_move, post_move};
    struct world *w = world_new(deliver);
    for (unsigned n = 0; n < NODES; n++) {
        for (uint16_t i = 0; i < SHARDS; i++) {
            mesh_set_mover(w->shards[n][i].mesh, &mover);
            w->shards[n][i].pump.run = begin;
        }
    }
    world_run(w);
    return w;
}

static void test_a_connection_moves_to_its_receiver_and_keeps_the_order(void **state)
{
    struct world *w = run_with_moves(echo, send_window);
    uint64_t passed_on = 0;
    for (unsigned n = 0; n < NODES; n++) {
        for (uint16_t i = 0; i < SHARDS; i++) {
            struct mesh_stats stats;
            mesh_stats(w->shards[n][i].mesh, &stats);
            passed_on += stats.local_sent;
        }
    }
    assert_in_range(passed_on, 1, PHASE * PHASES / 5); /* without moves, at least half */
    world_free(w);
}

/* ---- packets ---- */

enum { WARM_TRIPS = 1000, TRIPS = 2000, DESCRIPTORS = 256 };

static uint64_t packets_when_warm;

static uint64_t packets_sent(void)
{
    uint64_t packets = 0;
    for (int fd = 3; fd < DESCRIPTORS; fd++) {
        struct tcp_info info = {};
        socklen_t size = sizeof info;
        if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0) packets += info.tcpi_segs_out;
    }
    return packets;
}

static void ask(struct shard *s)
{
    ASSERT(mesh_send(s->mesh, 2, 0, MESH_URGENT, MESH_REQUEST, BYTES_LIT("?")) == ST_OK);
}

static void ask_first(struct env_task *task)
{
    struct shard *s = CONTAINER_OF(task, struct shard, pump);
    if (s == &s->world->shards[0][1]) ask(s);
}

static void answer_or_ask(void *ctx, const struct mesh_frame *f)
{
    struct shard *s = ctx;
    uint64_t count = ++s->got[0][0][MESH_URGENT];
    if (s->node == 1) {
        ASSERT(mesh_send(s->mesh, 1, MESH_SHARD + 1, MESH_URGENT, MESH_REPLY, BYTES_LIT("!")) == ST_OK);
        return;
    }
    if (count == WARM_TRIPS) packets_when_warm = packets_sent();
    if (count == WARM_TRIPS + TRIPS) stop_all(s->world);
    else ask(s);
}

/* On two one-way connections, each message has an acknowledgement of its own. */
static void test_a_round_trip_takes_two_packets(void **state)
{
    struct world *w = run_with_moves(answer_or_ask, ask_first);
    assert_in_range(packets_sent() - packets_when_warm, 2 * TRIPS, TRIPS * 23 / 10);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_everything_arrives_in_order),
        cmocka_unit_test(test_a_connection_moves_to_its_receiver_and_keeps_the_order),
        cmocka_unit_test(test_a_round_trip_takes_two_packets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
