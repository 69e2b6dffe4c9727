/* mapreduce.c - an attempt of a map or reduce task.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   map:     lines of a file → mapper [→ sort → combiner] → one slice for each reducer
 *   reduce:  its slice of every map task → sort → reducer → a part of the output */
#include "job/mapreduce.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/hash.h"
#include "base/hex.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "env/program.h"
#include "job/scheduler.h"

enum {
    PIECE_BYTES = 256 << 10, /* read from the sandbox at a time */
    LOOK_AHEAD_BYTES = 64 << 10,
    RUN_BYTES = 16 << 20, /* of shuffle output that is grouped in memory */
    LINE_BYTES_MAX = 64 << 20,
    STDERR_LINE_BYTES = 512,
};

/* Bytewise by key. It spills to TMPDIR, which is the working directory. */
#define SORT_COMMAND      "LC_ALL=C exec sort -t '\t' -k 1,1 -S 64M"
#define SORT_MEMORY_BYTES (2ull << 30)

struct execution {
    const struct task_host *host;
    const struct task *task;
    const atomic_bool *stop;
    struct job_store store;
    struct error *err; /* the store's */
    struct job job;
    struct attempt attempt;
    struct job_counters counters;
    bool program_failed;

    struct sandbox *sandbox;
    struct buf environment;
    struct buf stderr_line, stderr_tail;
    uint64_t input_bytes;

    struct content_writer *writer;
    struct buf slices;
};

/* ---- the sandbox, whose calls block ---- */

struct sandbox_call {
    enum { CALL_OPEN, CALL_ADD_FILE, CALL_WRITE, CALL_READ, CALL_RUN, CALL_CLOSE } kind;
    const char *name;
    struct bytes data;
    struct buf *out;
    const struct program *program;
    struct execution *execution;
    enum status status;
};

static void call_on_worker(void *ctx)
{
    struct sandbox_call *call = ctx;
    struct execution *e = call->execution;
    const struct sandbox_calls *calls = e->host->sandboxes;
    switch (call->kind) {
    case CALL_OPEN: call->status = calls->open(e->host->dir, &e->sandbox, e->err); break;
    case CALL_ADD_FILE: call->status = calls->add_file(e->sandbox, call->name, call->data, e->err); break;
    case CALL_WRITE: call->status = calls->write(e->sandbox, call->data, e->err); break;
    case CALL_READ: call->status = calls->read(e->sandbox, PIECE_BYTES, call->out, e->err); break;
    case CALL_RUN: call->status = calls->run(e->sandbox, call->program, e->err); break;
    case CALL_CLOSE: calls->close(e->sandbox); break;
    }
}

static enum status call_sandbox(struct execution *e, struct sandbox_call call)
{
    call.execution = e;
    if ((call.kind != CALL_CLOSE && atomic_load(e->stop)) || !fiber_offload(e->host->worker, call_on_worker, &call))
        return error_set(e->err, ST_CANCELLED, "the attempt was stopped");
    return call.status;
}

static enum status add_files(struct execution *e)
{
    struct data_value row;
    enum status st = job_row_get(&e->store, job_key_of_job(JOB_ROW_FILES, e->job.id), DATA_NO_LOCK, &row);
    if (st != ST_OK) return st;
    for (struct reader r = reader_of(row.value); st == ST_OK && reader_left(&r) > 0;) {
        char name[256];
        struct bytes given = reader_lp(&r);
        if (given.n == 0) return job_row_corrupt(&e->store);
        snprintf(name, sizeof name, "%.*s", (int)given.n, (const char *)given.p);
        st = call_sandbox(e, (struct sandbox_call){CALL_ADD_FILE, name, reader_lp(&r)});
    }
    return st;
}

/* ---- input ---- */

static enum status write_input(void *ctx, struct bytes data)
{
    struct execution *e = ctx;
    e->input_bytes += data.n;
    return call_sandbox(e, (struct sandbox_call){CALL_WRITE, .data = data});
}

/* A split has the lines that begin in it. It is read from one byte early, to see whether a line begins at its first byte. */
struct split {
    struct execution *execution;
    uint64_t position, end;
    bool skipping; /* the rest of a line that belongs to an earlier split */
    bool in_line;  /* the last line written has not ended yet */
};

static enum status take_lines(void *ctx, struct bytes data)
{
    struct split *split = ctx;
    bool is_beyond = split->position >= split->end;
    split->position += data.n;
    if (data.n == 0 || (is_beyond && !split->in_line)) return ST_OK;
    const uint8_t *newline = memchr(data.p, '\n', data.n);
    size_t first_line = newline != NULL ? (size_t)(newline - data.p) + 1 : data.n;
    if (is_beyond) data.n = first_line;
    if (split->skipping) {
        split->skipping = newline == NULL;
        data = bytes_of(data.p + first_line, data.n - first_line);
    }
    if (data.n == 0) return ST_OK;
    split->in_line = data.p[data.n - 1] != '\n';
    return write_input(split->execution, data);
}

