/* http_conn.c - the HTTP/1.1 door: connections, requests, answers.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   READING --request is whole--> HANDLING --http_answer--> READING      keep-alive
 *      |                             |
 *      +--- error, answered by ------+--- http_answer --> CLOSING --drained--> closed
 *      |    the door                                         ^
 *      +-----------> DRAINING (reads what still comes, so ---+-- told the answer, the client is let go)
 *                    that the answer is not lost to a reset)
 *   HANDLING --http_stream--> STREAMING --http_stream_end--> CLOSING     what comes is read, for its end, and thrown away
 *   READING --is_transfer, at the end of the headers--> TRANSFER --http_transfer_end--> READING, or DRAINING
 *
 * llhttp is fed the bytes where they lie; it pauses at the end of a message. What came behind it waits in `in`, and the
 * intake is paused, until the answer has been given: so a connection holds at most one read and one request. */
#include <inttypes.h>
#include <llhttp.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/latency.h"
#include "base/list.h"
#include "base/mem.h"
#include "data/access/external.h"
#include "data/account.h"
#include "wire/http/http_challenge.h"
#include "wire/http/http_hangup.h"
#include "wire/http/http_internal.h"
#include "wire/http/http_project.h"
#include "wire/http/http_text.h"
#include "wire/intake.h"

enum {
    HEAD_MAX = 16 * 1024,      /* request line and headers */
    TARGET_MAX = 8 * 1024,     /* request target */
    NAME_MAX_OF_INTEREST = 20, /* longer header names are none of ours */
    OUT_MAX = 1024 * 1024,     /* queued output above which no further request is read */
    BODY_STEP = 64 * 1024,     /* so much more of a body renews the time to send it */
    READ_STEP = 4 * 1024,      /* a client that does not read that much of its answer in idle_ns is let go */
    KEEP_BUFFER = 64 * 1024,
    DRAIN_BYTES = 1024 * 1024, /* read and thrown away after an error */
};
#define DRAIN_NS  (2 * NS_PER_S)
#define LINGER_NS (50 * NS_PER_MS) /* between looks at the output of a client that has shut down its half */

/* Headers that are kept for the handler. */
enum kept {
    FIELD_HOST,
    FIELD_ORIGIN,
    FIELD_CONTENT_TYPE,
    FIELD_FETCH_SITE,
    FIELD_LAST_EVENT_ID,
    FIELD_AUTHORIZATION,
    FIELD_USER_AGENT,
    FIELD_ACCEPT_LANGUAGE,
    FIELD_FETCH_MODE,
    FIELD_COUNT
};
static const char *const kept_names[FIELD_COUNT] = {"host",           "origin",          "content-type",
                                                    "sec-fetch-site", "last-event-id",   "authorization",
                                                    "user-agent",     "accept-language", "sec-fetch-mode"};
struct kept_field {
    struct buf value;
    unsigned count;
};

enum conn_state { READING, HANDLING, STREAMING, TRANSFER, DRAINING, CLOSING };

struct http_conn {
    struct http_door *door;
    struct link link;
    struct env_stream *stream;
    struct intake *intake;
    struct env_timer timer;
    enum conn_state state;
    bool pumping;  /* in pump: what answers does not pump again */
    bool eof;      /* the client has sent all that it will: no event comes any more */
    bool begun;    /* a byte of the request has come */
    struct buf in; /* behind the request that is being handled */
    uint64_t quiet_since_ns;
    size_t queued_seen;
    size_t drained;
    struct budget_holder holder;
    struct env_timer evict_timer; /* ends it, outside of whatever call it was evicted in */
    char *evicted_why;            /* NULL: it was not evicted */
    /* the request */
    llhttp_t parser;
    size_t head_bytes;
    bool head_done, keep_alive, complete, sent_continue;
    struct buf target, path, body;
    struct buf headers; /* all of them, as pairs */
    size_t body_step;
    char name[NAME_MAX_OF_INTEREST + 1], value[HTTP_FIELD_MAX];
    size_t name_n, value_n; /* as they came; what does not fit is not kept */
    bool name_has_space;
    struct kept_field fields[FIELD_COUNT];
    bool expects_continue, expects_other;
    int error_status; /* set by a callback that stops the parser */
    char error_text[400];
    struct http_exchange *exchange; /* HANDLING, STREAMING */
    struct http_transfer *transfer; /* TRANSFER */
    struct backend backend;
    struct data *listed_in; /* a reference to the project that has the backend; NULL: the default one */
    bool has_place;         /* it counts for that project; else for the default one */
};

struct http_exchange {
    struct http_conn *conn; /* NULL: the client is gone */
    bool head;              /* the method was HEAD */
    uint64_t began_ns;
    struct backend_request listed;
    struct http_scope scope;
    struct buf headers;
    const struct http_stream_events *events; /* STREAMING */
    void *ctx;
};

struct http_door {
    struct http_door_options o;
    struct list conns;
    struct http_door_stats stats;
};

static struct principal identify(const struct http_conn *c)
{
    return access_identify(data_access(c->door->o.data), c->stream, "http");
}

