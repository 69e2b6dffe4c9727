/* snapshots.h - transactions that read at an earlier time: cairn.as_of, and snapshots that another session has exported.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a reader of the past sees rows that were deleted before it got its grants, and policies judge it by the rows of
 *            that time. So it must administer the database, or have GRANT SET ON PARAMETER cairn.as_of. Everybody may read
 *            the last 15 seconds, as a follower read does, and a snapshot whose exporter's transaction is still open.
 * Threading: the session's fiber; snapshots_respond runs anywhere on its shard. */
#ifndef CAIRN_SQL_SESSION_SNAPSHOTS_H
#define CAIRN_SQL_SESSION_SNAPSHOTS_H

#include "sql/session/session_internal.h"

/* The time at which the transaction that begins is to read; 0 for the present. */
bool snapshots_choose_time(struct sql_session *session, hlc_t *out, struct sql_error *err);

/* Lets others import the snapshot until the session's transaction ends. Returns its name. */
const char *snapshots_offer(struct sql_session *session, hlc_t time, struct arena *arena);
bool snapshots_export(struct call *call, const struct value *arguments, struct value *out); /* pg_export_snapshot */
bool snapshots_import(struct sql_session *session, const char *name, struct sql_error *err);
void snapshots_respond(struct sql_engine *engine, struct bytes question, struct buf *answer);

#endif
