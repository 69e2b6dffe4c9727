/* http_transfer.c - the handler's side of a request whose bodies stream.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "base/mem.h"
#include "wire/http/http_challenge.h"
#include "wire/http/http_internal.h"
#include "wire/http/http_project.h"
#include "wire/http/http_text.h"

#define DISCARD_BYTES_MAX ((uint64_t)16 << 20)
#define POLL_NS           (20 * NS_PER_MS) /* a stream whose client has shut down its half reports nothing more */

enum { JOIN_BYTES_MAX = 64 * 1024 }; /* a body up to this size leaves in one write with its headers */

const struct http_head *http_transfer_head(const struct http_transfer *t) { return &t->head; }

static struct http_field field_of(const struct http_transfer *t, const char *name)
{
    struct http_field field = {0};
    struct bytes headers = t->head.headers;
    for (struct pair h; pairs_next(&headers, &h);)
        if (strcmp(h.name, name) == 0 && field.count++ == 0) field.value = bytes_str(h.value);
    return field;
}

struct http_request http_transfer_request(const struct http_transfer *t)
{
    return (struct http_request){.method = t->head.method,
                                 .path = bytes_str(t->head.path),
                                 .query = bytes_str(t->head.query),
                                 .host = field_of(t, "host"),
                                 .origin = field_of(t, "origin"),
                                 .fetch_site = field_of(t, "sec-fetch-site"),
                                 .authorization = field_of(t, "authorization"),
                                 .user_agent = field_of(t, "user-agent"),
                                 .accept_language = field_of(t, "accept-language"),
                                 .fetch_mode = field_of(t, "sec-fetch-mode"),
                                 .peer = t->conn != NULL ? env_stream_peer(t->stream) : "",
                                 .principal = t->principal};
}

struct backend_request *http_transfer_listed(struct http_transfer *t) { return &t->listed; }

void http_transfer_describe(struct http_transfer *t, enum protocol protocol, struct principal principal,
                            const char *operation, struct bytes object)
{
    struct kind_text text;
    kind_text_begin(&text, operation);
    if (object.n != 0) kind_text_add(&text, " ");
    kind_text_put(&text, object);
    if (http_transfer_enter_project(t, principal.project, NULL) == ST_OK)
        backend_request_describe(&t->listed, protocol, principal, kind_text_view(&text));
}

void http_transfer_wake(struct http_transfer *t)
{
    if (t->waiter != NULL) fiber_wake(t->waiter);
}

static void wait_for_event(struct http_transfer *t, uint64_t timeout_ns)
{
    t->waiter = fiber_current();
    fiber_suspend_for(t->half_closed ? MIN(timeout_ns, POLL_NS) : timeout_ns);
    t->waiter = NULL;
}

static enum status client_gone(struct error *err)
{
    return error_set(err, ST_CLOSED, "the client has closed the connection");
}

