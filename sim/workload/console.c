/* console.c - see console.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/workload/console.h"

#include <stdio.h>

#include "format/pg_message.h"
#include "sim/workload/reply.h"

#define PATIENCE_NS (30 * NS_PER_S)

static void keep_reply(struct console *c, const struct token *t, size_t n)
{
    char *out = c->replies[c->got++];
    size_t at = 0, size = sizeof c->replies[0];
    out[0] = 0;
    for (size_t i = 0; i < n && at < size; i++) {
        bool nil = t[i].type == '$' && t[i].text.n == 2 && memcmp(t[i].text.p, "-1", 2) == 0;
        if (t[i].type == '*') continue;
        at += (size_t)snprintf(out + at, size - at, "%s%.*s", at != 0 ? " " : "", nil ? 5 : (int)t[i].text.n,
                               nil ? "(nil)" : (const char *)t[i].text.p);
    }
}

static void take_sql_message(struct console *c, const struct pg_message *m)
{
    char *out = c->replies[0];
    size_t size = sizeof c->replies[0];
    const char *body = (const char *)m->body.p;
    if (m->type == 'D') snprintf(out, size, "%.*s", (int)m->body.n - 6, body + 6);
    if (m->type == 'C' && !c->has_row) snprintf(out, size, "%s", body);
    if (m->type == 'E') snprintf(out, size, "ERROR %s %s", pg_error_field(m->body, 'C'), pg_error_field(m->body, 'M'));
    c->has_row = m->type == 'D';
    if (m->type != 'Z') return;
    c->got = c->logged_in;
    c->logged_in = true;
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct console *c = ctx;
    struct token tokens[64];
    size_t used, n;
    buf_put_bytes(&c->in, data);
    for (struct pg_message m; c->database != NULL && pg_message_parse(buf_view(&c->in), true, &m) == PG_FRAME_WHOLE;) {
        take_sql_message(c, &m);
        buf_consume(&c->in, m.size);
    }
    while (c->database == NULL && c->got < c->expected &&
           (n = reply_parse(buf_view(&c->in), tokens, ARRAY_COUNT(tokens), &used)) != 0) {
        keep_reply(c, tokens, n);
        buf_consume(&c->in, used);
    }
    c->answered = c->got == c->expected;
    c->wall_ms = env_wall_ms(env_loop_env(c->loop));
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text)
{
    struct console *c = ctx;
    env_stream_close(s);
    c->stream = NULL;
    c->logged_in = false;
}

static const struct env_stream_events events = {.data = on_data, .closed = on_closed};

static void send_ask(void *ctx)
{
    struct console *c = ctx;
    struct buf out = {0};
    if (c->database != NULL && !c->logged_in) {
        size_t begun = pg_message_begin(&out, 0);
        buf_put_be32(&out, PG_PROTOCOL_3);
        buf_printf(&out, "user%ccairn%cdatabase%c%s%c%c", 0, 0, 0, c->database, 0, 0);
        pg_message_end(&out, begun);
    }
    if (c->database != NULL) pg_message_put(&out, 'Q', bytes_of(c->ask, strlen(c->ask) + 1));
    else buf_put_bytes(&out, bytes_str(c->ask));
    if (c->stream != NULL) env_stream_write(c->stream, buf_view(&out));
    buf_deinit(&out);
}

static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    if (st == ST_OK) send_ask(ctx);
    else on_closed(s, ctx, st, "");
}

static void connect_and_ask(void *ctx)
{
    struct console *c = ctx;
    if (c->stream != NULL && c->reconnects) on_closed(c->stream, c, ST_OK, "");
    c->reconnects = false;
    if (c->stream == NULL) c->stream = env_connect(c->loop, c->address, &events, c, on_connected);
    else send_ask(c);
}

static void client_main(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    struct console *c = ctx;
    c->loop = loops[0];
}

void console_init(struct console *c, struct world *w, const char *host, const char *address)
{
    *c = (struct console){.world = w, .address = address};
    world_start(world_node_new(w, host), 1, client_main, c);
}

void console_send(struct console *c, const char *commands, unsigned count)
{
    ASSERT(count >= 1 && count <= CONSOLE_REPLIES_MAX);
    snprintf(c->ask, sizeof c->ask, "%s\r\n", commands);
    c->expected = count;
    c->got = 0;
    c->answered = false;
    world_call(c->loop, connect_and_ask, c);
}

const char *console_wait(struct console *c)
{
    world_run_while_not(c->world, &c->answered, PATIENCE_NS);
    return c->answered ? c->replies[c->got - 1] : "no answer";
}

const char *console_ask(struct console *c, const char *commands, unsigned count)
{
    console_send(c, commands, count);
    return console_wait(c);
}
