/* http_transfer.h - requests whose bodies stream in both directions, handled by a fiber.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a request that http_door_options.is_transfer claims is handed to http_door_options.transfer as soon as its
 *             headers have come. The handler reads the body and writes the answer with the calls below, which block its
 *             fiber, so a slow client slows its own transfer and nothing else.
 * Bounds:     about 1 MiB is buffered in each direction. A client that neither sends nor reads for idle_ns is let go.
 * Errors:     ST_CLOSED: the client is gone; ST_TIMEOUT: it stalls; ST_INVALID: the body's framing is wrong.
 * Ownership:  the transfer, and its head, are valid until http_transfer_end, also when the client is gone.
 * Threading:  the shard. */
#ifndef CAIRN_WIRE_HTTP_HTTP_TRANSFER_H
#define CAIRN_WIRE_HTTP_HTTP_TRANSFER_H

#include "base/latency.h"
#include "base/pairs.h"
#include "wire/http/http.h"

struct http_head {
    const char *method;
    const char *path;     /* percent-decoded */
    const char *raw_path; /* as it was sent */
    const char *query;    /* after '?', as it was sent */
    struct bytes headers; /* pairs, with names in lower case */
    bool has_length, chunked;
    uint64_t length;    /* Content-Length */
    const char *scheme; /* "http" or "https" */
};

const struct http_head *http_transfer_head(const struct http_transfer *t);
/* The same request as http_guard takes it, without its body and content type. */
struct http_request http_transfer_request(const struct http_transfer *t);

/* The request as data/backends.h lists it. It is counted at its end, unless its answer is an error. */
struct backend_request *http_transfer_listed(struct http_transfer *t);
/* Says what it is. The object is a bucket or a table, or empty. */
void http_transfer_describe(struct http_transfer *t, enum protocol protocol, struct principal principal,
                            const char *operation, struct bytes object);

/* The next piece of the body, valid until the next call; empty at its end. The first call answers "Expect: 100-continue". */
enum status http_transfer_read(struct http_transfer *t, struct bytes *out, struct error *err);

/* Adds a header to the answer. A value with control characters is left out. */
void http_transfer_header(struct http_transfer *t, const char *name, const char *value);
/* Begins an answer with a body of that length. It leaves with the first write, or at the end. */
void http_transfer_begin(struct http_transfer *t, int status, uint64_t length);
bool http_transfer_begun(const struct http_transfer *t);
enum status http_transfer_write(struct http_transfer *t, struct bytes data, struct error *err);
/* Begins an answer and writes all of its body. type may be NULL. */
void http_transfer_answer(struct http_transfer *t, int status, const char *type, struct bytes body);

/* Counts memory that the handler is about to hold for this client in the node's budget. The first time that this is much, it
 * waits for a while if the budget is nearly used up: so a crowd of transfers takes turns instead of evicting each other. */
void http_transfer_hold(struct http_transfer *t, size_t bytes);

/* Frees the transfer. If the answer is shorter than it was announced, the connection closes, so that the client notices. */
void http_transfer_end(struct http_transfer *t);

#endif
