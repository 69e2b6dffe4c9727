/* real_file.c - files and directories by POSIX. Every call may block: for workers and for start-up.
 * SPDX-License-Identifier: Apache-2.0 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/mem.h"
#include "env/disk_size.h"
#include "env/encrypted_internal.h"
#include "env/file_cipher.h"
#include "env/real_internal.h"
#include "env/uncached.h"

enum { DIRECT_UNOPENED = -1, DIRECT_REFUSED = -2 };

struct real_file {
    struct env_file base;
    int fd;
    int direct_fd; /* the same file with O_DIRECT, for env_file_write_pages; or DIRECT_UNOPENED, or DIRECT_REFUSED */
    char path[];   /* for the texts of errors */
};

static struct real_file *file_of(struct env_file *f) { return (struct real_file *)f; }

static enum status fail(struct error *err, int errnum, const char *call, const char *path)
{
    char space[128];
    enum status st = ST_IO;
    if (errnum == ENOSPC || errnum == EDQUOT) st = ST_DISK_FULL;
    if (errnum == ENOENT) st = ST_NOT_FOUND;
    if (errnum == EEXIST) st = ST_EXISTS;
    return error_set(err, st, "%s '%s': %s", call, path, strerror_r(errnum, space, sizeof space));
}

static int open_retry(const char *path, int flags)
{
    int fd;
    do {
        fd = open(path, flags | O_CLOEXEC, 0644);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

static struct env_file *file_new(struct env *env, int fd, const char *path)
{
    size_t n = strlen(path) + 1;
    struct real_file *r = mem_alloc(sizeof *r + n);
    r->base.env = env;
    r->fd = fd;
    r->direct_fd = DIRECT_UNOPENED;
    memcpy(r->path, path, n);
    return &r->base;
}

static enum status open_plain(struct env *env, const char *path, enum env_open_mode mode, struct env_file **out,
                              struct error *err)
{
    static const int flags[] = {[ENV_READ] = O_RDONLY, [ENV_WRITE] = O_RDWR, [ENV_CREATE] = O_RDWR | O_CREAT | O_EXCL};
    ASSERT((unsigned)mode < ARRAY_COUNT(flags));
    int fd = open_retry(path, flags[mode]);
    if (fd < 0) return fail(err, errno, mode == ENV_CREATE ? "create" : "open", path);
    *out = file_new(env, fd, path);
    return ST_OK;
}

enum status real_file_open(struct env *env, const char *path, enum env_open_mode mode, struct env_file **out,
                           struct error *err)
{
    struct env_file *plain = NULL;
    if (!data_key_in_use()) return open_plain(env, path, mode, out, err);
    enum status st = open_plain(env, path, mode, &plain, err);
    if (st != ST_OK) return st;
    st = encrypted_open(plain, path, mode, out, err);
    if (st != ST_OK && mode == ENV_CREATE) unlink(path); /* the disk had no room for the header */
    return st;
}

enum status env_file_open_plain(struct env *env, const char *path, enum env_open_mode mode, struct env_file **out,
                                struct error *err)
{
    return (env->ops->file_open == real_file_open ? open_plain : env_file_open)(env, path, mode, out, err);
}

void real_file_close(struct env_file *f)
{
    close(file_of(f)->fd); /* what matters was synced before */
    if (file_of(f)->direct_fd >= 0) close(file_of(f)->direct_fd);
    mem_free(f);
}

enum status real_file_read(struct env_file *f, uint64_t offset, void *out, size_t n, struct error *err)
{
    struct real_file *r = file_of(f);
    for (size_t at = 0; at < n;) {
        ssize_t got = pread(r->fd, (uint8_t *)out + at, n - at, (off_t)(offset + at));
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return fail(err, errno, "read", r->path);
        if (got == 0)
            return error_set(err, ST_CORRUPT, "read '%s': short read: %zu of %zu bytes at offset %" PRIu64, r->path, at,
                             n, offset);
        at += (size_t)got;
    }
    return ST_OK;
}

enum status real_file_write(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *err)
{
    struct real_file *r = file_of(f);
    for (size_t at = 0; at < n;) {
        ssize_t put = pwrite(r->fd, (const uint8_t *)p + at, n - at, (off_t)(offset + at));
        if (put < 0 && errno == EINTR) continue;
        if (put < 0) return fail(err, errno, "write", r->path);
        ASSERT(put > 0);
        at += (size_t)put;
    }
    return ST_OK;
}

/* Never tried again after an error: the kernel may have dropped the pages that it could not write. */
enum status real_file_sync(struct env_file *f, struct error *err)
{
    struct real_file *r = file_of(f);
    return fdatasync(r->fd) == 0 ? ST_OK : fail(err, errno, "fdatasync", r->path);
}

enum status real_file_size(struct env_file *f, uint64_t *out, struct error *err)
{
    struct real_file *r = file_of(f);
    struct stat s;
    if (fstat(r->fd, &s) != 0) return fail(err, errno, "stat", r->path);
    *out = (uint64_t)s.st_size;
    return ST_OK;
}

enum status real_file_truncate(struct env_file *f, uint64_t size, struct error *err)
{
    struct real_file *r = file_of(f);
    int rc;
    do {
        rc = ftruncate(r->fd, (off_t)size);
    } while (rc != 0 && errno == EINTR);
    return rc == 0 ? ST_OK : fail(err, errno, "truncate", r->path);
}

static uint8_t zeros[1 << 20] __attribute__((aligned(4096))); /* never written to */

static enum status write_zeros(struct real_file *r, uint64_t at, uint64_t end, struct error *err)
{
    enum status st = ST_OK;
    while (st == ST_OK && at < end) {
        size_t n = (size_t)MIN(end - at, sizeof zeros - at % 4096); /* blocks of the file stay whole */
        st = real_file_write(&r->base, at, zeros, n, err);
        at += n;
    }
    return st;
}

/* Space is reserved without moving the file's end, so that a lack of it shows at once; then the zeros are written,
 * since a reserved but never written block costs a change of metadata with its first write. The end moves with the
 * zeros: a fill that was cut off can be called again. */
enum status real_file_zero_fill(struct env_file *f, uint64_t size, struct error *err)
{
    struct real_file *r = file_of(f);
    uint64_t at;
    enum status st = real_file_size(f, &at, err);
    if (st != ST_OK || at >= size) return st;
    int rc;
    do {
        rc = fallocate(r->fd, FALLOC_FL_KEEP_SIZE, (off_t)at, (off_t)(size - at));
    } while (rc != 0 && errno == EINTR);
    if (rc != 0 && errno != EOPNOTSUPP && errno != ENOSYS) return fail(err, errno, "fallocate", r->path);
    return write_zeros(r, at, size, err);
}

enum status real_file_clear(struct env_file *f, uint64_t size, struct error *err)
{
    struct real_file *r = file_of(f);
    int rc;
    do {
        rc = fallocate(r->fd, FALLOC_FL_ZERO_RANGE, 0, (off_t)size);
    } while (rc != 0 && errno == EINTR);
    if (rc == 0) return ST_OK;
    if (errno != EOPNOTSUPP && errno != ENOSYS) return fail(err, errno, "fallocate", r->path);
    uint64_t old;
    enum status st = real_file_size(f, &old, err);
    if (st == ST_OK) st = write_zeros(r, 0, MIN(old, size), err);
    return st == ST_OK ? real_file_zero_fill(f, size, err) : st;
}

enum status real_dir_sync(struct env *env, const char *path, struct error *err)
{
    int fd = open_retry(path, O_RDONLY | O_DIRECTORY);
    if (fd < 0) return fail(err, errno, "open directory", path);
    int rc = fsync(fd), errnum = errno;
    close(fd);
    return rc == 0 ? ST_OK : fail(err, errnum, "fsync directory", path);
}

/* Makes one directory, and its name in the parent durable: the caller can't know which parents are new. */
static enum status dir_create_one(struct env *env, char *path, struct error *err)
{
    struct stat s;
    if (mkdir(path, 0755) != 0) {
        int errnum = errno;
        if (errnum == EEXIST && stat(path, &s) == 0)
            return S_ISDIR(s.st_mode) ? ST_OK : fail(err, ENOTDIR, "create directory", path);
        return fail(err, errnum, "create directory", path);
    }
    char *slash = strrchr(path, '/');
    if (slash == NULL) return real_dir_sync(env, ".", err);
    if (slash == path) return real_dir_sync(env, "/", err);
    *slash = '\0';
    enum status st = real_dir_sync(env, path, err);
    *slash = '/';
    return st;
}

enum status real_dir_create(struct env *env, const char *path, struct error *err)
{
    char *copy = mem_strdup(path);
    enum status st = ST_OK;
    size_t n = strlen(copy);
    while (n > 1 && copy[n - 1] == '/') copy[--n] = '\0';
    for (char *p = copy + 1; st == ST_OK && n > 0 && (p = strchr(p, '/')) != NULL; p++) {
        if (p[-1] == '/') continue;
        *p = '\0';
        struct stat s;
        if (stat(copy, &s) != 0) st = dir_create_one(env, copy, err);
        *p = '/';
    }
    if (st == ST_OK) st = dir_create_one(env, copy, err);
    mem_free(copy);
    return st;
}

enum status real_dir_list(struct env *env, const char *path, void (*each)(void *ctx, const char *name), void *ctx,
                          struct error *err)
{
    /* Not opendir: ThreadSanitizer does not see that open a descriptor, nor libuv close one. It would take closedir for a race with
     * the thread whose socket last had this number. */
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    if (dir == NULL) {
        int errnum = errno;
        if (fd >= 0) close(fd);
        return fail(err, errnum, "open directory", path);
    }
    enum status st = ST_OK;
    for (;;) {
        errno = 0;
        struct dirent *e = readdir(dir);
        if (e == NULL) {
            if (errno != 0) st = fail(err, errno, "read directory", path);
            break;
        }
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) each(ctx, e->d_name);
    }
    closedir(dir);
    return st;
}

enum status real_rename(struct env *env, const char *from, const char *to, struct error *err)
{
    if (rename(from, to) == 0) return ST_OK;
    int errnum = errno;
    enum status st = fail(err, errnum, "rename", from);
    if (err != NULL) {
        size_t n = strlen(err->text);
        snprintf(err->text + n, sizeof err->text - n, " (to '%s')", to);
    }
    return st;
}

enum status real_dir_remove(struct env *env, const char *path, struct error *err)
{
    return rmdir(path) == 0 ? ST_OK : fail(err, errno, "rmdir", path);
}

enum status real_unlink(struct env *env, const char *path, struct error *err)
{
    return unlink(path) == 0 ? ST_OK : fail(err, errno, "unlink", path);
}

bool real_exists(struct env *env, const char *path)
{
    struct stat s;
    return stat(path, &s) == 0;
}

static enum status lock_busy(int fd, const char *dir, const char *path, struct error *err)
{
    struct flock holder = {.l_type = F_WRLCK};
    uint64_t pid = fcntl(fd, F_OFD_GETLK, &holder) == 0 && holder.l_type != F_UNLCK ? (uint64_t)holder.l_start : 0;
    if (pid == 0)
        return error_set(err, ST_BUSY,
                         "directory '%s' is in use by another process (it holds '%s'): stop that process, or use "
                         "another directory",
                         dir, path);
    return error_set(err, ST_BUSY,
                     "directory '%s' is in use by process %" PRIu64 " (it holds '%s'): stop that process, or use "
                     "another directory",
                     dir, pid, path);
}

/* The lock is the kernel's and goes with the process. The file is never written to, so that a refused directory stays as it was: the holder
 * tells its process id by also locking the byte at that offset. */
enum status real_dir_lock(struct env *env, const char *dir, struct env_file **out, struct error *err)
{
    char path[PATH_MAX];
    int n = snprintf(path, sizeof path, "%s/LOCK", dir);
    if (n < 0 || (size_t)n >= sizeof path) return fail(err, ENAMETOOLONG, "lock", dir);
    int fd = open_retry(path, O_RDWR | O_CREAT);
    if (fd < 0) return fail(err, errno, "open", path);
    int rc;
    do {
        rc = flock(fd, LOCK_EX | LOCK_NB);
    } while (rc != 0 && errno == EINTR);
    if (rc != 0) {
        enum status st = errno == EWOULDBLOCK ? lock_busy(fd, dir, path, err) : fail(err, errno, "flock", path);
        close(fd);
        return st;
    }
    (void)fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK, .l_start = getpid(), .l_len = 1});
    *out = file_new(env, fd, path);
    return ST_OK;
}