static uint64_t now_ns(const struct http_conn *c) { return env_now_ns(env_loop_env(c->door->o.loop)); }

/* ---- ends ---- */

static void exchange_free(struct http_exchange *x)
{
    backend_request_end(&x->listed, false);
    data_unref(x->scope.entered);
    buf_deinit(&x->headers);
    mem_free(x);
}

static void conn_end(struct http_conn *c)
{
    struct http_door *d = c->door;
    struct http_exchange *x = c->exchange;
    ASSERT(!c->pumping);
    env_timer_stop(&c->timer);
    env_timer_stop(&c->evict_timer);
    budget_hold(d->o.budget, &c->holder, 0);
    budget_set_turn(d->o.budget, &c->holder, 0);
    intake_free(c->intake);
    env_stream_close(c->stream);
    if (c->state == STREAMING) {
        ASSERT(x != NULL);
        x->events->gone(x->ctx);
        exchange_free(x);
    } else if (x != NULL) {
        x->conn = NULL;
    }
    if (c->transfer != NULL) {
        c->transfer->conn = NULL;
        http_transfer_wake(c->transfer);
    }
    backend_close(&c->backend);
    account_disconnect(c->has_place ? c->listed_in : d->o.data, PLACE_HTTP);
    data_unref(c->listed_in);
    link_remove(&c->link);
    buf_deinit(&c->headers);
    buf_deinit(&c->in);
    buf_deinit(&c->target);
    buf_deinit(&c->path);
    buf_deinit(&c->body);
    for (size_t i = 0; i < FIELD_COUNT; i++) buf_deinit(&c->fields[i].value);
    mem_free(c->evicted_why);
    mem_free(c);
    d->stats.connections--;
    if (d->o.left != NULL) d->o.left(d->o.ctx);
}

/* Ends it as soon as the client has what was written. */
static void conn_finish(struct http_conn *c)
{
    if (c->state == READING || c->state == HANDLING) c->state = CLOSING;
    if (c->state == CLOSING && env_stream_queued(c->stream) == 0) {
        conn_end(c);
        return;
    }
    c->quiet_since_ns = now_ns(c);
    c->queued_seen = env_stream_queued(c->stream);
    uint64_t wait = MIN(c->state == DRAINING ? DRAIN_NS : c->door->o.idle_ns, c->door->o.idle_ns);
    env_timer_start(&c->timer, c->eof ? LINGER_NS : wait);
}

static void release(struct buf *b)
{
    if (b->cap > KEEP_BUFFER) buf_deinit(b);
    buf_clear(b);
}

/* After the body or the output has grown, or was given back. */
static void count_memory(struct http_conn *c)
{
    const struct http_transfer *t = c->transfer;
    size_t held = t != NULL ? t->held + t->received.n + t->piece.n : c->body.n;
    if (c->evicted_why != NULL) return;
    budget_set_turn(c->door->o.budget, &c->holder, t != NULL && t->held > TRANSFER_SMALL_BYTES ? t->held : 0);
    budget_hold(c->door->o.budget, &c->holder, held + env_stream_queued(c->stream));
}

/* ---- transfers ---- */

/* If the request is a transfer, hands it on together with the buffers that hold its head. */
static bool begin_transfer(struct http_conn *c, struct bytes query)
{
    const struct http_door_options *o = &c->door->o;
    llhttp_t *p = &c->parser;
    if (o->is_transfer == NULL) return false;
    struct http_transfer t = {.conn = c, .stream = c->stream, .idle_ns = o->idle_ns, .env = env_loop_env(o->loop)};
    struct bytes raw_path = http_target_path(buf_view(&c->target));
    buf_put_bytes(&t.target, raw_path);
    buf_put_u8(&t.target, 0);
    buf_put_bytes(&t.target, query);
    buf_put_u8(&t.target, 0);
    buf_put_u8(&c->path, 0);
    t.head = (struct http_head){.method = llhttp_method_name(p->method),
                                .path = (const char *)c->path.p,
                                .raw_path = (const char *)t.target.p,
                                .query = (const char *)t.target.p + raw_path.n + 1,
                                .headers = buf_view(&c->headers),
                                .has_length = (p->flags & F_CONTENT_LENGTH) != 0,
                                .chunked = (p->flags & F_CHUNKED) != 0,
                                .length = p->content_length,
                                .scheme = o->encrypted ? "https" : "http"};
    if (!o->is_transfer(o->ctx, &t.head)) {
        buf_deinit(&t.target);
        return false;
    }
    t.path = c->path;
    t.headers = c->headers;
    t.principal = identify(c);
    c->path = c->headers = (struct buf){0};
    t.keep_alive = llhttp_should_keep_alive(p) && !p->upgrade;
    t.owes_continue = c->expects_continue && p->http_minor > 0;
    t.half_closed = c->eof;
    t.scope.of_default = o->data;
    c->transfer = mem_copy(&t, sizeof t);
    backend_request_begin(&c->transfer->listed, &c->backend);
    c->state = TRANSFER;
    env_timer_stop(&c->timer);
    c->door->stats.requests++;
    o->transfer(o->ctx, c->transfer);
    return true;
}

