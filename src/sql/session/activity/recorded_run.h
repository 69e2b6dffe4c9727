/* recorded_run.h - what a client's statements leave in the record: their times, their plans and their failures.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. Those that take `err` may block, and fail only if the statement is interrupted. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_RECORDED_RUN_H
#define CAIRN_SQL_SESSION_ACTIVITY_RECORDED_RUN_H

#include "env/fiber_times.h"

struct portal;
struct query;
struct query_cursor;
struct sql_error;
struct sql_session;

/* Of a session: the part of a statement that runs now. */
struct recorded_run {
    uint64_t began_ns; /* 0: it is not recorded */
    struct fiber_times times;
    uint64_t plan_id, rows;
    const struct query_cursor *timed;
    bool is_call, runs_elsewhere;
    bool has_failed; /* the error that the client gets next is recorded already */
};

/* Around each run of a client's portal. `failure` is NULL after a success. */
void recorded_run_begin(struct sql_session *session, const struct portal *portal);
void recorded_run_end(struct sql_session *session, const struct sql_error *failure);

/* When a portal has opened its cursor, and when that has given its last row. */
bool recorded_run_open_query(struct sql_session *session, struct portal *portal, struct query *query,
                             struct sql_error *err);
bool recorded_run_end_query(struct sql_session *session, struct query_cursor *cursor, struct sql_error *err);

/* For every error that a client gets. It records those of no run, as from parsing, binding, or the commit at Sync. */
void recorded_run_note_error(struct sql_session *session, const struct sql_error *err);

/* Why a statement has failed, without any of its values; a literal, or NULL. */
const char *recorded_reason(const struct sql_error *err);

#endif
