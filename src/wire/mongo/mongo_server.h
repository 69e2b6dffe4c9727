/* mongo_server.h - the MongoDB front end of one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   speaks MongoDB's protocol on the connections that the port hands over.
 * Ownership: the server owns its connections, cursors and transactions.
 * Threading: the shard's loop. A driver may continue a cursor or a transaction on any of its connections, so a command
 *            is sent, as a job, to the shard that holds it. */
#ifndef CAIRN_WIRE_MONGO_MONGO_SERVER_H
#define CAIRN_WIRE_MONGO_MONGO_SERVER_H

#include "env/env.h"
#include "wire/budget.h"

struct data;
struct mongo_job;
struct mongo_server;

struct query_budget;

struct mongo_server_options {
    struct data *data;
    uint16_t shard, shard_count;
    const char *replica_set;     /* the name that drivers are told; "": the node is a router. It outlives the server */
    struct budget_share *budget; /* for the buffers of connections; may be NULL */
    /* Has mongo_server_receive called with the job on that shard. Returns false if the node is stopping. */
    bool (*send)(void *ctx, uint16_t shard, struct mongo_job *job);
    void (*left)(void *ctx); /* a connection has closed */
    void *ctx;
    struct query_budget *query_budget; /* the node's, for sorts, groups and results; may be NULL */
};

struct mongo_server *mongo_server_new(const struct mongo_server_options *options);
/* Takes over the stream, with the bytes read so far. */
void mongo_server_accept(struct mongo_server *server, struct env_stream *stream, struct bytes first);
void mongo_server_receive(struct mongo_server *server, struct mongo_job *job);
/* From now on no transaction begins. Returns how many are open. */
size_t mongo_server_drain(struct mongo_server *server);
/* Closes every connection. Those that run a command are freed when their fibers end. */
void mongo_server_close_all(struct mongo_server *server);
void mongo_server_free(struct mongo_server *server); /* after that; NULL is fine */

#endif
