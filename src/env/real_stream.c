/* real_stream.c - streams: TCP connections on libuv.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   env_connect --> CONNECTING --ok--> OPEN --error--> FAILED
 *                       |               ^                |
 *                       +--error--------|--> FAILED      |
 *   accept -----------------------------+                v
 *   any state --env_stream_close--> CLOSING --(libuv let go)--> freed
 *
 * An orderly end of the other side's data leaves the stream OPEN: it may only have shut down its sending half, and
 * what is written before env_stream_close is still sent.
 *
 * Output: `inflight` is with libuv, `pending` waits for it. Only one uv_write is under way, so small writes to a slow
 * peer are joined. With TLS both hold encrypted bytes. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/mem.h"
#include "env/descriptors.h"
#include "env/names.h"
#include "env/real_internal.h"
#include "env/stream_move.h"
#include "env/stream_origin.h"
#include "env/stream_pace.h"
#include "env/tls_internal.h"
#include "env/yielding.h"

enum { TLS_WRITE_PIECE = 256 * 1024 }; /* encrypted at a time, which bounds the loop's scratch space */
enum { PACED_READS_MAX = 2 };

enum stream_state { STREAM_CONNECTING, STREAM_OPEN, STREAM_FAILED, STREAM_CLOSING };

/* What is needed until the connection stands. */
struct stream_connect {
    struct real_stream *stream;
    uv_connect_t request;
    struct name_wait *lookup; /* NULL: it has its addresses */
    char port[8];
    unsigned n;
    unsigned next;
    struct real_address addresses[REAL_ADDRESSES_MAX];
};

struct real_stream {
    struct env_stream base;
    struct link link; /* in loop.streams */
    enum stream_state state;
    bool paused, is_paced;
    unsigned full_reads; /* in a row; libuv reads again at once after each */
    bool finished;       /* `closed` or a failed `connected` was reported: no event any more */
    bool writing;        /* inflight is with libuv */
    const struct env_stream_events *events;
    void *ctx;
    void (*connected)(struct env_stream *, void *, enum status);
    struct stream_connect *connect; /* NULL once connected */
    uv_tcp_t tcp;
    uv_write_t write_request;
    struct buf inflight;
    struct buf pending;
    struct env_task report; /* tells of an error that came up within a call of the owner */
    int report_error;       /* libuv's (negative) */
    char peer[64];          /* empty: not yet written out */
    struct real_address peer_address;
    struct tls_session *tls; /* NULL: not encrypted */
    char network[NETWORK_NAME_BYTES];
};

static struct real_stream *stream_of(const struct env_stream *s) { return (struct real_stream *)s; }
static struct real_loop *loop_of(const struct real_stream *r) { return real_loop_of(r->base.loop); }

static void buf_release(struct buf *b)
{
    if (b->cap > REAL_KEEP_BUFFER) buf_deinit(b);
    buf_clear(b);
}

static enum status status_of_uv(int rc)
{
    if (rc == UV_EOF) return ST_OK;
    if (rc == UV_EPROTO) return ST_DENIED;                                       /* TLS has failed */
    if (rc <= UV_EAI_ADDRFAMILY && rc >= UV_EAI_SOCKTYPE) return ST_UNAVAILABLE; /* the name was not found */
    return real_status_of(-rc);
}

/* The last event of a stream. */
static void stream_finish(struct real_stream *r, int rc)
{
    ASSERT(r->state != STREAM_CLOSING);
    if (r->finished) return;
    r->finished = true;
    real_undefer(&r->report);
    uv_read_stop((uv_stream_t *)&r->tcp);
    enum status st = status_of_uv(rc);
    bool connecting = r->state == STREAM_CONNECTING;
    if (connecting || st != ST_OK) {
        r->state = STREAM_FAILED;
        buf_deinit(&r->pending);
    }
    if (connecting) {
        r->connected(&r->base, r->ctx, st != ST_OK ? st : ST_CLOSED);
        return;
    }
    char text[160] = "closed by the other side";
    if (st != ST_OK) uv_strerror_r(rc, text, sizeof text);
    if (r->tls != NULL && tls_session_failure(r->tls) != NULL)
        snprintf(text, sizeof text, "%s", tls_session_failure(r->tls));
    r->events->closed(&r->base, r->ctx, st, text);
}

