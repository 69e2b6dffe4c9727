/* mongo_server.h - the MongoDB front end of one project on one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   speaks MongoDB's protocol on the connections that the port hands over.
 * Ownership: the server owns its cursors and transactions.
 * Threading: the shard's loop. A driver may continue a cursor or a transaction on any of its connections, so a command
 *            is sent, as a job, to the shard that holds it. */
#ifndef CAIRN_WIRE_MONGO_MONGO_SERVER_H
#define CAIRN_WIRE_MONGO_MONGO_SERVER_H

#include "wire/connection.h"

struct mongo_job;
struct mongo_server;

struct query_budget;

struct mongo_server_options {
    struct data *data;
    const struct front_end *front_end; /* counts its connections */
    uint16_t shard, shard_count;
    const char *replica_set; /* the name that drivers are told; "": the node is a router. It outlives the server */
    /* Has mongo_server_receive called with the job on that shard. Returns false if the node is stopping. */
    bool (*send)(void *ctx, uint16_t shard, struct mongo_job *job);
    void *ctx;
    struct query_budget *query_budget; /* the node's, for sorts, groups and results; may be NULL */
};

extern const struct connection_type mongo_connection_type;

struct mongo_server *mongo_server_new(const struct mongo_server_options *options);
/* `server` is that of the default project, which outlives the others. It passes the job on to the job's own. */
void mongo_server_receive(struct mongo_server *server, struct mongo_job *job);
/* From now on no transaction begins. Returns how many are open. */
size_t mongo_server_drain(struct mongo_server *server);
void mongo_server_stop(struct mongo_server *server); /* after connections_stop */
void mongo_server_free(struct mongo_server *server); /* after that; NULL is fine */

#endif
