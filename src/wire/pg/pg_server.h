/* pg_server.h - the PostgreSQL front end of one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   speaks protocol 3.0 on the connections that the port hands over, and gives each a SQL session.
 * Threading: the shard's loop. A connection has a fiber only while it has messages to work on. */
#ifndef CAIRN_WIRE_PG_PG_SERVER_H
#define CAIRN_WIRE_PG_PG_SERVER_H

#include "wire/connection.h"

extern const struct connection_type pg_connection_type; /* its server is the shard's struct sql_engine */

#endif