static void stream_report(struct env_task *task)
{
    struct real_stream *r = CONTAINER_OF(task, struct real_stream, report);
    stream_finish(r, r->report_error);
}

/* As stream_finish, but not before the owner's call has returned. */
static void stream_finish_later(struct real_stream *r, int rc)
{
    if (r->finished || r->report.queued) return;
    r->report_error = rc;
    real_defer(r->base.loop, &r->report);
}

/* ---- reading ---- */

/* Without a buffer, libuv reports UV_ENOBUFS and leaves the stream until the next iteration. */
static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct real_stream *r = handle->data;
    bool rests = r->is_paced && r->full_reads >= PACED_READS_MAX;
    *out = uv_buf_init((char *)loop_of(r)->read_buffer, rests ? 0 : REAL_READ_BUFFER);
}

static void write_raw(struct real_stream *r, struct bytes data);

/* Sends what the TLS session has put into the loop's scratch space. */
static void write_encrypted(struct real_stream *r)
{
    struct buf *wire = &loop_of(r)->tls_wire;
    if (wire->n != 0) write_raw(r, buf_view(wire));
    buf_clear(wire);
}

/* All that one read holds becomes one event, so a paused stream keeps no decrypted data back. */
static void read_encrypted(struct real_stream *r, struct bytes received)
{
    struct buf *plain = &loop_of(r)->tls_plain;
    size_t waiting = tls_session_waiting(r->tls);
    buf_clear(plain);
    enum status st = tls_session_receive(r->tls, received, plain, &loop_of(r)->tls_wire);
    write_encrypted(r);
    if (st != ST_OK) stream_finish_later(r, st == ST_CLOSED ? UV_EOF : UV_EPROTO);
    if (plain->n != 0) r->events->data(&r->base, r->ctx, buf_view(plain));
    bool drained = waiting != 0 && r->state == STREAM_OPEN && real_stream_queued(&r->base) == 0;
    if (drained && r->events->drained != NULL) r->events->drained(&r->base, r->ctx);
}

static void on_read(uv_stream_t *handle, ssize_t n, const uv_buf_t *b)
{
    struct real_stream *r = handle->data;
    real_loop_awake(loop_of(r));
    r->full_reads = n == REAL_READ_BUFFER ? r->full_reads + 1 : 0;
    if (b->len == 0 && n == UV_ENOBUFS) env_allow_preemption();
    else if (n > 0 && r->tls != NULL) read_encrypted(r, bytes_of(b->base, (size_t)n));
    else if (n > 0) r->events->data(&r->base, r->ctx, bytes_of(b->base, (size_t)n));
    else if (n < 0) stream_finish(r, (int)n);
}

static void stream_read(struct real_stream *r)
{
    if (r->state != STREAM_OPEN || r->paused || r->finished) return;
    ASSERT(r->events != NULL && r->events->data != NULL && r->events->closed != NULL);
    int rc = uv_read_start((uv_stream_t *)&r->tcp, on_alloc, on_read);
    if (rc != 0 && rc != UV_EALREADY) stream_finish_later(r, rc);
}

void real_stream_pause(struct env_stream *s)
{
    struct real_stream *r = stream_of(s);
    r->paused = true;
    uv_read_stop((uv_stream_t *)&r->tcp);
}

void real_stream_resume(struct env_stream *s)
{
    struct real_stream *r = stream_of(s);
    r->paused = false;
    stream_read(r);
}

/* ---- writing ---- */

static void stream_send(struct real_stream *r);

