/* project_copy.h - fills a new project with all that another had at one moment, under the same names.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   copies data, and neither users nor grants. Nothing is hidden or undone, because the target is being built: it takes no
 *            login, and after an error the caller has it purged.
 * Grants:    none are checked.
 * Threading: a fiber. */
#ifndef CAIRN_SQL_BRANCH_PROJECT_PROJECT_COPY_H
#define CAIRN_SQL_BRANCH_PROJECT_PROJECT_COPY_H

#include "data/data.h"

struct mask_list;
struct sql_txn;

/* A copy before a mask has no statistics, no file of a view's sink, and nothing that waits for a sink. One after a mask has no statistics,
 * no consumer groups, and neither rows nor partition boundaries that are left from before. */
enum copy_purpose {
    COPY_WHOLE,
    COPY_BEFORE_SCRIPT, /* its topics are empty, and its sinks are off */
    COPY_BEFORE_LIST,   /* it has only the keys and files that the list names */
    COPY_AFTER_SCRIPT,  /* its topics are empty, because a trigger may have written old values there */
    COPY_AFTER_LIST,
};
static inline bool copy_is_before_mask(enum copy_purpose purpose)
{
    return purpose == COPY_BEFORE_SCRIPT || purpose == COPY_BEFORE_LIST;
}
static inline bool copy_is_after_mask(enum copy_purpose purpose)
{
    return purpose == COPY_AFTER_SCRIPT || purpose == COPY_AFTER_LIST;
}

struct project_copy {
    struct sql_txn *txn; /* of the source's engine, for its cancel, its memory and its notices. It needs no database */
    struct data *target;
    hlc_t moment; /* 0: now, and it is set */
    enum copy_purpose purpose;
    const struct mask_list *list; /* for a copy before a mask; empty for a script */
    bool clone_has_failed;        /* is set if one does. Keep it for the next attempt, which then copies the rows */
    hlc_t filled_at;              /* is set: a snapshot from then on has all of the copy */
};

enum status project_copy(struct project_copy *copy, struct error *err);

#endif
