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

/* All but the first leave out statistics, and what waits for views' sinks. */
enum copy_purpose {
    COPY_WHOLE,
    COPY_FOR_SCRIPT,  /* before and after a mask script. Topics are empty, and sinks are off */
    COPY_BEFORE_LIST, /* it has only the keys and files that the list names, and no file of a view's sink */
    COPY_AFTER_LIST, /* it has no consumer groups, and neither rows nor partition boundaries that are left from before */
};

struct project_copy {
    struct sql_txn *txn; /* of the source's engine, for its cancel, its memory and its notices. It needs no database */
    struct data *target;
    hlc_t moment; /* 0: now, and it is set */
    enum copy_purpose purpose;
    const struct mask_list *list; /* for COPY_BEFORE_LIST */
    bool clone_has_failed;        /* is set if one does. Keep it for the next attempt, which then copies the rows */
    hlc_t filled_at;              /* is set: a snapshot from then on has all of the copy */
};

enum status project_copy(struct project_copy *copy, struct error *err);

#endif
