/* scheduler.c - the transactions of jobs and tasks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A transaction that adds or removes rows of a job locks the job's row first. That is why the scans here need no validation. */
#include "job/scheduler.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mutation.h"
#include "blob/files/tree.h"
#include "data/record/events.h"
#include "job/standing/standing.h"
#include "job/topology/stored.h"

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
    struct data_value description = {0}; /* of a topology that keeps its position, which is found by the job's row */
    if (job.kind == JOB_TOPOLOGY) st = job_row_get(s, topology_key(id, SPACE_DESCRIPTION), DATA_NO_LOCK, &description);
    if (st != ST_OK || description.found) return st;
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
    ASSERT(job->state == JOB_RUNNING);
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
    enum status st = job_rows_delete(s, job_key_of_job(task_row_of(job_last_stage(job)), job->id));
    if (st == ST_OK) st = job_row_scan(s, job_key_of_job(JOB_ROW_OUTPUT, job->id), release_output, NULL);
    if (st == ST_OK) st = job_row_delete(s, job_key_of_job(JOB_ROW_FILES, job->id));
    return st == ST_OK ? job_put(s, job) : st;
}

struct cancel {
    uint64_t id;
    bool by_itself;
};

static enum status cancel_body(struct job_store *s, void *ctx)
{
    const struct cancel *cancel = ctx;
    struct job job;
    enum status st = job_get(s, cancel->id, DATA_UPDATE, &job);
    if (st != ST_OK || job.state == JOB_CANCELLED) return st;
    if (job.state != JOB_RUNNING)
        return error_set(&s->client.err, ST_EXISTS, "job %" PRIu64 " has already %s", job.id,
                         job_state_name(job.state));
    if (job.kind == JOB_SUBSCRIPTION && !cancel->by_itself) /* the subscription would go on to say that it is enabled */
        return error_set(&s->client.err, ST_INVALID, "use ALTER SUBSCRIPTION ... DISABLE to end job %" PRIu64, job.id);
    if (job_is_standing(&job) && !MUTATION("rest_ignores_cancel")) st = standing_lease_shorten(s, job.id);
    return st == ST_OK ? end_job(s, &job, JOB_CANCELLED) : st;
}

enum status job_cancel(struct job_store *s, uint64_t id)
{
    bool freed = data_set_frees_space(s->client.session, true);
    enum status st = job_transact(s, cancel_body, &(struct cancel){id});
    data_set_frees_space(s->client.session, freed);
    return st;
}

enum status job_finish_standing(struct job_store *s, uint64_t id)
{
    return job_transact(s, cancel_body, &(struct cancel){id, true});
}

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

/* Locks the task, if this is still its latest attempt or its slow one. */
static enum status lock_task(struct job_store *s, struct task_id id, uint64_t attempt, struct task *out)
{
    struct data_value row;
    enum status st = job_row_get(s, job_key_of_task(task_row_of(id.stage), id), DATA_EXCLUSIVE, &row);
    if (st != ST_OK) return st;
    if (row.found && !task_decode(row.value, out)) return job_row_corrupt(s);
    if (row.found && (out->attempt == attempt || (out->slow_node != 0 && out->slow_attempt == attempt))) return ST_OK;
    return error_set(&s->client.err, ST_STALE, "the attempt no longer holds its task");
}

struct claim {
    uint64_t node, now_ms;
    size_t candidates;
    uint64_t mapping_job; /* the last job that was seen to have a map task: its reduce tasks must wait */
    bool found, duplicates;
    struct task chosen;
    struct task *claimed;
};

static enum status consider_straggler(struct job_store *s, struct claim *claim, const struct task *task)
{
    struct job job;
    if (claim->found || task->node == 0 || task->node == claim->node || task->slow_node != 0 ||
        task->id.stage == STAGE_SQL || task->attempt >= TASK_ATTEMPTS_MAX ||
        claim->now_ms < task->started_ms + STRAGGLER_MS_MIN)
        return ST_OK;
    enum status st = job_get(s, task->id.job, DATA_NO_LOCK, &job);
    if (st != ST_OK) return st;
    uint64_t done = job.stages[task->id.stage].done, run_ms = job.stages[task->id.stage].run_ms;
    if (2 * done < job.stages[task->id.stage].tasks ||
        (claim->now_ms - task->started_ms) * done < STRAGGLER_FACTOR * run_ms)
        return ST_OK;
    claim->chosen = *task;
    claim->found = claim->duplicates = true;
    return ST_OK;
}

