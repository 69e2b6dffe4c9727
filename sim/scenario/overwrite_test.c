/* overwrite_test.c - what is read from the disk does not replace what was written meanwhile.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A long string has three pieces, none of them in memory. One client overwrites all of it; of the pieces between the first and the
 * last nothing need be known for that. At the same time another changes two bytes of the second piece, which therefore is being read
 * while the first client's change is applied. In a build with planted bugs also that this would be noticed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mutation.h"
#include "model/kv/kv.h"
#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"

enum { WHOLE = 3 * KV_PIECE, CHANGED = KV_PIECE + 1000 };

/* A connection of the client's machine, with what was answered last. */
struct talk {
    struct env_loop *loop;
    const char *address;
    struct env_stream *stream;
    char ask[200], answer[400];
    char fill; /* not 0: the argument is WHOLE bytes of it */
    size_t got;
    bool connected;
};

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct talk *t = ctx;
    size_t n = MIN(data.n, sizeof t->answer - 1 - t->got);
    memcpy(t->answer + t->got, data.p, n);
    t->got += n;
    t->answer[t->got] = 0;
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text) {}
static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    ((struct talk *)ctx)->connected = st == ST_OK;
}

static void client_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct talk *t = ctx;
    t[0].loop = t[1].loop = loops[0];
}

static void connect(void *ctx)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    struct talk *t = ctx;
    if (t->stream != NULL) env_stream_close(t->stream);
    t->connected = false;
    t->stream = env_connect(t->loop, t->address, &events, t, on_connected);
}

static void send(void *ctx)
{
    struct talk *t = ctx;
    struct buf b = {0};
    buf_printf(&b, "%s", t->ask);
    if (t->fill != 0) {
        buf_printf(&b, "$%d\r\n", WHOLE);
        memset(buf_extend(&b, WHOLE), t->fill, WHOLE);
        buf_printf(&b, "\r\n");
    }
    env_stream_write(t->stream, buf_view(&b));
    buf_deinit(&b);
}

static void ask(struct talk *t)
{
    t->got = 0;
    t->answer[0] = 0;
    world_call(t->loop, send, t);
}

/* A reply of at least so many bytes. It may come in pieces. */
static void wait_for(struct world *w, struct talk *t, size_t bytes)
{
    for (unsigned i = 0; i < 20000 && (t->got < bytes || t->answer[t->got - 1] != '\n'); i++) world_run(w, NS_PER_MS);
    assert_true(t->got >= bytes);
}

static enum status flushed; /* ST_NOT_READY: the flush has yet to return */

static void flush(void *ctx)
{
    struct host *h = ctx;
    enum status st = ST_BUSY;
    for (unsigned i = 0; i < 100 && st != ST_OK; i++) st = rows_flush(h->rows, NULL); /* the twin refuses some */
    assert_int_equal(st, ST_OK);
    flushed = engine_flush(h->engine, NULL);
}

/* All is on the disk, nothing in memory; both clients are connected. */
static void begin_anew(struct world *w, struct sim_cluster *c, struct talk *t)
{
    struct sim_server *s = &c->servers[0];
    do {
        flushed = ST_NOT_READY;
        world_call(world_loop(s->machine, 0), flush, s->node->shards[0].hosts[0]);
        while (flushed == ST_NOT_READY) world_run(w, 100 * NS_PER_MS);
    } while (flushed == ST_BUSY); /* a worker had the twin's file */
    assert_int_equal(flushed, ST_OK);
    server_crash(s, SIM_KILL);
    server_restart_later(s, NS_PER_MS);
    world_run(w, 50 * NS_PER_MS);
    for (unsigned i = 0; i < 100 && !sim_cluster_ready(c); i++) world_run(w, 50 * NS_PER_MS);
    for (unsigned i = 0; i < 2; i++) world_call(t[i].loop, connect, &t[i]);
    for (unsigned i = 0; i < 100 && !(t[0].connected && t[1].connected); i++) world_run(w, NS_PER_MS);
}

/* How many rounds ended with something else than the newest bytes. */
static unsigned stale_rounds(uint64_t seed, unsigned rounds)
{
    struct world *w = world_new(seed);
    struct sim_cluster_options options = {.nodes = 1, .shards = 1, .partitions = 1};
    struct sim_cluster *c = sim_cluster_new(w, &options);
    struct talk t[2] = {{.address = sim_cluster_addresses(c)[0]}, {.address = sim_cluster_addresses(c)[0]}};
    unsigned stale = 0;
    world_run(w, NS_PER_S);
    assert_true(sim_cluster_ready(c));
    /* The log is quick, and the engine slow. */
    struct sim_disk_options *disk = sim_disk_options(c->servers[0].machine);
    disk->sync_ns_min = disk->sync_ns_max = 20 * NS_PER_US;
    disk->slow_factor = 50;
    world_start(world_node_new(w, "client"), 1, client_main, t);
    for (unsigned i = 0; i < rounds; i++) {
        char newest = (char)('a' + i % 26), expected[20];
        begin_anew(w, c, t);
        snprintf(t[0].ask, sizeof t[0].ask, "*4\r\n$8\r\nSETRANGE\r\n$1\r\nk\r\n$1\r\n0\r\n");
        t[0].fill = newest;
        snprintf(t[1].ask, sizeof t[1].ask, "*4\r\n$8\r\nSETRANGE\r\n$1\r\nk\r\n$5\r\n%d\r\n$2\r\nZZ\r\n", CHANGED);
        ask(&t[0]);
        world_run(w, rng_below(world_rng(w), 4 * NS_PER_MS));
        ask(&t[1]);
        wait_for(w, &t[0], 5);
        wait_for(w, &t[1], 5);
        snprintf(t[1].ask, sizeof t[1].ask, "*4\r\n$8\r\nGETRANGE\r\n$1\r\nk\r\n$5\r\n%d\r\n$5\r\n%d\r\n", CHANGED + 10,
                 CHANGED + 13);
        ask(&t[1]);
        wait_for(w, &t[1], 10);
        snprintf(expected, sizeof expected, "$4\r\n%c%c%c%c\r\n", newest, newest, newest, newest);
        stale += strcmp(t[1].answer, expected) != 0;
    }
    world_free(w);
    return stale;
}

static void test_reads_do_not_overwrite(void **state)
{
#ifdef CAIRN_MUTATIONS
    unsigned noticed = 0; /* it is a matter of a millisecond: about one round in 100 */
    for (uint64_t seed = 1; seed <= 4 && noticed == 0; seed++) {
        assert_int_equal(stale_rounds(seed, 150), 0);
        mutation_set("fetch_overwrites_newer");
        noticed = stale_rounds(seed, 150);
        mutation_set(NULL);
    }
    assert_true(noticed != 0);
#else
    assert_int_equal(stale_rounds(1, 40), 0);
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_reads_do_not_overwrite)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
