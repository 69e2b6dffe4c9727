/* cursor_row.h - the row on which a cursor stands, for WHERE CURRENT OF (sql/bind/current_of.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a row is known by the key that it had when the cursor started. The transaction's notes of changed keys lead from there
 *            to its present key (storage/following.h). Changes by other transactions are not followed; FOR UPDATE keeps them out.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_CURSOR_ROW_H
#define CAIRN_SQL_SESSION_CURSOR_ROW_H

#include "sql/session/session_internal.h"

/* The portal of PL/pgSQL's FOR over a cursor has no name for FETCH or CLOSE, and so gets one for WHERE CURRENT OF alone. */
void cursor_row_begin_loop(struct sql_session *session, struct portal *portal, const char *name);
void cursor_row_start(struct sql_session *session, struct portal *portal); /* any portal, when its query starts */
void cursor_row_remember(struct portal *cursor);                           /* after each step */
/* When a routine ends the transaction. Its cursors go on, but the notes of changed keys are gone. */
void cursor_row_end_transaction(struct sql_session *session);

#endif
