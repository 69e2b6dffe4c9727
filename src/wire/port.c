/* port.c - the one port: accepts, tells by the first bytes what a connection speaks, hands it to its door.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/port.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/list.h"
#include "base/mem.h"
#include "env/descriptors.h"
#include "env/tls.h"
#include "format/pg_message.h"
#include "mesh/mesh_frame.h"
#include "wire/networks.h"
#include "wire/port_detect.h"
#include "wire/proxy_header.h"

enum { HTTP_FOR_OPERATORS = 2 };

/* A connection that has not said yet what it speaks. */
struct unidentified {
    struct port *port;
    struct link link; /* in port.waiting, or port.silent; the oldest first */
    struct env_stream *stream;
    struct buf first; /* empty as long as one read was enough */
    uint64_t until_ns;
    bool silent;
    bool is_past_header; /* a PROXY header can no longer come */
    unsigned offers;     /* of encryption, by a PostgreSQL client */
};

struct network_listener {
    struct port *port;
    const char *network;
    struct env_listener *listener; /* NULL: the network has no port of its own */
};

struct port {
    struct port_options o;
    struct env_listener *listener;
    struct networks networks;
    struct network_listener of_network[NETWORKS_MAX];
    struct list waiting;
    struct list silent;     /* have said nothing in time: connections that a pool of clients keeps for later */
    struct env_timer timer; /* for the oldest; all wait equally long */
    uint64_t timer_due_ns;  /* 0: it is not set */
    struct port_stats stats;
    uint64_t said_ns; /* when a foreign protocol was last written to the log */
    uint64_t unsaid;  /* since then */
};

static uint64_t now_ns(const struct port *p) { return env_now_ns(env_loop_env(p->o.loop)); }

#define PAUSE_NS NS_PER_S /* the timer comes this often, and if it is later by as much, the node has stood still */

/* A node that does not run can't read the rest of a message. */
static void discount_pause(struct port *p)
{
    uint64_t now = now_ns(p);
    if (p->timer_due_ns == 0 || now < p->timer_due_ns + PAUSE_NS) return;
    for (struct link *k = list_first(&p->waiting); k != NULL; k = list_next(&p->waiting, k))
        CONTAINER_OF(k, struct unidentified, link)->until_ns = now + p->o.identify_ns;
}

static void timer_set(struct port *p)
{
    discount_pause(p);
    struct link *k = list_first(&p->waiting);
    if (k == NULL) {
        p->timer_due_ns = 0;
        env_timer_stop(&p->timer);
        return;
    }
    uint64_t now = now_ns(p), until = CONTAINER_OF(k, struct unidentified, link)->until_ns;
    p->timer_due_ns = MIN(MAX(until, now), now + PAUSE_NS);
    env_timer_start(&p->timer, p->timer_due_ns - now);
}

static void leave_list(struct unidentified *u)
{
    struct port *p = u->port;
    bool oldest = list_first(&p->waiting) == &u->link;
    link_remove(&u->link);
    *(u->silent ? &p->stats.silent : &p->stats.unidentified) -= 1;
    if (oldest) timer_set(p);
}

static void wait_for_words(struct unidentified *u)
{
    struct port *p = u->port;
    u->silent = false;
    u->until_ns = now_ns(p) + p->o.identify_ns;
    list_push_back(&p->waiting, &u->link);
    if (p->stats.unidentified++ == 0) timer_set(p);
}

/* Takes the stream out; it is the caller's now. */
static struct env_stream *unidentified_end(struct unidentified *u)
{
    struct env_stream *s = u->stream;
    leave_list(u);
    buf_deinit(&u->first);
    mem_free(u);
    return s;
}

static struct unidentified *first_of(const struct list *l)
{
    struct link *k = list_first(l);
    return k != NULL ? CONTAINER_OF(k, struct unidentified, link) : NULL;
}

bool port_close_silent(struct port *p)
{
    if (p->stats.silent == 0) return false;
    p->stats.silent_closed++;
    env_stream_close(unidentified_end(first_of(&p->silent)));
    return true;
}

/* Silent connections have the places of clients that are not there. */
static bool room_for_client(struct port *p)
{
    bool has_place = p->stats.open[PORT_RESP] + p->stats.silent < p->o.clients_max;
    return (has_place && descriptors_allow(DESCRIPTOR_CLIENT)) || port_close_silent(p);
}

/* Whether it has sent a part of a message. A client may rest between the messages of a handshake: Kafka's for Python goes on with one
 * only when its program polls. */