/* Nothing more of the body will come: because it is whole, or for that reason. */
static void end_transfer_body(struct http_conn *c, enum status st, const char *why)
{
    c->complete = c->transfer->complete = true;
    if (st != ST_OK) error_set(&c->transfer->failure, st, "the body is cut short: %s", why);
    http_transfer_wake(c->transfer);
}

bool http_conn_has_turn_for(const struct http_conn *c, size_t bytes)
{
    return budget_has_turn_for(c->door->o.budget, &c->holder, bytes);
}

void http_conn_recount(struct http_conn *c)
{
    count_memory(c);
    intake_set_paused(c->intake, c->complete || c->transfer->received.n >= TRANSFER_BUFFER_BYTES);
}

/* ---- answers ---- */

static void write_answer(struct http_conn *c, int status, const char *type, struct bytes headers, struct bytes body,
                         bool head_only, bool keep_alive)
{
    struct buf b = {0};
    char date[32];
    bool bodyless = status == 204 || status == 304;
    http_date(env_wall_ms(env_loop_env(c->door->o.loop)), date);
    buf_reserve(&b, 256 + headers.n + body.n);
    buf_printf(&b, "HTTP/1.1 %d %s\r\nDate: %s\r\n", status, http_reason(status), date);
    if (!bodyless) buf_printf(&b, "Content-Type: %s\r\nContent-Length: %zu\r\n", type, body.n);
    buf_put_bytes(&b, headers);
    buf_printf(&b, "Connection: %s\r\n\r\n", keep_alive ? "keep-alive" : "close");
    if (!bodyless && !head_only) buf_put_bytes(&b, body);
    env_stream_write(c->stream, buf_view(&b));
    buf_deinit(&b);
    count_memory(c);
}

/* The door's own answer to what it can't hand on. Nothing of the connection is understood any more. */
static void answer_error(struct http_conn *c, int status, const char *text)
{
    char body[512];
    int n = snprintf(body, sizeof body, "%s\n", text);
    ASSERT(n > 0 && (size_t)n < sizeof body);
    c->door->stats.errors++;
    write_answer(c, status, "text/plain; charset=utf-8", (struct bytes){0}, bytes_of(body, (size_t)n), false, false);
    c->state = DRAINING;
    buf_deinit(&c->in);
}

static void on_evict(struct budget_holder *h, const char *why)
{
    struct http_conn *c = CONTAINER_OF(h, struct http_conn, holder);
    diag(DIAG_WARN, "http.evicted peer=%s why=\"%s\"", env_stream_peer(c->stream), why);
    c->evicted_why = mem_strdup(why);
    env_timer_start(&c->evict_timer, 0);
}

bool http_door_evict(struct http_door *d, const char *why)
{
    struct http_conn *newest = NULL;
    for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
        struct http_conn *c = CONTAINER_OF(k, struct http_conn, link);
        if (c->evicted_why == NULL) newest = c;
    }
    if (newest == NULL) return false;
    budget_hold(d->o.budget, &newest->holder, 0);
    on_evict(&newest->holder, why);
    return true;
}

static void on_evict_timer(struct env_timer *timer)
{
    struct http_conn *c = CONTAINER_OF(timer, struct http_conn, evict_timer);
    if (c->evicted_why != NULL && c->state == READING && env_stream_queued(c->stream) == 0)
        answer_error(c, 503, c->evicted_why);
    conn_end(c);
}

static void on_terminate(struct backend *backend)
{
    env_timer_start(&CONTAINER_OF(backend, struct http_conn, backend)->evict_timer, 0);
}

static const struct backend_type backend_type = {on_terminate};

/* ---- projects ---- */

static struct data *data_in(struct http_scope scope)
{
    return scope.entered != NULL ? scope.entered : scope.of_default;
}
struct data *http_data(const struct http_exchange *x) { return data_in(x->scope); }
struct data *http_transfer_data(const struct http_transfer *t) { return data_in(t->scope); }

/* Moves a connection and its request to the list of a project. Either may be NULL. The connection gives up its place in another. */
static void list_in(struct http_conn *c, struct backend_request *request, struct http_scope scope)
{
    if (scope.of_default == NULL || (c != NULL && c->listed_in == scope.entered)) return;
    if (c != NULL) {
        if (c->has_place) (void)!account_move_connection(c->listed_in, scope.of_default, PLACE_HTTP, NULL);
        c->has_place = false;
        backend_close(&c->backend);
        data_unref(c->listed_in);
        c->listed_in = data_ref(scope.entered);
        backend_open(&c->backend, data_in(scope), &backend_type, PROTOCOL_HTTP, NULL, env_stream_peer(c->stream));
    }
    if (request == NULL) return;
    struct backend_request before = *request;
    backend_request_end(request, false);
    if (c != NULL) backend_request_begin(request, &c->backend);
    else backend_request_visit(request, data_in(scope), 0);
    request->began_ns = before.began_ns;
    backend_request_use(request, before.sessions[0], before.sessions[1], before.use);
}

