/* activity.h - what sessions are doing: the functions behind pg_stat_activity, pg_locks, pg_prepared_statements and pg_cursors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber, except for activity_respond. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_ACTIVITY_H
#define CAIRN_SQL_SESSION_ACTIVITY_ACTIVITY_H

#include "data/backends.h"
#include "scalar/func/func.h"
#include "sql/distribute/survey.h"
#include "sql/session/session.h"

enum { WITH_STATE_CHANGE = 1 }; /* in the place of the process id of ASK_SESSIONS: rows have the last two columns too */

void activity_respond(struct sql_engine *engine, struct bytes question, struct buf *answer); /* for survey.h */
/* Cancels or ends a session of any node and any protocol. Warns if it finds none. */
bool activity_signal(struct sql_session *session, const struct sql_signal *signal, enum signal_outcome *out,
                     struct sql_error *err);

bool activity_sessions(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);
bool activity_locks(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);
bool activity_prepared(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);
bool activity_cursors(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);
extern const struct function_column activity_session_columns[], activity_lock_columns[], activity_prepared_columns[],
    activity_cursor_columns[];

bool activity_has_session(struct sql_txn *txn, uint32_t process_id, bool *out, struct sql_error *err);

/* These read the shards' answers: to ASK_TO_CANCEL or ASK_TO_TERMINATE, and to a plain ASK_SESSIONS. */
enum signal_outcome activity_read_outcome(struct bytes answers);
bool activity_lists_session(struct bytes answers, uint32_t process_id);

#endif
