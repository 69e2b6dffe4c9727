/* locking_cursor.h - a portal of SELECT … FOR UPDATE that locks its rows only as they are fetched.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   other portals are read to their end before another statement runs (portal.c). That would lock a whole queue for a worker
 *            that wants one job. So this kind is parked between two fetches (data/txn/parked.h), and goes on as a statement does
 *            after a function that has written: at its own snapshot, and without the rows that its transaction has changed since.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_LOCKING_CURSOR_H
#define CAIRN_SQL_SESSION_LOCKING_CURSOR_H

#include "sql/session/session_internal.h"

/* Whether a portal that is about to start can be of this kind. */
bool locking_cursor_suits(const struct sql_session *session, const struct portal *portal);
/* For one that opens idle, after its storage is prepared. */
bool locking_cursor_take_snapshot(struct sql_txn *txn, const struct query_description *description,
                                  struct sql_error *err);

void locking_cursor_park(struct sql_session *session, struct portal *portal); /* once it has started */
/* As query_next into portal->batch, for at most portal->rows_wanted rows. */
bool locking_cursor_next(struct sql_session *session, struct portal *portal, struct sql_error *err);
void locking_cursor_end(struct portal *portal); /* any portal is fine */

/* Reads all that are parked to their end: before DDL, which may take their tables away, and before a routine ends the transaction. */
bool locking_cursors_store(struct sql_session *session, struct sql_error *err);

#endif
