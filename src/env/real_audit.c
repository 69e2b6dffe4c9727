/* real_audit.c - appends audit records to a file, on a thread of its own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The file is opened anew for each batch, so it can be rotated by renaming it. Records wait in memory while it can't be written.
 * Those that find no room there are counted, and the count is recorded in their place. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "base/audit.h"
#include "base/diag.h"
#include "base/mem.h"
#include "env/real_internal.h"

#define WAITING_BYTES_MAX (32u << 20)
#define RETRY_US          200000

struct env_audit_file {
    char *path;
    struct env_thread *thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct buf waiting; /* whole lines */
    uint64_t lost;
    bool closing;
};

static int open_file(const char *path) { return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600); }

static void begin_line(struct buf *out)
{
    char when[REAL_TIME_TEXT_BYTES];
    real_time_text(when);
    buf_printf(out, "{\"time\":\"%s\",", when);
}

static void note_losses(struct env_audit_file *file)
{
    if (file->lost == 0) return;
    begin_line(&file->waiting);
    buf_printf(&file->waiting, "\"event\":\"lost\",\"user\":null,\"records\":%" PRIu64 "}\n", file->lost);
    file->lost = 0;
}

static void take_record(void *ctx, struct bytes members)
{
    struct env_audit_file *file = ctx;
    pthread_mutex_lock(&file->lock);
    if (file->waiting.n < WAITING_BYTES_MAX) {
        begin_line(&file->waiting);
        buf_put_bytes(&file->waiting, members);
        buf_put_bytes(&file->waiting, BYTES_LIT("}\n"));
    } else {
        file->lost++;
    }
    pthread_cond_signal(&file->changed);
    pthread_mutex_unlock(&file->lock);
}

/* Takes what it has written off the batch. Returns 0 or an errno. */
static int append(const char *path, struct buf *batch)
{
    int fd = open_file(path), error = 0;
    if (fd < 0) return errno;
    while (batch->n != 0 && error == 0) {
        ssize_t written = write(fd, batch->p, batch->n);
        if (written > 0) buf_consume(batch, (size_t)written);
        else if (errno != EINTR) error = errno;
    }
    if (error == 0 && fdatasync(fd) != 0 && errno != EINVAL) error = errno; /* a pipe can't be synced */
    close(fd);
    return error;
}

static void write_batches(void *ctx)
{
    struct env_audit_file *file = ctx;
    struct buf batch = {0};
    for (int error = 0;;) {
        pthread_mutex_lock(&file->lock);
        while (batch.n == 0 && file->waiting.n == 0 && !file->closing) pthread_cond_wait(&file->changed, &file->lock);
        if (batch.n == 0) {
            note_losses(file);
            buf_deinit(&batch);
            batch = file->waiting;
            file->waiting = (struct buf){0};
        }
        bool closing = file->closing;
        pthread_mutex_unlock(&file->lock);
        if (batch.n == 0) break;
        int before = error;
        error = append(file->path, &batch);
        if (error != 0 && (error != before || closing))
            diag(DIAG_ERROR, "audit.failed path=%s error=\"%s\"", file->path, strerror(error));
        if (error != 0 && closing) break;
        if (error != 0) usleep(RETRY_US);
    }
    buf_deinit(&batch);
}

enum status env_real_audit_open(const char *path, struct env_audit_file **out, struct error *err)
{
    int fd = open_file(path);
    if (fd < 0) return error_set(err, ST_IO, "the audit log %s can't be opened: %s", path, strerror(errno));
    close(fd);
    struct env_audit_file *file = *out = mem_zalloc(sizeof *file);
    file->path = mem_copy(path, strlen(path) + 1);
    pthread_mutex_init(&file->lock, NULL);
    pthread_cond_init(&file->changed, NULL);
    audit_set_sink(take_record, file);
    file->thread = env_real_thread_new("audit", write_batches, file);
    return ST_OK;
}

void env_real_audit_close(struct env_audit_file *file)
{
    if (file == NULL) return;
    audit_set_sink(NULL, NULL);
    pthread_mutex_lock(&file->lock);
    file->closing = true;
    pthread_cond_signal(&file->changed);
    pthread_mutex_unlock(&file->lock);
    env_real_thread_join(file->thread);
    pthread_cond_destroy(&file->changed);
    pthread_mutex_destroy(&file->lock);
    buf_deinit(&file->waiting);
    mem_free(file->path);
    mem_free(file);
}
