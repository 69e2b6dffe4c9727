/* submit.c - checks and plans a job.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/submit.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "blob/files/permit.h"
#include "blob/files/tree.h"
#include "job/scheduler.h"

enum { LISTED_MAX = 10 * JOB_MAPS_MAX, PART_NAME_BYTES = 16 };

void job_spec_default(struct job_spec *out)
{
    *out = (struct job_spec){.split_bytes = 64ull << 20,
                             .task_memory_bytes = 1ull << 30,
                             .task_output_bytes = 4ull << 30,
                             .task_time_ms = 3600ull * 1000};
}

/* ---- checking ---- */

/* Also removes a slash at the end. */
static enum status check_path(const char *what, char *path, struct error *err)
{
    char bucket[JOB_PATH_BYTES];
    size_t length = strlen(path);
    if (length > 1 && path[length - 1] == '/') path[--length] = 0;
    if (length < 2 || path[0] != '/' || path[length - 1] == '/' || strstr(path, "//") != NULL ||
        strstr(path, "/../") != NULL || strstr(path, "/./") != NULL)
        return error_set(err, ST_INVALID, "the %s must be a path such as /bucket/directory", what);
    struct file_name name = job_file_name(path, bucket);
    if (strlen(name.path) > FILE_PATH_MAX - PART_NAME_BYTES)
        return error_set(err, ST_TOO_LARGE, "the path of the %s is too long", what);
    return name_check_bucket(name.bucket, err);
}

static enum status check_spec(struct job_spec *spec, struct error *err)
{
    if (spec->mapper[0] == 0) return error_set(err, ST_INVALID, "a job needs a mapper");
    if ((spec->reducers != 0) != (spec->reducer[0] != 0))
        return error_set(err, ST_INVALID, "a job has a reducer and at least one reduce task, or neither");
    if (spec->combiner[0] != 0 && spec->reducers == 0) return error_set(err, ST_INVALID, "a combiner needs a reducer");
    if (spec->reducers > JOB_REDUCERS_MAX)
        return error_set(err, ST_TOO_LARGE, "a job has at most %d reducers", JOB_REDUCERS_MAX);
    if (spec->split_bytes == 0 || spec->task_memory_bytes == 0 || spec->task_output_bytes == 0 ||
        spec->task_time_ms == 0)
        return error_set(err, ST_INVALID, "the split size and the limits of a task must be above 0");
    enum status st = check_path("input", spec->input, err);
    return st == ST_OK ? check_path("output", spec->output, err) : st;
}

enum status job_check_files(struct bytes files, struct error *err)
{
    enum { FILES_MAX = 100 };
    struct bytes names[FILES_MAX];
    struct reader r = reader_of(files);
    size_t bytes = 0;
    for (size_t count = 0; reader_left(&r) > 0; count++) {
        struct bytes name = reader_lp(&r);
        bytes += reader_lp(&r).n;
        if (count == FILES_MAX || bytes > JOB_FILES_BYTES_MAX)
            return error_set(err, ST_TOO_LARGE, "a job has at most %d files, of %d MiB together", FILES_MAX,
                             JOB_FILES_BYTES_MAX >> 20);
        if (name.n == 0 || name.n > NAME_MAX || memchr(name.p, '/', name.n) != NULL ||
            bytes_equal(name, BYTES_LIT(".")) || bytes_equal(name, BYTES_LIT("..")))
            return error_set(err, ST_INVALID, "a file of a job needs a plain name, without a directory");
        for (size_t i = 0; i < count; i++)
            if (bytes_equal(names[i], name))
                return error_set(err, ST_INVALID, "two files are named '%.*s'", (int)name.n, (const char *)name.p);
        names[count] = name;
    }
    return ST_OK;
}

static bool is_compressed(const char *path)
{
    static const char *const endings[] = {".gz", ".bz2", ".zst", ".xz", ".lz4", ".snappy", ".deflate"};
    const char *ending = strrchr(path, '.');
    for (size_t i = 0; ending != NULL && i < ARRAY_COUNT(endings); i++)
        if (strcmp(ending, endings[i]) == 0) return true;
    return false;
}

/* ---- planning ---- */

struct plan {
    struct job *job;
    size_t prefix_length;
    struct buf paths; /* of the input files, each with a zero byte */
    struct buf tasks;
};

/* As in Hadoop, names that begin with '_' or '.' are hidden, so one job's output can be the next one's input. */
static void note_file(void *ctx, const struct listed *entry)
{
    struct plan *plan = ctx;
    const char *name = entry->path + plan->prefix_length;
    if (name[0] == 0 || name[strlen(name) - 1] == '/' || name[0] == '_' || name[0] == '.' ||
        strstr(name, "/_") != NULL || strstr(name, "/.") != NULL)
        return;
    buf_put(&plan->paths, entry->path, strlen(entry->path) + 1);
}

static enum status too_many_tasks(struct blob_client *c)
{
    return error_set(&c->err, ST_TOO_LARGE,
                     "the input needs more than %d map tasks: use fewer files, or a larger split size", JOB_MAPS_MAX);
}

