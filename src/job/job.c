/* job.c - counters, and the encoding of rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A row is a format byte and then the fields of its struct: numbers as varints, and texts with a varint length. */
#include "job/job.h"

#include <stdio.h>

enum { FORMAT = 1 };

const char *job_kind_name(enum job_kind kind)
{
    static const char *const names[JOB_KIND_COUNT] = {"mapreduce", "sql",          "view",
                                                      "topology",  "subscription", "schedules"};
    return names[kind];
}

const char *job_state_name(enum job_state state)
{
    static const char *const names[JOB_STATE_COUNT] = {"running", "succeeded", "failed", "cancelled"};
    return names[state];
}

const char *job_shown_state(const struct job *job)
{
    return job->state == JOB_RUNNING && job->is_paused ? "paused" : job_state_name(job->state);
}

const char *job_stage_name(enum job_stage stage)
{
    static const char *const names[STAGE_COUNT] = {"map", "reduce", "sql"};
    return names[stage];
}

const char *attempt_outcome_name(enum attempt_outcome outcome)
{
    static const char *const names[ATTEMPT_OUTCOME_COUNT] = {"succeeded", "failed", "lost", "failed"};
    return names[outcome];
}

struct file_name job_file_name(const char *path, char bucket[JOB_PATH_BYTES])
{
    if (path[0] == '/') path++;
    size_t length = strcspn(path, "/");
    snprintf(bucket, JOB_PATH_BYTES, "%.*s", (int)length, path);
    return (struct file_name){bucket, path + length + (path[length] == '/')};
}

/* ---- counters ---- */

bool job_count(struct job_counters *counters, const char *name, int64_t amount)
{
    size_t at = 0;
    while (at < counters->count && strcmp(counters->items[at].name, name) != 0) at++;
    if (at == JOB_COUNTERS_MAX) return false;
    if (at == counters->count) {
        snprintf(counters->items[at].name, JOB_COUNTER_NAME_BYTES, "%s", name);
        counters->items[counters->count++].value = 0;
    }
    int64_t *value = &counters->items[at].value;
    if (__builtin_add_overflow(*value, amount, value)) *value = amount < 0 ? INT64_MIN : INT64_MAX;
    return true;
}

bool job_count_line(struct job_counters *counters, struct bytes line)
{
    const struct bytes prefix = BYTES_LIT("reporter:counter:");
    char name[JOB_COUNTER_NAME_BYTES];
    int64_t amount;
    if (line.n <= prefix.n || memcmp(line.p, prefix.p, prefix.n) != 0) return false;
    const uint8_t *group = line.p + prefix.n, *end = line.p + line.n;
    const uint8_t *first = memchr(group, ',', (size_t)(end - group)),
                  *last = memrchr(group, ',', (size_t)(end - group));
    if (first == NULL || first == last || (size_t)(last - group) >= sizeof name ||
        !bytes_to_i64(bytes_of(last + 1, (size_t)(end - last - 1)), &amount))
        return false;
    memcpy(name, group, (size_t)(last - group));
    name[last - group] = 0;
    name[first - group] = '.';
    return job_count(counters, name, amount);
}

/* ---- fields ---- */

static void put_text(struct buf *out, const char *text) { buf_put_lp(out, bytes_str(text)); }

static void take_text(struct reader *r, char *out, size_t size)
{
    struct bytes text = reader_lp(r);
    if (text.n >= size) r->failed = true;
    out[0] = 0;
    if (!r->failed && text.n != 0) snprintf(out, size, "%.*s", (int)text.n, (const char *)text.p);
}

static uint64_t take_at_most(struct reader *r, uint64_t max)
{
    uint64_t value = reader_varint(r);
    if (value > max) r->failed = true;
    return r->failed ? 0 : value;
}

static struct reader open_row(struct bytes value)
{
    struct reader r = reader_of(value);
    if (reader_u8(&r) != FORMAT) r.failed = true;
    return r;
}

static void put_task_id(struct buf *out, struct task_id id)
{
    buf_put_varint(out, id.job);
    buf_put_varint(out, id.stage);
    buf_put_varint(out, id.index);
}

static void take_task_id(struct reader *r, struct task_id *out)
{
    out->job = reader_varint(r);
    out->stage = (enum job_stage)take_at_most(r, STAGE_COUNT - 1);
    out->index = (uint32_t)take_at_most(r, UINT32_MAX);
}

/* ---- rows ---- */

static void put_spec(struct buf *out, const struct job_spec *spec)
{
    put_text(out, spec->input);
    put_text(out, spec->output);
    put_text(out, spec->mapper);
    put_text(out, spec->combiner);
    put_text(out, spec->reducer);
    buf_put_varint(out, spec->reducers);
    buf_put_varint(out, spec->split_bytes);
    buf_put_varint(out, spec->task_memory_bytes);
    buf_put_varint(out, spec->task_output_bytes);
    buf_put_varint(out, spec->task_time_ms);
}

static void take_spec(struct reader *r, struct job_spec *out)
{
    take_text(r, out->input, sizeof out->input);
    take_text(r, out->output, sizeof out->output);
    take_text(r, out->mapper, sizeof out->mapper);
    take_text(r, out->combiner, sizeof out->combiner);
    take_text(r, out->reducer, sizeof out->reducer);
    out->reducers = take_at_most(r, JOB_REDUCERS_MAX);
    out->split_bytes = reader_varint(r);
    out->task_memory_bytes = reader_varint(r);
    out->task_output_bytes = reader_varint(r);
    out->task_time_ms = reader_varint(r);
}

