/* http_client.c - the HTTP/1.1 client: http_link.h for fibers, and http_call of http.h for callbacks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Both are a struct http_link, which sends a request and parses its answer. They differ in who hears of progress. */
#include <llhttp.h>
#include <stdio.h>

#include "base/mem.h"
#include "env/fiber.h"
#include "env/tls.h"
#include "wire/http/http.h"
#include "wire/http/http_link.h"
#include "wire/http/http_proxy.h"

enum {
    ANSWER_HEAD_MAX = 16 * 1024,
    RESERVED_BYTES_MAX = 6 << 20, /* for a body that is only announced so far */
    BODY_PIECE_BYTES = 256 << 10,
};
#define LINK_ANSWER_BYTES_MAX ((size_t)1 << 30)
#define CANCEL_CHECK_NS       (NS_PER_S / 4)
#define TOO_LARGE_TEXT        "the answer is larger than is allowed here"

enum failure_source {
    FAILED_TO_CONNECT,
    FAILED_IN_TLS,
    FAILED_ON_THE_WIRE,
    FAILED_IN_CALLER /* in its source or sink */
};

struct http_link {
    struct env_loop *loop;
    char *address;
    uint64_t timeout_ns, progress_ns;
    size_t answer_max;
    bool is_outside;          /* it leads to another program than a node */
    struct tls_context *tls;  /* then; NULL: none */
    struct http_proxy *proxy; /* then; NULL: none */
    struct env_stream *stream;
    bool reusable;
    void (*on_progress)(struct http_link *link); /* the last thing that an event does; it may free the link */
    struct fiber *fiber;                         /* that waits */

    struct http_link_request *request; /* NULL between requests */
    llhttp_t parser;
    size_t head_bytes;
    bool expects_no_body, head_done, complete;
    struct error failure;
    enum failure_source failure_source;
};

static const char *login_header = "";

void http_use_login(const char *header) { login_header = header; }

static uint64_t now_ns(const struct http_link *link) { return env_now_ns(env_loop_env(link->loop)); }

static bool is_pending(const struct http_link *link)
{
    return link->request != NULL && !link->complete && link->failure.status == ST_OK;
}

/* Returns -1, which stops the parser. */
static int fail(struct http_link *link, enum status st, enum failure_source source, const char *why)
{
    link->reusable = false;
    if (!is_pending(link)) return -1;
    error_set(&link->failure, st, "%s", why);
    link->failure_source = source;
    return -1;
}

/* ---- the answer ---- */

static struct http_link *link_of(llhttp_t *p) { return CONTAINER_OF(p, struct http_link, parser); }

static bool goes_to_sink(const struct http_link *link)
{
    return link->request->sink != NULL && link->parser.status_code / 100 == 2;
}

static int on_headers_complete(llhttp_t *p)
{
    struct http_link *link = link_of(p);
    link->head_done = true;
    if (p->status_code == 101) return fail(link, ST_UNAVAILABLE, FAILED_ON_THE_WIRE, "the answer changes the protocol");
    if (link->expects_no_body) return 1; /* tells the parser so */
    if ((p->flags & F_CONTENT_LENGTH) == 0 || goes_to_sink(link)) return 0;
    if (p->content_length > link->answer_max) return fail(link, ST_UNAVAILABLE, FAILED_ON_THE_WIRE, TOO_LARGE_TEXT);
    buf_reserve(&link->request->answer, (size_t)MIN(p->content_length, (uint64_t)RESERVED_BYTES_MAX));
    return 0;
}

static int on_body(llhttp_t *p, const char *at, size_t n)
{
    struct http_link *link = link_of(p);
    struct http_link_request *r = link->request;
    if (goes_to_sink(link)) return r->sink(r->ctx, bytes_of(at, n), &link->failure) == ST_OK ? 0 : -1;
    if (r->answer.n + n > link->answer_max) return fail(link, ST_UNAVAILABLE, FAILED_ON_THE_WIRE, TOO_LARGE_TEXT);
    buf_put(&r->answer, at, n);
    return 0;
}

static int on_message_complete(llhttp_t *p)
{
    struct http_link *link = link_of(p);
    if (p->status_code < 200) { /* 100 Continue and its like: the answer is still to come */
        link->head_done = false;
        return 0;
    }
    link->request->status = p->status_code;
    link->complete = true;
    link->reusable = llhttp_should_keep_alive(p);
    return HPE_PAUSED;
}

