/* progress.c - writes and reads the counters that say how far a standing job has come.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/standing/progress.h"

#include "job/standing/standing.h"

#define LAG            "lag_ms"
#define COMPLETE_UNTIL "complete_until_ms"
#define PAUSE          "pause_ms"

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

struct progress_listing {
    void (*each)(void *ctx, const struct job *job, struct standing_progress progress);
    void *ctx;
};

static enum status list_task(struct job_store *s, void *ctx, const struct data_row *row)
{
    const struct progress_listing *listing = ctx;
    struct standing_task task;
    struct job job;
    if (!standing_task_decode(row->value, &task)) return job_row_corrupt(s);
    if (task.kind == JOB_SUBSCRIPTION) return ST_OK;
    enum status st = job_get(s, task.job, DATA_NO_LOCK, &job);
    if (st != ST_OK || job.state != JOB_RUNNING) return st == ST_NOT_FOUND ? ST_OK : st;
    /* A node of an earlier release stores only the lag, when it renews its lease. */
    uint64_t lag_ms = counter_or(&job.counters, LAG, UINT64_MAX);
    uint64_t estimate_ms = lag_ms < task.ready_ms ? task.ready_ms - lag_ms : job.submitted_ms;
    uint64_t complete_ms = counter_or(&job.counters, COMPLETE_UNTIL, estimate_ms);
    /* A job that rests would have given up its long lease if there had been input. */
    uint64_t now_ms = env_wall_ms(env_loop_env(data_loop(data_of(s->client.session))));
    if (standing_lease_is_long(&task, now_ms) && counter_or(&job.counters, PAUSE, 0) == 0) complete_ms = now_ms;
    listing->each(listing->ctx, &job,
                  (struct standing_progress){complete_ms != 0 ? complete_ms : job.submitted_ms,
                                             counter_or(&job.counters, PAUSE, 0)});
    return ST_OK;
}

enum status standing_progress_each(struct data_session *session,
                                   void (*each)(void *ctx, const struct job *job, struct standing_progress progress),
                                   void *ctx)
{
    struct job_store store = {.client.session = session};
    if (data_internal_table_find(data_of(session), JOB_TABLE, &store.table) != ST_OK) return ST_OK;
    return job_row_scan(&store, job_key_of_kind(JOB_ROW_STANDING), list_task, &(struct progress_listing){each, ctx});
}
