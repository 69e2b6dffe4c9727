/* run.c - one run of a scheduled job: takes its lock, records its start, runs the command, and records its end.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "data/clock.h"
#include "data/record/events.h"
#include "data/shares.h"
#include "data/sweeper.h"
#include "data/txn/advisory.h"
#include "job/schedule/schedule_internal.h"
#include "sql/session/activity/recorded_run.h"
#include "sql/session/locks/guard_lock.h"

#define LOCK_LOST "its node was lost, or cut off from the others. What it had committed by then stays"
#define RETRY_NS  (500 * NS_PER_MS)

enum { ENDING_ATTEMPTS = 60, KEPT_COMMAND_CHARACTERS = 4096 };
enum { JOB_LOCK = 2 }; /* in the place where the key of a client's advisory lock has 0 or 1 */

struct execution {
    struct scheduled_run *run;
    struct data *data;
    struct sql_session *tables;
    struct data_session *lock;
    struct arena arena;
    int64_t id;
    bool has_failed;
    const char *name, *database, *user, *command;
};

void scheduled_run_interrupt(struct scheduled_run *run, const char *why)
{
    if (run->interruption == NULL) run->interruption = why;
    if (run->session != NULL) sql_session_abandon(run->session);
}

/* ---- the command's front end, which keeps only the last tag ---- */

static void on_complete(void *ctx, const char *tag)
{
    struct scheduled_run *run = ctx;
    bool has_rows = tag != NULL && strncmp(tag, "SELECT ", strlen("SELECT ")) == 0;
    if (has_rows)
        snprintf(run->tag, sizeof run->tag, "%s row%s", tag + strlen("SELECT "),
                 strcmp(tag, "SELECT 1") != 0 ? "s" : "");
    else snprintf(run->tag, sizeof run->tag, "%s", tag != NULL ? tag : "");
}

static void on_description(void *ctx, const struct sql_result_shape *shape) {}
static bool on_row(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err)
{
    return true;
}
static void on_notice(void *ctx, const char *severity, const struct sql_error *notice) {}
static void on_copy_begin(void *ctx, bool from_client, bool binary, size_t column_count) {}
static void on_copy_end(void *ctx) {}
static bool on_copy_write(void *ctx, struct bytes data, struct sql_error *err)
{
    return sql_fail(err, "0A000", "a job has no client, so it can't COPY with STDIN or STDOUT");
}
static bool on_copy_read(void *ctx, struct bytes *out, struct sql_error *err)
{
    return on_copy_write(ctx, (struct bytes){0}, err);
}
static void on_terminate(void *run, const struct sql_error *cause)
{
    scheduled_run_interrupt(run, "its session was terminated");
}
static void on_lock_lost(void *run) { scheduled_run_interrupt(run, LOCK_LOST); }

static const struct sql_frontend frontend = {.describe = on_description,
                                             .row = on_row,
                                             .complete = on_complete,
                                             .notice = on_notice,
                                             .copy_begin = on_copy_begin,
                                             .copy_read = on_copy_read,
                                             .copy_write = on_copy_write,
                                             .copy_end = on_copy_end,
                                             .terminate = on_terminate};

/* ---- the records ---- */

static bool take_lock(struct execution *e, bool *out_is_taken, struct sql_error *err)
{
    struct sql_txn *txn = sql_session_txn(e->tables);
    uint8_t key[13];
    put_be32(key, PREFIX_ADVISORY);
    key[4] = JOB_LOCK;
    put_be64(key + 5, (uint64_t)e->run->job);
    e->lock = data_session_open(e->data, PRINCIPAL_NODE);
    txn_begin(e->lock, (struct txn_options){0});
    *out_is_taken = true;
    if (MUTATION("scheduled_run_has_no_lock")) return true;
    txn_watch_locks(e->lock, on_lock_lost, e->run);
    enum status st = data_lock_advisory(e->lock, txn->database->table, bytes_of(key, sizeof key), DATA_EXCLUSIVE,
                                        DATA_NOWAIT, &txn->data_error);
    *out_is_taken = st == ST_OK;
    return st == ST_LOCKED || sql_txn_ok(txn, st, err);
}

