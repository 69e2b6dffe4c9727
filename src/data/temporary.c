/* temporary.c - files without a name, for what does not fit in memory.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "data/data_internal.h"
#include "data/spill.h"

struct file_job {
    struct data *data;
    struct env_file *file;
    uint64_t offset;
    struct bytes written;
    void *read;
    size_t read_bytes;
    enum status status;
    struct error *err;
};

enum status temporary_create(struct env *env, const char *dir, struct env_file **out, struct error *err)
{
    char path[600];
    snprintf(path, sizeof path, "%s/%016" PRIx64, dir, env_random_u64(env));
    enum status st = env_dir_create(env, dir, err);
    if (st == ST_OK) st = env_file_open(env, path, ENV_CREATE, out, err);
    return st == ST_OK ? env_unlink(env, path, err) : st;
}

static void write_job(void *ctx)
{
    struct file_job *job = ctx;
    if (job->file == NULL) job->status = temporary_create(job->data->env, job->data->spill_dir, &job->file, job->err);
    if (job->status == ST_OK)
        job->status = env_file_write(job->file, job->offset, job->written.p, job->written.n, job->err);
}

static void read_job(void *ctx)
{
    struct file_job *job = ctx;
    job->status = env_file_read(job->file, job->offset, job->read, job->read_bytes, job->err);
}

static enum status run_job(void (*run)(void *ctx), struct file_job *job)
{
    uint64_t mark = fiber_wait_begin();
    bool ran = fiber_offload(job->data->files, run, job);
    fiber_wait_end(mark, TIME_DISK);
    if (!ran) return error_set(job->err, ST_STOPPED, "the node is stopping");
    return job->status == ST_OK ? ST_OK : error_prefix(job->err, job->status, "a temporary file: ");
}

enum status data_temporary_write(struct data *d, struct env_file **file, uint64_t offset, struct bytes bytes,
                                 struct error *err)
{
    struct file_job job = {d, *file, offset, .written = bytes, .err = err};
    enum status st = run_job(write_job, &job);
    *file = job.file;
    return st;
}

enum status data_temporary_read(struct data *d, struct env_file *file, uint64_t offset, void *out, size_t size,
                                struct error *err)
{
    return run_job(read_job, &(struct file_job){d, file, offset, .read = out, .read_bytes = size, .err = err});
}

static void close_job(void *file) { env_file_close(file); }

/* Closing frees the file's blocks, which can take long. */
static void close_on_worker(void *ctx)
{
    struct file_job *job = ctx;
    if (!fiber_offload(job->data->files, close_job, job->file)) env_file_close(job->file);
    mem_free(job);
}

void data_temporary_close(struct data *d, struct env_file *file)
{
    if (file == NULL || d->stopping) env_file_close(file);
    else data_spawn(d, close_on_worker, mem_copy(&(struct file_job){d, file}, sizeof(struct file_job)));
}
