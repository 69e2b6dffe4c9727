/* detached.h - a client's session goes on reading while its database has no majority.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a session whose level accepts any committed state accepts that of the definitions too. While this node is cut off from
 *            them, the session is *detached*: it reads them from a replica that may have no leader (schema_view_detach).
 * Invariant: a detached session writes no lasting object and reads no snapshot. A statement that turns out to need more fails with
 *            57P03, and starts again attached.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_DETACHED_H
#define CAIRN_SQL_SESSION_DETACHED_H

#include "sql/session/session_internal.h"

/* Before each message. Until the session has a database, it chooses the level of the login's own reads. */
void detached_reconsider(struct sql_session *session);
/* Attaches it until the next message. False: it is no client's, or was not detached. */
bool detached_end(struct sql_session *session);

#endif
