/* address_file.c - keeps the last good addresses of the nodes' names in the data directory.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/address_file.h"

#include <stdio.h>

#include "base/mem.h"
#include "env/names.h"

#define FILE_NAME "addresses"
enum { PATH_BYTES = 640, FILE_BYTES_MAX = 2 << 20 };

struct address_file_writer {
    struct env *env;
    char dir[PATH_BYTES - 32];
    struct env_worker *worker; /* NULL: stopped */
    struct env_timer timer;
    struct env_job job;
    uint64_t written_changes; /* the job's while it runs */
};

void address_file_read(struct env *env, const char *dir)
{
    char path[PATH_BYTES];
    struct env_file *file = NULL;
    struct buf text = {0};
    struct error err;
    uint64_t size = 0;
    snprintf(path, sizeof path, "%s/" FILE_NAME, dir);
    if (env_file_open(env, path, ENV_READ, &file, &err) == ST_OK && env_file_size(file, &size, &err) == ST_OK &&
        size != 0 && size <= FILE_BYTES_MAX && env_file_read(file, 0, buf_extend(&text, size), size, &err) == ST_OK)
        names_decode(buf_view(&text));
    env_file_close(file);
    buf_deinit(&text);
}

static void write_file(struct env_job *job)
{
    struct address_file_writer *writer = CONTAINER_OF(job, struct address_file_writer, job);
    struct env *env = writer->env;
    char path[PATH_BYTES], fresh[PATH_BYTES];
    struct env_file *file = NULL;
    struct buf text = {0};
    struct error err;
    uint64_t changes = names_changes();
    names_encode(&text);
    snprintf(path, sizeof path, "%s/" FILE_NAME, writer->dir);
    snprintf(fresh, sizeof fresh, "%s/" FILE_NAME ".new", writer->dir);
    enum status st = env_exists(env, fresh) ? env_unlink(env, fresh, &err) : ST_OK;
    if (st == ST_OK) st = env_file_open(env, fresh, ENV_CREATE, &file, &err);
    if (st == ST_OK && text.n != 0) st = env_file_write(file, 0, text.p, text.n, &err);
    if (st == ST_OK) st = env_file_sync(file, &err);
    env_file_close(file);
    if (st == ST_OK) st = env_rename(env, fresh, path, &err);
    if (st == ST_OK) st = env_dir_sync(env, writer->dir, &err);
    if (st == ST_OK) writer->written_changes = changes;
    buf_deinit(&text);
}

static void written(struct env_job *job)
{
    struct address_file_writer *writer = CONTAINER_OF(job, struct address_file_writer, job);
    if (writer->worker != NULL) env_timer_start(&writer->timer, NS_PER_S);
}

static void on_timer(struct env_timer *timer)
{
    struct address_file_writer *writer = CONTAINER_OF(timer, struct address_file_writer, timer);
    writer->job = (struct env_job){.run = write_file, .done = written};
    if (names_changes() != writer->written_changes) env_worker_submit(writer->worker, timer->loop, &writer->job);
    else env_timer_start(timer, NS_PER_S);
}

struct address_file_writer *address_file_writer_new(struct env_loop *loop, const char *dir)
{
    struct address_file_writer *writer = mem_zalloc(sizeof *writer);
    writer->env = env_loop_env(loop);
    snprintf(writer->dir, sizeof writer->dir, "%s", dir);
    writer->worker = env_worker_new(writer->env, "addresses", 1);
    env_timer_init(loop, &writer->timer, on_timer);
    env_timer_start(&writer->timer, NS_PER_S);
    return writer;
}

void address_file_writer_stop(struct address_file_writer *writer)
{
    if (writer == NULL) return;
    struct env_worker *worker = writer->worker;
    writer->worker = NULL;
    env_timer_stop(&writer->timer);
    env_worker_free(worker);
}

void address_file_writer_free(struct address_file_writer *writer)
{
    ASSERT(writer == NULL || writer->worker == NULL);
    mem_free(writer);
}