static enum status fetch_split(struct execution *e)
{
    const struct task *task = e->task;
    struct blob_client *c = &e->store.client;
    struct split split = {e, task->offset - (task->offset != 0), task->offset + task->length, task->offset != 0};
    struct file file = {0};
    char bucket[JOB_PATH_BYTES];
    enum status st = file_get(c, job_file_name(task->path, bucket), &file);
    if (st == ST_OK && (strcmp(file.etag, task->etag) != 0 || file.size < split.end))
        st = error_set(e->err, ST_INVALID, "%s has changed since the job was submitted", task->path);
    if (st == ST_OK && task->length != 0)
        st = content_stream(c, file.extents, split.position, split.end - split.position, take_lines, &split);
    while (st == ST_OK && split.in_line && split.position < file.size)
        st = content_stream(c, file.extents, split.position, MIN(LOOK_AHEAD_BYTES, file.size - split.position),
                            take_lines, &split);
    if (st == ST_OK && split.in_line) st = call_sandbox(e, (struct sandbox_call){CALL_WRITE, .data = BYTES_LIT("\n")});
    file_deinit(&file);
    return st;
}

static enum status fetch_slices(struct execution *e, uint32_t map)
{
    struct job_key key = job_key_of_task(JOB_ROW_OUTPUT, (struct task_id){e->job.id, STAGE_MAP, map});
    struct data_value row;
    struct task_output output = {0};
    struct buf value = {0};
    enum status st = job_row_get(&e->store, key, DATA_NO_LOCK, &row);
    if (st != ST_OK) return st;
    if (!row.found) return error_set(e->err, ST_UNAVAILABLE, "map task %" PRIu32 " is being run again", map);
    buf_put_bytes(&value, row.value);
    if (!task_output_decode(buf_view(&value), &output)) st = job_row_corrupt(&e->store);
    struct reader r = reader_of(output.slices);
    for (uint64_t slice = 0, offset = 0; st == ST_OK && reader_left(&r) > 0; slice++) {
        uint64_t length = reader_varint(&r);
        if (length != 0 && slice % e->job.spec.reducers == e->task->id.index)
            st = content_stream(&e->store.client, output.extents, offset, length, write_input, e);
        offset += length;
    }
    bool is_unreadable = st == ST_UNAVAILABLE || st == ST_CORRUPT;
    if (is_unreadable && MUTATION("lost_shuffle_block_ignored")) st = ST_OK;
    else if (is_unreadable && e->task->attempt > 1) { /* the first time, a node may only be restarting */
        struct error cause = *e->err;
        (void)task_repeat(&e->store, (struct task_id){e->job.id, STAGE_MAP, map}, output.extents);
        error_set(e->err, st, "the output of map task %" PRIu32 " can't be read: %s", map, cause.text);
    }
    buf_deinit(&value);
    return st;
}

static enum status fetch_input(struct execution *e)
{
    if (e->task->id.stage == STAGE_MAP) return fetch_split(e);
    enum status st = ST_OK;
    for (uint32_t map = 0; st == ST_OK && map < e->job.stages[STAGE_MAP].tasks; map++) st = fetch_slices(e, map);
    return st;
}

/* ---- programs ---- */

static void end_stderr_line(struct execution *e)
{
    struct buf *tail = &e->stderr_tail;
    if (e->stderr_line.n != 0 && !job_count_line(&e->counters, buf_view(&e->stderr_line))) {
        buf_put_bytes(tail, buf_view(&e->stderr_line));
        buf_put_u8(tail, '\n');
    }
    buf_clear(&e->stderr_line);
    while (tail->n > JOB_STDERR_BYTES)
        buf_consume(tail, (size_t)((uint8_t *)memchr(tail->p, '\n', tail->n) - tail->p) + 1);
}

/* On the worker, while the fiber waits. */
static void on_stderr(void *ctx, struct bytes piece)
{
    struct execution *e = ctx;
    for (size_t i = 0; i < piece.n; i++) {
        if (piece.p[i] == '\n') end_stderr_line(e);
        else if (piece.p[i] != 0 && e->stderr_line.n < STDERR_LINE_BYTES) buf_put_u8(&e->stderr_line, piece.p[i]);
    }
}

static void put_number(struct buf *environment, const char *name, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, value);
    pairs_put(environment, name, text);
}

