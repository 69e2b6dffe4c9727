/* diff.h - finds how a SQL database or a topic of a branch differs from its parent's.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   it only sends SQL through the caller's two sessions, which are outside a transaction and are left in one.
 * Ownership: callbacks borrow their arguments.
 * Errors:    those of `query`. */
#ifndef CAIRN_SQL_BRANCH_DIFF_H
#define CAIRN_SQL_BRANCH_DIFF_H

#include "base/arena.h"
#include "base/status.h"

enum diff_side { DIFF_PARENT, DIFF_BRANCH, DIFF_SIDES };
enum { DIFF_ADDED, DIFF_CHANGED, DIFF_REMOVED, DIFF_COUNTS };

#define DIFF_NO_HISTORY "the parent has no history of the branch's moment"

struct diff_report {
    /* A definition that only this side has. */
    void (*definition)(void *ctx, enum diff_side side, const char *object, const char *text);
    void (*counts)(void *ctx, const char *kind, const char *name, const uint64_t counts[DIFF_COUNTS]);
    void (*left_out)(void *ctx, const char *reason);
    void *ctx;
};

/* These two report nothing if the sides are alike. */
void diff_report_counts(const struct diff_report *report, const char *kind, const char *name,
                        const uint64_t counts[DIFF_COUNTS]);
void diff_report_presence(const struct diff_report *report, const char *kind, const char *name,
                          const bool exists[DIFF_SIDES]);

/* The rows of a query, as texts. NULL is "". */
struct text_rows {
    struct arena *arena;
    const char ***rows;
    size_t count;
};

struct diff_sessions {
    /* `out` is NULL, or has an arena and no rows yet. */
    enum status (*query)(void *ctx, enum diff_side side, const char *sql, struct text_rows *out, struct error *err);
    void *ctx;
    const char *as_of; /* the time at which the parent is read; NULL: now */
};

enum status diff_databases(const struct diff_sessions *sessions, const struct diff_report *report, struct error *err);
/* Both sides have the topic. Its records are matched by partition and offset. */
enum status diff_topics(const struct diff_sessions *sessions, const char *topic, const struct diff_report *report,
                        struct error *err);

#endif
