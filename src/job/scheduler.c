/* scheduler.c - the transactions of jobs and tasks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A transaction that adds or removes rows of a job locks the job's row first. That is why the scans here need no validation. */
#include "job/scheduler.h"

#include <inttypes.h>
#include <stdio.h>

#include "blob/files/tree.h"

enum {
    NEAR_WAIT_MS = 2000,  /* for so long a task is left to the nodes that store its input */
    RETRY_PAUSE_MS = 250, /* times the number of attempts so far */
    CANDIDATES_MAX = 64,  /* ready tasks that one claim looks at */
};

/* ---- starting and ending jobs ---- */

struct start {
    struct job *job;
    struct bytes tasks, files;
};

static enum status forget_job(struct job_store *s, uint64_t id)
{
    struct job job;
    enum status st = job_get(s, id, DATA_EXCLUSIVE, &job);
    if (st != ST_OK || job.state == JOB_RUNNING) return st == ST_NOT_FOUND ? ST_OK : st;
    st = job_rows_delete(s, job_key_of_job(JOB_ROW_ATTEMPT, id));
    return st == ST_OK ? job_row_delete(s, job_key_of_job(JOB_ROW_JOB, id)) : st;
}

static enum status start_body(struct job_store *s, void *ctx)
{
    const struct start *start = ctx;
    const struct job *job = start->job;
    enum status st = job->id > JOBS_KEPT ? forget_job(s, job->id - JOBS_KEPT) : ST_OK;
    for (struct reader r = reader_of(start->tasks); st == ST_OK && reader_left(&r) > 0;) {
        struct task task;
        if (!task_decode(reader_lp(&r), &task)) return job_row_corrupt(s);
        task.id.job = job->id;
        task.ready_ms = job->submitted_ms;
        st = task_put(s, &task);
    }
    if (st == ST_OK) st = job_row_put(s, job_key_of_job(JOB_ROW_FILES, job->id), start->files);
    return st == ST_OK ? job_put(s, job) : st;
}

enum status job_start(struct job_store *s, struct job *job, struct bytes tasks, struct bytes files)
{
    struct job_key key = job_key_of_job(JOB_ROW_LAST_ID, 0);
    int64_t id = 0;
    ASSERT(job->state == JOB_RUNNING && job->stages[STAGE_MAP].tasks > 0);
    enum status st = data_sequence(s->client.session, s->table, bytes_of(key.bytes, key.length), 1, &id,
                                   &s->client.err);
    if (st != ST_OK) return st;
    job->id = (uint64_t)id;
    job->submitted_ms = blob_wall_ms(&s->client);
    return job_transact(s, start_body, &(struct start){job, tasks, files});
}

static enum status release_output(struct job_store *s, void *unused, const struct data_row *row)
{
    struct task_output output;
    if (!task_output_decode(row->value, &output)) return job_row_corrupt(s);
    enum status st = content_release(&s->client, output.extents);
    return st == ST_OK ? data_delete(s->client.session, s->table, row->key, &s->client.err) : st;
}

/* Removes the tasks, which fences their attempts, and frees all output that has not been published. */
static enum status end_job(struct job_store *s, struct job *job, enum job_state state)
{
    job->state = state;
    job->ended_ms = blob_wall_ms(&s->client);
    enum status st = job_rows_delete(s, job_key_of_job(JOB_ROW_TASK, job->id));
    if (st == ST_OK) st = job_row_scan(s, job_key_of_job(JOB_ROW_OUTPUT, job->id), release_output, NULL);
    if (st == ST_OK) st = job_row_delete(s, job_key_of_job(JOB_ROW_FILES, job->id));
    return st == ST_OK ? job_put(s, job) : st;
}

static enum status cancel_body(struct job_store *s, void *ctx)
{
    const uint64_t *id = ctx;
    struct job job;
    enum status st = job_get(s, *id, DATA_UPDATE, &job);
    if (st != ST_OK || job.state == JOB_CANCELLED) return st;
    if (job.state == JOB_RUNNING) return end_job(s, &job, JOB_CANCELLED);
    return error_set(&s->client.err, ST_EXISTS, "job %" PRIu64 " has already %s", *id, job_state_name(job.state));
}

enum status job_cancel(struct job_store *s, uint64_t id) { return job_transact(s, cancel_body, &id); }

struct publication {
    struct file_name directory;
    uint64_t parts;
};