static enum status claim(struct http_conn *c, struct backend_request *request, struct http_scope *scope,
                         uint32_t project, struct error *err)
{
    if (project != PROJECT_DEFAULT && scope->entered == NULL) {
        scope->entered = data_ref(data_of_project(scope->of_default, project));
        if (scope->entered == NULL) return error_set(err, ST_UNAVAILABLE, "this node does not serve the project now");
    }
    ASSERT(project == PROJECT_DEFAULT || project == data_project(scope->entered));
    if (scope->entered != NULL && data_stopping(scope->entered))
        return error_set(err, ST_UNAVAILABLE, "%s", data_stop_reason(scope->entered));
    list_in(c, request, *scope);
    return ST_OK;
}

static enum status enter(struct http_conn *c, struct backend_request *request, struct http_scope *scope,
                         uint32_t project, struct error *err)
{
    enum status st = claim(c, request, scope, project, err);
    if (st != ST_OK || project == PROJECT_DEFAULT || c == NULL || c->has_place) return st;
    st = account_move_connection(scope->of_default, scope->entered, PLACE_HTTP, err);
    c->has_place = st == ST_OK;
    if (st == ST_OK) return ST_OK;
    c->keep_alive = false; /* or it would keep a place all the same */
    if (c->transfer != NULL) c->transfer->keep_alive = false;
    return st;
}

enum status http_enter_project(struct http_exchange *x, uint32_t project, struct error *err)
{
    return enter(x->conn, &x->listed, &x->scope, project, err);
}

enum status http_transfer_enter_project(struct http_transfer *t, uint32_t project, struct error *err)
{
    return enter(t->conn, &t->listed, &t->scope, project, err);
}

enum status http_transfer_claim_project(struct http_transfer *t, uint32_t project, struct error *err)
{
    return claim(t->conn, &t->listed, &t->scope, project, err);
}

void http_door_close_project(struct http_door *d, const struct data *data)
{
    if (d == NULL) return;
    for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
        struct http_conn *c = CONTAINER_OF(k, struct http_conn, link);
        struct http_scope outside = {d->o.data};
        if (c->listed_in != data) continue;
        if (c->state == STREAMING || (c->transfer != NULL && c->transfer->scope.entered == data))
            on_terminate(&c->backend);
        else if (c->transfer != NULL) list_in(c, &c->transfer->listed, outside);
        else list_in(c, c->exchange != NULL ? &c->exchange->listed : NULL, outside);
    }
}

/* ---- the parser's callbacks ---- */

static struct http_conn *conn_of(llhttp_t *p) { return CONTAINER_OF(p, struct http_conn, parser); }

static int stop(struct http_conn *c, int status, const char *text)
{
    c->error_status = status;
    snprintf(c->error_text, sizeof c->error_text, "%s", text);
    return -1; /* all kinds of callbacks take it for an error */
}

static int on_url(llhttp_t *p, const char *at, size_t n)
{
    struct http_conn *c = conn_of(p);
    if (c->target.n + n > TARGET_MAX) return stop(c, 414, "the request target is longer than 8192 bytes");
    buf_put(&c->target, at, n);
    return 0;
}

static int on_header_field(llhttp_t *p, const char *at, size_t n)
{
    struct http_conn *c = conn_of(p);
    if (memchr(at, ' ', n) != NULL || memchr(at, '\t', n) != NULL) c->name_has_space = true;
    for (size_t i = 0; i < n && !c->head_done; i++)
        buf_put_u8(&c->headers, (uint8_t)(at[i] >= 'A' && at[i] <= 'Z' ? at[i] + 32 : at[i]));
    for (size_t i = 0; i < n && c->name_n <= NAME_MAX_OF_INTEREST; i++, c->name_n++)
        if (c->name_n < NAME_MAX_OF_INTEREST)
            c->name[c->name_n] = (char)(at[i] >= 'A' && at[i] <= 'Z' ? at[i] + 32 : at[i]);
    return 0;
}

static int on_header_field_complete(llhttp_t *p)
{
    struct http_conn *c = conn_of(p);
    if (!c->head_done) buf_put_u8(&c->headers, 0);
    return 0;
}

static int on_header_value(llhttp_t *p, const char *at, size_t n)
{
    struct http_conn *c = conn_of(p);
    if (!c->head_done) buf_put(&c->headers, at, n);
    if (c->value_n < sizeof c->value) memcpy(c->value + c->value_n, at, MIN(n, sizeof c->value - c->value_n));
    c->value_n += n;
    return 0;
}

static void keep_field(struct http_conn *c, struct bytes value, bool whole)
{
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        struct kept_field *f = &c->fields[i];
        if (strcmp(c->name, kept_names[i]) != 0) continue;
        if (whole && f->count == 0) buf_put_bytes(&f->value, value);
        f->count += whole ? 1 : 2;
    }
}

