/* statement_log.h - clients' statements in the node's log: those that fail, and those that the session's settings ask for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the events sql.failed, sql.statement, sql.duration, sql.plan, sql.lock_wait and sql.message. docs/operations/monitor.md states what they hold.
 * Bounds:    each shard logs at a limited rate, and the next line counts those that were left out. A line has under 4,000 bytes.
 * Threading: the shard's loop. Only statement_log_plan blocks. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_STATEMENT_LOG_H
#define CAIRN_SQL_SESSION_ACTIVITY_STATEMENT_LOG_H

#include "data/txn/waits.h"
#include "sql/catalog/settings/log_settings.h"

struct portal;
struct source;
struct sql_session;

struct log_rate {
    uint64_t paid_until_ns; /* the lines so far, at the permitted rate, last until then */
    uint64_t left_out;
};

/* Of a shard. They are apart, so that a flood of errors or messages can't hide the statements that an operator has asked for. */
struct statement_log_rates {
    struct log_rate failures, statements, messages;
};

/* Of a session: what its client's current message is about. */
struct statement_log {
    struct source *source; /* a reference; or NULL */
    struct bytes text;     /* the statement's part of it */
    bool uses_secret;      /* the text runs a prepared statement that may take a secret */
    struct buf parameters; /* of a failed run, as they are to be logged */
};

/* Of a session: hears of its waits for locks. */
struct lock_wait_log {
    struct wait_observer observer;
    bool has_logged; /* the wait under way */
};
void statement_log_observe_waits(struct sql_session *session, struct data_session *data);

/* The first source after statement_log_forget is the client's. Later ones are those of routines and the like. */
void statement_log_note(struct sql_session *session, struct source *source);
void statement_log_forget(struct sql_session *session);

/* Around each run of a client's portal. */
struct logged_run {
    struct log_settings settings;
    bool was_logged;
};
struct logged_run statement_log_begin(struct sql_session *session, const struct portal *portal);
void statement_log_end(struct sql_session *session, const struct portal *portal, const struct logged_run *run, bool ok);

/* auto_explain: call the first when a portal has its cursor, and the second after that cursor's last row. */
void statement_log_choose_plan(struct sql_session *session, struct portal *portal);
bool statement_log_plan(struct sql_session *session, struct portal *portal, struct sql_error *err);

/* What a routine has raised at the level LOG. */
void statement_log_message(struct sql_session *session, const struct sql_error *raised);

/* For a front end, before sql_session_fail. */
void statement_log_failure(struct sql_session *session, const struct sql_error *err);

#endif