static enum status publish_file(struct job_store *s, struct file_name directory, const char *name, struct file *file)
{
    char path[JOB_PATH_BYTES + 32];
    snprintf(path, sizeof path, "%s/%s", directory.path, name);
    return tree_add_file(&s->client, (struct file_name){directory.bucket, path}, file);
}

/* The file takes the blob over from the row. */
static enum status publish_part(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct publication *p = ctx;
    struct task_output output;
    char name[32];
    if (!task_output_decode(row->value, &output)) return job_row_corrupt(s);
    struct file file = {.size = output.size, .extents = output.extents};
    memcpy(file.etag, output.etag, sizeof file.etag);
    snprintf(name, sizeof name, "part-%05" PRIu64, p->parts++);
    enum status st = publish_file(s, p->directory, name, &file);
    return st == ST_OK ? data_delete(s->client.session, s->table, row->key, &s->client.err) : st;
}

static enum status publish(struct job_store *s, struct job *job)
{
    char bucket[JOB_PATH_BYTES];
    enum job_stage stage = job_last_stage(job);
    struct publication p = {job_file_name(job->spec.output, bucket)};
    enum status st = tree_add_directory(&s->client, p.directory);
    if (st == ST_OK) st = job_row_scan(s, job_key_of_stage(JOB_ROW_OUTPUT, job->id, stage), publish_part, &p);
    if (st == ST_OK && p.parts != job->stages[stage].tasks) return job_row_corrupt(s);
    if (st == ST_OK) st = publish_file(s, p.directory, "_SUCCESS", &(struct file){.etag = FILE_EMPTY_ETAG});
    return st == ST_OK ? end_job(s, job, JOB_SUCCEEDED) : st;
}

/* ---- claiming tasks ---- */

/* Locks the task, if its latest attempt is still this one. */
static enum status lock_task(struct job_store *s, struct task_id id, uint64_t attempt, struct task *out)
{
    struct data_value row;
    enum status st = job_row_get(s, job_key_of_task(JOB_ROW_TASK, id), DATA_EXCLUSIVE, &row);
    if (st != ST_OK) return st;
    if (row.found && !task_decode(row.value, out)) return job_row_corrupt(s);
    if (row.found && out->attempt == attempt) return ST_OK;
    return error_set(&s->client.err, ST_STALE, "the attempt no longer holds its task");
}

struct claim {
    uint64_t node, now_ms;
    size_t candidates;
    bool found;
    struct task chosen;
    struct task *claimed;
};

static enum status consider_task(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct claim *claim = ctx;
    struct task task;
    if (!task_decode(row->value, &task)) return job_row_corrupt(s);
    if (task.ready_ms > claim->now_ms) return ST_OK;
    bool is_near = task.near_count == 0;
    for (size_t i = 0; i < task.near_count; i++) is_near = is_near || task.near[i] == claim->node;
    if (is_near || (!claim->found && claim->now_ms - task.ready_ms >= NEAR_WAIT_MS)) {
        claim->chosen = task;
        claim->found = true;
    }
    return is_near || ++claim->candidates == CANDIDATES_MAX ? ST_CLOSED : ST_OK;
}

static enum status claim_body(struct job_store *s, void *ctx)
{
    const struct claim *claim = ctx;
    struct task *task = claim->claimed;
    enum status st = lock_task(s, claim->chosen.id, claim->chosen.attempt, task);
    if (st != ST_OK) return st;
    if (task->ready_ms > claim->now_ms) return error_set(&s->client.err, ST_STALE, "the lease has been renewed");
    if (task->node != 0)
        st = attempt_put(s, &(struct attempt){task->id, task->attempt, task->node, ATTEMPT_LOST,
                                              "the node did not renew its lease"});
    task->attempt++;
    task->node = claim->node;
    task->ready_ms = blob_wall_ms(&s->client) + TASK_LEASE_MS;
    return st == ST_OK ? task_put(s, task) : st;
}

enum status task_claim(struct job_store *s, uint64_t node, struct task *out)
{
    struct claim claim = {.node = node, .now_ms = blob_wall_ms(&s->client), .claimed = out};
    enum status st = job_row_scan(s, job_key_of_kind(JOB_ROW_TASK), consider_task, &claim);
    if (st != ST_OK) return st;
    return claim.found ? job_transact(s, claim_body, &claim)
                       : error_set(&s->client.err, ST_NOT_FOUND, "no task is ready");
}