enum status real_disk_free(struct env *env, const char *path, uint64_t *out_bytes, struct error *err)
{
    struct statvfs s;
    if (statvfs(path, &s) != 0) return fail(err, errno, "statvfs", path);
    *out_bytes = (uint64_t)s.f_bavail * s.f_frsize;
    return ST_OK;
}

uint64_t env_disk_size(struct env *env, const char *path)
{
    struct statvfs s;
    if (env->simulated || statvfs(path, &s) != 0) return 0;
    return (uint64_t)(s.f_blocks - s.f_bfree + s.f_bavail) * s.f_frsize;
}

/* ---- direct I/O ----
 *
 * It needs aligned offsets, sizes and memory, so the bytes pass through a buffer. Whatever it leaves undone, for whatever reason,
 * goes through the page cache, and errors are reported from there. */

enum { DIRECT_ALIGNMENT = 4096, DIRECT_PIECE_BYTES = 2 << 20, PAGES_PIECE_BYTES = 1 << 20 };

struct direct_io {
    int fd, flags;
    uint8_t *memory, *aligned;
};

static size_t align_down(size_t n) { return n - n % DIRECT_ALIGNMENT; }
static size_t align_up(size_t n) { return align_down(n + DIRECT_ALIGNMENT - 1); }
static bool is_aligned(const void *p) { return (uintptr_t)p % DIRECT_ALIGNMENT == 0; }

