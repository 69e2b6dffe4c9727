/* listen.h - LISTEN, UNLISTEN and NOTIFY.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the three take effect when their transaction commits. While a shard has listeners in a database, one fiber
 *            reads that database's notifications (catalog/txn/notification_log.h) and queues them for the listeners.
 * Invariant: a listener gets each notification that commits on its channels once, in commit order, or it is disconnected.
 * Threading: the session's shard. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_LISTEN_H
#define CAIRN_SQL_SESSION_COMMANDS_LISTEN_H

#include "scalar/func/func.h"
#include "sql/session/session.h"

enum listen_verb { VERB_LISTEN, VERB_UNLISTEN, VERB_NOTIFY };

/* Adds a request to the open transaction. UNLISTEN of the empty channel means all. */
bool listen_request(struct sql_session *session, enum listen_verb verb, struct bytes channel, struct bytes payload,
                    struct sql_error *err);
bool listen_before_commit(struct sql_session *session, struct sql_error *err); /* blocks */
void listen_end_transaction(struct sql_session *session, bool committed);      /* blocks if it has committed */
size_t listen_kept_bytes(struct sql_session *session);
void listen_stop(struct sql_session *session);

bool listen_pg_notify(struct call *call, const struct value *arguments, struct value *out);
bool listen_channels(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);

#endif
