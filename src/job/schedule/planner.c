/* planner.c - the standing job of a database's schedules: finds what is due, starts it, and rests until the next time.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "data/changes/wakeup.h"
#include "data/clock.h"
#include "data/sweeper.h"
#include "job/schedule/schedule_internal.h"
#include "job/schedule/schedules.h"
#include "sql/catalog/extensions/cron_extension.h"
#include "sql/continuous/rest.h"
#include "sql/schedule/cron.h"
#include "sql/schedule/job_functions.h"

#define SPACING_NS   (100 * NS_PER_MS) /* between two readings that changes of cron.job cause */
#define HELD_LOOK_NS (2 * NS_PER_S)    /* nobody tells the job that cron.launch_active_jobs is on again */

enum { RUNNING_MAX = 32, LATE_MS_MAX = 5 * 60 * 1000, HOUR_MS = 3600 * 1000 };
#define TIME_MS_MAX (INT64_C(1) << 46) /* in the year 4199 */

/* ---- the standing job ---- */

static struct job_key bell_of(uint64_t job) { return job_key_of_job(JOB_ROW_STATE, job); }

struct search {
    uint32_t database;
    uint64_t newest; /* 0: none was found */
};

static enum status consider_task(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct search *search = ctx;
    struct standing_task task;
    if (!standing_task_decode(row->value, &task)) return job_row_corrupt(s);
    if (task.kind == JOB_SCHEDULES && task.oid == search->database) search->newest = task.job;
    return ST_OK;
}

/* If a database has several, all but the newest end by themselves. */
static enum status find_newest_job(struct job_store *s, const struct sql_txn *txn, uint64_t *out)
{
    struct search search = {txn->database->oid};
    enum status st = job_row_scan(s, job_key_of_kind(JOB_ROW_STANDING), consider_task, &search);
    *out = search.newest;
    return st;
}

static bool store_ok(struct sql_txn *txn, const struct job_store *s, enum status st, struct sql_error *err)
{
    if (st != ST_OK) txn->data_error = s->client.err;
    return sql_txn_ok(txn, st, err);
}

/* A new extension always gets a new job, as that of a dropped one may be about to end. */
bool schedules_start(struct sql_txn *txn, struct sql_error *err)
{
    struct job_store s = {.client.session = txn->data};
    struct standing_task task = {.kind = JOB_SCHEDULES, .oid = txn->database->oid};
    struct job job = {.state = JOB_CANCELLED};
    uint64_t id = 0;
    snprintf(task.database, sizeof task.database, "%s", sql_txn_database(txn));
    enum status st = job_store_attach(&s);
    if (st == ST_OK && txn->creating_extension == 0) st = find_newest_job(&s, txn, &id);
    if (st == ST_OK && id != 0) st = job_get(&s, id, DATA_NO_LOCK, &job);
    if (st == ST_OK && job.state == JOB_RUNNING && strcmp(job.spec.output, task.database) == 0)
        st = job_row_put(&s, bell_of(id), BYTES_LIT("1"));
    else if (st == ST_OK) st = standing_job_add(&s, &task, (struct principal){0}, "cron.job", task.database);
    buf_deinit(&s.value);
    return store_ok(txn, &s, st, err);
}

/* ---- what is due ---- */

/* A run that could not start in time is left out, unless it has waited for the one before it. */
static int64_t next_due_ms(const struct cron *cron, int64_t last_due_ms, int64_t ended_ms, int64_t now_ms)
{
    int64_t next_ms = cron_next_ms(cron, last_due_ms), oldest_ms = now_ms - LATE_MS_MAX;
    return MAX(next_ms, ended_ms) >= oldest_ms ? next_ms : cron_next_ms(cron, oldest_ms);
}

/* One run stands for all times that have passed. An interval does not drift by the delay of each start. */
static int64_t recorded_due_ms(const struct cron *cron, int64_t due_ms, int64_t now_ms)
{
    return cron_next_ms(cron, due_ms) > now_ms ? due_ms : now_ms;
}

static void wake_at(struct wakeup *wakeup, int64_t time_ms, int64_t now_ms)
{
    wakeup_within(wakeup, (uint64_t)MIN(time_ms - now_ms, (int64_t)HOUR_MS) * NS_PER_MS + NS_PER_MS);
}

static struct scheduled_run *find_run(const struct planner *planner, int64_t job)
{
    for (struct link *link = list_first(&planner->runs); link != NULL; link = list_next(&planner->runs, link))
        if (CONTAINER_OF(link, struct scheduled_run, link)->job == job)
            return CONTAINER_OF(link, struct scheduled_run, link);
    return NULL;
}