/* Returns false if these `n` bytes have to use the cache. */
static bool direct_begin(struct env_file *f, size_t n, struct direct_io *out)
{
    if (n < UNCACHED_BYTES_MIN || f->env->ops->file_write != real_file_write) return false;
    int fd = file_of(f)->fd, flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags | O_DIRECT) != 0) return false;
    uint8_t *memory = mem_alloc(DIRECT_PIECE_BYTES + DIRECT_ALIGNMENT);
    *out = (struct direct_io){fd, flags, memory, memory + (align_up((uintptr_t)memory) - (uintptr_t)memory)};
    return true;
}

static void direct_end(struct direct_io *io)
{
    int rc = fcntl(io->fd, F_SETFL, io->flags);
    ASSERT(rc == 0);
    mem_free(io->memory);
}

enum status env_file_read_uncached(struct env_file *f, uint64_t offset, void *out, size_t n, struct error *err)
{
    struct direct_io io;
    size_t at = 0;
    if (file_is_encrypted(f)) return encrypted_read(f, env_file_read_uncached, offset, out, n, err);
    if (!direct_begin(f, n, &io)) return env_file_read(f, offset, out, n, err);
    while (at < n) {
        size_t skipped = (offset + at) % DIRECT_ALIGNMENT, size = MIN(n - at, DIRECT_PIECE_BYTES - skipped);
        ssize_t got = pread(io.fd, io.aligned, align_up(skipped + size), (off_t)(offset + at - skipped));
        if (got < (ssize_t)(skipped + size)) break;
        memcpy((uint8_t *)out + at, io.aligned + skipped, size);
        at += size;
    }
    direct_end(&io);
    return real_file_read(f, offset + at, (uint8_t *)out + at, n - at, err);
}

