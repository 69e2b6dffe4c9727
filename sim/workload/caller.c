/* caller.c - the connection and the timers of a workload's client.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/caller.h"

#define TOKENS_MAX 4096

void caller_hang_up(struct caller *c)
{
    if (c->stream != NULL) env_stream_close(c->stream);
    c->stream = NULL;
    c->table_chosen = false;
    buf_clear(&c->in);
}

static void lose(struct caller *c)
{
    caller_hang_up(c);
    if (!c->busy) return;
    history_silence(&c->line, world_now_ns(c->world));
    c->events->lost(c->ctx);
    ASSERT(!c->busy);
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    static struct token tokens[TOKENS_MAX];
    struct caller *c = ctx;
    size_t used;
    buf_put_bytes(&c->in, data);
    while (c->busy && c->in.n != 0) { /* a pipeline has several replies */
        size_t count = reply_parse(buf_view(&c->in), tokens, TOKENS_MAX, &used);
        if (count == 0) return;
        struct caller_reply reply = {bytes_of(c->in.p, used), tokens, count};
        history_told(&c->line, reply.raw, world_now_ns(c->world));
        c->events->reply(c->ctx, &reply);
        if (c->stream != NULL) buf_consume(&c->in, used);
    }
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text) { lose(ctx); }

static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    struct caller *c = ctx;
    if (st == ST_OK) c->events->ready(c->ctx);
    else lose(c);
}

void caller_begin(struct caller *c, const char *address, uint64_t timeout_ns)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    ASSERT(!c->busy);
    c->busy = true;
    env_timer_start(&c->timer, timeout_ns);
    if (c->stream != NULL) c->events->ready(c->ctx);
    else c->stream = env_connect(c->loop, address, &events, c, on_connected);
}

void caller_send(struct caller *c, struct bytes command)
{
    ASSERT(c->busy);
    history_asked(&c->line, command, world_now_ns(c->world));
    env_stream_write(c->stream, command);
}

void caller_rest(struct caller *c, uint64_t ns)
{
    c->busy = false;
    env_timer_start(&c->timer, ns);
}

static void on_timer(struct env_timer *timer)
{
    struct caller *c = CONTAINER_OF(timer, struct caller, timer);
    if (c->busy) lose(c);
    else c->events->wake(c->ctx);
}

static void caller_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct caller *c = ctx;
    c->loop = loops[0];
    env_timer_init(c->loop, &c->timer, on_timer);
    caller_rest(c, NS_PER_MS);
}

void caller_start(struct caller *c, struct world *w, const char *host, const struct caller_events *events, void *ctx)
{
    c->world = w;
    c->events = events;
    c->ctx = ctx;
    world_start(world_node_new(w, host), 1, caller_main, c);
}
