/* watched_file.c - the newest valid content of a small file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/watched_file.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include "base/encoding.h"
#include "base/mem.h"

enum { FILE_BYTES_MAX = 1 << 20 };

struct watched_file {
    char *path;
    enum status (*check)(struct bytes content, struct error *err);
    struct buf seen; /* what was read last, valid or not */
    int seen_error;
    pthread_mutex_t mutex; /* for the fields below */
    struct buf content;
    uint64_t version;
};

int small_file_read(const char *path, struct buf *out)
{
    uint8_t piece[4096];
    struct buf raw = {0};
    struct error ignored;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return errno;
    ssize_t n = 0;
    while (raw.n <= FILE_BYTES_MAX && (n = read(fd, piece, sizeof piece)) > 0) buf_put(&raw, piece, (size_t)n);
    int error = n < 0 ? errno : raw.n > FILE_BYTES_MAX ? EFBIG : 0;
    close(fd);
    if (error == 0 && encoding_decode_file(buf_view(&raw), out, &ignored) != ST_OK) error = EILSEQ;
    if (raw.n != 0) explicit_bzero(raw.p, raw.n); /* it may be a key */
    buf_deinit(&raw);
    return error == 0 && out->n == 0 ? ENODATA : error;
}

enum status watched_file_reload(struct watched_file *file, bool *out_changed, struct error *err)
{
    char reason[128];
    struct buf content = {0};
    int error = small_file_read(file->path, &content);
    bool is_same = error == file->seen_error && bytes_equal(buf_view(&content), buf_view(&file->seen));
    buf_deinit(&file->seen);
    file->seen = content;
    file->seen_error = error;
    *out_changed = false;
    if (is_same) return ST_OK;
    if (error != 0)
        return error_set(err, ST_INVALID, "'%s' can't be read: %s", file->path,
                         strerror_r(error, reason, sizeof reason));
    enum status st = file->check(buf_view(&content), err);
    if (st != ST_OK) return error_prefix(err, st, "'%s': ", file->path);
    pthread_mutex_lock(&file->mutex);
    buf_clear(&file->content);
    buf_put_bytes(&file->content, buf_view(&content));
    file->version++;
    pthread_mutex_unlock(&file->mutex);
    *out_changed = true;
    return ST_OK;
}

enum status watched_file_open(const char *path, enum status (*check)(struct bytes content, struct error *err),
                              struct watched_file **out, struct error *err)
{
    struct watched_file *file = mem_zalloc(sizeof *file);
    bool changed;
    file->path = mem_strdup(path);
    file->check = check;
    pthread_mutex_init(&file->mutex, NULL);
    enum status st = watched_file_reload(file, &changed, err);
    if (st == ST_OK) *out = file;
    else watched_file_close(file);
    return st;
}

void watched_file_close(struct watched_file *file)
{
    if (file == NULL) return;
    pthread_mutex_destroy(&file->mutex);
    buf_deinit(&file->seen);
    buf_deinit(&file->content);
    mem_free(file->path);
    mem_free(file);
}

bool watched_file_copy_if_newer(struct watched_file *file, uint64_t *version, struct buf *out)
{
    pthread_mutex_lock(&file->mutex);
    bool is_newer = file->version != *version;
    if (is_newer) buf_put_bytes(out, buf_view(&file->content));
    *version = file->version;
    pthread_mutex_unlock(&file->mutex);
    return is_newer;
}
