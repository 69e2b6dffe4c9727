/* copy.c - cairn fs cp: copies files and trees to, from and within a cluster, several at a time.
 * SPDX-License-Identifier: Apache-2.0 */
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/files/remote.h"
#include "cli/result.h"
#include "wire/http/http_text.h"

#define PROGRESS_NS (250 * NS_PER_MS)

enum { PIECE_BYTES = 1 << 20 };

/* Paths in the cluster keep their REMOTE_PREFIX. */
struct item {
    struct link link;
    char *from, *to;
    bool is_directory;
    struct buf way; /* the real paths of the local directories that have led to it, each with its NUL */
};

struct copying {
    struct remote *main;
    struct fiber *main_fiber;
    struct copy_options options;
    struct list items;
    size_t workers, failures;
    uint64_t files, files_found, bytes;
};

static bool is_remote(const char *path) { return remote_path(path) != path; }

static enum status local_failure(struct error *err, const char *path)
{
    return error_set(err, errno == ENOENT ? ST_NOT_FOUND : ST_IO, "%s: %s", path, strerror(errno));
}

/* ---- one file ---- */

struct stream {
    FILE *file;
    uint64_t *bytes;
};

static enum status read_piece(void *ctx, struct buf *out, struct error *err)
{
    struct stream *s = ctx;
    buf_reserve(out, PIECE_BYTES + 2);
    out->n = fread(out->p, 1, PIECE_BYTES, s->file);
    *s->bytes += out->n;
    return ferror(s->file) ? local_failure(err, "reading") : ST_OK;
}

static enum status write_piece(void *ctx, struct bytes data, struct error *err)
{
    struct stream *s = ctx;
    *s->bytes += data.n;
    return fwrite(data.p, 1, data.n, s->file) == data.n ? ST_OK : local_failure(err, "writing");
}

enum status remote_download(struct remote *r, const char *path, FILE *out, uint64_t *bytes)
{
    struct stream s = {.file = out};
    struct http_link_request request = {.method = "GET", .sink = write_piece, .ctx = &s};
    s.bytes = bytes;
    enum status st = remote_hdfs(r, &request, path, "OPEN");
    buf_deinit(&request.answer);
    return st;
}

/* Writes beside the target and renames, so that a download which fails leaves what was there. */
static enum status download(struct copying *c, struct remote *r, const struct item *item)
{
    struct stat existing;
    char name[64];
    const char *slash = strrchr(item->to, '/');
    bool direct = stat(item->to, &existing) == 0 && !S_ISREG(existing.st_mode); /* a device or a pipe is not replaced */
    struct buf path = {0};
    snprintf(name, sizeof name, ".cairn-%016llx.part", (unsigned long long)env_random_u64(env_loop_env(r->loop)));
    buf_printf(&path, "%.*s%s", slash != NULL ? (int)(slash + 1 - item->to) : 0, item->to, name);
    buf_put_u8(&path, 0);
    const char *temporary = (const char *)path.p;
    FILE *file = direct ? fopen(item->to, "wb") : fopen(temporary, "wbx");
    enum status st = file != NULL ? remote_download(r, remote_path(item->from), file, &c->bytes)
                                  : local_failure(&r->err, item->to);
    if (file != NULL && fclose(file) != 0 && st == ST_OK) st = local_failure(&r->err, item->to);
    if (st == ST_OK && !direct && rename(temporary, item->to) != 0) st = local_failure(&r->err, item->to);
    if (st != ST_OK && !direct) unlink(temporary);
    buf_deinit(&path);
    return st;
}

static enum status upload(struct copying *c, struct remote *r, const struct item *item)
{
    struct stream s = {strcmp(item->from, "-") == 0 ? stdin : fopen(item->from, "rb"), &c->bytes};
    struct http_link_request request = {.method = "PUT", .source = read_piece, .ctx = &s};
    if (s.file == NULL) return local_failure(&r->err, item->from);
    enum status st = remote_hdfs(r, &request, remote_path(item->to), "CREATE&overwrite=true&data=true");
    if (s.file != stdin) fclose(s.file);
    buf_deinit(&request.answer);
    return st;
}

static enum status copy_within(struct remote *r, const struct item *item)
{
    struct buf header = {0};
    buf_printf(&header, "x-amz-copy-source: ");
    http_escape(remote_path(item->from), true, &header);
    buf_put_u8(&header, 0);
    enum status st = remote_s3(r, "PUT", remote_path(item->to), "", (const char *)header.p, NULL);
    buf_deinit(&header);
    return st;
}

/* ---- directories ---- */

static void work(void *ctx);