static bool has_begun(const struct unidentified *u)
{
    return u->first.n != 0 || tls_stream_state(u->stream) == TLS_AWAITS_HELLO;
}

/* Its time is over, or others need its place. */
static void give_way(struct unidentified *u)
{
    struct port *p = u->port;
    if (has_begun(u) || !room_for_client(p)) {
        env_stream_close(unidentified_end(u));
        return;
    }
    leave_list(u);
    u->silent = true;
    list_push_back(&p->silent, &u->link);
    p->stats.silent++;
}

/* Foreign protocols are worth a line, but not one each. */
static void say(struct port *p, struct env_stream *s, const char *what)
{
    uint64_t now = now_ns(p);
    if (p->said_ns != 0 && now - p->said_ns < NS_PER_S) {
        p->unsaid++;
        return;
    }
    diag(DIAG_WARN, "port.refused address=%s why=\"%s\" more_like_it=%" PRIu64, env_stream_peer(s), what, p->unsaid);
    p->said_ns = now;
    p->unsaid = 0;
}

static void refuse(struct env_stream *s, struct bytes answer)
{
    if (answer.n > 0) env_stream_write(s, answer);
    env_stream_close(s);
}

#define FULL_TEXT "max number of clients reached"
#define HTTP_REFUSAL(status, text) \
    BYTES_LIT("HTTP/1.1 " status "\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n" text "\n")

static void refuse_full(struct env_stream *s, enum port_class class)
{
    struct buf b = {0};
    switch (class) {
    case PORT_RESP: refuse(s, BYTES_LIT("-ERR " FULL_TEXT "\r\n")); break;
    case PORT_HTTP: refuse(s, HTTP_REFUSAL("503 Service Unavailable", PORT_HTTP_FULL_TEXT)); break;
    case PORT_MESH:
        mesh_refuse_put(&b, MESH_REFUSED_FAULT, "max number of peer connections reached");
        refuse(s, buf_view(&b));
        break;
    case PORT_CLASSES: ASSERT(false);
    }
    buf_deinit(&b);
}

static void hand_over(struct port *p, struct env_stream *s, struct bytes first, enum port_class class)
{
    void (*const doors[PORT_CLASSES])(void *, struct env_stream *, struct bytes) = {p->o.resp, p->o.http, p->o.mesh};
    const size_t max[PORT_CLASSES] = {p->o.clients_max, p->o.http_max, p->o.peers_max};
    /* A few HTTP connections count as work, so that a node that is full of clients can still be watched. */
    bool is_work = class == PORT_MESH || p->stats.open[class] < HTTP_FOR_OPERATORS;
    bool has_room = class == PORT_RESP
                        ? room_for_client(p)
                        : p->stats.open[class] < max[class] && (is_work || descriptors_allow(DESCRIPTOR_CLIENT));
    if (!has_room) {
        p->stats.refused[class]++;
        refuse_full(s, class);
        return;
    }
    p->stats.open[class]++;
    doors[class](p->o.ctx, s, first);
}

/* An ERROR frame with the code "Overloaded", in the request's stream. */
static void put_cql_refusal(struct buf *out, struct bytes request)
{
    buf_put_bytes(out, request.p[0] == 3 ? BYTES_LIT("\x83\0") : BYTES_LIT("\x84\0"));
    buf_put(out, request.p + 2, 2);
    buf_put_bytes(out, BYTES_LIT("\0\0\0\0\x23\0\0\x10\x01\0\x1d" FULL_TEXT));
}

/* The document {ok: 0, errmsg: FULL_TEXT}. */
static void put_mongo_refusal(struct buf *out, struct bytes request)
{
    struct bytes document = BYTES_LIT("\x37\0\0\0\x10ok\0\0\0\0\0\2errmsg\0\x1e\0\0\0" FULL_TEXT "\0\0");
    bool is_query = request.p[12] == 0xd4; /* OP_QUERY is answered by OP_REPLY, and OP_MSG by OP_MSG */
    struct bytes head = is_query ? BYTES_LIT("\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\0\0\0")
                                 : BYTES_LIT("\xdd\7\0\0\0\0\0\0\0");
    buf_put(out, (uint8_t[8]){(uint8_t)(12 + head.n + document.n)}, 8); /* the length, and no id */
    buf_put(out, request.p + 4, 4);
    buf_put_bytes(out, head);
    buf_put_bytes(out, document);
}