static enum status consider_task(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct claim *claim = ctx;
    struct task task;
    if (!task_decode(row->value, &task)) return job_row_corrupt(s);
    if (task.id.stage == STAGE_MAP) claim->mapping_job = task.id.job;
    else if (task.id.job == claim->mapping_job) return ST_OK;
    if (task.ready_ms > claim->now_ms) return consider_straggler(s, claim, &task);
    bool is_near = task.near_count == 0;
    for (size_t i = 0; i < task.near_count; i++) is_near = is_near || task.near[i] == claim->node;
    if (is_near || ((!claim->found || claim->duplicates) && claim->now_ms - task.ready_ms >= NEAR_WAIT_MS)) {
        claim->chosen = task;
        claim->found = true;
        claim->duplicates = false;
    }
    return is_near || ++claim->candidates == CANDIDATES_MAX ? ST_CLOSED : ST_OK;
}

static enum status claim_body(struct job_store *s, void *ctx)
{
    const struct claim *claim = ctx;
    struct task *task = claim->claimed;
    enum status st = lock_task(s, claim->chosen.id, claim->chosen.attempt, task);
    if (st != ST_OK) return st;
    if (task->attempt != claim->chosen.attempt ||
        (claim->duplicates ? task->node == 0 : task->ready_ms > claim->now_ms))
        return error_set(&s->client.err, ST_STALE, "the task has changed meanwhile");
    if (claim->duplicates) {
        task->slow_attempt = task->attempt;
        task->slow_node = task->node;
    } else if (task->node != 0) {
        st = attempt_put(s, &(struct attempt){task->id, task->attempt, task->node, ATTEMPT_LOST,
                                              "the node did not renew its lease"});
    }
    task->attempt++;
    task->node = claim->node;
    task->started_ms = blob_wall_ms(&s->client);
    task->ready_ms = task->started_ms + TASK_LEASE_MS;
    return st == ST_OK ? task_put(s, task) : st;
}