void job_encode(const struct job *job, struct buf *out)
{
    buf_put_u8(out, FORMAT);
    buf_put_varint(out, job->id);
    buf_put_varint(out, job->kind);
    buf_put_varint(out, job->state);
    buf_put_varint(out, job->submitted_ms);
    buf_put_varint(out, job->ended_ms);
    put_spec(out, &job->spec);
    buf_put_varint(out, job->role_id);
    buf_put_varint(out, job->by_node);
    for (size_t i = 0; i < STAGE_COUNT; i++) {
        buf_put_varint(out, job->stages[i].tasks);
        buf_put_varint(out, job->stages[i].done);
        buf_put_varint(out, job->stages[i].run_ms);
    }
    buf_put_varint(out, job->counters.count);
    for (size_t i = 0; i < job->counters.count; i++) {
        put_text(out, job->counters.items[i].name);
        buf_put_varint(out, (uint64_t)job->counters.items[i].value);
    }
    put_text(out, job->error);
    put_text(out, job->error_output);
    if (job->is_paused) buf_put_u8(out, true);
}

bool job_decode(struct bytes value, struct job *out)
{
    struct reader r = open_row(value);
    out->id = reader_varint(&r);
    out->kind = (enum job_kind)take_at_most(&r, JOB_KIND_COUNT - 1);
    out->state = (enum job_state)take_at_most(&r, JOB_STATE_COUNT - 1);
    out->submitted_ms = reader_varint(&r);
    out->ended_ms = reader_varint(&r);
    take_spec(&r, &out->spec);
    out->role_id = reader_varint(&r);
    out->by_node = take_at_most(&r, 1) != 0;
    for (size_t i = 0; i < STAGE_COUNT; i++) {
        out->stages[i].tasks = reader_varint(&r);
        out->stages[i].done = reader_varint(&r);
        out->stages[i].run_ms = reader_varint(&r);
    }
    out->counters.count = take_at_most(&r, JOB_COUNTERS_MAX);
    for (size_t i = 0; i < out->counters.count; i++) {
        take_text(&r, out->counters.items[i].name, JOB_COUNTER_NAME_BYTES);
        out->counters.items[i].value = (int64_t)reader_varint(&r);
    }
    take_text(&r, out->error, sizeof out->error);
    take_text(&r, out->error_output, sizeof out->error_output);
    out->is_paused = reader_left(&r) != 0 && reader_u8(&r) != 0;
    return reader_done(&r);
}

void task_encode(const struct task *task, struct buf *out)
{
    buf_put_u8(out, FORMAT);
    put_task_id(out, task->id);
    buf_put_varint(out, task->attempt);
    buf_put_varint(out, task->failures);
    buf_put_varint(out, task->node);
    buf_put_varint(out, task->ready_ms);
    buf_put_varint(out, task->started_ms);
    buf_put_varint(out, task->slow_attempt);
    buf_put_varint(out, task->slow_node);
    buf_put_varint(out, task->is_repeated);
    put_text(out, task->path);
    put_text(out, task->etag);
    buf_put_varint(out, task->offset);
    buf_put_varint(out, task->length);
    buf_put_varint(out, task->near_count);
    for (size_t i = 0; i < task->near_count; i++) buf_put_varint(out, task->near[i]);
}

bool task_decode(struct bytes value, struct task *out)
{
    struct reader r = open_row(value);
    take_task_id(&r, &out->id);
    out->attempt = reader_varint(&r);
    out->failures = reader_varint(&r);
    out->node = reader_varint(&r);
    out->ready_ms = reader_varint(&r);
    out->started_ms = reader_varint(&r);
    out->slow_attempt = reader_varint(&r);
    out->slow_node = reader_varint(&r);
    out->is_repeated = take_at_most(&r, 1) != 0;
    take_text(&r, out->path, sizeof out->path);
    take_text(&r, out->etag, sizeof out->etag);
    out->offset = reader_varint(&r);
    out->length = reader_varint(&r);
    out->near_count = take_at_most(&r, LAYOUT_SLOTS_MAX);
    for (size_t i = 0; i < out->near_count; i++) out->near[i] = reader_varint(&r);
    return reader_done(&r);
}

void attempt_encode(const struct attempt *attempt, struct buf *out)
{
    buf_put_u8(out, FORMAT);
    put_task_id(out, attempt->task);
    buf_put_varint(out, attempt->number);
    buf_put_varint(out, attempt->node);
    buf_put_varint(out, attempt->outcome);
    put_text(out, attempt->error);
    put_text(out, attempt->error_output);
}

bool attempt_decode(struct bytes value, struct attempt *out)
{
    struct reader r = open_row(value);
    take_task_id(&r, &out->task);
    out->number = reader_varint(&r);
    out->node = reader_varint(&r);
    out->outcome = (enum attempt_outcome)take_at_most(&r, ATTEMPT_OUTCOME_COUNT - 1);
    take_text(&r, out->error, sizeof out->error);
    take_text(&r, out->error_output, sizeof out->error_output);
    return reader_done(&r);
}

void task_output_encode(const struct task_output *output, struct buf *out)
{
    buf_put_u8(out, FORMAT);
    buf_put_lp(out, output->extents);
    buf_put_varint(out, output->size);
    put_text(out, output->etag);
    buf_put_lp(out, output->slices);
    buf_put_lp(out, output->task);
}

bool task_output_decode(struct bytes value, struct task_output *out)
{
    struct reader r = open_row(value);
    out->extents = reader_lp(&r);
    out->size = reader_varint(&r);
    take_text(&r, out->etag, sizeof out->etag);
    out->slices = reader_lp(&r);
    out->task = reader_lp(&r);
    return reader_done(&r);
}