static void note_progress(struct http_link *link)
{
    link->progress_ns = now_ns(link);
    link->on_progress(link);
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct http_link *link = ctx;
    if (!is_pending(link)) link->reusable = false;
    while (data.n > 0 && is_pending(link)) {
        size_t n = link->head_done ? data.n : MIN(data.n, (size_t)ANSWER_HEAD_MAX - link->head_bytes);
        if (n == 0) {
            fail(link, ST_UNAVAILABLE, FAILED_ON_THE_WIRE, "the answer's headers are longer than 16384 bytes");
            break;
        }
        if (!link->head_done) link->head_bytes += n;
        if (llhttp_execute(&link->parser, (const char *)data.p, n) != HPE_OK && !link->complete)
            fail(link, ST_UNAVAILABLE, FAILED_ON_THE_WIRE, "the answer is not HTTP");
        data = bytes_of(data.p + n, data.n - n);
    }
    note_progress(link);
}

static void on_drained(struct env_stream *s, void *ctx) { note_progress(ctx); }

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text)
{
    struct http_link *link = ctx;
    if (st == ST_OK && is_pending(link)) llhttp_finish(&link->parser); /* a body without a length ends here */
    fail(link, ST_UNAVAILABLE, st == ST_DENIED ? FAILED_IN_TLS : FAILED_ON_THE_WIRE,
         st == ST_OK ? "closed before the whole answer came" : text);
    note_progress(link);
}

/* ---- the request ---- */

static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    if (st == ST_OK) return;
    fail(ctx, ST_UNAVAILABLE, FAILED_TO_CONNECT,
         st == ST_UNAVAILABLE ? "nothing listens there, or there is no such name" : "can't connect");
    note_progress(ctx);
}

static void disconnect(struct http_link *link)
{
    if (link->stream != NULL) env_stream_close(link->stream);
    link->stream = NULL;
}

/* A word of a request line: no blanks, nothing that ends the line. */
static bool is_word(const char *s)
{
    if (*s == 0) return false;
    for (; *s != 0; s++)
        if ((uint8_t)*s <= ' ' || *s == 127) return false;
    return true;
}

static struct env_stream *connect_link(struct http_link *link)
{
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    if (link->proxy != NULL) return tls_connect_plain(link->loop, link->proxy->address, &events, link, on_connected);
    if (link->tls != NULL) return tls_connect(link->loop, link->tls, link->address, &events, link, on_connected);
    return (link->is_outside ? tls_connect_plain : env_connect)(link->loop, link->address, &events, link, on_connected);
}

static void drop_spent_connection(struct http_link *link)
{
    if (!link->reusable || now_ns(link) - link->progress_ns > HTTP_LINK_REUSE_NS) disconnect(link);
}

/* The proxy's login goes only to the proxy, and never through a tunnel. */
static void put_head(const struct http_link *link, const struct http_link_request *r, const char *framing,
                     struct buf *out)
{
    const char *host = r->host != NULL ? r->host : link->address;
    bool is_forwarded = link->proxy != NULL && link->tls == NULL;
    const char *login = is_forwarded ? link->proxy->login_header : link->is_outside ? "" : login_header;
    buf_printf(out, "%s %s%s%s HTTP/1.1\r\nHost: %s\r\n%s%s%s\r\n", r->method, is_forwarded ? "http://" : "",
               is_forwarded ? host : "", r->target, host, framing, login, r->headers != NULL ? r->headers : "");
}

/* Sends the head, connecting first if need be. `framing` is the header lines about the body and the connection. It does not
 * call on_progress. */
static void begin_request(struct http_link *link, struct http_link_request *r, const char *framing)
{
    static const llhttp_settings_t settings = {
        .on_headers_complete = on_headers_complete, .on_body = on_body, .on_message_complete = on_message_complete};
    ASSERT(link->request == NULL);
    bool opens_tunnel = link->proxy != NULL && strcmp(r->method, "CONNECT") == 0;
    link->request = r;
    link->head_bytes = 0;
    link->expects_no_body = opens_tunnel || strcmp(r->method, "HEAD") == 0;
    link->head_done = link->complete = link->reusable = false;
    link->failure = (struct error){0};
    link->failure_source = FAILED_IN_CALLER;
    link->progress_ns = now_ns(link);
    if (!is_word(r->method) || !is_word(r->target) || (r->target[0] != '/' && !opens_tunnel) ||
        !is_word(link->address)) {
        fail(link, ST_INVALID, FAILED_ON_THE_WIRE, "the method, path or address is no word of HTTP");
        return;
    }
    llhttp_init(&link->parser, HTTP_RESPONSE, &settings);
    if (link->stream == NULL) link->stream = connect_link(link);
    struct buf head = {0};
    put_head(link, r, framing, &head);
    env_stream_write(link->stream, buf_view(&head));
    buf_deinit(&head);
}

