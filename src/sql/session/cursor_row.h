/* cursor_row.h - the row on which a cursor stands, for WHERE CURRENT OF (sql/bind/current_of.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a row is known by its key, and nothing leads from an old key to a new one. So once WHERE CURRENT OF may have changed the
 *            key, a second one on that row is refused: it would miss the row, or find another.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_CURSOR_ROW_H
#define CAIRN_SQL_SESSION_CURSOR_ROW_H

#include "sql/session/session_internal.h"

/* The portal of PL/pgSQL's FOR over a cursor has no name for FETCH or CLOSE, and so gets one for WHERE CURRENT OF alone. */
void cursor_row_begin_loop(struct sql_session *session, struct portal *portal, const char *name);
void cursor_row_remember(struct portal *cursor);          /* after each step */
void cursor_rows_note_moves(struct sql_session *session); /* when an UPDATE has run to its end */

#endif
