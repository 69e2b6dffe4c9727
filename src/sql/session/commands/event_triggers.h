/* event_triggers.h - fires event triggers around a statement.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_EVENT_TRIGGERS_H
#define CAIRN_SQL_SESSION_COMMANDS_EVENT_TRIGGERS_H

#include "sql/session/session_internal.h"

typedef bool utility_runner(struct sql_session *session, struct portal *portal, struct sql_error *err);

/* Calls `run` once, unless a trigger fails first. */
bool event_triggers_surround(struct sql_session *session, struct portal *portal, utility_runner *run,
                             struct sql_error *err);

#endif
