/* http_link.c - an HTTP client for fibers.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/http/http_link.h"

#include <llhttp.h>
#include <stdio.h>

#include "base/mem.h"
#include "env/fiber.h"

#define ANSWER_BYTES_MAX ((size_t)1 << 30)
#define REUSE_NS         (10 * NS_PER_S) /* a connection that was idle for longer may be about to be closed by the server */

struct http_link {
    struct env_loop *loop;
    char *address;
    uint64_t timeout_ns, progress_ns;
    struct env_stream *stream;
    llhttp_t parser;
    struct http_link_request *request;
    struct fiber *fiber;
    bool complete, reusable;
    struct error failure;
};

static uint64_t now_ns(const struct http_link *link) { return env_now_ns(env_loop_env(link->loop)); }

static void note_progress(struct http_link *link)
{
    link->progress_ns = now_ns(link);
    if (link->fiber != NULL) fiber_wake(link->fiber);
}

static void fail(struct http_link *link, const char *why)
{
    link->reusable = false;
    if (link->failure.status == ST_OK) error_set(&link->failure, ST_UNAVAILABLE, "%s: %s", link->address, why);
    note_progress(link);
}

static int on_body(llhttp_t *p, const char *at, size_t n)
{
    struct http_link *link = CONTAINER_OF(p, struct http_link, parser);
    struct http_link_request *r = link->request;
    if (r->sink != NULL && p->status_code / 100 == 2)
        return r->sink(r->ctx, bytes_of(at, n), &link->failure) == ST_OK ? 0 : -1;
    buf_put(&r->answer, at, n);
    if (r->answer.n > ANSWER_BYTES_MAX) fail(link, "the answer is larger than 1 GiB");
    return link->failure.status == ST_OK ? 0 : -1;
}

static int on_message_complete(llhttp_t *p)
{
    struct http_link *link = CONTAINER_OF(p, struct http_link, parser);
    link->request->status = p->status_code;
    link->complete = true;
    link->reusable = llhttp_should_keep_alive(p);
    return HPE_PAUSED;
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct http_link *link = ctx;
    if (link->request == NULL || link->complete || link->failure.status != ST_OK) {
        link->reusable = false;
        return;
    }
    llhttp_errno_t e = llhttp_execute(&link->parser, (const char *)data.p, data.n);
    if (e != HPE_OK && !link->complete) fail(link, "the answer is not HTTP");
    note_progress(link);
}

static void on_drained(struct env_stream *s, void *ctx) { note_progress(ctx); }

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text)
{
    fail(ctx, st == ST_OK ? "the connection closed before the whole answer had come" : text);
}

static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    if (st != ST_OK) fail(ctx, "no node answers there; --address HOST:PORT asks another one");
}

static bool is_pending(const struct http_link *link) { return !link->complete && link->failure.status == ST_OK; }

static void await_event(struct http_link *link)
{
    uint64_t idle_ns = now_ns(link) - link->progress_ns;
    if (idle_ns < link->timeout_ns) fiber_suspend_for(link->timeout_ns - idle_ns);
    else error_set(&link->failure, ST_TIMEOUT, "%s: no answer in time", link->address);
}

/* Stops early if the answer comes first. Returns whether all of the body was sent. */
static bool send_body(struct http_link *link, struct http_link_request *r)
{
    struct buf piece = {0};
    char size[24];
    bool sent = false;
    while (!sent && is_pending(link)) {
        if (env_stream_queued(link->stream) != 0) {
            await_event(link);
            continue;
        }
        buf_clear(&piece);
        if (r->source(r->ctx, &piece, &link->failure) != ST_OK) break;
        link->progress_ns = now_ns(link);
        sent = piece.n == 0;
        snprintf(size, sizeof size, "%zx\r\n", piece.n);
        buf_put_bytes(&piece, BYTES_LIT("\r\n"));
        env_stream_write(link->stream, bytes_str(size));
        env_stream_write(link->stream, buf_view(&piece));
        fiber_yield();
    }
    buf_deinit(&piece);
    return sent;
}

static void disconnect(struct http_link *link)
{
    if (link->stream != NULL) env_stream_close(link->stream);
    link->stream = NULL;
}

enum status http_link_request(struct http_link *link, struct http_link_request *r, struct error *err)
{
    static const llhttp_settings_t settings = {.on_body = on_body, .on_message_complete = on_message_complete};
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    struct buf head = {0};
    if (!link->reusable || now_ns(link) - link->progress_ns > REUSE_NS) disconnect(link);
    if (link->stream == NULL) link->stream = env_connect(link->loop, link->address, &events, link, on_connected);
    link->request = r;
    link->fiber = fiber_current();
    link->complete = link->reusable = false;
    link->failure = (struct error){0};
    link->progress_ns = now_ns(link);
    llhttp_init(&link->parser, HTTP_RESPONSE, &settings);
    buf_printf(&head, "%s %s HTTP/1.1\r\nHost: %s\r\n%s%s\r\n\r\n", r->method, r->target, link->address,
               r->headers != NULL ? r->headers : "",
               r->source != NULL ? "Transfer-Encoding: chunked" : "Content-Length: 0");
    env_stream_write(link->stream, buf_view(&head));
    buf_deinit(&head);
    bool sent = r->source == NULL || send_body(link, r);
    while (is_pending(link)) await_event(link);
    link->request = NULL;
    link->fiber = NULL;
    if (!sent || !link->complete) disconnect(link);
    return link->complete ? ST_OK : error_set(err, link->failure.status, "%s", link->failure.text);
}

struct http_link *http_link_new(struct env_loop *loop, const char *address, uint64_t timeout_ns)
{
    struct http_link *link = mem_zalloc(sizeof *link);
    link->loop = loop;
    link->address = mem_strdup(address);
    link->timeout_ns = timeout_ns;
    return link;
}

void http_link_free(struct http_link *link)
{
    disconnect(link);
    mem_free(link->address);
    mem_free(link);
}
