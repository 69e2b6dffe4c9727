/* table_locks.h - which locks on relations a statement takes before it runs, and LOCK TABLE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. catalog/locks/ has the locks themselves. */
#ifndef CAIRN_SQL_SESSION_LOCKS_TABLE_LOCKS_H
#define CAIRN_SQL_SESSION_LOCKS_TABLE_LOCKS_H

#include "sql/exec/reach.h"
#include "sql/session/session_internal.h"

/* Before a query's snapshot. If DDL has come first, the statement is stale. */
bool table_locks_take(struct sql_txn *txn, struct planned_run run, struct sql_error *err);
bool table_locks_run_statement(struct sql_session *session, const PgQuery__LockStmt *node, struct sql_error *err);

#endif