static bool query(struct execution *e, const char *text, struct records *out, struct sql_error *err)
{
    return tables_query(e->tables, text, &e->arena, out, err);
}

static bool end_transaction(struct execution *e, bool ok, struct sql_error *err)
{
    ok = ok && job_session_commit(e->tables, err);
    job_session_abort(e->tables);
    sql_session_ready(e->tables);
    return ok;
}

/* The run's own word replaces what another node has assumed meanwhile. */
static bool record_end(struct execution *e, int64_t id, bool has_succeeded, const char *message, struct sql_error *err)
{
    struct arena *arena = &e->arena;
    int64_t job = e->run->job;
    const char *state = arena_printf(arena,
                                     "UPDATE cron.job_state SET runid = NULL, ended_ms = %" PRIu64
                                     " WHERE jobid = %" PRId64 " AND runid = %" PRId64,
                                     data_wall_ms(e->data), job, id);
    const char *details = arena_printf(
        arena,
        "UPDATE cron.job_run_details SET status = '%s', return_message = %s, end_time = clock_timestamp() WHERE runid = %" PRId64
        "%s",
        has_succeeded ? "succeeded" : "failed", tables_literal(message, arena), id,
        id != e->id ? " AND status = 'running'" : "");
    const char *history = arena_printf(arena,
                                       "DELETE FROM cron.job_run_details WHERE jobid = %" PRId64
                                       " AND runid <= (SELECT runid FROM cron.job_run_details WHERE jobid = %" PRId64
                                       " ORDER BY runid DESC OFFSET %d LIMIT 1)",
                                       job, job, RUNS_KEPT);
    return end_transaction(e,
                           job_session_begin(e->tables, err) && query(e, state, NULL, err) &&
                               query(e, details, NULL, err) && query(e, history, NULL, err),
                           err);
}

/* Leaves e->id 0 if another node has started this run, or the job has changed. */
static bool record_start(struct execution *e, struct sql_error *err)
{
    struct scheduled_run *run = e->run;
    struct arena *arena = &e->arena;
    struct records claimed = {0};
    const char *claim = arena_printf(
        arena,
        "UPDATE cron.job_state s SET due_ms = %" PRId64 ", runid = nextval('cron.runid_seq') FROM cron.job j "
        "WHERE s.jobid = %" PRId64 " AND s.due_ms = %" PRId64
        " AND s.runid IS NULL AND j.jobid = s.jobid AND j.active AND j.schedule = s.schedule "
        "AND " LAUNCHES_JOBS
        " RETURNING s.runid, concat_ws(' ', 'schedule', j.jobid, j.jobname) AS name, j.database, j.username, j.command",
        MUTATION("scheduled_run_counts_when_it_ends") ? run->last_due_ms : run->due_ms, run->job, run->last_due_ms);
    bool ok = job_session_begin(e->tables, err) && query(e, claim, &claimed, err);
    if (!ok || claimed.count == 0) return end_transaction(e, ok, err);
    int64_t id = tables_number(claimed.items[0], "runid");
    e->name = tables_text(claimed.items[0], "name", arena);
    e->database = tables_text(claimed.items[0], "database", arena);
    e->user = tables_text(claimed.items[0], "username", arena);
    e->command = tables_text(claimed.items[0], "command", arena);
    const char *details = arena_printf(
        arena,
        "INSERT INTO cron.job_run_details (jobid, runid, job_pid, database, username, command, status, start_time) "
        "VALUES (%" PRId64 ", %" PRId64 ", %" PRId32 ", %s, %s, left(%s, %d), 'running', clock_timestamp())",
        run->job, id, (int32_t)sql_session_cancel_key(run->session).process_id, tables_literal(e->database, arena),
        tables_literal(e->user, arena), tables_literal(e->command, arena), KEPT_COMMAND_CHARACTERS);
    if (!end_transaction(e, query(e, details, NULL, err), err)) return false;
    e->id = id;
    return true;
}

/* ---- the run ---- */

