/* http_link.h - an HTTP client for fibers: one connection, kept open, with bodies that stream both ways.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors:     ST_UNAVAILABLE: no connection, or it broke; ST_TIMEOUT: nothing moved for timeout_ns; ST_CANCELLED; or the
 *             error of the source or the sink. After any of them the next request connects again.
 * Threading:  one fiber at a time. */
#ifndef CAIRN_WIRE_HTTP_HTTP_LINK_H
#define CAIRN_WIRE_HTTP_HTTP_LINK_H

#include "env/env.h"

/* A connection that was idle for longer may be about to be closed by the server, and is not used again. */
#define HTTP_LINK_REUSE_NS (10 * NS_PER_S)

struct http_link;
struct http_proxy;
struct tls_context;

struct http_link_request {
    const char *method;
    const char *target;  /* percent-encoded, with its query */
    const char *headers; /* whole lines; may be NULL */
    /* Appends the next piece of the body to `out`, and nothing at its end. NULL: there is no body. */
    enum status (*source)(void *ctx, struct buf *out, struct error *err);
    /* Takes the body of a successful answer, on the loop. NULL: it goes to `answer`, as that of any other answer does. */
    enum status (*sink)(void *ctx, struct bytes data, struct error *err);
    void *ctx;
    int status;        /* result */
    struct buf answer; /* result; the caller's to free */

    /* All of these may be zero. */
    const char *host;                      /* for the Host header, in place of the address */
    struct bytes body;                     /* in place of a source; it is sent with its length */
    size_t answer_max;                     /* 1 GiB by default */
    uint64_t timeout_ns;                   /* in place of the link's */
    bool (*is_cancelled)(const void *ctx); /* it is asked a few times a second */
    const void *cancel_ctx;
};

struct http_link *http_link_new(struct env_loop *loop, const char *address, uint64_t timeout_ns);
/* To another program than a node: it gets no login, and is reached with `tls`, or without TLS if that is NULL. */
struct http_link *http_link_new_outside(struct env_loop *loop, const char *address, struct tls_context *tls,
                                        uint64_t timeout_ns);
/* For a new link to another program, at "HOST:PORT". With TLS it asks the proxy for a tunnel, and otherwise sends it the requests. */
void http_link_use_proxy(struct http_link *link, const struct http_proxy *proxy);
void http_link_free(struct http_link *link);
enum status http_link_request(struct http_link *link, struct http_link_request *request, struct error *err);

#endif