static int on_header_value_complete(llhttp_t *p)
{
    struct http_conn *c = conn_of(p);
    /* llhttp allows it, but a proxy may read such a header differently (RFC 9112, 5.1). Refused only here, so that
     * the answer to a header with a second fault does not depend on where the input was cut. */
    if (c->name_has_space) return stop(c, 400, "a header name must not contain or end with whitespace");
    if (!c->head_done) {
        while (c->headers.p[c->headers.n - 1] == ' ' || c->headers.p[c->headers.n - 1] == '\t') c->headers.n--;
        buf_put_u8(&c->headers, 0);
    }
    c->name[MIN(c->name_n, (size_t)NAME_MAX_OF_INTEREST)] = 0;
    struct bytes value = bytes_of(c->value, MIN(c->value_n, sizeof c->value));
    bool fits = c->name_n <= NAME_MAX_OF_INTEREST, whole = c->value_n <= sizeof c->value;
    c->name_n = c->value_n = 0;
    if (!fits || c->head_done) return 0; /* not of a trailer */
    while (value.n > 0 && (value.p[value.n - 1] == ' ' || value.p[value.n - 1] == '\t')) value.n--;
    keep_field(c, value, whole);
    if (strcmp(c->name, "expect") == 0) {
        if (bytes_equal_nocase(value, "100-continue")) c->expects_continue = true;
        else c->expects_other = true;
    }
    return 0;
}

static int on_headers_complete(llhttp_t *p)
{
    struct http_conn *c = conn_of(p);
    struct error err = {0};
    struct bytes query;
    c->head_done = true;
    if (p->http_major != 1) return stop(c, 505, "only HTTP/1.0 and HTTP/1.1 are offered");
    if (p->method == HTTP_CONNECT) return stop(c, 501, "CONNECT is not offered");
    if (c->fields[FIELD_HOST].count == 0 && p->http_minor > 0) return stop(c, 400, "a request needs one Host header");
    if (c->fields[FIELD_HOST].count > 1) return stop(c, 400, "a request needs one Host header");
    if (http_target(buf_view(&c->target), &c->path, &query, &err) != ST_OK) return stop(c, 400, err.text);
    if (begin_transfer(c, query)) return 0; /* as in S3, other expectations are passed over */
    if (c->expects_other) return stop(c, 417, "an expectation other than 100-continue");
    if ((p->flags & F_CONTENT_LENGTH) && p->content_length > c->door->o.body_max)
        return stop(c, 413, "the body is larger than is allowed here");
    bool body = (p->flags & F_CHUNKED) || ((p->flags & F_CONTENT_LENGTH) && p->content_length > 0);
    if (c->expects_continue && body && p->http_minor > 0) {
        env_stream_write(c->stream, BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\n"));
        c->sent_continue = true;
    }
    return 0;
}

static int on_body(llhttp_t *p, const char *at, size_t n)
{
    struct http_conn *c = conn_of(p);
    if (c->state == TRANSFER) {
        buf_put(&c->transfer->received, at, n);
        http_transfer_wake(c->transfer);
        return 0;
    }
    if (n > c->door->o.body_max - c->body.n) return stop(c, 413, "the body is larger than is allowed here");
    buf_put(&c->body, at, n);
    count_memory(c);
    if (c->body.n - c->body_step >= BODY_STEP) { /* slow, but it comes */
        c->body_step = c->body.n;
        env_timer_start(&c->timer, c->door->o.idle_ns);
    }
    return 0;
}

static int on_message_complete(llhttp_t *p)
{
    struct http_conn *c = conn_of(p);
    c->complete = true;
    c->keep_alive = llhttp_should_keep_alive(p) &&
                    !p->upgrade; /* an upgrade is not taken up; nor is what may follow it */
    return HPE_PAUSED;
}

static const llhttp_settings_t settings = {
    .on_url = on_url,
    .on_header_field = on_header_field,
    .on_header_field_complete = on_header_field_complete,
    .on_header_value = on_header_value,
    .on_header_value_complete = on_header_value_complete,
    .on_headers_complete = on_headers_complete,
    .on_body = on_body,
    .on_message_complete = on_message_complete,
};

static void next_request(struct http_conn *c)
{
    c->state = READING;
    llhttp_init(&c->parser, HTTP_REQUEST, &settings);
    c->begun = c->head_done = c->complete = c->expects_continue = c->sent_continue = c->name_has_space = false;
    c->expects_other = false;
    c->head_bytes = c->body_step = c->name_n = c->value_n = 0;
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        buf_clear(&c->fields[i].value);
        c->fields[i].count = 0;
    }
    c->error_status = 0;
    buf_clear(&c->headers);
    buf_clear(&c->target);
    buf_clear(&c->path);
    release(&c->body);
    count_memory(c);
    c->quiet_since_ns = now_ns(c);
    c->queued_seen = env_stream_queued(c->stream);
    env_timer_start(&c->timer, c->door->o.idle_ns);
}

/* ---- reading ---- */

