/* kafka_server.h - the Kafka front end of one project on one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   speaks Kafka's protocol on the connections that the port hands over.
 * Ownership: free the server after the shard's fibers have returned.
 * Threading: the shard's loop. Each request runs in a fiber. */
#ifndef CAIRN_WIRE_KAFKA_KAFKA_SERVER_H
#define CAIRN_WIRE_KAFKA_KAFKA_SERVER_H

#include "wire/connection.h"

struct kafka_server;

extern const struct connection_type kafka_connection_type;

/* `does_upkeep`: it runs retention and compaction, as one shard of each node must. */
struct kafka_server *kafka_server_new(struct data *data, bool does_upkeep);
void kafka_server_free(struct kafka_server *server); /* after connections_stop; NULL is fine */
/* `creates_topics`: asking for a topic's metadata may create it. The timeout is that of the consumer protocol's members. The
 * default project's server decides for all. */
void kafka_server_configure(struct kafka_server *server, bool creates_topics, uint64_t session_timeout_ns);

#endif
