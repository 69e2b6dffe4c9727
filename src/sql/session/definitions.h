/* definitions.h - chooses whether a statement has the definitions of its snapshot, or the newest.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   there is a choice only if DDL has committed since a transaction took the snapshot that it keeps. A statement that only
 *            reads then gets the snapshot's definitions (catalog/snapshot_schema.h). One that writes, can't be planned with those,
 *            or would get a right from them that is gone, gets the newest, which catalog/old_snapshot.h compares with the snapshot's.
 *            The statements inside a routine share the choice of the client's statement, as they share its row types. What they
 *            need is not known beforehand, so a statement that fails for its definitions runs once more with the others.
 * Threading: the session's fiber. Calls that take `err` may block. */
#ifndef CAIRN_SQL_SESSION_DEFINITIONS_H
#define CAIRN_SQL_SESSION_DEFINITIONS_H

#include "sql/session/session_internal.h"

/* Chooses, and then does what statement_plan does. */
bool definitions_plan(struct sql_session *session, struct statement *statement, struct variable_source *variables,
                      struct plan **out, struct sql_error *err);
/* Chooses for a statement that has no plan and only reads, such as COPY TO. The view must be fresh. */
bool definitions_choose_to_read(struct sql_txn *txn, struct sql_error *err);
/* Before a plan runs: fails with 40001 if the chosen definitions would give it a wrong answer. */
bool definitions_check(struct sql_txn *txn, const struct query_description *description, struct sql_error *err);
/* The same for COPY TO, which reads a table's partitions and not its heirs. */
bool definitions_check_copy(struct sql_txn *txn, const struct relation *table, struct sql_error *err);
/* After a failed attempt: whether another should follow with the other definitions. */
bool definitions_switch(struct sql_txn *txn, const struct plan *plan, const struct sql_error *err);

#endif