static void parse_failed(struct http_conn *c, llhttp_errno_t e)
{
    char text[200];
    int status = 400;
    if (c->state == TRANSFER) {
        end_transfer_body(c, ST_INVALID, "its chunked encoding is malformed");
        return;
    }
    if (c->error_status != 0) {
        answer_error(c, c->error_status, c->error_text);
        return;
    }
    if (e == HPE_INVALID_METHOD) status = 501;
    /* llhttp 9 also gives this code for a known encoding that follows a Content-Length. */
    if (e == HPE_INVALID_TRANSFER_ENCODING && (c->parser.flags & F_CONTENT_LENGTH) == 0) status = 501;
    if (e == HPE_INVALID_VERSION) status = 505;
    const char *reason = llhttp_get_error_reason(&c->parser);
    snprintf(text, sizeof text, "the request can't be understood: %s", reason != NULL ? reason : llhttp_errno_name(e));
    answer_error(c, status, text);
}

static struct http_field field_of(const struct http_conn *c, enum kept i)
{
    return (struct http_field){buf_view(&c->fields[i].value), c->fields[i].count};
}

static void handle(struct http_conn *c)
{
    struct http_exchange *x = mem_zalloc(sizeof *x);
    struct error err = {0};
    struct http_request r = {.method = llhttp_method_name(c->parser.method), .body = buf_view(&c->body)};
    buf_clear(&c->path);
    enum status st = http_target(buf_view(&c->target), &c->path, &r.query, &err);
    ASSERT(st == ST_OK); /* on_headers_complete looked at it */
    r.path = buf_view(&c->path);
    r.host = field_of(c, FIELD_HOST);
    r.origin = field_of(c, FIELD_ORIGIN);
    r.content_type = field_of(c, FIELD_CONTENT_TYPE);
    r.fetch_site = field_of(c, FIELD_FETCH_SITE);
    r.last_event_id = field_of(c, FIELD_LAST_EVENT_ID);
    r.authorization = field_of(c, FIELD_AUTHORIZATION);
    if (r.authorization.count != 0) { /* a token is longer than the fields that are kept */
        const char *whole = pairs_get(buf_view(&c->headers), "authorization");
        if (whole != NULL) r.authorization.value = bytes_str(whole);
    }
    r.user_agent = field_of(c, FIELD_USER_AGENT);
    r.accept_language = field_of(c, FIELD_ACCEPT_LANGUAGE);
    r.fetch_mode = field_of(c, FIELD_FETCH_MODE);
    r.peer = env_stream_peer(c->stream);
    r.principal = identify(c);
    x->conn = c;
    x->scope.of_default = c->door->o.data;
    x->began_ns = now_ns(c);
    backend_request_begin(&x->listed, &c->backend);
    x->head = c->parser.method == HTTP_HEAD;
    c->exchange = x;
    c->state = HANDLING;
    env_timer_stop(&c->timer); /* the time is the handler's now */
    c->door->stats.requests++;
    c->door->o.handle(c->door->o.ctx, x, &r);
}

/* Parses up to the end of a request, of the data, or of patience. Returns what is left. */
static struct bytes parse(struct http_conn *c, struct bytes data)
{
    size_t n = c->head_done ? data.n : MIN(data.n, (size_t)HEAD_MAX - c->head_bytes);
    if (n == 0) { /* blanks count too, which no callback sees */
        answer_error(c, 431, "request line and headers are longer than 16384 bytes");
        return data;
    }
    const char *p = (const char *)data.p;
    bool in_head = !c->head_done;
    c->begun = true;
    llhttp_errno_t e = llhttp_execute(&c->parser, p, n);
    if (e == HPE_PAUSED || e == HPE_PAUSED_UPGRADE) {
        size_t used = (size_t)(llhttp_get_error_pos(&c->parser) - p);
        ASSERT(c->complete && used <= n);
        if (c->state == TRANSFER) end_transfer_body(c, ST_OK, NULL);
        else handle(c);
        return bytes_of(data.p + used, data.n - used);
    }
    if (e != HPE_OK) {
        parse_failed(c, e);
        return data;
    }
    if (in_head) c->head_bytes += n;
    return bytes_of(data.p + n, data.n - n);
}

/* STREAMING: nothing is expected from the client but that it goes. */
static void listen_for_end(struct http_conn *c)
{
    buf_deinit(&c->in);
    intake_set_paused(c->intake, false);
}

static bool wants_input(const struct http_conn *c)
{
    return c->state == TRANSFER ? !c->complete : c->state == READING && env_stream_queued(c->stream) <= OUT_MAX;
}

/* Goes on as far as it can. data may lie in c->in. The connection may be gone afterwards. */
static void pump(struct http_conn *c, struct bytes data)
{
    ASSERT(!c->pumping);
    c->pumping = true;
    while (data.n > 0 && wants_input(c)) data = parse(c, data);
    c->pumping = false;
    if (c->state == DRAINING || c->state == CLOSING || (c->state == READING && c->eof && data.n == 0)) {
        intake_set_paused(c->intake, false);
        conn_finish(c);
        return;
    }
    if (c->state == STREAMING) {
        listen_for_end(c);
        return;
    }
    if (c->in.n > 0) {
        buf_consume(&c->in, c->in.n - data.n);
        if (c->in.n == 0) release(&c->in);
    } else {
        buf_put_bytes(&c->in, data);
    }
    if (c->state == TRANSFER && c->eof && !c->complete) end_transfer_body(c, ST_CLOSED, "the client stopped sending");
    if (c->eof && c->state == READING) env_timer_start(&c->timer, LINGER_NS); /* no event will say that there is room */
    if (c->state == TRANSFER) http_conn_recount(c);
    else intake_set_paused(c->intake, c->state == HANDLING || c->in.n > 0);
}

