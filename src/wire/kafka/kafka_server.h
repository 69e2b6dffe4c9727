/* kafka_server.h - the Kafka front end of one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   speaks Kafka's protocol on the connections that the port hands over.
 * Ownership: the server owns its connections. Free it after the shard's fibers have returned.
 * Threading: the shard's loop. Each request runs in a fiber. */
#ifndef CAIRN_WIRE_KAFKA_KAFKA_SERVER_H
#define CAIRN_WIRE_KAFKA_KAFKA_SERVER_H

#include "env/env.h"
#include "wire/budget.h"

struct data;
struct kafka_server;

struct kafka_server_options {
    struct data *data;
    bool does_upkeep;            /* retention and compaction: for one shard of each node */
    struct budget_share *budget; /* for all that connections hold; may be NULL */
    void (*left)(void *ctx);     /* a connection has closed */
    void *ctx;
};

struct kafka_server *kafka_server_new(const struct kafka_server_options *options);
/* Takes over the stream, with the bytes read so far. */
void kafka_server_accept(struct kafka_server *server, struct env_stream *stream, struct bytes first);
/* Closes every connection. Those that have requests under way are freed when these end. */
void kafka_server_close_all(struct kafka_server *server);
void kafka_server_free(struct kafka_server *server); /* after that; NULL is fine */

#endif
