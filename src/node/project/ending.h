/* ending.h - the one way in which a project that has been open gets the state PROJECT_PURGING.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a project must stay while object lock protects one of its files. Only an edit of the policy knows which project is meant, but
 *             an edit must not wait. So the edit first fails and names the project, then the files are read, and then it runs again.
 *             A client of an open project can lock a version behind that reading. So one that has a bucket with object lock is only dropped,
 *             and expires a few seconds later. The purger then reads its files again.
 * Errors:     ST_DENIED names a protected version.
 * Threading:  a fiber of the shard. */
#ifndef CAIRN_NODE_PROJECT_ENDING_H
#define CAIRN_NODE_PROJECT_ENDING_H

#include "blob/files/deletion.h"
#include "data/access/project.h"

/* Begins as zeros. */
struct project_ending {
    uint32_t asked, cleared; /* the project whose files are to be read; the one that had no protected version */
    char name[PROJECT_NAME_MAX + 1];
    struct lock_sources sources;
    bool may_lock;    /* the cleared project has a bucket with object lock */
    uint64_t read_ms; /* when its files had been read */
};

/* For an edit, which must return this call's error. */
enum status project_end(struct project_ending *ending, const struct policy *policy, struct project *project,
                        struct error *err);
/* access_edit_projects, for an edit that may call project_end with `ending` for one project. `d` is the default project's. */
enum status project_edit_ending(struct data *d, struct project_ending *ending,
                                enum status (*edit)(struct policy *policy, void *ctx, struct error *err), void *ctx,
                                struct error *err);

#endif
