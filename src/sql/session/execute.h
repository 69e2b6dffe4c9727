/* execute.h - the steps of the extended protocol that FETCH and MOVE take for a portal that the client has not executed.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SESSION_EXECUTE_H
#define CAIRN_SQL_SESSION_EXECUTE_H

#include "sql/session/session_internal.h"

/* Afterwards the portal's result can't change its types unnoticed. */
bool portal_describe(struct sql_session *session, struct portal *portal, struct sql_error *err);
/* Starts a SELECT as Execute does, with its transaction, its snapshot and its retries. Not from a routine. */
bool portal_start_for_fetch(struct sql_session *session, struct portal *portal, struct sql_error *err);

#endif
