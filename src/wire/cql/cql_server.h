/* cql_server.h - the CQL front end of one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   speaks Cassandra's native protocol on the connections that the port hands over.
 * Threading: the shard's loop. Each request runs in a fiber of its own. */
#ifndef CAIRN_WIRE_CQL_CQL_SERVER_H
#define CAIRN_WIRE_CQL_CQL_SERVER_H

#include "cql/exec/cql_engine.h"
#include "wire/connection.h"

extern const struct connection_type cql_connection_type; /* its server is the project's struct cql_engine */

/* For the engine's options. */
bool cql_send_event(void *connections, const struct data *data, enum cql_event event, const char *network,
                    struct bytes body);

#endif
