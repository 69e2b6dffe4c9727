/* talk_test_util.h - clients that say one line after another, for tests.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_TALK_TEST_UTIL_H
#define CAIRN_SIM_TALK_TEST_UTIL_H

#include <stdio.h>
#include <string.h>

#include "sim/world/world.h"

/* A connection to a node, with what was answered last. */
struct talk {
    struct env_loop *loop;
    const char *address;
    struct env_stream *stream;
    char ask[100], answer[8000];
    bool connected;
};

static inline void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct talk *t = ctx;
    size_t n = strlen(t->answer); /* it may come in pieces */
    snprintf(t->answer + n, sizeof t->answer - n, "%.*s", (int)data.n, (const char *)data.p);
}
static inline void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text) {}
static inline void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    ((struct talk *)ctx)->connected = st == ST_OK;
}

/* Of the client's machine: ctx is an array of talks, the last one without an address. */
static inline void talk_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    for (struct talk *t = ctx; t->address != NULL; t++) {
        t->loop = loops[0];
        t->stream = env_connect(loops[0], t->address, &events, t, on_connected);
    }
}

static inline void send(void *ctx)
{
    struct talk *t = ctx;
    env_stream_write(t->stream, bytes_str(t->ask));
}

/* The first line at least; what came with it, too. */
static inline const char *ask(struct world *w, struct talk *t, const char *command, unsigned argument)
{
    int n = snprintf(t->ask, sizeof t->ask, command, argument);
    snprintf(t->ask + n, sizeof t->ask - (size_t)n, "\r\n");
    t->answer[0] = 0;
    world_call(t->loop, send, t);
    for (unsigned i = 0; i < 20000 && strchr(t->answer, '\n') == NULL; i++) world_run(w, NS_PER_MS);
    world_run(w, NS_PER_MS); /* the rest of it, of a text */
    return t->answer;
}

#endif
