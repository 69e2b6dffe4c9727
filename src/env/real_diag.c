/* real_diag.c - prints events to stderr, one line and one write each.
 * SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "env/real_internal.h"
#include "env/recent_events.h"

void real_time_text(char out[REAL_TIME_TEXT_BYTES])
{
    struct timespec t;
    struct tm utc;
    clock_gettime(CLOCK_REALTIME, &t);
    gmtime_r(&t.tv_sec, &utc);
    size_t n = strftime(out, REAL_TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%S", &utc);
    snprintf(out + n, REAL_TIME_TEXT_BYTES - n, ".%03ldZ", t.tv_nsec / 1000000);
}

static void print(void *ctx, enum diag_level level, const char *line)
{
    static const char *const names[] = {"debug", "info", "warn", "error"};
    char out[PIPE_BUF], when[REAL_TIME_TEXT_BYTES];
    real_time_text(when);
    const char *name = (unsigned)level < ARRAY_COUNT(names) ? names[level] : "?";
    size_t head = (size_t)snprintf(out, sizeof out, "%s %-5s ", when, name);
    snprintf(out + head, sizeof out - head, "%s", line);
    size_t size = strlen(out);
    for (size_t i = 0; i < size; i++) /* users' text must not begin a line, nor steer a terminal */
        if ((uint8_t)out[i] < ' ' || out[i] == 0x7f) out[i] = '?';
    if (level != DIAG_DEBUG) recent_events_add(out, out + head);
    out[size++] = '\n';
    int errnum = errno; /* an event must not disturb who reports it */
    ssize_t rc = write(STDERR_FILENO, out, size);
    (void)rc; /* there is nobody to tell */
    errno = errnum;
}

void env_real_diag_stderr(enum diag_level lowest) { diag_set_sink(print, NULL, lowest); }
