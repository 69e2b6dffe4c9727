/* real_program.c - sandboxes and programs, with POSIX processes.
 * SPDX-License-Identifier: Apache-2.0 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/pairs.h"
#include "base/units.h"
#include "env/descriptors.h"
#include "env/program.h"

enum {
    NOBODY = 65534,
    NICENESS = 10,
    POLL_MS = 50,
    REMOVE_DEPTH_MAX = 100,
    VARIABLES_MAX = 32,
    EXIT_NOT_STARTED = 126
};

/* Descriptor 3 is a pipe that only the node holds open. When the node dies, the read ends and the process group is killed. */
static const char supervisor[] = "( (read -r line <&3; kill -KILL 0) & ) >/dev/null 2>&1; exec /bin/sh -c \"$1\" 3<&-";

struct sandbox {
    char path[PATH_MAX];
    int directory, work, data;
    uint64_t read_offset;
    bool changes_user;
    uid_t user;
    gid_t group;
};

static enum status system_error(struct error *err, const char *action)
{
    char text[128];
    return error_set(err, ST_IO, "could not %s: %s", action, strerror_r(errno, text, sizeof text));
}

static void close_descriptor(int *fd)
{
    if (*fd >= 0) close(*fd);
    *fd = -1;
}

static const char *variable_or(const char *name, const char *fallback)
{
    const char *value = getenv(name); /* NOLINT(concurrency-mt-unsafe): the node never changes its environment */
    return value != NULL && value[0] == '/' ? value : fallback;
}

/* ---- the directory ---- */

static void name_prefix(const char *owner, char out[40])
{
    char absolute[PATH_MAX];
    if (realpath(owner, absolute) != NULL) owner = absolute;
    snprintf(out, 40, "cairn-job-%016" PRIx64 "-", hash64(bytes_str(owner), 0));
}

/* Follows no symbolic link, because a program has chosen what lies here. */
static void remove_tree(int parent, const char *name, unsigned depth)
{
    if (unlinkat(parent, name, 0) == 0 || depth > REMOVE_DEPTH_MAX) return;
    if (geteuid() != 0) fchmodat(parent, name, 0700, AT_SYMLINK_NOFOLLOW);
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *directory = fd >= 0 ? fdopendir(fd) : NULL;
    if (directory == NULL) {
        close_descriptor(&fd);
        return;
    }
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            remove_tree(fd, entry->d_name, depth + 1);
    closedir(directory);
    unlinkat(parent, name, AT_REMOVEDIR);
}

static bool close_to_others(const char *directory)
{
    struct stat status;
    return stat(directory, &status) == 0 &&
           ((status.st_mode & 077) == 0 || chmod(directory, status.st_mode & 07700) == 0);
}

void sandbox_remove_stale(const char *owner)
{
    char prefix[40];
    DIR *directory = opendir(variable_or("TMPDIR", "/tmp"));
    if (directory == NULL) return;
    name_prefix(owner, prefix);
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        struct stat status;
        if (strncmp(entry->d_name, prefix, strlen(prefix)) == 0 &&
            fstatat(dirfd(directory), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0 && status.st_uid == geteuid())
            remove_tree(dirfd(directory), entry->d_name, 0);
    }
    closedir(directory);
    if (geteuid() == 0) (void)close_to_others(owner); /* other nodes on this machine may run programs first */
}

static void choose_user(struct sandbox *box)
{
    struct passwd entry, *found = NULL;
    char strings[4096];
    box->changes_user = geteuid() == 0;
    getpwnam_r("nobody", &entry, strings, sizeof strings, &found);
    box->user = found != NULL ? found->pw_uid : NOBODY;
    box->group = found != NULL ? found->pw_gid : NOBODY;
}

static bool give_to_user(const struct sandbox *box, int fd)
{
    return !box->changes_user || fchown(fd, box->user, box->group) == 0;
}

