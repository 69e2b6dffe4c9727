/* cql_server.h - the CQL front end of one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   speaks Cassandra's native protocol on the connections that the port hands over.
 * Ownership: the server owns its connections and the CQL engine. Free it before the SQL engine.
 * Threading: the shard's loop. Each request runs in a fiber of its own. */
#ifndef CAIRN_WIRE_CQL_CQL_SERVER_H
#define CAIRN_WIRE_CQL_CQL_SERVER_H

#include "env/env.h"
#include "wire/budget.h"

struct cql_server;
struct data;
struct sql_engine;

struct cql_server_options {
    struct data *data;
    struct sql_engine *engine;
    bool removes_expired;        /* for one shard of each node */
    struct budget_share *budget; /* for the buffers of connections; may be NULL */
    void (*left)(void *ctx);     /* a connection has closed */
    void *ctx;
};

struct cql_server *cql_server_new(const struct cql_server_options *options);
/* Takes over the stream, with the bytes read so far. */
void cql_server_accept(struct cql_server *server, struct env_stream *stream, struct bytes first);
/* Closes every connection. Those that have requests under way are freed when their fibers end. */
void cql_server_close_all(struct cql_server *server);
void cql_server_free(struct cql_server *server); /* after that; NULL is fine */

#endif
