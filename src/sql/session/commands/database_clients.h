/* database_clients.h - the clients, on all nodes, of a SQL database that is about to lose its name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   as in PostgreSQL, a database is renamed or dropped only once its clients have left. No lock keeps new ones out meanwhile.
 *            Instead, those that have come in are disconnected afterwards, since the name and its grants may pass to another database.
 * Threading: the session's fiber, except for database_clients_respond. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_DATABASE_CLIENTS_H
#define CAIRN_SQL_SESSION_COMMANDS_DATABASE_CLIENTS_H

#include "sql/catalog/txn/txn.h"

/* A node that is known to be down may only be cut off, and return with its sessions. */
enum down_nodes { DOWN_NODES_REFUSE, DOWN_NODES_ARE_LEFT_OUT };

/* Fails with 55006 if the database still has a client after five seconds. */
bool database_clients_await(struct sql_txn *txn, const char *name, uint32_t oid, enum down_nodes down,
                            struct sql_error *err);
/* Disconnects them with 57P01. Returns false if a node has not answered. */
bool database_clients_end(struct sql_txn *txn, const char *name, uint32_t oid);
/* For activity_respond, on any shard. */
void database_clients_respond(struct sql_engine *engine, struct bytes question);

#endif
