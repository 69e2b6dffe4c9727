/* parked_portal.h - a portal that reads and locks its rows only as they are fetched, while other statements run.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   other portals are read to their end before another statement runs (portal.c). That would lock a whole queue for a worker
 *            that wants one job, and read a whole table for a routine's loop that ends early. So these are parked between two fetches
 *            (data/txn/parked.h), and go on as a statement does after a function that has written: at their own snapshot, and
 *            without their transaction's later changes.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_PARKED_PORTAL_H
#define CAIRN_SQL_SESSION_PARKED_PORTAL_H

#include "sql/session/session_internal.h"

/* Whether a portal that is about to start can be of this kind. */
bool parked_portal_suits(const struct sql_session *session, const struct portal *portal);
/* For one that may not read at once, after its storage is prepared. */
bool parked_portal_take_snapshot(struct sql_txn *txn, const struct query_description *description,
                                 struct sql_error *err);

void parked_portal_park(struct sql_session *session, struct portal *portal); /* once it has started */
/* As query_next into portal->batch, for at most portal->rows_wanted rows if it locks them. */
bool parked_portal_next(struct sql_session *session, struct portal *portal, struct sql_error *err);
void parked_portal_end(struct portal *portal); /* any portal is fine */

/* Reads all that are parked to their end: before DDL, which may take their tables away, and before a routine ends the transaction. */
bool parked_portals_store(struct sql_session *session, struct sql_error *err);

#endif