static void on_written(uv_write_t *request, int rc)
{
    struct real_stream *r = CONTAINER_OF(request, struct real_stream, write_request);
    real_loop_awake(loop_of(r));
    r->writing = false;
    buf_release(&r->inflight);
    if (r->state == STREAM_CLOSING || r->state == STREAM_FAILED) return;
    if (rc != 0) {
        r->state = STREAM_FAILED;
        buf_deinit(&r->pending);
        stream_finish(r, rc);
    } else if (r->pending.n > 0) {
        stream_send(r);
    } else if (!r->finished && r->events->drained != NULL) {
        r->events->drained(&r->base, r->ctx);
    }
}

/* Hands `pending` to libuv. */
static void stream_send(struct real_stream *r)
{
    ASSERT(!r->writing && r->pending.n > 0 && r->inflight.n == 0);
    struct buf empty = r->inflight;
    r->inflight = r->pending;
    r->pending = empty;
    ASSERT(r->inflight.n <= UINT32_MAX); /* what owners queue is bounded far below */
    uv_buf_t b = uv_buf_init((char *)r->inflight.p, (unsigned)r->inflight.n);
    int rc = uv_write(&r->write_request, (uv_stream_t *)&r->tcp, &b, 1, on_written);
    r->writing = rc == 0;
    if (rc != 0) {
        r->state = STREAM_FAILED;
        buf_deinit(&r->inflight);
        stream_finish_later(r, rc);
    }
}

static void write_raw(struct real_stream *r, struct bytes data)
{
    ASSERT(r->state != STREAM_CLOSING);
    if (r->state == STREAM_FAILED) return;
    if (r->state == STREAM_OPEN && !r->writing && r->pending.n == 0) {
        uv_buf_t b = uv_buf_init((char *)data.p, (unsigned)MIN(data.n, INT32_MAX));
        int rc = uv_try_write((uv_stream_t *)&r->tcp, &b, 1);
        if (rc < 0 && rc != UV_EAGAIN) {
            r->state = STREAM_FAILED;
            stream_finish_later(r, rc);
            return;
        }
        size_t taken = rc > 0 ? (size_t)rc : 0;
        if (taken == data.n) return;
        data = bytes_of(data.p + taken, data.n - taken);
        buf_put_bytes(&r->pending, data);
        stream_send(r);
        return;
    }
    buf_put_bytes(&r->pending, data);
}

void real_stream_write(struct env_stream *s, struct bytes data)
{
    struct real_stream *r = stream_of(s);
    if (r->tls == NULL) {
        write_raw(r, data);
        return;
    }
    for (size_t at = 0; at < data.n; at += TLS_WRITE_PIECE) {
        struct bytes piece = bytes_of(data.p + at, MIN(data.n - at, (size_t)TLS_WRITE_PIECE));
        tls_session_send(r->tls, piece, &loop_of(r)->tls_wire);
        write_encrypted(r);
    }
    if (tls_session_failure(r->tls) != NULL) stream_finish_later(r, UV_EPROTO);
}

size_t real_stream_queued(const struct env_stream *s)
{
    struct real_stream *r = stream_of(s);
    if (r->state == STREAM_FAILED) return 0;
    size_t waiting = r->tls != NULL ? tls_session_waiting(r->tls) : 0;
    return waiting + r->pending.n + (r->writing ? uv_stream_get_write_queue_size((const uv_stream_t *)&r->tcp) : 0);
}

/* ---- opening ---- */

static struct real_stream *stream_new(struct real_loop *l)
{
    struct real_stream *r = mem_zalloc(sizeof *r);
    r->base.loop = &l->base;
    r->report.run = stream_report;
    uv_tcp_init(&l->uv, &r->tcp); /* makes no socket yet */
    r->tcp.data = r;
    list_push_back(&l->streams, &r->link);
    return r;
}

struct detached_stream {
    int fd;
    struct real_address peer;
    struct tls_session *tls;
    char network[NETWORK_NAME_BYTES];
};

static void stream_open(struct real_loop *l, struct detached_stream from, env_accept_fn accept, void *ctx)
{
    struct real_stream *r = stream_new(l);
    r->state = STREAM_OPEN;
    r->peer_address = from.peer;
    r->tls = from.tls;
    memcpy(r->network, from.network, sizeof r->network);
    if (uv_tcp_open(&r->tcp, from.fd) != 0) {
        close(from.fd);
        real_stream_close(&r->base);
        return;
    }
    accept(ctx, &r->base);
    stream_read(r); /* unless it was closed */
}

