/* compare.h - counts the keys, files and documents in which a project differs from another, and lists what only SQL can compare.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Grants:    none are checked.
 * Threading: a fiber. */
#ifndef CAIRN_SQL_BRANCH_PROJECT_COMPARE_H
#define CAIRN_SQL_BRANCH_PROJECT_COMPARE_H

#include "data/data.h"
#include "sql/branch/diff.h"

struct project_comparison {
    struct data *projects[DIFF_SIDES];
    hlc_t moment;                /* at which the parent is read; 0: now */
    struct data_session *caller; /* the comparison ends early if that one is cancelled */
    const struct diff_report *report;
};

/* Compares the key-value tables, the buckets and the collections. One whose parent lacks the moment is reported as left out. */
enum status project_compare_keys(const struct project_comparison *comparison, struct error *err);

/* What either side has under one name. */
struct name_pair {
    const char *name;
    bool exists[DIFF_SIDES];
};
/* These append a struct name_pair for each, by name. A database that has never been used counts as absent. */
enum status project_pair_databases(const struct project_comparison *comparison, struct arena *arena, struct buf *out,
                                   struct error *err);
enum status project_pair_topics(const struct project_comparison *comparison, struct arena *arena, struct buf *out,
                                struct error *err);

#endif