/* Kafka has no error for this: its brokers close the connection too. */
static void refuse_client(struct env_stream *s, struct bytes first, enum protocol protocol)
{
    static const char pg_error[] = "SFATAL\0C53300\0Msorry, too many clients already\0";
    struct buf answer = {0};
    if (protocol == PROTOCOL_POSTGRESQL) pg_message_put(&answer, 'E', bytes_of(pg_error, sizeof pg_error));
    else if (protocol == PROTOCOL_CQL) put_cql_refusal(&answer, first);
    else if (protocol == PROTOCOL_MONGODB) put_mongo_refusal(&answer, first);
    refuse(s, buf_view(&answer));
    buf_deinit(&answer);
}

/* These clients share their limit with Redis clients. */
static void hand_over_client(struct port *p, struct env_stream *s, struct bytes first, enum protocol protocol)
{
    bool is_postgres = protocol == PROTOCOL_POSTGRESQL;
    if (p->o.client == NULL && is_postgres) {
        say(p, s, "the PostgreSQL protocol is not offered");
        refuse(s, first.p[4] == 4 ? BYTES_LIT("N") : BYTES_LIT("")); /* no encryption */
    } else if (p->o.client == NULL || !room_for_client(p)) {
        p->stats.refused[PORT_RESP]++;
        refuse_client(s, first, protocol);
    } else {
        p->stats.open[PORT_RESP]++;
        p->o.client(p->o.ctx, protocol, s, first);
    }
}

static void hand_over_peer(struct port *p, struct env_stream *s, struct bytes first)
{
    struct bytes key = {0};
    if (memcmp(first.p, MESH_KEY_MAGIC, strlen(MESH_KEY_MAGIC)) == 0) {
        key = bytes_of(first.p + strlen(MESH_KEY_MAGIC), MESH_KEY_BYTES);
        first = bytes_of(first.p + PORT_KEY_PREFIX_BYTES, first.n - PORT_KEY_PREFIX_BYTES);
    }
    if (p->o.tls != NULL || p->o.admits_peer == NULL || p->o.admits_peer(p->o.ctx, key)) {
        hand_over(p, s, first, PORT_MESH);
        return;
    }
    struct buf answer = {0};
    mesh_refuse_put(&answer, MESH_REFUSED_FAULT, MESH_KEY_REFUSAL);
    say(p, s, "it lacks the cluster key");
    refuse(s, buf_view(&answer));
    buf_deinit(&answer);
}

static void decide(struct port *p, struct env_stream *s, struct bytes first, enum port_verdict verdict)
{
    /* SETTINGS, then GOAWAY with HTTP_1_1_REQUIRED (RFC 9113, 6.5 and 6.8). */
    static const uint8_t http2[] = {0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 13};
    static const uint8_t tls[] = {0x15, 3, 1, 0, 2, 2, 40}; /* alert: fatal, handshake_failure (RFC 8446, 6) */
    switch (verdict) {
    case DETECT_RESP: hand_over(p, s, first, PORT_RESP); break;
    case DETECT_HTTP: hand_over(p, s, first, PORT_HTTP); break;
    case DETECT_MESH: hand_over_peer(p, s, first); break;
    case DETECT_HTTP2:
        say(p, s, "HTTP/2 is not offered");
        refuse(s, bytes_of(http2, sizeof http2));
        break;
    case DETECT_TLS:
        say(p, s, "TLS is not offered");
        refuse(s, bytes_of(tls, sizeof tls));
        break;
    case DETECT_POSTGRES: hand_over_client(p, s, first, PROTOCOL_POSTGRESQL); break;
    case DETECT_MONGO: hand_over_client(p, s, first, PROTOCOL_MONGODB); break;
    case DETECT_CQL: hand_over_client(p, s, first, PROTOCOL_CQL); break;
    case DETECT_KAFKA: hand_over_client(p, s, first, PROTOCOL_KAFKA); break;
    case DETECT_LONG_HTTP:
        refuse(s, HTTP_REFUSAL("414 URI Too Long", "the request line is longer than 8192 bytes"));
        break;
    case DETECT_LONG: refuse(s, BYTES_LIT("-ERR Protocol error: too big inline request\r\n")); break;
    case DETECT_MORE: ASSERT(false);
    }
}