void real_stream_accepted(struct real_loop *l, int fd, const struct real_address *peer, env_accept_fn accept, void *ctx)
{
    stream_open(l, (struct detached_stream){fd, *peer}, accept, ctx);
}

/* libuv can't let go of a descriptor without closing it, so the other loop gets a duplicate. */
struct detached_stream *stream_detach(struct env_stream *stream)
{
    if (stream->loop->env->ops->stream_write != real_stream_write) return NULL;
    struct real_stream *r = stream_of(stream);
    uv_os_fd_t fd;
    bool is_quiet = r->state == STREAM_OPEN && !r->finished && !r->report.queued && !r->writing &&
                    real_stream_queued(stream) == 0;
    if (!is_quiet || uv_fileno((const uv_handle_t *)&r->tcp, &fd) != 0) return NULL;
    struct detached_stream detached = {fcntl(fd, F_DUPFD_CLOEXEC, 0), r->peer_address, r->tls};
    if (detached.fd < 0) return NULL;
    memcpy(detached.network, r->network, sizeof r->network);
    r->tls = NULL;
    r->state = STREAM_FAILED; /* so that closing does not discard what has arrived */
    real_stream_close(stream);
    return mem_copy(&detached, sizeof detached);
}

void stream_attach(struct env_loop *loop, struct detached_stream *detached, env_accept_fn accept, void *ctx)
{
    stream_open(real_loop_of(loop), *detached, accept, ctx);
    mem_free(detached);
}

static void connect_next(struct real_stream *r);
static void on_closed(uv_handle_t *handle);

/* The socket for an address that did not answer is closed: the next one gets its own. */
static void on_retry(uv_handle_t *handle)
{
    struct real_stream *r = handle->data;
    real_loop_awake(loop_of(r));
    if (r->state == STREAM_CLOSING) {
        on_closed(handle);
        return;
    }
    uv_tcp_init(&loop_of(r)->uv, &r->tcp);
    r->tcp.data = r;
    connect_next(r);
}

static void connect_failed(struct real_stream *r, int rc)
{
    struct stream_connect *c = r->connect;
    if (c->next < c->n) uv_close((uv_handle_t *)&r->tcp, on_retry);
    else stream_finish_later(r, rc);
}

static void on_connect(uv_connect_t *request, int rc)
{
    struct stream_connect *c = CONTAINER_OF(request, struct stream_connect, request);
    struct real_stream *r = c->stream;
    real_loop_awake(loop_of(r));
    if (r->state == STREAM_CLOSING) return;
    if (rc != 0) {
        connect_failed(r, rc);
        return;
    }
    r->state = STREAM_OPEN;
    r->peer_address = c->addresses[c->next - 1];
    r->peer[0] = '\0';
    r->connect = NULL;
    mem_free(c);
    r->connected(&r->base, r->ctx, ST_OK);
    if (r->state != STREAM_OPEN) return;
    stream_read(r);
    if (r->pending.n > 0 && !r->writing) stream_send(r);
}

static void connect_next(struct real_stream *r)
{
    struct stream_connect *c = r->connect;
    ASSERT(c->next < c->n);
    const struct real_address *a = &c->addresses[c->next++];
    uv_tcp_nodelay(&r->tcp, 1);
    uv_tcp_keepalive(&r->tcp, 1, REAL_KEEPALIVE_S);
    int rc = descriptors_allow(DESCRIPTOR_WORK) ? uv_tcp_connect(&c->request, &r->tcp, &a->any, on_connect) : UV_EMFILE;
    if (rc != 0) connect_failed(r, rc);
}

