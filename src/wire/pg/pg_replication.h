/* pg_replication.h - connections that were started with replication=database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the commands on replication slots, and the stream of changes. Any other query of such a connection is SQL.
 * Threading: the connection's fiber. */
#ifndef CAIRN_WIRE_PG_PG_REPLICATION_H
#define CAIRN_WIRE_PG_PG_REPLICATION_H

#include "wire/pg/pg_internal.h"

/* Takes the value of the start-up parameter `replication`. Does not block. */
bool pg_replication_begin(struct pg_connection *connection, const char *value, struct sql_error *err);
bool pg_replication_query(struct pg_connection *connection, const char *text, struct sql_error *err);
void pg_replication_end(struct pg_connection *connection);  /* drops its temporary slots */
void pg_replication_free(struct pg_connection *connection); /* does not block */

#endif