/* Refuses, in the protocol's own words, what may not use a port with TLS. Returns false if the connection may go on. */
static bool refuse_insecure(struct port *p, struct env_stream *s, enum port_verdict verdict)
{
    static const char pg_error[] = "SFATAL\0VFATAL\0C28000\0Mthis port needs TLS: connect with sslmode=verify-full\0";
    enum tls_state state = tls_stream_state(s);
    if (p->o.tls == NULL || state == TLS_FROM_NODE || (state == TLS_ENCRYPTED && verdict != DETECT_MESH)) return false;
    struct buf answer = {0};
    switch (verdict) {
    case DETECT_MESH:
        mesh_refuse_put(&answer, MESH_REFUSED_FAULT, "this cluster admits only nodes with its certificate (--tls)");
        break;
    case DETECT_HTTP:
        buf_put_bytes(&answer, HTTP_REFUSAL("400 Bad Request", "this port needs TLS (https, or --tls)"));
        break;
    case DETECT_CQL:
    case DETECT_KAFKA:
    case DETECT_MONGO: break;
    case DETECT_POSTGRES: pg_message_put(&answer, 'E', bytes_of(pg_error, sizeof pg_error)); break;
    default: buf_put_bytes(&answer, BYTES_LIT("-ERR this port needs TLS (--tls)\r\n")); break;
    }
    say(p, s, state == TLS_PLAIN ? "it does not use TLS" : "it has no node certificate");
    refuse(s, buf_view(&answer));
    buf_deinit(&answer);
    return true;
}

/* Returns true if the bytes were a step toward TLS. The connection is then still to be identified. */
static bool negotiate_tls(struct unidentified *u, struct bytes first, enum port_verdict verdict)
{
    if (u->port->o.tls == NULL || tls_stream_state(u->stream) != TLS_PLAIN) return false;
    bool wants_tls = bytes_equal(first, BYTES_LIT("\0\0\0\10\x04\xd2\x16\x2f"));
    bool wants_gss = bytes_equal(first, BYTES_LIT("\0\0\0\10\x04\xd2\x16\x30"));
    if (verdict == DETECT_TLS) tls_accept(u->stream, u->port->o.tls, first);
    else if ((wants_tls || wants_gss) && u->offers++ < 2) env_stream_write(u->stream, bytes_str(wants_tls ? "S" : "N"));
    else return false;
    buf_deinit(&u->first);
    u->first = (struct buf){0};
    return true;
}

/* libpq sends it without TLS, on a connection of its own. It carries a session's secret, and ends the connection. */
static bool is_cancel_request(struct bytes first)
{
    return first.n >= 8 && memcmp(first.p, "\0\0\0\20\x04\xd2\x16\x2e", 8) == 0;
}

/* Keeps the bytes, which are the end of those kept if there are any, until more arrive. */
static void keep(struct unidentified *u, struct bytes first)
{
    if (u->first.n == 0) {
        buf_put_bytes(&u->first, first);
    } else if (first.n < u->first.n) {
        memmove(u->first.p, first.p, first.n);
        u->first.n = first.n;
    }
}

/* Takes a PROXY header off *first. Returns false if the connection waits for the rest of one, or has been refused. */
static bool pass_proxy_header(struct unidentified *u, struct bytes *first)
{
    struct port *p = u->port;
    struct proxy_header header;
    enum proxy_verdict verdict = proxy_header_parse(*first, &header);
    u->is_past_header = verdict != PROXY_PARTIAL;
    if (verdict == PROXY_ABSENT) return true;
    bool is_listed = networks_is_proxy(&p->networks, env_stream_peer(u->stream));
    if (verdict == PROXY_PARTIAL) {
        if (is_listed) keep(u, *first);
        return !is_listed; /* an empty line of a Redis client begins like version 2 */
    }
    if (!is_listed || verdict == PROXY_MALFORMED) {
        say(p, u->stream,
            is_listed ? "its PROXY header is malformed" : "it sends a PROXY header, and is not in --proxy-from");
        env_stream_close(unidentified_end(u));
        return false;
    }
    if (header.client[0] != 0) stream_set_peer(u->stream, header.client);
    *first = bytes_of(first->p + header.size, first->n - header.size);
    return true;
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct unidentified *u = ctx;
    struct port *p = u->port;
    struct bytes first = data;
    if (u->silent) {
        leave_list(u);
        wait_for_words(u);
    }
    if (u->first.n > 0) {
        buf_put_bytes(&u->first, data); /* at most a line and one read */
        first = buf_view(&u->first);
    }
    if (!u->is_past_header && !pass_proxy_header(u, &first)) return;
    enum port_verdict verdict = port_detect(first);
    if (verdict == DETECT_MORE) {
        keep(u, first);
        return;
    }
    if (negotiate_tls(u, first, verdict)) return;
    struct buf kept = u->first; /* first may lie in it */
    u->first = (struct buf){0};
    unidentified_end(u);
    if (p->networks.count != 0 && stream_network(s)[0] == 0)
        stream_set_network(s, networks_of_peer(&p->networks, env_stream_peer(s)));
    if (is_cancel_request(first) || !refuse_insecure(p, s, verdict)) decide(p, s, first, verdict);
    buf_deinit(&kept);
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text)
{
    struct unidentified *u = ctx;
    if (st == ST_DENIED) say(u->port, s, text); /* the handshake failed */
    env_stream_close(unidentified_end(u));
}