struct renewal {
    struct task_id id;
    uint64_t attempt;
};

static enum status renew_body(struct job_store *s, void *ctx)
{
    const struct renewal *renewal = ctx;
    struct task task;
    enum status st = lock_task(s, renewal->id, renewal->attempt, &task);
    if (st != ST_OK || task.node == 0) return st;
    task.ready_ms = blob_wall_ms(&s->client) + TASK_LEASE_MS;
    return task_put(s, &task);
}

enum status task_renew(struct job_store *s, struct task_id id, uint64_t attempt)
{
    return job_transact(s, renew_body, &(struct renewal){id, attempt});
}

/* ---- ending tasks ---- */

struct ending {
    const struct attempt *attempt;
    const struct task_output *output;
    const struct job_counters *counters;
};

static enum status record_attempt(struct job_store *s, const struct attempt *attempt, struct job *out_job,
                                  struct task *out_task)
{
    enum status st = job_get(s, attempt->task.job, DATA_UPDATE, out_job);
    if (st == ST_OK) st = lock_task(s, attempt->task, attempt->number, out_task);
    return st == ST_OK ? attempt_put(s, attempt) : st;
}

static enum status start_reducers(struct job_store *s, const struct job *job)
{
    struct task task = {.id = {job->id, STAGE_REDUCE}};
    enum status st = ST_OK;
    for (; st == ST_OK && task.id.index < job->stages[STAGE_REDUCE].tasks; task.id.index++) st = task_put(s, &task);
    return st;
}

static enum status succeed_body(struct job_store *s, void *ctx)
{
    const struct ending *ending = ctx;
    struct task_id id = ending->attempt->task;
    struct job job;
    struct task task;
    enum status st = record_attempt(s, ending->attempt, &job, &task);
    if (st == ST_OK) st = content_adopt(&s->client, ending->output->extents);
    if (st == ST_OK) st = job_row_delete(s, job_key_of_task(JOB_ROW_TASK, id));
    if (st != ST_OK) return st;
    buf_clear(&s->value);
    task_output_encode(ending->output, &s->value);
    st = job_row_put(s, job_key_of_task(JOB_ROW_OUTPUT, id), buf_view(&s->value));
    if (st != ST_OK) return st;
    for (size_t i = 0; i < ending->counters->count; i++)
        if (!job_count(&job.counters, ending->counters->items[i].name, ending->counters->items[i].value))
            return error_set(&s->client.err, ST_TOO_LARGE, "the job has more than %d counters", JOB_COUNTERS_MAX);
    if (++job.stages[id.stage].done < job.stages[id.stage].tasks) return job_put(s, &job);
    if (id.stage == job_last_stage(&job)) return publish(s, &job);
    st = start_reducers(s, &job);
    return st == ST_OK ? job_put(s, &job) : st;
}

enum status task_succeed(struct job_store *s, const struct attempt *attempt, const struct task_output *output,
                         const struct job_counters *counters)
{
    ASSERT(attempt->outcome == ATTEMPT_SUCCEEDED);
    return job_transact(s, succeed_body, &(struct ending){attempt, output, counters});
}

static enum status fail_body(struct job_store *s, void *ctx)
{
    const struct attempt *attempt = ((const struct ending *)ctx)->attempt;
    struct job job;
    struct task task;
    enum status st = record_attempt(s, attempt, &job, &task);
    if (st != ST_OK) return st;
    task.failures += attempt->outcome == ATTEMPT_FAILED;
    if (attempt->outcome != ATTEMPT_REFUSED && task.failures < TASK_FAILURES_MAX && task.attempt < TASK_ATTEMPTS_MAX) {
        task.node = 0;
        task.ready_ms = blob_wall_ms(&s->client) + RETRY_PAUSE_MS * task.attempt;
        return task_put(s, &task);
    }
    snprintf(job.error, sizeof job.error, "%s task %" PRIu32 ", attempt %" PRIu64 ": %s", job_stage_name(task.id.stage),
             task.id.index, task.attempt, attempt->error);
    memcpy(job.error_output, attempt->error_output, sizeof job.error_output);
    return end_job(s, &job, JOB_FAILED);
}

enum status task_fail(struct job_store *s, const struct attempt *attempt)
{
    ASSERT(attempt->outcome != ATTEMPT_SUCCEEDED);
    return job_transact(s, fail_body, &(struct ending){.attempt = attempt});
}
