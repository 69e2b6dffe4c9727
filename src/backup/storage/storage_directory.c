/* storage_directory.c - backups in a directory. Workers do the blocking calls.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A missing folder is normal in a new place. But a disk that is unmounted leaves no directory, or an empty one, and what was written
 * there would be lost when the disk returns. So a place that has been used and is now empty fails, until something is in it again. */
#include <inttypes.h>

#include "backup/storage/storage.h"
#include "base/mem.h"
#include "env/encrypted.h"
#include "env/fiber.h"
#include "env/uncached.h"

struct directory {
    struct storage storage;
    struct env *env;
    struct env_worker *worker;
};

struct file_job {
    struct directory *directory;
    enum status (*run)(struct file_job *job);
    struct bytes data;
    struct buf *out;
    struct error *err;
    const char *folder, *name, *path;
    bool was_used; /* a copy for the worker */
    enum status status;
};

static void run_job(void *ctx)
{
    struct file_job *job = ctx;
    job->status = job->run(job);
}

static enum status offload(struct storage *s, struct storage_name name, struct file_job job)
{
    struct buf folder = {0}, path = {0};
    buf_printf(&folder, "%s/%s%c", s->location, name.folder, 0);
    buf_printf(&path, "%s/%s/%s%c", s->location, name.folder, name.name, 0);
    job.directory = CONTAINER_OF(s, struct directory, storage);
    job.folder = (const char *)folder.p;
    job.name = name.name;
    job.path = (const char *)path.p;
    job.was_used = s->was_used;
    if (!fiber_offload(job.directory->worker, run_job, &job)) job.status = error_set(job.err, ST_STOPPED, "stopped");
    buf_deinit(&folder);
    buf_deinit(&path);
    return job.status;
}

static void note_entry(void *has_entry, const char *name) { *(bool *)has_entry = true; }

static enum status check_still_there(const struct file_job *job)
{
    const char *place = job->directory->storage.location;
    bool has_entry = false;
    if (!job->was_used) return ST_OK;
    enum status st = env_dir_list(job->directory->env, place, note_entry, &has_entry, job->err);
    if (has_entry || (st != ST_OK && st != ST_NOT_FOUND)) return st;
    return error_set(job->err, ST_UNAVAILABLE, "%s is no longer mounted, or was emptied", place);
}

static enum status create_folder(const struct file_job *job)
{
    enum status st = check_still_there(job);
    return st == ST_OK ? env_dir_create(job->directory->env, job->folder, job->err) : st;
}

static enum status write_file(struct file_job *job)
{
    struct env *env = job->directory->env;
    struct env_file *file = NULL;
    struct buf name = {0};
    buf_printf(&name, "%s.%016" PRIx64 ".new%c", job->path, env_random_u64(env), 0);
    const char *temporary = (const char *)name.p;
    enum status st = env_exists(env, job->folder) ? ST_OK : create_folder(job);
    if (st == ST_OK) st = env_file_open_plain(env, temporary, ENV_CREATE, &file, job->err);
    if (st == ST_OK) st = env_file_write_uncached(file, 0, job->data.p, job->data.n, job->err);
    if (st == ST_OK) st = env_file_sync(file, job->err);
    env_file_close(file);
    if (st == ST_OK) st = env_rename(env, temporary, job->path, job->err);
    if (st != ST_OK) (void)env_unlink(env, temporary, NULL);
    buf_deinit(&name);
    return st;
}

static enum status read_file(struct file_job *job)
{
    struct env_file *file = NULL;
    uint64_t size = 0;
    enum status st = env_file_open_plain(job->directory->env, job->path, ENV_READ, &file, job->err);
    if (st == ST_OK) st = env_file_size(file, &size, job->err);
    if (st == ST_OK && size > STORAGE_OBJECT_MAX) st = error_set(job->err, ST_CORRUPT, "%s is too large", job->path);
    if (st == ST_OK) st = env_file_read_uncached(file, 0, buf_extend(job->out, size), size, job->err);
    env_file_close(file);
    return st;
}

static enum status remove_file(struct file_job *job) { return env_unlink(job->directory->env, job->path, job->err); }

/* It opens the file, because NFS may answer a stat from its cache after another machine has removed the file. */
static enum status find_file(struct file_job *job)
{
    struct env_file *file = NULL;
    enum status st = env_file_open_plain(job->directory->env, job->path, ENV_READ, &file, job->err);
    env_file_close(file);
    return st;
}

static void add_name(void *ctx, const char *name)
{
    const struct file_job *job = ctx;
    if (strncmp(name, job->name, strlen(job->name)) == 0) buf_put(job->out, name, strlen(name) + 1);
}

static enum status list_folder(struct file_job *job)
{
    struct env *env = job->directory->env;
    enum status st = env_dir_list(env, job->folder, add_name, job, job->err);
    return st == ST_NOT_FOUND ? check_still_there(job) : st;
}

static enum status sync_folder(struct file_job *job)
{
    struct env *env = job->directory->env;
    if (!env_exists(env, job->folder)) return check_still_there(job);
    enum status st = env_dir_sync(env, job->folder, job->err);
    return st == ST_OK ? env_dir_sync(env, job->directory->storage.location, job->err) : st;
}

static enum status directory_put(struct storage *s, struct storage_name name, struct bytes data, struct error *err)
{
    enum status st = offload(s, name, (struct file_job){.run = write_file, .data = data, .err = err});
    s->was_used = s->was_used || st == ST_OK;
    return st;
}

static enum status directory_get(struct storage *s, struct storage_name name, struct buf *out, struct error *err)
{
    enum status st = offload(s, name, (struct file_job){.run = read_file, .out = out, .err = err});
    s->was_used = s->was_used || st == ST_OK;
    return st;
}

static enum status directory_remove(struct storage *s, struct storage_name name, struct error *err)
{
    return offload(s, name, (struct file_job){.run = remove_file, .err = err});
}

static bool directory_has(struct storage *s, struct storage_name name)
{
    return offload(s, name, (struct file_job){.run = find_file}) == ST_OK;
}

static enum status directory_list(struct storage *s, struct storage_name prefix, struct buf *out, struct error *err)
{
    return offload(s, prefix, (struct file_job){.run = list_folder, .out = out, .err = err});
}

static enum status directory_sync(struct storage *s, const char *folder, struct error *err)
{
    return offload(s, (struct storage_name){folder, ""}, (struct file_job){.run = sync_folder, .err = err});
}

static void directory_close(struct storage *s) { mem_free(CONTAINER_OF(s, struct directory, storage)); }

struct storage *storage_open_directory(struct env *env, struct env_worker *worker, const char *path)
{
    static const struct storage_ops ops = {directory_put,  directory_get,  directory_remove, directory_has,
                                           directory_list, directory_sync, directory_close};
    struct directory *directory = mem_alloc(sizeof *directory);
    *directory = (struct directory){{&ops, path}, env, worker};
    return &directory->storage;
}