static enum status find_files(struct blob_client *c, struct file_name input, struct plan *plan)
{
    char prefix[JOB_PATH_BYTES];
    struct tree_entry entry;
    snprintf(prefix, sizeof prefix, "%s%s", input.path, input.path[0] != 0 ? "/" : "");
    plan->prefix_length = strlen(prefix);
    struct listing listing = {input.bucket, prefix, "", "", LISTED_MAX, note_file, plan};
    enum status st = tree_list(c, input.path, &listing, &entry);
    if (st != ST_OK) return st;
    file_deinit(&entry.file);
    if (!entry.is_directory) buf_put(&plan->paths, input.path, strlen(input.path) + 1);
    if (listing.truncated) return too_many_tasks(c);
    return plan->paths.n != 0 ? ST_OK
                              : error_set(&c->err, ST_NOT_FOUND, "the input %s has no files", plan->job->spec.input);
}

static void note_nodes(void *ctx, const struct content_block *block)
{
    struct task *task = ctx;
    task->near_count = block->node_count;
    memcpy(task->near, block->nodes, block->node_count * sizeof block->nodes[0]);
}

/* An empty file gets one task too, so every job has a task whose end moves it on. */
static enum status plan_file(struct blob_client *c, struct file_name name, struct plan *plan)
{
    struct file file = {0};
    struct task task = {0};
    struct buf encoded = {0};
    uint64_t *count = &plan->job->stages[STAGE_MAP].tasks;
    snprintf(task.path, sizeof task.path, "/%s/%s", name.bucket, name.path);
    if (is_compressed(name.path))
        return error_set(&c->err, ST_UNSUPPORTED, "compressed input is not supported: %s", task.path);
    enum status st = file_get(c, name, &file);
    if (st == ST_OK) st = file_permit_in(c, (struct file_request){FILE_READ, name, .attributes = file.attributes});
    memcpy(task.etag, file.etag, sizeof task.etag);
    while (st == ST_OK) {
        task.id.index = (uint32_t)(*count)++;
        task.length = MIN(plan->job->spec.split_bytes, file.size - task.offset);
        if (*count > JOB_MAPS_MAX) st = too_many_tasks(c);
        else if (task.length != 0) st = content_blocks(c, file.extents, task.offset, 1, note_nodes, &task);
        buf_clear(&encoded);
        task_encode(&task, &encoded);
        buf_put_lp(&plan->tasks, buf_view(&encoded));
        task.offset += task.length;
        if (task.offset == file.size) break;
    }
    buf_deinit(&encoded);
    file_deinit(&file);
    return st;
}

/* The node publishes the output, so the bucket's policy is asked now, about the files that there will be. */
static enum status permit_output(struct blob_client *c, const struct job *job)
{
    char name[JOB_PATH_BYTES], path[JOB_PATH_BYTES + 32];
    struct file_name directory = job_file_name(job->spec.output, name);
    struct file_request request = {FILE_WRITE, {directory.bucket, path}};
    struct bucket bucket;
    snprintf(path, sizeof path, "%s/_SUCCESS", directory.path);
    enum status st = bucket_get(c, directory.bucket, &bucket);
    if (st == ST_OK) st = file_permit(c, &bucket, request);
    for (uint64_t part = 0; st == ST_OK && part < job->stages[job_last_stage(job)].tasks; part++) {
        snprintf(path, sizeof path, "%s/part-%05" PRIu64, directory.path, part);
        st = file_permit(c, &bucket, request);
        if (st == ST_OK) st = data_yield(c->session, &c->err);
    }
    file_deinit(&bucket.root);
    return st;
}

enum status job_submit(struct job_store *s, const struct job_spec *spec, struct bytes files, uint64_t *out_id)
{
    struct blob_client *c = &s->client;
    struct job job = {.spec = *spec,
                      .role_id = c->requester.principal.role_id,
                      .by_node = c->requester.principal.is_node,
                      .stages[STAGE_REDUCE].tasks = spec->reducers};
    struct plan plan = {&job};
    struct layout layout;
    char bucket[JOB_PATH_BYTES];
    enum status st = check_spec(&job.spec, &c->err);
    if (st == ST_OK) st = job_check_files(files, &c->err);
    if (st == ST_OK) st = find_files(c, job_file_name(job.spec.input, bucket), &plan);
    for (size_t at = 0; st == ST_OK && at < plan.paths.n; at += strlen((const char *)plan.paths.p + at) + 1)
        st = plan_file(c, (struct file_name){bucket, (const char *)plan.paths.p + at}, &plan);
    if (st == ST_OK) st = tree_prepare(c, job_file_name(job.spec.output, bucket), 0, &layout);
    if (st == ST_OK) st = permit_output(c, &job);
    if (st == ST_OK) st = job_start(s, &job, buf_view(&plan.tasks), files);
    if (st == ST_OK) *out_id = job.id;
    buf_deinit(&plan.paths);
    buf_deinit(&plan.tasks);
    return st;
}