static void on_lookup(void *ctx, const struct name_addresses *found)
{
    struct stream_connect *c = ctx;
    c->lookup = NULL;
    for (; c->n < found->count; c->n++) {
        c->addresses[c->n] = found->at[c->n];
        real_address_set_port(&c->addresses[c->n], c->port);
    }
    if (c->n > 0) connect_next(c->stream);
    else stream_finish_later(c->stream, UV_EAI_NONAME);
}

static struct env_stream *connect_to(struct env_loop *loop, struct tls_context *context, const char *address,
                                     bool is_node, const struct env_stream_events *events, void *ctx,
                                     void (*connected)(struct env_stream *, void *, enum status))
{
    struct real_loop *l = real_loop_of(loop);
    struct real_stream *r = stream_new(l);
    r->state = STREAM_CONNECTING;
    r->events = events;
    r->ctx = ctx;
    r->connected = connected;
    snprintf(r->peer, sizeof r->peer, "%s", address);
    struct stream_connect *c = r->connect = mem_zalloc(sizeof *c);
    c->stream = r;
    char host[256];
    if (real_address_split(address, host, c->port, NULL) != ST_OK) {
        stream_finish_later(r, UV_EINVAL);
        return &r->base;
    }
    if (context != NULL) r->tls = tls_session_connect(context, host, true, &r->pending);
    if (real_address_numeric(host, c->port, &c->addresses[0])) {
        c->n = 1;
        connect_next(r);
    } else {
        c->lookup = real_name_resolve(l, host, is_node, on_lookup, c);
    }
    return &r->base;
}

struct env_stream *tls_connect(struct env_loop *loop, struct tls_context *context, const char *address,
                               const struct env_stream_events *events, void *ctx,
                               void (*connected)(struct env_stream *, void *, enum status))
{
    return connect_to(loop, context, address, false, events, ctx, connected);
}

struct env_stream *real_connect(struct env_loop *loop, const char *address, const struct env_stream_events *events,
                                void *ctx, void (*connected)(struct env_stream *, void *, enum status))
{
    return connect_to(loop, tls_context_for_connections(), address, true, events, ctx, connected);
}

struct env_stream *tls_connect_plain(struct env_loop *loop, const char *address, const struct env_stream_events *events,
                                     void *ctx, void (*connected)(struct env_stream *, void *, enum status))
{
    return loop->env->ops->connect == real_connect ? tls_connect(loop, NULL, address, events, ctx, connected)
                                                   : env_connect(loop, address, events, ctx, connected);
}

void tls_start(struct env_stream *s, struct tls_context *context, const char *host, bool checks_host)
{
    struct real_stream *r = stream_of(s);
    ASSERT(s->loop->env->ops->stream_write == real_stream_write && r->tls == NULL);
    r->tls = tls_session_connect(context, host, checks_host, &loop_of(r)->tls_wire);
    write_encrypted(r);
}

void tls_accept(struct env_stream *s, struct tls_context *context, struct bytes first)
{
    struct real_stream *r = stream_of(s);
    ASSERT(s->loop->env->ops->stream_write == real_stream_write && r->tls == NULL);
    r->tls = tls_session_accept(context);
    read_encrypted(r, first); /* gives no event: a client can't send data before it has our answer */
}

enum tls_state tls_stream_state(const struct env_stream *s)
{
    bool encrypted = s->loop->env->ops->stream_write == real_stream_write && stream_of(s)->tls != NULL;
    return encrypted ? tls_session_state(stream_of(s)->tls) : TLS_PLAIN;
}

void tls_stream_certificate_hashes(const struct env_stream *s, struct buf *out)
{
    if (tls_stream_state(s) >= TLS_ENCRYPTED) tls_session_certificate_hashes(stream_of(s)->tls, out);
}

const struct tls_user *tls_stream_user(const struct env_stream *s)
{
    return tls_stream_state(s) == TLS_ENCRYPTED ? tls_session_user(stream_of(s)->tls) : NULL;
}

void real_stream_set_events(struct env_stream *s, const struct env_stream_events *events, void *ctx)
{
    struct real_stream *r = stream_of(s);
    r->events = events;
    r->ctx = ctx;
}

