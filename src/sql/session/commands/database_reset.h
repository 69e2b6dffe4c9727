/* database_reset.h - DROP DATABASE and CREATE DATABASE of a project's built-in databases.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   frameworks prepare their tests by dropping the database of their environment, and creating it again. A built-in database
 *            can't go, as it also holds the list of databases, CQL's keyspaces and DynamoDB's tables. So a drop removes SQL's
 *            objects from it, and a creation succeeds if there are none.
 * Threading: the session's fiber. The work is done with the caller's rights, in a session of that database. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_DATABASE_RESET_H
#define CAIRN_SQL_SESSION_COMMANDS_DATABASE_RESET_H

#include "sql/catalog/txn/txn.h"
#include "sql/parse/parse.h"

bool database_is_reset_by_drop(const struct sql_txn *txn, const char *name);
bool database_reset(struct sql_txn *txn, const char *name, struct sql_error *err);
/* After the statement has failed with `err`: whether it counts as done. If not, `err` says why. */
bool database_reset_counts_as_created(struct sql_txn *txn, const PgQuery__CreatedbStmt *node, struct sql_error *err);

#endif