enum status task_claim(struct job_store *s, enum job_row kind, uint64_t node, struct task *out)
{
    struct claim claim = {.node = node, .now_ms = blob_wall_ms(&s->client), .claimed = out};
    enum status st = job_row_scan(s, job_key_of_kind(kind), consider_task, &claim);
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
    if (st != ST_OK || task.node == 0 || task.attempt != renewal->attempt) return st; /* a slow one has no lease */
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

/* Removes the task's row, which fences its other attempt, and keeps its output. */
static enum status end_task(struct job_store *s, const struct ending *ending, const struct task *task)
{
    struct task_output output = *ending->output;
    struct buf row = {0};
    bool was_slow = ending->attempt->number != task->attempt;
    struct attempt other = {task->id, was_slow ? task->attempt : task->slow_attempt,
                            was_slow ? task->node : task->slow_node, ATTEMPT_LOST, "another attempt was quicker"};
    enum status st = other.node != 0 ? attempt_put(s, &other) : ST_OK;
    if (st == ST_OK) st = content_adopt(&s->client, output.extents);
    if (st == ST_OK) st = job_row_delete(s, job_key_of_task(task_row_of(task->id.stage), task->id));
    if (st != ST_OK) return st;
    task_encode(task, &row);
    output.task = buf_view(&row);
    buf_clear(&s->value);
    task_output_encode(&output, &s->value);
    buf_deinit(&row);
    return job_row_put(s, job_key_of_task(JOB_ROW_OUTPUT, task->id), buf_view(&s->value));
}

static enum status succeed_body(struct job_store *s, void *ctx)
{
    const struct ending *ending = ctx;
    struct task_id id = ending->attempt->task;
    struct job job = {0};
    struct task task = {id};
    enum status st = record_attempt(s, ending->attempt, &job, &task);
    if (st == ST_STALE && job.state == JOB_RUNNING && MUTATION("both_attempts_committed")) st = ST_OK;
    if (st == ST_OK) st = end_task(s, ending, &task);
    if (st != ST_OK || task.is_repeated) return st;
    job.stages[id.stage].run_ms += MAX(blob_wall_ms(&s->client), task.started_ms) - task.started_ms;
    for (size_t i = 0; i < ending->counters->count; i++)
        if (!job_count(&job.counters, ending->counters->items[i].name, ending->counters->items[i].value))
            return error_set(&s->client.err, ST_TOO_LARGE, "the job has more than %d counters", JOB_COUNTERS_MAX);
    if (++job.stages[id.stage].done < job.stages[id.stage].tasks) return job_put(s, &job);
    if (id.stage == STAGE_SQL) return end_job(s, &job, JOB_SUCCEEDED);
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

enum status task_succeed_within(struct job_store *s, const struct attempt *attempt, const struct task_output *output,
                                const struct job_counters *counters)
{
    ASSERT(attempt->outcome == ATTEMPT_SUCCEEDED && txn_active(s->client.session));
    return succeed_body(s, &(struct ending){attempt, output, counters});
}

static enum status fail_body(struct job_store *s, void *ctx)
{
    const struct attempt *attempt = ((const struct ending *)ctx)->attempt;
    struct job job;
    struct task task;
    enum status st = record_attempt(s, attempt, &job, &task);
    if (st != ST_OK) return st;
    task.failures += attempt->outcome == ATTEMPT_FAILED;
    if (attempt->outcome != ATTEMPT_REFUSED && task.failures < TASK_FAILURES_MAX &&
        attempt->number < TASK_ATTEMPTS_MAX) {
        if (attempt->number != task.attempt) {
            task.slow_attempt = task.slow_node = 0;
        } else {
            task.node = 0;
            task.ready_ms = blob_wall_ms(&s->client) + RETRY_PAUSE_MS * task.attempt;
        }
        return task_put(s, &task);
    }
    snprintf(job.error, sizeof job.error, "%s task %" PRIu32 ", attempt %" PRIu64 ": %s", job_stage_name(task.id.stage),
             task.id.index, attempt->number, attempt->error);
    memcpy(job.error_output, attempt->error_output, sizeof job.error_output);
    return end_job(s, &job, JOB_FAILED);
}

enum status task_fail(struct job_store *s, const struct attempt *attempt)
{
    ASSERT(attempt->outcome != ATTEMPT_SUCCEEDED);
    enum status st = job_transact(s, fail_body, &(struct ending){.attempt = attempt});
    char name[32], reason[64];
    snprintf(name, sizeof name, "job %" PRIu64, attempt->task.job);
    snprintf(reason, sizeof reason, "an attempt of a %s task failed", job_stage_name(attempt->task.stage));
    if (st == ST_OK) record_failed_job(data_project(data_of(s->client.session)), NULL, NULL, name, NULL, reason);
    return st;
}

struct repetition {
    struct task_id id;
    struct bytes extents;
};

static enum status repeat_body(struct job_store *s, void *ctx)
{
    const struct repetition *repetition = ctx;
    struct job_key key = job_key_of_task(JOB_ROW_OUTPUT, repetition->id);
    struct job job;
    struct data_value row = {0};
    struct task_output output;
    struct task task;
    enum status st = job_get(s, repetition->id.job, DATA_UPDATE, &job);
    if (st == ST_OK) st = job_row_get(s, key, DATA_EXCLUSIVE, &row);
    if (st != ST_OK || !row.found) return st;
    if (!task_output_decode(row.value, &output) || !task_decode(output.task, &task)) return job_row_corrupt(s);
    if (!bytes_equal(output.extents, repetition->extents)) return ST_OK;
    task.node = task.slow_attempt = task.slow_node = 0;
    task.ready_ms = blob_wall_ms(&s->client);
    task.is_repeated = true;
    st = content_release(&s->client, repetition->extents);
    if (st == ST_OK) st = job_row_delete(s, key);
    return st == ST_OK ? task_put(s, &task) : st;
}

enum status task_repeat(struct job_store *s, struct task_id id, struct bytes extents)
{
    ASSERT(id.stage == STAGE_MAP);
    return job_transact(s, repeat_body, &(struct repetition){id, extents});
}
