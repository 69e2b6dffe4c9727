/* vacuum.h - VACUUM and ANALYZE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   old row versions go by themselves, so a plain VACUUM has nothing to do but its ANALYZE. VACUUM FULL gives their space back at
 *            once (compaction.h). With cairn.locks = postgresql all also take PostgreSQL's locks.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_VACUUM_H
#define CAIRN_SQL_SESSION_COMMANDS_VACUUM_H

#include "sql/session/session_internal.h"

bool vacuum_run(struct sql_txn *txn, const PgQuery__VacuumStmt *node, struct sql_error *err);

#endif
