/* replication.h - what a replication connection needs of its session, and the SQL functions on slots.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_FUNCTIONS_REPLICATION_H
#define CAIRN_SQL_SESSION_FUNCTIONS_REPLICATION_H

#include "base/hlc.h"
#include "scalar/func/func.h"
#include "sql/session/activity/replication_lag.h"
#include "sql/session/session.h"

/* Before each command that is no SQL. One that streams has no time limit, and must be outside a transaction. */
bool replication_begin_command(struct sql_session *session, const char *text, bool streams, struct sql_error *err);
bool replication_may_use_snapshot(struct sql_session *session, struct sql_error *err);
void replication_use_snapshot(struct sql_session *session, hlc_t time);
/* Returns a name for SET TRANSACTION SNAPSHOT, which is good until the connection's next command. */
const char *replication_export_snapshot(struct sql_session *session, hlc_t time);

void replication_show_sender(struct sql_session *session,
                             const struct replication_sender *sender); /* NULL: no longer */

bool replication_create_slot(struct call *call, const struct value *arguments, struct set_state *state,
                             struct value *row);
bool replication_advance_slot(struct call *call, const struct value *arguments, struct set_state *state,
                              struct value *row);
bool replication_drop_slot(struct call *call, const struct value *arguments, struct value *out);
bool replication_current_lsn(struct call *call, const struct value *arguments, struct value *out);
bool replication_emit_message(struct call *call, const struct value *arguments, struct value *out);
extern const struct function_column created_slot_columns[], advanced_slot_columns[];

#endif
