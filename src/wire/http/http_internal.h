/* http_internal.h - what a connection and its transfer know of each other.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_HTTP_HTTP_INTERNAL_H
#define CAIRN_WIRE_HTTP_HTTP_INTERNAL_H

#include "data/backends.h"
#include "env/fiber.h"
#include "wire/http/http_transfer.h"

#define TRANSFER_BUFFER_BYTES ((size_t)1 << 20)
#define TRANSFER_SMALL_BYTES  ((size_t)256 << 10) /* a transfer that holds no more never waits for the budget */

struct http_conn;

/* Where a request runs (http_project.h). */
struct http_scope {
    struct data *of_default;
    struct data *entered; /* a reference; NULL in the default project */
};

struct http_transfer {
    /* Set by the connection. */
    struct http_conn *conn; /* NULL: the client is gone */
    struct env_stream *stream;
    struct principal principal; /* by its certificate */
    uint64_t idle_ns;
    struct env *env;
    struct http_head head;
    struct buf target, path, headers; /* what the head points into */
    struct buf received;              /* of the body, not read yet */
    bool complete;                    /* nothing more of the body will come */
    bool keep_alive, owes_continue, half_closed;
    struct error failure; /* why the body is cut short */
    /* Set by the handler's calls. */
    struct fiber *waiter;
    struct buf piece;   /* what http_transfer_read returned last */
    struct buf pending; /* the answer's headers, until they are sent */
    struct backend_request listed;
    struct http_scope scope;
    bool begun, succeeded;
    uint64_t unsent; /* of the announced length */
    size_t held;
};

void http_transfer_wake(struct http_transfer *t);

void http_conn_recount(struct http_conn *c); /* the transfer's buffers, or what it holds, have changed */
bool http_conn_has_turn_for(const struct http_conn *c, size_t bytes);
/* The transfer is over. `reusable`: its request and its answer were whole, and neither side asked to close. */
void http_conn_transfer_ended(struct http_conn *c, bool reusable);

#endif
