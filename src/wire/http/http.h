/* http.h - the HTTP/1.1 door: metrics, health, status, admin.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    parses requests (llhttp), hands each whole one to a handler, writes its response; keep-alive and
 * pipelining in order. The fixed names (/metrics, /health, /status.json, /api/…) belong to the handler. Bounds: request
 * line 8 KiB, with headers 16 KiB, body limits.body_max; a connection that is idle, or whose request has not come whole
 * (a body: 64 KiB more) within idle_ns, or that does not read its answer, is closed. One request of a connection is
 * handled at a time; the next ones wait unread. Errors:     400 with a text that says what was wrong, 408, 413, 414,
 * 417, 431, 501, 503, 505 come from the door; 404, 405 (with Allow: http_header) from the handler. Threading:  the
 * shard. */
#ifndef CAIRN_WIRE_HTTP_HTTP_H
#define CAIRN_WIRE_HTTP_HTTP_H

#include "base/bytes.h"
#include "data/access/access.h"
#include "env/env.h"
#include "wire/budget.h"

struct http_door;
struct http_exchange; /* one request and its answer */
struct http_transfer; /* the same with bodies that stream: http_transfer.h */
struct http_head;

/* A header that handlers may need. One that is longer than HTTP_FIELD_MAX has count > 1, as if it had come twice. */
#define HTTP_FIELD_MAX 320
struct http_field {
    struct bytes value; /* of the first, without blanks around it; empty if it is too long */
    unsigned count;     /* 0: absent */
};

struct http_request {
    const char *method; /* "GET" */
    struct bytes path;  /* without the query, percent-decoded */
    struct bytes query; /* after '?', raw */
    struct bytes body;
    struct http_field host, origin, content_type, fetch_site; /* the last: Sec-Fetch-Site */
    struct http_field last_event_id, authorization;
    struct http_field user_agent, accept_language, fetch_mode; /* the last: Sec-Fetch-Mode */
    const char *peer;                                          /* "host:port" */
    struct principal principal; /* by the connection alone, until a handler has checked `authorization` */
};

struct data;

struct http_door_options {
    struct env_loop *loop;
    struct data *data;           /* where its connections are listed (data/backends.h); may be NULL */
    struct budget_share *budget; /* of the memory that bodies and unsent answers take; NULL: no bound but their own */
    size_t body_max, connections_max;
    uint64_t idle_ns;
    bool encrypted; /* its connections are: URLs in answers begin with https */
    /* Answers with http_answer, now or later (the exchange stays valid until then; the request only during the call).
     */
    void (*handle)(void *ctx, struct http_exchange *x, const struct http_request *r);
    /* Asked once the headers have come; NULL: never. If so, `transfer` gets the request instead of `handle`, and must not use
     * it before it has returned. body_max does not apply. */
    bool (*is_transfer)(void *ctx, const struct http_head *head);
    void (*transfer)(void *ctx, struct http_transfer *t);
    void (*left)(void *ctx); /* a connection ended */
    void *ctx;
};

struct http_door *http_door_new(const struct http_door_options *options);
void http_door_free(struct http_door *d); /* closes its connections; exchanges not answered yet stay valid */
/* Closes the newest connection, and tells its client why. False if there is none. */
bool http_door_evict(struct http_door *d, const char *why);
/* Closes the connections that have a transfer, so that its handler returns, and starts no more transfers. NULL is fine. */
void http_door_stop_transfers(struct http_door *d);
void http_door_accept(struct http_door *d, struct env_stream *s, struct bytes first);
/* Adds a header to the answer, e.g. "Allow", "GET". Before http_answer; a value with control characters is left out. */
void http_header(struct http_exchange *x, const char *name, const char *value);
/* Says what the request is, for pg_stat_activity and pg_stat_statements. The route must hold nothing of the client's. */
void http_describe(struct http_exchange *x, const struct http_request *r, const char *route);
/* Ends the exchange. type e.g. "application/json". Fine if the client is gone. The body is copied. */
void http_answer(struct http_exchange *x, int status, const char *type, struct bytes body);

/* An answer without end, instead of http_answer: 200, and from then on whatever is put. */
struct http_stream_events {
    void (*room)(void *ctx); /* what was put has left, after http_stream_put had to queue */
    void (*gone)(
        void *ctx); /* the client is gone, and the exchange with it. Not from inside a call of these functions */
};
/* False: the client is gone, or wanted the headers only (HEAD), and the exchange with it. */
bool http_stream(struct http_exchange *x, const char *type, const struct http_stream_events *events, void *ctx);
/* Bytes that have not left yet. While there are some nothing should be put: room is called. */
size_t http_stream_put(struct http_exchange *x, struct bytes data);
void http_stream_end(struct http_exchange *x); /* ends the exchange; nothing is called any more */

/* ST_INVALID if a parameter is malformed, or if its decoded value does not fit a string of max bytes. */
enum status http_query_check(struct bytes query, size_t max, struct error *err);
/* Value of a query parameter, percent-decoded into out; false if absent. A value that is malformed or too long also
 * reads as absent, so call http_query_check first, with a max that is no larger than this one. */
bool http_query(struct bytes query, const char *name, char *out, size_t max);

struct http_door_stats {
    uint64_t connections;       /* open now */
    uint64_t accepted, refused; /* refused: more than connections_max */
    uint64_t requests;          /* handed to the handler */
    uint64_t errors;            /* answered by the door itself */
    uint64_t timeouts;
};
void http_door_stats(const struct http_door *d, struct http_door_stats *out);

/* A small client for the command line: one request, the whole answer (bounded), then done (once; why_not is NULL if
 * there is an answer; the body is borrowed for the call). The path is sent as it is: percent-encoded, with its query.
 */
void http_call(struct env_loop *loop, const char *address, const char *method, const char *path, struct bytes body,
               size_t answer_max, uint64_t timeout_ns,
               void (*done)(void *ctx, int status, struct bytes body, const char *why_not), void *ctx);
/* The same with more choices. */
struct tls_context;
struct http_call_options {
    const char *address, *method, *path;
    const char *headers; /* whole lines; may be NULL */
    struct bytes body;
    size_t answer_max;
    uint64_t timeout_ns;
    bool outside; /* not a node: it is reached with `tls`, or without TLS if that is NULL */
    struct tls_context *tls;
    void (*done)(void *ctx, int status, struct bytes body, const char *why_not);
    void *ctx;
    bool *out_tls_failed; /* set before `done`: the server is there, but one side rejected the other. May be NULL */
};
struct http_caller *http_call_start(struct env_loop *loop, const struct http_call_options *options);
void http_call_cancel(struct http_caller *caller); /* before `done` has run, which it does now */

/* Adds this whole header line to every later request of the process that goes to a node, by a call or by a link. With
 * tls_use_for_connections, it leaves a command no way to reach a node without its login. The text must stay. Call it before
 * other threads start. */
void http_use_login(const char *header);

#endif