/* The partial pages at both ends use the cache, because they are shared with the writes before and after. */
enum status env_file_write_uncached(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *err)
{
    struct direct_io io;
    size_t head = align_up(offset) - offset, at = head;
    if (file_is_encrypted(f)) return encrypted_write(f, env_file_write_uncached, offset, p, n, err);
    if (!direct_begin(f, n, &io)) return env_file_write(f, offset, p, n, err);
    for (size_t size; (size = align_down(MIN(n - at, (size_t)DIRECT_PIECE_BYTES))) != 0; at += size) {
        const uint8_t *from = (const uint8_t *)p + at;
        if (!is_aligned(from)) from = memcpy(io.aligned, from, size);
        if (pwrite(io.fd, from, size, (off_t)(offset + at)) != (ssize_t)size) break;
    }
    direct_end(&io);
    enum status st = real_file_write(f, offset, p, head, err);
    return st == ST_OK ? real_file_write(f, offset + at, (const uint8_t *)p + at, n - at, err) : st;
}

/* Other threads read through the first descriptor, so its flags must stay. The file may have been renamed since it was opened. */
static int direct_descriptor(struct real_file *r)
{
    char path[40];
    if (r->direct_fd != DIRECT_UNOPENED) return r->direct_fd;
    snprintf(path, sizeof path, "/proc/self/fd/%d", r->fd);
    int fd = open_retry(path, O_WRONLY | O_DIRECT);
    return r->direct_fd = fd >= 0 ? fd : DIRECT_REFUSED;
}

enum status env_file_write_pages(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *err)
{
    if (file_is_encrypted(f)) return encrypted_write(f, env_file_write_pages, offset, p, n, err);
    bool suits = (offset | n) % DIRECT_ALIGNMENT == 0;
    if (!suits || f->env->ops->file_write != real_file_write || direct_descriptor(file_of(f)) < 0)
        return env_file_write(f, offset, p, n, err);
    uint8_t *memory = is_aligned(p) ? NULL : mem_alloc(MIN(n, (size_t)PAGES_PIECE_BYTES) + DIRECT_ALIGNMENT);
    size_t at = 0;
    for (size_t size; (size = MIN(n - at, (size_t)PAGES_PIECE_BYTES)) != 0; at += size) {
        const uint8_t *from = (const uint8_t *)p + at;
        if (memory != NULL) from = memcpy(memory + (align_up((uintptr_t)memory) - (uintptr_t)memory), from, size);
        if (pwrite(file_of(f)->direct_fd, from, size, (off_t)(offset + at)) != (ssize_t)size) break;
    }
    mem_free(memory);
    return real_file_write(f, offset + at, (const uint8_t *)p + at, n - at, err);
}