static void add_item(struct copying *c, char *from, char *to, bool is_directory, struct bytes way)
{
    struct item *item = mem_zalloc(sizeof *item);
    item->from = from;
    item->to = to;
    item->is_directory = is_directory;
    if (is_directory && way.n != 0) buf_put_bytes(&item->way, way);
    c->files_found += !is_directory;
    list_push_front(&c->items, &item->link);
    if (c->workers == c->options.parallel) return;
    c->workers++;
    fiber_start(c->main->fibers, work, c);
}

static void warn(const char *path, const char *text)
{
    fputs(isatty(STDERR_FILENO) ? "\r\033[Kcairn: " : "cairn: ", stderr);
    remote_print(stderr, path);
    fputs(": ", stderr);
    remote_print(stderr, text);
    fputc('\n', stderr);
}

/* Is the second path the first, or under it? Slashes count once, and at the ends not at all. */
static bool lies_within(const char *outer, const char *inner)
{
    while (*(outer += strspn(outer, "/")) != 0) {
        size_t n = strcspn(outer, "/");
        inner += strspn(inner, "/");
        if (strcspn(inner, "/") != n || strncmp(outer, inner, n) != 0) return false;
        outer += n;
        inner += n;
    }
    return true;
}

/* Adds a local directory to its own way. A link to a directory that holds one of those on the way would be followed for ever. */
static enum status enter_local(struct remote *r, struct item *item)
{
    char real[PATH_MAX];
    if (realpath(item->from, real) == NULL) return local_failure(&r->err, item->from);
    for (size_t at = 0; at < item->way.n; at += strlen((const char *)item->way.p + at) + 1)
        if (lies_within(real, (const char *)item->way.p + at))
            return error_set(&r->err, ST_INVALID, "this link leads back to %s, which holds it", real);
    buf_put(&item->way, real, strlen(real) + 1);
    return ST_OK;
}

/* Links are followed. An entry that can't be copied counts as a failure, so that nobody takes the copy for whole. */
static void add_local(struct copying *c, const struct item *directory, const char *name)
{
    struct stat status;
    char *from = remote_join(directory->from, name);
    bool exists = stat(from, &status) == 0;
    if (exists && (S_ISDIR(status.st_mode) || S_ISREG(status.st_mode))) {
        add_item(c, from, remote_join(directory->to, name), S_ISDIR(status.st_mode), buf_view(&directory->way));
        return;
    }
    warn(from, exists ? "it is neither a file nor a directory" : strerror(errno));
    c->failures++;
    mem_free(from);
}

static enum status expand_local(struct copying *c, struct remote *r, const struct item *item)
{
    DIR *directory = opendir(item->from);
    if (directory == NULL) return local_failure(&r->err, item->from);
    for (struct dirent *entry; errno = 0, (entry = readdir(directory)) != NULL;)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) add_local(c, item, entry->d_name);
    enum status st = errno == 0 ? ST_OK : local_failure(&r->err, item->from);
    closedir(directory);
    return st;
}

static enum status expand_remote(struct copying *c, struct remote *r, const struct item *item)
{
    json_t *entries;
    bool complete;
    enum status st = remote_list(r, remote_path(item->from), &entries, &complete);
    if (st == ST_OK && !complete)
        st = error_set(&r->err, ST_UNSUPPORTED,
                       "the directory has keys that are not valid paths; copy it with an S3 client");
    for (size_t i = 0; st == ST_OK && i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        const char *name = remote_text(entry, "pathSuffix");
        if (name[0] == 0 || strchr(name, '/') != NULL || strcmp(name, "..") == 0)
            st = error_set(&r->err, ST_INVALID, "the listing holds the name '%s', which would leave the directory",
                           name);
        else
            add_item(c, remote_join(item->from, name), remote_join(item->to, name),
                     strcmp(remote_text(entry, "type"), "DIRECTORY") == 0, (struct bytes){0});
    }
    json_decref(entries);
    return st;
}

static enum status copy_directory(struct copying *c, struct remote *r, struct item *item)
{
    json_t *made = NULL;
    enum status st = is_remote(item->from) ? ST_OK : enter_local(r, item);
    if (st != ST_OK) return st;
    if (is_remote(item->to)) st = remote_hdfs_json(r, "PUT", remote_path(item->to), "MKDIRS", "boolean", &made);
    else if (mkdir(item->to, 0777) != 0 && errno != EEXIST) st = local_failure(&r->err, item->to);
    json_decref(made);
    if (st != ST_OK) return st;
    return is_remote(item->from) ? expand_remote(c, r, item) : expand_local(c, r, item);
}

