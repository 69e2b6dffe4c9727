/* cancel_request.h - takes PostgreSQL's CancelRequest to its session, on whichever node that is.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the request has no login, so it travels between the engines of the default project. The session's node checks
 *             the secret. As in PostgreSQL, the client never learns the outcome.
 * Format:     ASK_TO_CANCEL_BY_KEY u8 | process id u32 | secret u32. The answer is empty. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_CANCEL_REQUEST_H
#define CAIRN_SQL_SESSION_ACTIVITY_CANCEL_REQUEST_H

#include "sql/session/session.h"

/* In a fiber. It waits until the other node has the request, because a client sends its next statement once it is answered. */
void cancel_request_send(struct sql_engine *engine, uint32_t process_id, uint32_t secret);
void cancel_request_respond(struct sql_engine *engine, struct bytes question);

#endif