static void start_run(struct planner *planner, const struct standing_run *standing, struct scheduled_run wanted)
{
    struct scheduled_run *run = mem_copy(&wanted, sizeof wanted);
    run->planner = planner;
    run->engine = standing->options->engine;
    memcpy(run->database, standing->task.database, sizeof run->database);
    list_push_back(&planner->runs, &run->link);
    planner->run_count++;
    data_spawn(standing->options->data, scheduled_run_main, run);
}

static int64_t time_of(struct bytes row, const char *column)
{
    return MIN(MAX(tables_number(row, column), 0), TIME_MS_MAX);
}

/* The order of the rows changes with each run, so the job that is named does not depend on it. */
static void note_failed_run(struct planner *planner, int64_t job)
{
    if (planner->failed_job != 0 && planner->failed_job < job) return;
    planner->failed_job = job;
    sql_error_set(&planner->failed_run, "P0001", "the last run of scheduled job %" PRId64 " has failed", job);
    sql_error_hint(&planner->failed_run, "cron.job_run_details has the error.");
}

static void plan_job(struct planner *planner, const struct standing_run *standing, struct bytes row,
                     struct arena *arena)
{
    struct scheduled_run wanted = {.job = tables_number(row, "jobid"),
                                   .open_run = tables_number(row, "runid"),
                                   .follows_failure = tables_number(row, "has_failed") != 0,
                                   .last_due_ms = time_of(row, "due_ms")};
    struct scheduled_run *own = find_run(planner, wanted.job);
    int64_t now_ms = (int64_t)data_wall_ms(standing->options->data), next_ms = CRON_NEVER;
    bool is_removed = tables_number(row, "is_removed") != 0;
    struct cron cron = {0};
    if (wanted.follows_failure) note_failed_run(planner, wanted.job);
    if (tables_number(row, "is_held") != 0) wakeup_within(standing->wakeup, HELD_LOOK_NS);
    if (!is_removed && cron_parse(bytes_str(tables_text(row, "schedule", arena)), &cron, &(struct sql_error){0})) {
        cron.zone = planner->zone;
        next_ms = next_due_ms(&cron, wanted.last_due_ms, time_of(row, "ended_ms"), now_ms);
    }
    wanted.is_due = next_ms <= now_ms;
    if (wanted.is_due) wanted.due_ms = recorded_due_ms(&cron, next_ms, now_ms);
    wake_at(standing->wakeup, wanted.is_due ? cron_next_ms(&cron, wanted.due_ms) : next_ms, now_ms);
    if (own != NULL && is_removed) scheduled_run_interrupt(own, "it was unscheduled");
    if (!wanted.is_due && (own != NULL ? !is_removed : wanted.open_run == 0)) return;
    if (own != NULL || planner->run_count == RUNNING_MAX) planner->waits_for_runs = true;
    else start_run(planner, standing, wanted);
}

/* ---- the tables ---- */

#define FOLLOWED_SCHEDULE "CASE WHEN j.active AND " LAUNCHES_JOBS " THEN j.schedule END"

/* A schedule counts from the time at which it is first seen here. */
static bool read_jobs(struct planner *planner, uint64_t now_ms, struct arena *arena, struct records *out,
                      struct sql_error *err)
{
    struct records forgotten = {0};
    const char *follow = arena_printf(
        arena,
        "INSERT INTO cron.job_state AS s (jobid, schedule, due_ms) SELECT j.jobid, " FOLLOWED_SCHEDULE ", %" PRIu64 " "
        "FROM cron.job j LEFT JOIN cron.job_state k USING (jobid) WHERE k.schedule IS DISTINCT FROM " FOLLOWED_SCHEDULE
        " "
        "ON CONFLICT (jobid) DO UPDATE SET schedule = excluded.schedule, due_ms = greatest(s.due_ms, excluded.due_ms)",
        now_ms);
    const char *forget =
        "DELETE FROM cron.job_state WHERE runid IS NULL AND jobid NOT IN (SELECT jobid FROM cron.job) RETURNING jobid";
    const char *trim = arena_printf(
        arena,
        "DELETE FROM cron.job_run_details WHERE runid IN (SELECT runid FROM cron.job_run_details "
        "WHERE jobid NOT IN (SELECT jobid FROM cron.job) ORDER BY runid DESC OFFSET %d)",
        RUNS_KEPT);
    const char *list =
        "SELECT s.*, (j.jobid IS NULL)::int AS is_removed, (NOT " LAUNCHES_JOBS ")::int AS is_held, "
        "(SELECT (d.status = 'failed' AND j.active)::int FROM cron.job_run_details d WHERE d.jobid = s.jobid "
        "AND d.status <> 'running' ORDER BY d.runid DESC LIMIT 1) AS has_failed "
        "FROM cron.job_state s LEFT JOIN cron.job j USING (jobid) ORDER BY s.due_ms";
    struct sql_session *session = planner->session;
    return schedules_time_zone(sql_session_txn(session), &planner->zone, err) &&
           copies_detach(session, !planner->has_planned, arena, err) &&
           tables_query(session, follow, arena, NULL, err) && tables_query(session, forget, arena, &forgotten, err) &&
           (forgotten.count == 0 || tables_query(session, trim, arena, NULL, err)) &&
           tables_query(session, list, arena, out, err);
}