static void on_timer(struct env_timer *timer)
{
    struct port *p = CONTAINER_OF(timer, struct port, timer);
    discount_pause(p);
    uint64_t now = now_ns(p);
    for (struct link *k; (k = list_first(&p->waiting)) != NULL;) {
        struct unidentified *u = CONTAINER_OF(k, struct unidentified, link);
        if (u->until_ns > now) break;
        p->stats.identify_timeouts += has_begun(u);
        give_way(u);
    }
    timer_set(p);
}

static void on_accept(void *ctx, struct env_stream *s)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    struct port *p = ctx;
    if (p->stats.unidentified >= p->o.unidentified_max) {
        struct unidentified *oldest = first_of(&p->waiting);
        p->stats.refused_unidentified += has_begun(oldest);
        give_way(oldest);
    }
    struct unidentified *u = mem_zalloc(sizeof *u);
    u->port = p;
    u->stream = s;
    wait_for_words(u);
    env_stream_set_events(s, &events, u);
}

static void on_accept_in_network(void *ctx, struct env_stream *s)
{
    struct network_listener *listener = ctx;
    stream_set_network(s, listener->network);
    on_accept(listener->port, s);
}

/* They have the host of the main listener. */
static enum status listen_for_networks(struct port *p, struct error *err)
{
    for (size_t i = 0; i < p->networks.count; i++) {
        const struct client_network *network = &p->networks.at[i];
        struct network_listener *own = &p->of_network[i];
        char address[320];
        if (network->port == 0) continue;
        if (network->port == port_number(p))
            return error_set(err, ST_INVALID, "--client-networks: '%s' needs another port than that of --listen",
                             network->name);
        snprintf(address, sizeof address, "%.*s:%u", (int)(strrchr(p->o.address, ':') - p->o.address), p->o.address,
                 network->port);
        *own = (struct network_listener){p, network->name};
        enum status st = env_listen(p->o.loop, address, on_accept_in_network, own, &own->listener, err);
        if (st != ST_OK) return error_prefix(err, st, "--client-networks: ");
    }
    return ST_OK;
}

enum status port_open(const struct port_options *options, struct port **out, struct error *err)
{
    ASSERT(options->resp != NULL && options->http != NULL && options->mesh != NULL && options->unidentified_max > 0);
    struct port *p = mem_zalloc(sizeof *p);
    p->o = *options;
    if (options->networks != NULL) p->networks = *options->networks;
    p->o.networks = &p->networks;
    list_init(&p->waiting);
    list_init(&p->silent);
    env_timer_init(p->o.loop, &p->timer, on_timer);
    enum status st = env_listen(p->o.loop, p->o.address, on_accept, p, &p->listener, err);
    if (st == ST_OK) st = listen_for_networks(p, err);
    if (st != ST_OK) {
        port_close(p);
        return st;
    }
    p->o.address = NULL; /* the caller's */
    *out = p;
    return ST_OK;
}

uint16_t port_number(const struct port *p) { return env_listener_port(p->listener); }
const struct networks *port_networks(const struct port *p) { return &p->networks; }

void port_entered(struct port *p, enum port_class c) { p->stats.open[c]++; }

void port_left(struct port *p, enum port_class c)
{
    if (p == NULL) return;
    ASSERT(c < PORT_CLASSES && p->stats.open[c] > 0);
    p->stats.open[c]--;
}

void port_set_clients_max(struct port *p, size_t clients_max) { p->o.clients_max = clients_max; }

void port_close(struct port *p)
{
    if (p == NULL) return;
    for (struct unidentified *u; (u = first_of(&p->waiting)) != NULL;) env_stream_close(unidentified_end(u));
    for (struct unidentified *u; (u = first_of(&p->silent)) != NULL;) env_stream_close(unidentified_end(u));
    env_timer_stop(&p->timer);
    if (p->listener != NULL) env_listener_close(p->listener);
    for (size_t i = 0; i < p->networks.count; i++)
        if (p->of_network[i].listener != NULL) env_listener_close(p->of_network[i].listener);
    mem_free(p);
}

void port_stats(const struct port *p, struct port_stats *out) { *out = p->stats; }