/* ---- for fibers ---- */

static void wake_fiber(struct http_link *link)
{
    if (link->fiber != NULL) fiber_wake(link->fiber);
}

static void await_event(struct http_link *link)
{
    const struct http_link_request *r = link->request;
    uint64_t idle_ns = now_ns(link) - link->progress_ns,
             timeout_ns = r->timeout_ns != 0 ? r->timeout_ns : link->timeout_ns;
    if (idle_ns >= timeout_ns) {
        fail(link, ST_TIMEOUT, FAILED_ON_THE_WIRE, "no answer in time");
        return;
    }
    fiber_suspend_for(MIN(timeout_ns - idle_ns, r->is_cancelled != NULL ? CANCEL_CHECK_NS : UINT64_MAX));
    if (is_pending(link) && r->is_cancelled != NULL && r->is_cancelled(r->cancel_ctx))
        fail(link, ST_CANCELLED, FAILED_IN_CALLER, "cancelled");
}

/* As send_chunks. It sends pieces, so that the stream copies and encrypts little at a time, and a slow upload counts as progress. */
static bool send_body(struct http_link *link, struct bytes body)
{
    while (body.n != 0 && is_pending(link)) {
        if (env_stream_queued(link->stream) >= BODY_PIECE_BYTES) {
            await_event(link);
            continue;
        }
        size_t size = MIN(body.n, (size_t)BODY_PIECE_BYTES);
        env_stream_write(link->stream, bytes_of(body.p, size));
        body = bytes_of(body.p + size, body.n - size);
        link->progress_ns = now_ns(link);
        fiber_yield();
    }
    return body.n == 0;
}

/* Stops early if the answer comes first. Returns whether all of the body was sent. */
static bool send_chunks(struct http_link *link, struct http_link_request *r)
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

static enum status exchange(struct http_link *link, struct http_link_request *r, struct error *err)
{
    char framing[48] = "";
    ASSERT(r->source == NULL || r->body.n == 0);
    if (r->source != NULL) snprintf(framing, sizeof framing, "Transfer-Encoding: chunked\r\n");
    else if (r->body.n != 0 || strcmp(r->method, "POST") == 0 || strcmp(r->method, "PUT") == 0)
        snprintf(framing, sizeof framing, "Content-Length: %zu\r\n", r->body.n);
    link->fiber = fiber_current();
    link->answer_max = r->answer_max != 0 ? r->answer_max : LINK_ANSWER_BYTES_MAX;
    begin_request(link, r, framing);
    bool sent = r->source != NULL ? send_chunks(link, r) : send_body(link, r->body);
    while (is_pending(link)) await_event(link);
    link->request = NULL;
    link->fiber = NULL;
    if (!sent || !link->complete) disconnect(link);
    if (link->complete) return ST_OK;
    if (link->failure_source == FAILED_IN_CALLER) return error_set(err, link->failure.status, "%s", link->failure.text);
    if (link->proxy != NULL)
        return error_set(err, link->failure.status, "%s is not reached through the proxy %s: %s", link->address,
                         link->proxy->address, link->failure.text);
    if (link->is_outside)
        return error_set(err, link->failure.status, "%s %s: %s", link->address,
                         link->failure_source == FAILED_IN_TLS ? "can't be asked" : "does not answer",
                         link->failure.text);
    return error_set(err, link->failure.status, "%s: %s", link->address,
                     link->failure_source == FAILED_TO_CONNECT
                         ? "no node answers there; --address HOST:PORT asks another one"
                         : link->failure.text);
}

/* The certificate must name the service, so the proxy can't read what passes. */
static enum status open_tunnel(struct http_link *link, const struct http_link_request *r, struct error *err)
{
    struct http_link_request request = {"CONNECT",
                                        link->address,
                                        link->proxy->login_header,
                                        .timeout_ns = r->timeout_ns,
                                        .is_cancelled = r->is_cancelled,
                                        .cancel_ctx = r->cancel_ctx};
    char host[HTTP_ADDRESS_BYTES];
    enum status st = exchange(link, &request, err);
    buf_deinit(&request.answer);
    if (st != ST_OK) return st;
    if (request.status / 100 != 2) {
        disconnect(link);
        return error_set(err, ST_UNAVAILABLE, "the proxy %s refuses a tunnel to %s: HTTP status %d",
                         link->proxy->address, link->address, request.status);
    }
    tls_start(link->stream, link->tls, http_host_of_address(link->address, host), true);
    return ST_OK;
}

