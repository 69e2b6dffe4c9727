/* pg_dump.c - reads the source's schema by running pg_dump.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/import/postgres/import_internal.h"

enum { SCRIPT_BYTES_MAX = 1 << 30 };

/* Ours without libpq's variables, which could name another server, and with the password. */
static char **environment_of(struct import *im)
{
    const char *password = im->source->values[CONNINFO_PASSWORD];
    size_t count = 0, kept = 0;
    while (environ[count] != NULL) count++;
    char **variables = ARENA_ARRAY(&im->arena, char *, count + 2);
    for (size_t i = 0; i < count; i++)
        if (strncmp(environ[i], "PG", 2) != 0) variables[kept++] = environ[i];
    if (password != NULL) variables[kept] = arena_printf(&im->arena, "PGPASSWORD=%s", password);
    return variables;
}

static char **arguments_of(struct import *im, bool with_grants)
{
    struct conninfo source = *im->source;
    const char *given = source.values[CONNINFO_OPTIONS];
    source.values[CONNINFO_OPTIONS] = arena_printf(&im->arena, "%s -c standard_conforming_strings=on",
                                                   given != NULL ? given : "");
    source.values[CONNINFO_PASSWORD_FILE] = NULL;
    const char *arguments[] = {im->options->pg_dump,
                               arena_printf(&im->arena, "--dbname=%s", conninfo_format(&source, false, &im->arena)),
                               "--schema-only",
                               "--encoding=UTF8",
                               "--no-password",
                               "--no-publications",
                               "--no-subscriptions",
                               "--no-tablespaces",
                               with_grants ? NULL : "--no-owner",
                               "--no-privileges",
                               NULL};
    return arena_copy(&im->arena, arguments, sizeof arguments);
}

static struct bytes content_of(struct import *im, int fd)
{
    off_t size = lseek(fd, 0, SEEK_END);
    if (size < 0 || size > SCRIPT_BYTES_MAX) return (struct bytes){0};
    char *text = arena_zalloc(&im->arena, (size_t)size + 1);
    return pread(fd, text, (size_t)size, 0) == size ? bytes_of(text, (size_t)size) : (struct bytes){0};
}

static bool run_program(struct import *im, char **arguments, int output, int errors)
{
    posix_spawn_file_actions_t actions;
    pid_t pid;
    int status = -1;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, errors, STDERR_FILENO);
    int error = posix_spawnp(&pid, arguments[0], &actions, NULL, arguments, environment_of(im));
    posix_spawn_file_actions_destroy(&actions);
    if (error != 0)
        return sql_fail(&im->err, IMPORT_FAILED,
                        "can't run %s: %s. Install PostgreSQL's client programs, or give --pg-dump", arguments[0],
                        strerror(error));
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    if (status == 0) return true;
    struct bytes said = content_of(im, errors);
    /* If the source has gone away, that is the error, and the command tries again. */
    return ask(im, SOURCE, NULL, "SELECT") &&
           sql_fail(&im->err, IMPORT_FAILED, "pg_dump has failed: %s", said.p != NULL ? (const char *)said.p : "");
}

bool read_schema(struct import *im, bool with_grants, struct dump *out)
{
    int output = memfd_create("schema", MFD_CLOEXEC), errors = memfd_create("errors", MFD_CLOEXEC);
    bool ok = ((output >= 0 && errors >= 0) ||
               sql_fail(&im->err, IMPORT_FAILED, "can't run pg_dump: %s", strerror(errno))) &&
              run_program(im, arguments_of(im, with_grants), output, errors);
    struct bytes script = ok ? content_of(im, output) : (struct bytes){0};
    if (output >= 0) close(output);
    if (errors >= 0) close(errors);
    if (!ok) return false;
    if (script.n == 0) return sql_fail(&im->err, IMPORT_FAILED, "pg_dump has written nothing, or more than 1 GiB");
    *out = dump_split(script, &im->arena);
    return true;
}