const char *real_stream_peer(const struct env_stream *s)
{
    struct real_stream *r = stream_of(s);
    if (r->peer[0] == '\0') real_address_text(&r->peer_address, r->peer, sizeof r->peer);
    return r->peer;
}

static bool is_real(const struct env_stream *s) { return s->loop->env->ops->stream_write == real_stream_write; }

void stream_pace_reads(struct env_stream *stream)
{
    if (stream != NULL && is_real(stream)) stream_of(stream)->is_paced = true;
}

void stream_set_peer(struct env_stream *stream, const char *peer)
{
    char host[256], port[8];
    if (is_real(stream) && real_address_split(peer, host, port, NULL) == ST_OK &&
        real_address_numeric(host, port, &stream_of(stream)->peer_address))
        stream_of(stream)->peer[0] = '\0';
}

void stream_set_network(struct env_stream *stream, const char *name)
{
    if (is_real(stream)) snprintf(stream_of(stream)->network, NETWORK_NAME_BYTES, "%s", name);
}

const char *stream_network(const struct env_stream *stream)
{
    return stream != NULL && is_real(stream) ? stream_of(stream)->network : "";
}

bool names_resolved_for(const struct env_stream *stream, char *out, size_t max)
{
    const struct stream_connect *c = is_real(stream) ? stream_of(stream)->connect : NULL;
    if (c == NULL || c->n == 0) return false;
    unsigned chosen = 0;
    while (chosen < c->n && c->addresses[chosen].any.sa_family != AF_INET) chosen++;
    real_address_text(&c->addresses[chosen % c->n], out, max);
    return true;
}

/* ---- closing ---- */

static void on_closed(uv_handle_t *handle)
{
    struct real_stream *r = handle->data;
    ASSERT(r->state == STREAM_CLOSING && !r->writing);
    link_remove(&r->link);
    mem_free(r->connect);
    tls_session_free(r->tls);
    buf_deinit(&r->inflight);
    buf_deinit(&r->pending);
    mem_free(r);
}

/* Gives the kernel what it takes of the queue, and throws away what has arrived: closing with unread data would make
 * the kernel reset the connection, and the other side could lose our last words. */
static void stream_flush(struct real_stream *r)
{
    uv_os_fd_t fd;
    if (r->state != STREAM_OPEN || uv_fileno((const uv_handle_t *)&r->tcp, &fd) != 0) return;
    size_t left = r->writing ? uv_stream_get_write_queue_size((const uv_stream_t *)&r->tcp) : 0;
    struct bytes parts[2] = {bytes_of(r->inflight.p + (r->inflight.n - left), left), buf_view(&r->pending)};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        if (parts[i].n == 0) continue;
        ssize_t n = send(fd, parts[i].p, parts[i].n, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (n < 0 || (size_t)n < parts[i].n) break;
    }
    /* With MSG_TRUNC, TCP discards the bytes and needs no buffer. The sanitizers' recv takes them to be written all the same. */
    syscall(SYS_recvfrom, fd, NULL, (size_t)16 << 20, MSG_DONTWAIT | MSG_TRUNC, NULL, NULL);
}

void real_stream_close(struct env_stream *s)
{
    struct real_stream *r = stream_of(s);
    ASSERT(r->state != STREAM_CLOSING);
    if (r->tls != NULL) tls_session_end(r->tls, &r->pending);
    stream_flush(r);
    r->state = STREAM_CLOSING;
    real_undefer(&r->report);
    if (r->connect != NULL && r->connect->lookup != NULL) real_name_cancel(r->connect->lookup);
    if (!uv_is_closing((uv_handle_t *)&r->tcp)) uv_close((uv_handle_t *)&r->tcp, on_closed); /* else on_retry sees it */
}

void real_streams_close(struct real_loop *l)
{
    for (struct link *k = list_first(&l->streams); k != NULL; k = list_next(&l->streams, k)) {
        struct real_stream *r = CONTAINER_OF(k, struct real_stream, link);
        if (r->state != STREAM_CLOSING) real_stream_close(&r->base);
    }
}