/* The names are those that Hadoop Streaming sets. */
static void make_environment(struct execution *e)
{
    const struct task *task = e->task;
    put_number(&e->environment, "mapreduce_job_id", e->job.id);
    put_number(&e->environment, "mapreduce_job_reduces", e->job.spec.reducers);
    put_number(&e->environment, "mapreduce_task_partition", task->id.index);
    put_number(&e->environment, "cairn_task_attempt", task->attempt);
    pairs_put(&e->environment, "mapreduce_task_ismap", task->id.stage == STAGE_MAP ? "true" : "false");
    if (task->id.stage != STAGE_MAP) return;
    pairs_put(&e->environment, "mapreduce_map_input_file", task->path);
    put_number(&e->environment, "mapreduce_map_input_start", task->offset);
    put_number(&e->environment, "mapreduce_map_input_length", task->length);
}

static enum status run_limited(struct execution *e, const char *role, const char *command, uint64_t memory_bytes,
                               uint64_t output_bytes)
{
    struct program program = {
        command, buf_view(&e->environment), memory_bytes, output_bytes, e->job.spec.task_time_ms, e->stop, on_stderr,
        e};
    enum status st = call_sandbox(e, (struct sandbox_call){CALL_RUN, .program = &program});
    end_stderr_line(e);
    e->program_failed = st == ST_INVALID;
    return e->program_failed ? error_prefix(e->err, st, "the %s ", role) : st;
}

static enum status run_program(struct execution *e, const char *role, const char *command)
{
    return run_limited(e, role, command, e->job.spec.task_memory_bytes, e->job.spec.task_output_bytes);
}

static enum status run_programs(struct execution *e)
{
    const struct job_spec *spec = &e->job.spec;
    bool is_map = e->task->id.stage == STAGE_MAP;
    make_environment(e);
    enum status st = is_map ? run_program(e, "mapper", spec->mapper) : ST_OK;
    if (st != ST_OK || (is_map && spec->combiner[0] == 0)) return st;
    st = run_limited(e, "sort", SORT_COMMAND, SORT_MEMORY_BYTES, UINT64_MAX);
    if (st != ST_OK) return st;
    return is_map ? run_program(e, "combiner", spec->combiner) : run_program(e, "reducer", spec->reducer);
}

/* ---- output ---- */

static enum status store_whole(struct execution *e)
{
    struct buf piece = {0};
    enum status st;
    do {
        buf_clear(&piece);
        st = call_sandbox(e, (struct sandbox_call){CALL_READ, .out = &piece});
        if (st == ST_OK && piece.n != 0) st = content_write(e->writer, buf_view(&piece));
    } while (st == ST_OK && piece.n != 0);
    buf_deinit(&piece);
    return st;
}

/* Adds each whole line to the slice of its key's reducer. Returns the number of bytes taken. */
static size_t partition_lines(struct bytes text, struct buf *slices, uint64_t reducers)
{
    size_t taken = 0;
    for (const uint8_t *end; taken < text.n && (end = memchr(text.p + taken, '\n', text.n - taken)) != NULL;) {
        const uint8_t *line = text.p + taken, *tab = memchr(line, '\t', (size_t)(end - line));
        struct bytes key = bytes_of(line, (size_t)((tab != NULL ? tab : end) - line));
        buf_put(&slices[hash64(key, 0) % reducers], line, (size_t)(end - line) + 1);
        taken += (size_t)(end - line) + 1;
    }
    return taken;
}

static enum status store_run(struct execution *e, struct buf *slices)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < e->job.spec.reducers; i++) {
        buf_put_varint(&e->slices, slices[i].n);
        if (slices[i].n != 0) st = content_write(e->writer, buf_view(&slices[i]));
        buf_deinit(&slices[i]);
    }
    return st;
}

static enum status store_shuffle(struct execution *e)
{
    uint64_t reducers = e->job.spec.reducers;
    struct buf *slices = mem_zalloc(reducers * sizeof *slices), pending = {0};
    size_t run_bytes = 0;
    enum status st = ST_OK;
    for (bool ended = false; st == ST_OK && !ended;) {
        size_t before = pending.n;
        st = call_sandbox(e, (struct sandbox_call){CALL_READ, .out = &pending});
        if (st != ST_OK) break;
        ended = pending.n == before;
        if (ended && pending.n != 0) buf_put_u8(&pending, '\n');
        if (pending.n > before && memchr(pending.p + before, '\n', pending.n - before) != NULL) {
            size_t taken = partition_lines(buf_view(&pending), slices, reducers);
            buf_consume(&pending, taken);
            run_bytes += taken;
        }
        if (pending.n > LINE_BYTES_MAX) {
            st = error_set(e->err, ST_TOO_LARGE, "a line of the map output is longer than %d MiB",
                           LINE_BYTES_MAX >> 20);
        } else if (ended || run_bytes >= RUN_BYTES) {
            st = store_run(e, slices);
            run_bytes = 0;
        }
    }
    for (size_t i = 0; i < reducers; i++) buf_deinit(&slices[i]);
    mem_free(slices);
    buf_deinit(&pending);
    return st;
}