void http_conn_transfer_ended(struct http_conn *c, bool reusable)
{
    ASSERT(c->state == TRANSFER);
    c->transfer = NULL;
    if (reusable) next_request(c);
    else c->state = c->complete || c->eof ? CLOSING : DRAINING;
    count_memory(c);
    pump(c, buf_view(&c->in));
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct http_conn *c = ctx;
    if (c->state == STREAMING) return;
    if (c->state == DRAINING || c->state == CLOSING) {
        c->drained += data.n;
        if (c->drained > DRAIN_BYTES) conn_end(c);
        return;
    }
    if (c->state == HANDLING || c->in.n > 0) {
        buf_put_bytes(&c->in, data);
        if (c->state == READING) pump(c, buf_view(&c->in));
        else if (c->state == HANDLING) intake_set_paused(c->intake, true); /* again, after http_client_has_hung_up */
        return;
    }
    pump(c, data);
}

static void on_drained(struct env_stream *s, void *ctx)
{
    struct http_conn *c = ctx;
    const char *overflow = intake_overflow(c->intake);
    count_memory(c);
    if (overflow != NULL && c->state == TRANSFER && !c->complete) {
        end_transfer_body(c, ST_CLOSED, overflow);
    } else if (overflow != NULL && c->state == READING) {
        answer_error(c, 503, overflow);
        c->state = CLOSING;
        conn_finish(c);
    } else if (c->state == STREAMING && overflow == NULL) {
        env_timer_stop(&c->timer);
        c->exchange->events->room(c->exchange->ctx);
    } else if (c->state == TRANSFER) http_transfer_wake(c->transfer);
    else if (c->state == CLOSING || c->state == STREAMING) conn_end(c);
    else if (c->state == READING && c->in.n > 0) pump(c, buf_view(&c->in)); /* it waited for room */
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text)
{
    struct http_conn *c = ctx;
    if (st != ST_OK || c->state == STREAMING) {
        conn_end(c);
        return;
    }
    c->eof = true; /* only its half is shut: what it asked for is still answered */
    if (c->state == TRANSFER) c->transfer->half_closed = true;
    if (c->state == HANDLING) return;
    if (c->state == TRANSFER || (c->state == READING && c->in.n > 0)) {
        pump(c, buf_view(&c->in));
        return;
    }
    if (c->state == DRAINING) c->state = CLOSING;
    conn_finish(c);
}

static const struct env_stream_events conn_events = {.data = on_data, .drained = on_drained, .closed = on_closed};

static void on_timer(struct env_timer *timer)
{
    struct http_conn *c = CONTAINER_OF(timer, struct http_conn, timer);
    size_t queued = env_stream_queued(c->stream);
    uint64_t now = now_ns(c);
    ASSERT(c->state != HANDLING);
    if (c->state == CLOSING && queued == 0) {
        conn_end(c);
        return;
    }
    if (queued == 0 || queued + READ_STEP <= c->queued_seen) { /* it reads */
        if (queued > 0) c->quiet_since_ns = now;
        c->queued_seen = queued;
    }
    if (c->state == READING && c->in.n > 0 && queued <= OUT_MAX) {
        pump(c, buf_view(&c->in));
        return;
    }
    if (queued > 0 && now - MAX(c->quiet_since_ns, intake_active_ns(c->intake)) < c->door->o.idle_ns) {
        env_timer_start(&c->timer, c->eof ? LINGER_NS : c->door->o.idle_ns);
        return;
    }
    if (c->state != DRAINING) c->door->stats.timeouts++;
    if (c->state == READING && c->begun && queued == 0) {
        answer_error(c, 408, "the request did not come in time");
        conn_finish(c);
    } else {
        conn_end(c);
    }
}

/* ---- the interface ---- */

struct http_door *http_door_new(const struct http_door_options *options)
{
    ASSERT(options->handle != NULL && options->idle_ns > 0);
    struct http_door *d = mem_zalloc(sizeof *d);
    d->o = *options;
    list_init(&d->conns);
    return d;
}

void http_door_free(struct http_door *d)
{
    if (d == NULL) return;
    for (struct link *k; (k = list_first(&d->conns)) != NULL;) conn_end(CONTAINER_OF(k, struct http_conn, link));
    mem_free(d);
}

void http_door_stop_transfers(struct http_door *d)
{
    if (d == NULL) return;
    d->o.is_transfer = NULL;
    for (struct link *k = list_first(&d->conns), *next; k != NULL; k = next) {
        struct http_conn *c = CONTAINER_OF(k, struct http_conn, link);
        next = list_next(&d->conns, k);
        if (c->state == TRANSFER) conn_end(c);
    }
}