enum status http_transfer_read(struct http_transfer *t, struct bytes *out, struct error *err)
{
    uint64_t deadline_ns = env_now_ns(t->env) + t->idle_ns;
    if (t->owes_continue && t->conn != NULL) env_stream_write(t->stream, BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\n"));
    t->owes_continue = false;
    while (t->received.n == 0 && !t->complete && t->conn != NULL && t->failure.status == ST_OK) {
        uint64_t now_ns = env_now_ns(t->env);
        if (now_ns < deadline_ns) wait_for_event(t, deadline_ns - now_ns);
        else
            error_set(&t->failure, ST_TIMEOUT, "no more of the body came for %" PRIu64 " s",
                      (uint64_t)(t->idle_ns / NS_PER_S));
    }
    if (t->failure.status != ST_OK) return error_set(err, t->failure.status, "%s", t->failure.text);
    if (t->conn == NULL) return client_gone(err);
    struct buf spare = t->piece;
    t->piece = t->received;
    t->received = spare;
    buf_clear(&t->received);
    *out = buf_view(&t->piece);
    http_conn_recount(t->conn);
    return ST_OK;
}

void http_transfer_header(struct http_transfer *t, const char *name, const char *value)
{
    ASSERT(!t->begun);
    for (const char *v = value; *v != 0; v++)
        if (((uint8_t)*v < ' ' && *v != '\t') || *v == 127) return;
    buf_put_bytes(&t->pending, bytes_str(name));
    buf_put_bytes(&t->pending, BYTES_LIT(": "));
    buf_put_bytes(&t->pending, bytes_str(value));
    buf_put_bytes(&t->pending, BYTES_LIT("\r\n"));
}

/* Most clients send all of a body before they look at the answer, and would see a reset instead of an early one. */
static void discard_body(struct http_transfer *t)
{
    struct bytes piece = {0};
    if (t->owes_continue) return;
    for (uint64_t total = 0; !t->complete && total < DISCARD_BYTES_MAX; total += piece.n)
        if (http_transfer_read(t, &piece, NULL) != ST_OK) return;
}

void http_transfer_challenge(struct http_transfer *t)
{
    if (pairs_get(http_transfer_head(t)->headers, HTTP_NO_CHALLENGE_HEADER) == NULL)
        http_transfer_header(t, "WWW-Authenticate", HTTP_CHALLENGE);
}

void http_transfer_begin(struct http_transfer *t, int status, uint64_t length)
{
    struct buf head = {0};
    char date[32];
    bool bodyless = status == 204 || status == 304;
    ASSERT(!t->begun);
    discard_body(t);
    t->begun = true;
    t->succeeded = status < 400;
    if (!t->succeeded) backend_request_fail(&t->listed, "%d", status);
    t->keep_alive = t->keep_alive && t->complete && t->failure.status == ST_OK;
    t->unsent = bodyless || strcmp(t->head.method, "HEAD") == 0 ? 0 : length;
    http_date(env_wall_ms(t->env), date);
    buf_printf(&head, "HTTP/1.1 %d %s\r\nDate: %s\r\n", status, http_reason(status), date);
    if (!bodyless) buf_printf(&head, "Content-Length: %" PRIu64 "\r\n", length);
    buf_put_bytes(&head, buf_view(&t->pending));
    buf_printf(&head, "Connection: %s\r\n\r\n", t->keep_alive ? "keep-alive" : "close");
    buf_deinit(&t->pending);
    t->pending = head;
}

bool http_transfer_begun(const struct http_transfer *t) { return t->begun; }

static void send_pending(struct http_transfer *t)
{
    if (t->conn != NULL && t->pending.n != 0) env_stream_write(t->stream, buf_view(&t->pending));
    buf_clear(&t->pending);
}

/* Any progress renews the client's time. */
static enum status await_drained(struct http_transfer *t, struct error *err)
{
    uint64_t deadline_ns = 0;
    for (size_t seen = SIZE_MAX, queued; t->conn != NULL && (queued = env_stream_queued(t->stream)) != 0;
         seen = queued) {
        uint64_t now_ns = env_now_ns(t->env);
        if (queued < seen) deadline_ns = now_ns + t->idle_ns;
        if (now_ns >= deadline_ns) return error_set(err, ST_TIMEOUT, "the client does not read its answer");
        wait_for_event(t, deadline_ns - now_ns);
    }
    return t->conn != NULL ? ST_OK : client_gone(err);
}

enum status http_transfer_write(struct http_transfer *t, struct bytes data, struct error *err)
{
    ASSERT(t->begun && data.n <= t->unsent);
    enum status st = await_drained(t, err);
    if (st != ST_OK) return st;
    bool joined = t->pending.n != 0 && data.n <= JOIN_BYTES_MAX;
    if (joined) buf_put_bytes(&t->pending, data);
    send_pending(t);
    if (!joined) env_stream_write(t->stream, data);
    t->unsent -= data.n;
    http_conn_recount(t->conn);
    return ST_OK;
}

void http_transfer_answer(struct http_transfer *t, int status, const char *type, struct bytes body)
{
    if (type != NULL) http_transfer_header(t, "Content-Type", type);
    http_transfer_begin(t, status, body.n);
    for (size_t at = 0; t->unsent != 0; at += TRANSFER_BUFFER_BYTES)
        if (http_transfer_write(t, bytes_of(body.p + at, MIN(body.n - at, TRANSFER_BUFFER_BYTES)), NULL) != ST_OK)
            return;
}

void http_transfer_hold(struct http_transfer *t, size_t bytes)
{
    uint64_t deadline_ns = env_now_ns(t->env) + t->idle_ns / 2;
    bool admitted = bytes <= TRANSFER_SMALL_BYTES || t->held > TRANSFER_SMALL_BYTES;
    while (!admitted && t->conn != NULL && !http_conn_has_turn_for(t->conn, bytes) && env_now_ns(t->env) < deadline_ns)
        fiber_sleep(POLL_NS);
    t->held = bytes;
    if (t->conn != NULL) http_conn_recount(t->conn);
}

void http_transfer_end(struct http_transfer *t)
{
    backend_request_end(&t->listed, t->succeeded && t->unsent == 0);
    if (t->begun) send_pending(t);
    if (t->conn != NULL) http_conn_transfer_ended(t->conn, t->begun && t->keep_alive && t->unsent == 0);
    data_unref(t->scope.entered);
    buf_deinit(&t->target);
    buf_deinit(&t->path);
    buf_deinit(&t->headers);
    buf_deinit(&t->received);
    buf_deinit(&t->piece);
    buf_deinit(&t->pending);
    mem_free(t);
}