/* Sets *out_is_over if the extension is gone, or another job has taken over. */
static bool await_changes(struct planner *planner, struct standing_run *standing, bool *out_is_over,
                          struct sql_error *err)
{
    struct sql_txn *txn = sql_session_txn(planner->session);
    struct job_store s = {.client.session = txn->side, .table = standing->jobs_table};
    struct job_key bell = bell_of(standing->task.job);
    uint64_t newest = 0;
    rest_await_schema(txn, standing->wakeup);
    enum status st = wakeup_on_next_write(standing->wakeup, txn->side, s.table, bytes_of(bell.bytes, bell.length),
                                          &s.client.err);
    if (st == ST_OK) st = find_newest_job(&s, txn, &newest);
    *out_is_over = newest != standing->task.job || schema_find_extension(&txn->names, CRON_EXTENSION) == NULL;
    return store_ok(txn, &s, st, err);
}

static bool plan(struct planner *planner, struct standing_run *standing, struct standing_step *out,
                 struct sql_error *err)
{
    struct arena arena = {0};
    struct records jobs = {0};
    planner->has_news = planner->waits_for_runs = false;
    planner->failed_job = 0;
    bool ok = job_session_begin(planner->session, err) && await_changes(planner, standing, &out->finished, err) &&
              (out->finished || read_jobs(planner, data_wall_ms(standing->options->data), &arena, &jobs, err)) &&
              job_session_commit(planner->session, err);
    job_session_abort(planner->session);
    planner->has_planned |= ok;
    for (size_t i = 0; ok && i < jobs.count; i++) {
        plan_job(planner, standing, jobs.items[i], &arena);
        ok = sql_txn_poll(sql_session_txn(planner->session), err);
    }
    arena_deinit(&arena);
    return ok;
}

static const struct sql_error *fault_of(const struct planner *planner)
{
    return planner->failed_job != 0 ? &planner->failed_run : NULL;
}

static bool step_schedules(struct standing_run *standing, void **state, struct standing_step *out,
                           struct sql_error *err)
{
    struct planner *planner = *state;
    if (planner == NULL) {
        planner = *state = mem_zalloc(sizeof *planner);
        list_init(&planner->runs);
    }
    if (planner->failure.sqlstate[0] != 0) {
        *err = planner->failure;
        return false;
    }
    *out = (struct standing_step){.pause_ns = NS_PER_S, .is_quiet = true, .fault = fault_of(planner)};
    if (!sweeper_may_run(standing->options->data)) return true;
    wakeup_reset(standing->wakeup, SPACING_NS);
    wakeup_allow_rest(standing->wakeup, true);
    bool ok = tables_connect(standing->options->engine, standing->task.database, &planner->session, err) &&
              plan(planner, standing, out, err);
    sql_session_free(planner->session);
    planner->session = NULL;
    if (!ok) return false;
    out->fault = fault_of(planner);
    out->rests = wakeup_may_rest(standing->wakeup);
    if (out->rests) out->pause_ns = 0;
    return true;
}

static bool has_news(const void *planner) { return ((const struct planner *)planner)->has_news; }

/* Its runs go on. Their locks keep the next planner from starting them again. */
static void end_schedules(void *state)
{
    struct planner *planner = state;
    for (struct link *link; (link = list_pop_front(&planner->runs)) != NULL;)
        CONTAINER_OF(link, struct scheduled_run, link)->planner = NULL;
    mem_free(planner);
}

const struct standing_work schedules_work = {step_schedules, end_schedules, has_news};