/* Shuffle output gets the redundancy of the output's bucket, so a node's death rarely loses any. */
static enum status store_output(struct execution *e)
{
    char name[JOB_PATH_BYTES];
    struct bucket bucket;
    enum status st = bucket_get(&e->store.client, job_file_name(e->job.spec.output, name).bucket, &bucket);
    if (st != ST_OK) return st;
    file_deinit(&bucket.root);
    e->writer = content_writer_new(&e->store.client, bucket.layout);
    return e->task->id.stage == job_last_stage(&e->job) ? store_whole(e) : store_shuffle(e);
}

static enum status commit(struct execution *e)
{
    struct extent extent;
    struct buf extents = {0};
    bool is_map = e->task->id.stage == STAGE_MAP;
    enum status st = content_finish(e->writer, &extent);
    if (st != ST_OK) return st;
    if (extent.size != 0) extent_put(&extents, &extent);
    struct task_output output = {buf_view(&extents), extent.size, .slices = buf_view(&e->slices)};
    struct digest_value md5 = content_digest(e->writer, DIGEST_MD5);
    hex_format(digest_view(&md5), output.etag);
    job_count(&e->counters, is_map ? "map.input_bytes" : "reduce.input_bytes", (int64_t)e->input_bytes);
    job_count(&e->counters, is_map ? "map.output_bytes" : "reduce.output_bytes", (int64_t)extent.size);
    st = task_succeed(&e->store, &e->attempt, &output, &e->counters);
    buf_deinit(&extents);
    return st;
}

/* ---- the attempt ---- */

static enum status execute(struct execution *e)
{
    bool is_map = e->task->id.stage == STAGE_MAP;
    /* These two take their places before the programs can fill the table. */
    job_count(&e->counters, is_map ? "map.input_bytes" : "reduce.input_bytes", 0);
    job_count(&e->counters, is_map ? "map.output_bytes" : "reduce.output_bytes", 0);
    enum status st = job_store_attach(&e->store);
    if (st == ST_OK && e->task->attempt > TASK_ATTEMPTS_MAX)
        return error_set(e->err, ST_UNAVAILABLE, "too many attempts were lost");
    if (st == ST_OK) st = job_get(&e->store, e->task->id.job, DATA_NO_LOCK, &e->job);
    if (st == ST_OK) st = call_sandbox(e, (struct sandbox_call){CALL_OPEN});
    if (st == ST_OK) st = add_files(e);
    if (st == ST_OK) st = fetch_input(e);
    if (st == ST_OK) st = run_programs(e);
    if (e->stderr_tail.n != 0) memcpy(e->attempt.error_output, e->stderr_tail.p, e->stderr_tail.n);
    if (st == ST_OK) st = store_output(e);
    return st == ST_OK ? commit(e) : st;
}

static enum attempt_outcome outcome_of(const struct execution *e, enum status st)
{
    if (e->program_failed) return ATTEMPT_FAILED;
    bool is_final = st == ST_INVALID || st == ST_EXISTS || st == ST_TOO_LARGE ||
                    (st == ST_NOT_FOUND &&
                     (e->store.client.fault == BLOB_NO_FILE || e->store.client.fault == BLOB_NO_BUCKET));
    return is_final ? ATTEMPT_REFUSED : ATTEMPT_LOST;
}

void mapreduce_run(const struct task_host *host, const struct task *task, const atomic_bool *stop)
{
    struct execution e = {host, task, stop, .attempt = {task->id, task->attempt, task->node}};
    job_store_open(&e.store, host->files);
    e.err = &e.store.client.err;
    enum status st = execute(&e);
    if (st != ST_OK && !atomic_load(stop)) {
        e.attempt.outcome = outcome_of(&e, st);
        snprintf(e.attempt.error, sizeof e.attempt.error, "%s", e.err->text);
        /* If this fails too, the lease runs out. If the commit did happen after all, this is refused. */
        if (task_fail(&e.store, &e.attempt) == ST_OK)
            diag(DIAG_INFO, "job.attempt_failed job=%" PRIu64 " stage=%s task=%" PRIu32 " attempt=%" PRIu64,
                 task->id.job, job_stage_name(task->id.stage), task->id.index, task->attempt);
    }
    content_writer_free(e.writer, st == ST_OK);
    call_sandbox(&e, (struct sandbox_call){CALL_CLOSE});
    job_store_close(&e.store);
    buf_deinit(&e.environment);
    buf_deinit(&e.stderr_line);
    buf_deinit(&e.stderr_tail);
    buf_deinit(&e.slices);
}
