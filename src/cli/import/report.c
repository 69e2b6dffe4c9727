/* report.c - what an import tells its user: progress, findings and errors.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "cli/escape.h"
#include "cli/import/adapter.h"
#include "cli/result.h"

#define REPORT_NS (2 * NS_PER_S)

/* With --json, the line also goes into the result's array `list`, unless that is NULL. */
__attribute__((format(printf, 3, 0))) static void print_line(const char *list, const char *label, const char *format,
                                                             va_list arguments)
{
    struct buf escaped = {0};
    char *text;
    int length = vasprintf(&text, format, arguments);
    ASSERT(length >= 0);
    cli_escape(bytes_of(text, (size_t)length), &escaped);
    if (list != NULL) cli_result_append(list, cli_json_text(text));
    fprintf(cli_remarks(), "%s%.*s\n", label, (int)escaped.n, (const char *)escaped.p);
    fflush(stdout);
    buf_deinit(&escaped);
    free(text);
}

void say(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_line(NULL, "", format, arguments);
    va_end(arguments);
}

void import_refuse(struct import_run *run, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_line("refused", "refused: ", format, arguments);
    va_end(arguments);
    run->refused++;
}

bool import_accepts_refusals(struct import_run *run)
{
    return run->refused == 0 || run->options->skip_refused ||
           import_fail(run,
                       "Cairn refuses what is listed. Change it at the source, or leave it out with --skip-refused");
}

void import_compared(struct import_run *run, bool is_equal, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_line(is_equal ? "equal" : "different", is_equal ? "equal: " : "DIFFERENT: ", format, arguments);
    va_end(arguments);
    run->different += !is_equal;
}

bool import_fail(struct import_run *run, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(run->error, sizeof run->error, format, arguments);
    va_end(arguments);
    run->error_passes = false;
    return false;
}

bool import_retry(struct import_run *run, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(run->error, sizeof run->error, format, arguments);
    va_end(arguments);
    run->error_passes = true;
    return false;
}

uint64_t import_now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

bool import_progress_is_due(struct import_run *run)
{
    uint64_t now_ns = import_now_ns();
    if (now_ns - run->reported_ns < REPORT_NS) return false;
    run->reported_ns = now_ns;
    return true;
}
