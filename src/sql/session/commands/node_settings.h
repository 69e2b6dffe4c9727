/* node_settings.h - the live settings of nodes in SQL: ALTER SYSTEM stores one for the cluster, and SHOW has this node's value.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the setting split-keys is the parameter cairn.split_keys. No session has a value of its own for it.
 * Threading: the session's shard. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_NODE_SETTINGS_H
#define CAIRN_SQL_SESSION_COMMANDS_NODE_SETTINGS_H

#include "sql/session/session_internal.h"

/* NULL if the parameter names no live setting. The text lasts as long as the statement. */
const char *node_setting_value(struct sql_session *session, const char *parameter);
/* That, or the session's own setting of this name. */
const char *session_setting(struct sql_session *session, const char *parameter);

/* Does the parameter name a setting of nodes, live or not? */
bool node_setting_exists(struct sql_session *session, const char *parameter);
bool node_setting_alter(struct sql_session *session, const PgQuery__VariableSetStmt *set, struct sql_error *err);

#endif
