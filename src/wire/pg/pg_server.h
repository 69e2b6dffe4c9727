/* pg_server.h - the PostgreSQL front end of one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   speaks protocol 3.0 on the connections that the port hands over, and gives each a SQL session.
 * Ownership: the server owns its connections and the shard's SQL engine.
 * Threading: the shard's loop. A connection has a fiber only while it has messages to work on. */
#ifndef CAIRN_WIRE_PG_PG_SERVER_H
#define CAIRN_WIRE_PG_PG_SERVER_H

#include "sql/session/session.h"
#include "wire/budget.h"

struct pg_server;

struct pg_server_options {
    struct sql_engine_options engine;
    struct budget_share *budget; /* for the buffers of connections; may be NULL */
    void (*left)(void *ctx);     /* a connection has closed; gets engine.ctx */
};

struct pg_server *pg_server_new(const struct pg_server_options *options);
/* Takes over the stream, with the bytes read so far. */
void pg_server_accept(struct pg_server *server, struct env_stream *stream, struct bytes first);
struct sql_engine *pg_server_engine(struct pg_server *server);
/* From now on a session is closed as soon as it is idle, and none begins. Returns how many are left. */
size_t pg_server_drain(struct pg_server *server);
/* Closes every connection. Those that run a statement are freed when their fibers end. */
void pg_server_close_all(struct pg_server *server);
void pg_server_free(struct pg_server *server); /* after that; NULL is fine */

#endif
