/* stored_settings.h - ALTER DATABASE SET and ALTER ROLE SET: settings that new sessions start with.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SESSION_COMMANDS_STORED_SETTINGS_H
#define CAIRN_SQL_SESSION_COMMANDS_STORED_SETTINGS_H

#include "sql/session/session_internal.h"

/* An empty name means all databases, and a NULL role all roles. */
bool stored_settings_alter(struct sql_session *session, const char *database, const PgQuery__RoleSpec *role,
                           const PgQuery__VariableSetStmt *set, struct sql_error *err);
/* As ALTER ROLE ALL, unless it names a setting of nodes (node_settings.h). */
bool stored_settings_alter_system(struct sql_session *session, const PgQuery__VariableSetStmt *set,
                                  struct sql_error *err);
/* At the start of a session. What its client has set stays. It fails if a connection limit is reached. */
bool stored_settings_apply(struct sql_session *session, struct sql_error *err);

/* pg_reload_conf(): sends the settings of ALTER SYSTEM to all open sessions. Each follows them from its next transaction. */
bool stored_settings_reload(struct sql_txn *txn, struct sql_error *err);
void stored_settings_respond(struct sql_engine *engine, struct bytes question);
void stored_settings_follow_reload(struct sql_session *session); /* between transactions */

#endif
