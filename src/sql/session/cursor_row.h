/* cursor_row.h - the row on which a cursor stands, for WHERE CURRENT OF (sql/bind/modify/current_of.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a row is known by the key that it had when the cursor started. The records of changed keys lead from there to its
 *            present key (storage/rows/following.h): first those of other transactions, and then the transaction's own. That order is
 *            right, because no other transaction changes a row after this one has.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_CURSOR_ROW_H
#define CAIRN_SQL_SESSION_CURSOR_ROW_H

#include "sql/session/session_internal.h"

/* The portal of PL/pgSQL's FOR over a cursor has no name for FETCH or CLOSE, and so gets one for WHERE CURRENT OF alone. */
void cursor_row_begin_loop(struct sql_session *session, struct portal *portal, const char *name);
/* For any portal, before its query starts. */
bool cursor_row_start(struct sql_session *session, struct portal *portal, struct sql_error *err);
void cursor_row_remember(struct portal *cursor); /* after each step */
/* When a routine ends the transaction. Its cursors go on, but the notes of changed keys are gone. */
void cursor_row_end_transaction(struct sql_session *session);

#endif
