/* job_session.h - the SQL session of a job that runs in the background, and the transactions of its epochs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   such a session has the node's rights: those of whoever started the job were checked then. Users' code that it
 *            reaches runs as its owner (catalog/roles/effective_role.h). It is no client's session, so SQL can neither list it
 *            nor signal it. Free it with sql_session_free.
 * Threading: a fiber of the engine's shard.
 * Errors:    false, with the error in err. */
#ifndef CAIRN_SQL_SESSION_JOB_SESSION_H
#define CAIRN_SQL_SESSION_JOB_SESSION_H

#include "sql/continuous/view.h"
#include "sql/session/session.h"

/* Does not block; call job_session_start next. `role_id` is the user whom the job works for; 0 if it has none. */
struct sql_session *job_session_new(struct sql_engine *engine, uint64_t role_id);
/* For the upkeep that an upgrade leaves: call it before the session starts. The timeouts and modes that are stored for a database's
 * clients then do not apply, as they would stop that work at every attempt. */
bool job_session_for_upkeep(struct sql_session *session, struct sql_error *err);
bool job_session_start(struct sql_session *session, const char *database, struct sql_error *err);
struct sql_context job_session_context(const struct sql_session *session, struct arena *arena, struct sql_error *err);

/* Begins a transaction, with the newest definitions. End it by job_session_commit or job_session_abort. */
bool job_session_begin(struct sql_session *session, struct sql_error *err);
bool job_session_commit(struct sql_session *session, struct sql_error *err);
void job_session_abort(struct sql_session *session); /* does nothing outside a transaction */

/* Within a transaction. The first begins a statement for a caller that uses table storage itself. The second runs a
 * COPY FROM STDIN, whose data `read` gives as the front end's copy_read does. */
bool job_session_next_statement(struct sql_session *session, struct sql_error *err);
bool job_session_copy(struct sql_session *session, const char *text,
                      bool (*read)(void *ctx, struct bytes *out, struct sql_error *err), void *ctx,
                      struct sql_error *err);

/* Runs one epoch of a continuous view, in a transaction of its own. */
bool job_session_view_epoch(struct sql_session *session, uint32_t oid, uint64_t job, struct wakeup *wakeup,
                            struct view_progress *out, struct sql_error *err);
/* After an epoch has failed for good: lets the view's readers know. If that fails too, the next attempt repeats it. */
void job_session_view_stopped(struct sql_session *session, uint32_t oid, uint64_t job, const struct sql_error *cause);
/* Writes the view's changes to its topic and files, in transactions of its own. */
bool job_session_view_sinks(struct sql_session *session, uint32_t oid, struct wakeup *rest, struct sql_error *err);

/* For team_offer: runs a task of a view's epoch, in a session of its own. */
bool job_session_view_task(void *engine, struct team *team, struct bytes order, struct sql_error *err);

/* A stored table, by its name as SQL writes it. Release it with object_unref. */
bool job_session_find_table(struct sql_session *session, const char *name, const struct relation **out,
                            struct sql_error *err);

/* ---- statements over records ---- */

struct record_column {
    const char *name, *type;
};

/* Prepares a SELECT, INSERT, UPDATE or DELETE in which the relation `input` stands for some records. It has the given
 * columns, taken from the members of their names; or, if none are given, the one column `record`. */
bool job_session_prepare(struct sql_session *session, const char *name, const char *text,
                         const struct record_column *columns, size_t column_count, struct sql_error *err);

struct records {
    struct bytes *items; /* jsonb objects */
    size_t count;
};

void records_add(struct records *records, struct arena *arena, struct bytes record); /* does not copy the record */

/* Adds the rows that the statement returns to `out`, in the arena. After an error the statement is undone, and the
 * transaction can go on. */
bool job_session_execute(struct sql_session *session, const char *name, struct records input, struct arena *arena,
                         struct records *out, struct sql_error *err);

#endif
