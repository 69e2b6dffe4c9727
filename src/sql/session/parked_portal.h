/* parked_portal.h - a portal that reads and locks its rows only as they are fetched, while other statements run.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   other portals are read to their end before another statement runs (portal.c). That would lock a whole queue for a worker
 *            that wants one job, call a volatile function for rows that are never fetched, and read a whole table for a routine's loop
 *            that ends early. So these are parked between two fetches (data/txn/parked.h), and go on as a statement does after a
 *            function that has written: at their own snapshot, and without their transaction's later changes.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_PARKED_PORTAL_H
#define CAIRN_SQL_SESSION_PARKED_PORTAL_H

#include "sql/session/session_internal.h"

/* Whether its query calls a volatile function, so that it matters for which rows the query runs. */
bool portal_has_effects(const struct portal *portal);
/* For a portal that was not parked, and has written. Fails if its client may not want all the rows. */
bool portal_refuse_writes_ahead(const struct sql_session *session, const struct portal *portal, struct sql_error *err);

/* Whether a portal that is about to start can be of this kind. */
bool parked_portal_suits(const struct sql_session *session, const struct portal *portal);
/* For one that may not read at once, after its storage is prepared. */
bool parked_portal_take_snapshot(struct sql_txn *txn, const struct query_description *description,
                                 struct sql_error *err);

/* For one that reads nothing before its first fetch, after that snapshot. */
bool parked_portal_check_idle_plan(struct sql_session *session, struct portal *portal, struct sql_error *err);
/* Whether a parked portal still relies on the transaction's read guards. */
bool parked_portals_keep_guards(const struct sql_session *session);

/* Once it has started. For a portal with effects, `started_at` is the txn_savepoint from before that. */
void parked_portal_park(struct sql_session *session, struct portal *portal, uint64_t started_at);
/* As query_next into portal->batch, for at most portal->rows_wanted rows if it locks them or has effects. */
bool parked_portal_next(struct sql_session *session, struct portal *portal, struct sql_error *err);
void parked_portal_end(struct portal *portal); /* any portal is fine */

enum stored_portals {
    PORTALS_WITHOUT_EFFECTS, /* before DDL, which may take their tables away */
    PORTALS_WITH_HOLD,       /* before a commit */
    PORTALS_ALL,             /* before a routine ends the transaction */
};
/* Reads parked portals to their end. */
bool parked_portals_store(struct sql_session *session, enum stored_portals which, struct sql_error *err);

#endif
