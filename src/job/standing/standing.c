/* standing.c - the rows of a standing job, and the work of a continuous view.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/standing/standing.h"

#include <inttypes.h>
#include <stdio.h>

#include "blob/rows.h"
#include "job/standing/progress.h"
#include "sql/continuous/view.h"

enum { FORMAT = 1 };

void standing_task_encode(const struct standing_task *task, struct buf *out)
{
    const uint64_t numbers[] = {task->job,  task->kind,     task->needs_programs, task->oid,    task->attempt,
                                task->node, task->ready_ms, task->log_entries,    task->failing};
    buf_put_u8(out, FORMAT);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
    buf_put_lp(out, bytes_str(task->database));
    if (task->is_paused) buf_put_u8(out, true);
}

bool standing_task_decode(struct bytes value, struct standing_task *out)
{
    struct reader in = reader_of(value);
    if (reader_u8(&in) != FORMAT) return false;
    *out = (struct standing_task){.job = reader_varint(&in)};
    uint64_t kind = reader_varint(&in);
    out->kind = kind >= JOB_VIEW && kind < JOB_KIND_COUNT ? (enum job_kind)kind : JOB_VIEW;
    out->needs_programs = reader_varint(&in) != 0;
    out->oid = (uint32_t)reader_varint(&in);
    out->attempt = reader_varint(&in);
    out->node = reader_varint(&in);
    out->ready_ms = reader_varint(&in);
    out->log_entries = reader_varint(&in);
    out->failing = reader_varint(&in) != 0;
    struct bytes database = reader_lp(&in);
    out->is_paused = reader_left(&in) != 0 && reader_u8(&in) != 0;
    if (!reader_done(&in) || kind != out->kind || database.n == 0 || database.n >= sizeof out->database) return false;
    memcpy(out->database, database.p, database.n);
    return true;
}

enum status standing_task_get(struct job_store *s, uint64_t job, enum data_lock lock, struct standing_task *out)
{
    struct data_value row;
    enum status st = job_row_get(s, job_key_of_job(JOB_ROW_STANDING, job), lock, &row);
    if (st != ST_OK) return st;
    if (!row.found) return error_set(&s->client.err, ST_NOT_FOUND, "job %" PRIu64 " has ended", job);
    return standing_task_decode(row.value, out) ? ST_OK : job_row_corrupt(s);
}

enum status standing_task_put(struct job_store *s, const struct standing_task *task)
{
    buf_clear(&s->value);
    standing_task_encode(task, &s->value);
    return job_row_put(s, job_key_of_job(JOB_ROW_STANDING, task->job), buf_view(&s->value));
}

enum status standing_delete_state(struct job_store *s, uint64_t job)
{
    struct job_key prefix = job_key_of_job(JOB_ROW_STATE, job);
    struct buf end = {0};
    enum status st = data_delete_range(s->client.session, s->table,
                                       blob_prefix_range(bytes_of(prefix.bytes, prefix.length), &end), &s->client.err);
    buf_deinit(&end);
    return st;
}

enum status standing_job_add(struct job_store *s, struct standing_task *task, struct principal submitter,
                             const char *input, const char *output)
{
    struct data_session *session = s->client.session;
    struct job_key counter = job_key_of_job(JOB_ROW_LAST_ID, 0);
    int64_t id = 0;
    enum status st = data_sequence(session, s->table, bytes_of(counter.bytes, counter.length), 1, &id, &s->client.err);
    if (st != ST_OK) return st;
    task->job = (uint64_t)id;
    task->ready_ms = env_wall_ms(env_loop_env(data_loop(data_of(session))));
    struct job job = {.id = task->job,
                      .kind = task->kind,
                      .submitted_ms = task->ready_ms,
                      .role_id = submitter.role_id,
                      .by_node = submitter.is_node};
    snprintf(job.spec.input, sizeof job.spec.input, "%s", input);
    snprintf(job.spec.output, sizeof job.spec.output, "%s", output);
    st = standing_task_put(s, task);
    return st == ST_OK ? job_put(s, &job) : st;
}

enum status standing_lease_shorten(struct job_store *s, uint64_t job)
{
    struct standing_task task = {0};
    enum status st = standing_task_get(s, job, DATA_EXCLUSIVE, &task);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    uint64_t now_ms = blob_wall_ms(&s->client);
    if (!task.is_paused && !standing_lease_is_long(&task, now_ms)) return ST_OK;
    task.ready_ms = now_ms + (task.is_paused ? 0 : STANDING_LEASE_MS);
    task.is_paused = false;
    return standing_task_put(s, &task);
}

static enum status start_for_object(enum job_kind kind, struct data_session *session, const char *database,
                                    uint32_t oid, const char *name, uint64_t *out_job, struct error *err)
{
    struct job_store store = {.client.session = session};
    struct standing_task task = {.kind = kind, .oid = oid};
    char output[JOB_PATH_BYTES];
    snprintf(task.database, sizeof task.database, "%s", database);
    snprintf(output, sizeof output, "%s.%s", database, name);
    enum status st = job_store_attach(&store);
    if (st == ST_OK) st = standing_job_add(&store, &task, (struct principal){0}, "", output);
    buf_deinit(&store.value);
    *out_job = task.job;
    return st == ST_OK ? ST_OK : error_set(err, st, "%s", store.client.err.text);
}

enum status standing_start_view(struct data_session *session, const char *database, uint32_t oid, const char *name,
                                uint64_t *out_job, struct error *err)
{
    return start_for_object(JOB_VIEW, session, database, oid, name, out_job, err);
}

enum status standing_start_subscription(struct data_session *session, const char *database, uint32_t oid,
                                        const char *name, uint64_t *out_job, struct error *err)
{
    return start_for_object(JOB_SUBSCRIPTION, session, database, oid, name, out_job, err);
}

void standing_log(struct standing_run *run, const char *text, const char *error_output)
{
    run->has_log_entry = true;
    run->log_entry.outcome = ATTEMPT_FAILED;
    snprintf(run->log_entry.error, sizeof run->log_entry.error, "%s", text);
    snprintf(run->log_entry.error_output, sizeof run->log_entry.error_output, "%s", error_output);
}

void standing_log_missed(struct standing_run *run, uint64_t entries)
{
    char text[sizeof run->log_entry.error];
    snprintf(text, sizeof text, "entries were trimmed or deleted from a stream before they were read: %" PRIu64,
             entries);
    if (entries != 0) standing_log(run, text, "");
}

static bool run_view_epoch(struct standing_run *run, void **state, struct standing_step *out, struct sql_error *err)
{
    struct view_progress progress;
    if (!job_session_view_epoch(run->session, run->task.oid, run->task.job, run->wakeup, &progress, err)) return false;
    const struct checkpoint *checkpoint = &progress.checkpoint;
    uint64_t now_ms = env_wall_ms(env_loop_env(data_loop(run->options->data)));
    *out = (struct standing_step){progress.pause_ns, progress.gone, progress.is_idle, progress.is_quiet,
                                  progress.rests};
    if (progress.gone) return true;
    standing_log_missed(run, progress.missed_entries);
    int64_t late_at_ms = progress.had_late_rows ? (int64_t)now_ms : standing_counter(&run->counters, COUNTER_LATE_AT);
    run->counters.count = 0;
    job_count(&run->counters, "checkpoints", (int64_t)checkpoint->number);
    standing_progress_count(
        &run->counters,
        (struct standing_progress){checkpoint->complete_ms, progress.rests ? 0 : progress.pause_ns / NS_PER_MS},
        now_ms);
    job_count(&run->counters, "input_rows", (int64_t)checkpoint->input_rows);
    job_count(&run->counters, COUNTER_LATE_ROWS, (int64_t)checkpoint->late_rows);
    job_count(&run->counters, "skipped_rows", (int64_t)checkpoint->skipped_rows);
    if (late_at_ms != 0) job_count(&run->counters, COUNTER_LATE_AT, late_at_ms);
    if (progress.is_paused) job_count(&run->counters, COUNTER_PAUSED, 1);
    return true;
}

/* The sinks of a view that has stopped still get what came before. */
static bool step_view(struct standing_run *run, void **state, struct standing_step *out, struct sql_error *err)
{
    struct sql_error second = {0};
    bool ok = run_view_epoch(run, state, out, err);
    if (ok ? out->finished : standing_error_comes_of_the_cluster(err)) return ok;
    if (!ok) job_session_view_stopped(run->session, run->task.oid, run->task.job, err);
    return job_session_view_sinks(run->session, run->task.oid, out->rests ? run->wakeup : NULL, ok ? err : &second) &&
           ok;
}

const struct standing_work view_work = {.step = step_view};