enum status http_link_request(struct http_link *link, struct http_link_request *r, struct error *err)
{
    drop_spent_connection(link);
    bool needs_tunnel = link->proxy != NULL && link->tls != NULL && link->stream == NULL;
    enum status st = needs_tunnel ? open_tunnel(link, r, err) : ST_OK;
    return st == ST_OK ? exchange(link, r, err) : st;
}

struct http_link *http_link_new(struct env_loop *loop, const char *address, uint64_t timeout_ns)
{
    struct http_link *link = mem_alloc(sizeof *link);
    *link = (struct http_link){
        .loop = loop, .address = mem_strdup(address), .timeout_ns = timeout_ns, .on_progress = wake_fiber};
    return link;
}

struct http_link *http_link_new_outside(struct env_loop *loop, const char *address, struct tls_context *tls,
                                        uint64_t timeout_ns)
{
    struct http_link *link = http_link_new(loop, address, timeout_ns);
    link->is_outside = true;
    link->tls = tls;
    return link;
}

void http_link_use_proxy(struct http_link *link, const struct http_proxy *proxy)
{
    ASSERT(link->is_outside && link->stream == NULL && link->proxy == NULL);
    link->proxy = mem_copy(proxy, sizeof *proxy);
}

void http_link_free(struct http_link *link)
{
    disconnect(link);
    mem_free(link->proxy);
    mem_free(link->address);
    mem_free(link);
}

/* ---- for callbacks: a link for one request ---- */

struct http_caller {
    struct http_link link;
    struct http_link_request request; /* its texts are valid only while it is being sent */
    struct env_timer timer;
    void (*done)(void *ctx, int status, struct bytes body, const char *why_not);
    void *ctx;
    bool *out_tls_failed;
};

static void end_call_if_over(struct http_link *link)
{
    struct http_caller *c = CONTAINER_OF(link, struct http_caller, link);
    if (is_pending(link)) return;
    env_timer_stop(&c->timer);
    disconnect(link);
    if (c->out_tls_failed != NULL) *c->out_tls_failed = !link->complete && link->failure_source == FAILED_IN_TLS;
    if (link->complete) c->done(c->ctx, c->request.status, buf_view(&c->request.answer), NULL);
    else c->done(c->ctx, 0, (struct bytes){0}, link->failure.text);
    buf_deinit(&c->request.answer);
    mem_free(link->address);
    mem_free(c);
}

static void on_call_timer(struct env_timer *timer)
{
    struct http_caller *c = CONTAINER_OF(timer, struct http_caller, timer);
    fail(&c->link, ST_TIMEOUT, FAILED_ON_THE_WIRE, "no answer in time");
    end_call_if_over(&c->link);
}

struct http_caller *http_call_start(struct env_loop *loop, const struct http_call_options *o)
{
    struct http_caller *c = mem_alloc(sizeof *c);
    *c = (struct http_caller){.link = {.loop = loop,
                                       .address = mem_strdup(o->address),
                                       .answer_max = o->answer_max,
                                       .is_outside = o->outside,
                                       .tls = o->outside ? o->tls : NULL,
                                       .on_progress = end_call_if_over},
                              .request = {o->method, o->path, o->headers},
                              .done = o->done,
                              .ctx = o->ctx,
                              .out_tls_failed = o->out_tls_failed};
    char framing[100] = "Connection: close\r\n";
    bool has_type = o->headers != NULL && strstr(o->headers, "Content-Type:") != NULL;
    if (o->body.n > 0 || strcmp(o->method, "POST") == 0 || strcmp(o->method, "PUT") == 0)
        snprintf(framing, sizeof framing, "Connection: close\r\n%sContent-Length: %zu\r\n",
                 has_type ? "" : "Content-Type: application/json\r\n", o->body.n);
    begin_request(&c->link, &c->request, framing);
    if (is_pending(&c->link) && o->body.n > 0) env_stream_write(c->link.stream, o->body);
    env_timer_init(loop, &c->timer, on_call_timer);
    env_timer_start(&c->timer, is_pending(&c->link) ? o->timeout_ns : 0); /* done never runs within this call */
    return c;
}

void http_call_cancel(struct http_caller *caller)
{
    fail(&caller->link, ST_CANCELLED, FAILED_IN_CALLER, "cancelled");
    end_call_if_over(&caller->link);
}

void http_call(struct env_loop *loop, const char *address, const char *method, const char *path, struct bytes body,
               size_t answer_max, uint64_t timeout_ns,
               void (*done)(void *ctx, int status, struct bytes body, const char *why_not), void *ctx)
{
    http_call_start(loop, &(struct http_call_options){address, method, path, NULL, body, answer_max, timeout_ns,
                                                      .done = done, .ctx = ctx});
}