static void work(void *ctx)
{
    struct copying *c = ctx;
    struct remote r = remote_sibling(c->main);
    for (struct link *k; (k = list_pop_front(&c->items)) != NULL;) {
        struct item *item = CONTAINER_OF(k, struct item, link);
        enum status st = item->is_directory       ? copy_directory(c, &r, item)
                         : !is_remote(item->from) ? upload(c, &r, item)
                         : !is_remote(item->to)   ? download(c, &r, item)
                                                  : copy_within(&r, item);
        if (st != ST_OK) warn(item->from, r.err.text);
        c->failures += st != ST_OK;
        c->files += st == ST_OK && !item->is_directory;
        mem_free(item->from);
        mem_free(item->to);
        buf_deinit(&item->way);
        mem_free(item);
    }
    http_link_free(r.link);
    c->workers--;
    fiber_wake(c->main_fiber);
}

/* ---- the command ---- */

static enum status is_directory(struct remote *r, const char *path, bool *out)
{
    struct stat status = {0};
    if (is_remote(path)) return remote_is_directory(r, remote_path(path), out);
    enum status st = strcmp(path, "-") == 0 || stat(path, &status) == 0 ? ST_OK : local_failure(&r->err, path);
    *out = S_ISDIR(status.st_mode);
    return st;
}

/* The last segment of a path; "" for "." and "..", whose content is copied. The caller frees it. */
static char *last_segment(const char *path)
{
    size_t end = strlen(path), start;
    while (end > 0 && path[end - 1] == '/') end--;
    for (start = end; start > 0 && path[start - 1] != '/';) start--;
    char *name = mem_zalloc(end - start + 1);
    memcpy(name, path + start, end - start);
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) name[0] = 0;
    return name;
}

static enum status add_source(struct copying *c, const char *source, const char *target, bool into)
{
    struct remote *r = c->main;
    bool directory;
    if (!is_remote(source) && !is_remote(target))
        return error_set(&r->err, ST_INVALID,
                         "neither side is in the cluster: write such a path as " REMOTE_PREFIX "/BUCKET/PATH");
    if (into && strcmp(source, "-") == 0)
        return error_set(&r->err, ST_INVALID, "standard input needs the name of a file as its target");
    enum status st = is_directory(r, source, &directory);
    if (st != ST_OK) return st;
    if (directory && !c->options.recursive)
        return error_set(&r->err, ST_INVALID, "%s is a directory: copy it with --recursive", source);
    char *name = last_segment(remote_path(source)), *to = remote_join(target, into ? name : "");
    mem_free(name);
    if (is_remote(source) && is_remote(to) && lies_within(remote_path(source), remote_path(to))) {
        mem_free(to);
        return error_set(&r->err, ST_INVALID, "%s can't be copied into itself", source);
    }
    add_item(c, mem_strdup(source), to, directory, (struct bytes){0});
    return ST_OK;
}

static void show_progress(const struct copying *c, uint64_t elapsed_ns)
{
    char done[32], found[32], bytes[32], rate[32];
    fprintf(stderr, "\r\033[K%s of %s files, %s, %s/s", cli_thousands(c->files, done),
            cli_thousands(c->files_found, found), cli_bytes(c->bytes, bytes),
            cli_bytes(c->bytes * 1000 / (elapsed_ns / NS_PER_MS + 1), rate));
}

enum status remote_copy(struct remote *r, char **sources, size_t count, const char *target, struct copy_options options)
{
    struct copying c = {.main = r, .main_fiber = fiber_current(), .options = options};
    struct env *env = env_loop_env(r->loop);
    uint64_t began_ns = env_now_ns(env);
    bool into, shows = !options.quiet && isatty(STDERR_FILENO);
    char files[32], bytes[32];
    list_init(&c.items);
    enum status st = is_directory(r, target, &into);
    if (st == ST_NOT_FOUND) st = ST_OK;
    into = into || (target[0] != 0 && target[strlen(target) - 1] == '/');
    if (st == ST_OK && count > 1 && !into)
        st = error_set(&r->err, ST_INVALID, "%s must be a directory to take several sources", target);
    for (size_t i = 0; st == ST_OK && i < count; i++) st = add_source(&c, sources[i], target, into);
    while (c.workers > 0) {
        fiber_suspend_for(PROGRESS_NS);
        if (shows) show_progress(&c, env_now_ns(env) - began_ns);
    }
    if (shows) fputs("\r\033[K", stderr);
    if (st == ST_OK && c.failures != 0)
        st = error_set(&r->err, ST_IO, "%zu could not be copied, and %s were", c.failures,
                       cli_thousands(c.files, files));
    CLI_RESULT(FIELD("files", c.files), FIELD("bytes", c.bytes), FIELD("failures", c.failures));
    if (st != ST_OK || options.quiet) return st;
    cli_say("copied %s %s%s%s\n", cli_thousands(c.files, files), c.files == 1 ? "file" : "files",
            c.bytes != 0 ? ", " : "", c.bytes != 0 ? cli_bytes(c.bytes, bytes) : "");
    return ST_OK;
}