/* The file loses its name at once, so its space comes back even if the node crashes. */
static enum status open_data_file(const struct sandbox *box, int *out, struct error *err)
{
    *out = openat(box->directory, "data", O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (*out < 0 || unlinkat(box->directory, "data", 0) != 0 || !give_to_user(box, *out))
        return system_error(err, "create a scratch file");
    return ST_OK;
}

static bool open_directories(struct sandbox *box)
{
    box->directory = open(box->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (box->directory < 0 || fchmod(box->directory, 0711) != 0 || mkdirat(box->directory, "work", 0700) != 0)
        return false;
    box->work = openat(box->directory, "work", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return box->work >= 0 && give_to_user(box, box->work);
}

enum status sandbox_open(const char *owner, struct sandbox **out, struct error *err)
{
    char prefix[40];
    if (!descriptors_allow(DESCRIPTOR_WORK)) return error_set(err, ST_OVERLOADED, DESCRIPTORS_SHORT_TEXT);
    if (geteuid() == 0 && !close_to_others(owner)) return system_error(err, "close the data directory to programs");
    struct sandbox *box = mem_zalloc(sizeof *box);
    box->directory = box->work = box->data = -1;
    choose_user(box);
    name_prefix(owner, prefix);
    snprintf(box->path, sizeof box->path, "%s/%sXXXXXX", variable_or("TMPDIR", "/tmp"), prefix);
    if (mkdtemp(box->path) == NULL) box->path[0] = 0;
    enum status st = box->path[0] != 0 && open_directories(box) ? open_data_file(box, &box->data, err)
                                                                : system_error(err, "create a scratch directory");
    if (st == ST_OK) *out = box;
    else sandbox_close(box);
    return st;
}

void sandbox_close(struct sandbox *box)
{
    if (box == NULL) return;
    close_descriptor(&box->data);
    close_descriptor(&box->work);
    close_descriptor(&box->directory);
    if (box->path[0] != 0) remove_tree(AT_FDCWD, box->path, 0);
    mem_free(box);
}

/* ---- its files ---- */

static enum status write_all(int fd, struct bytes data, struct error *err)
{
    while (data.n > 0) {
        ssize_t written = write(fd, data.p, data.n);
        if (written < 0 && errno != EINTR) return system_error(err, "write a scratch file");
        if (written > 0) data = bytes_of(data.p + written, data.n - (size_t)written);
    }
    return ST_OK;
}

enum status sandbox_add_file(struct sandbox *box, const char *name, struct bytes content, struct error *err)
{
    ASSERT(strchr(name, '/') == NULL);
    int fd = openat(box->work, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700);
    enum status st = fd >= 0 && give_to_user(box, fd) ? write_all(fd, content, err)
                                                      : system_error(err, "create a file of the job");
    close_descriptor(&fd);
    return st;
}

enum status sandbox_write(struct sandbox *box, struct bytes data, struct error *err)
{
    return write_all(box->data, data, err);
}

enum status sandbox_read(struct sandbox *box, size_t max, struct buf *out, struct error *err)
{
    buf_reserve(out, max);
    ssize_t count = pread(box->data, out->p + out->n, max, (off_t)box->read_offset);
    if (count < 0) return system_error(err, "read a scratch file");
    out->n += (size_t)count;
    box->read_offset += (uint64_t)count;
    return ST_OK;
}

/* ---- programs ---- */

struct process {
    struct sandbox *box;
    const struct program *program;
    int output_pipe[2], error_pipe[2], lifeline[2];
    int output; /* the file */
    uint64_t output_bytes;
    pid_t pid;
    int input; /* borrowed */
};

/* `out` points into `strings`. */
static void make_environment(const struct process *p, struct buf *strings, char *out[VARIABLES_MAX + 1])
{
    struct bytes given = p->program->environment;
    size_t count = 0;
    buf_printf(strings, "PATH=%s%c", variable_or("PATH", "/usr/local/bin:/usr/bin:/bin"), 0);
    buf_printf(strings, "HOME=%s/work%cTMPDIR=%s/work%c", p->box->path, 0, p->box->path, 0);
    for (struct pair pair; pairs_next(&given, &pair);) buf_printf(strings, "%s=%s%c", pair.name, pair.value, 0);
    for (size_t at = 0; at < strings->n; at += strlen((char *)strings->p + at) + 1) {
        ASSERT(count < VARIABLES_MAX);
        out[count++] = (char *)strings->p + at;
    }
    out[count] = NULL;
}

static bool lower_limit(int resource, uint64_t value)
{
    struct rlimit limit;
    if (getrlimit(resource, &limit) != 0) return false;
    limit.rlim_cur = limit.rlim_max = MIN(limit.rlim_max, value);
    return setrlimit(resource, &limit) == 0;
}

/* The node has other threads, so between fork and exec the child only makes system calls. */
static _Noreturn void become_program(const struct process *p, char **environment)
{
    static const char failure[] = "cairn: could not start the program with its user and limits\n";
    const struct sandbox *box = p->box;
    char *arguments[] = {"sh", "-c", (char *)supervisor, "sh", (char *)p->program->command, NULL};
    sigset_t none;
    sigemptyset(&none);
    bool ready = setsid() >= 0 && fchdir(box->work) == 0 && dup2(p->input, 0) == 0 && dup2(p->output_pipe[1], 1) == 1 &&
                 dup2(p->error_pipe[1], 2) == 2 && dup2(p->lifeline[0], 3) == 3 &&
                 signal(SIGPIPE, SIG_DFL) != SIG_ERR && signal(SIGXFSZ, SIG_DFL) != SIG_ERR &&
                 pthread_sigmask(SIG_SETMASK, &none, NULL) == 0;
    closefrom(4);
    setpriority(PRIO_PROCESS, 0, MAX(getpriority(PRIO_PROCESS, 0), NICENESS));
    if (ready && box->changes_user)
        ready = setgroups(0, NULL) == 0 && setgid(box->group) == 0 && setuid(box->user) == 0;
    if (ready && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && lower_limit(RLIMIT_CORE, 0) &&
        lower_limit(RLIMIT_FSIZE, p->program->output_bytes) && lower_limit(RLIMIT_DATA, p->program->memory_bytes))
        execve("/bin/sh", arguments, environment);
    (void)!write(2, failure, sizeof failure - 1);
    _exit(EXIT_NOT_STARTED);
}

static enum status start(struct process *p, struct error *err)
{
    struct buf strings = {0};
    char *environment[VARIABLES_MAX + 1];
    if (pipe2(p->output_pipe, O_CLOEXEC) != 0 || pipe2(p->error_pipe, O_CLOEXEC) != 0 ||
        pipe2(p->lifeline, O_CLOEXEC) != 0 || !give_to_user(p->box, p->output_pipe[1]) ||
        !give_to_user(p->box, p->error_pipe[1]) || lseek(p->box->data, 0, SEEK_SET) != 0)
        return system_error(err, "create the pipes of a program");
    make_environment(p, &strings, environment);
    p->pid = fork();
    if (p->pid == 0) become_program(p, environment);
    enum status st = p->pid > 0 ? ST_OK : system_error(err, "start a process");
    buf_deinit(&strings);
    close_descriptor(&p->output_pipe[1]);
    close_descriptor(&p->error_pipe[1]);
    return st;
}

/* Takes what one of the two pipes holds, and closes it at its end. */
static enum status drain(struct process *p, int *fd, struct error *err)
{
    uint8_t piece[65536];
    char limit[32];
    ssize_t count = read(*fd, piece, sizeof piece);
    if (count < 0) return errno == EINTR ? ST_OK : system_error(err, "read from a program");
    if (count == 0) {
        close_descriptor(fd);
        return ST_OK;
    }
    if (fd == &p->error_pipe[0]) {
        p->program->on_stderr(p->program->ctx, bytes_of(piece, (size_t)count));
        return ST_OK;
    }
    p->output_bytes += (uint64_t)count;
    if (p->output_bytes <= p->program->output_bytes) return write_all(p->output, bytes_of(piece, (size_t)count), err);
    format_size(p->program->output_bytes, limit, sizeof limit);
    return error_set(err, ST_INVALID, "wrote more than the limit of %s", limit);
}

static uint64_t monotonic_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / NS_PER_MS;
}

/* Leaves the process unreaped, so that its id still names its group when that is killed. */
static bool has_exited(pid_t pid)
{
    siginfo_t info = {0};
    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

/* Returns ST_OK once the program has exited and both of its pipes have ended. */
static enum status watch(struct process *p, struct error *err)
{
    uint64_t deadline_ms = monotonic_ms() + p->program->time_ms;
    enum status st = ST_OK;
    while (st == ST_OK) {
        struct pollfd pipes[] = {{p->output_pipe[0], POLLIN}, {p->error_pipe[0], POLLIN}};
        bool ended = pipes[0].fd < 0 && pipes[1].fd < 0;
        if (ended && has_exited(p->pid)) break;
        if (atomic_load(p->program->stop)) return error_set(err, ST_CANCELLED, "was stopped");
        if (monotonic_ms() > deadline_ms) {
            char limit[32];
            format_duration(p->program->time_ms * NS_PER_MS, limit, sizeof limit);
            return error_set(err, ST_INVALID, "ran longer than the limit of %s", limit);
        }
        if (poll(pipes, 2, ended ? 2 : POLL_MS) <= 0) continue;
        if (pipes[0].revents != 0) st = drain(p, &p->output_pipe[0], err);
        if (st == ST_OK && pipes[1].revents != 0) st = drain(p, &p->error_pipe[0], err);
    }
    return st;
}

static enum status reap(pid_t pid, enum status st, struct error *err)
{
    int status = 0;
    kill(pid, SIGKILL); /* it may not have its own group yet */
    kill(-pid, SIGKILL);
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR) return system_error(err, "wait for a program");
    while (waitpid(-pid, NULL, 0) > 0) {
    } /* as process 1 of a container, the node inherits the orphans */
    if (st != ST_OK) return st;
    if (WIFSIGNALED(status)) return error_set(err, ST_INVALID, "was ended by signal %d", WTERMSIG(status));
    return WEXITSTATUS(status) == 0 ? ST_OK : error_set(err, ST_INVALID, "exited with status %d", WEXITSTATUS(status));
}

enum status sandbox_run(struct sandbox *box, const struct program *program, struct error *err)
{
    struct process p = {box, program, {-1, -1}, {-1, -1}, {-1, -1}, -1, .input = box->data};
    enum status st = open_data_file(box, &p.output, err);
    if (st == ST_OK) st = start(&p, err);
    if (st == ST_OK) st = reap(p.pid, watch(&p, err), err);
    for (size_t end = 0; end < 2; end++) {
        close_descriptor(&p.output_pipe[end]);
        close_descriptor(&p.error_pipe[end]);
        close_descriptor(&p.lifeline[end]);
    }
    close_descriptor(&box->data);
    box->data = p.output;
    box->read_offset = 0;
    return st;
}

const struct sandbox_calls real_sandboxes = {sandbox_open,  sandbox_close, sandbox_remove_stale, sandbox_add_file,
                                             sandbox_write, sandbox_read,  sandbox_run};

/* ---- coprocesses ---- */

enum { EXIT_WAIT_MS = 1000 };

struct coprocess {
    struct process base;
    int input_pipe[2];
    bool reaped;
    size_t written, lines; /* in the exchange at hand */
    uint64_t deadline_ms;
};

enum status coprocess_start(struct sandbox *box, const struct program *program, struct coprocess **out,
                            struct error *err)
{
    struct coprocess *p = mem_alloc(sizeof *p);
    *p = (struct coprocess){{box, program, {-1, -1}, {-1, -1}, {-1, -1}, -1}, {-1, -1}};
    bool has_pipe = pipe2(p->input_pipe, O_CLOEXEC) == 0 && give_to_user(box, p->input_pipe[0]) &&
                    fcntl(p->input_pipe[1], F_SETFL, O_NONBLOCK) == 0;
    p->base.input = p->input_pipe[0];
    enum status st = has_pipe ? start(&p->base, err) : system_error(err, "create the pipes of a program");
    close_descriptor(&p->input_pipe[0]);
    if (st == ST_OK) *out = p;
    else coprocess_end(p);
    return st;
}

void coprocess_end(struct coprocess *p)
{
    if (p == NULL) return;
    if (p->base.pid > 0 && !p->reaped) (void)reap(p->base.pid, ST_CANCELLED, &(struct error){0});
    for (size_t end = 0; end < 2; end++) {
        close_descriptor(&p->input_pipe[end]);
        close_descriptor(&p->base.output_pipe[end]);
        close_descriptor(&p->base.error_pipe[end]);
        close_descriptor(&p->base.lifeline[end]);
    }
    mem_free(p);
}

/* Its output has ended. It gets a moment to say why, and to exit. */
static enum status explain_end(struct coprocess *p, struct error *err)
{
    for (uint64_t deadline_ms = monotonic_ms() + EXIT_WAIT_MS; monotonic_ms() < deadline_ms;) {
        struct pollfd errors = {p->base.error_pipe[0], POLLIN};
        bool exited = has_exited(p->base.pid);
        if (poll(&errors, 1, exited ? 0 : 2) > 0) (void)drain(&p->base, &p->base.error_pipe[0], err);
        else if (exited) break;
    }
    p->reaped = true;
    enum status st = reap(p->base.pid, ST_OK, err);
    return st != ST_OK ? st : error_set(err, ST_INVALID, "exited without an answer");
}

static enum status read_answers(struct exchange *exchange, size_t output_bytes_max)
{
    enum { PIECE_BYTES = 65536 };
    struct coprocess *p = exchange->process;
    struct buf *output = &exchange->output;
    char limit[32];
    buf_reserve(output, PIECE_BYTES);
    ssize_t count = read(p->base.output_pipe[0], output->p + output->n, PIECE_BYTES);
    if (count < 0) return errno == EINTR ? ST_OK : system_error(&exchange->err, "read from a program");
    if (count == 0) return explain_end(p, &exchange->err);
    size_t lines_before = p->lines;
    for (ssize_t i = 0; i < count; i++) p->lines += output->p[output->n++] == '\n';
    if (p->lines != lines_before) p->deadline_ms = monotonic_ms() + p->base.program->time_ms;
    if (output->n <= output_bytes_max) return ST_OK;
    format_size(output_bytes_max, limit, sizeof limit);
    return error_set(&exchange->err, ST_INVALID, "wrote more than %s for one batch of records", limit);
}

/* `events` are those of its input, its output and its standard error. */
static enum status serve_exchange(struct exchange *exchange, const struct pollfd events[3], size_t output_bytes_max)
{
    struct coprocess *p = exchange->process;
    char limit[32];
    if (events[0].revents != 0) {
        ssize_t count = write(p->input_pipe[1], exchange->input.p + p->written, exchange->input.n - p->written);
        if (count > 0) p->written += (size_t)count;
        else if (errno == EPIPE) close_descriptor(&p->input_pipe[1]);
    }
    enum status st = events[2].revents != 0 ? drain(&p->base, &p->base.error_pipe[0], &exchange->err) : ST_OK;
    if (st == ST_OK && events[1].revents != 0) st = read_answers(exchange, output_bytes_max);
    if (st != ST_OK) return st;
    if (atomic_load(p->base.program->stop)) return error_set(&exchange->err, ST_CANCELLED, "was stopped");
    if (monotonic_ms() <= p->deadline_ms) return ST_OK;
    format_duration(p->base.program->time_ms * NS_PER_MS, limit, sizeof limit);
    return error_set(&exchange->err, ST_INVALID, "did not answer within %s (does it flush each line?)", limit);
}

static bool is_under_way(const struct exchange *exchange)
{
    const struct coprocess *p = exchange->process;
    return exchange->status == ST_OK && (p->lines < exchange->lines || p->written < exchange->input.n);
}

void coprocess_exchange(struct exchange *exchanges, size_t count, size_t output_bytes_max)
{
    struct pollfd *events = mem_alloc(3 * count * sizeof *events);
    for (struct exchange *exchange = exchanges; exchange < exchanges + count; exchange++) {
        struct coprocess *p = exchange->process;
        buf_clear(&exchange->output);
        exchange->status = ST_OK;
        p->written = p->lines = 0;
        p->deadline_ms = monotonic_ms() + p->base.program->time_ms;
    }
    for (;;) {
        bool any = false;
        for (size_t i = 0; i < count; i++) {
            const struct coprocess *p = exchanges[i].process;
            bool active = is_under_way(&exchanges[i]), writes = active && p->written < exchanges[i].input.n;
            events[3 * i] = (struct pollfd){writes ? p->input_pipe[1] : -1, POLLOUT};
            events[3 * i + 1] = (struct pollfd){active ? p->base.output_pipe[0] : -1, POLLIN};
            events[3 * i + 2] = (struct pollfd){active ? p->base.error_pipe[0] : -1, POLLIN};
            any = any || active;
        }
        if (!any) break;
        poll(events, 3 * count, POLL_MS);
        for (size_t i = 0; i < count; i++)
            if (is_under_way(&exchanges[i]))
                exchanges[i].status = serve_exchange(&exchanges[i], &events[3 * i], output_bytes_max);
    }
    mem_free(events);
}
