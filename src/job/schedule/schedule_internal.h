/* schedule_internal.h - what the planner and its runs share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: false, with the error in err. */
#ifndef CAIRN_JOB_SCHEDULE_SCHEDULE_INTERNAL_H
#define CAIRN_JOB_SCHEDULE_SCHEDULE_INTERNAL_H

#include "job/standing/standing.h"
#include "sql/catalog/txn/txn.h"

enum { RUNS_KEPT = 1000 }; /* in the history: of each job, and of all removed jobs together */

/* In SQL: whether the setting cron.launch_active_jobs is on. A value that is no boolean is an error, and so starts nothing. */
#define LAUNCHES_JOBS "coalesce(nullif(current_setting('cron.launch_active_jobs', true), ''), 'on')::boolean"

struct planner {
    struct sql_session *session; /* during a step. A new one has the database's present settings */
    struct time_zone zone;
    struct list runs; /* struct scheduled_run */
    size_t run_count;
    bool waits_for_runs;         /* something is due that can start only when a run has ended */
    bool has_planned;            /* at least once */
    bool has_news;               /* a run has ended, and the tables must be read again */
    struct sql_error failure;    /* of a run that could not be recorded; empty if there is none */
    int64_t failed_job;          /* the first whose last run has failed; or 0 */
    struct sql_error failed_run; /* says so */
};

struct scheduled_run {
    struct planner *planner; /* NULL once that has ended */
    struct link link;
    struct sql_engine *engine;
    char database[NAME_BYTES_MAX + 1]; /* that has the tables */
    int64_t job;
    int64_t open_run;     /* an earlier run whose end is not recorded; 0: none */
    bool is_due;          /* otherwise it only closes the open run */
    bool follows_failure; /* the job's last run has failed */
    int64_t last_due_ms, due_ms;

    struct sql_session *session; /* of the command; or NULL */
    const char *interruption;    /* why it was ended; or NULL */
    char tag[COMMAND_TAG_BYTES]; /* of the command's last statement */
};

/* ---- run.c ---- */

void scheduled_run_main(void *ctx);                                       /* a fiber for the run, which it frees */
void scheduled_run_interrupt(struct scheduled_run *run, const char *why); /* `why` must be a literal */

/* ---- copies.c ---- */

/* In the planner's transaction, before it takes up new jobs. A first look is at all jobs. */
bool copies_detach(struct sql_session *session, bool is_first_look, struct arena *arena, struct sql_error *err);

/* ---- owner.c ---- */

/* Starts the session for the user of a job whose row lies in the database `home`. */
bool owner_start_session(struct sql_session *session, const char *user, const char *database, const char *home,
                         struct sql_error *err);

/* ---- tables.c: the node's own statements ---- */

bool tables_connect(struct sql_engine *engine, const char *database, struct sql_session **out,
                    struct sql_error *err); /* free *out in any case */
/* In an open transaction. The rows lie in the arena, and `out` may be NULL. */
bool tables_query(struct sql_session *session, const char *text, struct arena *arena, struct records *out,
                  struct sql_error *err);
int64_t tables_number(struct bytes row, const char *column);                        /* 0 for NULL */
const char *tables_text(struct bytes row, const char *column, struct arena *arena); /* "" for NULL */
const char *tables_literal(const char *text, struct arena *arena);

#endif
