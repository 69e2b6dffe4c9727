/* diag.c - named events for people and machines, given to a sink.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/diag.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>

/* Atomic, because a thread that looks up a name is never joined, so nothing else orders its lines with a later change. */
static _Atomic(diag_sink) the_sink;
static _Atomic(void *) the_ctx;
static _Atomic(diag_observer) the_observer;
static _Atomic int the_lowest = DIAG_INFO;

void diag_set_sink(diag_sink sink, void *ctx, enum diag_level lowest)
{
    the_ctx = ctx;
    the_sink = sink;
    diag_set_lowest(lowest);
}

void diag_set_lowest(enum diag_level lowest) { atomic_store_explicit(&the_lowest, (int)lowest, memory_order_relaxed); }

void diag_set_observer(diag_observer observer) { the_observer = observer; }

bool diag_enabled(enum diag_level level)
{
    return the_sink != NULL && (int)level >= atomic_load_explicit(&the_lowest, memory_order_relaxed);
}

void diag(enum diag_level level, const char *fmt, ...)
{
    char line[4000]; /* with its time and level, one atomic write to a pipe */
    diag_sink sink = the_sink;
    diag_observer observer = level >= DIAG_INFO ? the_observer : NULL;
    bool is_logged = sink != NULL && diag_enabled(level);
    if (!is_logged && observer == NULL) return;
    va_list args;
    va_start(args, fmt);
    vsnprintf(line, sizeof line, fmt, args);
    va_end(args);
    if (is_logged) sink(the_ctx, level, line);
    if (observer != NULL) observer(line);
}
