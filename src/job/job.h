/* job.h - jobs, tasks and attempts, and their encoding as rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a job is a sequence of stages, and a stage is a set of tasks. Each run of a task is an attempt.
 * Ownership:  the structs hold all their texts, and need no deinit.
 * Threading:  pure. */
#ifndef CAIRN_JOB_JOB_H
#define CAIRN_JOB_JOB_H

#include "blob/chunk/layout.h"
#include "blob/files/files.h"

enum {
    JOB_PATH_BYTES = BUCKET_NAME_MAX + FILE_PATH_MAX + 3, /* "/bucket/path" and a zero byte */
    JOB_COMMAND_BYTES = 4096,
    JOB_MAPS_MAX = 10000,
    JOB_REDUCERS_MAX = 1000,
    JOB_FILES_BYTES_MAX = 4 << 20,
    JOB_COUNTERS_MAX = 120,
    JOB_COUNTER_NAME_BYTES = 128,
    JOB_STDERR_BYTES = 2048, /* so much of the end of an attempt's standard error is kept */
};

/* The numbers of these four enums are stored. */
enum job_kind { JOB_MAPREDUCE, JOB_SQL, JOB_VIEW, JOB_TOPOLOGY, JOB_SUBSCRIPTION, JOB_SCHEDULES, JOB_KIND_COUNT };
enum job_state { JOB_RUNNING, JOB_SUCCEEDED, JOB_FAILED, JOB_CANCELLED, JOB_STATE_COUNT };
enum job_stage { STAGE_MAP, STAGE_REDUCE, STAGE_SQL, STAGE_COUNT };
enum attempt_outcome {
    ATTEMPT_SUCCEEDED,
    ATTEMPT_FAILED,  /* its program failed; the task is tried again, a few times */
    ATTEMPT_LOST,    /* its node or the cluster failed; the task is tried again, many times */
    ATTEMPT_REFUSED, /* another attempt would not help, so the job fails */
    ATTEMPT_OUTCOME_COUNT
};

struct job_counters {
    size_t count;
    struct {
        char name[JOB_COUNTER_NAME_BYTES];
        int64_t value;
    } items[JOB_COUNTERS_MAX];
};

/* What the user asks for. Of a SQL job, `input` is the database, and `mapper` the start of its statements. */
struct job_spec {
    char input[JOB_PATH_BYTES], output[JOB_PATH_BYTES];
    char mapper[JOB_COMMAND_BYTES], combiner[JOB_COMMAND_BYTES], reducer[JOB_COMMAND_BYTES]; /* "": none */
    uint64_t reducers; /* 0: the mappers' output is the job's */
    uint64_t split_bytes;
    uint64_t task_memory_bytes, task_output_bytes, task_time_ms;
};

struct job {
    uint64_t id;
    enum job_kind kind;
    enum job_state state;
    uint64_t submitted_ms, ended_ms;
    struct job_spec spec;
    uint64_t role_id; /* with by_node, the principal that has submitted it; a view or a subscription has none */
    bool by_node;
    bool is_paused; /* only a topology */
    struct {
        uint64_t tasks, done;
        uint64_t run_ms; /* of the attempts that succeeded */
    } stages[STAGE_COUNT];
    struct job_counters counters; /* of the attempts that succeeded */
    char error[512], error_output[JOB_STDERR_BYTES + 1];
};

struct task_id {
    uint64_t job;
    enum job_stage stage;
    uint32_t index;
};

struct task {
    struct task_id id;
    uint64_t attempt;    /* the latest, from 1 */
    uint64_t failures;   /* attempts whose program failed */
    uint64_t node;       /* that runs the latest attempt; 0: none does */
    uint64_t ready_ms;   /* from this wall time on the task may be claimed: the end of a lease, or of a pause */
    uint64_t started_ms; /* of the latest attempt */
    uint64_t slow_attempt, slow_node; /* an earlier attempt that runs on, and may still end the task; 0: none */
    bool is_repeated;                 /* it was done and counted, but its output has been lost */
    /* The input of a map task: the lines that begin in this range of a file, and the nodes that store it. */
    char path[JOB_PATH_BYTES], etag[FILE_ETAG_MAX + 1];
    uint64_t offset, length;
    uint64_t near_count, near[LAYOUT_SLOTS_MAX];
};

/* The record of an attempt that has ended. */
struct attempt {
    struct task_id task;
    uint64_t number, node;
    enum attempt_outcome outcome;
    char error[400], error_output[JOB_STDERR_BYTES + 1];
};

/* What a task has written. The views are borrowed. */
struct task_output {
    struct bytes extents; /* chunk/content.h */
    uint64_t size;
    char etag[FILE_ETAG_MAX + 1];
    /* Shuffle output is a sequence of runs, and a run has one slice for each reducer. These are their lengths, as varints. */
    struct bytes slices;
    struct bytes task; /* its last row, to run it again; the scheduler sets this */
};

const char *job_kind_name(enum job_kind kind);
const char *job_state_name(enum job_state state);
const char *job_shown_state(const struct job *job); /* the name of its state, or "paused" */
const char *job_stage_name(enum job_stage stage);
const char *attempt_outcome_name(enum attempt_outcome outcome);

static inline enum job_stage job_last_stage(const struct job *job)
{
    return job->kind == JOB_SQL ? STAGE_SQL : job->spec.reducers != 0 ? STAGE_REDUCE : STAGE_MAP;
}

/* Splits "/bucket/path". The result points into `path` and `bucket`. */
struct file_name job_file_name(const char *path, char bucket[JOB_PATH_BYTES]);

/* Returns false if the counter is new and there is no room for it. */
bool job_count(struct job_counters *counters, const char *name, int64_t amount);
/* Reads a line "reporter:counter:GROUP,NAME,AMOUNT". Returns false if it is no such line, or could not be counted. */
bool job_count_line(struct job_counters *counters, struct bytes line);

void job_encode(const struct job *job, struct buf *out);
bool job_decode(struct bytes value, struct job *out);
void task_encode(const struct task *task, struct buf *out);
bool task_decode(struct bytes value, struct task *out);
void attempt_encode(const struct attempt *attempt, struct buf *out);
bool attempt_decode(struct bytes value, struct attempt *out);
void task_output_encode(const struct task_output *output, struct buf *out);
bool task_output_decode(struct bytes value, struct task_output *out);

#endif
