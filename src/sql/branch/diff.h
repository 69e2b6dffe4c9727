/* diff.h - finds how a branch differs from its parent, for `cairn branch diff` and the console.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   it only sends SQL through the caller's sessions, so it has their rights, and runs in a client as well as in a node.
 * Ownership: the caller closes the sessions that were opened, also after an error. Callbacks borrow their arguments.
 * Errors:    those of the callbacks. ST_NOT_FOUND: the user administers no such branch. */
#ifndef CAIRN_SQL_BRANCH_DIFF_H
#define CAIRN_SQL_BRANCH_DIFF_H

#include "base/arena.h"
#include "base/status.h"

/* The rows of a query, as texts. NULL is "". */
struct text_rows {
    struct arena *arena;
    const char ***rows;
    size_t count;
};

enum diff_session { DIFF_PARENT, DIFF_BRANCH, DIFF_CALLER, DIFF_SESSIONS }; /* the last is open, in any database */
enum { DIFF_ADDED, DIFF_CHANGED, DIFF_REMOVED, DIFF_COUNTS };

struct diff_driver {
    enum status (*open)(void *ctx, enum diff_session session, const char *database, struct error *err);
    /* `out` is NULL, or has an arena and no rows yet. ST_DENIED: the error 42501. */
    enum status (*query)(void *ctx, enum diff_session session, const char *sql, struct text_rows *out,
                         struct error *err);

    /* A definition that only this side has. All of these come before any counts. */
    void (*definition)(void *ctx, enum diff_session side, const char *object, const char *text);
    void (*counts)(void *ctx, const char *kind, const char *name, const uint64_t counts[DIFF_COUNTS]); /* not all 0 */
    void (*left_out)(void *ctx, const char *reason);
};

/* With `since_branching`, the parent is read as of the branch's moment. */
enum status branch_diff(const struct diff_driver *driver, void *ctx, const char *branch, bool since_branching,
                        struct error *err);

#endif