void http_door_accept(struct http_door *d, struct env_stream *s, struct bytes first)
{
    struct http_conn *c = mem_zalloc(sizeof *c);
    c->door = d;
    c->stream = s;
    env_timer_init(d->o.loop, &c->timer, on_timer);
    env_timer_init(d->o.loop, &c->evict_timer, on_evict_timer);
    c->holder.evict = on_evict;
    backend_open(&c->backend, d->o.data, &backend_type, PROTOCOL_HTTP, NULL, env_stream_peer(s));
    c->intake = intake_new(s, d->o.budget, &conn_events, c);
    list_push_back(&d->conns, &c->link);
    account_connect(d->o.data, PLACE_HTTP);
    if (d->stats.connections++ >= d->o.connections_max) {
        d->stats.refused++;
        answer_error(c, 503, "too many connections");
        c->state = CLOSING;
        conn_finish(c);
        return;
    }
    d->stats.accepted++;
    next_request(c);
    if (first.n > 0) pump(c, first);
}

void http_header(struct http_exchange *x, const char *name, const char *value)
{
    for (const char *v = value; *v != 0; v++)
        if ((uint8_t)*v < ' ' || *v == 127) return;
    buf_printf(&x->headers, "%s: %s\r\n", name, value);
}

void http_challenge(struct http_exchange *x)
{
    if (x->conn != NULL && pairs_get(buf_view(&x->conn->headers), HTTP_NO_CHALLENGE_HEADER) == NULL)
        http_header(x, "WWW-Authenticate", HTTP_CHALLENGE);
}

void http_describe(struct http_exchange *x, const struct http_request *r, const char *route)
{
    struct kind_text text;
    kind_text_begin(&text, r->method);
    kind_text_add(&text, " ");
    kind_text_add(&text, route);
    backend_request_describe(&x->listed, PROTOCOL_HTTP, r->principal, kind_text_view(&text));
}

bool http_client_has_hung_up(struct http_exchange *x)
{
    struct http_conn *c = x->conn;
    if (c != NULL && c->in.n == 0) intake_set_paused(c->intake, false);
    return c == NULL || c->eof;
}

void http_answer(struct http_exchange *x, int status, const char *type, struct bytes body)
{
    struct http_conn *c = x->conn;
    if (status >= 400) backend_request_fail(&x->listed, "%d", status);
    backend_request_end(&x->listed, status < 400);
    if (c != NULL) {
        ASSERT(c->state == HANDLING && c->exchange == x);
        uint64_t now = now_ns(c);
        latency_record(PROTOCOL_HTTP, llhttp_method_name(c->parser.method), (now - x->began_ns) / NS_PER_US, now);
        write_answer(c, status, type, buf_view(&x->headers), body, x->head, c->keep_alive);
        c->exchange = NULL;
        if (c->keep_alive) next_request(c);
        else c->state = CLOSING;
    }
    exchange_free(x);
    if (c != NULL && !c->pumping) pump(c, buf_view(&c->in));
}

bool http_stream(struct http_exchange *x, const char *type, const struct http_stream_events *events, void *ctx)
{
    struct http_conn *c = x->conn;
    if (c == NULL || c->eof || x->head) {
        if (c != NULL) c->keep_alive = false;
        http_answer(x, 200, type, (struct bytes){0});
        return false;
    }
    ASSERT(c->state == HANDLING && c->exchange == x);
    struct buf b = {0};
    char date[32];
    http_date(env_wall_ms(env_loop_env(c->door->o.loop)), date);
    buf_printf(&b, "HTTP/1.1 200 OK\r\nDate: %s\r\nContent-Type: %s\r\n", date, type);
    buf_put_bytes(&b, buf_view(&x->headers));
    buf_printf(&b, "Connection: close\r\n\r\n"); /* it ends with the connection */
    x->events = events;
    x->ctx = ctx;
    x->listed.waits_for_data = true;
    c->state = STREAMING;
    http_stream_put(x, buf_view(&b));
    buf_deinit(&b);
    if (!c->pumping) listen_for_end(c);
    return true;
}

size_t http_stream_put(struct http_exchange *x, struct bytes data)
{
    struct http_conn *c = x->conn;
    ASSERT(c->state == STREAMING);
    bool queued = env_stream_queued(c->stream) != 0;
    env_stream_write(c->stream, data);
    count_memory(c);
    size_t n = env_stream_queued(c->stream);
    if (n == 0 || queued) return n;
    c->quiet_since_ns = now_ns(c);
    c->queued_seen = n;
    env_timer_start(&c->timer, c->door->o.idle_ns);
    return n;
}

void http_stream_end(struct http_exchange *x)
{
    struct http_conn *c = x->conn;
    ASSERT(c->state == STREAMING && !c->pumping);
    c->exchange = NULL;
    exchange_free(x);
    c->state = CLOSING;
    conn_finish(c);
}

void http_door_stats(const struct http_door *d, struct http_door_stats *out) { *out = d->stats; }
