/* processes.c - starts processes, ends all descendants, and keeps the temporary directory.
 * SPDX-License-Identifier: Apache-2.0 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf_array.h"
#include "cli/run/run_internal.h"

#define DIRECTORY_PREFIX "cairn-run-"
#define LOCKED_MARK      "locked" /* a directory without this file is still being made, or is not of a run */

/* ---- processes ---- */

pid_t run_launch(const struct run *run, const struct launch *launch)
{
    pid_t parent = getpid();
    fflush(NULL);
    pid_t pid = fork();
    if (pid < 0) cli_error("can't start %s: %s", launch->arguments[0], strerror(errno));
    if (pid != 0) return MAX(pid, 0);
    const int descriptors[] = {launch->input, launch->output, launch->errors};
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(EXIT_RUN_FAILED);
    setpgid(0, launch->group);
    for (int i = 0; i < (int)ARRAY_COUNT(descriptors); i++)
        if (descriptors[i] >= 0) dup2(descriptors[i], i);
    signal(SIGPIPE, SIG_DFL);
    sigprocmask(SIG_SETMASK, &run->given_mask, NULL);
    execvpe(launch->program, launch->arguments, launch->environment);
    int cause = errno;
    cli_error("can't run '%s': %s", launch->arguments[0], strerror(cause));
    _exit(cause == ENOENT ? EXIT_NO_COMMAND : EXIT_NOT_EXECUTABLE);
}

/* The line is "PID (NAME) STATE PARENT …", and the name may have any characters. */
static pid_t parent_of(const char *pid)
{
    char path[NAME_MAX + 16], line[256];
    snprintf(path, sizeof path, "/proc/%s/stat", pid);
    FILE *file = fopen(path, "re");
    if (file == NULL) return 0;
    line[fread(line, 1, sizeof line - 1, file)] = 0;
    fclose(file);
    const char *name_end = strrchr(line, ')');
    return name_end != NULL && strlen(name_end) > strlen(") S ") ? (pid_t)strtol(name_end + strlen(") S "), NULL, 10)
                                                                 : 0;
}

void run_list_children(struct buf *out)
{
    siginfo_t ignored;
    if (waitid(P_ALL, 0, &ignored, WEXITED | WNOHANG | WNOWAIT) != 0 && errno == ECHILD) return;
    DIR *processes = opendir("/proc");
    if (processes == NULL) return;
    for (const struct dirent *entry; (entry = readdir(processes)) != NULL;) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 0 && parent_of(entry->d_name) == getpid()) buf_put(out, &pid, sizeof pid);
    }
    closedir(processes);
}

static bool is_among(const struct buf *pids, pid_t pid)
{
    for (size_t i = 0; i < BUF_COUNT(*pids, pid_t); i++)
        if (BUF_ITEMS(*pids, pid_t)[i] == pid) return true;
    return false;
}

/* A child keeps its pid until it is reaped, so the signal can't reach a stranger. One that runs as another user can't be killed. */
void run_end_descendants(const struct buf *spared)
{
    for (size_t killed = 1; killed != 0;) {
        struct buf children = {0};
        run_list_children(&children);
        pid_t *pids = BUF_ITEMS(children, pid_t);
        killed = 0;
        for (size_t i = 0; i < BUF_COUNT(children, pid_t); i++)
            if (!is_among(spared, pids[i]) && kill(pids[i], SIGKILL) == 0) pids[killed++] = pids[i];
        for (size_t i = 0; i < killed; i++) waitpid(pids[i], NULL, 0);
        buf_deinit(&children);
    }
}

/* ---- the directory ---- */

static int remove_entry(const char *path, const struct stat *is, int type, struct FTW *walk) { return remove(path); }

static bool remove_tree(const char *path)
{
    return nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) == 0;
}

static void remove_if_abandoned(const char *path)
{
    struct stat is;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return;
    if (fstat(fd, &is) == 0 && is.st_uid == geteuid() && faccessat(fd, LOCKED_MARK, F_OK, 0) == 0 &&
        flock(fd, LOCK_EX | LOCK_NB) == 0)
        remove_tree(path);
    close(fd);
}

static void remove_abandoned(const char *parent)
{
    DIR *entries = opendir(parent);
    if (entries == NULL) return;
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;) {
        char path[PATH_MAX];
        if (strncmp(entry->d_name, DIRECTORY_PREFIX, strlen(DIRECTORY_PREFIX)) == 0 &&
            (size_t)snprintf(path, sizeof path, "%s/%s", parent, entry->d_name) < sizeof path)
            remove_if_abandoned(path);
    }
    closedir(entries);
}

bool run_make_directory(struct run *run)
{
    const char *parent = getenv("TMPDIR");
    if (parent == NULL || parent[0] == 0) parent = "/tmp";
    remove_abandoned(parent);
    snprintf(run->directory, sizeof run->directory, "%s/" DIRECTORY_PREFIX "XXXXXX", parent);
    bool is_made = mkdtemp(run->directory) != NULL;
    int lock = is_made ? open(run->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    int mark = lock >= 0 && flock(lock, LOCK_EX) == 0 ? openat(lock, LOCKED_MARK, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)
                                                      : -1;
    if (mark >= 0) return close(mark) == 0;
    cli_error("can't make a directory in '%s': %s. TMPDIR chooses another place", parent, strerror(errno));
    if (is_made) rmdir(run->directory);
    return false;
}

void run_remove_directory(const struct run *run)
{
    if (!remove_tree(run->directory) && errno != ENOENT)
        cli_error("can't remove '%s': %s", run->directory, strerror(errno));
}