static bool run_command(struct execution *e, struct sql_error *err)
{
    struct sql_session *session = e->run->session;
    if (!owner_start_session(session, e->user, e->database, e->run->database, err)) return false;
    sql_session_guard(session, e->lock, e->run->job);
    bool ok = sql_session_query(session, bytes_str(e->command), err);
    if (!ok) sql_session_fail(session);
    ok = ok && (sql_session_ready(session) == 'I' ||
                sql_fail(err, "25000", "the command has left a transaction open, which was rolled back"));
    sql_session_end(session);
    return ok;
}

/* A message may have been cut within a character. */
static const char *message_of(struct execution *e, const struct sql_error *err)
{
    if (e->run->interruption != NULL) return arena_printf(&e->arena, "job canceled: %s", e->run->interruption);
    char *text = arena_strdup(&e->arena, arena_printf(&e->arena, "ERROR:  %s%s%s", err->message,
                                                      err->detail[0] != 0 ? "\nDETAIL:  " : "", err->detail));
    bool is_valid = sql_check_utf8(bytes_str(text), &(struct sql_error){0});
    for (char *c = text; !is_valid && *c != 0; c++)
        if ((*c & 0x80) != 0) *c = '?';
    return text;
}

static bool run_and_record(struct execution *e, struct sql_error *err)
{
    struct scheduled_run *run = e->run;
    bool has_succeeded = run_command(e, err);
    const char *message = has_succeeded ? run->tag : message_of(e, err);
    e->has_failed = !has_succeeded;
    if (e->has_failed)
        record_failed_job(data_project(e->data), e->user, e->database, e->name, err->sqlstate,
                          run->interruption != NULL ? run->interruption : recorded_reason(err));
    sql_session_free(run->session);
    run->session = NULL;
    share_leave_job(e->data); /* no limit may keep the end from being recorded */
    if (MUTATION("scheduled_run_counts_when_it_ends") && job_session_begin(e->tables, err))
        (void)end_transaction(
            e,
            query(e,
                  arena_printf(&e->arena, "UPDATE cron.job_state SET due_ms = %" PRId64 " WHERE jobid = %" PRId64,
                               run->due_ms, run->job),
                  NULL, err),
            err);
    for (int attempt = 1; !record_end(e, e->id, has_succeeded, message, err); attempt++)
        if (attempt == ENDING_ATTEMPTS || !standing_error_comes_of_the_cluster(err) ||
            data_sleep(sql_session_txn(e->tables)->side, RETRY_NS, &(struct error){0}) != ST_OK)
            return false;
    return true;
}

static bool execute(struct execution *e, struct sql_error *err)
{
    struct scheduled_run *run = e->run;
    bool has_lock = false;
    if (!tables_connect(run->engine, run->database, &e->tables, err) || !take_lock(e, &has_lock, err)) return false;
    if (has_lock && run->open_run != 0 && !record_end(e, run->open_run, false, "job canceled: " LOCK_LOST, err))
        return false;
    if (!has_lock || !run->is_due || run->interruption != NULL || !sweeper_may_run(e->data)) return true;
    run->session = sql_session_new(run->engine, &frontend, run);
    return record_start(e, err) && (e->id == 0 || run_and_record(e, err));
}

void scheduled_run_main(void *ctx)
{
    struct scheduled_run *run = ctx;
    struct execution e = {run, run->engine->options.data};
    struct sql_error err = {0};
    share_enter_job(e.data);
    bool ok = execute(&e, &err);
    share_leave_job(e.data);
    sql_session_free(run->session);
    run->session = NULL;
    data_session_close(e.lock);
    sql_session_free(e.tables);
    arena_deinit(&e.arena);
    struct planner *planner = run->planner;
    if (planner != NULL) {
        link_remove(&run->link);
        planner->run_count--;
        planner->has_news = planner->has_news || planner->waits_for_runs || !ok || e.id == 0 ||
                            e.has_failed != run->follows_failure;
        if (!ok && !standing_error_comes_of_the_cluster(&err)) planner->failure = err;
    }
    mem_free(run);
}
