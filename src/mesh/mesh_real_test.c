/* mesh_real_test.c - two nodes of two shards each, every shard a thread, over loopback.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every shard goes on sending numbers until every one has got enough from every one, so that a connection which a busy
 * machine makes time out costs numbers, never the test's end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "env/real.h"
#include "mesh/mesh.h"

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

static void deliver(void *ctx, const struct mesh_frame *f)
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
    if (atomic_fetch_add(&s->world->satisfied, 1) + 1 < NODES * SHARDS) return;
    atomic_store(&s->world->stop, true);
    for (unsigned n = 0; n < NODES; n++)
        for (unsigned i = 0; i < SHARDS; i++) env_real_loop_stop(s->world->shards[n][i].loop);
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

static void shard_start(struct world *w, unsigned node, uint16_t i)
{
    struct shard *s = &w->shards[node][i];
    struct mesh_options o = {
        .node_id = node + 1,
        .cluster_id = {1},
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

static void test_everything_arrives_in_order(void **state)
{
    struct world *w = mem_zalloc(sizeof *w);
    w->env = env_real_new();
    for (unsigned n = 0; n < NODES; n++)
        for (uint16_t i = 0; i < SHARDS; i++) shard_start(w, n, i);
    for (unsigned n = 0; n < NODES; n++) {
        struct mesh *all[SHARDS] = {w->shards[n][0].mesh, w->shards[n][1].mesh};
        for (uint16_t i = 0; i < SHARDS; i++) {
            mesh_link_local(all[i], all);
            mesh_set_peer(all[i], 2 - n, w->address[1 - n]);
        }
    }
    for (unsigned n = 0; n < NODES; n++)
        for (uint16_t i = 0; i < SHARDS; i++)
            w->shards[n][i].thread = env_real_thread_new("shard", run_shard, &w->shards[n][i]);
    for (unsigned n = 0; n < NODES; n++)
        for (uint16_t i = 0; i < SHARDS; i++) env_real_thread_join(w->shards[n][i].thread);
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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_everything_arrives_in_order)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
