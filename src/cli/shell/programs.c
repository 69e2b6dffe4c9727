/* programs.c - see programs.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * By convention $PAGER and $EDITOR are commands for sh. Nothing else becomes part of a command. */
#include "cli/shell/programs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/text_file.h"
#include "format/pg_message.h"

enum { SH_CANNOT_RUN = 126, SH_NOT_FOUND = 127 };

FILE *pager_open(size_t lines, size_t width)
{
    struct winsize screen;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &screen) != 0 || screen.ws_row == 0 || screen.ws_col == 0) return NULL;
    if (lines * (1 + width / screen.ws_col) < screen.ws_row) return NULL;
    const char *command = getenv("PAGER");
    if (command == NULL) command = "exec \"$(command -v less || echo more)\"";
    fflush(stdout);
    signal(SIGPIPE, SIG_IGN);                           /* the user may quit before the end */
    return *command != 0 ? popen(command, "we") : NULL; /* NOLINT(cert-env33-c): it is the user's own command */
}

bool pager_close(FILE *pager)
{
    int status = pclose(pager);
    return !WIFEXITED(status) || (WEXITSTATUS(status) != SH_CANNOT_RUN && WEXITSTATUS(status) != SH_NOT_FOUND);
}

static enum status edit_file(const char *path, struct buf *out, struct error *err)
{
    struct stat after;
    setenv("CAIRN_EDITED_FILE", path, 1);
    /* NOLINTNEXTLINE(cert-env33-c): it is the user's own command */
    if (system("eval \"${VISUAL:-${EDITOR:-vi}}\" '\"$CAIRN_EDITED_FILE\"'") != 0)
        return error_set(err, ST_CANCELLED, "the editor has failed, so nothing is run");
    if (stat(path, &after) != 0 || after.st_mtime == 0)
        return error_set(err, ST_CANCELLED, "the file was not saved, so nothing is run");
    buf_clear(out);
    return text_file_read_unchecked(path, PG_MESSAGE_BYTES_MAX, out, err);
}

enum status editor_edit(struct buf *text, struct error *err)
{
    char path[PATH_MAX];
    const char *folder = getenv("TMPDIR");
    snprintf(path, sizeof path, "%s/cairn-XXXXXX.sql", folder != NULL && *folder != 0 ? folder : "/tmp");
    int fd = mkostemps(path, (int)strlen(".sql"), O_CLOEXEC);
    if (fd < 0) return error_set(err, ST_IO, "'%s': %s", path, strerror(errno));
    /* With the time 0, even a quick save shows. */
    bool is_written = (text->n == 0 || write(fd, text->p, text->n) == (ssize_t)text->n) &&
                      futimens(fd, (struct timespec[2]){0}) == 0;
    close(fd);
    enum status st = is_written ? edit_file(path, text, err) : error_set(err, ST_IO, "'%s' can't be written", path);
    unlink(path);
    return st;
}
