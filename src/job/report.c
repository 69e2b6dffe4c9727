/* report.c - jobs, running tasks and attempts as JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/report.h"

#include "base/json.h"
#include "job/standing/progress.h"
#include "job/standing/standing.h"
#include "job/topology/topology.h"

static void put_summary(struct json *j, const struct job *job)
{
    json_put_u64(j, "id", job->id);
    json_put_text(j, "type", job_kind_name(job->kind));
    json_put_text(j, "state", job_shown_state(job));
    if (job->state == JOB_RUNNING && job_is_standing(job)) json_put_bool(j, "failing", job->error[0] != 0);
    json_put_u64(j, "submitted_ms", job->submitted_ms);
    if (job->state != JOB_RUNNING) json_put_u64(j, "ended_ms", job->ended_ms);
    json_put_text(j, "input", job->spec.input);
    json_put_text(j, "output", job->spec.output);
    json_begin_array(j, "stages");
    for (enum job_stage stage = STAGE_MAP; stage < STAGE_COUNT; stage++) {
        if (job->stages[stage].tasks == 0) continue;
        json_begin_object(j, NULL);
        json_put_text(j, "name", job_stage_name(stage));
        json_put_u64(j, "tasks", job->stages[stage].tasks);
        json_put_u64(j, "done", job->stages[stage].done);
        json_end_object(j);
    }
    json_end_array(j);
}

static enum status put_listed_job(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct job job;
    if (!job_decode(row->value, &job)) return job_row_corrupt(s);
    json_begin_object(ctx, NULL);
    put_summary(ctx, &job);
    enum status st = job.kind == JOB_TOPOLOGY ? topology_put_graph(s, job.id, ctx) : ST_OK;
    json_end_object(ctx);
    return st;
}

static void put_attempt_id(struct json *j, struct task_id task, uint64_t attempt, uint64_t node)
{
    json_put_text(j, "stage", job_stage_name(task.stage));
    json_put_u64(j, "task", task.index);
    json_put_u64(j, "attempt", attempt);
    json_put_u64(j, "node", node);
}

static enum status put_running_task(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct task task;
    if (!task_decode(row->value, &task)) return job_row_corrupt(s);
    if (task.slow_node != 0) {
        json_begin_object(ctx, NULL);
        put_attempt_id(ctx, task.id, task.slow_attempt, task.slow_node);
        json_end_object(ctx);
    }
    if (task.node == 0) return ST_OK;
    json_begin_object(ctx, NULL);
    put_attempt_id(ctx, task.id, task.attempt, task.node);
    json_end_object(ctx);
    return ST_OK;
}

static enum status put_attempt(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct attempt attempt;
    if (!attempt_decode(row->value, &attempt)) return job_row_corrupt(s);
    json_begin_object(ctx, NULL);
    put_attempt_id(ctx, attempt.task, attempt.number, attempt.node);
    json_put_text(ctx, "outcome", attempt_outcome_name(attempt.outcome));
    json_put_text(ctx, "error", attempt.error);
    json_put_text(ctx, "stderr", attempt.error_output);
    json_end_object(ctx);
    return ST_OK;
}

/* The log of a standing job has no stages and tasks. */
static enum status put_log_entry(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct attempt entry;
    if (!attempt_decode(row->value, &entry)) return job_row_corrupt(s);
    json_begin_object(ctx, NULL);
    json_put_u64(ctx, "attempt", entry.number);
    json_put_u64(ctx, "node", entry.node);
    json_put_text(ctx, "outcome", attempt_outcome_name(entry.outcome));
    json_put_text(ctx, "error", entry.error);
    json_put_text(ctx, "stderr", entry.error_output);
    json_end_object(ctx);
    return ST_OK;
}

static enum status put_holder_and_lag(struct job_store *s, const struct job *job, struct json *j)
{
    struct standing_task task;
    enum status st = standing_task_get(s, job->id, DATA_NO_LOCK, &task);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    uint64_t now_ms = blob_wall_ms(&s->client);
    if (task.node != 0) json_put_u64(j, "node", task.node);
    if (standing_has_progress(&task))
        json_put_u64(j, "lag_ms", now_ms - MIN(now_ms, standing_progress_of(&task, job, now_ms).complete_until_ms));
    return ST_OK;
}

static void put_details(struct json *j, const struct job *job)
{
    json_put_text(j, job->kind == JOB_SQL ? "sql" : "mapper", job->spec.mapper);
    json_put_text(j, "combiner", job->spec.combiner);
    json_put_text(j, "reducer", job->spec.reducer);
    json_put_text(j, "error", job->error);
    json_put_text(j, "stderr", job->error_output);
    json_begin_array(j, "counters");
    for (size_t i = 0; i < job->counters.count; i++) {
        json_begin_object(j, NULL);
        json_put_text(j, "name", job->counters.items[i].name);
        json_put_i64(j, "value", job->counters.items[i].value);
        json_end_object(j);
    }
    json_end_array(j);
}

struct report {
    struct job_store *store;
    enum job_report kind;
    uint64_t id;
    struct buf *out;
};

static enum status report_body(struct data_session *session, void *ctx, struct error *err)
{
    const struct report *report = ctx;
    struct job_store *s = report->store;
    struct json j = {report->out};
    struct job job;
    enum status st = report->kind == REPORT_ALL_JOBS ? ST_OK : job_get(s, report->id, DATA_NO_LOCK, &job);
    if (st != ST_OK) return st;
    buf_clear(report->out);
    json_begin_object(&j, NULL);
    if (report->kind == REPORT_ALL_JOBS) {
        json_begin_array(&j, "jobs");
        st = job_row_scan(s, job_key_of_kind(JOB_ROW_JOB), put_listed_job, &j);
    } else if (report->kind == REPORT_ATTEMPTS) {
        json_begin_array(&j, "attempts");
        st = job_row_scan(s, job_key_of_job(JOB_ROW_ATTEMPT, job.id),
                          job_is_standing(&job) ? put_log_entry : put_attempt, &j);
    } else {
        put_summary(&j, &job);
        if (job.kind == JOB_TOPOLOGY && (st = topology_put_graph(s, job.id, &j)) != ST_OK) return st;
        put_details(&j, &job);
        if (job.state == JOB_RUNNING && job_is_standing(&job)) st = put_holder_and_lag(s, &job, &j);
        json_begin_array(&j, "running");
        if (st == ST_OK)
            st = job_row_scan(s, job_key_of_job(task_row_of(job_last_stage(&job)), job.id), put_running_task, &j);
    }
    json_end_array(&j);
    json_end_object(&j);
    return st;
}

enum status job_report(struct job_store *s, enum job_report kind, uint64_t id, struct buf *out)
{
    return txn_run(s->client.session, TXN_READ_COMMITTED, report_body, &(struct report){s, kind, id, out},
                   &s->client.err);
}
