/* oversight.h - what the cluster's administrator sees of all projects: sessions, statements, locks and replication slots.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   PostgreSQL's views keep showing one project, because their oids and roles mean something only there. The functions
 *            cairn.all_sessions() and its like name the project in each row. Process ids differ between the projects of a node, so
 *            pg_terminate_backend needs no more than an id.
 * Rights:    the SQL functions check them. The callers of the other functions have done so.
 * Threading: a fiber of the default project, except for oversight_respond. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_OVERSIGHT_H
#define CAIRN_SQL_SESSION_ACTIVITY_OVERSIGHT_H

#include "base/project_id.h"
#include "data/backends.h"
#include "sql/session/activity/answers.h"

struct sql_engine;

/* ---- oversight.c: asks all projects of all shards one question ---- */

struct project_answer {
    uint32_t id;
    char name[PROJECT_NAME_MAX + 1]; /* "default" for that one */
    struct buf rows;                 /* of all its shards */
};

struct project_answers {
    struct project_answer *of; /* the default project, and then the open ones by id */
    size_t count;
};

void project_answers_init(struct project_answers *answers, struct data *data); /* without rows */
void project_answers_deinit(struct project_answers *answers);
struct project_answer *project_answers_find(const struct project_answers *answers, uint32_t id); /* or NULL */
/* Adds the rows. It warns the client of nodes and projects that it leaves out. */
bool oversight_ask(struct sql_txn *txn, enum question kind, uint32_t argument, struct project_answers *answers,
                   struct sql_error *err);
void oversight_respond(struct sql_engine *engine, struct bytes question, struct buf *answer); /* ASK_ALL_PROJECTS */

/* 42501 for all but the cluster's administrators. */
bool oversight_check(struct sql_txn *txn, const char *function, struct sql_error *err);
void oversight_audit(struct sql_txn *txn, enum status outcome, const char *event, const char *project,
                     const char *field, const char *value);

/* For a session of the default project that has found no such process id there. Elsewhere these two do nothing. */
bool oversight_signal(struct sql_txn *txn, uint32_t process_id, bool terminate, enum signal_outcome *out,
                      struct sql_error *err);
bool oversight_has_session(struct sql_txn *txn, uint32_t process_id, bool *out, struct sql_error *err);

/* ---- oversight_locks.c ---- */

struct lock_visitor {
    /* `process_id` is 0 if the lock is no client's. Neither function may block. */
    void (*lock)(void *ctx, const char *project, const struct data_lock_info *lock, uint32_t process_id);
    void (*failure)(void *ctx, const char *project, const struct error *err); /* some of its locks are missing */
    void *ctx;
};

/* The locks of one project, whose servers it opens on this shard if the project has tables. */
void oversight_visit_locks(struct data *data, const struct project_answer *project, uint64_t timeout_ns,
                           const struct lock_visitor *visitor);

#endif
