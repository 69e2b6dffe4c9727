/* progress.c - writes and reads the counters that say how far a standing job has come.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/standing/progress.h"

#include "base/buf_array.h"
#include "data/changes/wakeup.h"
#include "job/polling.h"
#include "job/standing/standing.h"

#define LAG            "lag_ms"
#define COMPLETE_UNTIL "complete_until_ms"
#define PAUSE          "pause_ms"

enum { JOBS_AT_ONCE = 64 };

void standing_progress_count(struct job_counters *counters, struct standing_progress progress, uint64_t now_ms)
{
    job_count(counters, LAG, (int64_t)(now_ms - MIN(now_ms, progress.complete_until_ms)));
    job_count(counters, COMPLETE_UNTIL, (int64_t)progress.complete_until_ms);
    if (progress.pause_ms != 0) job_count(counters, PAUSE, (int64_t)progress.pause_ms);
}

static uint64_t counter_or(const struct job_counters *counters, const char *name, uint64_t fallback)
{
    for (size_t i = 0; i < counters->count; i++)
        if (strcmp(counters->items[i].name, name) == 0) return (uint64_t)counters->items[i].value;
    return fallback;
}

int64_t standing_counter(const struct job_counters *counters, const char *name)
{
    return (int64_t)counter_or(counters, name, 0);
}

void standing_progress_excuse_rest(struct job_counters *counters, uint64_t until_ms)
{
    uint64_t excused_until_ms = counter_or(counters, COMPLETE_UNTIL, until_ms) + counter_or(counters, PAUSE, 0);
    if (until_ms > excused_until_ms) job_count(counters, PAUSE, (int64_t)(until_ms - excused_until_ms));
}

bool standing_has_progress(const struct standing_task *task)
{
    return task->kind == JOB_VIEW || task->kind == JOB_TOPOLOGY;
}

/* A job that rests would have given up its long lease if there had been input. */
static bool is_resting(const struct standing_task *task, const struct job *job, uint64_t now_ms)
{
    return standing_lease_is_long(task, now_ms) && counter_or(&job->counters, PAUSE, 0) == 0;
}

struct standing_progress standing_progress_of(const struct standing_task *task, const struct job *job, uint64_t now_ms)
{
    /* A row that an earlier release has stored may have only the lag. */
    uint64_t lag_ms = counter_or(&job->counters, LAG, UINT64_MAX), pause_ms = counter_or(&job->counters, PAUSE, 0);
    uint64_t estimate_ms = lag_ms < task->ready_ms ? task->ready_ms - lag_ms : job->submitted_ms;
    uint64_t complete_ms = is_resting(task, job, now_ms) ? now_ms
                                                         : counter_or(&job->counters, COMPLETE_UNTIL, estimate_ms);
    if (complete_ms == 0) complete_ms = job->submitted_ms;
    return (struct standing_progress){
        complete_ms, task->is_paused ? now_ms - MIN(now_ms, complete_ms) + STANDING_LEASE_MS : pause_ms};
}

struct progress_listing {
    struct wakeup *wakeup;
    void (*each)(void *ctx, const struct job *job, struct standing_progress progress);
    void *ctx;
    struct buf tasks; /* struct standing_task */
    uint64_t version_sum;
};

static enum status keep_task(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct progress_listing *listing = ctx;
    struct standing_task task;
    if (!standing_task_decode(row->value, &task)) return job_row_corrupt(s);
    listing->version_sum += row->version;
    if (standing_has_progress(&task)) buf_put(&listing->tasks, &task, sizeof task);
    return ST_OK;
}

static void list_job(const struct progress_listing *listing, const struct standing_task *task, const struct job *job,
                     uint64_t now_ms)
{
    if (is_resting(task, job, now_ms)) wakeup_within(listing->wakeup, (task->ready_ms - now_ms) * NS_PER_MS);
    else wakeup_poll(listing->wakeup);
    listing->each(listing->ctx, job, standing_progress_of(task, job, now_ms));
}

static enum status list_jobs(struct job_store *s, const struct progress_listing *listing,
                             const struct standing_task *tasks, size_t count)
{
    struct job_key names[JOBS_AT_ONCE];
    struct bytes keys[JOBS_AT_ONCE];
    struct data_value rows[JOBS_AT_ONCE];
    struct job job;
    ASSERT(count != 0 && count <= JOBS_AT_ONCE);
    for (size_t i = 0; i < count; i++) {
        names[i] = job_key_of_job(JOB_ROW_JOB, tasks[i].job);
        keys[i] = bytes_of(names[i].bytes, names[i].length);
    }
    enum status st = data_get(s->client.session, s->table, keys, count, DATA_NO_LOCK, DATA_LATEST, rows,
                              &s->client.err);
    uint64_t now_ms = env_wall_ms(env_loop_env(data_loop(data_of(s->client.session))));
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        if (!rows[i].found) continue;
        if (!job_decode(rows[i].value, &job)) return job_row_corrupt(s);
        if (job.state == JOB_RUNNING) list_job(listing, &tasks[i], &job, now_ms);
    }
    return st;
}

enum status standing_progress_each(struct data_session *session, struct wakeup *wakeup,
                                   void (*each)(void *ctx, const struct job *job, struct standing_progress progress),
                                   void *ctx)
{
    struct job_store store = {.client.session = session};
    struct progress_listing listing = {wakeup, each, ctx};
    wakeup_reset(wakeup, 0);
    if (data_internal_table_find(data_of(session), JOB_TABLE, &store.table) != ST_OK) return ST_OK;
    enum status st = job_row_scan(&store, job_key_of_kind(JOB_ROW_STANDING), keep_task, &listing);
    size_t count = BUF_COUNT(listing.tasks, struct standing_task);
    for (size_t first = 0; st == ST_OK && first < count; first += JOBS_AT_ONCE)
        st = list_jobs(&store, &listing, BUF_ITEMS(listing.tasks, struct standing_task) + first,
                       MIN(count - first, (size_t)JOBS_AT_ONCE));
    buf_deinit(&listing.tasks);
    job_polling_await(wakeup, store.table, JOB_ROW_STANDING, listing.version_sum);
    if (st == ST_OK && wakeup_may_rest(wakeup)) wakeup_begin(wakeup);
    return st;
}
